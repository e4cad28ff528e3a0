//! The client side of the admin socket. Each command sends one request on its own connection.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use http::{Method, Request, header};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_util::rt::TokioIo;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::UnixStream;

use super::{Failure, SOCKET};

/// The time limit for an answer. A change of the members has 16 s.
const TIMEOUT: Duration = Duration::from_secs(20);
/// The largest answer accepted: the status of 257 partitions on 24 nodes, with room.
const ANSWER: usize = 4 * 1024 * 1024;

/// The reason why a command got no answer.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    #[error(
        "no node runs with data directory {dir}: name the configuration of a running node with \
         --config, or start the node with `rove-server serve --config FILE`. A node that has just \
         been started answers when it has opened its data"
    )]
    NotRunning { dir: PathBuf },
    /// The node has not joined its cluster yet.
    #[error("{0}")]
    Waiting(String),
    #[error("{path}: permission denied; run this command as the user that runs the node")]
    Denied { path: PathBuf },
    #[error("the node does not answer: {0}")]
    Io(String),
    #[error("{0}")]
    Refused(String),
    #[error("cannot read the node's answer ({0}); use the rove-server version that it runs")]
    Strange(String),
}

/// Sends a request to the node of `data_dir` and returns its answer. `T` is `()` for an answer
/// without a body.
pub async fn ask<T: DeserializeOwned>(
    data_dir: &Path,
    method: Method,
    path: &str,
    body: Option<&impl Serialize>,
) -> Result<T, AdminError> {
    let body = ask_for_bytes(data_dir, method, path, body).await?;
    let body = if body.is_empty() { Bytes::from_static(b"null") } else { body };
    serde_json::from_slice(&body).map_err(|error| AdminError::Strange(error.to_string()))
}

/// Like [`ask`], for an answer that is not JSON.
pub async fn ask_for_bytes(
    data_dir: &Path,
    method: Method,
    path: &str,
    body: Option<&impl Serialize>,
) -> Result<Bytes, AdminError> {
    let bytes = body.map(serde_json::to_vec).transpose().map_err(|error| AdminError::Io(error.to_string()))?;
    ask_with_bytes(data_dir, method, path, bytes.unwrap_or_default()).await
}

/// Like [`ask_for_bytes`], with a body that is encoded already.
pub async fn ask_with_bytes(data_dir: &Path, method: Method, path: &str, body: Vec<u8>) -> Result<Bytes, AdminError> {
    tokio::time::timeout(TIMEOUT, once(data_dir, method, path, body))
        .await
        .unwrap_or_else(|_| Err(AdminError::Io(format!("no response within {} s", TIMEOUT.as_secs()))))
}

async fn once(data_dir: &Path, method: Method, path: &str, bytes: Vec<u8>) -> Result<Bytes, AdminError> {
    let socket = data_dir.join(SOCKET);
    let stream = UnixStream::connect(&socket).await.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => {
            AdminError::NotRunning { dir: data_dir.to_owned() }
        }
        io::ErrorKind::PermissionDenied => AdminError::Denied { path: socket.clone() },
        _ => AdminError::Io(error.to_string()),
    })?;
    let failed = |error: hyper::Error| AdminError::Io(error.to_string());
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(failed)?;
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header(header::HOST, "localhost")
        .header(header::CONTENT_TYPE, "application/json")
        .body(Full::new(Bytes::from(bytes)))
        .map_err(|error| AdminError::Io(error.to_string()))?;
    let exchange = async {
        let response = sender.send_request(request).await.map_err(failed)?;
        let status = response.status();
        let waits = response.headers().contains_key(header::RETRY_AFTER);
        let body = Limited::new(response.into_body(), ANSWER).collect().await;
        let body = body.map_err(|error| AdminError::Io(error.to_string()))?.to_bytes();
        Ok((status, waits, body))
    };
    let (status, waits, body) = tokio::select! {
        exchanged = exchange => exchanged?,
        // The connection task ends after the exchange, unless it fails.
        Err(error) = connection => return Err(failed(error)),
    };
    if !status.is_success() {
        let failure = serde_json::from_slice::<Failure>(&body);
        return Err(match failure {
            Ok(failure) if waits => AdminError::Waiting(failure.error),
            Ok(failure) => AdminError::Refused(failure.error),
            Err(_) => AdminError::Strange(status.to_string()),
        });
    }
    Ok(body)
}

//! Downloads small documents from hosts that the operator has named.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use http::header::{HOST, USER_AGENT};
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper_util::rt::TokioIo;

use super::connect::Connector;
use super::{Http, Reach, Roots};
use crate::Endpoint;

/// Limit of a document: ten times the keys of a large OpenID provider.
const BYTES: usize = 256 * 1024;
/// Time limit for a download. A user who logs in may wait for two of them.
const TIME: Duration = Duration::from_secs(5);

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// Why a document cannot be downloaded. The text is for the operator.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DocumentError(String);

/// An HTTPS client for rare downloads. Each has its own connection. Redirects are not followed.
pub struct Documents(Connector);

impl Documents {
    /// Creates a client that trusts the system's authorities, and those in the PEM file `ca`.
    pub fn new(ca: Option<&Path>) -> Result<Self, DocumentError> {
        let mut tls = Roots::system().client(ca, Http::Any).map_err(|error| DocumentError(error.to_string()))?;
        std::sync::Arc::make_mut(&mut tls).alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Self(Connector::new(tls, Reach::Anything)))
    }

    /// Returns the JSON document at `url`.
    pub async fn json<T: serde::de::DeserializeOwned>(&self, url: &str) -> Result<T, DocumentError> {
        let bytes = tokio::time::timeout(TIME, self.get(url)).await.unwrap_or_else(|_| Err("no answer in time".into()));
        let parsed = bytes.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        parsed.map_err(|error| DocumentError(format!("{url}: {error}")))
    }

    async fn get(&self, url: &str) -> Result<Bytes, AnyError> {
        let endpoint = Endpoint::parse(url)?;
        let stream = TokioIo::new(self.0.connect(&endpoint).await?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
        let request = http::Request::get(endpoint.url().path_and_query().map_or("/", |path| path.as_str()))
            .header(HOST, endpoint.url().authority().map_or("", |authority| authority.as_str()))
            .header(USER_AGENT, "rove")
            .body(Empty::<Bytes>::new())?;
        let exchange = async {
            let response = sender.send_request(request).await?;
            if !response.status().is_success() {
                return Err(format!("status {}", response.status()).into());
            }
            Ok(Limited::new(response.into_body(), BYTES).collect().await?.to_bytes())
        };
        // A connection that fails ends the exchange too.
        let connection = async {
            _ = connection.await;
            std::future::pending().await
        };
        tokio::select! {
            body = exchange => body,
            never = connection => never,
        }
    }
}

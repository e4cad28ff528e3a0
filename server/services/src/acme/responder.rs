//! Answers the HTTP-01 challenges of the authority.
//!
//! The answer is the token of the request and the thumbprint of the ordering account. So a node
//! needs to know nothing about the order, and the answer is useless to other accounts.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

const PATH: &str = "/.well-known/acme-challenge/";
/// Limit of a token. Usual ones have 43 characters.
const TOKEN_CHARS: usize = 256;
/// Limit of connections. An authority opens about five for each name. The oldest one makes room,
/// so that silent connections cannot keep the authority out.
const CONNECTIONS: usize = 128;
/// Limit of a connection's life. It has one small request.
const WITHIN: Duration = Duration::from_secs(10);
/// Limit of a request's head: the smallest that hyper allows.
const HEAD_BYTES: usize = 8_192;
/// The pause after an error of `accept`, such as too many open files; avoids a busy loop.
const AFTER_ERROR: Duration = Duration::from_millis(100);

/// Serves until the future is dropped. `thumbprint` returns that of the last attempt.
pub(super) async fn serve(listener: TcpListener, thumbprint: impl Fn() -> Option<String> + Clone + Send + 'static) {
    let mut open: VecDeque<AbortOnDropHandle<()>> = VecDeque::new();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(AFTER_ERROR).await;
            continue;
        };
        open.retain(|task| !task.is_finished());
        if open.len() == CONNECTIONS {
            open.pop_front();
        }
        let thumbprint = thumbprint.clone();
        let service = service_fn(move |request: Request<Incoming>| {
            std::future::ready(Ok::<_, Infallible>(response(request.uri().path(), thumbprint().as_deref())))
        });
        let mut http = http1::Builder::new();
        let connection =
            http.keep_alive(false).max_buf_size(HEAD_BYTES).serve_connection(TokioIo::new(stream), service);
        let task = tokio::spawn(async { _ = tokio::time::timeout(WITHIN, connection).await });
        open.push_back(AbortOnDropHandle::new(task));
    }
}

fn response(path: &str, thumbprint: Option<&str>) -> Response<Full<Bytes>> {
    // The token is repeated in the answer, so it must be harmless.
    let is_base64url = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let is_token = |token: &&str| (1..=TOKEN_CHARS).contains(&token.len()) && token.bytes().all(is_base64url);
    let (status, text) = match path.strip_prefix(PATH).filter(is_token).zip(thumbprint) {
        Some((token, thumbprint)) => (StatusCode::OK, format!("{token}.{thumbprint}")),
        None => (StatusCode::NOT_FOUND, "This port of Rove answers only ACME challenges.\n".to_owned()),
    };
    let mut response = Response::new(Full::from(text));
    *response.status_mut() = status;
    response.headers_mut().insert(http::header::CONTENT_TYPE, http::HeaderValue::from_static("text/plain"));
    response
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpStream;

    use super::*;

    #[test]
    fn only_a_token_in_base64url_is_answered() {
        for token in ["", "a/b", "<b>", "a.b", "%41", &"a".repeat(TOKEN_CHARS + 1)] {
            assert_eq!(response(&format!("{PATH}{token}"), Some("print")).status(), 404, "{token}");
        }
        assert_eq!(response("/a", Some("print")).status(), 404);
        assert_eq!(response(&format!("{PATH}a"), None).status(), 404);
    }

    #[tokio::test]
    async fn a_challenge_is_answered_while_all_connections_are_taken() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let _serving = AbortOnDropHandle::new(tokio::spawn(serve(listener, || Some("print".to_owned()))));
        let mut silent = Vec::new();
        for _ in 0..CONNECTIONS {
            silent.push(TcpStream::connect(address).await.unwrap());
        }
        let mut stream = TcpStream::connect(address).await.unwrap();
        let mut answer = String::new();
        stream.write_all(format!("GET {PATH}a-Z_9 HTTP/1.1\r\nhost: a\r\n\r\n").as_bytes()).await.unwrap();
        stream.read_to_string(&mut answer).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 200") && answer.ends_with("\r\n\r\na-Z_9.print"), "{answer}");
    }
}

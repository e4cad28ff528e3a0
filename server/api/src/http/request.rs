//! Reads a whole request before its handler runs, and rejects requests that are too large. Only
//! the bodies of uploads are streamed (`files`).
//!
//! A response that is sent before the end of a request ends an HTTP/2 stream with a reset. Some
//! clients (curl 7.88) then report an error instead of the response. Therefore the body is read
//! even if the request is rejected. Of a body that is too large, some is read and discarded.

use std::net::SocketAddr;

use axum::body::{Body, Bytes, HttpBody as _};
use axum::extract::{ConnectInfo, Request};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use futures::StreamExt as _;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, StatusCode, Uri, Version, header};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use rove_protocol::registry::ErrorCode;
use rove_server_node::limits::overtime;

use super::error::ApiError;
use super::{BODY, FIELDS, LINGER, RECEIVE};

/// Bytes that each field counts beside its name and value, as in RFC 9113, section 6.5.2.
const FIELD_OVERHEAD: usize = 32;

/// Passes a request on with its whole body in memory.
pub(super) async fn receive(request: Request, next: Next) -> Response {
    let (head, body) = request.into_parts();
    match whole(head, body, BODY).await {
        Ok(request) => next.run(request).await,
        Err(response) => response,
    }
}

/// Reads a body of at most `limit` bytes.
pub(super) async fn whole(head: Parts, mut body: Body, limit: usize) -> Result<Request, Response> {
    match read(&head, &mut body, limit).await {
        Ok(bytes) => Ok(Request::from_parts(head, bytes.into())),
        Err(error) => Err(answer_early(head.version, error.into_response(), body)),
    }
}

/// Refuses a request whose body is not read yet. After a small body, the connection stays open.
pub(super) async fn refuse(head: Parts, mut body: Body, error: ApiError) -> Response {
    match read(&head, &mut body, BODY).await {
        Ok(_) => error.into_response(),
        Err(_) => answer_early(head.version, error.into_response(), body),
    }
}

async fn read(head: &Parts, body: &mut Body, limit: usize) -> Result<Bytes, ApiError> {
    check(&head.uri, &head.headers, limit)?;
    let from = || head.extensions.get::<ConnectInfo<SocketAddr>>().map(|peer| peer.0.ip());
    match overtime::within_if(RECEIVE, from, Limited::new(body, limit).collect()).await {
        Some(Ok(whole)) => {
            let bytes = whole.to_bytes();
            check_length(&head.headers, bytes.len()).map(|()| bytes)
        }
        Some(Err(error)) if error.is::<LengthLimitError>() => Err(ApiError::body_too_large(limit)),
        Some(Err(_)) => Err(ApiError::new(ErrorCode::Malformed, "the body ended too early")),
        None => Err(ApiError::new(ErrorCode::Timeout, "the body did not arrive in time")),
    }
}

/// Answers a request whose body was not read completely.
pub(super) fn answer_early(version: Version, mut response: Response, body: Body) -> Response {
    if version >= Version::HTTP_2 {
        return respond_then_drain(response, body);
    }
    // The rest of this request is not read, so the server cannot find the next one.
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    response
}

/// Answers at once, but ends the response after the rest of the request, or after [`LINGER`].
fn respond_then_drain(response: Response, mut rest: Body) -> Response {
    let (mut head, body) = response.into_parts();
    // This tells the client that it has the whole response.
    if head.status != StatusCode::NO_CONTENT
        && let Some(length) = body.size_hint().exact()
    {
        head.headers.insert(header::CONTENT_LENGTH, length.into());
    }
    let drained = async move {
        let all = async { while let Some(Ok(_)) = rest.frame().await {} };
        // A client that keeps sending gets a reset.
        let _ = tokio::time::timeout(LINGER, all).await;
    };
    let nothing = futures::stream::once(drained).filter_map(|()| std::future::ready(None));
    Response::from_parts(head, Body::from_stream(body.into_data_stream().chain(nothing)))
}

/// Returns an error if the head is too large, or if it declares a body that is too large.
fn check(uri: &Uri, fields: &HeaderMap, limit: usize) -> Result<(), ApiError> {
    check_head(uri, fields)?;
    if content_length(fields).is_some_and(|length| length > limit as u64) {
        return Err(ApiError::body_too_large(limit));
    }
    Ok(())
}

pub(super) fn content_length(fields: &HeaderMap) -> Option<u64> {
    fields.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Returns an error if a body is shorter than declared. h3 does not check that, and hyper takes a
/// reset with `NO_ERROR` for the end of a body.
pub(super) fn check_length(fields: &HeaderMap, received: usize) -> Result<(), ApiError> {
    if content_length(fields).is_some_and(|declared| declared > received as u64) {
        return Err(ApiError::new(ErrorCode::Malformed, "the body ended too early"));
    }
    Ok(())
}

/// Returns an error if the head is too large.
pub(super) fn check_head(uri: &Uri, fields: &HeaderMap) -> Result<(), ApiError> {
    let path = uri.path_and_query().map_or(0, |path| path.as_str().len());
    let bytes = fields
        .iter()
        .fold(path, |sum, (name, value)| sum.saturating_add(name.as_str().len() + value.len() + FIELD_OVERHEAD));
    if bytes > FIELDS as usize {
        let message = format!(
            "path and header fields are too large; at most {FIELDS} bytes are allowed, \
             counting {FIELD_OVERHEAD} extra for each field"
        );
        let error = ApiError::new(ErrorCode::LimitExceeded, message);
        return Err(error.with_status(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use axum::Router;
    use axum::middleware::from_fn;
    use tower::ServiceExt as _;

    use super::*;

    #[tokio::test]
    async fn http_2_bodies_are_read_completely_whatever_the_response() {
        for (declared, pieces, status) in [(None, 3, 404), (None, 100, 413), (Some("100000"), 100, 413)] {
            let taken = Arc::new(AtomicUsize::new(0));
            let count = taken.clone();
            let body = futures::stream::iter(0..pieces).map(move |_| {
                count.fetch_add(1, Ordering::Relaxed);
                Ok::<_, std::io::Error>(vec![0; 1_000])
            });
            let request = Request::builder().version(Version::HTTP_2);
            let request =
                declared.into_iter().fold(request, |request, length| request.header("content-length", length));
            let request = request.body(Body::from_stream(body)).unwrap();
            let answer = Router::new().layer(from_fn(receive)).oneshot(request).await.unwrap();
            assert_eq!(answer.status(), status);
            answer.into_body().collect().await.unwrap();
            assert_eq!(taken.load(Ordering::Relaxed), pieces, "{declared:?}");
        }
    }

    #[test]
    fn many_small_fields_are_as_much_as_a_few_large_ones() {
        let fields = |count: usize, bytes: usize| {
            let value = HeaderValue::from_str(&"x".repeat(bytes)).unwrap();
            (0..count).map(|number| (format!("x-{number:03}").parse().unwrap(), value.clone())).collect::<HeaderMap>()
        };
        let status =
            |fields: &HeaderMap| check(&Uri::from_static("/"), fields, BODY).err().map(|error| error.status().as_u16());
        assert_eq!(status(&fields(1, 16_000)), None);
        assert_eq!(status(&fields(1, 17_000)), Some(431));
        assert_eq!(status(&fields(400, 1)), None);
        assert_eq!(status(&fields(450, 1)), Some(431));
    }

    #[test]
    fn an_invalid_content_length_is_not_rejected_here() {
        for (length, refused) in [("0", false), ("16384", false), ("16385", true), ("99999999999999999999", false)] {
            let fields = HeaderMap::from_iter([(header::CONTENT_LENGTH, HeaderValue::from_static(length))]);
            assert_eq!(check(&Uri::from_static("/"), &fields, BODY).is_err(), refused, "{length}");
        }
    }
}

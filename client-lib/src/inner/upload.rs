//! Carries out the requests of uploads. The core times, retries and aborts them.

use std::sync::Arc;
use std::time::Duration;

use http::{Request, header};
use rove_client_core::client::Event;
use rove_client_core::files::{Piece, TransferAnswer, TransferFailure, TransferId, TransferRequest};

use super::Inner;
use super::files::in_folder;
use crate::Error;
use crate::net::Payload;

/// Sends one request, and returns its answer.
pub(super) async fn upload(
    inner: &Arc<Inner>,
    id: TransferId,
    mut request: TransferRequest,
) -> Result<TransferAnswer, TransferFailure> {
    let spread = Duration::from_millis(request.body.as_ref().map_or(0, |piece| piece.spread_ms));
    let piece = match request.body.take() {
        Some(piece) => read(inner, piece).await?,
        None => Vec::new(),
    };
    let reporter = inner.clone();
    let body = Payload::spread(piece.into(), spread, move |sent| reporter.handle(Event::TransferProgress { id, sent }));
    exchange(inner, request, body).await.map_err(|error| {
        tracing::debug!(%error, "a request of an upload failed");
        error.outage().map_or(TransferFailure::Network, TransferFailure::Outage)
    })
}

async fn read(inner: &Arc<Inner>, piece: Piece) -> Result<Vec<u8>, TransferFailure> {
    use std::io::ErrorKind::{NotFound, UnexpectedEof};
    match in_folder(inner, move |inner| Ok(inner.folder.read_outgoing(piece.sha256, piece.range))).await {
        Ok(Ok(bytes)) => Ok(bytes),
        Ok(Err(error)) if matches!(error.kind(), NotFound | UnexpectedEof) => Err(TransferFailure::FileLost),
        // For example, a locked phone denies access. The core tries again later.
        _ => Err(TransferFailure::Network),
    }
}

async fn exchange(inner: &Inner, request: TransferRequest, body: Payload) -> Result<TransferAnswer, Error> {
    let mut head =
        Request::builder().method(request.method).header(header::AUTHORIZATION, format!("Bearer {}", request.bearer));
    for (name, value) in request.headers {
        head = head.header(name, value);
    }
    let mut line = inner.network.line(&inner.server, &request.node).await?;
    let (head, mut body) = line.http.send(head, &request.path, body).await?.into_parts();
    // A proxy may reset the connection behind the head of its page. The status still counts.
    let body = line.http.read_all(&mut body).await.unwrap_or_default();
    let field = |name| head.headers.get(name).and_then(|value| value.to_str().ok());
    // After an error, the server may not have read the whole request. A portal keeps a connection
    // for itself, also after the user's login.
    if head.status.is_success() && field("upload-offset").is_some() {
        inner.network.lines.keep(line);
    }
    Ok(TransferAnswer {
        status: head.status.as_u16(),
        offset: field("upload-offset").and_then(|offset| offset.parse().ok()),
        is_complete: field("upload-complete") == Some("?1"),
        body,
    })
}

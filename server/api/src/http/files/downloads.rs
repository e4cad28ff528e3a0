//! Downloads. A file never changes, so its hash is its entity tag and caches may keep it for ever.

use std::net::IpAddr;
use std::ops::Range;

use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use http::request::Parts;
use http::{HeaderName, Method, StatusCode, header};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{ConversationId, Seq};
use rove_server_node::limits::table::SLOWEST;
use rove_server_services::media::{MediaError, Scope};

use super::places::Transfer;
use super::range::Wanted;
use super::token::Access;
use super::{parse, refused, segments};
use crate::http::api::Peer;
use crate::http::error::{ApiError, ErrorBody};
use crate::http::slot::ConnectionSlot;

/// The fields of every file. Any member chooses the bytes, so a browser must never run them.
const FIELDS: [(HeaderName, &str); 5] = [
    (header::ACCEPT_RANGES, "bytes"),
    (header::CACHE_CONTROL, "private, max-age=31536000, immutable"),
    (header::CONTENT_DISPOSITION, "attachment"),
    (header::CONTENT_SECURITY_POLICY, "default-src 'none'; sandbox"),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
];

/// Returns the ciphertext of a file, or a range of it. `HEAD` returns only the fields.
#[utoipa::path(get, path = "/v1/files/{conversation}/{seq}/{sha256}", operation_id = "download_file", tag = "files",
    security(("bearer" = [])),
    params(("conversation" = String, Path, description = "32 hexadecimal digits"),
        ("seq" = u64, Path, description = "The message with the file, or 0 for the picture of a group"),
        ("sha256" = String, Path, description = "The hash of the ciphertext: 64 hexadecimal digits"),
        ("Range" = Option<String>, Header, description = "One range of bytes")),
    responses((status = 200, content_type = "application/octet-stream"),
        (status = 206, content_type = "application/octet-stream"), (status = 304), (status = 401, body = ErrorBody),
        (status = 404, description = "The account sees no such message with this file", body = ErrorBody),
        (status = 416, body = ErrorBody), (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn download(access: Access, Peer(from): Peer, head: Parts) -> Result<Response, ApiError> {
    let [conversation, seq, sha256] = segments(head.uri.path());
    let conversation = parse("conversation", conversation)?;
    let file = visible(&access, conversation, Seq(parse("seq", seq)?), parse("sha256", sha256)?).await?;
    serve(access, from, &head, Scope::Conversation(conversation), file).await
}

/// Returns a file if the account may see a message that has it. All refusals look the same.
pub(super) async fn visible(
    access: &Access,
    conversation: ConversationId,
    seq: Seq,
    sha256: FileHash,
) -> Result<FileRef, ApiError> {
    let file = access.node().visible_file(conversation, access.actor.account, seq, sha256).await;
    file.map_err(|code| refused(code, "the account sees no such message with this file; it may have been deleted"))
}

/// Answers a request for a file that the account may have.
pub(super) async fn serve(
    access: Access,
    from: IpAddr,
    head: &Parts,
    scope: Scope,
    file: FileRef,
) -> Result<Response, ApiError> {
    let field = |name: HeaderName| head.headers.get(name).and_then(|value| value.to_str().ok());
    let tag = format!("\"{}\"", file.sha256);
    let size = file.size;
    if field(header::IF_NONE_MATCH).is_some_and(|tags| tags == "*" || tags.contains(&tag)) {
        return Ok((StatusCode::NOT_MODIFIED, FIELDS, [(header::ETAG, tag)]).into_response());
    }
    let range = if field(header::IF_RANGE).is_none_or(|known| known == tag) { field(header::RANGE) } else { None };
    let (status, range, content_range) = match range.map_or(Wanted::All, |range| Wanted::parse(range, size)) {
        Wanted::All => (StatusCode::OK, 0..size, None),
        Wanted::Part(range) => {
            let field = [(header::CONTENT_RANGE, format!("bytes {}-{}/{size}", range.start, range.end - 1))];
            (StatusCode::PARTIAL_CONTENT, range, Some(field))
        }
        Wanted::Outside => {
            return Err(ApiError::invalid(format!(
                "the range begins after the end of the file, which has {size} bytes"
            ))
            .with_status(StatusCode::RANGE_NOT_SATISFIABLE)
            .with_field("content-range", format_args!("bytes */{size}")));
        }
    };
    let kind = match scope {
        Scope::Conversation(_) => "application/octet-stream",
        Scope::Avatar(_) => "image/jpeg",
    };
    let length = (range.end - range.start).to_string();
    let fields = [(header::ETAG, tag), (header::CONTENT_TYPE, kind.to_owned()), (header::CONTENT_LENGTH, length)];
    let body = if head.method == Method::HEAD {
        Body::empty()
    } else {
        Outgoing::open(access, from, scope, file, range).await?.into_body(head.extensions.get())
    };
    Ok((status, FIELDS, fields, content_range, body).into_response())
}

/// A download that has its place.
struct Outgoing {
    access: Access,
    chunks: BoxStream<'static, Result<Bytes, MediaError>>,
    /// The rest of the last chunk.
    rest: Bytes,
    _transfer: Transfer,
}

impl Outgoing {
    async fn open(
        access: Access,
        from: IpAddr,
        scope: Scope,
        file: FileRef,
        range: Range<u64>,
    ) -> Result<Self, ApiError> {
        let files = &access.api.0.files;
        let transfer = files.downloads.enter(access.actor.account, from, None).await?;
        let chunks = files.media.read(scope, file, range).await.map_err(|error| files.error(error))?;
        Ok(Self { access, chunks, rest: Bytes::new(), _transfer: transfer })
    }

    /// Returns the next part, or `None` at the end. The transports cut off a client that takes too
    /// long for a part, so its size decides which clients are too slow.
    async fn next(&mut self) -> Result<Option<Bytes>, ApiError> {
        self.access.check().await?;
        while self.rest.is_empty() {
            let Some(chunk) = self.chunks.next().await else { return Ok(None) };
            self.rest = chunk.map_err(|error| self.access.api.0.files.error(error))?;
        }
        Ok(Some(self.rest.split_to(self.rest.len().min(SLOWEST.bytes))))
    }

    /// An error in the body resets the stream, so the client knows that bytes are missing.
    fn into_body(self, slot: Option<&ConnectionSlot>) -> Body {
        let parts = futures::stream::try_unfold(self, |mut outgoing| async move {
            let part = outgoing.next().await.map_err(|error| std::io::Error::other(error.code().to_string()))?;
            Ok::<_, std::io::Error>(part.map(|part| (part, outgoing)))
        });
        match slot {
            Some(slot) => Body::from_stream(slot.stream(parts)),
            None => Body::from_stream(parts),
        }
    }
}

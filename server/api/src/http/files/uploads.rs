//! Resumable uploads, with the fields of the IETF draft "Resumable Uploads for HTTP".
//!
//! The client knows the address of an upload before its first byte, so no request creates one. An
//! upload belongs to one account: a hash alone proves nothing.

use std::net::IpAddr;

use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use http::request::Parts;
use http::{HeaderMap, Method, StatusCode, Uri};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::ErrorCode;
use rove_server_node::limits::Limit;
use rove_server_services::media::{MediaError, Progress, Scope, Upload};

use super::incoming::{Incoming, PacedBody};
use super::places::UploadName;
use super::token::Access;
use super::{downloads, parse, refused, segments};
use crate::http::admitted;
use crate::http::api::{Api, Peer};
use crate::http::error::{ApiError, ErrorBody};
use crate::http::request::{check_head, content_length};

pub(super) const OFFSET: &str = "upload-offset";
const LENGTH: &str = "upload-length";
const COMPLETE: &str = "upload-complete";
const COPY_FROM: &str = "rove-copy-from";
const STRANGER: &str = "the account is not in this conversation; a member must add it";

/// Returns how much of an upload a majority of the nodes has stored.
#[utoipa::path(head, path = "/v1/uploads/{conversation}/{sha256}", operation_id = "upload_progress", tag = "files",
    security(("bearer" = [])),
    params(("conversation" = String, Path, description = "32 hexadecimal digits"),
        ("sha256" = String, Path, description = "The hash of the ciphertext: 64 hexadecimal digits")),
    responses((status = 204, headers(("Upload-Offset" = u64), ("Upload-Length" = u64), ("Upload-Complete" = String))),
        (status = 401), (status = 403), (status = 404, description = "The upload is unknown"), (status = 503)))]
pub(in crate::http) async fn progress(access: Access, uri: Uri) -> Result<Response, ApiError> {
    let name = name(&uri)?;
    may_upload(&access, name.0).await?;
    Ok(respond(StatusCode::NO_CONTENT, known(&access, name).await?))
}

/// Cancels an upload. A file that is posted stays.
#[utoipa::path(delete, path = "/v1/uploads/{conversation}/{sha256}", operation_id = "cancel_upload", tag = "files",
    security(("bearer" = [])), params(("conversation" = String, Path), ("sha256" = String, Path)),
    responses((status = 204), (status = 401, body = ErrorBody), (status = 404, body = ErrorBody)))]
pub(in crate::http) async fn cancel(access: Access, uri: Uri) -> Result<StatusCode, ApiError> {
    let (conversation, sha256) = name(&uri)?;
    match may_upload(&access, conversation).await {
        // An account that may no longer post can still free the space of its uploads.
        Err(error) if error.code() != ErrorCode::Forbidden => return Err(error),
        _ => access.api.0.files.media.cancel(Scope::Conversation(conversation), access.actor.account, sha256).await,
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Begins an upload with its first bytes, or with all. Forwards a file with `Rove-Copy-From`.
#[utoipa::path(put, path = "/v1/uploads/{conversation}/{sha256}", operation_id = "begin_upload", tag = "files",
    security(("bearer" = [])), request_body(content(("application/octet-stream"))),
    params(("conversation" = String, Path), ("sha256" = String, Path),
        ("Upload-Length" = Option<u64>, Header, description = "The size of the file; by default that of the body"),
        ("Upload-Complete" = Option<String>, Header, description = "`?1` if the body ends the file, otherwise `?0`"),
        ("Rove-Copy-From" = Option<String>, Header, description = "`{conversation}/{seq}` of a message with the file")),
    responses((status = 201, description = "The file is stored", headers(("Upload-Offset" = u64))),
        (status = 204, description = "The body is stored", headers(("Upload-Offset" = u64))),
        (status = 400, body = ErrorBody), (status = 401, body = ErrorBody), (status = 403, body = ErrorBody),
        (status = 404, body = ErrorBody), (status = 408, description = "The body is too slow", body = ErrorBody),
        (status = 409, description = "The upload has begun", body = ErrorBody, headers(("Upload-Offset" = u64))),
        (status = 413, description = "The file or the account's files are too large", body = ErrorBody),
        (status = 422, description = "The hash is wrong", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn begin(api: State<Api>, from: Peer, request: Request) -> Response {
    append(api, from, request).await
}

/// Continues an upload. The responses are those of `PUT`.
#[utoipa::path(patch, path = "/v1/uploads/{conversation}/{sha256}", operation_id = "continue_upload", tag = "files",
    security(("bearer" = [])), request_body(content(("application/partial-upload"))),
    params(("conversation" = String, Path), ("sha256" = String, Path),
        ("Upload-Offset" = u64, Header, description = "The position of the body in the file"),
        ("Upload-Length" = Option<u64>, Header, description = "The size of the file"),
        ("Upload-Complete" = Option<String>, Header, description = "`?1` if the body ends the file, otherwise `?0`")),
    responses((status = 201, description = "The file is stored", headers(("Upload-Offset" = u64))),
        (status = 204, description = "The body is stored", headers(("Upload-Offset" = u64))),
        (status = 409, description = "The offset is wrong", body = ErrorBody, headers(("Upload-Offset" = u64))),
        (status = "default", body = ErrorBody)))]
pub(in crate::http) async fn append(State(api): State<Api>, Peer(from): Peer, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let mut body = PacedBody::new(body);
    let status = |progress: Progress| if progress.complete { StatusCode::CREATED } else { StatusCode::NO_CONTENT };
    let stored = store(&api, from, &head, &mut body).await;
    body.answer(head.version, stored.map(|progress| respond(status(progress), progress)))
}

/// Where the bytes of a request come from.
#[derive(Clone, Copy)]
enum Source {
    Body { offset: u64 },
    Copy(ConversationId),
}

async fn store(api: &Api, from: IpAddr, head: &Parts, body: &mut PacedBody) -> Result<Progress, ApiError> {
    let (mut incoming, upload, source) = admitted(api, from, check(api, from, head)).await?;
    let files = &api.0.files;
    let stored = match source {
        Source::Body { offset } => match files.media.append(upload, offset, incoming.parts(body)).await {
            // The upload has expired, or has never begun.
            Err(MediaError::NotFound) => Err(MediaError::WrongOffset(0)),
            stored => stored,
        },
        Source::Copy(conversation) => files.media.forward(conversation, upload).await,
    };
    stored.map_err(|error| incoming.failure.take().unwrap_or_else(|| files.error(error)))
}

/// Checks everything that the head of a request tells, and takes a place.
async fn check(api: &Api, from: IpAddr, head: &Parts) -> Result<(Incoming, Upload, Source), ApiError> {
    check_head(&head.uri, &head.headers)?;
    let access = Access::of(api, &head.headers).await?;
    let (conversation, sha256) = name(&head.uri)?;
    may_upload(&access, conversation).await?;
    let (size, source) = if let Some(message) = text(&head.headers, COPY_FROM)? {
        original(&access, message, sha256).await?
    } else {
        let piece = Piece::parse(&head.method, &head.headers)?;
        let size = match piece.size {
            Some(size) => size,
            None => known(&access, (conversation, sha256)).await?.size,
        };
        piece.fits(size)?;
        (size, Source::Body { offset: piece.offset })
    };
    if matches!(source, Source::Body { offset: 0 } | Source::Copy(_)) {
        may_begin(&access, size).await?;
    }
    let scope = Scope::Conversation(conversation);
    let file = FileRef { sha256, size };
    let upload = Upload { scope, file, account: access.actor.account };
    Ok((Incoming::enter(access, head, from, Some((conversation, sha256))).await?, upload, source))
}

fn name(uri: &Uri) -> Result<UploadName, ApiError> {
    let [conversation, sha256] = segments(uri.path());
    Ok((parse("conversation", conversation)?, parse("sha256", sha256)?))
}

async fn may_upload(access: &Access, conversation: ConversationId) -> Result<(), ApiError> {
    access.node().may_upload(conversation, access.actor.account).await.map_err(|code| refused(code, STRANGER))
}

async fn known(access: &Access, (conversation, sha256): UploadName) -> Result<Progress, ApiError> {
    let files = &access.api.0.files;
    let progress = files.media.progress(Scope::Conversation(conversation), access.actor.account, sha256).await;
    let unknown = || ApiError::new(ErrorCode::NotFound, "this upload is unknown; begin it with PUT");
    progress.map_err(|error| files.error(error))?.ok_or_else(unknown)
}

/// Returns the size and the source of a forwarded file. `message` is `{conversation}/{seq}`.
async fn original(access: &Access, message: &str, sha256: FileHash) -> Result<(u64, Source), ApiError> {
    let (conversation, seq) = message.split_once('/').unwrap_or_default();
    let conversation = parse("Rove-Copy-From", conversation)?;
    let seq = Seq(parse("Rove-Copy-From", seq)?);
    Ok((downloads::visible(access, conversation, seq, sha256).await?.size, Source::Copy(conversation)))
}

/// Checks that the account may have one more file of this size.
async fn may_begin(access: &Access, size: u64) -> Result<(), ApiError> {
    let api = &access.api;
    let account = access.actor.account;
    let files = &api.0.files;
    let limits = api.0.files.limits();
    if size > limits.file_bytes {
        return Err(files.error(MediaError::TooLarge));
    }
    let used = access.node().used_bytes(account).await.map_err(|code| refused(code, STRANGER))?;
    if used.saturating_add(size) > limits.stored_bytes {
        let most = limits.stored_bytes;
        let message = format!("the account's files have {used} of {most} bytes; delete messages with files first");
        return Err(files.too_large(Limit::StoredFiles, ErrorCode::LimitExceeded, message));
    }
    Ok(api.hub().limits().new_upload(account, api.node().now_ms())?)
}

fn respond(status: StatusCode, Progress { offset, size, complete }: Progress) -> Response {
    let numbers = [(OFFSET, offset), (LENGTH, size)];
    let texts = [(COMPLETE, if complete { "?1" } else { "?0" }), ("cache-control", "no-store")];
    (status, numbers, texts).into_response()
}

/// The description of a body in the fields of its request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Piece {
    offset: u64,
    /// The size of the body, if it is declared.
    length: Option<u64>,
    /// The size of the file. Only `PATCH` may omit it.
    size: Option<u64>,
    is_last: bool,
}

impl Piece {
    fn parse(method: &Method, fields: &HeaderMap) -> Result<Self, ApiError> {
        let missing = |name| ApiError::invalid(format!("the field {name} is missing"));
        let offset = number(fields, OFFSET)?;
        let size = number(fields, LENGTH)?;
        let length = content_length(fields);
        let is_last = match text(fields, COMPLETE)? {
            None => None,
            Some("?0") => Some(false),
            Some("?1") => Some(true),
            Some(_) => return Err(ApiError::invalid(format!("{COMPLETE} must be ?0 or ?1"))),
        };
        let (offset, size) = match (method, offset) {
            (&Method::PATCH, offset) => (offset.ok_or_else(|| missing(OFFSET))?, size),
            (_, None | Some(0)) => {
                let whole = if is_last == Some(false) { None } else { length };
                (0, Some(size.or(whole).ok_or_else(|| missing(LENGTH))?))
            }
            (_, Some(_)) => return Err(ApiError::invalid("PUT begins at the offset 0; continue with PATCH")),
        };
        Ok(Self { offset, length, size, is_last: is_last == Some(true) })
    }

    /// Checks the piece against the size of its file.
    fn fits(self, size: u64) -> Result<(), ApiError> {
        let rest = if size > 0 { size.checked_sub(self.offset) } else { None };
        let fits = |rest| self.length.is_none_or(|length| if self.is_last { length == rest } else { length <= rest });
        if rest.is_some_and(fits) {
            return Ok(());
        }
        let message = "a file is not empty, no body goes beyond its Upload-Length, and the last body ends there";
        Err(ApiError::invalid(message))
    }
}

/// Returns a field that may occur once.
fn text<'a>(fields: &'a HeaderMap, name: &str) -> Result<Option<&'a str>, ApiError> {
    let mut values = fields.get_all(name).iter();
    match (values.next().map(|value| value.to_str()), values.next()) {
        (None, _) => Ok(None),
        (Some(Ok(value)), None) => Ok(Some(value)),
        _ => Err(ApiError::invalid(format!("send the field {name} once, in ASCII"))),
    }
}

fn number(fields: &HeaderMap, name: &str) -> Result<Option<u64>, ApiError> {
    text(fields, name)?.map(|value| parse(name, value)).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the offset and the size that a request has, if it is valid.
    fn checked(method: &Method, fields: &str) -> Option<(u64, u64)> {
        let field = |(name, value): (&str, &str)| (name.parse().unwrap(), value.parse().unwrap());
        let fields: HeaderMap = fields.split(' ').filter_map(|pair| pair.split_once('=')).map(field).collect();
        let piece = Piece::parse(method, &fields).ok()?;
        let size = piece.size.unwrap_or(100);
        piece.fits(size).ok().map(|()| (piece.offset, size))
    }

    #[test]
    fn the_fields_of_a_piece_must_agree() {
        for (fields, expected) in [
            ("content-length=7", Some((0, 7))),
            ("content-length=7 upload-length=9 upload-complete=?0", Some((0, 9))),
            ("upload-length=9 upload-offset=0 upload-complete=?1", Some((0, 9))),
            ("", None),
            ("content-length=0", None),
            ("content-length=7 upload-complete=?0", None),
            ("content-length=7 upload-length=9 upload-complete=?1", None),
            ("content-length=7 upload-length=6", None),
            ("content-length=7 upload-complete=yes", None),
            ("upload-length=9 upload-offset=1", None),
            ("upload-length=9 upload-length=9", None),
            ("upload-length=-1", None),
            ("upload-length=18446744073709551616", None),
        ] {
            assert_eq!(checked(&Method::PUT, fields), expected, "{fields}");
        }
        for (fields, expected) in [
            ("upload-offset=93 content-length=7 upload-complete=?1", Some((93, 100))),
            ("upload-offset=100 content-length=0", Some((100, 100))),
            ("content-length=7", None),
            ("upload-offset=101", None),
            ("upload-offset=18446744073709551615 content-length=7 upload-length=18446744073709551615", None),
        ] {
            assert_eq!(checked(&Method::PATCH, fields), expected, "{fields}");
        }
    }
}

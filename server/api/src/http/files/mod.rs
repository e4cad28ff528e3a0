//! The routes for files (`spec/files.md`). They decide who may transfer what, and how many at once.
//! [`Media`] stores the bytes.
//!
//! A request passes two stages:
//!
//! 1. The checks. They need a place among the requests and have a deadline, like any other route.
//! 2. The transfer. It has a place of its own ([`places`]) and no deadline. It ends if it is too
//!    slow, or if its device is revoked ([`token`]). So long transfers never delay a login.
//!
//! No body is ever in memory as a whole, except that of an avatar, and a backend's upload.

pub(super) mod avatars;
pub(super) mod downloads;
mod incoming;
mod places;
pub(super) mod plain;
mod range;
pub(super) mod token;
pub(super) mod uploads;

use std::str::FromStr;
use std::sync::Arc;

use axum::Router;
use http::StatusCode;
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;
use rove_server_node::limits::table::WAITING_DOWNLOADS;
use rove_server_node::limits::{Limit, Refusals};
use rove_server_services::media::{Media, MediaError};
use serde::Serialize;
use utoipa::ToSchema;

use super::api::Api;
use super::error::ApiError;
use crate::routing::{delete, get, head, patch, post, put};
use places::Transfers;

const UPLOAD: &str = "/v1/uploads/{conversation}/{sha256}";
const OWN_AVATAR: &str = "/v1/account/avatar";
/// Retry delay when the disk is almost full. 60 s: an operator must act, or files must be deleted.
const DISK_RETRY_MS: u64 = 60_000;

/// Returns the routes whose requests have no body.
pub(super) fn routes() -> Router<Api> {
    Router::new()
        .route("/v1/transfer-token", post(token::create))
        .route(UPLOAD, head(uploads::progress).merge(delete(uploads::cancel)))
        .route("/v1/files/{conversation}/{seq}/{sha256}", get(downloads::download))
        .route(OWN_AVATAR, delete(avatars::remove))
        .route("/v1/avatars/{account}/{avatar}", get(avatars::download))
}

/// Returns the routes that read their bodies themselves, and take their own places.
pub(super) fn streamed_routes() -> Router<Api> {
    Router::new().route(UPLOAD, put(uploads::begin).merge(patch(uploads::append))).route(OWN_AVATAR, put(avatars::set))
}

/// Returns whether the duration of a route's requests depends on the client.
pub(super) fn is_streamed(route: &str) -> bool {
    [UPLOAD, OWN_AVATAR].contains(&route)
}

/// The state that the routes for files share.
pub(super) struct FileService {
    pub(super) media: Media,
    uploads: Arc<Transfers>,
    downloads: Arc<Transfers>,
    refusals: Arc<Refusals>,
}

/// The limits for files. Sizes are those of the ciphertext, in bytes.
#[derive(Serialize, ToSchema)]
pub(super) struct FileLimits {
    /// The largest file.
    file_bytes: u64,
    /// The most files in one message.
    files_per_post: usize,
    /// The posted files of one account together.
    stored_bytes: u64,
    /// The uploads of one account that are not posted yet, together.
    unposted_bytes: u64,
    /// The largest avatar.
    avatar_bytes: usize,
    /// The uploads of one account that run at once.
    uploads: usize,
    /// The downloads of one account that run at once.
    downloads: usize,
}

impl FileService {
    pub(super) fn new(media: Media, refusals: Arc<Refusals>) -> Self {
        let config = media.config();
        let transfers = |per_account, waiting| Transfers::new(config.transfers, per_account, waiting, refusals.clone());
        let uploads = transfers(config.uploads_per_account, 0);
        let downloads = transfers(config.downloads_per_account, WAITING_DOWNLOADS);
        Self { media, uploads, downloads, refusals }
    }

    pub(super) fn limits(&self) -> FileLimits {
        let config = self.media.config();
        let bytes = |mib: u64| mib.saturating_mul(1 << 20);
        FileLimits {
            file_bytes: bytes(config.max_file_mib),
            files_per_post: limits::FILES_PER_POST,
            stored_bytes: bytes(config.account_mib),
            unposted_bytes: bytes(config.unposted_mib),
            avatar_bytes: limits::AVATAR,
            uploads: config.uploads_per_account,
            downloads: config.downloads_per_account,
        }
    }

    /// Counts a refusal, and returns an error with the status 413.
    fn too_large(&self, limit: Limit, code: ErrorCode, message: String) -> ApiError {
        self.refusals.count(limit);
        ApiError::new(code, message).with_status(StatusCode::PAYLOAD_TOO_LARGE)
    }

    fn error(&self, error: MediaError) -> ApiError {
        match error {
            MediaError::WrongOffset(offset) => {
                ApiError::invalid(format!("the server has {offset} bytes of this upload; continue at this offset"))
                    .with_status(StatusCode::CONFLICT)
                    .with_field(uploads::OFFSET, offset)
            }
            MediaError::WrongHash => {
                ApiError::invalid("the bytes do not have the SHA-256 in the path, and were deleted; upload them again")
                    .with_status(StatusCode::UNPROCESSABLE_ENTITY)
            }
            MediaError::TooLarge => {
                let most = self.limits().file_bytes;
                let message = format!("a file may have at most {most} bytes, and no more than its Upload-Length");
                self.too_large(Limit::FileSize, ErrorCode::BodyTooLarge, message)
            }
            MediaError::TooManyUnposted => {
                let message = "the account has too many uploads that are not posted; post or cancel some of them";
                self.too_large(Limit::UnpostedFiles, ErrorCode::LimitExceeded, message.to_owned())
            }
            MediaError::DiskFull => {
                self.refusals.count(Limit::MediaDisk);
                let message = "the disk of the server is almost full; try again later, and tell the operator";
                ApiError::new(ErrorCode::Busy, message).with_retry_after(DISK_RETRY_MS)
            }
            MediaError::Interrupted => incoming::replaced(),
            MediaError::NotFound => ApiError::new(ErrorCode::FileMissing, "no node has this file; ask its sender"),
            MediaError::Unavailable => unavailable(ErrorCode::Unavailable),
        }
    }
}

/// Returns the error for a temporary failure.
fn unavailable(code: ErrorCode) -> ApiError {
    ApiError::new(code, "this server cannot process the request now; try again")
}

/// Returns the error for a refusal of the replicated state. `missing` explains `NotFound`.
fn refused(code: ErrorCode, missing: &str) -> ApiError {
    match code {
        ErrorCode::NotFound => ApiError::new(code, missing),
        ErrorCode::Forbidden => ApiError::new(
            code,
            "the account may not post files here; it needs the right to post, and the peer's consent",
        ),
        ErrorCode::Revoked => token::revoked(),
        _ => unavailable(code),
    }
}

/// Parses a part of a path. `name` is its name in the description of the API.
fn parse<T: FromStr>(name: &str, text: &str) -> Result<T, ApiError> {
    text.parse().map_err(|_| ApiError::invalid(format!("{name} is malformed; see /openapi.json")))
}

/// Returns the last `N` parts of a path, which the router has matched. Valid ones need no decoding.
fn segments<const N: usize>(path: &str) -> [&str; N] {
    let mut parts = path.rsplit('/');
    let mut last = std::array::from_fn(|_| parts.next().unwrap_or_default());
    last.reverse();
    last
}

//! Transfer tokens, and the right of a device to transfer files.
//!
//! A transfer in the background cannot renew an access token. So a transfer token lives for a week,
//! and opens only the routes for files. It has the form `<device>.<secret>`. The directory keeps
//! the digest of both as a link to the account.

use axum::Json;
use axum::extract::{FromRequestParts, State};
use http::HeaderMap;
use http::request::Parts;
use rove_core::command::Actor;
use rove_core::directory::{AccountState, DAY_MS, Digest, DirectoryCommand, DirectoryError, LinkRow};
use rove_protocol::ids::DeviceId;
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::Node;
use rove_server_services::secrets::{Secret, digest_of};
use serde::Serialize;
use utoipa::ToSchema;

use crate::http::api::Api;
use crate::http::auth::accounts::read;
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Bearer, active, bearer, person};

/// 7 days: as long as the server keeps an upload that is not posted.
const LIFETIME_MS: u64 = 7 * DAY_MS;

/// A token that opens only the routes for files.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct TransferToken {
    /// The bearer token.
    token: String,
    /// The lifetime of the token, in seconds.
    expires_in: u64,
}

fn key(device: DeviceId, secret: Digest) -> Digest {
    Digest::of_parts(&[b"transfer", &device.0.to_be_bytes(), &secret.0])
}

/// Creates a token for transfers in the background.
///
/// The token opens only the routes for files, and ends with its device.
#[utoipa::path(post, path = "/v1/transfer-token", operation_id = "create_transfer_token", tag = "files",
    security(("bearer" = [])),
    responses((status = 200, body = TransferToken), (status = 401, body = ErrorBody), (status = 429, body = ErrorBody),
        (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn create(
    State(api): State<Api>,
    Bearer(actor): Bearer,
) -> Result<Json<TransferToken>, ApiError> {
    let secret = Secret::draw()?;
    let now_ms = api.node().now_ms();
    api.hub().limits().transfer_token(actor.account, now_ms)?;
    let key = key(actor.device, secret.digest());
    let link = LinkRow { key, account: actor.account, expires_ms: now_ms + LIFETIME_MS };
    api.node().run(&DirectoryCommand::Link(link)).await?;
    Ok(Json(TransferToken { token: format!("{}.{}", actor.device.0, secret.text()), expires_in: LIFETIME_MS / 1_000 }))
}

/// The right of a device to transfer files, from an access token or a transfer token.
pub(in crate::http) struct Access {
    pub(super) api: Api,
    pub(super) actor: Actor,
    /// The value of [`Node::revocations`] before the device was last looked up.
    revocations: u64,
}

impl Access {
    /// Checks the bearer token, and counts the request.
    pub(super) async fn of(api: &Api, headers: &HeaderMap) -> Result<Self, ApiError> {
        let revocations = api.node().revocations();
        let actor = match bearer(headers).and_then(|token| token.split_once('.')) {
            Some((device, secret)) => owner(api, device, secret).await?,
            None => person(api, headers).await?,
        };
        api.hub().limits().file_request(actor.account, api.node().now_ms())?;
        Ok(Self { api: api.clone(), actor, revocations })
    }

    /// Fails if the device was revoked, or its account suspended. Reads the directory only after a
    /// revocation of any device, so a transfer can call this for each of its parts.
    pub(super) async fn check(&mut self) -> Result<(), ApiError> {
        let revocations = self.api.node().revocations();
        let device = self.actor.device;
        if revocations != self.revocations && !read(&self.api, move |directory| directory.admits(device)).await? {
            return Err(revoked());
        }
        self.revocations = revocations;
        Ok(())
    }

    /// Returns the node, for the reads of the account.
    pub(super) fn node(&self) -> Node {
        self.api.node_for(self.actor.account)
    }
}

impl FromRequestParts<Api> for Access {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, ApiError> {
        Self::of(api, &parts.headers).await
    }
}

pub(super) fn revoked() -> ApiError {
    ApiError::new(ErrorCode::Revoked, "the device was revoked or the account is suspended")
}

/// Returns the owner of a transfer token.
async fn owner(api: &Api, device: &str, secret: &str) -> Result<Actor, ApiError> {
    let parsed = device.parse().ok().map(DeviceId).zip(digest_of(secret));
    let (device, secret) = parsed.ok_or_else(ApiError::unauthenticated)?;
    let absent = |found: &Result<Option<(LinkRow, bool, AccountState)>, DirectoryError>| matches!(found, Ok(None));
    let found = api.node().read_directory_linearizable(absent, move |directory| {
        let Some(link) = directory.link(&key(device, secret))? else { return Ok(None) };
        let is_revoked = directory.device(device)?.is_none_or(|row| row.revoked_ms.is_some());
        Ok(directory.account(link.account)?.map(|account| (link, is_revoked, account.state)))
    });
    match found.await?.map_err(|error| ApiError::internal(&error))? {
        Some((link, false, state)) if link.expires_ms > api.node().now_ms() => {
            active(state).map(|()| Actor { account: link.account, device })
        }
        _ => Err(ApiError::unauthenticated()),
    }
}

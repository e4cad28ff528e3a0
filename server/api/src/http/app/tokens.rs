//! One-time tokens with which the users of a backend log in.
//!
//! An app sends such a token in the place of an ID token, so released SDKs need no change.
//!
//! A token has the form `rove_token_<secret>.<id of its API key>`, and ends with that key. The
//! directory keeps the digest of both parts. Earlier releases have issued tokens without a key.

use std::net::IpAddr;

use axum::Json;
use rove_core::directory::{
    AccountRow, AccountState, CodePurpose, Digest, DirectoryCommand, DirectoryError, DirectoryRead, NewCode,
};
use rove_protocol::ids::AccountId;
use rove_protocol::registry::ErrorCode;
use rove_server_services::secrets::{Secret, digest_of};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Backend;
use super::input::Object;
use super::users::{UserPath, unavailable};
use crate::http::api::Api;
use crate::http::auth::accounts::read;
use crate::http::error::{ApiError, ErrorBody};

const PREFIX: &str = "rove_token_";
/// The usual life of a token, which is that of an ID token, and the longest one.
const LIFE_S: u32 = 600;
const LONGEST_LIFE_S: u32 = 86_400;

/// A request for a token.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewUserToken {
    /// How long the token can be used, in seconds. The default is 600.
    #[schema(minimum = 1, maximum = 86400)]
    expires_in_s: Option<u32>,
}

/// A token that logs in one device. The device then stays logged in.
#[derive(Serialize, ToSchema)]
pub(super) struct UserToken {
    /// The app gives it to the SDK as its ID token.
    token: String,
    expires_in_s: u32,
}

/// Creates a token with which one device of a user logs in.
#[utoipa::path(post, path = "/v1/app/users/{id}/token", security(("key" = ["tokens"])), params(UserPath),
    request_body = NewUserToken,
    responses((status = 200, description = "A new token", body = UserToken),
        (status = 409, description = "The user is suspended or deleted", body = ErrorBody)))]
pub(super) async fn create_token(
    backend: Backend,
    UserPath { id }: UserPath,
    Object(request): Object<NewUserToken>,
) -> Result<Json<UserToken>, ApiError> {
    let expires_in_s = request.expires_in_s.unwrap_or(LIFE_S);
    if !(1..=LONGEST_LIFE_S).contains(&expires_in_s) {
        return Err(ApiError::invalid(format!("expires_in_s: give 1 to {LONGEST_LIFE_S}")));
    }
    let user = backend.user(&id).await?;
    if user.suspended {
        return Err(unavailable("id: the user is suspended or deleted; restore it first"));
    }
    let secret = Secret::draw()?;
    let lifetime_ms = u64::from(expires_in_s) * 1_000;
    let token = format!("{PREFIX}{}.{}", secret.text(), backend.key.id());
    let (code, _) = parse(&token).ok_or_else(|| ApiError::internal(&"a new token is malformed"))?;
    let code = NewCode { code, purpose: CodePurpose::LogIn, account: user.account, lifetime_ms };
    backend.propose(&id, DirectoryCommand::AddCodes { codes: vec![code] }).await?;
    Ok(Json(UserToken { token, expires_in_s }))
}

/// Returns the digest of a token, and the id of its API key.
fn parse(token: &str) -> Option<(Digest, Option<String>)> {
    let rest = token.strip_prefix(PREFIX)?;
    let Some((secret, key)) = rest.split_once('.') else { return Some((digest_of(rest)?, None)) };
    Some((Digest::of_parts(&[b"keyed token", &digest_of(secret)?.0, key.as_bytes()]), Some(key.to_owned())))
}

/// Returns whether the backend of a user could still issue a token with this API key.
fn may_issue(
    directory: &dyn DirectoryRead,
    user: AccountId,
    key: Option<&str>,
    now_ms: u64,
) -> Result<bool, DirectoryError> {
    let Some(backend) = directory.app_user_of(user)?.map(|row| row.backend) else { return Ok(false) };
    let is_active = directory.account(backend)?.is_some_and(|row| row.state == AccountState::Active);
    let keys = directory.app_keys(backend)?;
    Ok(is_active && keys.iter().any(|row| !row.has_expired(now_ms) && key.is_none_or(|key| key == row.id())))
}

/// Returns whether a backend has issued an ID token, and not an OpenID provider.
pub(in crate::http) fn is_token(text: &str) -> bool {
    text.starts_with(PREFIX)
}

pub(in crate::http) fn invalid(refusal: ErrorCode) -> ApiError {
    let message = "the token is wrong, was used before, or has expired or ended with its API key; get a new one from \
                   the app's server";
    ApiError::new(refusal, message)
}

/// Returns the digest and the account of a token, or `refusal`. A used token passes only in the
/// repeat of its login, which has the same `idempotency`.
pub(in crate::http) async fn verified(
    api: &Api,
    from: IpAddr,
    token: &str,
    idempotency: Option<Digest>,
    refusal: ErrorCode,
) -> Result<(Digest, AccountRow), ApiError> {
    let now_ms = api.node().now_ms();
    let found = async {
        let Some((code, key)) = parse(token) else { return Ok(None) };
        api.node().catch_up_directory().await?;
        let found = read(api, move |directory| {
            let unused =
                directory.code(&code)?.filter(|row| row.purpose == CodePurpose::LogIn && row.expires_ms > now_ms);
            let first = idempotency.map_or(Ok(None), |key| directory.idempotency(&key))?;
            match unused.map(|row| row.account).or(first.map(|row| row.account)) {
                Some(account) if may_issue(directory, account, key.as_deref(), now_ms)? => {
                    Ok(directory.account(account)?.map(|row| (code, row)))
                }
                _ => Ok(None),
            }
        });
        found.await
    };
    // Only wrong tokens count for the network. Thousands of phones may share its address.
    if let Some(found) = found.await? {
        return Ok(found);
    }
    api.0.limits.code(from, now_ms)?;
    Err(invalid(refusal))
}

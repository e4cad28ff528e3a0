//! Endpoints to change and reset passwords.

use axum::Json;
use axum::extract::State;
use http::StatusCode;
use rove_core::command::Actor;
use rove_core::directory::{
    AccountRow, AccountState, Digest, DirectoryCommand, DirectoryError, DirectoryOutcome, HandleLookup,
};
use rove_protocol::registry::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::accounts::{read, unexpected};
use super::{networks, password};
use crate::http::api::{Api, Peer};
use crate::http::codes;
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Bearer, Body};

/// The number of password reset codes of an account.
const RECOVERY_CODES: usize = 10;

/// A new password.
#[derive(Deserialize, ToSchema)]
pub(in crate::http) struct ChangePassword {
    /// The present password.
    password: String,
    /// The new password, 8 to 256 bytes.
    new_password: String,
    /// Unless this is false, all other devices of the account are logged out, and its linked
    /// identity is removed.
    #[serde(default = "logs_out_by_default")]
    #[schema(default = true)]
    log_out_others: bool,
}

/// A thief who knew the old password may have logged in with it.
fn logs_out_by_default() -> bool {
    true
}

/// A new password for an owner who has forgotten the old one.
#[derive(Deserialize, ToSchema)]
pub(in crate::http) struct ResetPassword {
    /// A password reset code, or a code from the operator. Case, dashes and spaces do not matter.
    #[schema(example = "7KQ2-X9MD-4RTP-0HWV")]
    code: String,
    /// The new password, 8 to 256 bytes.
    new_password: String,
}

/// The account whose password was reset.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct PasswordReset {
    /// The handle to log in with.
    handle: String,
}

/// The password, as a proof.
#[derive(Deserialize, ToSchema)]
pub(in crate::http) struct Proof {
    /// The password of the account.
    pub(in crate::http) password: String,
}

/// New password reset codes. The server never returns them again.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct RecoveryCodes {
    /// Each code resets the password once.
    codes: Vec<String>,
}

/// Changes the password, and logs out the other devices.
#[utoipa::path(put, path = "/v1/password", tag = "accounts", request_body = ChangePassword, security(("bearer" = [])),
    responses((status = 204), (status = 400, body = ErrorBody),
        (status = 401, body = ErrorBody), (status = 403, description = "The present password is wrong", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn change(
    State(api): State<Api>,
    Bearer(actor): Bearer,
    Peer(from): Peer,
    Body(request): Body<ChangePassword>,
) -> Result<StatusCode, ApiError> {
    let password = password::to_hash(&request.new_password)?;
    let verified = match verified(&api, actor, Peer(from), request.password).await {
        Err(error) if error.code() == ErrorCode::Forbidden => {
            // The client repeats the request because it has not received the response.
            return match self::verified(&api, actor, Peer(from), request.new_password).await {
                Ok(_) => Ok(StatusCode::NO_CONTENT),
                Err(_) => Err(error),
            };
        }
        verified => verified?,
    };
    let password_hash = api.0.passwords.hash(password, from).await?;
    let log_out_others = request.log_out_others;
    let command = DirectoryCommand::ChangePassword { actor, verified, password_hash, log_out_others };
    done(api.node().run(&command).await?)
}

/// Sets a new password with a one-time code, and logs out all devices of the account.
#[utoipa::path(post, path = "/v1/reset-password", tag = "accounts", request_body = ResetPassword,
    responses((status = 200, body = PasswordReset), (status = 400, body = ErrorBody),
        (status = 401, description = "The code is wrong, used or expired", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn reset(
    State(api): State<Api>,
    Peer(from): Peer,
    Body(request): Body<ResetPassword>,
) -> Result<Json<PasswordReset>, ApiError> {
    let password = password::to_hash(&request.new_password)?;
    api.0.limits.code(from, api.node().now_ms())?;
    let code = codes::digest_of(&request.code).ok_or_else(other_code)?;
    let account = account_to_reset(&api, code).await?;
    let password_hash = api.0.passwords.hash(password, from).await?;
    match api.node().run(&DirectoryCommand::ResetPassword { code, password_hash }).await? {
        DirectoryOutcome::Gated { .. } | DirectoryOutcome::Done => {
            api.0.limits.code_was_right(from);
            Ok(Json(PasswordReset { handle: account.handle }))
        }
        DirectoryOutcome::Failed(ErrorCode::Unauthenticated) => Err(wrong_code()),
        other => Err(unexpected(other)),
    }
}

/// Returns the account of a code, or the refusal that the log would give. A code that does not work
/// must cost neither a hash nor an entry in the log.
async fn account_to_reset(api: &Api, code: Digest) -> Result<AccountRow, ApiError> {
    let now_ms = api.node().now_ms();
    let absent = |found: &Result<Option<AccountRow>, DirectoryError>| {
        !matches!(found, Ok(Some(AccountRow { state: AccountState::Active, .. })))
    };
    let found = api.node().read_directory_linearizable(absent, move |directory| {
        let row = directory.code(&code)?.filter(|row| row.purpose.resets_password() && row.expires_ms > now_ms);
        row.map_or(Ok(None), |row| directory.account(row.account))
    });
    let account = found.await?.map_err(|error| ApiError::internal(&error))?.ok_or_else(wrong_code)?;
    match account.state {
        AccountState::Active => Ok(account),
        AccountState::Suspended => Err(unexpected(DirectoryOutcome::Failed(ErrorCode::Revoked))),
        AccountState::Erased => Err(wrong_code()),
    }
}

/// Replaces the password reset codes of the account. Each of them resets the password once.
#[utoipa::path(post, path = "/v1/recovery-codes", tag = "accounts", request_body = Proof, security(("bearer" = [])),
    responses((status = 200, body = RecoveryCodes),
        (status = 401, body = ErrorBody), (status = 403, description = "The password is wrong", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn recovery_codes(
    State(api): State<Api>,
    Bearer(actor): Bearer,
    from: Peer,
    Body(request): Body<Proof>,
) -> Result<Json<RecoveryCodes>, ApiError> {
    let verified = verified(&api, actor, from, request.password).await?;
    let texts = (0..RECOVERY_CODES).map(|_| codes::draw()).collect::<Result<Vec<_>, _>>()?;
    let codes = texts.iter().filter_map(|text| codes::digest_of(text)).collect();
    let command = DirectoryCommand::SetRecoveryCodes { actor, verified, codes };
    done(api.node().run(&command).await?)?;
    Ok(Json(RecoveryCodes { codes: texts }))
}

/// Checks the password of a signed-in owner. Returns the hash that it was verified against.
pub(super) async fn verified(api: &Api, actor: Actor, Peer(from): Peer, password: String) -> Result<String, ApiError> {
    let account = read(api, move |directory| directory.account(actor.account)).await?;
    let account = account.ok_or_else(ApiError::unauthenticated)?;
    if account.password_hash.is_empty() {
        return Err(ApiError::new(ErrorCode::Forbidden, "this account has no password: it uses ID tokens"));
    }
    // Logins count by the same name.
    let handle = HandleLookup::parse(&account.handle).ok();
    let handle = handle.as_ref().map_or("", HandleLookup::normalised);
    networks::attempt(api, from, handle).await?;
    if !api.0.passwords.verify(password, Some(account.password_hash.clone()), from).await? {
        return Err(wrong_password().with_suspect(Some(account.handle)));
    }
    api.0.limits.password_was_right(from, handle, api.node().now_ms());
    Ok(account.password_hash)
}

/// Not `Unauthenticated`, because the token is valid.
fn wrong_password() -> ApiError {
    ApiError::new(ErrorCode::Forbidden, "the password is wrong")
}

fn other_code() -> ApiError {
    let why = "the code is wrong: a password reset code has 4 groups of 4 characters; one with 7 groups is a history \
               code or a link code, which an app takes after the log-in";
    ApiError::new(ErrorCode::Unauthenticated, why)
}

fn wrong_code() -> ApiError {
    ApiError::new(ErrorCode::Unauthenticated, "the code is wrong, was used before, or has expired")
}

pub(super) fn done(outcome: DirectoryOutcome) -> Result<StatusCode, ApiError> {
    match outcome {
        DirectoryOutcome::Gated { .. } | DirectoryOutcome::Done => Ok(StatusCode::NO_CONTENT),
        // The password was changed a moment ago.
        DirectoryOutcome::Failed(ErrorCode::Unauthenticated) => Err(wrong_password()),
        other => Err(unexpected(other)),
    }
}

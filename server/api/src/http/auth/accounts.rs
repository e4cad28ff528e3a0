//! Endpoints to sign up, log in and refresh tokens.

use std::net::IpAddr;

use axum::Json;
use axum::extract::State;
use http::StatusCode;
use rove_core::directory::{
    AccountRow, Digest, DirectoryCommand, DirectoryError, DirectoryOutcome, Handle, HandleLookup, NewDevice,
};
use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;
use rove_server_services::secrets::{DeviceSecrets, Tokens, refresh_token};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::invitations::{self, Invitation};
use super::{networks, password};
use crate::http::api::{Api, Peer};
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Body, IdempotencyKey};

/// A new account.
#[derive(Deserialize, ToSchema)]
pub(in crate::http) struct SignUp {
    /// The handle, 1 to 64 bytes. It may have printable ASCII characters except `@`, `:` and the
    /// space, and letters, marks and digits of any script. It is stored in lower case. It must not
    /// look like the handle of another account.
    #[schema(example = "alice")]
    handle: String,
    /// The password, 8 to 256 bytes.
    #[schema(example = "correct horse battery")]
    password: String,
    /// The name that other users see, at most 256 bytes.
    #[serde(default)]
    name: String,
    /// The name of this device in the list of devices, at most 256 bytes.
    #[serde(default)]
    device_name: String,
    /// An invitation, if the server requires one: an operator's code, or a signup link.
    #[serde(default)]
    invitation: Option<String>,
}

/// A login from a new device.
#[derive(Deserialize, ToSchema)]
pub(in crate::http) struct LogIn {
    /// The handle of the account, in upper or lower case.
    #[schema(example = "alice")]
    handle: String,
    /// The password of the account.
    #[schema(example = "correct horse battery")]
    password: String,
    /// The name of this device in the list of devices, at most 256 bytes.
    #[serde(default)]
    device_name: String,
}

/// A device that has logged in. The server never returns these secrets again.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct SignedIn {
    /// The id of the account.
    #[schema(value_type = u64)]
    pub(in crate::http) account: AccountId,
    /// The id of the device.
    #[schema(value_type = u64)]
    device: DeviceId,
    /// The secret for `Hello` in `rove/1`: 32 bytes in base64url, valid until a revocation.
    device_secret: String,
    /// The bearer token for this API.
    access_token: String,
    /// How long the access token is valid, in seconds.
    access_expires_in_s: u64,
    /// The token to get new tokens with. It can be used once.
    refresh_token: String,
}

/// A refresh token to exchange for new tokens.
#[derive(Deserialize, ToSchema)]
pub(in crate::http) struct Refresh {
    /// The newest refresh token that the client has received.
    refresh_token: String,
}

/// New tokens.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct Refreshed {
    /// The bearer token for this API.
    access_token: String,
    /// How long the access token is valid, in seconds.
    access_expires_in_s: u64,
    /// The token to get the next tokens with. It can be used once.
    refresh_token: String,
}

/// Creates an account and logs in its first device.
#[utoipa::path(post, path = "/v1/sign-up", tag = "accounts", request_body = SignUp,
    params(("Idempotency-Key" = Option<String>, Header,
        description = "New for each signup. Within a day, a retry with it gets the same account",
        min_length = 1, max_length = 128, pattern = "^[!-~]+$")),
    responses((status = 201, body = SignedIn), (status = 400, body = ErrorBody),
        (status = 403, description = "Signup is closed, or needs a valid invitation", body = ErrorBody),
        (status = 409, description = "The handle is taken, or too similar to an existing one", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn sign_up(
    State(api): State<Api>,
    Peer(from): Peer,
    IdempotencyKey(key): IdempotencyKey,
    Body(request): Body<SignUp>,
) -> Result<(StatusCode, Json<SignedIn>), ApiError> {
    let invitation = invitations::begin(&api, from, request.invitation.as_deref()).await?;
    let typed_handle = rove_text::bare_handle(&request.handle);
    let handle = Handle::parse(typed_handle).map_err(|error| ApiError::invalid(error.to_string()))?;
    let password = password::to_hash(&request.password)?;
    short("name", &request.name)?;
    short("device_name", &request.device_name)?;
    let idempotency = idempotency("sign-up", handle.key(), key);
    if let Some(invitation) = invitation {
        invitation.check(&api, idempotency).await?;
    }
    // The log has the final decision, but cannot see an older account with this handle under
    // another key. Rejecting a taken handle here also saves the hash. A sign-up with an idempotency
    // key may be a repeat, which the log must answer.
    let owner = owner(&api, &handle).await?;
    if owner.is_some_and(|owner| idempotency.is_none() || owner.handle_key != handle.key()) {
        return Err(name_taken());
    }
    let password_hash = api.0.passwords.hash(password, from).await?;
    let secrets = DeviceSecrets::draw()?;
    let lifetimes = api.lifetimes();
    let device = NewDevice { name: request.device_name, credentials: secrets.credentials(lifetimes) };
    let name = request.name;
    let command = match invitation {
        None => DirectoryCommand::SignUp { handle, name, password_hash, device, idempotency },
        Some(Invitation::Code(invitation)) => {
            DirectoryCommand::SignUpInvited { invitation, handle, name, password_hash, device, idempotency }
        }
        Some(Invitation::Link(link)) => {
            DirectoryCommand::SignUpLinked { link, handle, name, password_hash, device, idempotency }
        }
    };
    let mut outcome = api.node().run(&command).await?;
    if let DirectoryOutcome::Repeated { account, device } = outcome {
        repeated(&api, account, request.password, from).await?;
        outcome = replace_secrets(&api, account, device, &secrets).await?;
    }
    let signed_in = signed_in(&api, outcome, &secrets)?;
    networks::remember(&api, from, typed_handle, signed_in.account).await;
    Ok((StatusCode::CREATED, Json(signed_in)))
}

/// Logs in a new device of an account.
#[utoipa::path(post, path = "/v1/log-in", tag = "accounts", request_body = LogIn,
    params(("Idempotency-Key" = Option<String>, Header,
        description = "New for each login. Within a day, a retry with it gets the same device",
        min_length = 1, max_length = 128, pattern = "^[!-~]+$")),
    responses((status = 200, body = SignedIn), (status = 400, body = ErrorBody),
        (status = 401, description = "The handle or the password is wrong", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn log_in(
    State(api): State<Api>,
    Peer(from): Peer,
    IdempotencyKey(key): IdempotencyKey,
    Body(request): Body<LogIn>,
) -> Result<Json<SignedIn>, ApiError> {
    if password::is_too_long(&request.password) {
        return Err(ApiError::invalid(format!("the password must have at most {} bytes", limits::PASSWORD)));
    }
    short("device_name", &request.device_name)?;
    // An invalid handle causes the same work and the same response as an unknown one.
    let typed_handle = rove_text::bare_handle(&request.handle);
    let handle = HandleLookup::parse(typed_handle).ok();
    let aim = handle.as_ref().map_or("", HandleLookup::normalised);
    networks::attempt(&api, from, aim).await?;
    // Done for every handle: the response time must not reveal which handles exist. It also
    // prevents a stale "not found" (decision "Stale replicas never deny").
    api.node().catch_up_directory().await?;
    let account = match &handle {
        Some(handle) => {
            let handle = handle.clone();
            read(&api, move |directory| handle.find(directory)).await?
        }
        None => None,
    };
    let stored = account.as_ref().map(|account| account.password_hash.clone());
    let refusal = wrong_log_in(&request.password).with_suspect(account.as_ref().map(|row| row.handle.clone()));
    let right = api.0.passwords.verify(request.password, stored, from).await?;
    let (Some(account), Some(handle), true) = (account, handle, right) else {
        return Err(refusal);
    };
    // If this refuses, the attempt stays counted as failed. So repeats soon cost no hash either.
    api.0.limits.log_in(from, account.id, api.node().now_ms())?;
    api.0.limits.password_was_right(from, handle.normalised(), api.node().now_ms());
    let secrets = DeviceSecrets::draw()?;
    let command = DirectoryCommand::AddDevice {
        account: account.id,
        verified: account.password_hash,
        device: NewDevice { name: request.device_name, credentials: secrets.credentials(api.lifetimes()) },
        idempotency: idempotency("log-in", handle.normalised(), key),
    };
    let outcome = propose_log_in(&api, &command, &secrets).await?;
    let signed_in = signed_in(&api, outcome, &secrets).map_err(|error| error.with_suspect(Some(account.handle)))?;
    networks::remember(&api, from, typed_handle, account.id).await;
    Ok(Json(signed_in))
}

/// Exchanges a refresh token for new tokens.
///
/// A refresh token can be used once. Because a response can get lost, the server accepts it again
/// for a minute, as long as the new refresh token is unused. Any other reuse ends all tokens of
/// that login.
#[utoipa::path(post, path = "/v1/refresh", tag = "accounts", request_body = Refresh,
    responses((status = 200, body = Refreshed), (status = 401, body = ErrorBody), (status = 403, body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn refresh(
    State(api): State<Api>,
    Peer(from): Peer,
    Body(request): Body<Refresh>,
) -> Result<Json<Refreshed>, ApiError> {
    api.0.limits.refresh(from, api.node().now_ms())?;
    let token = refresh_token(rove_text::trim(&request.refresh_token)).ok_or_else(refresh_refused)?;
    let presented = token.presented();
    let now_ms = api.node().now_ms();
    // An invented token must not cause an entry in the log.
    let absent = |found: &Result<bool, DirectoryError>| matches!(found, Ok(false));
    let known = api.node().read_directory_linearizable(absent, move |rows| presented.is_known(rows, now_ms)).await?;
    if !known.map_err(|error| ApiError::internal(&error))? {
        return Err(refresh_refused());
    }
    let tokens = Tokens::draw()?;
    let lifetimes = api.lifetimes();
    let access = tokens.new_access(lifetimes);
    let refresh = tokens.new_refresh(lifetimes);
    let outcome = api.node().run(&DirectoryCommand::ExchangeRefresh { presented, access, refresh }).await?;
    let refresh_token = match outcome {
        DirectoryOutcome::Exchanged(seal) => tokens.sealed_refresh(&token, seal),
        DirectoryOutcome::Failed(ErrorCode::Unauthenticated) => return Err(refresh_refused()),
        other => return Err(unexpected(other)),
    };
    let access_expires_in_s = lifetimes.access_ms / 1_000;
    Ok(Json(Refreshed { access_token: tokens.access.text(), access_expires_in_s, refresh_token }))
}

pub(super) fn name_taken() -> ApiError {
    ApiError::new(ErrorCode::NameTaken, "the handle is taken, or too similar to an existing one")
}

fn refresh_refused() -> ApiError {
    ApiError::new(ErrorCode::Unauthenticated, "the refresh token is invalid or already used; log in")
}

pub(in crate::http) fn unexpected(outcome: DirectoryOutcome) -> ApiError {
    match outcome {
        DirectoryOutcome::Failed(ErrorCode::NameTaken) => name_taken(),
        DirectoryOutcome::Failed(ErrorCode::Unauthenticated) => ApiError::unauthenticated(),
        DirectoryOutcome::Failed(ErrorCode::Revoked) => {
            ApiError::new(ErrorCode::Revoked, "the device was revoked or the account is suspended")
        }
        DirectoryOutcome::Failed(ErrorCode::NotFound) => {
            ApiError::new(ErrorCode::NotFound, "the account has no such device")
        }
        DirectoryOutcome::Failed(ErrorCode::Forbidden) => ApiError::new(ErrorCode::Forbidden, invitations::INVALID),
        DirectoryOutcome::Failed(ErrorCode::LimitExceeded) => {
            ApiError::new(ErrorCode::LimitExceeded, "the account has too many devices; revoke one first")
        }
        other => ApiError::internal(&format!("unexpected outcome of the directory: {other:?}")),
    }
}

/// Spaces count in a password, but the user cannot see one at its ends.
fn wrong_log_in(typed: &str) -> ApiError {
    let normal = password::normal(typed);
    if normal.trim() == normal {
        return ApiError::wrong_password();
    }
    let message = "the handle or the password is wrong; the given password begins or ends with a space";
    ApiError::new(ErrorCode::Unauthenticated, message)
}

pub(in crate::http) fn short(field: &str, text: &str) -> Result<(), ApiError> {
    if text.len() > limits::TITLE {
        return Err(ApiError::invalid(format!("{field}: at most {} bytes", limits::TITLE)));
    }
    if text.chars().any(char::is_control) {
        return Err(ApiError::invalid(format!("{field}: no control characters")));
    }
    Ok(())
}

/// Returns the digest of an idempotency key. It includes the method and the handle, so that a key
/// cannot find another account.
pub(super) fn idempotency(method: &str, handle: &str, key: Option<String>) -> Option<Digest> {
    key.map(|key| Digest::of_parts(&[method.as_bytes(), handle.as_bytes(), key.as_bytes()]))
}

/// Proposes a login with these secrets. A repeat gets the device of the first request.
pub(super) async fn propose_log_in(
    api: &Api,
    command: &DirectoryCommand,
    secrets: &DeviceSecrets,
) -> Result<DirectoryOutcome, ApiError> {
    match api.node().run(command).await? {
        DirectoryOutcome::Repeated { account, device } => replace_secrets(api, account, device, secrets).await,
        outcome => Ok(outcome),
    }
}

/// Gives the device of a repeated request new secrets. The command names the present secret, so it
/// has no effect if it reaches the log after a further repeat.
async fn replace_secrets(
    api: &Api,
    account: AccountId,
    device: DeviceId,
    secrets: &DeviceSecrets,
) -> Result<DirectoryOutcome, ApiError> {
    let credentials = secrets.credentials(api.lifetimes());
    // Each further round follows the success of another repeat. The deadline of a request ends it.
    loop {
        let Some(row) = read(api, move |directory| directory.device(device)).await? else {
            return Ok(DirectoryOutcome::Failed(ErrorCode::Revoked));
        };
        let command = DirectoryCommand::ReplaceSecrets { account, device, previous: row.secret, credentials };
        let outcome = api.node().run(&command).await?;
        if outcome != DirectoryOutcome::Overtaken {
            return Ok(outcome);
        }
    }
}

/// Verifies the password of a repeated sign-up: only that proves who created the account. Returns
/// the hash that matched.
async fn repeated(api: &Api, account: AccountId, password: String, from: IpAddr) -> Result<(), ApiError> {
    let account = read(api, move |directory| directory.account(account)).await?;
    let stored = account.map(|account| account.password_hash);
    if api.0.passwords.verify(password, stored, from).await? {
        Ok(())
    } else {
        Err(ApiError::invalid("the Idempotency-Key was used for another sign-up"))
    }
}

/// Returns the account that prevents a new one with this handle, as far as this node knows.
pub(super) async fn owner(api: &Api, handle: &Handle) -> Result<Option<AccountRow>, ApiError> {
    let handle = handle.clone();
    read(api, move |directory| handle.owner(directory)).await
}

pub(in crate::http) async fn read<T: Send + 'static>(
    api: &Api,
    work: impl FnOnce(&dyn rove_core::directory::DirectoryRead) -> Result<T, DirectoryError> + Send + 'static,
) -> Result<T, ApiError> {
    api.node().read_directory(work).await?.map_err(|error| ApiError::internal(&error))
}

pub(super) fn signed_in(api: &Api, outcome: DirectoryOutcome, secrets: &DeviceSecrets) -> Result<SignedIn, ApiError> {
    match outcome {
        DirectoryOutcome::SignedIn { account, device } => Ok(SignedIn {
            account,
            device,
            device_secret: secrets.secret.text(),
            access_token: secrets.tokens.access.text(),
            access_expires_in_s: api.lifetimes().access_ms / 1_000,
            refresh_token: secrets.tokens.refresh.text(),
        }),
        DirectoryOutcome::Failed(ErrorCode::Unauthenticated) => Err(ApiError::wrong_password()),
        other => Err(unexpected(other)),
    }
}

//! The endpoint to log in with an ID token of an OpenID provider, or with a token of a backend.

use std::net::IpAddr;

use axum::Json;
use axum::extract::State;
use rove_core::command::Actor;
use rove_core::directory::identities::account_of;
use rove_core::directory::{AccountRow, Digest, DirectoryCommand, DirectoryOutcome, Handle, NewDevice};
use rove_protocol::registry::ErrorCode;
use rove_server_services::oidc::{HandleSource, Identity, Issuer, OidcSection, TokenError, handles, missing_claim};
use rove_server_services::secrets::DeviceSecrets;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::accounts::{SignedIn, idempotency, name_taken, owner, propose_log_in, read, short, signed_in};
use super::passwords;
use crate::http::api::{Api, Peer};
use crate::http::app::tokens;
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Body, IdempotencyKey};

/// A login with an ID token.
#[derive(Deserialize, ToSchema)]
pub(in crate::http) struct LogInOidc {
    /// An ID token of the server's OpenID provider, at most 10 minutes old, or a token from the
    /// app's backend.
    id_token: String,
    /// The handle for a new account, if the server lets users choose. Otherwise, and without it, a
    /// claim of the token is used, by default `preferred_username`.
    handle: Option<String>,
    /// The name of this device in the list of devices, at most 256 bytes.
    #[serde(default)]
    device_name: String,
}

/// A device that has logged in, and the handle of its account.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct SignedInAs {
    #[serde(flatten)]
    signed_in: SignedIn,
    /// The handle of the account.
    handle: String,
    /// The id that a backend has for the account, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    user_id: Option<String>,
}

impl SignedInAs {
    async fn of(api: &Api, signed_in: SignedIn) -> Result<Self, ApiError> {
        let account = signed_in.account;
        let (row, user) = read(api, move |rows| Ok((rows.account(account)?, rows.app_user_of(account)?))).await?;
        Ok(Self { signed_in, handle: row.map(|row| row.handle).unwrap_or_default(), user_id: user.map(|user| user.id) })
    }
}

/// Logs in a new device with an ID token. The first login of an identity creates its account.
#[utoipa::path(post, path = "/v1/log-in/oidc", tag = "accounts", request_body = LogInOidc,
    params(("Idempotency-Key" = Option<String>, Header,
        description = "New for each login. Within a day, a retry with it gets the same device",
        min_length = 1, max_length = 128, pattern = "^[!-~]+$")),
    responses((status = 200, body = SignedInAs), (status = 400, body = ErrorBody),
        (status = 401, description = "The token is not valid", body = ErrorBody), (status = 403, body = ErrorBody),
        (status = 404, description = "The server has no OpenID provider", body = ErrorBody),
        (status = 409, description = "The handle for the new account is taken", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn log_in_oidc(
    State(api): State<Api>,
    Peer(from): Peer,
    IdempotencyKey(key): IdempotencyKey,
    Body(request): Body<LogInOidc>,
) -> Result<Json<SignedInAs>, ApiError> {
    short("device_name", &request.device_name)?;
    let token = rove_text::trim(&request.id_token);
    if tokens::is_token(token) {
        return log_in_user(&api, from, token, request.device_name, key).await.map(Json);
    }
    let person = verified(&api, from, &request.id_token, ErrorCode::Unauthenticated).await?;
    let new = match &person.account {
        Some(account) => {
            api.0.limits.log_in(from, account.id, api.node().now_ms())?;
            None
        }
        None => Some(new_account(&api, from, &person.identity, request.handle.as_deref()).await?),
    };
    let secrets = DeviceSecrets::draw()?;
    let command = DirectoryCommand::LogInIdentity {
        identity: person.key,
        new,
        device: NewDevice { name: request.device_name, credentials: secrets.credentials(api.lifetimes()) },
        idempotency: idempotency("log-in/oidc", &person.identity.subject, key),
    };
    let signed_in = signed_in(&api, propose_log_in(&api, &command, &secrets).await?, &secrets)?;
    person.record_alias(&api).await?;
    SignedInAs::of(&api, signed_in).await.map(Json)
}

/// Signs in a new device with a token of a backend.
async fn log_in_user(
    api: &Api,
    from: IpAddr,
    token: &str,
    name: String,
    key: Option<String>,
) -> Result<SignedInAs, ApiError> {
    let idempotency = idempotency("log-in/token", token, key);
    let (code, account) = tokens::verified(api, from, token, idempotency, ErrorCode::Unauthenticated).await?;
    api.0.limits.log_in(from, account.id, api.node().now_ms())?;
    let secrets = DeviceSecrets::draw()?;
    let device = NewDevice { name, credentials: secrets.credentials(api.lifetimes()) };
    match propose_log_in(api, &DirectoryCommand::LogInCode { code, device, idempotency }, &secrets).await? {
        DirectoryOutcome::Failed(code @ ErrorCode::Unauthenticated) => Err(tokens::invalid(code)),
        outcome => SignedInAs::of(api, signed_in(api, outcome, &secrets)?).await,
    }
}

fn issuer(api: &Api) -> Result<&Issuer, ApiError> {
    let missing = || ApiError::new(ErrorCode::NotFound, "this server has no OpenID provider; use a password");
    api.0.issuer.as_ref().ok_or_else(missing)
}

/// Checks that the owner of the account makes a request. Returns the hash of its password.
pub(super) async fn proven(
    api: &Api,
    actor: Actor,
    from: Peer,
    password: Option<String>,
    id_token: Option<String>,
) -> Result<String, ApiError> {
    match (password, id_token) {
        (Some(password), None) => passwords::verified(api, actor, from, password).await,
        (None, Some(token)) => {
            let token = rove_text::trim(&token);
            let account = if tokens::is_token(token) {
                tokens::verified(api, from.0, token, None, ErrorCode::Forbidden).await.map(|found| Some(found.1))
            } else {
                verified(api, from.0, token, ErrorCode::Forbidden).await.map(|found| found.account)
            };
            let account = account.map_err(|error| error.with_suspect(None))?;
            let other = || {
                ApiError::new(ErrorCode::Forbidden, "the ID token does not belong to this account").with_suspect(None)
            };
            Ok(account.filter(|account| account.id == actor.account).ok_or_else(other)?.password_hash)
        }
        _ => Err(ApiError::invalid("give either password or id_token")),
    }
}

/// The person of a valid ID token.
pub(super) struct Verified {
    pub(super) identity: Identity,
    pub(super) account: Option<AccountRow>,
    /// The key that leads to the account, or that will.
    pub(super) key: Digest,
    /// The other key of the identity, if it has one that leads nowhere.
    alias: Option<Digest>,
}

impl Verified {
    /// Lets the other key reach the account too. `key` must have an account by then.
    pub(super) async fn record_alias(&self, api: &Api) -> Result<(), ApiError> {
        if let Some(alias) = self.alias {
            api.node().run(&DirectoryCommand::AliasIdentity { identity: self.key, alias }).await?;
        }
        Ok(())
    }
}

/// Checks an ID token, and finds its account. The error is `refusal` if the token is not valid.
pub(super) async fn verified(api: &Api, from: IpAddr, token: &str, refusal: ErrorCode) -> Result<Verified, ApiError> {
    let now_ms = api.node().now_ms();
    api.0.limits.refresh(from, now_ms)?;
    let identity = issuer(api)?.verify(rove_text::trim(token), now_ms).await.map_err(|error| {
        let code = if error == TokenError::Unreachable { ErrorCode::Unavailable } else { refusal };
        ApiError::new(code, error.to_string())
    })?;
    api.node().catch_up_directory().await?;
    let keys = identity.keys();
    let owners: Vec<_> =
        read(api, move |rows| keys.into_iter().map(|key| Ok((key, account_of(rows, &key)?))).collect()).await?;
    let (key, account) = match owners.iter().find_map(|(key, owner)| Some((*key, (*owner)?))) {
        Some((key, id)) => (Some(key), read(api, move |rows| rows.account(id)).await?),
        // With this key, the log gives one account to first logins through two apps at once.
        None => (identity.claim_key, None),
    };
    let Some(key) = key else { return Err(ApiError::new(refusal, missing_claim(issuer(api)?.config()))) };
    let alias = owners.iter().find(|(other, owner)| *other != key && owner.is_none()).map(|(other, _)| *other);
    Ok(Verified { identity, account, key, alias })
}

/// Returns the best free handle for an identity that may not choose one.
pub(super) async fn free_handle(api: &Api, identity: &Identity, config: &OidcSection) -> Result<Handle, ApiError> {
    for handle in handles::candidates(identity, config) {
        if owner(api, &handle).await?.is_none() {
            return Ok(handle);
        }
    }
    Err(name_taken())
}

/// Returns the handle and the display name of a new account. An identity never gets an existing
/// account by its name, because users can choose their names at many providers.
async fn new_account(
    api: &Api,
    from: IpAddr,
    identity: &Identity,
    requested_handle: Option<&str>,
) -> Result<(Handle, String), ApiError> {
    let config = issuer(api)?.config();
    if !config.sign_up {
        return Err(ApiError::new(ErrorCode::Forbidden, "this identity has no account, and sign-up is closed"));
    }
    let handle = match config.handle {
        HandleSource::App => {
            Handle::parse(requested_handle.map_or(&handles::proposal(identity, config), rove_text::bare_handle))
                .map_err(|error| ApiError::invalid(format!("give a handle for the new account: {error}")))?
        }
        HandleSource::Claim => free_handle(api, identity, config).await?,
    };
    api.0.limits.sign_up(from, api.node().now_ms())?;
    // The log decides about a handle with the same key: the account may be this identity's own.
    if owner(api, &handle).await?.is_some_and(|owner| owner.handle_key != handle.key()) {
        return Err(name_taken());
    }
    Ok((handle, short("name", &identity.name).map(|()| identity.name.clone()).unwrap_or_default()))
}

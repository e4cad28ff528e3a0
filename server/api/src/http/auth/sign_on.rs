//! The endpoints with which the web chat gets an ID token from the OpenID provider.

use axum::Json;
use axum::extract::State;
use http::StatusCode;
use rove_protocol::ids::AccountId;
use rove_protocol::registry::ErrorCode;
use rove_push::Endpoint;
use rove_server_services::config::SignUps;
use rove_server_services::oidc::{CodeError, Grant, HandleSource, Issuer, TokenError, handles};
use serde::Serialize;
use utoipa::ToSchema;

use super::identities::{self, Verified};
use crate::http::api::{Api, Peer};
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::Body;

/// The single sign-on that the server offers.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct SignOnOffer {
    /// The name of the provider, for a button. `null` without single sign-on.
    name: Option<String>,
    /// Only on the server of a team: a signup without single sign-on needs a link from an admin.
    #[serde(skip_serializing_if = "Option::is_none")]
    sign_up_link: Option<bool>,
}

/// The values for an authorization request.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct SignOnProvider {
    /// The provider, as in the parameter `iss` of its answer.
    issuer: String,
    /// The address of the provider's login page.
    authorization_endpoint: String,
    /// The id of the web chat at the provider.
    client_id: String,
    /// The scopes to ask for, separated by spaces.
    scope: String,
}

/// A verified ID token, and the result that a login with it would have.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct SignOnToken {
    /// The ID token.
    id_token: String,
    /// The account of the identity. `null` if it has none.
    #[schema(value_type = Option<u64>)]
    account: Option<AccountId>,
    /// The handle of that account, or the proposal for a new one, which may be empty.
    handle: String,
    /// Whether a login may create an account.
    may_sign_up: bool,
    /// Whether the user may choose the handle of a new account.
    may_choose_handle: bool,
}

impl From<CodeError> for ApiError {
    fn from(error: CodeError) -> Self {
        let message = error.to_string();
        match error {
            CodeError::Keys(TokenError::Unreachable) | CodeError::NoAnswer(_) | CodeError::Failing(_) => {
                Self::new(ErrorCode::Unavailable, message)
            }
            CodeError::Refused(_) => Self::new(ErrorCode::Unauthenticated, message),
            CodeError::Keys(_) | CodeError::Client(_) | CodeError::Other(_) | CodeError::Endpoint(_) => {
                Self::new(ErrorCode::Internal, message).with_status(StatusCode::BAD_GATEWAY)
            }
        }
    }
}

/// Returns the provider, and the id of the web chat there.
fn client(api: &Api) -> Result<(&Issuer, &str), ApiError> {
    let found = api.0.issuer.as_ref().and_then(|issuer| Some((issuer, issuer.config().web_client_id.as_deref()?)));
    found.ok_or_else(|| ApiError::new(ErrorCode::NotFound, "this server has no single sign-on; use a password"))
}

/// Tells whether the server offers single sign-on. It does not call the provider.
#[utoipa::path(get, path = "/v1/sign-on", tag = "accounts", responses((status = 200, body = SignOnOffer)))]
pub(in crate::http) async fn sign_on_offer(State(api): State<Api>) -> Json<SignOnOffer> {
    let name = client(&api).ok().and_then(|(issuer, _)| {
        let config = issuer.config();
        let host = || Some(Endpoint::parse(&config.issuer).ok()?.host().to_string());
        config.name.clone().filter(|name| !name.trim().is_empty()).or_else(host)
    });
    let needs_link = api.hub().policy().browse && api.sign_ups() == SignUps::Invitation;
    Json(SignOnOffer { name, sign_up_link: needs_link.then_some(true) })
}

/// Returns the values with which a page begins a login at the provider.
#[utoipa::path(get, path = "/v1/sign-on/provider", tag = "accounts",
    responses((status = 200, body = SignOnProvider),
        (status = 404, description = "The server has no single sign-on", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 502, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn sign_on_provider(
    State(api): State<Api>,
    Peer(from): Peer,
) -> Result<Json<SignOnProvider>, ApiError> {
    let (issuer, client_id) = client(&api)?;
    api.0.limits.refresh(from, api.node().now_ms())?;
    let authorization = issuer.authorization().await?;
    Ok(Json(SignOnProvider {
        issuer: issuer.config().issuer.clone(),
        authorization_endpoint: authorization.endpoint,
        client_id: client_id.to_owned(),
        scope: authorization.scope,
    }))
}

/// Exchanges an authorization code for a verified ID token. It creates no account and no device.
#[utoipa::path(post, path = "/v1/sign-on/token", tag = "accounts", request_body = Grant,
    responses((status = 200, body = SignOnToken), (status = 400, body = ErrorBody),
        (status = 401, description = "The code is wrong, used or expired", body = ErrorBody),
        (status = 403, description = "The ID token of the provider is not valid", body = ErrorBody),
        (status = 404, description = "The server has no single sign-on", body = ErrorBody),
        (status = 502, description = "The provider refuses the settings of the server", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn sign_on_token(
    State(api): State<Api>,
    Peer(from): Peer,
    Body(grant): Body<Grant>,
) -> Result<Json<SignOnToken>, ApiError> {
    let (issuer, client_id) = client(&api)?;
    api.0.limits.refresh(from, api.node().now_ms())?;
    let id_token = issuer.redeem(client_id, &grant).await?;
    let verified = identities::verified(&api, from, &id_token, ErrorCode::Forbidden).await;
    let log = |error: &ApiError| tracing::warn!("a single sign-on fails: {}", error.detail().message);
    let Verified { identity, account, .. } = verified.inspect_err(log)?;
    if !grant.has_asked_for(&identity) {
        return Err(ApiError::new(ErrorCode::Forbidden, "the ID token has the nonce of another log-in"));
    }
    let config = issuer.config();
    let may_choose_handle = config.handle == HandleSource::App;
    let handle = match &account {
        Some(row) => row.handle.clone(),
        None if may_choose_handle => handles::proposal(&identity, config),
        None => identities::free_handle(&api, &identity, config).await?.to_string(),
    };
    Ok(Json(SignOnToken {
        id_token,
        account: account.map(|row| row.id),
        handle,
        may_sign_up: config.sign_up,
        may_choose_handle,
    }))
}

//! The endpoint that permits a reset of an account's encryption keys.

use axum::extract::State;
use http::StatusCode;
use rove_core::directory::DirectoryCommand;
use rove_protocol::registry::ErrorCode;
use serde::Deserialize;
use utoipa::ToSchema;

use super::accounts::read;
use super::{identities, passwords};
use crate::http::api::{Api, Peer};
use crate::http::app::tokens;
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Bearer, Body};
use crate::ownership;

/// The proof that the owner makes the request: at most one of the two members.
#[derive(Deserialize, ToSchema)]
pub(in crate::http) struct PermitKeyReset {
    /// The password of the account.
    password: Option<String>,
    /// A new ID token of the identity that the account belongs to.
    id_token: Option<String>,
}

/// Permits this device to reset the encryption keys of the account once.
///
/// Without a proof, the response only tells whether the server demands one.
#[utoipa::path(post, path = "/v1/permit-key-reset", tag = "accounts", request_body = PermitKeyReset, security(("bearer" = [])),
    responses((status = 204), (status = 400, body = ErrorBody),
        (status = 401, body = ErrorBody), (status = 403, description = "The proof is missing or wrong", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn permit_key_reset(
    State(api): State<Api>,
    Bearer(actor): Bearer,
    from: Peer,
    Body(request): Body<PermitKeyReset>,
) -> Result<StatusCode, ApiError> {
    api.hub().limits().call(actor.account, 1, api.node().now_ms())?;
    let has_proof = request.password.is_some() || request.id_token.is_some();
    // Clients take `NotFound` for a server without this route.
    if request.id_token.as_deref().is_some_and(|token| !tokens::is_token(rove_text::trim(token)))
        && api.0.issuer.is_none()
    {
        return Err(ApiError::new(ErrorCode::Forbidden, "this server has no OpenID provider; use the password"));
    }
    if has_proof {
        identities::proven(&api, actor, from, request.password, request.id_token).await?;
    }
    api.node().catch_up_directory().await?;
    match read(&api, move |rows| rows.identity_key(actor.account)).await? {
        Some(identity) if has_proof => {
            let permit = ownership::permit(actor, &identity.key, api.node().now_ms());
            passwords::done(api.node().run(&DirectoryCommand::Link(permit)).await?)
        }
        Some(_) if api.key_reset_needs_proof() => {
            let why = "a reset of the keys needs the password of the account, or a new ID token";
            Err(ApiError::new(ErrorCode::Forbidden, why))
        }
        _ => Ok(StatusCode::NO_CONTENT),
    }
}

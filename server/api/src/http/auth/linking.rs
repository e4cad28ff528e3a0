//! The endpoints that link an identity at the OpenID provider to an account with a password.

use axum::Json;
use axum::extract::State;
use http::StatusCode;
use rove_core::command::Actor;
use rove_core::directory::identities::is_linked;
use rove_core::directory::{Digest, DirectoryCommand, DirectoryOutcome};
use rove_protocol::registry::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::accounts::read;
use super::identities;
use super::passwords::{self, Proof};
use crate::http::api::{Api, Peer};
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Bearer, Body};

/// The proofs of the account and of the identity.
#[derive(Deserialize, ToSchema)]
pub(in crate::http) struct LinkIdentity {
    /// The password of the account.
    password: String,
    /// An ID token of the server's OpenID provider, at most 10 minutes old.
    id_token: String,
}

/// The ways in which the owner of an account logs in.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct LogInMethods {
    /// False for an account that an identity or a backend has created.
    has_password: bool,
    /// Whether the owner has linked an identity.
    is_linked: bool,
}

/// Tells whether the account has a password, and a linked identity.
#[utoipa::path(get, path = "/v1/log-in-methods", tag = "accounts", security(("bearer" = [])),
    responses((status = 200, body = LogInMethods), (status = 401, body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn log_in_methods(
    State(api): State<Api>,
    Bearer(actor): Bearer,
) -> Result<Json<LogInMethods>, ApiError> {
    api.hub().limits().call(actor.account, 1, api.node().now_ms())?;
    api.node().catch_up_directory().await?;
    let methods = read(&api, move |rows| {
        let has_password = rows.account(actor.account)?.is_some_and(|row| !row.password_hash.is_empty());
        Ok(LogInMethods { has_password, is_linked: is_linked(rows, actor.account)? })
    });
    methods.await.map(Json)
}

/// Lets an identity log in to this account, in place of the identity that was linked before.
#[utoipa::path(post, path = "/v1/link-identity", tag = "accounts", request_body = LinkIdentity, security(("bearer" = [])),
    responses((status = 204), (status = 400, description = "The ID token is not valid", body = ErrorBody),
        (status = 401, body = ErrorBody), (status = 403, description = "The password is wrong", body = ErrorBody),
        (status = 404, description = "The server has no OpenID provider", body = ErrorBody),
        (status = 409, description = "The identity belongs to another account", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn link_identity(
    State(api): State<Api>,
    Bearer(actor): Bearer,
    from: Peer,
    Body(request): Body<LinkIdentity>,
) -> Result<StatusCode, ApiError> {
    let person = identities::verified(&api, from.0, &request.id_token, ErrorCode::InvalidArgument).await?;
    let status = set(&api, actor, from, request.password, Some(person.key)).await?;
    person.record_alias(&api).await?;
    Ok(status)
}

/// Removes the linked identity, if the account has one. Devices stay logged in.
#[utoipa::path(post, path = "/v1/unlink-identity", tag = "accounts", request_body = Proof, security(("bearer" = [])),
    responses((status = 204), (status = 400, body = ErrorBody),
        (status = 401, body = ErrorBody), (status = 403, description = "The password is wrong", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn unlink_identity(
    State(api): State<Api>,
    Bearer(actor): Bearer,
    from: Peer,
    Body(request): Body<Proof>,
) -> Result<StatusCode, ApiError> {
    set(&api, actor, from, request.password, None).await
}

async fn set(
    api: &Api,
    actor: Actor,
    from: Peer,
    password: String,
    identity: Option<Digest>,
) -> Result<StatusCode, ApiError> {
    let verified = passwords::verified(api, actor, from, password).await?;
    match api.node().run(&DirectoryCommand::SetIdentity { actor, verified, identity }).await? {
        DirectoryOutcome::Failed(code @ ErrorCode::NameTaken) => {
            Err(ApiError::new(code, "this identity belongs to another account"))
        }
        outcome => passwords::done(outcome),
    }
}

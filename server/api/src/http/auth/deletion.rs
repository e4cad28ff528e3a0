//! The endpoint to delete an account.

use axum::Json;
use axum::extract::State;
use rove_core::directory::DirectoryCommand;
use rove_core::policy::Action;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{identities, passwords};
use crate::http::api::{Api, Peer};
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Bearer, Body};
use crate::http::policy;

/// The proof that the owner makes the request: one of the two members.
#[derive(Deserialize, ToSchema)]
pub(in crate::http) struct DeleteAccount {
    /// The password of the account.
    password: Option<String>,
    /// A new ID token of the identity that the account belongs to.
    id_token: Option<String>,
}

/// A planned erasure.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct AccountDeleted {
    /// When the account and its messages are erased, in milliseconds of the Unix epoch.
    erase_at_ms: u64,
}

/// Deletes the account.
///
/// All its devices are logged out at once. A login before the erasure cancels the deletion.
#[utoipa::path(post, path = "/v1/delete-account", tag = "accounts", request_body = DeleteAccount, security(("bearer" = [])),
    responses((status = 200, body = AccountDeleted), (status = 400, body = ErrorBody),
        (status = 401, body = ErrorBody),
        (status = 403, description = "The proof is wrong, or the policy forbids it", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn delete_account(
    State(api): State<Api>,
    Bearer(actor): Bearer,
    from: Peer,
    Body(request): Body<DeleteAccount>,
) -> Result<Json<AccountDeleted>, ApiError> {
    policy::check(&api, Action::DeleteAccount)?;
    let verified = identities::proven(&api, actor, from, request.password, request.id_token).await?;
    let owner = Some((actor.device, verified));
    let erase_at_ms = api.erase_at_ms();
    let command = DirectoryCommand::DeleteAccount { account: actor.account, owner, erase_at_ms };
    passwords::done(api.node().run(&command).await?)?;
    Ok(Json(AccountDeleted { erase_at_ms }))
}

//! Join tokens, as operators create, list and revoke them.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use axum::{Extension, Json, Router};
use http::StatusCode;
use rove_server_services::invitations::{Invite, InviteRefused, Invited, Inviter, OpenTokens};

use super::recorder::Created;
use super::server::{Admin, failure};
use crate::routing::{delete, get, post};

pub(super) fn router() -> Router<Admin> {
    Router::new()
        .route("/v1/cluster/invitations", get(list).merge(post(invite)))
        .route("/v1/cluster/invitations/{id}", delete(revoke))
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
pub(super) fn refused(error: InviteRefused) -> Response {
    let is_temporary = matches!(error, InviteRefused::Directory);
    failure(if is_temporary { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::CONFLICT }, error.to_string())
}

fn inviter(admin: &Admin) -> Result<&Arc<Inviter>, InviteRefused> {
    admin.inviter.as_ref().ok_or(InviteRefused::NoKey)
}

async fn invite(
    State(admin): State<Admin>,
    Json(invite): Json<Invite>,
) -> Result<(Extension<Created>, Json<Invited>), Response> {
    if admin.nodes.node().policy().keys.stolen_ca.is_some() {
        let why = "a stolen node has the key of the CA; replace the CA first, as `rove-server cluster status` says";
        return Err(failure(StatusCode::CONFLICT, why));
    }
    let invited = inviter(&admin).map_err(refused)?.invite(invite).await.map_err(refused)?;
    Ok((Extension(Created(invited.ids.join(","))), Json(invited)))
}

async fn list(State(admin): State<Admin>) -> Result<Json<OpenTokens>, Response> {
    inviter(&admin).map_err(refused)?.list().await.map(Json).map_err(refused)
}

async fn revoke(State(admin): State<Admin>, Path(id): Path<String>) -> Result<Json<OpenTokens>, Response> {
    let one = (id != "all").then_some(id.as_str());
    let revoked = inviter(&admin).map_err(refused)?.revoke(one).await.map_err(refused)?;
    if one.is_some() && revoked.tokens.is_empty() {
        return Err(failure(
            StatusCode::NOT_FOUND,
            "no open token has this id; see `rove-server cluster invite --list`",
        ));
    }
    Ok(Json(revoked))
}

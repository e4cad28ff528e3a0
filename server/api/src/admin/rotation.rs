//! The replacement of keys, as operators begin, continue and cancel it.

use axum::extract::State;
use axum::response::Response;
use axum::{Json, Router};
use http::StatusCode;
use rove_core::directory::rotation::{ClusterKeys, KeyKind, RotationError, SpareKey};
use rove_server_node::tls::parse_pin;
use serde::{Deserialize, Serialize};

use super::log::{edit_policy, failed};
use super::pages::invalid;
use super::server::{Admin, failure};
use crate::rotation::{KeysStatus, RotationStatus};
use crate::routing::{get, post, put};

const STOLEN_CA: &str = "a stolen node has the key of the CA: enter the token of `rove-server cluster remove N \
                         --stolen` on every node";
const STOLEN_PIN: &str = "a stolen node has the TLS key: run `rove-server cluster rotate tls --key spare.key`, or without a spare key, \
     `rove-server cluster rotate tls`";

/// The body of `POST /v1/cluster/rotation`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rotate {
    pub kind: KeyKind,
    /// The new key with its certificates, in PEM. Without it, the node draws one.
    pub key: Option<String>,
}

/// The body of `PUT /v1/cluster/spare-key`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetSpareKey {
    pub pin: String,
}

pub(super) fn router() -> Router<Admin> {
    Router::new()
        .route("/v1/cluster/keys", get(status))
        .route("/v1/cluster/rotation", post(begin))
        .route("/v1/cluster/rotation/continue", post(proceed))
        .route("/v1/cluster/rotation/cancel", post(cancel))
        .route("/v1/cluster/spare-key", put(set_spare))
        .route("/v1/cluster/theft", post(theft))
}

/// Returns the warnings for `cluster status`.
pub(super) fn warnings(keys: &ClusterKeys) -> Vec<String> {
    let unfinished = keys.rotation.map(|rotation| {
        let phase = RotationStatus::describe(rotation.kind, rotation.phase);
        format!("a key is being replaced, {phase}; see `rove-server cluster rotate status`")
    });
    let stolen = [keys.stolen_ca.map(|_| STOLEN_CA), keys.stolen_pin.map(|_| STOLEN_PIN)];
    stolen.into_iter().flatten().map(str::to_owned).chain(unfinished).collect()
}

async fn status(State(admin): State<Admin>) -> Json<KeysStatus> {
    Json(admin.rotator.status().await)
}

async fn edit(
    admin: Admin,
    change: impl Fn(&mut ClusterKeys) -> Result<(), RotationError>,
) -> Result<Json<KeysStatus>, Response> {
    edit_policy(&admin.nodes, |policy| change(&mut policy.keys).map_err(|error| error.to_string())).await?;
    Ok(status(State(admin)).await)
}

async fn begin(
    State(admin): State<Admin>,
    Json(Rotate { kind, key }): Json<Rotate>,
) -> Result<Json<KeysStatus>, Response> {
    let conflict = |why: String| failure(StatusCode::CONFLICT, why);
    let rotator = admin.rotator.clone();
    let (new, text) = rotator.draw(kind, key.as_deref()).map_err(|why| invalid(&why))?;
    let is_spare = kind == KeyKind::Tls && key.is_some() && rotator.is_spare(new).await;
    let (authority, pin) = rotator.present().await;
    let old = if kind == KeyKind::Ca { authority } else { Some(pin) };
    let old = old.ok_or_else(|| conflict("this node cannot read its CA; see `rove-server doctor`".to_owned()))?;
    let _staging = rotator.staging.lock().await;
    admin.nodes.node().catch_up_directory().await.map_err(failed)?;
    let mut keys = admin.nodes.node().policy().keys.clone();
    if keys.stolen_ca.is_some() {
        // The thief could fetch the new key.
        return Err(conflict(STOLEN_CA.to_owned()));
    }
    if !is_spare && let Some(inviter) = admin.inviter.as_ref() {
        let open = inviter.list().await.map_err(super::invitations::refused)?;
        if let Some(node) = open.tokens.iter().find_map(|token| token.used_by) {
            return Err(conflict(format!(
                "node {node} has joined with the present keys, but has not started; start it, or give it up with \
                 `rove-server cluster invite --revoke all`"
            )));
        }
    }
    // The file may have the key of a rotation in progress.
    keys.begin(kind, old, new, is_spare).map_err(|error| conflict(error.to_string()))?;
    rotator.offer(text).await.map_err(conflict)?;
    edit(admin, |keys| keys.begin(kind, old, new, is_spare)).await
}

async fn proceed(State(admin): State<Admin>) -> Result<Json<KeysStatus>, Response> {
    edit(admin, ClusterKeys::proceed).await
}

async fn cancel(State(admin): State<Admin>) -> Result<Json<KeysStatus>, Response> {
    edit(admin, ClusterKeys::cancel).await
}

async fn set_spare(State(admin): State<Admin>, Json(body): Json<SetSpareKey>) -> Result<Json<KeysStatus>, Response> {
    let pin = parse_pin(&body.pin).ok_or_else(|| invalid(&"pin: give base64url of a SHA-256"))?;
    let (_, own) = admin.rotator.present().await;
    edit(admin, |keys| {
        if keys.rotation.is_some_and(|rotation| rotation.kind == KeyKind::Tls) {
            return Err(RotationError::UnderWay);
        }
        if pin == own || keys.retired.contains(&pin) {
            return Err(RotationError::NotNew);
        }
        keys.spare = SpareKey::Pin(pin);
        Ok(())
    })
    .await
}

/// Revokes all join tokens, and notes which keys a stolen node has.
async fn theft(State(admin): State<Admin>) -> Result<Json<KeysStatus>, Response> {
    if let Some(inviter) = &admin.inviter {
        inviter.revoke(None).await.map_err(super::invitations::refused)?;
    }
    let (authority, pin) = admin.rotator.present().await;
    edit(admin, |keys| {
        keys.note_theft(authority, pin);
        Ok(())
    })
    .await
}

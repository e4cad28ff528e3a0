//! The keys of backends and of the admin API, as operators manage them.

use std::fmt;

use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use http::StatusCode;
use rove_core::directory::DirectoryCommand;
use rove_core::directory::backends::{AppKeyRow, BackendChange, KEYS, Scope, Scopes};
use rove_protocol::ids::AccountId;
use rove_server_services::secrets::{KEY_PREFIX, Secret};
use serde::{Deserialize, Serialize};

use super::accounts::{read, time};
use super::bots::{create_bot, find, invalid};
use super::log::{edit_policy, failed, propose};
use super::recorder::Created;
use super::server::{Admin, failure};
use crate::http::{Api, ApiError};
use crate::routing::{delete, get, post};

/// Limit of the name of a key, in bytes: it fits into a line of the list.
const NAME: usize = 64;
/// The longest life of a key that expires: a century.
const LIFE_S: u64 = 100 * 365 * 86_400;

/// The body of `POST /v1/bots/{handle}/keys`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateKey {
    pub scopes: Vec<String>,
    #[serde(default)]
    pub name: String,
    pub expires_in_s: Option<u64>,
}

/// A new key. The server never returns it again.
#[derive(Serialize, Deserialize)]
pub struct NewKey {
    pub id: String,
    pub key: String,
    /// Whether the request has also created the bot.
    pub new_bot: bool,
}

#[derive(Serialize, Deserialize)]
struct Key {
    id: String,
    name: String,
    scopes: Vec<String>,
    created_ms: u64,
    expires_ms: Option<u64>,
}

/// The answer to `GET /v1/bots/{handle}/keys`, the oldest key first.
#[derive(Serialize, Deserialize)]
pub struct Keys {
    keys: Vec<Key>,
}

impl fmt::Display for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = self.keys.iter().map(|key| key.scopes.join(",").len()).fold(6, usize::max);
        write!(f, "{:12}  {:16}  {:16}  {:width$}  NAME", "KEY", "CREATED", "EXPIRES", "SCOPES")?;
        self.keys.iter().try_for_each(|Key { id, name, scopes, created_ms, expires_ms }| {
            let end = expires_ms.map_or_else(|| "never".to_owned(), time);
            write!(f, "\n{id}  {:16}  {end:16}  {:width$}  {name}", time(*created_ms), scopes.join(","))
        })
    }
}

pub(super) fn router() -> Router<Admin> {
    Router::new()
        .route("/v1/bots/{handle}/keys", get(list).merge(post(create)))
        .route("/v1/bots/{handle}/keys/{id}", delete(revoke))
        .route("/v1/keys", get(list_admin_keys).merge(post(create_admin_key)))
        .route("/v1/keys/{id}", delete(revoke_admin_key))
}

impl CreateKey {
    /// Returns the scopes, or what is wrong with the request.
    fn check(&self, known: &[Scope]) -> Result<Scopes, String> {
        if self.name.len() > NAME || self.name.chars().any(char::is_control) {
            return Err(format!("the name of a key may have {NAME} bytes, and no control characters"));
        }
        if self.expires_in_s.is_some_and(|life_s| !(1..=LIFE_S).contains(&life_s)) {
            return Err("a key can expire after 1 second to 100 years".to_owned());
        }
        Scopes::parse(&self.scopes.join(","), known).map_err(|error| error.to_string())
    }
}

impl Keys {
    fn of(mut rows: Vec<AppKeyRow>) -> Self {
        rows.sort_by_key(|row| row.created_ms);
        let key = |AppKeyRow { key, scopes, name, created_ms, expires_ms, .. }| {
            let scopes = scopes.names().into_iter().map(str::to_owned).collect();
            Key { id: AppKeyRow::id_of(&key), name, scopes, created_ms, expires_ms }
        };
        Self { keys: rows.into_iter().map(key).collect() }
    }
}

fn created(secret: &Secret, new_bot: bool) -> (axum::Extension<Created>, Json<NewKey>) {
    let new = NewKey { id: AppKeyRow::id_of(&secret.digest()), key: format!("{KEY_PREFIX}{}", secret.text()), new_bot };
    (axum::Extension(Created(new.id.clone())), Json(new))
}

async fn list_admin_keys(State(admin): State<Admin>) -> Result<Json<Keys>, Response> {
    admin.nodes.node().catch_up_directory().await.map_err(failed)?;
    Ok(Json(Keys::of(admin.nodes.node().policy().admin_keys.clone())))
}

async fn create_admin_key(
    State(Admin { nodes, .. }): State<Admin>,
    Json(request): Json<CreateKey>,
) -> Result<(axum::Extension<Created>, Json<NewKey>), Response> {
    let scopes = request.check(&Scope::ADMIN).map_err(invalid)?;
    if request.name.trim().is_empty() || ["local", "cluster"].contains(&request.name.as_str()) {
        return Err(invalid("name: the audit log shows it as the actor; give that of a person or a program"));
    }
    let secret = Secret::draw().map_err(|error| ApiError::from(error).into_response())?;
    let created_ms = nodes.node().now_ms();
    let expires_ms = request.expires_in_s.map(|life_s| created_ms + life_s * 1_000);
    let row =
        AppKeyRow { key: secret.digest(), backend: AccountId(0), scopes, name: request.name, created_ms, expires_ms };
    edit_policy(&nodes, |policy| {
        if policy.admin_keys.len() >= KEYS {
            return Err(format!("the cluster has {KEYS} admin keys already; revoke one first"));
        }
        policy.admin_keys.push(row.clone());
        Ok(())
    })
    .await?;
    Ok(created(&secret, false))
}

async fn revoke_admin_key(State(admin): State<Admin>, Path(id): Path<String>) -> Result<StatusCode, Response> {
    edit_policy(&admin.nodes, |policy| {
        let at = policy.admin_keys.iter().position(|row| row.id().eq_ignore_ascii_case(&id));
        policy.admin_keys.remove(at.ok_or("there is no such key; see `rove-server admin key list`")?);
        Ok(())
    })
    .await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn keys_of(api: &Api, backend: AccountId) -> Result<Vec<AppKeyRow>, Response> {
    read(api, move |directory| directory.app_keys(backend)).await
}

async fn list(State(Admin { api, .. }): State<Admin>, Path(handle): Path<String>) -> Result<Json<Keys>, Response> {
    Ok(Json(Keys::of(keys_of(&api, find(&api, &handle).await?).await?)))
}

async fn create(
    State(Admin { api, .. }): State<Admin>,
    Path(handle): Path<String>,
    Json(request): Json<CreateKey>,
) -> Result<(axum::Extension<Created>, Json<NewKey>), Response> {
    let scopes = request.check(&Scope::ALL).map_err(invalid)?;
    let CreateKey { name, expires_in_s, .. } = request;
    let new_bot = find(&api, &handle).await.is_err_and(|error| error.status() == StatusCode::NOT_FOUND);
    if new_bot {
        create_bot(&api, &handle, String::new()).await?;
    }
    let backend = find(&api, &handle).await?;
    if read(&api, move |directory| directory.erasure(backend)).await?.is_some() {
        let removed = format!("{handle} was removed; run `rove-server admin account restore {handle}` first");
        return Err(failure(StatusCode::CONFLICT, removed));
    }
    if keys_of(&api, backend).await?.len() >= KEYS {
        return Err(failure(StatusCode::CONFLICT, format!("{handle} has {KEYS} keys already; revoke one first")));
    }
    let secret = Secret::draw().map_err(|error| ApiError::from(error).into_response())?;
    let key = secret.digest();
    let expires_ms = expires_in_s.map(|life_s| api.node().now_ms() + life_s * 1_000);
    let change = BackendChange::AddKey { key, scopes, name, expires_ms };
    propose(api.node(), &DirectoryCommand::Backend { backend, change }).await?;
    Ok(created(&secret, new_bot))
}

async fn revoke(
    State(Admin { api, .. }): State<Admin>,
    Path((handle, id)): Path<(String, String)>,
) -> Result<StatusCode, Response> {
    let backend = find(&api, &handle).await?;
    let Some(row) = keys_of(&api, backend).await?.into_iter().find(|row| row.id().eq_ignore_ascii_case(&id)) else {
        // Another command may have revoked it a moment ago.
        api.node().outlast_leases(backend).await;
        let unknown = format!("{handle} has no such key; see `rove-server admin bot key list {handle}`");
        return Err(failure(StatusCode::NOT_FOUND, unknown));
    };
    let change = BackendChange::RevokeKey { key: row.key };
    propose(api.node(), &DirectoryCommand::Backend { backend, change }).await
}

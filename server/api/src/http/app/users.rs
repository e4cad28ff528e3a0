//! The users of a backend, by the app's own ids.

use axum::Json;
use axum::body::{Body, Bytes};
use axum::extract::FromRequestParts;
use axum::response::Response;
use http::StatusCode;
use http::request::Parts;
use rove_core::command::Actor;
use rove_core::directory::backends::{AppUserRow, BackendChange, Scope};
use rove_core::directory::{
    AccountState, Digest, DirectoryCommand, DirectoryError, DirectoryOutcome, DirectoryRead, Handle, ban,
};
use rove_protocol::ids::AccountId;
use rove_protocol::message::AvatarId;
use rove_protocol::registry::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::Backend;
use super::input::{Object, Segments, check_id, check_new_id, has_switch, page_size};
use crate::http::auth::accounts::{short, unexpected};
use crate::http::error::{ApiError, ErrorBody};
use crate::http::export::{self, ExportLine, ExportQuery};
use crate::http::extract::{Parameters, page_cursor, switch};
use crate::http::files::avatars;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct UserPath {
    /// The app's own id of the user: any text of 1 to 128 bytes.
    #[param(min_length = 1, max_length = 128, example = "rider-7")]
    pub(super) id: String,
}

impl<S: Send + Sync> FromRequestParts<S> for UserPath {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let Segments(path) = Segments::<Self>::from_request_parts(parts, state).await?;
        check_id("id", &path.id).map(|()| path)
    }
}

/// A user of the app.
#[derive(Serialize, ToSchema)]
pub(super) struct User {
    /// The app's own id.
    id: String,
    /// The number of the account, as the SDKs show it.
    #[serde(serialize_with = "decimal")]
    #[schema(value_type = String, example = "3137184021")]
    pub(super) account: AccountId,
    /// The handle, which the server has chosen.
    handle: String,
    /// The display name. May be empty.
    name: String,
    /// The first 8 bytes of the avatar's SHA-256, in hexadecimal.
    #[schema(required)]
    avatar: Option<String>,
    pub(super) suspended: bool,
    /// When a deleted user is erased, in milliseconds of the Unix epoch.
    #[schema(required)]
    erase_at_ms: Option<u64>,
    /// In milliseconds of the Unix epoch.
    created_ms: u64,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn decimal<S: serde::Serializer>(account: &AccountId, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&account.0)
}

impl User {
    fn read(directory: &dyn DirectoryRead, user: AppUserRow) -> Result<Option<Self>, DirectoryError> {
        let Some(row) = directory.account(user.account)? else { return Ok(None) };
        Ok(Some(Self {
            id: user.id,
            account: row.id,
            handle: row.handle,
            name: row.name,
            avatar: directory.avatar(row.id)?.map(|file| AvatarId::of(file.sha256).to_string()),
            suspended: row.state == AccountState::Suspended,
            erase_at_ms: directory.erasure(row.id)?,
            created_ms: row.created_ms,
        }))
    }
}

/// The profile of a user. A field that is left out keeps its value.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PutUser {
    /// The display name: at most 256 bytes, without control characters.
    #[schema(max_length = 256, example = "Ria")]
    name: Option<String>,
}

/// A page of users, in the order of the bytes of their ids.
#[derive(Serialize, ToSchema)]
pub(super) struct UserPage {
    users: Vec<User>,
    /// The value of `after` for the next page. Null on the last page.
    #[schema(required)]
    next: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct UserQuery {
    /// The `next` of the previous page.
    after: Option<String>,
    #[param(minimum = 1, maximum = 1000, default = 100)]
    #[serde(default, deserialize_with = "page_cursor")]
    limit: Option<u32>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct DeleteQuery {
    /// Erase at once, and not after `accounts.erase_after_days`.
    #[serde(default, deserialize_with = "switch")]
    now: bool,
}

/// A JPEG of at most 128 KiB.
#[derive(ToSchema)]
#[schema(value_type = String, format = Binary)]
#[allow(dead_code, reason = "only the OpenAPI document uses it")]
struct Jpeg(Vec<u8>);

impl Backend {
    pub(super) async fn user(&self, id: &str) -> Result<User, ApiError> {
        let wanted = id.to_owned();
        let found = self.directory(move |directory, backend| {
            directory.app_user(backend, &wanted)?.map_or(Ok(None), |row| User::read(directory, row))
        });
        found.await?.ok_or_else(|| no_user("id", id))
    }

    /// Returns the accounts of users. An error names `field`, and the first id that is unknown.
    pub(super) async fn accounts_of(&self, field: &str, ids: &[String]) -> Result<Vec<AccountId>, ApiError> {
        let found = self.find_users(field, ids).await?;
        found.into_iter().zip(ids).map(|(account, id)| account.ok_or_else(|| no_user(field, id))).collect()
    }

    /// Returns the account for each id, or `None` if there is no such user.
    pub(super) async fn find_users(&self, field: &str, ids: &[String]) -> Result<Vec<Option<AccountId>>, ApiError> {
        ids.iter().try_for_each(|id| check_id(field, id))?;
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let ids = ids.to_vec();
        let found = self.directory(move |rows, backend| {
            ids.iter().map(|id| Ok(rows.app_user(backend, id)?.map(|row| row.account))).collect()
        });
        found.await
    }

    /// Proposes a command about the user `id`.
    pub(super) async fn propose(&self, id: &str, command: DirectoryCommand) -> Result<DirectoryOutcome, ApiError> {
        match self.api.node().run(&command).await? {
            DirectoryOutcome::Failed(ErrorCode::NotFound) => Err(no_user("id", id)),
            DirectoryOutcome::Failed(ErrorCode::Revoked) => {
                Err(unavailable("id: the user is deleted; restore it, or wait until it is erased"))
            }
            failed @ DirectoryOutcome::Failed(_) => Err(unexpected(failed)),
            outcome => Ok(outcome),
        }
    }

    /// Proposes a command for the account of a user, and returns the user after it.
    async fn change(
        &self,
        id: &str,
        command: impl FnOnce(AccountId) -> DirectoryCommand,
    ) -> Result<Json<User>, ApiError> {
        self.propose(id, command(self.user(id).await?.account)).await?;
        self.user(id).await.map(Json)
    }

    /// Returns the key of the user's identity at the OpenID provider, if this backend shares its ids.
    async fn identity_of(&self, id: &str) -> Result<Option<Digest>, ApiError> {
        let Some(issuer) = &self.api.0.issuer else { return Ok(None) };
        let bot = self.directory(|rows, backend| rows.account(backend)).await?;
        Ok(bot.and_then(|bot| issuer.link_of(&bot.handle_key, id)))
    }

    fn command(&self, change: BackendChange) -> DirectoryCommand {
        DirectoryCommand::Backend { backend: self.account(), change }
    }
}

pub(super) fn no_user(field: &str, id: &str) -> ApiError {
    let message =
        format!("{field}: there is no user {id:?}; it is erased, or PUT /v1/app/users/{{id}} has not created it");
    ApiError::new(ErrorCode::NotFound, message)
}

/// Returns the error for a user that is suspended or deleted.
pub(super) fn unavailable(message: &str) -> ApiError {
    ApiError::new(ErrorCode::Revoked, message).with_status(StatusCode::CONFLICT)
}

/// Lists the users.
#[utoipa::path(get, path = "/v1/app/users", security(("key" = ["users"])), params(UserQuery),
    responses((status = 200, description = "A page", body = UserPage)))]
pub(super) async fn list_users(
    backend: Backend,
    Parameters(query): Parameters<UserQuery>,
) -> Result<Json<UserPage>, ApiError> {
    let size = page_size(query.limit)?;
    let page = backend.directory(move |directory, backend| {
        let rows = directory.app_users(backend, &query.after.unwrap_or_default(), size + 1)?;
        let next = (rows.len() > size).then(|| rows[size - 1].id.clone());
        let users = rows.into_iter().take(size).filter_map(|row| User::read(directory, row).transpose());
        Ok(UserPage { users: users.collect::<Result<_, _>>()?, next })
    });
    page.await.map(Json)
}

/// Creates a user, or changes its profile.
#[utoipa::path(put, path = "/v1/app/users/{id}", security(("key" = ["users"])), params(UserPath),
    request_body = PutUser,
    responses((status = 200, description = "The user existed", body = User),
        (status = 201, description = "The user is new", body = User),
        (status = 409, description = "The user waits for its erasure", body = ErrorBody)))]
pub(super) async fn put_user(
    backend: Backend,
    UserPath { id }: UserPath,
    Object(PutUser { name }): Object<PutUser>,
) -> Result<(StatusCode, Json<User>), ApiError> {
    name.iter().try_for_each(|name| short("name", name))?;
    if let Err(error) = check_new_id("id", &id) {
        backend.find_users("id", std::slice::from_ref(&id)).await?.pop().flatten().ok_or(error)?;
    }
    // The handle is random, so no other account can take it first, and it tells nothing of the id.
    let handle =
        Handle::parse(&format!("u{:016x}", rand::random::<u64>())).map_err(|error| ApiError::internal(&error))?;
    let identity = backend.identity_of(&id).await?;
    let change = BackendChange::PutUser { id: id.clone(), handle, name, identity };
    let is_new = backend.propose(&id, backend.command(change)).await? == DirectoryOutcome::Created;
    Ok((if is_new { StatusCode::CREATED } else { StatusCode::OK }, Json(backend.user(&id).await?)))
}

/// Returns a user.
#[utoipa::path(get, path = "/v1/app/users/{id}", security(("key" = ["users"])), params(UserPath),
    responses((status = 200, description = "The user", body = User)))]
pub(super) async fn get_user(backend: Backend, UserPath { id }: UserPath) -> Result<Json<User>, ApiError> {
    backend.user(&id).await.map(Json)
}

/// Returns a page of a user's account, devices, and conversations of this backend.
///
/// Needs the scopes `users` and `read`. The lines are those of `GET /v1/export`.
#[utoipa::path(get, path = "/v1/app/users/{id}/export", security(("key" = ["read", "users"])),
    params(UserPath, ("after" = Option<String>, Query, description = "The place from the last line of the previous page")),
    responses((status = 200, description = "A page", body = ExportLine, content_type = "application/x-ndjson")))]
pub(super) async fn export_user(
    backend: Backend,
    UserPath { id }: UserPath,
    Parameters(query): Parameters<ExportQuery>,
) -> Result<Response, ApiError> {
    backend.needs(Scope::Users)?;
    let actor = Actor { account: backend.user(&id).await?.account, ..backend.actor };
    export::page(&backend.api, actor, Some(backend.account()), query).await
}

/// Logs a user out for good, and erases it with its messages at `erase_at_ms`.
///
/// Until then, `restore` cancels the deletion. Afterwards the id is free again.
#[utoipa::path(delete, path = "/v1/app/users/{id}", security(("key" = ["users"])), params(UserPath, DeleteQuery),
    responses((status = 200, description = "The user", body = User)))]
pub(super) async fn delete_user(
    backend: Backend,
    UserPath { id }: UserPath,
    Parameters(DeleteQuery { now }): Parameters<DeleteQuery>,
    body: Body,
) -> Result<Json<User>, ApiError> {
    let now = now || has_switch(body, "now").await;
    let user = backend.user(&id).await?;
    let api = &backend.api;
    let wanted_ms = if now { api.node().clock().earliest_ms() } else { api.erase_at_ms() };
    // A repeat must not delay the erasure.
    let erase_at_ms = user.erase_at_ms.map_or(wanted_ms, |planned_ms| planned_ms.min(wanted_ms));
    backend.propose(&id, DirectoryCommand::DeleteAccount { account: user.account, owner: None, erase_at_ms }).await?;
    Ok(Json(User { suspended: true, erase_at_ms: Some(erase_at_ms), ..user }))
}

/// Sets the avatar of a user.
#[utoipa::path(put, path = "/v1/app/users/{id}/avatar", security(("key" = ["users"])), params(UserPath),
    request_body(content((inline(Jpeg) = "application/octet-stream"))),
    responses((status = 200, description = "The user", body = User)))]
pub(super) async fn put_user_avatar(
    backend: Backend,
    UserPath { id }: UserPath,
    body: Bytes,
) -> Result<Json<User>, ApiError> {
    let user = backend.user(&id).await?.account;
    let avatar = Some(avatars::put(&backend.api, user, body).await?);
    backend.propose(&id, backend.command(BackendChange::SetAvatar { user, avatar })).await?;
    backend.user(&id).await.map(Json)
}

/// Removes the avatar of a user.
#[utoipa::path(delete, path = "/v1/app/users/{id}/avatar", security(("key" = ["users"])), params(UserPath),
    responses((status = 200, description = "The user", body = User)))]
pub(super) async fn delete_user_avatar(backend: Backend, UserPath { id }: UserPath) -> Result<Json<User>, ApiError> {
    backend.change(&id, |user| backend.command(BackendChange::SetAvatar { user, avatar: None })).await
}

/// Ends the sessions of a user, and keeps it out until it is restored.
#[utoipa::path(post, path = "/v1/app/users/{id}/suspend", security(("key" = ["users"])), params(UserPath),
    responses((status = 200, description = "The user", body = User)))]
pub(super) async fn suspend_user(backend: Backend, UserPath { id }: UserPath) -> Result<Json<User>, ApiError> {
    backend.change(&id, |account| DirectoryCommand::SuspendAccount { account }).await
}

/// Ends the suspension of a user, and cancels its deletion. Refused if the operator has decided one.
#[utoipa::path(post, path = "/v1/app/users/{id}/restore", security(("key" = ["users"])), params(UserPath),
    responses((status = 200, description = "The user", body = User)))]
pub(super) async fn restore_user(backend: Backend, UserPath { id }: UserPath) -> Result<Json<User>, ApiError> {
    let user = backend.user(&id).await?.account;
    backend.catch_up_directory().await?;
    if backend.directory(move |rows, _| ban::is_banned(rows, user)).await? {
        let why = "the operator has suspended or deleted this user; only `rove-server admin account restore` ends that";
        return Err(ApiError::new(ErrorCode::Forbidden, why));
    }
    if backend.api.is_erasure_due(backend.directory(move |rows, _| rows.erasure(user)).await?) {
        return Err(unavailable("id: the user is being erased, which cannot be undone"));
    }
    backend.change(&id, |account| DirectoryCommand::RestoreAccount { account }).await
}

/// Revokes all devices and unused tokens of a user.
#[utoipa::path(post, path = "/v1/app/users/{id}/log-out", security(("key" = ["users"])), params(UserPath),
    responses((status = 200, description = "The user", body = User)))]
pub(super) async fn log_out_user(backend: Backend, UserPath { id }: UserPath) -> Result<Json<User>, ApiError> {
    backend.change(&id, |user| backend.command(BackendChange::LogOut { user })).await
}

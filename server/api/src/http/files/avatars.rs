//! The pictures of accounts. They are not encrypted, and are as visible as the names.

use std::net::IpAddr;

use axum::Json;
use axum::extract::{Request, State};
use axum::response::Response;
use bytes::Bytes;
use http::StatusCode;
use http::request::Parts;
use rove_core::policy::Action;
use rove_protocol::file::FileRef;
use rove_protocol::ids::AccountId;
use rove_protocol::limits::AVATAR;
use rove_protocol::message::AvatarId;
use rove_protocol::registry::ErrorCode;
use rove_server_services::media::Scope;
use serde::Serialize;
use utoipa::ToSchema;

use super::incoming::{Incoming, PacedBody};
use super::token::Access;
use super::{downloads, parse, refused, segments};
use crate::http::api::{Api, Peer};
use crate::http::error::{ApiError, ErrorBody};
use crate::http::request::{check_head, check_length, content_length};
use crate::http::{admitted, policy};

/// The first bytes of every JPEG. The server decodes no pictures, so it checks nothing else.
const JPEG: [u8; 3] = [0xff, 0xd8, 0xff];
const MISSING: &str = "the account does not have this avatar; load its profile again";

/// The new avatar of the account.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct AvatarSet {
    /// The first 8 bytes of the picture's SHA-256, in hexadecimal.
    avatar: String,
}

/// Sets the avatar of the account: a JPEG of at most 128 KiB.
#[utoipa::path(put, path = "/v1/account/avatar", operation_id = "set_avatar", tag = "files", security(("bearer" = [])),
    request_body(content(("image/jpeg"))),
    responses((status = 200, body = AvatarSet), (status = 400, body = ErrorBody), (status = 401, body = ErrorBody),
        (status = 403, description = "The policy forbids it", body = ErrorBody),
        (status = 413, body = ErrorBody), (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn set(State(api): State<Api>, Peer(from): Peer, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let mut body = PacedBody::new(body);
    let stored = store(&api, from, &head, &mut body).await;
    body.answer(head.version, stored.map(|file| Json(AvatarSet { avatar: AvatarId::of(file.sha256).to_string() })))
}

async fn store(api: &Api, from: IpAddr, head: &Parts, body: &mut PacedBody) -> Result<FileRef, ApiError> {
    let entered = admitted(api, from, async {
        check_head(&head.uri, &head.headers)?;
        let access = Access::of(api, &head.headers).await?;
        fits(content_length(&head.headers).unwrap_or(0))?;
        may_change(&access)?;
        Incoming::enter(access, head, from, None).await
    });
    let mut incoming = entered.await?;
    let mut jpeg = Vec::new();
    while let Some(part) = incoming.next(body).await? {
        fits((jpeg.len() + part.len()) as u64)?;
        jpeg.extend_from_slice(&part);
    }
    check_length(&head.headers, jpeg.len())?;
    let actor = incoming.access.actor;
    let stored = admitted(api, from, async {
        let file = put(api, actor.account, jpeg.into()).await?;
        api.node().set_avatar(actor, Some(file)).await.map_err(|code| refused(code, MISSING))?;
        Ok(file)
    });
    stored.await
}

/// Checks a picture, and stores it on a majority of the nodes.
pub(in crate::http) async fn put(api: &Api, account: AccountId, jpeg: Bytes) -> Result<FileRef, ApiError> {
    fits(jpeg.len() as u64)?;
    if !jpeg.starts_with(&JPEG) {
        return Err(ApiError::invalid("an avatar must be a JPEG; convert the picture"));
    }
    api.media().put_avatar(account, jpeg).await.map_err(|error| api.0.files.error(error))
}

fn fits(bytes: u64) -> Result<(), ApiError> {
    if bytes <= AVATAR as u64 {
        return Ok(());
    }
    Err(ApiError::new(ErrorCode::BodyTooLarge, format!("an avatar may have at most {AVATAR} bytes; make it smaller")))
}

/// Checks and counts a change of the profile.
fn may_change(Access { api, actor, .. }: &Access) -> Result<(), ApiError> {
    policy::check(api, Action::EditProfile)?;
    Ok(api.hub().limits().profile(actor.account, api.node().now_ms())?)
}

/// Removes the avatar of the account.
#[utoipa::path(delete, path = "/v1/account/avatar", operation_id = "remove_avatar", tag = "files",
    security(("bearer" = [])),
    responses((status = 204), (status = 401, body = ErrorBody), (status = 429, body = ErrorBody),
        (status = 403, description = "The policy forbids it", body = ErrorBody),
        (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn remove(access: Access) -> Result<StatusCode, ApiError> {
    may_change(&access)?;
    access.api.node().set_avatar(access.actor, None).await.map_err(|code| refused(code, MISSING))?;
    Ok(StatusCode::NO_CONTENT)
}

/// Returns the present avatar of an account.
#[utoipa::path(get, path = "/v1/avatars/{account}/{avatar}", operation_id = "download_avatar", tag = "files",
    security(("bearer" = [])),
    params(("account" = u64, Path), ("avatar" = String, Path, description = "From the profile: 16 hexadecimal digits")),
    responses((status = 200, content_type = "image/jpeg"), (status = 304), (status = 401, body = ErrorBody),
        (status = 404, body = ErrorBody), (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn download(access: Access, Peer(from): Peer, head: Parts) -> Result<Response, ApiError> {
    let [account, avatar] = segments(head.uri.path());
    let account = AccountId(parse("account", account)?);
    let avatar = parse("avatar", avatar)?;
    let file = access.node().avatar(account, avatar).await.map_err(|code| refused(code, MISSING))?;
    if policy::findable(&access.api, access.actor.account, [account].into()).await?.is_empty() {
        return Err(refused(ErrorCode::NotFound, MISSING));
    }
    downloads::serve(access, from, &head, Scope::Avatar(account), file).await
}

//! Bots, as operators manage them.

use std::fmt;

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use http::StatusCode;
use rove_core::command::Actor;
use rove_core::directory::{AccountFilter, AccountRow, DirectoryCommand, Handle, HandleLookup, PushOptions};
use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::message::{Body as _, SetProfile};
use rove_push::{Service, Target};
use rove_server_services::push::Registration;
use rove_server_services::secrets::Secret;
use serde::{Deserialize, Serialize};

use super::accounts::{self, Account, Deleted, read};
use super::log::propose;
use super::server::{Admin, failure};
use crate::http::{Api, ApiError};
use crate::routing::{delete, get, post, put};

/// The body of `POST /v1/bots`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateBot {
    pub handle: String,
    /// The display name.
    #[serde(default)]
    pub name: String,
}

/// The token of a bot. The server never returns it again.
#[derive(Serialize, Deserialize)]
pub struct BotToken {
    pub token: String,
}

/// The body of `PUT /v1/bots/{handle}/webhook`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetWebhook {
    pub url: String,
    /// Replaces the secret of an existing webhook.
    #[serde(default)]
    pub new_secret: bool,
}

/// The key of the signatures of a webhook.
#[derive(Serialize, Deserialize)]
pub struct WebhookSecret {
    pub secret: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bot {
    #[serde(flatten)]
    pub account: Account,
    pub has_webhook: bool,
}

/// The answer to `GET /v1/bots`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bots {
    pub bots: Vec<Bot>,
}

impl fmt::Display for Bots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = self.bots.iter().map(|bot| bot.account.handle.chars().count()).max().unwrap_or(0).max(3);
        write!(f, "{:width$}  {:9}  WEBHOOK  NAME", "BOT", "STATE")?;
        self.bots.iter().try_for_each(|Bot { account, has_webhook }| {
            let webhook = if *has_webhook { "yes" } else { "no" };
            write!(f, "\n{:width$}  {:9}  {webhook:7}  {}", account.handle, account.state(), account.name)
        })
    }
}

pub(super) fn router() -> Router<Admin> {
    Router::new()
        .route("/v1/bots", get(list).merge(post(create)))
        .route("/v1/bots/{handle}", delete(remove))
        .route("/v1/bots/{handle}/token", post(new_token))
        .route("/v1/bots/{handle}/webhook", put(set_webhook).merge(delete(remove_webhook)))
}

pub(super) fn invalid(error: impl fmt::Display) -> Response {
    failure(StatusCode::UNPROCESSABLE_ENTITY, error.to_string())
}

pub(super) async fn find(api: &Api, handle: &str) -> Result<AccountId, Response> {
    let row = accounts::find(api, handle).await?;
    let person = || failure(StatusCode::CONFLICT, format!("{handle} is not a bot; see `rove-server admin account`"));
    row.is_bot().then_some(row.id).ok_or_else(person)
}

pub(super) async fn find_with_device(api: &Api, handle: &str) -> Result<Actor, Response> {
    let account = find(api, handle).await?;
    let device = read(api, move |directory| directory.devices_of(account)).await?.pop();
    let removed = || failure(StatusCode::CONFLICT, format!("{handle} was removed; restore it and give it a new token"));
    device.map(|row| Actor { account, device: row.id }).ok_or_else(removed)
}

async fn list(State(Admin { api, .. }): State<Admin>) -> Result<Json<Bots>, Response> {
    let rows: Vec<_> = read(&api, |directory| {
        // Only operators create bots, so the list needs no pages.
        let bots = directory.list_accounts(&AccountFilter { bots: true, ..AccountFilter::default() }, usize::MAX)?;
        let details =
            |row: AccountRow| Ok((directory.erasure(row.id)?, !directory.push_targets_of(row.id)?.is_empty(), row));
        bots.into_iter().map(details).collect()
    })
    .await?;
    let bot = |(erase_at_ms, has_webhook, row)| Bot { account: accounts::account(&api, row, erase_at_ms), has_webhook };
    Ok(Json(Bots { bots: rows.into_iter().map(bot).collect() }))
}

async fn create(
    State(Admin { api, .. }): State<Admin>,
    Json(CreateBot { handle, name }): Json<CreateBot>,
) -> Result<Json<BotToken>, Response> {
    create_bot(&api, &handle, name).await.map(Json)
}

pub(super) async fn create_bot(api: &Api, handle: &str, name: String) -> Result<BotToken, Response> {
    let handle = rove_text::bare_handle(handle);
    let parsed = Handle::parse(handle).map_err(invalid)?;
    let lookup = HandleLookup::parse(handle).map_err(invalid)?;
    let handle = parsed;
    let profile = SetProfile { name: Some(name.clone()), status: None };
    if profile.check().is_err() || !profile.is_printable() {
        return Err(invalid(format!("the name may have {} bytes, and no control characters", limits::TITLE)));
    }
    // The log cannot see an older account that has this handle under another key.
    let key = handle.key().to_owned();
    if read(api, move |rows| Ok(rows.account_by_handle(&key)?.is_some() || lookup.find(rows)?.is_some())).await? {
        return Err(failure(StatusCode::CONFLICT, "the handle is taken, or too similar to an existing one"));
    }
    let token = Secret::draw().map_err(|error| ApiError::from(error).into_response())?;
    propose(api.node(), &DirectoryCommand::CreateBot { handle, name, token: token.digest() }).await?;
    Ok(BotToken { token: token.text() })
}

async fn new_token(
    State(Admin { api, .. }): State<Admin>,
    Path(handle): Path<String>,
) -> Result<Json<BotToken>, Response> {
    let account = find(&api, &handle).await?;
    let token = Secret::draw().map_err(|error| ApiError::from(error).into_response())?;
    propose(api.node(), &DirectoryCommand::SetBotToken { account, token: token.digest() }).await?;
    Ok(Json(BotToken { token: token.text() }))
}

async fn remove(State(Admin { api, .. }): State<Admin>, Path(handle): Path<String>) -> Result<Json<Deleted>, Response> {
    let account = find(&api, &handle).await?;
    let erase_at_ms = api.erase_at_ms();
    accounts::must_have_no_check(&api, account, &handle).await?;
    propose(api.node(), &DirectoryCommand::DeleteAccount { account, owner: None, erase_at_ms }).await?;
    Ok(Json(Deleted { erase_at_ms }))
}

async fn set_webhook(
    State(Admin { api, push, .. }): State<Admin>,
    Path(handle): Path<String>,
    Json(SetWebhook { url, new_secret }): Json<SetWebhook>,
) -> Result<Json<WebhookSecret>, Response> {
    let Some(push) = push.filter(|push| push.services().contains(&Service::Webhook)) else {
        return Err(failure(StatusCode::CONFLICT, "webhooks are not enabled: see [push.webhook] in docs/sdk/bots.md"));
    };
    let actor = find_with_device(&api, &handle).await?;
    let device = actor.device;
    let old = if new_secret { None } else { read(&api, move |directory| directory.push_target(device)).await? };
    let secret = match old.map(|row| push.opened(&row)) {
        Some(Some(Target::Webhook { secret, .. })) => String::clone(&secret),
        Some(None) => {
            let advice = "this node's key cannot read the webhook's secret; set the webhook again with --new-secret";
            return Err(failure(StatusCode::CONFLICT, advice));
        }
        _ => Secret::draw().map_err(|error| ApiError::from(error).into_response())?.webhook_text(),
    };
    let target = Target::webhook(&url, &secret).map_err(invalid)?;
    let registered = push.register(actor, &Registration { target, options: PushOptions::default() }).await;
    registered.map_err(|error| failure(StatusCode::CONFLICT, error.message))?;
    Ok(Json(WebhookSecret { secret }))
}

async fn remove_webhook(
    State(Admin { api, .. }): State<Admin>,
    Path(handle): Path<String>,
) -> Result<StatusCode, Response> {
    let device = find_with_device(&api, &handle).await?.device;
    propose(api.node(), &DirectoryCommand::DropPush { device, digest: None }).await
}

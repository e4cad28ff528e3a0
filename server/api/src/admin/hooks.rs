//! The hooks of backends, as operators manage them.

use std::fmt;

use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use http::StatusCode;
use rove_core::directory::DirectoryCommand;
use rove_core::directory::backends::{BackendChange, HOOKS, HookKind, HookRow};
use rove_push::{CallError, Target};
use rove_server_services::backend::event_types::EventFilter;
use rove_server_services::secrets::Secret;
use serde::{Deserialize, Serialize};

use super::accounts::read;
use super::bots::{WebhookSecret, find, invalid};
use super::log::propose;
use super::server::{Admin, failure};
use crate::http::{Api, ApiError};
use crate::routing::{delete, get, put};

/// The handling of a post whose check gets no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum OnFailure {
    /// The post waits on the sender's device
    Hold,
    /// The post is delivered without a check
    Allow,
}

/// The body of `PUT /v1/bots/{handle}/hooks/{kind}`. An existing hook keeps what is left out.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetHook {
    pub url: String,
    pub on_failure: Option<OnFailure>,
    pub secret: Option<String>,
    #[serde(default)]
    pub new_secret: bool,
    /// The wanted types of events. An empty list means all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub types: Option<Vec<String>>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Hook {
    pub bot: String,
    /// `events` or `check`.
    pub kind: String,
    /// The host and port of the URL, whose path may be a secret.
    pub host: Option<String>,
    /// Why this node cannot read the address.
    pub problem: Option<String>,
    pub on_failure: Option<OnFailure>,
    pub since_ms: u64,
    /// The types of events that the hook gets, if it has a filter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub types: Option<Vec<String>>,
}

/// The answer to `GET /v1/hooks`.
#[derive(Debug, Serialize, Deserialize)]
pub struct HookList {
    pub hooks: Vec<Hook>,
}

impl fmt::Display for HookList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = self.hooks.iter().map(|hook| hook.bot.chars().count()).max().unwrap_or(0).max(3);
        write!(f, "{:width$}  HOOK    ON FAILURE  HOST", "BOT")?;
        self.hooks.iter().try_for_each(|Hook { bot, kind, host, problem, on_failure, types, .. }| {
            let on_failure = match on_failure {
                Some(OnFailure::Hold) => "hold",
                Some(OnFailure::Allow) => "allow",
                None => "repeat",
            };
            let host = host.as_deref().or(problem.as_deref()).unwrap_or_default();
            write!(f, "\n{bot:width$}  {kind:6}  {on_failure:10}  {host}")?;
            types.iter().try_for_each(|types| write!(f, "  (only {})", types.join(",")))
        })
    }
}

pub(super) fn router() -> Router<Admin> {
    Router::new().route("/v1/hooks", get(list)).route("/v1/bots/{handle}/hooks/{kind}", put(set).merge(delete(remove)))
}

fn name(kind: HookKind) -> &'static str {
    match kind {
        HookKind::Events => "events",
        HookKind::Check => "check",
    }
}

fn kind_of(text: &str) -> Option<HookKind> {
    [HookKind::Events, HookKind::Check].into_iter().find(|kind| name(*kind) == text)
}

fn unknown_kind() -> Response {
    failure(StatusCode::NOT_FOUND, "the kind of a hook is `events` or `check`")
}

fn describe(api: &Api, bot: String, row: &HookRow) -> Hook {
    let target = api.hooks().open(row);
    let endpoint = target.as_ref().ok().and_then(Target::endpoint);
    let on_failure = if row.allows_on_failure { OnFailure::Allow } else { OnFailure::Hold };
    Hook {
        bot,
        kind: name(row.kind).to_owned(),
        host: endpoint.and_then(|endpoint| endpoint.url().authority()).map(ToString::to_string),
        problem: target.as_ref().err().map(ToString::to_string),
        on_failure: (row.kind == HookKind::Check).then_some(on_failure),
        since_ms: row.since_ms,
        types: EventFilter(row.target_and_types().1).names(),
    }
}

/// Returns all hooks, each with the handle of its bot.
async fn all(api: &Api) -> Result<Vec<(String, HookRow)>, Response> {
    read(api, |directory| {
        let named = |row: HookRow| Ok((directory.account(row.backend)?.map(|bot| bot.handle).unwrap_or_default(), row));
        directory.hooks()?.into_iter().map(named).collect()
    })
    .await
}

async fn list(State(Admin { api, .. }): State<Admin>) -> Result<Json<HookList>, Response> {
    let hooks = all(&api).await?.into_iter().map(|(bot, row)| describe(&api, bot, &row)).collect();
    Ok(Json(HookList { hooks }))
}

async fn set(
    State(Admin { api, .. }): State<Admin>,
    Path((handle, kind)): Path<(String, String)>,
    Json(SetHook { url, on_failure, secret, new_secret, types }): Json<SetHook>,
) -> Result<Json<WebhookSecret>, Response> {
    let kind = kind_of(&kind).ok_or_else(unknown_kind)?;
    if on_failure.is_some() && kind != HookKind::Check {
        return Err(invalid("on_failure: only a check has it, because events are always repeated"));
    }
    if types.is_some() && kind != HookKind::Events {
        return Err(invalid("types: only the webhook for events has a filter"));
    }
    let filter = types.map(|types| types.join(",").parse::<EventFilter>()).transpose();
    let filter = filter.map_err(|error| invalid(format!("types: {error}")))?;
    if new_secret && secret.is_some() {
        return Err(invalid("give either secret or new_secret"));
    }
    let is_damaged = |secret: &String| {
        secret.starts_with(rove_push::SECRET_PREFIX) && rove_push::decoded_secret(secret.as_bytes()).is_none()
    };
    if secret.as_ref().is_some_and(is_damaged) {
        return Err(invalid("secret: the text after whsec_ is not base64, so no library would accept the signatures"));
    }
    let backend = find(&api, &handle).await?;
    let rows = all(&api).await?;
    let old = rows.iter().map(|(_, row)| row).find(|row| (row.backend, row.kind) == (backend, kind));
    if old.is_none() && rows.len() >= HOOKS {
        return Err(failure(StatusCode::CONFLICT, format!("a cluster has at most {HOOKS} hooks; switch one off")));
    }
    let conflict = |error: CallError| failure(StatusCode::CONFLICT, error.to_string());
    let kept = if secret.is_none() && !new_secret { old.map(|row| api.hooks().open(row)) } else { None };
    let secret = match (secret, kept.transpose().map_err(conflict)?) {
        (Some(given), _) => given,
        (None, Some(Target::Webhook { secret, .. })) => String::clone(&secret),
        (None, _) => Secret::draw().map_err(|error| ApiError::from(error).into_response())?.webhook_text(),
    };
    if secret.contains(char::is_control) {
        return Err(invalid("the secret must be one line without control characters"));
    }
    let target = Target::webhook(&url, &secret).map_err(invalid)?;
    let types = filter.map_or(old.and_then(|row| row.target_and_types().1), |filter| filter.0);
    let address = HookRow::filtered(api.hooks().seal(backend, &target).await.map_err(conflict)?, types);
    let allows_on_failure =
        on_failure.map_or(old.is_some_and(|row| row.allows_on_failure), |it| it == OnFailure::Allow);
    let change = BackendChange::SetHook { kind, address, allows_on_failure };
    propose(api.node(), &DirectoryCommand::Backend { backend, change }).await?;
    Ok(Json(WebhookSecret { secret }))
}

async fn remove(
    State(Admin { api, .. }): State<Admin>,
    Path((handle, kind)): Path<(String, String)>,
) -> Result<StatusCode, Response> {
    let change = BackendChange::RemoveHook { kind: kind_of(&kind).ok_or_else(unknown_kind)? };
    let backend = find(&api, &handle).await?;
    propose(api.node(), &DirectoryCommand::Backend { backend, change }).await
}

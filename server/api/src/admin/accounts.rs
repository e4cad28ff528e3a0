//! Accounts and invitations, as operators manage them.

use std::fmt;

use axum::extract::rejection::QueryRejection;
use axum::extract::{self, Path, Query};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use http::StatusCode;
use rove_core::directory::backends::HookKind;
use rove_core::directory::team::{Team, TeamChange, is_in_team};
use rove_core::directory::{
    AccountFilter, AccountRow, AccountState, CodePurpose, DAY_MS, DeviceRow, DirectoryCommand, DirectoryError,
    DirectoryRead, HandleLookup, NewCode,
};
use rove_protocol::ids::AccountId;
use rove_protocol::registry::PresenceStatus;
use rove_server_node::engine::{CallError, Node};
use rove_server_node::limits::table::POSTED_A_DAY;
use serde::{Deserialize, Serialize};

use super::log::propose;
use super::server::failure;
use super::size::Size;
use crate::http::{Api, codes};
use crate::routing::{get, post};

/// How long an owner has to use a code for a new password: time to meet or call the operator.
const RESET_MS: u64 = 24 * 60 * 60 * 1_000;
/// The most invitations in one request.
const INVITATIONS: u32 = 100;
/// The longest life of an invitation, in days.
const DAYS: u32 = 366;

/// The number of accounts in a page of the list, unless the request has another one.
pub const PAGE: usize = 100;
/// The most accounts in a page: about 200 kB.
const LARGEST_PAGE: usize = 1_000;

/// An account in the answer to `GET /v1/accounts`. All times are in milliseconds of the Unix epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub account: u64,
    pub handle: String,
    pub name: String,
    pub suspended: bool,
    /// When the account is erased, if it was deleted.
    pub erase_at_ms: Option<u64>,
    pub created_ms: u64,
    /// Whether the account is connected to any node.
    pub online: bool,
    /// When the account was last online; 0 if this node does not know it, or if it is online now. A
    /// node forgets it at a restart.
    pub last_seen_ms: u64,
    /// Missing unless the account is a user of a backend.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<AppUser>,
}

/// An account as its backend knows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppUser {
    /// The handle of the backend.
    pub backend: String,
    pub id: String,
}

impl AppUser {
    fn read(rows: &dyn DirectoryRead, account: AccountId) -> Result<Option<Self>, DirectoryError> {
        let Some(user) = rows.app_user_of(account)? else { return Ok(None) };
        Ok(Some(Self { backend: rows.account(user.backend)?.map(|bot| bot.handle).unwrap_or_default(), id: user.id }))
    }
}

impl fmt::Display for AppUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // An id may contain line breaks and control characters.
        write!(f, "{:?} of {}", self.id, if self.backend.is_empty() { "an erased bot" } else { &self.backend })
    }
}

/// The answer to `GET /v1/accounts`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accounts {
    pub accounts: Vec<Account>,
    /// The value of `after` for the next page.
    pub next: Option<String>,
}

/// The answer to `GET /v1/accounts/{handle}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountDetails {
    #[serde(flatten)]
    pub account: Account,
    /// The devices that are logged in.
    pub devices: Vec<Device>,
    /// How many bytes the account may post in a day.
    pub quota: u64,
    /// How many of them the nodes have counted today. 0 for an account that posts little.
    pub posted_today: u64,
    /// Whether the account is an admin of the server.
    #[serde(default)]
    pub admin: bool,
}

/// A device of an account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    pub device: u64,
    pub name: String,
    pub created_ms: u64,
}

/// The parameters of `GET /v1/accounts`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ListQuery {
    /// A part of the handle, the name, or the app's id of the user.
    pub search: String,
    /// `suspended`, or nothing for all accounts.
    pub state: Option<State>,
    /// The last handle of the previous page.
    pub after: String,
    /// The number of accounts, at most 1,000.
    pub limit: Option<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Suspended,
}

/// The body of `POST /v1/accounts/{handle}/quota`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetQuota {
    /// In bytes a day. `null`: the quota of all accounts.
    pub quota: Option<u64>,
}

/// The body of `POST /v1/accounts/{handle}/admin`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetAdmin {
    pub admin: bool,
}

/// The body of `POST /v1/accounts/{handle}/delete`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Delete {
    /// Erase the account at once.
    pub now: bool,
}

/// The answer to `POST /v1/accounts/{handle}/delete`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deleted {
    pub erase_at_ms: u64,
}

/// Writes a time in UTC, to the minute.
pub fn time(ms: u64) -> String {
    let time = i64::try_from(ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.map_or_else(|| "-".to_owned(), |time| time.strftime("%Y-%m-%d %H:%M").to_string())
}

impl Account {
    pub(super) fn state(&self) -> &'static str {
        match self.erase_at_ms {
            Some(_) => "deleted",
            None if self.suspended => "suspended",
            None => "active",
        }
    }

    fn seen(&self) -> String {
        match self.last_seen_ms {
            _ if self.online => "online".to_owned(),
            0 => "-".to_owned(),
            ms => time(ms),
        }
    }
}

impl fmt::Display for Accounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = self.accounts.iter().map(|account| account.handle.chars().count()).max().unwrap_or(0).max(7);
        write!(f, "{:width$}  {:9}  {:16}  {:16}  NAME", "ACCOUNT", "STATE", "CREATED", "LAST SEEN")?;
        for account in &self.accounts {
            let created = time(account.created_ms);
            let seen = account.seen();
            write!(f, "\n{:width$}  {:9}  {created:16}  {seen:16}  {}", account.handle, account.state(), account.name)?;
            if let Some(user) = &account.user {
                write!(f, "{}(user {user})", if account.name.is_empty() { "" } else { " " })?;
            }
        }
        self.next.iter().try_for_each(|next| write!(f, "\n\nMore accounts follow: use --after {next}"))
    }
}

impl fmt::Display for AccountDetails {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let account = &self.account;
        writeln!(f, "account    {} ({})", account.handle, account.account)?;
        writeln!(f, "name       {}", if account.name.is_empty() { "-" } else { &account.name })?;
        if let Some(user) = &account.user {
            writeln!(f, "user       {user}")?;
        }
        writeln!(f, "state      {}", account.state())?;
        if self.admin {
            writeln!(f, "role       admin of the server")?;
        }
        if let Some(at_ms) = account.erase_at_ms {
            writeln!(f, "deleted    to be erased at {}", time(at_ms))?;
        }
        writeln!(f, "created    {}", time(account.created_ms))?;
        writeln!(f, "last seen  {}", account.seen())?;
        let posted = if self.posted_today == 0 { "little".to_owned() } else { Size(self.posted_today).to_string() };
        write!(f, "posted     {posted} today, of {} a day", Size(self.quota))?;
        for Device { device, name, created_ms } in &self.devices {
            write!(f, "\ndevice     {device} {name}, since {}", time(*created_ms))?;
        }
        Ok(())
    }
}

/// The body of `POST /v1/invitations`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invite {
    pub count: u32,
    /// How long the invitations are valid.
    pub days: u32,
}

/// One-time codes. The server never returns them again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Codes {
    pub codes: Vec<String>,
}

pub(super) fn router(api: Api) -> Router {
    Router::new()
        .route("/v1/accounts", get(list))
        .route("/v1/accounts/{handle}", get(show))
        .route("/v1/accounts/{handle}/suspend", post(suspend))
        .route("/v1/accounts/{handle}/restore", post(restore))
        .route("/v1/accounts/{handle}/delete", post(delete))
        .route("/v1/accounts/{handle}/quota", post(set_quota))
        .route("/v1/accounts/{handle}/admin", post(set_admin))
        .route("/v1/accounts/{handle}/reset-password", post(reset_password))
        .route("/v1/invitations", post(invite))
        .with_state(api)
}

/// Reads the directory after a linearizable read, so that a new account is not missed.
pub(super) async fn read<T: Send + 'static>(
    api: &Api,
    read: impl FnOnce(&dyn DirectoryRead) -> Result<T, DirectoryError> + Send + 'static,
) -> Result<T, Response> {
    let failed = |error: &dyn fmt::Display| failure(StatusCode::SERVICE_UNAVAILABLE, error.to_string());
    api.node().catch_up_directory().await.map_err(|error| match error {
        CallError::Unconfirmed(_) => {
            failed(&"this node reaches no leader of the directory; see `rove-server cluster status`")
        }
        error => failed(&error),
    })?;
    api.node().read_directory(read).await.map_err(|error| failed(&error))?.map_err(|error| failed(&error))
}

pub(super) async fn find(api: &Api, handle: &str) -> Result<AccountRow, Response> {
    let unknown = || failure(StatusCode::NOT_FOUND, format!("there is no account with the handle {handle}"));
    let lookup = HandleLookup::parse(rove_text::bare_handle(handle)).map_err(|_| unknown())?;
    read(api, move |directory| lookup.find(directory)).await?.ok_or_else(unknown)
}

pub(super) fn account(api: &Api, row: AccountRow, erase_at_ms: Option<u64>) -> Account {
    let presence = api.hub().presence_of(row.id);
    Account {
        account: row.id.0,
        handle: row.handle,
        name: row.name,
        suspended: row.state == AccountState::Suspended,
        erase_at_ms,
        created_ms: row.created_ms,
        online: presence.status == PresenceStatus::Online,
        last_seen_ms: presence.last_seen_ms,
        user: None,
    }
}

async fn list(
    extract::State(api): extract::State<Api>,
    query: Result<Query<ListQuery>, QueryRejection>,
) -> Result<Json<Accounts>, Response> {
    let wrong = |error: QueryRejection| failure(StatusCode::UNPROCESSABLE_ENTITY, error.body_text());
    let Query(ListQuery { search, state, after, limit }) = query.map_err(wrong)?;
    let filter = AccountFilter {
        after: after.to_lowercase(),
        text: search,
        suspended: state == Some(State::Suspended),
        bots: false,
    };
    let limit = limit.unwrap_or(PAGE).clamp(1, LARGEST_PAGE);
    let mut rows = read(&api, move |directory| directory.list_accounts(&filter, limit + 1)).await?;
    let has_more = rows.len() > limit;
    rows.truncate(limit);
    let next = if has_more { rows.last().map(|row| row.handle.clone()) } else { None };
    let rows = read(&api, |directory| {
        let whole = |row: AccountRow| Ok((directory.erasure(row.id)?, AppUser::read(directory, row.id)?, row));
        rows.into_iter().map(whole).collect::<Result<Vec<_>, _>>()
    });
    let accounts = rows.await?.into_iter().map(|(at_ms, user, row)| Account { user, ..account(&api, row, at_ms) });
    Ok(Json(Accounts { accounts: accounts.collect(), next }))
}

async fn show(
    extract::State(api): extract::State<Api>,
    Path(handle): Path<String>,
) -> Result<Json<AccountDetails>, Response> {
    let row = find(&api, &handle).await?;
    let id = row.id;
    let (devices, usage, erase_at_ms) =
        read(&api, move |rows| Ok((rows.devices_of(id)?, rows.usage(id)?, rows.erasure(id)?))).await?;
    let user = read(&api, move |rows| AppUser::read(rows, id)).await?;
    let device = |row: DeviceRow| Device { device: row.id.0, name: row.name, created_ms: row.created_ms };
    let today = api.node().now_ms() / DAY_MS;
    Ok(Json(AccountDetails {
        account: Account { user, ..account(&api, row, erase_at_ms) },
        devices: devices.into_iter().map(device).collect(),
        quota: usage.as_ref().and_then(|usage| usage.quota).unwrap_or(POSTED_A_DAY),
        posted_today: usage.filter(|usage| usage.day == today).map_or(0, |usage| usage.posted),
        admin: read(&api, |rows| Team::read(rows)).await?.admins.contains(&id),
    }))
}

async fn suspend(extract::State(api): extract::State<Api>, Path(handle): Path<String>) -> Result<StatusCode, Response> {
    let account = find(&api, &handle).await?.id;
    ban(&api, account).await
}

async fn ban(api: &Api, account: AccountId) -> Result<StatusCode, Response> {
    let ban = DirectoryCommand::BanAccount { account };
    let is_known = ban.needs_version() <= api.node().apply_version();
    propose(api.node(), &if is_known { ban } else { DirectoryCommand::SuspendAccount { account } }).await
}

async fn restore(extract::State(api): extract::State<Api>, Path(handle): Path<String>) -> Result<StatusCode, Response> {
    let account = find(&api, &handle).await?.id;
    if api.is_erasure_due(read(&api, move |rows| rows.erasure(account)).await?) {
        return Err(failure(StatusCode::CONFLICT, format!("{handle} is being erased, which cannot be undone")));
    }
    propose(api.node(), &DirectoryCommand::RestoreAccount { account }).await
}

async fn delete(
    extract::State(api): extract::State<Api>,
    Path(handle): Path<String>,
    Json(Delete { now }): Json<Delete>,
) -> Result<Json<Deleted>, Response> {
    let account = find(&api, &handle).await?.id;
    must_have_no_check(&api, account, &handle).await?;
    let erase_at_ms = if now { api.node().clock().earliest_ms() } else { api.erase_at_ms() };
    ban(&api, account).await?;
    propose(api.node(), &DirectoryCommand::DeleteAccount { account, owner: None, erase_at_ms }).await?;
    Ok(Json(Deleted { erase_at_ms }))
}

/// Refuses to delete a backend with a check. Its erasure would end the check unnoticed.
pub(super) async fn must_have_no_check(api: &Api, account: AccountId, handle: &str) -> Result<(), Response> {
    let hooks = read(api, |directory| directory.hooks()).await?;
    if !hooks.iter().any(|hook| (hook.backend, hook.kind) == (account, HookKind::Check)) {
        return Ok(());
    }
    let message = format!(
        "{handle} checks the posts of its users, who stay and could then post unchecked; to accept that, first run \
         `rove-server admin bot check {handle} off`"
    );
    Err(failure(StatusCode::CONFLICT, message))
}

async fn set_quota(
    extract::State(api): extract::State<Api>,
    Path(handle): Path<String>,
    Json(SetQuota { quota }): Json<SetQuota>,
) -> Result<StatusCode, Response> {
    let account = find(&api, &handle).await?.id;
    propose(api.node(), &DirectoryCommand::SetQuota { account, quota }).await
}

async fn set_admin(
    extract::State(api): extract::State<Api>,
    Path(handle): Path<String>,
    Json(SetAdmin { admin }): Json<SetAdmin>,
) -> Result<StatusCode, Response> {
    let account = find(&api, &handle).await?.id;
    if admin && !read(&api, move |rows| is_in_team(rows, account)).await? {
        let why = "an admin cannot be suspended, deleted, a bot or the user of a backend";
        return Err(failure(StatusCode::CONFLICT, why));
    }
    let change = TeamChange::SetAdmin { account, is_admin: admin };
    propose(api.node(), &DirectoryCommand::ChangeTeam { actor: None, change }).await
}

async fn reset_password(
    extract::State(api): extract::State<Api>,
    Path(handle): Path<String>,
) -> Result<Json<Codes>, Response> {
    let row = find(&api, &handle).await?;
    if row.is_bot() {
        return Err(failure(StatusCode::CONFLICT, "a bot has no password; use `rove-server admin bot token`"));
    }
    add_codes(api.node(), 1, CodePurpose::Reset, row.id, RESET_MS).await
}

async fn invite(extract::State(api): extract::State<Api>, Json(invite): Json<Invite>) -> Result<Json<Codes>, Response> {
    if !(1..=INVITATIONS).contains(&invite.count) || !(1..=DAYS).contains(&invite.days) {
        let wrong = format!("give 1 to {INVITATIONS} invitations, for 1 to {DAYS} days");
        return Err(failure(StatusCode::UNPROCESSABLE_ENTITY, wrong));
    }
    let lifetime_ms = u64::from(invite.days) * 86_400_000;
    add_codes(api.node(), invite.count, CodePurpose::Invitation, AccountId(0), lifetime_ms).await
}

async fn add_codes(
    node: &Node,
    count: u32,
    purpose: CodePurpose,
    account: AccountId,
    lifetime_ms: u64,
) -> Result<Json<Codes>, Response> {
    let texts = (0..count).map(|_| codes::draw()).collect::<Result<Vec<_>, _>>();
    let texts = texts.map_err(IntoResponse::into_response)?;
    let new = |text: &String| Some(NewCode { code: codes::digest_of(text)?, purpose, account, lifetime_ms });
    propose(node, &DirectoryCommand::AddCodes { codes: texts.iter().filter_map(new).collect() }).await?;
    Ok(Json(Codes { codes: texts }))
}

//! Groups, as operators list, take over and delete them. No answer here has the text of a message.

use std::collections::BTreeMap;
use std::fmt;

use axum::extract::rejection::{JsonRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::response::Response;
use axum::{Json, Router};
use http::StatusCode;
use rove_core::command::{ConversationCommand, ConversationOutcome, GroupChange};
use rove_core::conversation::{ConversationRow, MemberRow, read};
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_protocol::limits;
use rove_protocol::registry::{ConversationKind, ErrorCode, Role};
use rove_server_node::engine::Node;
use serde::{Deserialize, Serialize};

use super::accounts::{self, time};
use super::log;
use super::pages::{invalid, page_size, read_state, unavailable};
use super::server::failure;
use crate::http::Api;
use crate::routing::{delete, get, post};

const NO_ID: &str = "the id of a group has 32 hexadecimal digits; see `rove-server admin group list`";
const NO_LEADER: &str = "the node cannot reach the leader now; try again";

#[derive(Serialize, Deserialize)]
pub struct Group {
    id: String,
    pub title: String,
    pub member_count: u32,
    /// Without replies in threads, but with deleted messages.
    pub messages: u64,
    last_event_ms: u64,
    encrypted: bool,
    /// Whether a new member sees earlier messages.
    shares_history: bool,
    /// The handle of the backend's bot.
    backend: Option<String>,
    key: Option<String>,
    pub deleted: bool,
    /// 0 when the erasure of a deleted group is complete.
    pub events_to_erase: u64,
}

/// The answer to `GET /v1/groups`.
#[derive(Serialize, Deserialize)]
pub struct Groups {
    pub groups: Vec<Group>,
    /// The value of `after` for the next page. Also a short page may have one.
    pub next: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct Member {
    account: u64,
    handle: String,
    role: String,
}

/// The answer to the requests about one group.
#[derive(Serialize, Deserialize)]
pub struct GroupDetails {
    #[serde(flatten)]
    pub group: Group,
    /// The highest role first. 10,000 members take about 1 MB.
    members: Vec<Member>,
}

/// The parameters of `GET /v1/groups`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ListQuery {
    search: String,
    after: Option<String>,
    limit: Option<usize>,
}

/// The body of `POST /v1/groups/{group}/take-over`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TakeOver {
    /// A handle.
    pub owner: String,
    /// Makes the other owners and admins ordinary members.
    #[serde(default)]
    pub demote: bool,
}

impl Group {
    fn new(id: ConversationId, row: ConversationRow, handles: &BTreeMap<AccountId, String>) -> Self {
        Self {
            id: id.to_string(),
            member_count: row.member_count,
            messages: row.messages,
            last_event_ms: row.last_event_time_ms,
            encrypted: row.is_encrypted(),
            shares_history: row.shares_history(),
            backend: row.backend().map(|bot| handles.get(&bot).cloned().unwrap_or_else(|| bot.to_string())),
            key: row.app_key(),
            deleted: row.is_deleted(),
            events_to_erase: row.events_to_erase(),
            title: row.title,
        }
    }

    fn state(&self) -> &'static str {
        match self {
            Self { deleted: true, .. } => "deleted",
            Self { encrypted: true, .. } => "encrypted",
            _ => "plain",
        }
    }
}

impl fmt::Display for Groups {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:32}  {:9}  MEMBERS  {:16}  TITLE", "GROUP", "STATE", "LAST EVENT")?;
        for group @ Group { id, title, member_count, last_event_ms, .. } in &self.groups {
            write!(f, "\n{id}  {:9}  {member_count:7}  {:16}  {title:?}", group.state(), time(*last_event_ms))?;
            group.backend.iter().try_for_each(|backend| write!(f, "  of {backend}"))?;
            group.key.iter().try_for_each(|key| write!(f, ", key {key:?}"))?;
        }
        self.next.iter().try_for_each(|next| write!(f, "\n\nMore groups may follow: use --after {next}"))
    }
}

impl fmt::Display for GroupDetails {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let group = &self.group;
        write!(f, "group       {}\ntitle       {:?}\nstate       {}", group.id, group.title, group.state())?;
        group.backend.iter().try_for_each(|backend| write!(f, "\nback end    {backend}"))?;
        group.key.iter().try_for_each(|key| write!(f, "\nkey         {key:?}"))?;
        write!(f, "\nlast event  {}", time(group.last_event_ms))?;
        if group.deleted {
            return write!(f, "\nto erase    {} events", group.events_to_erase);
        }
        let history = if group.shares_history { ", shared with new members" } else { "" };
        write!(f, "\nposted      {} messages{history}\nmembers     {}", group.messages, group.member_count)?;
        self.members
            .iter()
            .try_for_each(|Member { account, handle, role }| write!(f, "\n  {role:9} {handle} ({account})"))
    }
}

pub(super) fn router(api: Api) -> Router {
    Router::new()
        .route("/v1/groups", get(list))
        .route("/v1/groups/{group}", get(show).merge(delete(delete_group)))
        .route("/v1/groups/{group}/take-over", post(take_over))
        .with_state(api)
}

async fn list(
    State(api): State<Api>,
    query: Result<Query<ListQuery>, QueryRejection>,
) -> Result<Json<Groups>, Response> {
    let Query(ListQuery { search, after, limit }) = query.map_err(|error| invalid(&error))?;
    let limit = page_size(limit).map_err(|error| invalid(&error))?;
    let next = after.filter(|after| !after.is_empty()).map(|after| after.parse::<ConversationId>()).transpose();
    let mut next = next.map_err(|_| invalid(&format!("after: {NO_ID}")))?;
    let node = api.node();
    let mut rows = Vec::new();
    for partition in (next.map_or(1, |id| node.partition_of(id).0)..=node.partitions()).map(PartitionId) {
        node.catch_up(partition).await.map_err(|_| unavailable(&NO_LEADER))?;
        let search = search.clone();
        let room = limit - rows.len();
        let page = read_state(node, move |state| read::groups(state, partition, next, &search, room)).await?;
        rows.extend(page.groups);
        next = page.next;
        if next.is_some() {
            break;
        }
    }
    let handles = handles(&api, rows.iter().filter_map(|(_, row)| row.backend()).collect()).await?;
    let groups = rows.into_iter().map(|(id, row)| Group::new(id, row, &handles)).collect();
    Ok(Json(Groups { groups, next: next.map(|id| id.to_string()) }))
}

async fn show(State(api): State<Api>, Path(group): Path<String>) -> Result<Json<GroupDetails>, Response> {
    let Found { id, row, mut members } = find(api.node(), &group).await?;
    members.sort_by_key(|(_, member)| std::cmp::Reverse(member.role));
    let handles = handles(&api, members.iter().map(|(account, _)| *account).chain(row.backend()).collect()).await?;
    let member = |(account, MemberRow { role, .. }): (AccountId, MemberRow)| Member {
        account: account.0,
        handle: handles.get(&account).cloned().unwrap_or_default(),
        role: if role == Role::ReadOnly { "read_only".to_owned() } else { role.to_string().to_lowercase() },
    };
    Ok(Json(GroupDetails { members: members.into_iter().map(member).collect(), group: Group::new(id, row, &handles) }))
}

async fn delete_group(State(api): State<Api>, Path(group): Path<String>) -> Result<Json<GroupDetails>, Response> {
    let id = find(api.node(), &group).await?.id;
    change(api.node(), id, GroupChange::Delete { by: AccountId(0) }).await?;
    show(State(api), Path(group)).await
}

async fn take_over(
    State(api): State<Api>,
    Path(group): Path<String>,
    body: Result<Json<TakeOver>, JsonRejection>,
) -> Result<Json<GroupDetails>, Response> {
    let Json(TakeOver { owner, demote }) = body.map_err(|error| invalid(&error.body_text()))?;
    let Found { id, members, .. } = find(api.node(), &group).await?;
    let owner = accounts::find(&api, &owner).await?.id;
    let managers = members.iter().filter(|(_, member)| demote && member.role.may_manage()).map(|(account, _)| *account);
    // Apply does not demote the owner. With it, the list is never empty.
    let accounts: Vec<_> = managers.chain([owner]).collect();
    for demoted in accounts.chunks(limits::MEMBERS_PER_REQUEST - 1) {
        change(api.node(), id, GroupChange::TakeOver { owner, demoted: demoted.to_vec() }).await?;
    }
    show(State(api), Path(group)).await
}

struct Found {
    id: ConversationId,
    row: ConversationRow,
    members: Vec<(AccountId, MemberRow)>,
}

/// Finds a conversation of any kind.
pub(super) async fn conversation(node: &Node, id: &str) -> Result<(ConversationId, ConversationRow), Response> {
    let id: ConversationId = rove_text::trim(id).parse().map_err(|_| invalid(&NO_ID))?;
    let partition = node.partition_of(id);
    node.catch_up(partition).await.map_err(|_| unavailable(&NO_LEADER))?;
    let row = read_state(node, move |state| read::conversation(state, partition, id)).await?;
    Ok((id, row.ok_or_else(|| failure(StatusCode::NOT_FOUND, format!("there is no conversation with the id {id}")))?))
}

async fn find(node: &Node, group: &str) -> Result<Found, Response> {
    let id: ConversationId = rove_text::trim(group).parse().map_err(|_| invalid(&NO_ID))?;
    let partition = node.partition_of(id);
    node.catch_up(partition).await.map_err(|_| unavailable(&NO_LEADER))?;
    let found = read_state(node, move |state| {
        let row = read::conversation(state, partition, id)?.filter(|row| row.kind == ConversationKind::Group);
        let Some(row) = row else { return Ok(None) };
        let members = read::members(state, partition, id, AccountId(0), row.member_count as usize)?;
        Ok(Some(Found { id, row, members }))
    });
    found.await?.ok_or_else(|| failure(StatusCode::NOT_FOUND, format!("there is no group with the id {id}")))
}

async fn handles(api: &Api, accounts: Vec<AccountId>) -> Result<BTreeMap<AccountId, String>, Response> {
    let rows = accounts::read(api, move |directory| directory.accounts(&accounts)).await?;
    Ok(rows.into_iter().filter(|row| !row.handle.is_empty()).map(|row| (row.id, row.handle)).collect())
}

async fn change(node: &Node, conversation: ConversationId, change: GroupChange) -> Result<(), Response> {
    let command = ConversationCommand::Group { conversation, change };
    let why = match log::run_in(node, node.partition_of(conversation), &command).await? {
        ConversationOutcome::Done => return Ok(()),
        ConversationOutcome::Failed(ErrorCode::NotFound) => "the group is deleted",
        ConversationOutcome::Failed(ErrorCode::Revoked) => "owner: the account is suspended or deleted",
        ConversationOutcome::Failed(ErrorCode::TooManyMembers) => "owner: the group is full; name one of its members",
        ConversationOutcome::Failed(ErrorCode::Forbidden) => {
            "owner: the group is encrypted, so only members add accounts; name one of its members"
        }
        _ => return Err(unavailable(&"the outcome is unknown; repeat the command, on any node")),
    };
    Err(failure(StatusCode::CONFLICT, why))
}

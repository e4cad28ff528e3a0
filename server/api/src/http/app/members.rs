//! The members of a backend's conversation.

use axum::Json;
use axum::body::Body;
use axum::extract::RawQuery;
use http::StatusCode;
use rove_core::command::app::{AppChange, AppGroup};
use rove_core::conversation::{MemberRow, read};
use rove_protocol::ids::AccountId;
use rove_protocol::registry::Role;
use rove_server_services::backend::json::{EventMember, People};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::Backend;
use super::input::{Object, Segments, check_id, has_switch, page_size};
use super::place::{KeyPath, Place, no_conversation};
use super::users::UserPath;
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Parameters, or_default, page_cursor, switch};

/// The role to give a user. `none` removes it from the conversation.
#[derive(Clone, Copy, Default, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum MemberRole {
    #[default]
    Member,
    ReadOnly,
    Admin,
    None,
}

impl MemberRole {
    pub(super) fn role(self) -> Role {
        match self {
            Self::Member => Role::Member,
            Self::ReadOnly => Role::ReadOnly,
            Self::Admin => Role::Admin,
            Self::None => Role::None,
        }
    }
}

/// The role of a member. The default is `member`.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PutMember {
    #[serde(default, deserialize_with = "or_default")]
    role: MemberRole,
    /// If the user joins with this request, it sees the whole history, and all messages from its
    /// absence are unread.
    #[serde(default, deserialize_with = "or_default")]
    handover: bool,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct RemovalQuery {
    /// Also remove the conversation and its history from the user's list and devices.
    #[serde(default, deserialize_with = "switch")]
    withdraw: bool,
}

/// A member of a conversation.
#[derive(Serialize, ToSchema)]
pub(super) struct Member {
    #[serde(flatten)]
    who: EventMember,
    /// The seq up to which the member has read.
    read_seq: u64,
}

impl Member {
    fn of(people: &People, account: AccountId, row: Option<&MemberRow>) -> Self {
        let (role, read_seq) = row.map_or((Role::None, 0), |row| (row.role, row.read.0));
        Self { who: people.member(account, role), read_seq }
    }
}

/// A page of members, in the order of their accounts, without the backend.
#[derive(Serialize, ToSchema)]
pub(super) struct MemberPage {
    members: Vec<Member>,
    /// The value of `after` for the next page. Null on the last page.
    #[schema(required)]
    next: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct MemberQuery {
    /// The `next` of the previous page.
    #[param(value_type = Option<String>, pattern = "^[0-9]*$")]
    #[serde(default, deserialize_with = "page_cursor")]
    after: Option<u64>,
    #[param(minimum = 1, maximum = 1000, default = 100)]
    #[serde(default, deserialize_with = "page_cursor")]
    limit: Option<u32>,
}

/// Lists the members of a conversation.
#[utoipa::path(get, path = "/v1/app/conversations/{key}/members", security(("key" = ["conversations"])),
    params(KeyPath, MemberQuery), responses((status = 200, description = "A page", body = MemberPage)))]
pub(super) async fn list_members(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    Parameters(query): Parameters<MemberQuery>,
) -> Result<Json<MemberPage>, ApiError> {
    let size = page_size(query.limit)?;
    let after = AccountId(query.after.unwrap_or_default());
    let Place { partition, id, .. } = backend.place(&key).await?;
    // One more row may be that of the backend, and another one shows that a page follows.
    let mut rows = backend.state(move |state| read::members(state, partition, id, after, size + 2)).await?;
    rows.retain(|(account, _)| *account != backend.account());
    let next = (rows.len() > size).then(|| rows[size - 1].0.0.to_string());
    rows.truncate(size);
    let people = backend.people_among(rows.iter().map(|(account, _)| *account).collect()).await?;
    let members = rows.iter().map(|(account, row)| Member::of(&people, *account, Some(row))).collect();
    Ok(Json(MemberPage { members, next }))
}

/// Adds a user to a conversation, or changes its role.
#[utoipa::path(put, path = "/v1/app/conversations/{key}/members/{id}", security(("key" = ["conversations"])),
    params(KeyPath, UserPath), request_body = PutMember,
    responses((status = 200, description = "The member", body = Member),
        (status = 409, description = "The conversation is full", body = ErrorBody)))]
pub(super) async fn put_member(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    UserPath { id: user }: UserPath,
    RawQuery(query): RawQuery,
    Object(PutMember { role, handover }): Object<PutMember>,
) -> Result<Json<Member>, ApiError> {
    if query.is_some_and(|query| query.contains("handover")) {
        return Err(ApiError::invalid("handover: give it in the body, not in the query"));
    }
    let role = role.role();
    let account = change(&backend, &key, &user, |key, account| {
        if handover { AppChange::HandOver { key, account, role } } else { with_role(key, account, role) }
    })
    .await?;
    let Place { partition, id, .. } = backend.place_here(&key).await?;
    let row = backend.state(move |state| read::member(state, partition, id, account)).await?;
    Ok(Json(Member::of(&backend.people_among(vec![account]).await?, account, row.as_ref())))
}

/// Removes a user from a conversation. Without `withdraw`, it can still read the earlier messages.
#[utoipa::path(delete, path = "/v1/app/conversations/{key}/members/{id}", security(("key" = ["conversations"])),
    params(KeyPath, UserPath, RemovalQuery), responses((status = 204, description = "The user is not a member any more")))]
pub(super) async fn delete_member(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    UserPath { id }: UserPath,
    Parameters(RemovalQuery { withdraw }): Parameters<RemovalQuery>,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let withdraw = withdraw || has_switch(body, "withdraw").await;
    let removal = |key, account| {
        if withdraw { AppChange::Withdraw { key, account } } else { with_role(key, account, Role::None) }
    };
    change(&backend, &key, &id, removal).await.map(|_| StatusCode::NO_CONTENT)
}

fn with_role(key: String, account: AccountId, role: Role) -> AppChange {
    AppChange::Put(Box::new(AppGroup { key, members: vec![(account, role)], ..AppGroup::default() }))
}

/// Applies the change for a key and the account of a user. Returns that account.
async fn change(
    backend: &Backend,
    key: &str,
    user: &str,
    change: impl FnOnce(String, AccountId) -> AppChange,
) -> Result<AccountId, ApiError> {
    check_id("key", key)?;
    let account = backend.user(user).await?.account;
    backend.apply(change(key.to_owned(), account), no_conversation(key)).await.map(|_| account)
}

//! Counts the unread messages of a backend's users, for badges and digests.

use std::cmp::Reverse;

use axum::Json;
use rove_core::conversation::ReadError;
use rove_core::inbox::{self, UNREAD_CONVERSATIONS, Unread};
use rove_core::push::look::People as _;
use rove_core::store::StateRead;
use rove_protocol::ids::AccountId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Backend;
use super::input::Object;
use crate::http::error::ApiError;
use crate::http::extract::or_default;

/// Limits of the users in a request, and of the conversations that are named for each. The response
/// then has about 200 kB at most.
const USERS: usize = 100;
const NAMED: usize = 10;

/// The users to count for.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct UnreadRequest {
    /// The ids of at most 100 users.
    #[schema(max_items = 100, example = json!(["rider-7"]))]
    #[serde(deserialize_with = "or_default")]
    users: Vec<String>,
}

/// The counts, in the order of the request.
#[derive(Serialize, ToSchema)]
pub(super) struct UnreadCounts {
    users: Vec<UnreadOfUser>,
    /// The ids that name no user, such as those of erased users.
    unknown: Vec<String>,
}

/// A user's unread counts in the conversations of this backend, also muted or archived.
#[derive(Serialize, ToSchema)]
pub(super) struct UnreadOfUser {
    id: String,
    /// Unread messages, without replies in threads.
    messages: u64,
    /// Conversations with unread messages, mentions or replies.
    conversations: usize,
    /// The 10 of them that have changed last, the newest first.
    newest: Vec<UnreadConversation>,
    /// False if the counting ended at 1,000 unread conversations, or at 100,000 in all.
    complete: bool,
}

/// A user's unread counts in one conversation.
#[derive(Serialize, ToSchema)]
pub(super) struct UnreadConversation {
    /// Null if a user has created the conversation.
    #[schema(required)]
    key: Option<String>,
    /// The id of the conversation in the SDKs.
    id: String,
    messages: u64,
    /// Unread mentions, and followed threads with unread replies.
    mentions: usize,
    /// The seq up to which the user has read.
    read: u64,
    /// The time of the last event, in milliseconds of the Unix epoch.
    time_ms: u64,
}

/// Counts the unread messages of users.
#[utoipa::path(post, path = "/v1/app/unread", security(("key" = ["read"])), request_body = UnreadRequest,
    responses((status = 200, description = "The counts", body = UnreadCounts)))]
pub(super) async fn count_unread(
    backend: Backend,
    Object(request): Object<UnreadRequest>,
) -> Result<Json<UnreadCounts>, ApiError> {
    if request.users.len() > USERS {
        return Err(ApiError::invalid(format!("users: at most {USERS} ids")));
    }
    let accounts = backend.find_users("users", &request.users).await?;
    let node = backend.node();
    let partitions = backend.api.hub().published().partitions();
    futures::future::try_join_all(partitions.map(|partition| node.catch_up(partition))).await?;
    let mut users = Vec::new();
    let mut unknown = Vec::new();
    // One read for each user, so that other accounts get their turns.
    for (id, account) in request.users.into_iter().zip(accounts) {
        let Some(account) = account else {
            unknown.push(id);
            continue;
        };
        let backend = backend.clone();
        let counted = node.read(move |state| count(state, &backend, id, account)).await?;
        users.push(counted?);
    }
    Ok(Json(UnreadCounts { users, unknown }))
}

fn count(state: &impl StateRead, backend: &Backend, id: String, account: AccountId) -> Result<UnreadOfUser, ReadError> {
    let hub = backend.api.hub();
    let mut all = Vec::new();
    let mut note = |Unread { id, row, member, messages, mentions }| {
        if row.backend() == Some(backend.account()) {
            let key = row.app_key();
            let id = id.to_string();
            let read = member.read.0;
            let time_ms = row.last_event_time_ms;
            all.push(UnreadConversation { key, id, messages, mentions: mentions.len(), read, time_ms });
        }
        all.len() < UNREAD_CONVERSATIONS
    };
    let is_searched = inbox::unread(state, hub.published(), (account, &hub.blocked_by(account)), &mut note)?;
    let messages = all.iter().map(|one| one.messages).sum();
    let conversations = all.len();
    all.sort_by_key(|one| Reverse(one.time_ms));
    all.truncate(NAMED);
    let complete = is_searched && conversations < UNREAD_CONVERSATIONS;
    Ok(UnreadOfUser { id, messages, conversations, newest: all, complete })
}

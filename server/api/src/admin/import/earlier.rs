//! Tells the import command what earlier imports have made.

use axum::extract::State;
use axum::response::Response;
use axum::{Json, Router};
use rove_core::conversation::{ReadError, read};
use rove_core::directory::{AccountRow, Digest, DirectoryError};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PartitionId, Seq, WriterId};
use rove_protocol::registry::{ContentType, EventKind, Role};
use rove_server_node::engine::Node;
use serde::{Deserialize, Serialize};

use super::{Attempt, retried};
use crate::routing::get;

pub const CONVERSATION: &str = "/v1/import/conversation";
pub const MESSAGES: &str = "/v1/import/messages";
pub const KEYS: &str = "/v1/import/keys";

/// Bytes of the events of one page. Their JSON stays far below the 4 MiB of an answer.
const PAGE_BYTES: usize = 256 * 1024;
/// The keys of one account. 50,000 fit into an answer; Telegram allows a user 1,000 groups.
const MOST_KEYS: usize = 50_000;

pub type Key = [u8; 16];

/// A conversation that an import has created.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Existing {
    pub key: Key,
    pub title: String,
    pub head: Seq,
    pub members: Vec<Member>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Member {
    pub account: AccountId,
    pub handle: String,
    pub name: String,
    /// An import removes no owner, no admin, and nobody whom the members have added again.
    pub is_removable: bool,
}

/// An imported message, without its text.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Stored {
    pub writer: WriterId,
    pub author: AccountId,
    pub time_ms: u64,
    /// `None` if the text is erased, or has files or mentions, which differ between imports.
    pub digest: Option<u64>,
}

/// Hashes a text up to its first CR. Version 0.1.0 took a file with such line ends as one message.
pub fn digest_of(text: &[u8]) -> u64 {
    let digest = Digest::of_parts(&[text.split(|byte| *byte == b'\r').next().unwrap_or_default()]);
    u64::from_be_bytes(std::array::from_fn(|index| digest.0[index]))
}

pub(super) fn routes() -> Router<Node> {
    Router::new().route(CONVERSATION, get(conversation)).route(MESSAGES, get(messages)).route(KEYS, get(keys))
}

async fn conversation(
    State(node): State<Node>,
    Json(id): Json<ConversationId>,
) -> Result<Json<Option<Existing>>, Response> {
    retried(|| find(&node, id)).await.map(Json)
}

async fn messages(
    State(node): State<Node>,
    Json((id, from, to)): Json<(ConversationId, Seq, Seq)>,
) -> Result<Json<(Vec<Stored>, Seq)>, Response> {
    retried(|| page(&node, id, from, to)).await.map(Json)
}

async fn keys(State(node): State<Node>, Json(account): Json<AccountId>) -> Result<Json<Vec<Key>>, Response> {
    retried(|| keys_of(&node, account)).await.map(Json)
}

async fn find(node: &Node, id: ConversationId) -> Attempt<Option<Existing>> {
    let partition = node.partition_of(id);
    node.catch_up(partition).await?;
    let key = node.read(move |state| read::import_key(state, partition, id)).await??;
    let row = node.read(move |state| read::conversation(state, partition, id)).await??;
    let Some((key, row)) = key.zip(row) else { return Ok(None) };
    let listed = node.read(move |state| read::members(state, partition, id, AccountId(0), usize::MAX)).await??;
    node.catch_up_directory().await?;
    let members = node.read_directory(move |rows| -> Result<_, DirectoryError> {
        let mut members = Vec::new();
        for (account, member) in listed {
            let is_removable = member.role == Role::Member && member.earlier.is_empty();
            if let Some(AccountRow { handle, name, .. }) = rows.account(account)? {
                members.push(Member { account, handle, name, is_removable });
            }
        }
        Ok(members)
    });
    Ok(Some(Existing { key, title: row.title, head: row.head, members: members.await?? }))
}

/// Returns the imported messages of a page of events, and its last seq.
async fn page(node: &Node, id: ConversationId, from: Seq, to: Seq) -> Attempt<(Vec<Stored>, Seq)> {
    let partition = node.partition_of(id);
    let events = node.read(move |state| read::events(state, partition, id, from, to, PAGE_BYTES)).await??;
    let mut stored = Vec::new();
    for event in &events {
        let event = event.decode()?;
        if event.kind == EventKind::Message && event.device == DeviceId(0) {
            let is_plain =
                event.content_type == ContentType::Text && event.mentions.is_empty() && !event.body.is_empty();
            let digest = is_plain.then(|| digest_of(&event.body));
            stored.push(Stored { writer: event.writer, author: event.author, time_ms: event.time_ms, digest });
        }
    }
    Ok((stored, events.last().map_or(to, |event| event.seq)))
}

/// Returns the keys of the imported conversations that an account is or was in.
async fn keys_of(node: &Node, account: AccountId) -> Attempt<Vec<Key>> {
    let mut keys = Vec::new();
    for partition in (1..=node.partitions()).map(PartitionId) {
        node.catch_up(partition).await?;
        let found = node.read(move |state| -> Result<Vec<_>, ReadError> {
            let ids = read::memberships_after(state, partition, account, None, MOST_KEYS)?;
            ids.into_iter().map(|id| read::import_key(state, partition, id)).collect()
        });
        keys.extend(found.await??.into_iter().flatten());
        keys.truncate(MOST_KEYS);
    }
    Ok(keys)
}

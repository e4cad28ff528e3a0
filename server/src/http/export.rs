//! The export of an account: everything that the server has about it, as lines of JSON.
//!
//! An export can have gigabytes, so it comes in pages. Each page ends with the place where the next
//! one begins. The server keeps nothing between two pages, and any node can answer.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::header;
use rove_core::command::{Actor, privacy_home};
use rove_core::conversation::{ReadError, content, read};
use rove_core::directory::DirectoryError;
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::{AvatarId, Body as _, Event};
use rove_protocol::registry::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::accounts::read as read_directory;
use super::api::Api;
use super::error::{ApiError, ErrorBody};
use super::extract::{Bearer, Parameters};
use crate::limits::table::EXPORT_CALLS;
use crate::readable::{self, DescribedFile};

/// The size of a page, in bytes. The last event may exceed it by 100 kB.
const PAGE: usize = 96 * 1024;
/// The size of a line without texts, in bytes.
const LINE: usize = 256;
/// How many conversations are looked up at once.
const CONVERSATIONS: usize = 256;
/// The most members that are listed for a conversation.
const MEMBERS: usize = 100;

#[derive(Deserialize)]
pub(super) struct ExportQuery {
    after: Option<String>,
}

/// A member of a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct ExportedMember {
    account: u64,
    handle: String,
}

/// A line of an export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
pub(super) enum ExportLine {
    /// The account.
    Account {
        account: u64,
        handle: String,
        name: String,
        /// In milliseconds of the Unix epoch, as all times.
        created_ms: u64,
        /// The path of the account's avatar, if it has one.
        #[serde(skip_serializing_if = "Option::is_none")]
        avatar: Option<String>,
        /// The public identity key for end-to-end encryption, in base64url, if the account has one.
        #[serde(skip_serializing_if = "Option::is_none")]
        identity_key: Option<String>,
    },
    /// The account's privacy settings.
    Privacy { presence: String, activity: bool },
    /// An account that this one blocks.
    Block { account: u64, handle: String },
    /// The last status of the account, even if it has ended.
    Status {
        text: String,
        /// 0 for no end.
        until_ms: u64,
    },
    /// A device that is logged in.
    Device {
        device: u64,
        name: String,
        created_ms: u64,
        /// Its public key for end-to-end encryption, in base64url, if it has one.
        #[serde(skip_serializing_if = "Option::is_none")]
        leaf_key: Option<String>,
    },
    /// A conversation. Its events follow.
    Conversation {
        /// The id, in hexadecimal.
        conversation: String,
        kind: String,
        title: String,
        role: String,
        /// The last event that the account has read.
        read: u64,
        /// The first 100 members. Empty if the account has left.
        members: Vec<ExportedMember>,
    },
    /// An event that the account may see.
    Event {
        conversation: String,
        seq: u64,
        kind: String,
        time_ms: u64,
        author: u64,
        /// The handle of the author.
        from: String,
        /// The seq of the event that this one answers, edits, deletes or reacts to; otherwise 0.
        refers_to: u64,
        /// True if the event is end-to-end encrypted. The server then has no `text`, `body` or
        /// `files`. The export of a client with the keys adds them.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        encrypted: bool,
        #[serde(skip_serializing_if = "Option::is_none")]
        text: Option<String>,
        /// A body that is not text, in base64url.
        #[serde(skip_serializing_if = "Option::is_none")]
        body: Option<String>,
        /// The files of a message. `text` is their caption.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        files: Vec<DescribedFile>,
    },
    /// The last line of a page, unless the export is complete.
    Next {
        /// The value of `after` for the next page.
        after: String,
    },
}

/// The last event that was exported. Conversations come in the order of their partitions and ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Position {
    conversation: ConversationId,
    seq: Seq,
}

impl Position {
    fn parse(text: &str) -> Option<Self> {
        let (conversation, seq) = text.split_once('-')?;
        Some(Self { conversation: conversation.parse().ok()?, seq: Seq(seq.parse().ok()?) })
    }

    fn text(self) -> String {
        format!("{}-{}", self.conversation, self.seq)
    }
}

/// A part of an export.
#[derive(Debug, Default)]
struct Page {
    lines: Vec<ExportLine>,
    bytes: usize,
}

impl Page {
    fn is_full(&self) -> bool {
        self.bytes >= PAGE
    }

    fn add(&mut self, line: ExportLine, text: &str) {
        let escaped = text.bytes().filter(u8::is_ascii_control).count() * 5;
        self.bytes += LINE + text.len() + escaped;
        self.lines.push(line);
    }

    /// Adds what `account` may see of the partition after `position`. Returns where it stopped, if
    /// the partition has more.
    fn fill(
        &mut self,
        state: &impl StateRead,
        partition: PartitionId,
        account: AccountId,
        mut position: Option<Position>,
    ) -> Result<Option<Position>, ReadError> {
        loop {
            let mut ids = Vec::new();
            read::memberships(state, partition, account, &mut |id| {
                if position.is_none_or(|position| id >= position.conversation) {
                    ids.push(id);
                }
                ids.len() < CONVERSATIONS
            })?;
            for id in &ids {
                let after = position.filter(|position| position.conversation == *id).map(|position| position.seq);
                if let Some(seq) = self.conversation(state, partition, account, *id, after)? {
                    return Ok(Some(Position { conversation: *id, seq }));
                }
            }
            if ids.len() < CONVERSATIONS {
                return Ok(None);
            }
            position = ids.last().map(|last| Position { conversation: *last, seq: Seq(u64::MAX) });
        }
    }

    /// Adds a conversation, or the rest of it after `after`. Returns the last seq if the page is
    /// full.
    fn conversation(
        &mut self,
        state: &impl StateRead,
        partition: PartitionId,
        account: AccountId,
        id: ConversationId,
        after: Option<Seq>,
    ) -> Result<Option<Seq>, ReadError> {
        let Some(row) = read::conversation(state, partition, id)? else { return Ok(None) };
        let Some(member) = read::member(state, partition, id, account)? else { return Ok(None) };
        let mut last = after.unwrap_or_default();
        if after.is_none() {
            let (kind, role) = (row.kind.to_string(), member.role.to_string());
            let (conversation, title, read) = (id.to_string(), row.title_for(&member), member.read.0);
            let limit = if member.is_member() { MEMBERS } else { 0 };
            let members = read::members(state, partition, id, AccountId(0), limit)?;
            let named = |(account, _): (AccountId, _)| ExportedMember { account: account.0, handle: String::new() };
            let members: Vec<_> = members.into_iter().map(named).collect();
            self.bytes += members.len() * LINE / 2;
            self.add(ExportLine::Conversation { conversation, kind, title, role, read, members }, &row.title);
            if row.is_blocked_by(account) {
                self.add(ExportLine::Block { account: row.peer_of(account).0, handle: String::new() }, "");
            }
            // Conversations without visible events fill a page too.
            if self.is_full() {
                return Ok(Some(last));
            }
        }
        for (first, end) in read::visible(&member, row.head) {
            while last < end {
                if self.is_full() {
                    return Ok(Some(last));
                }
                for stored in read::events(state, partition, id, first.max(last.next()), end, PAGE - self.bytes)? {
                    last = stored.seq;
                    let event = Event::decode_body(stored.body);
                    self.event(id, &event.map_err(|_| ReadError::Inconsistent("an event does not decode"))?);
                }
            }
        }
        Ok(None)
    }

    fn event(&mut self, id: ConversationId, event: &Event) {
        let (text, files) = (readable::text(event), readable::files(event));
        self.bytes += files.len() * LINE;
        let body = text.is_none() && !event.body.is_empty() && !readable::is_sealed(event);
        let line = ExportLine::Event {
            conversation: id.to_string(),
            seq: event.seq.0,
            kind: event.kind.to_string(),
            time_ms: event.time_ms,
            author: event.author.0,
            from: String::new(),
            refers_to: event.refers_to.0,
            encrypted: content::is_ciphertext(event),
            text,
            body: body.then(|| URL_SAFE_NO_PAD.encode(&event.body)),
            files,
        };
        self.add(line, &String::from_utf8_lossy(&event.body));
    }
}

/// Returns everything that the server has about the account, in pages.
///
/// Each line of the response is a JSON object with a `type`. If the last one is `next`, repeat the
/// request with its `after`.
#[utoipa::path(get, path = "/v1/export", tag = "accounts", security(("bearer" = [])),
    params(("after" = Option<String>, Query, description = "The place from the last line of the previous page")),
    responses((status = 200, body = ExportLine, content_type = "application/x-ndjson"), (status = 400, body = ErrorBody),
        (status = 401, body = ErrorBody), (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(super) async fn export(
    State(api): State<Api>,
    Bearer(actor): Bearer,
    Parameters(query): Parameters<ExportQuery>,
) -> Result<Response, ApiError> {
    let wrong = || ApiError::invalid("after: must be from the last line of a page, or missing");
    api.0.hub.limits().call(actor.account, EXPORT_CALLS, api.node().now_ms())?;
    let mut position = query.after.as_deref().map(|after| Position::parse(after).ok_or_else(wrong)).transpose()?;
    let mut page = if position.is_none() { about(&api, actor).await? } else { Page::default() };
    let node = api.node_for(actor.account);
    let first = position.map_or(PartitionId(1), |position| node.partition_of(position.conversation));
    for partition in (first.0..=node.partitions()).map(PartitionId) {
        // This replica may lack the newest conversations.
        node.catch_up(partition).await?;
        let from = position.take();
        let read = node.read(move |state| page.fill(state, partition, actor.account, from).map(|next| (page, next)));
        let next;
        (page, next) = read.await?.map_err(|error| ApiError::internal(&error))?;
        if let Some(position) = next {
            page.lines.push(ExportLine::Next { after: position.text() });
            break;
        }
    }
    let lines = with_names(&api, page.lines).await?;
    let lines = lines.iter().map(serde_json::to_string).collect::<Result<Vec<_>, _>>();
    let text = lines.map_err(|error| ApiError::internal(&error))?.join("\n") + "\n";
    Ok(([(header::CONTENT_TYPE, "application/x-ndjson")], text).into_response())
}

/// Returns the account, its status, its devices and its privacy settings.
async fn about(api: &Api, actor: Actor) -> Result<Page, ApiError> {
    let found = read_directory(api, move |directory| {
        let Some(account) = directory.account(actor.account)? else { return Ok(None) };
        let avatar = directory.avatar(actor.account)?;
        let keys = (directory.identity_key(actor.account)?, directory.leaves_of(actor.account)?);
        Ok(Some((account, avatar, keys, directory.status(actor.account)?, directory.devices_of(actor.account)?)))
    });
    let (account, avatar, (identity, leaves), status, devices) =
        found.await?.ok_or_else(|| ApiError::new(ErrorCode::NotFound, "the account does not exist any more"))?;
    let mut lines = vec![ExportLine::Account {
        account: account.id.0,
        handle: account.handle,
        name: account.name,
        created_ms: account.created_ms,
        avatar: avatar.map(|file| format!("/v1/avatars/{}/{}", account.id.0, AvatarId::of(file.sha256))),
        identity_key: identity.map(|row| URL_SAFE_NO_PAD.encode(row.key)),
    }];
    lines.extend(status.map(|row| ExportLine::Status { text: row.text, until_ms: row.until_ms }));
    let device = |device: rove_core::directory::DeviceRow| ExportLine::Device {
        device: device.id.0,
        name: device.name,
        created_ms: device.created_ms,
        leaf_key: leaves.iter().find(|leaf| leaf.device == device.id).map(|leaf| URL_SAFE_NO_PAD.encode(leaf.key)),
    };
    lines.extend(devices.into_iter().map(device));
    let partition = api.node().partition_of(privacy_home(actor.account));
    api.node().catch_up(partition).await?;
    let privacy = api.node_for(actor.account).read(move |state| read::privacy(state, partition, actor.account)).await?;
    let privacy = privacy.map_err(|error| ApiError::internal(&error))?;
    lines.push(ExportLine::Privacy { presence: privacy.presence.to_string(), activity: privacy.activity });
    Ok(Page { bytes: lines.len() * LINE, lines })
}

/// Adds the handles of members and authors.
async fn with_names(api: &Api, mut lines: Vec<ExportLine>) -> Result<Vec<ExportLine>, ApiError> {
    let accounts: BTreeSet<u64> = lines.iter_mut().flat_map(handles).map(|(account, _)| account).collect();
    let names = read_directory(api, move |directory| {
        let name = |id: u64| {
            let account = directory.account(AccountId(id))?;
            Ok((id, account.map_or_else(String::new, |account| account.handle)))
        };
        accounts.into_iter().map(name).collect::<Result<BTreeMap<_, _>, DirectoryError>>()
    });
    let names = names.await?;
    for (account, handle) in lines.iter_mut().flat_map(handles) {
        *handle = names.get(&account).cloned().unwrap_or_default();
    }
    Ok(lines)
}

/// Returns the accounts in a line, with the places for their handles.
fn handles(line: &mut ExportLine) -> Vec<(u64, &mut String)> {
    match line {
        ExportLine::Event { author, from, .. } => vec![(*author, from)],
        ExportLine::Block { account, handle } => vec![(*account, handle)],
        ExportLine::Conversation { members, .. } => {
            members.iter_mut().map(|member| (member.account, &mut member.handle)).collect()
        }
        _ => Vec::new(),
    }
}

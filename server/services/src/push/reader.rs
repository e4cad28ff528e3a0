//! Returns the contents of a notification to the process that shows it: an extension of a phone's
//! app, which must not open a session.
//!
//! The process authenticates with a token that the device got when it registered. The token is not
//! stored. It is a tag over the device and its encrypted push address, which changes with each
//! registration. So the token becomes invalid when the device registers another address, is
//! revoked, or ends its notifications.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use rove_core::conversation::{ConversationRow, MemberRow, ReadError, read};
use rove_core::directory::{AccountState, DirectoryRead, PushTargetRow};
use rove_core::inbox::Published;
use rove_core::push::look::{People, may_notify};
use rove_core::push::rules::level;
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PartitionId, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ErrorCode, NotifyLevel};
use rove_server_node::engine::{CallError, Node};

use super::Push;
use super::badge::badge;
use super::content::name_of;

/// Limit of messages that are shown. They fit in one notification.
const MESSAGES: usize = 5;
/// Limit of events that are searched for messages.
const EVENTS: u64 = 32;
/// Limit of characters that are shown of a text.
const TEXT: usize = 200;
/// Limit of events that a device may be behind, for its encrypted messages to be shown.
const AHEAD: u64 = 200;
/// Limit of their bytes. In base64 they stay below the 256 KiB that a client reads of an answer.
const AHEAD_BYTES: usize = 128 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reader {
    pub account: AccountId,
    pub device: DeviceId,
}

/// A message that the account has not read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadMessage {
    pub seq: Seq,
    pub author: AccountId,
    /// The author's name. Empty if the account does not exist.
    pub from: String,
    /// The beginning of the text. `None` if the message has another type or is end-to-end
    /// encrypted.
    pub text: Option<String>,
    /// When the message was accepted, in milliseconds of the Unix epoch.
    pub time_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notified {
    pub row: ConversationRow,
    pub unread: u64,
    /// The number of conversations with unread messages. `None` if there are too many to count.
    pub badge: Option<u32>,
    /// Whether the account has muted the conversation since the push.
    pub muted: bool,
    /// The newest unread messages, the oldest of them first.
    pub messages: Vec<UnreadMessage>,
    /// The encoded commits and encrypted events after the device's cursor, if it has named one.
    pub sealed: Vec<Bytes>,
}

struct Found {
    row: ConversationRow,
    member: MemberRow,
    unread: u64,
    badge: Option<u32>,
    events: Vec<Event>,
}

impl Push {
    /// Returns the reader token of a device with this encrypted address.
    pub(super) fn reader_token(&self, device: DeviceId, sealed: &[u8]) -> String {
        let of = [&device.0.to_be_bytes()[..], sealed].concat();
        URL_SAFE_NO_PAD.encode([&device.0.to_be_bytes()[..], &self.key.tag(&of)].concat())
    }

    /// Returns the device that a token belongs to. `None` if the token is invalid.
    pub async fn reader(&self, token: &str) -> Result<Option<Reader>, CallError> {
        let decoded = URL_SAFE_NO_PAD.decode(token).unwrap_or_default();
        let Some((device, tag)) = decoded.split_first_chunk::<8>() else { return Ok(None) };
        let device = DeviceId(u64::from_be_bytes(*device));
        let row = self.node.read_directory(move |directory| active_target(directory, device)).await?;
        let is_reader = |row: &PushTargetRow| {
            let of = [&row.device.0.to_be_bytes()[..], &row.address].concat();
            self.key.is_tag(&of, tag)
        };
        Ok(row.filter(is_reader).map(|row| Reader { account: row.account, device }))
    }

    /// Returns the current contents of a notification. `stamp` is from the push, and counts it as
    /// arrived. `after` is the cursor of a device that opens encrypted messages.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] if the account is not in the conversation. Other codes if the state
    /// cannot be read now.
    pub async fn notified(
        &self,
        node: &Node,
        account: AccountId,
        conversation: ConversationId,
        stamp: Option<&str>,
        after: Option<Seq>,
    ) -> Result<Notified, ErrorCode> {
        if let Some(stamp) = stamp {
            self.stats.arrived(stamp, self.node.now_ms());
        }
        let partition = self.node.partition_of(conversation);
        let published = self.published.clone();
        let now_ms = self.node.now_ms();
        let people = self.people.clone();
        let read = node.read(move |state| {
            let found = find(state, (partition, &published), account, conversation, now_ms, &*people)?;
            let ahead =
                found.as_ref().zip(after).map(|(found, after)| sealed(state, (partition, conversation), found, after));
            Ok::<_, ReadError>(found.zip(Some(ahead.transpose()?.unwrap_or_default())))
        });
        let read = read.await;
        let found = read.map_err(CallError::code)?.map_err(|error| {
            if error.is_temporary() {
                return ErrorCode::Unavailable;
            }
            tracing::error!(%error, "the contents of a notification cannot be read");
            ErrorCode::Internal
        })?;
        let (Found { row, member, unread, badge, mut events }, sealed) = found.ok_or(ErrorCode::NotFound)?;
        events.retain(|event| !self.people.has_blocked(account, event.author));
        events.drain(..events.len().saturating_sub(MESSAGES));
        let authors: Vec<AccountId> = events.iter().map(|event| event.author).collect();
        let names = self.node.read_directory(move |directory| directory.accounts_shown_to(&[account], &authors)).await;
        let names = names.map_err(CallError::code)?.unwrap_or_default();
        let messages = events.iter().map(|event| UnreadMessage {
            seq: event.seq,
            author: event.author,
            from: names.iter().find(|row| row.id == event.author).map_or("", name_of).to_owned(),
            text: crate::readable::summary(event).map(|text| rove_text::cut_chars(&text, TEXT).to_owned()),
            time_ms: event.time_ms,
        });
        Ok(Notified {
            unread,
            badge,
            muted: level(&member.preferences, self.node.now_ms()) == NotifyLevel::Muted,
            messages: messages.collect(),
            sealed,
            row,
        })
    }
}

fn active_target(directory: &dyn DirectoryRead, device: DeviceId) -> Option<PushTargetRow> {
    let row = directory.push_target(device).ok()??;
    let account = directory.account(row.account).ok()??;
    (account.state == AccountState::Active).then_some(row)
}

/// Returns the next events that need keys. Plain ones are left out, because the token must not read
/// the history.
fn sealed(
    state: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    found: &Found,
    after: Seq,
) -> Result<Vec<Bytes>, ReadError> {
    let mut sealed = Vec::new();
    if after < found.row.head {
        let last = found.row.head.min(Seq(after.0 + AHEAD));
        for stored in read::events(state, partition, id, after.next(), last, AHEAD_BYTES)? {
            let is_visible = found.member.may_see(stored.seq) && !read::is_withheld(&found.member, &stored.body);
            if is_visible && crate::readable::is_sealed(&stored.decode()?) {
                sealed.push(stored.body);
            }
        }
    }
    Ok(sealed)
}

fn find(
    state: &impl StateRead,
    (partition, published): (PartitionId, &Published),
    account: AccountId,
    id: ConversationId,
    now_ms: u64,
    people: &dyn People,
) -> Result<Option<Found>, ReadError> {
    let Some(row) = read::conversation(state, partition, id)? else { return Ok(None) };
    let Some(member) = read::member(state, partition, id, account)?.filter(|own| own.is_member() && !row.is_deleted())
    else {
        return Ok(None);
    };
    // Unread replies may be before the read position.
    let first = member.mentions.iter().map(|mention| mention.seq).fold(member.read.next(), Seq::min);
    let from = first.max(Seq(row.head.0.saturating_sub(EVENTS)).next());
    let mut events = Vec::new();
    let mut next = from;
    while next <= row.head {
        let page = read::events(state, partition, id, next, row.head, rove_protocol::limits::FRAME)?;
        let Some(last) = page.last() else { break };
        next = last.seq.next();
        let decoded = page.into_iter().filter_map(|event| Event::decode_body(event.body).ok());
        for event in decoded.filter(|event| may_notify(event) && event.author != account) {
            let thread = read::thread_of(state, (partition, id), &event)?;
            if member.may_see(event.seq) && member.has_not_read(event.seq, thread) {
                events.push(read::edited(state, (partition, id), event, |edit| member.may_see(edit))?);
            }
        }
    }
    let badge = badge(state, published, account, now_ms, people)?;
    let unread = read::unread(state, (partition, id), &row, (account, &member), &people.blocked_by(account))?;
    Ok(Some(Found { row, member, unread, badge, events }))
}

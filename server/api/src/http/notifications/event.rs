//! Encodes the events of a notification stream (`text/event-stream` of the HTML standard).

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use serde::Serialize;
use utoipa::ToSchema;

use crate::edge::{FeedItem, Notice, Person};

/// The newest state of one conversation: the data of a `conversation` event. It replaces an
/// earlier one.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::http) struct ConversationNotice {
    /// The id of the conversation.
    conversation: String,
    /// `Direct` or `Group`.
    kind: String,
    /// The title of a group; empty for a direct conversation.
    title: String,
    /// The other account of a direct conversation; `null` in a group.
    peer: Option<NoticeAccount>,
    /// The last seq in the log of the conversation.
    head: u64,
    /// The last seq that the account has read, on any device.
    read: u64,
    /// The number of unread messages.
    unread: u64,
    /// The number of unread messages that mention the account.
    mentions: u64,
    /// The author of the newest event.
    from: NoticeAccount,
    /// When the newest event was posted, in milliseconds of the Unix epoch.
    time_ms: u64,
    /// The beginning of the newest message, if the operator allows previews.
    #[serde(skip_serializing_if = "Option::is_none")]
    preview: Option<String>,
    /// Whether the account has muted the conversation.
    muted: bool,
    /// Whether the account is a member of the conversation. If not, no more events of it follow.
    member: bool,
}

/// An account in a notice.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::http) struct NoticeAccount {
    /// The id of the account.
    account: u64,
    /// The handle of the account.
    handle: String,
    /// The name that other users see; may be empty.
    name: String,
}

impl NoticeAccount {
    fn of(account: AccountId, people: &BTreeMap<AccountId, Person>) -> Self {
        // A replica that lags may not know a new account yet. The next notice then has its name.
        let (handle, name) =
            people.get(&account).map(|person| (person.handle.clone(), person.name.clone())).unwrap_or_default();
        Self { account: account.0, handle, name }
    }
}

impl ConversationNotice {
    fn of(notice: Notice, people: &BTreeMap<AccountId, Person>) -> Self {
        let member = notice.is_member();
        let Notice { line, counts, from, time_ms, preview } = notice;
        Self {
            conversation: line.conversation.to_string(),
            kind: line.kind.to_string(),
            title: line.title,
            peer: (line.peer.0 != 0).then(|| NoticeAccount::of(line.peer, people)),
            head: line.head.0,
            read: line.read.0,
            unread: counts.unread,
            mentions: counts.mentions,
            from: NoticeAccount::of(from, people),
            time_ms,
            preview,
            muted: counts.muted,
            member,
        }
    }
}

/// The data of an `end` event, the last event of a stream.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::http) struct StreamEnd {
    /// The reason why the stream ends.
    #[schema(example = "token_expired")]
    reason: &'static str,
    /// What the client should do, as a text for developers. It may change.
    advice: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::http) enum Reason {
    TokenExpired,
    /// The device was revoked, or its account was suspended.
    Revoked,
    /// The account has opened too many newer streams.
    TooManyStreams,
    /// The node has too many streams, or is overloaded.
    Busy,
    GoingAway,
    Starting,
    /// This replica lags, or its state cannot be read.
    Behind,
}

impl Reason {
    fn end(self) -> StreamEnd {
        let (reason, advice) = match self {
            Self::TokenExpired => ("token_expired", "get a new access token (POST /v1/refresh) and connect again"),
            Self::Revoked => ("revoked", "the device was logged out; log in again"),
            Self::TooManyStreams => ("too_many_streams", "the account has opened too many streams; close some of them"),
            Self::Busy => ("busy", "connect again later, or to another node"),
            Self::GoingAway => ("going_away", "connect to another node"),
            Self::Starting => ("starting", "connect again in a moment, or to another node"),
            Self::Behind => ("behind", "connect again, or to another node"),
        };
        StreamEnd { reason, advice }
    }

    /// Returns the delay before the next connection, in milliseconds. `random` spreads the clients
    /// of a node that stops.
    fn retry_ms(self, random: u64) -> u64 {
        match self {
            // With a short delay, the client would replace the next oldest stream at once, and so
            // on.
            Self::TooManyStreams => 300_000 + random % 60_000,
            _ => retry_ms(random),
        }
    }
}

/// Returns the delay before a client reconnects after a lost connection, in milliseconds.
fn retry_ms(random: u64) -> u64 {
    1_000 + random % 4_000
}

/// Returns the beginning of a stream, with the delay for a reconnection.
pub(super) fn beginning(random: u64) -> Bytes {
    format!("retry: {}\n\n", retry_ms(random)).into()
}

/// A comment, which clients skip. It keeps proxies connected, and reveals a lost client.
pub(super) const BEAT: Bytes = Bytes::from_static(b":\n\n");

pub(super) fn end(reason: Reason, random: u64) -> Bytes {
    let mut text = format!("retry: {}\n", reason.retry_ms(random)).into_bytes();
    put(&mut text, "end", None, &reason.end());
    text.into()
}

pub(super) fn feed_item(item: FeedItem) -> Bytes {
    let mut text = Vec::new();
    match item {
        FeedItem::Notices(notices, people) => {
            for notice in notices {
                put(&mut text, "conversation", None, &ConversationNotice::of(notice, &people));
            }
        }
        FeedItem::Synced(cursors) => put(&mut text, "synced", Some(&cursors.text()), &serde_json::json!({})),
    }
    text.into()
}

/// Appends an event. The JSON has no line breaks, so one line of data is enough.
fn put(text: &mut Vec<u8>, event: &str, id: Option<&str>, data: &impl Serialize) {
    text.extend(b"event: ");
    text.extend(event.as_bytes());
    if let Some(id) = id {
        text.extend(b"\nid: ");
        text.extend(id.as_bytes());
    }
    text.extend(b"\ndata: ");
    // Cannot fail: JSON can represent these types, and a `Vec` accepts all data.
    let _ = serde_json::to_writer(&mut *text, data);
    text.extend(b"\n\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_event_has_a_reason_advice_and_a_retry_delay() {
        let text = end(Reason::TokenExpired, 7);
        let text = std::str::from_utf8(&text).unwrap();
        assert!(text.starts_with("retry: 1007\nevent: end\ndata: {\"reason\":\"token_expired\","), "{text}");
        assert!(text.contains("/v1/refresh") && text.ends_with("}\n\n"), "{text}");
    }
}

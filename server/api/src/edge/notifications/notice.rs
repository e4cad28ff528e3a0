//! Builds the notice that a notification stream sends for one conversation.

use bytes::Bytes;
use rove_core::cluster::placement::ShardMap;
use rove_core::conversation::{ReadError, read};
use rove_core::fanout::Held;
use rove_core::inbox::{Entry, Located, entries};
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, MessageId, PartitionId, Seq};
use rove_protocol::message::{Body as _, Event, InboxLine, LineDetails, Preferences};
use rove_protocol::registry::{EventKind, NotifyLevel, Role, Standing};
use rove_server_services::readable;

/// The length of an excerpt in characters. An on-screen notification has room for this many.
const EXCERPT: usize = 140;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Person {
    pub handle: String,
    pub name: String,
}

/// The newest state of one conversation for one account.
#[derive(Debug, Clone)]
pub(crate) struct Notice {
    pub(crate) line: InboxLine,
    pub(crate) counts: Counts,
    pub(crate) from: AccountId,
    /// When the newest event was posted, in milliseconds of the Unix epoch.
    pub(crate) time_ms: u64,
    /// The text of the newest event, if the client wants previews and the event is a text message,
    /// or an edit of the last one.
    pub(crate) preview: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Counts {
    pub(crate) unread: u64,
    pub mentions: u64,
    pub(crate) muted: bool,
}

impl Counts {
    fn of(line: &InboxLine, now_ms: u64) -> Self {
        let LineDetails { unread, preferences, .. } = LineDetails::of(&line.extensions);
        let (unread, mentions) = unread.map_or((0, 0), |unread| (unread.messages, unread.mentions.len() as u64));
        let notify = preferences.as_ref().and_then(Preferences::notify);
        Self { unread, mentions, muted: notify.is_some_and(|notify| notify.level_at(now_ms) == NotifyLevel::Muted) }
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Wants {
    pub(super) previews: bool,
    pub(super) now_ms: u64,
}

/// The notices to send, and the conversations that are newer than what is published.
#[derive(Debug, Default)]
pub(super) struct Batch {
    pub(super) notices: Vec<Notice>,
    pub(super) newer: Vec<Located>,
    /// The last change of each block among the conversations.
    pub(super) blocks: Vec<(PartitionId, MessageId)>,
}

/// Reads notices from a snapshot. `published` starts with partition 1.
pub(super) fn notices(
    store: &impl StateRead,
    shards: &ShardMap,
    account: AccountId,
    wanted: &[Located],
    published: &[MessageId],
    wants: Wants,
    blocked: &[AccountId],
) -> Result<Batch, ReadError> {
    let wanted: Vec<_> = wanted.iter().map(|located| (*located, Held::Closed)).collect();
    let mut lines = Vec::new();
    let mut newer = Vec::new();
    let mut blocks = Vec::new();
    for Entry { line, id, block } in entries(store, shards, account, &wanted, blocked)? {
        if published.get(usize::from(line.partition.0).wrapping_sub(1)).is_none_or(|published| id > *published) {
            newer.push((line.partition, line.conversation));
        } else {
            blocks.extend((block > MessageId(0)).then_some((line.partition, block)));
            lines.push(line);
        }
    }
    // There is nothing to tell of an invitation, and of conversations that the account does not
    // want.
    let is_wanted = |line: &InboxLine| {
        let standing = LineDetails::of(&line.extensions).standing.map(|standing| standing.standing);
        line.head > Seq(0) && !matches!(standing, Some(Standing::Declined | Standing::Blocked))
    };
    let notices = lines
        .into_iter()
        .filter(is_wanted)
        .map(|line| notice(store, account, line, wants, blocked))
        .collect::<Result<_, _>>()?;
    Ok(Batch { notices, newer, blocks })
}

fn notice(
    store: &impl StateRead,
    account: AccountId,
    mut line: InboxLine,
    wants: Wants,
    blocked: &[AccountId],
) -> Result<Notice, ReadError> {
    let event = match line.event.take() {
        Some(event) => event,
        // The event was too large for the inbox entry.
        None => newest(store, &line)?,
    };
    let prefix = read::EventPrefix::of(&event)?;
    let is_shown = wants.previews
        && blocked.binary_search(&prefix.author).is_err()
        && read::member(store, line.partition, line.conversation, account)?
            .is_some_and(|row| row.may_see(line.head) && !read::is_withheld(&row, &event));
    Ok(Notice {
        counts: Counts::of(&line, wants.now_ms),
        from: prefix.author,
        time_ms: prefix.time_ms,
        preview: if is_shown { excerpt(&line, event) } else { None },
        line,
    })
}

fn newest(store: &impl StateRead, line: &InboxLine) -> Result<Bytes, ReadError> {
    let stored = read::event(store, line.partition, line.conversation, line.head)?;
    stored.map(|stored| stored.body).ok_or(ReadError::Inconsistent("an event is missing"))
}

fn excerpt(line: &InboxLine, event: Bytes) -> Option<String> {
    let has_newest_text = |event: &Event| match event.kind {
        EventKind::Edit => {
            LineDetails::of(&line.extensions).last_message.is_some_and(|last| last.seq == event.refers_to)
        }
        kind => kind == EventKind::Message,
    };
    let event = Event::decode_body(event).ok().filter(has_newest_text)?;
    readable::summary(&event).map(|text| rove_text::cut_chars(&text, EXCERPT).to_owned())
}

impl Notice {
    pub(crate) fn is_member(&self) -> bool {
        self.line.role != Role::None
    }

    /// Returns the accounts whose names the client needs.
    pub(super) fn names(&self) -> impl Iterator<Item = AccountId> {
        [self.from, self.line.peer].into_iter().filter(|account| account.0 != 0)
    }
}

//! The rows of a partition's state. A value is a version byte, then postcard. Events have their own
//! format, see [`event`].
//!
//! Conversations, members and events have a second version, which is written from apply version
//! [`SECOND_RELEASE`] on. Rows of the first version are converted when they are read, so an
//! upgrade rewrites nothing. The second version of conversations and members ends with `more`, a
//! list of numbered fields. Later additions go there and need no third version.

mod backend;
mod consent;
mod deletion;
mod encryption;
mod erased;
pub(crate) mod event;
pub(crate) mod event_table;
mod files;
mod first;
mod journal;
mod open;

use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, Seq};
use rove_protocol::registry::{ConversationKind, ErrorCode, Role};
use serde::{Deserialize, Serialize};

pub use self::backend::Tags;
pub(crate) use self::consent::BlockRow;
pub use self::consent::ReportRow;
pub(crate) use self::deletion::Deletion;
pub(crate) use self::encryption::{CommitPartRow, CommitRow, Encryption, LeavesRow, RosterRow, WelcomeRow};
pub(crate) use self::erased::ErasedRow;
use self::event_table::{EventPointerRow, EventTableRow};
pub use self::files::FileRow;
pub(crate) use self::files::{FreedRow, UsedRow};
use self::first::{FirstConversationRow, FirstMemberRow};
pub(crate) use self::journal::{BacklogRow, Erased, Journal, JournalRow, SweepRow};
pub(crate) use self::open::OpenGroupRow;
use super::ReadError;
use crate::apply_version::SECOND_RELEASE;
use crate::command::LateCall;
pub use crate::command::{Consent, PrivacyRow};
use crate::versioned::{self, RowField, VersionedError};

const FIRST: u8 = 1;
const SECOND: u8 = 2;

/// A row that is encoded as a whole.
pub(crate) trait Row: Sized {
    const TABLE: &'static str;

    /// Encodes the row in the format of apply version `apply`.
    fn encode(&self, apply: u16) -> Vec<u8>;

    fn decode(bytes: &[u8]) -> Result<Self, ReadError> {
        Self::read(bytes).map_err(|error| ReadError::Corrupt { table: Self::TABLE, error })
    }

    fn read(bytes: &[u8]) -> Result<Self, VersionedError>;
}

/// The progress of a partition in its log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionRow {
    /// The apply version in force (decision "Closed apply").
    pub apply_version: u16,
    /// The index of the last applied entry.
    pub applied: u64,
    /// The chained hash of all changes up to that entry.
    pub state_hash: u64,
    /// The time part of the last message id (decision "Message ids").
    pub last_hi: u64,
    /// The latest time of an entry, in milliseconds of the Unix epoch. Never decreases.
    pub last_time_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConversationRow {
    pub kind: ConversationKind,
    /// Empty in a direct conversation.
    pub title: String,
    pub head: Seq,
    /// The message id of the event at `head`.
    pub last_message_id: MessageId,
    /// The time of the event at `head`, in milliseconds of the Unix epoch.
    pub last_event_time_ms: u64,
    pub member_count: u32,
    pub owner_count: u32,
    /// The two accounts of a direct conversation, ascending. Both are 0 in a group.
    pub peers: [AccountId; 2],
    /// The number of messages, without replies in threads.
    pub messages: u64,
    /// The seq of the last message, or 0.
    pub last_message: Seq,
    pub last_author: AccountId,
    pub consent: Consent,
    /// The newest messages that mention all members, ascending.
    pub everyone: Vec<Mention>,
    /// The settings that differ from the default, without the title, ascending by id.
    pub settings: Vec<RowField>,
    /// The accounts that wait for approval, the oldest request first.
    pub asking: Vec<AccountId>,
    /// The message id of the last change without an event, such as an expiry, or 0.
    pub changed: MessageId,
    /// The account that has last set the join link, or 0.
    pub link_author: AccountId,
    /// Zeros. Earlier apply versions wrote seven of them in the place of `settings` to this field.
    pub reserved: [u8; 3],
    /// Fields of later versions.
    pub more: Vec<RowField>,
}

impl ConversationRow {
    /// Returns the row of a conversation without events.
    pub(crate) fn empty(kind: ConversationKind, peers: [AccountId; 2]) -> Self {
        Self {
            kind,
            title: String::new(),
            head: Seq(0),
            last_message_id: MessageId(0),
            last_event_time_ms: 0,
            member_count: 0,
            owner_count: 0,
            peers,
            messages: 0,
            last_message: Seq(0),
            last_author: AccountId(0),
            consent: Consent::ACCEPTED,
            everyone: Vec::new(),
            settings: Vec::new(),
            asking: Vec::new(),
            changed: MessageId(0),
            link_author: AccountId(0),
            reserved: [0; 3],
            more: Vec::new(),
        }
    }

    /// Returns the other account of a direct conversation, or 0 in a group.
    #[must_use]
    pub fn peer_of(&self, account: AccountId) -> AccountId {
        if self.peers[0] == account { self.peers[1] } else { self.peers[0] }
    }

    /// The id of the last erased message in [`ConversationRow::more`].
    const LAST_ERASED: u32 = 1;

    /// Returns the highest seq in the index of erased messages, or 0.
    pub(super) fn last_erased(&self) -> Seq {
        field(&self.more, Self::LAST_ERASED).unwrap_or_default()
    }

    pub(super) fn set_last_erased(&mut self, seq: Seq) {
        set_field(&mut self.more, Self::LAST_ERASED, Some(&seq));
    }

    /// The id of the last notice in [`ConversationRow::more`].
    const LAST_NOTICE: u32 = 20;

    /// Returns the newest change of members or settings that timelines show, or 0.
    pub fn last_notice(&self) -> Seq {
        field(&self.more, Self::LAST_NOTICE).unwrap_or_default()
    }

    pub(super) fn set_last_notice(&mut self, seq: Seq) {
        set_field(&mut self.more, Self::LAST_NOTICE, Some(&seq));
    }

    /// The id of the periods of shared history in [`ConversationRow::more`].
    const PERIODS: u32 = 2;

    /// Returns the first and last seq of the periods in which the group shared its history,
    /// ascending. While it does, the last one ends at [`MemberRow::OPEN`].
    pub(super) fn periods(&self) -> Vec<(Seq, Seq)> {
        field(&self.more, Self::PERIODS).unwrap_or_default()
    }

    pub(super) fn set_periods(&mut self, periods: &[(Seq, Seq)]) {
        set_field(&mut self.more, Self::PERIODS, Some(&periods));
    }
}

fn field<T: serde::de::DeserializeOwned>(more: &[RowField], id: u32) -> Option<T> {
    versioned::decode(FIRST, &more.iter().find(|field| field.id == id)?.value).ok()
}

fn set_field(more: &mut Vec<RowField>, id: u32, value: Option<&impl Serialize>) {
    more.retain(|field| field.id != id);
    more.extend(value.map(|value| RowField { id, value: versioned::encode(FIRST, value) }));
}

/// Limit of earlier stays that are remembered for a member, so that the row does not grow without
/// bound. An account that has left and returned more often no longer sees its oldest stays.
pub const EARLIER_STAYS: usize = 8;

/// The membership of an account in a conversation. The row remains when the account leaves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberRow {
    /// [`Role::None`] if the account is no longer a member.
    pub role: Role,
    /// The event that last added the account: the first one of this stay.
    pub joined: Seq,
    /// The event that removed the account, which is the last one that it sees. `None` while the
    /// account is a member.
    pub left: Option<Seq>,
    /// The read position: the last seq that the account has read.
    pub read: Seq,
    /// The first and last seq of earlier stays, ascending, at most [`EARLIER_STAYS`].
    pub earlier: Vec<(Seq, Seq)>,
    /// How many of the conversation's messages are not unread: those up to `read`, and later ones
    /// that are hidden from the account, or its own and not in the index of erased messages.
    pub seen: u64,
    /// The newest unread mentions, and the first unread reply of each thread. Ascending, at most
    /// [`limits::UNREAD_MENTIONS`](rove_protocol::limits::UNREAD_MENTIONS).
    pub mentions: Vec<Mention>,
    /// The account's preferences for this conversation, ascending by id, each once.
    pub preferences: Vec<RowField>,
    pub standing: Standing,
    /// The first and last seq of events that are hidden from the account, because it had blocked
    /// their author. While it does, the last range ends at [`MemberRow::OPEN`].
    pub hidden: Vec<(Seq, Seq)>,
    /// The message id of the last change of the account's own state, such as the read position or
    /// the preferences, or 0. The account's other devices find the change by it.
    pub changed: MessageId,
    /// Fields of later versions.
    pub more: Vec<RowField>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mention {
    pub seq: Seq,
    /// The first message of the thread, or 0.
    pub thread: Seq,
    pub author: AccountId,
}

/// The state when an account left a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Departure {
    /// [`Role::None`] if an admin has excluded the account while it was not a member.
    pub role: Role,
    /// The account must not learn later titles.
    pub title: String,
}

/// The relation of an account to a conversation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    /// The account is or was a member.
    #[default]
    Joined,
    /// Another account has invited this one to a group.
    Invited {
        by: AccountId,
        /// The role that the account gets when it accepts.
        role: Role,
    },
    /// The account has used a join link, and waits for approval.
    Asked,
    /// The account has declined an invitation. [`Role::None`] if it was withdrawn since.
    Declined { by: AccountId, role: Role },
}

impl MemberRow {
    /// Returns the row of an account that joins for the first time, with the event `joined`. The
    /// account has read up to `read`, and has seen `seen` messages.
    pub fn new(role: Role, joined: Seq, read: Seq, seen: u64) -> Self {
        Self {
            role,
            joined,
            left: None,
            read,
            earlier: Vec::new(),
            seen,
            mentions: Vec::new(),
            preferences: Vec::new(),
            standing: Standing::Joined,
            hidden: Vec::new(),
            changed: MessageId(0),
            more: Vec::new(),
        }
    }

    #[must_use]
    pub fn is_member(&self) -> bool {
        self.role != Role::None
    }

    /// Returns whether the account was a member, and is none now.
    #[must_use]
    pub fn has_left(&self) -> bool {
        !self.is_member() && self.left > Some(Seq(0))
    }

    /// The id of the fence in [`MemberRow::more`].
    const FENCE: u32 = 1;

    /// Returns how often a client of the account has stopped the posts of its earlier runs.
    pub fn fence(&self) -> u64 {
        let field = self.more.iter().find(|field| field.id == Self::FENCE);
        field.and_then(|field| field.value.first_chunk()).map_or(0, |bytes| u64::from_be_bytes(*bytes))
    }

    pub(super) fn raise_fence(&mut self) {
        let value = (self.fence() + 1).to_be_bytes().to_vec();
        self.more.retain(|field| field.id != Self::FENCE);
        self.more.push(RowField { id: Self::FENCE, value });
    }

    /// The id of the departure in [`MemberRow::more`].
    const DEPARTURE: u32 = 2;

    /// Returns the state when the account left. `None` for members, and after earlier apply
    /// versions.
    pub fn departure(&self) -> Option<Departure> {
        field(&self.more, Self::DEPARTURE)
    }

    pub(super) fn set_departure(&mut self, departure: Option<&Departure>) {
        set_field(&mut self.more, Self::DEPARTURE, departure);
    }

    /// The id of the settings before a block in [`MemberRow::more`].
    const BEFORE_BLOCK: u32 = 3;

    /// Returns the settings of a direct conversation when the account began its present block.
    pub(super) fn settings_before_block(&self) -> Option<Vec<RowField>> {
        field(&self.more, Self::BEFORE_BLOCK)
    }

    pub(super) fn set_settings_before_block(&mut self, settings: Option<&Vec<RowField>>) {
        set_field(&mut self.more, Self::BEFORE_BLOCK, settings);
    }

    /// The id of the last change of a block in [`MemberRow::more`].
    const BLOCK_CHANGED: u32 = 4;

    /// Returns the message id with which the account last began or ended its block of the other
    /// account, or 0. This changes its numbers of unread messages in groups.
    pub fn block_changed(&self) -> MessageId {
        field(&self.more, Self::BLOCK_CHANGED).unwrap_or_default()
    }

    pub(super) fn set_block_changed(&mut self, changed: MessageId) {
        set_field(&mut self.more, Self::BLOCK_CHANGED, Some(&changed));
    }

    /// The id of the shared history in [`MemberRow::more`].
    const SHARED: u32 = 5;

    /// Returns the first and last seq of the ranges that the group has shared with the account when
    /// it joined, ascending. They may overlap earlier stays.
    pub(super) fn shared(&self) -> Vec<(Seq, Seq)> {
        field(&self.more, Self::SHARED).unwrap_or_default()
    }

    pub(super) fn set_shared(&mut self, shared: &[(Seq, Seq)]) {
        set_field(&mut self.more, Self::SHARED, (!shared.is_empty()).then_some(&shared));
    }

    /// The end of a range of hidden events that still grows.
    pub const OPEN: Seq = Seq(u64::MAX);

    /// Returns whether the account may see an event. [`read::visible`](super::read::visible) has
    /// the same rule as ranges.
    #[must_use]
    pub fn may_see(&self, seq: Seq) -> bool {
        let is_in = |ranges: &[(Seq, Seq)]| ranges.iter().any(|(first, last)| (*first..=*last).contains(&seq));
        (self.was_present(seq) || is_in(&self.shared())) && !is_in(&self.hidden)
    }

    /// Returns the last event that the account gets from a log that ends at `head`. Later events
    /// never reach it, unless it joins again or ends a block.
    #[must_use]
    pub fn end(&self, head: Seq) -> Seq {
        let hidden = self.hidden.last().filter(|(_, last)| *last == Self::OPEN);
        let visible = hidden.map_or(head, |(first, _)| Seq(first.0.saturating_sub(1)));
        self.left.unwrap_or(head).min(visible).min(head)
    }

    /// Returns whether new events reach the account.
    pub(crate) fn gets_events(&self) -> bool {
        self.end(Self::OPEN) == Self::OPEN
    }

    /// Returns whether the account was a member at this event.
    pub fn was_present(&self, seq: Seq) -> bool {
        (seq >= self.joined && self.left.is_none_or(|left| seq <= left))
            || self.earlier.iter().any(|(first, last)| (*first..=*last).contains(&seq))
    }
}

/// The number of outcomes on a page. It equals the limit of unanswered posts
/// (decision "Outcomes of posts"), so every repeat that a client may still send is on the open page
/// or on the one before.
pub(crate) const PAGE: u64 = rove_protocol::limits::UNANSWERED_POSTS as u64;

/// The result of a post whose number is used up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Recorded {
    /// The post is the event at this seq. The event contains the rest of the outcome.
    Posted(Seq),
    /// The post was rejected permanently.
    Refused(ErrorCode),
}

/// The record of a post: the digest identifies a repeat, and the result is the answer to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecordedPost {
    pub(crate) digest: Digest,
    pub(crate) recorded: Recorded,
}

/// The first 64 bits of the SHA-256 of a post's bytes.
///
/// It is short because a row contains up to 64 of them. That is enough to detect the mistakes of an
/// honest client. A client that forges a collision with its own post deceives only itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Digest([u8; 8]);

impl Digest {
    pub(crate) fn of(bytes: &[u8]) -> Self {
        // On a processor without SHA instructions, `ring` takes half the time of `sha2`.
        let hash = ring::digest::digest(&ring::digest::SHA256, bytes);
        let mut cut = [0; 8];
        cut.copy_from_slice(&hash.as_ref()[..8]);
        Self(cut)
    }

    pub(crate) fn from_u64(number: u64) -> Self {
        Self(number.to_le_bytes())
    }

    pub(crate) fn as_u64(self) -> u64 {
        u64::from_le_bytes(self.0)
    }
}

/// A writer in one conversation, with the outcomes of its newest posts.
///
/// Outcomes are stored in pages of [`PAGE`] numbers. This row contains the open page. Full pages
/// are rows of their own that never change. So this row, which is often written, stays small, and a
/// repeat of any age gets its exact outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WriterRow {
    /// The first device that used the writer.
    pub(crate) device: DeviceId,
    /// The last post number that is used up.
    pub(crate) last: PostNo,
    /// The outcomes after the last full page, up to `last`.
    pub(crate) open: Vec<RecordedPost>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WriterPageRow {
    pub(crate) outcomes: Vec<RecordedPost>,
}

/// Records that an account is or was in a conversation. The key contains everything.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MembershipRow;

/// The newest gate about one device or account.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GateRow {
    /// The directory's number of the gate.
    pub(crate) number: u64,
    /// Whether the device is revoked, or the account suspended.
    pub(crate) shut: bool,
}

/// The settled push notifications of a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PushRow {
    /// For each service, the message id up to which nothing is left to send. Ascending by service.
    pub(crate) settled: Vec<(u16, MessageId)>,
}

/// Records that an event belongs to another one. The key contains everything.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReferenceRow;

/// Records when a message disappears. The key contains everything.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExpiryRow;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ThreadRow {
    pub(crate) followers: Vec<AccountId>,
    /// The newest replies that have a text, ascending.
    pub(crate) replies: Vec<Mention>,
}

impl ThreadRow {
    /// Returns a thread without replies, which the author of its root follows.
    pub(crate) fn new(author: AccountId) -> Self {
        Self { followers: vec![author], replies: Vec::new() }
    }
}

/// The accounts that take part in a thread only because one reply mentions them, each with that
/// reply.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GuestsRow {
    pub(crate) guests: Vec<(AccountId, Seq)>,
}

/// The last edit of a message. Earlier ones have no text any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EditedRow {
    pub(crate) last: Seq,
}

/// Records which import has created a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ImportRow {
    pub(crate) key: [u8; 16],
}

macro_rules! rows {
    ($($row:ident: $table:literal),* $(,)?) => { $(
        impl Row for $row {
            const TABLE: &'static str = $table;

            fn encode(&self, _apply: u16) -> Vec<u8> {
                versioned::encode(FIRST, self)
            }

            fn read(bytes: &[u8]) -> Result<Self, VersionedError> {
                versioned::decode(FIRST, bytes)
            }
        }
    )* };
}
rows! {
    PartitionRow: "partition",
    WriterRow: "writer",
    WriterPageRow: "writer page",
    MembershipRow: "membership",
    GateRow: "gate",
    PushRow: "push",
    LateCall: "late call",
    ReferenceRow: "reference",
    EditedRow: "edited",
    ImportRow: "import",
    ExpiryRow: "expiry",
    ThreadRow: "thread",
    BlockRow: "block",
    PrivacyRow: "privacy",
    ReportRow: "report",
    FileRow: "file",
    UsedRow: "used",
    FreedRow: "freed",
    ErasedRow: "erased",
    GuestsRow: "guests",
    LeavesRow: "leaves",
    RosterRow: "roster",
    CommitRow: "commit",
    CommitPartRow: "commit part",
    WelcomeRow: "welcome",
    JournalRow: "journal",
    SweepRow: "sweep",
    BacklogRow: "backlog",
    EventTableRow: "event table",
    EventPointerRow: "event pointer",
    OpenGroupRow: "open group",
}

macro_rules! rows_with_a_second_version {
    ($($row:ident, $first:ident: $table:literal),* $(,)?) => { $(
        impl Row for $row {
            const TABLE: &'static str = $table;

            fn encode(&self, apply: u16) -> Vec<u8> {
                if apply < SECOND_RELEASE {
                    versioned::encode(FIRST, &$first::from(self))
                } else {
                    versioned::encode(SECOND, self)
                }
            }

            fn read(bytes: &[u8]) -> Result<Self, VersionedError> {
                match bytes.first() {
                    Some(&FIRST) => versioned::decode::<$first>(FIRST, bytes).map(Self::from),
                    _ => versioned::decode(SECOND, bytes),
                }
            }
        }
    )* };
}
rows_with_a_second_version! {
    ConversationRow, FirstConversationRow: "conversation",
    MemberRow, FirstMemberRow: "member",
}

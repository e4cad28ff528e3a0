//! The rows that a client keeps on disk, and changes of these rows.
//!
//! The account, the writer, the outbox, the decisions and the keys are more than a cache of the
//! server's state. So are the events of encrypted conversations, whose only readable copy is here.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::conversation::consent::Standing;
use crate::conversation::preference::{Flags, Preference};
use crate::conversation::sync::Held;
use crate::encryption::RowChange;
use crate::messages::drafts::Drafts;
use crate::messages::erasure::Erasure;
use crate::messages::timeline::UnavailableRange;
use crate::messages::unread::{ServerCount, Unread};
use crate::outbox::{self, Item};
use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::Settings;
use rove_protocol::registry::{ConversationKind, ErrorCode, Role, Setting};
use rove_protocol::wire::{Reader, Wire as _};

use super::decisions::{Decisions, DoubtedBlocks, RemovedDevices};
use super::key::Key;
pub use super::record::DeviceRecord;
use crate::clock::StoredClock;
use crate::connection::pins::AnnouncedPins;
use crate::fields::StoredList as _;
use crate::types::AccountInfo;

/// The account and device of the store. There is one such row.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct AccountRow {
    /// `rove://…`, as given at login.
    pub server: String,
    pub account: AccountId,
    pub device: DeviceId,
    pub handle: String,
    pub secret: Bytes,
    pub access_token: String,
    pub refresh_token: String,
    /// The id that a backend has for the account. Logins before release 0.1.2 did not store it.
    pub user_id: Option<String>,
}

/// Leaves out the secrets, which must not appear in logs.
impl fmt::Debug for AccountRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AccountRow")
            .field("server", &self.server)
            .field("account", &self.account)
            .field("device", &self.device)
            .field("handle", &self.handle)
            .finish_non_exhaustive()
    }
}

impl AccountRow {
    /// Returns whether the server has revoked the device.
    pub fn is_revoked(&self) -> bool {
        self.refresh_token.is_empty()
    }
}

/// Tells a store whether the [first page](crate::first_page) needs a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Listed {
    /// Only if its conversation has posts in the outbox.
    No,
    /// If this rank is among the highest. The higher id wins a tie.
    At(MessageId),
    /// Always: other rows depend on it, or its rank depends on the time.
    Needed,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationRow {
    pub id: ConversationId,
    pub partition: PartitionId,
    pub kind: ConversationKind,
    pub role: Role,
    pub title: String,
    pub peer: AccountId,
    pub last_message_id: MessageId,
    pub read: Seq,
    /// The last read position that was sent to the server. A store gets only confirmed ones.
    pub read_sent: Seq,
    pub member_count: u32,
    pub held: Held,
    /// The newest known event, encoded; empty if none. Events before it may be missing in the
    /// store.
    pub last_event: Bytes,
    pub server_count: ServerCount,
    pub notify: Preference,
    /// The text of the draft outside of threads. `drafts` has the rest.
    pub draft: String,
    pub drafts: Drafts,
    pub standing: Standing,
    pub flags: Flags,
    pub settings: Settings,
    pub record: DeviceRecord,
    /// The accounts that ask to join.
    pub asking: Vec<AccountId>,
    /// See [`ConversationRow::counted`]. The client fills this field and the next one only in the
    /// rows that it writes.
    pub unread: Bytes,
    pub listed: Listed,
}

impl ConversationRow {
    pub fn new(id: ConversationId) -> Self {
        Self {
            id,
            partition: PartitionId(0),
            kind: ConversationKind::Group,
            role: Role::Member,
            title: String::new(),
            peer: AccountId(0),
            last_message_id: MessageId(0),
            read: Seq(0),
            read_sent: Seq(0),
            member_count: 0,
            held: Held::default(),
            last_event: Bytes::new(),
            server_count: ServerCount::default(),
            notify: Preference::default(),
            draft: String::new(),
            drafts: Drafts::default(),
            standing: Standing::Normal,
            flags: Flags::default(),
            settings: Settings::default(),
            record: DeviceRecord::default(),
            asking: Vec::new(),
            unread: Bytes::new(),
            listed: Listed::Needed,
        }
    }

    /// Removes the settings of a backend, unless they are trusted: a stored row may be from a
    /// server before minor version 5, where any admin could write them.
    pub(crate) fn check_backend_settings(&mut self, are_trusted: bool) {
        let settings = [Setting::Key, Setting::Preserve, Setting::Handover];
        let has_any = settings.iter().any(|setting| self.settings.get(*setting).is_some());
        self.record.has_backend_settings = has_any && are_trusted;
        if has_any && !are_trusted {
            for setting in settings {
                self.settings.set(setting.to_default());
            }
        }
    }

    /// Returns the row's part of [`Loaded::unread`], and a seq. Loading adds the events after
    /// that seq, up to the cursor. Usually there are none.
    pub fn counted(&self) -> (Unread, Seq) {
        let (unread, until) = Unread::decode(self.unread.clone()).unwrap_or_default();
        (unread, until.max(self.read))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutboxRow {
    pub conversation: ConversationId,
    pub item: Item,
    pub refused: Option<ErrorCode>,
}

/// The stored details of an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameRow {
    pub info: AccountInfo,
    pub app: AppInfo,
}

/// The relation of an account to the app's backend. Only profiles contain it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AppInfo {
    pub is_bot: bool,
    pub user_id: Option<String>,
}

/// The stored messages that will disappear, ordered by their time.
pub type Expiring = BTreeSet<(u64, ConversationId, Seq)>;

/// The content of the store that stays in memory while the client runs.
#[derive(Debug, Clone, Default)]
pub struct Loaded {
    pub account: Option<AccountRow>,
    pub writer: WriterId,
    /// True if the store looked like a copy when it was opened, and has a new writer since.
    pub was_copy: bool,
    pub conversations: Vec<ConversationRow>,
    /// The conversations whose rows an earlier release has written. The client writes them again.
    pub outdated: Vec<ConversationId>,
    /// True if this is only the [first page](crate::first_page) of the store.
    pub is_first_page: bool,
    /// The stored messages of other accounts after the read position.
    pub unread: BTreeMap<ConversationId, Unread>,
    /// In the order in which they were queued.
    pub outbox: Vec<OutboxRow>,
    pub numbers: Vec<(ConversationId, WriterId, PostNo)>,
    /// The inbox cursors.
    pub inbox: Vec<(PartitionId, MessageId)>,
    pub names: Vec<NameRow>,
    /// The nodes of the cluster, best first.
    pub nodes: Vec<String>,
    /// The networks on which UDP did not work last time, newest first.
    pub networks_without_udp: Vec<String>,
    /// The time of the last restore of the cluster that the store has dealt with.
    pub restored_ms: u64,
    /// True from the first `Welcome` of a store until its first `InboxSynced`. Releases before
    /// 0.1.2 lack this fact, so their `Welcome` counts as a loaded list.
    pub awaits_list: bool,
    /// True if the server's policy keeps users from changing their names.
    pub has_fixed_names: bool,
    pub clock: StoredClock,
    pub decisions: Decisions,
    /// The highest local id that was ever assigned.
    pub last_local: u64,
    pub expiring: Expiring,
    /// The rows of [`Change::Keys`], in any order.
    pub keys: Vec<(Bytes, Bytes)>,
}

impl Loaded {
    /// Returns whether a logout has begun and was interrupted. The shell then empties the store
    /// instead of starting a client with it.
    pub fn is_logging_out(&self) -> bool {
        self.decisions.is_logging_out
    }

    /// Returns the server's `address` with the pins that count for this store.
    pub fn trusted_address(&self, address: &str) -> String {
        self.decisions.pins.applied_to(address)
    }
}

macro_rules! facts {
    ($($number:literal => $name:ident($type:ty) in $($field:ident).+, durable: $is_durable:literal;)*) => {
        /// A value of which a store has one. It replaces a field of [`Loaded`].
        #[derive(Debug, Clone)]
        pub enum Fact {
            $($name($type),)*
        }

        impl Fact {
            pub fn key(&self) -> Key {
                Key::Fact(match self { $(Self::$name(_) => $number,)* })
            }

            pub fn encode(&self) -> Bytes {
                let mut out = Vec::new();
                match self { $(Self::$name(value) => value.put(&mut out),)* }
                out.into()
            }

            pub(crate) fn is_durable(&self) -> bool {
                match self { $(Self::$name(_) => $is_durable,)* }
            }

            /// Sets the field of a stored fact. The fact of a later release is ignored.
            pub(super) fn load(loaded: &mut Loaded, number: u8, reader: &mut Reader) -> Result<(), DecodeError> {
                match number {
                    $($number => loaded.$($field).+ = <$type>::take(reader)?,)*
                    _ => {}
                }
                Ok(())
            }
        }
    };
}

// A new fact is a row here and a field of `Loaded`, which has its default until the fact is stored.
// A number never changes. A durable fact is one that the server would not send again.
facts! {
    1 => Nodes(Vec<String>) in nodes, durable: true;
    2 => NetworksWithoutUdp(Vec<String>) in networks_without_udp, durable: false;
    3 => Restore(u64) in restored_ms, durable: false;
    4 => AwaitsList(bool) in awaits_list, durable: false;
    5 => FixedNames(bool) in has_fixed_names, durable: false;
    6 => Clock(StoredClock) in clock, durable: false;
    7 => RemovedDevices(RemovedDevices) in decisions.devices, durable: true;
    8 => DoubtedBlocks(DoubtedBlocks) in decisions.blocks, durable: true;
    9 => LoggingOut(bool) in decisions.is_logging_out, durable: true;
    10 => Pins(AnnouncedPins) in decisions.pins, durable: true;
}

#[derive(Debug, Clone)]
pub enum Change {
    Account(Box<AccountRow>),
    Writer(WriterId),
    Conversation(Box<ConversationRow>),
    Event {
        conversation: ConversationId,
        seq: Seq,
        /// See [`target`](crate::messages::timeline::target).
        refers_to: Seq,
        encoded: Bytes,
    },
    Unavailable {
        conversation: ConversationId,
        range: UnavailableRange,
    },
    /// Removes texts from the stored events. They must not stay readable on the disk.
    Erase {
        conversation: ConversationId,
        erasure: Erasure,
    },
    /// Adds a message to [`Loaded::expiring`].
    Expires {
        conversation: ConversationId,
        seq: Seq,
        at_ms: u64,
    },
    /// Removes a message from [`Loaded::expiring`].
    Expired {
        conversation: ConversationId,
        seq: Seq,
    },
    /// Deletes the events and ranges of a conversation, because its log was replaced.
    Forget(ConversationId),
    /// Deletes the events with seqs in this range, their expiries, and the ranges that begin in it.
    Remove {
        conversation: ConversationId,
        from: Seq,
        /// The last seq; `u64::MAX` for the end of the log.
        to: Seq,
    },
    /// Writes and deletes rows of the encryption keys, in this order. The old value of a row must
    /// not stay readable on the disk.
    Keys {
        rows: Vec<RowChange>,
        is_durable: bool,
    },
    Outbox {
        conversation: ConversationId,
        change: outbox::Change,
    },
    Inbox(PartitionId, MessageId),
    Name(NameRow),
    /// Deletes the names of all accounts.
    ForgetNames,
    Fact(Fact),
}

impl Change {
    /// Returns whether the change can alter the answer to a [`Query`](super::map::Query).
    pub fn is_of_log(&self) -> bool {
        matches!(
            self,
            Self::Event { .. } | Self::Unavailable { .. } | Self::Erase { .. } | Self::Forget(_) | Self::Remove { .. }
        )
    }

    pub fn is_durable(&self) -> bool {
        match self {
            // These are rare, and still useful when the server that sent them is gone.
            Self::Account(_) | Self::Writer(_) => true,
            Self::Fact(fact) => fact.is_durable(),
            Self::Outbox { change, .. } => change.is_durable(),
            Self::Keys { is_durable, .. } => *is_durable,
            _ => false,
        }
    }
}

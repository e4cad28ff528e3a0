//! The lowest layer: what the device knows. These are the conversations, the names and the keys.
//!
//! The upper layers change what the app sees only through [`Table::edit`], or a method that records
//! its change too. So they cannot forget to tell the app. The table calls no upper layer. It queues
//! each [`Changed`], and the upper layers react to these.
//!
//! | module | contents |
//! |---|---|
//! | `conversation`, `tracked` | one conversation; all of them, and which have changed |
//! | `concern`, `stored` | the reasons to visit a conversation; its counts and its rank on disk |
//! | `rows` | how inbox entries and answers change a row |
//! | `log` | how events enter and leave the device's range |
//! | `erasing` | how texts leave the store and the list |
//! | `expiring` | the messages that are hidden or erased at their time |
//! | `deleted` | how a deleted group leaves the device |
//! | `lost` | the encrypted messages that the server has lost |
//! | `outboxes` | queued posts, and the commands that wait for them |
//! | `streams` | how a conversation's stream begins and ends |
//! | `profiles`, `own` | the names and the presence of accounts; own messages by tag |
//! | `witness` | the device's own record of plain and unverified messages |
//! | `handles` | which account a handle means |
//! | `timer` | the timer of an encrypted conversation, as the user has seen it |
//! | `view`, `mentions` | items and summaries, as the app sees them |
//! | `selection`, `backdated` | the conversations of a list; the place of imported ones |

mod backdated;
mod changed;
mod concern;
mod conversation;
pub(crate) mod deleted;
pub(crate) mod erasing;
pub(crate) mod expiring;
pub(crate) mod handles;
mod log;
pub(crate) mod lost;
mod marks;
pub(crate) mod mentions;
mod outboxes;
mod own;
mod profiles;
mod rows;
mod selection;
mod stored;
mod streams;
pub(crate) mod timer;
mod tracked;
pub(crate) mod view;
pub(crate) mod witness;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rove_protocol::ids::{AccountId, ConversationId, DeviceId};
use rove_protocol::registry::{ConversationKind, Role};

use crate::client::io::Io;
use crate::client::{Action, Options};
use crate::conversation::consent::Standing;
use crate::conversation::settings::notes_id;
use crate::encryption::{EncryptionStatus, IS_BUILT, Keyring};
use crate::messages::timeline::LocalId;
use crate::storage::lost::Lost;
use crate::storage::record::JournalProgress;
use crate::storage::store::{AccountRow, Expiring, Loaded};
use crate::types::{ClientStats, is_generated_handle};
pub(crate) use changed::{Changed, Listing};
pub(crate) use concern::Concern;
pub use conversation::Conversation;
use conversation::Transit;
pub(crate) use log::Next;
pub(crate) use outboxes::Location;
use own::OwnMessages;
use profiles::Profiles;
pub use selection::ConversationQuery;
pub(crate) use selection::Selection;
use tracked::Tracked;
pub use view::Filter;

/// More changes than one frame or command usually causes.
const USUAL_CHANGES: usize = 16;

/// The account and device of the store, without their secrets.
#[derive(Debug, Default)]
pub(crate) struct Me {
    pub(crate) account: AccountId,
    pub(crate) device: DeviceId,
    handle: String,
    pub(crate) user_id: Option<String>,
    /// The id of the account's notes, which is a hash.
    pub(crate) notes: ConversationId,
}

impl Me {
    /// Returns whether the account is probably the user of a backend.
    pub(crate) fn is_user(&self) -> bool {
        self.user_id.is_some() || is_generated_handle(&self.handle)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Table {
    all: Tracked,
    /// Emptied after each event of a log, each frame and each command.
    changes: VecDeque<(ConversationId, Changed)>,
    list_updated: bool,
    me: Me,
    initial_events: u64,
    last_local: u64,
    /// The accounts whose direct conversations have [`Standing::Blocked`].
    blocked: BTreeSet<AccountId>,
    expiring: Expiring,
    /// The messages that have expired only by a doubtful clock.
    hidden: Expiring,
    lost: BTreeMap<ConversationId, Lost>,
    own_messages: OwnMessages,
    /// The sent bytes of the posts that wait for their files.
    uploaded: BTreeMap<LocalId, u64>,
    profiles: Profiles,
    keyring: Option<Box<Keyring>>,
    stats: ClientStats,
}

impl Table {
    pub(crate) fn new(options: &Options, loaded: Loaded) -> Self {
        let mut new = Self {
            all: Tracked::new(loaded.writer, options.outbox_posts),
            initial_events: options.initial_events,
            last_local: loaded.last_local,
            expiring: loaded.expiring,
            profiles: Profiles::new(loaded.names, loaded.has_fixed_names),
            stats: ClientStats { writers_minted: u64::from(loaded.was_copy), ..ClientStats::default() },
            ..Self::default()
        };
        let mut rows = loaded.conversations;
        while let Some(row) = rows.pop() {
            // The rows would otherwise be in memory twice.
            if rows.len() < rows.capacity() / 4 * 3 {
                rows.shrink_to_fit();
            }
            if row.notify.is_unsent() || row.flags.is_unsent() {
                new.record(row.id, Changed::Preference);
            }
            if JournalProgress::of(&row).is_behind() {
                new.record(row.id, Changed::Journal);
            }
            if row.record.seeks_last {
                new.record(row.id, Changed::Expired);
            }
            if let Standing::Blocked(account) = row.standing {
                new.blocked.insert(account);
            }
            new.all.load(row);
        }
        for (id, mut unread) in loaded.unread {
            unread.hide(&|author| new.blocked.contains(&author));
            new.all.untracked(id).unread = unread;
        }
        for (id, writer, last) in loaded.numbers {
            new.all.untracked(id).outbox.restore_number(writer, last);
        }
        for row in loaded.outbox {
            new.all.untracked(row.conversation).outbox.restore_item(row.item, row.refused);
        }
        new.all.index();
        new
    }

    pub(crate) fn get(&self, id: ConversationId) -> Option<&Conversation> {
        self.all.get(id)
    }

    pub(crate) fn get_or_add(&mut self, id: ConversationId) -> &Conversation {
        self.all.read(id)
    }

    /// Returns all conversations, ascending by id. Work of each session uses [`Self::with`].
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Conversation> {
        self.all.iter()
    }

    pub(crate) fn ids(&self) -> Vec<ConversationId> {
        self.iter().map(|conv| conv.row.id).collect()
    }

    /// Returns some conversations, ascending by id, and does not visit the others.
    pub(crate) fn with(&self, concern: Concern) -> impl Iterator<Item = &Conversation> {
        self.all.with(concern).into_iter()
    }

    pub(crate) fn ids_with(&self, concern: Concern) -> Vec<ConversationId> {
        self.with(concern).map(|conv| conv.row.id).collect()
    }

    pub(crate) fn visits(&self) -> u64 {
        self.all.visits()
    }

    /// Returns a conversation for a change, and records this for the app. Adds an unknown one.
    pub(crate) fn edit(&mut self, id: ConversationId) -> &mut Conversation {
        self.all.edit(id)
    }

    pub(crate) fn transit(&mut self, id: ConversationId) -> &mut Transit {
        &mut self.all.untracked(id).transit
    }

    /// Adds an edited row to the next transaction, with the counts that follow from it.
    pub(crate) fn store_row(&mut self, io: &mut Io, id: ConversationId) {
        let conv = self.all.untracked(id);
        conv.unread.read(conv.row.read);
        conv.row.server_count.read(conv.row.read);
        if conv.row.held.is_up_to_date() {
            conv.row.server_count.caught_up();
        }
        if conv.row.role == Role::None {
            // The server takes no marks of an account that has left.
            conv.read_confirmed = conv.read_confirmed.max(conv.row.read);
        }
        if conv.is_dropped() {
            // An app saves its draft when it closes the conversation.
            conv.row.draft.clear();
        }
        io.write_row(id);
        self.record(id, Changed::Row);
    }

    pub(crate) fn record(&mut self, id: ConversationId, changed: Changed) {
        self.changes.push_back((id, changed));
    }

    pub(crate) fn next_change(&mut self) -> Option<(ConversationId, Changed)> {
        self.changes.pop_front()
    }

    /// Lets the app read a conversation again that has not changed itself: a feed of it has.
    pub(crate) fn show_again(&mut self, id: ConversationId) {
        self.all.show_again(id);
    }

    pub(crate) fn show_list_again(&mut self) {
        self.list_updated = true;
    }

    /// Returns the conversations that have changed since [`Self::tell_app`].
    pub(crate) fn updated(&self) -> impl Iterator<Item = &Conversation> {
        self.all.updated()
    }

    /// Tells the app what it has to read again.
    pub(crate) fn tell_app(&mut self, io: &mut Io) {
        // A new writer or a restore has queued a change of every conversation.
        self.changes.shrink_to(USUAL_CHANGES);
        self.all.index();
        for id in self.all.take_updated() {
            io.act(Action::Updated(id));
        }
        if std::mem::take(&mut self.list_updated) {
            io.act(Action::ListUpdated);
        }
    }

    pub(crate) fn me(&self) -> &Me {
        &self.me
    }

    pub(crate) fn set_account(&mut self, row: &AccountRow) {
        let notes = notes_id(row.account);
        self.me = Me {
            account: row.account,
            device: row.device,
            handle: row.handle.clone(),
            user_id: row.user_id.clone(),
            notes,
        };
        self.profiles.set_own(row.account);
        if let Some(keyring) = self.keyring_mut() {
            keyring.set_device(row.account, row.device);
        }
    }

    pub(crate) fn stats(&self) -> ClientStats {
        self.stats
    }

    pub(crate) fn initial_events(&self) -> u64 {
        self.initial_events
    }

    pub(crate) fn profiles(&self) -> &Profiles {
        &self.profiles
    }

    pub(crate) fn profiles_mut(&mut self) -> &mut Profiles {
        &mut self.profiles
    }

    /// Requests the names that a list shows with the last message: its author and its mentions.
    pub(crate) fn request_last_author(&mut self, io: &Io, id: ConversationId) {
        let Some(last) = self.all.get(id).and_then(|conv| conv.last.as_ref()) else { return };
        if last.author != self.me.account {
            self.profiles.request_name(io, last.author);
        }
        // Only the users of a backend see mentions as names.
        if self.me.is_user() {
            for mention in last.mentions.iter() {
                self.profiles.request_name(io, mention.account);
            }
        }
    }

    pub(crate) fn blocked(&self) -> impl Iterator<Item = AccountId> {
        self.blocked.iter().copied()
    }

    pub(crate) fn hides(&self, id: ConversationId, author: AccountId) -> bool {
        self.blocked.contains(&author) && self.all.get(id).is_none_or(|conv| conv.row.kind != ConversationKind::Direct)
    }

    pub(crate) fn set_keyring(&mut self, mut keyring: Keyring) {
        keyring.set_device(self.me.account, self.me.device);
        self.keyring = Some(Box::new(keyring));
    }

    /// Returns `None` in a build without the feature, so the compiler removes what follows.
    pub(crate) fn keyring(&self) -> Option<&Keyring> {
        if IS_BUILT { self.keyring.as_deref() } else { None }
    }

    pub(crate) fn keyring_mut(&mut self) -> Option<&mut Keyring> {
        if IS_BUILT { self.keyring.as_deref_mut() } else { None }
    }

    pub(crate) fn encryption_status(&self) -> EncryptionStatus {
        self.keyring().map_or(EncryptionStatus::Unsupported, Keyring::status)
    }

    /// Returns whether the device opens the conversation's events, one after the other.
    pub(crate) fn opens(&self, id: ConversationId) -> bool {
        self.keyring().is_some() && self.all.get(id).is_some_and(Conversation::is_encrypted)
    }
}

//! The conversations of the account, and the lists that the app shows of them. This part knows the
//! session only from the events of the link.
//!
//! | module | contents |
//! |---|---|
//! | `requests` | requests on the control stream |
//! | `inbox` | the inbox stream |
//! | `previews` | last messages that inbox entries name and do not contain |
//! | `healing` | the store after the cluster was restored from a backup |
//! | `subscriptions` | the streams of conversations |
//! | `history` | the fetch stream: older pages, large groups, counting |
//! | `jumps` | old messages and threads, which are shown and not stored |
//! | `mentions` | mentions and unread threads |
//! | `encryption` | keys, commits, and the sealing and opening of messages |
//! | `expiry` | disappearing messages |
//! | `conversation` | how events, posts and receipts change a conversation |
//! | `deliveries` | reports of stored messages, for conversations without a stream |
//! | `items` | posts, edits, deletions and reactions, also before a message is posted |
//! | `typing` | who is typing |
//! | `files` | uploads for the outbox, and when the shell deletes files |
//! | `consent` | requests, invitations and blocks |
//! | `decisions` | commands that wait until the list shows their effect |
//! | `preferences` | preferences that have to be sent |
//! | `flags` | the archive, favourites, and the mark "unread" |
//! | `profiles` | the names, presence and status of accounts |
//! | `stored` | the effects of a completed write |
//! | `reading` | reads from the store for the app |
//! | `feeds` | lists that the app receives as changes |

mod consent;
mod conversation;
mod decisions;
mod deliveries;
mod encryption;
mod expiry;
mod feeds;
mod files;
mod flags;
mod healing;
mod history;
mod inbox;
mod items;
mod jumps;
mod mentions;
mod preferences;
mod previews;
mod profiles;
mod reading;
mod requests;
mod stored;
mod subscriptions;
mod typing;

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PostTag, WriterId};
use rove_protocol::message::{Presence, ProfilesChanged};
use rove_protocol::registry::ErrorCode;

use super::io::{Io, LinkEvent, Session};
use super::{Action, Answer, CallId, ConnectionId, Options};
use crate::consent::Standing;
use crate::encryption::IS_BUILT;
use crate::error::Error;
use crate::files::AvatarId;
use crate::inbox::InboxCursors;
use crate::outbox::Outbox;
use crate::places::Places;
use crate::store::{AccountRow, Expiring, Loaded, RESTORE};
use crate::types::ClientStats;
pub use conversation::Conversation;
pub use feeds::{FeedId, Filter, Shows};
use healing::Healing;
use inbox::Inbox;
pub use items::ItemChange;
use profiles::Profiles;
pub use reading::{Query, Rows};

/// The account and device of the store, without their secrets.
#[derive(Debug, Default)]
struct Me {
    account: AccountId,
    device: DeviceId,
    handle: String,
}

#[derive(Debug, Default)]
pub(super) struct Conversations {
    outbox_posts: usize,
    initial_events: u64,
    me: Me,
    /// The connection on which streams may be opened, also before `Welcome`.
    connection: Option<ConnectionId>,
    session: Option<Session>,
    closed: Option<ErrorCode>,

    /// Boxed, because a node of the map would move its large values, and is a third empty.
    all: BTreeMap<ConversationId, Box<Conversation>>,
    writer: WriterId,
    last_local: u64,
    /// The tag of [`Command::Tagged`](super::Command::Tagged), while its command runs.
    tag: Option<PostTag>,
    /// The accounts whose direct conversations have [`Standing::Blocked`].
    blocked: BTreeSet<AccountId>,
    expiring: Expiring,
    stats: ClientStats,
    /// Unanswered calls of [`Command::Settle`](super::Command::Settle).
    settling: Vec<CallId>,
    /// Conversations that the app has to read again.
    updated: BTreeSet<ConversationId>,
    list_updated: bool,

    inbox: Inbox,
    previews: previews::Previews,
    healing: Healing,
    profiles: Profiles,
    requests: requests::Requests,
    decisions: decisions::Decisions,
    deliveries: deliveries::Deliveries,
    encryption: encryption::Encryption,
    preferences: preferences::Preferences,
    subscriptions: subscriptions::Subscriptions,
    fetches: history::Fetches,
    older: Vec<history::Older>,
    counting: history::Counting,
    jumps: jumps::Jumps,
    own_messages: items::OwnMessages,
    edits: items::Edits,
    files: files::Files,
    reads: reading::Reads,
    feeds: feeds::Feeds,
}

impl Conversations {
    pub(super) fn new(options: &Options, loaded: Loaded) -> Self {
        let mut cursors = loaded.inbox;
        cursors.retain(|(partition, _)| *partition != RESTORE);
        let mut new = Self {
            outbox_posts: options.outbox_posts,
            initial_events: options.initial_events,
            writer: loaded.writer,
            last_local: loaded.last_local,
            expiring: loaded.expiring,
            stats: ClientStats { writers_minted: u64::from(loaded.was_copy), ..ClientStats::default() },
            inbox: Inbox::new(InboxCursors::new(cursors)),
            healing: Healing::default(),
            profiles: Profiles::new(loaded.names),
            ..Self::default()
        };
        let mut rows = loaded.conversations;
        while let Some(row) = rows.pop() {
            // The rows would otherwise be in memory twice.
            if rows.len() < rows.capacity() / 4 * 3 {
                rows.shrink_to_fit();
            }
            if row.notify.is_unsent() || row.flags.is_unsent() {
                new.preference_loaded(row.id);
            }
            if let Standing::Blocked(account) = row.standing {
                new.blocked.insert(account);
            }
            new.all.insert(row.id, Box::new(Conversation::new(row, Outbox::new(new.writer, new.outbox_posts))));
        }
        for (id, mut unread) in loaded.unread {
            unread.hide(&|author| new.blocked.contains(&author));
            new.conv(id).unread = unread;
        }
        for (id, writer, last) in loaded.numbers {
            new.conv(id).outbox.restore_number(writer, last);
        }
        for row in loaded.outbox {
            new.files.keep(row.conversation, &row.item, false);
            new.conv(row.conversation).outbox.restore_item(row.item, row.refused);
        }
        for id in new.all.keys().copied().collect::<Vec<_>>() {
            new.want_stream(id);
        }
        new
    }

    pub(super) fn all(&self) -> &BTreeMap<ConversationId, Box<Conversation>> {
        &self.all
    }

    pub(super) fn profiles(&self) -> &Profiles {
        &self.profiles
    }

    pub(super) fn stats(&self) -> ClientStats {
        self.stats
    }

    pub(super) fn is_up_to_date(&self) -> bool {
        self.counting.is_done_once && self.previews.is_done_once && self.healing.is_done()
    }

    pub(super) fn inbox_version(&self) -> u64 {
        self.inbox.version
    }

    pub(super) fn is_reading(&self) -> bool {
        self.reads.is_busy()
    }

    pub(super) fn set_account(&mut self, row: &AccountRow) {
        self.me = Me { account: row.account, device: row.device, handle: row.handle.clone() };
        self.profiles.set_own(row.account);
        if let Some(keyring) = self.encryption.keyring_mut() {
            keyring.set_device(row.account, row.device);
        }
    }

    pub(super) fn set_tag(&mut self, tag: Option<PostTag>) {
        self.tag = tag;
    }

    pub(super) fn watch(&mut self, io: &mut Io, accounts: Vec<AccountId>) {
        self.profiles.watch(io, accounts);
    }

    pub(super) fn presence_received(&mut self, io: &mut Io, messages: &[Presence]) {
        self.profiles.presence_received(io, messages);
    }

    pub(super) fn profiles_changed(&mut self, changed: &ProfilesChanged) {
        self.profiles.changed(changed);
    }

    pub(super) fn avatar_changed(&mut self, io: &mut Io, avatar: Option<AvatarId>) {
        self.profiles.avatar_changed(io, avatar);
    }

    pub(super) fn link_event(&mut self, io: &mut Io, event: LinkEvent) {
        match event {
            LinkEvent::Began(connection, inbox) => {
                self.connection = Some(connection);
                self.open_inbox(io, inbox);
                self.subscriptions.reselect = true;
            }
            LinkEvent::Welcomed(session) => {
                self.session = Some(session);
                self.profiles.session_began();
                self.subscriptions.welcomed();
            }
            // The next session repeats what was not answered.
            LinkEvent::Ended => {
                (self.connection, self.session) = (None, None);
                self.inbox.session_over();
                self.previews = previews::Previews::default();
                self.subscriptions_lost(io);
                self.requests_lost();
                self.fetches_lost();
                self.deliveries = deliveries::Deliveries::default();
                self.preferences_lost();
                self.profiles.session_over();
                self.healing.session_over();
                self.encryption.session_over();
                self.store_acknowledged(io);
            }
            LinkEvent::Answered { sent_ms, inbox_version } => {
                self.inbox.announced = Some((sent_ms, inbox_version));
                self.files.uploads.round_trip(sent_ms, io.now_ms());
            }
            LinkEvent::NetworkChanged => self.files.uploads.interrupt(),
            // Commands from the time of the pause get their full time-out.
            LinkEvent::Resumed => {
                self.renew_requests(io);
                self.renew_older(io);
            }
            // Queued posts stay in the store.
            LinkEvent::Closed(code) => {
                self.closed = Some(code);
                for conv in self.all.values_mut() {
                    for call in std::mem::take(&mut conv.calls).into_values().flatten() {
                        io.act(Action::Ended { call, outcome: Err(Error::Closed(code)) });
                    }
                }
                for call in self.unanswered_calls() {
                    self.done(io, call, Err(Error::Closed(code)));
                }
            }
        }
    }

    /// Does the work that is due, except for the control stream. Uploads go to `places` with the
    /// access token. They stop without `places`.
    pub(super) fn advance(&mut self, io: &mut Io, places: Option<&Places>, token: &str) {
        self.advance_inbox(io);
        self.advance_expiry(io);
        self.advance_healing(io);
        self.advance_encryption(io);
        self.advance_subscriptions(io);
        self.advance_files(io, places, token);
        self.advance_preferences(io);
        self.advance_deliveries(io);
        self.advance_previews(io);
        self.advance_fetches(io);
        self.time_out_calls(io);
    }

    /// Sends the requests that are due, and answers commands whose effect has arrived.
    pub(super) fn advance_control(&mut self, io: &mut Io) {
        self.advance_requests(io);
        self.advance_decisions(io);
        self.profiles.end_statuses(io);
    }

    pub(super) fn settle(&mut self, call: CallId) {
        self.settling.push(call);
    }

    /// Answers [`Command::Settle`](super::Command::Settle) when the server has acknowledged
    /// everything, or if there is no session.
    pub(super) fn advance_settling(&mut self, io: &mut Io) {
        let is_settled = || !self.is_reporting() && self.all.values().all(|conv| conv.is_settled());
        if !self.settling.is_empty() && (self.session.is_none() || is_settled()) {
            for call in std::mem::take(&mut self.settling) {
                io.done(call, Ok(Answer::Done));
            }
        }
    }

    /// Updates the feeds, and tells the app what it has to read again.
    pub(super) fn report_updates(&mut self, io: &mut Io) {
        self.advance_feeds(io);
        for id in std::mem::take(&mut self.updated) {
            io.act(Action::Updated(id));
        }
        if std::mem::take(&mut self.list_updated) {
            io.act(Action::ListUpdated);
        }
    }

    fn session_id(&self) -> Option<ConnectionId> {
        self.session.as_ref().map(|session| session.id)
    }

    fn done(&mut self, io: &mut Io, call: CallId, result: Result<Answer, Error>) {
        if call == healing::COMPARE {
            // Only a read that has failed ends here.
            return self.compare_later(io);
        }
        if IS_BUILT && call == encryption::READ_TARGET {
            return self.target_read(result);
        }
        self.edits.remove(&call);
        io.done(call, result);
    }
}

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
//! | `encryption` | keys, commits, and the sealing and opening of messages |
//! | `expiry` | disappearing messages |
//! | `table`, `events` | the conversations; the path of an event into them |
//! | `deliveries` | reports of stored messages, for conversations without a stream |
//! | `items` | posts, edits, deletions and reactions, also before a message is posted |
//! | `typing` | who is typing |
//! | `files` | uploads for the outbox, and when the shell deletes files |
//! | `decisions` | commands that wait until the list shows their effect |
//! | `preferences` | preferences that have to be sent |
//! | `flags` | the archive, favourites, and the mark "unread" |
//! | `stored` | the effects of a completed write |
//! | `reading` | reads from the store for the app |
//! | `feeds` | lists that the app receives as changes |

mod decisions;
mod deliveries;
mod encryption;
mod events;
mod expiry;
mod feeds;
mod files;
mod flags;
mod healing;
pub(super) mod history;
mod inbox;
mod items;
mod jumps;
mod preferences;
mod previews;
mod reading;
mod requests;
mod stored;
mod subscriptions;
mod table;
mod typing;

use rove_protocol::ids::PostTag;
use rove_protocol::registry::ErrorCode;

use crate::client::io::{Io, LinkEvent, Session};
use crate::client::{Answer, CallId, ConnectionId, Options};
use crate::encryption::IS_BUILT;
use crate::error::Error;
use crate::inbox::InboxCursors;
use crate::places::Places;
use crate::store::{Loaded, RESTORE};
pub use feeds::{FeedId, Shows};
use healing::Healing;
use inbox::Inbox;
pub use items::ItemChange;
pub use reading::{Query, Rows};
use table::Changed;
pub use table::{Conversation, Filter};
pub(super) use table::{Table, mentions, view};

#[derive(Debug, Default)]
pub(super) struct Conversations {
    table: Table,
    /// The connection on which streams may be opened, also before `Welcome`.
    connection: Option<ConnectionId>,
    session: Option<Session>,
    closed: Option<ErrorCode>,

    /// The tag of [`Command::Tagged`](super::Command::Tagged), while its command runs.
    tag: Option<PostTag>,
    /// Unanswered calls of [`Command::Settle`](super::Command::Settle).
    settling: Vec<CallId>,

    inbox: Inbox,
    previews: previews::Previews,
    healing: Healing,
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
    edits: items::Edits,
    files: files::Files,
    reads: reading::Reads,
    feeds: feeds::Feeds,
}

impl Conversations {
    pub(super) fn new(options: &Options, mut loaded: Loaded) -> Self {
        let mut cursors = std::mem::take(&mut loaded.inbox);
        cursors.retain(|(partition, _)| *partition != RESTORE);
        let mut new = Self { inbox: Inbox::new(InboxCursors::new(cursors)), ..Self::default() };
        for row in &loaded.outbox {
            new.files.keep(row.conversation, &row.item, false);
        }
        new.table = Table::new(options, loaded);
        for id in new.table.ids() {
            new.want_stream(id);
        }
        new
    }

    pub(super) fn table(&self) -> &Table {
        &self.table
    }

    pub(super) fn table_mut(&mut self) -> &mut Table {
        &mut self.table
    }

    /// Gives the changes of the table to the upper layers. Their reactions may add more.
    pub(super) fn react(&mut self, io: &mut Io) {
        while let Some((id, changed)) = self.table.next_change() {
            match &changed {
                Changed::Row => {
                    self.want_stream(id);
                }
                Changed::Event(event) => {
                    self.unarchive_by_event(io, id, event);
                    self.note_erasure(id, event);
                }
                Changed::Listed(listing) => {
                    self.want_previews(io, id, &listing.named);
                    self.unarchive_by_line(io, id, listing.head, &listing.details);
                    if self.table.get(id).is_some_and(Conversation::is_uncounted) {
                        self.counting.uncounted.insert(id);
                    }
                    self.plan_report(io, id);
                    self.wake(io, id);
                }
                Changed::Outbox(resolved) => {
                    self.files.outbox_changed(id, resolved);
                    self.want_stream(id);
                }
                Changed::Queued => {
                    self.subscriptions.wanted.used(id);
                    self.wake(io, id);
                }
                Changed::Sendable => self.wake(io, id),
                Changed::Preference => _ = self.preferences.unsent.insert(id),
                Changed::Block => self.inbox.awaits_counts = true,
                _ => {}
            }
            self.feeds.changed(io, &mut self.table, id, &changed);
        }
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

    pub(super) fn set_tag(&mut self, tag: Option<PostTag>) {
        self.tag = tag;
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
                self.table.profiles_mut().session_began();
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
                self.table.profiles_mut().session_over();
                self.healing.session_over();
                self.encryption.session_over();
                self.table.store_acknowledged(io);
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
                self.table.end_calls(io, code);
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
        self.react(io);
        self.advance_healing(io);
        self.react(io);
        self.advance_encryption(io);
        self.react(io);
        self.advance_subscriptions(io);
        self.react(io);
        self.advance_files(io, places, token);
        self.react(io);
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
        self.table.profiles_mut().end_statuses(io);
    }

    pub(super) fn settle(&mut self, call: CallId) {
        self.settling.push(call);
    }

    /// Answers [`Command::Settle`](super::Command::Settle) when the server has acknowledged
    /// everything, or if there is no session.
    pub(super) fn advance_settling(&mut self, io: &mut Io) {
        let is_settled = || !self.is_reporting() && self.table.iter().all(Conversation::is_settled);
        if !self.settling.is_empty() && (self.session.is_none() || is_settled()) {
            for call in std::mem::take(&mut self.settling) {
                io.done(call, Ok(Answer::Done));
            }
        }
    }

    /// Updates the feeds, and tells the app what it has to read again.
    pub(super) fn report_updates(&mut self, io: &mut Io) {
        self.advance_feeds(io);
        self.table.tell_app(io);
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

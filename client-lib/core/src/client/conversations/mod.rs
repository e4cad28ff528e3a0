//! The conversations of the account, and the lists that the app shows of them. This part knows the
//! session only from the events of the link.
//!
//! | module | contents |
//! |---|---|
//! | `exchange`, `answers` | the streams of the session; who gets an answer |
//! | `table`, `events` | the conversations; the path of an event into them |

mod answers;
mod base;
mod events;
mod exchange;
pub(super) mod features;
mod table;

use rove_protocol::message::{LineDetails, Restore};

use crate::client::io::{Io, LinkEvent, Session};
use crate::client::{Answer, CallId, Options};
use crate::places::Places;
use crate::store::Loaded;
use base::Base;
use exchange::{Exchange, RequestTicket};
use features::calls::Calls;
use features::counting::Counting;
use features::deliveries::Deliveries;
use features::encryption::Encryption;
use features::feeds::Feeds;
pub use features::feeds::{FeedId, Shows};
use features::files::Files;
use features::flags::Flags;
use features::healing::Healing;
use features::last_messages::LastMessages;
use features::names::Names;
use features::pages::Pages;
pub use features::posts::ItemChange;
use features::posts::Posts;
use features::preferences::Preferences;
use features::transfer::Transfer;
use features::{Feature, expiry};
pub use table::{Conversation, Filter};
pub(super) use table::{Table, mentions, view};

#[derive(Debug, Default)]
pub(super) struct Conversations {
    pub(super) base: Base,

    /// Unanswered calls of [`Command::Settle`](super::Command::Settle).
    settling: Vec<CallId>,

    names: Names,
    calls: Calls,
    flags: Flags,
    preferences: Preferences,
    counting: Counting,
    deliveries: Deliveries,
    last_messages: LastMessages,
    pub(super) files: Files,
    pub(super) feeds: Feeds,
    pub(super) pages: Pages,
    healing: Healing,
    pub(super) posts: Posts,
    pub(super) transfer: Transfer,
    pub(super) encryption: Encryption,
}

impl Conversations {
    pub(super) fn new(options: &Options, mut loaded: Loaded) -> Self {
        let files = Files::new(&loaded);
        let cursors = std::mem::take(&mut loaded.inbox);
        let table = Table::new(options, loaded);
        let exchange = Exchange::new(&table, cursors);
        Self { base: Base { table, exchange }, files, ..Self::default() }
    }

    /// Returns the features that react to changes, and what they work with.
    fn features(&mut self) -> (&mut Base, [&mut dyn Feature; 13]) {
        (
            &mut self.base,
            [
                &mut self.encryption,
                &mut self.transfer,
                &mut self.healing,
                &mut self.pages,
                &mut self.feeds,
                &mut self.files,
                &mut self.last_messages,
                &mut self.deliveries,
                &mut self.counting,
                &mut self.preferences,
                &mut self.flags,
                &mut self.calls,
                &mut self.names,
            ],
        )
    }

    /// Gives the changes of the table to the upper layers. Their reactions may add more.
    pub(super) fn react(&mut self, io: &mut Io) {
        while let Some((id, changed)) = self.base.table.next_change() {
            self.base.exchange.inbox.changed(&changed);
            self.base.exchange.subscriptions.changed(io, &mut self.base.table, id, &changed);
            let (base, features) = self.features();
            for feature in features {
                feature.changed(io, base, id, &changed);
            }
        }
    }

    pub(super) fn is_up_to_date(&self) -> bool {
        self.counting.is_done_once() && self.last_messages.is_done_once() && self.base.exchange.doubts.is_empty()
    }

    /// Handles the restore that a `Welcome` names. Returns whether the session must begin again.
    pub(super) fn cluster_restored(&mut self, io: &mut Io, restore: Restore) -> bool {
        let Some(begins_again) = self.healing.restored(io, &mut self.base, restore) else { return false };
        self.encryption.doubt_packages(&mut self.base);
        begins_again
    }

    pub(super) fn link_event(&mut self, io: &mut Io, event: &LinkEvent) {
        self.base.exchange.link_event(io, &mut self.base.table, event);
        let (base, features) = self.features();
        for feature in features {
            feature.link_event(io, base, event);
        }
    }

    /// Does the work that is due, except for the control stream. Uploads go to `places` with the
    /// access token. They stop without `places`.
    pub(super) fn advance(&mut self, io: &mut Io, places: Option<&Places>, token: &str) {
        self.base.exchange.advance_inbox(io);
        expiry::advance(io, &mut self.base, &mut self.feeds);
        self.react(io);
        while let Some(line) = self.healing.advance(io, &mut self.base) {
            let details = LineDetails::of(&line.extensions);
            self.take_line(io, line, details);
        }
        self.react(io);
        self.encryption.advance(io, &mut self.base);
        self.react(io);
        for id in self.base.exchange.due_streams(io, &mut self.base.table, |id| self.encryption.holds_stream(id)) {
            self.base.exchange.open_stream(io, &mut self.base.table, id);
            self.encryption.seal(io, &mut self.base, &self.feeds, id);
            self.base.exchange.send_posts(io, &mut self.base.table, id);
        }
        self.react(io);
        self.files.advance(io, &mut self.base, places, token);
        self.react(io);
        self.preferences.advance(io, &mut self.base);
        self.deliveries.advance(io, &mut self.base, !self.settling.is_empty());
        self.last_messages.advance(io, &mut self.base);
        self.pages.advance(io, &mut self.base, &mut self.feeds);
        self.posts.advance(io, &self.pages);
        self.counting.advance(io, &mut self.base);
        if let Some(connection) = self.base.exchange.session_id() {
            self.base.exchange.fetches.send(io, connection);
        }
        self.base.exchange.requests.time_out_calls(io);
    }

    /// Sends the requests that are due, and answers commands whose effect has arrived.
    pub(super) fn advance_control(&mut self, io: &mut Io) {
        if let Some(&Session { control, minor, .. }) = self.base.exchange.session() {
            self.names.advance(&mut self.base);
            while let Some(refusal) = self.base.exchange.requests.unsupported(minor) {
                // Only the body of a success can be invalid.
                _ = self.answered(io, refusal);
            }
            self.base.exchange.requests.send(io, control);
        }
        self.calls.advance(io, &mut self.base);
        self.base.table.profiles_mut().end_statuses(io);
    }

    pub(super) fn settle(&mut self, call: CallId) {
        self.settling.push(call);
    }

    /// Answers [`Command::Settle`](super::Command::Settle) when the server has acknowledged
    /// everything, or if there is no session.
    pub(super) fn advance_settling(&mut self, io: &mut Io) {
        let is_settled = || {
            !self.base.exchange.requests.has(RequestTicket::Delivered)
                && self.base.table.iter().all(Conversation::is_settled)
        };
        if !self.settling.is_empty() && (self.base.exchange.session().is_none() || is_settled()) {
            for call in std::mem::take(&mut self.settling) {
                io.done(call, Ok(Answer::Done));
            }
        }
    }

    /// Updates the feeds, and tells the app what it has to read again.
    pub(super) fn report_updates(&mut self, io: &mut Io) {
        self.feeds.advance(io, &mut self.base);
        self.base.table.tell_app(io);
    }
}

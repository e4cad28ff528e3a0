//! The conversations of the account, and the lists that the app shows of them. This part knows the
//! session only from the events of the link.
//!
//! It has three layers, and calls go only downwards:
//!
//! | module | contents |
//! |---|---|
//! | `features` | everything that the app can do or see |
//! | `exchange` | the streams of the session, and the questions that wait for the server |
//! | `table` | the conversations, names and keys. It records each change |
//!
//! [`Conversations`] owns the layers. It takes what a lower one returns or records, and gives it to
//! the upper ones:
//!
//! | module | contents |
//! |---|---|
//! | this one | changes of the table, and events of the link |
//! | `events` | the events of the logs |
//! | `loads` | the loads of the features, with their rows and pages |
//! | `answers` | the responses to requests, by their tickets, and the ends of writes |
//! | `work` | the work that is due |
//!
//! A feature sees a change after the step that made it, but before the next event of the log and
//! before the transaction. The table has the keyring and the exchange has the doubts about logs,
//! because most features ask about them. The app is sometimes told of a change that it cannot see.

mod answers;
mod base;
mod events;
mod exchange;
pub(super) mod features;
mod loads;
mod table;
mod work;

use rove_protocol::message::Restore;

use crate::client::io::{Io, LinkEvent};
use crate::client::{CallId, Options};
use crate::storage::store::Loaded;
use base::Base;
use exchange::Exchange;
use features::Feature;
pub use features::feeds::{FeedId, Shows};
pub use features::posts::ItemChange;
pub use table::{Conversation, ConversationQuery, Filter};
pub(super) use table::{Table, handles, lost, mentions, view, witness};

#[derive(Debug, Default)]
pub(super) struct Conversations {
    pub(super) base: Base,
    pub(super) loader: features::loader::Loader,
    /// Unanswered calls of [`Command::Settle`](super::Command::Settle).
    settling: Vec<CallId>,

    pub(super) posts: features::posts::Posts,
    pub(super) feeds: features::feeds::Feeds,
    pub(super) fills: features::pages::Fills,
    pub(super) watches: features::watches::Watches,
    pub(super) streamed: features::streamed::Streamed,
    pub(super) files: features::files::Files,
    pub(super) encryption: features::encryption::Encryption,
    pub(super) linking: features::linking::Linking,
    pub(super) expiry: features::expiry::Expiry,
    earlier_messages: features::earlier_messages::EarlierMessages,
    healing: features::healing::Healing,
    calls: features::calls::Calls,
    resolving: features::resolving::Resolving,
    names: features::names::Names,
    flags: features::flags::Flags,
    preferences: features::preferences::Preferences,
    counting: features::counting::Counting,
    deliveries: features::deliveries::Deliveries,
    erasures: features::erasures::Erasures,
    replacements: features::replacements::Replacements,
    last_messages: features::last_messages::LastMessages,
    shortcut: features::shortcut::Shortcut,
}

/// Calls a method of [`Feature`] on all features that react to changes, in this order. Without
/// trait objects, a feature that ignores a change costs almost nothing.
macro_rules! each_feature {
    ($all:ident, $method:ident $arguments:tt) => {
        each_feature!($all, $method $arguments:
            feeds fills watches files expiry earlier_messages encryption linking healing calls resolving names flags
            preferences counting deliveries erasures replacements last_messages shortcut streamed
        )
    };
    ($all:ident, $method:ident $arguments:tt: $($feature:ident)*) => {{
        $( each_feature!($all.$feature, $method $arguments); )*
    }};
    ($all:ident.$feature:ident, $method:ident($io:expr, $($argument:expr),*)) => {
        Feature::$method(&mut $all.$feature, $io, &mut $all.base, $($argument),*)
    };
}

impl Conversations {
    pub(super) fn new(options: &Options, loaded: Loaded) -> Self {
        let files = features::files::Files::new(&loaded);
        let cursors = loaded.inbox.clone();
        // Every release stores the node of its first `Welcome`.
        let was_welcomed = !loaded.nodes.is_empty();
        let table = Table::new(options, loaded);
        let exchange = Exchange::new(&table, cursors, was_welcomed);
        Self { base: Base { table, exchange }, files, ..Self::default() }
    }

    /// Gives the changes of the table to the upper layers. Their reactions may add more.
    pub(super) fn react(&mut self, io: &mut Io) {
        while let Some((id, changed)) = self.base.table.next_change() {
            self.base.exchange.inbox.changed(&changed);
            self.base.exchange.subscriptions.changed(io, &mut self.base.table, id, &changed);
            each_feature!(self, changed(io, id, &changed));
        }
    }

    pub(super) fn close_feed(&mut self, feed: FeedId) {
        self.feeds.close(feed);
        self.watches.close(feed);
        self.streamed.close(feed);
    }

    pub(super) fn is_up_to_date(&self) -> bool {
        self.counting.is_done_once()
            && self.earlier_messages.is_done_once()
            && self.erasures.is_done_once()
            && self.last_messages.is_done_once()
            && self.base.exchange.doubts.is_empty()
    }

    /// Returns whether a feed waits for the server, and reads from the store afterwards.
    pub(super) fn waits_to_read(&self) -> bool {
        self.base.exchange.scrolls.values().any(|scroll| scroll.is_for_feed)
    }

    /// Handles the restore that a `Welcome` names. Returns whether the session must begin again.
    pub(super) fn cluster_restored(&mut self, io: &mut Io, restore: Restore) -> bool {
        let Some(begins_again) = self.healing.restored(io, &mut self.base, restore) else { return false };
        features::undone_blocks::restored(io, &self.base);
        self.encryption.doubt_packages(&mut self.base);
        begins_again
    }

    pub(super) fn link_event(&mut self, io: &mut Io, event: &LinkEvent) {
        self.base.exchange.link_event(io, &mut self.base.table, event);
        match event {
            LinkEvent::Ended => self.loader.session_over(),
            LinkEvent::Migrated => self.shortcut.take(&mut self.loader),
            _ => {}
        }
        each_feature!(self, link_event(io, event));
    }
}

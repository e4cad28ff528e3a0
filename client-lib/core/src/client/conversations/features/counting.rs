//! Fetches missing events if it is unknown how many of them are unread messages.
//!
//! This happens for a moment after the user has read something here, until the server knows about
//! it, and for an inbox entry without the extension `Unread`.

use std::collections::BTreeSet;

use rove_protocol::ids::ConversationId;

use super::Feature;
use super::loader::{Handle, Load, Loader};
use crate::client::conversations::base::Base;
use crate::client::conversations::table::{Changed, Concern, Conversation};
use crate::client::io::{Io, LinkEvent};
use crate::small;

/// The shortest time between two counts. A busy conversation causes one page in this time, and not
/// one for each inbox entry.
const COUNT_EVERY_MS: u64 = 10_000;

/// The conversations whose unread messages have to be counted.
#[derive(Debug, Default)]
pub(crate) struct Counting {
    /// Conversations with missing events that the server has not counted.
    uncounted: BTreeSet<ConversationId>,
    /// Whether the first count of this session is complete.
    is_done_once: bool,
    round: Handle<()>,
    not_before_ms: u64,
}

impl Counting {
    pub(crate) fn is_done_once(&self) -> bool {
        self.is_done_once
    }

    /// Begins the next count, if it is due.
    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base, loader: &mut Loader) {
        if !base.exchange.has_all_lines() || self.round.is_running() {
            return;
        }
        if !self.uncounted.is_empty() {
            if self.not_before_ms <= io.now_ms() {
                self.not_before_ms = io.now_ms() + COUNT_EVERY_MS;
                let ids = std::mem::take(&mut self.uncounted);
                self.round = loader.start(move |load| count(load, ids));
                return;
            }
            io.wake_at(self.not_before_ms);
        }
        if !std::mem::replace(&mut self.is_done_once, true) {
            base.table.show_list_again();
        }
    }
}

/// Fetches the missing events of these conversations. One whose page is not taken counts as done.
async fn count(mut load: Load, ids: BTreeSet<ConversationId>) {
    for id in ids {
        let mut last_at = None;
        loop {
            load.until(|base| base.exchange.has_all_lines()).await;
            let Some(fetch) = load.base.exchange.missing(&load.base.table, id) else { break };
            if last_at.replace(fetch.at) == Some(fetch.at) || load.catch_up_unread(fetch).await != Ok(true) {
                break;
            }
        }
        load.base.table.show_again(id);
    }
}

impl Feature for Counting {
    fn changed(&mut self, _: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        if matches!(changed, Changed::Listed(_)) && base.table.get(id).is_some_and(Conversation::is_uncounted) {
            self.uncounted.insert(id);
        }
    }

    fn link_event(&mut self, _: &mut Io, base: &mut Base, event: &LinkEvent) {
        if let LinkEvent::Ended = event {
            self.round.cancel();
            *self = Self { uncounted: small::tree(base.table.ids_with(Concern::Uncounted)), ..Self::default() };
        }
    }
}

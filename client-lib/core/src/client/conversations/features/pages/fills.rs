//! Completes the first list of a timeline if the device's range has too few items for it.
//!
//! That list comes from the store and never waits for the server. The missing items follow as
//! changes, once the conversation is up to date.

use rove_protocol::ids::Seq;

use super::RELOADED_ITEMS;
use super::more::{Wanted, load_items};
use crate::client::conversations::base::Base;
use crate::client::conversations::features::Feature;
use crate::client::conversations::features::feeds::Feeds;
use crate::client::conversations::features::loader::{Handle, Loader};
use crate::client::io::{Io, LinkEvent};
use crate::error::Error;
use crate::feed::timeline::End;
use crate::ids::FeedId;

#[derive(Debug, Default)]
pub(crate) struct Fills {
    /// At most one for each open timeline, with the items that the app has asked for.
    waiting: Vec<(FeedId, usize)>,
    running: Option<(FeedId, usize)>,
    load: Handle<Result<bool, Error>>,
}

impl Fills {
    /// Plans a fill, if the app asks for the first items of a timeline.
    pub(crate) fn add(&mut self, feeds: &mut Feeds, feed: FeedId, items: usize) {
        if feeds.timeline(feed).is_some_and(|(_, timeline)| timeline.range().is_none() && timeline.extends_store()) {
            self.waiting.push((feed, items.max(1)));
        }
    }

    pub(crate) fn advance(&mut self, base: &Base, feeds: &mut Feeds, loader: &mut Loader) {
        if self.load.is_running() {
            return;
        }
        let again = feeds.restart_incomplete().map(|feed| (feed, Wanted::new(End::Older, RELOADED_ITEMS)));
        if let Some((feed, wanted)) = again.or_else(|| self.next(base, feeds)) {
            // The user has not scrolled, so a full timeline keeps its newest lines.
            self.load = loader.start(move |load| load_items(load, feed, wanted, End::Newer));
        }
    }

    /// Ends the running fill, and returns the next one that is due.
    fn next(&mut self, base: &Base, feeds: &mut Feeds) -> Option<(FeedId, Wanted)> {
        let mut next = None;
        self.running = None;
        self.waiting.retain(|&(feed, items)| {
            let Some((id, timeline)) = feeds.timeline(feed) else { return false };
            let held = base.table.get(*id).map(|conv| conv.row.held).unwrap_or_default();
            let from = timeline.range().map_or(Seq(u64::MAX), |(from, _)| from);
            if next.is_some() || from > held.cursor || !held.is_up_to_date() || base.exchange.session().is_none() {
                return true;
            }
            // The device cannot open the encrypted messages before its range.
            if from > Seq(1) && timeline.follows() && !base.table.opens(*id) {
                let wanted = Wanted::new(End::Older, items).after(timeline.lines(), held.cursor.0 - from.0 + 1);
                next = wanted.map(|wanted| (feed, wanted));
                self.running = wanted.map(|_| (feed, items));
            }
            false
        });
        next
    }
}

impl Feature for Fills {
    fn link_event(&mut self, _: &mut Io, _: &mut Base, event: &LinkEvent) {
        if let LinkEvent::Ended = event {
            self.waiting.extend(self.running.take());
        }
    }
}

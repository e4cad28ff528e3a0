//! Completes the first list of a timeline if the device's range has too few items for it.
//!
//! That list comes from the store and never waits for the server. The missing items follow as
//! changes, once the conversation is up to date.

use rove_protocol::ids::Seq;

use super::loaded::Wanted;
use crate::client::conversations::base::Base;
use crate::client::conversations::features::feeds::Feeds;
use crate::feed::timeline::End;
use crate::ids::FeedId;

#[derive(Debug, Default)]
pub(super) struct Fills {
    /// At most one for each open timeline, with the items that the app has asked for.
    waiting: Vec<(FeedId, usize)>,
    running: Option<(FeedId, usize)>,
}

impl Fills {
    pub(super) fn add(&mut self, feed: FeedId, items: usize) {
        self.waiting.push((feed, items));
    }

    pub(super) fn session_over(&mut self) {
        self.waiting.extend(self.running.take());
    }

    /// Ends the running fill, and returns the next one that is due.
    pub(super) fn next(&mut self, base: &Base, feeds: &mut Feeds) -> Option<(FeedId, Wanted)> {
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

//! Removes disappearing messages at their time. The server sends no event for this.

use super::Conversations;
use crate::client::io::Io;

/// The longest wait for an expiry. After 1 h the client looks at the clock again, which the user
/// may have set.
const LONGEST_WAIT_MS: u64 = 3_600_000;

impl Conversations {
    pub(super) fn advance_expiry(&mut self, io: &mut Io) {
        if self.base.exchange.closed().is_some() {
            return;
        }
        let now_ms = self.base.exchange.time_ms(io);
        let mut next_ms = self.base.table.expire_until(io, now_ms);
        // Feeds also have messages that are not stored.
        for (id, timeline) in self.feeds.timelines.values_mut() {
            if timeline.expire(now_ms) {
                self.base.table.show_again(*id);
            }
            next_ms = next_ms.min(timeline.next_expiry_ms());
            let Some(conv) = self.base.table.get(*id) else { continue };
            // Older servers count expired messages, which leave no item that the app could mark.
            let (row, held) = (&conv.row, conv.row.held);
            let is_counted = row.server_count.unheld > Some(0) && held.is_up_to_date() && row.read < held.cursor;
            if is_counted && timeline.ends_by(row.read) {
                self.base.table.mark_read(io, *id, held.cursor);
            }
        }
        if next_ms < u64::MAX {
            io.wake_at(io.now_ms() + next_ms.saturating_sub(now_ms).min(LONGEST_WAIT_MS));
        }
    }
}

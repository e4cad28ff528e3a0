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
        let next_ms = self.base.table.expire_until(io, now_ms);
        // Feeds also have messages that are not stored.
        let next_ms = next_ms.min(self.feeds.expire(io, &mut self.base, now_ms));
        if next_ms < u64::MAX {
            io.wake_at(io.now_ms() + next_ms.saturating_sub(now_ms).min(LONGEST_WAIT_MS));
        }
    }
}

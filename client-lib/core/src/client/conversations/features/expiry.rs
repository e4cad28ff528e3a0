//! Removes disappearing messages at their time. The server sends no event for this.

use super::feeds::Feeds;
use crate::client::conversations::base::Base;
use crate::client::io::Io;

/// The longest wait for an expiry. After 1 h the client looks at the clock again, which the user
/// may have set.
const LONGEST_WAIT_MS: u64 = 3_600_000;

pub(crate) fn advance(io: &mut Io, base: &mut Base, feeds: &mut Feeds) {
    if base.exchange.closed().is_some() {
        return;
    }
    let now_ms = base.exchange.time_ms(io);
    let next_ms = base.table.expire_until(io, now_ms);
    // Feeds also have messages that are not stored.
    let next_ms = next_ms.min(feeds.expire(io, base, now_ms));
    if next_ms < u64::MAX {
        wake_for_expiry(io, next_ms.saturating_sub(now_ms));
    }
}

pub(super) fn wake_for_expiry(io: &mut Io, in_ms: u64) {
    io.wake_at(io.now_ms() + in_ms.min(LONGEST_WAIT_MS));
}

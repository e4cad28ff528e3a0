//! Tells a narrow link from a dead one. On a narrow link, one large frame silences each new
//! connection, however short the round trip is.

use super::Link;
use crate::client::io::Io;
use crate::requests::reconnect::STABLE_MS;

/// How many useless sessions in a row are replaced. Changes of the network rarely cause as many.
const USELESS_SESSIONS: u32 = 3;
/// How long a link counts as slow after its last silence: longer than the pauses of a conversation.
const SLOW_LINK_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub(super) struct Replacements {
    /// The sessions in a row that fell silent early, without an event since the one before.
    useless: u32,
    last_ms: u64,
    slow_until_ms: u64,
}

impl Replacements {
    fn replaced(&mut self, was_useless: bool, now_ms: u64) {
        self.last_ms = now_ms;
        self.useless = if was_useless { self.useless.saturating_add(1) } else { 0 };
        self.slow_until_ms = if self.useless >= USELESS_SESSIONS { now_ms + SLOW_LINK_MS } else { 0 };
    }

    /// Notes a silence that has ended by itself. A narrow link stays one.
    pub(super) fn was_silent(&mut self, now_ms: u64) {
        if self.is_narrow(now_ms) {
            self.slow_until_ms = now_ms + SLOW_LINK_MS;
        }
    }

    pub(super) fn is_narrow(&self, now_ms: u64) -> bool {
        now_ms < self.slow_until_ms
    }
}

impl Link {
    /// Notes the end of a session that has been silent since `since_ms`. Returns whether it was
    /// useless.
    pub(super) fn note_silent_end(&mut self, io: &Io, welcomed_at_ms: u64, since_ms: u64) -> bool {
        // A session that dies during a race counts once.
        if self.connections.replacements.last_ms == io.now_ms() {
            return self.connections.replacements.useless > 0;
        }
        let is_early = since_ms < welcomed_at_ms + self.time_outs().link_delay().allow_ms(STABLE_MS / 2, 3);
        let was_useless = is_early && !self.roaming.checks.is_active_since(self.connections.replacements.last_ms);
        self.connections.replacements.replaced(was_useless, io.now_ms());
        was_useless
    }
}

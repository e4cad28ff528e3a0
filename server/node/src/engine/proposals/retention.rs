//! Applies `keep_days` to the commands that add messages, wherever they come from. An import leaves
//! out older messages. Until the cluster's period covers old messages, each new one gets an expiry.
//!
//! The limit travels in the log beside the post, for two reasons. Apply must not read a setting of
//! its node (decision "Closed apply"). And the bytes of a post must not change: they identify a
//! repeat, which may reach a node with another limit.

use std::sync::atomic::{AtomicU64, Ordering};

use rove_core::command::ConversationCommand;

use crate::engine::handle::Node;

const DAY_S: u64 = 24 * 3_600;

#[derive(Default)]
pub(in crate::engine) struct Retention {
    /// 0 means for ever.
    keep_s: AtomicU64,
}

impl Node {
    /// Sets the period for the commands that this node proposes from now on. 0 means no limit.
    pub fn set_keep_days(&self, days: u64) {
        self.0.shared.retention.keep_s.store(days.saturating_mul(DAY_S), Ordering::Relaxed);
    }

    /// Returns the command with the limit, or `None` if no limit applies to it.
    pub(in crate::engine) fn limited(&self, command: &ConversationCommand) -> Option<ConversationCommand> {
        let keep_s = self.0.shared.retention.keep_s.load(Ordering::Relaxed);
        if keep_s == 0 {
            return None;
        }
        if self.policy().covers_old_messages {
            return command.skipping_old(keep_s);
        }
        command.limited(keep_s + self.clock().margin_ms() / 1_000)
    }
}

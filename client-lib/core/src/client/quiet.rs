//! The shell's part in quiet heartbeats, which [`heartbeat`](crate::connection::heartbeat)
//! explains.
//!
//! A library of QUIC only counts acknowledgements, and wakes no task for them. So the shell looks
//! at the count before it passes on the next event.

use super::{Client, ConnectionId};

/// A heartbeat that an acknowledgement of QUIC answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuietHeartbeat {
    pub connection: ConnectionId,
    number: u64,
}

impl Client {
    /// Allows quiet heartbeats. The shell must then call [`Client::acknowledged`].
    pub fn allow_quiet_heartbeats(&mut self) {
        self.link.sees_acknowledgements = true;
    }

    /// Returns the heartbeat that waits for an acknowledgement.
    pub fn quiet_heartbeat(&self) -> Option<QuietHeartbeat> {
        Some(QuietHeartbeat { connection: self.link.session_id()?, number: self.link.liveness.unanswered_quiet()? })
    }

    /// Reports that an acknowledgement has arrived since this heartbeat was sent. The next event
    /// acts on it.
    pub fn acknowledged(&mut self, heartbeat: QuietHeartbeat, clock_ms: u64) {
        if self.quiet_heartbeat() == Some(heartbeat) {
            self.link.liveness.acknowledged(clock_ms);
        }
    }
}

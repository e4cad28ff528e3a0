//! Lets a node check API keys against its own replica (decision "A lease for API keys").
//!
//! 1. A linearizable read of the directory gives the node a lease, from the moment when it began.
//! 2. A command that stops a key is answered [`OUTLASTS_LEASES`] after it is applied.
//!
//! So every lease that is still valid after the answer comes from a read that has seen the command.

use std::time::Duration;

use rove_protocol::ids::AccountId;

use super::DirectoryCommand;
use super::backends::BackendChange;

/// 1 s: a backend with some requests a second shares one read among them, and an operator hardly
/// notices the wait.
const LEASE: Duration = Duration::from_secs(1);

/// A tenth longer, for clocks that run at different speeds.
pub const OUTLASTS_LEASES: Duration = Duration::from_millis(1_100);

/// A reading of both clocks. The monotonic one may stand still while the machine is suspended, and
/// the wall clock may be set back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaseTime {
    pub monotonic: Duration,
    pub wall: Duration,
}

#[derive(Debug, Default)]
pub struct DirectoryLease {
    since: Option<LeaseTime>,
}

impl DirectoryLease {
    /// Notes the end of a linearizable read that `began` at this time.
    pub fn renew(&mut self, began: LeaseTime) {
        if self.since.is_none_or(|since| since.monotonic <= began.monotonic) {
            self.since = Some(began);
        }
    }

    /// Returns whether both clocks say that the lease lasts.
    pub fn is_valid(&self, now: LeaseTime) -> bool {
        let lasts = |since: Duration, now: Duration| (since..since + LEASE).contains(&now);
        self.since.is_some_and(|since| lasts(since.monotonic, now.monotonic) && lasts(since.wall, now.wall))
    }
}

impl DirectoryCommand {
    /// Returns the account whose API keys may stop working as before, if it is a bot.
    pub fn stops_keys_of(&self) -> Option<AccountId> {
        match self {
            Self::Backend { backend: account, change: BackendChange::RevokeKey { .. } }
            | Self::SuspendAccount { account }
            | Self::BanAccount { account }
            | Self::DeleteAccount { account, .. }
            | Self::SetBotToken { account, .. } => Some(*account),
            Self::RevokeDevice { actor, .. } => Some(actor.account),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(monotonic_ms: u64, wall_ms: u64) -> LeaseTime {
        LeaseTime { monotonic: Duration::from_millis(monotonic_ms), wall: Duration::from_millis(wall_ms) }
    }

    #[test]
    fn a_lease_ends_as_soon_as_either_clock_says_so() {
        let mut lease = DirectoryLease::default();
        assert!(!lease.is_valid(at(0, 0)));
        lease.renew(at(5_000, 70_000));
        // A slow read, which has begun earlier.
        lease.renew(at(3_000, 68_000));
        assert!(lease.is_valid(at(5_999, 70_999)));
        assert!(!lease.is_valid(at(6_000, 70_001)));
        assert!(!lease.is_valid(at(5_001, 71_000)), "the machine was suspended");
        assert!(!lease.is_valid(at(5_001, 69_999)), "the wall clock was set back");
    }
}

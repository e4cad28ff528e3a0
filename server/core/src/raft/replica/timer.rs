//! The election timer.
//!
//! The `raft` crate has one fixed timeout. So the replica decides which ticks count for it, while
//! heartbeats keep their interval:
//!
//! - The timeout grows with [`Replica::set_extra_ticks`], for distant or busy nodes.
//! - A candidate and a leader also get [`Replica::set_write_ticks`]: a vote and a handover wait for
//!   the disk of another node. A follower waits only for heartbeats, which need no disk.
//! - It doubles with each further election that ends without a result. The disk of a voter may be
//!   slower than this node knows.
//! - Without a leader, the timer stands still while the replica's own vote is being written. The
//!   election has not begun for the others until then.

use raft::{INVALID_ID, StateRole};
use rove_protocol::backoff::Backoff;

use super::Replica;
use crate::raft::config::ELECTION_TICKS;

/// Elections in a row that keep the usual timeout. Split votes are common, and need no more time.
const USUAL_ELECTIONS: u32 = 2;
/// The longest timeout, as a multiple of the usual one: from a quarter of a second to 8 s.
const MOST_GROWTH: u32 = 32;
/// Timeouts for which a leader that has resigned starts no election. The others need at most two.
const RESIGNED_TIMEOUTS: u64 = 3;

#[derive(Debug, Default)]
pub(super) struct ElectionTimer {
    extra_ticks: u32,
    write_ticks: u32,
    /// Grows by [`ELECTION_TICKS`] with each tick. A tick counts when this reaches the timeout.
    credit: u32,
    /// The elections that this replica has started since it last knew a leader.
    elections: u32,
    /// The term of the last one.
    term: u64,
    /// The tick until which the timer stands still, unless there is a leader.
    resigned_until: u64,
}

impl Replica {
    /// Lengthens the shortest election timeout by these ticks, and the longest in proportion.
    pub fn set_extra_ticks(&mut self, ticks: u32) {
        self.timer.extra_ticks = ticks;
    }

    /// Lengthens it further while this replica waits for the writes of other voters.
    pub fn set_write_ticks(&mut self, ticks: u32) {
        self.timer.write_ticks = ticks;
    }

    /// Returns the shortest election timeout, in ticks.
    pub(super) fn timeout_ticks(&self) -> u64 {
        let configured = self.config.election_ticks.start as u64;
        configured * u64::from(ELECTION_TICKS + self.timer.extra_ticks) / u64::from(ELECTION_TICKS)
    }

    /// Stops leading, without a write. The other voters then elect a successor.
    pub fn resign(&mut self) {
        if self.leads() {
            self.call_election();
            self.forget_leader();
            let timeout = self.timeout_ticks() + u64::from(self.timer.write_ticks);
            self.timer.resigned_until = self.ticks + RESIGNED_TIMEOUTS * timeout;
        }
    }

    pub(super) fn forget_leader(&mut self) {
        let raft = &mut self.raw.raft;
        raft.become_follower(raft.term, INVALID_ID);
    }

    /// Returns whether the present tick counts for the election timer.
    pub(super) fn tick_counts(&mut self) -> bool {
        let raft = &self.raw.raft;
        let timer = &mut self.timer;
        if raft.leader_id != INVALID_ID {
            timer.elections = 0;
            timer.resigned_until = 0;
        } else if self.ticks < timer.resigned_until || self.outstanding.iter().any(|write| write.votes) {
            return false;
        }
        let is_candidate = raft.state == StateRole::Candidate;
        if is_candidate && timer.term != raft.term {
            timer.term = raft.term;
            timer.elections = timer.elections.saturating_add(1);
        }
        let doublings = if is_candidate { timer.elections.saturating_sub(USUAL_ELECTIONS) } else { 0 };
        let usual = ELECTION_TICKS + timer.extra_ticks;
        let mut timeout = Backoff::new(usual, usual.saturating_mul(MOST_GROWTH)).delay(doublings);
        if is_candidate || raft.state == StateRole::Leader {
            timeout += timer.write_ticks;
        }
        timer.credit += ELECTION_TICKS;
        let counts = timer.credit >= timeout;
        timer.credit %= timeout;
        counts
    }

    /// Gives Raft a tick that counts only for the heartbeats of a leader.
    pub(super) fn tick_heartbeats(&mut self) {
        if self.leads() {
            let elapsed = std::mem::take(&mut self.raw.raft.election_elapsed);
            self.raw.tick();
            self.raw.raft.election_elapsed = elapsed;
        }
    }

    /// Lets a replica without a vote notice that its leader is gone. Raft does that only by an
    /// election.
    pub(super) fn forget_silent_leader(&mut self) {
        let raft = &self.raw.raft;
        let is_silent = raft.election_elapsed >= 2 * self.config.election_ticks.start;
        if is_silent && !raft.promotable() && raft.state == StateRole::Follower && raft.leader_id != INVALID_ID {
            self.forget_leader();
        }
    }
}

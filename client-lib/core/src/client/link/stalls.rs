//! Decides when to leave a node that answers heartbeats, but makes no progress.
//!
//! A node *stalls* if it sends no `Welcome` after the handshake, or if a question of the session
//! gets no answer, or only temporary errors. The client then opens a candidate at another node.
//!
//! An overloaded cluster and a slow link look the same at first, and moves make them worse. So:
//!
//! - The wait follows the measured answer times and the link, and has jitter.
//! - After the wait, the node must answer a new heartbeat, which shows that the link works.
//! - The wait grows with each move that has not helped.

use rove_protocol::backoff::Backoff;

use super::connections::Connection;
use super::time_outs::TimeOuts;
use crate::client::io::{Io, Stall};
use crate::connection::heartbeat::TRY_OTHERS_MS;
use crate::requests::link_delay::MAX_TIMEOUT_MS;

/// The least wait. A healthy cluster in three regions answers within 2 s. The waits at two stuck
/// nodes in a row take less than 10 s.
const STALL_MS: u64 = 3_000;
/// A wait that begins this long after the last move has another cause, and gets no backoff.
const CALM_MS: u64 = 30_000;
/// The round trips that `Welcome` may take on a slow link, behind the other streams.
const WELCOME_TRIPS: u64 = 6;

#[derive(Debug, Default)]
pub(super) struct Stalls {
    /// The moves in a row, and the attempts at one, after which the client still had to wait.
    moves: u32,
    /// When the last of them ended.
    moved_ms: u64,
    /// The random part of the next wait.
    random: Option<u64>,
    /// The node that owes a `Welcome`, and since when. A change of the carrier keeps this time.
    opening: Option<(String, u64)>,
    /// When the client last requested a heartbeat for a stall.
    checked_ms: u64,
}

/// The next step against a stall.
pub(super) enum Remedy {
    Heartbeat,
    /// Try other nodes, because a question has had no progress since this time.
    Move(u64),
}

/// How much the link adds to a wait.
#[allow(clippy::struct_field_names, reason = "the unit is a part of each name")]
pub(super) struct Delays {
    welcome_ms: u64,
    answer_ms: u64,
    round_trip_ms: u64,
}

impl Delays {
    /// `round_trip_ms` is that of the last heartbeat, which includes the queues of the link.
    pub(super) fn new(io: &Io, time_outs: &TimeOuts<'_>, round_trip_ms: Option<u64>) -> Self {
        let round_trip_ms = time_outs.lag_ms.max(round_trip_ms.unwrap_or(0));
        let usual_ms = time_outs.usual_silence_ms(io);
        let sending_ms = io.waits.sending_ms(0);
        // A heartbeat may overtake a long post, on a link that is narrow but has short queues.
        let queued_ms = if usual_ms > 0 { usual_ms + 2 * sending_ms } else { sending_ms / 4 };
        let welcome_ms = usual_ms.max(WELCOME_TRIPS * time_outs.lag_ms);
        Self { welcome_ms, answer_ms: 2 * round_trip_ms + queued_ms, round_trip_ms }
    }
}

impl Stalls {
    /// Returns since when the node of `current` has owed its oldest answer.
    pub(super) fn oldest_ms(&mut self, io: &Io, current: Option<&Connection>) -> Option<u64> {
        let attempt = current.filter(|current| current.welcome.is_none());
        self.opening.take_if(|(node, _)| attempt.is_none_or(|attempt| attempt.node != *node));
        let Some(attempt) = attempt else { return io.progress.oldest_ms(io.now_ms()) };
        if self.opening.is_none() && attempt.has_handshake() {
            self.opening = Some((attempt.node.clone(), io.now_ms()));
        }
        self.opening.as_ref().map(|(_, since_ms)| *since_ms)
    }

    /// Notes that a move is under way. The next wait begins at its end.
    pub(super) fn moving(&mut self, io: &Io) {
        self.moved_ms = io.now_ms();
    }

    /// Returns the step that is due. `oldest_ms` is from [`Stalls::oldest_ms`], and `proven_ms` is
    /// when the newest answered heartbeat was sent.
    pub(super) fn poll(&mut self, io: &mut Io, oldest_ms: u64, delays: &Delays, proven_ms: u64) -> Option<Remedy> {
        let now_ms = io.now_ms();
        if oldest_ms > self.moved_ms + CALM_MS || io.progress.settled_ms > self.moved_ms {
            self.moves = 0;
        }
        let wait_ms = self.wait_ms(io);
        let stall = match self.opening {
            Some((_, since_ms)) => {
                Stall { due_ms: since_ms.max(self.moved_ms) + wait_ms + delays.welcome_ms, since_ms }
            }
            None => io.progress.first_stall(self.moved_ms, wait_ms + delays.answer_ms, now_ms)?,
        };
        if now_ms < stall.due_ms {
            io.wake_at(stall.due_ms);
            return None;
        }
        if self.opening.is_some() || proven_ms >= stall.due_ms {
            (self.moves, self.moved_ms, self.random) = (self.moves.saturating_add(1), now_ms, None);
            return Some(Remedy::Move(stall.since_ms));
        }
        let again_ms = self.checked_ms + TRY_OTHERS_MS + 2 * delays.round_trip_ms;
        if self.checked_ms >= stall.due_ms && now_ms < again_ms {
            io.wake_at(again_ms);
            return None;
        }
        self.checked_ms = now_ms;
        Some(Remedy::Heartbeat)
    }

    /// Returns the wait on a good link. Moves multiply it by 1.5, 3, 6, …, and the jitter adds up
    /// to a quarter.
    fn wait_ms(&mut self, io: &mut Io) -> u64 {
        let usual_ms = STALL_MS.max(2 * io.progress.answer_ms(io.now_ms()));
        let grown_ms = usual_ms.max(Backoff::new(STALL_MS * 3 / 4, MAX_TIMEOUT_MS).delay(self.moves));
        let wait_ms = grown_ms.min(MAX_TIMEOUT_MS);
        wait_ms + wait_ms * (*self.random.get_or_insert_with(|| io.random()) % 256) / 1_024
    }
}

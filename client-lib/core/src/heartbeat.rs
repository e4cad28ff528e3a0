//! Decides when to send a heartbeat, when to try another node, and when a connection is dead.
//!
//! The client sends a heartbeat at the server's interval while the app is in the foreground.
//! Everything that arrives from the node proves that the connection works, even a late answer. If
//! nothing arrives, the client acts in three steps:
//!
//! 1. **After 1 s without an answer** to a request or post, or when two heartbeats are unanswered:
//!    it also connects to another node, and keeps its session
//!    ([`Heartbeats::should_try_others`]). If the other node answers first, the session moves
//!    there. [`failover`](crate::failover) limits how often this happens.
//! 2. **After 2 s without an answer** to a request or post: it sends a heartbeat, even if the
//!    interval has not passed.
//! 3. **When three heartbeats are unanswered**, sent 2 s apart: the connection is dead, and the
//!    client reconnects. QUIC's idle time-out would take 60 s.
//!
//! [`path`](crate::path) adds heartbeats that find a NAT that has forgotten the connection. In a
//! lively conversation, and on a connection that cannot move, one unanswered heartbeat is enough
//! for step 1. An app that listens in the background counts as in the foreground here.
//!
//! On a slow link, these waits are longer ([`Heartbeats::set_waits`]).

use std::collections::VecDeque;

use rove_protocol::limits;

/// The wait for an answer before the next heartbeat: far above a mobile round trip, but three of
/// them are still short for a user.
pub const PROBE_MS: u64 = 2_000;

/// Silence after which the client tries another node too: twice an election, and several
/// retransmissions on a good mobile path. An unnecessary attempt costs one handshake.
pub const TRY_OTHERS_MS: u64 = 1_000;
/// Unanswered heartbeats after which the client tries another node, even if it waits for nothing
/// else. One may be lost.
const TRY_OTHERS_UNANSWERED: u32 = 2;
/// Limit of the heartbeats whose times are kept: those of a race in a queue of 8 s.
const TIMED: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Beat {
    Send(u64),
    /// The connection is dead: reconnect.
    Dead,
    Wait,
}

#[derive(Debug, Clone)]
pub struct Heartbeats {
    interval_ms: u64,
    probe_ms: u64,
    try_others_ms: u64,
    number: u64,
    unanswered: u32,
    sent_at_ms: u64,
    due_ms: u64,
    active: bool,
    /// Whether the next heartbeat is due even in the background.
    probing: bool,
    /// Whether a heartbeat is due that does not count towards a dead connection.
    extra: bool,
    /// When the first of the unanswered heartbeats was sent.
    unanswered_since_ms: u64,
    /// The numbers and times of the heartbeats after the newest answered one.
    timed: VecDeque<(u64, u64)>,
}

impl Heartbeats {
    /// The first heartbeat is due at once: it shows the server that datagrams arrive.
    pub fn new(interval_ms: u64, now_ms: u64) -> Self {
        // Never more often than `PROBE_MS`, even if the server requests it.
        let interval_ms = interval_ms.max(PROBE_MS);
        Self {
            interval_ms,
            probe_ms: PROBE_MS,
            try_others_ms: TRY_OTHERS_MS,
            number: 0,
            unanswered: 0,
            sent_at_ms: now_ms,
            due_ms: now_ms,
            active: true,
            probing: false,
            extra: false,
            unanswered_since_ms: now_ms,
            timed: VecDeque::new(),
        }
    }

    /// Replaces [`PROBE_MS`] and [`TRY_OTHERS_MS`], also for a heartbeat that is unanswered.
    pub fn set_waits(&mut self, probe_ms: u64, try_others_ms: u64) {
        if self.unanswered > 0 && probe_ms != self.probe_ms {
            self.due_ms = self.sent_at_ms.saturating_add(probe_ms);
        }
        (self.probe_ms, self.try_others_ms) = (probe_ms, try_others_ms);
    }

    /// Returns when to call [`Heartbeats::poll`] next, or `None` in the background.
    pub fn due_ms(&self) -> Option<u64> {
        (self.active || self.probing || self.unanswered > 0).then_some(self.due_ms)
    }

    pub fn poll(&mut self, now_ms: u64) -> Beat {
        let is_extra = std::mem::take(&mut self.extra);
        if self.due_ms().is_some_and(|due_ms| due_ms <= now_ms) {
            if self.unanswered >= limits::UNANSWERED_HEARTBEATS {
                return Beat::Dead;
            }
            if self.unanswered == 0 {
                self.unanswered_since_ms = now_ms;
            }
            self.probing = false;
            self.unanswered += 1;
            self.sent_at_ms = now_ms;
            self.due_ms = now_ms.saturating_add(self.probe_ms);
        } else if !is_extra {
            return Beat::Wait;
        }
        self.number += 1;
        if self.timed.len() == TIMED {
            self.timed.pop_front();
        }
        self.timed.push_back((self.number, now_ms));
        Beat::Send(self.number)
    }

    /// Handles an answer. Returns when its heartbeat was sent, unless a later one was answered.
    pub fn answered(&mut self, number: u64) -> Option<u64> {
        if number == 0 || number > self.number {
            return None;
        }
        self.unanswered = 0;
        self.due_ms = self.sent_at_ms.saturating_add(self.interval_ms);
        let index = self.timed.iter().position(|(timed, _)| *timed == number)?;
        self.timed.drain(..=index).next_back().map(|(_, sent_ms)| sent_ms)
    }

    /// Returns when the last heartbeat was sent that counts towards a dead connection.
    pub fn sent_at_ms(&self) -> u64 {
        self.sent_at_ms
    }

    /// Returns when the first heartbeat was sent after which nothing has arrived.
    pub fn unanswered_since_ms(&self) -> Option<u64> {
        (self.unanswered > 0).then_some(self.unanswered_since_ms)
    }

    /// Returns when the newest heartbeat was sent, if it has no answer.
    pub fn newest_unanswered_ms(&self) -> Option<u64> {
        self.timed.back().map(|(_, sent_ms)| *sent_ms)
    }

    /// Makes a heartbeat due at once. If others are unanswered, it does not end the connection any
    /// earlier or later.
    pub fn send_now(&mut self, now_ms: u64) {
        self.probe_if_idle(now_ms);
        self.extra = true;
    }

    pub fn heard(&mut self, at_ms: u64) {
        if self.unanswered > 0 && at_ms > self.sent_at_ms {
            self.unanswered = 0;
            self.due_ms = self.sent_at_ms.saturating_add(self.interval_ms);
        }
    }

    /// Makes a heartbeat due if the client waits for an answer and has heard nothing for too long,
    /// since `since_ms`. Returns when to call again if it is too early.
    pub fn probe_if_silent(&mut self, since_ms: u64, now_ms: u64) -> Option<u64> {
        let due_ms = since_ms.saturating_add(PROBE_MS);
        if now_ms < due_ms {
            return Some(due_ms);
        }
        self.probe_if_idle(now_ms);
        None
    }

    /// Makes a heartbeat due at once, unless one is unanswered.
    pub fn probe_if_idle(&mut self, now_ms: u64) {
        if self.unanswered == 0 {
            self.probe(now_ms);
        }
    }

    /// Returns whether to try another node, if there is one. `silent_since_ms` is when the server
    /// was last heard, if the client waits for an answer.
    pub fn should_try_others(&self, silent_since_ms: Option<u64>, now_ms: u64) -> bool {
        let probe_if_silent =
            silent_since_ms.is_some_and(|since_ms| now_ms >= since_ms.saturating_add(self.try_others_ms));
        let is_overdue = now_ms >= self.unanswered_since_ms.saturating_add(self.try_others_ms);
        probe_if_silent || (is_overdue && self.unanswered >= TRY_OTHERS_UNANSWERED)
    }

    /// Makes a heartbeat due at once, to test the path.
    pub fn probe(&mut self, now_ms: u64) {
        self.unanswered = 0;
        self.due_ms = now_ms;
        // Also in the background, until an answer arrives.
        self.probing = true;
    }

    /// Reports that the app came to the foreground or left it. There are no heartbeats in the
    /// background.
    pub fn set_active(&mut self, active: bool, now_ms: u64) {
        if active && !self.active {
            self.due_ms = now_ms;
        }
        if !active {
            self.unanswered = 0;
        }
        self.active = active;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answered_heartbeat_is_followed_by_the_next_after_the_interval() {
        let mut beats = Heartbeats::new(20_000, 0);
        assert_eq!(beats.poll(0), Beat::Send(1));
        assert_eq!(beats.answered(1), Some(0));
        assert_eq!(beats.poll(19_999), Beat::Wait);
        assert_eq!(beats.poll(20_000), Beat::Send(2));
    }

    #[test]
    fn rove_3_6_5_three_unanswered_heartbeats_mean_a_dead_path() {
        let mut beats = Heartbeats::new(20_000, 0);
        assert_eq!(beats.poll(0), Beat::Send(1));
        assert_eq!(beats.poll(2_000), Beat::Send(2));
        assert_eq!(beats.poll(4_000), Beat::Send(3));
        assert_eq!(beats.poll(5_999), Beat::Wait);
        assert_eq!(beats.poll(6_000), Beat::Dead);
    }

    #[test]
    fn extra_heartbeats_do_not_change_when_a_path_is_dead() {
        let mut beats = Heartbeats::new(20_000, 0);
        for (number, now_ms) in (1..).zip((0..6_000).step_by(200)) {
            beats.send_now(now_ms);
            assert_eq!(beats.poll(now_ms), Beat::Send(number));
        }
        assert_eq!((beats.poll(5_999), beats.poll(6_000)), (Beat::Wait, Beat::Dead));
    }

    #[test]
    fn silence_after_a_send_triggers_an_early_heartbeat() {
        let mut beats = Heartbeats::new(20_000, 0);
        beats.poll(0);
        beats.answered(1);
        assert_eq!(beats.probe_if_silent(5_000, 5_500), Some(7_000));
        assert_eq!(beats.poll(5_500), Beat::Wait);
        assert_eq!(beats.probe_if_silent(5_000, 7_000), None);
        assert_eq!(beats.poll(7_000), Beat::Send(2));
        assert_eq!(beats.poll(9_000), Beat::Send(3));
        beats.heard(9_500);
        assert_eq!(beats.poll(13_000), Beat::Wait, "anything from the server proves the path");
    }

    #[test]
    fn a_late_answer_proves_the_path() {
        let mut beats = Heartbeats::new(20_000, 0);
        beats.poll(0);
        beats.poll(2_000);
        assert_eq!(beats.answered(1), Some(0));
        assert_eq!(beats.poll(4_000), Beat::Wait);
        assert_eq!(beats.answered(99), None, "an unexpected answer is ignored");
    }

    #[test]
    fn other_nodes_are_tried_after_1_s_or_two_lost_heartbeats() {
        let mut beats = Heartbeats::new(20_000, 0);
        assert_eq!(beats.poll(0), Beat::Send(1));
        assert!(!beats.should_try_others(None, 1_999), "one may be lost");
        assert!(!beats.should_try_others(Some(1_000), 1_999));
        assert!(beats.should_try_others(Some(1_000), 2_000));
        assert_eq!(beats.poll(2_000), Beat::Send(2));
        assert!(beats.should_try_others(None, 2_000));
        beats.heard(2_001);
        assert!(!beats.should_try_others(None, 2_001));
    }

    #[test]
    fn there_are_no_heartbeats_in_the_background_except_a_probe() {
        let mut beats = Heartbeats::new(20_000, 0);
        beats.poll(0);
        beats.answered(1);
        beats.set_active(false, 10);
        assert_eq!((beats.due_ms(), beats.poll(60_000)), (None, Beat::Wait));
        beats.probe(70_000);
        assert!(matches!(beats.poll(70_000), Beat::Send(_)));
        beats.answered(beats.number);
        assert_eq!(beats.due_ms(), None);
        beats.set_active(true, 80_000);
        assert!(matches!(beats.poll(80_000), Beat::Send(_)));
    }
}

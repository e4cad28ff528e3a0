//! Decides when to send a heartbeat, when to try another node, and when a connection is dead.
//!
//! The client sends a heartbeat at the server's interval while the app is in the foreground.
//! Everything that arrives from the node proves that the connection works, even a late answer. If
//! nothing arrives, the client acts in three steps:
//!
//! 1. **After 0.5 s without an answer** to a request or post: it sends a heartbeat, even if the
//!    interval has not passed. So a node that is only slow keeps its clients.
//! 2. **After 1 s without an answer** to a request or post, or when two heartbeats are unanswered:
//!    it also connects to another node, and keeps its session
//!    ([`Heartbeats::should_try_others`]). If the other node answers first, the session moves
//!    there. [`failover`](crate::connection::failover) limits how often this happens.
//! 3. **When three heartbeats are unanswered**, sent 2 s apart: the connection is dead, and the
//!    client reconnects. QUIC's idle timeout would take 60 s.
//!
//! [`path`](crate::connection::path) adds heartbeats that find a NAT that has forgotten the
//! connection. In a lively conversation, and on a connection that cannot move, one unanswered
//! heartbeat is enough for step 2. An app that listens in the background counts as in the
//! foreground here.
//!
//! On a slow link, these waits are longer ([`Heartbeats::set_waits`]).
//!
//! Two rules save packets:
//!
//! - A routine heartbeat may be *quiet* (ROVE-3.6-8). The acknowledgement of QUIC is then its
//!   answer, so it costs two packets instead of three.
//! - After three undisturbed intervals, the interval may grow by a quarter
//!   ([`Heartbeats::stretch`]).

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
/// Undisturbed intervals after which the interval grows. Two are enough to find a NAT that forgets.
const CALM_INTERVALS: u32 = 3;
/// Limit of a grown interval: many NATs forget UDP after 30 s.
const LONGEST_MS: u64 = 25_000;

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
    /// The interval after [`CALM_INTERVALS`].
    calm_interval_ms: u64,
    /// The intervals in a row that had one heartbeat, and its answer.
    calm: u32,
    /// The number of the last quiet heartbeat.
    quiet: Option<u64>,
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
            calm_interval_ms: interval_ms,
            calm: 0,
            quiet: None,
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

    /// Lets the interval grow. A lease of presence lasts three of the server's intervals, so it
    /// still outlasts a lost heartbeat.
    pub fn stretch(&mut self) {
        self.calm_interval_ms = (self.interval_ms.saturating_mul(5) / 4).min(LONGEST_MS).max(self.interval_ms);
    }

    /// Returns whether the next heartbeat only keeps the lease and the path, so that no part of the
    /// client needs its answer.
    pub fn is_routine(&self) -> bool {
        !self.probing && !self.extra && self.unanswered == 0
    }

    /// Notes that the heartbeat of the last [`Heartbeats::poll`] is quiet.
    pub fn sent_quiet(&mut self) {
        self.quiet = Some(self.number);
    }

    /// Returns the number of the newest heartbeat, if it is quiet and nothing has arrived since.
    pub fn unanswered_quiet(&self) -> Option<u64> {
        self.quiet.filter(|number| *number == self.number && self.unanswered > 0)
    }

    /// Ends the wait for an answer, and plans the next heartbeat.
    pub fn settle(&mut self) {
        let interval_ms = if self.calm >= CALM_INTERVALS { self.calm_interval_ms } else { self.interval_ms };
        self.unanswered = 0;
        self.due_ms = self.sent_at_ms.saturating_add(interval_ms);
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
        let is_calm = self.is_routine() && now_ms >= self.sent_at_ms.saturating_add(self.interval_ms);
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
        self.calm = if is_calm { self.calm.saturating_add(1) } else { 0 };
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
        self.settle();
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
        self.timed
            .back()
            .filter(|(number, _)| self.unanswered > 0 || self.quiet != Some(*number))
            .map(|(_, sent_ms)| *sent_ms)
    }

    /// Makes a heartbeat due at once. If others are unanswered, it does not end the connection any
    /// earlier or later.
    pub fn send_now(&mut self, now_ms: u64) {
        self.probe_if_idle(now_ms);
        self.extra = true;
    }

    pub fn heard(&mut self, at_ms: u64) {
        if self.unanswered > 0 && at_ms > self.sent_at_ms {
            // The heartbeat may be lost, and the lease needs the next one in time.
            self.calm = 0;
            self.settle();
        }
    }

    /// Makes a heartbeat due if the client waits for an answer and has heard nothing for too long,
    /// since `since_ms`. Returns when to call again if it is too early.
    pub fn probe_if_silent(&mut self, since_ms: u64, now_ms: u64) -> Option<u64> {
        let due_ms = since_ms.saturating_add(PROBE_MS.min(self.try_others_ms / 2));
        if now_ms < due_ms {
            return Some(due_ms);
        }
        self.probe_if_idle(now_ms);
        None
    }

    /// Makes a heartbeat due at once, unless the server will answer an earlier one.
    pub fn probe_if_idle(&mut self, now_ms: u64) {
        self.extra |= self.unanswered_quiet().is_some();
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

    /// Makes the next routine heartbeat due at once.
    pub fn hurry(&mut self, now_ms: u64) {
        self.due_ms = now_ms;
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
        assert_eq!(beats.probe_if_silent(6_500, 6_600), Some(7_000));
        assert_eq!(beats.poll(6_600), Beat::Wait);
        assert_eq!(beats.probe_if_silent(6_500, 7_000), None);
        assert_eq!(beats.poll(7_000), Beat::Send(2));
        assert_eq!(beats.poll(9_000), Beat::Send(3));
        beats.heard(9_500);
        assert_eq!(beats.poll(13_000), Beat::Wait, "anything from the server proves the path");
    }

    #[test]
    fn a_quiet_heartbeat_does_not_delay_one_that_needs_an_answer() {
        let mut beats = Heartbeats::new(20_000, 0);
        beats.poll(0);
        beats.sent_quiet();
        for expected in [Beat::Send(2), Beat::Wait] {
            beats.probe_if_idle(10);
            assert_eq!((beats.is_routine(), beats.poll(10)), (false, expected));
        }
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

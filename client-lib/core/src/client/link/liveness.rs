//! Sends heartbeats. [`heartbeat`](crate::connection::heartbeat) explains how the client notices
//! that its node is dead.

use rove_protocol::message::{Heartbeat, HeartbeatAck, Message as _};

use super::Link;
use crate::client::io::{Io, LinkEvent, Output};
use crate::client::{Action, ConnectionId, TraceEvent};
use crate::connection::failover::FailoverGate;
use crate::connection::heartbeat::{Beat, Heartbeats, PROBE_MS, TRY_OTHERS_MS};
use crate::connection::path::LIVELY_MS;

/// The least wait for the answer to a heartbeat on a connection that cannot move: enough for one
/// retransmission of TCP.
const FIXED_TIMEOUT_MS: u64 = 700;
/// How long heartbeats may be quiet after an answer. QUIC also acknowledges for a session that
/// hangs. This costs six packets in an hour.
const QUIET_FOR_MS: u64 = 600_000;
/// The longest round trip with quiet heartbeats. The server delays its acknowledgement, which must
/// arrive before the heartbeat is repeated.
const QUIET_ROUND_TRIP_MS: u64 = 350;

#[derive(Debug, Default)]
pub(crate) struct Liveness {
    /// `None` before `Welcome`.
    beats: Option<Heartbeats>,
    awaits: bool,
    /// When the client last began to wait for an answer.
    asked_ms: u64,
    /// True if the node has answered only a heartbeat while a post or request waits.
    is_slow: bool,
    /// When the client began to check a path that has probably changed, until the node answers.
    checking_ms: Option<u64>,
    /// When the node was last heard.
    pub(super) heard_ms: u64,
    /// When the node last answered a heartbeat within [`TRY_OTHERS_MS`]. 0: never.
    prompt_ms: u64,
    /// When the newest answered heartbeat was sent.
    pub(super) proven_ms: u64,
    /// The round trip of the last answered heartbeat.
    pub(super) round_trip_ms: Option<u64>,
    failover: FailoverGate,
    /// When the measurement for [`TraceEvent::Answered`] began.
    pub(super) timed_ms: Option<u64>,
}

impl Liveness {
    /// Returns whether a routine heartbeat needs no answer of the node.
    fn allows_quiet(&self, now_ms: u64) -> bool {
        self.round_trip_ms.is_some_and(|round_trip_ms| round_trip_ms <= QUIET_ROUND_TRIP_MS)
            && now_ms < self.prompt_ms + QUIET_FOR_MS
            && !self.awaits
            && !self.failover.needs_answer(self.prompt_ms)
    }

    pub(crate) fn unanswered_quiet(&self) -> Option<u64> {
        self.beats.as_ref()?.unanswered_quiet()
    }

    /// Takes an acknowledgement of QUIC as the answer to the quiet heartbeat.
    pub(crate) fn acknowledged(&mut self, now_ms: u64) {
        if let Some(beats) = &mut self.beats {
            beats.settle();
            // The shell does not know when the acknowledgement has arrived.
            let arrived_ms = beats.sent_at_ms() + self.round_trip_ms.unwrap_or(0);
            self.heard_ms = self.heard_ms.max(arrived_ms.min(now_ms));
        }
    }

    /// Returns since when a post or request has waited, and nothing has arrived. At a slow node,
    /// the silence counts later, so that the heartbeats are [`PROBE_MS`] apart.
    fn awaited_ms(&self) -> Option<u64> {
        let pause_ms = if self.is_slow { PROBE_MS - TRY_OTHERS_MS / 2 } else { 0 };
        self.awaits.then_some(self.heard_ms.max(self.asked_ms) + pause_ms)
    }

    /// Notes that other nodes were tried unnecessarily.
    pub(super) fn tried_unnecessarily(&mut self, io: &mut Io) {
        let random = io.random();
        self.failover.tried_unnecessarily(io.now_ms(), random);
    }

    /// Returns since when the client has waited for any answer, and has heard nothing.
    pub(super) fn unanswered_since_ms(&self) -> Option<u64> {
        let awaited_ms = if self.is_slow { None } else { self.awaited_ms() };
        self.beats.as_ref()?.unanswered_since_ms().into_iter().chain(awaited_ms).min()
    }
}

/// A node that does not answer.
pub(super) enum Silence {
    /// Other nodes should be tried.
    Long,
    /// This connection has to end.
    Dead(ConnectionId),
}

impl Link {
    pub(super) fn begin_heartbeats(&mut self, io: &Io, interval_ms: u32) {
        let now_ms = io.now_ms();
        let mut beats = Heartbeats::new(u64::from(interval_ms), now_ms);
        beats.set_active(self.is_attentive(), now_ms);
        // A browser finds most changes of the network only by its heartbeats.
        if !self.is_browser {
            beats.stretch();
        }
        self.roaming.checks.is_fixed = self.is_fixed();
        self.liveness.heard_ms = now_ms;
        self.liveness.beats = Some(beats);
    }

    /// Notes that a connection has received something.
    pub(crate) fn heard(&mut self, io: &mut Io, id: ConnectionId) {
        if self.connections.is_current(id) {
            let silent_ms =
                self.liveness.unanswered_since_ms().map_or(0, |since_ms| io.now_ms().saturating_sub(since_ms));
            if silent_ms > TRY_OTHERS_MS {
                self.connections.replacements.was_silent(io.now_ms());
                if silent_ms > self.time_outs().usual_silence_ms(io) {
                    // The answers may be on their way after an outage of the link.
                    io.progress.restart_all(io.now_ms());
                }
            }
            self.liveness.is_slow = false;
            self.liveness.heard_ms = io.now_ms();
            self.liveness.checking_ms = None;
            if let Some(since_ms) = self.liveness.timed_ms.take() {
                io.trace(TraceEvent::Answered { after_ms: io.now_ms().saturating_sub(since_ms) });
            }
        }
    }

    /// Starts the measurement for [`TraceEvent::Answered`].
    pub(super) fn time_answer(&mut self, io: &Io) {
        self.liveness.timed_ms = self.session().map(|_| io.now_ms());
    }

    /// Notes that the client waits for an answer. If it did not wait before, the measurement of
    /// silence starts here.
    pub(crate) fn awaits(&mut self, io: &Io) {
        if !std::mem::replace(&mut self.liveness.awaits, true) {
            self.liveness.asked_ms = io.now_ms();
        }
    }

    /// Sends a heartbeat at once: the app came to the foreground or left it, or the network has
    /// changed.
    pub(super) fn probe(&mut self, io: &Io) {
        self.liveness.failover.reset();
        self.liveness.checking_ms = None;
        let is_attentive = self.is_attentive();
        if let Some(beats) = &mut self.liveness.beats {
            beats.set_active(is_attentive, io.now_ms());
            beats.probe(io.now_ms());
        }
    }

    /// Sends a heartbeat on a path that has probably changed. In the foreground, the client waits
    /// for the answer as it does for that to a post.
    pub(super) fn check_path(&mut self, io: &Io) {
        self.probe(io);
        self.time_answer(io);
        self.liveness.checking_ms = if self.is_attentive() { self.liveness.timed_ms } else { None };
    }

    /// Handles a weak sign of a change. Frequent signs do not delay the end of a dead connection.
    pub(crate) fn doubt_path(&mut self, io: &mut Io) {
        if self.is_attentive() {
            self.liveness.failover.reset();
            self.send_heartbeat_soon(io);
            self.connections.hurry(io);
        }
    }

    /// Makes a heartbeat due at once, even if others are unanswered.
    pub(crate) fn send_heartbeat_now(&mut self, io: &mut Io) {
        if let Some(beats) = &mut self.liveness.beats {
            beats.send_now(io.now_ms());
            io.wake_at(io.now_ms());
        }
    }

    /// Returns when the newest heartbeat was sent, if it has no answer.
    pub(crate) fn unanswered_heartbeat_ms(&self) -> Option<u64> {
        self.liveness.beats.as_ref()?.newest_unanswered_ms()
    }

    /// Makes a heartbeat due at once, unless one is unanswered.
    pub(crate) fn send_heartbeat_soon(&mut self, io: &mut Io) {
        if let Some(beats) = &mut self.liveness.beats {
            beats.probe_if_idle(io.now_ms());
            io.wake_at(io.now_ms());
        }
    }

    /// Returns how long a single heartbeat may stay unanswered before another connection is tried.
    fn timeout_ms(&self, now_ms: u64) -> Option<u64> {
        let is_lively = self.roaming.checks.is_active_since(now_ms.saturating_sub(LIVELY_MS + TRY_OTHERS_MS));
        let least_ms = if self.is_fixed() { FIXED_TIMEOUT_MS } else { is_lively.then_some(TRY_OTHERS_MS)? };
        let slow_ms = self.liveness.round_trip_ms.map_or(TRY_OTHERS_MS, |round_trip_ms| 2 * round_trip_ms);
        self.is_attentive().then_some(least_ms.max(slow_ms))
    }

    /// Sends a heartbeat that is due, with the versions that the client has.
    pub(super) fn advance_heartbeats(
        &mut self,
        io: &mut Io,
        inbox_version: u64,
        presence_version: u64,
    ) -> Option<Silence> {
        let now_ms = io.now_ms();
        self.liveness.awaits = self.liveness.awaits && (io.has_unanswered() || io.has_unopened());
        self.liveness.is_slow &= self.liveness.awaits;
        let is_attentive = self.is_attentive();
        let is_fixed = self.is_fixed();
        if self.liveness.heard_ms == now_ms && !io.has_unanswered() {
            io.waits.all_sent();
        }
        let usual_ms = self.time_outs().usual_silence_ms(io);
        let probe_ms = self.time_outs().probe_ms(io);
        let awaited_ms = self.liveness.awaited_ms();
        let timeout_ms = self.timeout_ms(now_ms).map(|timeout_ms| timeout_ms.max(usual_ms));
        let long_ms = TRY_OTHERS_MS.max(usual_ms);
        let allows_quiet = self.sees_acknowledgements && !is_fixed && self.liveness.allows_quiet(now_ms);
        let Liveness { beats, asked_ms, checking_ms, heard_ms, prompt_ms, failover, timed_ms, .. } = &mut self.liveness;
        let beats = beats.as_mut()?;
        beats.heard(*heard_ms);
        beats.set_waits(probe_ms, long_ms);
        let silent_since_ms = awaited_ms.or(*checking_ms);
        let silent_ms = silent_since_ms.and_then(|since_ms| beats.probe_if_silent(since_ms, now_ms));
        // Any packet of the client mends the path of a connection that can move.
        let used_ms = (*heard_ms).max(*asked_ms);
        let proven_ms = if is_fixed { *heard_ms } else { used_ms };
        let is_idle = is_attentive && beats.unanswered_since_ms().is_none();
        let check_ms = if is_idle { self.roaming.checks.due_ms(proven_ms, beats.sent_at_ms()) } else { None };
        if check_ms.is_some_and(|check_ms| check_ms <= now_ms) {
            beats.hurry(now_ms);
        }
        // A heartbeat after a change or after time in the background says nothing about the NAT.
        let is_regular = is_idle && timed_ms.is_none();
        let silence_ms = if is_regular { now_ms.saturating_sub(beats.sent_at_ms().max(used_ms)) } else { 0 };
        // One lost datagram must not cost a handshake, so the heartbeat is repeated once.
        let repeat_ms = |beats: &Heartbeats| {
            if !self.connections.loses_heartbeats() {
                return None;
            }
            let since_ms = beats.unanswered_since_ms()?;
            (beats.newest_unanswered_ms()? == since_ms).then_some(since_ms + timeout_ms? * 3 / 5)
        };
        if repeat_ms(beats).is_some_and(|repeat_ms| repeat_ms <= now_ms) {
            beats.send_now(now_ms);
        }
        let is_quiet = allows_quiet && is_regular && beats.is_routine();
        let beat = beats.poll(now_ms);
        if is_quiet && beat != Beat::Wait {
            beats.sent_quiet();
        }
        let check_ms = if beat == Beat::Wait { check_ms } else { None };
        let overdue_ms = beats.unanswered_since_ms().zip(timeout_ms).map(|(since_ms, wait_ms)| since_ms + wait_ms);
        let should_try =
            beats.should_try_others(silent_since_ms, now_ms) || overdue_ms.is_some_and(|at_ms| at_ms <= now_ms);
        let tries_others = should_try && failover.allows_attempt(*heard_ms, *prompt_ms, now_ms);
        let try_others_ms = if should_try { None } else { silent_since_ms.map(|since_ms| since_ms + long_ms) };
        let race_ms = if should_try { is_fixed.then(|| failover.allowed_ms(*heard_ms)) } else { overdue_ms };
        let race_ms = race_ms.filter(|at_ms| *at_ms > now_ms);
        for at_ms in
            [beats.due_ms(), check_ms, silent_ms, try_others_ms, race_ms, repeat_ms(beats)].into_iter().flatten()
        {
            io.wake_at(at_ms);
        }
        let session = self.session()?.id;
        match beat {
            Beat::Send(number) => {
                let heartbeat = Heartbeat { number, inbox_version, presence_version };
                let frame = if is_quiet { heartbeat.to_quiet_frame() } else { heartbeat.to_frame() };
                io.act(Action::SendDatagram { connection: session, bytes: frame.into() });
                self.roaming.silence_ended(io, silence_ms);
            }
            Beat::Dead => return Some(Silence::Dead(session)),
            Beat::Wait => {}
        }
        tries_others.then_some(Silence::Long)
    }

    /// Handles the answer to a heartbeat. `inbox_version` is the one that the client has.
    pub(crate) fn heartbeat_answered(&mut self, io: &mut Io, ack: &HeartbeatAck, inbox_version: u64) {
        let now_ms = io.now_ms();
        let Some(sent_ms) = self.liveness.beats.as_mut().and_then(|beats| beats.answered(ack.number)) else { return };
        self.liveness.round_trip_ms = Some(now_ms.saturating_sub(sent_ms));
        self.liveness.proven_ms = sent_ms;
        self.liveness.is_slow = self.liveness.awaits && sent_ms >= self.liveness.asked_ms + TRY_OTHERS_MS / 2;
        self.round_trip.measured(sent_ms, now_ms);
        // The server has sent an entry of the inbox before this answer, and it has not arrived.
        if ack.inbox_version > inbox_version {
            self.roaming.mapping_lost(io);
        }
        io.emit(Output::Link(LinkEvent::Answered { sent_ms, inbox_version: ack.inbox_version }));
        if now_ms < sent_ms + TRY_OTHERS_MS {
            self.liveness.prompt_ms = now_ms;
        }
    }
}

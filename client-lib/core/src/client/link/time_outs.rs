//! Decides how long an attempt to connect may take, and how long a session may be silent.
//!
//! A short attempt leaves a dead node soon, and finds the end of a tunnel. Only a long one gets
//! through a slow link. Four things make an attempt longer:
//!
//! - **The round trip**, from heartbeats, handshakes and late answers to probes.
//! - **Each step of its handshake** that the shell reports.
//! - **The last handshake**, which is long on a narrow link, however short the round trip is.
//! - **Earlier timeouts**, because a link may be too slow for any measurement.

use super::Link;
use super::browser::TUNNEL_ATTEMPT_MS;
use super::connections::{Connection, Connections};
use super::liveness::Liveness;
use crate::client::ConnectionId;
use crate::client::io::{Io, RECORD_MS};
use crate::connection::carriers::HEAD_START_MS;
use crate::connection::heartbeat::PROBE_MS;
use crate::connection::probe::Probes;
use crate::requests::link_delay::{LinkDelay, SLOW_ROUND_TRIP_MS, Slowness};
use crate::types::Carrier;

/// Timeout of an attempt: several retransmissions on a bad mobile network.
pub(super) const CONNECT_MS: u64 = 10_000;
/// Timeout of an attempt if there are other nodes to try. It is enough for an answer to the first
/// packet or to its first retransmission, 1 s later.
///
/// A candidate must send its `Welcome` within this time. The session still works until then, but
/// perhaps not for long.
pub(super) const CONNECT_NEXT_MS: u64 = 3_000;
/// The least time for the handshake, and again for the `Welcome`, that replace a connection that
/// cannot move. If the network changes again meanwhile, the next attempt still ends within 3 s.
const REPLACE_MS: u64 = 2_200;
/// The round trips of the longest handshake: TCP, TLS and the upgrade to a WebSocket.
const HANDSHAKE_TRIPS: u64 = 3;
/// The attempts on a new network before its silence counts as a tunnel. It may be only slow.
const NEW_NETWORK_ATTEMPTS: u32 = 5;
/// One in this many attempts in a tunnel is long, in case the network is only very slow. It is a
/// prime, so that each node gets its turn.
const LONG_EVERY: u32 = 11;
/// The timeouts after which QUIC gets long attempts also where UDP was blocked, if TCP fails. The
/// backoff is as long by then.
const ALONE_AFTER: u32 = 5;
/// A longer measurement is an outage, and not a round trip.
const MAX_ROUND_TRIP_MS: u64 = 10_000;
/// How long a busy server may take from the handshake to `Welcome`, on a good link.
const WELCOME_MS: u64 = 10_000;
/// Limit of the wait for a heartbeat. After three of them, the idle timeout ends the connection.
const MAX_PROBE_MS: u64 = 20_000;

/// The round trip of the link: the smaller one of two measurements that do not overlap. So one lost
/// packet or one short outage does not count.
#[derive(Debug, Default)]
#[allow(clippy::struct_field_names, reason = "the names have the unit")]
pub(super) struct RoundTrip {
    estimate_ms: u64,
    last_ms: u64,
    measured_at_ms: u64,
}

impl RoundTrip {
    pub(super) fn measured(&mut self, sent_ms: u64, now_ms: u64) {
        let took_ms = now_ms.saturating_sub(sent_ms);
        if sent_ms >= self.measured_at_ms || took_ms < self.estimate_ms {
            *self = Self { estimate_ms: took_ms.min(self.last_ms), last_ms: took_ms, measured_at_ms: now_ms };
        }
    }

    /// Takes the round trip of a handshake, unless it is shorter: a proxy nearby answers at once.
    fn at_least(&mut self, took_ms: u64) {
        (self.estimate_ms, self.last_ms) = (self.estimate_ms.max(took_ms), self.last_ms.max(took_ms));
    }
}

/// The facts from which the timeouts follow.
pub(crate) struct TimeOuts<'a> {
    /// The round trip of a slow link, and 0 for a link that the base timeouts fit.
    pub(super) lag_ms: u64,
    /// The carrier that probably works.
    carrier: Carrier,
    is_fixed: bool,
    is_browser: bool,
    sessions: u64,
    connections: &'a Connections,
    probes: &'a Probes,
    liveness: &'a Liveness,
}

impl TimeOuts<'_> {
    pub(crate) fn link_delay(&self) -> LinkDelay {
        let mut link_delay = LinkDelay::default();
        link_delay.measured(self.lag_ms);
        link_delay
    }

    pub(crate) fn slowness(&self, io: &Io) -> Slowness {
        let has_steps = |it: &Connection| it.steps > 0 || it.fallback.connection().is_some_and(|other| other.steps > 0);
        let has_session = self.connections.current.as_ref().is_some_and(|current| current.welcome.is_some());
        let is_shaking_hands = !has_session && self.connections.current.as_ref().is_some_and(has_steps);
        let lag_ms = if has_session || is_shaking_hands || self.sessions == 0 { self.lag_ms } else { 0 };
        Slowness { lag_ms, is_shaking_hands, flowed_ms: io.waits.flowed_ms }
    }

    /// Returns whether one of the first two attempts at a cluster is under way. The link may be
    /// slow, and probes over UDP would hold up the handshake that shows this.
    pub(super) fn is_measuring(&self) -> bool {
        let Connections { current, nodes, time_outs, .. } = self.connections;
        let is_first = self.sessions == 0 && *time_outs < 2 && current.is_some();
        is_first && nodes.count() > 1 && self.carrier == Carrier::Quic && !self.is_browser
    }

    /// Returns the timeout of a handshake that gets `base_ms` on a good link.
    pub(super) fn handshake_ms(&self, base_ms: u64) -> u64 {
        self.link_delay().allow_ms(base_ms, HANDSHAKE_TRIPS)
    }

    /// Returns the timeout of a candidate for a silent or broken connection.
    pub(super) fn replace_ms(&self) -> u64 {
        let slow_ms = 5 * self.liveness.round_trip_ms.unwrap_or(0);
        self.handshake_ms(if self.is_fixed { slow_ms.clamp(REPLACE_MS, CONNECT_MS) } else { CONNECT_NEXT_MS })
    }

    /// Returns the timeout of an attempt.
    pub(super) fn connect_ms(&self, io: &Io) -> u64 {
        let probes = self.probes;
        let time_outs = self.connections.time_outs;
        let nodes = u32::try_from(self.connections.nodes.count()).unwrap_or(1).max(1);
        // 12, 24 and 48 s, in turn: the first packet of a long attempt is repeated rarely.
        let long_ms = |turn: u32| LinkDelay::default().after(2 + turn % 3).allow_ms(CONNECT_NEXT_MS, 0);
        // A proxy may answer a probe over TCP. Other answers show that only the node was at fault.
        let is_fast = probes.is_reachable() && self.lag_ms == 0 && self.carrier == Carrier::Quic;
        let is_narrow = self.connections.replacements.is_narrow(io.now_ms());
        let is_long = time_outs % LONG_EVERY == LONG_EVERY - 1;
        let is_new = !self.connections.knows_network && time_outs < NEW_NETWORK_ATTEMPTS;
        let is_in_tunnel = !is_new && probes.is_in_tunnel(io.now_ms());
        self.handshake_ms(if time_outs > 0 && self.connections.was_reached && !is_fast {
            long_ms((time_outs - 1) / 2)
        } else if is_narrow || (time_outs == 1 && is_new && !is_fast) {
            long_ms(0)
        } else if is_in_tunnel
            && self.is_browser
            && probes.unanswered() > 1
            && (self.connections.knows_network || !is_long)
        {
            // A network that is only slow answers a probe in the end: the browser keeps its socket.
            TUNNEL_ATTEMPT_MS
        } else if is_in_tunnel && self.sessions > 0 {
            let turn = time_outs / LONG_EVERY;
            match (is_long, turn % 4) {
                (false, _) => CONNECT_NEXT_MS,
                (true, 1) => long_ms(1),
                (true, _) => CONNECT_MS,
            }
        } else if time_outs >= nodes {
            long_ms(time_outs / nodes - u32::from(is_fast))
        } else if nodes > 1 && self.connections.last_handshake_ms < CONNECT_NEXT_MS {
            CONNECT_NEXT_MS
        } else {
            CONNECT_MS
        })
    }

    /// Returns the timeout of QUIC after its WebSocket has failed within `failed_ms`. The node may
    /// be dead or restarting, and the next WebSocket must not wait long.
    pub(super) fn alone_ms(&self, failed_ms: u64) -> u64 {
        let is_blocked = self.carrier == Carrier::WebSocket;
        let has_others = self.connections.nodes.count() > 1;
        let time_outs = self.connections.time_outs;
        let is_even = (time_outs % LONG_EVERY).is_multiple_of(2);
        let is_long = if time_outs < ALONE_AFTER { !is_even && !is_blocked } else { is_even };
        let base_ms = match (is_blocked, has_others) {
            _ if is_long => CONNECT_MS,
            (true, true) => HEAD_START_MS,
            (false, false) => CONNECT_MS,
            _ => CONNECT_NEXT_MS,
        };
        self.handshake_ms(base_ms.max(if failed_ms < SLOW_ROUND_TRIP_MS { 0 } else { 2 * failed_ms }))
    }

    /// Returns the timeout of `Welcome`. On a slow link, it may wait behind the other streams.
    pub(super) fn welcome_ms(&self) -> u64 {
        let time_outs = if self.lag_ms > 0 { self.connections.time_outs.min(1) } else { 0 };
        self.link_delay().after(time_outs).allow_ms(WELCOME_MS, 3)
    }

    /// Returns how long a silence says nothing, because the link is slow. 0 on a good link.
    pub(super) fn usual_silence_ms(&self, io: &Io) -> u64 {
        let is_narrow = self.connections.replacements.is_narrow(io.now_ms());
        let answer_ms = (3 * self.lag_ms).max(if is_narrow { RECORD_MS } else { 0 });
        // The event of a post is as long as the post, and TLS shows none of it before its end.
        if answer_ms > 0 { answer_ms + 2 * io.waits.sending_ms(self.liveness.heard_ms) } else { 0 }
    }

    /// Returns the wait for each of the three heartbeats that end a connection.
    pub(super) fn probe_ms(&self, io: &Io) -> u64 {
        let wait_ms = PROBE_MS.max(self.usual_silence_ms(io));
        // The heartbeats may wait behind a long post, also on a link that has seemed fast.
        wait_ms.max(io.waits.sending_ms(self.liveness.heard_ms) / 2).min(MAX_PROBE_MS)
    }
}

impl Connections {
    /// Gives the open attempts the time of a link that has turned out to be slow.
    pub(super) fn lengthen_attempts(&mut self, wait_ms: u64) {
        self.change_attempts(|attempt| attempt.deadline_ms = attempt.deadline_ms.max(attempt.began_ms + wait_ms));
    }

    /// Ends long attempts that have had no answer, because the user has begun to wait.
    pub(super) fn shorten_attempts(&mut self, wait_ms: u64) {
        self.change_attempts(|attempt| {
            if attempt.steps == 0 {
                attempt.deadline_ms = attempt.deadline_ms.min(attempt.began_ms + wait_ms);
            }
        });
    }

    fn change_attempts(&mut self, change: impl Fn(&mut Connection)) {
        for attempt in self.all_mut() {
            change(attempt);
            attempt.fallback.connection_mut().map(&change);
        }
    }
}

impl Link {
    pub(crate) fn time_outs(&self) -> TimeOuts<'_> {
        let round_trip_ms = self.round_trip.estimate_ms.max(self.roaming.probes.late_ms());
        TimeOuts {
            lag_ms: if round_trip_ms < SLOW_ROUND_TRIP_MS { 0 } else { round_trip_ms.min(MAX_ROUND_TRIP_MS) },
            carrier: self.likely_carrier(),
            is_fixed: self.is_fixed(),
            is_browser: self.is_browser,
            sessions: self.sessions,
            connections: &self.connections,
            probes: &self.roaming.probes,
            liveness: &self.liveness,
        }
    }

    /// Measures a step of a handshake, and gives the next one its time.
    pub(super) fn progressed(&mut self, io: &Io, id: ConnectionId, is_complete: bool) {
        let now_ms = io.now_ms();
        let Some(attempt) = self.connections.with_fallbacks(id) else { return };
        attempt.steps += 1;
        attempt.stepped_ms = now_ms;
        let all_trips = if attempt.carrier == Carrier::Quic { 2 } else { HANDSHAKE_TRIPS };
        let trips = if is_complete { all_trips } else { attempt.steps };
        let took_ms = now_ms.saturating_sub(attempt.began_ms);
        self.round_trip.at_least(took_ms / trips);
        if is_complete {
            self.connections.last_handshake_ms = took_ms;
        }
        let deadline_ms = now_ms + self.time_outs().handshake_ms(0);
        if let Some(attempt) = self.connections.with_fallbacks(id) {
            attempt.deadline_ms = attempt.deadline_ms.max(deadline_ms);
        }
    }
}

//! Keeps the session going while the device moves: changes of the network, sleep, mappings that a
//! NAT forgets ([`path`](crate::connection::path)), and outages
//! ([`probe`](crate::connection::probe)).

use super::Link;
use crate::client::io::{Io, LinkEvent, Output};
use crate::client::{Action, ConnectionId, Now, TraceEvent};
use crate::connection::nodes::Nodes;
use crate::connection::path::{Checks, SHORTEST_MS};
use crate::connection::probe::{ProbeId, Probes};
use crate::requests::link_delay::SLOW_ROUND_TRIP_MS;
use crate::types::Carrier;

/// A report of the app within this time is about the change that the shell has noticed.
const SAME_CHANGE_MS: u64 = 2_000;
/// The machine has slept if the user's clock has gained this much. Corrections are smaller.
pub const SLEPT_MS: u64 = 5_000;
/// How many nodes get a wide probe: one of three works in every cluster that works.
const PROBED_NODES: usize = 3;
/// After an outage, the session has this time and three round trips to answer: enough for one lost
/// packet. Otherwise the timeouts of QUIC or TCP hold it back, and a new connection is faster.
const REVIVE_MS: u64 = 300;
/// How long after a heartbeat the signs of a lost mapping arrive: two slow round trips. An event is
/// late if it is older than this.
const SIGNS_MS: u64 = 1_500;

#[derive(Debug, Default)]
pub(super) struct Roaming {
    pub(super) checks: Checks,
    pub(super) probes: Probes,
    /// When the shell has noticed a change that the app has not reported yet.
    noticed_ms: Option<u64>,
    /// When the last heartbeat after a long silence was sent, and the length of this silence.
    pub(super) after_silence: Option<(u64, u64)>,
    /// When the network came back, the deadline for the session's answer, and a node that works.
    reviving: Option<(u64, u64, String)>,
}

impl Roaming {
    /// Returns all nodes. The first one gets each probe.
    fn probed_nodes(&self, nodes: &Nodes) -> Vec<String> {
        let mut nodes = nodes.home_first();
        if let Some(at) = nodes.iter().position(|node| Some(node) == self.probes.node()) {
            nodes.swap(0, at);
        }
        nodes
    }

    /// Notes a heartbeat that ends a silence of this length.
    pub(super) fn silence_ended(&mut self, io: &Io, silence_ms: u64) {
        if silence_ms >= SHORTEST_MS {
            self.after_silence = Some((io.now_ms(), silence_ms));
        }
    }

    /// Handles a sign that packets of the server did not arrive until the client sent one.
    pub(super) fn mapping_lost(&mut self, io: &Io) {
        let now_ms = io.now_ms();
        if let Some((sent_ms, silence_ms)) = self.after_silence.take()
            && now_ms < sent_ms + SIGNS_MS
        {
            self.checks.lost(silence_ms, now_ms);
        }
    }
}

impl Link {
    pub(crate) fn has_noticed_change(&self, clock_ms: u64) -> bool {
        self.roaming.noticed_ms.is_some_and(|noticed_ms| clock_ms < noticed_ms + SAME_CHANGE_MS)
    }

    pub(crate) fn set_network(&mut self, name: String) {
        self.roaming.checks.set_network(&name);
        self.connections.udp.set_network(name);
    }

    pub(crate) fn network_noticed(&mut self, io: &mut Io) {
        self.change_network(io);
        self.roaming.noticed_ms = Some(io.now_ms());
    }

    pub(crate) fn network_reported(&mut self, io: &mut Io) {
        if self.has_noticed_change(io.now_ms()) {
            // The app may know of a second change, which needs only a packet from the new address.
            self.send_heartbeat_soon(io);
            self.connections.hurry(io);
        } else {
            self.change_network(io);
        }
        self.roaming.noticed_ms = None;
    }

    fn change_network(&mut self, io: &mut Io) {
        io.trace(TraceEvent::NetworkChanged);
        (self.roaming.after_silence, self.roaming.reviving) = (None, None);
        if self.is_browser {
            // The unanswered probes say nothing about the new network.
            self.roaming.probes.stop();
        }
        self.connections.nodes.hurry();
        self.leave_network(io);
        io.emit(Output::Link(LinkEvent::NetworkChanged));
        let migrates = self.session().is_some_and(|session| self.can_migrate(session));
        if migrates && self.is_attentive() && self.time_outs().lag_ms == 0 {
            io.emit(Output::Link(LinkEvent::Migrated));
        }
        self.check_path(io);
        self.connections.hurry(io);
    }

    /// Checks the path if the machine has slept since `before`. Timeouts have stood still
    /// meanwhile, so the client cannot know whether the server still has its session.
    pub(crate) fn notice_sleep(&mut self, io: &mut Io, before: Now) {
        let passed_ms = io.now_ms().saturating_sub(before.clock_ms);
        let slept_ms = io.wall_ms().saturating_sub(before.wall_ms).saturating_sub(passed_ms);
        if slept_ms >= SLEPT_MS && self.connections.is_running() {
            io.trace(TraceEvent::Slept { slept_ms });
            self.roaming.after_silence = None;
            if self.is_attentive() {
                self.check_path(io);
                self.connections.hurry(io);
            }
        }
    }

    /// Handles the sign of a NAT that gives each mapping a new port.
    pub(crate) fn rebound(&mut self, io: &Io, connection: ConnectionId) {
        if self.connections.is_current(connection) {
            self.roaming.mapping_lost(io);
        }
    }

    /// Notes that a conversation has an event of this age, or typing. An old event is the sign of a
    /// NAT that uses the same port again: the server has sent the event during the silence, and it
    /// arrives only after the heartbeat.
    pub(crate) fn active(&mut self, io: &Io, age_ms: u64) {
        self.roaming.checks.active(io.now_ms());
        if self.roaming.after_silence.is_some_and(|(_, silence_ms)| (SIGNS_MS..silence_ms).contains(&age_ms)) {
            self.roaming.mapping_lost(io);
        }
    }

    /// Probes while the user waits for the server, and replaces a session that stays silent after
    /// an outage.
    pub(crate) fn advance_roaming(&mut self, io: &mut Io) {
        let now_ms = io.now_ms();
        let since_ms = if self.session().is_some() { self.liveness.unanswered_since_ms() } else { Some(now_ms) };
        let is_wanted = self.is_attentive() && self.connections.is_running() && self.sleep.is_awake();
        let since_ms = if is_wanted && !self.time_outs().is_measuring() { since_ms } else { None };
        let Some(since_ms) = since_ms else {
            self.roaming.reviving = None;
            return self.roaming.probes.stop();
        };
        if let Some((back_ms, deadline_ms, node)) = self.roaming.reviving.take()
            && self.session().is_some()
            && self.liveness.heard_ms < back_ms
        {
            if deadline_ms <= now_ms {
                self.replace_connection(io, node);
                // The new connection has timeouts of its own.
                io.wake_at(now_ms);
            } else {
                self.roaming.reviving = Some((back_ms, deadline_ms, node));
                io.wake_at(deadline_ms);
            }
        }
        let random = io.random();
        if let Some(probe) = self.roaming.probes.poll(since_ms, self.time_outs().usual_silence_ms(io), now_ms, random) {
            let carrier = self.likely_carrier();
            // On a slow link without UDP, the probes would hold up the WebSocket.
            let is_spared = carrier == Carrier::Quic && self.connections.has_reached_tcp();
            let count = if is_spared {
                usize::from(probe.is_wide)
            } else if probe.is_wide {
                PROBED_NODES
            } else {
                1
            };
            for node in self.roaming.probed_nodes(&self.connections.nodes).into_iter().take(count) {
                io.act(Action::Probe { id: probe.id, node, carrier });
            }
        }
        io.wake_at(self.roaming.probes.due_ms().unwrap_or(u64::MAX));
    }

    pub(crate) fn probe_answered(&mut self, io: &mut Io, id: ProbeId, node: String) {
        let now_ms = io.now_ms();
        let random = io.random();
        let is_other = self.roaming.probed_nodes(&self.connections.nodes).first() != Some(&node);
        let Some(sent_ms) = self.roaming.probes.answered(id, &node, is_other, now_ms, random) else {
            return self.connections.lengthen_attempts(self.time_outs().handshake_ms(0));
        };
        // A slow link loses probes while it is full, and its connections still get on.
        let usual_ms = self.time_outs().usual_silence_ms(io);
        let usual_ms = if self.time_outs().lag_ms > 0 && now_ms < sent_ms + SLOW_ROUND_TRIP_MS { 0 } else { usual_ms };
        io.trace(TraceEvent::Reachable { node: node.clone() });
        if self.session().is_some() {
            self.send_heartbeat_now(io);
            self.roaming.reviving =
                Some((now_ms, now_ms + usual_ms + REVIVE_MS + 3 * now_ms.saturating_sub(sent_ms), node));
        } else if self.connections.current.as_ref().is_none_or(|attempt| {
            attempt.fallback.connection().filter(|other| other.steps > 0).unwrap_or(attempt).stepped_ms + usual_ms
                < sent_ms
        }) {
            self.connections.nodes.hurry();
            self.connections.time_outs = 0;
            self.connect_again(io, node);
        }
    }
}

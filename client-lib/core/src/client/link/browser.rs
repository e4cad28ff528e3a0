//! Adapts the attempts during an outage to a browser, which delays new connections after failures.
//!
//! | in Chromium | after failures |
//! |---|---|
//! | WebTransport | each failure doubles a delay for 5 minutes, up to 60 s |
//! | WebSocket | each failure doubles a delay for 2 to 4 minutes, up to 5 s |
//! | `fetch`, the probe | six unanswered TCP handshakes block all others for minutes |
//!
//! So probes find the end of an outage in which attempts fail at once, and the client saves its
//! attempts. If packets vanish, only a new WebSocket sends often enough. The shell opens it ahead
//! of time, so that its delay is over when its attempt begins.

use rove_protocol::registry::ErrorCode;

use super::Link;
use crate::client::io::Io;
use crate::connection::carriers::Carriers;
use crate::connection::nodes::Attempt;
use crate::types::Carrier;

/// Timeout of an attempt in a tunnel. The delay of a WebSocket varies by 4 s, so the sockets
/// keep their order.
pub(super) const TUNNEL_ATTEMPT_MS: u64 = 4_000;
/// The wait while only probes look for the server: 12 failures in 4 minutes cost at most 0.3 s.
const SAVING_MS: u64 = 20_000;
/// The unanswered probes from which attempts are saved. They are too many for a slow answer.
const SAVING_PROBES: usize = 6;
/// In a tunnel, each node is tried once in this many attempts: every 2 minutes.
const ROUND: u32 = 30;

impl Link {
    pub(crate) fn set_browser(&mut self) {
        self.is_browser = true;
    }

    /// Returns whether an attempt leaves out WebTransport, because it would probably fail.
    pub(super) fn spares_quic(&self) -> bool {
        self.is_browser && self.carriers == Carriers::Both && self.roaming.probes.unanswered() > 1
    }

    /// Adapts the attempt after one that has ended with `code`.
    pub(super) fn paced(&self, io: &Io, next: Attempt, code: ErrorCode) -> Attempt {
        let probes = &self.roaming.probes;
        let nodes = &self.connections.nodes;
        if !self.is_browser || probes.unanswered() < SAVING_PROBES {
            return next;
        }
        let has_websocket = self.carriers != Carriers::Only(Carrier::Quic);
        if !(has_websocket && code == ErrorCode::Timeout && probes.is_in_tunnel(io.now_ms())) {
            return Attempt { wait_ms: next.wait_ms.max(SAVING_MS), ..next };
        }
        if (self.connections.time_outs % ROUND) as usize <= nodes.count() {
            return next;
        }
        // The shell opens sockets ahead of time only for a node that is tried again and again.
        Attempt { node: nodes.home().map_or_else(|| nodes.first(), str::to_owned), ..next }
    }
}

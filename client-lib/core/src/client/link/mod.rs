//! The link keeps one session with the cluster. It knows nothing of conversations.
//!
//! | module | contents |
//! |---|---|
//! | `session` | `Hello`, `Welcome`, the loss of a connection, and the close |
//! | `connections` | the open connections, and the next attempt |
//! | `time_outs` | the round trip of the link, and the time for each attempt |
//! | `fallback` | the race of QUIC and WebSocket |
//! | `candidates` | moves of the session to another node or carrier |
//! | `liveness` | whether the node still answers |
//! | `stalls` | whether a node that answers also makes progress |
//! | `replacements` | whether a new connection can end a silence |
//! | `roaming` | changes of the network, lost mappings of a NAT, and outages |
//! | `browser` | the attempts of a browser during an outage |
//! | `sleep` | pauses while the app is suspended |

mod browser;
mod candidates;
mod connections;
mod fallback;
mod liveness;
mod replacements;
mod roaming;
mod session;
mod sleep;
mod stalls;
mod time_outs;

use rove_protocol::message::{FileLimits, Suspend};
use rove_protocol::registry::ErrorCode;
use rove_protocol::session::client as machines;

use super::io::{Io, Kind, LinkEvent, Output};
use super::{ConnectionId, Options, TraceEvent};
use crate::connection::carriers::{Carriers, Udp};
use crate::connection::nodes::Nodes;
use connections::{Connection, Connections, client_state};
use liveness::Liveness;
use roaming::Roaming;
pub use roaming::SLEPT_MS;
pub(super) use session::OLDEST_MINOR;
use sleep::Sleep;
use stalls::Stalls;
use time_outs::{CONNECT_MS, RoundTrip};

#[derive(Debug)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts about the app")]
pub(super) struct Link {
    /// The name of the app, for `Hello`.
    name: String,
    carriers: Carriers,
    foreground: bool,
    /// Whether the app needs its messages at once, also in the background.
    is_listening: bool,
    is_browser: bool,
    /// True if the shell reports the acknowledgements of QUIC.
    pub(super) sees_acknowledgements: bool,
    /// Whether the app has asked for a log-out or a deletion.
    pub(super) is_leaving: bool,
    /// How many sessions have begun.
    sessions: u64,
    /// From the last `Welcome`.
    pub(super) file_limits: Option<FileLimits>,
    connections: Connections,
    pub(super) liveness: Liveness,
    roaming: Roaming,
    round_trip: RoundTrip,
    sleep: Sleep,
    stalls: Stalls,
}

impl Link {
    pub(super) fn new(options: Options, nodes: Vec<String>, networks_without_udp: Vec<String>) -> Self {
        let nodes = Nodes::new(options.nodes, nodes, options.max_backoff_ms);
        Self {
            name: options.name,
            carriers: options.carriers,
            foreground: options.foreground,
            is_listening: false,
            is_browser: false,
            sees_acknowledgements: false,
            is_leaving: false,
            sessions: 0,
            file_limits: None,
            connections: Connections::new(nodes, Udp::new(networks_without_udp, options.quic_retry_ms)),
            liveness: Liveness::default(),
            roaming: Roaming::default(),
            round_trip: RoundTrip::default(),
            sleep: Sleep::default(),
            stalls: Stalls::default(),
        }
    }

    pub(super) fn session_id(&self) -> Option<ConnectionId> {
        self.session().map(|session| session.id)
    }

    pub(super) fn reconnects(&self) -> u64 {
        self.sessions.saturating_sub(1)
    }

    pub(super) fn nodes(&self) -> &Nodes {
        &self.connections.nodes
    }

    pub(super) fn closed(&self) -> Option<ErrorCode> {
        self.connections.closed
    }

    pub(super) fn is_started(&self) -> bool {
        self.connections.is_running() || self.is_stopping()
    }

    /// Returns whether a pause or the close has begun.
    pub(super) fn is_stopping(&self) -> bool {
        !self.sleep.is_awake() || self.connections.is_ending()
    }

    pub(super) fn is_asleep(&self) -> bool {
        matches!(self.sleep, Sleep::Asleep)
    }

    pub(super) fn avoid(&mut self, io: &Io, node: &str) {
        self.connections.nodes.avoid(node, io.now_ms());
    }

    pub(super) fn set_foreground(&mut self, io: &mut Io, foreground: bool) {
        if !std::mem::replace(&mut self.foreground, foreground) && foreground {
            self.connections.shorten_attempts(self.time_outs().handshake_ms(CONNECT_MS));
        }
        io.trace(if foreground { TraceEvent::Foreground } else { TraceEvent::Background });
        self.probe(io);
        if foreground {
            self.time_answer(io);
            // The user is looking at the app, so it connects now.
            self.connections.hurry(io);
        }
    }

    pub(super) fn set_listening(&mut self, io: &Io, is_listening: bool) {
        if std::mem::replace(&mut self.is_listening, is_listening) != is_listening && !self.foreground {
            self.probe(io);
            if is_listening {
                self.connections.hurry(io);
            }
        }
    }

    /// Tells the server if the app has come to the foreground or left it.
    pub(super) fn send_foreground(&mut self, io: &mut Io) {
        if let Some(session) = self.connections.current.as_mut().filter(|current| current.welcome.is_some())
            && std::mem::replace(&mut session.sent_foreground, self.foreground) != self.foreground
            && let Some(control) = session.control
        {
            io.put(control, &Suspend { state: client_state(self.foreground) });
        }
    }
}

fn begin_session(io: &mut Io, connection: ConnectionId) {
    let inbox = io.open_stream(connection, Kind::Inbox(machines::Inbox::new()));
    io.emit(Output::Link(LinkEvent::Began(connection, inbox)));
}

fn trace_lost(io: &mut Io, lost: &Connection, code: ErrorCode) {
    let node = lost.node.clone();
    let carrier = lost.carrier;
    let now_ms = io.now_ms();
    io.trace(match lost.welcome {
        Some(_) => TraceEvent::Lost { node, carrier, code, lived_ms: now_ms.saturating_sub(lost.welcomed_at_ms) },
        None => TraceEvent::Failed { node, carrier, code, took_ms: now_ms.saturating_sub(lost.began_ms) },
    });
}

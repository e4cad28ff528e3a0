//! Knows why there is no session. It watches the link's attempts, and does not influence them.
//!
//! Each node and carrier keeps the result of its last attempt, and the app gets the one that
//! explains most. So a timeout of QUIC does not hide a portal that answers only on TCP.

use rove_protocol::registry::ErrorCode;

use super::io::Io;
use super::{Action, ConnectionId, Note, TraceEvent};
use crate::error::{Outage, OutageCause};
use crate::types::{Carrier, ConnectionState};

/// The most routes that are kept: both carriers of 16 nodes. The oldest one is evicted.
const MAX_ROUTES: usize = 32;

/// One carrier to one node.
#[derive(Debug)]
struct Route {
    node: String,
    carrier: Carrier,
    /// The last two attempts, because a second one may begin beside a slow one.
    attempts: [ConnectionId; 2],
    /// The clearest report about the running attempt, which may try several addresses and a proxy.
    reported: Option<Outage>,
    outage: Option<Outage>,
}

impl Route {
    fn explain(&mut self, io: &mut Io, outage: Outage) {
        if self.outage.as_ref() != Some(&outage) {
            io.trace(TraceEvent::Outage { node: self.node.clone(), carrier: self.carrier, outage: outage.clone() });
            self.outage = Some(outage);
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Outages {
    routes: Vec<Route>,
    current: Option<Outage>,
    is_connecting: bool,
    has_session: bool,
}

impl Outages {
    pub(super) fn current(&self) -> Option<&Outage> {
        self.current.as_ref()
    }

    /// Takes the shell's reason for the failure of an attempt.
    pub(super) fn reported(&mut self, io: &mut Io, id: ConnectionId, outage: Outage) {
        let Some(route) = self.routes.iter_mut().find(|route| route.attempts.contains(&id)) else { return };
        let is_clearer = |than: Option<&Outage>| than.is_none_or(|known| outage.clarity() > known.clarity());
        if !is_clearer(route.reported.as_ref()) {
            return;
        }
        // A dead address is usual beside one that works, so it counts only when the attempt fails.
        let is_dead =
            matches!(outage.cause, OutageCause::NoAnswer | OutageCause::NameNotResolved | OutageCause::PortClosed);
        if !is_dead && is_clearer(route.outage.as_ref()) {
            route.explain(io, outage.clone());
        }
        route.reported = Some(outage);
        self.update(io);
    }

    /// Learns from an action on its way to the shell, and adds the cause to a timeout.
    pub(super) fn watch(&mut self, io: &mut Io, action: &mut Action) {
        match action {
            Action::Connect { connection, node, carrier, .. } => self.began(*connection, node, *carrier),
            Action::Note(Note::Traced(TraceEvent::Failed { node, carrier, code, .. })) => {
                self.failed(io, node, *carrier, *code);
                self.update(io);
            }
            Action::Note(Note::Traced(TraceEvent::NetworkChanged)) => {
                self.forget();
                self.update(io);
            }
            Action::Connection(state) => self.entered(state),
            Action::Done { result: Err(error), .. } => {
                // The usual text of a timeout already says that nothing has answered.
                *error = error.clone().during(self.current().filter(|outage| outage.cause != OutageCause::NoAnswer));
            }
            _ => {}
        }
    }

    fn route(&mut self, node: &str, carrier: Carrier) -> Option<&mut Route> {
        self.routes.iter_mut().find(|route| route.node == node && route.carrier == carrier)
    }

    fn began(&mut self, id: ConnectionId, node: &str, carrier: Carrier) {
        if let Some(route) = self.route(node, carrier) {
            (route.attempts, route.reported) = ([id, route.attempts[0]], None);
            return;
        }
        if self.routes.len() == MAX_ROUTES {
            self.routes.remove(0);
        }
        self.routes.push(Route { node: node.to_owned(), carrier, attempts: [id; 2], reported: None, outage: None });
    }

    fn failed(&mut self, io: &mut Io, node: &str, carrier: Carrier, code: ErrorCode) {
        let Some(route) = self.route(node, carrier) else { return };
        if let Some(outage) = route.reported.take() {
            route.explain(io, outage);
        } else if matches!(code, ErrorCode::Timeout | ErrorCode::Unavailable) {
            route.outage = Some(Outage::no_answer(node, ""));
        } else {
            // The server itself has given this code, so the path works.
            self.forget();
        }
    }

    fn entered(&mut self, state: &ConnectionState) {
        let is_waiting = matches!(state, ConnectionState::Disconnected { .. });
        self.is_connecting = matches!(state, ConnectionState::Connecting);
        // Failures beside a working session may be hours old when it ends.
        let had_session = std::mem::replace(&mut self.has_session, matches!(state, ConnectionState::Connected { .. }));
        if had_session || !(is_waiting || self.is_connecting) {
            self.forget();
        }
        self.current = self.clearest(is_waiting);
    }

    fn forget(&mut self) {
        for route in &mut self.routes {
            (route.reported, route.outage) = (None, None);
        }
    }

    /// Silence begins an outage only when the client waits: until then, another route may work.
    fn clearest(&self, is_waiting: bool) -> Option<Outage> {
        let all = self.routes.iter().rev().filter_map(|route| route.outage.as_ref());
        let clearest = all.max_by_key(|outage| outage.clarity())?;
        (is_waiting || self.current.is_some() || clearest.cause != OutageCause::NoAnswer).then(|| clearest.clone())
    }

    /// Tells the app of a change during an attempt. Other changes wait for the next state.
    fn update(&mut self, io: &mut Io) {
        if self.is_connecting && self.clearest(false) != self.current {
            io.act(Action::Connection(ConnectionState::Connecting));
        }
    }
}

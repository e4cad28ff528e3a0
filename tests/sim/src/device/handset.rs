//! The device of all worlds. It starts and kills a client core, and carries out its actions.
//!
//! A world decides only what lies outside: who answers a connection, when the disk completes a
//! write, and when the core gets the resulting events.

use std::collections::VecDeque;
use std::sync::Arc;

use rove_client_core::api::Shell as _;
use rove_client_core::client::{Action, CallId, Client as Core, ConnectionId, Event};
use rove_client_core::storage::store::Change;
use rove_core::command::Actor;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::WriterId;
use rove_protocol::registry::ErrorCode;

use super::links::Links;
use super::{Disk, Process};
use crate::rng::Rng;
use crate::wire::{SessionId, ToNode};

/// The time of a timer that is not set.
const NEVER_MS: u64 = u64::MAX;
/// The longest delay of a timer: beyond the end of any run, and small enough for microseconds.
const LONGEST_DELAY_MS: u64 = 1 << 40;

/// The part of an action that a device leaves to its world.
pub(crate) enum DeviceRequest {
    /// The world answers with [`Handset::dialled`].
    Dial {
        connection: ConnectionId,
        node: String,
    },
    HangUp(SessionId),
    Send(SessionId, ToNode),
    /// The world writes the transaction, now or from [`Handset::under_way`], and tells the core.
    Write(Arc<Vec<Change>>),
    /// The core has answered a command that it never got, or has answered it twice.
    StrayAnswer(CallId),
}

/// A device: its disk, and the present run of its program.
pub(crate) struct Handset {
    actor: Actor,
    pub(crate) disk: Disk,
    /// The transaction that the disk has not completed yet.
    pub(crate) under_way: Option<Arc<Vec<Change>>>,
    /// `None` while the device is switched off.
    process: Option<Process>,
    links: Links,
    /// The time of the timer that is set.
    wake_ms: u64,
    runs: u64,
}

impl Handset {
    /// Returns a device that is logged in and switched off.
    pub(crate) fn new(actor: Actor, writer: WriterId) -> Self {
        Self {
            actor,
            disk: Disk::new(actor, writer),
            under_way: None,
            process: None,
            links: Links::default(),
            wake_ms: NEVER_MS,
            runs: 0,
        }
    }

    /// Starts the program of a device that is switched off.
    pub(crate) fn start(&mut self, core: Core, seed: u64) -> Process {
        self.runs += 1;
        self.under_way = None;
        self.process.insert(Process::new(core, seed)).clone()
    }

    /// Kills the program. Returns the sessions that end, oldest first.
    pub(crate) fn kill(&mut self) -> Vec<SessionId> {
        self.process = None;
        self.clear_timer();
        self.cut().into_iter().map(|(_, session)| session).collect()
    }

    /// Ends the transaction that a kill interrupts. Returns it in the half of all cases in which
    /// the disk still completes it.
    pub(crate) fn interrupt_write(&mut self, rng: &mut Rng) -> Option<Arc<Vec<Change>>> {
        let changes = self.under_way.take()?;
        if rng.chance(500) { Some(changes) } else { None }
    }

    pub(crate) fn process(&self) -> Option<&Process> {
        self.process.as_ref()
    }

    pub(crate) fn is_on(&self) -> bool {
        self.process.is_some()
    }

    /// Returns how often the program has started.
    pub(crate) fn runs(&self) -> u64 {
        self.runs
    }

    /// Reads the core, if the program runs.
    pub(crate) fn look<T>(&self, look: impl FnOnce(&Core) -> T) -> Option<T> {
        self.process().map(|process| process.look(look))
    }

    pub(crate) fn links(&self) -> &Links {
        &self.links
    }

    /// Removes all connections, and returns them, oldest first. The world tells the core.
    pub(crate) fn cut(&mut self) -> Vec<(ConnectionId, SessionId)> {
        std::mem::take(&mut self.links).all()
    }

    /// Removes the connection of one session, and returns it. The world tells the core.
    pub(crate) fn cut_session(&mut self, session: SessionId) -> Option<ConnectionId> {
        let connection = self.links.connection_of(session)?;
        self.links.disconnect(connection);
        Some(connection)
    }

    /// Gives a connection its session. Without one, the node is unavailable.
    pub(crate) fn dialled(
        &mut self,
        connection: ConnectionId,
        session: Option<SessionId>,
        events: &mut VecDeque<Event>,
    ) {
        match session {
            Some(session) => self.links.connect(connection, session),
            None => {
                events.push_back(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false });
            }
        }
    }

    /// Carries out an action. Adds the events for the core to `events`.
    pub(crate) fn carry_out(
        &mut self,
        action: Action,
        events: &mut VecDeque<Event>,
    ) -> Result<Option<DeviceRequest>, DecodeError> {
        let Some(process) = &self.process else { return Ok(None) };
        if let Action::Transmit { stream, .. } = action {
            events.push_back(Event::Sent { stream });
        }
        Ok(match action {
            Action::Connect { connection, node, .. } => Some(DeviceRequest::Dial { connection, node }),
            Action::Disconnect { connection, .. } => self.links.disconnect(connection).map(DeviceRequest::HangUp),
            Action::Write(changes) => Some(DeviceRequest::Write(changes)),
            Action::Read { call, conversation, query } => {
                events.push_back(Event::Read { call, rows: Ok(self.disk.written.read(conversation, query)) });
                None
            }
            Action::Done { call, result } => {
                if process.answer(call, result) {
                    None
                } else {
                    Some(DeviceRequest::StrayAnswer(call))
                }
            }
            other => self
                .links
                .carry_out(self.actor, &other)?
                .map(|(session, message)| DeviceRequest::Send(session, message)),
        })
    }

    /// Sets the timer if the core wants to wake earlier. Returns its time and its delay, in ms.
    pub(crate) fn set_timer(&mut self, clock_ms: u64) -> Option<(u64, u64)> {
        let due_ms = self.look(Core::next_wake_ms)??;
        if due_ms >= self.wake_ms {
            return None;
        }
        self.wake_ms = due_ms;
        Some((due_ms, due_ms.saturating_sub(clock_ms).clamp(1, LONGEST_DELAY_MS)))
    }

    /// Ends the timer that was set for `due_ms`. Returns false if another one has replaced it.
    pub(crate) fn end_timer(&mut self, due_ms: u64) -> bool {
        let is_set = self.wake_ms == due_ms;
        if is_set {
            self.clear_timer();
        }
        is_set
    }

    pub(crate) fn clear_timer(&mut self) {
        self.wake_ms = NEVER_MS;
    }
}

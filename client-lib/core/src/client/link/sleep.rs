//! Pauses the client while the operating system suspends the app.
//!
//! The client sends a goodbye, and completes its reads and writes. Then it does nothing until
//! [`Command::Resume`](crate::client::Command::Resume), so the shell may close the store and the
//! sockets.

use rove_protocol::message::Suspend;
use rove_protocol::registry::{ClientState, ErrorCode};

use super::Link;
use crate::client::io::{Io, LinkEvent, Output};
use crate::client::{Action, Answer, CallId, TraceEvent};
use crate::error::Error;
use crate::types::ConnectionState;

const GOODBYE_MS: u64 = 500;
/// Timeout for reads and writes after the goodbye. iOS gives an app about 5 s before it suspends
/// it.
const SETTLE_MS: u64 = 2_000;

#[derive(Debug, Default)]
pub(super) enum Sleep {
    #[default]
    Awake,
    /// The goodbye is being sent. Contains the command and the deadline.
    Leaving(CallId, u64),
    /// Reads and writes are being completed. Contains the command and the deadline.
    Settling(CallId, u64),
    Asleep,
}

impl Sleep {
    pub(super) fn is_awake(&self) -> bool {
        matches!(self, Self::Awake)
    }
}

impl Link {
    /// Starts a pause: sends a goodbye, then waits for the store.
    pub(crate) fn pause(&mut self, io: &mut Io, call: CallId) {
        if !self.sleep.is_awake() {
            return io.done(call, Ok(Answer::Done));
        }
        if self.connections.is_ending() {
            return io.done(call, Err(Error::Closed(ErrorCode::None)));
        }
        io.trace(TraceEvent::Paused);
        self.sleep = Sleep::Leaving(call, self.say_goodbye(io));
    }

    /// Sends a goodbye to the server. Returns its deadline.
    pub(super) fn say_goodbye(&mut self, io: &mut Io) -> u64 {
        if let Some(control) = self.session().and_then(|session| session.control) {
            io.put(control, &Suspend { state: ClientState::Leaving });
        }
        io.now_ms() + GOODBYE_MS
    }

    pub(super) fn is_saying_goodbye(&self, io: &mut Io) -> bool {
        let control = self.session().and_then(|session| io.stream(session.control?));
        control.is_some_and(|control| !control.is_idle())
    }

    pub(crate) fn resume(&mut self, io: &mut Io) {
        if !self.sleep.is_awake() {
            io.trace(TraceEvent::Resumed);
            io.emit(Output::Link(LinkEvent::Resumed));
        }
        self.wake_up(io);
        if self.connections.closed.is_none() && self.connections.current.is_none() {
            self.start(io);
            self.connections.hurry(io);
        }
    }

    /// Ends the pause. If it is not complete yet, its command fails.
    pub(super) fn wake_up(&mut self, io: &mut Io) {
        if let Sleep::Leaving(call, _) | Sleep::Settling(call, _) = std::mem::take(&mut self.sleep) {
            io.done(call, Err(Error::Closed(ErrorCode::None)));
        }
    }

    /// Ends the connections of a pause when the goodbye is sent, or at its deadline.
    pub(crate) fn advance_pause(&mut self, io: &mut Io) {
        let now_ms = io.now_ms();
        if let Sleep::Leaving(call, deadline_ms) = self.sleep {
            if self.is_saying_goodbye(io) && now_ms < deadline_ms {
                return io.wake_at(deadline_ms);
            }
            self.disconnect_all(io);
            // Commands that wait for the server fail at once.
            io.wake_at(now_ms);
            io.act(Action::Connection(ConnectionState::Paused));
            self.sleep = Sleep::Settling(call, now_ms + SETTLE_MS);
        }
    }

    /// Completes a pause when the store is no longer busy, or at its deadline.
    pub(crate) fn complete_pause(&mut self, io: &mut Io, is_busy: bool) {
        if let Sleep::Settling(call, deadline_ms) = self.sleep {
            if is_busy && io.now_ms() < deadline_ms {
                return io.wake_at(deadline_ms);
            }
            self.sleep = Sleep::Asleep;
            io.cancel_wake();
            io.done(call, Ok(Answer::Done));
        }
    }
}

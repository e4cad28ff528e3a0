//! The connections and streams of one run of a device's program.

use std::collections::BTreeMap;

use rove_client_core::client::{Action, ConnectionId, StreamId};
use rove_core::command::Actor;
use rove_protocol::error::DecodeError;
use rove_protocol::registry::StreamType;

use crate::wire::{Frames, SessionId, StreamDecoder, ToNode};

#[derive(Debug, Default)]
pub(crate) struct Links {
    sessions: BTreeMap<ConnectionId, SessionId>,
    streams: BTreeMap<StreamId, (SessionId, StreamDecoder)>,
}

impl Links {
    pub(super) fn connect(&mut self, connection: ConnectionId, session: SessionId) {
        self.sessions.insert(connection, session);
    }

    /// Removes a connection and its streams.
    pub(super) fn disconnect(&mut self, connection: ConnectionId) -> Option<SessionId> {
        let session = self.sessions.remove(&connection)?;
        self.streams.retain(|_, (of, _)| *of != session);
        Some(session)
    }

    /// Returns the connections, oldest first.
    pub(crate) fn all(&self) -> Vec<(ConnectionId, SessionId)> {
        self.sessions.iter().map(|(connection, session)| (*connection, *session)).collect()
    }

    pub(crate) fn connection_of(&self, session: SessionId) -> Option<ConnectionId> {
        self.sessions.iter().find(|(_, of)| **of == session).map(|(connection, _)| *connection)
    }

    /// Returns the type of a stream, unless the stream has ended.
    pub(crate) fn kind(&self, stream: StreamId) -> Option<StreamType> {
        self.streams.get(&stream)?.1.kind()
    }

    /// Carries out an action about a stream or a datagram. Returns the message for the node.
    pub(super) fn carry_out(
        &mut self,
        actor: Actor,
        action: &Action,
    ) -> Result<Option<(SessionId, ToNode)>, DecodeError> {
        Ok(match *action {
            Action::Open { connection, stream, .. } => {
                let session = self.sessions.get(&connection);
                self.streams.extend(session.map(|session| (stream, (*session, StreamDecoder::default()))));
                None
            }
            Action::Transmit { stream, ref bytes } => {
                let Some((session, decoder)) = self.streams.get_mut(&stream) else { return Ok(None) };
                let (kind, frames) = decoder.feed(bytes)?;
                Some((*session, ToNode::Frames(Frames { actor, stream, kind, frames, adds_strangers: false })))
            }
            Action::Finish(stream) | Action::Reset(stream) => {
                self.streams.remove(&stream).map(|(session, _)| (session, ToNode::End(stream)))
            }
            Action::SendDatagram { connection, ref bytes } => {
                self.sessions.get(&connection).map(|session| (*session, ToNode::Datagram(bytes.clone())))
            }
            _ => None,
        })
    }
}

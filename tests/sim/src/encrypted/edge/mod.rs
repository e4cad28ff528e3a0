//! The sessions of the devices. They do the work of the server's edge, and of the network.
//!
//! The bytes of a stream keep their order, and streams overtake each other.

mod requests;
mod streams;

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_client_core::client::{Event as ClientEvent, StreamId};
use rove_core::command::{Actor, CommitParts};
use rove_core::directory::DirectoryRead as _;
use rove_protocol::frame::{FrameDecoder, RawFrame};
use rove_protocol::ids::{MessageId, NodeId, PartitionId, RequestId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{
    Closed, ControlUp, ConversationUp, FetchUp, InboxUp, Limits, Message as _, Restore, Welcome,
};
use rove_protocol::registry::{ErrorCode, MINOR, StreamType};
use rove_protocol::wire::List;

use self::requests::Proposal;
pub(super) use self::requests::RosterRead;
use self::streams::Subscription;
use super::world::{Event, World};
use super::{Broken, Checked, Fault};
use crate::wire::SessionId;

/// A request that waits for its response.
#[derive(Debug, Clone, Copy)]
pub(super) struct Call {
    session: SessionId,
    stream: StreamId,
    id: RequestId,
    device: usize,
    actor: Actor,
}

struct Session {
    device: usize,
    actor: Actor,
    /// False once the connection has ended for the device. Its requests may still arrive.
    is_connected: bool,
    /// When the last bytes of a stream arrive, by whether they go to the node.
    arrivals: BTreeMap<(StreamId, bool), u64>,
    decoders: BTreeMap<StreamId, (FrameDecoder, Option<StreamType>)>,
    subscriptions: BTreeMap<StreamId, Subscription>,
    inbox: Option<Inbox>,
    parts: CommitParts,
}

struct Inbox {
    stream: StreamId,
    cursors: BTreeMap<PartitionId, MessageId>,
    is_synced: bool,
    /// Whether an [`Event::Inbox`] is scheduled.
    is_due: bool,
}

#[derive(Default)]
pub(super) struct Edge {
    sessions: BTreeMap<SessionId, Session>,
    last_session: SessionId,
    /// The calls of `PutKeys` that wait for the gate with this number.
    gated: Vec<(u64, Call)>,
    /// The commands that a slow node has accepted, and not proposed yet.
    held: Vec<(Call, Proposal)>,
}

impl Edge {
    pub(super) fn connect(&mut self, device: usize, actor: Actor) -> SessionId {
        self.last_session += 1;
        let session = Session {
            device,
            actor,
            is_connected: true,
            arrivals: BTreeMap::new(),
            decoders: BTreeMap::new(),
            subscriptions: BTreeMap::new(),
            inbox: None,
            parts: CommitParts::default(),
        };
        self.sessions.insert(self.last_session, session);
        self.last_session
    }

    pub(super) fn hang_up(&mut self, session: SessionId) {
        self.sessions.remove(&session);
    }

    /// Drops all sessions and requests, because the nodes have stopped.
    pub(super) fn stop(&mut self) {
        *self = Self { last_session: self.last_session, ..Self::default() };
    }
}

impl World {
    /// Ends a connection for its device. A random part of the bytes in flight reaches the node.
    pub(super) fn end_session(&mut self, session: SessionId) {
        if let Some(ended) = self.edge.sessions.get_mut(&session) {
            ended.is_connected = false;
            let delay_ms = self.rng.below(60);
            self.after(delay_ms, Event::HangUp(session));
        }
    }

    /// Returns the time that bytes take. `None` if the connection has ended.
    fn latency_ms(&mut self, session: SessionId, lane: Option<(StreamId, bool)>) -> Option<u64> {
        let now_ms = self.now_ms() - self.skipped_ms;
        let session = self.edge.sessions.get_mut(&session).filter(|session| session.is_connected)?;
        let most_ms = if self.rng.chance(30) { 300 } else { 25 };
        let mut at_ms = now_ms + self.rng.between(1, most_ms);
        if let Some(lane) = lane {
            let last_ms = session.arrivals.entry(lane).or_default();
            at_ms = at_ms.max(*last_ms);
            *last_ms = at_ms;
        }
        Some(at_ms - now_ms)
    }

    pub(super) fn send_up(&mut self, session: SessionId, stream: StreamId, bytes: Option<Bytes>) {
        if let Some(delay_ms) = self.latency_ms(session, Some((stream, true))) {
            self.after(delay_ms, Event::Up(session, stream, bytes));
        }
    }

    pub(super) fn send_down(&mut self, session: SessionId, stream: Option<StreamId>, event: ClientEvent) {
        if let Some(delay_ms) = self.latency_ms(session, stream.map(|stream| (stream, false))) {
            self.after(delay_ms, Event::Down(session, event));
        }
    }

    fn send(&mut self, session: SessionId, stream: StreamId, frames: Vec<u8>) {
        if !frames.is_empty() {
            self.send_down(session, Some(stream), ClientEvent::Received { stream, bytes: frames.into() });
        }
    }

    pub(super) fn deliver(&mut self, session: SessionId, event: ClientEvent) -> Checked {
        let Some(&Session { device, is_connected: true, .. }) = self.edge.sessions.get(&session) else { return Ok(()) };
        if self.strikes(Fault::Cut, 8) { self.cut(device, ErrorCode::Timeout) } else { self.handle(device, event) }
    }

    pub(super) fn arrived(&mut self, id: SessionId, stream: StreamId, bytes: Option<Bytes>) -> Checked {
        let Some(session) = self.edge.sessions.get_mut(&id) else { return Ok(()) };
        let Some(bytes) = bytes else {
            session.subscriptions.remove(&stream);
            session.decoders.remove(&stream);
            return Ok(());
        };
        let (decoder, kind) =
            session.decoders.entry(stream).or_insert_with(|| (FrameDecoder::new(limits::FRAME), None));
        decoder.feed(&bytes);
        if kind.is_none() {
            *kind = decoder.next_varint()?.map(u32::try_from).transpose()?.map(StreamType);
        }
        let (kind, mut frames) = (*kind, Vec::new());
        while let Some(frame) = decoder.next_frame()? {
            frames.push(frame);
        }
        let call = Call { session: id, stream, id: RequestId(0), device: session.device, actor: session.actor };
        frames.into_iter().try_for_each(|frame| self.frame(call, kind, frame))
    }

    fn frame(&mut self, call: Call, kind: Option<StreamType>, frame: RawFrame) -> Checked {
        if !self.cluster.directory.admits(call.actor.device)? {
            let closed = Closed { code: ErrorCode::Revoked, last_seq: Seq(0) };
            let frames = if kind == Some(StreamType::Control) { closed.to_frame() } else { Vec::new() };
            self.send(call.session, call.stream, frames);
            return Ok(());
        }
        match kind {
            Some(StreamType::Control) => match ControlUp::decode(frame)? {
                Some(ControlUp::Hello(_)) => self.welcome(call),
                Some(ControlUp::Request(request)) => self.request(Call { id: request.id, ..call }, request),
                _ => Ok(()),
            },
            Some(StreamType::Inbox) => {
                if let (Some(InboxUp::InboxOpen(open)), Some(session)) =
                    (InboxUp::decode(frame)?, self.edge.sessions.get_mut(&call.session))
                {
                    let cursors = open.cursors.iter().map(|cursor| (cursor.partition, cursor.message_id)).collect();
                    session.inbox = Some(Inbox { stream: call.stream, cursors, is_synced: false, is_due: false });
                }
                self.send_inbox(call.session)
            }
            Some(StreamType::Conversation) => {
                ConversationUp::decode(frame)?.map_or(Ok(()), |frame| self.conversation_frame(call, frame))
            }
            Some(StreamType::Fetch) => FetchUp::decode(frame)?.map_or(Ok(()), |fetch| self.fetch(call, &fetch)),
            _ => Err(Broken("sound", format!("d{} has opened a stream of type {kind:?}", call.device))),
        }
    }

    fn welcome(&mut self, call: Call) -> Checked {
        let welcome = Welcome {
            session: rove_protocol::ids::SessionId(1),
            account: call.actor.account,
            node: NodeId(1),
            minor: MINOR,
            server_time_ms: self.now_ms(),
            heartbeat_ms: 20_000,
            limits: Limits::default(),
            alternatives: List::default(),
        };
        let restore = self.cluster.directory.restore()?.map(|row| Restore::new(row.restored_ms, row.backup_ms));
        self.send(call.session, call.stream, welcome.to_frame_with(restore));
        Ok(())
    }

    /// Tells all sessions of the changes of the logs.
    pub(super) fn publish(&mut self) -> Checked {
        for id in self.edge.sessions.keys().copied().collect::<Vec<_>>() {
            let Some(session) = self.edge.sessions.get_mut(&id) else { continue };
            let streams: Vec<StreamId> = session.subscriptions.keys().copied().collect();
            if session.inbox.as_mut().is_some_and(|inbox| !std::mem::replace(&mut inbox.is_due, true)) {
                let delay_ms = self.rng.below(200);
                self.after(delay_ms, Event::Inbox(id));
            }
            streams.into_iter().try_for_each(|stream| self.feed(id, stream))?;
        }
        Ok(())
    }
}

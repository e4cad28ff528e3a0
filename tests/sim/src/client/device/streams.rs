//! The streams of a simulated device: decodes the frames of the client core for the nodes, and
//! encodes the messages of the nodes.

use std::collections::VecDeque;

use bytes::Bytes;
use rove_client_core::client::{ConnectionId, Event, StreamId};
use rove_protocol::frame::{datagram_frames, put_frame};
use rove_protocol::ids::{NodeId, Seq, WriterId};
use rove_protocol::message::{
    Alternative, Body, Closed, Confirmed, ControlUp, ConversationUp, DatagramUp, Event as LogEvent, Fence, GoAway,
    HeartbeatAck, InboxUp, Limits, Message as _, Opened, Post, Receipt, Unavailable, Welcome,
};
use rove_protocol::registry::{ErrorCode, FrameType, MINOR, StreamMode, StreamType, UnavailableReason};

use super::{Device, Stream, place};
use crate::client::{ClientAction, ClientContext, digest, message_of};
use crate::history::Record;
use crate::wire::{SessionId, ToClient, ToNode};

impl Device {
    /// Handles bytes that the client sends on a stream.
    pub(super) fn send(
        &mut self,
        id: StreamId,
        bytes: &Bytes,
        events: &mut VecDeque<Event>,
        context: &mut ClientContext<'_>,
    ) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.decoder.feed(bytes);
        if stream.kind.is_none() {
            let kind = stream.decoder.next_varint().ok().flatten().and_then(|kind| u32::try_from(kind).ok());
            stream.kind = kind.map(StreamType);
        }
        let (connection, kind) = (stream.connection, stream.kind);
        while let Some(frame) = self.streams.get_mut(&id).and_then(|stream| stream.decoder.next_frame().ok().flatten())
        {
            let mut answer = Vec::new();
            match kind {
                Some(StreamType::Control) => match ControlUp::decode(frame) {
                    Ok(Some(ControlUp::Hello(_))) => self.welcome(connection, context).put_frame(&mut answer),
                    Ok(Some(ControlUp::Request(request))) => self.request((connection, id), request, context),
                    Ok(_) => {}
                    Err(error) => self.wrong(&format!("sent an invalid frame: {error}"), context),
                },
                Some(StreamType::Inbox) => {
                    if let (Ok(Some(InboxUp::InboxOpen(open))), Some((_, session))) =
                        (InboxUp::decode(frame), self.connections.get(&connection))
                    {
                        context.actions.push(ClientAction::Send(*session, ToNode::Inbox(self.actor, open)));
                    }
                }
                // A restored client counts its unread messages with pages of history. It must also
                // work without them.
                Some(StreamType::Fetch) => {
                    Closed { code: ErrorCode::Busy, last_seq: Seq(0) }.put_frame(&mut answer);
                }
                Some(StreamType::Conversation) => {
                    if let Ok(Some(frame)) = ConversationUp::decode(frame) {
                        self.say(id, frame, context);
                    }
                }
                _ => self.wrong(&format!("opened a stream of type {kind:?}"), context),
            }
            if !answer.is_empty() {
                events.push_back(Event::Received { stream: id, bytes: answer.into() });
            }
        }
    }

    fn welcome(&self, connection: ConnectionId, context: &mut ClientContext<'_>) -> Welcome {
        let node = self.connections.get(&connection).map_or(NodeId(0), |(node, _)| *node);
        Welcome {
            session: rove_protocol::ids::SessionId(1),
            account: self.actor.account,
            node,
            minor: MINOR,
            server_time_ms: 0,
            heartbeat_ms: 20_000,
            limits: Limits::default(),
            alternatives: alternatives(node, context),
        }
    }

    /// Handles a frame that the client sends on the conversation stream.
    fn say(&mut self, id: StreamId, frame: ConversationUp, context: &mut ClientContext<'_>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        match frame {
            // A side group gets no answer, so that the device has to rely on its inbox.
            ConversationUp::Open(open) if open.conversation != self.conversation => {}
            ConversationUp::Open(open) => {
                let Some((node, _)) = self.connections.get(&stream.connection).copied() else { return };
                let session = context.name();
                (stream.session, stream.writer) = (Some(session), open.writer);
                context.actions.push(ClientAction::Connect(session, node));
                context.record(Record::Opened { client: self.id, after: open.after });
                let (actor, conversation) = (self.actor, open.conversation);
                let (writer, after, seen) = (open.writer, open.after, open.seen);
                let fence = open.fence().unwrap_or(u64::MAX);
                let open = ToNode::Open { actor, conversation, writer, after, seen, fence };
                context.actions.push(ClientAction::Send(session, open));
            }
            _ if stream.session.is_none() => {}
            ConversationUp::Confirm(_) => {
                let call = context.name();
                stream.confirming = Some(call);
                context.record(Record::ReadSent { call, conversation: self.conversation });
                self.send_when_open(id, ToNode::Confirm, context);
            }
            ConversationUp::Fence(fence) => self.send_when_open(id, ToNode::Fence(fence), context),
            ConversationUp::Post(post) => {
                let writer = stream.writer;
                self.record_post(writer, &post, context);
                let message = ToNode::Post(post.post_no, Bytes::from(post.encode_body()));
                self.send_when_open(id, message, context);
            }
            ConversationUp::Mark(mark) => {
                let Some(session) = stream.session else { return };
                if mark.delivered > self.disk.cursor() {
                    let seq = mark.delivered;
                    self.wrong(&format!("reported seq {seq} as delivered, but does not have it on its disk"), context);
                }
                context.actions.push(ClientAction::Send(session, ToNode::Mark(mark.read)));
            }
        }
    }

    fn send_when_open(&mut self, id: StreamId, message: ToNode, context: &mut ClientContext<'_>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        match (&mut stream.waiting, stream.session) {
            (_, None) => {}
            (Some(waiting), _) => waiting.push(message),
            (None, Some(session)) => context.actions.push(ClientAction::Send(session, message)),
        }
    }

    fn record_post(&mut self, writer: WriterId, post: &Post, context: &mut ClientContext<'_>) {
        if !self.disk.has_synced(writer, post.post_no) {
            self.wrong(&format!("sent post {} before its number was synced", post.post_no), context);
        }
        if self.sent.insert((writer, post.post_no)) {
            let (client, conversation, digest) = (self.id, self.conversation, digest(&post.body));
            context.record(Record::PostSent { client, conversation, writer, post_no: post.post_no, digest });
        }
        self.numbers.insert(digest(&post.body), (writer, post.post_no));
    }

    /// Handles a message of a node on the session of a stream.
    pub(in crate::client) fn receive(
        &mut self,
        session: SessionId,
        message: ToClient,
        context: &mut ClientContext<'_>,
    ) {
        let message = match message {
            ToClient::Response(id, code) => return self.respond(session, id, code, context),
            ToClient::Inbox(frames) => return self.receive_inbox(session, frames, context),
            // The first entry has overtaken this answer. The client would compare the logs, for
            // which the simulated nodes serve no pages.
            ToClient::Closed(ErrorCode::NotFound) if self.look(|conv| conv.row.held.head) > Some(Seq(0)) => {
                ToClient::Closed(ErrorCode::Unavailable)
            }
            message => message,
        };
        let found = self.streams.iter().find(|(_, stream)| stream.session == Some(session));
        let found = found.map(|(id, stream)| (*id, stream.connection, stream.writer));
        let Some((stream, connection, writer)) = found else { return };
        if let ToClient::Closed(ErrorCode::Unavailable | ErrorCode::Behind) = message
            && context.rng.chance(500)
        {
            self.go_away(connection, context);
        }
        if let ToClient::Opened { .. } = message {
            // The simulated edge may open the same conversation twice.
            let waiting = self.streams.get_mut(&stream).and_then(|stream| stream.waiting.take());
            let Some(waiting) = waiting else { return };
            let sent = waiting.into_iter().map(|message| ClientAction::Send(session, message));
            context.actions.extend(sent);
        }
        if let ToClient::Confirmed { head, .. } = message
            && let Some(call) = self.streams.get_mut(&stream).and_then(|stream| stream.confirming.take())
        {
            context.record(Record::ReadEnded { call, head: Some(head) });
        }
        if let Some(bytes) = self.frame(writer, message, context) {
            self.notify_core(Event::Received { stream, bytes: bytes.into() }, context);
        }
    }

    /// Encodes a message of a node as a frame, and records what arrives.
    fn frame(&mut self, writer: WriterId, message: ToClient, context: &mut ClientContext<'_>) -> Option<Vec<u8>> {
        let client = self.id;
        Some(match message {
            ToClient::Opened { last, head, role, read } => {
                Opened { head, last_post_no: last, mode: StreamMode::Live, epoch: 1, role, read, member_count: 2 }
                    .to_frame()
            }
            ToClient::Confirmed { last, head } => Confirmed { head, last_post_no: last }.to_frame(),
            ToClient::Fence(number) => Fence { number, raise: false }.to_frame(),
            ToClient::Event(seq, body) => {
                let event = LogEvent::decode_body(body.clone()).ok().filter(|event| event.seq == seq);
                let Some(event) = event else {
                    self.wrong(&format!("received an invalid event as seq {seq}: {body:?}"), context);
                    return None;
                };
                if self.cancelled_posts.contains(&digest(&event.body)) {
                    self.wrong(&format!("cancelled a post, but it is seq {seq}"), context);
                }
                context.record(Record::Arrived { client, from: seq, to: seq, message: Some(message_of(&event)) });
                self.arrived.insert(digest(&event.body));
                let mut frame = Vec::new();
                put_frame(FrameType::Event, &body, &mut frame);
                frame
            }
            ToClient::Unavailable(from, to) => {
                context.record(Record::Arrived { client, from, to, message: None });
                Unavailable { from, to, reason: UnavailableReason::NotMember }.to_frame()
            }
            ToClient::Posted(posted) => {
                self.acknowledged.insert((writer, posted.post_no));
                posted.to_frame()
            }
            ToClient::Refused(refused) => refused.to_frame(),
            ToClient::Head(call, head) => {
                context.record(Record::ReadEnded { call, head });
                return None;
            }
            ToClient::Receipt(account, read, head) => {
                let conversation = self.conversation;
                context.record(Record::Receipt { client: Some(client), node: None, conversation, account, read, head });
                Receipt { account, delivered: read, read }.to_frame()
            }
            ToClient::Response(..) | ToClient::Inbox(_) => return None,
            ToClient::Closed(code) => Closed { code, last_seq: Seq(0) }.to_frame(),
        })
    }

    /// Sends `GoAway` to the client, as a node without a majority does.
    fn go_away(&mut self, connection: ConnectionId, context: &mut ClientContext<'_>) {
        let node = self.connections.get(&connection).map_or(NodeId(0), |(node, _)| *node);
        let alternatives = alternatives(node, context);
        let going = GoAway { code: ErrorCode::GoingAway, deadline_ms: 10_000, alternatives };
        self.on_stream(connection, StreamType::Control, going.to_frame(), context);
    }

    pub(super) fn on_stream(
        &mut self,
        connection: ConnectionId,
        kind: StreamType,
        frame: Vec<u8>,
        context: &mut ClientContext<'_>,
    ) {
        let is_it = |stream: &Stream| stream.connection == connection && stream.kind == Some(kind);
        if let Some(stream) = self.streams.iter().find(|(_, stream)| is_it(stream)).map(|(id, _)| *id) {
            self.notify_core(Event::Received { stream, bytes: frame.into() }, context);
        }
    }
}

/// Returns the other nodes, starting with a random one.
fn alternatives(node: NodeId, context: &mut ClientContext<'_>) -> rove_protocol::wire::List<Alternative> {
    let mut others: Vec<NodeId> = context.nodes.iter().copied().filter(|other| *other != node).collect();
    let first = context.rng.below(others.len() as u64);
    others.rotate_left(usize::try_from(first).unwrap_or(0));
    others.into_iter().map(|other| Alternative { address: place(other), region: String::new() }).collect()
}

pub(crate) fn answer_heartbeats(connection: ConnectionId, bytes: Bytes, events: &mut VecDeque<Event>) {
    for frame in datagram_frames(bytes).unwrap_or_default() {
        if let Ok(Some(DatagramUp::Heartbeat(beat))) = DatagramUp::decode(frame) {
            let ack = HeartbeatAck { number: beat.number, inbox_version: 0, presence_version: 0 };
            events.push_back(Event::Datagram { connection, bytes: ack.to_frame().into() });
        }
    }
}

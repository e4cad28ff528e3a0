//! The frames between a simulated device and its nodes. Records those of the device's group.

use bytes::Bytes;
use rove_client_core::client::{Event, StreamId};
use rove_protocol::error::DecodeError;
use rove_protocol::frame::{RawFrame, datagram_frames, put_frame};
use rove_protocol::ids::{ConversationId, NodeId, Seq, WriterId};
use rove_protocol::message::{
    Closed, ConversationDown, ConversationUp, Event as LogEvent, FetchDown, GoAway, InboxDown, Mark, Message as _, Post,
};
use rove_protocol::registry::{ErrorCode, EventKind, StreamType};

use super::Device;
use crate::bugs::Bug;
use crate::client::{ClientAction, ClientContext, digest, message_of};
use crate::journal::{self, Record};
use crate::wire::{Frames, SessionId, ToClient, ToNode, alternatives};

pub(super) struct Session {
    pub(super) node: NodeId,
    /// The control stream, once `Welcome` has arrived.
    pub(super) control: Option<StreamId>,
    /// Frames that have overtaken `Welcome`. The client would not read them yet, so they wait here
    /// for their records.
    pub(super) early: Vec<ToClient>,
}

/// The stream of the device's group.
#[derive(Clone, Copy)]
pub(super) struct GroupStream {
    session: SessionId,
    stream: StreamId,
    conversation: ConversationId,
    writer: WriterId,
    /// The linearizable read of an unanswered `Confirm`.
    confirming: Option<u64>,
}

impl Device {
    fn open_stream(&self) -> Option<GroupStream> {
        self.stream.filter(|open| self.handset.links().kind(open.stream).is_some())
    }

    /// Returns the session that has a stream of the device's group.
    pub(in crate::client) fn session(&self) -> Option<SessionId> {
        self.open_stream().map(|open| open.session)
    }

    /// Sends a `Mark` that the client core has not made.
    pub(in crate::client) fn forge_mark(&self, read: Seq, context: &mut ClientContext<'_>) {
        let Some(GroupStream { session, stream, .. }) = self.open_stream() else { return };
        let frames = datagram_frames(Mark { delivered: read, read }.to_frame().into()).unwrap_or_default();
        let sent = Frames { actor: self.actor, stream, kind: StreamType::Conversation, frames, adds_strangers: false };
        context.actions.push(ClientAction::Send(session, ToNode::Frames(sent)));
    }

    pub(super) fn send(&mut self, session: SessionId, message: ToNode, context: &mut ClientContext<'_>) {
        match &message {
            ToNode::Frames(sent) if sent.kind == StreamType::Conversation => {
                // The node reports an invalid frame.
                for frame in sent.frames.iter().filter_map(|frame| ConversationUp::decode(frame.clone()).ok()?) {
                    self.record_sent((session, sent.stream), frame, context);
                }
            }
            ToNode::Frames(sent) if sent.kind == StreamType::Inbox => self.listing.begin(),
            ToNode::Frames(sent) if sent.kind == StreamType::Fetch => self.page.clear(),
            // One datagram in ten is lost.
            ToNode::Datagram(_) if context.rng.chance(100) => return,
            _ => {}
        }
        context.actions.push(ClientAction::Send(session, message));
    }

    fn record_sent(
        &mut self,
        (session, stream): (SessionId, StreamId),
        frame: ConversationUp,
        context: &mut ClientContext<'_>,
    ) {
        match (frame, self.stream.filter(|open| open.stream == stream)) {
            (ConversationUp::Open(open), _) if Some(open.conversation) == self.group => {
                let conversation = open.conversation;
                let writer = open.writer;
                self.stream = Some(GroupStream { session, stream, conversation, writer, confirming: None });
                context.record(Record::Opened { client: self.id, after: open.after });
            }
            (ConversationUp::Confirm(_), Some(open)) => {
                let call = context.name();
                self.stream = Some(GroupStream { confirming: Some(call), ..open });
                context.record(Record::ReadSent { call, conversation: open.conversation });
            }
            (ConversationUp::Post(post), Some(open)) => self.record_post(open, &post, context),
            (ConversationUp::Mark(mark), Some(open))
                if mark.delivered > self.handset.disk.written.cursor(open.conversation) =>
            {
                let seq = mark.delivered;
                self.wrong(&format!("reported seq {seq} as delivered, but does not have it on its disk"), context);
            }
            _ => {}
        }
    }

    fn record_post(&mut self, open: GroupStream, post: &Post, context: &mut ClientContext<'_>) {
        let GroupStream { conversation, writer, .. } = open;
        let post_no = post.post_no;
        let digest = digest(&post.body);
        if !self.handset.disk.has_synced(conversation, writer, post_no) {
            self.wrong(&format!("sent post {post_no} before its number was synced"), context);
        }
        if self.sent.insert((writer, post_no)) {
            context.record(Record::PostSent { client: self.id, conversation, writer, post_no, digest });
        }
        self.numbers.insert(digest, (writer, post_no));
    }

    pub(crate) fn receive(&mut self, id: SessionId, message: ToClient, context: &mut ClientContext<'_>) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        let Some(connection) = self.handset.links().connection_of(id) else { return };
        match message {
            ToClient::Head(call, head) => {
                self.heard_us = context.now_us;
                context.record(Record::ReadEnded { call, head });
            }
            ToClient::Datagram(bytes) => self.notify_core(Event::Datagram { connection, bytes }, context),
            ToClient::Frames(stream, bytes) if self.handset.links().kind(stream) == Some(StreamType::Control) => {
                session.control = Some(stream);
                let early = std::mem::take(&mut session.early);
                self.notify_core(Event::Received { stream, bytes }, context);
                for message in early {
                    self.receive(id, message, context);
                }
            }
            ToClient::Frames(..) if session.control.is_none() => session.early.push(message),
            ToClient::Frames(stream, bytes) => {
                let each = |frame| self.receive_frame((id, stream), frame, context);
                if let Err(error) = datagram_frames(bytes).and_then(|frames| frames.into_iter().try_for_each(each)) {
                    self.wrong(&format!("received an invalid frame: {error}"), context);
                }
            }
        }
    }

    /// Passes on one frame at a time, because each may make the client end its stream.
    fn receive_frame(
        &mut self,
        (session, stream): (SessionId, StreamId),
        frame: RawFrame,
        context: &mut ClientContext<'_>,
    ) -> Result<(), DecodeError> {
        let mut bytes = Vec::with_capacity(frame.body.len() + 8);
        put_frame(frame.frame_type, &frame.body, &mut bytes);
        let bytes = Bytes::from(bytes);
        match (self.handset.links().kind(stream), self.stream.filter(|open| open.stream == stream)) {
            (None, _) => {}
            (Some(StreamType::Inbox), _) => {
                self.receive_inbox((session, stream), InboxDown::decode(frame)?, bytes, context);
            }
            (Some(StreamType::Fetch), _) => self.receive_fetched(stream, FetchDown::decode(frame)?, bytes, context),
            (_, Some(open)) => self.receive_of_group(open, ConversationDown::decode(frame)?, bytes, context),
            (_, None) => self.notify_core(Event::Received { stream, bytes }, context),
        }
        Ok(())
    }

    fn receive_of_group(
        &mut self,
        open: GroupStream,
        frame: Option<ConversationDown>,
        mut bytes: Bytes,
        context: &mut ClientContext<'_>,
    ) {
        let client = self.id;
        let conversation = open.conversation;
        self.heard_us = context.now_us;
        match frame {
            Some(ConversationDown::Event(event)) => {
                let message = Some(self.note_arrival(&event, context));
                context.record(Record::Arrived { client, from: event.seq, to: event.seq, message });
            }
            Some(ConversationDown::Unavailable(range)) => {
                context.record(Record::Arrived { client, from: range.from, to: range.to, message: None });
            }
            Some(ConversationDown::Confirmed(confirmed)) => {
                let call = open.confirming.unwrap_or_default();
                context.record(Record::Confirmed { call, account: self.actor.account, head: confirmed.head });
            }
            Some(ConversationDown::Posted(posted)) => _ = self.acknowledged.insert((open.writer, posted.post_no)),
            Some(ConversationDown::Receipt(receipt)) => {
                let account = receipt.account;
                let read = receipt.read;
                let head = context.heads.get(&conversation).copied().unwrap_or_default();
                context.record(Record::Receipt { client: Some(client), node: None, conversation, account, read, head });
            }
            Some(ConversationDown::Closed(closed)) => match closed.code {
                // The first entry has overtaken this answer. The client would hold back entries
                // while it compares the logs, and the records of entries cannot tell that.
                ErrorCode::NotFound if self.look(|conv| conv.row.held.head) > Some(Seq(0)) => {
                    bytes = Closed { code: ErrorCode::Unavailable, ..closed }.to_frame().into();
                }
                ErrorCode::NotFound => self.lacks_group = true,
                ErrorCode::Unavailable | ErrorCode::Behind if context.rng.chance(500) => {
                    self.go_away(open.session, context);
                }
                _ => {}
            },
            _ => {}
        }
        self.notify_core(Event::Received { stream: open.stream, bytes }, context);
    }

    pub(super) fn note_arrival(&mut self, event: &LogEvent, context: &mut ClientContext<'_>) -> journal::Message {
        let message = message_of(event);
        if self.cancelled_posts.contains(&message.digest) {
            self.wrong(&format!("cancelled a post, but it is seq {}", event.seq), context);
        }
        self.arrived.insert(message.digest);
        message
    }

    /// Passes on a frame of a page. Records the part of the page that the client appends to its
    /// group, which it does while the group has no stream.
    fn receive_fetched(
        &mut self,
        stream: StreamId,
        frame: Option<FetchDown>,
        mut bytes: Bytes,
        context: &mut ClientContext<'_>,
    ) {
        match frame {
            Some(FetchDown::Event(event))
                if event.kind == EventKind::Edit && context.bug == Some(Bug::FetchedEditsLost) =>
            {
                bytes = LogEvent { kind: EventKind::Void, ..event }.to_frame().into();
            }
            Some(FetchDown::Event(event)) => {
                let message = Some(self.note_arrival(&event, context));
                self.page.push((event.seq, event.seq, message));
            }
            Some(FetchDown::Unavailable(range)) => self.page.push((range.from, range.to, None)),
            Some(FetchDown::Closed(_)) => self.listing.fetch_refused(),
            Some(FetchDown::Page(_)) | None => {
                let page = std::mem::take(&mut self.page);
                let before = self.cursor();
                let at = context.actions.len();
                self.notify_core(Event::Received { stream, bytes }, context);
                let client = self.id;
                let appended = before.next()..=self.cursor();
                let records = page.into_iter().filter(|(_, to, _)| appended.contains(to)).map(|(from, to, message)| {
                    let withheld = Record::Withheld { client, from: from.max(before.next()), to };
                    ClientAction::Record(message.map_or(withheld, |message| Record::Inlined {
                        client,
                        seq: to,
                        message,
                    }))
                });
                // Before the records of what the client has done in answer.
                context.actions.splice(at..at, records);
                return;
            }
        }
        self.notify_core(Event::Received { stream, bytes }, context);
    }

    /// Sends `GoAway` to the client, as a node without a majority does.
    fn go_away(&mut self, session: SessionId, context: &mut ClientContext<'_>) {
        let Some(&Session { node, control: Some(stream), .. }) = self.sessions.get(&session) else { return };
        let alternatives = alternatives(node, context.nodes.iter().copied(), context.rng);
        let going = GoAway { code: ErrorCode::GoingAway, deadline_ms: 10_000, alternatives };
        self.notify_core(Event::Received { stream, bytes: going.to_frame().into() }, context);
    }
}

//! Gives each received frame to the part that it is for.
//!
//! Frames of other streams may overtake `Welcome`. They wait for it, because it tells whether the
//! server still has the logs that the store has.

use bytes::Bytes;
use rove_protocol::error::{DecodeError, Violation};
use rove_protocol::frame::datagram_frames;
use rove_protocol::message::{
    ControlDown, ConversationDown, DatagramDown, FileLimits, InboxDown, Policy, Restore, Welcome,
};
use rove_protocol::registry::ErrorCode;

use super::conversations::features::typing;
use super::io::{Frame, Kind};
use super::link::OLDEST_MINOR;
use super::{Client, ConnectionId, StreamId};

impl Client {
    pub(super) fn received(&mut self, id: StreamId, bytes: &[u8]) {
        let Some(connection) = self.io.stream(id).map(|stream| stream.connection) else { return };
        self.link.heard(&mut self.io, connection);
        if self.io.feed(id, bytes, self.link.session_id().is_some())
            && let Err(violation) = self.read_frames(id)
        {
            self.link.give_up(&mut self.io, connection, violation.code());
        }
    }

    fn read_frames(&mut self, id: StreamId) -> Result<(), Violation> {
        let mut read = None;
        let mut moved = false;
        // A frame may end its stream.
        while let Some((connection, frame)) = self.io.next_frame(id)? {
            let Self { io, link, account, conversations, outages, .. } = self;
            match frame {
                Frame::Control(ControlDown::Welcome(welcome), _) if welcome.minor < OLDEST_MINOR => {
                    if let Some(outage) = link.refuse_old_node(io, connection, &welcome) {
                        outages.reported(io, connection, outage);
                    }
                    self.relay();
                }
                Frame::Control(ControlDown::Welcome(welcome), body) => {
                    link.file_limits = Some(FileLimits::of_welcome(body.clone()));
                    let policy = Policy::of_welcome(body.clone());
                    io.policy = Some(policy);
                    conversations.base.table.profiles_mut().set_fixed_names(io, !policy.edit_profile);
                    self.welcomed(connection, welcome, Restore::of_welcome(body));
                    self.read_early_frames()?;
                }
                Frame::Control(ControlDown::Response(response), _) => conversations.answered(io, response)?,
                Frame::Control(ControlDown::ProfilesChanged(changed), _) => {
                    conversations.base.table.profiles_mut().changed(&changed);
                }
                Frame::Control(ControlDown::Pins(pins), _) => link.hear_pins(io, &account.row().server, &pins),
                Frame::Control(ControlDown::GoAway(going), _) => link.going_away(io, connection, &going),
                Frame::Control(ControlDown::Closed(closed), _) => link.refused(io, connection, closed.code),
                Frame::Inbox(InboxDown::Closed(closed)) => {
                    if !conversations.base.exchange.inbox.reopens(io, id, closed.code) {
                        link.refused(io, connection, closed.code);
                    }
                }
                Frame::Inbox(InboxDown::InboxLine(line)) => conversations.inbox_line(io, line),
                Frame::Inbox(InboxDown::InboxSynced(synced)) => {
                    conversations.base.exchange.inbox.synced(io, &mut conversations.base.table, synced.version);
                }
                Frame::Conversation(conversation, ConversationDown::StreamedList(list), _) => {
                    conversations.streamed.list_received(io, &mut conversations.base, conversation, &list);
                }
                Frame::Conversation(conversation, ConversationDown::StreamedText(piece), _) => {
                    conversations.streamed.text_received(io, &conversations.base, conversation, &piece)?;
                }
                Frame::Conversation(conversation, frame, body) => {
                    moved |= conversations.conversation_frame(io, conversation, frame, body);
                    read = Some(conversation);
                }
                Frame::Fetch(frame) => {
                    if let Some(fetched) = conversations.base.exchange.fetches.frame(io, frame) {
                        conversations.fetched(io, fetched);
                    }
                }
            }
            self.conversations.react(&mut self.io);
        }
        if let Some(conversation) = read {
            self.conversations.frames_read(&mut self.io, conversation, moved);
        }
        Ok(())
    }

    fn welcomed(&mut self, connection: ConnectionId, welcome: Welcome, restore: Option<Restore>) {
        if self.io.times().outdates(restore, welcome.server_time_ms) {
            // This node would acknowledge posts that the restored cluster never gets.
            self.link.refused(&mut self.io, connection, ErrorCode::Unavailable);
        } else if restore.is_some_and(|restore| self.conversations.cluster_restored(&mut self.io, restore)) {
            self.link.start_again(&mut self.io, connection);
        } else {
            self.link.welcomed(&mut self.io, connection, welcome);
            self.account.accepted(&mut self.io);
        }
        self.relay();
    }

    /// Handles what the streams have brought before `Welcome`.
    fn read_early_frames(&mut self) -> Result<(), Violation> {
        while self.link.session_id().is_some()
            && let Some((id, early)) = self.io.take_early()
        {
            self.read_frames(id)?;
            if early.has_ended {
                self.stream_ended(id, early.code);
            }
        }
        Ok(())
    }

    pub(super) fn sent(&mut self, id: StreamId) {
        if let Some(&mut Kind::Conversation(conversation, _)) = self.io.stream(id).map(|stream| &mut stream.kind) {
            self.conversations.base.exchange.subscriptions.touch(conversation);
        }
        self.io.sent(id);
    }

    pub(super) fn stream_ended(&mut self, id: StreamId, code: Option<ErrorCode>) {
        let Self { io, link, conversations, .. } = self;
        let Some(stream) = io.stream(id) else { return };
        if let Some(early) = stream.early(link.session_id().is_some()) {
            (early.has_ended, early.code) = (true, early.code.or(code));
            return;
        }
        let connection = stream.connection;
        if code.is_none() && stream.is_mid_frame() {
            return link.give_up(io, connection, DecodeError::Truncated.code());
        }
        let code = code.unwrap_or(ErrorCode::Unavailable);
        io.stream_refused(id, code);
        let Some(stream) = io.stream(id) else { return };
        match stream.kind {
            // A session needs both of these streams.
            Kind::Control(_) | Kind::Inbox(_) => link.refused(io, connection, code),
            Kind::Conversation(conversation, _) => {
                conversations.base.exchange.stream_closed(io, &mut conversations.base.table, conversation, code, None);
            }
            Kind::Fetch(_) => {
                if let Some(fetched) = conversations.base.exchange.fetches.closed(io, code) {
                    conversations.fetched(io, fetched);
                }
            }
        }
    }

    pub(super) fn datagram(&mut self, connection: ConnectionId, bytes: Bytes) {
        if self.link.session_id() != Some(connection) {
            return;
        }
        // Any datagram proves that the node works.
        self.link.heard(&mut self.io, connection);
        if let Err(violation) = self.read_datagram(bytes) {
            self.link.give_up(&mut self.io, connection, violation.code());
        }
    }

    fn read_datagram(&mut self, bytes: Bytes) -> Result<(), Violation> {
        let Self { io, link, conversations, .. } = self;
        let mut presence = Vec::new();
        for frame in datagram_frames(bytes)? {
            match DatagramDown::decode(frame)? {
                Some(DatagramDown::HeartbeatAck(ack)) => {
                    link.heartbeat_answered(io, &ack, conversations.base.exchange.inbox.version());
                }
                Some(DatagramDown::Presence(message)) => presence.push(message),
                Some(DatagramDown::Typing(typing)) => typing::received(io, &mut conversations.base, &typing),
                Some(DatagramDown::Signal(signal)) => conversations.feeds.signal(io, &conversations.base, &signal),
                None => {}
            }
        }
        conversations.base.table.profiles_mut().presence_received(io, &presence);
        Ok(())
    }
}

//! The sessions of clients. They do the work of the server's edge, as far as it affects the order
//! and the completeness of events.

use bytes::Bytes;
use rove_core::cluster::placement::ShardMap;
use rove_core::command::{Actor, ConversationCommand, ConversationOutcome, Envelope, Origin};
use rove_core::conversation::{ReadError, read};
use rove_core::node::{Event, Status};
use rove_core::raft::ReplicaRole;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, PostNo, RequestId, Seq, WriterId};
use rove_protocol::message::{Posted, Refused};
use rove_protocol::registry::ErrorCode;

use super::{Action, Context, Running};
use crate::bugs::Bug;
use crate::history::Record;
use crate::wire::{SessionId, ToClient, ToNode};

/// Limit of pending commands in one partition; more are rejected as busy. Small, so that this
/// happens.
const MAX_WAITING: usize = 192;

/// How long a client waits for this replica to reach the head that the client already knows.
const BEHIND_US: u64 = 1_000_000;

/// Limit of one read of events, in bytes.
const READ_BYTES: usize = 1 << 20;

/// The receiver of the answer to a command.
#[derive(Debug, Clone, Copy)]
pub(super) enum Waiter {
    /// A client. `post_no` is set if the command is a post.
    Session { session: SessionId, post_no: Option<PostNo> },
    /// A client whose `Confirm` waits until the fence is raised.
    Fence(SessionId),
    /// A client that has made a request.
    Request(SessionId, RequestId),
    /// An operator. The world checks the result itself.
    Operator,
}

/// The receiver of a linearizable read.
#[derive(Debug, Clone, Copy)]
pub(super) enum Reader {
    /// A client requested the head.
    Head(SessionId, u64),
    /// A client requested a confirmation of `Opened`.
    Confirm(SessionId),
    /// A client opened a conversation that this replica does not have. The replica may be stale.
    Open(SessionId),
}

#[derive(Debug, Clone)]
pub(super) struct Session {
    actor: Actor,
    conversation: ConversationId,
    writer: WriterId,
    seen: Seq,
    /// The fence of the next posts, and whether it is to be raised for the next `Confirm`.
    fence: u64,
    raises: bool,
    since_us: u64,
    /// The last seq that was sent.
    cursor: Seq,
    open: bool,
    /// A linearizable read has confirmed that this replica is current.
    confirmed: bool,
}

impl Session {
    /// Returns whether the session sends the events of a conversation to this device.
    pub(super) fn carries(&self, actor: Actor, conversation: ConversationId) -> bool {
        self.open && self.actor == actor && self.conversation == conversation
    }
}

fn failed(error: &ReadError) -> String {
    error.to_string()
}

fn respond(session: SessionId, id: RequestId, code: ErrorCode, context: &mut Context<'_>) {
    context.actions.push(Action::Client(session, ToClient::Response(id, code)));
}

impl Running {
    pub(super) fn client(
        &mut self,
        session: SessionId,
        message: ToNode,
        context: &mut Context<'_>,
    ) -> Result<(), String> {
        if let ToNode::Open { actor, conversation, writer, after, seen, fence } = message {
            let since_us = context.now_us;
            let (open, confirmed, raises) = (false, false, false);
            let new =
                Session { actor, conversation, writer, seen, fence, raises, since_us, cursor: after, open, confirmed };
            self.sessions.insert(session, new);
            if self.is_restoring() {
                self.close(session, ErrorCode::Unavailable, context);
                return Ok(());
            }
            return self.try_open(session, context);
        }
        if let ToNode::Inbox(actor, open) = &message {
            self.open_inbox(session, *actor, open, context);
            return Ok(());
        }
        if let ToNode::Request(id, conversation, command) = message {
            let partition = ShardMap::even(context.plan.partitions).of_conversation(conversation);
            let waiter = Waiter::Request(session, id);
            if self.is_restoring() || self.take(partition, command.encode().into(), waiter, context).is_none() {
                respond(session, id, ErrorCode::Unavailable, context);
            } else if context.bug == Some(Bug::ResponseWhenTaken) {
                self.tickets.retain(|_, waiter| !matches!(waiter, Waiter::Request(..)));
                respond(session, id, ErrorCode::None, context);
            }
            return Ok(());
        }
        let Some(Session { actor, conversation, writer, fence, raises, .. }) = self.sessions.get(&session).cloned()
        else {
            return Ok(());
        };
        let partition = ShardMap::even(context.plan.partitions).of_conversation(conversation);
        match message {
            ToNode::Open { .. } | ToNode::Request(..) | ToNode::Inbox(..) => {}
            ToNode::Confirm if context.bug == Some(Bug::StaleConfirm) => {
                return self.confirm(session, partition, (conversation, writer), context);
            }
            ToNode::Confirm if raises && context.bug != Some(Bug::FenceNotRaised) => {
                let command = ConversationCommand::RaiseFence { conversation, account: actor.account };
                if self.take(partition, command.encode().into(), Waiter::Fence(session), context).is_none() {
                    self.close(session, ErrorCode::Unavailable, context);
                }
            }
            ToNode::Confirm => self.ask(partition, Reader::Confirm(session)),
            ToNode::Fence(fence) => {
                if let Some(session) = self.sessions.get_mut(&session) {
                    (session.fence, session.raises) = (fence.number, fence.raise);
                }
            }
            ToNode::Post(post_no, post) => {
                let command = ConversationCommand::FencedPost { conversation, actor, writer, post, fence };
                let waiter = Waiter::Session { session, post_no: Some(post_no) };
                let taken = self.take(partition, command.encode().into(), waiter, context);
                if taken.is_some() && context.bug == Some(Bug::AckWhenTaken) {
                    self.acknowledge_early(partition, conversation, (session, post_no), context);
                }
            }
            ToNode::Mark(read) => {
                let command = ConversationCommand::MarkRead { conversation, account: actor.account, read };
                self.take(partition, command.encode().into(), Waiter::Session { session, post_no: None }, context);
            }
            ToNode::ReadHead(call) if self.reads_alone(partition, context.bug) => {
                let row = read::conversation(&self.store, partition, conversation).map_err(|error| failed(&error))?;
                self.send(session, ToClient::Head(call, row.map(|row| row.head)), context);
            }
            ToNode::ReadHead(call) => self.ask(partition, Reader::Head(session, call)),
        }
        Ok(())
    }

    /// Returns whether a planted bug answers a linearizable read from the local state.
    fn reads_alone(&self, partition: PartitionId, bug: Option<Bug>) -> bool {
        let is_current = |status: Status| {
            status.replica.role == ReplicaRole::Leader && status.replica.applied == status.replica.committed
        };
        let has_lease = || self.leaderships.has_lease(partition) && self.core.status(partition).is_some_and(is_current);
        bug == Some(Bug::StaleRead) || (bug == Some(Bug::LeaseRead) && has_lease())
    }

    fn send(&self, session: SessionId, message: ToClient, context: &mut Context<'_>) {
        if self.sessions.contains_key(&session) {
            context.actions.push(Action::Client(session, message));
        }
    }

    fn close(&mut self, session: SessionId, code: ErrorCode, context: &mut Context<'_>) {
        self.send(session, ToClient::Closed(code), context);
        self.sessions.remove(&session);
    }

    /// Proposes a command and returns its ticket. Returns `None` if the node rejects it; the sender
    /// of a post is notified.
    pub(super) fn take(
        &mut self,
        partition: PartitionId,
        command: Bytes,
        waiter: Waiter,
        context: &mut Context<'_>,
    ) -> Option<u64> {
        let status = self.core.status(partition)?;
        let refusal = if !status.open {
            Some(ErrorCode::Unavailable)
        } else if status.waiting >= MAX_WAITING {
            Some(ErrorCode::Busy)
        } else {
            None
        };
        if let Some(code) = refusal {
            if let Waiter::Session { session, post_no: Some(post_no) } = waiter {
                let refused = Refused { post_no, code, consumed: false, expected: post_no, retry_after_ms: 50 };
                self.send(session, ToClient::Refused(refused), context);
            }
            return None;
        }
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        let envelope = Envelope { origin: Origin { node: self.id, ticket }, command };
        self.notify_core(Event::Propose { partition, envelope });
        context.record(Record::Taken { node: self.id, partition, ticket });
        self.tickets.insert(ticket, waiter);
        Some(ticket)
    }

    /// Acknowledges a post with a guessed seq. This is a planted bug.
    fn acknowledge_early(
        &self,
        partition: PartitionId,
        conversation: ConversationId,
        (session, post_no): (SessionId, PostNo),
        context: &mut Context<'_>,
    ) {
        let Ok(Some(row)) = read::conversation(&self.store, partition, conversation) else { return };
        let waiting = self.core.status(partition).map_or(0, |status| status.waiting as u64);
        let seq = Seq(row.head.0 + waiting);
        let posted = Posted { post_no, seq, message_id: row.last_message_id, time_ms: 0 };
        self.send(session, ToClient::Posted(posted), context);
    }

    pub(super) fn give_up(&mut self, partition: PartitionId, ticket: u64, context: &mut Context<'_>) {
        context.record(Record::GivenUp { node: self.id, partition, ticket });
        match self.tickets.remove(&ticket) {
            Some(Waiter::Session { session, .. } | Waiter::Fence(session)) => {
                self.close(session, ErrorCode::Unavailable, context);
            }
            Some(Waiter::Request(session, id)) => respond(session, id, ErrorCode::Unavailable, context),
            Some(Waiter::Operator) | None => {}
        }
    }

    pub(super) fn send_outcome(
        &mut self,
        partition: PartitionId,
        waiter: Waiter,
        outcome: &ConversationOutcome,
        context: &mut Context<'_>,
    ) {
        let (session, post_no) = match waiter {
            Waiter::Session { session, post_no: Some(post_no) } => (session, post_no),
            Waiter::Fence(session) => return self.ask(partition, Reader::Confirm(session)),
            Waiter::Request(session, id) => {
                let code = if let ConversationOutcome::Failed(code) = outcome { *code } else { ErrorCode::None };
                return respond(session, id, code, context);
            }
            Waiter::Session { .. } | Waiter::Operator => return,
        };
        match outcome {
            ConversationOutcome::Fenced(fence) => {
                let code = ErrorCode::Unavailable;
                let refused = Refused { post_no, code, consumed: false, expected: post_no, retry_after_ms: 0 };
                self.send(session, ToClient::Fence(*fence), context);
                self.send(session, ToClient::Refused(refused), context);
            }
            ConversationOutcome::Posted(posted) => {
                let posted = Posted {
                    post_no: posted.post_no,
                    seq: posted.seq,
                    message_id: posted.message_id,
                    time_ms: posted.time_ms,
                };
                self.send(session, ToClient::Posted(posted), context);
            }
            ConversationOutcome::Refused(refused) => {
                let refused = Refused {
                    post_no: refused.post_no,
                    code: refused.code,
                    consumed: refused.consumed,
                    expected: refused.expected,
                    retry_after_ms: 0,
                };
                self.send(session, ToClient::Refused(refused), context);
            }
            ConversationOutcome::Conversation(_)
            | ConversationOutcome::Done
            | ConversationOutcome::Imported(_)
            | ConversationOutcome::Failed(_) => {}
        }
    }

    pub(super) fn receipt(
        &self,
        conversation: ConversationId,
        account: AccountId,
        read: Seq,
        head: Seq,
        context: &mut Context<'_>,
    ) {
        let open = self.sessions.iter().filter(|(_, session)| session.open && session.conversation == conversation);
        for (session, _) in open.filter(|(_, session)| session.actor.account != account) {
            context.actions.push(Action::Client(*session, ToClient::Receipt(account, read, head)));
        }
    }

    fn ask(&mut self, partition: PartitionId, reader: Reader) {
        let name = self.next_ticket;
        self.next_ticket += 1;
        self.reads.insert(name, reader);
        self.notify_core(Event::Read { partition, id: name });
    }

    /// Completes a linearizable read. `current` is false if it failed.
    pub(super) fn read_ready(&mut self, name: u64, current: bool, context: &mut Context<'_>) -> Result<(), String> {
        let Some(reader) = self.reads.remove(&name) else { return Ok(()) };
        let (Reader::Head(session, _) | Reader::Confirm(session) | Reader::Open(session)) = reader;
        let Some(found) = self.sessions.get_mut(&session) else { return Ok(()) };
        match reader {
            Reader::Head(session, call) => {
                let conversation = found.conversation;
                let partition = ShardMap::even(context.plan.partitions).of_conversation(conversation);
                let row = read::conversation(&self.store, partition, conversation).map_err(|error| failed(&error))?;
                let head = row.filter(|_| current).map(|row| row.head);
                self.send(session, ToClient::Head(call, head), context);
                Ok(())
            }
            Reader::Confirm(session) if current => {
                let (conversation, writer) = (found.conversation, found.writer);
                let partition = ShardMap::even(context.plan.partitions).of_conversation(conversation);
                self.confirm(session, partition, (conversation, writer), context)
            }
            Reader::Confirm(_) => {
                let partition = ShardMap::even(context.plan.partitions).of_conversation(found.conversation);
                self.ask(partition, reader);
                Ok(())
            }
            Reader::Open(session) if current => {
                found.confirmed = true;
                self.try_open(session, context)
            }
            Reader::Open(session) => {
                self.close(session, ErrorCode::Unavailable, context);
                Ok(())
            }
        }
    }

    /// Answers `Confirm` from the state of this replica, which must be current.
    fn confirm(
        &self,
        session: SessionId,
        partition: PartitionId,
        (conversation, writer): (ConversationId, WriterId),
        context: &mut Context<'_>,
    ) -> Result<(), String> {
        let row = read::conversation(&self.store, partition, conversation).map_err(|error| failed(&error))?;
        let last = read::last_post_no(&self.store, partition, conversation, writer);
        let last = last.map_err(|error| failed(&error))?;
        let head = row.map_or(Seq(0), |row| row.head);
        self.send(session, ToClient::Confirmed { last, head }, context);
        Ok(())
    }

    /// Opens the conversation, if this replica is recent enough to answer (D11).
    fn try_open(&mut self, id: SessionId, context: &mut Context<'_>) -> Result<(), String> {
        let Some(session) = self.sessions.get(&id).cloned() else { return Ok(()) };
        let partition = ShardMap::even(context.plan.partitions).of_conversation(session.conversation);
        let row = read::conversation(&self.store, partition, session.conversation).map_err(|error| failed(&error))?;
        let member = read::member(&self.store, partition, session.conversation, session.actor.account);
        let (Some(row), Some(member)) = (row, member.map_err(|error| failed(&error))?) else {
            if session.confirmed {
                // The session continues, so that the owner can create the conversation on it.
                self.send(id, ToClient::Closed(ErrorCode::NotFound), context);
            } else {
                self.ask(partition, Reader::Open(id));
            }
            return Ok(());
        };
        if row.head < session.seen {
            // The next applied entry causes another attempt.
            return Ok(());
        }
        let last = read::last_post_no(&self.store, partition, session.conversation, session.writer);
        let last = last.map_err(|error| failed(&error))?;
        if let Some(session) = self.sessions.get_mut(&id) {
            session.open = true;
        }
        self.send(id, ToClient::Opened { last, head: row.head, role: member.role, read: member.read }, context);
        self.feed(id, partition, context)
    }

    /// Closes sessions that have waited too long for this replica.
    pub(super) fn time_out_opens(&mut self, context: &mut Context<'_>) {
        let late = |session: &Session| !session.open && context.now_us > session.since_us + BEHIND_US;
        let late: Vec<SessionId> =
            self.sessions.iter().filter(|(_, session)| late(session)).map(|(id, _)| *id).collect();
        for id in late {
            self.close(id, ErrorCode::Behind, context);
        }
    }

    /// Continues the sessions of a partition after its state has changed.
    pub(super) fn serve(&mut self, partition: PartitionId, context: &mut Context<'_>) -> Result<(), String> {
        let sessions: Vec<(SessionId, bool)> = self
            .sessions
            .iter()
            .filter(|(_, session)| {
                ShardMap::even(context.plan.partitions).of_conversation(session.conversation) == partition
            })
            .map(|(id, session)| (*id, session.open))
            .collect();
        for (id, open) in sessions {
            if open {
                self.feed(id, partition, context)?;
            } else if self.sessions.get(&id).is_some_and(|session| session.seen > Seq(0)) {
                self.try_open(id, context)?;
            }
        }
        Ok(())
    }

    /// Sends a session everything after its cursor. Every seq is sent as an event or as unavailable
    /// (D3).
    fn feed(&mut self, id: SessionId, partition: PartitionId, context: &mut Context<'_>) -> Result<(), String> {
        let Some(session) = self.sessions.get_mut(&id) else { return Ok(()) };
        let conversation = session.conversation;
        let row = read::conversation(&self.store, partition, conversation).map_err(|error| failed(&error))?;
        let member = read::member(&self.store, partition, conversation, session.actor.account);
        let (Some(row), Some(member)) = (row, member.map_err(|error| failed(&error))?) else { return Ok(()) };
        let mut out: Vec<ToClient> = Vec::new();
        for (first, last) in read::visible(&member, row.head) {
            if last <= session.cursor {
                continue;
            }
            let first = first.max(session.cursor.next());
            if first > session.cursor.next() {
                out.push(ToClient::Unavailable(session.cursor.next(), Seq(first.0 - 1)));
            }
            let mut from = first;
            while from <= last {
                let events = read::events(&self.store, partition, conversation, from, last, READ_BYTES);
                let events = events.map_err(|error| failed(&error))?;
                let Some(end) = events.last().map(|event| event.seq) else {
                    return Err(format!("events {from} to {last} of {conversation} are missing"));
                };
                out.extend(events.into_iter().map(|event| ToClient::Event(event.seq, event.body)));
                from = end.next();
            }
            session.cursor = last;
        }
        if session.cursor < row.head {
            out.push(ToClient::Unavailable(session.cursor.next(), row.head));
            session.cursor = row.head;
        }
        context.actions.extend(out.into_iter().map(|message| Action::Client(id, message)));
        Ok(())
    }
}

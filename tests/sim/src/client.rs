//! A simulated client: one device of one account, with one conversation open.
//!
//! It runs the client library's own [`Client`](rove_client_core::client::Client) with a simulated
//! disk and simulated connections.
//!
//! This module gives the answers for which a node needs no state: to `Hello`, `InboxOpen` and
//! heartbeats. Each stream of a conversation is a session of the simulated node.

mod device;
mod disk;

use rove_client_core::client::{CallId, Command};
use rove_client_core::outbox::Draft;
use rove_core::command::{Actor, ConversationCommand};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, NodeId, Seq};
use rove_protocol::limits;
use rove_protocol::message::Event;
use rove_protocol::registry::{ErrorCode, EventKind, Role};

use crate::bugs::Bug;
use crate::history::{ClientId, Message, Record};
use crate::rng::Rng;
use crate::wire::{SessionId, ToClient, ToNode};
use device::Device;

/// Limit of queued posts. It is higher than the limit of unanswered posts, so that runs reach that
/// one too.
const MAX_QUEUED: usize = limits::UNANSWERED_POSTS + 16;

/// How long a client waits for an answer before its connection is cut: the shortest and the longest
/// time.
const TIME_OUT_US: (u64, u64) = (400_000, 3_000_000);

#[derive(Debug, Clone)]
pub struct Group {
    pub conversation: ConversationId,
    /// The account that creates the group.
    pub owner: AccountId,
    pub members: Vec<AccountId>,
    pub nonce: [u8; 16],
}

impl Group {
    /// Creates the description of a group. The first account is the owner.
    pub fn new(number: u8, accounts: &[AccountId]) -> Self {
        let owner = accounts.first().copied().unwrap_or_default();
        let nonce = [number; 16];
        let members = accounts.iter().skip(1).copied().filter(|account| *account != owner).collect();
        Self { conversation: ConversationId::group(owner, nonce), owner, members, nonce }
    }
}

/// An action of a client, which the world carries out.
#[derive(Debug)]
pub enum ClientAction {
    Connect(SessionId, NodeId),
    Disconnect(SessionId),
    /// Sends a message, in order.
    Send(SessionId, ToNode),
    /// Adds a record to the history.
    Record(Record),
}

pub struct ClientContext<'a> {
    pub now_us: u64,
    pub rng: &'a mut Rng,
    /// The nodes to which a client may connect.
    pub nodes: &'a [NodeId],
    /// The last id of a session or a call.
    pub next_name: &'a mut u64,
    /// Whether the client creates new posts.
    pub active: bool,
    /// Whether the client may restart, remove members and request linearizable reads.
    pub lively: bool,
    pub bug: Option<Bug>,
    pub actions: Vec<ClientAction>,
}

impl ClientContext<'_> {
    fn name(&mut self) -> u64 {
        *self.next_name += 1;
        *self.next_name
    }

    fn record(&mut self, record: Record) {
        self.actions.push(ClientAction::Record(record));
    }
}

pub struct Client {
    id: ClientId,
    actor: Actor,
    group: Group,
    device: Device,
    /// When the client last received a message, or had none to wait for.
    quiet_since_us: u64,
    time_out_us: u64,
    next_call: u64,
    /// The member that this client, the owner, has removed from the group.
    removed: Option<AccountId>,
}

/// Returns the digest of an event's body for the history.
pub fn digest(body: &[u8]) -> u64 {
    xxhash_rust::xxh3::xxh3_64(body)
}

pub fn message_of(event: &Event) -> Message {
    Message {
        author: event.author,
        writer: event.writer,
        post_no: event.post_no,
        digest: digest(&event.body),
        time_ms: event.time_ms,
    }
}

impl Client {
    pub fn new(number: u64, account: AccountId, group: Group) -> Self {
        let (id, actor) = (ClientId(number), Actor { account, device: DeviceId(number) });
        let device = Device::new(id, actor, group.conversation);
        Self { id, actor, group, device, quiet_since_us: 0, time_out_us: TIME_OUT_US.0, next_call: 0, removed: None }
    }

    /// Returns the record that introduces the client.
    pub fn introduce(&self) -> Record {
        let (client, account) = (self.id, self.actor.account);
        Record::Client { client, account, conversation: self.group.conversation }
    }

    pub fn account(&self) -> AccountId {
        self.actor.account
    }

    pub fn conversation(&self) -> ConversationId {
        self.group.conversation
    }

    pub fn cursor(&self) -> Seq {
        self.device.conversation().map_or(Seq(0), |conv| conv.row.held.cursor)
    }

    pub fn is_done(&self) -> bool {
        self.device.conversation().is_none_or(|conv| conv.outbox.is_empty())
    }

    pub fn describe_state(&self) -> String {
        let Some(conv) = self.device.conversation() else { return format!("client {}: nothing", self.id.0) };
        format!(
            "client {}: {} queued, {} in flight, cursor {}, head {}, session: {:?}",
            self.id.0,
            conv.outbox.queued(),
            conv.outbox.in_flight(),
            conv.row.held.cursor,
            conv.row.held.head,
            self.device.session(),
        )
    }

    /// Lets the client do something: post, read, cancel a post, or restart.
    pub fn wake(&mut self, context: &mut ClientContext<'_>) {
        self.device.wake(context);
        if context.active && self.cursor() > Seq(0) {
            for _ in 0..context.rng.between(1, 3) {
                self.post(context);
            }
        }
        self.check_time_out(context);
        if context.lively {
            if context.rng.chance(4) {
                self.device.restart(context);
            }
            if context.rng.chance(50) {
                self.cancel_last_post(context);
            }
            self.live(context);
        } else {
            self.readmit(context);
        }
    }

    /// Starts the client again with an older copy of its store. Returns false if there is no copy.
    pub fn restore(&mut self, context: &mut ClientContext<'_>) -> bool {
        self.device.restore(context)
    }

    pub fn lost(&mut self, session: SessionId, context: &mut ClientContext<'_>) {
        self.device.lost(session, context);
    }

    fn command(&mut self, command: Command, context: &mut ClientContext<'_>) {
        self.next_call += 1;
        self.device.command(CallId(self.next_call), command, context);
    }

    fn post(&mut self, context: &mut ClientContext<'_>) {
        // The id of the command that queues the post makes the text unique.
        let text = format!("{}/{}", self.id.0, self.next_call + 1);
        self.command(Command::Post(self.group.conversation, Draft::text(EventKind::Message, Seq(0), &text)), context);
    }

    /// Cancels the last post in the queue.
    fn cancel_last_post(&mut self, context: &mut ClientContext<'_>) {
        let pending = self.device.conversation().and_then(|conv| conv.outbox.pending().pop().map(|post| post.local));
        if let Some(local) = pending {
            self.command(Command::Cancel(self.group.conversation, local.into()), context);
        }
    }

    fn check_time_out(&mut self, context: &mut ClientContext<'_>) {
        let waits = self.device.conversation().is_some_and(|conv| conv.outbox.in_flight() > 0);
        if !waits && self.device.session().is_some() {
            self.quiet_since_us = context.now_us;
        } else if context.now_us > self.quiet_since_us + self.time_out_us {
            self.quiet_since_us = context.now_us;
            self.time_out_us = context.rng.between(TIME_OUT_US.0, TIME_OUT_US.1);
            self.device.cut(context);
        }
    }

    /// Reads the head, marks events as read, and sometimes changes the members.
    fn live(&mut self, context: &mut ClientContext<'_>) {
        let Some(session) = self.device.session() else { return };
        let conversation = self.group.conversation;
        if context.rng.chance(200) {
            let call = context.name();
            context.record(Record::ReadSent { call, conversation });
            context.actions.push(ClientAction::Send(session, ToNode::ReadHead(call)));
        }
        if context.rng.chance(150) {
            let read = self.cursor();
            self.command(Command::MarkRead(conversation, read.into()), context);
        }
        if context.rng.chance(50) {
            // Past the head: no receipt may follow.
            let read = Seq(self.cursor().0 + 1_000);
            context.actions.push(ClientAction::Send(session, ToNode::Mark(read)));
        }
        if self.actor.account == self.group.owner && context.rng.chance(30) {
            if self.removed.is_some() {
                self.readmit(context);
            } else if let Some(account) = context.rng.pick(&self.group.members) {
                self.removed = Some(account);
                self.change(session, account, Role::None, context);
            }
        }
    }

    fn readmit(&mut self, context: &mut ClientContext<'_>) {
        let Some(session) = self.device.session() else { return };
        if let Some(account) = self.removed.take() {
            self.change(session, account, Role::Member, context);
        }
    }

    fn change(&self, session: SessionId, account: AccountId, role: Role, context: &mut ClientContext<'_>) {
        let command = ConversationCommand::ChangeMembers {
            actor: self.actor,
            conversation: self.group.conversation,
            changes: vec![(account, role)],
        };
        context.actions.push(ClientAction::Send(session, ToNode::Request(Box::new(command))));
    }

    pub fn receive(&mut self, session: SessionId, message: ToClient, context: &mut ClientContext<'_>) {
        self.quiet_since_us = context.now_us;
        if let ToClient::Closed(ErrorCode::NotFound) = message
            && self.actor.account == self.group.owner
        {
            // The conversation exists when the client retries, or a little later.
            let command = ConversationCommand::CreateGroup {
                actor: self.actor,
                nonce: self.group.nonce,
                title: "simulated".to_owned(),
                members: self.group.members.iter().map(|account| (*account, Role::Member)).collect(),
            };
            context.actions.push(ClientAction::Send(session, ToNode::Request(Box::new(command))));
        }
        self.device.receive(session, message, context);
    }
}

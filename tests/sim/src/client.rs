//! A simulated client: one device of one account, with one conversation open.
//!
//! It runs the client library's own [`Client`](rove_client_core::client::Client) with a simulated
//! disk and simulated connections, and uses it through the calls of [`rove_client_core::api`].

mod app;
mod browsing;
mod device;
mod reader;

use std::collections::BTreeMap;

use rove_client_core::client::Conversation;
use rove_core::command::Actor;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, NodeId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::Role;

use crate::actions::ActionLog;
use crate::bugs::Bug;
use crate::journal::{ClientId, Message, Record};
pub use crate::options::READER;
use crate::rng::Rng;
use crate::wire::{SessionId, ToNode};
use app::App;
pub(crate) use device::Device;
pub(crate) use reader::Reader;
pub use reader::{SIDE_OWNER, SIDE_TITLE};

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
    /// Adds a record to the journal.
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
    /// Whether the client may restart, drop calls, remove members and request linearizable reads.
    pub lively: bool,
    /// Whether the connection or the program may end right after `InboxSynced`.
    pub cuts_inbox: bool,
    /// Whether the client makes copies of its store.
    pub copies_stores: bool,
    /// The newest seq of each conversation on any node.
    pub heads: &'a BTreeMap<ConversationId, Seq>,
    pub bug: Option<Bug>,
    pub log: &'a mut ActionLog,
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

/// A person with a device.
pub(crate) trait User {
    fn device(&mut self) -> &mut Device;

    fn wake(&mut self, context: &mut ClientContext<'_>);
}

pub struct Client {
    id: ClientId,
    actor: Actor,
    group: Group,
    pub(crate) device: Device,
    /// When the client last had no message to wait for.
    quiet_since_us: u64,
    time_out_us: u64,
    posts: u64,
    /// The last call with which this client, the owner, has created the group.
    creating: u64,
    /// The member that this client, the owner, has removed from the group.
    removed: Option<AccountId>,
}

/// Returns the digest of an event's body for the journal.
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
        let id = ClientId(number);
        let actor = Actor { account, device: DeviceId(number) };
        let device = Device::new(id, actor, Some(group.conversation));
        Self {
            id,
            actor,
            group,
            device,
            quiet_since_us: 0,
            time_out_us: TIME_OUT_US.0,
            posts: 0,
            creating: 0,
            removed: None,
        }
    }

    /// Returns the record that introduces the client.
    pub fn introduce(&self) -> Record {
        let client = self.id;
        let account = self.actor.account;
        Record::Client { client, account, conversation: self.group.conversation }
    }

    pub fn account(&self) -> AccountId {
        self.actor.account
    }

    pub fn conversation(&self) -> ConversationId {
        self.group.conversation
    }

    pub fn cursor(&self) -> Seq {
        self.device.cursor()
    }

    pub fn is_done(&self) -> bool {
        // An account that has left keeps the numbers of refused posts until it returns.
        let is_empty =
            |conv: &Conversation| conv.outbox.is_empty() || (conv.row.role == Role::None && conv.outbox.queued() == 0);
        self.device.calls() == 0 && self.device.look(is_empty).unwrap_or(true)
    }

    pub fn describe_state(&self) -> String {
        let describe = |conv: &Conversation| {
            let outbox = &conv.outbox;
            let held = &conv.row.held;
            format!(
                "{} queued, {} in flight, cursor {}, head {}",
                outbox.queued(),
                outbox.in_flight(),
                held.cursor,
                held.head
            )
        };
        let state = self.device.look(describe).unwrap_or_else(|| "nothing".to_owned());
        format!("client {}: {state}, session: {:?}, calls: {}", self.id.0, self.device.session(), self.device.calls())
    }

    fn post(&mut self, context: &mut ClientContext<'_>) {
        self.posts += 1;
        let text = format!("{}/{}", self.id.0, self.posts);
        if context.rng.chance(30) {
            self.device.begin_in(self.group.conversation, |app| app.reply(text), context);
        } else {
            let named = match context.rng.pick(&self.group.members) {
                Some(member) if context.rng.chance(30) => Some(member),
                _ => None,
            };
            self.device.begin_in(self.group.conversation, |app| app.post(text, named), context);
        }
    }

    /// Sometimes reads recent events from the store.
    fn read(&mut self, context: &mut ClientContext<'_>) {
        let seq = Seq(self.cursor().0.saturating_sub(context.rng.below(40)));
        match context.rng.below(40) {
            0 => _ = self.device.begin_in(self.group.conversation, |app| app.events_after(seq), context),
            1 => _ = self.device.begin_in(self.group.conversation, |app| app.read_by(seq), context),
            _ => {}
        }
    }

    fn check_time_out(&mut self, context: &mut ClientContext<'_>) {
        let waits = self.device.look(|conv| conv.outbox.in_flight() > 0).unwrap_or(false);
        if !waits && self.device.session().is_some() {
            self.quiet_since_us = context.now_us;
        } else if context.now_us > self.quiet_since_us.max(self.device.heard_us) + self.time_out_us {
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
            context.actions.push(ClientAction::Send(session, ToNode::ReadHead(conversation, call)));
        }
        if context.rng.chance(150) {
            let read = self.cursor();
            self.device.begin_in(self.group.conversation, |app| app.mark_read(read), context);
        }
        if context.rng.chance(50) {
            // No receipt may follow it past the head.
            let read = Seq(self.cursor().0 + 1_000);
            self.device.forge_mark(read, context);
        }
        if self.actor.account == self.group.owner && context.rng.chance(30) {
            if self.removed.is_some() {
                self.readmit(context);
            } else if let Some(account) = context.rng.pick(&self.group.members) {
                self.removed = Some(account);
                self.device.begin_in(self.group.conversation, |app| app.change_member(account, false), context);
            }
        }
    }

    fn readmit(&mut self, context: &mut ClientContext<'_>) {
        if self.device.session().is_some()
            && let Some(account) = self.removed.take()
        {
            self.device.begin_in(self.group.conversation, |app| app.change_member(account, true), context);
        }
    }

    /// Lets the owner create the group. It exists when the client retries, or a little later.
    fn create_group(&mut self, context: &mut ClientContext<'_>) {
        let is_owner = self.actor.account == self.group.owner;
        if std::mem::take(&mut self.device.lacks_group) && is_owner && !self.device.is_running(self.creating) {
            let group = self.group.clone();
            self.creating = self.device.begin_in(self.group.conversation, |app| app.create(group), context);
        }
    }
}

impl User for Client {
    fn device(&mut self) -> &mut Device {
        &mut self.device
    }

    /// Lets the client do something: post, read, cancel a post, or restart.
    fn wake(&mut self, context: &mut ClientContext<'_>) {
        self.device.wake(context);
        self.create_group(context);
        if context.active && self.cursor() > Seq(0) {
            for _ in 0..context.rng.between(1, 3) {
                self.post(context);
            }
        }
        self.check_time_out(context);
        if context.lively {
            if context.rng.chance(50) {
                self.device.begin_in(self.group.conversation, App::cancel, context);
            }
            self.read(context);
            self.live(context);
            if context.rng.chance(50) {
                self.device.drop_call(context);
            }
            if context.rng.chance(4) {
                self.device.restart(context);
            }
        } else {
            self.readmit(context);
        }
    }
}

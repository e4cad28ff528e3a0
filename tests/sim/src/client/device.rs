//! The device of a simulated client: its disk, and its connections to nodes.

mod calls;
mod inbox;
mod requests;
mod streams;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use rove_client_core::api::Shell as _;
use rove_client_core::carriers::{Carriers, QUIC_RETRY_MS};
use rove_client_core::client::{
    Action, CallId, Client as Core, Command, ConnectionId, Conversation, Event, Note, Options, StreamId,
};
use rove_client_core::outbox::{self, Outcome};
use rove_client_core::store::{AccountRow, Change, Loaded};
use rove_client_core::types::Carrier;
use rove_core::command::Actor;
use rove_protocol::frame::FrameDecoder;
use rove_protocol::ids::{ConversationId, NodeId, PostNo, WriterId};
use rove_protocol::limits;
use rove_protocol::registry::{ErrorCode, StreamType};

use super::disk::Disk;
use super::process::Process;
use super::{ClientAction, ClientContext, MAX_QUEUED, digest};
use crate::history::{ClientId, PostEnd, Record};
use crate::node::FOUNDERS;
use crate::wire::{SessionId, ToNode};
use calls::Call;
pub(crate) use streams::answer_heartbeats;

const MAX_BACKOFF_MS: u64 = 150;

/// A stream. Its kind is known after the first bytes.
#[derive(Debug)]
struct Stream {
    connection: ConnectionId,
    decoder: FrameDecoder,
    kind: Option<StreamType>,
    /// Only of a conversation stream.
    session: Option<SessionId>,
    /// The writer of the posts on a conversation stream.
    writer: WriterId,
    /// The linearizable read of an unanswered `Confirm`.
    confirming: Option<u64>,
    /// Frames that wait until the edge has opened the conversation. `None` after that.
    waiting: Option<Vec<ToNode>>,
}

pub(super) struct Device {
    id: ClientId,
    actor: Actor,
    conversation: ConversationId,
    process: Process,
    calls: Vec<Call>,
    /// Events for the process, each with its time.
    delayed: Vec<(u64, Event)>,
    disk: Disk,
    /// A transaction that the disk has not completed yet.
    under_way: Option<Arc<Vec<Change>>>,
    connections: BTreeMap<ConnectionId, (NodeId, SessionId)>,
    streams: BTreeMap<StreamId, Stream>,
    /// The numbers of posts that this process has sent, by their digests.
    numbers: BTreeMap<u64, (WriterId, PostNo)>,
    /// The posts that were sent since the store was new or restored.
    sent: BTreeSet<(WriterId, PostNo)>,
    /// The bodies of events, and the numbers of posts that were acknowledged.
    arrived: BTreeSet<u64>,
    acknowledged: BTreeSet<(WriterId, PostNo)>,
    /// Digests of posts that were cancelled before they were sent.
    cancelled_posts: BTreeSet<u64>,
    has_started: bool,
    was_restored: bool,
}

fn place(node: NodeId) -> String {
    node.to_string()
}

impl Device {
    pub(super) fn new(id: ClientId, actor: Actor, conversation: ConversationId) -> Self {
        let disk = Disk::new(writer(id, 0), conversation);
        let process = Process::new(core(disk.load(account(actor)), id.0), id.0);
        Self {
            id,
            actor,
            conversation,
            process,
            calls: Vec::new(),
            delayed: Vec::new(),
            disk,
            under_way: None,
            connections: BTreeMap::new(),
            streams: BTreeMap::new(),
            numbers: BTreeMap::new(),
            sent: BTreeSet::new(),
            arrived: BTreeSet::new(),
            acknowledged: BTreeSet::new(),
            cancelled_posts: BTreeSet::new(),
            has_started: false,
            was_restored: false,
        }
    }

    /// Reads the conversation, if the client has it.
    pub(super) fn look<T>(&self, look: impl FnOnce(&Conversation) -> T) -> Option<T> {
        self.process.look(|core| core.conversation(self.conversation).map(look))
    }

    /// Returns the session of the conversation stream, if it is open.
    pub(super) fn session(&self) -> Option<SessionId> {
        self.streams.values().find_map(|stream| stream.session)
    }

    /// Lets the disk and the client core continue.
    pub(super) fn wake(&mut self, context: &mut ClientContext<'_>) {
        if !std::mem::replace(&mut self.has_started, true) {
            self.process.set_time(context.now_us);
            for command in [Command::Start, Command::Open(self.conversation)] {
                self.process.call(command);
            }
            self.advance(None, context);
        }
        let due: Vec<_> = self.delayed.extract_if(.., |(at_us, _)| *at_us <= context.now_us).collect();
        for (_, event) in due {
            self.notify_core(event, context);
        }
        if let Some(changes) = self.under_way.take() {
            self.write(&changes, context);
            self.notify_core(Event::Stored(Ok(())), context);
        }
        self.notify_core(Event::Woke, context);
        // A copy without queued posts has nothing to repeat.
        if context.rng.chance(200) && self.disk.queued().next().is_some() {
            self.disk.copy();
        }
    }

    /// Kills the program, sometimes with a power failure, and starts it again with the data on the
    /// disk.
    pub(super) fn restart(&mut self, context: &mut ClientContext<'_>) {
        if let Some(changes) = self.under_way.take()
            && context.rng.chance(500)
        {
            self.write(&changes, context);
        }
        if context.rng.chance(500) {
            self.disk.power_failure();
        }
        self.start_again(false, context);
    }

    /// Kills the program, and starts it again with an older copy of its store. Returns false if
    /// there is no copy.
    pub(super) fn restore(&mut self, context: &mut ClientContext<'_>) -> bool {
        let new_writer = context.rng.chance(500).then(|| writer(self.id, context.name()));
        if !self.disk.restore(new_writer, context.bug, context.rng) {
            return false;
        }
        (self.under_way, self.was_restored) = (None, true);
        self.sent.clear();
        // The copy may still contain posts that were cancelled later.
        for item in self.disk.queued() {
            self.cancelled_posts.remove(&digest(&item.draft.body));
        }
        self.start_again(true, context);
        true
    }

    fn start_again(&mut self, restored: bool, context: &mut ClientContext<'_>) {
        for connection in self.connections.keys().copied().collect::<Vec<_>>() {
            self.forget(connection, context);
        }
        self.numbers.clear();
        self.delayed.clear();
        self.kill_calls(context);
        let first = context.rng.below(FOUNDERS.len() as u64);
        self.process = Process::new(core(self.disk.load(account(self.actor)), first), context.rng.any());
        self.has_started = false;
        context.record(Record::Restarted { client: self.id, after: self.disk.cursor(), restored });
    }

    /// Writes a transaction. Posts without another outcome may leave the store only if they are in
    /// the log.
    fn write(&mut self, changes: &[Change], context: &mut ClientContext<'_>) {
        let is_synced = changes.iter().any(Change::is_durable);
        for change in changes.iter().filter(|_| is_synced) {
            if let Change::Outbox { change: outbox::Change::Put(item), .. } = change {
                context.record(Record::PostSynced { client: self.id, digest: digest(&item.draft.body) });
            }
        }
        for item in self.disk.write(changes) {
            let number = item.number.map(|number| (item.writer, number));
            let is_posted = number.is_some_and(|number| self.acknowledged.contains(&number));
            if !is_posted && !self.arrived.contains(&digest(&item.draft.body)) {
                self.wrong(&format!("removed post {} from its store, but it is not in the log", item.local), context);
            }
        }
    }

    /// Cuts the connection, as a fault of the network.
    pub(super) fn cut(&mut self, context: &mut ClientContext<'_>) {
        if let Some(connection) = self.connections.keys().next().copied() {
            self.connection_lost(connection, context);
        }
    }

    pub(super) fn lost(&mut self, session: SessionId, context: &mut ClientContext<'_>) {
        let on_stream = self.streams.values().find(|stream| stream.session == Some(session));
        let connection = on_stream.map(|stream| stream.connection);
        let of_connection = || self.connections.iter().find(|(_, (_, name))| *name == session).map(|(id, _)| *id);
        if let Some(connection) = connection.or_else(of_connection) {
            self.connection_lost(connection, context);
        }
    }

    fn connection_lost(&mut self, connection: ConnectionId, context: &mut ClientContext<'_>) {
        self.forget(connection, context);
        self.notify_core(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false }, context);
    }

    /// Removes a connection and its streams.
    fn forget(&mut self, connection: ConnectionId, context: &mut ClientContext<'_>) {
        let uses_it = |stream: &Stream| stream.connection == connection;
        let sessions = self.streams.values().filter(|stream| uses_it(stream)).filter_map(|stream| stream.session);
        let own = self.connections.remove(&connection).map(|(_, session)| session);
        context.actions.extend(sessions.chain(own).map(ClientAction::Disconnect));
        self.streams.retain(|_, stream| !uses_it(stream));
    }

    fn notify_core(&mut self, event: Event, context: &mut ClientContext<'_>) {
        self.advance(Some(event), context);
    }

    /// Lets the client core and the calls continue, until all of them wait.
    fn advance(&mut self, event: Option<Event>, context: &mut ClientContext<'_>) {
        self.process.set_time(context.now_us);
        let (process, mut events) = (self.process.clone(), VecDeque::from_iter(event));
        let next_action = || process.core().borrow_mut().poll_action();
        loop {
            if let Some(action) = next_action() {
                self.carry_out(action, &mut events, context);
            } else if let Some(event) = events.pop_front() {
                process.handle(event);
            } else {
                self.poll_calls(context);
                let Some(action) = next_action() else { return };
                self.carry_out(action, &mut events, context);
            }
        }
    }

    fn carry_out(&mut self, action: Action, events: &mut VecDeque<Event>, context: &mut ClientContext<'_>) {
        context.log.add(context.now_us, self.id.0, &action);
        match action {
            Action::Connect { connection, place, .. } => {
                let node = context.nodes.iter().find(|node| self::place(**node) == place).copied();
                match node {
                    Some(node) => {
                        let session = context.name();
                        self.connections.insert(connection, (node, session));
                        context.actions.push(ClientAction::Connect(session, node));
                        events.push_back(Event::Connected { connection, early: None });
                    }
                    None => events.push_back(Event::ConnectionLost {
                        connection,
                        code: ErrorCode::Unavailable,
                        by_peer: false,
                    }),
                }
            }
            Action::Disconnect { connection, code } => {
                // `Unavailable`: the node has closed the inbox too often.
                if ![ErrorCode::None, ErrorCode::Timeout, ErrorCode::GoingAway, ErrorCode::Unavailable].contains(&code)
                {
                    self.wrong(&format!("closed a connection with an unexpected code: {code}"), context);
                }
                self.forget(connection, context);
            }
            Action::Open { connection, stream, .. } => {
                let decoder = FrameDecoder::new(limits::FRAME);
                self.streams.insert(
                    stream,
                    Stream {
                        connection,
                        decoder,
                        kind: None,
                        session: None,
                        writer: WriterId([0; 16]),
                        confirming: None,
                        waiting: Some(Vec::new()),
                    },
                );
            }
            Action::Transmit { stream, bytes } => {
                self.send(stream, &bytes, events, context);
                events.push_back(Event::Sent { stream });
            }
            Action::Finish(stream) | Action::Reset(stream) => {
                if let Some(session) = self.streams.remove(&stream).and_then(|stream| stream.session) {
                    context.actions.push(ClientAction::Disconnect(session));
                }
            }
            Action::SendDatagram { connection, bytes } => {
                // One datagram in ten is lost.
                if !context.rng.chance(100) {
                    answer_heartbeats(connection, bytes, events);
                }
            }
            Action::Write(changes) if context.rng.chance(300) => self.under_way = Some(changes),
            Action::Write(changes) => {
                self.write(&changes, context);
                events.push_back(Event::Stored(Ok(())));
            }
            Action::Read { call, query, .. } => {
                events.push_back(Event::Read { call, rows: Ok(self.disk.read(query, context.bug)) });
            }
            Action::Done { call, result } => {
                if !self.process.answer(call, result) {
                    self.wrong(&format!("answered {call:?}, for which no call waits"), context);
                }
            }
            Action::Ended { call, outcome } => self.ended(call, outcome.map_err(|error| error.code()), context),
            Action::Note(Note::WriterMinted(_)) if !self.was_restored => {
                self.wrong("found posts on the server that it never sent, under its own writer id", context);
            }
            Action::Listen { .. }
            | Action::Knock { .. }
            | Action::Http { .. }
            | Action::Transfer { .. }
            | Action::AbortTransfer(_)
            | Action::File(_)
            | Action::Connection(_)
            | Action::Updated(_)
            | Action::ListUpdated
            | Action::PresenceUpdated
            | Action::Note(_) => {}
        }
    }

    fn wrong(&self, what: &str, context: &mut ClientContext<'_>) {
        context.record(Record::Wrong { what: format!("client {} {what}", self.id.0) });
    }

    fn ended(&mut self, call: CallId, outcome: Result<Outcome, ErrorCode>, context: &mut ClientContext<'_>) {
        let end = match outcome {
            Ok(Outcome::Posted { seq, .. }) => PostEnd::Posted(seq),
            Ok(Outcome::Refused(ErrorCode::Revoked)) => PostEnd::Revoked,
            Ok(Outcome::Refused(_)) => PostEnd::Refused,
            Err(_) => return,
        };
        if let Some((writer, post_no)) = self.process.take_post(call).and_then(|digest| self.numbers.remove(&digest)) {
            let (client, conversation) = (self.id, self.conversation);
            context.record(Record::PostEnded { client, conversation, writer, post_no, end });
        }
    }
}

/// Returns a writer of a client. `name` makes it unique.
fn writer(id: ClientId, name: u64) -> WriterId {
    WriterId((u128::from(id.0 + 1) << 64 | u128::from(name)).to_be_bytes())
}

fn account(actor: Actor) -> AccountRow {
    AccountRow {
        server: String::new(),
        account: actor.account,
        device: actor.device,
        handle: String::new(),
        secret: vec![0; limits::SECRET].into(),
        access_token: String::new(),
        refresh_token: "refresh".to_owned(),
    }
}

/// Creates the client core. `first` selects the node to which it connects first.
fn core(loaded: Loaded, first: u64) -> Core {
    let mut nodes: Vec<String> = FOUNDERS.map(place).into();
    let first = usize::try_from(first).unwrap_or(0) % nodes.len();
    nodes.rotate_left(first);
    let options = Options {
        name: String::new(),
        nodes,
        foreground: true,
        outbox_posts: MAX_QUEUED,
        // The client reads all events from the beginning.
        initial_events: u64::MAX,
        max_backoff_ms: MAX_BACKOFF_MS,
        carriers: Carriers::Only(Carrier::Quic),
        quic_retry_ms: QUIC_RETRY_MS,
    };
    Core::new(options, loaded)
}

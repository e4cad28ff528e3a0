//! The shell of a client without a disk or a network. The test plays the store and the server.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use rove_client_core::client::{
    Action, Answer, CallId, Client, Command, ConnectionId, Event, Now, Options, Query, Rows, StreamId,
};
use rove_client_core::clock::Uptime;
use rove_client_core::connection::carriers::{Carriers, QUIC_RETRY_MS};
use rove_client_core::encryption::Rules;
use rove_client_core::error::Error;
use rove_client_core::messages::timeline::target;
use rove_client_core::outbox::Draft;
use rove_client_core::requests::http::{HttpFailure, HttpRequest};
use rove_client_core::storage::store::{AccountRow, Change, Loaded};
use rove_client_core::types::{Carrier, ConversationSummary};
use rove_protocol::extension::Extensions;
use rove_protocol::frame::FrameDecoder;
use rove_protocol::ids::{
    AccountId, ConversationId, DeviceId, MessageId, NodeId, PostNo, RequestId, Seq, SessionId, WriterId,
};
use rove_protocol::limits;
use rove_protocol::message::{
    Alternative, Body, Confirmed, ControlUp, ConversationUp, Event as LogEvent, FetchUp, InboxOpen, Limits, Mark,
    Message, Opened, Watch, Welcome,
};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, MINOR, Method, Role, StreamMode, StreamType};

pub(crate) const ROOM: ConversationId = ConversationId([7; 16]);
pub(crate) const BOB: AccountId = AccountId(2);

pub(crate) struct Shell {
    pub(crate) client: Client,
    pub(crate) now_ms: u64,
    /// How far the device's clock is ahead of `now_ms`.
    pub(crate) wall_lead_ms: u64,
    /// True if each event checks the updates for the app. Long runs save the time.
    pub(crate) checks_updates: bool,
    /// The list after the last event, and its time. The next event at that time begins with it.
    last_shown: Option<(u64, Shown)>,
    /// Actions that no test has checked yet.
    pub(crate) actions: Vec<Action>,
    pub(crate) connections: Vec<(ConnectionId, String, bool, Carrier)>,
    pub(crate) streams: BTreeMap<StreamId, (ConnectionId, FrameDecoder, Option<StreamType>)>,
    pub(crate) up: Vec<(StreamId, Up)>,
    pub(crate) fetches: Vec<FetchUp>,
    pub(crate) streamed: Vec<ConversationUp>,
    pub(crate) inboxes: Vec<InboxOpen>,
    /// The streams on which the client has sent `Confirm`.
    confirming: BTreeSet<StreamId>,
    /// Streams that have just sent bytes.
    pub(crate) sent: Vec<StreamId>,
    pub(crate) writes: Vec<Arc<Vec<Change>>>,
}

type Shown = BTreeMap<ConversationId, (ConversationSummary, Vec<AccountId>)>;

#[derive(Debug, PartialEq)]
pub(crate) enum Up {
    Control(ControlUp),
    Conversation(ConversationUp),
}

impl Shell {
    pub(crate) fn new(nodes: &[&str]) -> Self {
        Self::with(nodes, Loaded::default())
    }

    /// Creates a client with this content of its store.
    pub(crate) fn with(nodes: &[&str], loaded: Loaded) -> Self {
        Self::with_carriers(nodes, loaded, Carriers::Only(Carrier::Quic))
    }

    pub(crate) fn with_carriers(nodes: &[&str], loaded: Loaded, carriers: Carriers) -> Self {
        Self::around(Client::new, nodes, loaded, carriers)
    }

    /// Creates a client that can encrypt.
    pub(crate) fn with_encryption(loaded: Loaded) -> Self {
        let mls = Box::new(rove_mls::OpenMls::new());
        let client = |options, loaded| Client::with_encryption(options, loaded, mls, Rules::default()).unwrap();
        Self::around(client, &["a"], loaded, Carriers::Only(Carrier::Quic))
    }

    pub(crate) fn around(
        client: impl FnOnce(Options, Loaded) -> Client,
        nodes: &[&str],
        loaded: Loaded,
        carriers: Carriers,
    ) -> Self {
        let options = Options {
            name: "test".to_owned(),
            nodes: nodes.iter().map(|node| (*node).to_owned()).collect(),
            foreground: true,
            outbox_posts: 10,
            initial_events: 100,
            max_backoff_ms: 1_000,
            carriers,
            quic_retry_ms: QUIC_RETRY_MS,
        };
        let account = AccountRow {
            server: String::new(),
            account: AccountId(1),
            device: DeviceId(1),
            handle: String::new(),
            secret: vec![0; limits::SECRET].into(),
            access_token: String::new(),
            refresh_token: "refresh".to_owned(),
            user_id: None,
        };
        let loaded = Loaded { account: loaded.account.clone().or(Some(account)), writer: WriterId([1; 16]), ..loaded };
        Self {
            client: client(options, loaded),
            now_ms: 1_000,
            wall_lead_ms: 0,
            checks_updates: true,
            last_shown: None,
            actions: Vec::new(),
            connections: Vec::new(),
            streams: BTreeMap::new(),
            up: Vec::new(),
            fetches: Vec::new(),
            streamed: Vec::new(),
            inboxes: Vec::new(),
            confirming: BTreeSet::new(),
            sent: Vec::new(),
            writes: Vec::new(),
        }
    }

    /// Returns the row of each conversation in the list, and who is typing there.
    fn shown(&self) -> Shown {
        let all = self.client.conversations().take_while(|_| self.checks_updates);
        all.map(|conv| (conv.row.id, (self.client.summary(conv, self.now_ms), conv.typing(self.now_ms)))).collect()
    }

    /// Handles an event, and checks that the client tells the app of each change.
    pub(crate) fn handle(&mut self, event: Event) {
        let random = [u8::try_from(self.now_ms % 251).unwrap(); 32];
        let mut untold = match self.last_shown.take() {
            Some((at_ms, shown)) if at_ms == self.now_ms => shown,
            _ => self.shown(),
        };
        let now = Now { clock_ms: self.now_ms, wall_ms: self.now_ms + self.wall_lead_ms, random };
        self.client.handle_with_uptime(event, now, &|| Some(Uptime::new(1, now.clock_ms)));
        while let Some(action) = self.client.poll_action() {
            if let Action::Updated(id) = action {
                untold.remove(&id);
            }
            match action {
                Action::Connect { connection, node, carrier, resume } => {
                    self.connections.push((connection, node, resume, carrier));
                }
                Action::Open { connection, stream, .. } => {
                    self.streams.insert(stream, (connection, FrameDecoder::new(limits::FRAME), None));
                }
                Action::Transmit { stream, bytes } => self.sent(stream, &bytes),
                Action::Write(changes) => self.writes.push(changes),
                action => self.actions.push(action),
            }
        }
        let shown = self.shown();
        for (id, row) in &shown {
            assert_eq!(untold.get(id).unwrap_or(row), row, "the app was not told of a change");
        }
        self.last_shown = self.checks_updates.then_some((self.now_ms, shown));
        if let Some(stream) = self.sent.pop() {
            self.handle(Event::Sent { stream });
        }
    }

    pub(crate) fn sent(&mut self, id: StreamId, bytes: &[u8]) {
        self.sent.push(id);
        let (_, decoder, kind) = self.streams.get_mut(&id).unwrap();
        decoder.feed(bytes);
        let kind =
            *kind.get_or_insert_with(|| StreamType(u32::try_from(decoder.next_varint().unwrap().unwrap()).unwrap()));
        while let Some(frame) = decoder.next_frame().unwrap() {
            match kind {
                StreamType::Control => self.up.push((id, Up::Control(ControlUp::decode(frame).unwrap().unwrap()))),
                StreamType::Conversation => match ConversationUp::decode(frame).unwrap().unwrap() {
                    frame @ (ConversationUp::WatchStreamed(_) | ConversationUp::StopStreamed(_)) => {
                        self.streamed.push(frame);
                    }
                    frame => {
                        if matches!(frame, ConversationUp::Confirm(_)) {
                            self.confirming.insert(id);
                        }
                        self.up.push((id, Up::Conversation(frame)));
                    }
                },
                StreamType::Fetch => self.fetches.extend(FetchUp::decode(frame).unwrap()),
                _ => self.inboxes.push(InboxOpen::decode_body(frame.body).unwrap()),
            }
        }
    }

    pub(crate) fn command(&mut self, call: u64, command: Command) {
        self.handle(Event::Command { call: CallId(call), command });
    }

    /// Returns the answer to a command, if there is one.
    pub(crate) fn done(&mut self, call: u64) -> Option<Result<Answer, Error>> {
        let is_it = |action: &Action| matches!(action, Action::Done { call: done, .. } if *done == CallId(call));
        let index = self.actions.iter().position(is_it)?;
        match self.actions.remove(index) {
            Action::Done { result, .. } => Some(result),
            _ => None,
        }
    }

    /// Completes all writes, and those that follow from them.
    pub(crate) fn store(&mut self) {
        while !self.writes.is_empty() {
            self.writes.remove(0);
            self.handle(Event::Stored(Ok(())));
        }
    }

    /// Returns the newest stream of this type.
    pub(crate) fn stream(&self, wanted: StreamType) -> StreamId {
        let found = self.streams.iter().rev().find(|(_, (.., kind))| *kind == Some(wanted));
        *found.unwrap().0
    }

    pub(crate) fn down(&mut self, kind: StreamType, message: &impl Message) {
        let stream = self.stream(kind);
        self.handle(Event::Received { stream, bytes: message.to_frame().into() });
    }

    /// Answers the newest `Open`, and its `Confirm` if there is one, like a replica that does not lag.
    pub(crate) fn open_stream(&mut self, opened: &Opened) {
        let stream = self.stream(StreamType::Conversation);
        self.handle(Event::Received { stream, bytes: opened.to_frame().into() });
        if self.confirming.remove(&stream) {
            let confirmed = Confirmed { head: opened.head, last_post_no: opened.last_post_no };
            self.handle(Event::Received { stream, bytes: confirmed.to_frame().into() });
        }
    }

    pub(crate) fn welcome(&mut self, others: &[&str]) -> ConnectionId {
        let connection = self.connections.last().unwrap().0;
        self.handle(Event::Connected { connection, early: None });
        self.down(StreamType::Control, &welcome(others));
        connection
    }

    /// Creates a client with a session and one open conversation.
    pub(crate) fn in_room(others: &[&str]) -> (Self, ConnectionId) {
        let mut shell = Self::new(&["a"]);
        shell.command(0, Command::Start);
        shell.command(0, Command::Open(ROOM));
        let connection = shell.welcome(others);
        shell.open_stream(&opened(0));
        shell.store();
        shell.up.clear();
        (shell, connection)
    }

    /// Begins a session with this `Welcome` frame, and opens the stream of the room at `head`.
    pub(crate) fn enter_room(&mut self, welcome: Vec<u8>, head: u64) {
        self.handle(Event::Connected { connection: self.connections.last().unwrap().0, early: None });
        self.handle(Event::Received { stream: self.stream(StreamType::Control), bytes: welcome.into() });
        self.open_stream(&opened(head));
        self.store();
    }

    /// Creates a client with this store, a session, and the open room.
    pub(crate) fn in_room_of(loaded: Loaded) -> Self {
        let mut shell = Self::with(&["a"], loaded);
        shell.command(0, Command::Start);
        shell.command(0, Command::Open(ROOM));
        shell.enter_room(welcome(&[]).to_frame(), 0);
        shell
    }

    pub(crate) fn posts(&self) -> usize {
        let is_message = |frame: &Up| match frame {
            Up::Conversation(ConversationUp::Post(post)) => post.kind == EventKind::Message,
            _ => false,
        };
        self.up.iter().filter(|(_, frame)| is_message(frame)).count()
    }

    pub(crate) fn listens(&mut self) -> Vec<(StreamId, bool)> {
        let listen = |action: &mut Action| matches!(action, Action::Listen { .. });
        let listens = self.actions.extract_if(.., listen);
        let one = |action| match action {
            Action::Listen { stream, on } => Some((stream, on)),
            _ => None,
        };
        listens.filter_map(one).collect()
    }

    /// Returns the requests for presence, with the number of accounts.
    pub(crate) fn watches(&self) -> Vec<(RequestId, usize)> {
        let watch = |frame: &(StreamId, Up)| match &frame.1 {
            Up::Control(ControlUp::Request(request)) if request.method == Method::Watch => {
                Some((request.id, Watch::decode_body(request.body.clone()).unwrap().accounts.len()))
            }
            _ => None,
        };
        self.up.iter().filter_map(watch).collect()
    }

    pub(crate) fn marks(&self) -> Vec<Mark> {
        let mark = |frame: &(StreamId, Up)| match &frame.1 {
            Up::Conversation(ConversationUp::Mark(mark)) => Some(mark.clone()),
            _ => None,
        };
        self.up.iter().filter_map(mark).collect()
    }

    /// Returns the calls of the HTTP API since the last time.
    pub(crate) fn calls(&mut self) -> Vec<(CallId, HttpRequest)> {
        let mut calls = Vec::new();
        for action in std::mem::take(&mut self.actions) {
            match action {
                Action::Http { call, request } => calls.push((call, request)),
                action => self.actions.push(action),
            }
        }
        calls
    }

    /// Runs a command for which the server requires new tokens, and exchanges them.
    pub(crate) fn exchange_tokens(&mut self, call: u64) {
        self.command(call, Command::Devices);
        self.answer(CallId(call), Err(ErrorCode::Unauthenticated));
        let exchange = self.calls().last().unwrap().0;
        self.answer(exchange, Ok(r#"{"access_token":"new","refresh_token":"next"}"#));
    }

    pub(crate) fn answer(&mut self, call: CallId, answer: Result<&str, ErrorCode>) {
        let answer = answer
            .map(|json| Bytes::copy_from_slice(json.as_bytes()))
            .map_err(|code| HttpFailure { error: Error::refused(code, ""), was_reached: true });
        self.handle(Event::HttpAnswered { call, answer });
    }
}

pub(crate) fn alternatives(others: &[&str]) -> Vec<Alternative> {
    others.iter().map(|other| Alternative { address: (*other).to_owned(), region: String::new() }).collect()
}

pub(crate) fn welcome(others: &[&str]) -> Welcome {
    Welcome {
        session: SessionId(1),
        account: AccountId(1),
        node: NodeId(1),
        minor: MINOR,
        server_time_ms: 0,
        heartbeat_ms: 20_000,
        limits: Limits::default(),
        alternatives: alternatives(others).into(),
    }
}

pub(crate) fn opened(head: u64) -> Opened {
    Opened {
        head: Seq(head),
        last_post_no: PostNo(0),
        mode: StreamMode::Live,
        epoch: 1,
        role: Role::Member,
        read: Seq(0),
        member_count: 2,
    }
}

pub(crate) fn event(seq: u64, bytes: usize) -> LogEvent {
    LogEvent {
        seq: Seq(seq),
        message_id: MessageId(seq),
        time_ms: seq,
        kind: EventKind::Message,
        author: BOB,
        device: DeviceId(2),
        writer: WriterId([2; 16]),
        post_no: PostNo(seq),
        refers_to: Seq(0),
        content_type: ContentType::Text,
        crypto_epoch: 0,
        mentions: Vec::new().into(),
        body: vec![b'x'; bytes].into(),
        extensions: Extensions::default(),
    }
}

pub(crate) fn hello() -> Command {
    Command::Post(ROOM, Draft::text(EventKind::Message, Seq(0), "hello"))
}

/// Answers a query like a store with this log.
pub(crate) fn rows(log: &[LogEvent], query: Query) -> Rows {
    let is_wanted = |event: &&LogEvent| match query {
        Query::After(after, _) => event.seq > after,
        Query::Before(before, _) => event.seq < before,
        Query::Referring(from, to) => (from..=to).contains(&target(event)),
        Query::Unavailable(..) => false,
    };
    let mut found: Vec<_> = log.iter().filter(is_wanted).collect();
    match query {
        Query::After(_, limit) => found.truncate(limit),
        Query::Before(_, limit) => _ = found.drain(..found.len().saturating_sub(limit)),
        Query::Referring(..) => {}
        Query::Unavailable(..) => return Rows::Unavailable(Vec::new()),
    }
    Rows::Events(found.into_iter().map(|event| (event.seq, event.encode_body().into())).collect())
}

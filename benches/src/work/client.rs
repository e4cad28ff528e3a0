//! The client core of an app in a direct conversation, with an instant disk and network.
//!
//! The frames of the server are arguments, so that a caller can encode them before it counts.

use std::collections::VecDeque;
use std::hint::black_box;

use bytes::Bytes;
use rove_client_core::client::{
    Action, CallId, Client, Command, ConnectionId, Event, FeedId, Filter, Now, Options, Query, Rows, Shows, StreamId,
};
use rove_client_core::connection::carriers::{Carriers, QUIC_RETRY_MS};
use rove_client_core::feed::timeline::End;
use rove_client_core::outbox::Draft;
use rove_client_core::storage::store::{AccountRow, AppInfo, Loaded, NameRow};
use rove_client_core::types::{AccountInfo, Carrier};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{
    AccountId, ConversationId, DeviceId, NodeId, PartitionId, PostNo, PostTag, Seq, SessionId, WriterId,
};
use rove_protocol::message::{
    self, Confirmed, ControlUp, DatagramUp, Heartbeat, HeartbeatAck, InboxLine, InboxSynced, Limits, LineDetails,
    Message as _, Opened, Posted, Receipt, Response, Typing, Unread, Welcome,
};
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind, MINOR, Role, StreamMode};
use rove_protocol::wire::List;

use super::decode_all;
use crate::sample;

const TIMELINE: FeedId = FeedId(1);
const LIST: FeedId = FeedId(2);
/// The streams of an app, in the order in which it opens them.
const CONTROL: usize = 0;
const INBOX: usize = 1;
const CONVERSATION: usize = 2;
/// The time of a turn if 100 pairs post 500 messages a second. Each message then gets its own mark.
const TURN_MS: u64 = 200;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Person {
    Alice = 1,
    Bob = 2,
}

impl Person {
    fn account(self) -> AccountId {
        AccountId(self as u64)
    }

    fn device(self) -> DeviceId {
        DeviceId(self as u64)
    }

    fn writer(self) -> WriterId {
        WriterId([self as u8; 16])
    }

    fn other(self) -> Self {
        if self == Self::Alice { Self::Bob } else { Self::Alice }
    }

    fn name_row(self) -> NameRow {
        let name = format!("{self:?}");
        let info = AccountInfo { account: self.account(), handle: name.to_lowercase(), name, avatar: None };
        NameRow { info, app: AppInfo::default() }
    }

    fn event(self, seq: u64, post_no: u64) -> message::Event {
        message::Event {
            author: self.account(),
            device: self.device(),
            writer: self.writer(),
            post_no: PostNo(post_no),
            extensions: Extensions::with_tag(Some(tag(seq))),
            ..sample::event(seq)
        }
    }

    /// Returns the frames of this many messages of the person, after the seq `after`.
    pub fn events(self, after: u64, messages: u64) -> Bytes {
        (after + 1..=after + messages).flat_map(|seq| self.event(seq, seq).to_frame()).collect()
    }

    /// Returns the acknowledgement and the event of a post of the person.
    pub fn answer(self, seq: u64, post_no: u64) -> Bytes {
        let event = self.event(seq, post_no);
        let message::Event { post_no, seq, message_id, time_ms, .. } = event;
        let mut frames = Posted { post_no, seq, message_id, time_ms }.to_frame();
        event.put_frame(&mut frames);
        frames.into()
    }

    /// Returns the person's inbox entry after reading up to `head`, and its `InboxSynced`.
    fn inbox(self, head: u64) -> Bytes {
        let unread = Some(Unread { messages: 0, mentions: List::default() });
        let line = InboxLine {
            conversation: conversation(),
            partition: PartitionId(1),
            kind: ConversationKind::Direct,
            role: Role::Member,
            title: String::new(),
            peer: self.other().account(),
            head: Seq(head),
            last_message_id: sample::event(head).message_id,
            read: Seq(head),
            event: None,
            extensions: LineDetails { unread, ..LineDetails::default() }.extensions(),
        };
        let mut frames = line.to_frame();
        InboxSynced { version: head }.put_frame(&mut frames);
        frames.into()
    }
}

fn conversation() -> ConversationId {
    ConversationId::direct(Person::Alice.account(), Person::Bob.account())
}

fn tag(seq: u64) -> PostTag {
    PostTag(u128::from(seq).to_be_bytes())
}

/// The counts of a core's actions for its shell. They are the same with every compiler.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ShellWork {
    pub transactions: u64,
    pub rows_written: u64,
    /// How often the app had to look at its lists again.
    pub updates: u64,
    /// Datagrams, and writes to streams.
    pub transmissions: u64,
}

#[derive(Debug)]
pub struct App {
    client: Client,
    conversation: ConversationId,
    text: Bytes,
    connection: ConnectionId,
    streams: Vec<StreamId>,
    events: VecDeque<Event>,
    clock_ms: u64,
    head: u64,
    work: ShellWork,
}

impl App {
    /// Creates a connected app that shows its list, and has the conversation open.
    pub fn of(person: Person) -> Self {
        let options = Options {
            name: String::new(),
            nodes: vec!["node:443".to_owned()],
            foreground: true,
            outbox_posts: 10,
            initial_events: 100,
            max_backoff_ms: 1_000,
            carriers: Carriers::Only(Carrier::Quic),
            quic_retry_ms: QUIC_RETRY_MS,
        };
        let loaded = Loaded {
            account: Some(AccountRow { account: person.account(), device: person.device(), ..AccountRow::default() }),
            writer: person.writer(),
            names: vec![person.name_row(), person.other().name_row()],
            ..Loaded::default()
        };
        let mut app = Self {
            client: Client::new(options, loaded),
            conversation: conversation(),
            text: sample::text(),
            connection: ConnectionId(0),
            streams: Vec::new(),
            events: VecDeque::new(),
            clock_ms: 1_000,
            head: 0,
            work: ShellWork::default(),
        };
        app.command(Command::Open(app.conversation));
        app.command(Command::OpenFeed(LIST, Shows::Conversations(Filter::All, 20)));
        app.command(Command::Start);
        app.welcome(person);
        app
    }

    fn welcome(&mut self, person: Person) {
        let welcome = Welcome {
            session: SessionId(1),
            account: person.account(),
            node: NodeId(1),
            minor: MINOR,
            server_time_ms: sample::TIME_MS + self.clock_ms,
            heartbeat_ms: 20_000,
            limits: Limits::default(),
            alternatives: List::default(),
        };
        self.down(CONTROL, welcome.to_frame().into());
        self.down(INBOX, person.inbox(0));
        let head = Seq(0);
        let last_post_no = PostNo(0);
        let mode = StreamMode::Live;
        let opened = Opened { head, last_post_no, mode, epoch: 1, role: Role::Member, read: head, member_count: 2 };
        self.down(CONVERSATION, opened.to_frame().into());
        self.down(CONVERSATION, Confirmed { head, last_post_no }.to_frame().into());
    }

    /// Shows the messages of the conversation too.
    #[must_use]
    pub fn with_timeline(mut self) -> Self {
        self.command(Command::OpenFeed(TIMELINE, Shows::Timeline(self.conversation)));
        self.command(Command::More(TIMELINE, End::Older, 50));
        self
    }

    /// Returns the work since the last call.
    pub fn take_work(&mut self) -> ShellWork {
        std::mem::take(&mut self.work)
    }

    /// Receives, stores and shows the next [`Person::events`].
    ///
    /// # Panics
    /// If the client does not take this many messages from them.
    pub fn receive(&mut self, events: Bytes, messages: u64) {
        self.head += messages;
        self.down(CONVERSATION, events);
        assert_eq!(self.client.stats().events, self.head);
    }

    /// Posts a message, and receives its [`Person::answer`].
    ///
    /// # Panics
    /// If the post does not succeed.
    pub fn post(&mut self, answer: Bytes) {
        let posted = self.client.stats().posted;
        let draft = Draft { body: self.text.clone(), ..Draft::text(EventKind::Message, Seq(0), "") };
        self.command(Command::Tagged(tag(self.head + 1), Box::new(Command::Post(self.conversation, draft))));
        self.receive(answer, 1);
        assert_eq!(self.client.stats().posted, posted + 1);
    }

    fn wait(&mut self, ms: u64) {
        self.clock_ms += ms;
        if self.client.next_wake_ms().is_some_and(|at_ms| at_ms <= self.clock_ms) {
            self.handle(Event::Woke);
        }
    }

    fn command(&mut self, command: Command) {
        self.handle(Event::Command { call: CallId(self.head), command });
    }

    fn down(&mut self, stream: usize, bytes: Bytes) {
        self.handle(Event::Received { stream: self.streams[stream], bytes });
    }

    fn handle(&mut self, event: Event) {
        self.events.push_back(event);
        while let Some(event) = self.events.pop_front() {
            let wall_ms = sample::TIME_MS + self.clock_ms;
            self.client.handle(event, Now { clock_ms: self.clock_ms, wall_ms, random: [0; 32] });
            while let Some(action) = self.client.poll_action() {
                self.carry_out(action, wall_ms);
            }
        }
    }

    fn carry_out(&mut self, action: Action, wall_ms: u64) {
        match action {
            Action::Connect { connection, .. } => {
                self.connection = connection;
                self.events.push_back(Event::Connected { connection, early: None });
            }
            Action::Open { stream, .. } => self.streams.push(stream),
            Action::Transmit { stream, bytes } => {
                self.work.transmissions += 1;
                self.events.push_back(Event::Sent { stream });
                if stream == self.streams[CONTROL] && self.client.session_id().is_some() {
                    self.refuse_requests(stream, &bytes);
                }
            }
            Action::SendDatagram { bytes, .. } => {
                self.work.transmissions += 1;
                self.answer_heartbeats(&bytes);
            }
            Action::Write(changes) => {
                self.work.transactions += 1;
                self.work.rows_written += changes.len() as u64;
                self.events.push_back(Event::Stored(Ok(())));
            }
            Action::Read { call, query, .. } => {
                let is_events = !matches!(query, Query::Unavailable(..));
                let rows = if is_events { Rows::Events(Vec::new()) } else { Rows::Unavailable(Vec::new()) };
                self.events.push_back(Event::Read { call, rows: Ok(rows) });
            }
            Action::Updated(_) | Action::ListUpdated => {
                self.work.updates += 1;
                black_box((self.client.timeline_changes(TIMELINE), self.client.list_changes(LIST, wall_ms)));
            }
            _ => {}
        }
    }

    /// Answers the requests for fresh names, because the client would leave a silent node.
    fn refuse_requests(&mut self, stream: StreamId, frames: &[u8]) {
        decode_all(frames, ControlUp::decode, |frame| {
            if let Ok(Some(ControlUp::Request(request))) = frame {
                let code = ErrorCode::Unsupported;
                let response = Response { id: request.id, code, retry_after_ms: 0, body: Bytes::new() };
                self.events.push_back(Event::Received { stream, bytes: response.to_frame().into() });
            }
        });
    }

    fn answer_heartbeats(&mut self, datagram: &[u8]) {
        decode_all(datagram, DatagramUp::decode, |frame| {
            if let Ok(Some(DatagramUp::Heartbeat(Heartbeat { number, inbox_version, presence_version }))) = frame {
                let bytes = HeartbeatAck { number, inbox_version, presence_version }.to_frame().into();
                self.events.push_back(Event::Datagram { connection: self.connection, bytes });
            }
        });
    }
}

/// The frames that the server sends for one message of a pair.
#[derive(Debug, Clone)]
pub struct Turn {
    seq: Seq,
    speaker: Person,
    typing: Bytes,
    answer: Bytes,
    event: Bytes,
    receipt: Bytes,
    /// The reader's. The server gathers such entries, so real apps get fewer.
    inbox: Bytes,
}

impl Turn {
    /// Encodes the turn with this seq. Alice has the odd ones.
    pub fn of(seq: u64) -> Self {
        let speaker = if seq.is_multiple_of(2) { Person::Bob } else { Person::Alice };
        let post_no = seq.div_ceil(2);
        let typing = Typing { conversation: conversation(), account: speaker.account(), typing: true };
        let receipt = Receipt { account: speaker.other().account(), delivered: Seq(seq), read: Seq(seq) };
        Self {
            seq: Seq(seq),
            speaker,
            typing: typing.to_frame().into(),
            answer: speaker.answer(seq, post_no),
            event: speaker.event(seq, post_no).to_frame().into(),
            receipt: receipt.to_frame().into(),
            inbox: speaker.other().inbox(seq),
        }
    }

    /// Lets one app type and post, and the other one read, as in `rove-bench pairs`.
    ///
    /// # Panics
    /// If the message does not arrive.
    pub fn take(self, [alice, bob]: &mut [App; 2]) {
        let (speaker, reader) = if self.speaker == Person::Alice { (alice, bob) } else { (bob, alice) };
        let id = speaker.conversation;
        speaker.command(Command::Typing(id, true));
        reader.handle(Event::Datagram { connection: reader.connection, bytes: self.typing });
        speaker.wait(TURN_MS);
        reader.wait(TURN_MS);
        speaker.command(Command::Typing(id, false));
        speaker.post(self.answer);
        reader.receive(self.event, 1);
        reader.command(Command::MarkRead(id, self.seq.into()));
        speaker.down(CONVERSATION, self.receipt);
        reader.down(INBOX, self.inbox);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_costs_few_transactions_updates_and_packets() {
        let mut apps = [Person::Alice, Person::Bob].map(App::of);
        (1..=4).for_each(|seq| Turn::of(seq).take(&mut apps));
        for app in &mut apps {
            app.take_work();
        }
        Turn::of(5).take(&mut apps);
        let [speaker, reader] = apps.each_mut().map(App::take_work);
        assert_eq!(speaker, ShellWork { transactions: 2, rows_written: 4, updates: 3, transmissions: 2 });
        assert_eq!(reader, ShellWork { transactions: 3, rows_written: 5, updates: 5, transmissions: 1 });
    }
}

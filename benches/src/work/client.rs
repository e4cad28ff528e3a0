//! The client core of an app that shows a conversation and the list, with an instant disk and
//! network.

use std::collections::VecDeque;
use std::hint::black_box;

use bytes::Bytes;
use rove_client_core::carriers::{Carriers, QUIC_RETRY_MS};
use rove_client_core::client::{
    Action, CallId, Client, Command, Event, FeedId, Filter, Now, Options, Query, Rows, Shows, StreamId,
};
use rove_client_core::feed::timeline::End;
use rove_client_core::outbox::Draft;
use rove_client_core::store::{AccountRow, Loaded};
use rove_client_core::types::Carrier;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, NodeId, PostNo, PostTag, Seq, SessionId, WriterId};
use rove_protocol::message::{self, Confirmed, Limits, Message, Opened, Posted, Welcome};
use rove_protocol::registry::{EventKind, MINOR, Role, StreamMode};
use rove_protocol::wire::List;

use crate::sample;

const ROOM: ConversationId = ConversationId([7; 16]);
const ME: AccountId = AccountId(1);
const DEVICE: DeviceId = DeviceId(1);
const WRITER: WriterId = WriterId([1; 16]);
const TIMELINE: FeedId = FeedId(1);
const LIST: FeedId = FeedId(2);

#[derive(Debug)]
pub struct App {
    client: Client,
    /// In the order in which they were opened: control, inbox, conversation.
    streams: Vec<StreamId>,
    head: u64,
}

fn tag(seq: u64) -> PostTag {
    PostTag(u128::from(seq).to_be_bytes())
}

fn tagged_event(seq: u64) -> message::Event {
    message::Event { extensions: Extensions::with_tag(Some(tag(seq))), ..sample::event(seq) }
}

impl App {
    pub fn in_a_conversation() -> Self {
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
        let account = Some(AccountRow { account: ME, device: DEVICE, ..AccountRow::default() });
        let client = Client::new(options, Loaded { account, writer: WRITER, ..Loaded::default() });
        let mut app = Self { client, streams: Vec::new(), head: 0 };
        app.command(Command::Open(ROOM));
        app.command(Command::OpenFeed(LIST, Shows::Conversations(Filter::All, 20)));
        app.command(Command::OpenFeed(TIMELINE, Shows::Timeline(ROOM)));
        app.command(Command::More(TIMELINE, End::Older, 50));
        app.command(Command::Start);
        let welcome = Welcome {
            session: SessionId(1),
            account: ME,
            node: NodeId(1),
            minor: MINOR,
            server_time_ms: sample::TIME_MS,
            heartbeat_ms: 20_000,
            limits: Limits::default(),
            alternatives: List::default(),
        };
        app.handle(Event::Received { stream: app.streams[0], bytes: welcome.to_frame().into() });
        let (head, last_post_no, mode) = (Seq(0), PostNo(0), StreamMode::Live);
        let opened = Opened { head, last_post_no, mode, epoch: 1, role: Role::Member, read: head, member_count: 2 };
        app.down(opened.to_frame().into());
        app
    }

    /// Returns the frames of this many messages of another member, after the seq `after`.
    pub fn packet(after: u64, messages: u64) -> Bytes {
        (1..=messages).flat_map(|number| tagged_event(after + number).to_frame()).collect()
    }

    /// Receives, stores and shows the next packet.
    ///
    /// # Panics
    ///
    /// If the client does not take this many messages from it.
    pub fn receive(&mut self, packet: Bytes, messages: u64) {
        self.head += messages;
        self.down(packet);
        assert_eq!(self.client.stats().events, self.head);
    }

    /// Posts a message, and receives its answer and its event.
    ///
    /// # Panics
    ///
    /// If the post does not succeed.
    pub fn post(&mut self) {
        self.head += 1;
        let draft = Draft { body: sample::text(), ..Draft::text(EventKind::Message, Seq(0), "") };
        self.command(Command::Tagged(tag(self.head), Box::new(Command::Post(ROOM, draft))));
        if self.head == 1 {
            self.down(Confirmed { head: Seq(0), last_post_no: PostNo(0) }.to_frame().into());
        }
        let event = message::Event { author: ME, device: DEVICE, writer: WRITER, ..tagged_event(self.head) };
        let message::Event { post_no, seq, message_id, time_ms, .. } = event;
        let mut frames = Posted { post_no, seq, message_id, time_ms }.to_frame();
        event.put_frame(&mut frames);
        self.down(frames.into());
        assert_eq!(self.client.stats().posted, self.head);
    }

    fn command(&mut self, command: Command) {
        self.handle(Event::Command { call: CallId(self.head), command });
    }

    fn down(&mut self, bytes: Bytes) {
        self.handle(Event::Received { stream: self.streams[2], bytes });
    }

    fn handle(&mut self, event: Event) {
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            self.client.handle(event, Now { clock_ms: 1_000, wall_ms: sample::TIME_MS, random: [0; 32] });
            while let Some(action) = self.client.poll_action() {
                events.extend(self.carry_out(&action));
            }
        }
    }

    fn carry_out(&mut self, action: &Action) -> Option<Event> {
        match *action {
            Action::Connect { connection, .. } => return Some(Event::Connected { connection, early: None }),
            Action::Transmit { stream, .. } => return Some(Event::Sent { stream }),
            Action::Write(_) => return Some(Event::Stored(Ok(()))),
            Action::Read { call, query, .. } => {
                let is_events = !matches!(query, Query::Unavailable(..));
                let rows = if is_events { Rows::Events(Vec::new()) } else { Rows::Unavailable(Vec::new()) };
                return Some(Event::Read { call, rows: Ok(rows) });
            }
            Action::Open { stream, .. } => self.streams.push(stream),
            Action::Updated(_) => {
                black_box((self.client.timeline_changes(TIMELINE), self.client.list_changes(LIST, sample::TIME_MS)));
            }
            _ => {}
        }
        None
    }
}

//! A disk and a server for tests of a cluster that is restored from a backup.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_client_core::client::{Action, Command, ConnectionId, Event, Query, Rows, StreamId};
use rove_client_core::messages::unread::counts;
use rove_client_core::storage::memory::MemoryStore;
use rove_client_core::storage::store::{Change, ConversationRow, Loaded};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{
    Body, Closed, Confirmed, ControlUp, ConversationInfo, ConversationUp, Erasures, Event as LogEvent, Fetch, FetchUp,
    GetErasures, GetProfiles, InboxLine, InboxSynced, JournalCursor, JournalPage, LineDetails, Message, Open, Opened,
    Page, Post, Posted, Profile, Profiles, Refused, Request, Response, Restore, Unread,
};
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind, LineExtension, Method, Role, StreamType};

use super::BOB;
use super::shell::{Shell, Up, event, opened, welcome};

pub(crate) const ME: AccountId = AccountId(1);

/// The content of the store.
#[derive(Debug, Clone, Default)]
pub(crate) struct Disk(MemoryStore);

impl Disk {
    /// Writes a transaction. A crash may follow, so the stored counts must equal a recount.
    pub(crate) fn write(&mut self, changes: &[Change]) {
        for change in changes {
            self.0.write(change).unwrap();
        }
        for row in &self.load().conversations {
            let (stored, until) = row.counted();
            assert!(until >= row.held.cursor, "a start would read events");
            assert_eq!(stored.count(row.read), self.recount(row, None), "{row:?}");
        }
    }

    /// Counts the unread messages among the stored events, without those of a blocked account.
    pub(crate) fn recount(&self, row: &ConversationRow, blocked: Option<AccountId>) -> u64 {
        let Rows::Events(rows) = self.read(row.id, Query::After(row.read, usize::MAX)) else { panic!("no events") };
        let events = rows.into_iter().map(|(_, encoded)| LogEvent::decode_body(encoded).unwrap());
        events
            .filter(|event| event.seq <= row.held.cursor && counts(event, ME) && Some(event.author) != blocked)
            .count() as u64
    }

    pub(crate) fn read(&self, id: ConversationId, query: Query) -> Rows {
        self.0.read(id, query).unwrap()
    }

    /// Leaves out the nodes, so that each start connects to the same one.
    pub(crate) fn load(&self) -> Loaded {
        let loaded = self.0.load().unwrap();
        // The store has no account, for which it could count.
        let unread = loaded.conversations.iter().map(|row| (row.id, row.counted().0)).collect();
        Loaded { nodes: Vec::new(), unread, ..loaded }
    }

    /// Returns the ids of the stored events.
    pub(crate) fn ids(&self, id: ConversationId) -> Vec<MessageId> {
        let Rows::Events(rows) = self.read(id, Query::After(Seq(0), usize::MAX)) else { panic!("no events") };
        rows.into_iter().map(|(_, encoded)| LogEvent::decode_body(encoded).unwrap().message_id).collect()
    }
}

/// The state of the cluster. A clone is a backup.
#[derive(Debug, Clone, Default)]
pub(crate) struct Cluster {
    pub(crate) logs: BTreeMap<ConversationId, Vec<LogEvent>>,
    pub(crate) read: BTreeMap<ConversationId, Seq>,
    pub(crate) handles: BTreeMap<AccountId, &'static str>,
    pub(crate) deleted: BTreeSet<ConversationId>,
    /// The last post number of each writer.
    numbers: BTreeMap<(ConversationId, WriterId), PostNo>,
}

pub(crate) struct World {
    pub(crate) shell: Shell,
    pub(crate) disk: Disk,
    pub(crate) cluster: Cluster,
    pub(crate) restore: Option<Restore>,
    /// The client is killed after this many more transactions.
    pub(crate) writes_left: usize,
    /// The codes with which the next pages are refused.
    pub(crate) refusals: Vec<ErrorCode>,
    /// Whether conversation streams bring no new events.
    pub(crate) is_silent: bool,
    /// Whether the inbox overtakes `Welcome`.
    pub(crate) is_welcome_late: bool,
    /// The size of all groups in inbox entries. Large groups fetch nothing to report a delivery.
    pub(crate) member_count: Option<u32>,
    pub(crate) pages: usize,
    pub(crate) connection: Option<ConnectionId>,
    last_id: u64,
    /// The inbox cursor of the session, and the last seq that each conversation stream has sent.
    listed: MessageId,
    streams: BTreeMap<StreamId, Open>,
}

pub(crate) fn direct() -> ConversationId {
    ConversationId::direct(ME, BOB)
}

impl World {
    pub(crate) fn new() -> Self {
        Self {
            shell: Shell::new(&["a"]),
            disk: Disk::default(),
            cluster: Cluster::default(),
            restore: None,
            writes_left: usize::MAX,
            refusals: Vec::new(),
            is_silent: false,
            is_welcome_late: false,
            member_count: None,
            pages: 0,
            connection: None,
            last_id: 0,
            listed: MessageId(0),
            streams: BTreeMap::new(),
        }
    }

    /// Replaces the client by a new one with the same disk. It is offline until it is started.
    pub(crate) fn kill(&mut self) {
        let now_ms = self.shell.now_ms;
        self.shell = Shell::with(&["a"], self.disk.load());
        (self.shell.now_ms, self.connection, self.writes_left) = (now_ms, None, usize::MAX);
        self.streams.clear();
    }

    pub(crate) fn command(&mut self, command: Command) {
        self.shell.now_ms += 1;
        self.shell.command(1, command);
        self.run();
    }

    /// Ends the session, and replaces the cluster by a backup.
    pub(crate) fn restore(&mut self, backup: &Cluster) {
        self.cluster = backup.clone();
        self.restore = Some(Restore::new(self.restore.map_or(1, |last| last.restored_ms + 1), 0));
        self.streams.clear();
        if let Some(connection) = self.connection.take() {
            self.shell.handle(Event::ConnectionLost { connection, code: ErrorCode::None, by_peer: false });
        }
    }

    pub(crate) fn append(&mut self, id: ConversationId, event: LogEvent) -> LogEvent {
        self.last_id += 1;
        let log = self.cluster.logs.entry(id).or_default();
        let event = LogEvent { seq: Seq(log.len() as u64 + 1), message_id: MessageId(self.last_id), ..event };
        log.push(event.clone());
        event
    }

    /// Appends messages of Bob.
    pub(crate) fn say(&mut self, id: ConversationId, texts: &[&'static str]) {
        for text in texts {
            self.append(id, LogEvent { body: Bytes::from_static(text.as_bytes()), ..event(1, 0) });
        }
    }

    /// Plays the disk and the server for 20 s, or until the client is killed.
    pub(crate) fn run(&mut self) {
        for _ in 0..40 {
            while self.writes_left > 0 && self.step() {}
            self.shell.now_ms += 500;
            if let Some(connection) = self.connection {
                self.shell.handle(Event::Datagram { connection, bytes: Bytes::new() });
            }
            self.shell.handle(Event::Woke);
        }
    }

    /// Answers one action of the client. Returns false if there is none.
    pub(crate) fn step(&mut self) -> bool {
        let is_read = |action: &Action| matches!(action, Action::Read { .. });
        if !self.shell.writes.is_empty() {
            self.disk.write(&self.shell.writes.remove(0));
            self.writes_left -= 1;
            self.shell.handle(Event::Stored(Ok(())));
        } else if let Some(index) = self.shell.actions.iter().position(is_read) {
            let Action::Read { call, conversation, query } = self.shell.actions.remove(index) else { panic!() };
            let rows = Ok(self.disk.read(conversation, query));
            self.shell.handle(Event::Read { call, rows });
        } else if let Some((connection, ..)) = self.shell.connections.pop() {
            self.accept(connection);
        } else if !self.shell.up.is_empty() {
            let (stream, frame) = self.shell.up.remove(0);
            self.frame(stream, frame);
        } else if let Some(FetchUp::Fetch(fetch)) = self.shell.fetches.pop() {
            self.fetch(&fetch);
        } else {
            return self.connection.is_some() && self.publish();
        }
        true
    }

    fn accept(&mut self, connection: ConnectionId) {
        self.streams.clear();
        self.shell.up.clear();
        self.connection = Some(connection);
        self.shell.handle(Event::Connected { connection, early: None });
        let cursor = self.shell.inboxes.pop().unwrap().cursors.iter().next().map(|cursor| cursor.message_id);
        self.listed = cursor.unwrap_or_default();
        if self.is_welcome_late {
            self.list(true);
        }
        let stream = self.shell.stream(StreamType::Control);
        self.shell.handle(Event::Received { stream, bytes: welcome(&[]).to_frame_with(self.restore).into() });
        self.list(true);
    }

    /// Sends new events and inbox entries. Returns whether there were any.
    fn publish(&mut self) -> bool {
        if self.is_silent {
            return false;
        }
        let mut frames = Vec::new();
        for (stream, open) in &mut self.streams {
            for event in self.cluster.logs[&open.conversation].iter().filter(|event| event.seq > open.after) {
                frames.push((*stream, event.clone()));
            }
            open.after = Seq(self.cluster.logs[&open.conversation].len() as u64);
        }
        for (stream, event) in &frames {
            self.send(*stream, event);
        }
        self.list(false) || !frames.is_empty()
    }

    fn list(&mut self, is_first: bool) -> bool {
        let changed = self.cluster.logs.iter().filter(|(_, log)| log.last().unwrap().message_id > self.listed);
        let lines: Vec<_> = changed.map(|(id, log)| self.line(*id, log)).collect();
        for line in &lines {
            self.listed = self.listed.max(line.last_message_id);
            self.shell.down(StreamType::Inbox, line);
        }
        if is_first || !lines.is_empty() {
            self.shell.down(StreamType::Inbox, &InboxSynced { version: 0 });
        }
        !lines.is_empty()
    }

    fn line(&self, id: ConversationId, log: &[LogEvent]) -> InboxLine {
        let last = log.last().unwrap();
        let read = self.cluster.read.get(&id).copied().unwrap_or_default();
        let messages = log.iter().filter(|event| event.seq > read && counts(event, ME)).count() as u64;
        let unread = Some(Unread { messages, mentions: Vec::new().into() });
        let line = InboxLine {
            conversation: id,
            partition: PartitionId(1),
            kind: if id == direct() { ConversationKind::Direct } else { ConversationKind::Group },
            role: Role::Member,
            title: String::new(),
            peer: if id == direct() { BOB } else { AccountId(0) },
            head: last.seq,
            last_message_id: last.message_id,
            read,
            event: Some(last.encode_body().into()),
            extensions: LineDetails { unread, member_count: self.member_count, ..LineDetails::default() }.extensions(),
        };
        if !self.cluster.deleted.contains(&id) {
            return line;
        }
        let extensions = LineDetails::default().extensions().with(LineExtension::Deleted.0, Bytes::new());
        InboxLine { role: Role::None, extensions, ..line }
    }

    fn send(&mut self, stream: StreamId, message: &impl Message) {
        self.shell.handle(Event::Received { stream, bytes: message.to_frame().into() });
    }

    fn log(&self, id: ConversationId, seen: Seq) -> Result<&[LogEvent], ErrorCode> {
        if self.cluster.deleted.contains(&id) {
            return Err(ErrorCode::Forbidden);
        }
        let log = self.cluster.logs.get(&id).ok_or(ErrorCode::NotFound)?;
        if (log.len() as u64) < seen.0 { Err(ErrorCode::LogReplaced) } else { Ok(log) }
    }

    fn fetch(&mut self, fetch: &Fetch) {
        self.pages += 1;
        let stream = self.shell.stream(StreamType::Fetch);
        let log = match self.refusals.pop().map_or_else(|| self.log(fetch.conversation, fetch.seen), Err) {
            Ok(log) => log.to_vec(),
            Err(code) => return self.send(stream, &Closed { code, last_seq: Seq(0) }),
        };
        let (before, after) = log.split_at(log.len().min(usize::try_from(fetch.at).unwrap() - 1));
        let limit = fetch.limit as usize;
        let page = if fetch.backward {
            &before[before.len().saturating_sub(limit)..]
        } else {
            &after[..after.len().min(limit)]
        };
        for event in page {
            self.send(stream, event);
        }
        let [first, last] = [page.first(), page.last()].map(|event| event.map_or(Seq(0), |event| event.seq));
        self.send(stream, &Page { conversation: fetch.conversation, first, last, head: Seq(log.len() as u64) });
    }

    fn frame(&mut self, stream: StreamId, frame: Up) {
        match (frame, self.streams.get(&stream).cloned()) {
            (Up::Control(ControlUp::Request(request)), _) => self.request(stream, request),
            (Up::Conversation(ConversationUp::Open(open)), _) => self.open(stream, open),
            (Up::Conversation(ConversationUp::Post(post)), Some(open)) => self.post(stream, &open, post),
            (Up::Conversation(ConversationUp::Confirm(_)), Some(open)) => {
                let head = Seq(self.log(open.conversation, open.seen).unwrap().len() as u64);
                let last_post_no = self.cluster.numbers.get(&(open.conversation, open.writer)).copied();
                self.send(stream, &Confirmed { head, last_post_no: last_post_no.unwrap_or_default() });
            }
            (Up::Conversation(ConversationUp::Mark(mark)), Some(open)) => {
                let read = self.cluster.read.entry(open.conversation).or_default();
                *read = mark.read.max(*read);
            }
            _ => {}
        }
    }

    fn open(&mut self, stream: StreamId, open: Open) {
        let id = open.conversation;
        let head = self.log(id, open.seen).and_then(|log| match open.known() {
            Some(known) if log.iter().all(|event| event.message_id != known.message_id) => Err(ErrorCode::LogReplaced),
            _ => Ok(log.len() as u64),
        });
        match head {
            Ok(head) => {
                let last_post_no = self.cluster.numbers.get(&(id, open.writer)).copied().unwrap_or_default();
                let read = self.cluster.read.get(&id).copied().unwrap_or_default();
                self.streams.insert(stream, open);
                self.send(stream, &Opened { last_post_no, read, ..opened(head) });
            }
            Err(code) => self.send(stream, &Closed { code, last_seq: open.after }),
        }
    }

    fn post(&mut self, stream: StreamId, open: &Open, post: Post) {
        let Post { post_no, kind, refers_to, content_type, body, extensions, .. } = post;
        let last = self.cluster.numbers.entry((open.conversation, open.writer)).or_default();
        let expected = last.next();
        let refused = |code, consumed| Refused { post_no, code, consumed, expected, retry_after_ms: 0 };
        assert!(post_no >= expected, "no test repeats a post");
        if post_no > expected {
            return self.send(stream, &refused(ErrorCode::Gap, false));
        }
        *last = post_no;
        if kind == EventKind::Void {
            return self.send(stream, &refused(ErrorCode::Cancelled, true));
        }
        let author = ME;
        let device = DeviceId(1);
        let writer = open.writer;
        let event = LogEvent {
            kind,
            author,
            device,
            writer,
            post_no,
            refers_to,
            content_type,
            body,
            extensions,
            ..event(1, 0)
        };
        let LogEvent { seq, message_id, time_ms, .. } = self.append(open.conversation, event);
        self.send(stream, &Posted { post_no, seq, message_id, time_ms });
    }

    fn request(&mut self, stream: StreamId, request: Request) {
        let body = match request.method {
            Method::GetProfiles => {
                let wanted = GetProfiles::decode_body(request.body).unwrap().accounts.into_vec().into_iter();
                let info = |account| {
                    let handle = (*self.cluster.handles.get(&account)?).to_owned();
                    Some(Profile { account, handle, name: String::new(), status: None })
                };
                Profiles { profiles: wanted.filter_map(|one| info(one.account)).collect() }.encode_body()
            }
            Method::MarkDelivered => Vec::new(),
            Method::GetErasures => {
                let cursors = GetErasures::decode_body(request.body).unwrap().cursors;
                let empty = |one: &JournalCursor| JournalPage::new(one.conversation, one.after, Vec::new().into());
                Erasures::new(cursors.iter().map(empty).collect()).encode_body()
            }
            Method::CreateDirect => {
                let head = self.append(direct(), LogEvent { kind: EventKind::Created, ..event(1, 0) }).seq;
                let kind = ConversationKind::Direct;
                let title = String::new();
                let members = Vec::new().into();
                ConversationInfo { conversation: direct(), kind, title, head, member_count: 2, members }.encode_body()
            }
            other => panic!("{other}"),
        };
        self.send(stream, &Response { id: request.id, code: ErrorCode::None, retry_after_ms: 0, body: body.into() });
    }
}

//! A client: one device with one conversation open. It records everything that it sends and
//! receives.
//!
//! It uses the outbox and the cursors of the client library on its own connections. It posts at a
//! steady pace, and connects to another node when its node is silent or closes the connection. Then
//! it repeats the posts that were not answered.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use quinn::ClientConfig;
use rove_client_core::conversation::sync::{Arrival, Held};
use rove_client_core::messages::timeline::LocalId;
use rove_client_core::outbox::{Draft, Effects, Outbox, Outcome};
use rove_protocol::ids::{ConversationId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{
    Body as _, Confirm, ControlDown, ConversationDown, Event, Heartbeat, KnownEvent, Mark, Message as _, Open, Refused,
};
use rove_protocol::registry::{ALPN, ErrorCode, EventKind};
use rove_protocol::transport::{Connection as _, SendStream as _};
use rove_quic::client_tls;
use rove_sim::client::{digest, message_of};
use rove_sim::journal::{ClientId, PostEnd, Record};
use rove_sim::rng::Rng;
use rove_tests::raw::Credentials;
use tokio::sync::watch::Receiver;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use crate::nodes::NODES;
use crate::recorder::Recorder;
use crate::watch::Watch;
use rove_tests::session::{Lost, Session, Stream};

/// Limit of queued posts. Higher than the limit of unanswered posts, so that this one is reached
/// too when nothing is answered for long.
const MAX_QUEUED: usize = limits::UNANSWERED_POSTS + 16;
/// How far the time of a post may be ahead of the true time.
const CLOCK_BOUND: Duration = Duration::from_secs(2);
/// The silence after which a client that waits for an answer tries another node.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The longest time between two attempts to connect.
const RETRY_MS: u64 = 150;

/// How long a client stays at another node before it returns to its own one.
const AWAY: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Load,
    /// Post nothing new. Wait until every post is answered, and read everything.
    Finish,
}

pub(crate) struct World {
    pub(crate) nodes: Vec<SocketAddr>,
    pub(crate) tls: ClientConfig,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) watch: Watch,
    pub(crate) phase: Receiver<Phase>,
    pub(crate) pace: Duration,
    /// The number of clients that may still get an acknowledgement.
    pub(crate) unanswered: AtomicUsize,
    /// The time that a fault has let pass on all nodes together, in seconds.
    pub(crate) skipped_s: AtomicU64,
}

impl World {
    pub(crate) fn tls(trust: &rove_client::Trust) -> ClientConfig {
        client_tls(trust, ALPN).expect("the pins are valid")
    }
}

pub(crate) struct Client {
    id: ClientId,
    credentials: Credentials,
    conversation: ConversationId,
    world: Arc<World>,
    rng: Rng,
    outbox: Outbox,
    held: Held,
    next_local: u64,
    /// The client posts once in this many beats of its pace.
    posts_every: u64,
    /// The numbers of posts that were sent and have no outcome yet.
    numbers: BTreeMap<LocalId, PostNo>,
    sent: PostNo,
    /// Whether all posts of this client are answered, and it will send no more.
    answered: bool,
    /// The preferred node and the current one, as indexes.
    home: usize,
    at: usize,
    /// The last rejection of a post; `why` is the reason for the last lost connection. For reports.
    refused: Option<Refused>,
    why: String,
}

impl Client {
    pub(crate) fn new(
        number: u64,
        credentials: Credentials,
        conversation: ConversationId,
        world: Arc<World>,
        seed: u64,
        posts_every: u64,
    ) -> Self {
        let mut writer = [0; 16];
        writer[..8].copy_from_slice(&number.to_be_bytes());
        writer[8..].copy_from_slice(&(seed | 1).to_be_bytes());
        let client = ClientId(number);
        let account = credentials.account;
        let home = usize::try_from(number).unwrap_or(0);
        world.recorder.record(&Record::Client { client, account, conversation });
        world.unanswered.fetch_add(1, Ordering::Relaxed);
        Self {
            id: client,
            credentials,
            conversation,
            world,
            rng: Rng::new(seed ^ (number << 32)),
            outbox: Outbox::new(WriterId(writer), MAX_QUEUED),
            held: Held::default(),
            next_local: 0,
            posts_every,
            numbers: BTreeMap::new(),
            sent: PostNo(0),
            answered: false,
            home,
            at: home,
            refused: None,
            why: String::new(),
        }
    }

    /// Runs until everything is answered and read after the end of the load. Returns an error if
    /// that takes too long.
    pub(crate) async fn run(mut self, deadline: Receiver<Option<Instant>>) -> Result<(), String> {
        while !self.is_done() {
            if deadline.borrow().is_some_and(|deadline| Instant::now() > deadline) {
                return Err(self.describe_state());
            }
            let node = self.world.nodes[self.at % self.world.nodes.len()];
            if let Err(why) = self.session(node, &deadline).await {
                if why.denies() {
                    let what = format!("{node} denied client {} the access to existing data: {why}", self.id.0);
                    self.world.recorder.record(&Record::Wrong { what });
                }
                self.at = if self.may_go_home() { self.home } else { self.at + 1 };
                self.why = format!("{node}: {why}");
            }
            self.outbox.stream_lost();
            tokio::time::sleep(Duration::from_millis(20 + self.rng.below(RETRY_MS))).await;
        }
        self.world.recorder.record(&Record::ReadAll { client: self.id });
        Ok(())
    }

    /// Returns whether the client is at another node although its own one is available.
    ///
    /// The load should be on all nodes when a fault begins, as it is with many clients. Otherwise a
    /// test would measure the timeout of clients that happen to be at the killed node.
    fn may_go_home(&self) -> bool {
        let home = self.home % NODES.len();
        self.at % NODES.len() != home && self.world.watch.of(NODES[home]).is_some()
    }

    fn phase(&self) -> Phase {
        *self.world.phase.borrow()
    }

    /// Returns whether the posts of all clients are answered, and this client has read them.
    fn is_done(&mut self) -> bool {
        if !self.answered && self.phase() == Phase::Finish && self.outbox.is_empty() {
            self.answered = true;
            self.world.unanswered.fetch_sub(1, Ordering::AcqRel);
        }
        self.world.unanswered.load(Ordering::Acquire) == 0
            && self.held.cursor >= self.world.recorder.known(self.conversation)
    }

    fn describe_state(&self) -> String {
        format!(
            "client {} of {}: {} posts queued, {} in flight, cursor {}, newest known seq {}; \
             last rejection: {:?}; last lost connection: {}",
            self.id.0,
            self.conversation,
            self.outbox.queued(),
            self.outbox.in_flight(),
            self.held.cursor,
            self.world.recorder.known(self.conversation),
            self.refused,
            self.why,
        )
    }

    async fn session(&mut self, node: SocketAddr, deadline: &Receiver<Option<Instant>>) -> Result<(), Lost> {
        let mut session = Session::welcomed(node, &self.world.tls, &self.credentials).await?;
        // One time in three, the client demands the newest head that any client knows. A node that
        // lags must not answer then.
        let read = self.rng.chance(333).then(|| self.world.recorder.begin_read(self.conversation));
        let seen = read.map_or(self.held.head, |(_, floor)| floor.max(self.held.head));
        self.outbox.stream_opening(limits::UNANSWERED_POSTS);
        let after = self.held.cursor;
        self.world.recorder.record(&Record::Opened { client: self.id, after });
        let open = Open::new(self.conversation, after, seen, self.outbox.open_writer());
        let mut stream = session.open(&open.with_known(self.held.known)).await?;
        let mut read = read.map(|(call, _)| call);
        let mut post = interval(self.world.pace);
        post.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let begun = Instant::now();
        let mut quiet_since = Instant::now();
        let mut beats = 0;
        while !self.is_done() {
            tokio::select! {
                frame = stream.frames.next() => {
                    let frame = frame.map_err(Lost::from_read_error)?.ok_or("the stream ended")?;
                    quiet_since = Instant::now();
                    if let Some(message) = ConversationDown::decode(frame).map_err(Lost::from_read_error)? {
                        self.receive(message, &mut read)?;
                    }
                }
                frame = session.control.frames.next() => {
                    let frame = frame.map_err(Lost::from_read_error)?.ok_or("the control stream ended")?;
                    match ControlDown::decode(frame).map_err(Lost::from_read_error)? {
                        Some(ControlDown::GoAway(_)) => return Err("the node asked the client to reconnect".into()),
                        Some(ControlDown::Closed(closed)) => return Err(Lost::with_code("closed", closed.code)),
                        _ => {}
                    }
                }
                _ = post.tick() => {
                    beats += 1;
                    if beats % 100 == 0 {
                        let beat = Heartbeat { number: beats / 100, inbox_version: 0, presence_version: 0 };
                        session.connection.send_datagram(beat.to_frame().into());
                    }
                    let behind = self.held.cursor < self.world.recorder.known(self.conversation);
                    let waits = self.outbox.in_flight() > 0 || (self.phase() == Phase::Finish && behind);
                    if waits && quiet_since.elapsed() > TIMEOUT {
                        return Err("the node is silent".into());
                    }
                    if deadline.borrow().is_some_and(|deadline| Instant::now() > deadline) {
                        return Err(Lost::by(format!("the run is out of time; {}", self.why)));
                    }
                    if begun.elapsed() > AWAY && self.may_go_home() {
                        return Err("the client returns to its own node".into());
                    }
                    if self.phase() == Phase::Load && beats % self.posts_every == 0 {
                        self.enqueue();
                    }
                    if self.rng.chance(50) {
                        let mark = Mark { delivered: self.held.cursor, read: self.held.cursor };
                        stream.send.write(mark.to_frame().into()).await.map_err(Lost::from_read_error)?;
                    }
                }
            }
            self.send_ready(&mut stream).await?;
        }
        Ok(())
    }

    fn enqueue(&mut self) {
        self.next_local += 1;
        let local = LocalId(self.next_local);
        let draft = Draft::text(EventKind::Message, Seq(0), &format!("{}/{}", self.id.0, local.0));
        let mut effects = Effects::default();
        let mut tag = [0; 16];
        tag[..8].copy_from_slice(&self.id.0.to_be_bytes());
        tag[8..].copy_from_slice(&local.0.to_be_bytes());
        // If the outbox is full, the post is dropped: the load waits.
        let _ = self.outbox.enqueue((local, PostTag(tag)), draft, self.now_ms(), &mut effects);
        self.settle(effects);
    }

    fn now_ms(&self) -> u64 {
        self.world.recorder.now_ms()
    }

    async fn send_ready(&mut self, stream: &mut Stream) -> Result<(), Lost> {
        let now_ms = self.now_ms();
        if self.outbox.needs_confirmation() {
            stream.send.write(Confirm {}.to_frame().into()).await.map_err(Lost::from_read_error)?;
        }
        while let Some(post) = self.outbox.next_to_send(now_ms) {
            if post.post_no > self.sent {
                self.sent = post.post_no;
                if let Some(local) = local_of(&post.body) {
                    self.numbers.insert(local, post.post_no);
                }
                self.world.recorder.record(&Record::PostSent {
                    client: self.id,
                    conversation: self.conversation,
                    writer: self.outbox.writer(),
                    post_no: post.post_no,
                    digest: digest(&post.body),
                });
            }
            let sending = stream.send.write(post.to_frame().into());
            timeout(TIMEOUT, sending)
                .await
                .map_err(|_| "the stream accepts no bytes")?
                .map_err(Lost::from_read_error)?;
        }
        Ok(())
    }

    fn receive(&mut self, message: ConversationDown, read: &mut Option<u64>) -> Result<(), Lost> {
        let mut effects = Effects::default();
        let node = NODES[self.at % NODES.len()];
        match message {
            ConversationDown::Opened(opened) => {
                if let Some(call) = read.take() {
                    self.world.recorder.record(&Record::ReadEnded { call, head: Some(opened.head) });
                }
                self.held.raise_head(opened.head);
            }
            ConversationDown::Confirmed(confirmed) => {
                self.held.raise_head(confirmed.head);
                self.outbox.confirmed(confirmed.last_post_no, confirmed.head, &mut effects);
                self.outbox.caught_up(self.held.cursor, &mut effects);
            }
            // This client does not use fences or streamed messages.
            ConversationDown::Fence(_) | ConversationDown::StreamedList(_) | ConversationDown::StreamedText(_) => {}
            ConversationDown::Event(event) => self.event(&event, &mut effects),
            ConversationDown::Unavailable(range) => {
                let from = range.from;
                let to = range.to;
                self.world.recorder.record(&Record::Arrived { client: self.id, from, to, message: None });
                self.held.unavailable(from, to);
                self.outbox.caught_up(self.held.cursor, &mut effects);
            }
            ConversationDown::Posted(posted) => {
                let ahead = Duration::from_millis(posted.time_ms)
                    .saturating_sub(std::time::UNIX_EPOCH.elapsed().unwrap_or_default());
                if ahead > CLOCK_BOUND + Duration::from_secs(self.world.skipped_s.load(Ordering::Relaxed)) {
                    let what = format!("seq {} is dated {ahead:?} ahead", posted.seq);
                    self.world.recorder.record(&Record::Wrong { what });
                }
                self.world.recorder.answered(node, ErrorCode::None);
                self.outbox.posted(&posted, &mut effects);
            }
            ConversationDown::Refused(refused) => {
                self.world.recorder.answered(node, refused.code);
                self.refused = Some(refused.clone());
                self.outbox.refused(&refused, self.now_ms(), self.rng.any(), &mut effects);
            }
            ConversationDown::Receipt(receipt) => {
                // The head on this stream may lag behind the receipt. So only the order of the
                // receipts is checked, not the head.
                self.world.recorder.record(&Record::Receipt {
                    client: Some(self.id),
                    node: None,
                    conversation: self.conversation,
                    account: receipt.account,
                    read: receipt.read,
                    head: self.held.head.max(receipt.read),
                });
            }
            ConversationDown::Closed(closed) => {
                return Err(Lost::with_code("the conversation was closed", closed.code));
            }
        }
        self.outbox.number(&mut effects);
        self.settle(effects);
        Ok(())
    }

    fn event(&mut self, event: &Event, effects: &mut Effects) {
        let client = self.id;
        let seq = event.seq;
        self.world.recorder.record(&Record::Arrived { client, from: seq, to: seq, message: Some(message_of(event)) });
        if self.held.event(seq) != Arrival::Append {
            let what = format!("client {} received seq {seq} after seq {}", client.0, self.held.cursor);
            self.world.recorder.record(&Record::Wrong { what });
        }
        self.held.remember(KnownEvent { seq, message_id: event.message_id }, true);
        if event.device == self.credentials.device {
            self.outbox.own_event(event, effects);
        }
        self.outbox.caught_up(self.held.cursor, effects);
    }

    /// Handles the results of the outbox. Numbers count as stored at once, because no client
    /// survives the process.
    fn settle(&mut self, effects: Effects) {
        self.outbox.stored(self.outbox.numbered());
        if effects.needs_writer {
            let what =
                format!("client {} found posts on the server that it never sent, under its writer id", self.id.0);
            self.world.recorder.record(&Record::Wrong { what });
        }
        for (local, outcome) in effects.resolved {
            let end = match outcome {
                Outcome::Posted { seq, .. } => PostEnd::Posted(seq),
                Outcome::Refused(code) => {
                    self.world.recorder.given_up(code);
                    PostEnd::Refused
                }
            };
            let Some(post_no) = self.numbers.remove(&local) else { continue };
            self.world.recorder.record(&Record::PostEnded {
                client: self.id,
                conversation: self.conversation,
                writer: self.outbox.writer(),
                post_no,
                end,
            });
        }
    }
}

/// Returns the id of a post. It is in the body.
fn local_of(body: &Bytes) -> Option<LocalId> {
    std::str::from_utf8(body).ok()?.split_once('/')?.1.parse().ok().map(LocalId)
}

/// Reads a conversation on one node, from its first event to `head` or further.
pub(crate) async fn full_read(
    node: SocketAddr,
    tls: &ClientConfig,
    who: &Credentials,
    conversation: ConversationId,
    head: Seq,
) -> Result<Vec<(Seq, rove_sim::journal::Message)>, String> {
    let session = Session::welcomed(node, tls, who).await?;
    let open = Open::new(conversation, Seq(0), head, WriterId([0xff; 16]));
    let mut stream = session.open(&open).await?;
    let mut messages = Vec::new();
    let mut end = head;
    while messages.last().is_none_or(|(seq, _)| *seq < end) {
        let next =
            timeout(TIMEOUT, stream.frames.next()).await.map_err(|_| format!("the node is silent before seq {end}"))?;
        let frame = next.map_err(Lost::from_read_error)?.ok_or("the stream ended")?;
        match ConversationDown::decode(frame).map_err(Lost::from_read_error)? {
            // The log may contain events that no client has received yet.
            Some(ConversationDown::Opened(opened)) => end = opened.head,
            Some(ConversationDown::Event(event)) => messages.push((event.seq, message_of(&event))),
            Some(ConversationDown::Unavailable(range)) => return Err(format!("the node does not return {range:?}")),
            Some(ConversationDown::Closed(closed)) => return Err(format!("closed: {}", closed.code)),
            _ => {}
        }
    }
    Ok(messages)
}

pub(crate) fn conversation_of(body: Bytes) -> Result<ConversationId, String> {
    rove_protocol::message::ConversationInfo::decode_body(body)
        .map(|info| info.conversation)
        .map_err(|error| error.to_string())
}

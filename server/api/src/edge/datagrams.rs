//! Handles datagrams, which may be lost: heartbeats, presence, typing and signals.

mod signals;

use std::sync::Arc;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use rove_core::presence::Updates;
use rove_protocol::error::Violation;
use rove_protocol::frame::datagram_frames;
use rove_protocol::limits;
use rove_protocol::message::{DatagramUp, Heartbeat, HeartbeatAck, Message as _, Presence, PresenceItem, Typing};
use rove_protocol::registry::{ClientState, FrameType};
use rove_protocol::transport::Connection as _;
use rove_protocol::wire::{List, Wire as _};
use tokio::time::Instant;

use self::signals::Signals;
use super::hub::{Group, Members};
use super::session::Session;
use super::stall;

/// Rate limit of one session, in datagrams a second. Clients normally send a heartbeat every 20 s
/// and typing once a second.
const RATE: f64 = 10.0;
/// Datagrams that a session may send at once after a pause.
const BURST: f64 = 40.0;
/// Limit of member look-ups in progress. Typing that needs more is dropped.
const LOOKUPS: usize = 8;
/// Bytes around the items of a presence datagram. Each of its two frames has at most 19: for
/// length, type, count and version.
const PRESENCE_OVERHEAD: usize = 40;

struct Bucket {
    tokens: f64,
    filled: Instant,
}

impl Bucket {
    fn new(now: Instant) -> Self {
        Self { tokens: BURST, filled: now }
    }

    fn take(&mut self, now: Instant) -> bool {
        let passed = now.saturating_duration_since(self.filled).as_secs_f64();
        self.filled = now;
        self.tokens = (self.tokens + passed * RATE).min(BURST);
        let enough = self.tokens >= 1.0;
        if enough {
            self.tokens -= 1.0;
        }
        enough
    }
}

pub(super) type Lookup = BoxFuture<'static, ()>;

pub(super) struct Datagrams {
    session: Arc<Session>,
    bucket: Bucket,
    /// Signals have a rate of their own, so that too many of them cost no heartbeat.
    signal_bucket: Bucket,
    signals: Signals,
    lookups: FuturesUnordered<Lookup>,
    updates: Updates,
    /// [`stall::activity`] at the last heartbeat.
    activity: Option<u64>,
}

impl Datagrams {
    pub(super) fn new(session: Arc<Session>) -> Self {
        Self {
            session,
            bucket: Bucket::new(Instant::now()),
            signal_bucket: Bucket::new(Instant::now()),
            signals: Signals::default(),
            lookups: FuturesUnordered::new(),
            updates: Updates::default(),
            activity: None,
        }
    }

    /// Handles a datagram from a client whose app is in `state`. Returns a look-up for
    /// [`Datagrams::later`] if one is needed.
    pub(super) fn received(&mut self, datagram: Bytes, state: ClientState) -> Result<Option<Lookup>, Violation> {
        let mut later = None;
        for (index, frame) in datagram_frames(datagram)?.into_iter().enumerate() {
            // Each frame costs as much as a datagram.
            let bucket = if frame.frame_type == FrameType::Signal { &mut self.signal_bucket } else { &mut self.bucket };
            let is_admitted = bucket.take(Instant::now());
            if index == 0 {
                let stats = self.session.edge.stats();
                let counter = if is_admitted { &stats.datagrams } else { &stats.datagrams_dropped };
                counter.inc();
            }
            if !is_admitted {
                break;
            }
            let is_quiet = frame.frame_type == FrameType::Heartbeat && Heartbeat::is_quiet(frame.body.clone());
            match DatagramUp::decode(frame)? {
                Some(DatagramUp::Heartbeat(heartbeat)) => self.heartbeat(&heartbeat, is_quiet, state),
                Some(DatagramUp::Typing(typing)) => later = self.typing(&typing).or(later),
                Some(DatagramUp::Signal(signal)) => self.signals.add(&self.session, signal),
                None => {}
            }
        }
        Ok(later)
    }

    /// Starts a look-up, or drops it if too many are in progress.
    pub(super) fn later(&mut self, lookup: Lookup) {
        if self.lookups.len() < LOOKUPS {
            self.lookups.push(lookup);
        }
    }

    /// Runs the look-ups. Never returns while there are none.
    pub(super) async fn work(&mut self) {
        tokio::select! {
            Some(()) = self.lookups.next() => {}
            () = self.signals.work(&self.session) => {}
        }
    }

    fn heartbeat(&mut self, heartbeat: &Heartbeat, is_quiet: bool, state: ClientState) {
        let hub = &self.session.edge.hub;
        let subscriber = &self.session.subscriber;
        // Other heartbeats were sent before the app left the foreground, or only test a path.
        if state == ClientState::Foreground {
            hub.beat(subscriber.account, subscriber.session);
        }
        let ack = HeartbeatAck {
            number: heartbeat.number,
            inbox_version: subscriber.inbox_version(hub.now_ms()),
            presence_version: self.updates.version(),
        };
        // The acknowledgement of an answer makes QUIC repeat lost data (ROVE-3.6-8).
        let before = std::mem::replace(&mut self.activity, stall::activity(&self.session));
        let has_news = before.is_none()
            || before != self.activity
            || (ack.inbox_version, ack.presence_version) != (heartbeat.inbox_version, heartbeat.presence_version);
        if has_news || !is_quiet {
            subscriber.send_typing();
            self.session.connection.send_datagram(ack.to_frame().into());
        }
        if self.updates.seen(heartbeat.presence_version) {
            self.presence();
        }
    }

    pub(super) fn presence(&mut self) {
        let session = self.session.subscriber.session;
        let (items, set) = self.session.edge.hub.presence_since(session, self.updates.sent());
        let room = self.session.connection.max_datagram().min(limits::DATAGRAM);
        for datagram in presence_datagrams(items, &mut self.updates, room) {
            self.session.connection.send_datagram(datagram);
        }
        self.updates.finish(set);
    }

    fn typing(&self, typing: &Typing) -> Option<Lookup> {
        let session = self.session.clone();
        let conversation = typing.conversation;
        let typing = Typing { account: session.account(), ..typing.clone() };
        if let Some(members) = session.edge.hub.cached_members(conversation) {
            forward(&session, &members, &typing);
            return None;
        }
        let partition = session.node.partition_of(conversation);
        Some(Box::pin(async move {
            let found = session
                .node
                .read(move |state| Group::read(state, partition, conversation, limits::TYPING_MEMBERS as usize + 1));
            if let Ok(Ok(Some(members))) = found.await {
                forward(&session, &Members::new(members), &typing);
            }
        }))
    }
}

/// Sends typing to the other members, if the sender may post and the conversation is small.
fn forward(session: &Session, members: &Members, typing: &Typing) {
    let may = members.get(&typing.account).is_some_and(|role| role.may_post());
    if may && members.len() <= limits::TYPING_MEMBERS as usize {
        session.edge.hub.typing(members, typing);
    }
}

/// Packs the items into datagrams of at most `room` bytes. Each begins with an empty frame that
/// names the version it continues, so that the client notices a lost datagram.
fn presence_datagrams(items: Vec<PresenceItem>, updates: &mut Updates, room: usize) -> Vec<Bytes> {
    let mut datagrams: Vec<Vec<PresenceItem>> = Vec::new();
    let mut bytes = usize::MAX;
    for item in items {
        let mut encoded = Vec::new();
        item.put(&mut encoded);
        let length = encoded.len() + 1;
        if bytes.saturating_add(length) > room {
            datagrams.push(Vec::new());
            bytes = PRESENCE_OVERHEAD;
        }
        bytes += length;
        if let Some(last) = datagrams.last_mut() {
            last.push(item);
        }
    }
    let datagram = |items: Vec<PresenceItem>| {
        let (continues, version) = updates.next_datagram();
        let mut frames = Presence { items: List::default(), version: continues }.to_frame();
        Presence { items: List::from(items), version }.put_frame(&mut frames);
        frames.into()
    };
    datagrams.into_iter().map(datagram).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rove_protocol::message::DatagramDown;
    use rove_protocol::registry::PresenceStatus;

    use rove_protocol::ids::AccountId;

    use super::*;

    #[test]
    fn datagrams_are_limited_to_the_rate_after_a_burst() {
        let start = Instant::now();
        let mut bucket = Bucket::new(start);
        let at_once = (0..1_000).filter(|_| bucket.take(start)).count();
        assert_eq!(at_once, 40);
        let in_a_second = (1..=1_000).filter(|ms| bucket.take(start + Duration::from_millis(*ms))).count();
        assert!((9..=11).contains(&in_a_second), "{in_a_second}");
    }

    #[test]
    fn the_presence_of_a_full_watch_set_is_split_into_linked_datagrams() {
        let item = |id: usize| PresenceItem {
            account: AccountId(u64::MAX - id as u64),
            status: PresenceStatus::Online,
            incarnation: u64::MAX,
            version: u64::MAX,
            last_seen_ms: u64::MAX,
        };
        let items: Vec<_> = (0..limits::WATCHED_ACCOUNTS).map(item).collect();
        let mut updates = Updates::default();
        let datagrams = presence_datagrams(items, &mut updates, limits::DATAGRAM);
        assert!(datagrams.len() > 1 && datagrams.iter().all(|datagram| datagram.len() <= limits::DATAGRAM));
        let mut sent = 0;
        let mut version = 0;
        for datagram in datagrams {
            let frames = datagram_frames(datagram).unwrap().into_iter();
            let presence = frames.map(|frame| match DatagramDown::decode(frame).unwrap() {
                Some(DatagramDown::Presence(presence)) => (presence.items.len(), presence.version),
                other => panic!("{other:?}"),
            });
            let [first, second] = presence.collect::<Vec<_>>()[..] else { panic!("two frames") };
            assert_eq!((first, second.1), ((0, version), version + 1));
            version = second.1;
            sent += second.0;
        }
        assert_eq!((sent, version), (limits::WATCHED_ACCOUNTS, updates.version()));
        assert!(presence_datagrams(Vec::new(), &mut updates, limits::DATAGRAM).is_empty());
    }
}

//! Tests of the transport over loopback, with real sockets and certificates.

mod abuse;
mod bytes;
mod links;
mod peers;
#[allow(unreachable_pub, reason = "the end-to-end tests export the module")]
#[path = "../../../../../tests/support/ports.rs"]
mod ports;
mod refusals;
mod snapshots;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Write;
use std::net::{SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Once};
use std::time::Duration;

use ::bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use protobuf::Message as _;
use rove_core::command::{Envelope, Origin};
use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_core::raft::PeerMessage;
use rove_protocol::ids::{NodeId, PartitionId};
use tokio::sync::Notify;

use super::pki::{make_authority, make_node};
use super::*;

/// Far longer than any step takes, also on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(30);

async fn soon<T>(what: &str, future: impl Future<Output = T>) -> T {
    tokio::time::timeout(TIMEOUT, future).await.unwrap_or_else(|_| panic!("timed out waiting for {what}"))
}

/// Polls a condition for which there is no notification.
async fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let mut often = tokio::time::interval(Duration::from_millis(2));
    soon(what, async {
        while !holds() {
            often.tick().await;
        }
    })
    .await;
}

/// The certificates and addresses of the cluster `chat` with nodes 1 to `nodes`.
struct Fixture {
    dir: tempfile::TempDir,
    addresses: BTreeMap<u64, SocketAddr>,
    sockets: Mutex<BTreeMap<u64, UdpSocket>>,
}

impl Fixture {
    fn new(nodes: u64) -> Self {
        let dir = tempfile::tempdir().unwrap();
        make_authority(&dir.path().join("ca"), "chat").unwrap();
        let mut sockets = BTreeMap::new();
        for node in 1..=nodes {
            make_node(&dir.path().join("ca"), NodeId(node), dir.path(), 10).unwrap();
            sockets.insert(node, bind(ports::reserve(1)).unwrap());
        }
        let addresses = sockets.iter().map(|(node, socket)| (*node, socket.local_addr().unwrap())).collect();
        Self { dir, addresses, sockets: Mutex::new(sockets) }
    }

    fn ca(&self) -> PathBuf {
        self.dir.path().join("ca")
    }

    fn files(&self, node: u64) -> Files {
        let file = |name: String| self.dir.path().join(name);
        Files {
            ca: file("ca.pem".to_owned()),
            certificate: file(format!("node-{node}.pem")),
            key: file(format!("node-{node}.key")),
        }
    }

    /// Returns the first socket of a node or, after a restart, a new one on the same port.
    fn socket(&self, node: u64) -> UdpSocket {
        let first = self.sockets.lock().remove(&node);
        first.unwrap_or_else(|| bind(self.addresses[&node]).unwrap())
    }

    fn config(&self, node: u64) -> InterconnectConfig {
        let peers = self.addresses.iter().map(|(node, address)| (NodeId(*node), address.to_string()));
        InterconnectConfig {
            name: "chat".to_owned(),
            node: NodeId(node),
            store: [u8::try_from(node).unwrap(); 16],
            incarnation: 1,
            formation: Bytes::new(),
            files: self.files(node),
            peers: peers.map(|(node, address)| PeerAddress::new(node, address)).collect(),
            socket: Some(self.socket(node)),
            program: "0.1",
            versions: VERSIONS,
        }
    }

    fn start(&self, node: u64) -> TestNode {
        TestNode::start(self.config(node))
    }
}

/// An event that a sink has received.
#[derive(Debug, Clone, PartialEq)]
enum Received {
    Raft(u64, Vec<(PartitionId, PeerMessage)>),
    Forward(u64, Forward),
    ForwardAck(u64, ForwardAck),
    Presence(u64, Bytes),
    Up(u64, PeerHello),
    Down(u64),
    Formation(u64, Bytes),
}

type TakeSnapshot = Box<dyn Fn(SnapshotHeader) -> Result<Box<dyn SnapshotReceiver>, String> + Send + Sync>;

/// Records all events.
#[derive(Default)]
struct RecordingSink {
    received: Mutex<Vec<Received>>,
    news: Notify,
    allowed: Mutex<Option<String>>,
    silent: std::sync::atomic::AtomicBool,
    snapshots: Mutex<Option<TakeSnapshot>>,
}

impl RecordingSink {
    fn record(&self, event: Received) {
        self.received.lock().push(event);
        self.news.notify_waiters();
    }

    /// Waits until `find` returns a result for the events so far.
    async fn wait<T>(&self, what: &str, find: impl Fn(&[Received]) -> Option<T>) -> T {
        soon(what, async {
            loop {
                let news = self.news.notified();
                if let Some(found) = find(&self.received.lock()) {
                    return found;
                }
                news.await;
            }
        })
        .await
    }

    async fn up(&self, node: u64) -> PeerHello {
        self.up_times(node, 1).await
    }

    /// Waits for the given number of connections with a node, and returns the last `Hello`.
    async fn up_times(&self, node: u64, times: usize) -> PeerHello {
        self.wait("a link", |received| {
            let ups = received.iter().filter_map(|received| match received {
                Received::Up(from, hello) if *from == node => Some(hello.clone()),
                _ => None,
            });
            ups.skip(times - 1).last()
        })
        .await
    }

    async fn exactly(&self, expected: Received) {
        self.wait(&format!("{expected:?}"), |received| received.contains(&expected).then_some(())).await;
    }
}

impl PeerSink for RecordingSink {
    fn thin(&self, from: NodeId, message: Bytes) {
        self.presence(from, message);
    }

    fn history(&self, question: Bytes) -> BoxFuture<'static, Bytes> {
        self.files(question)
    }

    /// Answers with a full chunk of the request's first byte. An empty request gets no answer.
    fn files(&self, question: Bytes) -> BoxFuture<'static, Bytes> {
        match question.first() {
            Some(byte) => Box::pin(std::future::ready(vec![*byte; registry::FILE_CHUNK_BYTES].into())),
            None => Box::pin(std::future::pending()),
        }
    }

    fn raft(&self, from: NodeId, messages: Vec<(PartitionId, PeerMessage)>) {
        self.record(Received::Raft(from.0, messages));
    }
    fn forward(&self, from: NodeId, forward: Forward) {
        self.record(Received::Forward(from.0, forward));
    }
    fn forward_ack(&self, from: NodeId, ack: ForwardAck) {
        self.record(Received::ForwardAck(from.0, ack));
    }
    fn presence(&self, from: NodeId, presence: Bytes) {
        self.record(Received::Presence(from.0, presence));
    }
    fn link_up(&self, peer: NodeId, hello: PeerHello) {
        self.record(Received::Up(peer.0, hello));
    }
    fn link_down(&self, peer: NodeId) {
        self.record(Received::Down(peer.0));
    }
    fn hello_allowed(&self, _hello: &PeerHello) -> Result<(), NotAllowed> {
        self.allowed.lock().clone().map_or(Ok(()), |why| Err(why.into()))
    }

    fn link_allowed(&self, hello: &PeerHello) -> Result<(), NotAllowed> {
        self.hello_allowed(hello)
    }
    fn formation(&self, from: NodeId, formation: Bytes) {
        self.record(Received::Formation(from.0, formation));
    }
    fn call(&self, from: NodeId, question: Bytes) -> BoxFuture<'static, Bytes> {
        if self.silent.load(std::sync::atomic::Ordering::Relaxed) {
            return futures::future::pending().boxed();
        }
        async move { [&from.0.to_le_bytes()[..], &question[..]].concat().into() }.boxed()
    }
    fn snapshot(
        &self,
        _from: NodeId,
        header: SnapshotHeader,
    ) -> BoxFuture<'static, Result<Box<dyn SnapshotReceiver>, String>> {
        let taken = match &*self.snapshots.lock() {
            Some(take) => take(header),
            None => Err("no snapshot is wanted".to_owned()),
        };
        async move { taken }.boxed()
    }
}

/// A transport and the sink that records its events.
struct TestNode {
    cluster: Interconnect,
    runner: InterconnectRunner,
    sink: Arc<RecordingSink>,
}

impl TestNode {
    fn start(config: InterconnectConfig) -> Self {
        Self::start_with(config, Arc::new(RecordingSink::default()))
    }

    fn start_with(config: InterconnectConfig, sink: Arc<RecordingSink>) -> Self {
        let (cluster, runner) = Interconnect::start(config, sink.clone()).unwrap();
        Self { cluster, runner, sink }
    }

    fn peer(&self, node: u64) -> PeerStatus {
        self.cluster.peers().into_iter().find(|peer| peer.node.0 == node).unwrap()
    }

    fn class(&self, node: u64, class: Class) -> ClassStatus {
        self.peer(node).classes[class as usize]
    }

    async fn stop(self) {
        soon("the stop", self.runner.stop()).await;
    }
}

/// Returns a message of replica `from`, with `entries` bytes of log entries.
fn message(from: u64, to: u64, term: u64, entries: usize) -> PeerMessage {
    let mut message = raft::eraftpb::Message::new();
    message.set_msg_type(if entries == 0 {
        raft::eraftpb::MessageType::MsgHeartbeat
    } else {
        raft::eraftpb::MessageType::MsgAppend
    });
    (message.from, message.to, message.term) = (from, to, term);
    if entries > 0 {
        let mut entry = raft::eraftpb::Entry::new();
        (entry.index, entry.term) = (1, 1);
        entry.data = vec![7; entries].into();
        message.mut_entries().push(entry);
    }
    PeerMessage::decode(&message.write_to_bytes().unwrap().into()).unwrap()
}

fn forward(first: u64) -> Forward {
    let envelope =
        |ticket| Envelope { origin: Origin { node: NodeId(2), ticket }, command: Bytes::from_static(b"command") };
    Forward {
        partition: PartitionId(3),
        term: 4,
        oldest: 2,
        first,
        envelopes: vec![envelope(first), envelope(first + 1)],
    }
}

thread_local! {
    static LINES: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// The log lines of this thread, from level `info`. The runtime of a test has no other threads.
struct Lines;

impl Lines {
    fn listen() -> Self {
        static ONCE: Once = Once::new();
        // One subscriber for all threads: those of single threads influence each other.
        ONCE.call_once(|| {
            let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(|| Self).finish();
            tracing::subscriber::set_global_default(subscriber).unwrap();
        });
        LINES.with_borrow_mut(Vec::clear);
        Self
    }

    /// Returns the number of warnings that contain all these words.
    #[allow(clippy::unused_self, reason = "a caller needs `Lines::listen` first")]
    fn warnings(&self, words: &[&str]) -> usize {
        let text = LINES.with_borrow(|lines| String::from_utf8(lines.clone()).unwrap());
        text.lines().filter(|line| line.contains("WARN") && words.iter().all(|word| line.contains(word))).count()
    }
}

impl Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        LINES.with_borrow_mut(|lines| lines.extend_from_slice(bytes));
        Ok(bytes.len())
    }
    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

fn copy(from: &Path, to: &Path) {
    let new = to.with_extension("new");
    std::fs::copy(from, &new).unwrap();
    std::fs::rename(new, to).unwrap();
}

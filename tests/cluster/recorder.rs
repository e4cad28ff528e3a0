//! Records the journal of a run, and measures it at the same time.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use rove_core::cluster::placement::ShardMap;
use rove_protocol::ids::{ConversationId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::registry::ErrorCode;
use rove_sim::checker::{Checker, Violation};
use rove_sim::journal::{PostEnd, Record};
use tokio::time::Instant;

/// The number of partitions with conversations in most tests, as in the default configuration.
pub(crate) const PARTITIONS: u16 = 6;
/// The valid answers to a post in these tests: accepted, or rejected temporarily. Every client is
/// allowed to post.
const ANSWERS: [ErrorCode; 5] =
    [ErrorCode::None, ErrorCode::Busy, ErrorCode::Unavailable, ErrorCode::GoingAway, ErrorCode::Gap];

#[derive(Debug, Clone, Default)]
pub(crate) struct Counts {
    pub(crate) acknowledged: u64,
    pub(crate) given_up: BTreeMap<ErrorCode, u64>,
    /// Answers to posts, by node and code. Most rejected posts are accepted later.
    pub(crate) answers: BTreeMap<(u64, ErrorCode), u64>,
    pub(crate) arrived: u64,
    pub(crate) reads: u64,
    /// The longest time without an acknowledgement in any partition, between its first post and the
    /// end of the load.
    pub(crate) longest_silence: Duration,
}

impl Counts {
    /// Describes the rejections that should not happen.
    pub(crate) fn wrong_refusals(&self) -> Vec<String> {
        let refused = self.answers.iter().filter(|((_, code), _)| !ANSWERS.contains(code));
        let refused = refused.map(|((node, code), count)| format!("node {node} rejected {count} posts with {code}"));
        let given_up =
            self.given_up.iter().map(|(code, count)| format!("{count} posts were rejected permanently: {code}"));
        refused.chain(given_up).collect()
    }
}

/// A partition accepts posts again after the loss of its leader.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Recovery {
    /// When the leader was lost. The same for all partitions of one fault.
    pub(crate) since: Instant,
    /// The time until a post was acknowledged that was sent after the loss.
    pub(crate) took: Duration,
}

struct Inner {
    shards: ShardMap,
    checker: Option<Checker>,
    counts: Counts,
    /// The highest seq that any client knows.
    known: BTreeMap<ConversationId, Seq>,
    sent_at: HashMap<(ConversationId, WriterId, PostNo), Instant>,
    last_acknowledged: BTreeMap<PartitionId, Instant>,
    /// Partitions that must acknowledge a post which was sent after this time.
    waiting: Vec<(PartitionId, Instant)>,
    recovered: Vec<Recovery>,
    quiet: bool,
    calls: u64,
    reads: HashMap<u64, ConversationId>,
}

/// Records events in the order of its calls.
pub(crate) struct Recorder {
    begun: Instant,
    pub(crate) partitions: u16,
    inner: Mutex<Inner>,
}

impl Recorder {
    /// Begins the journal of a cluster with this number of partitions for conversations.
    pub(crate) fn new(partitions: u16) -> Self {
        let inner = Inner {
            shards: ShardMap::even(partitions),
            checker: Some(Checker::default()),
            counts: Counts::default(),
            known: BTreeMap::new(),
            sent_at: HashMap::new(),
            last_acknowledged: BTreeMap::new(),
            waiting: Vec::new(),
            recovered: Vec::new(),
            quiet: false,
            calls: 0,
            reads: HashMap::new(),
        };
        Self { begun: Instant::now(), partitions, inner: Mutex::new(inner) }
    }

    fn with<T>(&self, look: impl FnOnce(&mut Inner) -> T) -> T {
        look(&mut self.inner.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn record(&self, record: &Record) {
        self.with(|inner| {
            let at = Instant::now();
            inner.note(record, at);
            let at_us = u64::try_from((at - self.begun).as_micros()).unwrap_or(u64::MAX);
            if let Some(checker) = &mut inner.checker {
                checker.observe(at_us, record);
            }
        });
    }

    pub(crate) fn answered(&self, node: u64, code: ErrorCode) {
        self.with(|inner| *inner.counts.answers.entry((node, code)).or_default() += 1);
    }

    pub(crate) fn answers(&self, node: u64, code: ErrorCode) -> u64 {
        self.with(|inner| inner.counts.answers.get(&(node, code)).copied().unwrap_or_default())
    }

    pub(crate) fn given_up(&self, code: ErrorCode) {
        self.with(|inner| *inner.counts.given_up.entry(code).or_default() += 1);
    }

    /// Starts a linearizable read. Returns its number and the lowest head that it may return.
    pub(crate) fn begin_read(&self, conversation: ConversationId) -> (u64, Seq) {
        let call = self.with(|inner| {
            inner.calls += 1;
            inner.calls
        });
        self.record(&Record::ReadSent { call, conversation });
        // After the record: the checker counts only posts that were answered before it.
        (call, self.known(conversation))
    }

    pub(crate) fn known(&self, conversation: ConversationId) -> Seq {
        self.with(|inner| inner.known.get(&conversation).copied().unwrap_or_default())
    }

    /// Starts to wait for a new post in each of these partitions.
    pub(crate) fn wait_for(&self, partitions: &[PartitionId]) {
        let now = Instant::now();
        self.with(|inner| inner.waiting.extend(partitions.iter().map(|partition| (*partition, now))));
    }

    /// Returns whether no partition is waited for.
    pub(crate) fn nothing_waits(&self) -> bool {
        self.with(|inner| inner.waiting.is_empty())
    }

    /// Stops measuring the time without acknowledgements, because the load ends.
    pub(crate) fn be_quiet(&self) {
        self.with(|inner| {
            inner.close_silences(Instant::now());
            inner.quiet = true;
        });
    }

    pub(crate) fn counts(&self) -> Counts {
        self.with(|inner| inner.counts.clone())
    }

    pub(crate) fn recovered(&self) -> Vec<Recovery> {
        self.with(|inner| inner.recovered.clone())
    }

    /// Drops all recoveries except the first `keep`.
    pub(crate) fn forget_recovered(&self, keep: usize) {
        self.with(|inner| inner.recovered.truncate(keep));
    }

    pub(crate) fn now_ms(&self) -> u64 {
        u64::try_from(self.begun.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Ends the journal and returns all violations.
    pub(crate) fn judge(&self) -> Vec<Violation> {
        self.with(|inner| inner.checker.take().map(Checker::finish).unwrap_or_default())
    }
}

impl Inner {
    fn note(&mut self, record: &Record, at: Instant) {
        match record {
            Record::PostSent { conversation, writer, post_no, .. } => {
                self.sent_at.insert((*conversation, *writer, *post_no), at);
            }
            Record::PostEnded { conversation, writer, post_no, end, .. } => {
                let sent = self.sent_at.remove(&(*conversation, *writer, *post_no));
                if let PostEnd::Posted(seq) = end {
                    self.know(*conversation, *seq);
                    self.acknowledged(self.shards.of_conversation(*conversation), sent, at);
                }
            }
            Record::Arrived { .. } => self.counts.arrived += 1,
            Record::ReadSent { call, conversation } => _ = self.reads.insert(*call, *conversation),
            Record::ReadEnded { call, head } => {
                let conversation = self.reads.remove(call);
                if let (Some(conversation), Some(head)) = (conversation, head) {
                    self.counts.reads += 1;
                    // Later reads must not return less, even if the last post is not answered.
                    self.know(conversation, *head);
                }
            }
            _ => {}
        }
    }

    fn know(&mut self, conversation: ConversationId, seq: Seq) {
        let known = self.known.entry(conversation).or_default();
        *known = (*known).max(seq);
    }

    fn acknowledged(&mut self, partition: PartitionId, sent: Option<Instant>, at: Instant) {
        self.counts.acknowledged += 1;
        if let Some(before) = self.last_acknowledged.insert(partition, at)
            && !self.quiet
        {
            self.counts.longest_silence = self.counts.longest_silence.max(at - before);
        }
        let recovered = &mut self.recovered;
        self.waiting.retain(|(waited_for, since)| {
            let answered = *waited_for == partition && sent.is_some_and(|sent| sent >= *since);
            if answered {
                recovered.push(Recovery { since: *since, took: at - *since });
            }
            !answered
        });
    }

    fn close_silences(&mut self, now: Instant) {
        let longest = self.last_acknowledged.values().map(|last| now - *last).max().unwrap_or_default();
        self.counts.longest_silence = self.counts.longest_silence.max(longest);
    }
}

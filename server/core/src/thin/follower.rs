//! The stream of results that a thin replica gets, and the choice of its source.
//!
//! The leader is the best source, because it applies first. If a result is late, or the source has
//! forgotten it, the replica asks the next voter.

use std::collections::{BTreeSet, VecDeque};

use rove_protocol::backoff::Backoff;
use rove_protocol::ids::NodeId;
use xxhash_rust::xxh3::xxh3_64;

use super::source::WINDOW;
use super::{Body, Part, Written};

/// Ticks that a due result may be late on a LAN: 300 ms, about an election. The wait doubles with
/// each source that does not answer, so that a slow network still works.
const TIMEOUT: Backoff<u32> = Backoff::new(6, 48);
/// Ticks between two messages that keep an idle stream open.
const KEEP_OPEN: u32 = 20;
/// Ticks after which the replica tries the leader again: 10 s.
const RETURN_AFTER: u32 = 200;
/// Limit of the bytes that wait for the log or for the writer. Above it, nothing is acknowledged.
const WAITING_BYTES: u64 = 4 << 20;
/// Limit of a result. A writer merges at most 32 MiB of entries, whose texts are in a row and in an
/// effect.
const RESULT_BYTES: usize = 256 << 20;

/// The Raft group, as the thin replica sees it.
#[derive(Debug)]
pub(crate) struct Group {
    /// The other voters, ascending.
    pub(crate) voters: Vec<NodeId>,
    pub(crate) leader: Option<NodeId>,
    /// The last entry that is committed, and in the replica's own log.
    pub(crate) committed: u64,
    /// See [`Timing::extra_ticks`](crate::cluster::timing::Timing::extra_ticks).
    pub(crate) extra_ticks: u32,
}

pub(crate) type Sent = Vec<(NodeId, Body)>;

#[derive(Debug)]
struct Stream {
    source: NodeId,
    number: u64,
    received: u64,
    acknowledged: u64,
    /// The parts of the next result so far.
    parts: Vec<u8>,
    ticks: u32,
    /// Ticks in which a due result has not come.
    late: u32,
}

#[derive(Debug)]
pub(crate) struct Follower {
    stream: Option<Stream>,
    /// The index of the state after all results that were taken.
    taken: u64,
    /// Results that wait until the replica's own log has committed them.
    waiting: VecDeque<Written>,
    waiting_bytes: u64,
    /// The bytes of taken results that are not written yet.
    unwritten_bytes: u64,
    /// The leader at the last call of [`Follower::poll`].
    leader: Option<NodeId>,
    /// The sources that have failed since the last result.
    failures: usize,
    /// Those of them that have forgotten the next result.
    gone: BTreeSet<NodeId>,
    /// The source of the last stream, and whether it has failed.
    last: Option<(NodeId, bool)>,
}

impl Follower {
    /// Returns the follower of a state at `index`.
    pub(crate) fn new(index: u64) -> Self {
        Self {
            stream: None,
            taken: index,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            unwritten_bytes: 0,
            leader: None,
            failures: 0,
            gone: BTreeSet::new(),
            last: None,
        }
    }

    pub(crate) fn taken(&self) -> u64 {
        self.taken
    }

    fn received(&self) -> u64 {
        self.waiting.back().map_or(self.taken, |result| result.last)
    }

    fn is_full(&self) -> bool {
        self.waiting_bytes + self.unwritten_bytes >= WAITING_BYTES
    }

    /// Ends the stream. [`Follower::poll`] opens the next one, at another source if this one has
    /// `failed`.
    fn end(&mut self, failed: bool) {
        if let Some(stream) = self.stream.take() {
            self.last = Some((stream.source, failed));
            self.failures += usize::from(failed);
        }
    }

    /// Notes a new connection to a node. Messages on the previous one may be lost.
    pub(crate) fn link_up(&mut self, node: NodeId) {
        if self.stream.as_ref().is_some_and(|stream| stream.source == node) {
            self.end(false);
        }
    }

    pub(crate) fn receive(&mut self, from: NodeId, body: Body) {
        let is_open = |number| self.stream.as_ref().is_some_and(|open| (open.source, open.number) == (from, number));
        match body {
            Body::Part(part) if is_open(part.stream) => self.add(part),
            Body::Unknown { stream } if is_open(stream) => self.end(false),
            Body::Gone { stream } if is_open(stream) => {
                self.gone.insert(from);
                self.end(true);
            }
            _ => {}
        }
    }

    fn add(&mut self, Part { offset, after, last, digest, bytes, .. }: Part) {
        let index = self.received();
        let Some(stream) = self.stream.as_mut().filter(|stream| offset >= stream.received) else { return };
        if offset > stream.received || stream.parts.len() + bytes.len() > RESULT_BYTES {
            return self.end(false);
        }
        (stream.received, stream.late) = (offset + bytes.len() as u64, 0);
        let Some(digest) = digest else { return stream.parts.extend_from_slice(&bytes) };
        let parts = std::mem::take(&mut stream.parts);
        let bytes = if parts.is_empty() { bytes } else { [&parts[..], &bytes].concat().into() };
        let result = Written { after, last, digest, bytes };
        // A source that has restarted can continue a stream with other results.
        if !result.continues(index) || xxh3_64(&result.bytes) != digest {
            return self.end(false);
        }
        self.waiting_bytes += result.size() as u64;
        self.waiting.push_back(result);
        self.failures = 0;
        self.gone.clear();
    }

    /// Returns the next result, if the replica's own log has committed all its entries. Otherwise a
    /// loss of power could leave a state that is ahead of its log.
    pub(crate) fn take(&mut self, committed: u64) -> Option<Written> {
        self.waiting.front().filter(|result| result.last <= committed)?;
        let result = self.waiting.pop_front()?;
        self.waiting_bytes -= result.size() as u64;
        self.taken = result.last;
        Some(result)
    }

    pub(crate) fn tick(&mut self, group: &Group, sent: &mut Sent) {
        let after = self.received();
        let is_full = self.is_full();
        let Some(stream) = &mut self.stream else { return };
        let is_due = group.committed > after;
        stream.ticks += 1;
        stream.late = if is_due && !is_full { stream.late + 1 } else { 0 };
        let timeout = TIMEOUT.delay(u32::try_from(self.failures).unwrap_or(u32::MAX));
        if stream.late > timeout + group.extra_ticks {
            self.end(true);
        } else if !is_due && stream.ticks >= RETURN_AFTER && group.leader.is_some_and(|leader| leader != stream.source)
        {
            (self.stream, self.last) = (None, None);
        } else if stream.ticks % KEEP_OPEN == 0 {
            stream.acknowledge(after, is_full, sent);
        }
    }

    /// Opens a stream if there is none, and acknowledges its bytes. `streams` is the last number of
    /// a stream of this node.
    pub(crate) fn poll(&mut self, group: &Group, unwritten_bytes: u64, streams: &mut u64, sent: &mut Sent) {
        self.unwritten_bytes = unwritten_bytes;
        let after = self.received();
        let is_full = self.is_full();
        let is_new = group.leader.is_some() && std::mem::replace(&mut self.leader, group.leader) != group.leader;
        if is_new && self.stream.as_ref().is_none_or(|stream| Some(stream.source) != group.leader) {
            (self.stream, self.last) = (None, None);
        }
        match &mut self.stream {
            // A new stream has a new window.
            _ if is_full => {}
            Some(stream) if stream.received - stream.acknowledged >= WINDOW / 4 => {
                stream.acknowledge(after, false, sent);
            }
            Some(_) => {}
            None => {
                let Some(source) = self.next_source(group) else { return };
                *streams += 1;
                let number = *streams;
                let parts = Vec::new();
                let stream = Stream { source, number, received: 0, acknowledged: 0, parts, ticks: 0, late: 0 };
                self.stream.insert(stream).acknowledge(after, false, sent);
            }
        }
    }

    fn next_source(&self, group: &Group) -> Option<NodeId> {
        let voters = || group.voters.iter().copied().filter(|voter| !self.gone.contains(voter));
        match self.last {
            Some((last, true)) => voters().find(|voter| *voter > last),
            Some((last, false)) => voters().find(|voter| *voter == last),
            None => voters().find(|voter| Some(*voter) == group.leader),
        }
        .or_else(|| voters().next())
    }

    /// Returns whether only a snapshot can help: the leader has forgotten the next result, and no
    /// other voter has sent it.
    pub(crate) fn is_lost(&self, group: &Group) -> bool {
        let has_asked_all = self.failures >= group.voters.len();
        let is_gone = |node: &NodeId| self.gone.contains(node);
        let all_gone = !group.voters.is_empty() && group.voters.iter().all(is_gone);
        self.waiting.is_empty() && (all_gone || has_asked_all && group.leader.as_ref().is_some_and(is_gone))
    }
}

impl Stream {
    fn acknowledge(&mut self, after: u64, is_full: bool, sent: &mut Sent) {
        if !is_full {
            self.acknowledged = self.received;
        }
        sent.push((self.source, Body::Follow { stream: self.number, after, received: self.acknowledged }));
    }
}

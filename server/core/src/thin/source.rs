//! The results that a node keeps for thin replicas, and its streams to them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rove_protocol::ids::{NodeId, PartitionId};

use super::{Body, Part, Written};

/// The usual limit of a node's results: half a million posts. A thin replica that was away for
/// longer gets a snapshot of the shared tables.
pub const KEPT_RESULT_BYTES: usize = 256 << 20;
/// Limit of a result's age: long enough for a reboot. Results contain deleted texts.
const KEPT_FOR: Duration = Duration::from_secs(3_600);
/// Bytes that are counted for a result in addition to its content.
const OVERHEAD: usize = 96;
/// Limit of a part, so that a large result does not fill the queue for a node.
const PART_BYTES: usize = 256 << 10;
/// Limit of the unacknowledged bytes in a stream: 1 GB/s at a round trip of 1 ms.
pub(super) const WINDOW: u64 = 1 << 20;
/// The silence after which a stream ends: five messages that keep it open.
const SILENCE: Duration = Duration::from_secs(5);

#[derive(Debug)]
struct Stream {
    number: u64,
    /// The index after which the next result begins.
    index: u64,
    /// The result that is partly sent, without its sent bytes.
    rest: Option<Written>,
    sent: u64,
    acknowledged: u64,
    heard: Duration,
}

#[derive(Debug, Default)]
struct Kept {
    /// Without gaps, each with the time of its write.
    results: VecDeque<(Duration, Written)>,
    streams: BTreeMap<NodeId, Stream>,
}

#[derive(Debug)]
pub(crate) struct Source {
    partitions: BTreeMap<PartitionId, Kept>,
    bytes: usize,
    limit: usize,
    /// When a thin replica was last heard.
    followed: Option<Duration>,
}

impl Source {
    pub(crate) fn new(limit: usize) -> Self {
        Self { partitions: BTreeMap::new(), bytes: 0, limit, followed: None }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether a thin replica may come back for results.
    pub(crate) fn is_followed(&self) -> bool {
        self.followed.is_some()
    }

    /// Returns the index after which this node has all results of a partition, if it has any.
    pub(crate) fn results_after(&self, partition: PartitionId) -> Option<u64> {
        Some(self.partitions.get(&partition)?.results.front()?.1.after)
    }

    /// Adds a result. Call [`Source::send`] before [`Source::trim`] can remove it.
    pub(crate) fn keep(&mut self, partition: PartitionId, result: Written, now: Duration) {
        let last = self.partitions.get(&partition).and_then(|kept| kept.results.back());
        if last.is_some_and(|(_, last)| last.last != result.after) {
            self.forget(partition);
        }
        self.bytes += result.size() + OVERHEAD;
        self.partitions.entry(partition).or_default().results.push_back((now, result));
    }

    pub(crate) fn forget(&mut self, partition: PartitionId) {
        let results = self.partitions.get_mut(&partition).map(|kept| std::mem::take(&mut kept.results));
        self.bytes -= results.iter().flatten().map(|(_, result)| result.size() + OVERHEAD).sum::<usize>();
    }

    /// Removes the oldest results while they are too many or too old.
    pub(crate) fn trim(&mut self, now: Duration) {
        loop {
            let all = self.partitions.values_mut().map(|kept| &mut kept.results).filter(|results| !results.is_empty());
            let Some(results) = all.min_by_key(|results| results[0].0) else { return };
            if self.bytes <= self.limit && results[0].0 + KEPT_FOR >= now {
                return;
            }
            self.bytes -= results.pop_front().map_or(0, |(_, result)| result.size() + OVERHEAD);
        }
    }

    pub(crate) fn tick(&mut self, now: Duration) {
        self.trim(now);
        self.followed.take_if(|at| *at + KEPT_FOR < now);
        for kept in self.partitions.values_mut() {
            kept.streams.retain(|_, stream| stream.heard + SILENCE >= now);
        }
    }

    /// Handles [`Body::Follow`], and returns the answer if there is one.
    pub(crate) fn follow(
        &mut self,
        (partition, from): (PartitionId, NodeId),
        (number, after, received): (u64, u64, u64),
        now: Duration,
    ) -> Option<Body> {
        self.followed = Some(now);
        let streams = &mut self.partitions.entry(partition).or_default().streams;
        match streams.get_mut(&from) {
            Some(stream) if stream.number > number => {}
            Some(stream) if stream.number == number => {
                stream.acknowledged = stream.acknowledged.max(received.min(stream.sent));
                stream.heard = now;
            }
            _ if received > 0 => return Some(Body::Unknown { stream: number }),
            _ => {
                streams.insert(from, Stream { number, index: after, rest: None, sent: 0, acknowledged: 0, heard: now });
            }
        }
        None
    }

    /// Sends what the streams of a partition have room for. Its state is at the index `applied`.
    pub(crate) fn send(&mut self, partition: PartitionId, applied: u64, send: &mut dyn FnMut(NodeId, Body)) {
        let Some(Kept { results, streams }) = self.partitions.get_mut(&partition) else { return };
        streams.retain(|to, stream| {
            while stream.sent - stream.acknowledged < WINDOW {
                let next = || {
                    let at = results.partition_point(|(_, result)| result.last <= stream.index);
                    results.get(at).map(|(_, result)| result).filter(|result| result.continues(stream.index)).cloned()
                };
                match stream.rest.take().or_else(next) {
                    Some(result) => send(*to, Body::Part(stream.cut(result))),
                    None if stream.index >= applied => break,
                    None => {
                        send(*to, Body::Gone { stream: stream.number });
                        return false;
                    }
                }
            }
            true
        });
    }
}

impl Stream {
    /// Returns the first part of a result, and keeps the rest.
    fn cut(&mut self, mut result: Written) -> Part {
        let bytes = result.bytes.split_to(result.size().min(PART_BYTES));
        let digest = result.bytes.is_empty().then_some(result.digest);
        let part =
            Part { stream: self.number, offset: self.sent, after: result.after, last: result.last, digest, bytes };
        self.sent += part.bytes.len() as u64;
        self.index = result.last;
        self.rest = digest.is_none().then_some(result);
        part
    }
}

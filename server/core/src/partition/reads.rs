//! Linearizable reads: a read sees every write that was acknowledged before it (Raft, section 6.4;
//! `ReadIndex` in the `raft` crate).
//!
//! 1. All reads that wait when an index request is sent to the leader share it.
//! 2. The leader confirms that it still leads, and answers with its commit index.
//! 3. The reads are done when this replica has applied that index.
//!
//! An index request can get lost without an error: on the network, when the leader changes, or
//! because a new leader has not committed an entry of its term yet. So it is repeated, with a new
//! id. An answer counts however late it comes, for all reads that waited when its request was sent.

use rove_protocol::ids::NodeId;

use super::give_up_ticks;
use crate::cluster::life::Life;
use crate::cluster::timing::Timing;

/// The most waiting reads. A node needs a read only before it answers "not found"
/// (decision "Stale replicas never deny"), which is rare. Over the limit, it answers "busy".
const MAX_WAITING: usize = 4_096;

/// Ticks after which an unanswered index request is repeated on a LAN: several round trips, and a
/// fraction of an election timeout.
const RETRY_TICKS: u32 = 2;

/// The reads that were first part of the request with this `context`. The answer to a later request
/// serves them too.
#[derive(Debug)]
struct IndexRequest {
    context: u64,
    index: Option<u64>,
    reads: Vec<Read>,
}

#[derive(Debug)]
struct Read {
    /// `None` for the partition's own read, see `Reads::caught_up`.
    context: Option<u64>,
    ticks: u32,
}

/// The reads of one partition.
#[derive(Debug)]
pub(super) struct Reads {
    /// The id of the last index request. Unique on all nodes and after all restarts.
    next_context: u64,
    unsent: Vec<Read>,
    sent: Vec<IndexRequest>,
    /// Ticks since the last request, while one is unanswered.
    unanswered_ticks: u32,
    must_repeat: bool,
    ready: Vec<(u64, bool)>,
    /// Whether the partition's own read is done.
    caught_up: bool,
}

impl Reads {
    pub(super) fn new(node: NodeId, life: Life) -> Self {
        // 12 bits for the node, 20 for its life, 32 for a counter. Ids repeat only after 2^20
        // restarts, when no old answer can be in flight any more.
        let next_context = (node.0 & 0xfff) << 52 | life.low_bits(20) << 32;
        let own = Read { context: None, ticks: 0 };
        Self {
            next_context,
            unsent: vec![own],
            sent: Vec::new(),
            unanswered_ticks: 0,
            must_repeat: false,
            ready: Vec::new(),
            caught_up: false,
        }
    }

    /// Returns whether this replica has applied every write that was acknowledged before it first
    /// reached a leader.
    ///
    /// Its own commit index is not enough to know that: a replica that needs a snapshot learns of
    /// no new commit until it has one.
    pub(super) fn caught_up(&self) -> bool {
        self.caught_up
    }

    /// Queues a read. Returns false if too many are waiting.
    pub(super) fn ask(&mut self, context: u64) -> bool {
        let waiting = self.unsent.len() + self.sent.iter().map(|request| request.reads.len()).sum::<usize>();
        if waiting >= MAX_WAITING {
            return false;
        }
        self.unsent.push(Read { context: Some(context), ticks: 0 });
        true
    }

    /// Returns the id of an index request to send now, for new reads or as a repeat.
    pub(super) fn next(&mut self) -> Option<u64> {
        if !std::mem::take(&mut self.must_repeat) && self.unsent.is_empty() {
            return None;
        }
        self.next_context += 1;
        self.unanswered_ticks = 0;
        let context = self.next_context;
        if !self.unsent.is_empty() {
            self.sent.push(IndexRequest { context, index: None, reads: std::mem::take(&mut self.unsent) });
        }
        Some(context)
    }

    /// Handles the leader's answer to the index request `context`: its reads must wait for `index`.
    /// This replica has applied `applied`.
    pub(super) fn found(&mut self, context: u64, index: u64, applied: u64) {
        // The ids of another start are outside of this range.
        let is_served = |request: &&mut IndexRequest| (request.context..=self.next_context).contains(&context);
        for request in self.sent.iter_mut().filter(is_served) {
            request.index.get_or_insert(index);
        }
        self.applied(applied);
    }

    /// Ends the reads that waited for an index up to `applied`.
    pub(super) fn applied(&mut self, applied: u64) {
        let seen = |request: &mut IndexRequest| request.index.is_some_and(|index| index <= applied);
        for read in self.sent.extract_if(.., seen).flat_map(|request| request.reads) {
            match read.context {
                Some(context) => self.ready.push((context, true)),
                None => self.caught_up = true,
            }
        }
    }

    /// Repeats unanswered index requests, and ends reads that have waited for too long.
    pub(super) fn tick(&mut self, timing: Timing) {
        let is_unanswered = self.sent.iter().any(|request| request.index.is_none());
        self.unanswered_ticks = if is_unanswered { self.unanswered_ticks.saturating_add(1) } else { 0 };
        self.must_repeat = self.unanswered_ticks >= RETRY_TICKS + timing.extra_ticks;
        let waiting = self.sent.iter_mut().flat_map(|request| &mut request.reads).chain(&mut self.unsent);
        waiting.for_each(|read| read.ticks = read.ticks.saturating_add(1));
        // The partition's own read never times out.
        let old = |read: &mut Read| read.context.is_some() && read.ticks >= give_up_ticks(timing);
        let queues = self.sent.iter_mut().map(|request| &mut request.reads).chain([&mut self.unsent]);
        for reads in queues {
            self.ready.extend(reads.extract_if(.., old).filter_map(|read| Some((read.context?, false))));
        }
        self.sent.retain(|request| !request.reads.is_empty());
    }

    /// Moves the finished reads to `into`.
    pub(super) fn take_ready(&mut self, into: &mut Vec<(u64, bool)>) {
        into.append(&mut self.ready);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partition::GIVE_UP_TICKS;

    fn ready(reads: &mut Reads) -> Vec<(u64, bool)> {
        let mut found = Vec::new();
        reads.take_ready(&mut found);
        found
    }

    #[test]
    fn reads_of_one_round_share_an_index_request_and_wait_for_the_index() {
        let mut reads = Reads::new(NodeId(1), Life::new(0, 1));
        assert!(reads.ask(7) && reads.ask(8));
        let request = reads.next().unwrap();
        assert_eq!(reads.next(), None);
        reads.found(request, 5, 4);
        assert_eq!(ready(&mut reads), []);
        reads.applied(5);
        assert_eq!(ready(&mut reads), [(7, true), (8, true)]);
    }

    #[test]
    fn a_read_after_an_index_request_waits_for_the_next_one() {
        let mut reads = Reads::new(NodeId(1), Life::new(0, 1));
        reads.ask(7);
        let request = reads.next().unwrap();
        reads.ask(8);
        reads.found(request, 5, 5);
        assert_eq!(ready(&mut reads), [(7, true)]);
    }

    #[test]
    fn an_unanswered_index_request_is_repeated_and_either_answer_counts() {
        for answered in 0..2 {
            let mut reads = Reads::new(NodeId(1), Life::new(0, 1));
            reads.ask(7);
            let first = reads.next().unwrap();
            (0..RETRY_TICKS).for_each(|_| reads.tick(Timing::default()));
            let requests = [first, reads.next().unwrap()];
            assert_ne!(requests[0], requests[1]);
            reads.ask(8);
            reads.next().unwrap();
            reads.found(requests[answered], 9, 9);
            assert_eq!(ready(&mut reads), [(7, true)], "read 8 began after both requests");
        }
    }

    #[test]
    fn an_unanswered_read_times_out() {
        let mut reads = Reads::new(NodeId(1), Life::new(0, 1));
        reads.ask(7);
        for _ in 0..GIVE_UP_TICKS {
            reads.next();
            reads.tick(Timing::default());
        }
        assert_eq!(ready(&mut reads), [(7, false)]);
    }

    #[test]
    fn a_replica_has_caught_up_when_it_has_applied_the_leaders_index() {
        let mut reads = Reads::new(NodeId(1), Life::new(0, 2));
        let first = reads.next().unwrap();
        for _ in 0..2 * GIVE_UP_TICKS {
            reads.next();
            reads.tick(Timing::default());
        }
        // Neither the replica's own applied index nor the answer to another start is enough.
        reads.applied(100);
        for boot in [1, 3] {
            reads.found(Reads::new(NodeId(1), Life::new(0, boot)).next().unwrap(), 1, 100);
        }
        assert!(!reads.caught_up());
        reads.found(first, 9_000, 100);
        assert!(!reads.caught_up());
        reads.applied(9_000);
        assert!(reads.caught_up());
        assert_eq!(ready(&mut reads), []);
    }

    #[test]
    fn index_requests_have_different_ids_on_each_node_and_restart() {
        let mut ids = std::collections::BTreeSet::new();
        for (node, rebuild, boot) in [(1, 0, 1), (1, 0, 2), (2, 0, 1), (2, 0, 2), (2, 1, 1)] {
            let mut reads = Reads::new(NodeId(node), Life::new(rebuild, boot));
            reads.ask(1);
            assert!(ids.insert(reads.next().unwrap()));
        }
        let mut reads = Reads::new(NodeId(1), Life::new(0, 1));
        // The partition's own read takes one slot.
        assert!((1..MAX_WAITING as u64).all(|context| reads.ask(context)));
        assert!(!reads.ask(0));
    }
}

//! Connects the parts of [thin replicas](crate::thin) with the partitions of a node.

use std::sync::Arc;

use rove_protocol::ids::{NodeId, PartitionId};

use super::{Action, Node, Slot, writer_of};
use crate::cluster::life::Life;
use crate::cluster::membership::{MemberMap, follows};
use crate::cluster::placement::DIRECTORY;
use crate::raft::{GroupMember, Membership, node_of};
use crate::thin::{Body, Chunk, Follower, Group, Holding, Message, Sent, Source, Witnesses, Work, Written};

/// Ticks after which a chunk that was not fetched is asked for again: 30 s, longer than the calls
/// to all voters.
const FETCH_TICKS: u32 = 600;
/// Ticks before the next attempt after a chunk has failed: about an election.
const RETRY_TICKS: u32 = 10;

/// What a node knows beside its partitions.
#[derive(Debug)]
pub(super) struct Spread {
    /// The newest member map. It is durable.
    map: Arc<MemberMap>,
    source: Source,
    /// The last number of a stream or of a question.
    numbers: u64,
    /// The partition that fills now, or has done so last.
    filled: PartitionId,
    fill: Fill,
}

/// The step of the one partition that fills.
#[derive(Debug)]
enum Fill {
    /// Nothing happens for this many ticks. Then the next partition has its turn.
    Paused(u32),
    /// The next chunk is due, when the writer has done the last one.
    Due,
    /// A chunk is being fetched, for at most this many ticks.
    Fetching(u32),
    /// The chunk waits for the results up to its index, for at most this many ticks.
    Fetched(Chunk, u32),
}

/// What a node knows about the history of one partition.
#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) holding: Holding,
    /// Set while the writer has work that reports a holding. True if no result may follow it,
    /// because the replica may be whole then.
    changing: Option<bool>,
    follower: Option<Follower>,
    witnesses: Option<Witnesses>,
}

impl Spread {
    pub(super) fn new(map: &MemberMap, life: Life, result_bytes: usize) -> Self {
        let map = Arc::new(map.clone());
        let source = Source::new(result_bytes);
        Self { map, source, numbers: life.first_number(), filled: DIRECTORY, fill: Fill::Paused(0) }
    }

    pub(super) fn adopt(&mut self, map: &Arc<MemberMap>) {
        if map.version > self.map.version {
            self.map = Arc::clone(map);
        }
    }

    /// Returns whether the writers must report their results.
    pub(super) fn keeps_results(&self) -> bool {
        self.map.has_thin_replicas() || self.source.is_followed()
    }
}

impl History {
    pub(super) fn new(holding: Holding) -> Self {
        Self { holding, ..Self::default() }
    }

    pub(super) fn link_up(&mut self, node: NodeId) {
        self.follower.iter_mut().for_each(|follower| follower.link_up(node));
    }

    /// Returns whether the writer has the last chunk.
    pub(super) fn may_be_whole(&self) -> bool {
        self.changing == Some(true)
    }
}

impl Slot {
    /// Sets the holding, and forgets the stream and the questions of the earlier one.
    pub(super) fn hold(&mut self, holding: Holding) {
        self.history = History::new(holding);
        self.partition.replica().set_thin(holding != Holding::Whole);
    }

    /// Returns the group if the replica may write results now.
    fn followed(&mut self, me: NodeId) -> Option<Group> {
        let committed = self.partition.replica().follows_to()?;
        let mut voters: Vec<NodeId> = self.partition.replica().voters().into_iter().map(node_of).collect();
        voters.retain(|voter| *voter != me);
        voters.sort_unstable();
        voters.dedup();
        let leader = self.partition.leadership().map(|leader| leader.node).filter(|leader| voters.contains(leader));
        Some(Group { voters, leader, committed, extra_ticks: self.partition.timing().extra_ticks })
    }
}

impl Node {
    /// Returns the bytes of the results that this node keeps for thin replicas.
    pub fn result_bytes(&self) -> usize {
        self.spread.source.bytes()
    }

    /// Returns what the member map demands of this node's replica. `None` while the node leaves.
    fn goal(&self, partition: PartitionId) -> Option<Holding> {
        self.spread.map.holding(self.config.node, partition)
    }

    /// Returns whether a snapshot for a replica leaves out the history.
    pub(super) fn sends_thin(&mut self, partition: PartitionId, to: GroupMember) -> bool {
        let Some(one) = self.partitions.get_mut(&partition) else { return false };
        let replica = one.partition.replica();
        self.spread.map.has_thin_replicas() && replica.is_thin(to) && replica.group().learners.contains(&to)
    }

    fn send_thin(&mut self, partition: PartitionId, sent: Sent) {
        let send = |(to, body)| Action::SendThin { to, message: Message { partition, body } };
        self.actions.extend(sent.into_iter().map(send));
    }

    fn give(&mut self, partition: PartitionId, work: Work) {
        let Some(one) = self.partitions.get_mut(&partition) else { return };
        match &work {
            Work::Result { result, .. } => {
                one.unapplied.push(result.last, result.size() as u64);
                self.flushes.unflushed += result.size() as u64;
            }
            Work::Chunk(chunk) => one.history.changing = Some(chunk.next().is_none()),
            Work::Thin | Work::Fill => one.history.changing = Some(false),
        }
        self.apply[writer_of(partition, self.config.writers)].copies.push((partition, work));
    }

    pub(super) fn hear_thin(&mut self, from: NodeId, Message { partition, body }: Message) {
        if partition == DIRECTORY {
            return;
        }
        let Some(one) = self.partitions.get_mut(&partition) else { return };
        let history = &mut one.history;
        let status = one.partition.status();
        // A staged snapshot may lack the history.
        let is_whole = history.holding == Holding::Whole
            && one.partition.replica().applies_to().is_some()
            && matches!(status.membership, Membership::Voter | Membership::Learner)
            && !self.snapshots.replaces(partition);
        let mut sent = Sent::new();
        match body {
            Body::Follow { stream, after, received } if is_whole => {
                let answer = self.spread.source.follow((partition, from), (stream, after, received), self.now.clock);
                sent.extend(answer.map(|answer| (from, answer)));
                self.spread.source.send(partition, status.applied, &mut |to, body| sent.push((to, body)));
            }
            // A change of the group that an older map has begun could give the asker a vote.
            Body::AskWhole { version, round }
                if is_whole
                    && version == self.spread.map.version
                    && follows(&self.spread.map, partition, &one.partition.group())
                    && !one.partition.replica().changes_members() =>
            {
                // The writer may have entries up to the commit index without the order to report.
                let results_after = self.spread.source.results_after(partition).unwrap_or(status.committed);
                sent.push((from, Body::Whole { round, applied: status.applied, results_after }));
            }
            Body::Follow { .. } | Body::AskWhole { .. } => {}
            Body::Whole { .. } => history.witnesses.iter_mut().for_each(|witnesses| witnesses.receive(from, &body)),
            Body::Part(_) | Body::Unknown { .. } | Body::Gone { .. } => {
                one.touched = true;
                if let Some(follower) = &mut history.follower {
                    follower.receive(from, body);
                }
            }
        }
        self.send_thin(partition, sent);
    }

    /// Keeps the results of a whole replica, whose state is at `index` now, and sends them on.
    pub(super) fn pass_on(&mut self, partition: PartitionId, index: u64, results: Vec<Written>) {
        if results.is_empty() && !self.spread.source.is_followed() {
            return;
        }
        let source = &mut self.spread.source;
        let mut sent = Sent::new();
        for result in results {
            source.keep(partition, result, self.now.clock);
        }
        if self.partitions.get(&partition).is_some_and(|one| one.history.holding == Holding::Whole) {
            source.send(partition, index, &mut |to, body| sent.push((to, body)));
        }
        source.trim(self.now.clock);
        self.send_thin(partition, sent);
    }

    /// Handles the writer's report of a holding. All earlier results are applied.
    pub(super) fn holds(&mut self, partition: PartitionId, holding: Holding) {
        let Some(one) = self.partitions.get_mut(&partition) else { return };
        if holding == Holding::Whole {
            one.hold(holding);
        } else {
            (one.history.holding, one.history.changing) = (holding, None);
        }
    }

    /// Forgets the results from before a snapshot.
    pub(super) fn forget_results(&mut self, partition: PartitionId) {
        self.spread.source.forget(partition);
    }

    /// Gives the writer the results and the chunk that are due, for a replica that is not whole.
    pub(super) fn collect_thin(&mut self, partition: PartitionId) {
        let Some(one) = self.partitions.get_mut(&partition) else { return };
        let Some(group) = one.followed(self.config.node) else { return };
        let applied = one.partition.status().applied;
        let may_be_whole = one.history.may_be_whole();
        let follower = one.history.follower.get_or_insert_with(|| Follower::new(applied));
        let mut work = Vec::new();
        let mut sent = Sent::new();
        while !may_be_whole && let Some(result) = follower.take(group.committed) {
            let term = one.partition.replica().term_at(result.last).unwrap_or(0);
            work.push(Work::Result { result, term });
        }
        let taken = follower.taken();
        // A copy is compared with the applied index, so the writer must not be ahead of that.
        if !may_be_whole && applied == taken && follower.is_lost(&group) {
            one.history.follower = None;
            one.partition.replica().restore();
        } else {
            follower.poll(&group, one.unapplied.bytes(), &mut self.spread.numbers, &mut sent);
        }
        let may_fill = one.history.changing.is_none() && self.spread.filled == partition;
        for work in work {
            self.give(partition, work);
        }
        self.send_thin(partition, sent);
        if may_fill {
            self.fill(partition, taken);
        }
    }

    /// Takes the next step of the partition that fills. Its writer has the results up to `taken`.
    fn fill(&mut self, partition: PartitionId, taken: u64) {
        let Some(holding) = self.partitions.get(&partition).map(|one| one.history.holding) else { return };
        let fills = self.goal(partition) == Some(Holding::Whole) && !self.disk_low;
        self.spread.fill = match std::mem::replace(&mut self.spread.fill, Fill::Due) {
            Fill::Due | Fill::Fetched(..) if !fills => Fill::Paused(0),
            Fill::Due if holding == Holding::Thin => return self.give(partition, Work::Fill),
            Fill::Due => {
                self.actions.push_back(Action::FetchChunk { partition });
                Fill::Fetching(FETCH_TICKS)
            }
            Fill::Fetched(chunk, _) if chunk.index() <= taken => return self.give(partition, Work::Chunk(chunk)),
            waiting => waiting,
        };
    }

    pub(super) fn chunk_fetched(&mut self, partition: PartitionId, chunk: Option<Chunk>) {
        if partition == self.spread.filled && matches!(self.spread.fill, Fill::Fetching(_)) {
            self.spread.fill = chunk.map_or(Fill::Paused(RETRY_TICKS), |chunk| Fill::Fetched(chunk, FETCH_TICKS));
        }
    }

    pub(super) fn tick_thin(&mut self) {
        let is_spread = self.spread.map.has_thin_replicas();
        let mut others = Vec::new();
        for (partition, one) in self.partitions.iter_mut().filter(|(partition, _)| **partition != DIRECTORY) {
            let may_drop = self.spread.map.holding(self.config.node, *partition) == Some(Holding::Thin);
            one.partition.replica().set_spread(is_spread, may_drop);
            if is_spread || one.history.holding != Holding::Whole {
                others.push(*partition);
            }
        }
        self.spread.source.tick(self.now.clock);
        others.retain(|partition| !self.snapshots.replaces(*partition));
        self.tick_fill(&others);
        for partition in others {
            self.tick_history(partition);
        }
    }

    /// Chooses the partition that fills. One whose voters do not answer must not stop the others.
    fn tick_fill(&mut self, partitions: &[PartitionId]) {
        let is_due = |partition: &PartitionId| {
            let lacks = |one: &Slot| one.history.follower.is_some() && !one.partition.is_halted();
            self.partitions.get(partition).is_some_and(lacks) && self.goal(*partition) == Some(Holding::Whole)
        };
        let due: Vec<PartitionId> = partitions.iter().copied().filter(is_due).collect();
        let Spread { filled, fill, .. } = &mut self.spread;
        match fill {
            Fill::Due if due.contains(filled) => {}
            Fill::Fetching(ticks) | Fill::Fetched(_, ticks) if *ticks > 0 && due.contains(filled) => *ticks -= 1,
            Fill::Paused(ticks) if *ticks > 0 => *ticks -= 1,
            _ => match due.iter().find(|next| **next > *filled).or(due.first()) {
                Some(next) => (*filled, *fill) = (*next, Fill::Due),
                None => *fill = Fill::Paused(0),
            },
        }
    }

    fn tick_history(&mut self, partition: PartitionId) {
        let me = self.config.node;
        let goal = self.goal(partition);
        let Some(one) = self.partitions.get_mut(&partition) else { return };
        let mut sent = Sent::new();
        if let (Some(group), Some(follower)) = (one.followed(me), &mut one.history.follower) {
            follower.tick(&group, &mut sent);
        }
        let drops = match one.history.holding {
            _ if goal != Some(Holding::Thin) || one.history.changing.is_some() => false,
            Holding::Whole => self.may_thin(partition, &mut sent),
            // A part of the history is no copy of it.
            Holding::Filling => one.history.follower.is_some(),
            Holding::Thin => false,
        };
        self.send_thin(partition, sent);
        if drops {
            self.thin(partition);
        }
    }

    /// Asks the voters whether they are whole, and returns whether all have said so.
    fn may_thin(&mut self, partition: PartitionId, sent: &mut Sent) -> bool {
        let Spread { map, numbers, .. } = &mut self.spread;
        let Some(one) = self.partitions.get_mut(&partition) else { return false };
        let handed =
            if follows(map, partition, &one.partition.group()) { one.partition.replica().applies_to() } else { None };
        let Some(handed) = handed else {
            one.history.witnesses = None;
            return false;
        };
        let voters = || map.placement.of(partition);
        if let Some(witnesses) = &mut one.history.witnesses
            && witnesses.tick(map.version)
        {
            return witnesses.agree(voters(), handed);
        }
        *numbers += 1;
        let applied = one.partition.status().applied;
        let (witnesses, question) = Witnesses::ask(one.history.witnesses.as_ref(), map.version, *numbers, applied);
        one.history.witnesses = Some(witnesses);
        sent.extend(voters().map(|voter| (voter, question.clone())));
        false
    }

    fn thin(&mut self, partition: PartitionId) {
        let Some(one) = self.partitions.get_mut(&partition) else { return };
        // The writer applies the entries that it has, before it drops the history.
        let handed = one.partition.replica().applies_to();
        let follower = one.history.follower.take().or(handed.map(Follower::new));
        one.hold(Holding::Thin);
        one.history.follower = follower;
        self.forget_results(partition);
        self.give(partition, Work::Thin);
    }
}

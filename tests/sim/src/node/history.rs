//! Reads of the state. A thin replica reads its history from the store of another node, at once.
//! This replaces the server's `storage/state/history.rs` and `engine/history.rs`.

use std::cell::RefCell;

use bytes::Bytes;
use rove_core::conversation::{ReadError, history, read};
use rove_core::raft::node_of;
use rove_core::store::{StateRead, StoreError, WriteBatch};
use rove_core::thin::{Answer, Chunk, History, Holding, Question, ThinRead, answer};
use rove_protocol::ids::{ConversationId, NodeId, PartitionId, Seq};
use rove_protocol::registry::ErrorCode;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::thin::Due;
use super::{Context, Node, NodeEvent, Running};
use crate::bugs::Bug;
use crate::journal::Record;

/// Limit of the rows in an answer. Small, so that a scan and a filling need many answers.
const ANSWER_ROWS: u64 = 24;

/// The rows that a probe reads in one scan.
const PROBED: u64 = 6;

/// The state of all partitions, as the readers of a node see it.
pub(super) struct StateView<'a> {
    node: &'a Running,
    peers: &'a [&'a Node],
    bug: Option<Bug>,
    /// Decides who is asked first, and how long an answer is.
    now_us: u64,
    /// The reads of a thin replica's history.
    records: RefCell<Vec<Record>>,
    /// The rows of all answers, for the planted bugs.
    answered: RefCell<WriteBatch>,
}

impl<'a> StateView<'a> {
    fn new(node: &'a Running, context: &'a Context<'_>) -> Self {
        let peers = &context.peers;
        let bug = context.bug;
        let now_us = context.now_us;
        Self { node, peers, bug, now_us, records: RefCell::default(), answered: RefCell::default() }
    }

    /// Returns the partition of a key if its replica is not whole.
    fn thin_partition(&self, key: &[u8]) -> Option<PartitionId> {
        history::partition_of(key).filter(|partition| self.is_thin(*partition))
    }

    fn thin(&self) -> impl StateRead {
        ThinRead { local: &self.node.store, history: self }
    }

    /// Notes that a read has found exactly these rows in a range of a history table.
    fn note(&self, partition: PartitionId, (from, to): (Vec<u8>, Vec<u8>), rows: Vec<(Vec<u8>, u64)>) {
        let node = self.node.id;
        let index = self.node.applied(partition);
        self.records.borrow_mut().push(Record::HistoryRead { node, partition, index, from, to, rows });
    }

    /// Returns the other voters of a partition. Usually the leader is first.
    fn voters(&self, partition: PartitionId, random: u64) -> Vec<NodeId> {
        let group = self.node.core.groups().find(|(of, _)| *of == partition);
        let mut voters: Vec<NodeId> = group.into_iter().flat_map(|(_, group)| group.voters).map(node_of).collect();
        let leader = self.node.core.status(partition).and_then(|status| status.replica.leader).map(node_of);
        voters.sort_by_key(|voter| (Some(*voter) == leader) == random.is_multiple_of(3));
        voters
    }
}

/// Returns the next possible key.
fn after(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

impl History for StateView<'_> {
    fn recent(&self, key: &[u8]) -> Option<Bytes> {
        self.node.thin.recent.get(key)
    }

    fn ask(&self, question: &Question) -> Result<Answer, StoreError> {
        let random = xxh3_64_with_seed(&self.answered.borrow().ops.len().to_be_bytes(), self.now_us);
        let index = if self.bug == Some(Bug::LaggingReplicaAnswers) { 0 } else { question.index };
        let question = Question { index, ..question.clone() };
        for voter in self.voters(question.partition, random) {
            let Some(store) = self.peers.iter().find(|peer| peer.id == voter).and_then(|peer| peer.store()) else {
                continue;
            };
            let found = answer(store, &question).map_err(|error| StoreError::Failed(error.to_string()))?;
            let Ok(mut found) = found else { continue };
            let most = usize::try_from(1 + (random >> 8) % ANSWER_ROWS).unwrap_or(1);
            found.is_complete &= found.rows.len() <= most;
            found.rows.truncate(most);
            for (key, value) in &found.rows {
                self.answered.borrow_mut().put(key.clone(), value.clone());
            }
            return Ok(found);
        }
        if self.bug == Some(Bug::FailedReadIsEmpty) {
            return Ok(Answer { index, rows: Vec::new(), is_complete: true });
        }
        Err(StoreError::Unavailable("no voter has answered".to_owned()))
    }
}

impl StateRead for StateView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let Some(partition) = self.thin_partition(key) else { return self.node.store.get(key) };
        let value = self.thin().get(key)?;
        if history::is_history(key) {
            let rows = value.iter().map(|value| (key.to_vec(), xxh3_64(value))).collect();
            self.note(partition, (key.to_vec(), after(key)), rows);
        }
        Ok(value)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        descending: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), StoreError> {
        let Some(partition) = self.thin_partition(from) else {
            return self.node.store.scan(from, to, descending, visit);
        };
        if from >= to || !history::is_history(from) {
            return self.thin().scan(from, to, descending, visit);
        }
        let mut range = (from.to_vec(), to.to_vec());
        let mut rows = Vec::new();
        self.thin().scan(from, to, descending, &mut |key, value| {
            rows.push((key.to_vec(), xxh3_64(value)));
            let goes_on = visit(key, value);
            match (goes_on, descending) {
                (true, _) => {}
                (false, true) => range.0 = key.to_vec(),
                (false, false) => range.1 = after(key),
            }
            goes_on
        })?;
        if descending {
            rows.reverse();
        }
        self.note(partition, range, rows);
        Ok(())
    }

    fn is_thin(&self, partition: PartitionId) -> bool {
        self.node.holding(partition) != Holding::Whole
    }
}

impl Running {
    /// Reads the state. The inner error is [`ErrorCode::Unavailable`]: no voter has answered.
    pub(super) fn read_state<T>(
        &self,
        context: &mut Context<'_>,
        read: impl FnOnce(&StateView<'_>) -> Result<T, ReadError>,
    ) -> Result<Result<T, ErrorCode>, ReadError> {
        let view = StateView::new(self, context);
        let result = read(&view);
        let records = view.records.into_inner();
        let answered = view.answered.into_inner();
        for record in records {
            context.record(record);
        }
        if context.bug == Some(Bug::AnswerCached) && !answered.is_empty() {
            let delay_us = context.rng.below(500_000);
            context.after(delay_us, NodeEvent::ThinDue(Due::Cache(answered)));
        }
        match result {
            Err(error) if error.is_temporary() => Ok(Err(ErrorCode::Unavailable)),
            result => result.map(Ok),
        }
    }

    /// Returns the next chunk of a filling replica, if a voter answers, and its rows.
    pub(super) fn fetch_chunk(
        &self,
        partition: PartitionId,
        context: &Context<'_>,
    ) -> Result<(Option<Chunk>, WriteBatch), ReadError> {
        // The planted bugs of reads leave the chunks alone.
        let view = StateView { bug: None, ..StateView::new(self, context) };
        match Chunk::fetch(&self.store, &view, partition) {
            Err(error) if error.is_temporary() => Ok((None, WriteBatch::default())),
            chunk => Ok((chunk?, view.answered.into_inner())),
        }
    }

    /// Reads the events from a seq on in one of several ways, only for the checker.
    pub(super) fn probe(&self, id: ConversationId, seq: Seq, context: &mut Context<'_>) -> Result<(), ReadError> {
        let partition = self.shards.of_conversation(id);
        let way = context.rng.below(4);
        let probe = |state: &StateView<'_>| match way {
            0 => read::event(state, partition, id, seq).map(drop),
            1 => read::events(state, partition, id, seq, Seq(seq.0 + PROBED), usize::MAX).map(drop),
            _ => history::ranges(partition).iter().try_for_each(|(from, to)| {
                let mut visited = 0;
                Ok(state.scan(from, to, way == 2, &mut |_, _| {
                    visited += 1;
                    visited < PROBED
                })?)
            }),
        };
        self.read_state(context, probe).map(drop)
    }
}

impl Node {
    /// Returns all events of a conversation, as a client of this node would get them.
    pub fn log(&self, id: ConversationId, context: &mut Context<'_>) -> Result<Vec<read::StoredEvent>, String> {
        let running = self.running.as_ref().ok_or("the node does not run")?;
        let partition = running.shards.of_conversation(id);
        let all = |state: &StateView<'_>| read::events(state, partition, id, Seq(1), Seq(u64::MAX - 1), usize::MAX);
        let events = running.read_state(context, all).map_err(|error| error.to_string())?;
        events.map_err(|_| "no voter answers a read of the history".to_owned())
    }
}

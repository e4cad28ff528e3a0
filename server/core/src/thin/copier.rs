//! Turns results and chunks into the writes of a replica that is not whole.
//!
//! **Filling.** The replica writes the history rows of all results, and asks for the older rows in
//! chunks, like any reader. A chunk is as new as the replica was when it asked, or newer. So:
//!
//! 1. The chunk waits until the replica has reached the index at which it was read.
//! 2. Its rows are skipped if a result has changed them since that index.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::PartitionId;

use super::mark::Mark;
use super::read::{after, applied};
use super::{Answer, History, Holding, Question, Wanted, Written};
use crate::apply_version::{ApplyVersions, CannotApply};
use crate::command::Effect;
use crate::conversation::{PartitionRow, ReadError, history, partition_key, read};
use crate::store::{StateRead, WriteBatch};
use crate::versioned::VersionedError;

/// Limit of the keys that changed since the last chunk: about 20 MB, or seconds of full load.
/// Above it, the chunk on its way is dropped.
const CHANGED_KEYS: usize = 1 << 17;

/// Work for the writer of the state, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Work {
    /// `term` is that of the result's last entry.
    Result {
        result: Written,
        term: u64,
    },
    /// Drop the history.
    Thin,
    /// Begin to keep the history.
    Fill,
    Chunk(Chunk),
}

/// History rows of a whole replica, from a key on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    from: Bytes,
    answer: Answer,
}

impl Chunk {
    /// Asks a whole replica for the next chunk. `None` if the local replica is not filling.
    pub fn fetch(
        local: &impl StateRead,
        history: &dyn History,
        partition: PartitionId,
    ) -> Result<Option<Self>, ReadError> {
        let Some(Mark::Filling(from)) = Mark::read(local, partition)? else { return Ok(None) };
        let table = history::ranges(partition).into_iter().find(|(_, end)| from < *end);
        let (_, to) = table.ok_or(ReadError::Inconsistent("a replica fills beyond its history"))?;
        let wanted = Wanted::Scan { from: from.clone(), to: to.into(), descending: false };
        let answer = history.ask(&Question { partition, index: applied(local, partition)?, wanted })?;
        Ok(Some(Self { from, answer }))
    }

    /// Returns the index at which the chunk was read.
    pub fn index(&self) -> u64 {
        self.answer.index
    }

    /// Returns the first key of the next chunk, or `None` after the last chunk.
    pub(crate) fn next(&self) -> Option<Bytes> {
        if !self.answer.is_complete {
            return Some(self.answer.rows.last().map_or_else(|| self.from.clone(), |(key, _)| after(key)));
        }
        let mut tables = history::ranges(history::partition_of(&self.from)?).into_iter();
        tables.find(|(first, _)| self.from < *first).map(|(first, _)| first.into())
    }
}

/// What the writer does for one [`Work`], in the order of the fields.
#[derive(Debug, Default)]
pub struct Change {
    /// Write these rows to [`Recent`](super::Recent).
    pub events: WriteBatch,
    /// Send readers to the whole replicas. Then delete all history rows, in one atomic write with
    /// `batch`.
    pub drops_history: bool,
    pub batch: WriteBatch,
    /// Answer and publish these.
    pub effects: Vec<Effect>,
    /// Report this to the core. It is set for all work but results. Before the report of
    /// [`Holding::Whole`], make the state durable, clear the partition in `Recent`, and load the
    /// machine again.
    pub holding: Option<Holding>,
}

/// This program cannot continue with a result. The replica halts, and the copier is unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CopyError {
    #[error("the result of entry {last} does not decode: {error}")]
    Undecodable { last: u64, error: VersionedError },
    #[error("the result of the entries after {after} up to {last} does not continue the state at {index}")]
    Misfit { after: u64, last: u64, index: u64 },
    #[error(transparent)]
    ApplyVersion(#[from] CannotApply),
}

/// Takes the place of a [`PartitionMachine`](crate::conversation::PartitionMachine).
#[derive(Debug)]
pub struct Copier {
    partition: PartitionId,
    versions: ApplyVersions,
    row: PartitionRow,
    mark: Option<Mark>,
    /// While filling: the history rows that results after `known_after` have changed, each with the
    /// last index of its result.
    changed: BTreeMap<Bytes, u64>,
    known_after: u64,
}

impl Copier {
    pub fn load(local: &impl StateRead, partition: PartitionId, versions: ApplyVersions) -> Result<Self, ReadError> {
        let row = read::partition(local, partition)?.unwrap_or_default();
        let mark = Mark::read(local, partition)?;
        Ok(Self { partition, versions, row, mark, changed: BTreeMap::new(), known_after: row.applied })
    }

    pub fn holding(&self) -> Holding {
        Mark::holding(self.mark.as_ref())
    }

    pub fn applied(&self) -> u64 {
        self.row.applied
    }

    pub fn state_hash(&self) -> u64 {
        self.row.state_hash
    }

    pub fn take(&mut self, work: &Work) -> Result<Change, CopyError> {
        let mut change = Change::default();
        match work {
            Work::Result { result, .. } => return self.copy(result),
            Work::Thin => {
                change.drops_history = true;
                self.set(Some(Mark::Thin), &mut change);
            }
            Work::Fill if self.mark == Some(Mark::Thin) => {
                let [(first, _), ..] = history::ranges(self.partition);
                self.forget_changes();
                self.set(Some(Mark::Filling(first.into())), &mut change);
            }
            Work::Chunk(chunk) if self.is_due(chunk) => {
                self.changed.retain(|_, last| *last > chunk.index());
                self.known_after = chunk.index();
                for (key, value) in chunk.answer.rows.iter().filter(|(key, _)| !self.changed.contains_key(key)) {
                    change.batch.put(key.clone(), value.clone());
                }
                self.set(chunk.next().map(Mark::Filling), &mut change);
            }
            Work::Fill | Work::Chunk(_) => {}
        }
        Ok(Change { holding: Some(self.holding()), ..change })
    }

    fn is_due(&self, chunk: &Chunk) -> bool {
        matches!(&self.mark, Some(Mark::Filling(next)) if *next == chunk.from)
            && (self.known_after..=self.row.applied).contains(&chunk.index())
    }

    fn set(&mut self, mark: Option<Mark>, change: &mut Change) {
        match &mark {
            Some(mark) => change.batch.put(history::mark(self.partition), mark.encode()),
            None => change.batch.delete(history::mark(self.partition)),
        }
        self.mark = mark;
    }

    fn forget_changes(&mut self) {
        self.changed.clear();
        self.known_after = self.row.applied;
    }

    fn copy(&mut self, result: &Written) -> Result<Change, CopyError> {
        let after = result.after;
        let last = result.last;
        let index = self.row.applied;
        let misfit = CopyError::Misfit { after, last, index };
        let mut content = result.content().map_err(|error| CopyError::Undecodable { last, error })?;
        let own = partition_key(self.partition);
        let row = content.rows.iter().rev().find(|(key, _)| *key == own).and_then(|(_, row)| row.as_ref());
        let row = row.and_then(|row| read::partition_row(row).ok());
        let is_own = |(key, _): &(Bytes, _)| history::partition_of(key) == Some(self.partition);
        let fits = result.continues(index) && content.rows.iter().all(is_own);
        let row = row.filter(|row| fits && row.applied == last).ok_or_else(|| misfit.clone())?;
        self.versions.check(row.apply_version)?;
        // The replica has published the effects of the entries up to its index.
        let known = usize::try_from(index - after).ok().and_then(|entries| entries.checked_sub(1));
        let known = known.map_or(Some(&0), |entry| content.ends.get(entry));
        let known = *known.filter(|known| **known <= content.effects.len()).ok_or(misfit)?;

        let mut change = Change { effects: content.effects.split_off(known), ..Change::default() };
        self.row = row;
        for (key, value) in content.rows {
            if history::is_event(&key) {
                change.events.set(key.clone(), value.clone());
            }
            if history::is_history(&key) {
                if self.mark == Some(Mark::Thin) {
                    continue;
                }
                self.changed.insert(key.clone(), last);
            }
            change.batch.set(key, value);
        }
        if self.changed.len() > CHANGED_KEYS {
            self.forget_changes();
        }
        Ok(change)
    }
}

//! Reads of history from a whole replica.
//!
//! A question names the index of the reader's state, and a replica answers only when it has applied
//! that index. The answer may be newer. That is safe, because history rows are only added, erased
//! or deleted, and the shared rows decide which of them a reader asks for. No answer is an error,
//! and never an empty result.

use bytes::Bytes;
use rove_protocol::ids::PartitionId;
use serde::{Deserialize, Serialize};

use super::mark::Mark;
use crate::conversation::history::{self, Covers};
use crate::conversation::{ReadError, read};
use crate::store::{StateRead, StoreError};

/// Limit of an encoded answer: a page of history usually fits, and the largest row always does.
pub const ANSWER_BYTES: usize = 256 << 10;
/// Room for the lengths of a row in an answer, and for the fields of the answer itself.
const FRAMING: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Question {
    pub partition: PartitionId,
    /// The last entry in the reader's state.
    pub index: u64,
    pub wanted: Wanted,
}

/// The rows of a question, with the keys of [`StateRead`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wanted {
    Get(Bytes),
    Scan { from: Bytes, to: Bytes, descending: bool },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The last entry in the state that was read.
    pub index: u64,
    pub rows: Vec<(Bytes, Bytes)>,
    /// False if more rows follow, which do not fit.
    pub is_complete: bool,
}

/// The reason why a replica does not answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    #[error("its replica lags")]
    Lags,
    #[error("its replica lacks the history")]
    NotWhole,
    #[error("the request is not about history")]
    NotHistory,
    #[error("its state cannot be read")]
    Unreadable,
}

/// Answers a question from a snapshot of the local state.
pub fn answer(snapshot: &impl StateRead, question: &Question) -> Result<Result<Answer, Refusal>, ReadError> {
    let Question { partition, index, wanted } = question;
    let (first, is_history) = match wanted {
        Wanted::Get(key) => (key, history::is_history(key)),
        Wanted::Scan { from, to, .. } => (from, history::covers(from, to) == Covers::History),
    };
    if !is_history || history::partition_of(first) != Some(*partition) {
        return Ok(Err(Refusal::NotHistory));
    }
    // Around a change of the mark, a store may read from other nodes. Those rows could be newer
    // than the index of this answer.
    if snapshot.is_thin(*partition) || Mark::read(snapshot, *partition)?.is_some() {
        return Ok(Err(Refusal::NotWhole));
    }
    let Some(row) = read::partition(snapshot, *partition)?.filter(|row| row.applied >= *index) else {
        return Ok(Err(Refusal::Lags));
    };
    let mut answer = Answer { index: row.applied, rows: Vec::new(), is_complete: true };
    match wanted {
        Wanted::Get(key) => answer.rows.extend(snapshot.get(key)?.map(|value| (key.clone(), value))),
        Wanted::Scan { from, to, descending } => {
            let mut bytes = FRAMING;
            snapshot.scan(from, to, *descending, &mut |key, value| {
                bytes += FRAMING + key.len() + value.len();
                answer.is_complete = bytes <= ANSWER_BYTES || answer.rows.is_empty();
                if answer.is_complete {
                    answer.rows.push((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)));
                }
                answer.is_complete
            })?;
        }
    }
    Ok(Ok(answer))
}

/// The way of a thin replica to its history.
pub trait History {
    /// Looks up an event in [`Recent`](super::Recent).
    fn recent(&self, key: &[u8]) -> Option<Bytes>;

    /// Returns the answer of a whole replica.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`] if none answers.
    fn ask(&self, question: &Question) -> Result<Answer, StoreError>;
}

/// The state of a partition whose replica is not whole.
pub struct ThinRead<'a, L> {
    /// The rows on this node.
    pub local: &'a L,
    pub history: &'a dyn History,
}

impl<L: StateRead> ThinRead<'_, L> {
    /// Returns the index of the local state, and an answer that is not older.
    fn ask(&self, key: &[u8], wanted: Wanted) -> Result<(u64, Answer), StoreError> {
        let partition = history::partition_of(key).ok_or_else(|| StoreError::Failed("a key is too short".into()))?;
        let index = applied(self.local, partition)?;
        Ok((index, self.history.ask(&Question { partition, index, wanted })?))
    }
}

pub(super) fn applied(store: &impl StateRead, partition: PartitionId) -> Result<u64, StoreError> {
    match read::partition(store, partition) {
        Ok(row) => Ok(row.map_or(0, |row| row.applied)),
        Err(ReadError::Store(error)) => Err(error),
        Err(error) => Err(StoreError::Corrupt(error.to_string())),
    }
}

impl<L: StateRead> StateRead for ThinRead<'_, L> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        if !history::is_history(key) {
            return self.local.get(key);
        }
        if let Some(value) = self.history.recent(key) {
            return Ok(Some(value));
        }
        let (index, mut answer) = self.ask(key, Wanted::Get(Bytes::copy_from_slice(key)))?;
        // The shared row of a commit promises its parts. Both are deleted together.
        if answer.rows.is_empty() && answer.index > index && history::is_commit_part(key) {
            return Err(StoreError::Unavailable("a commit was deleted during the read".to_owned()));
        }
        Ok(answer.rows.pop().map(|(_, value)| value))
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        descending: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), StoreError> {
        match history::covers(from, to) {
            _ if from >= to => return Ok(()),
            Covers::Shared => return self.local.scan(from, to, descending, visit),
            Covers::Both => return Err(StoreError::Unavailable("this node lacks the history of a partition".into())),
            Covers::History => {}
        }
        let mut from = Bytes::copy_from_slice(from);
        let mut to = Bytes::copy_from_slice(to);
        // Seqs have no gaps, so no row lies between two events.
        while !descending
            && from < to
            && let Some(next) = history::next_event(&from, &to)
            && let Some(value) = self.history.recent(&from)
        {
            if !visit(&from, &value) {
                return Ok(());
            }
            from = next.into();
        }
        while from < to {
            let (_, answer) = self.ask(&from, Wanted::Scan { from: from.clone(), to: to.clone(), descending })?;
            if !answer.rows.iter().all(|(key, value)| visit(key, value)) || answer.is_complete {
                break;
            }
            let (last, _) =
                answer.rows.last().ok_or_else(|| StoreError::Unavailable("an answer has no rows".into()))?;
            if descending { to = last.clone() } else { from = after(last) }
        }
        Ok(())
    }

    fn is_thin(&self, _: PartitionId) -> bool {
        true
    }
}

/// Returns the next possible key.
pub(super) fn after(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

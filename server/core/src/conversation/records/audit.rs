//! Stores and searches the audit log. Each kind of record has a numbered sequence of rows, of which
//! only the newest stay. No clock decides what is removed.

use rove_protocol::ids::PartitionId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Records;
use crate::command::ConversationOutcome;
use crate::command::audit::{AuditBatch, AuditId, AuditKind, AuditRecord};
use crate::conversation::{ReadError, keys};
use crate::store::StateRead;
use crate::versioned;

/// The partition with the audit log. Every cluster has it.
pub const PARTITION: PartitionId = PartitionId(1);

const VERSION: u8 = 1;
/// The runs of nodes whose repeats are recognised: several for each node of the largest cluster.
const RUNS: usize = 64;
/// Limit of the rows that one search reads: about 50 ms.
const SEARCHED: usize = 10_000;

/// The records of one kind have the numbers `removed + 1 ..= last`.
#[derive(Default, Serialize, Deserialize)]
struct Head {
    removed: u64,
    last: u64,
    latest_ms: u64,
    /// The last record of each run, the most recent run last.
    runs: Vec<AuditId>,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    /// The latest time of this record and of all before it. Records of several nodes are not in the
    /// order of their times.
    latest_ms: u64,
    record: AuditRecord,
}

/// The number 0 is the [`Head`].
fn key(partition: PartitionId, kind: AuditKind, number: u64) -> Vec<u8> {
    keys::key(partition, keys::table::AUDIT, &[&[kind as u8], &number.to_be_bytes()])
}

fn decode<T: DeserializeOwned>(row: Option<bytes::Bytes>) -> Result<Option<T>, ReadError> {
    let decoded = row.map(|row| versioned::decode(VERSION, &row));
    decoded.transpose().map_err(|error| ReadError::Corrupt { table: "audit", error })
}

impl<S: StateRead> Records<'_, '_, S> {
    pub(crate) fn audit(&mut self, batch: AuditBatch) -> Result<ConversationOutcome, ReadError> {
        let partition = self.tx.partition();
        let AuditBatch { kind, keep, records } = batch;
        let mut head: Head = decode(self.tx.appended_row(&key(partition, kind, 0))?)?.unwrap_or_default();
        // A lower limit than before takes effect step by step.
        let most_removed = head.removed + 2 * records.len() as u64;
        for (id, record) in records {
            if head.runs.iter().any(|last| last.run == id.run && last.serial >= id.serial) {
                continue;
            }
            head.runs.retain(|last| last.run != id.run);
            head.runs.push(id);
            (head.last, head.latest_ms) = (head.last + 1, head.latest_ms.max(record.time_ms));
            let row = versioned::encode(VERSION, &Stored { latest_ms: head.latest_ms, record });
            self.tx.append_row(key(partition, kind, head.last), row);
        }
        while head.last - head.removed > keep && head.removed < most_removed {
            head.removed += 1;
            self.tx.delete_row(key(partition, kind, head.removed));
        }
        head.runs.drain(..head.runs.len().saturating_sub(RUNS));
        self.tx.append_row(key(partition, kind, 0), versioned::encode(VERSION, &head));
        Ok(ConversationOutcome::Done)
    }
}

/// The number of the next record to read, for each kind.
pub type Cursor = [u64; 3];

#[derive(Debug, Clone, Default)]
pub struct Filter {
    pub kind: Option<AuditKind>,
    pub since_ms: u64,
    /// An actor, the id of a key, or an address.
    pub actor: Option<String>,
    /// A part of the action or of a detail.
    pub search: String,
}

impl Filter {
    /// Dropped records may have been those of any actor.
    fn admits(&self, record: &AuditRecord) -> bool {
        let mut names = [&record.actor, &record.key, &record.address].into_iter().flatten();
        let has_actor = self.actor.as_ref().is_none_or(|actor| names.any(|name| name.eq_ignore_ascii_case(actor)));
        let has_text = record.details.values().chain([&record.action]).any(|text| text.contains(&self.search));
        record.time_ms >= self.since_ms && (record.dropped > 0 || (has_actor && has_text))
    }
}

#[derive(Debug, Default)]
pub struct Page {
    /// The newest first.
    pub records: Vec<(AuditKind, AuditRecord)>,
    /// Also a page with fewer records than the limit may have a next one.
    pub next: Option<Cursor>,
    /// The number of old records that have made room for new ones, for each kind.
    pub removed: [u64; 3],
}

/// Searches the log backwards, from its end or from a cursor.
pub fn search(
    store: &impl StateRead,
    partition: PartitionId,
    filter: &Filter,
    from: Option<Cursor>,
    limit: usize,
) -> Result<Page, ReadError> {
    let read = |kind, number| -> Result<Option<Stored>, ReadError> {
        let is_wanted = number > 0 && filter.kind.is_none_or(|wanted| wanted == kind);
        let row: Option<Stored> = if is_wanted { decode(store.get(&key(partition, kind, number))?)? } else { None };
        Ok(row.filter(|row| row.latest_ms >= filter.since_ms))
    };
    let mut page = Page::default();
    let mut cursor = from.unwrap_or([u64::MAX; 3]);
    let mut fronts = Vec::new();
    for kind in AuditKind::ALL {
        let head: Head = decode(store.get(&key(partition, kind, 0))?)?.unwrap_or_default();
        page.removed[kind as usize] = head.removed;
        cursor[kind as usize] = cursor[kind as usize].min(head.last);
        fronts.extend(read(kind, cursor[kind as usize])?.map(|row| (kind, row)));
    }
    for _ in 0..SEARCHED {
        fronts.sort_by_key(|(kind, row)| (row.latest_ms, *kind as u8));
        let Some((kind, row)) = fronts.pop() else { return Ok(page) };
        if filter.admits(&row.record) {
            if page.records.len() >= limit {
                break;
            }
            page.records.push((kind, row.record));
        }
        cursor[kind as usize] -= 1;
        fronts.extend(read(kind, cursor[kind as usize])?.map(|row| (kind, row)));
    }
    Ok(Page { next: Some(cursor), ..page })
}

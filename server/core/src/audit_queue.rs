//! The records that a node has yet to bring into the [audit log](crate::conversation::audit).
//!
//! A record stays in its queue until a batch with it is applied. Each batch begins at the front of
//! the queue, and apply skips repeats. So batches may be lost, overlap, or come from an old copy.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::command::audit::{AuditBatch, AuditId, AuditKind, AuditRecord};
use crate::versioned;

/// Limits of a batch. It delays posts by less than a millisecond.
const BATCH_RECORDS: usize = 256;
const BATCH_BYTES: usize = 24 * 1_024;

/// Returns the limit of a queue. That of keys lasts for 20 s at 1,500 requests a second.
pub const fn queued(kind: AuditKind) -> usize {
    match kind {
        AuditKind::Operator => 4_096,
        AuditKind::Key => 32_768,
        AuditKind::FailedLogIn => 1_024,
    }
}

/// Returns how many records the log keeps. A usual one has 150 bytes.
const fn kept(kind: AuditKind) -> u64 {
    match kind {
        AuditKind::Key => 1_000_000,
        AuditKind::Operator | AuditKind::FailedLogIn => 100_000,
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AuditQueue {
    last: AuditId,
    queues: [VecDeque<(AuditId, AuditRecord)>; 3],
}

impl AuditQueue {
    pub fn new(run: u64) -> Self {
        Self { last: AuditId { run, serial: 0 }, queues: Default::default() }
    }

    /// Puts the records of an earlier run first. No batch may have been taken yet.
    pub fn resume(&mut self, earlier: Self) {
        for (queue, earlier) in self.queues.iter_mut().zip(earlier.queues) {
            let later = std::mem::replace(queue, earlier);
            queue.extend(later);
        }
    }

    /// Queues a record. A full queue ends with one that counts the dropped records.
    pub fn push(&mut self, kind: AuditKind, mut record: AuditRecord) {
        let queue = &mut self.queues[kind as usize];
        self.last.serial += 1;
        if queue.len() >= queued(kind) {
            // No batch reaches the end of a full queue, so this record can still change.
            if let Some((_, gap)) = queue.back_mut().filter(|(id, last)| last.dropped > 0 && id.run == self.last.run) {
                gap.dropped += 1;
                return;
            }
            record = AuditRecord { time_ms: record.time_ms, node: record.node, dropped: 1, ..AuditRecord::default() };
        }
        queue.push_back((self.last, record));
    }

    /// Returns the number of records that this run has pushed.
    pub fn pushed(&self) -> u64 {
        self.last.serial
    }

    pub fn waiting(&self, kind: AuditKind) -> usize {
        self.queues[kind as usize].len()
    }

    pub fn all_waiting(&self) -> usize {
        self.queues.iter().map(VecDeque::len).sum()
    }

    /// Returns the next batch, or `None` if there is nothing to propose.
    pub fn batch(&self, kind: AuditKind) -> Option<AuditBatch> {
        let mut bytes = 0;
        let has_room = |entry: &&(AuditId, AuditRecord)| {
            let before = bytes;
            bytes += versioned::encode(0, entry).len();
            before < BATCH_BYTES
        };
        let records: Vec<_> =
            self.queues[kind as usize].iter().take(BATCH_RECORDS).take_while(has_room).cloned().collect();
        (!records.is_empty()).then_some(AuditBatch { kind, keep: kept(kind), records })
    }

    /// Removes the records of a batch that was applied.
    pub fn applied(&mut self, batch: &AuditBatch) {
        let queue = &mut self.queues[batch.kind as usize];
        for (id, _) in &batch.records {
            if queue.front().is_some_and(|(first, _)| first == id) {
                queue.pop_front();
            }
        }
    }
}

//! Keeps the journal up to date, on the node that writes the backups.
//!
//! The writer remembers nothing on its disk. Whenever it may have missed a change, it begins a new
//! series: after a start, after it has taken the backups over, and after a snapshot from a peer.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures::future::select_all;
use rove_core::backup::journal::{JournalEntry, JournalPlace, Lineage};
use rove_protocol::ids::PartitionId;
use rove_server_node::engine::Node;
use rove_server_node::storage::access_changes::AccessChanges;

use super::records::{Scan, read_entry};
use super::{JOURNAL, names_of};
use crate::backup::repository::Repository;
use crate::backup::source::Source;
use crate::backup::{BackupError, Claimant};

/// The age at which a series is replaced. That also replaces damaged copies, and removes the
/// password hashes of erased accounts.
const SERIES_AGE: Duration = Duration::from_secs(24 * 3_600);
/// Limit of the entries after a snapshot. A restore reads them from a bucket in about two minutes.
const SERIES_ENTRIES: u64 = 10_000;
/// The time for deleting replaced series, during which changes wait. The next series deletes the
/// rest.
const DELETE_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::backup) enum JournalState {
    /// The journal has every change that the writer has taken.
    Current,
    #[default]
    Behind,
    Failed(String),
}

struct Series {
    /// The place of the next entry.
    next: JournalPlace,
    /// `None` when the snapshot is complete.
    scan: Option<Scan>,
    /// The entries since then.
    changes: u64,
    began: Instant,
    /// Since when the node owns the repository.
    since_ms: u64,
    /// An entry that the store has not confirmed. It is repeated unchanged, because an earlier
    /// attempt may still arrive.
    unwritten: Option<JournalEntry>,
}

pub(in crate::backup) struct JournalWriter<'a> {
    pub(in crate::backup) repository: &'a Repository,
    pub(in crate::backup) claimant: Claimant<'a>,
    pub(in crate::backup) node: &'a Node,
    pub(in crate::backup) source: &'a Source<'a>,
    pub(in crate::backup) report: &'a dyn Fn(JournalState),
}

impl JournalWriter<'_> {
    /// Writes until the source stops, and then once more. Returns earlier if the repository has to
    /// be opened again.
    pub(in crate::backup) fn run(&self) {
        let store = &self.repository.store;
        let changes = self.node.stores().access_changes();
        let mut series: Option<Series> = None;
        loop {
            let is_last = self.source.stopped().is_some();
            let began = Instant::now();
            let result = self.write(&mut series);
            let is_scanning = series.as_ref().is_none_or(|series| series.scan.is_some());
            let (state, pause, goes_on) = match result {
                // A snapshot takes at most half of a core.
                Ok(()) if is_scanning => (JournalState::Behind, began.elapsed().min(store.beat()), true),
                // Buckets bill each request, so changes are collected for a beat.
                Ok(()) => (JournalState::Current, store.beat(), true),
                // Other warnings name these causes.
                Err(BackupError::NoMajority | BackupError::Stopped | BackupError::OwnerWrites(_)) => {
                    (JournalState::Behind, store.beat(), true)
                }
                Err(error @ (BackupError::Store { .. } | BackupError::Full(_))) => {
                    (JournalState::Failed(error.to_string()), store.beat(), true)
                }
                Err(error) => (JournalState::Failed(error.to_string()), store.beat() * store.look_beats(), false),
            };
            let is_current = state == JournalState::Current;
            (self.report)(state);
            let left =
                series.as_ref().map_or(Duration::ZERO, |series| SERIES_AGE.saturating_sub(series.began.elapsed()));
            _ = self.source.block_on(async {
                tokio::time::sleep(pause).await;
                if is_current {
                    _ = tokio::time::timeout(left, select_all(changes.map(|of| Box::pin(of.wait())))).await;
                }
            });
            let is_done =
                self.source.stopped().is_some() && (!is_current || changes.into_iter().all(AccessChanges::is_empty));
            if is_last || is_done || !goes_on {
                return;
            }
            if is_current {
                (self.report)(JournalState::Behind);
            }
        }
    }

    /// Writes the next entry, if there is anything for it.
    fn write(&self, slot: &mut Option<Series>) -> Result<(), BackupError> {
        let series = if let Some(series) = slot { series } else { slot.insert(self.begin()?) };
        let entry = if let Some(entry) = series.unwritten.take() {
            entry
        } else {
            let [directory, conversations] = self.node.stores().access_changes().map(AccessChanges::take);
            let subjects = directory.subjects.into_iter().chain(conversations.subjects).collect();
            let entry;
            (entry, series.scan) =
                read_entry(self.node, subjects, series.scan.take()).map_err(BackupError::unreadable)?;
            // The first entry of a snapshot follows all these changes.
            if (directory.is_incomplete || conversations.is_incomplete) && series.next.number > 1 {
                series.changes = SERIES_ENTRIES;
            }
            entry
        };
        let mut is_ended = false;
        if entry.ends_snapshot || !entry.parts.is_empty() {
            let entry = series.unwritten.insert(entry);
            // Another node has had the repository in between.
            is_ended = self.owner_since()? != series.since_ms;
            if !is_ended {
                self.repository.put_journal_entry(series.next, entry)?;
                if entry.ends_snapshot
                    && let Err(error) = self.delete_replaced(series.next.series, entry.lineage)
                {
                    tracing::debug!(%error, "earlier entries of the journal are deleted later");
                }
                series.unwritten = None;
                series.next.number += 1;
                series.changes += u64::from(series.scan.is_none());
            }
        }
        let is_old = series.changes >= SERIES_ENTRIES || series.began.elapsed() >= SERIES_AGE;
        if is_ended || (is_old && series.scan.is_none()) {
            *slot = None;
        }
        Ok(())
    }

    fn begin(&self) -> Result<Series, BackupError> {
        let since_ms = self.owner_since()?;
        // The snapshot replaces earlier entries, so it must have everything that they have.
        self.source.catch_up_directory()?;
        self.source.catch_up_conversations(&(1..=self.node.partitions()).map(PartitionId).collect::<Vec<_>>())?;
        let last = self.repository.journal_places()?.pop_last();
        let next = JournalPlace { series: last.map_or(0, |last| last.series).saturating_add(1), number: 1 };
        Ok(Series { next, scan: Some(Scan::FIRST), changes: 0, began: Instant::now(), since_ms, unwritten: None })
    }

    /// Checks that the node may write. On another machine, it may be a copy, until a backup has
    /// asked the owner.
    fn owner_since(&self) -> Result<u64, BackupError> {
        let header = self.claimant.own_header(self.repository)?;
        if self.claimant.is_elsewhere(&header) {
            return Err(BackupError::OwnerWrites(self.repository.url()));
        }
        Ok(header.since_ms)
    }

    /// Deletes the earlier series of this cluster. That of a cluster from before a restore stays
    /// while one of the backups is older, because only that cluster had the backup's last accounts.
    fn delete_replaced(&self, own: u64, lineage: Lineage) -> Result<(), BackupError> {
        let repository = self.repository;
        let mut earlier: BTreeMap<u64, Vec<JournalPlace>> = BTreeMap::new();
        for place in repository.journal_places()?.into_iter().filter(|place| place.series < own) {
            earlier.entry(place.series).or_default().push(place);
        }
        let oldest_ms = repository.backups()?.iter().map(|backup| backup.time_ms).min().unwrap_or(0);
        let until = repository.store.now() + DELETE_WITHIN;
        for places in earlier.into_values() {
            let mut copies = repository.journal_copies(places.iter().rev().copied());
            let last = copies.find(|copy| !copy.as_ref().is_err_and(BackupError::is_damage)).transpose()?;
            if last.is_none_or(|last| lineage.continues(last.lineage) || last.time_ms < oldest_ms) {
                repository.store.delete(&places.iter().copied().flat_map(names_of).collect::<Vec<_>>(), until)?;
            }
        }
        repository.store.delete_unfinished(JOURNAL)
    }
}

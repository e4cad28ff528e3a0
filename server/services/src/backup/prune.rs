//! Deletes expired backups, and the objects that no backup names.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use rove_core::cluster::time_gap::{AGREE_MS, LastTime, TimeGap};

use super::BackupError;
use super::key::ObjectId;
use super::repository::{BACKUPS, Catalog, Entry, OBJECTS, name_of};
use super::rules::{Rule, holds};
use super::turn::{Turn, unless_full};

/// The time of a node, in milliseconds of the Unix epoch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Time {
    pub(super) now_ms: u64,
    pub(super) is_sure: bool,
}

impl Time {
    /// Returns the time of a stopped node, which compares its clock with no other one. It takes the
    /// later of two times: the backup then expires late, and not early.
    pub(super) fn alone(last: Option<LastTime>, clock_ms: u64) -> Self {
        let gap = TimeGap::new(last, clock_ms);
        Self { now_ms: gap.now_ms(0) + gap.margin_ms(0), is_sure: gap.doubt(0).is_none() }
    }
}

impl Turn<'_> {
    /// Returns the number of deleted backups.
    ///
    /// Manifests go first, so a kill leaves only objects that the next call deletes. If a backup
    /// that is kept cannot be read, nothing is deleted: it may need any object.
    pub(super) fn prune(&mut self, time: Time) -> Result<u64, BackupError> {
        let backups: Vec<_> = self.catalog.backups.iter().copied().collect();
        let times = self.times(time)?;
        let policy = if time.is_sure || !holds(Rule::SureTime) { self.catalog.policy } else { None };
        let expired = policy.map(|policy| policy.expired(&times, time.now_ms)).unwrap_or_default();
        let expired: BTreeSet<Entry> = expired.into_iter().map(|at| backups[at]).collect();
        self.catalog.backups.retain(|entry| !expired.contains(entry));
        let unused = self.unused()?;
        if !expired.is_empty() {
            let is_written = unless_full(self.put_catalog())?;
            self.delete(expired.iter().map(|entry| entry.name()))?;
            if !is_written {
                unless_full(self.put_catalog())?;
            }
        }
        if holds(Rule::NoGuess) && self.catalog.began_blind && !unused.is_empty() {
            return Err(BackupError::Strays(self.repository.url()));
        }
        // The next turn has a second listing.
        if !(holds(Rule::NoGuess) && self.is_guess) {
            self.delete(unused.into_iter().map(name_of))?;
        }
        self.lease()?;
        [BACKUPS, OBJECTS].into_iter().try_for_each(|folder| self.repository.store.delete_unfinished(folder))?;
        Ok(expired.len() as u64)
    }

    /// Returns the times from which the backups age. One from the future ages from now on, and
    /// one that is written during a doubt from the end of that.
    fn times(&mut self, time: Time) -> Result<Vec<u64>, BackupError> {
        let Catalog { backups, redated, .. } = &mut self.catalog;
        let mut known: BTreeMap<_, _> = redated.iter().copied().filter(|(entry, _)| backups.contains(entry)).collect();
        if time.is_sure {
            for entry in backups.iter() {
                if *known.get(entry).unwrap_or(&entry.time_ms) > time.now_ms + AGREE_MS {
                    known.insert(*entry, time.now_ms);
                }
            }
        } else {
            known.extend(backups.last().map(|newest| (*newest, u64::MAX)));
        }
        let times = backups.iter().map(|entry| *known.get(entry).unwrap_or(&entry.time_ms)).collect();
        if std::mem::replace(redated, known.into_iter().collect()) != *redated {
            unless_full(self.put_catalog())?;
        }
        Ok(times)
    }

    /// Returns the objects that no backup of the catalog needs.
    fn unused(&mut self) -> Result<BTreeSet<ObjectId>, BackupError> {
        let repository = self.repository;
        let mut unused = self.objects.take().map_or_else(|| repository.objects(), Ok)?;
        let mut lists = HashSet::new();
        let mut keep = |entry: &Entry| -> Result<(), BackupError> {
            let manifest = repository.manifest(*entry)?;
            manifest.chunks().for_each(|id| _ = unused.remove(&id));
            for list in manifest.file_lists.into_iter().filter(|list| lists.insert(*list)) {
                repository.pieces_of(&repository.file_list(list)?).for_each(|id| _ = unused.remove(&id));
            }
            Ok(())
        };
        for entry in &self.catalog.backups {
            keep(entry).map_err(|error| match error {
                error if error.is_damage() => {
                    BackupError::KeptUnreadable { why: error.to_string(), name: entry.name() }
                }
                error => error,
            })?;
        }
        Ok(unused.into_iter().collect())
    }

    /// Gives up the backups whose manifests are missing, on the operator's word.
    pub(super) fn forget_missing(&mut self) -> Result<(), BackupError> {
        for entry in self.catalog.backups.clone() {
            if !self.repository.store.has(&entry.name())? {
                self.catalog.backups.remove(&entry);
            }
        }
        (self.catalog.began_blind, self.is_guess) = (false, false);
        Ok(())
    }
}

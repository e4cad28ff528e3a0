//! The [journal of revocations](rove_core::backup::journal) in a repository.
//!
//! Each entry is stored twice, as `journal/<series>-<number>-a` and `-b`, because a restore cannot
//! do without any. `writer` keeps the journal up to date, with the records that `records` reads.

mod records;
mod writer;

use std::collections::BTreeSet;

use rove_core::backup::journal::{JournalEntry, JournalLosses, JournalPlace};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub(super) use self::writer::{JournalState, JournalWriter};
use super::BackupError;
use super::repository::Repository;
use super::store::JOURNAL;

/// Attempts to read a journal that a running node is replacing.
const READ_ATTEMPTS: usize = 3;

/// The entries of the journal that a restore applies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
pub enum JournalUse {
    /// Every entry. The restore fails if one is lost
    #[default]
    All,
    /// The entries that are not lost. The revocations in the others are undone
    Readable,
    /// No entry. All revocations since the backup are undone, also those of an intruder
    None,
}

/// Identifies the entries that were read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Extent {
    last: Option<JournalPlace>,
    pub(super) digest: u64,
}

/// The result of reading a journal.
#[derive(Debug, Default)]
pub(super) struct Reading {
    pub(super) extent: Extent,
    /// The copies that are damaged or missing.
    pub(super) damage: Vec<BackupError>,
    /// The names of the needed entries of which no copy is left.
    pub(super) lost: Vec<String>,
}

fn names_of(place: JournalPlace) -> [String; 2] {
    ['a', 'b'].map(|copy| format!("{JOURNAL}/{place}-{copy}"))
}

fn place_of(name: &str) -> Option<JournalPlace> {
    let (series, number) = name.strip_suffix(['a', 'b'])?.strip_suffix('-')?.split_once('-')?;
    Some(JournalPlace { series: series.parse().ok()?, number: number.parse().ok()? })
}

impl Repository {
    fn journal_places(&self) -> Result<BTreeSet<JournalPlace>, BackupError> {
        let mut places = BTreeSet::new();
        self.store.list(JOURNAL, &mut |name| places.extend(place_of(name)))?;
        Ok(places)
    }

    /// Writes one copy after the other. So only the last entry of a series may have just one.
    fn put_journal_entry(&self, place: JournalPlace, entry: &JournalEntry) -> Result<(), BackupError> {
        let content = entry.encode();
        names_of(place).iter().try_for_each(|name| self.store.put(name, self.key.seal(name, &content, true)))
    }

    /// Returns the two copies of each entry, in order.
    fn journal_copies<'a>(
        &'a self,
        places: impl Iterator<Item = JournalPlace> + 'a,
    ) -> impl Iterator<Item = Result<JournalEntry, BackupError>> {
        self.store.get_all(Box::new(places.flat_map(names_of))).map(|(name, sealed)| {
            let content = self.opened(&name, sealed?)?;
            JournalEntry::decode(&content).map_err(|_| BackupError::Newer(format!("the format of {name}")))
        })
    }

    /// Folds the entries into a value, the oldest first. `backup_ms` is the time of the backup that
    /// they are for. With `within`, later entries are left out.
    pub(super) fn read_journal<T: Default>(
        &self,
        backup_ms: u64,
        within: Option<Extent>,
        mut fold: impl FnMut(&mut T, JournalEntry) -> Result<(), BackupError>,
    ) -> Result<(T, Reading), BackupError> {
        let mut places = self.journal_places()?;
        let mut attempts = 1..READ_ATTEMPTS;
        loop {
            places.retain(|place| within.is_none_or(|extent| Some(*place) <= extent.last));
            let mut value = T::default();
            let reading = self.read_places(&places, backup_ms, &mut |entry| fold(&mut value, entry))?;
            if !reading.damage.is_empty() || !reading.lost.is_empty() {
                let now = self.journal_places()?;
                if now != places && attempts.next().is_some() {
                    places = now;
                    continue;
                }
            }
            if within.is_some_and(|extent| extent != reading.extent) {
                return Err(BackupError::JournalChanged);
            }
            return Ok((value, reading));
        }
    }

    fn read_places(
        &self,
        places: &BTreeSet<JournalPlace>,
        backup_ms: u64,
        visit: &mut dyn FnMut(JournalEntry) -> Result<(), BackupError>,
    ) -> Result<Reading, BackupError> {
        let mut extent = Extent { last: places.last().copied(), digest: 0 };
        let mut losses = JournalLosses::new(backup_ms);
        let mut damage = Vec::new();
        let mut copies = self.journal_copies(places.iter().copied());
        for place in places.iter().copied() {
            let is_last = !places.contains(&JournalPlace { number: place.number.saturating_add(1), ..place });
            let mut entry = None;
            for copy in copies.by_ref().take(2) {
                match copy {
                    Ok(copy) => entry = Some(copy),
                    Err(BackupError::Missing { .. }) if is_last && entry.is_some() => {}
                    Err(error) if error.is_damage() => damage.push((place.series, error)),
                    Err(error) => return Err(error),
                }
            }
            losses.add(place, entry.as_ref());
            if let Some(entry) = entry {
                extent.digest = xxh3_64_with_seed(format!("{place} {}", entry.time_ms).as_bytes(), extent.digest);
                visit(entry)?;
            }
        }
        damage.retain(|(series, _)| !losses.is_replaced(*series));
        let lost = losses.needed().into_iter().map(|place| format!("{}/{JOURNAL}/{place}", self.url())).collect();
        Ok(Reading { extent, damage: damage.into_iter().map(|(_, error)| error).collect(), lost })
    }
}

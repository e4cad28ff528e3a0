//! Decides which lost entries of the journal a restore would have needed.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{JournalEntry, Lineage};

/// The place of an entry. Both numbers count from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct JournalPlace {
    pub series: u64,
    pub number: u64,
}

impl fmt::Display for JournalPlace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08}-{:08}", self.series, self.number)
    }
}

#[derive(Debug)]
struct Series {
    /// `None` until an entry is readable.
    lineage: Option<Lineage>,
    last: JournalPlace,
    /// The first entry of each gap.
    lost: Vec<JournalPlace>,
    is_whole: bool,
}

/// Follows the entries of a journal in their order.
#[derive(Debug)]
pub struct JournalLosses {
    /// The backup has everything from before this time.
    backup_ms: u64,
    /// Those that no later one has replaced.
    series: Vec<Series>,
}

impl JournalLosses {
    pub fn new(backup_ms: u64) -> Self {
        Self { backup_ms, series: Vec::new() }
    }

    /// Adds the next entry of the listing. It is `None` if no copy is readable.
    pub fn add(&mut self, place: JournalPlace, entry: Option<&JournalEntry>) {
        let mut series = self.series.pop_if(|series| series.last.series == place.series).unwrap_or(Series {
            lineage: None,
            last: JournalPlace { number: 0, ..place },
            lost: Vec::new(),
            is_whole: true,
        });
        let expected = JournalPlace { number: series.last.number.saturating_add(1), ..place };
        if place != expected || entry.is_none() {
            series.lost.push(expected);
            series.is_whole = false;
        }
        series.last = place;
        if let Some(entry) = entry {
            series.lineage = Some(entry.lineage);
            if entry.time_ms < self.backup_ms {
                series.lost.clear();
            }
            if entry.ends_snapshot && series.is_whole {
                self.series.retain(|earlier| earlier.lineage.is_some_and(|earlier| !entry.lineage.continues(earlier)));
            }
        }
        self.series.push(series);
    }

    /// Returns whether a later series has everything of this one.
    pub fn is_replaced(&self, series: u64) -> bool {
        self.series.iter().all(|kept| kept.last.series != series)
    }

    /// Returns the lost entries that may have had revocations from after the backup.
    pub fn needed(&self) -> Vec<JournalPlace> {
        self.series.iter().flat_map(|series| series.lost.iter().copied()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads series that spaces separate. `.` is an entry, `s` ends a snapshot, `r` ends one of a
    /// restored cluster, `b` is from before the backup, `x` is damaged, and `-` is missing.
    fn needed(journal: &str) -> Vec<(u64, u64)> {
        let mut losses = JournalLosses::new(10);
        for (series, entries) in (1..).zip(journal.split(' ')) {
            for (number, kind) in (1..).zip(entries.chars()).filter(|(_, kind)| *kind != '-') {
                let lineage = Lineage { restored_ms: (kind == 'r').into(), ..Lineage::default() };
                let time_ms = if kind == 'b' { 9 } else { 10 };
                let entry = JournalEntry { lineage, time_ms, ends_snapshot: "sr".contains(kind), parts: Vec::new() };
                losses.add(JournalPlace { series, number }, (kind != 'x').then_some(&entry));
            }
        }
        losses.needed().into_iter().map(|place| (place.series, place.number)).collect()
    }

    #[test]
    fn a_lost_entry_counts_unless_the_backup_or_a_later_snapshot_has_its_records() {
        assert_eq!(needed(".s.. .s"), []);
        assert_eq!(needed("s-.x"), [(1, 2), (1, 4)]);
        assert_eq!(needed("-xb."), []);
        assert_eq!(needed("sx x .s"), []);
        assert_eq!(needed("sx .."), [(1, 2)], "the later snapshot is unfinished");
        assert_eq!(needed("sx -s"), [(1, 2), (2, 1)], "the later snapshot has a gap");
        assert_eq!(needed("sx r"), [(1, 2)], "a restored cluster may lack accounts of the old one");
    }
}

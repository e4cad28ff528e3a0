//! The opened messages that lie before a plain text, or have taken its place.
//!
//! Only a dishonest server causes these. They keep their mark as encrypted. But an app may still
//! hold the item of a replaced plain text, so until the program ends, the content decides too.

use std::hash::{DefaultHasher, Hasher as _};

use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::EventKind;

use crate::messages::timeline::{self, TimelineItem};
use crate::storage::record::{OpenedRun, SeenProtection};

/// Limit of the runs, which each write of the row repeats. Beyond it, the shortest counts as plain.
const OPENED_RUNS: usize = 64;
/// Limit of the hashes of a conversation: 64 KiB. Beyond it, replaced texts count as plain.
const HASHES: usize = 4_096;

impl SeenProtection {
    /// Returns whether the text at this seq may be plain.
    pub(super) fn may_be_plain(&self, seq: Seq) -> bool {
        seq <= self.plain_until && !self.opened_runs.iter().any(|run| (run.from..=run.to).contains(&seq))
    }

    pub(super) fn mark_plain(&mut self, seq: Seq) {
        let before = Seq(seq.0.saturating_sub(1));
        if seq > self.plain_until {
            self.mark_opened(self.plain_until.next(), before);
            self.plain_until = seq;
        } else if let Some(at) = self.opened_runs.iter().position(|run| (run.from..=run.to).contains(&seq)) {
            let run = self.opened_runs.remove(at);
            self.mark_opened(run.from, before);
            self.mark_opened(seq.next(), run.to);
        }
    }

    /// Adds seqs that are in no run.
    pub(super) fn mark_opened(&mut self, mut from: Seq, mut to: Seq) {
        if from > to || self.is_guessed {
            return;
        }
        let runs = &mut self.opened_runs;
        while let Some(at) = runs.iter().position(|run| run.to.next() == from || to.next() == run.from) {
            let neighbour = runs.remove(at);
            from = from.min(neighbour.from);
            to = to.max(neighbour.to);
        }
        if runs.len() >= OPENED_RUNS
            && let Some(shortest) = (0..runs.len()).min_by_key(|at| runs[*at].to.0 - runs[*at].from.0)
        {
            runs.remove(shortest);
        }
        runs.push(OpenedRun { from, to });
    }
}

/// Hashes of the opened texts and files at the seqs that had a plain text in this run. The server
/// does not know that content, so it cannot search for a collision.
#[derive(Debug, Default)]
pub(super) struct OpenedTexts(Vec<(Seq, u64)>);

fn hashes(item: &TimelineItem) -> impl Iterator<Item = u64> {
    let keys = item.files.iter().map(|file| &file.info.key.0[..]);
    keys.chain(item.text().filter(|text| !text.is_empty()).map(str::as_bytes)).map(|part| {
        let mut hasher = DefaultHasher::new();
        hasher.write_u64(item.author.0);
        hasher.write(part);
        hasher.finish()
    })
}

impl OpenedTexts {
    pub(super) fn has(&self, seq: Seq) -> bool {
        self.0.iter().any(|(at, _)| *at == seq)
    }

    /// Adds an opened message or edit for the item at `seq`, if there is room.
    pub(super) fn add(&mut self, seq: Seq, event: &Event) {
        if self.0.len() < HASHES {
            let item = timeline::line(&Event { kind: EventKind::Message, ..event.clone() }, AccountId(0));
            // The 0 notes the seq of a message without content.
            self.0.extend(hashes(&item).chain([0]).map(|hash| (seq, hash)));
        }
    }

    /// Returns whether an item has other content than the opened one.
    pub(super) fn contradicts(&self, seq: Seq, item: &TimelineItem) -> bool {
        self.has(seq) && hashes(item).any(|hash| !self.0.contains(&(seq, hash)))
    }

    pub(super) fn truncate(&mut self, last: Seq) {
        self.0.retain(|(seq, _)| *seq <= last);
    }
}

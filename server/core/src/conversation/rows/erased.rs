//! The index of erased messages. It has one bit for each seq, so that a reader counts many erased
//! messages without reading their events.

use rove_protocol::ids::Seq;
use serde::{Deserialize, Serialize};

const WORD: u64 = u64::BITS as u64;

/// The erased messages among [`ErasedRow::SEQS`] consecutive seqs, without replies in threads.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ErasedRow {
    /// Words after the last erased message are left out.
    words: Vec<u64>,
}

impl ErasedRow {
    /// The seqs of one row. Each erasure writes its row, which has at most 640 bytes.
    pub(crate) const SEQS: u64 = 4_096;

    /// Returns the first seq of the row that covers `seq`.
    pub(crate) fn first(seq: Seq) -> Seq {
        Seq(seq.0 - seq.0 % Self::SEQS)
    }

    fn position(seq: Seq) -> (usize, u64) {
        (usize::try_from(seq.0 % Self::SEQS / WORD).unwrap_or_default(), 1 << (seq.0 % WORD))
    }

    pub(crate) fn has(&self, seq: Seq) -> bool {
        let (index, bit) = Self::position(seq);
        self.words.get(index).is_some_and(|word| word & bit != 0)
    }

    pub(crate) fn insert(&mut self, seq: Seq) {
        let (index, bit) = Self::position(seq);
        self.words.resize(self.words.len().max(index + 1), 0);
        self.words[index] |= bit;
    }

    /// Counts the erased messages in `from..=to`. The row begins at `first`.
    pub(crate) fn count(&self, first: Seq, (from, to): (Seq, Seq)) -> u64 {
        let of_word = |(index, word): (u64, &u64)| {
            let start = first.0 + index * WORD;
            let below = |seq: Seq| match seq.0.saturating_sub(start) {
                bits @ 0..WORD => (1 << bits) - 1,
                _ => u64::MAX,
            };
            u64::from((word & below(to.next()) & !below(from)).count_ones())
        };
        (0..).zip(&self.words).map(of_word).sum()
    }
}

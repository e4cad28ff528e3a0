//! The rows of a conversation's journal of erasures.

use rove_protocol::ids::{AccountId, ConversationId, MessageId, Seq};
use serde::{Deserialize, Serialize};

use super::{ConversationRow, field, set_field};

/// The id of the [`Journal`] in [`ConversationRow::more`].
const JOURNAL: u32 = 8;
/// The id of the cursor of the retention there.
const ERASED_UNTIL: u32 = 30;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Journal {
    /// The id of the newest [`JournalRow`].
    pub(crate) newest: MessageId,
    /// The id of the newest row that has no event, or 0.
    pub(crate) unannounced: MessageId,
    /// No account has left after this seq.
    pub(crate) departure: Seq,
}

impl ConversationRow {
    /// Returns `None` before the first erasure.
    pub(crate) fn journal(&self) -> Option<Journal> {
        field(&self.more, JOURNAL)
    }

    pub(crate) fn set_journal(&mut self, journal: Journal) {
        set_field(&mut self.more, JOURNAL, Some(&journal));
    }

    /// Returns the seq up to which the retention period has erased all messages, or 0.
    pub(crate) fn erased_until(&self) -> Seq {
        field(&self.more, ERASED_UNTIL).unwrap_or_default()
    }

    pub(crate) fn set_erased_until(&mut self, seq: Seq) {
        set_field(&mut self.more, ERASED_UNTIL, Some(&seq));
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Erased {
    /// A message or a reaction.
    Deleted(Seq),
    Edited {
        message: Seq,
        edit: Seq,
    },
    /// The messages in this range. All earlier ones are purged too.
    Purged(Seq, Seq),
}

impl Erased {
    /// Returns the first and the last seq that has lost its text.
    pub(crate) fn seqs(self) -> (Seq, Seq) {
        match self {
            Self::Deleted(seq) | Self::Edited { message: seq, .. } => (seq, seq),
            Self::Purged(first, last) => (first, last),
        }
    }
}

/// The erasures of one change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct JournalRow {
    pub(crate) erased: Vec<Erased>,
}

/// Work that is too large for one command. It waits among the expiries, under a seq that no event
/// has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SweepRow {
    /// Erase the reactions to a message that are `within` these seqs: all, or those of one author.
    Reactions { message: Seq, author: Option<AccountId>, within: (Seq, Seq) },
    /// Tell the accounts after this one that saw some of these seqs, and get no events any more.
    Absent { seqs: (Seq, Seq), after: AccountId },
}

/// The progress of the sweep for texts from before the journal. The last step removes the row.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BacklogRow {
    /// The last event that the sweep has passed.
    pub(crate) after: Option<(ConversationId, Seq)>,
}

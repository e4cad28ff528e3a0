//! How texts leave the store and the list, and how far the device has followed the server's journal
//! of erasures.

use rove_protocol::ids::{ConversationId, MessageId, PartitionId, Seq};

use super::{Changed, Conversation, Table, lost};
use crate::client::io::Io;
use crate::messages::erasure::Erasure;
use crate::storage::record::JournalProgress;
use crate::storage::store::{Change, ConversationRow};

/// Limit of the erasures that wait for an older page: more than arrive in its round trip.
const BELOW: usize = 32;

impl JournalProgress {
    /// The end of a journal whose last inbox entry an earlier release has taken.
    const UNKNOWN: MessageId = MessageId(u64::MAX);

    pub(crate) fn of(row: &ConversationRow) -> Self {
        let newest = if row.partition == PartitionId(0) { MessageId(0) } else { Self::UNKNOWN };
        row.record.journal.unwrap_or(Self { done: MessageId(0), newest })
    }

    pub(crate) fn is_behind(self) -> bool {
        self.done < self.newest
    }

    fn store(self, row: &mut ConversationRow) {
        row.record.journal = Some(self);
    }
}

/// Takes the end of the journal from an inbox entry, before its events. A device without texts has
/// nothing to erase. But the server keeps the first ciphertext of an edited message.
pub(super) fn listed(conv: &mut Conversation, newest: MessageId) {
    let is_clean = conv.row.held.is_empty() && conv.last.is_none() && !conv.is_encrypted();
    let done = if is_clean { newest } else { JournalProgress::of(&conv.row).done.min(newest) };
    JournalProgress { done, newest }.store(&mut conv.row);
}

/// Notes that the device has followed the journal up to `done`.
pub(crate) fn followed(table: &mut Table, io: &mut Io, id: ConversationId, done: MessageId) {
    let row = &mut table.all.untracked(id).row;
    JournalProgress { done, ..JournalProgress::of(row) }.store(row);
    io.write_row(id);
}

/// Notes that the server has no more erasures. That ends a journal whose end was unknown.
pub(crate) fn exhausted(table: &mut Table, io: &mut Io, id: ConversationId) {
    let row = &mut table.all.untracked(id).row;
    if let JournalProgress { done, newest: JournalProgress::UNKNOWN } = JournalProgress::of(row) {
        JournalProgress { done, newest: done }.store(row);
        io.write_row(id);
    }
}

/// Follows the journal again from its beginning, because an archive has brought old texts.
pub(super) fn imported(table: &mut Table, id: ConversationId) {
    let row = &mut table.all.untracked(id).row;
    JournalProgress { done: MessageId(0), ..JournalProgress::of(row) }.store(row);
    table.record(id, Changed::Journal);
}

pub(super) fn in_store(conv: &mut Conversation, io: &mut Io, erasure: Erasure) {
    if erasure.message().unwrap_or(Seq(1)) <= conv.row.held.floor {
        let below = &mut conv.transit.erased_below;
        below.push(erasure.clone());
        below.drain(..below.len().saturating_sub(BELOW));
    }
    io.write(Change::Erase { conversation: conv.row.id, erasure });
}

/// Removes erased messages from the unread ones. The server's number is without them already.
fn uncount(conv: &mut Conversation, erasure: &Erasure) {
    let before = conv.unread.count(conv.row.read);
    match *erasure {
        Erasure::Deleted(seq) => conv.unread.remove(seq),
        Erasure::Purged { until, .. } => conv.unread.purge(until),
        _ => {}
    }
    conv.row.server_count.received(before, conv.unread.count(conv.row.read));
}

/// Repeats the erasures that may have overtaken the older page which the store has just got.
pub(super) fn prepended(conv: &mut Conversation, io: &mut Io) {
    for erasure in std::mem::take(&mut conv.transit.erased_below) {
        uncount(conv, &erasure);
        io.write(Change::Erase { conversation: conv.row.id, erasure });
    }
}

/// Erases texts in the store, the list and the feeds, although the device has no event for that.
pub(crate) fn without_event(table: &mut Table, io: &mut Io, id: ConversationId, erasure: Erasure) {
    let Some(conv) = table.all.edit_known(id) else { return };
    uncount(conv, &erasure);
    if let Some(unheld) = conv.row.server_count.unheld.as_mut()
        && conv.row.held.missing_after(conv.row.read) == 0
    {
        *unheld = 0;
    }
    in_store(conv, io, erasure.clone());
    let held = conv.row.held;
    let replacing = match erasure {
        Erasure::Edited { message, before, is_visible: true } if held.cursor < before.max(held.head) => {
            conv.replace_last(&erasure, before);
            Some(Changed::Replacing { message, edit: before })
        }
        _ => {
            conv.erase_last(&erasure);
            conv.transit.replaced_last.take_if(|(_, old)| erasure.apply(old).is_some());
            None
        }
    };
    lost::change(table, io, id, |lost| lost.follow(&erasure));
    table.record(id, replacing.unwrap_or(Changed::Erased(erasure)));
}

/// Ends [`Changed::Replacing`]: the list and the feeds lose the old text too.
pub(crate) fn replaced(table: &mut Table, id: ConversationId, message: Seq, edit: Seq) {
    let Some(conv) = table.all.edit_known(id) else { return };
    conv.transit.replaced_last.take_if(|(awaited, _)| *awaited == edit);
    table.record(id, Changed::Erased(Erasure::Edited { message, before: edit, is_visible: true }));
}

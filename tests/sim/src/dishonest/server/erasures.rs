//! How texts leave the logs, the journals that tell of it, and the lies in these journals.

use rove_protocol::ids::{ConversationId, MessageId, Seq};
use rove_protocol::message::{Erasure, Erasures, Event, GetErasures, JournalCursor, JournalPage};
use rove_protocol::registry::{ErasureKind, EventKind};

use super::Server;
use super::log::Log;
use crate::dishonest::{Fault, name};

pub(super) struct JournalEntry {
    pub(super) id: MessageId,
    pub(super) erasure: Erasure,
    pub(super) is_false: bool,
}

impl Log {
    fn erase(&mut self, is_meant: impl Fn(&Event) -> bool) {
        for entry in self.entries.iter_mut().filter(|entry| is_meant(&entry.event)) {
            if let Some(rest) = entry.event.without_text() {
                entry.event = rest;
            }
        }
    }

    /// Erases a message with its edits and reactions.
    fn erase_message(&mut self, seq: Seq) {
        self.erase(|event| event.seq == seq || (event.kind.belongs_to_message() && event.refers_to == seq));
    }

    /// Notes that devices may lose these edits, after the edits have erased the earlier texts.
    pub(super) fn take_back_edits(&mut self, is_meant: impl Fn(Seq) -> bool) {
        self.emptied
            .extend(self.entries.iter().filter(|entry| is_meant(entry.event.seq)).filter_map(|entry| entry.edits));
    }
}

impl Server {
    /// Erases what a new deletion or edit replaces. The first ciphertext of a message stays.
    pub(super) fn apply_change(&mut self, id: ConversationId, change: &Event) {
        let is_disturbed = self.disturbed.contains(&id);
        let log = self.log(id);
        let message = change.refers_to;
        let erasure = match change.kind {
            EventKind::Deletion => {
                log.erase_message(message);
                Erasure::new(ErasureKind::Deleted, message, Seq(0))
            }
            EventKind::Edit => {
                // After a lie, a device may lack both the erased edit and this one.
                if is_disturbed
                    && log.entries.iter().any(|old| old.edits == Some(message) && old.event.seq < change.seq)
                {
                    log.emptied.insert(message);
                }
                log.erase(|old| old.kind == EventKind::Edit && old.refers_to == message && old.seq < change.seq);
                Erasure::new(ErasureKind::Edited, message, change.seq)
            }
            _ => return,
        };
        log.journal.push(JournalEntry { id: change.message_id, erasure, is_false: false });
    }

    pub(in crate::dishonest) fn expire(&mut self) {
        let now_ms = self.time_ms();
        for log in self.logs.values_mut() {
            let events = log.entries.iter().map(|entry| &entry.event);
            let expired = events.filter(|event| event.expires_ms().is_some_and(|at_ms| at_ms <= now_ms));
            for seq in expired.map(|event| event.seq).collect::<Vec<_>>() {
                log.erase_message(seq);
            }
        }
    }

    pub(in crate::dishonest) fn delete_group(&mut self, id: ConversationId) {
        self.notes.push(format!("{} is deleted", name(id)));
        self.log(id).is_deleted = true;
        self.log(id).erase(|_| true);
    }

    /// Adds an erasure of a recent event of any kind to the journal. The log keeps that event.
    pub(super) fn forge_erasure(&mut self, id: ConversationId) {
        let kinds = [ErasureKind::Deleted, ErasureKind::Edited, ErasureKind::EditedUnseen, ErasureKind::Purged];
        let kind = self.rng.pick(&kinds).unwrap_or(ErasureKind::Deleted);
        let head = self.log(id).head();
        let seq = Seq(head.0 - self.rng.below(head.0.min(5)));
        self.notes.push(format!("the journal has {kind:?} for {seq}"));
        let entry = JournalEntry { id: self.next_id(), erasure: Erasure::new(kind, seq, head), is_false: true };
        let log = self.log(id);
        log.journal.push(entry);
        match kind {
            ErasureKind::Deleted => log.take_back_edits(|edit| edit == seq),
            ErasureKind::EditedUnseen => _ = log.emptied.insert(seq),
            _ => {}
        }
    }

    /// Returns whether the server has taken back an edit of a message, or has claimed a hidden one.
    pub(in crate::dishonest) fn has_emptied(&self, id: ConversationId, seq: Seq) -> bool {
        self.logs[&id].emptied.contains(&seq)
    }

    pub(super) fn erasures(&mut self, get: &GetErasures) -> Erasures {
        let page = |cursor: &JournalCursor| {
            let journal = &self.logs[&cursor.conversation].journal;
            let new = &journal[journal.partition_point(|entry| entry.id <= cursor.after)..];
            if new.iter().any(|entry| entry.is_false) {
                self.fired.count(Fault::FalseErasure);
            }
            let until = new.last().map_or(cursor.after, |last| last.id);
            JournalPage::new(cursor.conversation, until, new.iter().map(|entry| entry.erasure).collect())
        };
        Erasures::new(get.cursors.iter().map(page).collect())
    }
}

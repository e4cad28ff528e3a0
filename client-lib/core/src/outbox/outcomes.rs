//! Gives a post its outcome, and keeps it for the app.

use std::collections::VecDeque;

use rove_protocol::registry::ErrorCode;

use super::{Cancel, Change, Effects, Entry, Kept, LocalId, Outbox, Outcome, REFUSED_KEPT};

impl Outbox {
    /// Reports a post as refused. Its number still has to be used up.
    pub(super) fn give_up(&mut self, index: usize, code: ErrorCode, effects: &mut Effects) {
        let entry = &mut self.entries[index];
        entry.item.void = Some(code);
        entry.void_stored = false;
        entry.reported = true;
        let item = entry.item.clone();
        effects.changes.push(Change::Put(item.clone()));
        effects.resolved.push((item.local, Outcome::Refused(code)));
        self.keep(Kept { item, outcome: Outcome::Refused(code) }, effects);
    }

    pub(super) fn resolve(&mut self, index: usize, outcome: Outcome, effects: &mut Effects) {
        let Some(entry) = self.entries.remove(index) else { return };
        let local = entry.item.local;
        match outcome {
            // The user may dismiss or retry a post before its number is used up.
            Outcome::Refused(code)
                if code == ErrorCode::Cancelled || (entry.reported && !self.kept.contains_key(&local)) =>
            {
                effects.changes.push(Change::Remove(local));
            }
            Outcome::Refused(code) => {
                effects.changes.push(Change::Refused(local, code));
                self.keep(Kept { item: entry.item, outcome }, effects);
            }
            // The row stays until the event is stored: after a crash, the next run needs the post
            // and its number.
            Outcome::Posted { .. } => self.keep(Kept { item: entry.item, outcome }, effects),
        }
        if !entry.reported {
            effects.resolved.push((local, outcome));
        }
    }

    pub(super) fn keep(&mut self, kept: Kept, effects: &mut Effects) {
        self.kept.insert(kept.item.local, kept);
        let refused = |kept: &Kept| matches!(kept.outcome, Outcome::Refused(_));
        if self.kept.values().filter(|kept| refused(kept)).count() > REFUSED_KEPT.max(self.limit) {
            let oldest = self.kept.iter().find(|(_, kept)| refused(kept)).map(|(local, _)| *local);
            if let Some(local) = oldest {
                self.kept.remove(&local);
                // The row of a void stays until its number is used up: the next run must send it.
                if !self.entries.iter().any(|entry| entry.item.local == local) {
                    effects.changes.push(Change::Remove(local));
                }
            }
        }
    }
}

/// Removes a post that was never sent, or replaces it by a void.
pub(super) fn cancel_queued(entries: &mut VecDeque<Entry>, local: LocalId, effects: &mut Effects) -> Cancel {
    let Some(index) = entries.iter().position(|entry| entry.item.local == local) else {
        return Cancel::TooLate;
    };
    if entries[index].item.number.is_none() && !entries[index].unchecked {
        entries.remove(index);
        effects.changes.push(Change::Cancel(local));
        effects.resolved.push((local, Outcome::Refused(ErrorCode::Cancelled)));
        return Cancel::Done;
    }
    let entry = &mut entries[index];
    if entry.item.void.is_none() {
        entry.item.void = Some(ErrorCode::Cancelled);
        entry.void_stored = false;
        effects.changes.push(Change::Put(entry.item.clone()));
    }
    Cancel::Requested
}

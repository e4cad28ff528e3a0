//! Ends the posts of a conversation that the account has left, or that was deleted.
//!
//! A post is called refused only when the log says so. A copy from an earlier stream may wait in a
//! node, and enter the log after the account has returned. So the client first treats that post
//! like one of an earlier run: it raises the fence, and reads the log up to the confirmed head. If
//! the server has used the number, a stream that stays open asks for the outcome (`retracting`).

use rove_protocol::ids::Seq;
use rove_protocol::registry::{ErrorCode, EventKind};

use super::{Change, Effects, Entry, Kept, Outbox, Outcome};

impl Outbox {
    /// Handles the end of the stream of an account that has left. `is_drained`: the server has
    /// answered all posts that it has read. Returns whether a post may be in the log or may still
    /// enter it. The next stream then stops its copies, and looks for it.
    pub(crate) fn ask_for_outcomes(&mut self, is_drained: bool) -> bool {
        if is_drained && let Some(stream) = &mut self.stream {
            stream.in_flight.clear();
        }
        let has_checked = self.stream.as_ref().is_some_and(|stream| stream.seen_all);
        let is_open = |entry: &Entry| !entry.reported && (entry.may_arrive || (entry.unchecked && !has_checked));
        if self.in_flight() == 0 && !self.all().any(is_open) {
            return false;
        }
        self.stream_lost();
        for entry in &mut self.entries {
            entry.unchecked |= std::mem::take(&mut entry.may_arrive) && !entry.is_stale;
        }
        true
    }

    /// Refuses all posts, because the server accepts no posts in this conversation any more. The
    /// client has every event that the server accepted. Assigned numbers are still used up, in case
    /// the server accepts posts again. With `retracts`, the posts for one more stream stay queued.
    pub fn refuse(&mut self, code: ErrorCode, retracts: bool, effects: &mut Effects) {
        self.entries.extend(self.waiting.drain(..));
        let mut index = 0;
        while index < self.entries.len() {
            let entry = &self.entries[index];
            if retracts && self.outlasts_leaving(entry) {
                index += 1;
                continue;
            }
            if entry.item.number.is_none() {
                self.resolve(index, Outcome::Refused(code), effects);
                continue;
            }
            if !entry.reported {
                match entry.item.void {
                    Some(code) => {
                        self.entries[index].reported = true;
                        effects.resolved.push((self.entries[index].item.local, Outcome::Refused(code)));
                    }
                    None => self.give_up(index, code, effects),
                }
            }
            index += 1;
        }
    }

    /// Refuses the posts of a deleted conversation, and keeps only the messages that the server has
    /// not accepted. With `asks`, posts that may have been sent wait for the server's answer.
    pub(crate) fn end(&mut self, asks: bool, effects: &mut Effects) {
        self.entries.extend(self.waiting.drain(..));
        let writer = self.writer;
        let is_answerable = |entry: &Entry| {
            let has_outcome = entry.disputed || entry.is_stale || entry.item.draft.state.is_acknowledged;
            entry.item.number.is_some() && entry.stored && entry.item.writer == writer && !has_outcome
        };
        let asks = asks && self.entries.iter().any(|entry| !entry.reported && is_answerable(entry));
        let mut index = 0;
        while let Some(entry) = self.entries.get_mut(index) {
            if asks && is_answerable(entry) {
                // No event is left in which the client could find its tag.
                entry.unchecked = false;
                index += 1;
            } else {
                // Its number is not used up: after a restore, the gap leads to a new writer.
                let code = entry.item.void.unwrap_or(ErrorCode::Forbidden);
                self.resolve(index, Outcome::Refused(code), effects);
            }
        }
        self.kept.retain(|local, Kept { item, outcome }| {
            let is_unsent = matches!(outcome, Outcome::Refused(_)) && !item.draft.state.is_acknowledged;
            let stays = is_unsent && item.draft.kind == EventKind::Message;
            effects.changes.extend((!stays).then_some(Change::Remove(*local)));
            stays
        });
        // A reply has no thread any more in which the user could find it.
        self.detach_refused(Seq(0), effects);
    }
}

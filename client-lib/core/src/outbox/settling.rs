//! Compares the log with posts of earlier runs, and moves posts to a new writer. The [parent
//! module](super) explains the rules.

use rove_protocol::ids::{PostNo, Seq, WriterId};
use rove_protocol::message::Event;
use rove_protocol::registry::ErrorCode;

use super::{Change, Effects, Outbox, Outcome};

impl Outbox {
    /// Removes posts whose events are stored now, up to `cursor`.
    pub fn passed(&mut self, cursor: Seq, effects: &mut Effects) {
        let mut passed = Vec::new();
        self.kept.retain(|local, kept| match kept.outcome {
            Outcome::Posted { seq, .. } if seq <= cursor => {
                effects.changes.push(Change::Remove(*local));
                passed.extend(self.may_have_deferred.then_some((kept.item.tag, seq)));
                false
            }
            _ => true,
        });
        for (tag, seq) in passed {
            self.release_deferred(tag, seq, effects);
        }
    }

    /// Handles an event that this account has posted, from any of its devices. If it is a queued
    /// post, the event is its answer.
    pub fn own_event(&mut self, event: &Event, effects: &mut Effects) {
        // This is in one transaction with the new cursor. So a post in the store always has its
        // event after the stored cursor.
        self.passed(event.seq, effects);
        let was_assigned = event.post_no <= self.last_numbers.get(&event.writer).copied().unwrap_or_default();
        let foreign = event.writer == self.writer && !was_assigned;
        if let Some(local) =
            self.waiting.iter().map(|entry| &entry.item).find(|item| item.is(event)).map(|item| item.local)
        {
            self.stop_waiting(local);
        }
        let found = self.entries.iter().position(|entry| entry.item.is(event));
        if let Some(entry) = found.and_then(|index| self.entries.remove(index)) {
            let local = entry.item.local;
            self.kept.remove(&local);
            self.release_deferred(entry.item.tag, event.seq, effects);
            effects.changes.push(Change::Remove(local));
            if !entry.reported {
                let outcome = Outcome::Posted { seq: event.seq, message_id: event.message_id, time_ms: event.time_ms };
                effects.resolved.push((local, outcome));
            }
            // The post is in the log under another number. Its own number may stay unused for ever,
            // and then the server accepts no higher one.
            let skipped =
                entry.item.number.is_some() && entry.item.writer == self.writer && !entry.item.has_number_of(event);
            if skipped || foreign {
                self.request_writer(effects);
            }
        } else if foreign {
            // This store never assigned the number, so another copy of it did.
            self.request_writer(effects);
        }
    }

    /// Handles a new cursor. When it reaches the confirmed head, posts of earlier runs may be sent.
    pub fn caught_up(&mut self, cursor: Seq, effects: &mut Effects) {
        self.passed(cursor, effects);
        self.unbind_stale(effects);
        let Some(stream) = &mut self.stream else { return };
        let Some((last, head)) = stream.confirmed else { return };
        if cursor < head {
            return;
        }
        if !stream.seen_all {
            stream.seen_all = true;
            self.check(last, effects);
        }
        self.settle(effects);
    }

    /// Releases posts of earlier runs, after the log was read up to the head: they are not in it.
    /// Posts with a number up to `last` stay unchecked: the server knows these numbers, and its
    /// answers decide.
    fn check(&mut self, last: PostNo, effects: &mut Effects) {
        let Some(writer) = self.stream.as_ref().map(|stream| stream.writer) else { return };
        for entry in &mut self.waiting {
            entry.unchecked = false;
        }
        let mut index = 0;
        while let Some(entry) = self.entries.get_mut(index) {
            if entry.item.number.is_none_or(|number| entry.item.writer == writer && number > last) {
                entry.unchecked = false;
            }
            match entry.item.void {
                // The server has acknowledged the number, and has lost it since.
                None if !entry.unchecked && entry.item.draft.state.is_acknowledged => {
                    self.give_up(index, ErrorCode::LogReplaced, effects);
                }
                // Cancelled before the client knew whether the post is in the log. It is not.
                Some(code) if entry.item.number.is_none() => self.resolve(index, Outcome::Refused(code), effects),
                _ => index += 1,
            }
        }
    }

    /// Moves the posts of a replaced writer to the current one, if one of their numbers is useless.
    /// This waits until the server has answered all numbers that it knows.
    pub(super) fn settle(&mut self, effects: &mut Effects) {
        self.unbind_stale(effects);
        let Some(stream) = &self.stream else { return };
        let Some((last, _)) = stream.confirmed else { return };
        let old = stream.writer;
        if !stream.seen_all || !stream.in_flight.is_empty() || old == self.writer {
            return;
        }
        let mut disputed = false;
        for entry in self.entries.iter().filter(|entry| entry.item.writer == old) {
            if entry.disputed {
                disputed = true;
            } else if !entry.is_stale && entry.item.number.is_some_and(|number| number <= last) {
                return;
            }
        }
        if !disputed {
            return;
        }
        let mut index = 0;
        while let Some(entry) = self.entries.get_mut(index) {
            match entry.item.void {
                _ if entry.item.writer != old => index += 1,
                Some(code) => self.resolve(index, Outcome::Refused(code), effects),
                None => {
                    entry.unbind(self.writer);
                    effects.changes.push(Change::Put(entry.item.clone()));
                    index += 1;
                }
            }
        }
    }

    /// Requests a new writer, because another copy of the store uses the stream's writer.
    pub(super) fn request_writer(&mut self, effects: &mut Effects) {
        if self.stream.as_ref().is_none_or(|stream| stream.writer == self.writer) {
            self.verified = false;
            effects.needs_writer = true;
        }
    }

    /// Switches to a new writer, which the caller has created for the whole store. Posts that may
    /// have been sent are first resolved under their old numbers.
    pub fn set_writer(&mut self, writer: WriterId, effects: &mut Effects) {
        if writer == self.writer {
            return;
        }
        self.writer = writer;
        // No other copy of the store has it.
        self.verified = true;
        for entry in self.entries.iter_mut().chain(&mut self.waiting) {
            // The number is not on disk, so the post was never sent.
            let unsent = entry.item.number.is_some() && !entry.stored;
            if unsent {
                entry.unbind(writer);
                effects.changes.push(Change::Put(entry.item.clone()));
            } else if entry.item.number.is_none() {
                entry.item.writer = writer;
            }
        }
        // Perhaps everything is answered already, and no later event would trigger this.
        self.settle(effects);
    }
}

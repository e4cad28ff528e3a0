//! Decides when a conversation's stream sends a `Mark`.
//!
//! A reader sends one for "delivered" and "read" together. An author sends none for its own
//! message, which has moved the read position at the server. Streams are quiet: the server confirms
//! read positions late, unless the client repeats a `Mark`. A position that is unconfirmed when its
//! session or its process ends is sent again.

use rove_protocol::ids::Seq;
use rove_protocol::limits;
use rove_protocol::message::{Event, Mark};
use rove_protocol::registry::EventKind;

use super::conversation::Conversation;

/// The shortest time between two `Mark`s of a conversation. Each is forwarded to every other
/// member, so a fast reader sends a few per second and not one per event.
const MARK_EVERY_MS: u64 = 300;
/// How long "delivered" waits for "read", if the user had read everything before. An app shows a
/// message in this time.
const READ_WAIT_MS: u64 = 200;

#[derive(Debug, Default)]
pub(super) struct Marks {
    /// The last `Mark` on the current stream. `None` before `Opened`.
    last: Option<Mark>,
    sent_ms: Option<u64>,
    /// Since when a delivery is unreported.
    delivered_ms: Option<u64>,
    /// The newest run of this device's messages: the seq before it, and its last one.
    own: Option<(Seq, Seq)>,
    /// True if the app waits for the server to confirm the read position.
    is_awaited: bool,
    /// True if the current stream has repeated a `Mark`.
    has_repeated: bool,
    /// True if this process has sent a read position. Until then, `read_sent` is a confirmed one.
    has_sent: bool,
}

impl Marks {
    /// The server does not remember the `Mark`s of another stream.
    pub(super) fn forget_stream(&mut self) {
        *self = Self { sent_ms: self.sent_ms, is_awaited: self.is_awaited, has_sent: self.has_sent, ..Self::default() };
    }

    pub(super) fn opened(&mut self, read: Seq) {
        self.last = Some(Mark { delivered: Seq(0), read });
    }

    /// Returns a reported position, with the own messages that follow it.
    fn implied(&self, reported: Seq) -> Seq {
        self.own.filter(|(before, _)| *before <= reported).map_or(reported, |(_, last)| last.max(reported))
    }
}

impl Conversation {
    /// Notes a post or a commit of this device. It counts as read if everything before it does.
    pub(super) fn posted(&mut self, event: &Event) {
        let seq = event.seq;
        self.transit.typist.appended();
        if self.row.read.next() == seq {
            self.row.read = seq;
        }
        if event.kind != EventKind::Message || event.extensions.thread().is_some() {
            return;
        }
        let marks = &mut self.transit.marks;
        let run = marks.own.filter(|(_, last)| last.next() == seq);
        marks.own = Some((run.map_or(Seq(seq.0 - 1), |(before, _)| before), seq));
        self.count_as_sent();
    }

    fn count_as_sent(&mut self) {
        if let Some(last) = &self.transit.marks.last {
            self.row.read_sent = self.row.read_sent.max(self.transit.marks.implied(last.read).min(self.row.read));
            self.transit.marks.has_sent = true;
        }
    }

    /// Returns the part of the sent read position that can no longer get lost.
    pub(super) fn read_arrived(&self) -> Seq {
        if self.transit.marks.has_sent { self.row.read_sent.min(self.read_confirmed) } else { self.row.read_sent }
    }

    /// Takes the read position of an inbox entry. An own message does not move it if the `Mark`
    /// before it was not stored yet. Then it needs a `Mark` after all.
    pub(super) fn confirm_read(&mut self, head: Seq, read: Seq) {
        self.read_confirmed = self.read_confirmed.max(read);
        let marks = &mut self.transit.marks;
        let expected = self.row.read.min(head);
        if marks.own.take_if(|(before, last)| read.max(*before) < expected.min(*last)).is_some() {
            self.row.read_sent = self.row.read_sent.min(marks.last.as_ref().map_or(read, |last| last.read));
        }
        self.row.read_sent = self.row.read_sent.max(read);
    }

    /// Notes that the app waits for the confirmation of the read position.
    pub(super) fn await_read(&mut self) {
        self.transit.marks.is_awaited = true;
    }

    pub(crate) fn is_settled(&self) -> bool {
        !self.has_unsent() && self.transit.marks.last.as_ref().is_none_or(|last| last.read <= self.read_confirmed)
    }

    /// Returns whether a read position may be lost, also that of a stream before the last one.
    pub(crate) fn has_unconfirmed_mark(&self) -> bool {
        !self.is_settled() || self.read_arrived() < self.row.read_sent
    }

    /// Returns the next `Mark` that is due, or when one will be. Nothing waits before a close.
    pub(super) fn mark(&mut self, now_ms: u64, is_closing: bool) -> Result<Mark, Option<u64>> {
        let marks = &mut self.transit.marks;
        let Some(last) = marks.last.clone() else { return Err(None) };
        marks.is_awaited &= self.row.read > self.read_confirmed;
        let is_urgent = is_closing || marks.is_awaited;
        // `Mark` confirms that this device has the events, so they must be in the store.
        let delivered = self.transit.stored;
        let read = self.row.read.min(delivered);
        let has_read = read > if is_urgent { last.read } else { marks.implied(last.read) };
        // Large groups have no delivery receipts.
        let has_receipts = self.row.member_count <= limits::RECEIPT_MEMBERS;
        if !has_read && (!has_receipts || delivered <= marks.implied(last.delivered)) {
            let repeats =
                is_urgent && !marks.has_repeated && last.read > self.read_confirmed && last.delivered > Seq(0);
            marks.has_repeated |= repeats;
            return if repeats { Ok(last) } else { Err(None) };
        }
        let mut due_ms = marks.sent_ms.map_or(0, |sent_ms| sent_ms.saturating_add(MARK_EVERY_MS));
        if !has_read && last.read == last.delivered && last.read > Seq(0) {
            due_ms = due_ms.max(*marks.delivered_ms.get_or_insert(now_ms) + READ_WAIT_MS);
        }
        if now_ms < due_ms && !is_urgent {
            return Err(Some(due_ms));
        }
        let mark = Mark { delivered, read };
        (marks.last, marks.sent_ms, marks.delivered_ms) = (Some(mark.clone()), Some(now_ms), None);
        self.count_as_sent();
        Ok(mark)
    }

    /// Gives up the last stream's marks. Returns whether the read position has to be sent again.
    pub(super) fn mark_lost(&mut self) -> bool {
        self.transit.marks.last = None;
        let arrived = self.read_arrived();
        std::mem::replace(&mut self.row.read_sent, arrived) > arrived
    }
}

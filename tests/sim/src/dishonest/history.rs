//! The invariant *whole*: a cut message or a false date shows, and nothing else causes that alarm.

use rove_client_core::encryption::{EncryptionNotice, HistoryNote};
use rove_client_core::messages::timeline::{Content, TimelineItem};
use rove_protocol::ids::{ConversationId, Seq};

use super::judge::broken;
use super::world::World;
use super::{Bug, Case, Checked};

/// How far a date may be wrong without a note.
const TOLERANCE_MS: u64 = 600_000;

/// Returns whether an item tells the user that a message may be missing in its place.
fn shows_gap(item: &TimelineItem) -> bool {
    matches!(item.content, Content::Unavailable { .. })
        || matches!(item.notice(), Some(EncryptionNotice::BeforeDevice | EncryptionNotice::Unreadable { .. }))
}

impl World {
    fn history_note(&self, at: usize, id: ConversationId, seq: Seq) -> HistoryNote {
        if self.options.bug == Some(Bug::HistoryUnchecked) {
            return HistoryNote::default();
        }
        self.look(at, |core| core.trust().history_note(id, seq)).flatten().unwrap_or_default()
    }

    /// Judges a true message when a device first shows it as encrypted.
    pub(super) fn judge_history(&mut self, at: usize, id: ConversationId, item: &TimelineItem) -> Checked {
        let Some(words) = item.text() else { return Ok(()) };
        let Some(seq) = item.seq else { return Ok(()) };
        let text = &self.texts[words];
        let note = self.history_note(at, id, seq);
        if note.is_warning() && !self.server.disturbed.contains(&id) && !self.server.misdated.contains(&id) {
            return broken("whole", (at, id), &format!("{words} has a false alarm: {note:?}"));
        }
        if !text.readers.contains(&at) {
            return Ok(());
        }
        let date_ms = note.written_ms.unwrap_or(item.time_ms);
        // A stopped clock may start a timer earlier, so the alarm alone tells.
        let is_told = note.false_time_ms.is_some() && item.expires_ms.is_some();
        if text.device != at
            && !is_told
            && !(text.written_ms - TOLERANCE_MS..=self.now_ms() + TOLERANCE_MS).contains(&date_ms)
        {
            return broken("whole", (at, id), &format!("{words} has a false date"));
        }
        if note.false_time_ms.is_some() {
            self.cases.count(Case::ExposedDate);
        }
        if text.device == at || !text.follows_answers { Ok(()) } else { self.judge_cut(at, id, text.device, seq) }
    }

    /// Demands an alarm or a visible gap, if a post between two messages of a sender was cut out.
    fn judge_cut(&mut self, at: usize, id: ConversationId, sender: usize, seq: Seq) -> Checked {
        let Some(previous) = self.devices[at].screen.view(id).last_opened.insert(sender, seq) else { return Ok(()) };
        let reader = self.devices[at].actor.device;
        let Some(cut) = self.server.cut_message(id, self.devices[sender].actor.device, reader, previous..seq) else {
            return Ok(());
        };
        if (cut.0..=seq.0).any(|later| self.history_note(at, id, Seq(later)).missing > 0) {
            self.cases.count(Case::ExposedCut);
            return Ok(());
        }
        let is_between = |item: &&TimelineItem| item.seq.is_some_and(|other| previous < other && other < seq);
        if self.timeline(at, id)?.iter().filter(is_between).any(shows_gap) {
            return Ok(());
        }
        broken("whole", (at, id), &format!("the message at {cut} is cut out, and that at {seq} has no alarm"))
    }
}

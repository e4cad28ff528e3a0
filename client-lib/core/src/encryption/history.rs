//! The messages at which the server's log contradicts what their senders have sealed.

use rove_protocol::ids::{AccountId, DeviceId, Seq};
use rove_protocol::message::Event;

use super::keyring::{Many, stored};
use super::stamps::{SeenPosts, TOLERANCE_MS};

/// Limit of the notes of a conversation. Those that are no warning go first, and then the oldest.
const NOTES: usize = 256;

/// A difference between the server's log and the history that the sender of a message sealed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct HistoryNote {
    /// The number of earlier messages, edits and reactions of the sender that have not arrived.
    pub missing: u32,
    /// The false time that the server has given to the message, which shows the sender's instead.
    pub false_time_ms: Option<u64>,
    /// When the message was written by the sender's clock, if that is far from its time. It may
    /// have waited for a connection, or that clock may be wrong.
    pub written_ms: Option<u64>,
}
stored!(HistoryNote { missing, false_time_ms, written_ms });

impl HistoryNote {
    /// Returns whether the server has changed the history. Let such a note stand out.
    pub fn is_warning(&self) -> bool {
        self.missing > 0 || self.false_time_ms.is_some()
    }

    /// Describes a warning in English. Empty if the note is none.
    pub fn warning(&self) -> String {
        let missing = match self.missing {
            0 => None,
            1 => Some("An earlier message, edit or reaction of this sender is missing".to_owned()),
            many => Some(format!("{many} earlier messages, edits or reactions of this sender are missing")),
        };
        let date = self.false_time_ms.map(|_| "The server gave this message a false date".to_owned());
        [missing, date].into_iter().flatten().collect::<Vec<_>>().join(". ")
    }

    /// Compares the time of an event with the sealed ones. One wrong clock causes no warning.
    pub(super) fn of_time(time_ms: u64, device_ms: u64, server_ms: u64, reader_ms: u64) -> Self {
        let is_after = |later_ms: u64, earlier_ms: u64| later_ms > earlier_ms.saturating_add(TOLERANCE_MS);
        let is_backdated = is_after(device_ms.min(server_ms), time_ms);
        let is_in_future = is_after(time_ms, device_ms.max(server_ms).max(reader_ms));
        if is_after(device_ms, reader_ms) || time_ms.abs_diff(device_ms) <= TOLERANCE_MS {
            Self::default()
        } else if is_backdated || is_in_future {
            Self { false_time_ms: Some(time_ms), ..Self::default() }
        } else {
            Self { written_ms: Some(device_ms), ..Self::default() }
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct NotedMessage {
    seq: Seq,
    author: AccountId,
    device: DeviceId,
    note: HistoryNote,
}
stored!(NotedMessage { seq, author, device, note });

/// The notes of a conversation, ascending by seq. They outlive the texts of their messages.
#[derive(Debug, Clone, Default)]
pub(crate) struct HistoryNotes {
    all: Many<NotedMessage>,
}
stored!(HistoryNotes { all });

impl HistoryNotes {
    pub(crate) fn get(&self, seq: Seq) -> Option<HistoryNote> {
        let all = &self.all.0;
        all.binary_search_by_key(&seq, |noted| noted.seq).ok().map(|index| all[index].note)
    }

    pub(super) fn add(&mut self, message: &Event, device: DeviceId, note: HistoryNote) {
        let all = &mut self.all.0;
        all.retain(|noted| noted.seq < message.seq);
        all.push(NotedMessage { seq: message.seq, author: message.author, device, note });
        if all.len() > NOTES {
            all.remove(all.iter().position(|noted| !noted.note.is_warning()).unwrap_or(0));
        }
    }

    /// Corrects a false time of a message that this device has queued at `written_ms`. The other
    /// two times are the present ones.
    pub(crate) fn check_own(&mut self, message: &mut Event, written_ms: u64, wall_ms: u64, server_ms: u64) {
        let by_server_ms = server_ms.saturating_sub(wall_ms.saturating_sub(written_ms));
        let note = HistoryNote::of_time(message.time_ms, written_ms, by_server_ms, wall_ms.max(server_ms));
        if note.is_warning() && written_ms <= wall_ms {
            message.time_ms = written_ms;
            self.add(message, message.device, note);
        }
    }

    /// Removes the notes after `common`. Later messages repeat their warnings of missing posts.
    pub(super) fn log_replaced(&mut self, common: Seq, seen: &mut SeenPosts) {
        for noted in self.all.0.extract_if(.., |noted| noted.seq > common) {
            seen.warn_again(noted.author, noted.device, noted.note.missing);
        }
    }
}

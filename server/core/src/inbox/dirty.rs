//! The conversations whose entries a session has yet to get, and when they are due.

use std::collections::BTreeSet;

use rove_protocol::ids::{ConversationId, PartitionId};

use super::{Change, Located};
use crate::fanout::Held;

/// Limit of conversations. A session with more changes searches their partitions.
pub(super) const CONVERSATIONS: usize = 1_024;
/// How long an entry waits that only confirms what the client knows from a stream. A message, its
/// read mark and a quick answer then share one entry.
pub(super) const GATHER_MS: u64 = 200;
/// The same for a quiet stream, whose entry only moves the inbox cursor. Clients check their path
/// for 30 s after a message, so the entry wakes no radio.
pub(super) const QUIET_MS: u64 = 20_000;
/// Gathered entries are due at multiples of this time, so that sessions share wake-ups and reads.
pub(super) const GRID_MS: u64 = 50;
/// The least time between two entries of a conversation. Nobody reads a list faster.
pub(super) const BURST_MS: u64 = 100;
/// A new inbox gathers nothing for this time. A program that connects for one command waits for the
/// entry that confirms its read position.
pub(super) const YOUNG_MS: u64 = 1_000;
/// Limit of conversations whose last entry is remembered for [`BURST_MS`].
const RECENT: usize = 16;

/// The contents of a dirty set.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Taken {
    pub conversations: BTreeSet<Located>,
    /// Partitions whose changes are not listed. They must be searched after the inbox cursors.
    pub partitions: BTreeSet<PartitionId>,
}

/// The dirty set of a session. Methods that add to it return whether it is due earlier than before.
/// Only then the session must be woken.
#[derive(Debug)]
pub struct Dirty {
    changed: Taken,
    /// `None` if nothing has changed.
    due_ms: Option<u64>,
    gathers_from_ms: u64,
    /// The conversations that were taken last, and when.
    recent: Vec<(ConversationId, u64)>,
    /// How often the set was taken.
    version: u64,
}

impl Dirty {
    pub fn new(now_ms: u64) -> Self {
        let gathers_from_ms = now_ms + YOUNG_MS;
        Self { changed: Taken::default(), due_ms: None, gathers_from_ms, recent: Vec::new(), version: 0 }
    }

    /// Adds a conversation that the session has open as `held`.
    pub fn mark(&mut self, located: Located, change: Change, held: Held, now_ms: u64) -> bool {
        let Taken { conversations, partitions } = &mut self.changed;
        if conversations.insert(located) && conversations.len() > CONVERSATIONS {
            partitions.extend(std::mem::take(conversations).into_iter().map(|(partition, _)| partition));
        }
        let due_ms = if now_ms >= self.gathers_from_ms
            && let Some(wait_ms) = gather_ms(change, held)
        {
            (now_ms + wait_ms).next_multiple_of(GRID_MS)
        } else if change == Change::Own {
            now_ms
        } else {
            let last = self.recent.iter().rfind(|(id, _)| *id == located.1);
            last.map_or(now_ms, |(_, taken_ms)| now_ms.max(taken_ms + BURST_MS))
        };
        self.due_by(due_ms)
    }

    /// Adds a partition whose changes are unknown, because its state was replaced.
    pub fn mark_partition(&mut self, partition: PartitionId) -> bool {
        self.changed.partitions.insert(partition);
        self.due_by(0)
    }

    /// Ends the wait of a conversation. Its stream is no longer quiet, or was closed, perhaps
    /// before its last events.
    pub fn end_wait(&mut self, conversation: ConversationId) -> bool {
        self.changed.conversations.iter().any(|(_, id)| *id == conversation) && self.due_by(0)
    }

    /// Lets the entries of quiet streams wait no longer than others.
    pub(super) fn end_quiet(&mut self, now_ms: u64) {
        self.due_ms = self.due_ms.map(|due_ms| due_ms.min((now_ms + GATHER_MS).next_multiple_of(GRID_MS)));
    }

    fn due_by(&mut self, due_ms: u64) -> bool {
        let is_earlier = self.due_ms.is_none_or(|before_ms| due_ms < before_ms);
        if is_earlier {
            self.due_ms = Some(due_ms);
        }
        is_earlier
    }

    pub fn due_ms(&self) -> Option<u64> {
        self.due_ms
    }

    pub(super) fn is_due(&self, now_ms: u64) -> bool {
        self.due_ms.is_some_and(|due_ms| due_ms <= now_ms)
    }

    /// Returns whether only these conversations have changed, if any.
    pub(super) fn is_among(&self, all_located: &[Located]) -> bool {
        self.changed.partitions.is_empty()
            && self.changed.conversations.iter().all(|located| all_located.contains(located))
    }

    /// Returns the version of the `InboxSynced` that covers all changes that are due.
    ///
    /// Changes that still wait do not count: a client takes a version that it has not received for
    /// a sign of lost packets.
    pub fn version(&self, now_ms: u64) -> u64 {
        self.version + u64::from(self.is_due(now_ms))
    }

    /// Empties the set, also before it is due.
    pub fn take(&mut self, now_ms: u64) -> Taken {
        self.version += u64::from(self.due_ms.take().is_some());
        self.recent.retain(|(_, taken_ms)| now_ms < taken_ms + BURST_MS);
        let room = RECENT.saturating_sub(self.recent.len());
        self.recent.extend(self.changed.conversations.iter().take(room).map(|(_, id)| (*id, now_ms)));
        std::mem::take(&mut self.changed)
    }
}

/// Returns how long an entry waits, if the session knows the change from its stream.
fn gather_ms(change: Change, held: Held) -> Option<u64> {
    match (change, held) {
        (Change::Read(read), Held::Quiet(_, reported)) if read <= reported => Some(QUIET_MS),
        // A client expects a message that it has posted right after its read position to move it.
        // It must learn soon of any other result, as for a post that has overtaken its mark.
        (Change::Message(author, device, read), Held::Quiet(own, reported))
            if author != own.account || (device == own.device && read.is_some_and(|read| read <= reported.next())) =>
        {
            Some(QUIET_MS)
        }
        (Change::Read(_) | Change::Message(..) | Change::Post, Held::Live | Held::Quiet(..))
        | (Change::Read(_), Held::Pull) => Some(GATHER_MS),
        _ => None,
    }
}

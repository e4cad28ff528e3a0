//! Compares the events that a device knows with the server's log, after the cluster was restored
//! from a backup.
//!
//! The two logs have a common beginning. After it, the device may have events that the server has
//! lost, and the server may have given their seqs to new events. Message ids are never used again,
//! so an event with the same seq and id in both logs proves that all earlier ones are the same.
//!
//! The comparison goes backwards from the newest known event until it finds such an event. It uses
//! no times: a backup of a replica that lagged lacks events from before the time of the backup.
//!
//! In an encrypted conversation, it then reads all stored events after the common beginning. They
//! will leave the log, whatever the server has said about each of them.

use rove_protocol::ids::{AccountId, ConversationId, DeviceId, Seq};
use rove_protocol::message::{Event, Fetch, KnownEvent, Unavailable};
use rove_protocol::registry::{Anchor, ContentType, ErrorCode, EventKind, UnavailableReason};

use crate::encryption::IS_BUILT;
use crate::messages::timeline;
use crate::storage::lost;

/// Events that are compared at once, after the first one. Most conversations have lost fewer.
const CHUNK: u32 = 128;

/// The next read or fetch of a comparison.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    /// The stored events before this seq, up to this number.
    Read(Seq, usize),
    Fetch(Fetch),
    /// The stored events after this seq, up to this number.
    Rescue(Seq, usize),
    Done,
}

/// The result of a comparison.
#[derive(Debug, Default)]
pub(crate) struct Difference {
    /// The newest known event up to which both logs are the same.
    pub(crate) common: Option<KnownEvent>,
    /// Whether the device knows an event that the server does not have.
    pub(crate) has_lost: bool,
    /// The lost events that are not in the store.
    pub(crate) unstored: Vec<KnownEvent>,
    /// The lost messages of this device and the lost edits of its account, newest first.
    own: Vec<Event>,
    /// The opened messages and edits after `common`, oldest first.
    pub(crate) opened: Vec<Event>,
    /// Whether the server has no such conversation for this account.
    pub(crate) is_absent: bool,
}

impl Difference {
    /// Returns the result for a device whose newest known event is `head`, and is in the log.
    pub(crate) fn none_up_to(head: KnownEvent) -> Self {
        Self { common: Some(head), ..Self::default() }
    }

    /// Returns the lost messages of this device with their newest texts, oldest first.
    pub(crate) fn own_messages(&self) -> impl Iterator<Item = Event> {
        self.own.iter().rev().filter(|event| event.kind == EventKind::Message).map(|message| {
            let mut edits = self.own.iter().filter(|one| one.kind == EventKind::Edit && one.refers_to == message.seq);
            let mut message = message.clone();
            if let Some(edit) = edits.find(|edit| timeline::edited_text(edit.content_type, &edit.body).is_some()) {
                timeline::edit_event(&mut message, edit);
            }
            message
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Server {
    Unasked,
    /// The server has answered, so its replica has caught up as far as this comparison needs.
    Answered,
    /// The account may see no event.
    HasNothing,
}

#[derive(Debug)]
pub(crate) struct Comparison {
    pub(crate) conversation: ConversationId,
    me: (AccountId, DeviceId),
    /// Limit of the own events that are kept.
    limit: usize,
    /// Only events up to this seq prove something about earlier ones (ROVE-6.2-6).
    proves_up_to: Seq,
    /// The events to compare next, ascending, each with its stored form if it has one.
    next: Vec<(KnownEvent, Option<Event>)>,
    /// The next read from the store. `None` when it has no more events, or when none are needed.
    read: Option<(Seq, usize)>,
    server: Server,
    /// The last seq that [`Step::Rescue`] has read. `None` if no such step is needed.
    rescued: Option<Seq>,
    pub(crate) difference: Difference,
}

pub(crate) fn id_of(event: &Event) -> KnownEvent {
    KnownEvent { seq: event.seq, message_id: event.message_id }
}

impl Comparison {
    /// `unstored` are known events that are newer than all stored ones.
    pub(crate) fn new(
        conversation: ConversationId,
        me: (AccountId, DeviceId),
        limit: usize,
        proves_up_to: Seq,
        mut unstored: Vec<KnownEvent>,
        is_encrypted: bool,
    ) -> Self {
        crate::small::sort_short(&mut unstored, |known| known.seq);
        Self {
            conversation,
            me,
            limit,
            proves_up_to,
            next: unstored.into_iter().map(|known| (known, None)).collect(),
            read: Some((Seq(u64::MAX), 1)),
            server: Server::Unasked,
            rescued: is_encrypted.then_some(Seq(0)),
            difference: Difference::default(),
        }
    }

    pub(crate) fn step(&self) -> Step {
        let (first, last) = match (self.range(), self.read) {
            (Some(range), _) => range,
            (None, Some((before, limit))) => return Step::Read(before, limit),
            // The device knows no event. The conversation itself may be lost.
            (None, None) if self.server == Server::Unasked => (Seq(1), Seq(1)),
            (None, None) => {
                let common = self.difference.common.map_or(Seq(0), |common| common.seq);
                return self.rescued.map_or(Step::Done, |last| Step::Rescue(last.max(common), CHUNK as usize));
            }
        };
        Step::Fetch(Fetch {
            conversation: self.conversation,
            anchor: Anchor::Seq,
            at: last.next().0,
            backward: true,
            limit: u32::try_from(last.0 - first.0 + 1).unwrap_or(CHUNK),
            // A replica that lags catches up first, so that it lacks only lost events.
            seen: if self.server == Server::Unasked { last } else { Seq(0) },
        })
    }

    /// Returns the first and the last seq of the next page.
    fn range(&self) -> Option<(Seq, Seq)> {
        let first = self.next.first()?.0.seq;
        let last = self.next.last()?.0.seq;
        Some((first.max(Seq(last.next().0.saturating_sub(CHUNK.into()))), last))
    }

    /// Handles the answer to [`Step::Read`] or [`Step::Rescue`]. `seqs` are those of its first and
    /// its last row, which may be damaged and missing in `events`.
    pub(crate) fn read(&mut self, seqs: Option<(Seq, Seq)>, events: Vec<Event>) {
        if IS_BUILT && matches!(self.step(), Step::Rescue(..)) {
            self.rescued = seqs.map(|(_, newest)| newest);
            return self.difference.opened.extend(events.into_iter().filter(lost::is_only_copy));
        }
        self.read = seqs.map(|(oldest, _)| (oldest, CHUNK as usize));
        self.next = events.into_iter().map(|event| (id_of(&event), Some(event))).collect();
        if self.server == Server::HasNothing {
            self.compare(Seq(0), |_| false);
        }
    }

    /// Handles the answer to [`Step::Fetch`].
    pub(crate) fn page(&mut self, events: &[Event], unavailable: &[Unavailable]) {
        self.server = Server::Answered;
        let Some((first, _)) = self.range() else { return };
        let is_purged = |seq: Seq| {
            let mut purged = unavailable.iter().filter(|range| range.reason == UnavailableReason::Retention);
            purged.any(|range| range.from <= seq && seq <= range.to)
        };
        self.compare(first, |known| events.iter().any(|event| id_of(event) == known) || is_purged(known.seq));
    }

    /// Handles the refusal of [`Step::Fetch`]. Returns false if it says nothing about the log.
    pub(crate) fn refused(&mut self, code: ErrorCode) -> bool {
        match code {
            ErrorCode::LogReplaced if self.server == Server::Unasked => self.server = Server::Answered,
            ErrorCode::NotFound | ErrorCode::Forbidden => {
                self.server = Server::HasNothing;
                self.difference.is_absent = code == ErrorCode::NotFound;
                self.compare(Seq(0), |_| false);
            }
            _ => return false,
        }
        true
    }

    /// Compares the next events from `first` on, newest first.
    fn compare(&mut self, first: Seq, server_has: impl Fn(KnownEvent) -> bool) {
        while let Some((known, stored)) = self.next.pop_if(|(known, _)| known.seq >= first) {
            if server_has(known) {
                self.difference.common.get_or_insert(known);
                if known.seq <= self.proves_up_to {
                    (self.next, self.read) = (Vec::new(), None);
                }
                continue;
            }
            (self.difference.common, self.difference.has_lost) = (None, true);
            match stored {
                Some(event) if self.is_own(&event) && self.difference.own.len() < self.limit => {
                    self.difference.own.push(event);
                }
                Some(_) => {}
                None => self.difference.unstored.push(known),
            }
        }
    }

    /// Messages of the account's other devices do not count: each device would offer them again.
    fn is_own(&self, event: &Event) -> bool {
        let (account, device) = self.me;
        let is_wanted = event.kind == EventKind::Edit || (event.kind == EventKind::Message && event.device == device);
        is_wanted && event.author == account && event.content_type != ContentType::Erased
    }
}

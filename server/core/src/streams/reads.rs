//! The reads of both streams, and what an account may see of a log.

use bytes::Bytes;
use rove_protocol::frame::put_frame;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{Message as _, Unavailable};
use rove_protocol::registry::{ErrorCode, FrameType, UnavailableReason};

use crate::command::ConversationCommand;
use crate::conversation::{MemberRow, ReadError, View, read};
use crate::store::StateRead;

/// How long a replica that lags behind the client may take to catch up
/// (decision "Stale replicas never deny"). Usually it takes milliseconds.
pub const BEHIND_WAIT_MS: u64 = 2_000;

/// The wait before a step of a [`Confirmation`] is repeated. A partition has a new leader within a
/// second.
pub const CONFIRM_EVERY_MS: u64 = 500;

/// Decides whether a replica is recent enough for a client that knows the events up to a seq.
///
/// If events are still missing after a linearizable read, the cluster was restored from a backup,
/// and the client gets `LogReplaced`. It gets `NotFound` only after such a read, too
/// (decision "Stale replicas never deny").
#[derive(Debug, Clone, Copy)]
pub struct Lookup {
    seen: Seq,
    has_caught_up: bool,
}

impl Lookup {
    pub fn new(seen: Seq) -> Self {
        Self { seen, has_caught_up: false }
    }

    /// Judges a view, and passes on the rows that were read with it.
    ///
    /// After `None`, the shell lets the replica catch up, and reads again. If that takes longer
    /// than [`BEHIND_WAIT_MS`], the result is `Behind`.
    pub fn judge<T>(&mut self, found: Option<(View, T)>) -> Option<Result<(View, T), ErrorCode>> {
        let code = match found {
            Some((view, rows)) if view.row.head >= self.seen => return Some(Ok((view, rows))),
            Some(_) => ErrorCode::LogReplaced,
            None => ErrorCode::NotFound,
        };
        std::mem::replace(&mut self.has_caught_up, true).then_some(Err(code))
    }
}

/// A linearizable read of the view and of the writer's last post number.
///
/// The shell proposes [`Confirmation::command`], lets the replica catch up, and then reads. It
/// repeats each of the first two steps every [`CONFIRM_EVERY_MS`] until the step succeeds.
#[derive(Debug, Clone, Copy)]
pub struct Confirmation {
    pub conversation: ConversationId,
    pub(super) account: AccountId,
    pub(super) writer: WriterId,
    pub(super) raises_fence: bool,
}

impl Confirmation {
    /// Returns the command that must be applied before the read.
    pub fn command(&self) -> Option<ConversationCommand> {
        let Self { conversation, account, .. } = *self;
        self.raises_fence.then_some(ConversationCommand::RaiseFence { conversation, account })
    }

    pub fn read(
        &self,
        store: &impl StateRead,
        partition: PartitionId,
    ) -> Result<Result<(View, PostNo), ErrorCode>, ReadError> {
        let Some(view) = View::read(store, partition, self.conversation, self.account)? else {
            return Ok(Err(ErrorCode::NotFound));
        };
        Ok(Ok((view, read::last_post_no(store, partition, self.conversation, self.writer)?)))
    }
}

/// A read of events that exist, and that the account may see.
#[derive(Debug, Clone, Copy)]
pub struct EventRange {
    pub conversation: ConversationId,
    pub(super) from: Seq,
    pub(super) to: Seq,
    pub(super) max_bytes: usize,
}

/// The first events of an [`EventRange`].
#[derive(Debug)]
pub struct Events {
    stored: Vec<read::StoredEvent>,
    pub(super) last: Seq,
    pub count: u64,
}

impl EventRange {
    /// Reads as many events as the stream has room for, but at least one.
    pub fn read(&self, store: &impl StateRead, partition: PartitionId) -> Result<Result<Events, ErrorCode>, ReadError> {
        let events = read::events(store, partition, self.conversation, self.from, self.to, self.max_bytes)?;
        let Some(last) = events.last() else { return Ok(Err(ErrorCode::Internal)) };
        Ok(Ok(Events { last: last.seq, count: events.len() as u64, stored: events }))
    }
}

impl Events {
    /// Encodes the events as the member gets them.
    pub(super) fn frames(self, member: &MemberRow) -> Bytes {
        let mut frames = Vec::with_capacity(self.stored.iter().map(|event| event.body.len() + 8).sum());
        for event in self.stored {
            put_frame(FrameType::Event, &read::shown_to(member, event.body), &mut frames);
        }
        frames.into()
    }
}

/// The next events of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Nothing,
    /// The account may not see the events up to and including this seq.
    Hidden(Seq),
    /// The account may see the events up to and including this seq.
    Visible(Seq),
}

/// Returns the next events of a stream with its cursor at `after`, in a log that ends at `head`
/// (decision "Every seq is accounted for").
pub(super) fn next(member: &MemberRow, after: Seq, head: Seq) -> Next {
    if after >= head {
        return Next::Nothing;
    }
    let due = after.next();
    for (first, last) in read::visible(member, head) {
        if due < first {
            return Next::Hidden(Seq(first.0 - 1));
        }
        if due <= last {
            return Next::Visible(last);
        }
    }
    Next::Hidden(head)
}

/// Returns the frame for a range that the member may not see.
pub(super) fn unavailable(member: &MemberRow, from: Seq, to: Seq) -> Bytes {
    let reason = if member.was_present(from) { UnavailableReason::Hidden } else { UnavailableReason::NotMember };
    Unavailable { from, to, reason }.to_frame().into()
}

#[cfg(test)]
mod tests {
    use rove_protocol::registry::Role;

    use super::*;

    fn member(joined: u64, left: Option<u64>) -> MemberRow {
        MemberRow { left: left.map(Seq), ..MemberRow::new(Role::Member, Seq(joined), Seq(0), 0) }
    }

    fn walk(member: &MemberRow, head: u64) -> Vec<(u64, u64, bool)> {
        let mut after = Seq(0);
        let mut steps = Vec::new();
        loop {
            let (to, seen) = match next(member, after, Seq(head)) {
                Next::Nothing => return steps,
                Next::Hidden(to) => (to, false),
                Next::Visible(to) => (to, true),
            };
            assert!(to > after, "every step must advance");
            steps.push((after.0 + 1, to.0, seen));
            after = to;
        }
    }

    #[test]
    fn every_seq_is_accounted_for_once() {
        assert_eq!(walk(&member(1, None), 9), [(1, 9, true)]);
        assert_eq!(walk(&member(4, None), 9), [(1, 3, false), (4, 9, true)]);
        assert_eq!(walk(&member(4, Some(6)), 9), [(1, 3, false), (4, 6, true), (7, 9, false)]);
        let again = MemberRow { earlier: vec![(Seq(2), Seq(3))], ..member(6, None) };
        assert_eq!(walk(&again, 9), [(1, 1, false), (2, 3, true), (4, 5, false), (6, 9, true)]);
        assert_eq!(walk(&member(1, None), 0), []);
    }
}

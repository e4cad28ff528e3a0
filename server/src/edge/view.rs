//! Reads what an account may see of a conversation.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rove_core::apply_version::WITH_FENCES;
use rove_core::command::ConversationCommand;
pub(super) use rove_core::conversation::View;
use rove_core::conversation::{MemberRow, ReadError, read};
use rove_core::store::StateRead;
use rove_protocol::frame::put_frame;
use rove_protocol::ids::{ConversationId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{KnownEvent, Message as _, Unavailable};
use rove_protocol::registry::{ErrorCode, FrameType, UnavailableReason};

use super::control;
use super::session::Session;
use crate::engine::CallError;

/// How long a replica that lags behind the client may take to catch up (D11). Usually it takes
/// milliseconds.
const BEHIND_WAIT: Duration = Duration::from_secs(2);

/// The wait before a linearizable read is repeated. A partition has a new leader within a second.
const CONFIRM_EVERY: Duration = Duration::from_millis(500);

/// The next events of a conversation stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Nothing,
    /// The account may not see the events up to and including this seq.
    Hidden(Seq),
    /// The account may see the events up to and including this seq.
    Visible(Seq),
}

/// Returns the next events of a stream with its cursor at `after`, in a log that ends at `head`
/// (D3).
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

#[derive(Debug, Default)]
pub(super) struct Page {
    pub(super) frames: Bytes,
    pub(super) last: Seq,
    pub(super) events: u64,
}

/// Reads events from the store: at most `max_bytes` of them, but at least one.
pub(super) async fn page(
    session: Arc<Session>,
    id: ConversationId,
    from: Seq,
    to: Seq,
    max_bytes: usize,
) -> Result<Page, ErrorCode> {
    let partition = session.node.partition_of(id);
    let read = session.node.read(move |state| -> Result<Page, ReadError> {
        let events = read::events(state, partition, id, from, to, max_bytes)?;
        let mut frames = Vec::with_capacity(events.iter().map(|event| event.body.len() + 8).sum());
        let mut last = Seq(0);
        for event in &events {
            put_frame(FrameType::Event, &event.body, &mut frames);
            last = event.seq;
        }
        Ok(Page { frames: frames.into(), last, events: events.len() as u64 })
    });
    let page = control::state(read.await)?;
    // The caller asks only for events that exist.
    if page.last == Seq(0) { Err(ErrorCode::Internal) } else { Ok(page) }
}

/// Reads the view. If the replica lacks something that the client knows, it catches up first.
///
/// If events are still missing then, the cluster was restored from a backup, and the client gets
/// `LogReplaced`. It gets `NotFound` only after a linearizable read, too (D11).
pub(super) async fn view_at<T: Send + 'static>(
    session: &Session,
    id: ConversationId,
    seen: Seq,
    read_more: impl Fn(&crate::storage::state::StateDb, PartitionId, &View) -> Result<T, ReadError> + Clone + Send + 'static,
) -> Result<(View, T), ErrorCode> {
    let node = &session.node;
    let (account, partition) = (session.account(), node.partition_of(id));
    let mut has_caught_up = false;
    loop {
        let read_more = read_more.clone();
        let read = node.read(move |state| -> Result<Option<(View, T)>, ReadError> {
            let Some(view) = View::read(state, partition, id, account)? else { return Ok(None) };
            let more = read_more(state, partition, &view)?;
            Ok(Some((view, more)))
        });
        match control::state(read.await)? {
            Some((view, more)) if view.row.head >= seen => return Ok((view, more)),
            Some(_) if has_caught_up => return Err(ErrorCode::LogReplaced),
            None if has_caught_up => return Err(ErrorCode::NotFound),
            _ => {}
        }
        let caught_up = tokio::time::timeout(BEHIND_WAIT, node.catch_up(partition)).await;
        caught_up.map_err(|_| ErrorCode::Behind)?.map_err(CallError::code)?;
        has_caught_up = true;
    }
}

/// Returns whether the log contains an event.
pub(super) fn has_event(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    known: &KnownEvent,
) -> Result<bool, ReadError> {
    let Some(event) = read::event(store, partition, id, known.seq)? else { return Ok(false) };
    Ok(read::EventPrefix::of(&event.body)?.message_id == known.message_id)
}

/// Raises the account's fence. Waits while no leader is reachable, or the account is over its limit
/// of requests.
async fn raise_fence(session: &Session, conversation: ConversationId) {
    let (edge, account) = (&session.edge, session.account());
    let command = ConversationCommand::RaiseFence { conversation, account };
    while edge.hub.limits().call(account, 1, edge.node.now_ms()).is_err()
        || control::propose(session, conversation, &command).await.is_err()
    {
        tokio::time::sleep(CONFIRM_EVERY).await;
    }
}

/// Reads the view and the writer's last post number, after a linearizable read that begins now.
/// Waits while no leader is reachable.
pub(super) async fn confirmed(
    session: Arc<Session>,
    id: ConversationId,
    writer: WriterId,
    raises_fence: bool,
) -> Result<(View, PostNo), ErrorCode> {
    let node = &session.node;
    if raises_fence && node.apply_version() >= WITH_FENCES {
        raise_fence(&session, id).await;
    }
    let (account, partition) = (session.account(), node.partition_of(id));
    while node.catch_up(partition).await.is_err() {
        tokio::time::sleep(CONFIRM_EVERY).await;
    }
    let read = node.read(move |state| -> Result<Option<(View, PostNo)>, ReadError> {
        let Some(view) = View::read(state, partition, id, account)? else { return Ok(None) };
        Ok(Some((view, read::last_post_no(state, partition, id, writer)?)))
    });
    control::state(read.await)?.ok_or(ErrorCode::NotFound)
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

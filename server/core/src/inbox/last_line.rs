//! Finds the events that a list shows of a conversation.

use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::registry::EventKind;

use super::Located;
use crate::conversation::{ConversationRow, MemberRow, ReadError, View, read};
use crate::store::StateRead;

/// Limit of the events that are searched for the last message before a block. Only as many replies
/// and reactions in a row exceed it.
const SEARCHED_EVENTS: usize = 256;

/// Returns the last message of a member. After a block, that is the last one that is not hidden.
pub(super) fn last_message(
    store: &impl StateRead,
    (partition, id): Located,
    row: &ConversationRow,
    (account, member): (AccountId, &MemberRow),
) -> Result<Option<Seq>, ReadError> {
    if member.may_see(row.last_message) {
        return Ok(Some(row.last_message));
    }
    if member.hidden.is_empty() || row.is_blocked_by(account) {
        return Ok(None);
    }
    let visible = read::visible(member, row.last_message).into_iter().flat_map(|(first, last)| first.0..=last.0);
    for seq in visible.rev().take(SEARCHED_EVENTS).map(Seq) {
        let Some(event) = read::event(store, partition, id, seq)? else { break };
        let event = event.decode()?;
        if event.kind == EventKind::Message && event.extensions.thread().is_none() {
            return Ok(Some(seq));
        }
    }
    Ok(None)
}

/// Returns the newest change of members or settings between the last message and the head. Devices
/// read the whole log of an encrypted conversation, and need none.
pub(super) fn last_notice(View { row, member }: &View) -> Option<Seq> {
    let seq = row.last_notice();
    let is_between = row.last_message < seq && seq < row.head;
    (is_between && member.is_member() && member.may_see(seq) && !row.is_encrypted()).then_some(seq)
}

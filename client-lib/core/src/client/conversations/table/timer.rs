//! The timer of an encrypted conversation, as the user has set or seen it (ROVE-14.5-8).
//!
//! An inbox entry can shorten the timer, but only a line of the timeline can end it.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::UnavailableReason;

use super::{Conversation, Table};
use crate::encryption::IS_BUILT;
use crate::storage::record::TimerChange;

fn last_change(conv: &Conversation) -> Option<TimerChange> {
    if IS_BUILT { conv.row.record.timer } else { None }
}

/// Returns the seconds after which new messages disappear.
pub(crate) fn seconds(conv: &Conversation) -> Option<u64> {
    let change = last_change(conv);
    let listed = conv.row.settings.keep_s().filter(|_| change.is_none_or(|change| change.seq <= conv.listed));
    listed.into_iter().chain(change.map(|change| change.seconds)).filter(|seconds| *seconds > 0).min()
}

/// Notes the timer that the user sees at `seq`.
pub(crate) fn set(table: &mut Table, id: ConversationId, seq: Seq, seconds: u64) {
    if IS_BUILT && table.get(id).is_some_and(Conversation::is_encrypted) {
        table.all.edit(id).row.record.timer = Some(TimerChange { seq, seconds });
    }
}

/// Takes the server's timer after missing events, if the timeline has a line for them.
pub(super) fn skipped(conv: &mut Conversation, reason: UnavailableReason) {
    if reason != UnavailableReason::Hidden && last_change(conv).is_some() {
        conv.row.record.timer = None;
    }
}

/// Keeps the timer, although the device no longer has the events after `last`.
pub(super) fn truncated(table: &mut Table, id: ConversationId, last: Seq) {
    if let Some(change) = table.get(id).and_then(last_change) {
        set(table, id, change.seq.min(last), change.seconds);
    }
}

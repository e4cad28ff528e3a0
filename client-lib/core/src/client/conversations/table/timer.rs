//! The timer of an encrypted conversation, as the user has set or seen it (ROVE-14.5-8).
//!
//! An inbox entry can shorten the timer, but only the user or a line of the timeline can end it.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::ConversationKind;

use super::{Conversation, Table};
use crate::encryption::{IS_BUILT, Keyring};
use crate::storage::record::TimerChange;

fn last_change(conv: &Conversation) -> Option<TimerChange> {
    if IS_BUILT { conv.row.record.timer } else { None }
}

/// Returns the seconds after which new messages disappear.
pub(crate) fn seconds(conv: &Conversation) -> Option<u64> {
    let change = last_change(conv);
    let listed = if change.is_none_or(|change| change.seq <= conv.listed) { conv.row.settings.keep_s() } else { None };
    listed.into_iter().chain(change.map(|change| change.seconds)).filter(|seconds| *seconds > 0).min()
}

/// Notes the timer that the user sees at `seq`.
pub(crate) fn set(table: &mut Table, id: ConversationId, seq: Seq, seconds: u64) {
    if IS_BUILT && table.get(id).is_some_and(Conversation::is_encrypted) {
        table.all.edit(id).row.record.timer = Some(TimerChange { seq, seconds });
    }
}

/// Takes the server's timer, because the timeline shows the user join a group. A former member has
/// missed the changes, and may lack the right to end the timer.
pub(crate) fn joined(table: &mut Table, id: ConversationId, seq: Seq) {
    if table.get(id).is_some_and(|conv| conv.row.kind != ConversationKind::Direct) {
        let conv = table.all.edit(id);
        conv.row.record.timer = None;
        conv.transit.has_former_settings = conv.listed < seq;
    }
}

/// Keeps the present timer before an inbox entry replaces the settings. A device that follows the
/// log gets the event of each true change.
pub(super) fn keep_listed(table: &mut Table, id: ConversationId) {
    if table.keyring().is_some_and(Keyring::has_keys)
        && !std::mem::take(&mut table.all.untracked(id).transit.has_former_settings)
        && let Some(conv) = table.get(id).filter(|conv| conv.row.held.cursor > Seq(0))
        && let Some(seconds) = seconds(conv)
    {
        let seq = last_change(conv).map_or(Seq(0), |change| change.seq);
        set(table, id, seq, seconds);
    }
}

/// Keeps the timer, although the device no longer has the events after `last`.
pub(super) fn truncated(table: &mut Table, id: ConversationId, last: Seq) {
    if let Some(change) = table.get(id).and_then(last_change) {
        set(table, id, change.seq.min(last), change.seconds);
    }
}

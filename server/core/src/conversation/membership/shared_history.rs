//! Decides which earlier events a new member of a group sees.
//!
//! 1. The conversation's row lists the *periods* in which the group had [`Setting::History`].
//! 2. An account that joins while the group has the setting gets a copy of these periods.
//! 3. [`MemberRow::may_see`] reads only this copy.
//!
//! So a change of the setting has no effect on members, and no member sees an event that was
//! written without the setting in its absence. A seq that was once unavailable to an account stays
//! so, which lets clients store that fact.
//!
//! [`Setting::History`]: rove_protocol::registry::Setting::History

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::ConversationKind;

use super::Membership;
use crate::command::ConversationCommand;
use crate::conversation::{ConversationRow, MemberRow, ReadError};
use crate::store::StateRead;

/// Limit of the periods in a row, which each member may get a copy of. Few groups change the
/// setting more than once. Beyond the limit, the oldest period is no longer shared.
pub(crate) const PERIODS: usize = 16;

impl ConversationRow {
    /// Returns whether an account that joins now sees earlier events. Earlier apply versions have
    /// stored the setting without acting on it, so only the periods tell.
    pub fn shares_history(&self) -> bool {
        self.periods().last().is_some_and(|(_, last)| *last == MemberRow::OPEN)
    }

    /// Begins or ends a period with the event at `seq`.
    pub(in crate::conversation) fn share_history(&mut self, shares: bool, seq: Seq) {
        let mut periods = self.periods();
        match periods.last_mut().filter(|(_, last)| *last == MemberRow::OPEN) {
            Some((_, last)) if !shares => *last = seq,
            None if shares => extend(&mut periods, (seq, MemberRow::OPEN)),
            _ => return,
        }
        self.set_periods(&periods);
    }

    /// Returns the periods for an account that joins now.
    pub(in crate::conversation) fn offered_history(&self) -> Vec<(Seq, Seq)> {
        if self.shares_history() { self.periods() } else { Vec::new() }
    }
}

impl MemberRow {
    /// Lets the account see the parts of `periods` from `from` up to its last join.
    pub(in crate::conversation) fn receive_history(&mut self, periods: &[(Seq, Seq)], from: Seq) {
        let before_join = Seq(self.joined.0.saturating_sub(1));
        let mut shared = self.shared();
        for (first, last) in periods.iter().map(|(first, last)| (from.max(*first), before_join.min(*last))) {
            if first <= last {
                extend(&mut shared, (first, last));
            }
        }
        self.set_shared(&shared);
    }
}

/// Appends a range that begins after all others, and joins it to the last one if they touch.
fn extend(ranges: &mut Vec<(Seq, Seq)>, (first, last): (Seq, Seq)) {
    match ranges.last_mut() {
        Some((_, end)) if end.next() >= first => *end = last,
        _ => ranges.push((first, last)),
    }
    ranges.drain(..ranges.len().saturating_sub(PERIODS));
}

impl<S: StateRead> Membership<'_, '_, S> {
    /// Returns the conversation of a command, unless it exists. So a repeated command does not
    /// share what was written since.
    pub(crate) fn yet_to_create(&mut self, command: &ConversationCommand) -> Result<Option<ConversationId>, ReadError> {
        let Some(id) = command.conversation() else { return Ok(None) };
        Ok(self.tx.find_conversation(id)?.is_none().then_some(id))
    }

    /// Shares all events of a conversation, if the command has created it as a group.
    pub(crate) fn share_from_creation(&mut self, id: ConversationId) -> Result<(), ReadError> {
        let row = self.tx.find_conversation(id)?;
        if row.is_none_or(|row| row.kind != ConversationKind::Group) {
            return Ok(());
        }
        self.tx.change_conversation(id, |row| {
            let mut settings = row.settings();
            settings.set_shares_history(true);
            row.store_settings(&settings);
            row.share_history(true, Seq(1));
        })
    }
}

//! Erases the texts of a deleted account in a conversation.
//!
//! There is no index of events by author. So [`erasure_step`] searches the log outside of apply,
//! and returns commands of a limited size. Each of them can be repeated.

use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::Role;

use super::Eraser;
use crate::apply_version::WITH_JOURNAL;
use crate::command::{ConversationCommand, ConversationOutcome};
use crate::conversation::rows::Erased;
use crate::conversation::state::decoded;
use crate::conversation::{EARLIER_STAYS, MemberRow, ReadError, read};
use crate::store::StateRead;

/// Limits of the events that one step reads. Erasing all of them delays posts by a few
/// milliseconds.
pub(crate) const STEP_EVENTS: u64 = 512;
pub(crate) const STEP_BYTES: usize = 1 << 20;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ErasureStep {
    /// To be applied before the next step.
    pub command: Option<ConversationCommand>,
    /// Where the next step begins. `None` after the last one.
    pub next: Option<Seq>,
}

/// Returns the next step to erase an account that can no longer post. The first one begins at seq
/// 1.
pub fn erasure_step(
    store: &impl StateRead,
    partition: PartitionId,
    conversation: ConversationId,
    account: AccountId,
    from: Seq,
) -> Result<ErasureStep, ReadError> {
    let member = read::member(store, partition, conversation, account)?;
    let (Some(row), Some(member)) = (read::conversation(store, partition, conversation)?, member) else {
        return Ok(ErasureStep::default());
    };
    let from = from.max(first_join(&member));
    let end = member.left.unwrap_or(row.head);
    let to = end.min(Seq(from.0 + STEP_EVENTS - 1));
    let events = read::events(store, partition, conversation, from, to, STEP_BYTES)?;
    let has_journal = read::partition(store, partition)?.is_some_and(|row| row.apply_version >= WITH_JOURNAL);
    let stub = if has_journal { Event::without_text } else { Event::erased };
    let has_text = |stored: &&read::StoredEvent| {
        Event::decode_body(stored.body.clone()).is_ok_and(|event| event.author == account && stub(&event).is_some())
    };
    let seqs: Vec<Seq> = events.iter().filter(has_text).map(|stored| stored.seq).collect();
    if let Some(last) = events.last().filter(|last| last.seq < end || !seqs.is_empty()) {
        let command = (!seqs.is_empty()).then_some(ConversationCommand::EraseEvents { conversation, account, seqs });
        return Ok(ErasureStep { command, next: Some(last.seq.next()) });
    }
    let heir = if member.role == Role::Owner { heir(store, partition, conversation, account)? } else { None };
    Ok(ErasureStep { command: Some(ConversationCommand::EraseMember { conversation, account, heir }), next: None })
}

/// Returns a seq before which the account has written nothing.
fn first_join(member: &MemberRow) -> Seq {
    if member.earlier.len() >= EARLIER_STAYS {
        // The row may have forgotten older stays.
        return Seq(1);
    }
    member.earlier.first().map_or(member.joined, |(joined, _)| *joined)
}

/// Returns the other member with the highest role that has been in the group longest.
fn heir(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    account: AccountId,
) -> Result<Option<AccountId>, ReadError> {
    let others = read::members(store, partition, id, AccountId(0), usize::MAX)?
        .into_iter()
        .filter(|(other, _)| *other != account);
    Ok(others.min_by_key(|(_, row)| (std::cmp::Reverse(row.role), row.joined)).map(|(heir, _)| heir))
}

impl<S: StateRead> Eraser<'_, '_, S> {
    pub(crate) fn erase_events(
        &mut self,
        id: ConversationId,
        account: AccountId,
        seqs: &[Seq],
    ) -> Result<ConversationOutcome, ReadError> {
        let head = self.tx.find_conversation(id)?.map_or(Seq(0), |row| row.head);
        let mut erased = Vec::new();
        for seq in seqs.iter().copied().filter(|seq| (Seq(1)..=head).contains(seq)) {
            let event = decoded(&self.tx.event(id, seq)?)?;
            if event.author == account {
                erased.extend(event.without_text().map(|_| Erased::Deleted(seq)));
                self.erase_reactions(id, seq, None)?;
                self.retract(id, seq)?;
                // The last edit has the keys too, and may belong to a later step.
                self.erase_with_edit(id, seq)?;
            }
        }
        self.record(id, None, erased)?;
        Ok(ConversationOutcome::Done)
    }
}

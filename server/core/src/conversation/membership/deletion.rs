//! Deletes a group.
//!
//! 1. One command appends the last event, and clears the conversation's row. From then on, apply
//!    refuses all changes, and [`ConversationRow::effective`] hides the log from readers.
//! 2. Steps of a limited size clear the rows of the members, and then erase the events. The first
//!    command takes the first step. A table lists the groups that need more, for the leader.
//!
//! The rows stay, without their texts: offline devices must learn of the deletion, and a repeated
//! post must get its first outcome. So the id is never used again.

use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::{Body as _, Event, MemberChange, MembersChanged};
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind, PostExtension, Role};

use super::Membership;
use crate::apply_version::WITH_BACKENDS;
use crate::command::app::conversation_of;
use crate::command::import::Imported;
use crate::command::{ConversationCommand, ConversationOutcome, Effect, GroupChange};
use crate::conversation::erasure::Eraser;
use crate::conversation::files::Files;
use crate::conversation::rows::Deletion;
use crate::conversation::state::{End, STEP_MEMBERS, advance, failed, system_event};
use crate::conversation::{ConversationRow, MemberRow, ReadError, keys};
use crate::store::StateRead;

/// Returns the deleted groups that need a [`GroupChange::Erase`], at most `limit`.
pub fn unfinished_deletions(
    store: &impl StateRead,
    partition: PartitionId,
    limit: usize,
) -> Result<Vec<ConversationId>, ReadError> {
    let [from, to] = [0, 1].map(|next| keys::key(partition, keys::table::DELETING + next, &[]));
    let mut ids = Vec::new();
    store.scan(&from, &to, false, &mut |key, _| {
        ids.extend(keys::conversation_of(key));
        ids.len() < limit
    })?;
    Ok(ids)
}

impl<S: StateRead> Membership<'_, '_, S> {
    pub(crate) fn change_group(
        &mut self,
        id: ConversationId,
        change: GroupChange,
    ) -> Result<ConversationOutcome, ReadError> {
        let row = self.tx.find_conversation(id)?;
        let Some(row) = row.filter(|row| row.kind == ConversationKind::Group) else {
            return Ok(failed(ErrorCode::NotFound));
        };
        match (change, row.is_deleted()) {
            (GroupChange::TakeOver { .. }, true) => return Ok(failed(ErrorCode::NotFound)),
            (GroupChange::TakeOver { owner, demoted }, false) => return self.take_over(id, owner, demoted),
            (GroupChange::Delete { by }, false) => self.end_group(id, by)?,
            (GroupChange::Delete { .. } | GroupChange::Erase, _) => {}
        }
        self.continue_deletion(id)?;
        Ok(ConversationOutcome::Done)
    }

    /// Returns the outcome of a command that would change a deleted group. Posts have their own
    /// check, after the test for a repeat.
    pub(crate) fn outcome_if_deleted(
        &mut self,
        command: &ConversationCommand,
    ) -> Result<Option<ConversationOutcome>, ReadError> {
        use ConversationCommand as Command;
        let outcome = match command {
            _ if self.tx.version() < WITH_BACKENDS => return Ok(None),
            Command::CreateGroup { .. } => failed(ErrorCode::Forbidden),
            Command::ChangeMembers { .. }
            | Command::ChangeSettings { .. }
            | Command::Answer { .. }
            | Command::Join { .. }
            | Command::Commit { .. }
            | Command::Report { .. }
            | Command::ReportWith { .. } => failed(ErrorCode::NotFound),
            Command::EraseMember { .. } | Command::SetPreferences { .. } => ConversationOutcome::Done,
            Command::Import { import, .. } => {
                let refused = import.steps.iter().map(|step| u32::from(step.post().is_some())).sum();
                ConversationOutcome::Imported(Imported { refused, ..Imported::default() })
            }
            _ => return Ok(None),
        };
        let Some(id) = command.conversation() else { return Ok(None) };
        if !self.tx.find_conversation(id)?.is_some_and(ConversationRow::is_deleted) {
            return Ok(None);
        }
        if let Command::EraseMember { account, .. } = *command
            && self.tx.find_member(id, account)?.is_some()
        {
            self.tx.own_change(id, account, |member| *member = MemberRow::outside())?;
        }
        Ok(Some(outcome))
    }

    /// Ends a group for an operator, and leaves all steps of its erasure to the leader.
    pub(super) fn begin_deletion(&mut self, id: ConversationId) -> Result<(), ReadError> {
        self.end_group(id, AccountId(0))?;
        self.tx.append_row(keys::key(self.tx.partition(), keys::table::DELETING, &[&id.0]), vec![1]);
        Ok(())
    }

    fn end_group(&mut self, id: ConversationId, by: AccountId) -> Result<(), ReadError> {
        // A frame cannot list 10,000 members. The others learn their role from the inbox entry.
        let mut changes = Vec::new();
        for account in self.tx.accounts_after(id, AccountId(0))? {
            if self.tx.find_member(id, account)?.is_some_and(MemberRow::is_member) {
                changes.push(MemberChange { account, role: Role::None });
            }
        }
        let body = MembersChanged { changes: changes.into() }.encode_body();
        let extensions = Extensions::default().with_flag(PostExtension::ConversationDeleted, true);
        Files::new(self.tx).remove_picture(id)?;
        self.unlist(id)?;
        let end = End::of(self.tx.conversation(id)?);
        let time_ms = self.tx.time_ms();
        let draft = self.tx.draft(id, end, Event { extensions, ..system_event(EventKind::MembersChanged, by, body) });
        self.tx.change_conversation(id, |row| {
            advance(row, &draft, time_ms, true);
            (row.member_count, row.owner_count) = (0, 0);
            row.title.clear();
            row.settings.clear();
            row.asking.clear();
            row.everyone.clear();
            row.set_deletion(Deletion { members_after: Some(AccountId(0)), erased: Seq(0) });
        })?;
        self.tx.append(id, draft)?;
        self.tx.emit(Effect::Erased { conversation: id });
        self.free_key(id)
    }

    /// Gives the app's key a new id. It depends on the time, so a restored cluster does not repeat
    /// an id that devices have dropped.
    fn free_key(&mut self, id: ConversationId) -> Result<(), ReadError> {
        let row = self.tx.conversation(id)?;
        let Some((backend, key)) = row.backend().zip(row.app_key()) else { return Ok(()) };
        let mut next = ConversationId::group(AccountId(row.last_message_id.0), id.0);
        // These bytes determine the shard.
        next.0[..2].copy_from_slice(&id.0[..2]);
        self.tx.change_conversation(conversation_of(backend, &key), |first| first.set_successor(next))
    }

    fn continue_deletion(&mut self, id: ConversationId) -> Result<(), ReadError> {
        let row = self.tx.conversation(id)?.clone();
        if row.events_to_erase() == 0 {
            return Ok(());
        }
        let Some(before) = row.deletion() else { return Ok(()) };
        let members_after =
            before.members_after.map(|after| self.clear_members(id, &row, after)).transpose()?.flatten();
        let erased = if members_after.is_none() {
            Eraser::new(self.tx).blank_events(id, before.erased, row.head)?
        } else {
            Seq(0)
        };
        let key = keys::key(self.tx.partition(), keys::table::DELETING, &[&id.0]);
        if erased < row.head {
            self.tx.append_row(key, vec![1]);
        } else if self.tx.appended_row(&key)?.is_some() {
            // Small groups never have this row, and leave no tombstone for the leader's scans.
            self.tx.delete_row(key);
        }
        self.tx.change_conversation(id, |row| row.set_deletion(Deletion { members_after, erased }))
    }

    /// Clears the rows of the next present, former and invited members, and tells their devices.
    /// Returns the last account if more may follow.
    fn clear_members(
        &mut self,
        id: ConversationId,
        row: &ConversationRow,
        after: AccountId,
    ) -> Result<Option<AccountId>, ReadError> {
        let accounts = self.tx.accounts_after(id, after)?;
        let mut changes = Vec::new();
        for account in accounts.iter().copied() {
            self.tx.own_change(id, account, |member| {
                changes.extend(member.is_member().then_some((account, Role::None)));
                *member = row.effective(member.clone());
            })?;
        }
        self.tx.emit(Effect::Members { conversation: id, changes });
        Ok(accounts.get(STEP_MEMBERS - 1).copied())
    }
}

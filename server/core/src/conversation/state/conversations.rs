//! The rows of conversations and of their members.

use std::collections::BTreeSet;

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::{ErrorCode, Role};

use super::Transaction;
use crate::command::{ConversationOutcome, Effect};
use crate::conversation::rows::{MembershipRow, Row as _};
use crate::conversation::{ConversationRow, MemberRow, ReadError, keys};
use crate::store::StateRead;

/// Limit of the members that one step reads: about a millisecond.
pub(crate) const STEP_MEMBERS: usize = 512;

#[derive(Clone, Copy)]
pub(crate) struct RoleChange {
    pub(crate) account: AccountId,
    pub(crate) old: Role,
    pub(crate) new: Role,
}

/// The end of a conversation's log, which the next event follows.
#[derive(Clone, Copy)]
pub(crate) struct End {
    pub(crate) head: Seq,
    pub(crate) messages: u64,
}

impl End {
    pub(crate) const EMPTY: Self = Self { head: Seq(0), messages: 0 };

    pub(crate) fn of(row: &ConversationRow) -> Self {
        Self { head: row.head, messages: row.messages }
    }
}

impl<S: StateRead> Transaction<'_, S> {
    pub(crate) fn find_conversation(&mut self, id: ConversationId) -> Result<Option<&ConversationRow>, ReadError> {
        self.rows.conversations.get(self.store, self.rows.partition, id)
    }

    pub(crate) fn conversation(&mut self, id: ConversationId) -> Result<&ConversationRow, ReadError> {
        self.find_conversation(id)?.ok_or(ReadError::Inconsistent("a conversation's row is missing"))
    }

    /// Returns the row of a conversation, for a change that the caller hashes.
    pub(crate) fn conversation_mut(&mut self, id: ConversationId) -> Result<&mut ConversationRow, ReadError> {
        let row = self.rows.conversations.get_mut(self.store, self.rows.partition, id)?;
        row.ok_or(ReadError::Inconsistent("a conversation's row is missing"))
    }

    /// Stores a new row, which the caller hashes.
    pub(crate) fn put_conversation(&mut self, id: ConversationId, row: ConversationRow) {
        self.rows.conversations.put(id, row);
    }

    /// Changes the row of a conversation, and hashes it as a whole.
    pub(crate) fn change_conversation(
        &mut self,
        id: ConversationId,
        change: impl FnOnce(&mut ConversationRow),
    ) -> Result<(), ReadError> {
        let row = self.rows.conversations.get_mut(self.store, self.rows.partition, id)?;
        let row = row.ok_or(ReadError::Inconsistent("a conversation's row is missing"))?;
        change(row);
        self.hash.row(&id.0, &row.encode(self.row.apply_version));
        Ok(())
    }

    /// Changes the row of a conversation without an event, and tells the devices of its members.
    pub(crate) fn shared_change(
        &mut self,
        id: ConversationId,
        change: impl FnOnce(&mut ConversationRow),
    ) -> Result<(), ReadError> {
        let changed = self.next_change_id(id);
        self.effects.push(Effect::Shared { conversation: id, changed });
        self.change_conversation(id, |row| {
            change(row);
            row.changed = changed;
        })
    }

    pub(crate) fn find_member(
        &mut self,
        id: ConversationId,
        account: AccountId,
    ) -> Result<Option<&MemberRow>, ReadError> {
        self.rows.members.get(self.store, self.rows.partition, (id, account))
    }

    /// Returns the row of a member for a change that the caller hashes.
    pub(crate) fn member_mut(&mut self, id: ConversationId, account: AccountId) -> Result<&mut MemberRow, ReadError> {
        let member = self.rows.members.get_mut(self.store, self.rows.partition, (id, account))?;
        member.ok_or(ReadError::Inconsistent("a member's row is missing"))
    }

    /// Adds the row of a member, or its change, to the state hash.
    pub(crate) fn hash_member(&mut self, id: ConversationId, account: AccountId, change: &[u8]) {
        self.hash.row(&keys::member(self.rows.partition, id, account), change);
    }

    /// Stores the row of an account that joins for the first time.
    pub(crate) fn put_new_member(&mut self, id: ConversationId, account: AccountId, row: MemberRow) {
        let partition = self.rows.partition;
        let apply = self.row.apply_version;
        self.hash_member(id, account, &row.encode(apply));
        self.rows.members.put((id, account), row);
        self.append_row(keys::membership(partition, account, id), MembershipRow.encode(apply));
    }

    /// Changes the own state of an account in a conversation, and tells its devices.
    pub(crate) fn own_change(
        &mut self,
        id: ConversationId,
        account: AccountId,
        change: impl FnOnce(&mut MemberRow),
    ) -> Result<ConversationOutcome, ReadError> {
        let changed = self.next_change_id(id);
        let member = self.member_mut(id, account)?;
        change(member);
        member.changed = changed;
        let row = member.encode(crate::apply_version::SECOND_RELEASE);
        let hidden = member.hidden.clone();
        self.hash_member(id, account, &row);
        self.effects.push(Effect::Own { conversation: id, account, changed, hidden });
        Ok(ConversationOutcome::Done)
    }

    /// Returns the end of the log if the account is a member and may act, and otherwise the reason.
    pub(crate) fn end_for_member(
        &mut self,
        id: ConversationId,
        account: AccountId,
    ) -> Result<Result<End, ErrorCode>, ReadError> {
        if self.is_account_suspended(account)? {
            return Ok(Err(ErrorCode::Revoked));
        }
        let Some(end) = self.find_conversation(id)?.map(End::of) else {
            return Ok(Err(ErrorCode::NotFound));
        };
        Ok(match self.find_member(id, account)? {
            None => Err(ErrorCode::NotFound),
            Some(member) if !member.is_member() => Err(ErrorCode::Forbidden),
            Some(_) => Ok(end),
        })
    }

    /// Returns the next accounts that have a row, in the store or in this round.
    pub(crate) fn accounts_after(&self, id: ConversationId, after: AccountId) -> Result<Vec<AccountId>, ReadError> {
        let partition = self.rows.partition;
        let first = AccountId(after.0.saturating_add(1));
        let mut all = BTreeSet::new();
        self.store.scan(
            &keys::member(partition, id, first),
            &keys::members_end(partition, id),
            false,
            &mut |key, _| {
                all.extend(keys::account_of_member(key));
                all.len() < STEP_MEMBERS
            },
        )?;
        all.extend(self.rows.members.unwritten((id, first), (id, AccountId(u64::MAX))).map(|(_, account)| account));
        Ok(all.into_iter().take(STEP_MEMBERS).collect())
    }
}

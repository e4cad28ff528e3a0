//! Makes an account an owner of a group, for an operator.
//!
//! The new owner is the author of the events. An account that was outside first joins as a member,
//! because clients do not show the role of an account that joins.

use std::collections::BTreeSet;

use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::limits;
use rove_protocol::registry::{ErrorCode, Role};

use super::Membership;
use super::members::is_account;
use crate::command::ConversationOutcome;
use crate::conversation::state::{End, RoleChange, failed};
use crate::conversation::{MemberRow, ReadError};
use crate::store::StateRead;

impl<S: StateRead> Membership<'_, '_, S> {
    pub(super) fn take_over(
        &mut self,
        id: ConversationId,
        owner: AccountId,
        demoted: Vec<AccountId>,
    ) -> Result<ConversationOutcome, ReadError> {
        if !is_account(owner) || demoted.len() >= limits::MEMBERS_PER_REQUEST {
            return Ok(failed(ErrorCode::InvalidArgument));
        }
        if self.tx.is_account_suspended(owner)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        if !self.tx.find_member(id, owner)?.is_some_and(MemberRow::is_member) {
            let row = self.tx.conversation(id)?;
            // The members' devices would give the keys to an account that no member has chosen.
            if row.is_encrypted() {
                return Ok(failed(ErrorCode::Forbidden));
            }
            if row.member_count >= limits::MEMBERS {
                return Ok(failed(ErrorCode::TooManyMembers));
            }
            let end = End::of(row);
            let counts = (row.member_count + 1, row.owner_count);
            let joins = RoleChange { account: owner, old: Role::None, new: Role::Member };
            self.commit_changes(owner, id, end, &[joins], counts, Extensions::default())?;
        }
        let row = self.tx.conversation(id)?;
        let end = End::of(row);
        let members = row.member_count;
        let mut owners = row.owner_count;
        let backend = row.backend();
        let others: BTreeSet<_> = demoted.into_iter().filter(|one| *one != owner && Some(*one) != backend).collect();
        let mut changes = Vec::new();
        for account in std::iter::once(owner).chain(others) {
            let old = self.tx.find_member(id, account)?.map_or(Role::None, |member| member.role);
            let new = if account == owner { Role::Owner } else { old.min(Role::Member) };
            owners = (owners + u32::from(new == Role::Owner)).saturating_sub(u32::from(old == Role::Owner));
            changes.extend((old != new).then_some(RoleChange { account, old, new }));
        }
        if !changes.is_empty() {
            self.commit_changes(owner, id, end, &changes, (members, owners), Extensions::default())?;
        }
        Ok(ConversationOutcome::Done)
    }
}

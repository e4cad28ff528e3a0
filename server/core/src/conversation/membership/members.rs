//! Creates conversations and changes their members.
//!
//! The rules of a group:
//!
//! - Admins add and remove ordinary and read-only members, and change these two roles.
//! - A setting decides which roles add members ([`Right::Add`]).
//! - Owners may give and take every role, except that of a backend in its own group.
//! - Every member may lower their own role, leave, and withdraw their own invitations.
//! - A group with members has an owner. The last owner cannot leave or step down while there are
//!   other members, unless the same request makes another member an owner.
//! - When the only member leaves, the group stays empty.
//!
//! A direct conversation changes only when one of its accounts is erased.
//!
//! A request can name *strangers*: accounts that must consent before they take part (`consent`).
//! The node that proposes the request knows them, because consent may be in another partition.
//!
//! Either all changes of a request are made or none. Changes that are already in effect are
//! skipped. If no change is left, no event is appended.

use std::collections::BTreeSet;

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::Right;
use rove_protocol::registry::{ConversationKind, ErrorCode, PostExtension, Role};

use super::Membership;
use super::admissions::Admissions;
use super::changes::count;
use crate::command::{Actor, ConversationOutcome};
use crate::conversation::encryption::Rosters;
use crate::conversation::state::{End, RoleChange, failed};
use crate::conversation::{Consent, ConversationRow, Departure, MemberRow, ReadError};
use crate::store::StateRead;

/// A count while changes are collected. Increases and decreases are summed separately, because only
/// the final count must be valid.
struct Count {
    before: u32,
    more: u32,
    fewer: u32,
}

impl Count {
    fn of(before: u32) -> Self {
        Self { before, more: 0, fewer: 0 }
    }

    /// Adds a change of one account, which `counted` before and `counts` after it.
    fn change(&mut self, counted: bool, counts: bool) {
        self.more += u32::from(counts && !counted);
        self.fewer += u32::from(counted && !counts);
    }

    fn end(&self) -> Result<u32, ReadError> {
        (self.before + self.more)
            .checked_sub(self.fewer)
            .ok_or(ReadError::Inconsistent("a group's number of members or owners is too low"))
    }
}

impl<S: StateRead> Membership<'_, '_, S> {
    pub(crate) fn create_direct(
        &mut self,
        actor: Actor,
        peer: AccountId,
        strangers: Option<&[AccountId]>,
    ) -> Result<ConversationOutcome, ReadError> {
        if self.tx.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        // A conversation with oneself would have only one member. A group can be used for that.
        if !is_account(actor.account) || !is_account(peer) || peer == actor.account {
            return Ok(failed(ErrorCode::InvalidArgument));
        }
        let id = ConversationId::direct(actor.account, peer);
        let known = self.tx.find_conversation(id)?;
        if known.is_some_and(|row| row.head > Seq(0)) {
            return Ok(ConversationOutcome::Conversation(id));
        }
        if known.is_some_and(|row| row.is_blocked_by(actor.account)) {
            return Ok(failed(ErrorCode::Forbidden));
        }
        // The other account may have blocked this one before there was a conversation.
        let blocks = known.map_or(Consent::NONE, |row| row.consent.blocks());
        let peers = [actor.account.min(peer), actor.account.max(peer)];
        let consent = match strangers {
            Some(strangers) if strangers.contains(&peer) => Consent::asked_by_second(actor.account == peers[1]),
            _ => Consent::ACCEPTED,
        };
        let row = ConversationRow {
            consent: consent.with(blocks),
            ..ConversationRow::empty(ConversationKind::Direct, peers)
        };
        let members = peers.map(|account| (account, Role::Member)).to_vec();
        self.create(id, actor.account, row, members)?;
        Ok(ConversationOutcome::Conversation(id))
    }

    pub(crate) fn create_group(
        &mut self,
        actor: Actor,
        nonce: [u8; 16],
        title: String,
        members: Vec<(AccountId, Role)>,
        strangers: Option<&[AccountId]>,
        encrypts: bool,
    ) -> Result<ConversationOutcome, ReadError> {
        if self.tx.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        let id = ConversationId::group(actor.account, nonce);
        if let Some(row) = self.tx.find_conversation(id)? {
            // The caller must not take a plain group for the encrypted one that it wants.
            if encrypts && !row.is_encrypted() {
                return Ok(failed(ErrorCode::InvalidArgument));
            }
            let member = self.tx.find_member(id, actor.account)?;
            let found = member.is_some_and(MemberRow::is_member);
            return Ok(if found { ConversationOutcome::Conversation(id) } else { failed(ErrorCode::Forbidden) });
        }
        if members.len() > limits::MEMBERS_PER_REQUEST {
            return Ok(failed(ErrorCode::LimitExceeded));
        }
        let mut seen = BTreeSet::from([actor.account]);
        let sound = |(account, role): &(AccountId, Role)| {
            is_account(*account) && is_role(*role) && *role != Role::None && seen.insert(*account)
        };
        if !is_account(actor.account) || title.len() > limits::TITLE || !members.iter().all(sound) {
            return Ok(failed(ErrorCode::InvalidArgument));
        }
        if encrypts
            && let Some(code) =
                Rosters::new(self.tx, self.rosters).entry_refusal(count(&members, |_| true) + 1, seen)?
        {
            return Ok(failed(code));
        }
        let mut all = Vec::with_capacity(members.len() + 1);
        all.push((actor.account, Role::Owner));
        let is_stranger = |(account, _): &(AccountId, Role)| strangers.is_some_and(|all| all.contains(account));
        let (invited, known): (Vec<_>, Vec<_>) = members.into_iter().partition(is_stranger);
        all.extend(known);
        let row = ConversationRow { title, ..ConversationRow::empty(ConversationKind::Group, [AccountId(0); 2]) };
        let accounts = all.iter().map(|(account, _)| *account).collect();
        self.create(id, actor.account, row, all)?;
        if encrypts {
            Rosters::new(self.tx, self.rosters).encrypt(id, accounts)?;
        }
        for member in invited {
            Admissions::new(self.tx).invite(id, actor.account, member)?;
        }
        Ok(ConversationOutcome::Conversation(id))
    }

    pub(crate) fn change_members(
        &mut self,
        actor: Actor,
        id: ConversationId,
        changes: Vec<(AccountId, Role)>,
        strangers: Option<&[AccountId]>,
    ) -> Result<ConversationOutcome, ReadError> {
        if self.tx.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        let Some(own) = self.tx.find_member(id, actor.account)?.map(|row| row.role) else {
            return Ok(failed(ErrorCode::NotFound));
        };
        let Some(row) = self.tx.find_conversation(id)? else {
            return Ok(failed(ErrorCode::NotFound));
        };
        if own == Role::None {
            return Ok(failed(ErrorCode::Forbidden));
        }
        if changes.len() > limits::MEMBERS_PER_REQUEST {
            return Ok(failed(ErrorCode::LimitExceeded));
        }
        let mut seen = BTreeSet::new();
        let sound =
            |(account, role): &(AccountId, Role)| is_account(*account) && is_role(*role) && seen.insert(*account);
        if row.kind == ConversationKind::Direct || changes.is_empty() || !changes.iter().all(sound) {
            return Ok(failed(ErrorCode::InvalidArgument));
        }

        let mut members = Count::of(row.member_count);
        let mut owners = Count::of(row.owner_count);
        let end = End::of(row);
        let mut effective = Vec::with_capacity(changes.len());
        let mut invited = Vec::new();
        let mut withdrawn = Vec::new();
        for (account, new) in changes {
            let old = self.tx.find_member(id, account)?.map_or(Role::None, |row| row.role);
            let change = RoleChange { account, old, new };
            if old == new {
                withdrawn.extend((new == Role::None).then_some(account));
                continue;
            }
            if !self.may_change(id, (actor.account, own), change)? {
                return Ok(failed(ErrorCode::Forbidden));
            }
            if old == Role::None
                && let Some(strangers) = strangers
                && !Admissions::new(self.tx).is_asking(id, account)?
                && (strangers.contains(&account) || Admissions::new(self.tx).has_left_by_itself(id, account)?)
            {
                invited.push((account, new));
                continue;
            }
            members.change(old != Role::None, new != Role::None);
            owners.change(old == Role::Owner, new == Role::Owner);
            effective.push(change);
        }
        let members = members.end()?;
        let owners = owners.end()?;
        if owners == 0 && members > 0 {
            return Ok(failed(ErrorCode::Forbidden));
        }
        if members > limits::MEMBERS {
            return Ok(failed(ErrorCode::TooManyMembers));
        }
        let added = effective.iter().filter(|change| change.old == Role::None).map(|change| change.account);
        if let Some(code) = Rosters::new(self.tx, self.rosters).join_refusal(
            id,
            members,
            added.chain(invited.iter().map(|(account, _)| *account)),
        )? {
            return Ok(failed(code));
        }
        for member in invited {
            Admissions::new(self.tx).invite(id, actor.account, member)?;
        }
        for account in withdrawn {
            if own.may_manage() {
                Admissions::new(self.tx).withdraw(id, account)?;
                Admissions::new(self.tx).end_asking(id, account)?;
                Admissions::new(self.tx).exclude(id, account)?;
            } else {
                Admissions::new(self.tx).withdraw_own(id, actor.account, account)?;
            }
        }
        if !effective.is_empty() {
            self.commit_changes(actor.account, id, end, &effective, (members, owners), Extensions::default())?;
        }
        Ok(ConversationOutcome::Conversation(id))
    }

    /// Returns whether `actor`, who has the role `own` in the group, may make this change.
    pub(super) fn may_change(
        &mut self,
        id: ConversationId,
        (actor, own): (AccountId, Role),
        change: RoleChange,
    ) -> Result<bool, ReadError> {
        if change.old == Role::Owner && self.tx.conversation(id)?.is_controlled_by(change.account) {
            return Ok(false);
        }
        if own == Role::Owner || (change.account == actor && change.new < change.old) {
            return Ok(true);
        }
        if change.old.may_manage() || change.new.may_manage() {
            return Ok(false);
        }
        if change.old != Role::None {
            return Ok(own.may_manage());
        }
        Ok(self.tx.conversation(id)?.allows(Right::Add, own)
            && (own.may_manage() || !Admissions::new(self.tx).needs_admin(id, change.account)?))
    }

    /// Hides a group and its history from a former member. The row keeps its stays, because the
    /// erasure of the account finds its messages by them.
    pub(crate) fn hide_group(&mut self, id: ConversationId, account: AccountId) -> Result<(), ReadError> {
        let member = self.tx.find_member(id, account)?.filter(|member| member.has_left() && !member.is_withdrawn());
        let Some(left) = member.and_then(|member| member.left) else { return Ok(()) };
        self.tx.own_change(id, account, |member| {
            member.set_withdrawn(true);
            member.hidden = vec![(Seq(1), Seq(left.0 - 1))];
            member.mentions.clear();
            member.preferences.clear();
            let role = member.departure().map_or(Role::None, |departure| departure.role);
            member.set_departure(Some(&Departure { role, title: String::new() }));
        })?;
        Ok(())
    }

    pub(crate) fn erase_member(
        &mut self,
        id: ConversationId,
        account: AccountId,
        heir: Option<AccountId>,
    ) -> Result<ConversationOutcome, ReadError> {
        Admissions::new(self.tx).end_asking(id, account)?;
        let member = self.tx.find_member(id, account)?;
        // An account that was only invited, or is erased already, has left at seq 0.
        let Some(old) = member.filter(|member| member.left != Some(Seq(0))).map(|member| member.role) else {
            return Ok(ConversationOutcome::Done);
        };
        let row = self.tx.conversation(id)?;
        let end = End::of(row);
        let members = row.member_count.saturating_sub(u32::from(old != Role::None));
        let mut owners = row.owner_count.saturating_sub(u32::from(old == Role::Owner));
        let mut changes = vec![RoleChange { account, old, new: Role::None }];
        if old == Role::Owner && owners == 0 && members > 0 {
            let heir = heir.filter(|heir| *heir != account).unwrap_or_default();
            let row = self.tx.find_member(id, heir)?.filter(|row| row.is_member());
            let Some(row) = row else { return Ok(failed(ErrorCode::Unavailable)) };
            changes.push(RoleChange { account: heir, old: row.role, new: Role::Owner });
            owners = 1;
        }
        let erased = Extensions::default().with(PostExtension::AccountErased.0, Bytes::new());
        self.commit_changes(account, id, end, &changes, (members, owners), erased)?;
        self.tx.own_change(id, account, |member| *member = MemberRow::outside())
    }
}

/// Returns whether the id can be an account's. 0 means no account, and `u64::MAX` is reserved as
/// the end of ranges.
pub(crate) fn is_account(account: AccountId) -> bool {
    account.0 != 0 && account.0 != u64::MAX
}

fn is_role(role: Role) -> bool {
    role <= Role::Owner
}

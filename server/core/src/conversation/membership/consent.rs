//! Applies consent: requests for direct conversations, invitations to groups, and blocks.
//!
//! A block belongs to the direct conversation of the two accounts, so one partition decides about
//! it. That conversation may not exist yet. Then its row has no events, and only the blocker has a
//! member row, so the other account learns nothing.

use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind, Role};

use super::Membership;
use super::admissions::Admissions;
use super::members::is_account;
use crate::apply_version::WITH_VISIBLE_UNREAD;
use crate::command::{Actor, ConversationOutcome};
use crate::conversation::encryption::Rosters;
use crate::conversation::rows::{BlockRow, Row as _, Standing};
use crate::conversation::state::{End, RoleChange, failed};
use crate::conversation::unread::Unread;
use crate::conversation::{Consent, ConversationRow, MemberRow, ReadError, keys};
use crate::store::StateRead;

impl ConversationRow {
    /// Returns the account that has asked for this direct conversation, until the other account
    /// accepts.
    #[must_use]
    pub fn asker(&self) -> Option<AccountId> {
        let second = self.consent.has(Consent::SECOND_ASKS);
        (!self.consent.has(Consent::ACCEPTED)).then_some(self.peers[usize::from(second)])
    }

    /// Returns whether `account` blocks the other account of this direct conversation.
    #[must_use]
    pub fn is_blocked_by(&self, account: AccountId) -> bool {
        self.consent.has(self.block_of(account))
    }

    /// Returns whether `account` has declined the request for this direct conversation.
    #[must_use]
    pub fn is_declined_by(&self, account: AccountId) -> bool {
        self.consent.has(Consent::DECLINED) && self.asker().is_some_and(|asker| asker != account)
    }

    /// Returns the number of messages that the account has not seen. A conversation that the
    /// account does not want or has left has none. [`read::unread`] also subtracts erased messages,
    /// and those of blocked accounts.
    ///
    /// [`read::unread`]: crate::conversation::read::unread
    pub(crate) fn unread(&self, account: AccountId, member: &MemberRow) -> u64 {
        let unwanted = !member.is_member() || self.is_blocked_by(account) || self.is_declined_by(account);
        if unwanted { 0 } else { self.messages.saturating_sub(member.seen) }
    }

    fn block_of(&self, account: AccountId) -> Consent {
        if account == self.peers[0] { Consent::FIRST_BLOCKS } else { Consent::SECOND_BLOCKS }
    }

    /// Returns whether consent is missing for a post of `account`.
    pub(in crate::conversation) fn lacks_consent(&self, account: AccountId, kind: EventKind) -> bool {
        if self.consent == Consent::ACCEPTED {
            return false;
        }
        let deletions = if kind == EventKind::Deletion { limits::REQUEST_EVENTS } else { 0 };
        // The switch to encryption and the commits have limits of their own.
        let of_keys = self.encryption().map_or(0, |encryption| 1 + encryption.commits);
        let is_full = self.head.0 > limits::REQUEST_EVENTS + deletions + of_keys;
        self.is_blocked_by(account) || (is_full && self.asker() == Some(account))
    }
}

impl<S: StateRead> Membership<'_, '_, S> {
    pub(crate) fn answer(
        &mut self,
        actor: Actor,
        id: ConversationId,
        accept: bool,
    ) -> Result<ConversationOutcome, ReadError> {
        let account = actor.account;
        if self.tx.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        let Some(member) = self.tx.find_member(id, account)? else {
            return Ok(failed(ErrorCode::NotFound));
        };
        let standing = member.standing;
        let is_member = member.is_member();
        let Some(row) = self.tx.find_conversation(id)? else {
            return Ok(failed(ErrorCode::NotFound));
        };
        if row.kind != ConversationKind::Direct {
            return self.answer_invitation(account, id, (standing, is_member), accept);
        }
        match row.asker() {
            None if accept => return Ok(ConversationOutcome::Done),
            Some(asker) if asker != account => {}
            _ => return Ok(failed(ErrorCode::InvalidArgument)),
        }
        if accept {
            Admissions::new(self.tx).accept(id)?;
        } else {
            Admissions::new(self.tx).set_consent(id, |consent| consent.with(Consent::DECLINED))?;
        }
        self.tx.own_change(id, account, |_| {})
    }

    fn answer_invitation(
        &mut self,
        account: AccountId,
        id: ConversationId,
        (standing, is_member): (Standing, bool),
        accept: bool,
    ) -> Result<ConversationOutcome, ReadError> {
        let (by, role) = match standing {
            Standing::Declined { role: Role::None, .. } => return Ok(failed(ErrorCode::Forbidden)),
            Standing::Invited { by, role } | Standing::Declined { by, role } => (by, role),
            Standing::Asked if !accept => {
                return Admissions::new(self.tx).end_asking(id, account).map(|()| ConversationOutcome::Done);
            }
            Standing::Joined | Standing::Asked if is_member && accept => return Ok(ConversationOutcome::Done),
            Standing::Joined | Standing::Asked if !is_member => return Ok(failed(ErrorCode::Forbidden)),
            Standing::Joined | Standing::Asked => return Ok(failed(ErrorCode::InvalidArgument)),
        };
        if !accept {
            return self.tx.own_change(id, account, |member| member.standing = Standing::Declined { by, role });
        }
        let inviter = self.tx.find_member(id, by)?.map_or(Role::None, |row| row.role);
        let may_invite = self.may_change(id, (by, inviter), RoleChange { account, old: Role::None, new: role })?;
        let row = self.tx.conversation(id)?;
        // Otherwise an owner could prepare a way back in before being removed.
        if row.member_count > 0 && !may_invite {
            return Ok(failed(ErrorCode::Forbidden));
        }
        if row.member_count >= limits::MEMBERS {
            return Ok(failed(ErrorCode::TooManyMembers));
        }
        // A group with members has an owner.
        let new = if row.member_count == 0 { Role::Owner } else { role };
        let counts = (row.member_count + 1, row.owner_count + u32::from(new == Role::Owner));
        let end = End::of(row);
        if let Some(code) = Rosters::new(self.tx, self.rosters).join_refusal(id, counts.0, [account])? {
            return Ok(failed(code));
        }
        self.commit_changes(
            account,
            id,
            end,
            &[RoleChange { account, old: Role::None, new }],
            counts,
            Extensions::default(),
        )?;
        Ok(ConversationOutcome::Done)
    }

    pub(crate) fn block(
        &mut self,
        actor: Actor,
        peer: AccountId,
        blocked: bool,
    ) -> Result<ConversationOutcome, ReadError> {
        if self.tx.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        self.set_block(actor.account, peer, blocked)
    }

    pub(crate) fn set_block(
        &mut self,
        account: AccountId,
        peer: AccountId,
        blocked: bool,
    ) -> Result<ConversationOutcome, ReadError> {
        let partition = self.tx.partition();
        if !is_account(peer) || peer == account {
            return Ok(failed(ErrorCode::InvalidArgument));
        }
        let id = ConversationId::direct(account, peer);
        let row = self.tx.find_conversation(id)?;
        if row.map_or(!blocked, |row| row.is_blocked_by(account) == blocked) {
            return Ok(ConversationOutcome::Done);
        }
        if row.is_none() {
            let row = ConversationRow::empty(ConversationKind::Direct, [account.min(peer), account.max(peer)]);
            self.tx.put_conversation(id, row);
        }
        if self.tx.find_member(id, account)?.is_none() {
            self.tx.put_new_member(id, account, MemberRow::outside());
        }
        let row = self.tx.conversation(id)?;
        let end = End::of(row);
        let bit = row.block_of(account);
        let key = keys::block(partition, account, peer);
        self.tx.append_row(key, BlockRow { blocked }.encode(self.tx.version()));
        Admissions::new(self.tx)
            .set_consent(id, |consent| if blocked { consent.with(bit) } else { consent.without(bit) })?;
        self.shield_settings(id, account, blocked)?;
        if blocked {
            self.tx.member_mut(id, account)?.hide_from(end.head.next());
        } else {
            Unread::new(self.tx).end_hiding(id, account, end)?;
        }
        if self.tx.version() >= WITH_VISIBLE_UNREAD {
            // The id that the change gets.
            let (changed, _) = self.tx.mint(id);
            self.tx.member_mut(id, account)?.set_block_changed(changed);
        }
        self.tx.own_change(id, account, |_| {})
    }
}

impl MemberRow {
    /// Returns the row of an account that was never a member, and sees no events.
    pub(in crate::conversation) fn outside() -> Self {
        Self { left: Some(Seq(0)), ..Self::new(Role::None, Seq(1), Seq(0), 0) }
    }

    /// Returns the author of the account's invitation, also if the account has declined it.
    pub(in crate::conversation) fn inviter(&self) -> Option<AccountId> {
        match self.standing {
            Standing::Invited { by, role } | Standing::Declined { by, role } if role != Role::None => Some(by),
            _ => None,
        }
    }

    /// Hides all events from `first` on.
    fn hide_from(&mut self, first: Seq) {
        match self.hidden.last_mut() {
            Some((_, last)) if last.next() >= first => *last = Self::OPEN,
            _ => self.hidden.push((first, Self::OPEN)),
        }
        if self.hidden.len() > HIDDEN_RANGES {
            // The events between the two oldest ranges are hidden too.
            let (first, _) = self.hidden.remove(0);
            self.hidden[0].0 = first;
        }
    }

    /// Shows the events after `last`.
    pub(in crate::conversation) fn hide_until(&mut self, last: Seq) {
        if let Some((first, end)) = self.hidden.last_mut().filter(|(_, end)| *end == Self::OPEN) {
            *end = last;
            if *first > last {
                self.hidden.pop();
            }
        }
    }
}

/// Limit of hidden ranges in a member's row, so that it does not grow without bound.
const HIDDEN_RANGES: usize = 16;

//! Applies consent: requests for direct conversations, invitations to groups, and blocks.
//!
//! A block belongs to the direct conversation of the two accounts, so one partition decides about
//! it. That conversation may not exist yet. Then its row has no events, and only the blocker has a
//! member row, so the other account learns nothing.

use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind, Role};

use super::members::Change;
use crate::apply_version::{WITH_VISIBLE_UNREAD, WITH_WITHDRAWAL};
use crate::command::{Actor, ConversationOutcome, Effect};
use crate::conversation::machine::{Applier, End, failed};
use crate::conversation::rows::{BlockRow, Departure, Row, Standing};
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
    /// account does not want or has left has none. [`read::unread`](crate::conversation::read::unread) also
    /// subtracts erased messages, and those of blocked accounts.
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

impl<S: StateRead> Applier<'_, S> {
    /// Accepts a request for a direct conversation.
    pub(crate) fn accept(&mut self, id: ConversationId) -> Result<(), ReadError> {
        self.set_consent(id, |consent| Consent::ACCEPTED.with(consent.blocks()))
    }

    fn set_consent(&mut self, id: ConversationId, set: impl FnOnce(Consent) -> Consent) -> Result<(), ReadError> {
        let row = self.rows.conversations.get_mut(self.store, self.rows.partition, id)?;
        let row = row.ok_or(ReadError::Inconsistent("a conversation's row is missing"))?;
        row.consent = set(row.consent);
        let (peers, consent) = (row.peers, row.consent);
        self.hash.row(&id.0, &consent.bits());
        self.effects.push(Effect::Consent { conversation: id, peers, consent });
        Ok(())
    }

    pub(crate) fn answer(
        &mut self,
        actor: Actor,
        id: ConversationId,
        accept: bool,
    ) -> Result<ConversationOutcome, ReadError> {
        let (partition, account) = (self.rows.partition, actor.account);
        if self.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        let Some(member) = self.rows.members.get(self.store, partition, (id, account))? else {
            return Ok(failed(ErrorCode::NotFound));
        };
        let (standing, is_member) = (member.standing, member.is_member());
        let Some(row) = self.rows.conversations.get(self.store, partition, id)? else {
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
            self.accept(id)?;
        } else {
            self.set_consent(id, |consent| consent.with(Consent::DECLINED))?;
        }
        self.own_change(id, account, |_| {})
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
            Standing::Asked if !accept => return self.end_asking(id, account).map(|()| ConversationOutcome::Done),
            Standing::Joined | Standing::Asked if is_member && accept => return Ok(ConversationOutcome::Done),
            Standing::Joined | Standing::Asked if !is_member => return Ok(failed(ErrorCode::Forbidden)),
            Standing::Joined | Standing::Asked => return Ok(failed(ErrorCode::InvalidArgument)),
        };
        if !accept {
            return self.own_change(id, account, |member| member.standing = Standing::Declined { by, role });
        }
        let inviter =
            self.rows.members.get(self.store, self.rows.partition, (id, by))?.map_or(Role::None, |row| row.role);
        let may_invite = self.may_change(id, (by, inviter), Change { account, old: Role::None, new: role })?;
        let row = self.conversation(id)?;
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
        if let Some(code) = self.join_refusal(id, counts.0, [account])? {
            return Ok(failed(code));
        }
        self.commit_changes(
            account,
            id,
            end,
            &[Change { account, old: Role::None, new }],
            counts,
            Extensions::default(),
        )?;
        Ok(ConversationOutcome::Done)
    }

    /// Invites an account to a group. An account that has declined is not asked again by the same
    /// account.
    pub(crate) fn invite(
        &mut self,
        id: ConversationId,
        by: AccountId,
        (account, role): (AccountId, Role),
    ) -> Result<(), ReadError> {
        let key = (id, account);
        match self.rows.members.get(self.store, self.rows.partition, key)?.map(|member| member.standing) {
            // The invitation is listed again. Otherwise its author would learn of the answer.
            Some(Standing::Declined { by: earlier, role: Role::None })
                if earlier == by && self.row.apply_version >= WITH_WITHDRAWAL =>
            {
                let declined = Standing::Declined { by, role };
                return self.own_change(id, account, |member| member.standing = declined).map(drop);
            }
            Some(Standing::Invited { by: earlier, .. } | Standing::Declined { by: earlier, .. }) if earlier == by => {
                return Ok(());
            }
            Some(_) => {}
            None => self.put_new_member(id, account, MemberRow::outside()),
        }
        self.own_change(id, account, |member| member.standing = Standing::Invited { by, role })?;
        Ok(())
    }

    /// Withdraws the invitation of an account, if there is one.
    pub(crate) fn withdraw(&mut self, id: ConversationId, account: AccountId) -> Result<(), ReadError> {
        let standing =
            match self.rows.members.get(self.store, self.rows.partition, (id, account))?.map(|row| row.standing) {
                Some(Standing::Invited { .. }) => Standing::Joined,
                // The answer stays, so that the same account cannot ask again.
                Some(Standing::Declined { by, .. }) => Standing::Declined { by, role: Role::None },
                _ => return Ok(()),
            };
        self.own_change(id, account, |member| member.standing = standing).map(drop)
    }

    /// Withdraws the invitation of an account if `by` has made it. Unlike a removal by an admin,
    /// this does not keep the account from joining in another way.
    pub(crate) fn withdraw_own(
        &mut self,
        id: ConversationId,
        by: AccountId,
        account: AccountId,
    ) -> Result<(), ReadError> {
        if self.row.apply_version < WITH_WITHDRAWAL {
            return Ok(());
        }
        let Some(member) = self.find_member(id, account)?.filter(|member| member.inviter() == Some(by)) else {
            return Ok(());
        };
        // The account must not see later titles. The role keeps the result of `needs_admin`.
        if member.departure().is_none() {
            let role = if member.left > Some(Seq(0)) { Role::None } else { Role::Member };
            let departure = Departure { role, title: self.conversation(id)?.title.clone() };
            self.own_change(id, account, |member| member.set_departure(Some(&departure)))?;
        }
        self.withdraw(id, account)
    }

    /// Returns whether the account has left the group by itself.
    pub(crate) fn has_left_by_itself(&mut self, id: ConversationId, account: AccountId) -> Result<bool, ReadError> {
        let member = self.rows.members.get(self.store, self.rows.partition, (id, account))?;
        let Some(left) = member.and_then(|member| member.left).filter(|left| left.0 > 0) else { return Ok(false) };
        Ok(crate::conversation::read::EventPrefix::of(&self.event(id, left)?.body())?.author == account)
    }

    pub(crate) fn block(
        &mut self,
        actor: Actor,
        peer: AccountId,
        blocked: bool,
    ) -> Result<ConversationOutcome, ReadError> {
        let (partition, account) = (self.rows.partition, actor.account);
        if self.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        if !super::members::is_account(peer) || peer == account {
            return Ok(failed(ErrorCode::InvalidArgument));
        }
        let id = ConversationId::direct(account, peer);
        let row = self.rows.conversations.get(self.store, partition, id)?;
        if row.map_or(!blocked, |row| row.is_blocked_by(account) == blocked) {
            return Ok(ConversationOutcome::Done);
        }
        if row.is_none() {
            let row = ConversationRow::empty(ConversationKind::Direct, [account.min(peer), account.max(peer)]);
            self.rows.conversations.put(id, row);
        }
        if self.rows.members.get(self.store, partition, (id, account))?.is_none() {
            self.put_new_member(id, account, MemberRow::outside());
        }
        let row = self.rows.conversations.get(self.store, partition, id)?;
        let row = row.ok_or(ReadError::Inconsistent("a conversation's row is missing"))?;
        let (end, bit) = (End::of(row), row.block_of(account));
        let key = keys::block(partition, account, peer);
        self.append_row(key, BlockRow { blocked }.encode(self.row.apply_version));
        self.set_consent(id, |consent| if blocked { consent.with(bit) } else { consent.without(bit) })?;
        self.shield_settings(id, account, blocked)?;
        if blocked {
            self.member(id, account)?.hide_from(end.head.next());
        } else {
            self.end_hiding(id, account, end)?;
        }
        if self.row.apply_version >= WITH_VISIBLE_UNREAD {
            // The id that the change gets.
            let (changed, _) = self.mint(id);
            self.member(id, account)?.set_block_changed(changed);
        }
        self.own_change(id, account, |_| {})
    }

    /// Changes the own state of an account in a conversation, and tells its devices.
    pub(crate) fn own_change(
        &mut self,
        id: ConversationId,
        account: AccountId,
        change: impl FnOnce(&mut MemberRow),
    ) -> Result<ConversationOutcome, ReadError> {
        let changed = self.change(id);
        let member = self.member(id, account)?;
        change(member);
        member.changed = changed;
        let (row, hidden) = (member.encode(crate::apply_version::WITH_MESSAGE_COUNTS), member.hidden.clone());
        self.hash.row(&keys::member(self.rows.partition, id, account), &row);
        self.effects.push(Effect::Own { conversation: id, account, changed, hidden });
        Ok(ConversationOutcome::Done)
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

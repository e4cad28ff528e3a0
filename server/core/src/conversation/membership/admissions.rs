//! Keeps the requests and invitations that wait for an answer, and knows who may come back.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::Role;

use crate::apply_version::{SECOND_RELEASE, WITH_SAFE_DEFAULTS, WITH_WITHDRAWAL};
use crate::command::{ConversationOutcome, Effect};
use crate::conversation::state::Transaction;
use crate::conversation::{Consent, Departure, MemberRow, ReadError, Standing, read};
use crate::store::StateRead;

/// Changes the consent of conversations and the standing of accounts. It appends no event.
pub(crate) struct Admissions<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
}

impl<'t, 'a, S: StateRead> Admissions<'t, 'a, S> {
    pub(crate) fn new(tx: &'t mut Transaction<'a, S>) -> Self {
        Self { tx }
    }

    /// Accepts a request for a direct conversation.
    pub(crate) fn accept(&mut self, id: ConversationId) -> Result<(), ReadError> {
        self.set_consent(id, |consent| Consent::ACCEPTED.with(consent.blocks()))
    }

    pub(super) fn set_consent(
        &mut self,
        id: ConversationId,
        set: impl FnOnce(Consent) -> Consent,
    ) -> Result<(), ReadError> {
        let row = self.tx.conversation_mut(id)?;
        row.consent = set(row.consent);
        let peers = row.peers;
        let consent = row.consent;
        self.tx.hash_change(&id.0, &consent.bits());
        self.tx.emit(Effect::Consent { conversation: id, peers, consent });
        Ok(())
    }

    /// Invites an account to a group. An account that has declined is not asked again by the same
    /// account.
    pub(super) fn invite(
        &mut self,
        id: ConversationId,
        by: AccountId,
        (account, role): (AccountId, Role),
    ) -> Result<(), ReadError> {
        match self.tx.find_member(id, account)?.map(|member| member.standing) {
            // The invitation is listed again. Otherwise its author would learn of the answer.
            Some(Standing::Declined { by: earlier, role: Role::None })
                if earlier == by && self.tx.version() >= WITH_WITHDRAWAL =>
            {
                let declined = Standing::Declined { by, role };
                return self.tx.own_change(id, account, |member| member.standing = declined).map(drop);
            }
            // The invitation counts as new, because a block may have ended the earlier one.
            Some(Standing::Invited { by: earlier, .. }) if earlier == by && self.tx.version() >= WITH_SAFE_DEFAULTS => {
                return self.tx.own_change(id, account, |_| {}).map(drop);
            }
            Some(Standing::Invited { by: earlier, .. } | Standing::Declined { by: earlier, .. }) if earlier == by => {
                return Ok(());
            }
            Some(_) => {}
            None => self.tx.put_new_member(id, account, MemberRow::outside()),
        }
        self.tx.own_change(id, account, |member| member.standing = Standing::Invited { by, role })?;
        Ok(())
    }

    /// Withdraws the invitation of an account, if there is one.
    pub(super) fn withdraw(&mut self, id: ConversationId, account: AccountId) -> Result<(), ReadError> {
        let standing = match self.tx.find_member(id, account)?.map(|row| row.standing) {
            Some(Standing::Invited { .. }) => Standing::Joined,
            // The answer stays, so that the same account cannot ask again.
            Some(Standing::Declined { by, .. }) => Standing::Declined { by, role: Role::None },
            _ => return Ok(()),
        };
        self.tx.own_change(id, account, |member| member.standing = standing).map(drop)
    }

    /// Withdraws the invitation of an account if `by` has made it. Unlike a removal by an admin,
    /// this does not keep the account from joining in another way.
    pub(super) fn withdraw_own(
        &mut self,
        id: ConversationId,
        by: AccountId,
        account: AccountId,
    ) -> Result<(), ReadError> {
        if self.tx.version() < WITH_WITHDRAWAL {
            return Ok(());
        }
        let Some(member) = self.tx.find_member(id, account)?.filter(|member| member.inviter() == Some(by)) else {
            return Ok(());
        };
        // The account must not see later titles. The role keeps the result of `needs_admin`.
        if member.departure().is_none() {
            let role = if member.left > Some(Seq(0)) { Role::None } else { Role::Member };
            let departure = Departure { role, title: self.tx.conversation(id)?.title.clone() };
            self.tx.own_change(id, account, |member| member.set_departure(Some(&departure)))?;
        }
        self.withdraw(id, account)
    }

    /// Returns whether the account has left the group by itself.
    pub(super) fn has_left_by_itself(&mut self, id: ConversationId, account: AccountId) -> Result<bool, ReadError> {
        let member = self.tx.find_member(id, account)?;
        let Some(left) = member.and_then(|member| member.left).filter(|left| left.0 > 0) else { return Ok(false) };
        Ok(read::EventPrefix::of(&self.tx.event(id, left)?.body())?.author == account)
    }

    /// See [`MemberRow::needs_admin`].
    pub(super) fn needs_admin(&mut self, id: ConversationId, account: AccountId) -> Result<bool, ReadError> {
        let has_left_by_itself = self.has_left_by_itself(id, account)?;
        Ok(self.tx.find_member(id, account)?.is_some_and(|member| member.needs_admin(has_left_by_itself)))
    }

    /// Records that an admin has removed an account which was not a member at that moment. So
    /// leaving first does not avoid a removal.
    pub(super) fn exclude(&mut self, id: ConversationId, account: AccountId) -> Result<(), ReadError> {
        let member = self.tx.find_member(id, account)?.cloned();
        if let Some(member) = member
            && self.tx.version() >= SECOND_RELEASE
        {
            let departure = Departure { role: Role::None, title: self.tx.conversation(id)?.title_for(&member) };
            if member.departure().as_ref() != Some(&departure) {
                self.tx.own_change(id, account, |member| member.set_departure(Some(&departure)))?;
            }
        }
        Ok(())
    }

    pub(super) fn start_asking(
        &mut self,
        id: ConversationId,
        account: AccountId,
    ) -> Result<ConversationOutcome, ReadError> {
        if self.tx.find_member(id, account)?.is_none() {
            self.tx.put_new_member(id, account, MemberRow::outside());
        }
        self.tx.shared_change(id, |row| row.asking.push(account))?;
        self.tx.own_change(id, account, |member| member.standing = Standing::Asked)
    }

    /// Ends the account's request to join, if there is one.
    pub(super) fn end_asking(&mut self, id: ConversationId, account: AccountId) -> Result<(), ReadError> {
        if self.is_asking(id, account)? {
            self.tx.shared_change(id, |row| row.asking.retain(|other| *other != account))?;
            self.tx.own_change(id, account, |member| member.standing = Standing::Joined)?;
        }
        Ok(())
    }

    pub(super) fn is_asking(&mut self, id: ConversationId, account: AccountId) -> Result<bool, ReadError> {
        Ok(self.tx.find_member(id, account)?.is_some_and(|member| member.standing == Standing::Asked))
    }
}

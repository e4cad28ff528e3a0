//! Gives the groups of a restored partition the access that the journal of the backups has.
//!
//! This module adds no member and opens no group. It reads no events, so a thin replica gets the
//! same rows as a whole one.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{Field, Right, Settings};
use rove_protocol::registry::{ConversationKind, Role, Setting};

use super::Membership;
use super::admissions::Admissions;
use crate::apply_version::{WITH_BACKENDS, WITH_OVERSIGHT};
use crate::conversation::read::access::{GroupAccess, MemberAccess};
use crate::conversation::state::{End, RoleChange};
use crate::conversation::{ConversationRow, MemberRow, ReadError};
use crate::store::StateRead;

impl<S: StateRead> Membership<'_, '_, S> {
    fn find_group(&mut self, id: ConversationId) -> Result<Option<ConversationRow>, ReadError> {
        let row = self.tx.find_conversation(id)?;
        Ok(row.filter(|row| row.kind == ConversationKind::Group && !row.is_deleted()).cloned())
    }

    pub(crate) fn restrict_group(&mut self, id: ConversationId, access: &GroupAccess) -> Result<(), ReadError> {
        let Some(row) = self.find_group(id)? else { return Ok(()) };
        // In earlier apply versions, the group only loses its members.
        if access.is_deleted && self.tx.version() >= WITH_BACKENDS {
            return self.begin_deletion(id);
        }
        let wanted = Settings { fields: access.settings.iter().map(Field::from).collect() };
        let mut settings = row.settings();
        for setting in Right::ALL.map(Right::setting) {
            settings.set(Field { id: setting.0, value: wanted.get(setting).cloned().unwrap_or_default() });
        }
        // Another link needs its author, who may be unknown here.
        let link = wanted.link().filter(|new| settings.link().is_some_and(|old| old.secret == new.secret));
        settings.set(link.map_or_else(|| Setting::Link.to_default(), |link| Setting::Link.to(&link)));
        let stops_sharing = row.shares_history() && !access.shares_history;
        if stops_sharing {
            settings.set_shares_history(false);
        }
        let closes = row.is_open() && !access.is_open;
        if closes {
            settings.set(Settings::open_field(false));
            self.set_open(id, false)?;
        }
        if !closes && !stops_sharing && settings == row.settings() {
            return Ok(());
        }
        self.tx.shared_change(id, |row| {
            row.store_settings(&settings);
            if stops_sharing {
                row.share_history(false, row.head);
            }
        })
    }

    /// Sets the timer that the members have chosen last, because they go on relying on it.
    pub(crate) fn restore_timer(&mut self, id: ConversationId, seconds: u64) -> Result<(), ReadError> {
        let Some(row) = self.tx.find_conversation(id)?.filter(|row| !row.is_deleted()) else { return Ok(()) };
        let mut settings = row.settings();
        if settings.keep_s() == Some(seconds) {
            return Ok(());
        }
        settings.set(Setting::Keep.to(&seconds));
        self.tx.shared_change(id, |row| row.store_settings(&settings))
    }

    /// Each account is the author of its own change, because the journal does not know who made it.
    pub(crate) fn restrict_members(
        &mut self,
        id: ConversationId,
        members: &BTreeMap<AccountId, MemberAccess>,
    ) -> Result<(), ReadError> {
        if self.find_group(id)?.is_none() {
            return Ok(());
        }
        for change in self.role_changes(id, members)? {
            let row = self.tx.conversation(id)?;
            let count = row.member_count.saturating_sub(u32::from(change.new == Role::None));
            let owners = row.owner_count + u32::from(change.new == Role::Owner);
            let counts = (count, owners.saturating_sub(u32::from(change.old == Role::Owner)));
            let end = End::of(row);
            self.commit_changes(change.account, id, end, &[change], counts, Extensions::default())?;
        }
        for (account, access) in members.iter().filter(|(_, access)| access.role == Role::None) {
            self.keep_out(id, *account, *access)?;
        }
        Ok(())
    }

    /// Returns the changes of the present members, new owners first. If the only owner has joined
    /// after the backup, the member with the highest role takes that place.
    fn role_changes(
        &mut self,
        id: ConversationId,
        members: &BTreeMap<AccountId, MemberAccess>,
    ) -> Result<Vec<RoleChange>, ReadError> {
        let mut changes = Vec::new();
        let mut after = AccountId(0);
        loop {
            let accounts = self.tx.accounts_after(id, after)?;
            let Some(last) = accounts.last() else { break };
            after = *last;
            for account in accounts {
                if let Some(old) = self.tx.find_member(id, account)?.filter(|row| row.is_member()).map(|row| row.role) {
                    let new = members.get(&account).map_or(old, |access| access.role);
                    changes.push(RoleChange { account, old, new });
                }
            }
        }
        changes.sort_by_key(|change| (Reverse(change.new), Reverse(change.old)));
        if let Some(highest) = changes.first_mut().filter(|highest| highest.new != Role::None) {
            highest.new = Role::Owner;
        }
        changes.retain(|change| change.old != change.new);
        Ok(changes)
    }

    /// Closes the ways back for an account that is no member.
    fn keep_out(&mut self, id: ConversationId, account: AccountId, access: MemberAccess) -> Result<(), ReadError> {
        let was_member = access.left > Some(Seq(0));
        let row = self.tx.find_member(id, account)?.cloned();
        if !access.is_invited && row.as_ref().is_some_and(|row| row.inviter().is_some()) {
            Admissions::new(self.tx).withdraw(id, account)?;
        }
        // Only an event tells whether a member has left or was removed.
        if was_member || access.is_excluded {
            if row.is_none() {
                self.tx.put_new_member(id, account, MemberRow::outside());
            }
            Admissions::new(self.tx).exclude(id, account)?;
        }
        if access.is_withdrawn && self.tx.version() >= WITH_OVERSIGHT {
            self.hide_group(id, account)?;
        }
        Ok(())
    }
}

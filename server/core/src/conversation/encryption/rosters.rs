//! Applies the rules of encrypted conversations for members and posts. It parses no MLS.
//!
//! The *roster number* of a conversation is the highest of these message ids:
//!
//! - that of the event which has last changed its members
//! - the *stamp* of each member, which a [`Gate::Leaves`](crate::command::Gate::Leaves) renews
//!
//! So a gate writes one row, however many conversations its account has. Message ids follow the
//! time, so a restored cluster does not repeat a number either.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, ConversationId, ShardId};
use rove_protocol::limits;
use rove_protocol::message::Post;
use rove_protocol::registry::{ContentType, ErrorCode, Role};

use crate::command::ConversationOutcome;
use crate::conversation::rows::{Encryption, LeavesRow, RosterRow, Row as _};
use crate::conversation::state::{RoleChange, Transaction};
use crate::conversation::{ReadError, keys};
use crate::store::StateRead;

/// Limit of remembered roster numbers: at most 3 MB. A gate searches all of them.
const REMEMBERED: usize = 4_096;

/// The roster numbers of busy conversations, each with its members. So a post reads no stamps. The
/// results of entries do not depend on it.
#[derive(Debug, Default)]
pub(crate) struct RosterNumbers(BTreeMap<ConversationId, (u64, Vec<AccountId>)>);

impl RosterRow {
    /// Returns the roster number. `leaves_of` reads the row of a member.
    pub(in crate::conversation) fn number(
        &self,
        leaves_of: impl Fn(AccountId) -> Result<Option<LeavesRow>, ReadError>,
    ) -> Result<u64, ReadError> {
        let newest = |number: u64, account: &AccountId| -> Result<u64, ReadError> {
            Ok(number.max(leaves_of(*account)?.unwrap_or_default().stamp.0))
        };
        self.accounts.iter().try_fold(self.changed.0, newest)
    }
}

/// Owns the rosters of conversations, and the stamps of accounts.
pub(crate) struct Rosters<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
    numbers: &'t mut RosterNumbers,
}

impl<'t, 'a, S: StateRead> Rosters<'t, 'a, S> {
    pub(crate) fn new(tx: &'t mut Transaction<'a, S>, numbers: &'t mut RosterNumbers) -> Self {
        Self { tx, numbers }
    }

    /// Applies a gate about the leaves of an account.
    pub(crate) fn stamp_leaves(
        &mut self,
        number: u64,
        account: AccountId,
        has_any: bool,
    ) -> Result<ConversationOutcome, ReadError> {
        if number > self.leaves(account)?.map_or(0, |row| row.number) {
            let stamp = self.tx.next_id(ShardId(0));
            let row = LeavesRow { number, stamp, has_any }.encode(self.tx.version());
            self.tx.append_row(keys::leaves(self.tx.partition(), account), row);
            self.numbers.0.retain(|_, (_, members)| members.binary_search(&account).is_err());
        }
        Ok(ConversationOutcome::Done)
    }

    fn leaves(&self, account: AccountId) -> Result<Option<LeavesRow>, ReadError> {
        self.tx.uncached(&keys::leaves(self.tx.partition(), account))
    }

    /// Returns the reason why `accounts` cannot enter an encrypted conversation, which would then
    /// have this many `members`.
    pub(crate) fn entry_refusal(
        &self,
        members: u32,
        accounts: impl IntoIterator<Item = AccountId>,
    ) -> Result<Option<ErrorCode>, ReadError> {
        if members > limits::ENCRYPTED_MEMBERS {
            return Ok(Some(ErrorCode::TooManyMembers));
        }
        for account in accounts {
            if !self.leaves(account)?.is_some_and(|row| row.has_any) {
                return Ok(Some(ErrorCode::NoKeys));
            }
        }
        Ok(None)
    }

    /// Like [`Self::entry_refusal`], for an existing conversation that may be unencrypted.
    pub(crate) fn join_refusal(
        &mut self,
        id: ConversationId,
        members: u32,
        accounts: impl IntoIterator<Item = AccountId>,
    ) -> Result<Option<ErrorCode>, ReadError> {
        if self.tx.conversation(id)?.is_encrypted() { self.entry_refusal(members, accounts) } else { Ok(None) }
    }

    /// Encrypts a conversation with these members, from its last event on.
    pub(crate) fn encrypt(&mut self, id: ConversationId, mut accounts: Vec<AccountId>) -> Result<(), ReadError> {
        accounts.sort_unstable();
        self.tx.change_conversation(id, |row| row.set_encryption(Encryption::default()))?;
        self.put_roster(id, accounts)
    }

    /// Updates the roster of an encrypted conversation for the changes of its last event.
    pub(crate) fn change_roster(&mut self, id: ConversationId, changes: &[RoleChange]) -> Result<(), ReadError> {
        let moves = |change: &&RoleChange| (change.old == Role::None) != (change.new == Role::None);
        if !self.tx.conversation(id)?.is_encrypted() || !changes.iter().any(|change| moves(&change)) {
            return Ok(());
        }
        let mut accounts = self.roster(id)?.accounts;
        for change in changes.iter().filter(moves) {
            accounts.retain(|account| *account != change.account);
            accounts.extend((change.new != Role::None).then_some(change.account));
        }
        accounts.sort_unstable();
        self.put_roster(id, accounts)
    }

    fn put_roster(&mut self, id: ConversationId, accounts: Vec<AccountId>) -> Result<(), ReadError> {
        let row = RosterRow { changed: self.tx.conversation(id)?.last_message_id, accounts };
        self.tx.append_row(keys::roster(self.tx.partition(), id), row.encode(self.tx.version()));
        self.numbers.0.remove(&id);
        Ok(())
    }

    fn roster(&self, id: ConversationId) -> Result<RosterRow, ReadError> {
        self.tx.uncached(&keys::roster(self.tx.partition(), id))?.ok_or(ReadError::Inconsistent("a roster is missing"))
    }

    pub(super) fn roster_number(&mut self, id: ConversationId) -> Result<u64, ReadError> {
        if let Some((number, _)) = self.numbers.0.get(&id) {
            return Ok(*number);
        }
        let roster = self.roster(id)?;
        let number = roster.number(|account| self.leaves(account))?;
        let remembered = &mut self.numbers.0;
        if remembered.len() >= REMEMBERED {
            remembered.pop_first();
        }
        remembered.insert(id, (number, roster.accounts));
        Ok(number)
    }

    /// Returns whether a post is sealed for all present leaves of an encrypted conversation.
    pub(crate) fn is_current(
        &mut self,
        id: ConversationId,
        encryption: Encryption,
        post: &Post,
    ) -> Result<bool, ReadError> {
        // Before the first commit, the roster is 0, which is no roster number.
        Ok(post.content_type == ContentType::Mls
            && post.crypto_epoch == encryption.epoch
            && encryption.roster == self.roster_number(id)?)
    }
}

//! Applies changes of a member's own state: the read position, mentions and preferences. Also
//! records which push notifications are settled.

use crate::versioned::RowField;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, Seq};
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;

use crate::apply_version::WITH_VISIBLE_UNREAD;
use crate::command::{ConversationOutcome, Effect};
use crate::conversation::machine::{Applier, End, failed};
use crate::conversation::rows::{Mention, PushRow, Row};
use crate::conversation::{MemberRow, ReadError, keys};
use crate::store::StateRead;

impl<S: StateRead> Applier<'_, S> {
    pub(crate) fn mark_read(
        &mut self,
        id: ConversationId,
        account: AccountId,
        read: Seq,
    ) -> Result<ConversationOutcome, ReadError> {
        let end = match self.end_for_member(id, account)? {
            Ok(end) => end,
            Err(code) => return Ok(failed(code)),
        };
        // The read position never passes the head (I11).
        let read = read.min(end.head);
        let before = self.member(id, account)?.read;
        if read <= before {
            return Ok(ConversationOutcome::Done);
        }
        let seen = self.seen_after_mark(id, account, read, end)?;
        let changed = self.change(id);
        let member = self.member(id, account)?;
        member.read = read;
        member.seen = member.seen.max(seen);
        member.mentions.retain(|mention| mention.seq > read || mention.thread != Seq(0));
        member.changed = changed;
        self.hash_mark(id, account, read, changed);
        self.effects.push(Effect::Read { conversation: id, account, read, changed });
        Ok(ConversationOutcome::Done)
    }

    /// Records a mention by the newest message, unless the account is its author or not a member.
    pub(crate) fn mention(
        &mut self,
        id: ConversationId,
        account: AccountId,
        mention: Mention,
    ) -> Result<(), ReadError> {
        let seq = mention.seq;
        // A second mention in the same message changes nothing.
        let is_new = |row: &MemberRow| {
            row.is_member() && row.may_see(seq) && row.mentions.last().is_none_or(|last| last.seq < seq)
        };
        if account == mention.author || !self.find_member(id, account)?.is_some_and(is_new) {
            return Ok(());
        }
        let member = self.member(id, account)?;
        if member.mentions.len() == limits::UNREAD_MENTIONS {
            member.mentions.remove(0);
        }
        member.mentions.push(mention);
        let key = keys::member(self.rows.partition, id, account);
        self.hash.row(&key, &[&[HASH_MENTION][..], &seq.0.to_le_bytes()].concat());
        Ok(())
    }

    /// Removes the mentions of these accounts by the message at `seq`.
    pub(crate) fn unmention(&mut self, id: ConversationId, seq: Seq, accounts: &[AccountId]) -> Result<(), ReadError> {
        let partition = self.rows.partition;
        for account in accounts {
            let named = |row: &MemberRow| row.mentions.iter().any(|mention| mention.seq == seq);
            if self.rows.members.get(self.store, partition, (id, *account))?.is_some_and(named) {
                self.member(id, *account)?.mentions.retain(|mention| mention.seq != seq);
                self.hash.row(
                    &keys::member(partition, id, *account),
                    &[&[HASH_UNMENTION][..], &seq.0.to_le_bytes()].concat(),
                );
            }
        }
        Ok(())
    }

    pub(crate) fn set_preferences(
        &mut self,
        id: ConversationId,
        account: AccountId,
        preferences: Vec<RowField>,
    ) -> Result<ConversationOutcome, ReadError> {
        // A group that the account has left stays in its list.
        let may_have_left = self.row.apply_version >= WITH_VISIBLE_UNREAD;
        match self.end_for_member(id, account)? {
            Err(ErrorCode::Forbidden)
                if may_have_left && self.find_member(id, account)?.is_some_and(MemberRow::has_left) => {}
            Err(code) => return Ok(failed(code)),
            Ok(_) => {}
        }
        let member = self.member(id, account)?;
        let mut merged = member.preferences.clone();
        for field in preferences {
            let position = merged.binary_search_by_key(&field.id, |known| known.id);
            match position {
                Ok(at) if field.value.is_empty() => _ = merged.remove(at),
                Ok(at) => merged[at] = field,
                Err(_) if field.value.is_empty() => {}
                Err(at) => merged.insert(at, field),
            }
        }
        if merged == member.preferences {
            return Ok(ConversationOutcome::Done);
        }
        let fits =
            merged.len() <= limits::PREFERENCES && merged.iter().all(|field| field.value.len() <= limits::PREFERENCE);
        if !fits {
            return Ok(failed(ErrorCode::LimitExceeded));
        }
        let changed = self.change(id);
        let member = self.member(id, account)?;
        (member.preferences, member.changed) = (merged, changed);
        let (row, member_hidden) = (member.encode(crate::apply_version::WITH_MESSAGE_COUNTS), member.hidden.clone());
        self.hash.row(&keys::member(self.rows.partition, id, account), &row);
        self.effects.push(Effect::Own { conversation: id, account, changed, hidden: member_hidden });
        Ok(ConversationOutcome::Done)
    }

    pub(crate) fn push_settled(&mut self, service: u16, up_to: MessageId) -> Result<ConversationOutcome, ReadError> {
        let key = keys::push(self.rows.partition);
        let mut row = self.appended_row(&key)?.map(|row| PushRow::decode(&row)).transpose()?.unwrap_or_default();
        match row.settled.binary_search_by_key(&service, |(service, _)| *service) {
            Ok(at) if row.settled[at].1 >= up_to => return Ok(ConversationOutcome::Done),
            Ok(at) => row.settled[at].1 = up_to,
            Err(at) => row.settled.insert(at, (service, up_to)),
        }
        let row = row.encode(self.row.apply_version);
        // Unlike other appended rows, this one is written again. The last value of a round counts.
        self.append_row(key, row);
        Ok(ConversationOutcome::Done)
    }

    /// Returns the end of the log if the account is a member and may act, and otherwise the reason.
    pub(crate) fn end_for_member(
        &mut self,
        id: ConversationId,
        account: AccountId,
    ) -> Result<Result<End, ErrorCode>, ReadError> {
        let partition = self.rows.partition;
        if self.is_account_suspended(account)? {
            return Ok(Err(ErrorCode::Revoked));
        }
        let Some(end) = self.rows.conversations.get(self.store, partition, id)?.map(End::of) else {
            return Ok(Err(ErrorCode::NotFound));
        };
        Ok(match self.rows.members.get(self.store, partition, (id, account))? {
            None => Err(ErrorCode::NotFound),
            Some(member) if !member.is_member() => Err(ErrorCode::Forbidden),
            Some(_) => Ok(end),
        })
    }

    pub(crate) fn find_member(
        &mut self,
        id: ConversationId,
        account: AccountId,
    ) -> Result<Option<&MemberRow>, ReadError> {
        self.rows.members.get(self.store, self.rows.partition, (id, account))
    }

    /// Returns the row of a member for a change.
    pub(crate) fn member(&mut self, id: ConversationId, account: AccountId) -> Result<&mut MemberRow, ReadError> {
        let member = self.rows.members.get_mut(self.store, self.rows.partition, (id, account))?;
        member.ok_or(ReadError::Inconsistent("a member's row is missing"))
    }

    /// Returns the message id for a change of a member's own state. 0 in apply versions without
    /// such ids.
    pub(crate) fn change(&mut self, id: ConversationId) -> MessageId {
        if !self.counts() {
            return MessageId(0);
        }
        let (name, hi) = self.mint(id);
        self.row.last_hi = hi;
        name
    }

    /// Hashes a read position. The rest of the change follows from it.
    fn hash_mark(&mut self, id: ConversationId, account: AccountId, read: Seq, changed: MessageId) {
        let key = keys::member(self.rows.partition, id, account);
        if self.counts() {
            let mut mark = [HASH_MARK; 17];
            mark[1..9].copy_from_slice(&read.0.to_le_bytes());
            mark[9..].copy_from_slice(&changed.0.to_le_bytes());
            self.hash.row(&key, &mark);
        } else {
            self.hash.row(&key, &read.0.to_le_bytes());
        }
    }
}

/// The first byte of a hashed change if the member's row is not hashed as a whole. No encoded row
/// begins with it.
const HASH_MARK: u8 = 0x80;
const HASH_MENTION: u8 = 0x81;
const HASH_UNMENTION: u8 = 0x82;

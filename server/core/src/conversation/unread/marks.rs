//! Applies changes of a member's own state: the read position, mentions and preferences.

use rove_protocol::ids::{AccountId, ConversationId, MessageId, Seq};
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;

use super::Unread;
use crate::apply_version::WITH_VISIBLE_UNREAD;
use crate::command::{ConversationOutcome, Effect};
use crate::conversation::rows::Mention;
use crate::conversation::state::failed;
use crate::conversation::{MemberRow, ReadError};
use crate::store::StateRead;
use crate::versioned::RowField;

/// Inserts a mention into an ascending list, and drops the oldest ones beyond `limit`.
pub(super) fn insert_mention(mentions: &mut Vec<Mention>, mention: Mention, limit: usize) {
    mentions.insert(mentions.partition_point(|one| one.seq < mention.seq), mention);
    mentions.drain(..mentions.len().saturating_sub(limit));
}

impl<S: StateRead> Unread<'_, '_, S> {
    pub(crate) fn mark_read(
        &mut self,
        id: ConversationId,
        account: AccountId,
        read: Seq,
    ) -> Result<ConversationOutcome, ReadError> {
        let end = match self.tx.end_for_member(id, account)? {
            Ok(end) => end,
            Err(code) => return Ok(failed(code)),
        };
        // The read position never passes the head (I11).
        let read = read.min(end.head);
        let before = self.tx.member_mut(id, account)?.read;
        if read <= before {
            return Ok(ConversationOutcome::Done);
        }
        let seen = self.seen_after_mark(id, account, read, end)?;
        let changed = self.tx.next_change_id(id);
        let member = self.tx.member_mut(id, account)?;
        member.read = read;
        member.seen = member.seen.max(seen);
        member.mentions.retain(|mention| mention.seq > read || mention.thread != Seq(0));
        member.changed = changed;
        self.hash_mark(id, account, read, changed);
        self.tx.emit(Effect::Read { conversation: id, account, read, changed });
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
        if account == mention.author || !self.tx.find_member(id, account)?.is_some_and(is_new) {
            return Ok(());
        }
        let member = self.tx.member_mut(id, account)?;
        if member.mentions.len() == limits::UNREAD_MENTIONS {
            member.mentions.remove(0);
        }
        member.mentions.push(mention);
        self.tx.hash_member(id, account, &[&[HASH_MENTION][..], &seq.0.to_le_bytes()].concat());
        Ok(())
    }

    /// Removes the mentions of these accounts by the message at `seq`.
    pub(crate) fn unmention(&mut self, id: ConversationId, seq: Seq, accounts: &[AccountId]) -> Result<(), ReadError> {
        for account in accounts {
            let named = |row: &MemberRow| row.mentions.iter().any(|mention| mention.seq == seq);
            if self.tx.find_member(id, *account)?.is_some_and(named) {
                self.tx.member_mut(id, *account)?.mentions.retain(|mention| mention.seq != seq);
                self.tx.hash_member(id, *account, &[&[HASH_UNMENTION][..], &seq.0.to_le_bytes()].concat());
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
        let may_have_left = self.tx.version() >= WITH_VISIBLE_UNREAD;
        match self.tx.end_for_member(id, account)? {
            Err(ErrorCode::Forbidden)
                if may_have_left && self.tx.find_member(id, account)?.is_some_and(MemberRow::has_left) => {}
            Err(code) => return Ok(failed(code)),
            Ok(_) => {}
        }
        let member = self.tx.member_mut(id, account)?;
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
        self.tx.own_change(id, account, |member| member.preferences = merged)
    }

    /// Hashes a read position. The rest of the change follows from it.
    fn hash_mark(&mut self, id: ConversationId, account: AccountId, read: Seq, changed: MessageId) {
        if self.tx.counts() {
            let mut mark = [HASH_MARK; 17];
            mark[1..9].copy_from_slice(&read.0.to_le_bytes());
            mark[9..].copy_from_slice(&changed.0.to_le_bytes());
            self.tx.hash_member(id, account, &mark);
        } else {
            self.tx.hash_member(id, account, &read.0.to_le_bytes());
        }
    }
}

/// The first byte of a hashed change if the member's row is not hashed as a whole. No encoded row
/// begins with it.
const HASH_MARK: u8 = 0x80;
const HASH_MENTION: u8 = 0x81;
const HASH_UNMENTION: u8 = 0x82;

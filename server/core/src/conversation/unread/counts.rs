//! Keeps the number of unread messages of each member.
//!
//! A conversation counts its messages, and `seen` in the row of a member counts those that are not
//! unread for it. So a message changes only the row of its author.
//!
//! `seen` includes own and hidden messages after the read position, but the row does not list them.
//! If a read mark stops between such messages, apply counts the events on its shorter side.
//!
//! Erasing a message changes no rows of readers either. The message enters an index, and
//! [`read::unread`] subtracts the entries after the read position. The index has no authors, so
//! `seen` of the author stops including the message.

use rove_protocol::ids::{AccountId, ConversationId, Seq};

use super::Unread;
use crate::apply_version::WITH_VISIBLE_UNREAD;
use crate::conversation::rows::{ErasedRow, Row as _};
use crate::conversation::state::End;
use crate::conversation::{ReadError, keys, read};
use crate::store::StateRead;

/// Limit of events that one command searches for own messages: about a millisecond. Own messages
/// beyond it count as unread until the member has caught up.
pub(crate) const SEARCHED_EVENTS: u64 = 256;

impl<S: StateRead> Unread<'_, '_, S> {
    /// Counts the message after `end` as seen by its author, who has seen `seen` messages. Returns
    /// whether the read position has moved to it, because nothing was unread. The change follows
    /// from the event, so it is not hashed.
    pub(crate) fn see_own(
        &mut self,
        id: ConversationId,
        author: AccountId,
        seen: u64,
        end: End,
    ) -> Result<bool, ReadError> {
        let is_read = seen == end.messages;
        let member = self.tx.member_mut(id, author)?;
        member.seen += 1;
        if is_read {
            member.read = end.head.next();
        }
        Ok(is_read)
    }

    /// Returns `seen` of a member whose read position advances to `read`.
    pub(super) fn seen_after_mark(
        &mut self,
        id: ConversationId,
        account: AccountId,
        read: Seq,
        end: End,
    ) -> Result<u64, ReadError> {
        if !self.tx.counts() {
            return Ok(read.0);
        }
        if read == end.head {
            return Ok(end.messages);
        }
        let up_to_mark = self.messages_up_to(id, read)?;
        let (before, seen) = self.tx.member_mut(id, account).map(|member| (member.read, member.seen))?;
        if seen == self.messages_up_to(id, before)? {
            // The usual case: no own or hidden message follows.
            return Ok(up_to_mark);
        }
        if read.0 - before.0 >= SEARCHED_EVENTS.min(end.head.0 - read.0) {
            return Ok(end.messages.saturating_sub(self.count_unread(id, account, read, end.head)?));
        }
        // Earlier apply versions have left `seen` too low or too high.
        Ok((seen + self.count_unread(id, account, before, read)?).max(up_to_mark).min(end.messages))
    }

    /// Ends the hidden range of a block. Its messages are not unread.
    pub(crate) fn end_hiding(&mut self, id: ConversationId, account: AccountId, end: End) -> Result<(), ReadError> {
        let member = self.tx.member_mut(id, account)?;
        member.hide_until(end.head);
        member.mentions = member.mentions.iter().copied().filter(|one| member.may_see(one.seq)).collect();
        let read = member.read;
        let unread = self.count_unread(id, account, read, end.head)?;
        self.tx.member_mut(id, account)?.seen = end.messages.saturating_sub(unread);
        Ok(())
    }

    /// Adds a message of the timeline that loses its text to the index of erased messages.
    pub(crate) fn uncount(&mut self, id: ConversationId, author: AccountId, seq: Seq) -> Result<(), ReadError> {
        if self.tx.version() < WITH_VISIBLE_UNREAD {
            return Ok(());
        }
        let mut erased = self.erased(id, seq)?;
        if erased.has(seq) {
            return Ok(());
        }
        erased.insert(seq);
        let partition = self.tx.partition();
        let apply = self.tx.version();
        self.tx.append_row(keys::erased(partition, id, ErasedRow::first(seq)), erased.encode(apply));
        if seq > self.tx.conversation(id)?.last_erased() {
            self.tx.change_conversation(id, |row| row.set_last_erased(seq))?;
        }
        let member = self.tx.find_member(id, author)?.filter(|member| member.read < seq && member.may_see(seq));
        if let Some(read) = member.map(|member| member.read) {
            // `seen` lacks the message if it is from an earlier apply version, or beyond a search.
            let lowest = self.messages_up_to(id, read)?;
            let member = self.tx.member_mut(id, author)?;
            member.seen -= u64::from(member.seen > lowest);
            let row = member.encode(apply);
            self.tx.hash_member(id, author, &row);
        }
        Ok(())
    }

    /// Returns the row of the index of erased messages that covers `seq`.
    fn erased(&self, id: ConversationId, seq: Seq) -> Result<ErasedRow, ReadError> {
        let row = self.tx.appended_row(&keys::erased(self.tx.partition(), id, ErasedRow::first(seq)))?;
        Ok(row.map(|row| ErasedRow::decode(&row)).transpose()?.unwrap_or_default())
    }

    /// Counts the messages in `after + 1 ..= to` that the account may see, except its own ones that
    /// are not in the index of erased messages. The result is exact up to [`SEARCHED_EVENTS`]
    /// visible events, and never too low.
    fn count_unread(&mut self, id: ConversationId, account: AccountId, after: Seq, to: Seq) -> Result<u64, ReadError> {
        let mut unread = 0;
        let mut budget = SEARCHED_EVENTS;
        let last_erased = self.tx.conversation(id)?.last_erased();
        for (first, last) in read::visible(self.tx.member_mut(id, account)?, to) {
            let first = first.max(after.next());
            if first > last {
                continue;
            }
            unread += self.messages_up_to(id, last)? - self.messages_up_to(id, Seq(first.0 - 1))?;
            let searched = budget.min(last.0 + 1 - first.0);
            budget -= searched;
            for seq in last.0 + 1 - searched..=last.0 {
                let row = self.tx.event(id, Seq(seq))?;
                let event = read::EventPrefix::of(&row.body())?;
                let is_own = event.kind.counts_as_unread() && event.author == account;
                if is_own && (event.seq > last_erased || !self.erased(id, event.seq)?.has(event.seq)) {
                    // A reply in a thread has not raised the count.
                    unread -= row.messages(Seq(seq)) - self.messages_up_to(id, Seq(seq - 1))?;
                }
            }
        }
        Ok(unread)
    }

    fn messages_up_to(&self, id: ConversationId, seq: Seq) -> Result<u64, ReadError> {
        if seq == Seq(0) { Ok(0) } else { Ok(self.tx.event(id, seq)?.messages(seq)) }
    }
}

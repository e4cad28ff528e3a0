//! Keeps the number of unread messages of each member.
//!
//! A conversation counts its messages, and [`MemberRow::seen`](super::MemberRow::seen) counts those
//! that are not unread for a member. So a message changes only the row of its author.
//!
//! `seen` includes own and hidden messages after the read position, but the row does not list them.
//! If a read mark stops between such messages, apply counts the events on its shorter side.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::EventKind;

use super::machine::{Applier, End};
use super::{ReadError, read};
use crate::apply_version::WITH_EXACT_UNREAD;
use crate::store::StateRead;

/// Limit of events that one command searches for own messages: about a millisecond. Own messages
/// beyond it count as unread until the member has caught up.
pub(super) const SEARCHED_EVENTS: u64 = 256;

impl<S: StateRead> Applier<'_, S> {
    /// Counts the message after `end` as seen by its author, who has seen `seen` messages. Returns
    /// whether the read position has moved to it, because nothing was unread. The change follows
    /// from the event, so it is not hashed.
    pub(super) fn see_own(
        &mut self,
        id: ConversationId,
        author: AccountId,
        seen: u64,
        end: End,
    ) -> Result<bool, ReadError> {
        let is_read = seen == end.messages;
        if is_read || self.row.apply_version >= WITH_EXACT_UNREAD {
            let member = self.member(id, author)?;
            member.seen += 1;
            if is_read {
                member.read = end.head.next();
            }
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
        if !self.counts() {
            return Ok(read.0);
        }
        if read == end.head {
            return Ok(end.messages);
        }
        let up_to_mark = self.messages_up_to(id, read)?;
        if self.row.apply_version < WITH_EXACT_UNREAD {
            return Ok(up_to_mark);
        }
        let (before, seen) = self.member(id, account).map(|member| (member.read, member.seen))?;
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
    pub(super) fn end_hiding(&mut self, id: ConversationId, account: AccountId, end: End) -> Result<(), ReadError> {
        let is_exact = self.row.apply_version >= WITH_EXACT_UNREAD;
        let member = self.member(id, account)?;
        member.hide_until(end.head);
        member.mentions = member.mentions.iter().copied().filter(|one| is_exact && member.may_see(one.seq)).collect();
        let read = member.read;
        let unread = if is_exact { self.count_unread(id, account, read, end.head)? } else { 0 };
        self.member(id, account)?.seen = end.messages.saturating_sub(unread);
        Ok(())
    }

    /// Counts the messages of other accounts in `after + 1 ..= to` that the account may see. The
    /// result is exact up to [`SEARCHED_EVENTS`] visible events, and never too low.
    fn count_unread(&mut self, id: ConversationId, account: AccountId, after: Seq, to: Seq) -> Result<u64, ReadError> {
        let (mut unread, mut budget) = (0, SEARCHED_EVENTS);
        for (first, last) in read::visible(self.member(id, account)?, to) {
            let first = first.max(after.next());
            if first > last {
                continue;
            }
            unread += self.messages_up_to(id, last)? - self.messages_up_to(id, Seq(first.0 - 1))?;
            let searched = budget.min(last.0 + 1 - first.0);
            budget -= searched;
            for seq in last.0 + 1 - searched..=last.0 {
                let event = read::EventPrefix::of(&self.event(id, Seq(seq))?.body())?;
                if event.kind == EventKind::Message && event.author == account {
                    // A reply in a thread has not raised the count.
                    unread -= self.messages_up_to(id, Seq(seq))? - self.messages_up_to(id, Seq(seq - 1))?;
                }
            }
        }
        Ok(unread)
    }

    fn messages_up_to(&self, id: ConversationId, seq: Seq) -> Result<u64, ReadError> {
        if seq == Seq(0) { Ok(0) } else { Ok(self.event(id, seq)?.messages(seq)) }
    }
}

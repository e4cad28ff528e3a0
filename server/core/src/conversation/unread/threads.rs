//! Applies replies in threads, and the marks of their followers.
//!
//! A thread has no read positions. Instead, a follower with unread replies has one [`Mention`] for
//! the thread, which names the first of them. So a reply changes only the rows of followers who had
//! read the thread.
//!
//! A *guest* follows a thread only because one reply mentions it. It stops following if an edit
//! removes that mention.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::registry::{ErrorCode, EventKind};

use super::Unread;
use super::marks::insert_mention;
use crate::apply_version::WITH_VISIBLE_UNREAD;
use crate::command::ConversationOutcome;
use crate::conversation::rows::{GuestsRow, Row as _, ThreadRow};
use crate::conversation::state::{decoded, failed};
use crate::conversation::{MemberRow, Mention, ReadError, keys, read};
use crate::store::StateRead;

/// Replies that a thread's row lists: more than arrive while a mark is on its way.
const NEWEST_REPLIES: usize = 32;

impl MemberRow {
    /// Returns the first unread reply of a thread.
    pub fn unread_in(&self, root: Seq) -> Option<Seq> {
        self.mentions.iter().find(|mention| mention.thread == root).map(|mention| mention.seq)
    }

    /// Returns whether the account has yet to read a message of the timeline or of a thread.
    pub fn has_not_read(&self, seq: Seq, thread: Option<Seq>) -> bool {
        thread.map_or(seq > self.read, |root| self.unread_in(root).is_some_and(|first| first <= seq))
    }

    /// Moves the entry of a thread to the first unread reply after `after`, or removes it.
    fn pass_replies(&mut self, account: AccountId, root: Seq, thread: &ThreadRow, after: Seq) {
        let next = thread.replies.iter().find(|one| one.seq > after && one.author != account && self.may_see(one.seq));
        self.mentions.retain(|mention| mention.thread != root);
        // A deletion finds only the followers, and the accounts that the reply mentions.
        if thread.followers.contains(&account) {
            self.mentions.extend(next);
        }
        self.mentions.sort_by_key(|mention| mention.seq);
    }
}

impl<S: StateRead> Unread<'_, '_, S> {
    /// Returns the root for a reply to the message at `seq`. `None` if the account cannot reply.
    pub(crate) fn root_for(
        &mut self,
        id: ConversationId,
        account: AccountId,
        seq: Seq,
    ) -> Result<Option<Seq>, ReadError> {
        if !(Seq(1)..=self.tx.conversation(id)?.head).contains(&seq) {
            return Ok(None);
        }
        let event = decoded(&self.tx.event(id, seq)?)?;
        let root = self.tx.thread_of(id, &event)?.unwrap_or(seq);
        // An account that has joined after the root can still be asked something in its thread.
        let replies = self.thread(id, root)?.replies;
        let takes_part = |row: &MemberRow| row.may_see(seq) || replies.iter().any(|reply| row.may_see(reply.seq));
        Ok((event.kind == EventKind::Message && self.tx.find_member(id, account)?.is_some_and(takes_part))
            .then_some(root))
    }

    pub(crate) fn reply(
        &mut self,
        id: ConversationId,
        reply: Mention,
        mentioned: &[AccountId],
    ) -> Result<(), ReadError> {
        let root = reply.thread;
        let mut thread = self.thread(id, root)?;
        self.add_guests(id, &thread, reply, mentioned)?;
        self.follow(id, &mut thread, [reply.author].iter().chain(mentioned))?;
        thread.replies.push(reply);
        thread.replies.drain(..thread.replies.len().saturating_sub(NEWEST_REPLIES));
        for account in thread.followers.iter().chain(mentioned) {
            if self.tx.find_member(id, *account)?.is_some_and(|row| row.unread_in(root).is_none()) {
                self.mention(id, *account, reply)?;
            }
        }
        self.put_thread(id, root, &thread);
        self.tx.put_reference(id, root, reply.seq);
        Ok(())
    }

    /// Applies the mentions that an edit adds to a reply, and those that it removes. The reply does
    /// not become unread again for a follower.
    pub(super) fn edit_reply(
        &mut self,
        id: ConversationId,
        reply: Mention,
        added: &[AccountId],
        removed: &[AccountId],
    ) -> Result<(), ReadError> {
        let root = reply.thread;
        let mut thread = self.thread(id, root)?;
        let guests = self.guests(id, root)?;
        for account in removed.iter().copied() {
            let is_guest = guests.contains(&(account, reply.seq));
            thread.followers.retain(|follower| !is_guest || *follower != account);
            let is_void = |row: &MemberRow| row.unread_in(root).is_some_and(|first| is_guest || first == reply.seq);
            if !thread.followers.contains(&account) && self.tx.find_member(id, account)?.is_some_and(is_void) {
                self.tx.own_change(id, account, |member| member.mentions.retain(|one| one.thread != root))?;
            }
        }
        self.add_guests(id, &thread, reply, added)?;
        for account in added.iter().filter(|account| !thread.followers.contains(account)) {
            if self.tx.find_member(id, *account)?.is_some_and(|row| row.unread_in(root).is_none()) {
                self.tx.own_change(id, *account, |row| {
                    insert_mention(&mut row.mentions, reply, limits::UNREAD_MENTIONS);
                })?;
            }
        }
        self.follow(id, &mut thread, added)?;
        self.put_thread(id, root, &thread);
        Ok(())
    }

    /// Removes a reply that loses its text from the unread ones.
    pub(crate) fn withdraw_reply(
        &mut self,
        id: ConversationId,
        root: Seq,
        reply: Seq,
        mentioned: &[AccountId],
    ) -> Result<(), ReadError> {
        let mut thread = self.thread(id, root)?;
        thread.replies.retain(|other| other.seq != reply);
        for account in thread.followers.iter().chain(mentioned).copied() {
            if self.tx.find_member(id, account)?.is_some_and(|row| row.unread_in(root) == Some(reply)) {
                self.tx.own_change(id, account, |member| member.pass_replies(account, root, &thread, reply))?;
            }
        }
        self.put_thread(id, root, &thread);
        Ok(())
    }

    pub(crate) fn mark_thread(
        &mut self,
        id: ConversationId,
        account: AccountId,
        root: Seq,
        mut read: Seq,
        follow: Option<bool>,
    ) -> Result<ConversationOutcome, ReadError> {
        if let Err(code) = self.tx.end_for_member(id, account)? {
            return Ok(failed(code));
        }
        if let Some(follow) = follow {
            if self.root_for(id, account, root)? != Some(root) {
                return Ok(failed(ErrorCode::InvalidArgument));
            }
            let mut thread = self.thread(id, root)?;
            if follow {
                self.follow(id, &mut thread, [&account])?;
            } else {
                thread.followers.retain(|follower| *follower != account);
                read = Seq(u64::MAX);
            }
            if follow && !thread.followers.contains(&account) {
                return Ok(failed(ErrorCode::LimitExceeded));
            }
            self.change_guests(id, root, |guests| guests.retain(|(guest, _)| *guest != account))?;
            self.put_thread(id, root, &thread);
        }
        let is_marked = |one: &Mention| one.thread != Seq(0) && [one.thread, Seq(0)].contains(&root) && one.seq <= read;
        for entry in self.tx.member_mut(id, account)?.mentions.clone().into_iter().filter(is_marked) {
            let thread = self.thread(id, entry.thread)?;
            self.tx.own_change(id, account, |member| member.pass_replies(account, entry.thread, &thread, read))?;
        }
        Ok(ConversationOutcome::Done)
    }

    /// Adds followers while there is room. Accounts that have left lose their places.
    fn follow<'a>(
        &mut self,
        id: ConversationId,
        thread: &mut ThreadRow,
        accounts: impl IntoIterator<Item = &'a AccountId>,
    ) -> Result<(), ReadError> {
        for account in std::mem::take(&mut thread.followers).into_iter().chain(accounts.into_iter().copied()) {
            let has_room = thread.followers.len() < limits::THREAD_FOLLOWERS && !thread.followers.contains(&account);
            if has_room && self.tx.find_member(id, account)?.is_some_and(MemberRow::is_member) {
                thread.followers.push(account);
            }
        }
        Ok(())
    }

    /// Makes guests of the accounts that a reply mentions, before they follow. A guest that replies
    /// or is mentioned again becomes an ordinary follower.
    fn add_guests(
        &mut self,
        id: ConversationId,
        thread: &ThreadRow,
        reply: Mention,
        mentioned: &[AccountId],
    ) -> Result<(), ReadError> {
        let follows = |account: &AccountId| thread.followers.contains(account);
        self.change_guests(id, reply.thread, |guests| {
            guests.retain(|(guest, _)| follows(guest) && *guest != reply.author && !mentioned.contains(guest));
            let new = mentioned.iter().filter(|account| !follows(account) && **account != reply.author);
            guests.extend(new.map(|account| (*account, reply.seq)));
        })
    }

    fn change_guests(
        &mut self,
        id: ConversationId,
        root: Seq,
        change: impl FnOnce(&mut Vec<(AccountId, Seq)>),
    ) -> Result<(), ReadError> {
        if self.tx.version() < WITH_VISIBLE_UNREAD {
            return Ok(());
        }
        let before = self.guests(id, root)?;
        let mut guests = before.clone();
        change(&mut guests);
        if guests != before {
            let row = GuestsRow { guests }.encode(self.tx.version());
            self.tx.append_row(keys::guests(self.tx.partition(), id, root), row);
        }
        Ok(())
    }

    fn guests(&self, id: ConversationId, root: Seq) -> Result<Vec<(AccountId, Seq)>, ReadError> {
        let row = self.tx.appended_row(&keys::guests(self.tx.partition(), id, root))?;
        Ok(row.map(|row| GuestsRow::decode(&row)).transpose()?.unwrap_or_default().guests)
    }

    fn thread(&self, id: ConversationId, root: Seq) -> Result<ThreadRow, ReadError> {
        match self.tx.appended_row(&keys::thread(self.tx.partition(), id, root))? {
            Some(row) => ThreadRow::decode(&row),
            None => Ok(ThreadRow::new(read::EventPrefix::of(&self.tx.event(id, root)?.body())?.author)),
        }
    }

    fn put_thread(&mut self, id: ConversationId, root: Seq, thread: &ThreadRow) {
        self.tx.append_row(keys::thread(self.tx.partition(), id, root), thread.encode(self.tx.version()));
    }
}

//! Searches the conversations of an account for the threads that it follows.
//!
//! There is no index by follower, which each reply would have to keep. So a search reads the rows
//! of all threads, within a budget, and returns a cursor for the rest.

use std::cmp::Reverse;

use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::ThreadInfo;
use rove_protocol::registry::ContentType;

use super::{all, conversation, event, member, memberships};
use crate::conversation::rows::ThreadRow;
use crate::conversation::{MemberRow, Mention, ReadError, keys};
use crate::store::StateRead;

/// The cost of a row that is looked up, in rows that are scanned.
const LOOK_UP: usize = 4;

/// The first thread that a search has not read. Searches go through the partitions in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ThreadCursor {
    pub conversation: ConversationId,
    pub root: Seq,
}

impl ThreadCursor {
    pub fn encode(self) -> Vec<u8> {
        [&self.conversation.0[..], &self.root.0.to_be_bytes()].concat()
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (conversation, root) = bytes.split_first_chunk::<16>()?;
        Some(Self { conversation: ConversationId(*conversation), root: Seq(u64::from_be_bytes(root.try_into().ok()?)) })
    }
}

/// One part of a search.
#[derive(Debug)]
pub struct ThreadSearch {
    account: AccountId,
    /// The accounts that this one blocks.
    blocked: Vec<AccountId>,
    /// The rows that may still be read.
    budget: usize,
    found: Vec<ThreadInfo>,
}

impl ThreadSearch {
    /// `budget` is a number of rows, at least 1.
    pub fn new(account: AccountId, blocked: Vec<AccountId>, budget: usize) -> Self {
        Self { account, blocked, budget, found: Vec::new() }
    }

    /// Searches a partition from a cursor on. Returns the next cursor if the budget has ended.
    pub fn partition(
        &mut self,
        store: &impl StateRead,
        partition: PartitionId,
        from: Option<ThreadCursor>,
    ) -> Result<Option<ThreadCursor>, ReadError> {
        let mut ids = Vec::new();
        memberships(store, partition, self.account, &mut |id| {
            ids.extend(from.is_none_or(|from| id.0 >= from.conversation.0).then_some(id));
            // One more than the budget allows, for the cursor.
            ids.len() <= self.budget
        })?;
        for id in ids {
            let first = from.filter(|from| from.conversation == id).map_or(Seq(0), |from| from.root);
            if let Some(root) = self.conversation(store, (partition, id), first)? {
                return Ok(Some(ThreadCursor { conversation: id, root }));
            }
        }
        Ok(None)
    }

    /// Returns the rows that are left of the budget.
    pub fn budget(&self) -> usize {
        self.budget
    }

    /// Returns the newest of the threads that were found.
    pub fn newest(mut self, limit: usize) -> Vec<ThreadInfo> {
        self.found.sort_by_key(|thread| Reverse((thread.last_ms, thread.last)));
        self.found.truncate(limit);
        self.found
    }

    /// Searches from the root `first` on. Returns the next root if the budget has ended.
    fn conversation(
        &mut self,
        store: &impl StateRead,
        (partition, id): (PartitionId, ConversationId),
        first: Seq,
    ) -> Result<Option<Seq>, ReadError> {
        if self.budget == 0 {
            return Ok(Some(first));
        }
        let mut next = None;
        let own = member(store, partition, id, self.account)?.filter(MemberRow::is_member);
        let row = conversation(store, partition, id)?.filter(|row| !row.is_declined_by(self.account));
        if let (Some(own), Some(_)) = (own, row) {
            let mut followed = Vec::new();
            let range = (keys::thread(partition, id, first), keys::thread(partition, id, Seq(u64::MAX)));
            all::<ThreadRow>(store, range, &mut |key, thread| {
                let root = keys::seq_of(key).unwrap_or_default();
                if self.budget == 0 {
                    next = Some(root);
                    return false;
                }
                // An account is told of a mention also if the thread has no room for it.
                let follows = thread.followers.contains(&self.account) || own.unread_in(root).is_some();
                self.budget = self.budget.saturating_sub(if follows { LOOK_UP } else { 1 });
                followed.extend(follows.then(|| self.summarize(id, &own, root, &thread)));
                true
            })?;
            for mut thread in followed.into_iter().filter(|thread| own.may_see(thread.last)) {
                let last = event(store, partition, id, thread.last)?.map(|last| last.decode()).transpose()?;
                if let Some(last) = last.filter(|last| last.content_type != ContentType::Erased) {
                    thread.last_ms = last.time_ms;
                    self.found.push(thread);
                }
            }
        }
        self.budget = self.budget.saturating_sub(2 * LOOK_UP);
        Ok(next)
    }

    /// Returns the description of a thread, without its time.
    fn summarize(&self, conversation: ConversationId, own: &MemberRow, root: Seq, thread: &ThreadRow) -> ThreadInfo {
        let is_shown = |reply: &&Mention| own.may_see(reply.seq) && !self.blocked.contains(&reply.author);
        let is_unread = |reply: &&Mention| reply.author != self.account && own.has_not_read(reply.seq, Some(root));
        let last = thread.replies.iter().rfind(is_shown).map_or(root, |reply| reply.seq);
        let unread = thread.replies.iter().filter(is_shown).filter(is_unread).count();
        ThreadInfo::new(conversation, root, last, 0, u32::try_from(unread).unwrap_or(u32::MAX))
    }
}

//! What all inboxes of a node share: how far each partition is published, and the recent changes of
//! accounts with many conversations.
//!
//! To find an account's news, a [`Search`](super::Search) reads the rows of all its conversations.
//! If they are many, the node then *follows* the account, also while it is offline: it lists the
//! account's last changed conversations in memory. The next search reads only those, however much
//! other accounts have written. A post costs nothing for members who are not followed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId};

use super::Changes;
use crate::fanout::Accounts;

/// The limits of searches, for each partition.
#[derive(Debug, Clone, Copy)]
pub struct SearchLimits {
    /// Conversations that one page of a search reads.
    pub page: usize,
    /// The number of conversations from which an account is followed.
    pub many: usize,
    /// Accounts that are followed. The one that has not searched for the longest time gives way.
    pub accounts: usize,
    /// Changed conversations that are listed for each of them, and unread ones.
    pub changes: usize,
}

impl SearchLimits {
    /// A page takes about a millisecond, and so does the search of an account that is not followed.
    /// The lists of all partitions take at most 32 MB.
    pub fn of_node(partitions: u16) -> Self {
        let partitions = usize::from(partitions.max(1));
        Self { page: 256, many: (384 / partitions).max(8), accounts: 1_024, changes: (768 / partitions).max(3) }
    }
}

/// The changes of one account in one partition.
#[derive(Debug)]
struct Followed {
    /// Tells this list from earlier ones of the account.
    ticket: u64,
    used: u64,
    /// A search has listed the changes after this id from before the account was followed.
    searched: Option<MessageId>,
    /// The newest change that had to leave the list.
    dropped: MessageId,
    /// Ascending by id, each conversation once.
    changes: Vec<(MessageId, ConversationId)>,
    /// The conversations with something unread, when the changes up to an id were published.
    unread: Option<(MessageId, Vec<ConversationId>)>,
}

impl Followed {
    fn note(&mut self, id: MessageId, conversation: ConversationId, limit: usize) {
        if let Some(at) = self.changes.iter().rposition(|(_, known)| *known == conversation) {
            if self.changes[at].0 >= id {
                return;
            }
            self.changes.remove(at);
        }
        if self.changes.len() >= limit.max(1) {
            let oldest = self.changes[0].0;
            self.dropped = self.dropped.max(oldest.min(id));
            if id <= oldest {
                return;
            }
            self.changes.remove(0);
        }
        let at = self.changes.partition_point(|(known, _)| *known < id);
        self.changes.insert(at, (id, conversation));
    }
}

#[derive(Debug, Default)]
struct Journal {
    accounts: BTreeMap<AccountId, Followed>,
    /// Counts searches.
    clock: u64,
}

#[derive(Debug, Default)]
struct Partition {
    id: AtomicU64,
    journal: Mutex<Journal>,
}

/// The published changes of a node. The state writers add to it, and inboxes read it.
#[derive(Debug)]
pub struct Published {
    /// Starts with partition 1.
    partitions: Box<[Partition]>,
    pub(super) limits: SearchLimits,
}

/// Returns the position of a partition in a list that leaves out the directory.
pub(super) fn index(partition: PartitionId) -> usize {
    usize::from(partition.0).wrapping_sub(1)
}

impl Published {
    /// `partitions` does not count the directory.
    pub fn new(partitions: u16, limits: SearchLimits) -> Self {
        Self { partitions: (0..partitions).map(|_| Partition::default()).collect(), limits }
    }

    pub fn partitions(&self) -> impl Iterator<Item = PartitionId> + use<> {
        (1..=u16::try_from(self.partitions.len()).unwrap_or(u16::MAX)).map(PartitionId)
    }

    /// Returns the largest message id of the partition up to which all changes are in the dirty
    /// sets.
    pub fn id(&self, partition: PartitionId) -> MessageId {
        MessageId(self.partitions.get(index(partition)).map_or(0, |one| one.id.load(Ordering::Acquire)))
    }

    /// Raises the result of [`Published::id`] to at least `id`.
    pub fn raise(&self, partition: PartitionId, id: MessageId) {
        if let Some(one) = self.partitions.get(index(partition)) {
            one.id.fetch_max(id.0, Ordering::AcqRel);
        }
    }

    /// Lists changes for the followed accounts. `members_among` returns those of the given accounts
    /// that are members of a conversation, or `None` if it cannot tell.
    pub fn record(
        &self,
        partition: PartitionId,
        changes: &Changes,
        mut members_among: impl FnMut(ConversationId, &dyn Accounts) -> Option<Vec<AccountId>>,
    ) {
        let Some(mut journal) = self.journal(partition).filter(|journal| !journal.accounts.is_empty()) else { return };
        let accounts = &mut journal.accounts;
        let limit = self.limits.changes;
        for (conversation, (id, _)) in &changes.of_members {
            let Some(members) = members_among(*conversation, &*accounts) else { return accounts.clear() };
            for account in members {
                accounts.entry(account).and_modify(|followed| followed.note(*id, *conversation, limit));
            }
        }
        for (account, conversation, id, _) in &changes.of_accounts {
            accounts.entry(*account).and_modify(|followed| followed.note(*id, *conversation, limit));
        }
    }

    /// Stops following accounts in a partition whose state was replaced. Takes the place of
    /// [`Published::record`].
    pub fn reset(&self, partition: PartitionId) {
        if let Some(mut journal) = self.journal(partition) {
            journal.accounts.clear();
        }
    }

    /// Returns the account's conversations that may have changed after an id, if all are listed.
    pub(super) fn changed_after(
        &self,
        partition: PartitionId,
        account: AccountId,
        after: MessageId,
    ) -> Option<Vec<ConversationId>> {
        let journal = &mut *self.journal(partition)?;
        let followed = journal.accounts.get_mut(&account)?;
        journal.clock += 1;
        followed.used = journal.clock;
        let newer = followed.changes.iter().filter(|(id, _)| *id > after).map(|(_, conversation)| *conversation);
        (followed.searched?.max(followed.dropped) <= after).then(|| newer.collect())
    }

    /// Follows an account from now on. Returns the ticket for [`Published::found`].
    pub(super) fn follow(&self, partition: PartitionId, account: AccountId) -> Option<u64> {
        let Journal { accounts, clock } = &mut *self.journal(partition)?;
        if accounts.len() >= self.limits.accounts && !accounts.contains_key(&account) {
            let oldest = *accounts.iter().min_by_key(|(_, followed)| followed.used)?.0;
            accounts.remove(&oldest);
        }
        *clock += 1;
        let new = Followed {
            ticket: *clock,
            used: *clock,
            searched: None,
            dropped: MessageId(0),
            changes: Vec::new(),
            unread: None,
        };
        Some(accounts.entry(account).or_insert(new).ticket)
    }

    /// Lists the changes on one page of a search. On the last page, `searched` is the id after
    /// which it has searched.
    pub(super) fn found(
        &self,
        partition: PartitionId,
        (account, ticket): (AccountId, u64),
        changes: &[(MessageId, ConversationId)],
        searched: Option<MessageId>,
    ) {
        let Some(mut journal) = self.journal(partition) else { return };
        let Some(followed) = journal.accounts.get_mut(&account).filter(|one| one.ticket == ticket) else { return };
        for (id, conversation) in changes {
            followed.note(*id, *conversation, self.limits.changes);
        }
        followed.searched = followed.searched.into_iter().chain(searched).min();
    }

    /// Returns the ticket of an account and all its conversations that may have something unread,
    /// if these are known.
    pub(super) fn unread(&self, partition: PartitionId, account: AccountId) -> Option<(u64, BTreeSet<ConversationId>)> {
        let journal = &mut *self.journal(partition)?;
        let followed = journal.accounts.get_mut(&account)?;
        journal.clock += 1;
        followed.used = journal.clock;
        let (at, unread) = followed.unread.as_ref().filter(|(at, _)| followed.dropped <= *at)?;
        let newer = followed.changes.iter().filter(|(id, _)| id > at).map(|(_, conversation)| conversation);
        Some((followed.ticket, unread.iter().chain(newer).copied().collect()))
    }

    /// Lists the unread conversations. The caller has read them after `at` was published.
    pub(super) fn found_unread(
        &self,
        partition: PartitionId,
        (account, ticket): (AccountId, u64),
        at: MessageId,
        unread: Vec<ConversationId>,
    ) {
        let Some(mut journal) = self.journal(partition) else { return };
        let Some(followed) = journal.accounts.get_mut(&account).filter(|one| one.ticket == ticket) else { return };
        followed.unread = (unread.len() <= self.limits.changes).then_some((at, unread));
    }

    fn journal(&self, partition: PartitionId) -> Option<MutexGuard<'_, Journal>> {
        // A thread that panics stops its node.
        Some(self.partitions.get(index(partition))?.journal.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

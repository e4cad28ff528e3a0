//! Searches the conversations of an account, in pages.

use std::collections::VecDeque;

use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId};
use rove_protocol::registry::ConversationKind;

use super::{Located, Published};
use crate::conversation::{ReadError, Standing, View, read};
use crate::store::StateRead;

#[derive(Debug, Clone, Copy)]
enum Wanted {
    /// The conversations that changed for the account after this id.
    Changed(MessageId),
    /// The groups in which the account may have unread messages or threads, or has an invitation.
    UnreadGroups,
}

/// The position in a partition with many conversations of the account.
#[derive(Debug, Clone, Copy)]
struct Walk {
    after: Option<ConversationId>,
    /// Set if the node follows the account.
    ticket: Option<u64>,
}

/// A search and its progress.
#[derive(Debug, Clone)]
pub struct Search {
    account: AccountId,
    partitions: VecDeque<(PartitionId, Wanted)>,
    /// The position in the first of the partitions.
    walk: Option<Walk>,
}

impl Search {
    /// Searches for the conversations that changed after these inbox cursors.
    pub fn changed(account: AccountId, cursors: impl Iterator<Item = (PartitionId, MessageId)>) -> Self {
        let partitions = cursors.map(|(partition, after)| (partition, Wanted::Changed(after))).collect();
        Self { account, partitions, walk: None }
    }

    /// Searches for the groups with unread messages or an invitation. A block that begins or ends
    /// changes their entries, although they have no change of their own.
    pub fn unread_groups(account: AccountId, published: &Published) -> Self {
        let partitions = published.partitions().map(|partition| (partition, Wanted::UnreadGroups)).collect();
        Self { account, partitions, walk: None }
    }

    pub fn is_done(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Reads the next page. Its results ascend by id in each partition.
    ///
    /// `store` must not be a snapshot: rows must be read after the node has begun to follow the
    /// account.
    pub fn page(&mut self, store: &impl StateRead, published: &Published) -> Result<Vec<Located>, ReadError> {
        let mut found = Vec::new();
        let mut budget = published.limits.page;
        while budget > 0
            && let Some((partition, wanted)) = self.partitions.front().copied()
        {
            let (ids, is_last) = self.candidates(store, published, (partition, wanted), budget)?;
            budget = budget.saturating_sub(ids.len().max(1));
            let mut matches = Vec::new();
            for id in ids {
                matches.extend(self.check(store, (partition, id), wanted)?.map(|newest| (newest, id)));
            }
            matches.sort_unstable();
            if let (Some(Walk { ticket: Some(ticket), .. }), Wanted::Changed(after)) = (self.walk, wanted) {
                published.found(partition, (self.account, ticket), &matches, is_last.then_some(after));
            }
            found.extend(matches.into_iter().map(|(_, id)| (partition, id)));
            if is_last {
                self.partitions.pop_front();
                self.walk = None;
            }
        }
        Ok(found)
    }

    /// Returns the next conversations to check, and whether they are the last of the partition.
    fn candidates(
        &mut self,
        store: &impl StateRead,
        published: &Published,
        (partition, wanted): (PartitionId, Wanted),
        limit: usize,
    ) -> Result<(Vec<ConversationId>, bool), ReadError> {
        let mut ticket = None;
        if let (None, Wanted::Changed(after)) = (self.walk, wanted) {
            if let Some(listed) = published.changed_after(partition, self.account, after) {
                return Ok((listed, true));
            }
            // The time part of a message id is unique in its partition (decision "Message ids").
            if read::partition(store, partition)?.is_none_or(|row| row.last_hi <= after.0 >> MessageId::SHARD_BITS) {
                return Ok((Vec::new(), true));
            }
            let first = read::memberships_after(store, partition, self.account, None, published.limits.many)?;
            if first.len() < published.limits.many {
                return Ok((first, true));
            }
            ticket = published.follow(partition, self.account);
        }
        let walk = self.walk.get_or_insert(Walk { after: None, ticket });
        let ids = read::memberships_after(store, partition, self.account, walk.after, limit)?;
        walk.after = ids.last().copied();
        let is_last = ids.len() < limit;
        Ok((ids, is_last))
    }

    /// Returns the id by which a conversation is ordered, if it is wanted.
    fn check(
        &self,
        store: &impl StateRead,
        (partition, id): Located,
        wanted: Wanted,
    ) -> Result<Option<MessageId>, ReadError> {
        let Some(view) = View::read(store, partition, id, self.account)? else { return Ok(None) };
        let View { row, member } = &view;
        Ok(match wanted {
            Wanted::Changed(after) if row.last_message_id.max(view.changed()) <= after => None,
            Wanted::Changed(after) => Some(view.newest(store, partition, id)?).filter(|newest| *newest > after),
            Wanted::UnreadGroups if matches!(member.standing, Standing::Invited { .. } | Standing::Declined { .. }) => {
                Some(member.changed)
            }
            Wanted::UnreadGroups => {
                let has_news = row.messages > member.seen || !member.mentions.is_empty();
                (has_news && member.is_member() && row.kind != ConversationKind::Direct).then_some(row.last_message_id)
            }
        })
    }
}

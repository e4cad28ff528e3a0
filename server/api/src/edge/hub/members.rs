//! A bounded cache of the members of busy conversations. Changes in the log keep it current.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::ops::Deref;
use std::sync::Arc;

use rove_core::conversation::{ReadError, read};
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_protocol::registry::Role;

/// Limit of cached memberships on a small machine. Each takes about 50 bytes: 25 MB in total.
pub(super) const CACHED_MEMBERSHIPS: usize = 500_000;

/// The number of versions. Conversations share them, so that uncached ones need no memory.
const VERSIONS: usize = 32;

/// The members of a conversation, with their roles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Group {
    roles: BTreeMap<AccountId, Role>,
    /// Whether the members show each other what they do. False in a direct conversation that one
    /// side has not accepted, or has blocked.
    pub(crate) mutual: bool,
}

pub(crate) type Members = Arc<Group>;

impl Group {
    /// Reads at most `limit` members. `None` if there is no such conversation.
    pub(crate) fn read(
        store: &impl StateRead,
        partition: PartitionId,
        id: ConversationId,
        limit: usize,
    ) -> Result<Option<Self>, ReadError> {
        let Some(row) = read::conversation(store, partition, id)? else { return Ok(None) };
        let members = read::members(store, partition, id, AccountId(0), limit)?;
        let roles = members.into_iter().map(|(account, row)| (account, row.role)).collect();
        Ok(Some(Self { roles, mutual: row.consent.is_mutual() }))
    }
}

impl From<BTreeMap<AccountId, Role>> for Group {
    fn from(roles: BTreeMap<AccountId, Role>) -> Self {
        Self { roles, mutual: true }
    }
}

impl Deref for Group {
    type Target = BTreeMap<AccountId, Role>;
    fn deref(&self) -> &Self::Target {
        &self.roles
    }
}

struct Entry {
    members: Members,
    /// Whether the entry was used since the clock hand last passed. If so, the hand spares it once.
    used: bool,
}

/// A second-chance cache, because most conversations are busy for a while and then quiet.
#[derive(Default)]
pub(super) struct MemberCache {
    entries: HashMap<ConversationId, Entry>,
    hand: VecDeque<ConversationId>,
    memberships: usize,
    limit: usize,
    /// Counts the changes of members.
    versions: [u64; VERSIONS],
}

fn slot(conversation: ConversationId) -> usize {
    usize::from(conversation.0[15]) % VERSIONS
}

impl MemberCache {
    pub(super) fn new(limit: usize) -> Self {
        Self { limit, ..Self::default() }
    }

    pub(super) fn get(&mut self, conversation: ConversationId) -> Option<Members> {
        let entry = self.entries.get_mut(&conversation)?;
        entry.used = true;
        Some(entry.members.clone())
    }

    pub(super) fn set_limit(&mut self, limit: usize) {
        self.limit = limit;
    }

    pub(super) fn clear(&mut self) {
        *self = Self { versions: self.versions.map(|version| version + 1), ..Self::new(self.limit) };
    }

    /// Returns a number that changes with the members of the conversation.
    pub(super) fn version(&self, conversation: ConversationId) -> u64 {
        self.versions[slot(conversation)]
    }

    /// Caches members that were read after [`MemberCache::version`] returned `version`, unless they
    /// may have changed since. A change that is stored but not published yet does no harm, because
    /// it can be applied twice.
    pub(super) fn insert_if_current(&mut self, conversation: ConversationId, members: Group, version: u64) -> Members {
        if self.version(conversation) == version { self.insert(conversation, members) } else { Arc::new(members) }
    }

    fn insert(&mut self, conversation: ConversationId, members: Group) -> Members {
        let members = Arc::new(members);
        self.memberships += members.len() + 1;
        let entry = Entry { members: members.clone(), used: false };
        match self.entries.insert(conversation, entry) {
            Some(old) => self.memberships -= old.members.len() + 1,
            None => self.hand.push_back(conversation),
        }
        self.evict();
        members
    }

    /// Applies a change of members, if the conversation is cached.
    pub(super) fn change(&mut self, conversation: ConversationId, changes: &[(AccountId, Role)]) {
        self.versions[slot(conversation)] += 1;
        let Some(entry) = self.entries.get_mut(&conversation) else { return };
        let members = &mut Arc::make_mut(&mut entry.members).roles;
        let before = members.len();
        for (account, role) in changes {
            if *role == Role::None {
                members.remove(account);
            } else {
                members.insert(*account, *role);
            }
        }
        self.memberships = self.memberships + members.len() - before;
        self.evict();
    }

    /// Records whether the members of a cached conversation show each other what they do.
    pub(super) fn set_mutual(&mut self, conversation: ConversationId, mutual: bool) {
        self.versions[slot(conversation)] += 1;
        if let Some(entry) = self.entries.get_mut(&conversation) {
            Arc::make_mut(&mut entry.members).mutual = mutual;
        }
    }

    fn evict(&mut self) {
        while self.memberships > self.limit && self.entries.len() > 1 {
            let Some(oldest) = self.hand.pop_front() else { return };
            let Some(entry) = self.entries.get_mut(&oldest) else { continue };
            if std::mem::take(&mut entry.used) {
                self.hand.push_back(oldest);
            } else if let Some(entry) = self.entries.remove(&oldest) {
                self.memberships -= entry.members.len() + 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conversation(id: u8) -> ConversationId {
        ConversationId([id; 16])
    }

    fn members(count: u64) -> Group {
        (1..=count).map(|id| (AccountId(id), Role::Member)).collect::<BTreeMap<_, _>>().into()
    }

    #[test]
    fn cached_members_follow_the_log() {
        let mut cache = MemberCache::new(100);
        cache.insert(conversation(1), members(2));
        let changes = [(AccountId(1), Role::None), (AccountId(9), Role::Admin)];
        cache.change(conversation(1), &changes);
        cache.change(conversation(2), &changes);
        let now = cache.get(conversation(1)).unwrap();
        assert_eq!(now.iter().collect::<Vec<_>>(), [(&AccountId(2), &Role::Member), (&AccountId(9), &Role::Admin)]);
        assert_eq!(cache.get(conversation(2)), None);
    }

    #[test]
    fn members_that_change_while_they_are_read_are_not_cached() {
        let changes: [fn(&mut MemberCache); 3] = [
            |cache| cache.change(conversation(1), &[(AccountId(1), Role::None)]),
            |cache| cache.set_mutual(conversation(1), false),
            MemberCache::clear,
        ];
        for change in changes {
            let mut cache = MemberCache::new(100);
            let version = cache.version(conversation(1));
            change(&mut cache);
            cache.insert_if_current(conversation(1), members(2), version);
            assert_eq!(cache.get(conversation(1)), None);
        }
    }

    #[test]
    fn the_cache_is_bounded_and_keeps_used_entries_longer() {
        let mut cache = MemberCache::new(30);
        cache.insert(conversation(1), members(9));
        cache.insert(conversation(2), members(9));
        cache.get(conversation(1));
        cache.insert(conversation(3), members(9));
        cache.insert(conversation(4), members(9));
        assert!(cache.memberships <= 30);
        assert!(cache.get(conversation(1)).is_some() && cache.get(conversation(2)).is_none());
        let held: usize = cache.entries.values().map(|entry| entry.members.len() + 1).sum();
        assert_eq!(held, cache.memberships);
    }

    #[test]
    fn a_conversation_larger_than_the_cache_is_cached_alone() {
        let mut cache = MemberCache::new(10);
        cache.insert(conversation(1), members(3));
        cache.insert(conversation(2), members(50));
        cache.insert(conversation(3), members(60));
        assert_eq!(cache.entries.len(), 1);
        assert!(cache.get(conversation(3)).is_some());
    }
}

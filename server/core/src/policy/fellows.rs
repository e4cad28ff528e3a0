//! Finds the *fellows* of an account: the present and former members of its conversations.
//!
//! The memberships of each account are sorted by conversation. The search intersects two such lists
//! in pages, and skips ahead in the denser one. So a pair costs at most about four rows for each
//! conversation of the account that has fewer, and ends at the first common conversation.

use std::collections::BTreeSet;

use rove_protocol::ids::{AccountId, ConversationId, PartitionId};

use crate::conversation::{MemberRow, ReadError, Standing, read};
use crate::store::StateRead;

/// Memberships in one scan. They take about as long as a few look-ups.
const PAGE: usize = 32;

/// A search in steps. It has no limit of its own, because a missed fellow would lose its name.
#[derive(Debug)]
pub struct FellowSearch {
    account: AccountId,
    partitions: u16,
    /// The undecided accounts. The search is at the last one.
    open: Vec<AccountId>,
    partition: PartitionId,
    after: Option<ConversationId>,
    found: BTreeSet<AccountId>,
}

/// The result of comparing two pages.
enum Compared {
    Fellow,
    NoneUpTo(ConversationId),
    NoneInPartition,
}

impl FellowSearch {
    pub fn new(account: AccountId, partitions: u16, wanted: impl IntoIterator<Item = AccountId>) -> Self {
        let open = wanted.into_iter().collect();
        Self { account, partitions, open, partition: PartitionId(1), after: None, found: BTreeSet::new() }
    }

    pub fn is_done(&self) -> bool {
        self.open.is_empty()
    }

    pub fn into_found(self) -> BTreeSet<AccountId> {
        self.found
    }

    /// Continues for about `budget` rows. Returns how many it has read.
    pub fn step(&mut self, store: &impl StateRead, budget: usize) -> Result<usize, ReadError> {
        let mut rows = 0;
        while rows < budget
            && let Some(other) = self.open.last().copied()
        {
            (self.partition, self.after) = match self.compare(store, other, &mut rows)? {
                Compared::NoneUpTo(id) => (self.partition, Some(id)),
                Compared::NoneInPartition if self.partition.0 < self.partitions => {
                    (PartitionId(self.partition.0 + 1), None)
                }
                last => {
                    let other = self.open.pop();
                    if matches!(last, Compared::Fellow) {
                        self.found.extend(other);
                    }
                    (PartitionId(1), None)
                }
            };
        }
        Ok(rows)
    }

    fn compare(&self, store: &impl StateRead, other: AccountId, rows: &mut usize) -> Result<Compared, ReadError> {
        let page = |account| read::memberships_after(store, self.partition, account, self.after, PAGE);
        let mut pages = [page(self.account)?, page(other)?];
        // A page that is not full reaches to the end of the partition.
        pages.sort_by_key(|page| (page.len() < PAGE, page.last().copied()));
        let [dense, sparse] = pages;
        *rows += 2 + dense.len() + sparse.len();
        let is_beyond = |id: &ConversationId| dense.get(PAGE - 1).is_some_and(|end| id > end);
        for id in sparse.iter().filter(|id| is_beyond(id) || dense.binary_search(id).is_ok()) {
            *rows += 2;
            if let Some(theirs) = read::member(store, self.partition, *id, other)?
                && let Some(own) = read::member(store, self.partition, *id, self.account)?
                && knows(&own, other, &theirs)
            {
                return Ok(Compared::Fellow);
            }
        }
        Ok(sparse.get(PAGE - 1).map_or(Compared::NoneInPartition, |end| Compared::NoneUpTo(*end)))
    }
}

/// Returns whether a conversation may show `other` to the account with the row `own`.
fn knows(own: &MemberRow, other: AccountId, theirs: &MemberRow) -> bool {
    if matches!(own.standing, Standing::Invited { by, .. } | Standing::Declined { by, .. } if by == other) {
        return true;
    }
    let took_part = theirs.is_member() || theirs.has_left();
    if own.is_member() {
        // Members see invited accounts, and those that ask to join.
        return took_part || theirs.standing != Standing::Joined;
    }
    // A row forgets its oldest stays, so an account that has returned may be an early author.
    own.has_left() && took_part && (Some(theirs.joined) <= own.left || !theirs.earlier.is_empty())
}

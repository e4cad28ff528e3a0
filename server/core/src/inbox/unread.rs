//! Finds the conversations in which an account has something unread.
//!
//! The first search reads all conversations of the account. If they are many, [`Published`] lists
//! the unread ones and later changes, and the next search reads only those.

use std::collections::BTreeSet;

use rove_protocol::ids::{AccountId, ConversationId, PartitionId};

use super::Published;
use crate::conversation::{ConversationRow, MemberRow, Mention, ReadError, read};
use crate::store::StateRead;

/// Limit of the unread conversations that are counted. No icon shows a larger number.
pub const UNREAD_CONVERSATIONS: usize = 1_000;
/// Limit of the conversations that one search reads: 20 new ones a day, for 13 years.
const CONVERSATIONS: usize = 100_000;

/// A conversation with unread messages or mentions that the account can see.
#[derive(Debug)]
pub struct Unread {
    pub id: ConversationId,
    pub row: ConversationRow,
    pub member: MemberRow,
    pub messages: u64,
    /// Also has the first unread reply of each followed thread.
    pub mentions: Vec<Mention>,
}

/// Visits the unread conversations until `visit` returns false. `blocked` has the accounts that
/// this one blocks, ascending. Returns false if the account has too many conversations.
pub fn unread(
    store: &impl StateRead,
    published: &Published,
    (account, blocked): (AccountId, &[AccountId]),
    visit: &mut dyn FnMut(Unread) -> bool,
) -> Result<bool, ReadError> {
    let has_blocked = |other: AccountId| blocked.binary_search(&other).is_ok();
    let mut budget = CONVERSATIONS;
    for partition in published.partitions() {
        let at = published.id(partition);
        let (ticket, ids) = candidates(store, published, partition, account, budget)?;
        let Some(left) = budget.checked_sub(ids.len()) else { return Ok(false) };
        budget = left;
        let mut listed = Vec::new();
        for id in ids {
            let Some(member) = read::member(store, partition, id, account)?.filter(MemberRow::is_member) else {
                continue;
            };
            let Some(row) = read::conversation(store, partition, id)? else { continue };
            // The list must not depend on blocks, which end without a change of this conversation.
            if row.unread(account, &member) == 0 && row.mentions(account, &member).is_empty() {
                continue;
            }
            listed.push(id);
            let mentions = read::wanted_mentions(store, (partition, id), &row, (account, &member), &has_blocked)?;
            let messages = read::unread(store, (partition, id), &row, (account, &member), blocked)?;
            if (messages > 0 || !mentions.is_empty()) && !visit(Unread { id, row, member, messages, mentions }) {
                return Ok(true);
            }
        }
        if let Some(ticket) = ticket {
            published.found_unread(partition, (account, ticket), at, listed);
        }
    }
    Ok(true)
}

/// Returns the ticket of a followed account, and its conversations that may be unread.
fn candidates(
    store: &impl StateRead,
    published: &Published,
    partition: PartitionId,
    account: AccountId,
    budget: usize,
) -> Result<(Option<u64>, BTreeSet<ConversationId>), ReadError> {
    if let Some((ticket, ids)) = published.unread(partition, account) {
        return Ok((Some(ticket), ids));
    }
    let first = read::memberships_after(store, partition, account, None, published.limits.many)?;
    if first.len() < published.limits.many {
        return Ok((None, first.into_iter().collect()));
    }
    // The scan must begin after this call, or it would miss a conversation that is added between.
    let ticket = published.follow(partition, account);
    Ok((ticket, read::memberships_after(store, partition, account, None, budget + 1)?.into_iter().collect()))
}

#[cfg(test)]
mod tests {
    use rove_protocol::registry::Role;
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;
    use crate::command::ConversationCommand;
    use crate::conversation::tests::support::*;
    use crate::inbox::{Changes, SearchLimits};

    #[test]
    fn the_list_of_a_followed_account_finds_what_a_full_search_finds() {
        for seed in 0..20_u8 {
            let limits = SearchLimits { page: 4, many: 3, accounts: 1 + usize::from(seed % 2), changes: 6 };
            let mut world = World::raised();
            let published = Published::new(PARTITION.0, limits);
            let mut groups: Vec<(ConversationId, u64)> = Vec::new();
            for step in 0..200 {
                let [what, which, look, ..] = xxh3_64(&[seed, step]).to_le_bytes().map(usize::from);
                let chosen = which.checked_rem(groups.len()).map(|at| &mut groups[at]);
                match (what % 16, chosen) {
                    (0, _) | (_, None) => {
                        let nonce = [step; 16];
                        let title = String::new();
                        let members = vec![(bob().account, Role::Member)];
                        let created =
                            world.run(ConversationCommand::CreateGroup { actor: alice(), nonce, title, members });
                        groups.push((found(&created), 0));
                    }
                    (1, Some((id, _))) => _ = world.change(alice(), *id, &[(bob(), Role::None)]),
                    (2..=3, Some((id, _))) => _ = world.change(alice(), *id, &[(bob(), Role::Member)]),
                    (4..=9, Some((id, posts))) => {
                        *posts += 1;
                        world.say(*id, alice(), *posts, "hi");
                    }
                    (_, Some((id, _))) => {
                        let read = world.conversation(*id).head;
                        world.run(ConversationCommand::MarkRead { conversation: *id, account: bob().account, read });
                    }
                }
                let changes = Changes::of(&std::mem::take(&mut world.effects));
                published.record(PARTITION, &changes, |_, _| Some(vec![alice().account, bob().account]));
                published.raise(PARTITION, changes.newest);
                let Some(person) = [bob(), bob(), bob(), alice()].get(look % 16).copied() else { continue };
                let mut found = BTreeSet::new();
                let mut note = |one: Unread| found.insert((one.id, one.messages));
                assert!(unread(&world.store, &published, (person.account, &[]), &mut note).unwrap());
                let joined = groups.iter().filter(|(id, _)| world.member(*id, person).unwrap().is_member());
                let all = joined.map(|(id, _)| (*id, world.unread(*id, person))).filter(|(_, count)| *count > 0);
                assert_eq!(found, all.collect(), "seed {seed}, step {step}");
            }
        }
    }
}

//! Decides whose presence an account may see: that of accounts with which it shares a conversation,
//! unless they show it to fewer accounts, or one blocks the other.

use std::collections::BTreeSet;

use rove_core::conversation::{ReadError, read};
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_protocol::registry::{Audience, ConversationKind, ErrorCode};

use super::requests::control;
use super::session::Session;

/// Limit of look-ups in one check: about 0.1 s. Accounts not found by then look offline.
const ROWS: usize = 20_000;
/// The rows of a scan that take as long as one look-up.
const KEYS_PER_ROW: usize = 4;
/// The conversations of an account in a partition that count as few. Most accounts have fewer.
const FEW: usize = 16;

/// Returns those of `wanted` that show their presence to the session's account now.
pub(super) async fn shown(session: &Session, wanted: BTreeSet<AccountId>) -> Result<BTreeSet<AccountId>, ErrorCode> {
    let account = session.account();
    let partitions = session.node.partitions();
    let hub = session.edge.hub.clone();
    let audience = move |other| match hub.privacy(other).presence {
        audience @ (Audience::Conversations | Audience::Contacts) if !hub.are_apart(account, other) => audience,
        _ => Audience::Nobody,
    };
    let node = session.node.clone();
    let partition_of = move |id| node.partition_of(id);
    let read = session.node.read(move |state| shared(state, partitions, &partition_of, account, wanted, &audience));
    control::state(read.await)
}

/// Checks direct conversations first, whose ids are known, and then groups.
/// `audience` tells to whom another account shows its presence.
fn shared(
    store: &impl StateRead,
    partitions: u16,
    partition_of: &impl Fn(ConversationId) -> PartitionId,
    account: AccountId,
    mut wanted: BTreeSet<AccountId>,
    audience: &dyn Fn(AccountId) -> Audience,
) -> Result<BTreeSet<AccountId>, ReadError> {
    let mut found = BTreeSet::new();
    let is_contact = |other| -> Result<bool, ReadError> {
        let id = ConversationId::direct(account, other);
        let row = read::conversation(store, partition_of(id), id)?;
        Ok(row.is_some_and(|row| row.consent.is_mutual() && row.member_count > 0))
    };
    wanted.retain(|other| *other == account || audience(*other) != Audience::Nobody);
    for other in &wanted {
        if *other == account || is_contact(*other)? {
            found.insert(*other);
        }
    }
    wanted.retain(|other| !found.contains(other) && audience(*other) == Audience::Conversations);
    let mut search = Search { store, account, wanted, found, budget: ROWS };
    for partition in (1..=partitions).map(PartitionId) {
        search.partition(partition)?;
    }
    Ok(search.found)
}

/// A search for the groups that an account shares with others.
struct Search<'a, S> {
    store: &'a S,
    account: AccountId,
    wanted: BTreeSet<AccountId>,
    found: BTreeSet<AccountId>,
    /// The rows that may still be read.
    budget: usize,
}

impl<S: StateRead> Search<'_, S> {
    /// Looks at the account's own conversations. If these are many, it looks at those of the other
    /// accounts that have fewer.
    fn partition(&mut self, partition: PartitionId) -> Result<(), ReadError> {
        let mut limit = FEW + self.wanted.len();
        // The limit grows until one of two lists is complete, so the shorter list decides the cost.
        let mut open = self.wanted.clone();
        while !open.is_empty() && self.budget > 0 {
            if let Some(own) = self.conversations(partition, self.account, limit)? {
                return own.into_iter().try_for_each(|id| self.group(partition, id, &mut open));
            }
            for other in open.clone() {
                // All these lists together may cost about as much as the own one.
                let Some(theirs) = self.conversations(partition, other, FEW.max(limit / open.len()))? else { continue };
                let mut only = BTreeSet::from([other]);
                theirs.into_iter().try_for_each(|id| self.group(partition, id, &mut only))?;
                open.remove(&other);
            }
            limit *= 4;
        }
        Ok(())
    }

    /// Returns the conversations that an account is or was in. `None` if there are more than
    /// `limit`.
    fn conversations(
        &mut self,
        partition: PartitionId,
        account: AccountId,
        limit: usize,
    ) -> Result<Option<Vec<ConversationId>>, ReadError> {
        let mut ids = Vec::new();
        read::memberships(self.store, partition, account, &mut |id| {
            ids.push(id);
            ids.len() <= limit
        })?;
        self.spend(1 + ids.len() / KEYS_PER_ROW);
        Ok((ids.len() <= limit).then_some(ids))
    }

    /// Finds those of `open` that are in this conversation, if it is a group of the account.
    fn group(
        &mut self,
        partition: PartitionId,
        id: ConversationId,
        open: &mut BTreeSet<AccountId>,
    ) -> Result<(), ReadError> {
        if open.is_empty() || self.budget == 0 {
            return Ok(());
        }
        let store = self.store;
        let is_member =
            |who| Ok::<_, ReadError>(read::member(store, partition, id, who)?.is_some_and(|row| row.is_member()));
        self.spend(1);
        let row = read::conversation(store, partition, id)?.filter(|row| row.kind != ConversationKind::Direct);
        let Some(row) = row else { return Ok(()) };
        self.spend(1);
        if !is_member(self.account)? {
            return Ok(());
        }
        let mut here = Vec::new();
        if (row.member_count as usize) < open.len() * KEYS_PER_ROW {
            self.spend(1 + row.member_count as usize / KEYS_PER_ROW);
            let members = read::members(store, partition, id, AccountId(0), usize::MAX)?;
            here.extend(members.into_iter().map(|(member, _)| member).filter(|member| open.contains(member)));
        } else {
            self.spend(open.len());
            for other in open.iter().copied() {
                here.extend(is_member(other)?.then_some(other));
            }
        }
        for other in here {
            open.remove(&other);
            self.wanted.remove(&other);
            self.found.insert(other);
        }
        Ok(())
    }

    fn spend(&mut self, rows: usize) {
        self.budget = self.budget.saturating_sub(rows);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rove_core::command::{Actor, Batch, ConversationCommand, Envelope, Origin};
    use rove_core::conversation::PartitionMachine;
    use rove_core::store::{CountingStore, MemoryStore, StateStore as _};
    use rove_protocol::ids::DeviceId;
    use rove_protocol::registry::Role;

    use super::*;

    const ALICE: AccountId = AccountId(1);

    fn store(commands: &[ConversationCommand]) -> MemoryStore {
        let store = MemoryStore::default();
        let mut machine = PartitionMachine::load(&store, PartitionId(1)).unwrap();
        let envelope =
            |command: &ConversationCommand| Envelope { origin: Origin::NONE, command: command.encode().into() };
        let batch = Batch { time_ms: 1, commands: commands.iter().map(envelope).collect() };
        machine.apply(&store, 1, &batch.encode(), &mut Vec::new()).unwrap();
        store.write(&machine.take_batch()).unwrap();
        store
    }

    fn actor() -> Actor {
        Actor { account: ALICE, device: DeviceId(1) }
    }

    fn check(store: &impl StateRead, account: AccountId, wanted: &[u64]) -> Vec<u64> {
        let wanted = wanted.iter().map(|id| AccountId(*id)).collect();
        let audience = |of: AccountId| if of == AccountId(5) { Audience::Contacts } else { Audience::Conversations };
        let found = shared(store, 1, &|_| PartitionId(1), account, wanted, &audience).unwrap();
        found.into_iter().map(|account| account.0).collect()
    }

    /// Alice has many direct conversations, and a group with account 2. Account 3 has left it.
    fn popular(conversations: u64) -> MemoryStore {
        let direct = |peer: u64| ConversationCommand::CreateDirect { actor: actor(), peer: AccountId(100 + peer) };
        let mut commands: Vec<_> = (0..conversations).map(direct).collect();
        let title = String::new();
        let members = [2, 3].map(|id| (AccountId(id), Role::Member)).to_vec();
        commands.push(ConversationCommand::CreateGroup { actor: actor(), nonce: [1; 16], title, members });
        let conversation = ConversationId::group(ALICE, [1; 16]);
        let changes = vec![(AccountId(3), Role::None)];
        commands.push(ConversationCommand::ChangeMembers { actor: actor(), conversation, changes });
        store(&commands)
    }

    #[test]
    fn a_check_costs_as_much_as_the_account_with_fewer_conversations() {
        let rows = [1_000, 10_000].map(|conversations| {
            let store = CountingStore::new(popular(conversations));
            assert_eq!(check(&store, ALICE, &[3]), [0u64; 0]);
            let rows = store.rows();
            assert_eq!(check(&store, ALICE, &[2, 3, 4, 100]), [2, 100]);
            assert_eq!((check(&store, AccountId(2), &[1]), check(&store, AccountId(3), &[1])), (vec![1], vec![]));
            rows
        });
        println!("rows of a check: {rows:?}");
        assert!(rows[0] == rows[1] && rows[1] < 40, "{rows:?}");
    }

    #[test]
    fn two_accounts_with_many_conversations_find_their_group() {
        let bob = Actor { account: AccountId(2), device: DeviceId(2) };
        let direct = |actor, peer: u64| ConversationCommand::CreateDirect { actor, peer: AccountId(100 + peer) };
        let mut commands: Vec<_> = (0..300).flat_map(|peer| [direct(actor(), peer), direct(bob, peer)]).collect();
        assert_eq!(check(&store(&commands), ALICE, &[2]), [0u64; 0]);
        let title = String::new();
        let members = vec![(bob.account, Role::Member)];
        commands.push(ConversationCommand::CreateGroup { actor: actor(), nonce: [1; 16], title, members });
        assert_eq!(check(&store(&commands), ALICE, &[2, 3]), [2]);
    }

    #[test]
    fn an_account_sees_only_those_it_shares_a_conversation_with() {
        let store = store(&[
            ConversationCommand::CreateDirect { actor: actor(), peer: AccountId(2) },
            ConversationCommand::CreateGroup {
                actor: actor(),
                nonce: [1; 16],
                title: "group".to_owned(),
                members: vec![(AccountId(3), Role::Member), (AccountId(4), Role::Member)],
            },
            ConversationCommand::ChangeMembers {
                actor: actor(),
                conversation: ConversationId::group(ALICE, [1; 16]),
                changes: BTreeMap::from([(AccountId(4), Role::None)]).into_iter().collect(),
            },
        ]);
        assert_eq!(check(&store, ALICE, &[2, 3, 4, 5]), [2, 3]);
        assert_eq!(check(&store, AccountId(3), &[1, 2, 4]), [1]);
        assert_eq!(check(&store, AccountId(4), &[1, 3]), [0u64; 0], "a removed member");
        assert_eq!(check(&store, AccountId(9), &[1, 2, 3]), [0u64; 0]);
    }
}

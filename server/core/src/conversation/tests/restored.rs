//! A model of the journal of the backups: whatever happens after a backup, the restored partition
//! gives no access that the original has ended.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::{JoinLink, Right, Settings};
use rove_protocol::registry::{Audience, Role, Setting};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::support::{PARTITION, World, change_command, person};
use crate::command::{ConversationCommand, GroupChange};
use crate::conversation::read::access::{ConversationAccess, ConversationSubject, page};
use crate::conversation::{MemberRow, PartitionMachine, history, read};
use crate::store::{MemoryStore, Op, StateRead, StateStore as _, StoreError};
use crate::versioned::RowField;

const PEOPLE: u64 = 5;

type Journal = BTreeMap<ConversationSubject, ConversationAccess>;

/// A thin replica during a restore, which has no node to ask.
struct WithoutHistory<'a>(&'a MemoryStore);

impl StateRead for WithoutHistory<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        assert!(!history::is_history(key), "{key:?}");
        self.0.get(key)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        descending: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), StoreError> {
        assert_eq!(history::covers(from, to), history::Covers::Shared);
        self.0.scan(from, to, descending, visit)
    }

    fn is_thin(&self, _: PartitionId) -> bool {
        true
    }
}

fn snapshot(store: &MemoryStore) -> Journal {
    let mut all = Journal::new();
    let mut next = Some(Vec::new());
    while let Some(from) = next {
        let page = page(store, PARTITION, &from, 2).unwrap();
        all.extend(page.records.into_iter().map(|record| (record.subject(), record)));
        next = page.next;
    }
    all
}

fn rows(store: &MemoryStore) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut rows = BTreeMap::new();
    store.scan(&[0], &[0xff], false, &mut |key, value| rows.insert(key.to_vec(), value.to_vec()).is_none()).unwrap();
    rows
}

fn random_command(conversation: ConversationId, below: &mut impl FnMut(u64) -> u64) -> ConversationCommand {
    let actor = person(1 + below(PEOPLE).min(below(PEOPLE)));
    let other = person(1 + below(PEOPLE));
    let role = [Role::None, Role::None, Role::ReadOnly, Role::Member, Role::Admin, Role::Owner];
    let role = role[usize::try_from(below(6)).unwrap()];
    let secret = [1 + u8::from(below(2) == 0); 16];
    let is_on = below(2) == 0;
    let set =
        |field| ConversationCommand::ChangeSettings { actor, conversation, changes: vec![RowField::from(&field)] };
    match below(43) {
        0 if is_on => ConversationCommand::Group { conversation, change: GroupChange::Delete { by: actor.account } },
        0..12 => change_command(actor, conversation, &[(other, role)]),
        12..16 => ConversationCommand::Ask {
            strangers: vec![other.account],
            command: Box::new(change_command(actor, conversation, &[(other, Role::Member)])),
        },
        16..19 => ConversationCommand::Answer { actor: other, conversation, accept: is_on },
        19..23 => ConversationCommand::Join { actor: other, conversation, secret },
        23..26 => set(Setting::Link.to(&JoinLink { secret, until_ms: 0, max_uses: 2, used: 0, approval: false })),
        26 => set(Setting::Link.to_default()),
        27..30 => set(Settings::open_field(is_on)),
        30..33 => set(if is_on { Setting::History.to(&true) } else { Setting::History.to_default() }),
        33..35 => set(Right::Add.setting().to(&role)),
        35..39 => ConversationCommand::Block { actor, peer: other.account, blocked: is_on },
        39..42 => set(if is_on { Setting::Keep.to(&(3_600_u64 << below(2))) } else { Setting::Keep.to_default() }),
        _ => ConversationCommand::SetPrivacy { actor, presence: Audience::Conversations, activity: is_on },
    }
}

/// Runs a command, and adds the records that the node would write.
fn run_with_journal(world: &mut World, command: ConversationCommand, journal: &mut Journal) {
    let before = rows(&world.store);
    world.run(command);
    let written = rows(&world.store).into_iter().filter(|(key, value)| before.get(key) != Some(value));
    let mut subjects: Vec<_> = written.filter_map(|(key, _)| ConversationSubject::of_key(&key)).collect();
    for effect in &world.effects {
        ConversationSubject::of_effect(effect, |subject| subjects.push(subject));
    }
    for subject in subjects {
        journal.extend(subject.read(&world.store, PARTITION).unwrap().map(|record| (subject, record)));
    }
}

fn check_group(restored: &MemoryStore, world: &World, id: ConversationId, seed: u64) {
    let row = read::conversation(restored, PARTITION, id).unwrap().unwrap();
    let last = world.conversation(id);
    assert_eq!(row.is_deleted(), last.is_deleted(), "{seed}");
    if row.is_deleted() {
        return;
    }
    assert!(row.is_open() <= last.is_open() && row.shares_history() <= last.shares_history(), "{seed}");
    assert!(row.settings().link().is_none_or(|link| Some(link) == last.settings().link()), "{seed}");
    assert_eq!(row.settings().get(Right::Add.setting()), last.settings().get(Right::Add.setting()), "{seed}");
    assert!(last.keep_s().is_none() || row.keep_s() == last.keep_s(), "{seed}");
    let members = read::members(restored, PARTITION, id, AccountId(0), 99).unwrap();
    let owners = members.iter().filter(|(_, member)| member.role == Role::Owner).count();
    assert_eq!((row.member_count as usize, row.owner_count as usize), (members.len(), owners), "{seed}");
    assert!(members.is_empty() || owners > 0, "{seed}");
    for actor in (1..=PEOPLE).map(person) {
        let member = read::member(restored, PARTITION, id, actor.account).unwrap().unwrap_or_else(MemberRow::outside);
        let last = world.member(id, actor).unwrap_or_else(MemberRow::outside);
        let is_heir = member.role == Role::Owner && owners == 1 && last.is_member();
        assert!(member.role <= last.role || is_heir, "{seed}");
        assert!(member.inviter().is_none() || last.inviter().is_some() || last.is_member(), "{seed}");
        let author = |left| world.events(id).into_iter().find(|event| event.seq == left).map(|event| event.author);
        let was_removed = last.left.is_some_and(|left| left > Seq(0) && author(left) != Some(actor.account));
        assert!(!was_removed || member.needs_admin(member.left != last.left), "{seed}");
    }
}

#[test]
fn a_restored_partition_gives_no_access_that_has_ended_since_its_backup() {
    for seed in 0..300 {
        let mut count = 0_u64;
        let mut below = |bound: u64| {
            count += 1;
            xxh3_64_with_seed(&count.to_be_bytes(), seed) % bound
        };
        let mut world = World::raised();
        let id = world.group(person(1), &[(person(2), Role::Admin), (person(3), Role::Member)]);
        for _ in 0..15 {
            world.run(random_command(id, &mut below));
        }
        let (restored, _) = world.replay(1);
        let backup = snapshot(&restored);
        let mut journal = backup.clone();
        for _ in 0..15 {
            run_with_journal(&mut world, random_command(id, &mut below), &mut journal);
        }
        if world.conversation(id).keep_s().is_none() {
            // A snapshot lacks a timer that is off, or whose group is deleted.
            journal.remove(&ConversationSubject::Timer(id));
        }
        assert_eq!(journal, snapshot(&world.store), "{seed}: a change was not noticed");

        let changed: Vec<_> = journal.values().filter(|new| backup.get(&new.subject()) != Some(new)).cloned().collect();
        let apply = || {
            let machine = PartitionMachine::load(&restored, PARTITION).unwrap();
            machine.end_access(&WithoutHistory(&restored), &changed, world.now_ms).unwrap()
        };
        restored.write(&apply()).unwrap();
        assert_eq!(apply().ops, Vec::<Op>::new(), "{seed}: a repeat");
        check_group(&restored, &world, id, seed);
        for record in journal.values() {
            if matches!(record, ConversationAccess::Block(.., true) | ConversationAccess::Privacy(..)) {
                assert_eq!(record.subject().read(&restored, PARTITION).unwrap().as_ref(), Some(record), "{seed}");
            }
        }
    }
}

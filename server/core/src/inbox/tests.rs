mod blocks;
mod last_lines;

use std::cell::Cell;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, DeviceId, MessageId, NodeId, Seq};
use rove_protocol::message::{InboxLine, InboxOpen, PartitionCursor};
use rove_protocol::registry::Role;

use super::dirty::{BURST_MS, CONVERSATIONS, GATHER_MS, GRID_MS, QUIET_MS, YOUNG_MS};
use super::*;
use crate::apply_version::ApplyVersions;
use crate::cluster::placement::ShardMap;
use crate::command::{Actor, Batch, ConversationCommand, Envelope, Gate, Origin};
use crate::conversation::tests::support::{message, post_command, writer_of};
use crate::conversation::{PartitionMachine, read};
use crate::fanout::{Accounts, Held};
use crate::store::{MemoryStore, StateRead, StateStore, StoreError};

const PARTITION: PartitionId = PartitionId(1);
const ALICE: AccountId = AccountId(1);
const BOB: AccountId = AccountId(2);
const CAROL: AccountId = AccountId(3);
const LIMITS: SearchLimits = SearchLimits { page: 16, many: 12, accounts: 2, changes: 4 };

/// A store that counts the rows that are read.
#[derive(Default)]
struct Counting {
    store: MemoryStore,
    rows: Cell<usize>,
}

impl StateRead for Counting {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.rows.update(|rows| rows + 1);
        self.store.get(key)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        descending: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), StoreError> {
        self.store.scan(from, to, descending, &mut |key, value| {
            self.rows.update(|rows| rows + 1);
            visit(key, value)
        })
    }
}

/// A node with one partition, and the dirty set of Bob's session.
struct Node {
    state: Counting,
    machine: PartitionMachine,
    published: Published,
    dirty: Dirty,
    now_ms: u64,
    groups: u128,
}

impl Node {
    fn new() -> Self {
        let state = Counting::default();
        let machine = PartitionMachine::load(&state.store, PARTITION).unwrap();
        let published = Published::new(1, LIMITS);
        let mut node = Self { state, machine, published, dirty: Dirty::new(0), now_ms: YOUNG_MS, groups: 0 };
        node.run(&ConversationCommand::Gate { number: 1, gate: Gate::ApplyVersion(ApplyVersions::THIS.highest) });
        node
    }

    fn write(&mut self, command: &ConversationCommand) -> Changes {
        let origin = Origin { node: NodeId(1), ticket: 1 };
        let commands = vec![Envelope { origin, command: command.encode().into() }];
        let entry = Batch { time_ms: 1_700_000_000_000, commands }.encode();
        let mut effects = Vec::new();
        self.machine.apply(&self.state.store, self.machine.applied() + 1, &entry, &mut effects).unwrap();
        self.state.store.write(&self.machine.take_batch()).unwrap();
        Changes::of(&effects)
    }

    fn publish(&mut self, changes: &Changes) {
        let members = |id| {
            let members = read::members(&self.state.store, PARTITION, id, AccountId(0), usize::MAX).unwrap();
            members.into_iter().map(|(account, _)| account)
        };
        let among = |id, accounts: &dyn Accounts| Some(members(id).filter(|one| accounts.has(*one)).collect());
        self.published.record(PARTITION, changes, among);
        for (id, (_, change)) in changes.of_members.iter().filter(|(id, _)| members(**id).any(|one| one == BOB)) {
            self.dirty.mark((PARTITION, *id), *change, Held::Closed, self.now_ms);
        }
        for (_, id, _, change) in changes.of_accounts.iter().filter(|(account, ..)| *account == BOB) {
            self.dirty.mark((PARTITION, *id), *change, Held::Closed, self.now_ms);
        }
        self.published.raise(PARTITION, changes.newest);
    }

    fn run(&mut self, command: &ConversationCommand) {
        let changes = self.write(command);
        self.publish(&changes);
    }

    /// Creates groups of Alice and another account.
    fn groups(&mut self, member: AccountId, count: usize) -> Vec<ConversationId> {
        let create = |_| {
            self.groups += 1;
            let nonce = self.groups.to_be_bytes();
            let members = vec![(member, Role::Member)];
            self.run(&ConversationCommand::CreateGroup { actor: alice(), nonce, title: "group".to_owned(), members });
            ConversationId::group(ALICE, nonce)
        };
        (0..count).map(create).collect()
    }

    fn open(&mut self, cursor: MessageId) -> Inbox {
        self.dirty = Dirty::new(0);
        let cursors = vec![PartitionCursor { partition: PARTITION, message_id: cursor }].into();
        Inbox::new(BOB, &InboxOpen { cursors }, &self.published)
    }

    fn poll(&mut self, inbox: &mut Inbox) -> Step {
        inbox.poll(&mut self.dirty, &self.published, self.now_ms)
    }

    fn read(&self, inbox: &mut Inbox, all_located: &[Located]) -> Vec<InboxLine> {
        let wanted: Vec<_> = all_located.iter().map(|located| (*located, Held::Closed)).collect();
        inbox.read(entries(&self.state, &ShardMap::even(1), BOB, &wanted, &[]).unwrap())
    }

    /// Serves the inbox until it waits. Returns the entries, and whether `InboxSynced` came last.
    fn serve(&mut self, inbox: &mut Inbox) -> (Vec<InboxLine>, bool) {
        let mut lines = Vec::new();
        let mut is_synced = false;
        loop {
            match self.poll(inbox) {
                Step::Search(mut search) => {
                    let found = search.page(&self.state, &self.published).unwrap();
                    assert!(found.len() <= LIMITS.page);
                    inbox.searched(search, found);
                }
                Step::Read(all_located) => {
                    lines.extend(self.read(inbox, &all_located));
                    is_synced = false;
                }
                Step::Synced(_) => is_synced = true,
                Step::CatchUp(partition) => inbox.caught_up(partition, false, self.now_ms),
                Step::Wait(_) => return (lines, is_synced),
            }
        }
    }

    /// Connects Bob. Returns the conversations of his entries, ascending, and the rows read.
    fn connect(&mut self, cursor: MessageId) -> (Vec<ConversationId>, usize) {
        self.state.rows.set(0);
        let mut inbox = self.open(cursor);
        let (lines, is_synced) = self.serve(&mut inbox);
        assert!(is_synced);
        (sorted(lines.iter().map(|line| line.conversation).collect()), self.state.rows.get())
    }

    /// Returns Bob's inbox after it has sent everything.
    fn synced(&mut self) -> Inbox {
        let mut inbox = self.open(MessageId(0));
        assert!(self.serve(&mut inbox).1);
        inbox
    }

    fn newest(&self) -> MessageId {
        self.published.id(PARTITION)
    }
}

fn alice() -> Actor {
    Actor { account: ALICE, device: DeviceId(1) }
}

fn sorted(mut ids: Vec<ConversationId>) -> Vec<ConversationId> {
    ids.sort_unstable();
    ids
}

fn set_role(conversation: ConversationId, account: AccountId, role: Role) -> ConversationCommand {
    ConversationCommand::ChangeMembers { actor: alice(), conversation, changes: vec![(account, role)] }
}

/// Returns a command that appends an event: it adds an account.
fn event(conversation: ConversationId, number: u64) -> ConversationCommand {
    set_role(conversation, AccountId(100 + number), Role::Member)
}

fn located(number: u128) -> Located {
    (PARTITION, ConversationId(number.to_be_bytes()))
}

#[test]
fn only_what_a_stream_has_told_is_gathered() {
    let now_ms = YOUNG_MS + 1;
    let wait = |change, held| {
        let mut dirty = Dirty::new(0);
        assert!(dirty.mark(located(1), change, held, now_ms));
        dirty.due_ms().unwrap() - now_ms
    };
    for (change, held) in
        [(Change::Post, Held::Live), (Change::Read(Seq(2)), Held::Live), (Change::Read(Seq(2)), Held::Pull)]
    {
        assert!((GATHER_MS..GATHER_MS + GRID_MS).contains(&wait(change, held)));
    }
    let others = [(Change::Post, Held::Pull), (Change::Post, Held::Closed), (Change::Read(Seq(2)), Held::Closed)];
    for (change, held) in others.into_iter().chain([(Change::Shared, Held::Live), (Change::Own, Held::Live)]) {
        assert_eq!(wait(change, held), 0, "{change:?} {held:?}");
    }
    let mut young = Dirty::new(0);
    young.mark(located(1), Change::Read(Seq(2)), Held::Live, 5);
    assert_eq!(young.due_ms(), Some(5));
}

#[test]
fn a_change_tells_whether_a_message_has_moved_the_read_position() {
    let mut node = Node::new();
    let id = node.groups(BOB, 1)[0];
    // Bob's post is applied before his mark for Alice's message.
    for (account, read) in [(ALICE, Some(Seq(2))), (BOB, None)] {
        let actor = Actor { account, device: DeviceId(account.0) };
        let changes = node.write(&post_command(id, actor, writer_of(actor), &message(1, "hi")));
        assert_eq!(changes.of_members[&id].1, Change::Message(account, actor.device, read));
    }
}

#[test]
fn only_what_a_quiet_stream_has_told_in_full_waits_long() {
    let own = Actor { account: BOB, device: DeviceId(1) };
    let other = AccountId(77);
    for (change, wait_ms) in [
        (Change::Read(Seq(5)), QUIET_MS),
        (Change::Read(Seq(6)), GATHER_MS),
        (Change::Message(other, DeviceId(3), Some(Seq(9))), QUIET_MS),
        (Change::Message(BOB, DeviceId(1), Some(Seq(6))), QUIET_MS),
        (Change::Message(BOB, DeviceId(1), Some(Seq(7))), GATHER_MS),
        (Change::Message(BOB, DeviceId(1), None), GATHER_MS),
        (Change::Message(other, DeviceId(3), None), QUIET_MS),
        (Change::Message(BOB, DeviceId(2), Some(Seq(6))), GATHER_MS),
        (Change::Post, GATHER_MS),
        (Change::Shared, 0),
        (Change::Own, 0),
    ] {
        let mut dirty = Dirty::new(0);
        dirty.mark(located(1), change, Held::Quiet(own, Seq(5)), YOUNG_MS);
        assert_eq!(dirty.due_ms(), Some(YOUNG_MS + wait_ms), "{change:?}");
    }
}

#[test]
fn a_quiet_entry_waits_for_other_news_or_its_stream() {
    let quiet = Held::Quiet(Actor { account: BOB, device: DeviceId(1) }, Seq(5));
    let ends: [fn(&mut Dirty) -> bool; 2] =
        [|dirty| dirty.mark(located(2), Change::Post, Held::Closed, YOUNG_MS), |dirty| dirty.end_wait(located(1).1)];
    for end in ends {
        let mut dirty = Dirty::new(0);
        dirty.mark(located(1), Change::Read(Seq(5)), quiet, YOUNG_MS);
        assert!(!dirty.is_due(YOUNG_MS) && end(&mut dirty) && dirty.is_due(YOUNG_MS));
        assert!(dirty.take(YOUNG_MS).conversations.contains(&located(1)));
    }
}

#[test]
fn gathered_changes_wake_once_and_do_not_raise_the_version() {
    let mut dirty = Dirty::new(0);
    let wakes = (0..100).filter(|ms| dirty.mark(located(1), Change::Post, Held::Live, YOUNG_MS + ms)).count();
    assert_eq!((wakes, dirty.version(YOUNG_MS + 100)), (1, 0));
    assert!(!dirty.end_wait(located(2).1) && dirty.end_wait(located(1).1));
    assert_eq!(dirty.version(YOUNG_MS + 100), 1);
    assert_eq!(dirty.take(YOUNG_MS + 100).conversations.len(), 1);
    assert_eq!((dirty.version(u64::MAX), dirty.due_ms()), (1, None));
}

#[test]
fn a_burst_merges_but_does_not_delay_another_conversation() {
    let mut dirty = Dirty::new(0);
    dirty.mark(located(1), Change::Post, Held::Closed, 10);
    dirty.take(10);
    dirty.mark(located(1), Change::Post, Held::Closed, 11);
    assert_eq!(dirty.due_ms(), Some(10 + BURST_MS));
    assert!(dirty.mark(located(2), Change::Post, Held::Closed, 12));
    assert_eq!(dirty.due_ms(), Some(12));
}

#[test]
fn a_full_dirty_set_lists_partitions() {
    let mut dirty = Dirty::new(0);
    for number in 0..5_000 {
        dirty.mark(located(number), Change::Post, Held::Closed, 0);
    }
    let taken = dirty.take(0);
    assert!(taken.conversations.len() <= CONVERSATIONS && taken.partitions == [PARTITION].into());
}

#[test]
fn refused_reads_are_repeated_after_longer_and_longer_waits() {
    let mut node = Node::new();
    let groups = node.groups(BOB, 2);
    let mut inbox = node.open(MessageId(0));
    let mut waits = Vec::new();
    for _ in 0..100 {
        assert!(matches!(node.poll(&mut inbox), Step::Search(_)));
        inbox.refused(node.now_ms);
        let Step::Wait(Some(at_ms)) = node.poll(&mut inbox) else { panic!("no wait") };
        waits.push(at_ms - node.now_ms);
        node.now_ms = at_ms;
    }
    assert!(waits.is_sorted() && waits[0] < 20 && (640..1_280).contains(&waits[99]), "{waits:?}");
    let (lines, is_synced) = node.serve(&mut inbox);
    assert_eq!((lines.iter().map(|line| line.conversation).collect::<Vec<_>>(), is_synced), (groups, true));
}

#[test]
fn synced_waits_for_an_older_change_that_an_entry_has_overtaken() {
    let mut node = Node::new();
    let groups = node.groups(BOB, 2);
    let mut inbox = node.synced();
    node.run(&event(groups[0], 1));
    let Step::Read(all_located) = node.poll(&mut inbox) else { panic!("no read") };
    // Two changes are written while the read waits.
    let unpublished = [node.write(&event(groups[1], 1)), node.write(&event(groups[0], 2))];
    assert_eq!(node.read(&mut inbox, &all_located)[0].head, Seq(3));
    assert!(matches!(node.poll(&mut inbox), Step::Wait(Some(_))));
    for changes in &unpublished {
        node.publish(changes);
    }
    assert!(matches!(node.poll(&mut inbox), Step::Read(all_located) if all_located.contains(&(PARTITION, groups[1]))));
    assert!(node.serve(&mut inbox).1);
}

#[test]
fn a_conversation_that_changes_during_each_read_is_still_synced() {
    let mut node = Node::new();
    let group = node.groups(BOB, 1)[0];
    let mut inbox = node.synced();
    node.run(&event(group, 0));
    for number in 1..4 {
        node.now_ms += BURST_MS;
        let Step::Read(all_located) = node.poll(&mut inbox) else { panic!("no read") };
        node.run(&event(group, number));
        assert_eq!(node.read(&mut inbox, &all_located).len(), 1);
        assert!(matches!(node.poll(&mut inbox), Step::Synced(synced) if synced.version == number));
    }
}

#[test]
fn a_lagging_node_sends_nothing_that_is_older_than_the_cursor() {
    let mut ahead = Node::new();
    let mut lagging = Node::new();
    let group = ahead.groups(BOB, 1)[0];
    lagging.groups(BOB, 1);
    let commands = [Role::Admin, Role::Member].map(|role| set_role(group, BOB, role));
    for command in &commands {
        ahead.run(command);
    }
    let mut inbox = lagging.open(ahead.newest());
    lagging.run(&commands[0]);
    assert_eq!(lagging.serve(&mut inbox), (Vec::new(), true));
    lagging.run(&commands[1]);
    lagging.run(&set_role(group, BOB, Role::None));
    assert_eq!(lagging.serve(&mut inbox).0[0].role, Role::None);
}

#[test]
fn many_conversations_without_news_cost_no_more_than_few() {
    let rows = |conversations| {
        let mut node = Node::new();
        let groups = node.groups(BOB, conversations);
        assert_eq!(node.connect(MessageId(0)).0, sorted(groups));
        let cursor = node.newest();
        node.groups(CAROL, 50);
        let (changed, rows) = node.connect(cursor);
        assert!(changed.is_empty());
        rows
    };
    assert!(rows(300) <= rows(10));
}

#[test]
fn a_followed_account_gets_every_change_from_any_cursor() {
    let mut node = Node::new();
    let groups = node.groups(BOB, 40);
    let other = node.groups(CAROL, 1)[0];
    node.connect(MessageId(0));
    let mut commands =
        vec![(groups[0], set_role(groups[0], BOB, Role::None)), (other, set_role(other, BOB, Role::Member))];
    let reader = |conversation| ConversationCommand::MarkRead { conversation, account: BOB, read: Seq(2) };
    commands.extend([(groups[1], event(groups[1], 1)), (groups[1], reader(groups[1]))]);
    commands.extend(groups[2..10].iter().map(|id| (*id, event(*id, 1))));
    let mut cursors = Vec::new();
    for (_, command) in &commands {
        cursors.push(node.newest());
        node.run(command);
        // The older cursors are beyond the list of changes.
        for (at, cursor) in cursors.iter().enumerate().rev() {
            let mut changed = sorted(commands[at..cursors.len()].iter().map(|(id, _)| *id).collect());
            changed.dedup();
            let (found, rows) = node.connect(*cursor);
            assert_eq!(found, changed);
            assert!(changed.len() > LIMITS.changes || rows < 2 * groups.len(), "{rows} rows");
        }
    }
}

#[test]
fn a_replaced_state_is_searched_without_the_old_list_of_changes() {
    let mut node = Node::new();
    let groups = node.groups(BOB, 40);
    let mut inbox = node.synced();
    let installed = node.write(&event(groups[7], 1)).newest;
    node.published.reset(PARTITION);
    node.dirty.mark_partition(PARTITION);
    node.published.raise(PARTITION, installed);
    let (lines, is_synced) = node.serve(&mut inbox);
    assert_eq!((lines.len(), lines[0].conversation, is_synced), (1, groups[7], true));
}

#[test]
fn members_share_all_rows_but_their_own() {
    let mut node = Node::new();
    let wanted = [((PARTITION, node.groups(BOB, 1)[0]), Held::Closed)];
    let shared = SharedRows::new(&node.state);
    entries(&shared, &ShardMap::even(1), ALICE, &wanted, &[]).unwrap();
    node.state.rows.set(0);
    let line = entries(&shared, &ShardMap::even(1), BOB, &wanted, &[]).unwrap().remove(0).line;
    assert_eq!(node.state.rows.get(), 1);
    assert_eq!(line, entries(&node.state, &ShardMap::even(1), BOB, &wanted, &[]).unwrap()[0].line);
}

//! Counts include only what a member can see, and mentions follow edits.

use std::collections::BTreeSet;

use bytes::Bytes;
use proptest::prelude::*;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Post};
use rove_protocol::registry::{ErrorCode, EventKind, PostExtension, Role};

use crate::command::{Actor, ConversationCommand, ConversationOutcome};
use crate::conversation::read;
use crate::conversation::rows::ErasedRow;
use crate::conversation::tests::support::*;
use crate::store::{StateRead, StoreError};
use crate::versioned::RowField;

/// A group of dave, who owns it, the admin alice, bob and carol.
struct Group {
    world: World,
    id: ConversationId,
}

/// The account 0 stands for `@everyone`.
fn naming(post: Post, accounts: &[u64]) -> Post {
    let mentions = accounts.iter().filter(|one| **one > 0).map(|one| AccountRef { account: AccountId(*one) }).collect();
    let extensions = post.extensions.clone().with_flag(PostExtension::Everyone, accounts.contains(&0));
    Post { mentions, extensions, ..post }
}

fn text(accounts: &[u64]) -> Post {
    naming(message(0, "hello"), accounts)
}

fn reply(root: u64, accounts: &[u64]) -> Post {
    naming(Post { extensions: Extensions::default().with_thread(Some(Seq(root))), ..message(0, "yes") }, accounts)
}

fn edit(seq: u64, accounts: &[u64]) -> Post {
    let extensions = Extensions::default().with_flag(PostExtension::Mentions, true);
    naming(Post { extensions, ..about(0, EventKind::Edit, seq) }, accounts)
}

fn deletion(seq: u64) -> Post {
    about(0, EventKind::Deletion, seq)
}

impl Group {
    fn new() -> Self {
        let mut world = World::raised();
        let id = world.group(dave(), &[(alice(), Role::Admin), (bob(), Role::Member), (carol(), Role::Member)]);
        Self { world, id }
    }

    /// Posts with the next number. Returns the seq, unless the post is rejected.
    fn try_post(&mut self, who: Actor, post: Post) -> Option<u64> {
        let post_no = read::last_post_no(&self.world.store, PARTITION, self.id, writer_of(who)).unwrap().next();
        match self.world.post(self.id, who, &Post { post_no, ..post }) {
            ConversationOutcome::Posted(posted) => Some(posted.seq.0),
            _ => None,
        }
    }

    fn post(&mut self, who: Actor, post: Post) -> u64 {
        self.try_post(who, post).unwrap()
    }

    fn read(&mut self, who: Actor, seq: u64) {
        self.world.run(ConversationCommand::MarkRead { conversation: self.id, account: who.account, read: Seq(seq) });
    }

    fn mark_thread(&mut self, who: Actor, root: u64, read: u64, follow: Option<bool>) {
        let conversation = self.id;
        let account = who.account;
        let thread = Seq(root);
        let read = Seq(read);
        self.world.run(ConversationCommand::MarkThread { conversation, account, thread, read, follow });
    }

    /// Returns the number of unread messages and the seqs of the unread mentions.
    fn counts(&self, who: Actor, blocked: &[AccountId]) -> (u64, Vec<u64>) {
        let store = &self.world.store;
        let position = (PARTITION, self.id);
        let row = self.world.conversation(self.id);
        let member = self.world.member(self.id, who).unwrap();
        let unread = read::unread(store, position, &row, (who.account, &member), blocked).unwrap();
        let has_blocked = |other: AccountId| blocked.contains(&other);
        let mentions = read::wanted_mentions(store, position, &row, (who.account, &member), &has_blocked).unwrap();
        (unread, mentions.iter().map(|one| one.seq.0).collect())
    }

    fn mentions(&self, who: Actor) -> Vec<u64> {
        self.counts(who, &[]).1
    }
}

#[test]
fn rove_6_9_1_any_number_of_erased_messages_is_not_unread() {
    let mut group = Group::new();
    let posts = ErasedRow::SEQS + 100;
    let brief = |no| Post { extensions: Extensions::default().with_expiry(Some(1)), ..message(no, "soon gone") };
    let commands: Vec<_> =
        (1..=posts).map(|no| post_command(group.id, alice(), writer_of(alice()), &brief(no))).collect();
    group.world.entry(&commands);
    group.post(alice(), text(&[]));
    group.read(carol(), 70);
    assert_eq!([bob(), carol()].map(|who| group.counts(who, &[]).0), [posts + 1, posts - 68]);
    group.world.now_ms += 1_000;
    let due = read::expired(&group.world.store, PARTITION, group.world.now_ms, usize::MAX).unwrap();
    group.world.run(ConversationCommand::Expire { due });
    assert_eq!([alice(), bob(), carol()].map(|who| group.counts(who, &[]).0), [0, 1, 1]);
}

/// A store that must not be read.
struct Untouched;

impl StateRead for Untouched {
    fn get(&self, _: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Err(StoreError::Failed("a row was read".to_owned()))
    }

    fn scan(&self, _: &[u8], _: &[u8], _: bool, _: &mut dyn FnMut(&[u8], &[u8]) -> bool) -> Result<(), StoreError> {
        Err(StoreError::Failed("rows were read".to_owned()))
    }
}

#[test]
fn the_count_reads_no_more_rows_once_the_erased_messages_are_read() {
    let mut group = Group::new();
    let seq = group.post(alice(), text(&[]));
    group.post(alice(), deletion(seq));
    group.post(alice(), text(&[]));
    group.read(bob(), seq);
    let row = group.world.conversation(group.id);
    let member = group.world.member(group.id, bob()).unwrap();
    assert_eq!(read::unread(&Untouched, (PARTITION, group.id), &row, (bob().account, &member), &[]), Ok(1));
}

#[test]
fn a_former_member_has_no_counts_and_sets_preferences() {
    let mut group = Group::new();
    group.post(alice(), text(&[2]));
    group.world.change(bob(), group.id, &[(bob(), Role::None)]);
    group.post(alice(), text(&[]));
    assert_eq!(group.counts(bob(), &[]).0, 0);
    let conversation = group.id;
    let preferences = vec![RowField { id: 2, value: vec![3] }];
    let set = |account| ConversationCommand::SetPreferences { conversation, account, preferences: preferences.clone() };
    assert_eq!(group.world.run(set(bob().account)), ConversationOutcome::Done);
    assert_eq!(group.world.member(group.id, bob()).unwrap().preferences, preferences);
    let command = Box::new(change_command(dave(), group.id, &[(person(5), Role::Member)]));
    group.world.run(ConversationCommand::Ask { strangers: vec![AccountId(5)], command });
    assert_eq!(group.world.run(set(AccountId(5))), failed(ErrorCode::Forbidden), "it is only invited");
}

#[test]
fn rove_6_8_9_an_edit_replaces_the_mentions_of_an_unread_message() {
    let mut group = Group::new();
    let first = group.post(alice(), text(&[2]));
    let second = group.post(alice(), text(&[3]));
    group.read(dave(), first);
    for _ in 0..2 {
        group.post(alice(), edit(first, &[3, 3, 4]));
        assert_eq!([bob(), carol(), dave()].map(|who| group.mentions(who)), [vec![], vec![first, second], vec![]]);
    }
    group.post(alice(), deletion(first));
    group.post(alice(), edit(first, &[2]));
    assert_eq!([bob(), carol()].map(|who| group.mentions(who)), [vec![], vec![second]]);
}

#[test]
fn rove_6_8_10_an_edit_without_the_extension_keeps_the_mentions() {
    let mut group = Group::new();
    let seq = group.post(alice(), text(&[2]));
    group.post(alice(), about(0, EventKind::Edit, seq));
    assert_eq!(group.mentions(bob()), [seq]);
    group.post(alice(), edit(seq, &[3]));
    group.post(alice(), about(0, EventKind::Edit, seq));
    assert_eq!([bob(), carol()].map(|who| group.mentions(who)), [vec![], vec![seq]]);
    let last = group.world.events(group.id).pop().unwrap();
    assert!(last.extensions.has(PostExtension::Mentions));
    assert_eq!(last.mentions.into_vec(), [AccountRef { account: carol().account }]);
}

#[test]
fn an_edit_of_a_reply_brings_an_account_into_the_thread_and_out_again() {
    let mut group = Group::new();
    let root = group.post(dave(), text(&[]));
    let seq = group.post(alice(), reply(root, &[2, 4]));
    group.post(alice(), edit(seq, &[0, 3]));
    assert_eq!([bob(), carol(), dave()].map(|who| group.mentions(who)), [vec![], vec![seq], vec![seq]]);
    group.mark_thread(carol(), root, seq, None);
    group.post(alice(), edit(seq, &[3]));
    assert_eq!(group.mentions(carol()), [0; 0], "she has read it");
    let later = group.post(dave(), reply(root, &[]));
    assert_eq!([bob(), carol()].map(|who| group.mentions(who)), [vec![], vec![later]]);
}

#[test]
fn an_account_that_has_chosen_a_thread_stays_when_its_mention_is_removed() {
    let mut group = Group::new();
    let root = group.post(dave(), text(&[]));
    let seq = group.post(alice(), reply(root, &[2, 3]));
    group.mark_thread(bob(), root, 0, Some(true));
    group.post(carol(), reply(root, &[]));
    group.post(alice(), edit(seq, &[]));
    assert_eq!([bob(), carol()].map(|who| group.mentions(who)), [[seq], [seq]]);
}

#[derive(Debug, Clone)]
enum Act {
    Say {
        named: Vec<u64>,
        is_brief: bool,
    },
    Reply,
    /// Without accounts, the edit is that of an older client.
    Edit(Option<Vec<u64>>),
    Delete,
    Read,
    /// Leaves or is added again.
    Member(bool),
    /// Erases the messages of the account, as the first steps of its deletion do.
    Erase,
    Expire,
    Purge,
}

/// Returns acts, each with its account and the distance of its target from the head.
fn acts() -> impl Strategy<Value = Vec<(u64, u64, Act)>> {
    let named = || prop::collection::vec(0..5u64, 0..3);
    let act = prop_oneof![
        12 => (named(), prop::bool::weighted(0.2)).prop_map(|(named, is_brief)| Act::Say { named, is_brief }),
        2 => Just(Act::Reply),
        12 => prop::option::weighted(0.8, named()).prop_map(Act::Edit),
        8 => Just(Act::Delete),
        4 => Just(Act::Read),
        3 => prop::bool::weighted(0.7).prop_map(Act::Member),
        1 => Just(Act::Erase),
        1 => Just(Act::Expire),
        1 => Just(Act::Purge),
    ];
    prop::collection::vec((1..4u64, 0..6u64, act), 1..70)
}

/// A message of the timeline that has its text.
struct Message {
    seq: u64,
    author: u64,
    named: Vec<u64>,
    is_brief: bool,
}

/// A list of the messages, from which erased ones are simply removed.
struct Model {
    group: Group,
    messages: Vec<Message>,
    /// The messages that have ever mentioned everyone. Beyond their limit, the list is not exact.
    to_everyone: BTreeSet<u64>,
}

impl Model {
    fn act(&mut self, who: u64, back: u64, act: Act) {
        let group = &mut self.group;
        let actor = person(who);
        let head = group.world.conversation(group.id).head.0;
        let target = head.saturating_sub(back);
        match act {
            Act::Say { named, is_brief } => {
                let mut post = text(&named);
                post.extensions = post.extensions.with_expiry(is_brief.then_some(1));
                self.messages.extend(group.try_post(actor, post).map(|seq| Message {
                    seq,
                    author: who,
                    named,
                    is_brief,
                }));
            }
            Act::Reply => _ = group.try_post(actor, reply(target.max(1), &[])),
            Act::Edit(None) => _ = group.try_post(actor, about(0, EventKind::Edit, target)),
            Act::Edit(Some(named)) => {
                let is_posted = group.try_post(actor, edit(target, &named)).is_some();
                if let Some(message) = self.messages.iter_mut().find(|one| is_posted && one.seq == target) {
                    message.named = named;
                }
            }
            Act::Delete => {
                let is_posted = group.try_post(actor, deletion(target)).is_some();
                self.messages.retain(|one| !is_posted || one.seq != target);
            }
            Act::Read => group.read(actor, target),
            Act::Member(is) => {
                _ = group.world.change(dave(), group.id, &[(actor, if is { Role::Admin } else { Role::None })]);
            }
            Act::Erase => {
                let seqs = (1..=head).map(Seq).collect();
                group.world.run(ConversationCommand::EraseEvents {
                    conversation: group.id,
                    account: actor.account,
                    seqs,
                });
                self.messages.retain(|one| one.author != who);
            }
            Act::Expire => {
                group.world.now_ms += 1_000;
                let due = read::expired(&group.world.store, PARTITION, group.world.now_ms, usize::MAX).unwrap();
                group.world.run(ConversationCommand::Expire { due });
                self.messages.retain(|one| !one.is_brief);
            }
            Act::Purge => {
                group.world.now_ms += 1;
                let events = (1..=target).map(|seq| (group.id, Seq(seq))).collect();
                group.world.run(ConversationCommand::Purge { before_ms: group.world.now_ms, events });
                self.messages.retain(|one| one.seq > target);
            }
        }
        self.to_everyone.extend(self.messages.iter().filter(|one| one.named.contains(&0)).map(|one| one.seq));
    }

    fn check(&self, who: u64, blocked: &[AccountId]) {
        let member = self.group.world.member(self.group.id, person(who)).unwrap();
        let is_shown = |one: &&Message| one.author != who && !blocked.contains(&AccountId(one.author));
        let unread = self.messages.iter().filter(is_shown).filter(|one| member.is_member() && one.seq > member.read.0);
        let (messages, mut mentions) = self.group.counts(person(who), blocked);
        assert_eq!(messages, unread.clone().count() as u64, "account {who} blocks {blocked:?}");
        if member.is_member() && self.to_everyone.len() <= limits::UNREAD_EVERYONE {
            // The tests of threads have a model for their entries.
            let events = self.group.world.events(self.group.id);
            mentions.retain(|seq| events[*seq as usize - 1].extensions.thread().is_none());
            let named = unread.filter(|one| one.named.contains(&who) || one.named.contains(&0));
            assert_eq!(mentions, named.map(|one| one.seq).collect::<Vec<_>>(), "account {who} blocks {blocked:?}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, ..ProptestConfig::default() })]

    #[test]
    fn rove_6_9_1_counts_equal_those_of_a_plain_list_of_messages(acts in acts()) {
        let mut model = Model { group: Group::new(), messages: Vec::new(), to_everyone: BTreeSet::new() };
        for (who, back, act) in acts {
            model.act(who, back, act);
            for who in 1..=4 {
                model.check(who, &[]);
                model.check(who, &[AccountId(who % 3 + 1)]);
            }
        }
        let (store, machine) = model.group.world.replay(usize::MAX);
        prop_assert_eq!(machine.state_hash(), model.group.world.machine.state_hash());
        prop_assert_eq!(store.rows(), model.group.world.store.rows());
    }
}

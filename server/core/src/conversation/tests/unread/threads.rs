//! Threads, `@everyone`, related events and disappearing messages.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use proptest::prelude::*;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension, Role, Setting};

use crate::apply_version::FIRST;
use crate::command::{Actor, ConversationCommand, ConversationOutcome};
use crate::conversation::read;
use crate::conversation::tests::support::*;
use crate::push::look::{Members, News};

fn group() -> (World, ConversationId) {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Member)]);
    (world, id)
}

fn reply(no: u64, root: u64) -> Post {
    Post { extensions: Extensions::default().with_thread(Some(Seq(root))), ..about(no, EventKind::Message, root) }
}

fn to_everyone(no: u64) -> Post {
    Post { extensions: Extensions::default().with_flag(PostExtension::Everyone, true), ..message(no, "@everyone") }
}

fn mark(conversation: ConversationId, who: Actor, thread: u64, read: u64, follow: Option<bool>) -> ConversationCommand {
    ConversationCommand::MarkThread { conversation, account: who.account, thread: Seq(thread), read: Seq(read), follow }
}

fn mentions(world: &World, id: ConversationId, who: Actor) -> Vec<u64> {
    let mentions = world.conversation(id).mentions(who.account, &world.member(id, who).unwrap());
    mentions.iter().map(|mention| mention.seq.0).collect()
}

#[test]
fn rove_8_3_1_everyone_writes_no_member_row_and_needs_the_right() {
    let (mut world, id) = group();
    let others: Vec<_> = (4..=u64::from(limits::MEMBERS)).map(|number| (person(number), Role::Member)).collect();
    for some in others.chunks(limits::MEMBERS_PER_REQUEST) {
        found(&world.change(alice(), id, some));
    }
    let rows = |world: &World| read::members(&world.store, PARTITION, id, bob().account, usize::MAX).unwrap();
    let before = rows(&world);
    let seq = posted(world.post(id, alice(), &to_everyone(1))).seq;
    posted(world.post(id, bob(), &to_everyone(1)));
    assert!(rows(&world) == before && before.len() == 9_998);
    assert_eq!(mentions(&world, id, person(10_000)), [seq.0]);
    assert!(world.events(id).last().unwrap().extensions.is_empty());
}

#[test]
fn rove_8_4_2_a_late_mark_keeps_a_newer_reply_unread() {
    let (mut world, id) = group();
    world.say(id, alice(), 1, "the root");
    posted(world.post(id, bob(), &reply(1, 2)));
    posted(world.post(id, carol(), &reply(1, 3)));
    world.run(ConversationCommand::MarkRead { conversation: id, account: alice().account, read: Seq(4) });
    assert_eq!(mentions(&world, id, alice()), [3]);
    let row = world.conversation(id);
    let member = world.member(id, alice()).unwrap();
    let blocks_bob = |other| other == bob().account;
    let wanted = read::wanted_mentions(&world.store, (PARTITION, id), &row, (alice().account, &member), &blocks_bob);
    assert_eq!(wanted.unwrap()[0].seq, Seq(4));
    world.run(mark(id, alice(), 2, 3, None));
    assert_eq!(mentions(&world, id, alice()), [4]);
    world.run(mark(id, alice(), 2, 0, Some(false)));
    posted(world.post(id, bob(), &reply(2, 2)));
    assert_eq!(mentions(&world, id, alice()), [0; 0]);
}

#[test]
fn a_new_member_can_reply_only_in_a_thread_that_it_has_seen() {
    let (mut world, id) = group();
    world.say(id, alice(), 1, "the root");
    world.change(alice(), id, &[(dave(), Role::Member)]);
    for (no, root) in [(1, 2), (2, 3), (3, 99)] {
        assert_eq!(world.post(id, dave(), &reply(no, root)), refused_permanently(no, ErrorCode::InvalidArgument));
    }
    posted(world.post(id, bob(), &reply(1, 2)));
    posted(world.post(id, dave(), &reply(4, 2)));
}

#[test]
fn an_unchecked_extension_from_before_the_upgrade_is_no_thread() {
    let mut world = World::raised_to(FIRST);
    let id = world.direct(alice(), bob());
    for no in [1, 2] {
        posted(world.post(id, alice(), &Post { refers_to: Seq(0), ..reply(no, 99) }));
    }
    posted(world.post(id, alice(), &about(3, EventKind::Deletion, 2)));
    assert_eq!(read::thread_of(&world.store, (PARTITION, id), &world.events(id)[2]), Ok(None));
    let messages = world.conversation(id).messages;
    world.raise();
    posted(world.post(id, alice(), &about(4, EventKind::Deletion, 3)));
    posted(world.post(id, bob(), &reply(1, 3)));
    assert_eq!(world.conversation(id).messages, messages);
}

#[test]
fn a_reply_from_before_the_upgrade_stays_a_message_of_the_timeline() {
    let mut world = World::raised_to(FIRST);
    let id = world.direct(alice(), bob());
    world.say(id, alice(), 1, "the root");
    posted(world.post(id, bob(), &reply(1, 2)));
    world.raise();
    posted(world.post(id, bob(), &reply(2, 2)));
    let unread = world.conversation(id).unread(alice().account, &world.member(id, alice()).unwrap());
    assert_eq!((unread, mentions(&world, id, alice())), (2, vec![4]), "the first version counts her own message too");
    let related = read::related(&world.store, (PARTITION, id), (Seq(2), Seq(2)), (Seq(2), Seq(4)), 10);
    assert_eq!(related, Ok(vec![Seq(4)]));
}

#[test]
fn a_declined_request_leaves_no_unread_thread() {
    let mut world = World::raised();
    let command = Box::new(ConversationCommand::CreateDirect { actor: bob(), peer: alice().account });
    let id = found(&world.run(ConversationCommand::Ask { strangers: vec![alice().account], command }));
    world.say(id, bob(), 1, "the root");
    posted(world.post(
        id,
        bob(),
        &Post { mentions: vec![AccountRef { account: alice().account }].into(), ..reply(2, 2) },
    ));
    world.run(ConversationCommand::Answer { actor: alice(), conversation: id, accept: false });
    let row = world.conversation(id);
    let member = world.member(id, alice()).unwrap();
    assert_eq!(
        read::wanted_mentions(&world.store, (PARTITION, id), &row, (alice().account, &member), &|_| false),
        Ok(vec![])
    );
}

#[test]
fn rove_8_4_3_a_reply_notifies_followers_and_everyone_notifies_all() {
    let (mut world, id) = group();
    world.say(id, alice(), 1, "the root");
    let mut notified = |post: Post| {
        let after = Seq(posted(world.post(id, bob(), &post)).seq.0 - 1);
        let news = News::read(&world.store, PARTITION, id, after).unwrap().unwrap();
        let looked = news.look(&world.store, (PARTITION, id), Members::After(AccountId(0)), 0, &Offline).unwrap();
        looked.push.iter().map(|one| (one.account.0, one.mentioned)).collect::<Vec<_>>()
    };
    assert_eq!([notified(reply(1, 2)), notified(reply(2, 2))], [[(1, true)]; 2]);
    assert_eq!(notified(to_everyone(3)), [(1, true), (3, true)]);
    assert_eq!(notified(message(4, "plain")), [(1, false), (3, false)]);
}

#[test]
fn rove_8_6_1_the_setting_limits_the_life_of_each_message() {
    let (mut world, id) = group();
    world.set(alice(), id, &[Setting::Keep.to(&60u64)]);
    for (no, asked, expected) in [(1, None, 60), (2, Some(5), 5), (3, Some(u64::MAX), 60)] {
        world.post(id, bob(), &Post { extensions: Extensions::default().with_expiry(asked), ..message(no, "soon") });
        assert_eq!(world.events(id).last().unwrap().extensions.expires_s(), Some(expected));
    }
    let extensions = (50..66).fold(Extensions::default(), |all, half| all.with(2 * half, Bytes::new()));
    let full = Post { extensions, ..message(4, "no room") };
    assert_eq!(world.post(id, bob(), &full), refused_permanently(4, ErrorCode::InvalidArgument));
}

#[test]
fn rove_8_6_2_an_expired_message_loses_text_edit_pin_and_mention() {
    let (mut world, id) = group();
    world.set(alice(), id, &[Setting::Keep.to(&60u64)]);
    posted(world.post(id, bob(), &to_everyone(1)));
    posted(world.post(id, bob(), &about(2, EventKind::Edit, 3)));
    world.set(alice(), id, &[Setting::Pin.to(&Seq(3))]);
    let due = |world: &World, ahead| read::expired(&world.store, PARTITION, world.now_ms + ahead, 9).unwrap();
    assert_eq!(due(&world, 59_999), []);
    let expire = ConversationCommand::Expire { due: due(&world, 60_000) };
    assert_eq!(world.run(expire.clone()), failed(ErrorCode::Unavailable));
    world.now_ms += 60_000;
    world.entry(&[expire.clone(), expire]);
    assert!(world.events(id)[2..4].iter().all(|event| event.content_type == ContentType::Erased));
    assert!(mentions(&world, id, carol()).is_empty() && world.conversation(id).settings().pins().is_empty());
    assert_eq!((due(&world, 0), world.conversation(id).head), (vec![], Seq(5)));
    assert_eq!(world.replay(usize::MAX).0.rows(), world.store.rows());
}

#[test]
fn rove_8_6_3_an_edit_has_the_remaining_seconds_of_its_message() {
    let (mut world, id) = group();
    posted(world.post(id, bob(), &message(1, "stays")));
    world.set(alice(), id, &[Setting::Keep.to(&60u64)]);
    posted(world.post(id, bob(), &message(2, "goes")));
    for (no, target, wait_ms, expected) in [(3, 2, 0, None), (4, 4, 20_500, Some(40)), (5, 4, 50_000, Some(1))] {
        world.now_ms += wait_ms;
        let extensions = Extensions::default().with_expiry(Some(5));
        posted(world.post(id, bob(), &Post { extensions, ..about(no, EventKind::Edit, target) }));
        assert_eq!(world.events(id).last().unwrap().extensions.expires_s(), expected);
    }
    let unknown = about(6, EventKind::Edit, 99);
    assert_eq!(world.post(id, bob(), &unknown), refused_permanently(6, ErrorCode::InvalidArgument));
}

/// The unread replies of each follower of each thread, kept in the obvious way.
#[derive(Default)]
struct Model(BTreeMap<(u64, AccountId), BTreeSet<u64>>);

impl Model {
    fn event(&mut self, log: &[Event]) {
        let event = log.last().unwrap();
        if let Some(Seq(root)) = event.extensions.thread() {
            let named = event.mentions.iter().map(|one| one.account);
            for account in named.chain([event.author, log[root as usize - 1].author]) {
                self.0.entry((root, account)).or_default();
            }
            let followers = self.0.iter_mut().filter(|((thread, who), _)| *thread == root && *who != event.author);
            followers.for_each(|(_, unread)| _ = unread.insert(event.seq.0));
        } else if event.kind == EventKind::Deletion {
            self.0.values_mut().for_each(|unread| _ = unread.remove(&event.refers_to.0));
        }
    }

    fn mark(&mut self, account: AccountId, root: u64, read: u64) {
        let marked = self.0.iter_mut().filter(|((thread, who), _)| *who == account && [0, *thread].contains(&root));
        marked.for_each(|(_, unread)| unread.retain(|seq| *seq > read));
    }

    fn check(&self, world: &World, id: ConversationId, who: Actor) {
        let member = world.member(id, who).unwrap();
        let mut unread = world.events(id).split_off(member.read.0 as usize);
        unread.retain(|one| {
            one.kind == EventKind::Message && one.author != who.account && one.extensions.thread().is_none()
        });
        unread.retain(|one| one.content_type != ContentType::Erased);
        assert_eq!(world.unread(id, who), unread.len() as u64);
        unread.retain(|one| {
            one.extensions.has(PostExtension::Everyone) || one.mentions.iter().any(|one| one.account == who.account)
        });
        let threads = self.0.iter().filter(|(key, _)| key.1 == who.account).filter_map(|(_, unread)| unread.first());
        let expected: BTreeSet<u64> = unread.iter().map(|event| event.seq.0).chain(threads.copied()).collect();
        assert_eq!(mentions(world, id, who), Vec::from_iter(expected));
    }
}

fn belongs_to(log: &[Event], event: &Event, messages: std::ops::RangeInclusive<u64>) -> bool {
    let owner = if event.kind == EventKind::Message { event.extensions.thread() } else { Some(event.refers_to) };
    owner.is_some_and(|Seq(at)| at > 0 && (messages.contains(&at) || belongs_to(log, &log[at as usize - 1], messages)))
}

proptest! {
    /// The stories are too short to reach the limits of the lists.
    #[test]
    fn rove_8_4_1_numbers_and_related_events_equal_a_recount(
        acts in prop::collection::vec((1..4u64, 0..12u8, 0..5u64, 1..6u64), 1..32),
        (first, after, limit) in (2..6u64, 0..9u64, 1..12usize),
    ) {
        let (mut world, id) = group();
        let mut model = Model::default();
        for (who, act, back, other) in acts {
            let who = person(who);
            let head = world.conversation(id).head.0;
            let at = head.saturating_sub(back);
            let no = read::last_post_no(&world.store, PARTITION, id, writer_of(who)).unwrap().0 + 1;
            let mentions = vec![AccountRef { account: AccountId(other) }].into();
            let post = |post| post_command(id, who, writer_of(who), &Post { mentions, ..post });
            let command = match act {
                0 if head <= limits::UNREAD_EVERYONE as u64 => post(to_everyone(no)),
                0 | 1 => post(message(no, "hello")),
                2..=5 => post(reply(no, at)),
                6 | 7 => post(about(no, EventKind::Deletion, at)),
                8 => post(about(no, EventKind::Reaction, at)),
                9 => post(about(no, EventKind::Edit, at)),
                10 => ConversationCommand::MarkRead { conversation: id, account: who.account, read: Seq(at) },
                _ => {
                    model.mark(who.account, other - 1, at);
                    mark(id, who, other - 1, at, None)
                }
            };
            if let ConversationOutcome::Posted(_) = world.run(command) {
                model.event(&world.events(id));
            }
            for who in [alice(), bob(), carol()] {
                model.check(&world, id, who);
            }
        }
        let log = world.events(id);
        let related = log.iter().filter(|event| event.seq.0 > after && belongs_to(&log, event, first..=first + 2));
        let messages = (Seq(first), Seq(first + 2));
        let within = (Seq(after), Seq(99));
        let found = read::related(&world.store, (PARTITION, id), messages, within, limit).unwrap();
        prop_assert_eq!(found, related.map(|event| event.seq).take(limit).collect::<Vec<_>>());
        prop_assert_eq!(world.replay(usize::MAX).0.rows(), world.store.rows());
    }
}

//! The history of new members, the preview of a join link, and the list of followed threads.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{AccountRef, Field, JoinLink, LinkPreview, Post};
use rove_protocol::registry::{ErrorCode, EventKind, Role, Setting};

use crate::apply_version::WITH_SHARED_HISTORY;
use crate::command::ConversationOutcome::Done;
use crate::command::{Actor, ConversationCommand};
use crate::conversation::membership::PERIODS;
use crate::conversation::read::{self, ThreadCursor, ThreadSearch};
use crate::conversation::tests::import;
use crate::conversation::tests::support::*;
use crate::push::bots;

const LINK: JoinLink = JoinLink { secret: [7; 16], until_ms: 0, max_uses: 0, used: 0, approval: false };

fn rule(shares: bool) -> Field {
    if shares { Setting::History.to(&true) } else { Setting::History.to_default() }
}

fn shared(command: ConversationCommand) -> ConversationCommand {
    ConversationCommand::WithHistory { command: Box::new(command) }
}

fn create() -> ConversationCommand {
    ConversationCommand::CreateGroup { actor: alice(), nonce: [5; 16], title: "ours".into(), members: Vec::new() }
}

fn join(actor: Actor, conversation: ConversationId) -> ConversationCommand {
    ConversationCommand::Join { actor, conversation, secret: LINK.secret }
}

fn add(world: &mut World, id: ConversationId, who: Actor) {
    found(&world.change(alice(), id, &[(who, Role::Member)]));
}

fn ranges(world: &World, id: ConversationId, who: Actor) -> Vec<(u64, u64)> {
    let visible = read::visible(&world.member(id, who).unwrap(), world.conversation(id).head);
    visible.into_iter().map(|(first, last)| (first.0, last.0)).collect()
}

fn reply(no: u64, root: u64) -> Post {
    Post { extensions: Extensions::default().with_thread(Some(Seq(root))), ..about(no, EventKind::Message, root) }
}

#[test]
fn rove_8_8_2_a_change_shares_nothing_earlier_and_leaves_members_alone() {
    let mut world = World::raised();
    let id = world.group(alice(), &[]);
    world.say(id, alice(), 1, "private");
    world.set(alice(), id, &[rule(true)]);
    world.say(id, alice(), 2, "shared");
    add(&mut world, id, bob());
    world.set(alice(), id, &[rule(false)]);
    world.say(id, alice(), 3, "private again");
    add(&mut world, id, carol());
    world.set(alice(), id, &[rule(true)]);
    add(&mut world, id, dave());
    assert_eq!(ranges(&world, id, bob()), [(3, 10)]);
    assert_eq!(ranges(&world, id, carol()), [(8, 10)]);
    assert_eq!(ranges(&world, id, dave()), [(3, 6), (9, 10)]);
}

#[test]
fn rove_8_8_3_shared_messages_are_neither_unread_nor_news_for_a_bot() {
    let mut world = World::raised();
    let id = found(&world.run(shared(create())));
    let mentions = vec![AccountRef { account: bob().account }].into();
    posted(world.post(id, alice(), &Post { mentions, ..message(1, "@bob") }));
    add(&mut world, id, bob());
    assert_eq!(ranges(&world, id, bob()), [(1, 3)]);
    assert_eq!(world.unread(id, bob()), 0);
    assert_eq!(world.conversation(id).mentions(bob().account, &world.member(id, bob()).unwrap()), []);
    assert_eq!(bots::newest(&world.store, PARTITION, id, bob().account, Seq(2)), Ok(None));
    posted(world.post(id, bob(), &about(1, EventKind::Reaction, 2)));
    posted(world.post(id, bob(), &reply(2, 2)));
}

#[test]
fn rove_8_1_4_a_member_gets_only_the_pins_that_it_can_read() {
    let mut world = World::raised();
    let id = world.group(alice(), &[]);
    world.say(id, alice(), 1, "private");
    world.set(alice(), id, &[rule(true)]);
    world.say(id, alice(), 2, "shared");
    world.set(alice(), id, &[Setting::Pin.to(&Seq(2)), Setting::Pin.to(&Seq(4))]);
    add(&mut world, id, bob());
    let pins = |who| world.conversation(id).settings_for(&world.member(id, who).unwrap()).pins();
    assert_eq!([pins(alice()), pins(bob())], [vec![Seq(2), Seq(4)], vec![Seq(4)]]);
}

#[test]
fn only_an_admin_sets_the_rule_and_only_to_a_known_value() {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Member)]);
    world.set(alice(), id, &[Setting::MayEdit.to(&Role::Member), Setting::MayAdd.to(&Role::Member)]);
    assert_eq!(world.set(bob(), id, &[rule(true)]), failed(ErrorCode::Forbidden));
    assert_eq!(world.set(alice(), id, &[Setting::History.to(&2u32)]), failed(ErrorCode::InvalidArgument));
    let direct = world.direct(alice(), bob());
    assert_eq!(world.set(alice(), direct, &[rule(true)]), failed(ErrorCode::Forbidden));
}

#[test]
fn rove_8_8_4_a_value_from_before_the_upgrade_shares_nothing() {
    let mut world = World::raised_to(WITH_SHARED_HISTORY - 1);
    assert_eq!(world.run(shared(create())), failed(ErrorCode::Unavailable));
    let id = world.group(alice(), &[]);
    assert_eq!(world.set(alice(), id, &[rule(true)]), Done);
    world.raise();
    world.set(alice(), id, &[Setting::Topic.to_text("food")]);
    add(&mut world, id, bob());
    assert_eq!(ranges(&world, id, bob()), [(4, 4)]);
    assert!(!world.conversation(id).settings_for(&world.member(id, bob()).unwrap()).shares_history());
}

#[test]
fn a_repeated_creation_or_import_shares_only_what_it_creates() {
    let mut world = World::raised();
    let id = world.group(alice(), &[]);
    world.run(shared(create()));
    assert!(!world.conversation(id).shares_history());

    let channel = import::channel([1, 2].map(import::old));
    let id = channel.conversation();
    world.run(shared(import::command(channel.clone())));
    add(&mut world, id, carol());
    assert_eq!((ranges(&world, id, carol()), world.unread(id, carol())), (vec![(1, 4)], 0));
    world.set(alice(), id, &[rule(false)]);
    world.run(shared(import::command(channel)));
    assert!(!world.conversation(id).shares_history());
}

#[test]
fn many_changes_and_returns_keep_the_rows_small() {
    let mut world = World::raised();
    let id = found(&world.run(shared(create())));
    for _ in 0..3 * PERIODS {
        add(&mut world, id, bob());
        world.change(bob(), id, &[(bob(), Role::None)]);
        world.set(alice(), id, &[Setting::Topic.to_text(&world.log.len().to_string())]);
    }
    add(&mut world, id, bob());
    assert_eq!(ranges(&world, id, bob()), [(1, world.conversation(id).head.0)]);
    for no in 1..=3 * PERIODS as u64 {
        world.set(alice(), id, &[rule(false)]);
        world.say(id, alice(), no, "private");
        world.set(alice(), id, &[rule(true)]);
    }
    add(&mut world, id, carol());
    assert_eq!(ranges(&world, id, carol()).len(), PERIODS);
}

/// What one account may see, decided event by event.
#[derive(Default)]
struct Reader {
    is_member: bool,
    sees: BTreeSet<u64>,
    /// The seqs up to this one are decided for ever.
    decided: u64,
    unread: u64,
}

/// Takes the events of a log one by one, and knows nothing of ranges.
#[derive(Default)]
struct Model {
    shares: bool,
    shared: BTreeSet<u64>,
    head: u64,
    readers: BTreeMap<AccountId, Reader>,
}

impl Model {
    /// Adds the event of the last command, if it has made one.
    fn follow(&mut self, world: &World, id: ConversationId) {
        let Some(event) = world.events(id).pop().filter(|event| event.seq.0 > self.head) else { return };
        let seq = event.seq.0;
        let shared_before = self.shares;
        assert_eq!(seq, std::mem::replace(&mut self.head, seq) + 1);
        let changed = event.extensions.changed_settings().filter(|changed| changed.get(Setting::History).is_some());
        self.shares = changed.map_or(self.shares, |changed| changed.shares_history());
        self.shared.extend((shared_before || self.shares).then_some(seq));
        for who in (2..5).map(person) {
            let reader = self.readers.entry(who.account).or_default();
            let is_member = world.member(id, who).is_some_and(|row| row.is_member());
            if is_member && !reader.is_member {
                if self.shares {
                    reader.sees.extend(self.shared.range(reader.decided + 1..));
                }
                reader.unread = 0;
            }
            if is_member || reader.is_member {
                reader.sees.insert(seq);
                reader.decided = seq;
                reader.unread += u64::from(event.kind == EventKind::Message);
            }
            reader.is_member = is_member;
        }
    }

    fn compare(&self, world: &World, id: ConversationId) {
        for (account, reader) in &self.readers {
            let who = person(account.0);
            let Some(row) = world.member(id, who) else { continue };
            let one_by_one: BTreeSet<u64> = (1..=self.head).filter(|seq| row.may_see(Seq(*seq))).collect();
            let in_ranges: BTreeSet<u64> =
                ranges(world, id, who).into_iter().flat_map(|(from, to)| from..=to).collect();
            assert_eq!((&one_by_one, &in_ranges), (&reader.sees, &reader.sees), "{account}");
            if reader.is_member {
                assert_eq!(world.unread(id, who), reader.unread, "{account}");
                let settings = world.conversation(id).settings_for(&row);
                let mut pins = world.conversation(id).settings().pins();
                pins.retain(|pin| reader.sees.contains(&pin.0));
                assert_eq!((settings.pins(), settings.shares_history()), (pins, self.shares));
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn rove_8_8_1_random_changes_joins_and_departures_equal_a_model(
        shares: bool,
        steps in prop::collection::vec((0..14u8, 2..5u64, any::<bool>()), 1..60),
    ) {
        let mut world = World::raised();
        let id = found(&world.run(if shares { shared(create()) } else { create() }));
        let mut model = Model { shares, ..Model::default() };
        let mut no = 0;
        model.follow(&world, id);
        for (step, who, flag) in steps {
            let who = person(who);
            let conversation = id;
            let add = change_command(alice(), id, &[(who, Role::Member)]);
            let command = match step {
                0 | 1 => Err(rule(flag)),
                2 => Err(Setting::Link.to(&JoinLink { approval: flag, ..LINK })),
                3 => Err(Setting::Pin.to(&world.conversation(id).last_message)),
                4 => Ok(add),
                5 => Ok(ConversationCommand::Ask { strangers: vec![who.account], command: Box::new(add) }),
                6 => Ok(ConversationCommand::Answer { actor: who, conversation, accept: flag }),
                7 => Ok(join(who, id)),
                8 | 9 => Ok(change_command(if flag { who } else { alice() }, id, &[(who, Role::None)])),
                10 => Ok(ConversationCommand::Block { actor: who, peer: alice().account, blocked: flag }),
                _ => {
                    no += 1;
                    Ok(post_command(id, alice(), writer_of(alice()), &message(no, "text")))
                }
            };
            match command {
                Ok(command) => world.run(command),
                Err(change) => world.set(alice(), id, &[change]),
            };
            model.follow(&world, id);
            model.compare(&world, id);
        }
        prop_assert_eq!(world.replay(7).1.state_hash(), world.machine.state_hash());
    }
}

fn preview(world: &World, id: ConversationId, who: Actor, secret: [u8; 16]) -> Result<LinkPreview, ErrorCode> {
    let found = read::link_preview(&world.store, (PARTITION, id), who.account, secret, world.now_ms);
    found.unwrap().map(|(preview, _)| preview)
}

#[test]
fn rove_8_2_4_a_preview_is_refused_like_a_join() {
    let mut world = World::raised();
    let id = found(&world.run(shared(create())));
    let ended = JoinLink { until_ms: 1, ..LINK };
    let other = JoinLink { secret: [8; 16], ..LINK };
    for (link, code) in [
        (Setting::Link.to(&ended), ErrorCode::Forbidden),
        (Setting::Link.to(&other), ErrorCode::NotFound),
        (Setting::Link.to_default(), ErrorCode::NotFound),
    ] {
        world.set(alice(), id, &[link]);
        assert_eq!((preview(&world, id, bob(), LINK.secret), world.run(join(bob(), id))), (Err(code), failed(code)));
    }
    assert_eq!(preview(&world, ConversationId([9; 16]), bob(), LINK.secret), Err(ErrorCode::NotFound));

    world.set(alice(), id, &[Setting::Link.to(&JoinLink { max_uses: 2, ..LINK })]);
    let mut shown = LinkPreview::default();
    (shown.title, shown.member_count, shown.shares_history) = ("ours".into(), 1, true);
    assert_eq!(preview(&world, id, bob(), LINK.secret), Ok(shown.clone()));
    assert_eq!(world.run(join(bob(), id)), Done);
    assert!(preview(&world, id, bob(), [0; 16]).unwrap().is_member);
    world.change(alice(), id, &[(bob(), Role::None)]);
    shown.approval = true;
    assert_eq!(preview(&world, id, bob(), LINK.secret), Ok(shown));
    assert_eq!(world.run(join(bob(), id)), Done);
    let mut only_title = LinkPreview::default();
    (only_title.title, only_title.approval) = ("ours".into(), true);
    assert_eq!(preview(&world, id, bob(), [0; 16]), Ok(only_title));
    assert_eq!(preview(&world, id, carol(), LINK.secret), Err(ErrorCode::Forbidden));
}

/// Returns the root, the last seq and the number of unread replies of each followed thread.
fn followed(world: &World, who: Actor, blocked: &[AccountId], budget: usize) -> Vec<(u64, u64, u32)> {
    let mut all = Vec::new();
    let mut from = None;
    loop {
        let mut search = ThreadSearch::new(who.account, blocked.to_vec(), budget);
        let next = search.partition(&world.store, PARTITION, from).unwrap();
        all.extend(search.newest(100));
        from = next.map(|next| ThreadCursor::decode(&next.encode()).unwrap());
        if from.is_none() {
            all.sort_by_key(|thread| std::cmp::Reverse(thread.last_ms));
            return all.into_iter().map(|thread| (thread.root.0, thread.last.0, thread.unread)).collect();
        }
    }
}

#[test]
fn rove_8_4_4_the_list_has_the_followed_threads_with_any_budget() {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Member)]);
    let direct = world.direct(alice(), bob());
    for (conversation, who, post) in [
        (id, alice(), message(1, "first root")),
        (id, alice(), message(2, "second root")),
        (id, bob(), message(1, "not followed")),
        (id, bob(), reply(2, 3)),
        (id, carol(), reply(1, 4)),
        (direct, bob(), message(1, "a root of bob")),
        (direct, alice(), reply(1, 2)),
        (id, bob(), reply(3, 2)),
        (id, carol(), reply(2, 2)),
    ] {
        world.now_ms += 1;
        posted(world.post(conversation, who, &post));
    }
    for budget in [1, 2, 5, 9, 1_000] {
        assert_eq!(followed(&world, alice(), &[], budget), [(2, 8, 2), (2, 3, 0), (3, 5, 1)], "{budget}");
    }
    assert_eq!(followed(&world, alice(), &[carol().account], 1_000)[0], (2, 7, 1));
    let account = alice().account;
    let conversation = id;
    world.run(ConversationCommand::MarkThread { conversation, account, thread: Seq(2), read: Seq(7), follow: None });
    world.run(ConversationCommand::MarkThread {
        conversation,
        account,
        thread: Seq(3),
        read: Seq(0),
        follow: Some(false),
    });
    assert_eq!(followed(&world, alice(), &[], 1_000), [(2, 8, 1), (2, 3, 0)]);
    world.change(carol(), id, &[(carol(), Role::None)]);
    assert_eq!(followed(&world, carol(), &[], 1_000), []);
}

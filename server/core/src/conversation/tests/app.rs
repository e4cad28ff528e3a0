//! The conversations of a backend.

use std::collections::BTreeMap;

use proptest::prelude::*;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Field, JoinLink, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension, Role, Setting};

use super::support::{
    Offline, PARTITION, World, about, alice, bob, carol, failed, found, message, person, post_command, posted,
    writer_of,
};
use crate::apply_version::WITH_BACKENDS;
use crate::command::app::{AppChange, AppGroup, conversation_of};
use crate::command::{Actor, Batch, ConversationCommand, ConversationOutcome, Envelope, Origin};
use crate::conversation::{PartitionMachine, read};
use crate::push::look::{Members, News};
use crate::store::CountingStore;

const DONE: ConversationOutcome = ConversationOutcome::Done;

fn bot() -> Actor {
    person(99)
}

fn put(key: &str, settings: &[Field], members: &[(Actor, Role)]) -> ConversationCommand {
    let group = AppGroup {
        key: key.to_owned(),
        may_create: true,
        settings: settings.iter().map(Into::into).collect(),
        members: members.iter().map(|(actor, role)| (actor.account, *role)).collect(),
    };
    ConversationCommand::App { actor: bot(), change: AppChange::Put(Box::new(group)) }
}

fn ride(key: &str) -> ConversationCommand {
    put(key, &[], &[(alice(), Role::Member), (bob(), Role::Member)])
}

/// Returns a setting, and whether it is valid.
fn setting() -> impl Strategy<Value = (Field, bool)> {
    let valid = [
        Setting::Title.to_text("a"),
        Setting::Title.to_text("b"),
        Setting::Topic.to_text("c"),
        Setting::Data.to_text(&"1".repeat(limits::OTHER_SETTINGS_BYTES)),
        Setting::Data.to_default(),
        Setting::History.to(&true),
        Setting::History.to_default(),
        Setting::Keep.to(&60u64),
        Setting::MayAdd.to(&Role::Owner),
    ];
    let invalid = [Setting::Data.to_text(&"1".repeat(limits::OTHER_SETTINGS_BYTES + 1)), Setting::Encrypted.to(&true)];
    prop::sample::select([&valid.map(|field| (field, true))[..], &invalid.map(|field| (field, false))].concat())
}

fn request() -> impl Strategy<Value = (Vec<(Field, bool)>, BTreeMap<u64, Role>)> {
    let roles = [Role::None, Role::None, Role::ReadOnly, Role::Member, Role::Member, Role::Admin, Role::Owner];
    let members = prop::collection::btree_map(1..5u64, prop::sample::select(roles.to_vec()), 0..3);
    (prop::collection::vec(setting(), 0..3), members)
}

proptest! {
    #[test]
    fn a_put_changes_all_or_nothing_and_its_repeat_appends_nothing(requests in prop::collection::vec(request(), 1..12)) {
        let mut world = World::raised();
        let id = conversation_of(bot().account, "ride");
        let mut values = BTreeMap::new();
        let mut roles = BTreeMap::from([(99, Role::Owner)]);
        for (mut settings, members) in requests {
            settings.dedup_by_key(|(field, _)| field.id);
            let is_valid = settings.iter().all(|(_, valid)| *valid) && members.values().all(|role| *role != Role::Owner);
            let fields: Vec<_> = settings.into_iter().map(|(field, _)| field).collect();
            let people: Vec<_> = members.iter().map(|(number, role)| (person(*number), *role)).collect();
            let before = read::conversation(&world.store, PARTITION, id).unwrap();
            let outcome = world.run(put("ride", &fields, &people));
            if !is_valid {
                assert!(matches!(outcome, ConversationOutcome::Failed(_)) && world.effects.is_empty());
                assert_eq!(read::conversation(&world.store, PARTITION, id).unwrap(), before);
                continue;
            }
            assert_eq!(outcome, if before.is_some() { DONE } else { ConversationOutcome::Conversation(id) });
            let row = world.conversation(id);
            assert_eq!((world.run(put("ride", &fields, &people)), &world.conversation(id)), (DONE, &row));

            values.extend(fields.into_iter().map(|field| (field.id, field.value)));
            values.retain(|_, value| !value.is_empty());
            let mut stored = row.settings();
            stored.set(Setting::Title.to_text(&row.title));
            assert_eq!(values, stored.fields.iter().map(|field| (field.id, field.value.clone())).collect());
            assert_eq!(row.shares_history(), stored.shares_history());
            roles.extend(members);
            roles.retain(|_, role| *role != Role::None);
            let rows = read::members(&world.store, PARTITION, id, AccountId(0), 10).unwrap();
            assert_eq!(roles, rows.into_iter().map(|(account, row)| (account.0, row.role)).collect());
        }
        assert_eq!(world.replay(5).1.state_hash(), world.machine.state_hash());
    }
}

#[test]
fn the_id_of_a_key_never_changes() {
    assert_eq!(conversation_of(AccountId(7), "ride-81").to_string(), "b35e2749d839cebc1b14185f57525c7c");
}

#[test]
fn a_full_group_takes_no_part_of_a_put_but_allows_a_swap() {
    let mut world = World::raised();
    let id = found(&world.run(ride("ride")));
    let others: Vec<_> = (3..u64::from(limits::MEMBERS)).map(|number| (person(100 + number), Role::Member)).collect();
    for part in others.chunks(limits::MEMBERS_PER_REQUEST) {
        assert_eq!(world.run(put("ride", &[], part)), DONE);
    }
    let title = [Setting::Title.to_text("new")];
    assert_eq!(world.run(put("ride", &title, &[(carol(), Role::Member)])), failed(ErrorCode::TooManyMembers));
    assert_eq!(world.effects, []);
    assert_eq!(world.run(put("ride", &title, &[(carol(), Role::Member), (bob(), Role::None)])), DONE);
    assert!(world.member(id, carol()).unwrap().is_member());
    assert_eq!(world.conversation(id).title_for(&world.member(id, bob()).unwrap()), "", "bob has left before");
}

#[test]
fn a_later_member_sees_the_history_only_while_it_is_shared() {
    let on = Setting::History.to(&true);
    let off = Setting::History.to_default();
    for (first, then, sees) in [(None, None, false), (Some(on.clone()), None, true), (Some(on), Some(off), false)] {
        let mut world = World::raised();
        let id = found(&world.run(put("ride", first.as_slice(), &[(alice(), Role::Member)])));
        let seq = world.say(id, alice(), 1, "gate 4").seq;
        world.run(put("ride", then.as_slice(), &[(bob(), Role::Member)]));
        assert_eq!(world.member(id, bob()).unwrap().may_see(seq), sees);
    }
}

#[test]
fn members_only_post_and_no_user_removes_the_back_end() {
    let mut world = World::raised();
    let forbidden = failed(ErrorCode::Forbidden);
    let id = found(&world.run(ride("ride")));
    let link = JoinLink { secret: [1; 16], until_ms: 0, max_uses: 0, used: 0, approval: false };
    for field in [Setting::Title.to_text("mine"), Setting::Data.to_text("1"), Setting::Link.to(&link)] {
        assert_eq!(world.set(alice(), id, &[field]), forbidden);
    }
    assert_eq!(world.change(alice(), id, &[(carol(), Role::Member)]), forbidden);
    for own in [Role::Admin, Role::Owner] {
        found(&world.change(bot(), id, &[(alice(), own)]));
        for new in [Role::None, Role::Admin] {
            assert_eq!(world.change(alice(), id, &[(bot(), new)]), forbidden);
        }
    }
}

#[test]
fn the_right_to_edit_lets_no_ordinary_member_change_the_data() {
    for (version, outcome) in [(WITH_BACKENDS - 1, DONE), (WITH_BACKENDS, failed(ErrorCode::Forbidden))] {
        let mut world = World::raised_to(version);
        let id = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Admin)]);
        world.set(alice(), id, &[Setting::MayEdit.to(&Role::Member)]);
        assert_eq!(world.set(bob(), id, &[Setting::Data.to_text("1")]), outcome);
        assert_eq!(world.set(carol(), id, &[Setting::Data.to_text("2")]), DONE);
    }
}

#[test]
fn every_message_of_a_ride_is_pushed_to_the_other_members() {
    let mut world = World::raised();
    let id = found(&world.run(ride("ride")));
    for (author, others) in [(alice(), [bob(), bot()]), (bot(), [alice(), bob()])] {
        let seq = world.say(id, author, 1, "here").seq;
        let news = News::read(&world.store, PARTITION, id, Seq(seq.0 - 1)).unwrap().unwrap();
        let looked = news.look(&world.store, (PARTITION, id), Members::After(AccountId(0)), 0, &Offline).unwrap();
        assert!(looked.push.iter().map(|one| one.account).eq(others.map(|other| other.account)));
    }
}

#[test]
fn rove_8_3_2_here_is_a_mention_without_a_push() {
    let mut world = World::raised();
    let members: Vec<_> = (2..=101).map(|number| (person(number), Role::Member)).collect();
    let id = world.group(alice(), &members);
    for (number, is_here, pushes) in [(1, true, 0), (2, false, members.len())] {
        let mut post = message(number, "lunch?");
        post.extensions =
            post.extensions.with_flag(PostExtension::Everyone, true).with_flag(PostExtension::Here, is_here);
        let seq = posted(world.post(id, alice(), &post)).seq;
        let mentions = world.conversation(id).mentions(bob().account, &world.member(id, bob()).unwrap());
        assert_eq!(mentions.last().map(|mention| mention.seq), Some(seq));
        let news = News::read(&world.store, PARTITION, id, Seq(seq.0 - 1)).unwrap().unwrap();
        let looked = news.look(&world.store, (PARTITION, id), Members::After(AccountId(0)), 0, &Offline).unwrap();
        assert_eq!(looked.push.len(), pushes);
    }
}

#[test]
fn a_back_end_deletes_only_in_conversations_that_were_created_for_it() {
    let mut world = World::raised();
    world.direct(alice(), carol());
    let [ours, older] = [bob(), carol()].map(|peer| {
        let command = Box::new(ConversationCommand::CreateDirect { actor: alice(), peer: peer.account });
        let id = found(&world.run(ConversationCommand::OfBackend { backend: bot().account, command }));
        world.say(id, alice(), 1, "rude");
        id
    });
    let delete = |actor, conversation, seq| ConversationCommand::App {
        actor,
        change: AppChange::DeleteMessage { conversation, seq: Seq(seq) },
    };
    for wrong in [delete(bot(), older, 2), delete(person(98), ours, 2), delete(bot(), ours, 1), delete(bot(), ours, 3)]
    {
        assert_eq!(world.run(wrong), failed(ErrorCode::NotFound));
    }
    assert_eq!(world.entry(&[delete(bot(), ours, 2), delete(bot(), ours, 2)]), [DONE, DONE]);
    let events = world.events(ours);
    assert_eq!((events.len(), events[1].content_type, world.unread(ours, bob())), (3, ContentType::Erased, 0));
}

#[test]
fn costs_do_not_grow_with_the_conversations_of_the_back_end() {
    let rows = [20, 2_000].map(|count| {
        let mut world = World::raised();
        world.entry(&(0..count).map(|number| ride(&number.to_string())).collect::<Vec<_>>());
        let store = CountingStore::new(world.store);
        let id = conversation_of(bot().account, "new");
        let post = post_command(id, bot(), writer_of(bot()), &message(1, "hi"));
        let commands = [ride("new"), put("new", &[Setting::Title.to_text("a")], &[(bob(), Role::None)]), post]
            .map(|command| Envelope { origin: Origin::NONE, command: command.encode().into() });
        let batch = Batch { time_ms: world.now_ms, commands: commands.into() };
        let mut machine = PartitionMachine::load(&store, PARTITION).unwrap();
        machine.apply(&store, machine.applied() + 1, &batch.encode(), &mut Vec::new()).unwrap();
        let page = read::app::conversations(&store, [PARTITION].into_iter(), (bot().account, None), None, 10).unwrap();
        assert_eq!(page.found.len(), 10);
        store.rows()
    });
    assert_eq!(rows[0], rows[1]);
}

#[test]
fn pages_of_messages_count_the_bytes_of_edits_and_leave_none_out() {
    let mut world = World::raised();
    let id = found(&world.run(ride("ride")));
    let seqs: Vec<_> = (1..=100).map(|no| world.say(id, alice(), no, "short").seq).collect();
    for (seq, no) in seqs.iter().zip(101..) {
        let edit = Post { body: "x".repeat(limits::BODY).into(), ..about(no, EventKind::Edit, seq.0) };
        posted(world.post(id, alice(), &edit));
    }
    let mut all = Vec::new();
    let mut next = Some(Seq(0));
    let head = world.conversation(id).head;
    while let Some(after) = next {
        let page = read::app::messages(&world.store, (PARTITION, id), (after, head), 1_000, world.now_ms).unwrap();
        assert!(page.found.len() <= 64 && page.found.iter().all(|one| one.message.body.len() == limits::BODY));
        all.extend(page.found.iter().map(|one| one.message.seq));
        next = page.next;
    }
    assert_eq!(all, seqs);
}

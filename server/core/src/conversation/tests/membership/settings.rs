//! Settings, rights and join links.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Field, JoinLink};
use rove_protocol::registry::{ErrorCode, EventKind, Role, Setting};

use crate::apply_version::FIRST;
use crate::command::ConversationOutcome::Done;
use crate::command::{Actor, ConversationCommand};
use crate::conversation::tests::support::*;

const LINK: JoinLink = JoinLink { secret: [7; 16], until_ms: 0, max_uses: 0, used: 0, approval: false };

/// Returns a group of the owner alice, the admin bob and the member carol.
fn group(settings: &[Field]) -> (World, ConversationId) {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Admin), (carol(), Role::Member)]);
    assert_eq!(world.set(alice(), id, settings), Done);
    (world, id)
}

fn join(actor: Actor, conversation: ConversationId) -> ConversationCommand {
    ConversationCommand::Join { actor, conversation, secret: LINK.secret }
}

#[test]
fn rove_8_1_1_a_request_makes_all_changes_in_one_event_or_none() {
    let (mut world, id) = group(&[]);
    let topic = Setting::Topic.to_text("food");
    for (wrong, code) in [
        (Setting::Title.to_text(&"x".repeat(limits::TITLE + 1)), ErrorCode::InvalidArgument),
        (Setting::Topic.to_text(&"x".repeat(limits::TOPIC + 1)), ErrorCode::InvalidArgument),
        (Setting::Keep.to(&0u64), ErrorCode::InvalidArgument),
        (Setting::MayPost.to(&Role::ReadOnly), ErrorCode::InvalidArgument),
        (Setting::Pin.to(&Seq(1)), ErrorCode::InvalidArgument),
        (Setting::Pin.to(&Seq(9)), ErrorCode::InvalidArgument),
        (Setting::Link.to(&JoinLink { secret: [0; 16], ..LINK }), ErrorCode::InvalidArgument),
        (Setting::MayAdd.to(&Role::Owner), ErrorCode::Forbidden),
        (Setting(99).to_text(&"x".repeat(limits::OTHER_SETTINGS_BYTES + 1)), ErrorCode::LimitExceeded),
    ] {
        assert_eq!(world.set(bob(), id, &[topic.clone(), wrong]), failed(code));
    }
    let changes = [topic, Setting(99).to_text("of a later version")];
    assert_eq!(world.set(carol(), id, &changes), failed(ErrorCode::Forbidden));
    assert_eq!([world.set(bob(), id, &changes), world.set(bob(), id, &changes)], [Done, Done]);
    assert_eq!(world.set(bob(), id, &[Setting::Title.to_text("Lunch")]), Done);
    let row = world.conversation(id);
    assert_eq!((row.title.as_str(), row.settings().fields.into_vec()), ("Lunch", changes.to_vec()));
    let shown: Vec<_> = world.events(id).iter().map(|event| event.extensions.changed_settings()).collect();
    assert_eq!(shown, [None, Some(row.settings()), None]);
}

#[test]
fn rove_8_1_2_each_post_is_decided_at_its_place_in_the_log() {
    let (mut world, id) = group(&[]);
    world.say(id, carol(), 1, "in time");
    world.set(bob(), id, &[Setting::MayPost.to(&Role::Admin)]);
    assert_eq!(world.say(id, carol(), 1, "in time").seq, Seq(2));
    assert_eq!(world.post(id, carol(), &message(2, "too late")), refused_permanently(2, ErrorCode::Forbidden));
    assert_eq!(world.post(id, carol(), &about(3, EventKind::Edit, 2)), refused_permanently(3, ErrorCode::Forbidden));
    posted(world.post(id, carol(), &crate::conversation::tests::erasure::retracting::reaction(4, 2, "👍")));
    posted(world.post(id, carol(), &about(5, EventKind::Deletion, 2)));
    world.say(id, bob(), 1, "an announcement");
}

#[test]
fn a_right_gives_a_member_nothing_else() {
    let (mut world, id) = group(&[Setting::MayAdd.to(&Role::Member), Setting::MayEdit.to(&Role::Member)]);
    assert_eq!(world.change(carol(), id, &[(dave(), Role::Admin)]), failed(ErrorCode::Forbidden));
    found(&world.change(carol(), id, &[(dave(), Role::Member)]));
    assert_eq!(world.change(carol(), id, &[(dave(), Role::None)]), failed(ErrorCode::Forbidden));
    world.change(bob(), id, &[(dave(), Role::None)]);
    assert_eq!(world.change(carol(), id, &[(dave(), Role::Member)]), failed(ErrorCode::Forbidden));
    assert_eq!(world.set(carol(), id, &[Setting::Title.to_text("without dave")]), Done);
    assert_eq!(world.conversation(id).title_for(&world.member(id, dave()).unwrap()), "ours");
    for field in [Setting::MayPost.to(&Role::Admin), Setting::Link.to(&LINK)] {
        assert_eq!(world.set(carol(), id, &[field]), failed(ErrorCode::Forbidden));
    }
    world.set(alice(), id, &[Setting::MayAdd.to(&Role::Owner)]);
    assert_eq!(world.change(bob(), id, &[(dave(), Role::Member)]), failed(ErrorCode::Forbidden));
    assert_eq!(world.set(bob(), id, &[Setting::MayAdd.to_default()]), failed(ErrorCode::Forbidden));
}

#[test]
fn rove_8_1_3_a_deletion_makes_room_for_another_pin() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    assert_eq!(world.set(bob(), id, &[Setting::Title.to_text("mine")]), failed(ErrorCode::Forbidden));
    for no in 1..=limits::PINS as u64 {
        let seq = world.say(id, alice(), no, "important").seq;
        assert_eq!(world.set(bob(), id, &[Setting::Pin.to(&seq)]), Done);
    }
    let last = [Setting::Pin.to(&world.say(id, bob(), 1, "one more").seq)];
    assert_eq!(world.set(alice(), id, &last), failed(ErrorCode::LimitExceeded));
    posted(world.post(id, alice(), &about(limits::PINS as u64 + 1, EventKind::Deletion, 2)));
    assert_eq!(world.set(alice(), id, &last), Done);
    world.set(alice(), id, &[Setting::Unpin.to(&Seq(4))]);
    assert_eq!(world.conversation(id).settings().pins()[0], Seq(6));
}

#[test]
fn settings_wait_for_their_apply_version() {
    let mut world = World::raised_to(FIRST);
    let id = world.group(alice(), &[]);
    assert_eq!(world.set(alice(), id, &[Setting::Topic.to_text("early")]), failed(ErrorCode::Unavailable));
}

#[test]
fn rove_8_2_1_only_members_who_may_add_see_the_secret() {
    let (world, id) = group(&[Setting::Link.to(&LINK)]);
    assert_eq!(world.events(id)[1].extensions.changed_settings().unwrap().link().unwrap().secret, [0; 16]);
    let links = [carol(), bob()].map(|who| world.conversation(id).settings_for(&world.member(id, who).unwrap()).link());
    assert_eq!(links, [None, Some(LINK)]);
}

#[test]
fn rove_8_2_2_one_of_two_accounts_gets_the_last_use() {
    let twice = [Setting::Link.to(&JoinLink { max_uses: 2, ..LINK })];
    let (mut world, id) = group(&twice);
    let outcomes = world.entry(&[4, 4, 5, 6, 5].map(|number| join(person(number), id)));
    assert_eq!(outcomes, [Done, Done, Done, failed(ErrorCode::Forbidden), Done]);
    assert_eq!(world.conversation(id).member_count, 5);
    let ended = [Setting::Link.to(&JoinLink { until_ms: world.now_ms, ..LINK })];
    let replaced = [Setting::Link.to(&JoinLink { secret: [8; 16], ..LINK })];
    for (link, code) in [(twice, ErrorCode::Forbidden), (ended, ErrorCode::Forbidden), (replaced, ErrorCode::NotFound)]
    {
        assert_eq!(world.set(alice(), id, &link), Done);
        assert_eq!(world.run(join(person(6), id)), failed(code));
    }
}

#[test]
fn rove_8_2_3_a_removed_or_silenced_account_can_only_ask() {
    let (mut world, id) = group(&[Setting::Link.to(&LINK)]);
    found(&world.change(alice(), id, &[(carol(), Role::None), (dave(), Role::ReadOnly)]));
    for leaver in [bob(), dave()] {
        found(&world.change(leaver, id, &[(leaver, Role::None)]));
    }
    world.entry(&[bob(), carol(), dave(), dave()].map(|actor| join(actor, id)));
    assert_eq!(world.conversation(id).asking, [carol().account, dave().account]);
    let command = Box::new(change_command(alice(), id, &[(carol(), Role::Member), (dave(), Role::None)]));
    found(&world.run(ConversationCommand::Ask { strangers: vec![carol().account], command }));
    let roles = [bob(), carol(), dave()].map(|actor| world.member(id, actor).unwrap().role);
    assert_eq!((roles, world.conversation(id).asking), ([Role::Member, Role::Member, Role::None], vec![]));
    assert_eq!(world.replay(usize::MAX).0.rows(), world.store.rows());
}

#[test]
fn only_a_limited_number_of_accounts_can_wait_for_approval() {
    let (mut world, id) = group(&[Setting::Link.to(&JoinLink { approval: true, ..LINK })]);
    world.entry(&(10..).take(limits::ASKING).map(|number| join(person(number), id)).collect::<Vec<_>>());
    assert_eq!(world.run(join(dave(), id)), failed(ErrorCode::LimitExceeded));
    world.run(ConversationCommand::EraseMember { conversation: id, account: person(10).account, heir: None });
    assert_eq!(world.run(join(dave(), id)), Done);
    assert_eq!(world.conversation(id).member_count, 3);
}

#[test]
fn neither_leaving_first_nor_an_own_link_avoids_a_removal() {
    let (mut world, id) = group(&[]);
    world.set(bob(), id, &[Setting::Link.to(&LINK)]);
    for actor in [carol(), alice()] {
        found(&world.change(actor, id, &[(carol(), Role::None)]));
    }
    world.run(join(carol(), id));
    world.change(alice(), id, &[(bob(), Role::None)]);
    world.run(join(dave(), id));
    assert_eq!(world.conversation(id).asking, [carol().account, dave().account]);
    assert_eq!(world.run(ConversationCommand::Answer { actor: carol(), conversation: id, accept: false }), Done);
    assert_eq!(world.conversation(id).asking, [dave().account]);
}

#[test]
fn the_changes_of_a_blocked_account_never_reach_the_blocker() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    let block = |blocked| ConversationCommand::Block { actor: alice(), peer: bob().account, blocked };
    let keep = |world: &World| {
        [alice(), bob()].map(|who| world.conversation(id).settings_for(&world.member(id, who).unwrap()).keep_s())
    };
    world.set(alice(), id, &[Setting::Keep.to(&600u64)]);
    world.run(block(true));
    assert_eq!(world.set(bob(), id, &[Setting::Keep.to(&1u64)]), Done);
    assert_eq!(keep(&world), [Some(600), Some(1)]);
    world.run(block(false));
    assert_eq!(keep(&world), [Some(600); 2]);
}

//! Requests for direct conversations, invitations to groups, and blocks.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::registry::{Audience, ErrorCode, EventKind, ReportReason, Role, Setting};

use crate::command::{Actor, ConversationCommand, ConversationOutcome, Effect};
use crate::conversation::tests::support::*;
use crate::conversation::{Consent, PrivacyRow, Standing, read};
use crate::inbox::{Change, Changes};

const DONE: ConversationOutcome = ConversationOutcome::Done;

fn asking(command: ConversationCommand, strangers: &[Actor]) -> ConversationCommand {
    let strangers = strangers.iter().map(|actor| actor.account).collect();
    ConversationCommand::Ask { strangers, command: Box::new(command) }
}

fn request(world: &mut World, actor: Actor, peer: Actor) -> ConversationId {
    found(&world.run(asking(ConversationCommand::CreateDirect { actor, peer: peer.account }, &[peer])))
}

fn answer(world: &mut World, actor: Actor, conversation: ConversationId, accept: bool) -> ConversationOutcome {
    world.run(ConversationCommand::Answer { actor, conversation, accept })
}

fn block(world: &mut World, actor: Actor, peer: Actor, blocked: bool) -> ConversationOutcome {
    world.run(ConversationCommand::Block { actor, peer: peer.account, blocked })
}

/// Returns the seqs that an account sees of a conversation.
fn seen(world: &World, id: ConversationId, actor: Actor) -> Vec<(u64, u64)> {
    let row = world.conversation(id);
    let member = world.member(id, actor).unwrap();
    read::visible(&member, member.end(row.head)).into_iter().map(|(first, last)| (first.0, last.0)).collect()
}

#[test]
fn rove_6_11_2_a_request_has_a_limited_number_of_events() {
    let mut world = World::raised();
    let id = request(&mut world, alice(), bob());
    assert_eq!(world.conversation(id).asker(), Some(alice().account));
    for no in 1..=limits::REQUEST_EVENTS {
        world.say(id, alice(), no, "hello?");
    }
    let next = limits::REQUEST_EVENTS + 1;
    let refused = world.post(id, alice(), &message(next, "hello??"));
    assert_eq!(refused, refused_permanently(next, ErrorCode::Forbidden));
    let deletions = (next + 1..).take(limits::REQUEST_EVENTS as usize);
    for no in deletions.clone() {
        posted(world.post(id, alice(), &about(no, EventKind::Deletion, 2)));
    }
    let last = deletions.last().unwrap() + 1;
    let refused = world.post(id, alice(), &about(last, EventKind::Deletion, 2));
    assert_eq!(refused, refused_permanently(last, ErrorCode::Forbidden));
    posted(world.post(id, alice(), &about(last + 1, EventKind::Deletion, 3)));
    assert_eq!(answer(&mut world, alice(), id, true), failed(ErrorCode::InvalidArgument), "not her own request");
    assert_eq!(answer(&mut world, bob(), id, true), DONE);
    world.say(id, alice(), last + 2, "thanks");
}

#[test]
fn the_entry_for_a_reply_that_accepts_is_not_quiet() {
    let mut world = World::raised();
    let id = request(&mut world, bob(), alice());
    for (no, change) in [(1, Change::Post), (2, Change::Message(alice().account, alice().device, None))] {
        world.say(id, alice(), no, "all right");
        assert_eq!(Changes::of(&world.effects).of_members[&id].1, change);
    }
}

#[test]
fn rove_6_11_3_a_post_of_the_asked_account_accepts() {
    let mut world = World::raised();
    let id = request(&mut world, bob(), alice());
    assert_eq!(answer(&mut world, alice(), id, false), DONE);
    assert!(world.conversation(id).is_declined_by(alice().account) && !world.conversation(id).consent.is_mutual());
    let member = world.member(id, alice()).unwrap();
    posted(world.post(id, bob(), &message(1, "please")));
    assert_eq!(world.conversation(id).unread(alice().account, &member), 0, "she does not want to know");
    world.say(id, alice(), 1, "all right");
    assert_eq!((world.conversation(id).consent, world.conversation(id).asker()), (Consent::ACCEPTED, None));
    assert!(world.effects.iter().any(|effect| matches!(effect, Effect::Consent { consent: Consent::ACCEPTED, .. })));
    assert_eq!(request(&mut world, alice(), bob()), id, "a repeat changes nothing");
    assert_eq!(world.conversation(id).consent, Consent::ACCEPTED);
}

#[test]
fn rove_6_11_4_an_invited_account_gets_no_events_until_it_joins() {
    let mut world = World::raised();
    let members = vec![(bob().account, Role::Member), (carol().account, Role::Admin)];
    let create = ConversationCommand::CreateGroup { actor: alice(), nonce: [5; 16], title: "ours".into(), members };
    let id = found(&world.run(asking(create, &[carol()])));
    world.say(id, alice(), 1, "before carol");
    assert_eq!(world.conversation(id).member_count, 2);
    let invited = world.member(id, carol()).unwrap();
    assert_eq!(invited.standing, Standing::Invited { by: alice().account, role: Role::Admin });
    assert_eq!((invited.is_member(), seen(&world, id, carol())), (false, vec![]));
    assert_eq!(world.post(id, carol(), &message(1, "?")), refused_permanently(1, ErrorCode::Forbidden));

    assert_eq!(answer(&mut world, carol(), id, false), DONE);
    let again = |role| asking(change_command(alice(), id, &[(carol(), role)]), &[carol()]);
    world.run(again(Role::Member));
    let declined = Standing::Declined { by: alice().account, role: Role::Admin };
    assert_eq!(world.member(id, carol()).unwrap().standing, declined, "alice cannot ask again");
    assert_eq!(answer(&mut world, carol(), id, true), DONE, "carol may change her mind");
    assert_eq!(world.member(id, carol()).map(|row| (row.role, row.standing)), Some((Role::Admin, Standing::Joined)));
    assert_eq!((world.conversation(id).member_count, seen(&world, id, carol())), (3, vec![(3, 3)]));
    assert_eq!(answer(&mut world, carol(), id, true), DONE, "a repeat changes nothing");
}

#[test]
fn an_account_that_has_left_by_itself_is_invited_again() {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Member), (carol(), Role::Member)]);
    world.change(bob(), id, &[(bob(), Role::None)]);
    world.change(alice(), id, &[(carol(), Role::None)]);
    let both = change_command(alice(), id, &[(bob(), Role::Member), (carol(), Role::Member)]);
    found(&world.run(asking(both, &[])));
    assert!(!world.member(id, bob()).unwrap().is_member() && world.member(id, carol()).unwrap().is_member());
    assert_eq!(seen(&world, id, bob()), [(1, 2)], "his earlier stay");
    found(&world.run(asking(change_command(alice(), id, &[(bob(), Role::None)]), &[])));
    assert_eq!(answer(&mut world, bob(), id, true), failed(ErrorCode::Forbidden), "it was withdrawn");
}

#[test]
fn rove_6_11_6_messages_during_a_block_stay_hidden() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    world.say(id, alice(), 1, "before");
    assert_eq!(block(&mut world, bob(), alice(), true), DONE);
    world.say(id, alice(), 2, "insult");
    world.say(id, alice(), 3, "insult");
    assert_eq!(seen(&world, id, bob()), [(1, 2)]);
    let row = world.conversation(id);
    let member = world.member(id, bob()).unwrap();
    assert_eq!((row.unread(bob().account, &member), row.is_blocked_by(bob().account)), (0, true));
    assert_eq!(world.post(id, bob(), &message(1, "no")), refused_permanently(1, ErrorCode::Forbidden));

    assert_eq!(block(&mut world, bob(), alice(), false), DONE);
    world.say(id, alice(), 4, "sorry");
    assert_eq!(seen(&world, id, bob()), [(1, 2), (5, 5)]);
    let row = world.conversation(id);
    let member = world.member(id, bob()).unwrap();
    assert_eq!(row.unread(bob().account, &member), 2, "the messages before and after the block");
    assert_eq!(seen(&world, id, alice()), [(1, 5)], "alice notices nothing");
    assert_eq!(world.replay(3).1.state_hash(), world.machine.state_hash());
}

#[test]
fn a_block_before_the_first_message_reveals_nothing() {
    let mut world = World::raised();
    assert_eq!(block(&mut world, bob(), alice(), true), DONE);
    let id = ConversationId::direct(alice().account, bob().account);
    assert_eq!(world.member(id, alice()), None);
    assert_eq!(
        world.run(post_command(id, alice(), writer_of(alice()), &message(1, "x"))),
        refusal(1, ErrorCode::NotFound, false, 1)
    );
    assert_eq!(
        world.run(ConversationCommand::CreateDirect { actor: bob(), peer: alice().account }),
        failed(ErrorCode::Forbidden),
        "the blocker ends the block first"
    );
    assert_eq!(request(&mut world, alice(), bob()), id);
    assert_eq!(world.say(id, alice(), 1, "hello").seq, Seq(2), "like any other request");
    assert_eq!((seen(&world, id, alice()), seen(&world, id, bob())), (vec![(1, 2)], vec![]));
    let mut blocks = Vec::new();
    read::blocks(&world.store, PARTITION, &mut |one, other| blocks.push((one, other))).unwrap();
    assert_eq!(blocks, [(bob().account, alice().account)]);
}

#[test]
fn hidden_ranges_of_many_blocks_are_bounded() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    for no in 1..=40 {
        block(&mut world, bob(), alice(), true);
        world.say(id, alice(), 2 * no - 1, "hidden");
        block(&mut world, bob(), alice(), false);
        world.say(id, alice(), 2 * no, "visible");
    }
    let member = world.member(id, bob()).unwrap();
    assert!(member.hidden.len() <= 16 && !member.may_see(Seq(2)) && member.may_see(Seq(81)), "{:?}", member.hidden);
}

#[test]
fn a_report_keeps_its_evidence_until_it_is_closed() {
    let mut world = World::raised();
    let id = world.direct(alice(), bob());
    world.say(id, alice(), 1, "insult");
    let report = |seqs: &[u64]| ConversationCommand::Report {
        actor: bob(),
        conversation: id,
        account: alice().account,
        seqs: seqs.iter().map(|seq| Seq(*seq)).collect(),
        reason: ReportReason::Harassment,
        comment: "look".to_owned(),
    };
    assert_eq!(world.run(report(&[3])), failed(ErrorCode::InvalidArgument));
    assert_eq!(world.run(report(&[2])), DONE);
    posted(world.post(id, alice(), &about(2, EventKind::Deletion, 2)));
    let reports =
        |world: &World| read::reports(&world.store, PARTITION, rove_protocol::ids::MessageId(0), &|_| true, 9).unwrap();
    let (number, row) = reports(&world).remove(0);
    assert!(row.events[0].ends_with(b"insult") && row.reporter == bob().account && !row.closed);
    assert_eq!(world.run(ConversationCommand::CloseReport { report: number }), DONE);
    let row = &reports(&world)[0].1;
    assert!(row.events.is_empty() && row.comment.is_empty() && row.closed);
}

#[test]
fn privacy_settings_are_those_of_the_last_request() {
    let mut world = World::raised();
    for presence in [Audience::Nobody, Audience::Contacts] {
        let set = ConversationCommand::SetPrivacy { actor: alice(), presence, activity: false };
        assert_eq!(world.run(set), DONE);
        let privacy = PrivacyRow { presence, activity: false };
        assert_eq!(world.effects, [Effect::Privacy { account: alice().account, privacy }]);
        assert_eq!(read::privacy(&world.store, PARTITION, alice().account), Ok(privacy));
    }
    assert_eq!(read::privacy(&world.store, PARTITION, AccountId(9)), Ok(PrivacyRow::default()));
}

#[test]
fn a_declined_invitation_ends_when_withdrawn_or_its_author_is_removed() {
    for removed in [bob(), carol()] {
        let mut world = World::raised();
        let id = world.group(alice(), &[(bob(), Role::Owner)]);
        world.run(asking(change_command(bob(), id, &[(carol(), Role::Owner)]), &[carol()]));
        assert_eq!(answer(&mut world, carol(), id, false), DONE);
        world.change(alice(), id, &[(removed, Role::None)]);
        assert_eq!(answer(&mut world, carol(), id, true), failed(ErrorCode::Forbidden));
        world.run(asking(change_command(alice(), id, &[(carol(), Role::Member)]), &[carol()]));
        assert_eq!(answer(&mut world, carol(), id, true), DONE);
    }
}

/// Returns a group of alice, in which the members bob and dave may invite.
fn open_group(world: &mut World) -> ConversationId {
    let id = world.group(alice(), &[(bob(), Role::Member), (dave(), Role::Member)]);
    world.set(alice(), id, &[Setting::MayAdd.to(&Role::Member)]);
    id
}

fn invite_carol(world: &mut World, by: Actor, id: ConversationId) {
    found(&world.run(asking(change_command(by, id, &[(carol(), Role::Member)]), &[carol()])));
}

#[test]
fn rove_6_11_11_invitations_look_the_same_after_a_decline_or_a_block() {
    for (declines, blocks) in [(false, false), (true, false), (false, true)] {
        let mut world = World::raised();
        let id = open_group(&mut world);
        let listed = |world: &World| {
            let list = |by: Actor| read::invitations(&world.store, (PARTITION, id), by.account, AccountId(0));
            [alice(), bob(), dave()].map(|by| list(by).unwrap().unwrap() == [carol().account])
        };
        block(&mut world, carol(), bob(), blocks);
        for round in 0..2 {
            invite_carol(&mut world, bob(), id);
            if declines && round == 0 {
                assert_eq!(answer(&mut world, carol(), id, false), DONE);
            }
            assert_eq!(matches!(world.member(id, carol()).unwrap().standing, Standing::Declined { .. }), declines);
            world.change(dave(), id, &[(carol(), Role::None)]);
            assert_eq!(listed(&world), [true, true, false]);
            world.change(bob(), id, &[(carol(), Role::None)]);
            assert_eq!(listed(&world), [false; 3]);
            assert_eq!(answer(&mut world, carol(), id, true), failed(ErrorCode::Forbidden));
        }
        world.set(alice(), id, &[Setting::Title.to_text("secret")]);
        assert_ne!(world.conversation(id).title_for(&world.member(id, carol()).unwrap()), "secret");
        invite_carol(&mut world, dave(), id);
        assert_eq!(answer(&mut world, carol(), id, true), DONE, "a withdrawal is no removal");
        assert_eq!(world.replay(3).1.state_hash(), world.machine.state_hash());
    }
}

#[test]
fn apply_version_9_ignores_the_withdrawal_of_a_member() {
    let mut world = World::raised_to(9);
    let id = open_group(&mut world);
    invite_carol(&mut world, bob(), id);
    world.change(bob(), id, &[(carol(), Role::None)]);
    assert_eq!(answer(&mut world, carol(), id, true), DONE);
}

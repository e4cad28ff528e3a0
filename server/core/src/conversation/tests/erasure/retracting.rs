//! Edits, reactions and deletions follow the rules of their messages.

use rove_protocol::file::{Attachments, FileInfo, FileKind};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension, Role, Setting};

use super::erasing::{erase_alice, text, texts};
use crate::command::ConversationCommand;
use crate::conversation::read;
use crate::conversation::state::STEP_REFERENCES;
use crate::conversation::tests::files::{edit, group, with_files};
use crate::conversation::tests::support::*;

pub(crate) fn reaction(no: u64, seq: u64, body: &str) -> Post {
    text(about(no, EventKind::Reaction, seq), body)
}

/// Does the work that commands have postponed.
pub(crate) fn sweep(world: &mut World) {
    let due = read::expired(&world.store, PARTITION, u64::MAX, 9).unwrap();
    assert!(!due.is_empty());
    world.run(ConversationCommand::Expire { due });
}

fn count(world: &World, id: ConversationId, wanted: &str) -> usize {
    texts(world, id).iter().filter(|text| *text == wanted).count()
}

#[test]
fn rove_6_8_11_a_newcomer_gets_no_edit_or_reaction_of_an_old_message() {
    let (mut world, id) = group();
    world.say(id, alice(), 1, "old");
    world.change(alice(), id, &[(carol(), Role::Member)]);
    for (no, kind) in [(2, EventKind::Edit), (3, EventKind::Reaction), (4, EventKind::Message)] {
        let seq = posted(world.post(id, alice(), &about(no, kind, 2))).seq;
        let stored = read::event(&world.store, PARTITION, id, seq).unwrap().unwrap().body;
        let has_text = [bob(), carol()].map(|one| {
            let shown = read::shown_to(&world.member(id, one).unwrap(), stored.clone());
            !Event::decode_body(shown).unwrap().body.is_empty()
        });
        assert_eq!(has_text, [true, kind == EventKind::Message], "{kind}");
    }
}

#[test]
fn rove_6_8_12_an_edit_leaves_the_files_and_the_previews_of_its_links() {
    let page = |url: &str| FileInfo { kind: FileKind::Link, url: url.into(), ..FileInfo::default() };
    let files = vec![FileInfo::default(), page("https://a.example/moved"), page("https://b.example/")];
    let with = |post, caption: &str| {
        let body = Attachments { caption: caption.into(), files: files.clone().into() };
        Post { body: body.encode_body().into(), ..post }
    };
    let (mut world, id) = group();
    posted(world.send(id, alice(), &with(with_files(1, &[1, 2, 3]), "4711 (https://a.example), https://b.example/")));
    for (no, caption, held, gone) in
        [(2, "see https://a.example", vec![1, 2], "b.example"), (3, "no", vec![1], "example")]
    {
        posted(world.post(id, alice(), &with(edit(no, 2, &[1, 2, 3]), caption)));
        let message = world.events(id).remove(1);
        let all = texts(&world, id).concat();
        assert!(message.content_type == ContentType::Files && message.extensions.has(PostExtension::Replaced));
        assert!(all.contains(caption) && !all.contains("4711") && !all.contains(gone), "{all}");
        assert_eq!((message.extensions.files().unwrap().len(), world.held()), (held.len(), held));
    }
    assert_eq!(world.used(alice()), 100);
}

#[test]
fn rove_6_8_13_an_author_without_rights_takes_back_only_own_texts() {
    for role in [Role::ReadOnly, Role::None, Role::Member] {
        let (mut world, group) = group();
        let id = if role == Role::Member { world.direct(alice(), bob()) } else { group };
        world.say(id, alice(), 1, "hers");
        world.say(id, bob(), 1, "his");
        world.post(id, bob(), &reaction(2, 2, "+1"));
        if role == Role::Member {
            world.run(ConversationCommand::Block { actor: bob(), peer: alice().account, blocked: true });
        } else {
            world.change(alice(), id, &[(bob(), role)]);
        }
        posted(world.post(id, bob(), &text(about(3, EventKind::Deletion, 3), "smuggled")));
        posted(world.post(id, bob(), &reaction(4, 2, "")));
        for post in [about(5, EventKind::Deletion, 2), about(6, EventKind::Deletion, 3), reaction(7, 2, "")] {
            assert_eq!(world.post(id, bob(), &post), refused_permanently(post.post_no.0, ErrorCode::Forbidden));
        }
        assert_eq!(texts(&world, id)[1..4], ["hers", "-", "-"]);
        assert_eq!(count(&world, id, "smuggled"), 0);
    }
}

#[test]
fn rove_6_8_14_a_reaction_is_short_and_words_need_the_right_to_post() {
    let (mut world, id) = group();
    world.say(id, alice(), 1, "news");
    posted(world.post(id, bob(), &reaction(1, 2, &"x".repeat(limits::REACTION))));
    let long = reaction(2, 2, &"x".repeat(limits::REACTION + 1));
    assert_eq!(world.post(id, bob(), &long), refused_permanently(2, ErrorCode::BodyTooLarge));
    world.set(alice(), id, &[Setting::MayPost.to(&Role::Admin)]);
    assert_eq!(world.post(id, bob(), &reaction(3, 2, "buy")), refused_permanently(3, ErrorCode::Forbidden));
    posted(world.post(id, bob(), &reaction(4, 2, "👍")));
}

#[test]
fn rove_6_8_15_any_number_of_reactions_goes_with_message_or_author() {
    let many = STEP_REFERENCES as u64 + 3;
    for way in ["removed", "deleted", "erased"] {
        let (mut world, id) = group();
        world.say(id, alice(), 1, "hers");
        world.say(id, bob(), 1, "his");
        world.post(id, alice(), &reaction(2, 3, "to his"));
        world.post(id, alice(), &reaction(3, 2, "to hers"));
        for no in 2..many {
            posted(world.post(id, bob(), &reaction(no, 2, "+1")));
        }
        match way {
            "removed" => _ = world.post(id, bob(), &reaction(many, 2, "")),
            "deleted" => _ = world.post(id, alice(), &about(4, EventKind::Deletion, 2)),
            _ => erase_alice(&mut world, id),
        }
        posted(world.post(id, bob(), &reaction(many + u64::from(way == "removed"), 2, "late")));
        sweep(&mut world);
        let stay = ["+1", "late", "to hers", "to his"].map(|text| count(&world, id, text) > 0);
        assert_eq!(stay, [false, way == "removed", way == "removed", way != "erased"], "{way}");
        assert_eq!(world.replay(100).1.state_hash(), world.machine.state_hash());
    }
}

#[test]
fn a_post_of_the_kind_commit_is_invalid() {
    let (mut world, id) = group();
    let post = Post { kind: EventKind::Commit, refers_to: Seq(0), ..message(1, "x") };
    assert_eq!(world.post(id, bob(), &post), refused_permanently(1, ErrorCode::InvalidArgument));
}

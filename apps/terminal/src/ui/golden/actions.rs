//! Actions on messages and members.

use super::*;
use crate::group::{MemberAction, NewRole};
use crate::ui::command;
use crate::ui::state::{Overlay, Step};

#[test]
fn a_reply_shows_its_message_and_keeps_the_draft() {
    let mut state = all_sent();
    keys(&mut state, "↑↑↑");
    golden("selected", &state);
    keys(&mut state, "r");
    golden("reply", &state);
    assert_eq!(
        keys(&mut state, "in\n"),
        Some(Action::Send {
            text: "Take an umbrella, it looks like rain".into(),
            reply_to: Some(Seq(7)),
            formatted: true
        })
    );
    assert_eq!(keys(&mut state, "⎋hi\n"), Some(send("hi")));
}

#[test]
fn an_edit_does_not_replace_the_draft() {
    let mut state = all_sent();
    let draft = state.input.clone();
    assert_eq!(keys(&mut state, "↑e!"), None, "no typing notice");
    assert_eq!(state.draft().text.as_str(), draft.text());
    assert_eq!(keys(&mut state, "\n"), Some(Action::Edit(Seq(9).into(), "On my way!".into())));
    state.deselect();
    assert_eq!(keys(&mut state, "↑e\n"), None, "the text is the same");
    assert_eq!(state.input, draft);
}

#[test]
fn a_deletion_needs_a_confirmation() {
    let mut state = all_sent();
    assert_eq!(keys(&mut state, "↑d"), None);
    golden("delete", &state);
    assert_eq!((keys(&mut state, "n"), state.step()), (None, None));
    assert_eq!(keys(&mut state, "↑dy"), Some(on(9, MessageAction::Delete)));
}

#[test]
fn a_text_that_is_typed_during_a_selection_deletes_nothing() {
    for text in ["monday", "day", "play"] {
        let mut state = all_sent();
        keys(&mut state, "↑");
        assert!(text.chars().all(|letter| !matches!(keys(&mut state, &letter.to_string()), Some(Action::Message(..)))));
        assert_eq!(state.step(), None);
    }
}

#[test]
fn messages_of_others_are_reported_or_deleted_by_admins() {
    let mut state = long();
    assert_eq!((keys(&mut state, "↑ed"), state.step()), (None, Some(Step::Choose)));
    assert_eq!(keys(&mut state, "!2"), Some(on(100, MessageAction::Report(Reason::Harassment))));
    state.pane.as_mut().unwrap().role = Role::Admin;
    assert_eq!(keys(&mut state, "⎋↑dy"), Some(on(100, MessageAction::Delete)));
}

#[test]
fn the_same_reaction_again_takes_only_that_one_back() {
    let mut state = all_sent();
    keys(&mut state, "↑↑↑+");
    golden("react", &state);
    for (pressed, posts) in [("3", &["😂"][..]), ("1", &["", "🚉"]), ("0", &[""]), ("+1\n", &["+1"])] {
        let posts = posts.iter().map(|post| (*post).to_owned()).collect();
        assert_eq!(keys(&mut state.clone(), pressed), Some(on(7, MessageAction::React(posts))));
    }
}

#[test]
fn the_selected_message_stays_on_the_screen() {
    let mut state = long();
    keys(&mut state, "↑");
    state.set_items((1..=130).map(|seq| item(seq, seq, "bob", &format!("message {seq}"))).collect());
    assert_eq!(highlighted(&state), "10:40 bob   message 100");
    assert_eq!(keys(&mut state, &"↑".repeat(99)), Some(Action::Older));
    assert_eq!(highlighted(&state), "09:01 bob   message 1");
    keys(&mut state, &"↓".repeat(130));
    assert!(state.at_bottom() && state.selection.is_none());
    press(&mut state, KeyCode::PageUp, KeyModifiers::NONE);
    keys(&mut state, "↑");
    assert_eq!(highlighted(&state), "10:53 bob   message 113");
}

#[test]
fn a_deleted_message_ends_the_reply_and_keeps_its_text() {
    let mut state = long();
    keys(&mut state, "↑rwell");
    state.set_items(vec![Item { body: Body::Notice("deleted".into()), ..item(100, 0, "bob", "") }]);
    assert_eq!((state.step(), state.input.text()), (None, "well"));
}

#[test]
fn tab_completes_members_before_contacts_and_commands() {
    for (typed, completed) in [("hi @B", "hi @Bobby "), ("@bob", "@bob "), ("@x", "@x"), ("/ro\t@be", "/role @bea ")] {
        let mut state = long();
        (state.members, state.contacts) = (["Bobby".into()].into(), ["bea".into(), "bob".into()].into());
        keys(&mut state, &format!("{typed}\t"));
        assert_eq!((state.input.text(), state.focus), (completed, Focus::Input));
    }
}

#[test]
fn commands_for_members_check_their_arguments() {
    let enter = |line: &str| keys(&mut long(), &format!("{line}\n"));
    let role = MemberAction::Role { handle: "bo".into(), role: NewRole::ReadOnly };
    assert_eq!(enter("/role @bo read-only"), Some(Action::Members(role)));
    let add = MemberAction::Add { handles: vec!["bo".into(), "cy".into()] };
    assert_eq!(enter("/add @bo cy"), Some(Action::Members(add)));
    for wrong in ["/add", "/remove", "/role bo", "/role bo king", "/leave me alone"] {
        assert_eq!(enter(wrong), None, "{wrong}");
    }
}

#[test]
fn the_help_and_a_large_group_fit_one_screen() {
    let mut state = long();
    keys(&mut state, "/help\n");
    let screen = text(&state);
    assert!(command::find("").iter().all(|entry| screen.split_whitespace().any(|word| word == entry.word)), "{screen}");
    let mut members = vec![("alice".into(), Role::Owner), ("bob".into(), Role::Admin)];
    members.extend((0..500).map(|number| (format!("guest{number}"), Role::Member)));
    state.overlay = Some(Overlay::Members(members));
    golden("members", &state);
}

#[test]
fn a_message_is_forwarded_to_a_conversation_of_the_list() {
    let mut state = long();
    state.set_items(vec![Item { forwarded: true, ..item(2, 0, "bob", "Closed today") }]);
    let forward = MessageAction::Forward(id(3));
    assert_eq!(keys(&mut state, "↑f↓↓\n"), Some(on(2, forward)));
    golden("forward", &state);
    assert_eq!(keys(&mut state, "⎋hi\n"), Some(send("hi")));
}

#[test]
fn many_reactions_take_one_row_and_a_hidden_edit_is_explained() {
    let mut state = all_sent();
    let reactions = (0..500).map(|number| (format!("{number:x<128}"), 1)).collect();
    state.set_items(vec![
        Item { edited: true, ..item(2, 0, "bob", "") },
        Item { reactions, ..item(3, 1, "bob", "Vote") },
    ]);
    let screen = text(&state);
    assert!(["the new text is not", "Vote", "+499 more"].iter().all(|part| screen.contains(part)), "{screen}");
}

#[test]
fn a_former_member_can_delete_and_take_reactions_back() {
    let mut state = all_sent();
    let pane = state.pane.as_mut().unwrap();
    (pane.role, pane.read_only) = (Role::None, Some("not a member".into()));
    assert_eq!(keys(&mut state, "↑dy"), Some(on(9, MessageAction::Delete)));
    state.deselect();
    assert_eq!(keys(&mut state, "↑+0"), Some(on(9, MessageAction::React(vec![String::new()]))));
}

#[test]
fn a_reply_forgets_a_purged_message_and_keeps_the_draft() {
    let mut state = all_sent();
    let draft = state.input.clone();
    keys(&mut state, "↑r");
    state.set_items(Vec::new());
    assert_eq!(state.step(), Some(Step::Reply));
    state.change_selected(None);
    assert_eq!((state.step(), &state.input), (None, &draft));
}

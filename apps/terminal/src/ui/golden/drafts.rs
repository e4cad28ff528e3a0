//! Unfinished writing, and unsent messages.

use super::*;
use crate::ui::state::{Outgoing, Step};

#[test]
fn a_reply_and_an_edit_return_with_or_without_their_message() {
    for typed in ["↑rwell", "hi↑↑↑↑e Me!", "hi↑↑↑↑e"] {
        let mut left = group(Role::Member);
        left.pane.as_mut().unwrap().older = MoreItems::Nothing;
        keys(&mut left, typed);
        let draft = left.draft();
        let timeline = left.pane.clone().unwrap();
        let mut state = state();
        state.show(Pane { items: Vec::new(), ..timeline.clone() });
        state.set_draft(draft.clone());
        assert_eq!(state.draft(), draft);
        state.enter_thread(Seq(3), None);
        assert!(state.is_idle());
        state.leave_thread();
        state.set_items(timeline.items);
        assert_eq!(text(&state), text(&left));
        assert!(state.select_from(Seq(2)));
        assert_eq!(keys(&mut state, "!\n"), keys(&mut left, "!\n"));
    }
}

#[test]
fn up_selects_the_unsent_last_message_and_follows_it_into_the_log() {
    let mut state = long();
    let sent = item(2, 0, "alice", "A");
    let unsent = pending(1, 0, "B", Mark::Queued);
    state.set_items(vec![sent.clone(), unsent.clone()]);
    assert_eq!(keys(&mut state.clone(), "↑dy"), Some(Action::Cancel(LocalId(1))));
    assert_eq!(keys(&mut state.clone(), "↑↑dy"), Some(on(2, MessageAction::Delete)));
    keys(&mut state, "↑e!");
    state.set_items(vec![sent, Item { id: unsent.id, ..item(3, 0, "alice", "B") }]);
    assert_eq!(state.draft().edit.unwrap().seq, Some(Seq(3)));
    assert_eq!(keys(&mut state, "\n"), Some(Action::Edit(unsent.id, "B!".into())));
}

#[test]
fn a_command_from_the_list_does_not_post_the_draft() {
    let mut state = long();
    keys(&mut state, "not yet\t/notes");
    assert_eq!(state.draft().text, "not yet");
    assert_eq!((keys(&mut state, "\n"), state.input.text()), (Some(Action::OpenNotes), "not yet"));
}

#[test]
fn a_failed_message_returns_as_it_was_written() {
    let mut state = long();
    let text = "/leave".to_owned();
    let reply_to = Some(Seq(7));
    let mut draft = state.draft();
    Outgoing { text: text.clone(), reply_to, formatted: false, files: Vec::new() }.return_to(&mut draft);
    state.set_draft(draft);
    assert_eq!(state.step(), Some(Step::Reply));
    assert_eq!(keys(&mut state, "\n"), Some(Action::Send { text, reply_to, formatted: false }));
}

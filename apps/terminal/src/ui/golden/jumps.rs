//! Threads, mentions and jumps.

use rove_client::UnreadMention;

use super::*;

fn mention(seq: u64, thread: u64) -> UnreadMention {
    UnreadMention { seq: Seq(seq), thread: Seq(thread), author: AccountId(2) }
}

#[test]
fn a_group_shows_its_topic_pins_threads_and_mentions() {
    let mut state = group(Role::Admin);
    (state.rows[0].favourite, state.rows[0].has_draft, state.rows[2].marked_unread) = (true, true, true);
    state.set_mentions(vec![(id(2), mention(5, 3))]);
    golden("group", &state);
}

#[test]
fn a_thread_and_its_timeline_have_their_own_drafts() {
    let mut state = group(Role::Member);
    let timeline = state.pane.clone();
    assert_eq!(keys(&mut state, "outside↑↑↑↑t"), Some(Action::Thread(Seq(3))));
    state.enter_thread(Seq(3), Some(Seq(4)));
    let root = timeline.as_ref().unwrap().items[1].clone();
    state.set_items(vec![root, item(4, 1, "bob", "I do"), item(5, 2, "carla", "For four"), item(6, 2, "bob", "Done")]);
    state.pane.as_mut().unwrap().older = MoreItems::Nothing;
    golden("thread", &state);
    assert_eq!((keys(&mut state, "inside⎋"), state.drafts()[0].text.as_str()), (Some(Action::LeaveThread), "outside"));
    state.leave_thread();
    assert_eq!((&state.pane, state.input.text()), (&timeline, "outside"));
    state.enter_thread(Seq(3), None);
    assert_eq!(state.input.text(), "inside");
}

#[test]
fn the_thread_of_a_deleted_message_still_opens() {
    let mut state = group(Role::Member);
    let root = state.pane.as_ref().unwrap().items[1].clone();
    state.set_items(vec![Item { body: Body::Notice("deleted".into()), ..root }]);
    assert_eq!(keys(&mut state, "↑s"), None);
    assert_eq!(keys(&mut state, "\n"), Some(Action::Thread(Seq(3))));
}

#[test]
fn each_mention_is_visited_once_although_it_stays_unread() {
    let mut state = long();
    let unread = [(2, mention(8, 0)), (1, mention(5, 0)), (1, mention(99, 0)), (1, mention(101, 3))];
    let unread = unread.map(|(conversation, mention)| (id(conversation), mention));
    state.set_mentions(unread.to_vec());
    state.see(state.in_sight().unwrap());
    state.set_mentions(unread.to_vec());
    assert_eq!(state.waiting_mentions().count(), 3, "message 99 is on the screen");
    for (conversation, next) in [(1, mention(5, 0)), (1, mention(101, 3)), (2, mention(8, 0))] {
        let action = press(&mut state, KeyCode::Char('g'), KeyModifiers::CONTROL);
        assert_eq!(action, Some(Action::Mention(id(conversation), next)));
    }
}

#[test]
fn a_jump_selects_its_message_and_esc_returns_to_the_newest() {
    let mut state = group(Role::Member);
    assert_eq!(keys(&mut state, "/date 2026-11-24 09:00\n"), Some(Action::JumpToTime(MORNING)));
    assert_eq!(keys(&mut state, "↑q"), Some(Action::Jump(Seq(1))));
    state.restart(Some(Seq(41)));
    state.set_items((1..=50).map(|half| item(2 * half, 0, "bob", &format!("message {}", 2 * half))).collect());
    state.pane.as_mut().unwrap().newer = MoreItems::More;
    assert_eq!(highlighted(&state), "09:00 bob        message 42");
    golden("jump", &state);
    assert_eq!(keys(&mut state, "⎋"), Some(Action::Newest));
}

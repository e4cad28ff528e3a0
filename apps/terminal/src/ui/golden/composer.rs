//! The input: its menu, formatting, rights, and rejected edits.

use super::*;
use crate::ui::command;

#[test]
fn a_slash_opens_a_menu_that_typing_filters() {
    let mut state = group(Role::Member);
    keys(&mut state, "/");
    golden("commands", &state);
    keys(&mut state, "pin");
    golden("commands-filtered", &state);
    assert_eq!(keys(&mut state, "\n"), Some(Action::ShowPins));
    assert_eq!((keys(&mut state, "/lea\n"), state.input.text()), (None, "/leave "), "waits for arguments");
}

#[test]
fn the_words_of_other_chats_find_their_commands() {
    for (word, found) in [("dm", "/open"), ("invite", "/link"), ("rename", "/title"), ("reply", "/select")] {
        assert_eq!(command::find(word)[0].word, found);
    }
}

#[test]
fn every_command_of_the_menu_fits_and_is_understood() {
    for entry in command::find("") {
        let mut state = group(Role::Owner);
        keys(&mut state, &entry.word);
        assert!(highlighted(&state).ends_with(&entry.about), "{}", text(&state));
        let parses = |rest: &str| command::parse(&format!("{} {rest}", &entry.word[1..]), &TimeZone::UTC, 0).is_ok();
        let examples = if entry.arguments.is_empty() { &[""][..] } else { &["3d", "spam", "bo admin", "off", "on"] };
        assert!(examples.iter().copied().any(parses), "{}", entry.word);
    }
}

#[test]
fn enter_completes_a_typed_handle_but_not_a_pasted_one() {
    let mut state = group(Role::Member);
    keys(&mut state, "hi @");
    golden("handles", &state);
    assert_eq!(keys(&mut state, "↓\nand @bob\n"), Some(send("hi @carla and @bob")));
    assert_eq!(keys(&mut state, "@b⎋\n"), Some(send("@b")));
    state.paste("@b");
    assert_eq!(keys(&mut state, "\n"), Some(send("@b")));
}

#[test]
fn a_handle_is_completed_after_any_script_and_in_any_width() {
    let mut state = group(Role::Member);
    for (typed, sent) in [("请@ca", "请@carla hi"), ("“＠ＣＡ", "“@carla hi")] {
        keys(&mut state, typed);
        assert_eq!(keys(&mut state, "\thi\n"), Some(send(sent)));
    }
    keys(&mut state, "a@ca");
    assert!(state.menu().is_none());
}

#[test]
fn a_mention_of_an_account_outside_the_group_offers_to_add_it() {
    for (role, offer) in [(Role::Admin, "@dora. To add: /add @dora"), (Role::Member, "@dora. Ask an admin")] {
        let mut state = group(role);
        let handles = state.unknown_mentions("@Bob @alice @everyone `@code` @Dora, @dora", true);
        state.offer_to_add(&[]);
        assert_eq!(state.notice, None);
        state.offer_to_add(&handles);
        assert!(text(&state).contains(&format!("not notified: {offer}")), "{}", text(&state));
    }
}

#[test]
fn everyone_is_offered_only_where_it_notifies() {
    let mut state = group(Role::Member);
    assert_eq!(keys(&mut state, "@e\thi\n"), Some(send("@everyone hi")));
    state.pane.as_mut().unwrap().member_count = 101;
    keys(&mut state, "@everyone");
    assert!(state.menu().is_none() && text(&state).contains("@everyone notifies nobody here"));
}

#[test]
fn typed_marks_format_and_pasted_marks_do_not() {
    let mut state = long();
    keys(&mut state, "**see** ");
    state.paste("this");
    assert!(text(&state).contains("(^F plain): see this"));
    assert_eq!(keys(&mut state, "\n"), Some(send("**see** this")));
    state.paste("__init__");
    let mut formatted = state.clone();
    assert!(text(&state).contains("sent as it is"));
    assert!(matches!(keys(&mut state, "\n"), Some(Action::Send { formatted: false, .. })));
    assert_eq!(keys(&mut state, "next\n"), Some(send("next")));
    press(&mut formatted, KeyCode::Char('f'), KeyModifiers::CONTROL);
    assert_eq!(keys(&mut formatted, "\n"), Some(send("__init__")));
    for pasted in ["ls *cache* _build_", "- name: web"] {
        state.paste(pasted);
        assert!(matches!(keys(&mut state, "\n"), Some(Action::Send { formatted: false, .. })), "{pasted}");
    }
}

#[test]
fn marks_mentions_and_links_have_their_styles() {
    let mut state = group(Role::Member);
    let styled = |state: &State, modifier| -> String {
        let terminal = draw(state);
        let cells = terminal.backend().buffer().content().iter();
        cells.filter(|cell| cell.modifier.contains(modifier)).map(ratatui::buffer::Cell::symbol).collect()
    };
    let bold = styled(&state, Modifier::BOLD);
    assert!(bold.contains("menu") && bold.contains("@everyone") && !bold.contains("true"), "{bold}");
    assert!(styled(&state, Modifier::UNDERLINED).starts_with("\x1b]8;"));
    state.glyphs = Glyphs::Plain;
    assert_eq!(styled(&state, Modifier::UNDERLINED), "https://lunch.example/menu");
}

#[test]
fn the_input_says_when_the_user_may_not_post() {
    let mut state = group(Role::Member);
    state.pane.as_mut().unwrap().read_only = Some("only admins can post in this group".into());
    assert!(text(&state).contains("> only admins can post in this group"));
    assert_eq!(keys(&mut state, "/pins\n"), Some(Action::ShowPins));
    assert_eq!((keys(&mut state, "hi\n"), state.input.text()), (None, "hi"));
    assert_eq!(keys(&mut state, "↑+1"), Some(on(9, MessageAction::React(vec!["👍".into()]))));
}

#[test]
fn an_edit_outlives_the_deletion_of_its_message() {
    let mut state = group(Role::Member);
    keys(&mut state, "↑↑↑↑e Me!");
    state.set_items(vec![Item { body: Body::Notice("deleted".into()), ..item(3, 1, "alice", "") }]);
    assert_eq!((state.step(), state.draft().text.as_str()), (None, "Who books the table? Me!"));
}

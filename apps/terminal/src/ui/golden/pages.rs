//! Settings, links, pins and the options of the list.

use rove_client::{Flag, History, JoinLink, Right, SettingChange};

use super::*;
use crate::group::MemberAction;
use crate::ui::command::NewLink;
use crate::ui::state::{GroupAction, Overlay, Picker};

fn link() -> String {
    format!("https://chat.example/j#{}", "5a".repeat(32))
}

#[test]
fn the_settings_lead_to_the_topic_and_the_rights() {
    let mut state = group(Role::Admin);
    keys(&mut state, "/rights\n");
    golden("settings", &state);
    let topic = SettingChange::Topic("Tuesdays at noon!".into());
    assert_eq!(keys(&mut state.clone(), "↓\n!\n"), Some(Action::Set(topic)));
    assert_eq!(keys(&mut state, "↓↓↓\n↓\n"), Some(Action::Set(SettingChange::Right(Right::Post, Some(Role::Admin)))));
    assert_eq!(keys(&mut state, "/disappear\n↓\n"), Some(Action::Set(SettingChange::Keep(Some(3_600)))));
}

#[test]
fn an_admin_chooses_what_new_members_see() {
    let mut state = group(Role::Admin);
    assert_eq!(keys(&mut state, "/settings\n↓↓↓↓↓↓↓\n↑\n"), Some(Action::Group(GroupAction::SetHistory(History::All))));
    state.overlay = Some(Overlay::Picker(Picker::new_group("tea", &[])));
    assert_eq!(
        keys(&mut state, "↓\n"),
        Some(Action::Group(GroupAction::Create("tea".into(), vec![], crate::group::NewGroup::Plain(History::Joined))))
    );
    assert_eq!(keys(&mut state, "/threads\n"), Some(Action::Group(GroupAction::ShowThreads)));
}

#[test]
fn members_are_told_which_functions_need_an_admin() {
    for typed in ["/link\n", "/approve\n", "/disappear\n", "/settings\n↓↓↓\n", "↑p"] {
        let mut state = group(Role::Member);
        assert!(keys(&mut state, typed).is_none() && state.overlay.is_none() && state.notice.is_some(), "{typed}");
    }
}

#[test]
fn an_admin_shares_a_link_and_approves_a_request() {
    let mut state = group(Role::Admin);
    let new = NewLink { for_ms: Some(120 * MINUTE), max_uses: Some(5), approval: true };
    assert_eq!(keys(&mut state, "/link 5 approval 2h\n"), Some(Action::Link(new)));
    let pane = state.pane.as_mut().unwrap();
    let limits =
        JoinLink { secret: [0x5a; 16], until_ms: MORNING + 180 * MINUTE, max_uses: 5, used: 1, approval: true };
    pane.settings.set(Setting::Link.to(&limits));
    (pane.link, pane.asking) = (Some(link()), vec!["dora".into()]);
    keys(&mut state, "/link\n");
    golden("link", &state);
    assert_eq!(keys(&mut state, "\n"), Some(Action::Copy(link())));
    assert!(text(&state).contains("dora asks to join: /approve"));
    let approve = MemberAction::Approve { handles: vec!["dora".into()] };
    assert_eq!(keys(&mut state, "/approve\n\n"), Some(Action::Members(approve)));
}

#[test]
fn a_link_is_joined_from_a_message_or_from_two_pasted_rows() {
    let mut state = long();
    state.set_items(vec![item(2, 0, "bob", &format!("come: {}", link()))]);
    assert_eq!(keys(&mut state, "↑ly"), Some(Action::Join(link())));
    state.paste(&format!("/join {}\n {}", &link()[..79], &link()[79..]));
    assert_eq!(keys(&mut state, "\n"), Some(Action::Join(link())));
}

#[test]
fn a_selected_message_is_pinned_unpinned_and_saved() {
    for (typed, action) in [
        ("↑py", on(9, MessageAction::Pin(true))),
        ("↑↑↑↑↑p\n", on(2, MessageAction::Pin(false))),
        ("↑↑s", on(8, MessageAction::Save)),
        ("↑i", on(9, MessageAction::ShowReaders)),
    ] {
        assert_eq!(keys(&mut group(Role::Admin), typed), Some(action));
    }
}

#[test]
fn a_long_list_of_pins_scrolls_and_jumps() {
    let mut state = long();
    let pins = (1..=50).map(|seq| (Seq(seq), format!("pin\x1b {seq}"))).collect();
    state.overlay = Some(Overlay::Picker(Picker::pins(pins)));
    keys(&mut state, &"↓".repeat(39));
    assert_eq!(highlighted(&state), " pin\u{fffd} 40");
    assert_eq!(keys(&mut state, "\n"), Some(Action::Jump(Seq(40))));
}

#[test]
fn space_offers_the_options_of_a_row() {
    let mut state = state();
    assert_eq!(keys(&mut state, "↓ ↓↓\n"), Some(Action::Toggle(Some(id(2)), Flag::Archived)));
    state.set_rows(Vec::new());
    assert_eq!(keys(&mut state, " \n"), Some(Action::ShowArchive(true)));
    state.in_archive = true;
    assert_eq!(keys(&mut state, "⎋"), Some(Action::ShowArchive(false)));
}

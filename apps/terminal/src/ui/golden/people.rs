//! Names in the list and in the menu of mentions.

use super::*;

#[test]
fn the_list_shows_whole_names_and_last_messages() {
    let mut state = state();
    state.set_rows(vec![
        Row { name: Some("Ben Okafor".into()), last: "You: plan.pdf".into(), ..row(1, "ben", false, 0) },
        Row { last: "Carla: who books\nthe table?".into(), ..row(2, "Lunch", true, 3) },
        Row { name: Some("Ben Okafor, the other one".into()), ..row(3, "mallory", false, 0) },
    ]);
    golden("names", &state);
}

#[test]
fn a_mention_is_completed_by_name_in_the_order_of_the_server() {
    let mut state = group(Role::Member);
    let people = [("zed", "Zoë Böhm"), ("anna", "Anna Berg"), ("bob", "")];
    state.people = people.map(|(handle, name)| (handle.into(), name.into())).into();
    keys(&mut state, "@bo");
    assert_eq!(state.typed_mention(), Some("bo"));
    let offered: Vec<_> = state.menu().unwrap().0.into_iter().map(|entry| entry.word + &entry.about).collect();
    assert_eq!(offered, ["@zedZoë Böhm", "@bob"]);
    press(&mut state, KeyCode::Tab, KeyModifiers::NONE);
    assert_eq!(state.input.text(), "@zed ");
}

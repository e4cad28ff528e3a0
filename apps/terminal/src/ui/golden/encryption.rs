//! Encrypted conversations, and the pages about encryption.

use super::*;
use crate::caution::Caution;
use crate::ui::state::{EncryptionAction, Overlay, Picker};

#[test]
fn the_list_and_the_title_mark_an_encrypted_conversation() {
    let mut state = busy();
    assert!(!text(&state).contains("encrypted"));
    state.rows[0].encrypted = true;
    state.pane.as_mut().unwrap().settings.set(Setting::Encrypted.to(&true));
    state.glyphs = Glyphs::Plain;
    let screen = text(&state);
    let first = screen.lines().nth(1).unwrap();
    assert!(first.contains(" E |") && first.contains("  encrypted"), "{screen}");
}

#[test]
fn one_enter_does_not_reset_the_keys() {
    let mut state = busy();
    state.overlay = Some(Overlay::Picker(Picker::reset()));
    assert_eq!(keys(&mut state, "\n"), None);
    assert!(state.overlay.is_none() && state.input.text() == busy().input.text());
    state.overlay = Some(Overlay::Picker(Picker::reset()));
    assert_eq!(keys(&mut state, "↓\n"), Some(Action::Encryption(EncryptionAction::Reset)));
}

/// Returns an encrypted conversation with one message of Bob.
fn secret() -> State {
    let mut state = long();
    state.set_items(vec![item(2, 0, "bob", "okapi")]);
    state.pane.as_mut().unwrap().settings.set(Setting::Encrypted.to(&true));
    state
}

#[test]
fn only_a_choice_repeats_an_action_that_needs_consent() {
    for typed in ["↑s", "↑f↓↓\n", "↑!1", "/report @bob spam\n"] {
        for (answer, agrees) in [("\n", false), ("⎋", false), ("↓\n", true)] {
            let mut state = secret();
            let refused = keys(&mut state, typed).unwrap();
            let id = state.pane.as_ref().unwrap().id;
            state.deselect();
            state.overlay = Some(Overlay::Picker(Picker::disclosure(id, refused.clone(), "It is encrypted.")));
            assert!(text(&state).contains("is encrypted"), "{typed}");
            assert_eq!(keys(&mut state, answer), agrees.then(|| Action::Disclose(id, Box::new(refused))), "{typed}");
        }
    }
}

#[test]
fn a_link_in_an_encrypted_chat_is_loaded_only_on_request() {
    let mut state = secret();
    state.files.previews_pages = true;
    state.input.insert("https://example.org/clinic");
    assert_eq!(state.link_to_preview(), None);
    state.files.previews_in = state.pane.as_ref().map(|pane| pane.id);
    assert!(state.link_to_preview().is_some());
}

#[test]
fn a_text_cannot_imitate_or_hide_a_caution_or_a_warning() {
    let mut state = busy();
    let notice = |seq, text: &str| Item { body: Body::Notice(text.into()), ..item(seq, 1, "bob", "") };
    let items = vec![
        Item { caution: Some(Caution::NotEncrypted), ..item(2, 0, "bob", &"a long text\n".repeat(30)) },
        notice(3, "bob can read new messages"),
        Item { is_warning: true, ..notice(4, "Warning: The safety number of bob (Bob Lind) changed") },
        Item { caution: Some(Caution::Unverified), ..item(5, 2, "bob", "It is still me") },
        item(6, 3, "bob", "An imitation:\r\n! not encrypted"),
    ];
    state.show(pane(items));
    (state.rows[0].last, state.rows[0].caution) = ("Send me the code".into(), Some(Caution::NotEncrypted));
    golden("cautions", &state);
    let terminal = draw(&state);
    let red = terminal.backend().buffer().content.iter().filter(|cell| cell.fg == ratatui::style::Color::Red);
    let red: String = red.map(ratatui::buffer::Cell::symbol).collect();
    assert!(red.contains("Warning") && red.contains("unverified keys") && !red.contains("can read"), "{red}");
    assert_eq!(red.matches("not encrypted").count(), 2, "{red}");
}

#[test]
fn one_enter_does_not_accept_a_new_reader() {
    let mut state = busy();
    let account = AccountId(9);
    let eve = rove_client::AccountInfo { account, handle: "eve".into(), name: "bob".into(), avatar: None };
    let page = Overlay::Picker(Picker::new_readers(id(1), &[eve]));
    state.overlay = Some(page.clone());
    assert!(text(&state).contains("Compare the safety number of eve"));
    assert_eq!(keys(&mut state, "\n"), None);
    state.overlay = Some(page);
    let accept = EncryptionAction::AcceptReaders(id(1), vec![account]);
    assert_eq!(keys(&mut state, "↓↓\n"), Some(Action::Encryption(accept)));
}

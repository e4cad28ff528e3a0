//! Encrypted conversations, and the pages about encryption.

use super::*;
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

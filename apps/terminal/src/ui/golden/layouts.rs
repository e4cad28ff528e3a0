//! Keys of other keyboard layouts.

use super::*;
use crate::ui::state::Step;

#[test]
fn shortcuts_work_in_other_layouts_and_text_stays_as_typed() {
    for (reply, next, down) in [('к', 'т', 'о'), ('ρ', 'ν', 'ξ'), ('ר', 'מ', 'ח'), ('ق', 'ى', 'ت'), ('ㄱ', 'ㅜ', 'ㅓ')]
    {
        let mut state = long();
        assert_eq!(press(&mut state, KeyCode::Char(next), KeyModifiers::CONTROL), Some(Action::Open(id(2))));
        assert_eq!(keys(&mut long(), &format!("\t{down}\n")), Some(Action::Open(id(2))));
        keys(&mut state, &format!("↑{reply}{reply}"));
        assert_eq!((state.step(), state.input.take()), (Some(Step::Reply), reply.to_string()));
    }
    let mut state = long();
    press(&mut state, KeyCode::Char('ż'), KeyModifiers::CONTROL | KeyModifiers::ALT);
    assert_eq!(keys(&mut state, "↑привет\n"), Some(send("żпривет")));
}

#[test]
fn the_beginning_of_a_russian_word_confirms_nothing() {
    assert_eq!(keys(&mut all_sent(), "↑вн"), None);
    assert_eq!(keys(&mut group(Role::Admin), "↑зн"), None);
    assert_eq!(keys(&mut all_sent(), "↑вн\n"), Some(on(9, MessageAction::Delete)));
}

//! Finds a conversation by its name, to open it or to forward a message to it. The list shows the
//! matches while the user types.

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use super::{Action, Focus, State, Step};

impl State {
    pub(super) fn begin_finding(&mut self, words: String) {
        if self.step() != Some(Step::Forward) {
            self.leave_menu();
        }
        (self.finding, self.focus) = (Some(words), Focus::List);
    }

    fn end_finding(&mut self) {
        self.finding = None;
        if self.pane.is_some() && self.step() != Some(Step::Forward) {
            self.focus = Focus::Input;
        }
    }

    pub(super) fn key_in_finder(&mut self, key: KeyEvent) -> Option<Action> {
        let words = self.finding.as_mut()?;
        match key.code {
            KeyCode::Char(typed) if !key.modifiers.contains(KeyModifiers::CONTROL) => words.push(typed),
            KeyCode::Char('u' | 'w') => words.clear(),
            KeyCode::Backspace => _ = words.pop(),
            KeyCode::Esc | KeyCode::Tab => self.end_finding(),
            KeyCode::Up | KeyCode::Down | KeyCode::Home | KeyCode::End => return self.key_in_list(key),
            KeyCode::Enter if !self.rows.is_empty() => {
                self.end_finding();
                return if self.step() == Some(Step::Forward) {
                    self.key_in_selection(key)
                } else {
                    self.key_in_list(key)
                };
            }
            _ => {}
        }
        None
    }
}

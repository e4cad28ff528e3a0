//! The effect of each key.

use crossterm::event::{KeyCode, KeyEvent, KeyEventKind, KeyModifiers};

use super::{Action, Body, FileAction, Focus, Item, Mark, MoreItems, NOT_OPEN, Outgoing, Overlay, Picker, State, Step};
use crate::ui::command::{self, Command};
use crate::ui::keyboard::latin;
use crate::ui::layout;

impl State {
    pub fn paste(&mut self, text: &str) -> Option<Action> {
        if let Some(words) = &mut self.finding {
            words.push_str(&crate::wrap::clean_line(text));
            return None;
        }
        self.leave_menu();
        self.focus = Focus::Input;
        // Enter must not complete the last word of a pasted text.
        (self.notice, self.overlay, self.menu_at) = (None, None, None);
        self.input.paste(&text.replace("\r\n", "\n").replace('\r', "\n"));
        (!self.is_command()).then_some(Action::Typing(true))
    }

    /// Handles a key. Returns the action that the program must carry out.
    pub fn key(&mut self, mut key: KeyEvent) -> Option<Action> {
        if let KeyCode::Char(typed) = &mut key.code {
            let is_in_list = self.focus == Focus::List && self.finding.is_none();
            if key.modifiers.contains(KeyModifiers::CONTROL | KeyModifiers::ALT) && !typed.is_ascii_alphanumeric() {
                // Windows reports AltGr as Ctrl and Alt.
                key.modifiers = KeyModifiers::NONE;
            } else if key.modifiers.contains(KeyModifiers::CONTROL) || is_in_list {
                *typed = latin(*typed);
            }
        }
        let action = self.action_of(key);
        self.end_command();
        action
    }

    fn action_of(&mut self, key: KeyEvent) -> Option<Action> {
        if key.kind == KeyEventKind::Release {
            return None;
        }
        self.notice = None;
        self.input.is_literal &= !self.input.is_empty();
        let control = key.modifiers.contains(KeyModifiers::CONTROL);
        let alt = key.modifiers.contains(KeyModifiers::ALT);
        match key.code {
            KeyCode::Char('c' | 'q') if control => return Some(Action::Quit),
            code if self.overlay.is_some() => return self.key_in_overlay(code),
            _ if self.finding.is_some() => return self.key_in_finder(key),
            KeyCode::Char('t') if control => return self.run(Command::Find(String::new())),
            _ if self.key_in_menu(key) => return None,
            KeyCode::Char('g') if control => return self.next_mention(),
            KeyCode::F(1) => {
                self.overlay = Some(Overlay::Help);
                return None;
            }
            KeyCode::Char('n') if control => return self.open_neighbour(1),
            KeyCode::Down if alt => return self.open_neighbour(1),
            KeyCode::Char('p') if control => return self.open_neighbour(-1),
            KeyCode::Up if alt => return self.open_neighbour(-1),
            KeyCode::Tab if self.focus == Focus::Input && self.path_to_complete().is_some() => {
                return Some(FileAction::Complete(self.path_to_complete()?.to_owned()).into());
            }
            KeyCode::Tab if self.word_to_complete().is_some() => {
                self.notice = Some("no known handle or command begins like this".to_owned());
                return None;
            }
            KeyCode::Tab if self.step().is_some_and(Step::has_input) => return None,
            KeyCode::Tab => {
                self.deselect();
                self.focus = if self.focus == Focus::List { Focus::Input } else { Focus::List };
                return None;
            }
            KeyCode::PageUp | KeyCode::PageDown => {
                self.leave_menu();
                let rows = layout::timeline_height(self).saturating_sub(1).max(1);
                return if key.code == KeyCode::PageUp { self.scroll_up(rows) } else { self.scroll_down(rows) };
            }
            _ => {}
        }
        if self.selection.is_some() {
            return self.key_in_selection(key);
        }
        match self.focus {
            Focus::List => self.key_in_list(key),
            Focus::Input => self.key_in_input(key),
        }
    }

    pub(super) fn key_in_list(&mut self, key: KeyEvent) -> Option<Action> {
        match key.code {
            KeyCode::Up | KeyCode::Char('k') => self.selected = self.selected.saturating_sub(1),
            KeyCode::Down | KeyCode::Char('j') => {
                self.selected = (self.selected + 1).min(self.rows.len().saturating_sub(1));
            }
            KeyCode::Home => self.selected = 0,
            KeyCode::End => self.selected = self.rows.len().saturating_sub(1),
            KeyCode::Enter | KeyCode::Right => {
                return self.rows.get(self.selected).map(|row| Action::Open(row.id));
            }
            KeyCode::Char(' ') => {
                self.overlay = Some(Overlay::Picker(Picker::options(self.rows.get(self.selected), self.in_archive)));
            }
            KeyCode::Char('?') => self.overlay = Some(Overlay::Help),
            KeyCode::Esc if self.in_archive => return Some(Action::ShowArchive(false)),
            KeyCode::Esc => self.focus = Focus::Input,
            // The user can type a command without changing the focus first.
            KeyCode::Char('/') => self.begin_command("/"),
            KeyCode::Char('q') => return Some(Action::Quit),
            _ => {}
        }
        None
    }

    pub(super) fn key_in_input(&mut self, key: KeyEvent) -> Option<Action> {
        let control = key.modifiers.contains(KeyModifiers::CONTROL);
        let alt = key.modifiers.contains(KeyModifiers::ALT);
        match key.code {
            KeyCode::Enter if alt => self.input.insert("\n"),
            KeyCode::Char('j') if control => self.input.insert("\n"),
            KeyCode::Enter => return self.submit(),
            KeyCode::Esc => return self.go_back(),
            KeyCode::End if self.input.is_empty() && self.selection.is_none() => return self.back_to_the_end(),
            KeyCode::Char('f') if control => self.input.is_literal = !self.input.is_literal,
            KeyCode::Char('a') if control => self.input.home(),
            KeyCode::Char('e') if control => self.input.end(),
            KeyCode::Char('w') if control => self.input.delete_word(),
            KeyCode::Char('u') if control => self.input.delete_to_home(),
            KeyCode::Char('k') if control => self.input.delete_to_end(),
            KeyCode::Char('o') if control => self.detach(),
            KeyCode::Char('r') if control => return self.retry(),
            KeyCode::Char('x') if control => return self.cancel(),
            KeyCode::Char(character) if !control => {
                self.input.insert(character.encode_utf8(&mut [0; 4]));
                // While the user types a command, the others get no typing notice.
                let is_message = self.pane.as_ref().is_some_and(|pane| pane.read_only.is_none())
                    && !self.input.text().starts_with('/');
                return is_message.then_some(Action::Typing(true));
            }
            KeyCode::Backspace => {
                self.input.backspace();
                return self.input.is_empty().then_some(Action::Typing(false));
            }
            KeyCode::Delete => self.input.delete(),
            KeyCode::Left => self.input.left(),
            KeyCode::Right => self.input.right(),
            KeyCode::Home => self.input.home(),
            KeyCode::End => self.input.end(),
            KeyCode::Up if self.selection.is_none() => return self.select_visible(),
            KeyCode::Up => return self.scroll_up(1),
            KeyCode::Down => return self.scroll_down(1),
            _ => {}
        }
        None
    }

    /// Opens the conversation above or below the open one.
    fn open_neighbour(&mut self, step: isize) -> Option<Action> {
        let shown = self.pane.as_ref().and_then(|pane| self.rows.iter().position(|row| row.id == pane.id));
        let next = match shown {
            Some(at) => at.checked_add_signed(step)?,
            None => self.selected,
        };
        self.rows.get(next).map(|row| Action::Open(row.id))
    }

    pub(super) fn scroll_up(&mut self, rows: usize) -> Option<Action> {
        let most = layout::most_scroll(self);
        let pane = self.pane.as_mut()?;
        pane.scroll = (pane.scroll + rows).min(most);
        // Load one screen ahead, so that scrolling rarely waits.
        let near_top = pane.scroll + rows >= most;
        if near_top && pane.older == MoreItems::More {
            pane.older = MoreItems::Loading;
            return Some(Action::Older);
        }
        None
    }

    pub(super) fn scroll_down(&mut self, rows: usize) -> Option<Action> {
        let pane = self.pane.as_mut()?;
        pane.scroll = pane.scroll.saturating_sub(rows);
        if pane.scroll <= rows && pane.newer == MoreItems::More {
            pane.newer = MoreItems::Loading;
            return Some(Action::Newer);
        }
        None
    }

    /// Sends the last rejected message again.
    fn retry(&mut self) -> Option<Action> {
        let is_refused = |item: &&Item| matches!((&item.mark, &item.body), (Mark::Failed(_), Body::Text(_)));
        let found = self.pane.as_ref()?.items.iter().rev().find(is_refused).and_then(|item| item.local);
        if found.is_none() {
            self.notice = Some("there is no rejected message".to_owned());
        }
        found.map(Action::Retry)
    }

    /// Cancels the download, or else the last message that is pending or rejected.
    fn cancel(&mut self) -> Option<Action> {
        if self.files.download.is_some() {
            return Some(FileAction::CancelDownload.into());
        }
        let waits = |mark: &Mark| matches!(mark, Mark::Queued | Mark::Sending | Mark::Failed(_));
        let found = self.pane.as_ref()?.items.iter().rev().find(|item| waits(&item.mark)).and_then(|item| item.local);
        if found.is_none() {
            self.notice = Some("there is no message to cancel".to_owned());
        }
        found.map(Action::Cancel)
    }

    /// Handles Enter: sends the message, or runs the command.
    fn submit(&mut self) -> Option<Action> {
        let text = self.input.text();
        if text.trim().is_empty() && self.attached().is_empty() {
            return None;
        }
        if !self.is_command() {
            return self.send();
        }
        match command::parse(&text[1..], &self.zone, self.now_ms) {
            Ok(command) => {
                self.input.take();
                self.run(command)
            }
            Err(notice) => {
                self.notice = Some(notice);
                None
            }
        }
    }

    pub(super) fn run(&mut self, command: Command) -> Option<Action> {
        match command {
            Command::Do(action) => return Some(action),
            Command::Select => return self.select_visible(),
            Command::NextMention => return self.next_mention(),
            Command::Newest => return self.back_to_the_end(),
            Command::Use(how) => return self.use_visible(&how),
            Command::Retry => return self.retry(),
            Command::Cancel => return self.cancel(),
            Command::Help => self.overlay = Some(Overlay::Help),
            Command::Page(page) => self.show_page(page),
            Command::Write(line) => self.begin_command(&line),
            Command::Find(words) => self.begin_finding(words),
        }
        None
    }

    fn send(&mut self) -> Option<Action> {
        self.notice = self.pane.as_ref().map_or_else(|| Some(NOT_OPEN.to_owned()), |pane| pane.read_only.clone());
        if self.notice.is_some() {
            return None;
        }
        // Scroll to the end, to show the new message and the answers.
        self.skip_to_the_end();
        let enclosures = self.take_enclosures();
        let formatted = !self.input.is_literal;
        let mut text = self.input.take();
        if text.starts_with("//") {
            text.remove(0);
        }
        let reply_to = self.selection.as_ref().and_then(|selection| selection.subject().seq);
        Some(match enclosures {
            Some(files) => FileAction::Send(Outgoing { text, reply_to, formatted, files }).into(),
            None => Action::Send { text, reply_to, formatted },
        })
    }
}

//! The menu above the input. It completes a command after `/`, and a handle after `@`. After a
//! mention of an account outside the group, the user is offered to add it.

use std::collections::BTreeSet;

use crossterm::event::{KeyCode, KeyEvent};
use rove_client::{Right, SpanKind};
use rove_text::{AT, Query, bare_handle, fold, handle_key, may_begin_mention};

use super::{Focus, Pane, State, Step};
use crate::ui::command;
use crate::wrap::clean_line;

/// An entry of the menu.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Completion {
    /// With its `/` or `@`.
    pub word: String,
    pub arguments: &'static str,
    pub about: String,
}

impl Pane {
    pub fn may_mention_all(&self) -> bool {
        self.thread.is_none() && self.can(Right::MentionAll)
    }
}

impl State {
    /// Returns the command or the mention that ends at the cursor.
    pub(super) fn word_to_complete(&self) -> Option<&str> {
        let before = self.input.before_cursor();
        let word = before.rsplit(char::is_whitespace).next()?;
        let is_whole = self.input.text()[before.len()..].chars().next().is_none_or(char::is_whitespace);
        let is_writing = self.focus == Focus::Input && self.step().is_none_or(Step::has_input);
        let is_command = word == before && self.is_command();
        let mention = word.rfind(AT).filter(|at| may_begin_mention(&word[..*at])).map(|at| &word[at..]);
        if !is_writing || !is_whole {
            return None;
        }
        if is_command { Some(word) } else { mention }
    }

    /// Returns whether Enter would run the input as a command.
    pub fn is_command(&self) -> bool {
        let text = self.input.text();
        text.starts_with('/') && !text.starts_with("//") && matches!(self.step(), None | Some(Step::Reply))
    }

    /// Returns the entries of the menu and the index of the chosen one, if the menu is open.
    pub fn menu(&self) -> Option<(Vec<Completion>, usize)> {
        let word = handle_key(self.word_to_complete()?);
        let at = self.menu_at?;
        let mut found = match word.strip_prefix('/') {
            Some(name) => command::find(name),
            None => self.handles(bare_handle(&word)),
        };
        // A complete word must not become a longer one.
        found.sort_by_cached_key(|entry| handle_key(&entry.word) != word);
        let last = found.len().checked_sub(1)?;
        Some((found, at.min(last)))
    }

    /// Returns the letters of the mention that ends at the cursor.
    pub fn typed_mention(&self) -> Option<&str> {
        self.word_to_complete().filter(|word| word.starts_with(AT)).map(bare_handle)
    }

    fn handles(&self, typed: &str) -> Vec<Completion> {
        let start = fold(typed);
        let words = Query::new(typed);
        let everyone = !self.is_command() && self.pane.as_ref().is_some_and(Pane::may_mention_all);
        let outside = if self.members.is_empty() { "" } else { "not in this conversation" };
        let begins = |handle: &str| fold(handle).starts_with(&start);
        let people =
            self.people.iter().filter(|(handle, name)| begins(handle) || words.matches(&format!("{name} {handle}")));
        let others = (self.members.iter().map(|handle| (handle.as_str(), "")))
            .chain(everyone.then_some(("everyone", "notify all members")))
            .chain((everyone && !typed.is_empty()).then_some(("here", "notify the members who are online")))
            .chain(self.contacts.iter().map(|handle| (handle.as_str(), outside)))
            .filter(|(handle, _)| begins(handle));
        let mut offered = BTreeSet::new();
        (people.map(|(handle, name)| (handle.as_str(), name.as_str())).chain(others))
            .filter(|(handle, _)| offered.insert(*handle))
            .map(|(handle, about)| Completion {
                word: format!("@{handle}"),
                // A name can imitate the mark, but not its place.
                arguments: if self.verified.contains(handle) { "[verified]" } else { "" },
                about: clean_line(about),
            })
            .collect()
    }

    /// Returns the handles that a text for a group mentions, without those of the known members.
    pub fn unknown_mentions(&self, text: &str, formatted: bool) -> Vec<String> {
        if !self.pane.as_ref().is_some_and(|pane| pane.group) {
            return Vec::new();
        }
        let spans = rove_client::spans(text, formatted);
        let mentions = spans.iter().filter(|span| matches!(span.kind, SpanKind::Mention(_)));
        let mut handles: BTreeSet<_> = mentions.map(|span| handle_key(bare_handle(&span.text))).collect();
        for member in self.members.iter().chain([&self.handle]) {
            handles.remove(&handle_key(member));
        }
        handles.into_iter().collect()
    }

    /// Tells the user that mentioned accounts are not members, and how to add them.
    pub fn offer_to_add(&mut self, handles: &[String]) {
        if handles.is_empty() {
            return;
        }
        let Some(pane) = self.pane.as_ref() else { return };
        let who = format!("@{}", handles.join(" @"));
        let offer =
            if pane.can(Right::Add) { format!("To add: /add {who}") } else { "Ask an admin to add.".to_owned() };
        self.notice = Some(format!("Not in this group, so not notified: {who}. {offer}"));
    }

    /// Returns whether the menu has used up the key.
    pub(super) fn key_in_menu(&mut self, key: KeyEvent) -> bool {
        if key.code == KeyCode::Tab {
            self.menu_at.get_or_insert(0);
        }
        let menu = if key.modifiers.is_empty() { self.menu() } else { None };
        self.menu_at = Some(0);
        let Some((entries, at)) = menu else { return false };
        let chosen = &entries[at];
        let word = self.word_to_complete().unwrap_or_default();
        let length = word.len();
        let is_typed = handle_key(word) == handle_key(&chosen.word);
        match key.code {
            KeyCode::Up => self.menu_at = Some((at + entries.len() - 1) % entries.len()),
            KeyCode::Down => self.menu_at = Some((at + 1) % entries.len()),
            KeyCode::Esc if self.is_command() && !self.input.text().contains(' ') => _ = self.input.take(),
            KeyCode::Esc => self.menu_at = None,
            KeyCode::Enter if is_typed => return false,
            KeyCode::Tab | KeyCode::Enter => {
                self.input.replace_last(length, &format!("{} ", chosen.word));
                // The same Enter runs a command that has no arguments.
                return key.code == KeyCode::Tab || chosen.word.starts_with('@') || !chosen.arguments.is_empty();
            }
            _ => return false,
        }
        true
    }
}

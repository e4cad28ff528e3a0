//! The selected message, and the keys that act on it.

use clap::ValueEnum as _;
use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use rove_client::ids::{ConversationId, Seq};
use rove_client::{Composer, ComposerMessage, DraftSubject, GroupLink, Right, SavedDraft, TimelineItem};

use super::{Action, Body, FileAction, Focus, Glyphs, Item, MoreItems, State, Use};
use crate::consent::Reason;
use crate::ui::input::Input;
use crate::ui::keyboard::latin;
use crate::ui::{layout, rich};

/// The reactions on the keys 1 to 6, with their names for terminals that have no emoji.
const REACTIONS: [(&str, &str); 6] =
    [("👍", "yes"), ("💖", "love"), ("😂", "haha"), ("😮", "wow"), ("😢", "sad"), ("🙏", "thanks")];

/// An action on a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MessageAction {
    Delete,
    /// Post these reactions in order. An empty one removes all reactions of the user.
    React(Vec<String>),
    Report(Reason),
    /// Forward the message to a conversation, and open that conversation.
    Forward(ConversationId),
    /// Forward the message to the notes of the user.
    Save,
    /// Pin the message, or unpin it.
    Pin(bool),
    ShowReaders,
}

/// An action on the selected message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The user chooses one of the other steps, or another message.
    Choose,
    Reply,
    Edit,
    React,
    Delete,
    Report,
    /// The user chooses a conversation in the list.
    Forward,
    Pin,
    Unpin,
    /// The user confirms joining the group whose link is in the message.
    Join,
    // The following steps need no further key.
    Thread,
    Quote,
    Save,
    Readers,
    OpenFile,
    SaveFile,
}

impl Step {
    /// Returns whether the user can type text. The other steps are menus.
    pub fn has_input(self) -> bool {
        matches!(self, Self::Reply | Self::Edit | Self::React)
    }
}

/// The key and the name of each step.
const STEPS: &[(char, &str, Step)] = &[
    ('o', "open", Step::OpenFile),
    ('w', "download", Step::SaveFile),
    ('r', "reply", Step::Reply),
    ('t', "thread", Step::Thread),
    ('+', "react", Step::React),
    ('f', "forward", Step::Forward),
    ('e', "edit", Step::Edit),
    ('d', "delete", Step::Delete),
    ('p', "pin", Step::Pin),
    ('p', "unpin", Step::Unpin),
    ('s', "save", Step::Save),
    ('i', "seen by", Step::Readers),
    ('q', "go to quote", Step::Quote),
    ('l', "join group", Step::Join),
    ('!', "report", Step::Report),
];

/// Returns the steps for a message. Without files, the keys for files begin a text like any other.
fn steps(item: &Item) -> impl Iterator<Item = &'static (char, &'static str, Step)> {
    STEPS.iter().filter(|(.., step)| item.has_files() || !matches!(step, Step::OpenFile | Step::SaveFile))
}

/// The selected message.
#[derive(Debug, Clone)]
pub struct Selection {
    pub(super) step: Step,
    /// A copy, because the timeline may unload the message while the user writes a reply.
    item: Item,
    /// False while the message of a stored draft has not been loaded.
    pub is_loaded: bool,
    /// True after the key of `y` in another layout, which Enter must follow.
    is_confirming: bool,
    /// The unsent message, while the input has an edit or a reaction.
    pub(super) draft: Option<Input>,
}

impl ComposerMessage for &Selection {
    fn written_text(&self) -> &str {
        self.text()
    }

    fn is_caption(&self) -> bool {
        self.item.has_files()
    }
}

impl Selection {
    /// Selects an item, if it is a message or the root of a thread.
    fn of(item: &Item) -> Option<Self> {
        let is_selectable = matches!(item.body, Body::Text(_)) || item.replies.is_some();
        (is_selectable && item.streaming.is_none()).then(|| Self {
            step: Step::Choose,
            item: item.clone(),
            is_loaded: true,
            is_confirming: false,
            draft: None,
        })
    }

    pub(super) fn unloaded(subject: DraftSubject, step: Step) -> Self {
        let item = Item::blank(subject.item, subject.seq);
        Self { step, item, is_loaded: false, is_confirming: false, draft: None }
    }

    pub fn subject(&self) -> DraftSubject {
        DraftSubject::new(self.item.id, self.item.seq)
    }

    /// Returns whether `item` is the selected message, which may have been sent since.
    pub fn is(&self, item: &Item) -> bool {
        if self.item.seq.is_some() { item.seq == self.item.seq } else { item.id == self.item.id }
    }

    /// Returns a composer with `draft` and this reply or edit. The input owns the text, because it
    /// also has the cursor, commands and reactions.
    pub(super) fn composer(&self, draft: SavedDraft, input: &Input) -> Composer<&Self> {
        let mut composer = Composer::new(draft);
        if self.step == Step::Reply {
            composer.reply(self.subject(), self);
        } else if self.step == Step::Edit {
            composer.edit(self.subject(), self);
            composer.set_text(input.text());
        }
        composer
    }

    /// Returns whether the input has an edit with changes of the user.
    fn has_typed(&self, input: &Input) -> bool {
        self.composer(SavedDraft::default(), input).draft().edit_text.is_some()
    }

    /// Replaces the copy. An edit that the user has not changed gets the new text.
    fn update(&mut self, item: Item, input: &mut Input) {
        let follows = self.step == Step::Edit && !self.has_typed(input) && item.body != self.item.body;
        (self.item, self.is_loaded) = (item, true);
        if follows {
            input.take();
            input.insert(self.text());
        }
    }

    fn text(&self) -> &str {
        let (Body::Text(text) | Body::Notice(text)) = &self.item.body;
        text
    }

    /// Returns the line above the input.
    pub fn prompt(&self) -> Option<String> {
        Some(match self.step {
            Step::Choose
            | Step::Thread
            | Step::Quote
            | Step::Save
            | Step::Readers
            | Step::OpenFile
            | Step::SaveFile => return None,
            Step::Pin => "Pin this message for everybody?".to_owned(),
            Step::Unpin => "Unpin this message for everybody?".to_owned(),
            Step::Join => "Join the group of this link?".to_owned(),
            Step::Reply if !self.is_loaded => "Reply to an earlier message".to_owned(),
            Step::Reply => {
                let file = if self.text().is_empty() { self.item.files.first() } else { None };
                let words = file.map_or_else(|| rich::text(&self.item.spans), |file| file.info.name.clone());
                format!("Reply to {}: {words}", self.item.author)
            }
            Step::Forward => "Forward to which conversation in the list?".to_owned(),
            Step::Edit => "Edit your message".to_owned(),
            Step::React => "React: press a number, or type a reaction and Enter".to_owned(),
            Step::Delete => "Delete this message for everybody?".to_owned(),
            Step::Report => "Report this message to the operators. Why?".to_owned(),
        })
    }

    /// Adds a reaction, or removes it if the user has it already.
    fn toggle(&self, reaction: &str) -> MessageAction {
        let own = &self.item.own_reactions;
        let reaction = rove_text::emoji(reaction);
        if !own.contains(&reaction) {
            return MessageAction::React(vec![reaction]);
        }
        let others = own.iter().filter(|own| **own != reaction).cloned();
        MessageAction::React([String::new()].into_iter().chain(others).collect())
    }
}

impl State {
    pub fn step(&self) -> Option<Step> {
        self.selection.as_ref().map(|selection| selection.step)
    }

    /// Returns whether marks in the input count. An edit keeps the format of its message.
    pub fn is_formatted(&self) -> bool {
        match &self.selection {
            Some(selection) if selection.step == Step::Edit => selection.item.formatted,
            _ => !self.input.is_literal,
        }
    }

    /// Ends the selection, and puts the unsent message back into the input.
    pub fn deselect(&mut self) {
        if self.step() == Some(Step::Forward) && self.finding.is_none() {
            self.focus = Focus::Input;
        }
        if let Some(draft) = self.selection.take().and_then(|selection| selection.draft) {
            self.input = draft;
        }
    }

    /// Ends the selection, unless the user is typing.
    pub(super) fn leave_menu(&mut self) {
        if self.step().is_some_and(|step| !step.has_input()) {
            self.deselect();
        }
    }

    /// Returns the keys of the present step, with two spaces between them.
    pub fn selection_keys(&self) -> Option<String> {
        let selection = self.selection.as_ref()?;
        let keys = match selection.step {
            Step::Choose
            | Step::Thread
            | Step::Quote
            | Step::Save
            | Step::Readers
            | Step::OpenFile
            | Step::SaveFile => {
                let steps = steps(&selection.item).filter(|(.., step)| self.obstacle(&selection.item, *step).is_none());
                let steps: Vec<String> = steps.map(|(key, name, _)| format!("{key} {name}")).collect();
                return Some(format!("{}  Up/Down  Esc newest", steps.join("  ")));
            }
            Step::Reply => "Enter send".to_owned(),
            Step::Forward => "Up/Down choose  ^T find  Enter forward".to_owned(),
            Step::Edit => "Enter save".to_owned(),
            Step::React => {
                let keys =
                    numbered(REACTIONS.map(|(emoji, name)| if self.glyphs == Glyphs::Unicode { emoji } else { name }));
                if selection.item.own_reactions.is_empty() { keys } else { format!("{keys}  0 take back") }
            }
            Step::Delete if selection.is_confirming => "Enter delete".to_owned(),
            Step::Delete => "y delete".to_owned(),
            Step::Pin | Step::Unpin | Step::Join => "y or Enter yes".to_owned(),
            Step::Report => numbered(Reason::value_variants().iter().map(|reason| reason.word())),
        };
        Some(format!("{keys}  Esc cancel"))
    }

    /// Returns why the user cannot take this step with a message.
    fn obstacle(&self, item: &Item, step: Step) -> Option<&'static str> {
        let pane = self.pane.as_ref()?;
        let Some(seq) = item.seq else {
            return (!matches!(step, Step::Edit | Step::Delete)).then_some("this message is not sent yet");
        };
        let is_admin = pane.role.may_manage();
        let is_pinned = pane.settings.pins().contains(&seq);
        match step {
            Step::Thread => pane.thread.map(|_| "this thread is open already"),
            _ if matches!(item.body, Body::Notice(_)) => Some("only the thread of this message is left"),
            Step::Edit | Step::Delete if pane.settings.is_preserved() => Some("the app preserves the messages here"),
            Step::Reply | Step::Edit if pane.read_only.is_some() => Some("you may not post here"),
            Step::Pin | Step::Unpin if !pane.can(Right::Edit) => Some("you may not change the pins here"),
            Step::Pin if is_pinned => Some("the message is pinned already"),
            Step::Unpin if !is_pinned => Some("the message is not pinned"),
            Step::Quote if item.reply_to.is_none() => Some("the message quotes no other one"),
            Step::Join if join_link(item).is_none() => Some("the message has no link to a group"),
            Step::Edit if !item.mine => Some("you can edit only your own messages"),
            Step::Delete if !item.mine && !is_admin => Some("only admins of a group can delete the messages of others"),
            Step::Report if item.mine => Some("you cannot report your own message"),
            _ => None,
        }
    }

    pub(super) fn key_in_selection(&mut self, key: KeyEvent) -> Option<Action> {
        let selection = self.selection.as_ref()?;
        let is_plain = !key.modifiers.intersects(KeyModifiers::CONTROL | KeyModifiers::ALT);
        let text = self.input.text();
        let code = if let KeyCode::Char(typed) = key.code { KeyCode::Char(latin(typed)) } else { key.code };
        let composer = || selection.composer(SavedDraft::default(), &self.input);
        let action = match (selection.step, code) {
            (Step::Choose, KeyCode::Char('x')) if !is_plain && self.files.download.is_some() => {
                return Some(FileAction::CancelDownload.into());
            }
            (step, _) if !is_plain && !step.has_input() => return None,
            (Step::Choose, _) => return self.choose(code, key),
            (Step::Edit, KeyCode::Enter) if !composer().can_send() => return None,
            (Step::React, KeyCode::Enter) if text.trim().is_empty() => return None,
            (Step::Edit, KeyCode::Enter) if is_plain => match composer().submit() {
                Some(sent) => return Some(Action::Edit(sent.edit?.item, sent.edit_text?)),
                None => None,
            },
            (Step::React, KeyCode::Enter) => Some(selection.toggle(text.trim())),
            (Step::React, KeyCode::Char('0')) if text.is_empty() => Some(MessageAction::React(vec![String::new()])),
            (Step::React, KeyCode::Char(digit @ '1'..='6')) if text.is_empty() => {
                Some(selection.toggle(chosen(&REACTIONS, digit)?.0))
            }
            // Common Russian words begin with the letters on `d y` and `p y`, and `н` means no.
            (Step::Delete | Step::Pin | Step::Unpin | Step::Join, KeyCode::Char('y')) if code != key.code => {
                self.selection.as_mut()?.is_confirming = true;
                return None;
            }
            (Step::Delete, KeyCode::Enter) if selection.is_confirming => Some(MessageAction::Delete),
            (Step::Delete, KeyCode::Char('y' | 'Y')) => Some(MessageAction::Delete),
            (Step::Pin | Step::Unpin, KeyCode::Char('y' | 'Y') | KeyCode::Enter) => {
                Some(MessageAction::Pin(selection.step == Step::Pin))
            }
            (Step::Join, KeyCode::Char('y' | 'Y') | KeyCode::Enter) => {
                let link = join_link(&selection.item);
                self.deselect();
                return link.map(Action::Join);
            }
            (Step::Report, KeyCode::Char(digit)) => {
                Some(MessageAction::Report(chosen(Reason::value_variants(), digit)?))
            }
            (Step::Forward, KeyCode::Enter) => Some(MessageAction::Forward(self.rows.get(self.selected)?.id)),
            (Step::Forward, KeyCode::Up | KeyCode::Down | KeyCode::Home | KeyCode::End | KeyCode::Char('j' | 'k')) => {
                return self.key_in_list(key);
            }
            (_, KeyCode::Esc)
            | (Step::Delete | Step::Pin | Step::Unpin | Step::Join, _)
            | (Step::Forward, KeyCode::Char(_)) => None,
            (Step::Reply, _) => return self.key_in_input(key),
            // A typing notice would announce a new message.
            (Step::Edit | Step::React, _) => {
                return self.key_in_input(key).filter(|action| *action != Action::Typing(true));
            }
            _ => return None,
        };
        if let (Some(seq), Some(action)) = (selection.item.seq, action.clone()) {
            return Some(Action::Message(seq, action));
        }
        let unsent = if action == Some(MessageAction::Delete) { selection.item.local } else { None };
        self.deselect();
        unsent.map(Action::Cancel)
    }

    /// Handles a key on a selected message. `code` is that key in the US layout.
    fn choose(&mut self, code: KeyCode, typed: KeyEvent) -> Option<Action> {
        let item = &self.selection.as_ref()?.item;
        match code {
            KeyCode::Up | KeyCode::Char('k') => self.select_older(),
            KeyCode::Down | KeyCode::Char('j') => self.select_newer(),
            KeyCode::Esc | KeyCode::End => self.back_to_the_end(),
            KeyCode::Enter if item.replies.is_some() && self.thread().is_none() => self.begin(Step::Thread),
            KeyCode::Enter => self.begin(Step::Reply),
            KeyCode::Delete | KeyCode::Backspace => self.begin(Step::Delete),
            KeyCode::Char(pressed) => {
                let steps = steps(item).filter(|(key, ..)| *key == pressed).map(|(.., step)| *step);
                let Some(step) = steps.min_by_key(|step| self.obstacle(item, *step).is_some()) else {
                    // The user is writing a message, whose later letters must not be commands.
                    self.deselect();
                    return self.key_in_input(typed);
                };
                self.begin(step)
            }
            _ => None,
        }
    }

    fn begin(&mut self, step: Step) -> Option<Action> {
        let obstacle = self.obstacle(&self.selection.as_ref()?.item, step);
        self.notice = obstacle.map(str::to_owned);
        if obstacle.is_some() {
            return None;
        }
        let selection = self.selection.as_mut()?;
        if matches!(step, Step::Edit | Step::React) {
            selection.draft = Some(std::mem::take(&mut self.input));
        }
        match step {
            Step::Thread => return Some(Action::Thread(selection.item.seq?)),
            Step::Quote => return selection.item.reply_to.as_ref().map(|(seq, _)| Action::Jump(*seq)),
            Step::Save => return Some(Action::Message(selection.item.seq?, MessageAction::Save)),
            Step::Readers => return Some(Action::Message(selection.item.seq?, MessageAction::ShowReaders)),
            Step::OpenFile | Step::SaveFile => {
                let item = selection.item.clone();
                return self.use_files(&item, if step == Step::OpenFile { &Use::Open } else { &Use::Save(None) });
            }
            Step::Edit => self.input.insert(selection.text()),
            Step::Forward => self.focus = Focus::List,
            _ => {}
        }
        selection.step = step;
        None
    }

    /// Selects the first message from `seq` on, or else the last one, and scrolls it to the middle.
    /// Returns false if there is no message.
    pub fn select_from(&mut self, seq: Seq) -> bool {
        if self.step().is_some_and(|step| step != Step::Choose && !step.has_input()) {
            return true;
        }
        let items = || self.pane.iter().flat_map(|pane| &pane.items);
        let found = items().filter(|item| item.seq >= Some(seq)).find_map(Selection::of);
        let Some(found) = found.or_else(|| items().rev().find_map(Selection::of)) else { return false };
        // During a reply or an edit, a jump only scrolls.
        let writing = self.selection.replace(found).filter(|selection| selection.step.has_input());
        let half = layout::timeline_height(self) / 2;
        if let (Some(rows), Some(pane)) = (layout::selected_rows(self), &mut self.pane) {
            (pane.scroll, pane.unseen_after) = (rows.start.saturating_sub(half), None);
        }
        (self.focus, self.finding) = (Focus::Input, None);
        self.clamp_scroll();
        self.reveal();
        self.selection = writing.or(self.selection.take());
        true
    }

    /// Selects the lowest message on the screen.
    pub(super) fn select_visible(&mut self) -> Option<Action> {
        let pane = self.pane.as_ref()?;
        let found = layout::spans(self, pane)
            .filter(|(_, rows)| rows.end > pane.scroll)
            .find_map(|(item, _)| Selection::of(item));
        self.move_up(found)
    }

    fn select_older(&mut self) -> Option<Action> {
        let selection = self.selection.as_ref()?;
        let pane = self.pane.as_ref()?;
        let found = pane.items.iter().rev().skip_while(|item| !selection.is(item)).skip(1).find_map(Selection::of);
        self.move_up(found)
    }

    /// Selects a message, or scrolls if there is none. Loads older messages at the top.
    fn move_up(&mut self, found: Option<Selection>) -> Option<Action> {
        let Some(found) = found else { return self.scroll_up(1) };
        self.select(found);
        self.scroll_up(0)
    }

    fn select_newer(&mut self) -> Option<Action> {
        let selection = self.selection.as_ref()?;
        let pane = self.pane.as_ref()?;
        match pane.items.iter().skip_while(|item| !selection.is(item)).skip(1).find_map(Selection::of) {
            Some(found) => {
                self.select(found);
                self.scroll_down(0)
            }
            None if pane.newer == MoreItems::Nothing => self.back_to_the_end(),
            None => self.scroll_down(usize::MAX),
        }
    }

    fn select(&mut self, selection: Selection) {
        self.selection = Some(selection);
        self.reveal();
    }

    /// Scrolls to the selected message. If it is taller than the screen, its beginning is shown.
    fn reveal(&mut self) {
        let height = layout::timeline_height(self);
        if let (Some(rows), Some(pane)) = (layout::selected_rows(self), &mut self.pane) {
            pane.scroll = pane.scroll.min(rows.start).max(rows.end.saturating_sub(height));
        }
    }

    /// Follows a change of the timeline, so that a menu never acts on an invisible message.
    pub(super) fn refresh_selection(&mut self) {
        let Some(selection) = &mut self.selection else { return };
        let Some(pane) = &self.pane else { return };
        match pane.items.iter().find(|item| selection.is(item)).map(Selection::of) {
            Some(Some(now)) if selection.step == Step::Choose || matches!(now.item.body, Body::Text(_)) => {
                selection.update(now.item, &mut self.input);
                if !selection.step.has_input() {
                    self.reveal();
                }
            }
            None if selection.item.expires_ms.is_none_or(|end| end > self.now_ms) => self.leave_menu(),
            found => self.remove_selected(found.is_some()),
        }
    }

    /// Follows a change of the selected message, which the timeline may have unloaded.
    pub fn change_selected(&mut self, newest: Option<&TimelineItem>) {
        let Some(selection) = self.selection.as_mut().filter(|it| matches!(it.item.body, Body::Text(_))) else {
            return;
        };
        let Some((item, text)) = newest.and_then(|item| Some((item, item.text()?))) else {
            return self.remove_selected(newest.is_some());
        };
        let mut copy = selection.item.clone();
        (copy.body, copy.spans, copy.files) = (Body::Text(text.to_owned()), item.spans.clone(), item.files.clone());
        (copy.author, copy.formatted, copy.expires_ms) = (item.author_name.clone(), item.formatted, item.expires_ms);
        selection.update(copy, &mut self.input);
    }

    /// Ends the selection of a message that is gone. What the user has typed stays, except for the
    /// edit of a message that has expired.
    fn remove_selected(&mut self, is_deleted: bool) {
        let Some(selection) = &mut self.selection else { return };
        let has_expired = !is_deleted && selection.item.expires_ms.is_some();
        if !has_expired
            && selection.has_typed(&self.input)
            && let Some(draft) = &mut selection.draft
        {
            draft.append(self.input.text());
        }
        self.deselect();
        self.notice = Some("the selected message was removed".to_owned());
    }
}

/// Returns the first link to a group in a message.
fn join_link(item: &Item) -> Option<String> {
    item.spans.iter().map(|span| &span.text).find(|text| text.parse::<GroupLink>().is_ok()).cloned()
}

/// Formats a menu with the keys 1, 2, 3 and so on.
fn numbered(names: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    names.into_iter().zip(1..).map(|(name, key)| format!("{key} {name}")).collect::<Vec<_>>().join("  ")
}

/// Returns the entry of a [`numbered`] menu.
fn chosen<T: Copy>(entries: &[T], pressed: char) -> Option<T> {
    entries.iter().zip('1'..='9').find(|(_, key)| *key == pressed).map(|(entry, _)| *entry)
}

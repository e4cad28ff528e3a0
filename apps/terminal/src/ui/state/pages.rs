//! Pages with a list of choices: settings, the join link, pins and others.

use crossterm::event::KeyCode;
use rove_client::ids::Seq;
use rove_client::registry::Role;
use rove_client::{Flag, GroupPreview, History, Right, SettingChange, describe_seconds};

use super::{Action, EncryptionAction, NOT_OPEN, Overlay, Pane, Row, State};
use crate::group::{MemberAction, NewGroup, role_name};
use crate::ui::command::{Command, NewLink};
use crate::ui::layout;
use crate::ui::picture::Picture;

const DAY_S: u64 = 86_400;

/// A page about the open conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Page {
    Settings,
    Right(Right),
    Disappear,
    History,
    Link,
    Asking,
}

/// An action about joining a group, its history or its threads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupAction {
    /// Create a group with this title and these handles, and open it.
    Create(String, Vec<String>, NewGroup),
    /// Use this join link.
    Join(String),
    SetHistory(History),
    /// List the followed threads of all conversations.
    ShowThreads,
}

const HISTORIES: [History; 2] = [History::All, History::Joined];

/// A text, and below it the choices. Enter runs the command of the chosen one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Picker {
    pub title: String,
    pub text: String,
    pub choices: Vec<(String, Command)>,
    pub at: usize,
    /// It is shown below the choices.
    pub picture: Option<Picture>,
}

impl Picker {
    pub fn new(title: impl Into<String>, text: impl Into<String>) -> Self {
        Self { title: title.into(), text: text.into(), choices: Vec::new(), at: 0, picture: None }
    }

    pub fn add(&mut self, label: impl Into<String>, action: Action) {
        self.choices.push((label.into(), Command::Do(action)));
    }

    /// Lists pinned messages with their descriptions.
    pub fn pins(pins: Vec<(Seq, String)>) -> Self {
        let mut page = Self::new(
            format!("Pinned messages: {}", pins.len()),
            "To pin or unpin a message, select it in the conversation with Up, and press p.",
        );
        for (seq, label) in pins {
            page.add(label, Action::Jump(seq));
        }
        page
    }

    /// Asks what new members will see, before a group is created.
    pub fn new_group(title: &str, handles: &[String]) -> Self {
        let mut page = Self::new(
            format!("New group: {title}"),
            "What do people see who join later? /settings can change it for later messages.",
        );
        let plain = HISTORIES.map(|history| (history_name(history), NewGroup::Plain(history)));
        let encrypted = ("Only messages from their join on, always; encrypt the group end to end", NewGroup::Encrypted);
        for (label, kind) in plain.into_iter().chain([encrypted]) {
            page.add(label, Action::Group(GroupAction::Create(title.to_owned(), handles.to_vec(), kind)));
        }
        page
    }

    /// Offers to use a join link.
    pub fn join(link: String, preview: &GroupPreview) -> Self {
        let title = format!("Join #{}", preview.title);
        let facts = crate::group::describe(preview);
        let mut page = Self::new(title, format!("{facts}\nIf you join, the members see your name and handle."));
        page.add(if preview.approval { "Ask to join" } else { "Join" }, Action::Group(GroupAction::Join(link)));
        page
    }

    /// Lists the options of a conversation in the list.
    pub(super) fn options(row: Option<&Row>, in_archive: bool) -> Self {
        let mut page = Self::new(row.map_or("Conversations", |row| &row.title), "");
        if let Some(row) = row {
            for (flag, label) in [
                (Flag::Favourite, if row.favourite { "Remove from favourites" } else { "Add to favourites" }),
                (Flag::MarkedUnread, if row.marked_unread { "Remove the unread mark" } else { "Mark as unread" }),
                (Flag::Archived, if in_archive { "Take out of the archive" } else { "Archive" }),
            ] {
                page.add(label, Action::Toggle(Some(row.id), flag));
            }
        }
        page.add(if in_archive { "Leave the archive" } else { "Show the archive" }, Action::ShowArchive(!in_archive));
        page
    }
}

impl State {
    pub fn show_page(&mut self, page: Page) {
        let picker = self.pane.as_ref().ok_or(NOT_OPEN).and_then(|pane| match page {
            Page::Settings => Ok(settings(pane)),
            Page::Disappear if pane.settings.is_preserved() => Err("the app preserves the messages here"),
            Page::Disappear if pane.can(Right::Edit) => Ok(disappear(pane)),
            Page::Disappear => Err("you may not change how long messages are kept here"),
            _ if !pane.group => Err("this works only in a group"),
            Page::Link if pane.can(Right::Add) => Ok(self.link(pane)),
            Page::Right(right) if pane.role.may_manage() => Ok(roles(pane, right)),
            Page::History if pane.role.may_manage() && pane.can(Right::Add) => Ok(history(pane)),
            Page::Asking if pane.role.may_manage() => Ok(asking(pane)),
            _ => Err("only admins of the group can do this"),
        });
        self.notice = picker.as_ref().err().map(|why| (*why).to_owned());
        self.overlay = picker.ok().map(Overlay::Picker);
    }

    /// Moves in a list of choices. Every other key closes the page.
    pub(super) fn key_in_overlay(&mut self, code: KeyCode) -> Option<Action> {
        let Overlay::Picker(mut picker) = self.overlay.take()? else { return None };
        let last = picker.choices.len().checked_sub(1)?;
        picker.at = match code {
            KeyCode::Up => picker.at.saturating_sub(1),
            KeyCode::Down => (picker.at + 1).min(last),
            KeyCode::Home | KeyCode::PageUp => 0,
            KeyCode::End | KeyCode::PageDown => last,
            KeyCode::Enter => return self.run(picker.choices.swap_remove(picker.at).1),
            _ => return None,
        };
        self.overlay = Some(Overlay::Picker(picker));
        None
    }

    fn link(&self, pane: &Pane) -> Picker {
        let mut page = Picker::new("Join link", "This group has no join link.");
        if let (Some(address), Some(link)) = (&pane.link, pane.settings.link()) {
            let most = if link.max_uses > 0 { format!(" of {}", link.max_uses) } else { String::new() };
            let end = match link.until_ms {
                _ if !link.is_usable(self.now_ms) => "The link no longer works".to_owned(),
                0 => "No end".to_owned(),
                ms => format!("Ends on {}, {}", layout::day(ms, &self.zone), layout::clock(ms, &self.zone)),
            };
            let approval = if link.approval { " Needs approval." } else { "" };
            page.text = format!(
                "{address}\n\nUses: {}{most}. {end}.{approval}\n\
                 People join with /join LINK. A new link replaces this one.",
                link.used
            );
            page.add("Copy the link", Action::Copy(address.clone()));
        }
        if pane.role.may_manage() {
            let open = NewLink::default();
            page.add("New link for 7 days", Action::Link(open));
            page.add("New link for one person", Action::Link(NewLink { max_uses: Some(1), ..open }));
            page.add("New link that needs an admin's approval", Action::Link(NewLink { approval: true, ..open }));
            page.add("New link without limits", Action::Link(NewLink { for_ms: Some(0), ..open }));
            page.choices.push(("New link with other limits".into(), Command::Write("/link 2d 10 approval".into())));
            if pane.link.is_some() {
                page.add("Revoke the link", Action::Set(SettingChange::Link(None)));
            }
        }
        page
    }
}

fn settings(pane: &Pane) -> Picker {
    let topic = pane.settings.topic();
    let mut page = Picker::new(format!("Settings of {}", pane.title), topic);
    let mut add = |name: &str, value: &str, command| page.choices.push((format!("{name:<34}{value}"), command));
    if pane.group {
        add("Title", &pane.title, Command::Write(format!("/title {}", pane.title)));
        add("Topic", topic, Command::Write(format!("/topic {topic}")));
        add("Members", &pane.member_count.to_string(), Command::Do(Action::ShowMembers));
        for right in Right::ALL {
            let role = role_name(pane.settings.lowest_role(right, pane.member_count));
            add(right_name(right), &format!("{role}s"), Command::Page(Page::Right(right)));
        }
        add("New members see", history_name(History::of(&pane.settings)), Command::Page(Page::History));
        if pane.can(Right::Add) {
            add("Join link", if pane.link.is_some() { "on" } else { "off" }, Command::Page(Page::Link));
        }
        if pane.role.may_manage() {
            add("Requests to join", &pane.asking.len().to_string(), Command::Page(Page::Asking));
        }
    }
    add("Pinned messages", &pane.settings.pins().len().to_string(), Command::Do(Action::ShowPins));
    add("Disappearing messages", &keep_name(pane.settings.keep_s()), Command::Page(Page::Disappear));
    let encryption = if pane.settings.is_encrypted() { "on" } else { "off" };
    add("End-to-end encryption", encryption, Command::Do(Action::Encryption(EncryptionAction::AskToEncrypt)));
    page
}

fn right_name(right: Right) -> &'static str {
    match right {
        Right::Post => "Who may post",
        Right::Add => "Who may add members",
        Right::Edit => "Who may pin, set title and topic",
        Right::MentionAll => "Who may use @everyone",
    }
}

fn keep_name(seconds: Option<u64>) -> String {
    seconds.map_or_else(|| "off".to_owned(), |seconds| format!("after {}", describe_seconds(seconds)))
}

fn roles(pane: &Pane, right: Right) -> Picker {
    let mut page = Picker::new(right_name(right), "");
    for (label, role) in [("All members", Role::Member), ("Only admins and owners", Role::Admin)] {
        page.add(label, Action::Set(SettingChange::Right(right, Some(role))));
    }
    page.at = usize::from(pane.settings.lowest_role(right, pane.member_count).may_manage());
    page
}

fn history_name(history: History) -> &'static str {
    if history == History::All { "Earlier messages too" } else { "Only messages from their join on" }
}

fn history(pane: &Pane) -> Picker {
    let mut page = Picker::new(
        "New members see",
        "A change is for people who join later. They never see the messages that were \
         written under the second rule before they joined.",
    );
    for history in HISTORIES {
        page.add(history_name(history), Action::Group(GroupAction::SetHistory(history)));
    }
    page.at = usize::from(History::of(&pane.settings) != History::All);
    page
}

fn disappear(pane: &Pane) -> Picker {
    let mut page = Picker::new(
        format!("Disappearing messages: {}", keep_name(pane.settings.keep_s())),
        "New messages are erased for everybody after this time. Earlier messages stay.",
    );
    let times = [None, Some(3_600), Some(DAY_S), Some(7 * DAY_S), Some(90 * DAY_S)];
    for seconds in times {
        page.add(keep_name(seconds), Action::Set(SettingChange::Keep(seconds)));
    }
    page.choices.push(("after another time".into(), Command::Write("/disappear 30m".into())));
    page.at = times.iter().position(|seconds| *seconds == pane.settings.keep_s()).unwrap_or(times.len());
    page
}

fn asking(pane: &Pane) -> Picker {
    let mut page = Picker::new("Requests to join", if pane.asking.is_empty() { "Nobody is waiting." } else { "" });
    for handle in &pane.asking {
        page.add(format!("Approve {handle}"), Action::Members(MemberAction::Approve { handles: vec![handle.clone()] }));
        page.add(format!("Decline {handle}"), Action::Members(MemberAction::Decline { handles: vec![handle.clone()] }));
    }
    page
}

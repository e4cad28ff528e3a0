//! Files on the screen: those of messages, those that the user attaches, and previews of web pages.

use std::collections::BTreeMap;
use std::path::PathBuf;

use rove_client::ids::{ConversationId, Seq};
use rove_client::{FileKind, GroupLink, SpanKind};
use rove_protocol::limits::FILES_PER_POST;

use super::{Action, Item, NOT_OPEN, Overlay, Picker, State, Step};
use crate::files::{self, Chosen};
use crate::ui::layout;
use crate::ui::picture::{Picture, PictureId};

/// A request to the program about files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FileAction {
    /// Check these files, and call [`State::attach`] with them.
    Attach(Vec<Chosen>),
    /// Complete this beginning of a path in the input.
    Complete(String),
    Send(Outgoing),
    /// Open the file of a message that has this index, with a program of the system.
    Open(Seq, usize),
    /// Save files of a message. Without a folder, they go into that for downloads.
    Save(Seq, Vec<usize>, Option<PathBuf>),
    CancelDownload,
    /// Switch the previews of web pages on or off.
    Previews(bool),
    /// Show the avatar of the account with this handle, or that of the user.
    ShowAvatar(Option<String>),
    SetAvatar(Option<PathBuf>),
    ShowGroupPicture,
    SetGroupPicture(Option<PathBuf>),
}

impl From<FileAction> for Action {
    fn from(action: FileAction) -> Self {
        Self::File(action)
    }
}

/// A message with files. Without files, it is sent with the preview of its web page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outgoing {
    pub text: String,
    pub reply_to: Option<Seq>,
    pub formatted: bool,
    pub files: Vec<Chosen>,
}

/// An action of the user on a file of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Use {
    Open,
    Save(Option<PathBuf>),
}

/// The part of the state that is about files.
#[derive(Debug, Clone, Default)]
pub struct Files {
    /// The files for the next message of each timeline and thread.
    pub attached: BTreeMap<(ConversationId, Option<Seq>), Vec<Chosen>>,
    /// The attached files that may keep their location.
    pub located: Vec<Chosen>,
    /// The decoded previews of messages.
    pub pictures: BTreeMap<PictureId, Picture>,
    /// The received and the total bytes of the download in progress.
    pub download: Option<(u64, u64)>,
    pub previews_pages: bool,
    /// The encrypted conversation in which the user has asked for previews. Loading a page tells
    /// its site and the network a part of the message.
    pub previews_in: Option<ConversationId>,
    /// The address and the title of the web page that was loaded last.
    pub page: Option<(String, String)>,
}

impl State {
    /// Returns the files for the next message of the open conversation.
    pub fn attached(&self) -> &[Chosen] {
        self.pane.as_ref().and_then(|pane| self.files.attached.get(&(pane.id, self.root()))).map_or(&[], Vec::as_slice)
    }

    /// Adds files to the next message of the open conversation.
    pub fn attach(&mut self, files: Vec<Chosen>) {
        self.notice = self.pane.as_ref().map_or_else(|| Some(NOT_OPEN.to_owned()), |pane| pane.read_only.clone());
        let Some(pane) = &self.pane else { return };
        let None = &self.notice else { return };
        let attached = self.files.attached.entry((pane.id, self.root())).or_default();
        if attached.len() + files.len() > FILES_PER_POST {
            self.notice = Some(format!("a message can have at most {FILES_PER_POST} files"));
        } else {
            attached.extend(files);
        }
    }

    /// Notes the newly attached files that may keep their location, and shows the first reason.
    pub fn warn_of_locations(&mut self, warnings: Vec<(Chosen, String)>) {
        let Files { attached, located, .. } = &mut self.files;
        for (file, warning) in warnings {
            self.notice.get_or_insert(warning);
            if !located.contains(&file) {
                located.push(file);
            }
        }
        located.retain(|file| attached.values().any(|all| all.contains(file)));
    }

    /// Removes the last attached file, or else the preview of the web page.
    pub(super) fn detach(&mut self) {
        let root = self.root();
        let attached = self.pane.as_ref().and_then(|pane| self.files.attached.get_mut(&(pane.id, root)));
        if attached.and_then(Vec::pop).is_none() {
            self.files.page = None;
        }
    }

    /// Returns the first link in the input, if its web page should be loaded for a preview.
    pub fn link_to_preview(&self) -> Option<String> {
        let is_message = !self.is_command() && matches!(self.step(), None | Some(Step::Reply));
        let is_allowed = self.files.previews_in == Some(self.pane.as_ref()?.id) || !self.is_encrypted();
        if !(self.files.previews_pages && is_message && is_allowed && self.attached().is_empty()) {
            return None;
        }
        let spans = rove_client::spans(self.input.text(), self.is_formatted());
        let link = spans.into_iter().find(|span| span.kind == SpanKind::Link)?.text;
        // A link to a group is a secret.
        (link.starts_with("https://") && link.parse::<GroupLink>().is_err()).then_some(link)
    }

    /// Returns the title of the web page whose preview the next message has.
    fn page_title(&self) -> Option<&str> {
        let (url, title) = self.files.page.as_ref()?;
        (self.link_to_preview()? == *url).then_some(title)
    }

    /// Describes what the next message has besides its text. The screen always shows this.
    pub fn enclosures(&self) -> Option<String> {
        let names: Vec<String> = self.attached().iter().map(Chosen::name).collect();
        let located = self.attached().iter().filter(|file| self.files.located.contains(file));
        let located: Vec<String> = located.map(Chosen::name).collect();
        match names.len() {
            0 => self.page_title().map(|title| format!("Page (^O removes): {title}")),
            count if !located.is_empty() => {
                Some(format!("{count} attached (^O removes). Send with a possible location? {}", located.join(", ")))
            }
            count => Some(format!("{count} attached (^O removes): {}", names.join(", "))),
        }
    }

    /// Takes the attached files for a message. They are empty if it has a preview of a page
    /// instead, and `None` if it has only text.
    pub(super) fn take_enclosures(&mut self) -> Option<Vec<Chosen>> {
        let has_page = self.page_title().is_some();
        let files = self.files.attached.remove(&(self.pane.as_ref()?.id, self.root())).unwrap_or_default();
        (has_page || !files.is_empty()).then_some(files)
    }

    /// Returns the beginning of the path that the user types after a command.
    pub(super) fn path_to_complete(&self) -> Option<&str> {
        if !self.is_command() {
            return None;
        }
        let (command, path) = self.input.before_cursor().split_once(' ')?;
        let takes_path = ["/attach", "/file", "/save", "/avatar", "/picture"].contains(&command);
        (takes_path && !path.starts_with('@')).then(|| path.trim_start())
    }

    /// Returns the items that are on the screen, newest first.
    pub fn visible_items(&self) -> impl Iterator<Item = &Item> {
        let shown = if layout::shown(self).1 { self.pane.as_ref() } else { None };
        shown.into_iter().flat_map(|pane| {
            let top = pane.scroll + layout::timeline_height(self);
            let spans = layout::spans(self, pane).take_while(move |(_, rows)| rows.start < top);
            spans.filter(|(_, rows)| rows.end > pane.scroll).map(|(item, _)| item)
        })
    }

    /// Opens or saves the files of the lowest message on the screen that has some.
    pub(super) fn use_visible(&mut self, how: &Use) -> Option<Action> {
        let Some(item) = self.visible_items().find(|item| item.seq.is_some() && item.has_files()).cloned() else {
            self.notice = Some("no file is on the screen: scroll to one, or select its message with Up".to_owned());
            return None;
        };
        self.use_files(&item, how)
    }

    /// Opens or saves the file of a message. If it has several, the user chooses on a page.
    pub(super) fn use_files(&mut self, item: &Item, how: &Use) -> Option<Action> {
        let seq = item.seq?;
        let indices = item.file_indices().collect::<Vec<_>>();
        let action = |indices: &[usize]| match how {
            Use::Open => FileAction::Open(seq, indices[0]).into(),
            Use::Save(folder) => FileAction::Save(seq, indices.to_vec(), folder.clone()).into(),
        };
        if indices.len() == 1 {
            return Some(action(&indices));
        }
        let mut page = Picker::new(if *how == Use::Open { "Open which file?" } else { "Save which file?" }, "");
        if *how != Use::Open {
            page.add(format!("All {} files", indices.len()), action(&indices));
        }
        for index in indices {
            page.add(files::describe(&item.files[index].info), action(&[index]));
        }
        self.overlay = Some(Overlay::Picker(page));
        None
    }
}

impl Item {
    /// Returns whether the message has a file to open or save. A preview of a page is none.
    pub fn has_files(&self) -> bool {
        self.file_indices().next().is_some()
    }

    fn file_indices(&self) -> impl Iterator<Item = usize> {
        self.files.iter().enumerate().filter(|(_, file)| file.info.kind != FileKind::Link).map(|(index, _)| index)
    }
}

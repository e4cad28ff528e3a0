//! The contents of the screen, and the effect of each key. This module uses no terminal, client or
//! clock: the caller passes in all data.

mod disclosure;
mod drafts;
mod encryption;
mod files;
mod finder;
mod jumps;
mod keys;
mod menu;
mod pages;
mod reading;
mod selection;

use std::collections::{BTreeMap, BTreeSet};

use jiff::tz::TimeZone;
use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::registry::{ConversationKind, Role};
use rove_client::{
    AttachedFile, Flag, ItemId, LocalId, Replies, Right, SavedDraft, SettingChange, Settings, Span, UnreadMention,
};

pub use self::encryption::{EncryptionAction, LostAction};
pub use self::files::{FileAction, Files, Outgoing, Use};
pub use self::jumps::Thread;
pub use self::menu::Completion;
pub use self::pages::{GroupAction, Page, Picker};
pub use self::selection::{MessageAction, Selection, Step};
use super::command::NewLink;
use super::input::Input;
use super::layout;
use super::picture::{Palette, Picture};
use crate::about::About;
use crate::caution::Caution;
use crate::consent::Decision;
use crate::group::MemberAction;
use crate::mute::Mute;

pub(super) const NOT_OPEN: &str = "open a conversation first: press Tab, then Enter";

/// The characters for marks and symbols.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Glyphs {
    /// Such as ✓ and ●.
    Unicode,
    /// ASCII, such as + and *, for terminals that cannot show the others.
    Plain,
}

/// The state of the connection, as shown in the first line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Connection {
    Connecting,
    Connected {
        rtt_ms: u64,
        carrier: rove_client::Carrier,
    },
    /// Waits before the next attempt.
    Waiting {
        why: String,
        /// The time of the next attempt, on the clock of [`State::now_ms`].
        until_ms: u64,
    },
    /// Something other than the server answers. The attempts go on.
    Blocked(rove_client::Outage),
    /// Closed permanently.
    Closed {
        why: String,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    /// At least one device is connected.
    Online,
    Offline {
        /// When the last device disconnected, in milliseconds of the Unix epoch. 0 if unknown.
        last_seen_ms: u64,
    },
}

/// A conversation in the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    pub id: ConversationId,
    /// The title of a group, or the handle of the other account.
    pub title: String,
    /// The name of the other account. It replaces the title if it fits: a cut name could be that of
    /// another account.
    pub name: Option<String>,
    /// The last message, after its author. Empty if none is shown.
    pub last: String,
    /// The mark of the last message.
    pub caution: Option<Caution>,
    pub group: bool,
    /// `None` for a group, or if unknown.
    pub presence: Option<Presence>,
    pub unread: u64,
    /// Unread messages that mention the user, and unread threads that the user follows.
    pub mentions: u64,
    pub encrypted: bool,
    pub favourite: bool,
    pub marked_unread: bool,
    pub has_draft: bool,
    /// True if own messages were rejected or lost.
    pub has_refused: bool,
    /// The number of accounts that ask to join.
    pub asking: usize,
    pub muted: bool,
    /// True for a request or an invitation without an answer. Such rows come first.
    pub request: bool,
    /// Own messages that are not sent yet.
    pub queued: usize,
}

/// The progress of an own message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mark {
    /// Not an own message.
    None,
    /// On this device only.
    Queued,
    /// On its way, and not acknowledged yet.
    Sending,
    /// Stored by the server.
    Posted,
    /// Received by a device of each other member.
    Delivered,
    /// Read by all other members.
    Read,
    /// Rejected, with the reason.
    Failed(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    /// A message.
    Text(String),
    /// An event, such as a new title.
    Notice(String),
}

/// An item of the timeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    pub id: ItemId,
    /// `None` until the server has stored the message.
    pub seq: Option<Seq>,
    /// The id in the outbox. `None` if the message is not there.
    pub local: Option<LocalId>,
    /// In milliseconds of the Unix epoch.
    pub time_ms: u64,
    pub author: String,
    /// Whether the user is the author.
    pub mine: bool,
    pub body: Body,
    pub caution: Option<Caution>,
    /// True for a notice that the user must not overlook.
    pub is_warning: bool,
    pub history: rove_client::HistoryNote,
    /// The text of a message as it is shown. [`Body::Text`] has its source.
    pub spans: Vec<Span>,
    pub files: Vec<AttachedFile>,
    /// The sent and the total bytes, while the files are uploaded.
    pub upload: Option<(u64, u64)>,
    pub formatted: bool,
    pub mentions_me: bool,
    pub automatic: bool,
    pub expires_ms: Option<u64>,
    /// The thread that begins with this message.
    pub replies: Option<Replies>,
    pub mark: Mark,
    /// The seq and the beginning of the message that this one replies to.
    pub reply_to: Option<(Seq, String)>,
    pub edited: bool,
    pub forwarded: bool,
    /// Each reaction with its count.
    pub reactions: Vec<(String, usize)>,
    pub own_reactions: Vec<String>,
    /// Present while the app's backend writes the message.
    pub streaming: Option<Streaming>,
}

/// The state of a message that the app's backend is still writing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Streaming {
    Writing,
    Stopping,
}

impl Item {
    /// Returns a message without an author and a text.
    pub fn blank(id: ItemId, seq: Option<Seq>) -> Self {
        Self {
            id,
            seq,
            local: None,
            time_ms: 0,
            author: String::new(),
            mine: false,
            body: Body::Text(String::new()),
            caution: None,
            is_warning: false,
            history: rove_client::HistoryNote::default(),
            spans: Vec::new(),
            files: Vec::new(),
            upload: None,
            formatted: true,
            mentions_me: false,
            automatic: false,
            expires_ms: None,
            replies: None,
            mark: Mark::None,
            reply_to: None,
            edited: false,
            forwarded: false,
            reactions: Vec::new(),
            own_reactions: Vec::new(),
            streaming: None,
        }
    }
}

/// Whether there are more items before the first one, or after the last one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoreItems {
    More,
    /// More items are being loaded.
    Loading,
    /// This is the start or the end of the conversation.
    Nothing,
}

/// The open conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pane {
    pub id: ConversationId,
    /// The title of a group, or the handle of the other account.
    pub title: String,
    pub group: bool,
    /// `None` for a group, or if unknown.
    pub presence: Option<Presence>,
    /// The role of the user.
    pub role: Role,
    pub settings: Settings,
    pub member_count: u32,
    /// The join link, if the user may see it.
    pub link: Option<String>,
    /// The handles of the accounts that ask to join.
    pub asking: Vec<String>,
    /// The reason why the user may not post.
    pub read_only: Option<String>,
    pub thread: Option<Thread>,
    /// Oldest first.
    pub items: Vec<Item>,
    /// The names of the people who are typing.
    pub typing: Vec<String>,
    /// The status of the other account in a direct conversation.
    pub status: Option<String>,
    /// The possible answers to a request or a block. It replaces the typing notice.
    pub hint: Option<String>,
    /// Whether there are items before the first one.
    pub older: MoreItems,
    /// The last read seq when the conversation was opened. Later messages are marked as new.
    pub read_before: Option<Seq>,
    /// New items do not push the first item after this seq off the screen. `None` after a jump.
    pub unseen_after: Option<Seq>,
    /// True if the screen cannot become read, because an earlier message is unread.
    pub has_skipped: bool,
    /// Whether there are items after the last one. The newest items are unloaded when many older
    /// ones are loaded.
    pub newer: MoreItems,
    /// Rows between the end of the timeline and the bottom of the screen. At 0, new messages scroll
    /// into view.
    pub scroll: usize,
}

impl Pane {
    /// Returns the pane of a group about which nothing is known yet.
    pub fn new(id: ConversationId) -> Self {
        Self {
            id,
            title: id.to_string(),
            group: true,
            presence: None,
            role: Role::None,
            settings: Settings::default(),
            member_count: 0,
            link: None,
            asking: Vec::new(),
            read_only: None,
            thread: None,
            items: Vec::new(),
            typing: Vec::new(),
            status: None,
            hint: None,
            older: MoreItems::More,
            read_before: None,
            unseen_after: None,
            has_skipped: false,
            newer: MoreItems::Nothing,
            scroll: 0,
        }
    }

    pub fn can(&self, right: Right) -> bool {
        let kind = if self.group { ConversationKind::Group } else { ConversationKind::Direct };
        self.settings.allows(right, self.role, kind, self.member_count)
    }
}

/// The part of the screen that receives the keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Focus {
    List,
    Input,
}

/// A page that covers the screen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Overlay {
    Help,
    /// Handles and roles, with the highest role first.
    Members(Vec<(String, Role)>),
    Picker(Picker),
    /// A title and a picture.
    Picture(String, Picture),
}

/// A request to the program, caused by a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    Quit,
    Open(ConversationId),
    Search(Box<crate::search::TypedSearch>),
    SearchMore,
    /// Repeat the last search, and give its words to the server.
    SearchServer,
    /// The user has agreed that this action gives an encrypted text to the server.
    Disclose(ConversationId, Box<Action>),
    Lost(LostAction),
    /// Open a result of the search at its place.
    ShowFound(ConversationId, Seq),
    /// Open the direct conversation with this handle. Create it if it does not exist.
    OpenHandle(String),
    /// Ask what new members will see of a group with this title and these handles.
    NewGroup(String, Vec<String>),
    OpenNotes,
    /// Show the group of this join link, and offer to join it.
    Join(String),
    Group(GroupAction),
    /// Post a text in the open conversation, or in its open thread.
    Send {
        text: String,
        reply_to: Option<Seq>,
        formatted: bool,
    },
    /// Open the thread with this root.
    Thread(Seq),
    LeaveThread,
    /// Follow the open thread, or stop following it.
    Follow(bool),
    /// Mark the open conversation and all its threads as read.
    ReadAll,
    /// Stop the answers that the backend is writing here.
    StopStreamed,
    /// Go to the first unread message of the timeline or thread.
    FirstUnread,
    /// Go to an unread mention or thread.
    Mention(ConversationId, UnreadMention),
    /// Show and select a message of the open conversation.
    Jump(Seq),
    /// Show the first message since this time, in milliseconds of the Unix epoch.
    JumpToTime(u64),
    /// Load the newest messages in place of the present ones.
    Newest,
    ShowPins,
    /// Change a setting of the open conversation.
    Set(SettingChange),
    Link(NewLink),
    /// Put a text into the clipboard.
    Copy(String),
    /// Set or clear a flag of a conversation. `None` means the open one.
    Toggle(Option<ConversationId>, Flag),
    /// List the archived conversations, or the others again.
    ShowArchive(bool),
    /// Act on the selected message. The program calls [`State::deselect`] unless this fails.
    Message(Seq, MessageAction),
    /// Replace the text of the selected message, which may be unsent.
    Edit(ItemId, String),
    ShowMembers,
    Members(MemberAction),
    /// Load older items of the open conversation.
    Older,
    /// Load newer items of the open conversation.
    Newer,
    /// Whether the user is typing.
    Typing(bool),
    Retry(LocalId),
    /// Cancel a message that is not stored yet, or remove a rejected one.
    Cancel(LocalId),
    /// Change the mute setting of the open conversation.
    Mute(Mute),
    About(About),
    Decide(Decision),
    Encryption(EncryptionAction),
    File(FileAction),
}

/// The contents of the screen.
#[derive(Debug, Clone)]
pub struct State {
    pub handle: String,
    pub me: AccountId,
    pub connection: Connection,
    /// Why files are not sent, although there may be a session.
    pub upload_outage: Option<rove_client::Outage>,
    /// The list of conversations, in the order of the client.
    pub rows: Vec<Row>,
    /// True while the list has the archived conversations.
    pub in_archive: bool,
    /// The typed words, while the list has the conversations that match them.
    pub finding: Option<String>,
    /// The number of requests that the list leaves out.
    pub more_requests: usize,
    /// False after the terminal has reported that another window has the focus.
    pub has_focus: bool,
    /// The index of the selected row.
    pub selected: usize,
    pub focus: Focus,
    /// The open conversation.
    pub pane: Option<Pane>,
    /// The message that the user writes.
    pub input: Input,
    /// A message for the user, shown until the next key.
    pub notice: Option<String>,
    pub overlay: Option<Overlay>,
    pub selection: Option<Selection>,
    /// The handles of the other members of the open conversation, once they are loaded.
    pub members: BTreeSet<String>,
    /// Handles and names for the menu of mentions, best first: the members of a small conversation,
    /// or the matches that the server has found last in a large one.
    pub people: Vec<(String, String)>,
    /// The handles of the accounts with which the user has a direct conversation.
    pub contacts: BTreeSet<String>,
    /// The handles of the accounts that the user has verified.
    pub verified: BTreeSet<String>,
    pub glyphs: Glyphs,
    pub colour: bool,
    /// `None` if no pictures are drawn.
    pub palette: Option<Palette>,
    pub files: Files,
    pub zone: TimeZone,
    /// The present time, in milliseconds of the Unix epoch.
    pub now_ms: u64,
    /// Columns and rows of the terminal.
    size: (u16, u16),
    /// The chosen entry of the menu. `None` if the user has closed the menu.
    menu_at: Option<usize>,
    /// The timeline, while a thread is open.
    behind: Option<Pane>,
    /// The drafts of the open conversation that are not on the screen, by their thread.
    parked: BTreeMap<Option<Seq>, SavedDraft>,
    /// The unsent message, while the input has a command.
    aside: Option<Input>,
    /// The message to select when the items of a jump arrive.
    target: Option<Seq>,
    /// The unread mentions and threads of all conversations.
    mentions: Vec<(ConversationId, UnreadMention)>,
    /// The visited ones among them. A mention stays unread until all earlier messages are read.
    visited: BTreeSet<(ConversationId, Seq)>,
}

impl State {
    /// Shows the state of the connection. A new outage also gets a notice, which ends with it.
    pub fn set_connection(&mut self, connection: Connection) {
        let notice = |connection: &Connection| match connection {
            Connection::Blocked(outage) => Some(outage.to_string()),
            _ => None,
        };
        if connection != self.connection && (self.notice.is_none() || self.notice == notice(&self.connection)) {
            self.notice = notice(&connection);
        }
        self.connection = connection;
    }

    pub fn new(handle: impl Into<String>, me: AccountId, zone: TimeZone) -> Self {
        Self {
            handle: handle.into(),
            me,
            connection: Connection::Connecting,
            upload_outage: None,
            rows: Vec::new(),
            selected: 0,
            focus: Focus::List,
            pane: None,
            input: Input::default(),
            notice: None,
            overlay: None,
            selection: None,
            members: BTreeSet::new(),
            people: Vec::new(),
            contacts: BTreeSet::new(),
            verified: BTreeSet::new(),
            glyphs: Glyphs::Unicode,
            colour: true,
            palette: None,
            files: Files::default(),
            zone,
            now_ms: 0,
            size: (80, 24),
            in_archive: false,
            finding: None,
            more_requests: 0,
            has_focus: true,
            menu_at: Some(0),
            behind: None,
            parked: BTreeMap::new(),
            aside: None,
            target: None,
            mentions: Vec::new(),
            visited: BTreeSet::new(),
        }
    }

    pub fn size(&self) -> (u16, u16) {
        self.size
    }

    pub fn resize(&mut self, columns: u16, rows: u16) {
        let unseen = self.unseen_above();
        self.size = (columns, rows);
        self.hold_unseen(unseen);
        self.clamp_scroll();
        self.refresh_selection();
    }

    /// Replaces the list. The same conversation stays selected.
    pub fn set_rows(&mut self, rows: Vec<Row>) {
        let on = self.rows.get(self.selected).map(|row| row.id);
        self.rows = rows;
        self.selected = on
            .and_then(|id| self.rows.iter().position(|row| row.id == id))
            .unwrap_or(self.selected)
            .min(self.rows.len().saturating_sub(1));
    }

    /// Opens a conversation with an empty input.
    pub fn show(&mut self, pane: Pane) {
        let id = pane.id;
        self.close();
        self.pane = Some(pane);
        self.focus = Focus::Input;
        if let Some(at) = self.rows.iter().position(|row| row.id == id) {
            self.selected = at;
        }
    }

    /// Replaces the items. The visible rows do not move if the user has scrolled up, or is within
    /// an unseen message.
    pub fn set_items(&mut self, items: Vec<Item>) {
        let Some(pane) = &self.pane else { return };
        let unseen = self.unseen_above();
        let is_anchored = pane.scroll > 0 || pane.newer != MoreItems::Nothing || unseen.is_some();
        // The last item that is in both lists. The newest items are unloaded when many older ones
        // are loaded.
        let stays = |item: &&Item| item.seq.is_some_and(|seq| items.iter().any(|other| other.seq == Some(seq)));
        let anchor = pane.items.iter().rev().find(stays).and_then(|item| item.seq);
        let before = if is_anchored { layout::timeline_rows_after(self, anchor) } else { 0 };
        if let Some(pane) = &mut self.pane {
            pane.items = items;
        }
        if is_anchored {
            let after = layout::timeline_rows_after(self, anchor);
            if let Some(pane) = &mut self.pane {
                pane.scroll = (pane.scroll + after).saturating_sub(before);
            }
        }
        self.hold_unseen(unseen);
        self.clamp_scroll();
        self.refresh_selection();
        if self.target.is_some_and(|seq| self.select_from(seq)) {
            self.target = None;
        }
    }

    fn clamp_scroll(&mut self) {
        let most = layout::most_scroll(self);
        if let Some(pane) = &mut self.pane {
            pane.scroll = pane.scroll.min(most);
        }
    }

    /// Returns whether the newest item is visible.
    pub fn at_bottom(&self) -> bool {
        self.pane.as_ref().is_some_and(|pane| pane.scroll == 0 && pane.newer == MoreItems::Nothing)
    }
}

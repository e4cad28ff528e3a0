//! Turns the events of a conversation into the items that a user sees.
//!
//! Edits, deletions and reactions change the item that they refer to. Own unsent posts follow at
//! the end.

mod folding;
mod notices;
mod pages;
mod reactions;
mod tick;

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::file;
use rove_protocol::ids::{AccountId, MessageId, PostTag, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Body, Created, CustomData, Event, MemberChange, MembersChanged, SettingsChanged};
use rove_protocol::registry::{ContentType, EventKind, FileKind, PostExtension, Role, UnavailableReason};
use rove_protocol::wire::List;

use crate::conversation::settings::SettingChange;
pub use crate::encryption::Protection;
use crate::encryption::is_meant_for;
use crate::error::Error;
use crate::files::{self, Attachment, AvatarId, Progress};
use crate::messages::format::{Span, SpanKind};
use crate::outbox::Pending;
pub use crate::outbox::{Delivery, LocalId};
pub use folding::fold;
pub(crate) use reactions::MessageReactions;
pub use tick::Tick;

/// The content of a timeline item.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// A message, in its newest version and with its marks. [`TimelineItem::spans`] is for display.
    /// If the message has [`TimelineItem::files`], this is their caption, and may be empty.
    Text(String),
    Deleted,
    /// A message of a blocked account in a group. It shows again when the block ends.
    Blocked,
    Created {
        title: String,
        members: Vec<(AccountId, Role)>,
    },
    /// Members joined, left ([`Role::None`]) or changed their role.
    MembersChanged(Vec<(AccountId, Role)>),
    /// Like [`Content::MembersChanged`], but all these accounts were members before.
    RolesChanged(Vec<(AccountId, Role)>),
    TitleChanged(String),
    /// Settings changed, and not only the title. [`SettingChange::describe`] makes a text.
    SettingsChanged(Vec<SettingChange>),
    /// Seqs that the server will never send (decision "Every seq is accounted for"). In a feed also
    /// the root of a thread that has expired or is not visible: then the item has
    /// [`TimelineItem::replies`].
    Unavailable {
        /// The last of them. The item's seq is the first.
        to: Seq,
        reason: UnavailableReason,
    },
    /// An event that this version does not know.
    Other {
        kind: EventKind,
        content_type: ContentType,
        body: Bytes,
    },
}

/// The id of a timeline item. It is unique in its timeline, and a post keeps it from the moment
/// when it is queued.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ItemId {
    /// A post of this account, by its tag.
    Post(PostTag),
    /// Any other event, by its seq.
    Event(Seq),
    /// A queued post from before tags existed. It gets another id when it enters the log.
    Queued(LocalId),
}

impl From<Seq> for ItemId {
    fn from(seq: Seq) -> Self {
        Self::Event(seq)
    }
}

impl From<LocalId> for ItemId {
    fn from(local: LocalId) -> Self {
        Self::Queued(local)
    }
}

impl fmt::Display for ItemId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Post(tag) => write!(f, "p{:032x}", u128::from_be_bytes(tag.0)),
            Self::Event(seq) => write!(f, "e{}", seq.0),
            Self::Queued(local) => write!(f, "q{local}"),
        }
    }
}

impl FromStr for ItemId {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let rest = text.get(1..).unwrap_or_default();
        let id = match text.as_bytes().first() {
            Some(b'p') if rest.len() == 32 => {
                u128::from_str_radix(rest, 16).ok().map(|tag| Self::Post(PostTag(tag.to_be_bytes())))
            }
            Some(b'e') => rest.parse().ok().map(|seq| Self::Event(Seq(seq))),
            Some(b'q') => rest.parse().ok().map(|local| Self::Queued(LocalId(local))),
            _ => None,
        };
        id.ok_or_else(|| Error::InvalidArgument(format!("\"{text}\" is not the id of a timeline item")))
    }
}

/// A message or another event of a conversation, as the user sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TimelineItem {
    pub id: ItemId,
    /// `None` for an own post that is not in the log yet.
    pub seq: Option<Seq>,
    /// The id in the outbox, while the post is there.
    pub local: Option<LocalId>,
    /// 0 for an own post that is not in the log yet.
    pub message_id: MessageId,
    /// When the server accepted it or, before that, when it was queued. In milliseconds of the Unix
    /// epoch.
    pub time_ms: u64,
    /// 0 for unavailable seqs.
    pub author: AccountId,
    /// The author's name, or the handle of an account without a name. Empty until the server has
    /// sent it.
    pub author_name: String,
    pub author_avatar: Option<AvatarId>,
    /// Whether this account is the author, on any of its devices.
    pub mine: bool,
    /// The event that it replies to; 0 if none.
    pub refers_to: Seq,
    pub content: Content,
    /// The text is empty if the account may not see the last edit: it had left, or blocked the
    /// author.
    pub edited: bool,
    /// True for a forwarded message.
    pub forwarded: bool,
    /// Those of all accounts, in the order of the log: up to 32 of each. All spellings of an emoji
    /// have one text, its fully-qualified form.
    pub reactions: Vec<(AccountId, String)>,
    /// Always [`Delivery::Posted`] for events of other accounts.
    pub delivery: Delivery,
    /// The text to show, with its styles, links and mentions. Empty unless the content is a text.
    pub spans: Vec<Span>,
    /// True if marks such as `**bold**` count in the text and its edits.
    pub formatted: bool,
    /// The accounts that the message mentions, in its newest version.
    pub mentions: Vec<AccountId>,
    /// True if the message mentions all members.
    pub everyone: bool,
    /// True if another account mentions this one: by handle, by a reply or by `@everyone`.
    pub mentions_me: bool,
    /// True if a program has written the message. Bots must not answer it.
    pub automatic: bool,
    /// When the message disappears, in milliseconds of the Unix epoch.
    pub expires_ms: Option<u64>,
    /// The root, if the message is a reply in a thread.
    pub thread: Option<Seq>,
    /// The replies, if the message is the root of a thread.
    pub replies: Option<Replies>,
    /// The files of a message, with clean names.
    pub files: Vec<Attachment>,
    /// Present while an own message waits for the upload of its files.
    pub upload: Option<Progress>,
    /// The app's data, in the newest version of the message. Any member can write any data, so
    /// trust it only with [`TimelineItem::is_from_bot`]. A result of a search may lack it.
    pub data: Option<CustomData>,
    /// In an encrypted conversation, mark each message that is not [`Protection::Encrypted`]:
    /// another person may have written it.
    pub protection: Protection,
    /// Present for an own message that is not refused. Only a message in an open timeline gets
    /// beyond [`Tick::Stored`].
    pub tick: Option<Tick>,
    /// True if the author is a bot, such as the app's backend. False until the device has loaded
    /// the author's profile once; feeds then send the item again.
    pub is_from_bot: bool,
}

/// The replies in the thread of a message.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Replies {
    /// Without deleted replies. A feed counts up to 1,000.
    pub count: usize,
    /// The time of the newest reply, in milliseconds of the Unix epoch.
    pub last_ms: u64,
    /// True if this account follows the thread and has not read all replies.
    pub unread: bool,
}

impl TimelineItem {
    /// Creates a posted item without a time, reactions or flags.
    pub fn new(id: ItemId, seq: Option<Seq>, author: AccountId, content: Content) -> Self {
        Self {
            id,
            seq,
            local: None,
            message_id: MessageId(0),
            time_ms: 0,
            author,
            author_name: String::new(),
            author_avatar: None,
            mine: false,
            refers_to: Seq(0),
            content,
            edited: false,
            forwarded: false,
            reactions: Vec::new(),
            delivery: Delivery::Posted,
            spans: Vec::new(),
            formatted: false,
            mentions: Vec::new(),
            everyone: false,
            mentions_me: false,
            automatic: false,
            expires_ms: None,
            thread: None,
            replies: None,
            files: Vec::new(),
            upload: None,
            data: None,
            protection: Protection::Plain,
            tick: None,
            is_from_bot: false,
        }
    }

    /// Adds the mentions, the extensions and the files of a message.
    fn extended(mut self, me: AccountId, mentions: Vec<AccountId>, extensions: &Extensions) -> Self {
        if let Content::Other { content_type: ContentType::Files, body, .. } = &self.content
            && let Some((caption, files)) = files::attachments(body, extensions)
            && are_known(extensions)
        {
            (self.content, self.files) = (Content::Text(caption), files);
        }
        // The data of a replaced text is outdated.
        if self.text().is_some() && !extensions.has(PostExtension::Replaced) {
            self.data = extensions.data();
        }
        self.formatted = extensions.is_formatted();
        self.mention(me, mentions, extensions);
        self.automatic = extensions.has(PostExtension::Automatic);
        self.thread = extensions.thread();
        if self.thread == Some(self.refers_to) {
            // This reference is only for clients that do not know threads.
            self.refers_to = Seq(0);
        }
        self
    }

    fn mention(&mut self, me: AccountId, mentions: Vec<AccountId>, extensions: &Extensions) {
        self.everyone = extensions.has(PostExtension::Everyone);
        self.mentions_me = !self.mine && (self.everyone || mentions.contains(&me));
        self.mentions = mentions;
    }

    /// Returns whether an edit by `author` that was just applied replaces the mentions.
    fn takes_mentions(&self, kind: EventKind, author: AccountId, extensions: &Extensions) -> bool {
        kind == EventKind::Edit && self.edited && author == self.author && extensions.has(PostExtension::Mentions)
    }

    /// Returns whether no later event changes the item. The server cannot take back a notice.
    fn is_final(&self) -> bool {
        matches!(self.content, Content::Deleted | Content::Other { kind: EventKind::Commit, .. })
    }

    /// Replaces the content of a message that is deleted or hidden, and removes its details.
    pub(crate) fn clear(&mut self, content: Content) {
        (self.content, self.edited, self.forwarded) = (content, false, false);
        (self.formatted, self.everyone, self.mentions_me, self.automatic) = (false, false, false, false);
        self.mentions.clear();
        self.reactions.clear();
        self.spans.clear();
        self.files.clear();
        self.data = None;
        self.protection = Protection::Plain;
    }

    pub fn text(&self) -> Option<&str> {
        match &self.content {
            Content::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Describes a message for lists and quotes: by its text, or for example as "Photo: the lake".
    /// A single file that is no picture, video or sound has its name there.
    pub fn summary(&self) -> Option<String> {
        let mut text = self.text()?;
        // A user is mentioned by its id, and only the spans have its name.
        let is_renamed = |span: &Span| matches!(span.kind, SpanKind::Mention(_)) && !text.contains(&span.text);
        let shown: String;
        if self.spans.iter().any(is_renamed) {
            shown = self.spans.iter().map(|span| span.text.as_str()).collect();
            text = &shown;
        }
        let mut attached = self.files.iter().map(|file| &file.info).filter(|info| info.kind != FileKind::Link);
        Some(match (attached.next(), attached.next()) {
            (Some(info), None) if info.kind == FileKind::File && text.is_empty() => info.name.clone(),
            (Some(info), None) if info.kind == FileKind::File => format!("{}: {text}", info.name),
            _ if self.files.is_empty() => text.to_owned(),
            _ => files::body(text, &self.files).summary(),
        })
    }

    /// Returns what a search finds in a message: its text, and the names of its files.
    pub fn searchable(&self) -> Option<String> {
        let names = self.files.iter().map(|file| file.info.name.as_str());
        Some(std::iter::once(self.text()?).chain(names).filter(|text| !text.is_empty()).collect::<Vec<_>>().join("\n"))
    }
}

/// Seqs that the server will never send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnavailableRange {
    pub from: Seq,
    pub to: Seq,
    pub reason: UnavailableReason,
}

/// The input of [`fold`].
#[derive(Debug, Clone, Copy)]
pub struct Source<'a> {
    /// The account that sees the timeline.
    pub me: AccountId,
    /// Ascending by seq.
    pub events: &'a [Event],
    /// Edits, deletions, reactions and thread replies that belong to `events`, and deletions of
    /// these reactions. Those that are in `events` may be left out.
    pub references: &'a [Event],
    /// Ranges between the events, ascending.
    pub unavailable: &'a [UnavailableRange],
    pub pending: &'a [Pending<'a>],
}

/// Returns whether an event of this kind is an item of its own. The others change an item, or
/// only fill their seq in the store.
pub fn is_line(kind: EventKind) -> bool {
    !kind.belongs_to_message() && kind != EventKind::Void
}

/// Like [`is_line`], and false for a change of only the conversation's data.
pub fn is_item(event: &Event) -> bool {
    is_line(event.kind) && !event.changes_only_data()
}

/// Returns the root, if the event is a reply in a thread.
pub fn thread_of(event: &Event) -> Option<Seq> {
    if event.kind == EventKind::Message { event.extensions.thread() } else { None }
}

/// Returns whether an event is an item of the conversation's timeline, and not of a thread.
pub fn is_in_timeline(event: &Event) -> bool {
    is_item(event) && thread_of(event).is_none()
}

/// Returns the seq under which the store finds an event: its thread, or else its `refers_to`.
pub fn target(event: &Event) -> Seq {
    thread_of(event).unwrap_or(event.refers_to)
}

pub fn has_expired(event: &Event, now_ms: u64) -> bool {
    event.expires_ms().is_some_and(|at_ms| at_ms <= now_ms)
}

/// Returns whether this version knows all critical extensions of an event (ROVE-2.5-5).
pub fn is_understood(event: &Event) -> bool {
    are_known(&event.extensions)
}

fn are_known(extensions: &Extensions) -> bool {
    extensions.iter().all(|extension| extension.id % 2 == 0 || PostExtension(extension.id).name().is_some())
}

fn not_understood(event: &Event) -> Content {
    Content::Other { kind: event.kind, content_type: event.content_type, body: event.body.clone() }
}

/// Creates the item of a single event.
pub fn line(event: &Event, me: AccountId) -> TimelineItem {
    let tag = if event.author == me { event.extensions.tag() } else { None };
    let id = tag.map_or(ItemId::Event(event.seq), ItemId::Post);
    let content = if is_understood(event) { event_content(event) } else { not_understood(event) };
    let item = TimelineItem {
        expires_ms: event.expires_ms(),
        message_id: event.message_id,
        time_ms: event.time_ms,
        mine: event.author == me,
        refers_to: event.refers_to,
        edited: event.extensions.has(PostExtension::Replaced) && has_text(event),
        forwarded: event.kind == EventKind::Message && event.extensions.is_forwarded(),
        protection: Protection::of(event),
        ..TimelineItem::new(id, Some(event.seq), event.author, content)
    };
    if event.kind != EventKind::Message {
        return item;
    }
    item.extended(me, event.mentions.iter().map(|mention| mention.account).collect(), &event.extensions)
}

fn pending_line(pending: &Pending<'_>, me: AccountId) -> TimelineItem {
    let draft = pending.draft;
    let id = pending.tag.map_or(ItemId::Queued(pending.local), ItemId::Post);
    TimelineItem {
        local: Some(pending.local),
        time_ms: pending.created_ms,
        mine: true,
        refers_to: draft.refers_to,
        forwarded: draft.forwarded,
        delivery: pending.delivery,
        ..TimelineItem::new(id, pending.seq, me, content(draft.kind, draft.content_type, &draft.body))
    }
    .extended(me, draft.mentions.clone(), &draft.extensions)
}

/// Returns the content of an event. If it cannot be decoded, that is [`Content::Other`].
fn content(kind: EventKind, content_type: ContentType, body: &Bytes) -> Content {
    let other = || Content::Other { kind, content_type, body: body.clone() };
    match (kind, content_type) {
        (EventKind::Message, ContentType::Text) => {
            std::str::from_utf8(body).map_or_else(|_| other(), |text| Content::Text(text.to_owned()))
        }
        (EventKind::Deletion, _) | (EventKind::Message, ContentType::Erased) => Content::Deleted,
        (EventKind::Created, _) => Created::decode_body(body.clone()).map_or_else(
            |_| other(),
            |created| Content::Created { title: created.title, members: roles(&created.members) },
        ),
        (EventKind::MembersChanged, _) => MembersChanged::decode_body(body.clone())
            .map_or_else(|_| other(), |changed| Content::MembersChanged(roles(&changed.changes))),
        (EventKind::SettingsChanged, _) => SettingsChanged::decode_body(body.clone())
            .map_or_else(|_| other(), |changed| Content::TitleChanged(changed.title)),
        _ => other(),
    }
}

/// Returns the content of an event, with the details that the server puts into extensions.
pub(crate) fn event_content(event: &Event) -> Content {
    match content(event.kind, event.content_type, &event.body) {
        Content::MembersChanged(roles) if event.extensions.has(PostExtension::RolesChanged) => {
            Content::RolesChanged(roles)
        }
        title @ Content::TitleChanged(_) => event
            .extensions
            .changed_settings()
            .map_or(title, |changed| Content::SettingsChanged(SettingChange::all(&changed))),
        other => other,
    }
}

fn roles(changes: &List<MemberChange>) -> Vec<(AccountId, Role)> {
    changes.iter().map(|change| (change.account, change.role)).collect()
}

/// Returns the text of an edit. If it repeats files, only their caption counts.
pub(crate) fn edited_text(content_type: ContentType, body: &Bytes) -> Option<String> {
    file::text_of(if content_type == ContentType::Files { content_type } else { ContentType::Text }, body)
}

fn has_text(event: &Event) -> bool {
    [ContentType::Text, ContentType::Files].contains(&event.content_type)
}

/// Returns the last edit among `references` that gives a message its text.
pub(crate) fn last_edit<'a>(message: &Event, references: impl Iterator<Item = &'a Event>) -> Option<&'a Event> {
    let wanted = (EventKind::Edit, message.seq, message.author);
    let edits = references.filter(|edit| (edit.kind, edit.refers_to, edit.author) == wanted);
    edits.filter(|edit| has_text(edit) && is_meant_for(edit, message)).max_by_key(|edit| edit.seq)
}

/// Returns a message with the text, the data and the mentions of its last edit among `references`.
pub(crate) fn newest<'a>(message: &Event, references: impl Iterator<Item = &'a Event>) -> Event {
    let mut newest = message.clone();
    if let Some(edit) = last_edit(message, references) {
        edit_event(&mut newest, edit);
    }
    newest
}

/// Gives the event of a message the text, data and mentions of an edit, if both have a text.
pub(crate) fn edit_event(message: &mut Event, edit: &Event) {
    if !has_text(message) {
        return;
    }
    let Some(text) = edited_text(edit.content_type, &edit.body) else { return };
    message.extensions = message.extensions.clone().with_flag(PostExtension::Replaced, false).with_data(None);
    (message.content_type, message.body) = files::with_text(message.content_type, &message.body, text);
    if edit.extensions.has(PostExtension::Mentions) {
        let everyone = edit.extensions.has(PostExtension::Everyone);
        message.extensions = message.extensions.clone().with_flag(PostExtension::Everyone, everyone);
        message.mentions = edit.mentions.clone();
    }
    if message.extensions.iter().count() < limits::EXTENSIONS {
        message.extensions = message.extensions.clone().with_data(edit.extensions.data().as_ref());
    }
}

#[cfg(test)]
pub(crate) mod tests;

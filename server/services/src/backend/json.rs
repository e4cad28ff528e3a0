//! The JSON of people, messages and events, as a backend gets it. Every field is always present.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_core::conversation::ReportRow;
use rove_core::conversation::content::is_ciphertext;
use rove_core::directory::{DirectoryError, DirectoryRead};
use rove_core::events::EventForm;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId};
use rove_protocol::message::{CustomData, Event, Field};
use rove_protocol::registry::{ContentType, EventKind, PostExtension, Role, Setting};
use serde::Serialize;
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};
use utoipa::ToSchema;

use super::event_types::EventType;
use super::file_id::FileId;
use crate::readable::{self, DescribedFile, fields};

/// The ids that one backend has for some accounts.
pub struct People {
    backend: AccountId,
    devices: Vec<DeviceId>,
    users: BTreeMap<AccountId, Option<String>>,
}

impl People {
    pub fn read(
        directory: &dyn DirectoryRead,
        backend: AccountId,
        accounts: impl IntoIterator<Item = AccountId>,
    ) -> Result<Self, DirectoryError> {
        let devices = directory.devices_of(backend)?.iter().map(|device| device.id).collect();
        let mut people = Self { backend, devices, users: BTreeMap::new() };
        people.add(directory, accounts).map(|()| people)
    }

    pub(super) fn add(
        &mut self,
        directory: &dyn DirectoryRead,
        accounts: impl IntoIterator<Item = AccountId>,
    ) -> Result<(), DirectoryError> {
        for account in accounts {
            if let Entry::Vacant(entry) = self.users.entry(account) {
                entry.insert(
                    directory.app_user_of(account)?.filter(|row| row.backend == self.backend).map(|row| row.id),
                );
            }
        }
        Ok(())
    }

    /// Returns `None` unless the account is a user of this backend.
    pub fn user(&self, account: AccountId) -> Option<String> {
        self.users.get(&account)?.clone()
    }

    pub fn person(&self, account: AccountId) -> Person {
        Person { user: self.user(account), account: account.to_string() }
    }

    pub fn member(&self, account: AccountId, role: Role) -> EventMember {
        let role = match role {
            Role::ReadOnly => EventRole::ReadOnly,
            Role::Member => EventRole::Member,
            Role::Admin => EventRole::Admin,
            Role::Owner => EventRole::Owner,
            _ => EventRole::None,
        };
        EventMember { user: self.user(account), account: account.to_string(), role }
    }

    /// Returns whether the backend has caused an event, also in the name of a user.
    pub fn is_backend(&self, event: &Event) -> bool {
        event.author == self.backend || self.devices.contains(&event.device)
    }
}

/// Returns the accounts that the JSON of an event names.
pub fn accounts_in(event: &Event) -> Vec<AccountId> {
    let members = fields::changes(event).unwrap_or_default().0.into_iter().map(|member| member.account);
    members.chain(event.mentions.iter().map(|one| one.account)).chain([event.author]).collect()
}

/// An account, with the app's id for it.
#[derive(Debug, Serialize, ToSchema)]
pub struct Person {
    /// Null unless the account is a user of this backend.
    #[schema(required)]
    pub user: Option<String>,
    pub account: String,
}

/// The role of a member after an event. `none` after it has left.
#[derive(Debug, Clone, Copy, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum EventRole {
    None,
    ReadOnly,
    Member,
    Admin,
    Owner,
}

/// A member that an event adds, changes or removes.
#[derive(Debug, Serialize, ToSchema)]
pub struct EventMember {
    /// Null unless the account is a user of this backend.
    #[schema(required)]
    pub user: Option<String>,
    pub account: String,
    pub role: EventRole,
}

/// The content of a message, an edit or a reaction.
#[derive(Debug, Default, Serialize, ToSchema)]
#[schema(as = MessageContent)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Content {
    /// The text, the caption of files, or the emoji of a reaction.
    #[schema(required)]
    pub text: Option<String>,
    /// The app's name for the kind of `data`.
    #[schema(required)]
    pub data_type: Option<String>,
    /// The app's own data: any JSON. Users can send it too.
    #[schema(required, value_type = Value)]
    pub data: Option<Box<RawValue>>,
    pub files: Vec<DescribedFile>,
    /// Further words that members see, such as the previews of web pages.
    pub other_texts: Vec<String>,
    /// A body that is neither text nor encrypted, in base64url.
    #[schema(required)]
    pub body: Option<String>,
    pub mentions: Vec<Person>,
    /// True if it mentions all members.
    pub everyone: bool,
    /// True if the text has Markdown such as `**bold**`.
    pub formatted: bool,
    pub forwarded: bool,
    /// The seq of the event that it answers, edits, deletes or reacts to.
    #[schema(required)]
    pub refers_to: Option<u64>,
    /// The seq of the root of its thread.
    #[schema(required)]
    pub thread: Option<u64>,
    /// True if it is encrypted end to end, so that the server has no text.
    pub encrypted: bool,
    /// True if the content is gone: deleted, expired, or replaced by an edit.
    pub erased: bool,
}

impl Content {
    pub fn of(conversation: ConversationId, event: &Event, people: &People) -> Self {
        let text = readable::text(event);
        let extensions = &event.extensions;
        let is_opaque = text.is_none() && event.kind.is_posted() && !event.body.is_empty() && !is_ciphertext(event);
        let (data_type, json) = extensions.data().map(|data| (data.data_type, data.json)).unzip();
        let is_replaced = extensions.has(PostExtension::Replaced);
        // A client can set that flag too, and must not hide a content behind it.
        let is_empty = event.body.is_empty() && json.is_none();
        Self {
            text: text.filter(|text| !(text.is_empty() && (is_replaced || event.kind == EventKind::Deletion))),
            data_type,
            data: json.and_then(|json| RawValue::from_string(json).ok()),
            files: files_with_ids(conversation, event),
            other_texts: readable::other_texts(event),
            body: is_opaque.then(|| URL_SAFE_NO_PAD.encode(&event.body)),
            mentions: event.mentions.iter().map(|one| people.person(one.account)).collect(),
            everyone: extensions.has(PostExtension::Everyone),
            formatted: extensions.is_formatted(),
            forwarded: extensions.is_forwarded(),
            refers_to: Some(event.refers_to.0).filter(|seq| *seq > 0),
            thread: extensions.thread().map(|root| root.0),
            encrypted: is_ciphertext(event),
            erased: is_empty && (is_replaced || event.content_type == ContentType::Erased),
        }
    }
}

fn files_with_ids(conversation: ConversationId, event: &Event) -> Vec<DescribedFile> {
    let infos = readable::attachments(event).unwrap_or_default().files.into_vec();
    let files = event.extensions.files().unwrap_or_default().into_iter().zip(infos);
    let ids = files.map(|(file, info)| FileId::of_message(conversation, event.author, file, &info).to_string());
    readable::files(event).into_iter().zip(ids).map(|(file, id)| DescribedFile { id, ..file }).collect()
}

/// A user's report of another account, with copies of the messages that it names.
#[derive(Debug, Serialize, ToSchema)]
pub struct EventReport {
    /// The reported user. Null unless it is a user of this backend.
    #[schema(required)]
    user: Option<String>,
    /// The reported account.
    account: String,
    /// `spam`, `harassment`, `illegal`, `impersonation` or `other`.
    reason: String,
    comment: String,
    /// The messages and their last edits at the time of the report, also if they are deleted since.
    messages: Vec<ReportedMessage>,
    /// True if an operator has closed the report, which removes its comment and its messages.
    closed: bool,
}

/// The copy of an event in a report.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ReportedMessage {
    #[serde(rename = "type")]
    kind: EventType,
    seq: u64,
    /// In milliseconds of the Unix epoch.
    time_ms: u64,
    /// The author. Null unless it is a user of this backend.
    #[schema(required)]
    user: Option<String>,
    /// The account of the author.
    account: String,
    /// True if the message is encrypted, so that its content is only the reporter's claim.
    unproven: bool,
    #[serde(flatten)]
    content: Content,
}

impl EventReport {
    fn of(report: &ReportRow, people: &People) -> Self {
        let message = |event: Event| ReportedMessage {
            kind: EventType::of(&event),
            seq: event.seq.0,
            time_ms: event.time_ms,
            user: people.user(event.author),
            account: event.author.to_string(),
            unproven: ReportRow::is_unproven(&event),
            content: Content::of(report.conversation, &event, people),
        };
        Self {
            user: people.user(report.account),
            account: report.account.to_string(),
            reason: report.reason.name().unwrap_or("other").to_lowercase(),
            comment: report.comment.clone(),
            messages: report.decoded_events().map(message).collect(),
            closed: report.closed,
        }
    }
}

/// Returns the accounts that the JSON of a report names.
pub(super) fn accounts_in_report(report: &ReportRow) -> Vec<AccountId> {
    report.decoded_events().flat_map(|event| accounts_in(&event)).chain([report.reporter, report.account]).collect()
}

/// An event of a conversation.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Event)]
pub struct AppEvent {
    /// Unique in the cluster. A retry has the same id.
    pub id: String,
    #[serde(rename = "type")]
    pub kind: EventType,
    /// The external id of the conversation. Null if a user has created it.
    #[schema(required)]
    pub conversation: Option<String>,
    /// The id of the conversation in the SDKs, in hexadecimal.
    pub conversation_id: String,
    /// The position in the conversation, from 1. Only imported history leaves gaps. 0 in a report.
    pub seq: u64,
    /// In milliseconds of the Unix epoch.
    pub time_ms: u64,
    /// The author. Null unless it is a user of this backend.
    #[schema(required)]
    pub user: Option<String>,
    /// The account of the author.
    pub account: String,
    /// True if this backend has caused the event, also in the name of a user.
    pub from_backend: bool,
    #[serde(flatten)]
    pub content: Content,
    /// When the text disappears.
    #[schema(required)]
    pub expires_ms: Option<u64>,
    pub members: Vec<EventMember>,
    /// The settings that the event changes, such as `title` and `data`. Null restores a default.
    #[schema(value_type = BTreeMap<String, Value>)]
    pub settings: BTreeMap<String, Box<RawValue>>,
    /// Null unless the event is a report by `user`.
    #[schema(required)]
    pub report: Option<EventReport>,
    /// True if content, members and settings are left out, because the webhook has refused them.
    pub(crate) truncated: bool,
}

impl AppEvent {
    pub fn new(conversation: ConversationId, key: Option<String>, event: &Event, people: &People) -> Self {
        let (members, changed) = fields::changes(event).unwrap_or_default();
        Self {
            id: event.message_id.to_string(),
            kind: EventType::of(event),
            conversation: key,
            conversation_id: conversation.to_string(),
            seq: event.seq.0,
            time_ms: event.time_ms,
            user: people.user(event.author),
            account: event.author.to_string(),
            from_backend: people.is_backend(event),
            content: Content::of(conversation, event, people),
            expires_ms: event.expires_ms(),
            members: members.iter().map(|one| people.member(one.account, one.role)).collect(),
            settings: settings(changed),
            report: None,
            truncated: false,
        }
    }

    pub(super) fn of_report(number: MessageId, key: Option<String>, report: &ReportRow, people: &People) -> Self {
        Self {
            id: number.to_string(),
            kind: EventType::Report,
            conversation: key,
            conversation_id: report.conversation.to_string(),
            seq: 0,
            time_ms: report.time_ms,
            user: people.user(report.reporter),
            account: report.reporter.to_string(),
            from_backend: false,
            content: Content::default(),
            expires_ms: None,
            members: Vec::new(),
            settings: BTreeMap::new(),
            report: Some(EventReport::of(report, people)),
            truncated: false,
        }
    }

    /// Removes the parts that a form lacks.
    pub(super) fn in_form(mut self, form: EventForm) -> Self {
        if form == EventForm::Whole {
            return self;
        }
        let Content { refers_to, thread, encrypted, erased, .. } = self.content;
        self.content = Content { refers_to, thread, encrypted, erased, ..Content::default() };
        self.members.clear();
        self.settings.clear();
        self.truncated = true;
        if let Some(report) = &mut self.report {
            report.comment.clear();
            report.messages.clear();
        }
        if form == EventForm::Bare {
            self.conversation = None;
            self.user = None;
            self.report.iter_mut().for_each(|report| report.user = None);
        }
        self
    }
}

/// Returns custom data verbatim, or `None` if it is invalid. Users may have written it, and a value
/// that stops the parser of a backend would hold up all later events.
fn data(bytes: &[u8]) -> Option<Box<RawValue>> {
    let json = std::str::from_utf8(bytes).ok()?;
    CustomData::new("data".to_owned(), json.to_owned()).checked().ok()?;
    RawValue::from_string(json.to_owned()).ok()
}

/// Describes changed settings with the names of `PUT /v1/app/conversations/{key}`.
fn settings(changed: Vec<Field>) -> BTreeMap<String, Box<RawValue>> {
    let (custom, others): (Vec<_>, Vec<_>) = changed.into_iter().partition(|field| field.id == Setting::Data.0);
    let mut all = fields::settings(others);
    for (old, new) in [("keep_s", "disappear_after_s"), ("shares_history", "share_history")] {
        let value = all.remove(old);
        all.extend(value.map(|value| (new.to_owned(), value)));
    }
    for (old, new) in
        [("may_post", "post"), ("may_add", "add_members"), ("may_edit", "edit"), ("may_mention_all", "mention_all")]
    {
        if let Some(role) = all.remove(old) {
            let role =
                role.as_str().map(|role| if role == "Owner" { "backend".to_owned() } else { role.to_lowercase() });
            all.entry("rights".to_owned()).or_default()[new] = Value::from(role);
        }
    }
    let custom = custom.iter().map(|field| ("data".to_owned(), data(&field.value).unwrap_or_default()));
    all.into_iter().map(|(name, value)| (name, to_raw_value(&value).unwrap_or_default())).chain(custom).collect()
}

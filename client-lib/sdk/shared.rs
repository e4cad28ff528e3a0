// The names that the expressions of the definitions can use. All shells include this file.

pub(crate) use rove_client_core::accounts::people::{FoundPeople, FoundPerson, PeopleOptions};
pub(crate) use rove_client_core::accounts::team::{
    BrowseOptions, GroupsPage, PeoplePage, SignUpLink, SignUpLinkOptions, Team,
};
pub(crate) use rove_client_core::archive::{HistoryProgress, HistoryStep, HistorySummary, RecoveryStatus};
pub(crate) use rove_client_core::client::ConversationQuery;
pub(crate) use rove_client_core::client::{
    Command, Filter, ItemChange, LogInMethods, PasswordChange, Proof, Shows, TraceEntry,
};
pub(crate) use rove_client_core::compose::PostOptions;
pub(crate) use rove_client_core::conversation::consent::{Report, Standing};
pub(crate) use rove_client_core::conversation::join::{GroupLink, GroupPreview, Joined, LinkOptions};
pub(crate) use rove_client_core::conversation::preference::Flag;
pub(crate) use rove_client_core::conversation::settings::{History, SettingChange};
pub(crate) use rove_client_core::encryption::{
    EncryptionNotice, EncryptionStatus, HistoryNote, KeyWarning, Readers, SafetyNumber,
};
pub(crate) use rove_client_core::error::{Error, Outage, OutageCause};
pub(crate) use rove_client_core::feed::FeedState;
pub(crate) use rove_client_core::feed::timeline::{End, LINES};
pub(crate) use rove_client_core::feed::watch::{MessageWatch, MessageWatches, WatchedMessage};
pub(crate) use rove_client_core::files::{Attachment, Progress};
pub(crate) use rove_client_core::messages::drafts::{DraftSubject, RefusedEdit, SavedDraft};
pub(crate) use rove_client_core::messages::format::{Span, SpanKind, spans};
pub(crate) use rove_client_core::messages::search::{
    Found, Part, Partial, SearchDate, SearchQuery, SearchResults, TypedSearch, Wanted,
};
pub(crate) use rove_client_core::messages::streamed::StreamedMessage;
pub(crate) use rove_client_core::messages::threads::FollowedThread;
pub(crate) use rove_client_core::messages::timeline::{
    Content, Delivery, ItemId, Protection, Replies, Tick, TimelineItem,
};
pub(crate) use rove_client_core::outbox::Cancel;
pub(crate) use rove_client_core::requests::push::{PushRegistration, PushTarget};
pub(crate) use rove_client_core::risk::Risk;
pub(crate) use rove_client_core::storage::loss::{Loss, LossReason, UnsentItem, UnsentKind};
pub(crate) use rove_client_core::types::*;
pub(crate) use rove_protocol::file::{FileHash, FileInfo, FileKey, GroupPicture, segments};
pub(crate) use rove_protocol::ids::*;
pub(crate) use rove_protocol::message::OpenGroup;
pub(crate) use rove_protocol::message::{
    AvatarId, CustomData, JoinLink, Policy, Right, SetPrivacy as Privacy, Signal, Status, UnreadMention,
};
pub(crate) use rove_protocol::registry::{
    Audience, ConversationKind, ErrorCode, FileKind, NotifyLevel, PresenceStatus, ReportReason, RequestAnswer, Role,
};

/// Shows the items of an iterator as a list.
pub(crate) struct Each<I>(pub(crate) I);

/// Gives a call that cannot fail the form of the others.
pub(crate) async fn sure<T>(call: impl Future<Output = T>) -> std::result::Result<T, Error> {
    Ok(call.await)
}

/// The `this` of a call whose result needs the client, such as for the protection of an item.
pub(crate) trait HasSource {
    fn source(&self) -> &Source;
}

pub(crate) fn each_with<'a, T>(
    all: &'a [T],
    client: &'a Source,
) -> Each<impl Iterator<Item = (&'a T, &'a Source)> + Clone> {
    Each(all.iter().map(move |it| (it, client)))
}

fn moderation_reason(client: &Source, conversation: ConversationId, item: &TimelineItem) -> Option<String> {
    if item.delivery != Delivery::Refused(ErrorCode::Forbidden) {
        return None;
    }
    reason_of(client, conversation, item.id)
}

/// The core has 0 for a time, a position or a limit that is absent.
fn positive(number: u64) -> Option<u64> {
    (number > 0).then_some(number)
}

/// Returns why there is no connection, unless the app has ended it.
fn reason(state: &ConnectionState) -> Option<ErrorCode> {
    let (ConnectionState::Disconnected { code, .. } | ConnectionState::Closed { code }) = *state else { return None };
    (code != ErrorCode::None).then_some(code)
}

fn retry_in_ms(state: &ConnectionState) -> Option<u64> {
    if let ConnectionState::Disconnected { retry_in_ms, .. } = *state { Some(retry_in_ms) } else { None }
}

fn lowest_role(summary: &ConversationSummary, right: Right) -> Role {
    summary.settings.lowest_role(right, summary.member_count)
}

/// `server` is `HOST:PORT`, or the origin of a page that has no TLS.
pub(crate) fn link_url(server: &str, conversation: ConversationId, link: &JoinLink) -> String {
    let plain = server.strip_prefix("http://");
    let url = GroupLink { server: plain.unwrap_or(server).to_owned(), conversation, secret: link.secret }.to_string();
    if plain.is_some() { ["http", url.trim_start_matches("https")].concat() } else { url }
}

pub(crate) fn newer(mut trace: Vec<TraceEntry>, after: u64) -> Vec<TraceEntry> {
    trace.retain(|entry| entry.number > after);
    trace
}

pub(crate) fn custom_data(
    data_type: Option<&str>,
    json: Option<&str>,
) -> std::result::Result<Option<CustomData>, Error> {
    match (data_type, json) {
        (Some(data_type), Some(json)) => Ok(Some(CustomData::new(data_type.to_owned(), json.to_owned()))),
        (None, None) => Ok(None),
        _ => Err(Error::InvalidArgument("give both the data and its type, or neither".to_owned())),
    }
}

/// The effect of an edit on the message's custom data.
pub(crate) enum DataEdit {
    Keep,
    Replace(Option<CustomData>),
}

pub(crate) fn data_edit(data_type: Option<&str>, json: Option<&str>) -> std::result::Result<DataEdit, Error> {
    match (data_type, json) {
        (None, None) => Ok(DataEdit::Keep),
        (None, Some("null")) => Ok(DataEdit::Replace(None)),
        _ => custom_data(data_type, json).map(DataEdit::Replace),
    }
}

/// The options of a search in the history, in the order of their definition.
type HistoryOptions =
    (Option<ConversationId>, Option<AccountId>, Option<u64>, Option<u64>, bool, bool, usize, Option<String>);

pub(crate) fn search_query(text: &str, options: HistoryOptions) -> SearchQuery {
    let mut it = SearchQuery::new(text);
    (it.conversation, it.author, it.from_ms, it.until_ms, it.files, it.local, it.limit, it.after) = options;
    it
}

/// The fields of a `ConversationQuery` after its text.
type Conditions = (Filter, Option<Vec<ConversationId>>, bool, bool, String, usize);

pub(crate) fn conversation_query(text: &str, conditions: Conditions) -> ConversationQuery {
    let mut it = ConversationQuery::new(text);
    (it.filter, it.ids, it.mentions, it.writable, it.notes_title, it.limit) = conditions;
    it
}

pub(crate) fn saved_draft(
    thread: Option<Seq>,
    (text, verbatim, reply): (&str, bool, Option<DraftSubject>),
    (edit, edit_text): (Option<DraftSubject>, Option<&str>),
) -> SavedDraft {
    let mut it = SavedDraft::new(thread);
    (it.text, it.verbatim, it.reply) = (text.to_owned(), verbatim, reply);
    (it.edit, it.edit_text) = (edit, edit_text.map(str::to_owned));
    it
}

fn message_watch(
    conversation: ConversationId,
    position: Option<Seq>,
    id: Option<ItemId>,
    has_copy: bool,
    expires_ms: Option<u64>,
) -> MessageWatch {
    let item = position.map(ItemId::Event).or(id).unwrap_or(ItemId::Event(Seq(0)));
    if has_copy { MessageWatch::of_copy(conversation, item, expires_ms) } else { MessageWatch::new(conversation, item) }
}

/// Returns the media type of a file that may be shown, and the size of a picture.
pub(crate) fn format_of(head: &[u8]) -> Option<(&'static str, Option<(u32, u32)>)> {
    use rove_client_core::files::{Format, PICTURE_PIXELS, check_picture};
    let format = Format::of(head)?;
    let picture = format.is_picture().then(|| check_picture(head, PICTURE_PIXELS)).transpose().ok()?;
    Some((format.media_type(), picture.map(|(_, width, height)| (width, height))))
}

fn text_of(content: &Content) -> String {
    match content {
        Content::Text(text) | Content::Created { title: text, .. } | Content::TitleChanged(text) => text.clone(),
        Content::SettingsChanged(changes) => SettingChange::describe(changes),
        _ => String::new(),
    }
}

fn members_of(content: &Content) -> &[(AccountId, Role)] {
    match content {
        Content::Created { members, .. } | Content::MembersChanged(members) | Content::RolesChanged(members) => members,
        _ => &[],
    }
}

fn summary_of(item: &TimelineItem) -> String {
    if let Some(notice) = item.notice() {
        return notice_text(&notice);
    }
    let other = match item.content {
        Content::Text(_) if item.edited => "The edited text is not available to you",
        Content::Text(_) => "",
        Content::Deleted => "This message was deleted",
        Content::Blocked => "Message of a blocked account",
        Content::Created { .. } => "The conversation begins",
        Content::MembersChanged(_) | Content::RolesChanged(_) => "The members have changed",
        Content::TitleChanged(_) | Content::SettingsChanged(_) => "The settings have changed",
        Content::Unavailable { .. } => "Some messages are not available to you",
        Content::Other { .. } => "This needs a newer version of the app",
    };
    item.summary().filter(|text| !text.is_empty()).unwrap_or_else(|| other.to_owned())
}

/// Returns the accounts that can read new messages now, and those with a new identity.
fn accounts_of(notice: &EncryptionNotice) -> (&[AccountId], &[AccountId]) {
    match notice {
        EncryptionNotice::Keys { entered, changed } => (entered, changed),
        EncryptionNotice::Readers { accounts } | EncryptionNotice::Invited { accounts } => (accounts, &[]),
        _ => (&[], &[]),
    }
}

fn without_device(notice: &EncryptionNotice) -> &[AccountId] {
    if let EncryptionNotice::NoDevice { accounts } = notice { accounts } else { &[] }
}

/// Counts the accounts, because an item has only the name of its author.
fn notice_text(notice: &EncryptionNotice) -> String {
    let count = |accounts: &[AccountId]| match accounts.len() {
        0 => None,
        1 => Some("1 account".to_owned()),
        many => Some(format!("{many} accounts")),
    };
    if let Some(accounts) = count(without_device(notice)) {
        return format!("No device of {accounts} can open new messages");
    }
    let (entered, changed) = accounts_of(notice);
    let entered = count(entered).map(|accounts| format!("{accounts} can now read new messages"));
    let changed = count(changed).map(|accounts| format!("The safety number of {accounts} changed"));
    match (entered, changed) {
        (Some(entered), Some(changed)) => format!("{entered}. {changed}"),
        (entered, changed) => entered.or(changed).unwrap_or_else(|| notice.describe(&|_| "another member".to_owned())),
    }
}

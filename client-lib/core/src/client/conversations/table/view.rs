//! Conversations and items, as the app sees them.
//!
//! The store keeps the messages of blocked accounts. They are hidden here.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::kinds::KindRow;
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event, Right, Settings};
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind, NotifyLevel, PostExtension, Role, Setting};

use super::conversation::Conversation;
use super::{Concern, Table, mentions, timer, witness};
use crate::conversation::consent::Standing;
use crate::conversation::preference::{Flag, Preference};
use crate::conversation::settings;
use crate::encryption::IS_BUILT;
use crate::error::{Error, describe};
use crate::files::Progress;
use crate::messages::search::{Found, Wanted};
use crate::messages::timeline::{self, Content, Protection, Tick, TimelineItem};
use crate::outbox::{Delivery, Pending};
use crate::types::{ConversationSummary, NotifyPreference, StoredEvent, Unsent, is_generated_handle};

pub(crate) const PRESERVED: &str =
    "the app preserves this conversation: messages cannot be edited, deleted or set to disappear";

/// Selects the conversations of a list. The first four leave out requests, and declined, blocked
/// and archived conversations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Filter {
    #[default]
    All,
    /// Conversations that have unread messages or threads, or are marked as unread.
    Unread,
    /// Conversations of two accounts.
    Direct,
    Groups,
    /// Requests and invitations that wait for an answer.
    Requests,
    Declined,
    /// Also requests, and declined, blocked and archived conversations.
    AnyStanding,
    Archived,
    /// Also archived favourites.
    Favourites,
}

pub(crate) fn belongs(table: &Table, filter: Filter, conv: &Conversation) -> bool {
    let standing = standing(table, conv);
    match filter {
        _ if conv.is_placeholder() && !table.lost.contains_key(&conv.row.id) => false,
        _ if is_blocked_invitation(table, conv) && conv.row.held.head == Seq(0) => false,
        Filter::AnyStanding => true,
        Filter::Requests => matches!(standing, Standing::Request(_)),
        Filter::Declined => matches!(standing, Standing::Declined(_)),
        _ if !matches!(standing, Standing::Normal | Standing::Asked) => false,
        Filter::Archived => conv.row.flags.has(Flag::Archived),
        Filter::Favourites => conv.row.flags.has(Flag::Favourite),
        _ if conv.row.flags.has(Flag::Archived) => false,
        Filter::All => true,
        Filter::Unread => {
            conv.unread(table.me.account) > 0
                || conv.row.flags.has(Flag::MarkedUnread)
                || !mentions::unread_mentions(table, conv).is_empty()
        }
        Filter::Direct => conv.row.kind == ConversationKind::Direct,
        Filter::Groups => conv.row.kind != ConversationKind::Direct,
    }
}

pub(crate) fn summary(table: &Table, conv: &Conversation, wall_ms: u64) -> ConversationSummary {
    let row = &conv.row;
    let me = table.me.account;
    let peer = (row.peer.0 > 0).then(|| table.profiles.info(row.peer));
    let mut last = conv.shown_last().map(|event| timeline::line(event, me));
    if let Some(item) = &mut last {
        prepare(table, row.id, item);
    }
    let unread_mentions = mentions::unread_mentions(table, conv);
    ConversationSummary {
        id: row.id,
        kind: row.kind,
        role: row.role,
        title: row.title.clone(),
        peer,
        standing: standing(table, conv),
        asked_by: row.standing.asked_by().map(|by| table.profiles.info(by)),
        head: row.held.head,
        read: row.read,
        unread: conv.unread(me),
        mentions: unread_mentions.len() as u64,
        unread_mentions,
        notify: notify(&row.notify, wall_ms),
        last,
        queued: conv.outbox.queued(),
        draft: row.draft.clone(),
        settings: shown_settings(conv),
        member_count: row.member_count,
        asking: row.asking.iter().map(|account| table.profiles.info(*account)).collect(),
        archived: row.flags.has(Flag::Archived),
        favourite: row.flags.has(Flag::Favourite),
        marked_unread: row.flags.has(Flag::MarkedUnread),
        flags_unsent: row.flags.is_unsent(),
        is_notes: row.role == Role::Owner && row.id == table.me.notes,
    }
}

/// Returns the standing that the app sees. An invitation by a blocked account counts as withdrawn,
/// also if it came before the block. The server's entry that says so may come later.
fn standing(table: &Table, conv: &Conversation) -> Standing {
    if is_blocked_invitation(table, conv) { Standing::Normal } else { conv.row.standing }
}

fn is_blocked_invitation(table: &Table, conv: &Conversation) -> bool {
    matches!(conv.row.standing, Standing::Request(by) | Standing::Declined(by) if table.blocked.contains(&by))
}

/// Prepares an item for the app: adds what its events do not tell, such as names and spans, and
/// hides what blocked accounts wrote.
pub(crate) fn prepare(table: &Table, id: ConversationId, item: &mut TimelineItem) {
    item.upload = progress(table, id, item);
    add_author(table, item);
    mentions::add_spans(table, id, item);
    item.reactions.retain(|(account, _)| !table.hides(id, *account));
    let replacement = match item.content {
        // An open timeline still has the texts that were erased in the store.
        Content::Text(_) if table.profiles.is_deleted(item.author) => Some(Content::Deleted),
        // A block hides no notice about keys.
        Content::Other { kind: EventKind::Commit, .. } => None,
        Content::Text(_) | Content::Other { .. } if table.hides(id, item.author) => Some(Content::Blocked),
        _ => None,
    };
    if let Some(content) = replacement {
        item.clear(content);
        item.refers_to = Seq(0);
    }
    item.protection = protection(table, id, item);
    item.tick = Tick::of(item, |_| None);
}

fn protection(table: &Table, id: ConversationId, item: &TimelineItem) -> Protection {
    match (item.seq, item.local) {
        _ if item.text().is_none() => Protection::Plain,
        // A claimed restore must not remove the mark of a lost message.
        _ if item.is_lost() => item.protection,
        (Some(seq), None) => item.protection.at_most(witness::allowed(table, id, seq, item.author)),
        _ if IS_BUILT && table.get(id).is_some_and(Conversation::is_encrypted) => Protection::Encrypted,
        _ => Protection::Plain,
    }
}

fn add_author(table: &Table, item: &mut TimelineItem) {
    let info = table.profiles.names().get(&item.author);
    item.author_name = match info {
        Some(info) => table.profiles.label(info),
        None if item.mine && is_generated_handle(&table.me.handle) => table.me.user_id.clone().unwrap_or_default(),
        None if item.mine => table.me.handle.clone(),
        None => String::new(),
    };
    item.author_avatar = info.and_then(|info| info.avatar);
    item.is_from_bot = table.profiles.is_bot(item.author);
}

/// Returns the progress of an item that waits for its files.
fn progress(table: &Table, id: ConversationId, item: &TimelineItem) -> Option<Progress> {
    let local = item.local.filter(|local| table.get(id).is_some_and(|conv| conv.outbox.waits_for_files(*local)))?;
    Some(Progress { sent: table.uploaded(local), total: item.files.iter().map(|one| one.file.size).sum() })
}

pub(crate) fn unsent(table: &Table) -> Unsent {
    let mut unsent = Unsent::default();
    for outbox in table.with(Concern::Sending).map(|conv| &conv.outbox).filter(|outbox| !outbox.is_empty()) {
        unsent.posts += outbox.queued();
        for post in outbox.pending().iter().filter(|post| outbox.waits_for_files(post.local)) {
            let files = post.draft.files();
            let sent = table.uploaded(post.local);
            unsent.files += files.len();
            unsent.bytes += files.iter().map(|file| file.size).sum::<u64>().saturating_sub(sent);
        }
    }
    unsent
}

pub(crate) fn found(table: &Table, wanted: &Wanted, mut found: Found, now_ms: u64) -> Option<Found> {
    prepare(table, found.conversation, &mut found.item);
    let item = &found.item;
    let is_unwanted = table.get(found.conversation).is_some_and(|conv| conv.row.standing.is_unwanted());
    let has_expired = item.expires_ms.is_some_and(|at_ms| at_ms <= now_ms);
    let is_shown = item.text().is_some() && !has_expired && (!is_unwanted || wanted.conversation.is_some());
    is_shown.then_some(found)
}

/// Returns an error if the user must accept or unblock before a post.
pub(crate) fn check_consent(table: &Table, id: ConversationId) -> Result<(), Error> {
    match table.get(id).and_then(missing_consent) {
        Some(why) => Err(Error::refused(ErrorCode::Forbidden, why)),
        None => Ok(()),
    }
}

/// Returns an error for a reaction that is too long. In an encrypted group, the server cannot check
/// that words need the right to post.
pub(crate) fn check_reaction(table: &Table, id: ConversationId, kind: &KindRow, body: &[u8]) -> Result<(), Error> {
    if body.len() > kind.body_bytes {
        return Err(Error::TooLong { what: "the reaction", limit: kind.body_bytes });
    }
    let Some(Conversation { row, .. }) = table.get(id).filter(|conv| IS_BUILT && conv.is_encrypted()) else {
        return Ok(());
    };
    if row.role.may_post()
        && !row.settings.allows(Right::Post, row.role, row.kind, row.member_count)
        && kind.needs_right_for_words(body)
    {
        let message = "you cannot post in this group: react with an emoji".to_owned();
        return Err(Error::refused(ErrorCode::Forbidden, message));
    }
    Ok(())
}

pub(crate) fn explain_refusal(table: &Table, id: ConversationId, code: ErrorCode) -> String {
    if code == ErrorCode::LimitExceeded {
        return "this account has no room for more files: delete some messages with files".to_owned();
    }
    if let Some(why) = table.encryption_status().obstacle()
        && code == ErrorCode::NoKeys
    {
        return why.to_owned();
    }
    let conv = if code == ErrorCode::Forbidden { table.get(id) } else { None };
    let Some(conv) = conv else {
        return describe(code);
    };
    let lowest = conv.row.settings.lowest_role(Right::Post, conv.row.member_count);
    // The caller names no post, and most likely means the newest refused one.
    let newest = conv.outbox.pending().into_iter().rfind(|post| matches!(post.delivery, Delivery::Refused(_)));
    let may_post = conv.row.role.may_post() && conv.row.role >= lowest;
    let by_backend = newest.and_then(|post| explain_by_backend(conv, &post));
    match missing_consent(conv) {
        Some(why) => why.to_owned(),
        None if table.profiles.is_deleted(conv.row.peer) => "the other account was deleted".to_owned(),
        None if may_post && by_backend.is_some() => by_backend.unwrap_or_default(),
        // The server does not tell the asking account that its request is open. But a direct
        // conversation has no other reason for this code.
        None if conv.row.kind == ConversationKind::Direct => {
            format!(
                "only {} messages, without files, can be sent until the other account accepts",
                limits::REQUEST_EVENTS
            )
        }
        None if conv.row.role.may_post() && conv.row.role < lowest => {
            format!("{} can post in this group", settings::holders(lowest))
        }
        None => describe(code),
    }
}

/// Explains a refusal of a post, if the backend's moderation or its preservation is the cause.
pub(crate) fn explain_by_backend(conv: &Conversation, post: &Pending<'_>) -> Option<String> {
    if let Some(reason) = post.moderation_reason() {
        let colon = if reason.is_empty() { "" } else { ": " };
        return Some(["the app's moderation refused the message", colon, reason].concat());
    }
    let removes = matches!(post.draft.kind, EventKind::Edit | EventKind::Deletion)
        || post.draft.extensions.has(PostExtension::Expires);
    let is_forbidden = post.delivery == Delivery::Refused(ErrorCode::Forbidden);
    (is_forbidden && removes && conv.row.settings.is_preserved()).then(|| PRESERVED.to_owned())
}

fn missing_consent(conv: &Conversation) -> Option<&'static str> {
    match conv.row.standing {
        _ if conv.is_dropped() => Some("this conversation was deleted, or withdrawn from you"),
        Standing::Asked => Some("you have asked to join this group: wait for an admin"),
        Standing::Blocked(_) => Some("you have blocked this account: unblock it first"),
        Standing::Request(_) | Standing::Declined(_) if conv.row.role == Role::None => {
            Some("you are only invited to this group: accept first")
        }
        _ => None,
    }
}

pub(crate) fn notify(preference: &Preference, now_ms: u64) -> NotifyPreference {
    let current = preference.current();
    let level = current.level_at(now_ms);
    let until_ms = (level != NotifyLevel::Default && current.until_ms > 0).then_some(current.until_ms);
    NotifyPreference { level, until_ms, unsent: preference.is_unsent() }
}

pub(crate) fn decode(rows: &[(Seq, Bytes)]) -> Result<Vec<Event>, Error> {
    let event = |(_, encoded): &(Seq, Bytes)| Event::decode_body(encoded.clone());
    let events: Result<_, _> = rows.iter().map(event).collect();
    events.map_err(|error| Error::store(format!("a stored event is damaged: {error}")))
}

/// Returns the events among rows of the store, up to the cursor.
pub(crate) fn stored_events(
    table: &Table,
    id: ConversationId,
    rows: Vec<(Seq, Bytes)>,
) -> Result<Vec<StoredEvent>, Error> {
    let cursor = table.get(id).map_or(Seq(0), |conv| conv.row.held.cursor);
    let events = decode(&rows)?.into_iter().zip(rows);
    let stored = events.map(|(event, (seq, encoded))| StoredEvent { seq, encoded, event });
    Ok(stored.filter(|stored| stored.seq <= cursor).collect())
}

/// Returns the settings for the app, with the device's own timer.
fn shown_settings(conv: &Conversation) -> Settings {
    let mut settings = conv.row.settings.clone();
    if IS_BUILT && conv.is_encrypted() && conv.row.held.is_up_to_date() {
        settings.set(timer::seconds(conv).map_or(Setting::Keep.to_default(), |seconds| Setting::Keep.to(&seconds)));
    }
    settings
}

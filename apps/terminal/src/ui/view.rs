//! Converts the data of the client library into the contents of the screen.

use std::collections::BTreeMap;

use rove_client::ids::{AccountId, Seq};
use rove_client::registry::{
    ConversationKind, ErrorCode, EventKind, NotifyLevel, PresenceStatus, Role, UnavailableReason,
};
use rove_client::{
    AccountInfo, Client, ConnectionState, Content, ConversationSummary, Delivery, Outage, PresenceInfo, PresenceMap,
    SettingChange, Standing, Tick, TimelineItem,
};

use super::rich;
use super::state::{Body, Connection, Item, Mark, Presence, Row};
use crate::caution::Caution;
use crate::consent;
use crate::wrap::{clean_line, cut};

/// Stands for the text of a message whose last edit is hidden from the account.
pub const NO_TEXT: &str = "(the new text is not available to you)";
/// The width of the quoted beginning of a message, in a reply to it.
const REPLY_WORDS: usize = 60;
/// The width of a name beside its handle. It leaves room for the presence in a title.
const NAME_COLUMNS: usize = 24;

/// The names of accounts, as far as they are known.
#[derive(Debug, Clone, Default)]
pub struct Names {
    known: BTreeMap<AccountId, String>,
    with_handles: BTreeMap<AccountId, String>,
    requested: std::collections::BTreeSet<AccountId>,
    to_request: Vec<AccountId>,
}

impl Names {
    pub fn learn(&mut self, account: AccountId, name: impl Into<String>) {
        let name = name.into();
        if !name.is_empty() {
            self.known.insert(account, name);
        }
    }

    /// Returns the name of an account. An unknown account gets its number as its name, and is added
    /// to [`Names::to_request`].
    pub fn get(&mut self, account: AccountId) -> String {
        self.known.get(&account).cloned().unwrap_or_else(|| self.request(account))
    }

    pub fn learn_handle(&mut self, info: &AccountInfo) {
        self.with_handles.insert(info.account, handle_and_name(info));
    }

    /// Like [`Names::get`], but begins with the handle. A new reader may have a member's name.
    pub fn with_handle(&mut self, account: AccountId) -> String {
        self.with_handles.get(&account).cloned().unwrap_or_else(|| self.request(account))
    }

    fn request(&mut self, account: AccountId) -> String {
        if account != AccountId(0) && self.requested.insert(account) {
            self.to_request.push(account);
        }
        format!("#{account}")
    }

    /// Takes the accounts whose names must be requested. Each account is returned once.
    pub fn to_request(&mut self) -> Vec<AccountId> {
        std::mem::take(&mut self.to_request)
    }

    /// The request for this name failed: it may be requested again.
    pub fn forget(&mut self, account: AccountId) {
        self.requested.remove(&account);
    }
}

pub fn connection(state: &ConnectionState, outage: Option<Outage>, now_ms: u64) -> Connection {
    if let Some(outage) = outage.filter(|outage| !crate::explain::is_silent(outage)) {
        return Connection::Blocked(outage);
    }
    match state {
        ConnectionState::Connecting | ConnectionState::Paused => Connection::Connecting,
        ConnectionState::Connected { rtt, carrier, .. } => {
            Connection::Connected { rtt_ms: u64::try_from(rtt.as_millis()).unwrap_or(u64::MAX), carrier: *carrier }
        }
        ConnectionState::Disconnected { code, retry_in_ms } => {
            Connection::Waiting { why: rove_client::describe(*code), until_ms: now_ms.saturating_add(*retry_in_ms) }
        }
        ConnectionState::Closed { code } => Connection::Closed { why: rove_client::describe(*code) },
    }
}

pub fn presence(info: &PresenceInfo) -> Presence {
    if info.status == PresenceStatus::Online {
        Presence::Online
    } else {
        Presence::Offline { last_seen_ms: info.last_seen_ms }
    }
}

/// Returns the title of a group, or the handle of the other account.
pub fn title(summary: &ConversationSummary, names: &mut Names) -> String {
    match &summary.peer {
        Some(peer) if !peer.handle.is_empty() => peer.handle.clone(),
        Some(peer) if peer.is_deleted() => peer.name.clone(),
        Some(peer) => names.get(peer.account),
        None if summary.title.is_empty() => "(no title)".to_owned(),
        None => summary.title.clone(),
    }
}

/// Returns the handle of an account, and its name in brackets if it has one.
pub fn handle_and_name(info: &AccountInfo) -> String {
    // A name must not look like the next entry of a list.
    let name = cut(&clean_line(&info.name).replace(['(', ')', ','], ""), NAME_COLUMNS, "...");
    let handle = consent::name(info);
    if name.is_empty() || info.name == handle { handle } else { format!("{handle} ({name})") }
}

/// Returns whether the conversation is a group. An unknown kind counts as one.
pub fn is_group(summary: &ConversationSummary) -> bool {
    summary.kind != ConversationKind::Direct
}

pub fn row(summary: &ConversationSummary, has_refused: bool, names: &mut Names, online: &PresenceMap) -> Row {
    Row {
        id: summary.id,
        title: title(summary, names),
        name: None,
        last: last_message(summary, names),
        caution: None,
        group: is_group(summary),
        presence: peer_presence(summary, online),
        unread: summary.unread,
        mentions: summary.mentions,
        encrypted: summary.is_encrypted(),
        favourite: summary.favourite,
        marked_unread: summary.marked_unread,
        has_draft: !summary.draft.is_empty(),
        has_refused,
        asking: summary.asking.len(),
        muted: summary.notify.level == NotifyLevel::Muted,
        request: matches!(summary.standing, Standing::Request(_)),
        queued: summary.queued,
    }
}

/// Returns the last message for the list. A stranger's text stays hidden until it is opened.
fn last_message(summary: &ConversationSummary, names: &mut Names) -> String {
    if summary.standing != Standing::Normal {
        return String::new();
    }
    let Some(last) = summary.last.as_ref() else {
        return String::new();
    };
    match last.author_name.as_str() {
        _ if last.text().is_none() => line(last, names),
        _ if last.mine => format!("You: {}", words(last)),
        author if is_group(summary) && !author.is_empty() => format!("{author}: {}", words(last)),
        _ => words(last),
    }
}

/// Returns what the user can do about a request or a block. It fits beside the list in 80 columns.
pub fn hint(standing: Standing, group: bool, names: &mut Names) -> Option<String> {
    const CHOICES: &str = "/accept /decline /block /report";
    match standing {
        Standing::Normal => None,
        Standing::Asked => Some("You have asked to join. An admin must approve".to_owned()),
        Standing::Request(by) if group => {
            Some(format!("Invited by {}: {CHOICES}", cut(&clean_line(&names.get(by)), 14, "...")))
        }
        Standing::Request(_) => Some(format!("A request to chat: {CHOICES}")),
        Standing::Declined(_) => Some("You have declined. You can still /accept".to_owned()),
        Standing::Blocked(_) => Some("You have blocked this account. /unblock ends the block".to_owned()),
    }
}

/// Returns the presence of the other account in a direct conversation.
pub fn peer_presence(summary: &ConversationSummary, online: &PresenceMap) -> Option<Presence> {
    summary.peer.as_ref().and_then(|peer| online.get(&peer.account)).map(presence)
}

/// Returns the sign for the progress of an own message.
fn mark(delivery: Delivery, tick: Option<Tick>) -> Mark {
    match (delivery, tick) {
        (Delivery::Refused(code), _) => Mark::Failed(rove_client::describe(code)),
        (_, None) => Mark::None,
        (Delivery::Queued, _) => Mark::Queued,
        (Delivery::Sent, _) => Mark::Sending,
        (_, Some(Tick::Read)) => Mark::Read,
        (_, Some(Tick::Delivered)) => Mark::Delivered,
        _ => Mark::Posted,
    }
}

/// Returns the items of a conversation. Posts that the user has cancelled are left out, and
/// consecutive messages of blocked accounts become one item. `forbidden` explains that refusal.
pub fn items(
    timeline: &[TimelineItem],
    me: AccountId,
    names: &mut Names,
    forbidden: &str,
    caution: &dyn Fn(&TimelineItem) -> Option<Caution>,
) -> Vec<Item> {
    let texts: BTreeMap<Seq, &TimelineItem> = timeline.iter().filter_map(|item| Some((item.seq?, item))).collect();
    timeline
        .chunk_by(|one, next| one.content == Content::Blocked && next.content == Content::Blocked)
        .map(|run| (&run[0], run.len()))
        .filter(|(item, _)| item.delivery != Delivery::Refused(ErrorCode::Cancelled))
        .map(|(item, count)| Item {
            id: item.id,
            seq: item.seq,
            local: item.local,
            time_ms: item.time_ms,
            author: names.get(item.author),
            mine: item.mine,
            body: if count > 1 {
                Body::Notice(format!("{count} messages of blocked accounts"))
            } else {
                body(item, names)
            },
            caution: caution(item),
            history: rove_client::HistoryNote::default(),
            is_warning: item.notice().is_some_and(|notice| notice.is_warning()),
            mark: match item.delivery {
                Delivery::Refused(ErrorCode::Forbidden) => Mark::Failed(forbidden.to_owned()),
                delivery => mark(delivery, item.tick),
            },
            reply_to: (item.refers_to > Seq(0)).then(|| {
                let quoted = texts.get(&item.refers_to).copied();
                (item.refers_to, Caution::prefix(quoted.and_then(caution)) + &reply_words(quoted, names))
            }),
            spans: item.spans.clone(),
            files: item.files.clone(),
            upload: item.upload.map(|upload| (upload.sent, upload.total)),
            formatted: item.formatted,
            mentions_me: item.mentions_me,
            automatic: item.automatic,
            expires_ms: item.expires_ms,
            replies: item.replies,
            edited: item.edited,
            forwarded: item.forwarded,
            reactions: reactions(item),
            own_reactions: item.reactions.iter().filter(|(by, _)| *by == me).map(|(_, text)| text.clone()).collect(),
            streaming: None,
        })
        .collect()
}

/// Returns the text of a message without its marks, or a summary of its files.
pub fn words(item: &TimelineItem) -> String {
    if item.edited && item.text() == Some("") && item.files.is_empty() {
        return NO_TEXT.to_owned();
    }
    match item.summary() {
        Some(summary) if !item.files.is_empty() => summary,
        _ => rich::text(&item.spans),
    }
}

/// Returns the words of a message, or the notice for another item.
pub fn line(item: &TimelineItem, names: &mut Names) -> String {
    // A list has the last message before the device has read up to it. That needs no remedy.
    if let Some(notice @ rove_client::EncryptionNotice::NotOpened) = item.notice() {
        return format!("{}: {}", names.get(item.author), notice.describe(&|_| String::new()));
    }
    match body(item, names) {
        Body::Text(_) => words(item),
        Body::Notice(text) => text,
    }
}

/// Describes a thread by its first message, or else by its last reply. Returns the
/// [`Caution::prefix`] of that message, and the description.
pub fn thread_topic(client: &Client, thread: &rove_client::FollowedThread) -> (String, String) {
    let shown = [&thread.message, &thread.last_reply].into_iter().flatten().find(|item| item.text().is_some());
    let Some(item) = shown else { return (String::new(), "a message that is gone".to_owned()) };
    (Caution::prefix(Caution::of(client, thread.conversation, item)), format!("{}: {}", item.author_name, words(item)))
}

fn reply_words(to: Option<&TimelineItem>, names: &mut Names) -> String {
    match to.filter(|item| item.text().is_some()).map(|item| (item.author, words(item))) {
        Some((author, text)) => cut(&clean_line(&format!("{}: {text}", names.get(author))), REPLY_WORDS, "…"),
        None if to.is_some_and(|item| item.content == Content::Deleted) => "a deleted message".to_owned(),
        None => "an earlier message".to_owned(),
    }
}

fn reactions(item: &TimelineItem) -> Vec<(String, usize)> {
    let mut counted: Vec<(String, usize)> = Vec::new();
    for (_, reaction) in &item.reactions {
        match counted.iter_mut().find(|(seen, _)| seen == reaction) {
            Some((_, count)) => *count += 1,
            None => counted.push((reaction.clone(), 1)),
        }
    }
    counted
}

fn body(item: &TimelineItem, names: &mut Names) -> Body {
    let author = if item.author == AccountId(0) { String::new() } else { names.get(item.author) };
    if let Some(notice) = item.notice() {
        let named: BTreeMap<_, _> =
            notice.accounts().into_iter().map(|account| (account, names.with_handle(account))).collect();
        let text = crate::encryption::notice_text(&notice, &named);
        let is_message = matches!(item.content, Content::Other { kind: EventKind::Message, .. });
        return Body::Notice(if is_message { format!("{author}: {text}") } else { text });
    }
    Body::Notice(match &item.content {
        Content::Text(text) => return Body::Text(text.clone()),
        Content::Deleted => format!("a message of {author} was deleted"),
        Content::Blocked => "a message of a blocked account".to_owned(),
        Content::Created { title, members } => {
            let with: Vec<AccountId> =
                members.iter().map(|(account, _)| *account).filter(|account| *account != item.author).collect();
            let what = if title.is_empty() { "this conversation".to_owned() } else { format!("the group \"{title}\"") };
            if with.is_empty() {
                format!("{author} created {what}")
            } else {
                format!("{author} created {what} with {}", people(&with, names))
            }
        }
        Content::MembersChanged(changes) => members_changed(&author, item.author, changes, names),
        Content::RolesChanged(changes) => roles_changed(&author, item.author, changes, names),
        Content::SettingsChanged(changes) => format!("{author} {}", SettingChange::describe(changes)),
        Content::TitleChanged(title) => format!("{author} renamed the group to \"{title}\""),
        Content::Unavailable { to, reason } => {
            let count = to.0.saturating_sub(item.seq.unwrap_or(*to).0) + 1;
            let why = match *reason {
                UnavailableReason::Retention => "no longer kept by the server",
                UnavailableReason::NotMember => "from when you were not a member",
                _ => "not shown",
            };
            if count == 1 { format!("1 message {why}") } else { format!("{count} messages {why}") }
        }
        Content::Other { kind, .. } => {
            format!("{author} sent something that needs a newer version of rove ({kind})")
        }
    })
}

fn members_changed(author: &str, by: AccountId, changes: &[(AccountId, Role)], names: &mut Names) -> String {
    let of = |wanted: fn(Role) -> bool| -> Vec<AccountId> {
        changes.iter().filter(|(_, role)| wanted(*role)).map(|(account, _)| *account).collect()
    };
    let added = of(|role| role != Role::None);
    let removed = of(|role| role == Role::None);
    let mut parts = Vec::new();
    if changes == [(by, Role::Member)] {
        parts.push("joined".to_owned());
    } else if !added.is_empty() && added == of(|role| role == Role::Owner) {
        parts.push(format!("made {} owner", people(&added, names)));
    } else if let [(account, role @ (Role::Admin | Role::ReadOnly))] = changes {
        parts.push(format!("made {} {}", names.get(*account), crate::group::role_name(*role)));
    } else if !added.is_empty() {
        parts.push(format!("added {}", people(&added, names)));
    }
    if removed == [by] {
        parts.push("left".to_owned());
    } else if !removed.is_empty() {
        parts.push(format!("removed {}", people(&removed, names)));
    }
    format!("{author} {}", parts.join(" and "))
}

fn roles_changed(author: &str, by: AccountId, changes: &[(AccountId, Role)], names: &mut Names) -> String {
    let mut by_role: BTreeMap<Role, Vec<AccountId>> = BTreeMap::new();
    for (account, role) in changes {
        by_role.entry(*role).or_default().push(*account);
    }
    let parts = by_role.into_iter().rev().map(|(role, accounts)| match (role, accounts == [by]) {
        (Role::None, true) => "left".to_owned(),
        (Role::None, false) => format!("removed {}", people(&accounts, names)),
        (_, true) => format!("is now {}", crate::group::role_name(role)),
        (_, false) => format!("changed the role of {} to {}", people(&accounts, names), crate::group::role_name(role)),
    });
    format!("{author} {}", parts.collect::<Vec<_>>().join(" and "))
}

/// Joins the first names, and adds the number of the others.
fn people(accounts: &[AccountId], names: &mut Names) -> String {
    const NAMED: usize = 3;
    let mut text = accounts.iter().take(NAMED).map(|account| names.get(*account)).collect::<Vec<_>>().join(", ");
    if accounts.len() > NAMED {
        let others = accounts.len() - NAMED;
        let plural = if others == 1 { "" } else { "s" };
        text = format!("{text} and {others} other{plural}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use rove_client::ItemId;

    fn own(delivery: Delivery, seq: Option<u64>) -> TimelineItem {
        let mut item = TimelineItem::new(ItemId::Event(Seq(0)), seq.map(Seq), AccountId(1), Content::Text("hi".into()));
        item.mine = true;
        item.delivery = delivery;
        item
    }

    fn posted(content: Content, seq: u64) -> TimelineItem {
        let mut item = own(Delivery::Posted, Some(seq));
        item.content = content;
        item
    }

    #[test]
    fn a_name_follows_its_handle_and_cannot_pose_as_another_entry() {
        for (name, shown) in
            [("", "bob"), ("bob", "bob"), ("Bob Lind", "bob (Bob Lind)"), ("B), eve (E", "bob (B eve E)")]
        {
            assert_eq!(
                handle_and_name(&AccountInfo {
                    account: AccountId(2),
                    handle: "bob".into(),
                    name: name.into(),
                    avatar: None
                }),
                shown
            );
        }
    }

    #[test]
    fn pending_and_rejected_posts_have_their_own_marks() {
        assert_eq!(mark(Delivery::Queued, Some(Tick::Sending)), Mark::Queued);
        assert_eq!(mark(Delivery::Sent, Some(Tick::Sending)), Mark::Sending);
        let refused = Delivery::Refused(ErrorCode::Forbidden);
        assert_eq!(mark(refused, None), Mark::Failed("not a member, or no permission".into()));
        let mut names = Names::default();
        let cancelled = own(Delivery::Refused(ErrorCode::Cancelled), None);
        assert_eq!(items(&[cancelled], AccountId(1), &mut names, "", &|_| None), []);
    }

    #[test]
    fn consecutive_messages_of_blocked_accounts_are_folded() {
        let blocked = |seq| posted(Content::Blocked, seq);
        let timeline = [blocked(1), blocked(2), own(Delivery::Posted, Some(3)), blocked(4)];
        let items = items(&timeline, AccountId(1), &mut Names::default(), "", &|_| None);
        assert_eq!((items.len(), &items[0].body), (3, &Body::Notice("2 messages of blocked accounts".into())));
    }

    #[test]
    fn an_unknown_name_is_requested_once() {
        let mut names = Names::default();
        assert_eq!(names.get(AccountId(7)), "#7");
        assert_eq!(names.get(AccountId(7)), "#7");
        assert_eq!(names.to_request(), [AccountId(7)]);
        assert!(names.to_request().is_empty());
        names.learn(AccountId(7), "bob");
        assert_eq!(names.get(AccountId(7)), "bob");
    }

    #[test]
    fn events_are_described_in_words() {
        let mut names = Names::default();
        for (account, name) in [(1, "ada"), (2, "bo"), (3, "cy"), (4, "di"), (5, "ed")] {
            names.learn(AccountId(account), name);
        }
        let role = |account| (AccountId(account), Role::Member);
        let mut text_of = |content| match body(&posted(content, 3), &mut names) {
            Body::Notice(text) | Body::Text(text) => text,
        };
        let members = vec![role(1), role(2), role(3), role(4), role(5)];
        assert_eq!(
            text_of(Content::Created { title: "tea".into(), members }),
            "ada created the group \"tea\" with bo, cy, di and 1 other"
        );
        assert_eq!(
            text_of(Content::MembersChanged(vec![role(2), (AccountId(3), Role::None)])),
            "ada added bo and removed cy"
        );
        assert_eq!(text_of(Content::MembersChanged(vec![(AccountId(1), Role::None)])), "ada left");
        assert_eq!(text_of(Content::MembersChanged(vec![role(1)])), "ada joined");
        assert_eq!(text_of(Content::RolesChanged(vec![role(1)])), "ada is now member");
        assert_eq!(text_of(Content::RolesChanged(vec![role(2)])), "ada changed the role of bo to member");
        assert_eq!(
            text_of(Content::Unavailable { to: Seq(9), reason: UnavailableReason::NotMember }),
            "7 messages from when you were not a member"
        );
    }
}

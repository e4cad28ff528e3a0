//! Builds the inbox entry of one conversation for one account.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::message::{
    AccountRef, Asking, Field, InboxLine, LastMessage, LineDetails, Preferences, Settings, Unread, UnreadMention,
};
use rove_protocol::registry::{ConversationKind, Role, Setting};

use super::Located;
use super::last_line::{last_message, last_notice};
use crate::conversation::read::StoredEvent;
use crate::conversation::{MemberRow, Mention, ReadError, View, read};
use crate::fanout::{Held, inline};
use crate::store::StateRead;

/// Reads one inbox entry. An account that has left sees the log up to the event that removed it.
pub(super) fn line(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    view: &View,
    account: AccountId,
    held: Held,
    blocked: &[AccountId],
) -> Result<InboxLine, ReadError> {
    let head = view.end();
    let event =
        if held == Held::Closed || head != view.row.head { read::event(store, partition, id, head)? } else { None };
    let (last_message_id, time_ms) = match &event {
        Some(event) if head != view.row.head => {
            read::EventPrefix::of(&event.body).map(|it| (it.message_id, it.time_ms))?
        }
        // The account was invited, and has seen nothing yet.
        _ if head == Seq(0) => (MessageId(0), 0),
        _ => (view.row.last_message_id, view.row.last_event_time_ms),
    };
    let standing = view.standing(account);
    let changed = Some(view.changed()).filter(|changed| *changed > last_message_id);
    let mut details = if view.member.is_member() {
        LineDetails { changed, standing, ..details(store, partition, id, view, account, held, blocked)? }
    } else if view.member.has_left() {
        // Clients take the preferences only from an entry with `Unread`.
        let unread = Some(Unread { messages: 0, mentions: Vec::new().into() });
        // A device that was offline for the whole stay must open its messages before their keys go.
        let settings = view.row.is_encrypted().then(|| Settings { fields: vec![Setting::Encrypted.to(&true)].into() });
        let preferences = preferences(&view.member);
        LineDetails { changed, standing, unread, preferences, settings, ..LineDetails::default() }
    } else {
        LineDetails { changed: if standing.is_some() { changed } else { None }, standing, ..LineDetails::default() }
    };
    if held == Held::Closed
        && let Some(last) = details.last_message.as_ref()
        && let Some(edit) = read::last_edit(store, (partition, id), last.seq)?
        && edit.seq != head
        && view.member.may_see(edit.seq)
    {
        details.last_edit = Some(LastMessage { seq: edit.seq, event: inlined(edit, held) });
    }
    details.last_notice = last_notice(view).map(|seq| named(store, (partition, id), seq, held)).transpose()?;
    if view.member.is_member() && view.row.kind == ConversationKind::Group {
        details.member_count = Some(view.row.member_count);
    }
    details.is_deleted = view.row.is_deleted() || view.member.drops_group();
    details.journal = read::journal_head(view, last_message_id);
    details.backdated_ms = InboxLine::is_backdated(last_message_id, time_ms).then_some(time_ms);
    let event = event.map(|event| StoredEvent { body: read::shown_to(&view.member, event.body), ..event });
    Ok(InboxLine {
        conversation: id,
        partition,
        kind: view.row.kind,
        role: if view.member.is_member() { view.member.role } else { Role::None },
        peer: view.row.peer_of(account),
        title: view.listed_title(),
        head,
        last_message_id,
        read: view.read_position(),
        event: if view.member.may_see(head) { event.and_then(|event| inlined(event, held)) } else { None },
        extensions: details.extensions(),
    })
}

/// Returns unread counts, the last message, preferences and settings for a member.
fn details(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    View { row, member }: &View,
    account: AccountId,
    held: Held,
    blocked: &[AccountId],
) -> Result<LineDetails, ReadError> {
    let mention = |one: &Mention| UnreadMention { seq: one.seq, thread: one.thread, author: one.author };
    let has_blocked = |other: AccountId| blocked.binary_search(&other).is_ok();
    let mentions = read::wanted_mentions(store, (partition, id), row, (account, member), &has_blocked)?;
    let messages = read::unread(store, (partition, id), row, (account, member), blocked)?;
    let unread = Unread { messages, mentions: mentions.iter().map(mention).collect() };
    let last_message = last_message(store, (partition, id), row, (account, member))?.filter(|seq| *seq != row.head);
    let last_message = last_message.map(|seq| named(store, (partition, id), seq, held)).transpose()?;
    let accounts = row.asking.iter().map(|account| AccountRef { account: *account });
    let may_approve = member.role.may_manage() && !row.asking.is_empty();
    Ok(LineDetails {
        unread: Some(unread),
        last_message,
        settings: Some(row.settings_for(member)).filter(|settings| !settings.fields.is_empty()),
        asking: may_approve.then(|| Asking { accounts: accounts.collect() }),
        preferences: preferences(member),
        ..LineDetails::default()
    })
}

fn preferences(member: &MemberRow) -> Option<Preferences> {
    let preferences = member.preferences.iter().map(Field::from).collect();
    (!member.preferences.is_empty()).then_some(Preferences { preferences })
}

/// Returns a seq, with its event if the entry may contain that.
fn named(store: &impl StateRead, (partition, id): Located, seq: Seq, held: Held) -> Result<LastMessage, ReadError> {
    let event = if held == Held::Closed { read::event(store, partition, id, seq)? } else { None };
    Ok(LastMessage { seq, event: event.and_then(|event| inlined(event, held)) })
}

fn inlined(event: StoredEvent, held: Held) -> Option<Bytes> {
    inline(event.body.len(), held).then_some(event.body)
}

//! Mentions and unread threads, as the app sees them.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::UnreadMention;
use rove_protocol::registry::PostExtension;

use super::Table;
use super::conversation::Conversation;
use crate::messages::format::SpanKind;
use crate::messages::mention;
use crate::messages::timeline::TimelineItem;
use crate::outbox::{Draft, Unresolved};
use crate::small;

/// Returns the unread mentions, and the first unread reply of each followed thread, ascending.
pub(crate) fn unread_mentions(table: &Table, conv: &Conversation) -> Vec<UnreadMention> {
    let count = &conv.row.server_count;
    if !conv.has_counts() || (count.mentions.is_empty() && count.threads.is_empty()) {
        return Vec::new();
    }
    let mentions = count.mentions.iter().map(|&(seq, author)| UnreadMention { seq, thread: Seq(0), author });
    let mut all: Vec<UnreadMention> = count.threads.iter().cloned().chain(mentions).collect();
    all.retain(|one| !table.hides(conv.row.id, one.author) && !table.profiles.is_deleted(one.author));
    all.retain(|one| !conv.hides(one.seq));
    small::sort_short(&mut all, |one| one.seq);
    all
}

/// Returns the key of an account's handle; empty if it is unknown.
fn handle_of(table: &Table, account: AccountId) -> String {
    let own = (account == table.me.account).then_some(&table.me.handle);
    table
        .profiles
        .names()
        .get(&account)
        .map(|info| &info.handle)
        .or(own)
        .map(|handle| rove_text::handle_key(handle))
        .unwrap_or_default()
}

/// Returns the accounts on this device with the keys of their handles and user ids, if a text can
/// mention any.
pub(crate) fn handles_for(table: &Table, text: &str) -> Vec<(AccountId, String)> {
    if !rove_text::has_at(text) {
        return Vec::new();
    }
    with_handles(table, &table.profiles.names().keys().copied().collect::<Vec<_>>())
}

fn with_handles(table: &Table, accounts: &[AccountId]) -> Vec<(AccountId, String)> {
    let mut keys = Vec::new();
    for &account in accounts {
        keys.push((account, handle_of(table, account)));
        keys.extend(table.profiles.user_id(account).map(|user_id| (account, mention::user_key(user_id))));
    }
    keys
}

/// Adds the spans of an item's text, and whether its thread is unread.
pub(crate) fn add_spans(table: &Table, id: ConversationId, item: &mut TimelineItem) {
    // A highlight promises a notification, so the text alone is not enough.
    let accounts = with_handles(table, &item.mentions);
    item.spans = mention::spans(item.text().unwrap_or_default(), item.formatted, &accounts, item.everyone);
    for span in &mut item.spans {
        if let SpanKind::Mention(account) = span.kind
            && let Some(info) = table.profiles.names().get(&account)
            && table.profiles.shown_user_id(info).is_some()
        {
            span.text = ["@", table.profiles.label(info).trim_start_matches('@')].concat();
        }
    }
    if let (Some(replies), Some(conv)) = (&mut item.replies, table.get(id)) {
        replies.unread = conv.row.server_count.threads.iter().any(|one| Some(one.thread) == item.seq);
    }
}

/// Returns the mentions that do not come from the text, such as the author that a reply answers.
fn beside_text(table: &Table, message: &Draft) -> Vec<AccountId> {
    let accounts = with_handles(table, &message.mentions);
    let named = mention::named(&message.caption(), message.extensions.is_formatted(), &accounts);
    message.mentions.iter().copied().filter(|account| !named.contains(account)).collect()
}

/// Gives a draft the mentions of its text, with the handles that the device knows now.
pub(crate) fn resolved(table: &Table, mut draft: Draft, open: Unresolved) -> Draft {
    let handles = handles_for(table, &draft.caption());
    mention::apply(&mut draft, open, &handles);
    draft
}

/// Gives the new text of a queued post its mentions. A forwarded text mentions nobody.
pub(crate) fn rewritten(table: &Table, old: &Draft, mut new: Draft) -> Draft {
    if old.forwarded {
        new.state.unresolved = None;
        return Draft { mentions: Vec::new(), ..new };
    }
    let formatted = old.extensions.is_formatted();
    let kept = beside_text(table, old);
    resolved(
        table,
        new,
        old.state.unresolved.clone().unwrap_or(Unresolved { formatted, kept, ..Unresolved::default() }),
    )
}

/// Gives an edit of a posted message the mentions of its text, read in the format of the
/// message. A forwarded text mentions nobody.
pub(crate) fn with_mentions(table: &Table, message: &Draft, mut edit: Draft) -> Draft {
    if message.forwarded {
        return edit;
    }
    let mut kept = beside_text(table, message);
    if rove_text::has_at(&message.caption()) {
        // Another device has named accounts that this one does not know. The new text decides about
        // them. The last mention of a reply is the author that it answers.
        let answered = if message.refers_to > Seq(0) { message.mentions.last() } else { None };
        kept.retain(|account| Some(account) == answered || !handle_of(table, *account).is_empty());
    }
    edit.extensions = edit.extensions.with_flag(PostExtension::Mentions, true);
    resolved(table, edit, Unresolved { formatted: message.extensions.is_formatted(), kept, ..Unresolved::default() })
}

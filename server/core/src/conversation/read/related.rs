//! Reads the indexes beside the log: related events, edits, threads and expiries.

use std::collections::BTreeSet;

use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::ContentType;

use super::{EventPrefix, StoredEvent, event, row};
use crate::command::Expiry;
use crate::conversation::content::shown_type;
use crate::conversation::rows::{EditedRow, ThreadRow};
use crate::conversation::{ConversationRow, MemberRow, Mention, ReadError, keys};
use crate::store::StateRead;

/// Returns the first `limit` seqs in `after + 1 ..= to` of the events that belong to the messages
/// `first..=last`.
pub fn related(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    (first, last): (Seq, Seq),
    (after, mut to): (Seq, Seq),
    limit: usize,
) -> Result<Vec<Seq>, ReadError> {
    let mut found = BTreeSet::new();
    for target in (first.0..=last.0).map(Seq) {
        let [from, end] = [after, to].map(|seq| keys::reference(partition, id, target, seq.next()));
        store.scan(&from, &end, false, &mut |key, _| {
            let Some(seq) = keys::seq_of(key).filter(|seq| *seq <= to) else { return false };
            found.insert(seq);
            if found.len() > limit {
                to = found.pop_last().unwrap_or(to);
            }
            true
        })?;
    }
    Ok(found.into_iter().collect())
}

/// Returns the last edit of a message. It has no text if the message is erased.
pub fn last_edit(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    message: Seq,
) -> Result<Option<StoredEvent>, ReadError> {
    let Some(EditedRow { last }) = row(store, &keys::edited(partition, id, message))? else { return Ok(None) };
    event(store, partition, id, last)
}

/// Returns a message with the content of its last edit, if `may_see` allows the seq of that edit.
pub fn edited(
    store: &impl StateRead,
    located: (PartitionId, ConversationId),
    message: Event,
    may_see: impl FnOnce(Seq) -> bool,
) -> Result<Event, ReadError> {
    let edit = last_edit(store, located, message.seq)?.filter(|edit| may_see(edit.seq));
    Ok(match edit.map(|edit| edit.decode()).transpose()? {
        Some(Event { kind, content_type, crypto_epoch, body, .. }) if content_type != ContentType::Erased => {
            Event { content_type: shown_type(kind, content_type, &body), crypto_epoch, body, ..message }
        }
        _ => message,
    })
}

/// Returns the root if a message is a reply. Earlier apply versions ignored the extension, so only
/// the reference proves it.
pub fn thread_of(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    message: &Event,
) -> Result<Option<Seq>, ReadError> {
    let Some(root) = message.extensions.thread() else { return Ok(None) };
    Ok(store.get(&keys::reference(partition, id, root, message.seq))?.map(|_| root))
}

/// Returns whether an account follows the thread of a message, which may have no replies yet.
pub fn follows(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    root: Seq,
    account: AccountId,
) -> Result<bool, ReadError> {
    if let Some(thread) = row::<ThreadRow>(store, &keys::thread(partition, id, root))? {
        return Ok(thread.followers.contains(&account));
    }
    let root = event(store, partition, id, root)?.map(|root| EventPrefix::of(&root.body)).transpose()?;
    Ok(root.is_some_and(|root| root.author == account))
}

/// Returns the unread mentions of a member, without those by blocked accounts. If such an account
/// has written the first unread reply of a thread, a later reply takes its place.
pub fn wanted_mentions(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    conversation: &ConversationRow,
    (account, member): (AccountId, &MemberRow),
    has_blocked: &dyn Fn(AccountId) -> bool,
) -> Result<Vec<Mention>, ReadError> {
    if conversation.is_declined_by(account) {
        return Ok(Vec::new());
    }
    let is_wanted = |one: &Mention| one.author != account && !has_blocked(one.author);
    let (mut wanted, blocked): (Vec<_>, Vec<_>) =
        conversation.mentions(account, member).into_iter().partition(is_wanted);
    for first in blocked.iter().filter(|mention| mention.thread != Seq(0)) {
        let thread = row::<ThreadRow>(store, &keys::thread(partition, id, first.thread))?;
        let mut replies = thread.into_iter().flat_map(|thread| thread.replies);
        wanted.extend(replies.find(|reply| reply.seq > first.seq && is_wanted(reply)));
    }
    wanted.sort_by_key(|mention| mention.seq);
    Ok(wanted)
}

/// Returns the messages that have expired and are not erased yet, oldest first, at most `limit`.
pub fn expired(
    store: &impl StateRead,
    partition: PartitionId,
    now_ms: u64,
    limit: usize,
) -> Result<Vec<Expiry>, ReadError> {
    let (from, to) = keys::expiries(partition, now_ms);
    let mut found = Vec::new();
    store.scan(&from, &to, false, &mut |key, _| {
        found.extend(keys::expiry_of(key));
        found.len() < limit
    })?;
    Ok(found)
}

//! Reads the erasures that concern an account.

use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::message::{Erasure, Erasures, JournalCursor, JournalHead, JournalPage};
use rove_protocol::registry::ErasureKind;

use crate::conversation::rows::{Erased, JournalRow};
use crate::conversation::{EARLIER_STAYS, ReadError, View, keys};
use crate::store::StateRead;

/// The erasures after which a response ends. With its last row, it has at most 20 KB.
const ERASURES: usize = 1_024;

/// Returns the end of the journal for an account whose last event has the id `last`.
pub(crate) fn journal_head(View { row, member }: &View, last: MessageId) -> Option<JournalHead> {
    if last == MessageId(0) {
        return None;
    }
    let journal = row.journal()?;
    let is_absent = !member.gets_events();
    // An absent account must not learn of later activity.
    let newest = if is_absent { journal.newest.min(last.max(member.changed)) } else { journal.newest };
    let has_gaps = is_absent || !member.earlier.is_empty() || !member.hidden.is_empty();
    Some(JournalHead::new(newest, if has_gaps { newest } else { journal.unannounced }))
}

/// Answers `GetErasures`.
pub fn erasures(
    store: &impl StateRead,
    partition_of: impl Fn(ConversationId) -> PartitionId,
    account: AccountId,
    cursors: &[JournalCursor],
) -> Result<Erasures, ReadError> {
    let mut pages = Vec::new();
    let mut budget = ERASURES;
    for cursor in cursors {
        pages.push(page(store, partition_of(cursor.conversation), account, *cursor, &mut budget)?);
        if budget == 0 {
            break;
        }
    }
    Ok(Erasures::new(pages.into()))
}

fn page(
    store: &impl StateRead,
    partition: PartitionId,
    account: AccountId,
    JournalCursor { conversation: id, after, .. }: JournalCursor,
    budget: &mut usize,
) -> Result<JournalPage, ReadError> {
    let mut until = after;
    let mut found = Vec::<Erasure>::new();
    if let Some(view) = View::read(store, partition, id, account)?.filter(|view| view.end() > Seq(0))
        && let Some(head) = journal_head(&view, view.newest(store, partition, id)?).filter(|head| head.newest > after)
    {
        until = head.newest;
        let [from, to] = [after, until].map(|change| keys::journal(partition, id, MessageId(change.0 + 1)));
        super::all::<JournalRow>(store, (from, to), &mut |key, row| {
            *budget = budget.saturating_sub(row.erased.len());
            for erasure in row.erased.into_iter().filter_map(|erased| shown(&view, erased)) {
                // A purge includes earlier ones, and an edit the earlier edits of its message.
                found.retain(|earlier| !includes(erasure, *earlier));
                found.push(erasure);
            }
            if *budget == 0
                && let Some(change) = keys::seq_of(key)
            {
                until = MessageId(change.0);
            }
            *budget > 0
        })?;
    }
    Ok(JournalPage::new(id, until, found.into()))
}

fn includes(later: Erasure, earlier: Erasure) -> bool {
    later.kind == earlier.kind
        && (later.seq == earlier.seq || (later.kind == ErasureKind::Purged && later.seq > earlier.seq))
}

/// Returns an erasure if a device of the account may have the text.
fn shown(view: &View, erased: Erased) -> Option<Erasure> {
    let member = &view.member;
    let end = view.end();
    let (first, _) = erased.seqs();
    // The row may have forgotten older stays.
    let may_have = member.was_present(first) || member.may_see(first) || member.earlier.len() >= EARLIER_STAYS;
    Some(match erased {
        _ if first > end => return None,
        Erased::Purged(_, last) => Erasure::new(ErasureKind::Purged, last.min(end), Seq(0)),
        _ if !may_have => return None,
        Erased::Deleted(seq) => Erasure::new(ErasureKind::Deleted, seq, Seq(0)),
        Erased::Edited { message, edit } if member.may_see(edit) => Erasure::new(ErasureKind::Edited, message, edit),
        Erased::Edited { message, edit } => Erasure::new(ErasureKind::EditedUnseen, message, edit.min(end.next())),
    })
}

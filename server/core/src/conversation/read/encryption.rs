//! Reads the roster and the commits of an encrypted conversation. The inner error of each result is
//! the code of the response.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PartitionId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{FetchCommit, FoundCommit, FoundWelcome, Roster};
use rove_protocol::registry::ErrorCode;

use super::{all, row};
use crate::command::Actor;
use crate::conversation::rows::{CommitPartRow, CommitRow, LeavesRow, RosterRow};
use crate::conversation::{MemberRow, ReadError, View, keys};
use crate::store::StateRead;

type Answer<T> = Result<Result<T, ErrorCode>, ReadError>;

/// Returns the numbers of a roster for a member, and the accounts of the roster, ascending.
/// [`roster_page`](crate::directory::roster_page) adds their leaves.
pub fn roster(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    account: AccountId,
) -> Answer<(Roster, Vec<AccountId>)> {
    let Some(view) = View::read(store, partition, id, account)? else { return Ok(Err(ErrorCode::NotFound)) };
    if !view.member.is_member() {
        return Ok(Err(ErrorCode::Forbidden));
    }
    let Some(encryption) = view.row.encryption() else { return Ok(Err(ErrorCode::InvalidArgument)) };
    let members: Option<RosterRow> = row(store, &keys::roster(partition, id))?;
    let members = members.ok_or(ReadError::Inconsistent("a roster is missing"))?;
    let number = members.number(|account| row(store, &keys::leaves(partition, account)))?;
    let roster =
        Roster::new(encryption.epoch, number, encryption.roster == number, view.end(), Vec::new().into(), false);
    Ok(Ok((roster, members.accounts)))
}

/// Answers `FetchCommit`.
pub fn fetch_commit(
    store: &impl StateRead,
    partition: PartitionId,
    actor: Actor,
    fetch: &FetchCommit,
) -> Answer<FoundCommit> {
    fetch_record(store, partition, actor, fetch, |welcomed| welcomed.contains(&actor.device))
}

/// Answers `FetchWelcome`. Only the secrets of a welcomed key package open the answer.
pub fn fetch_welcome(
    store: &impl StateRead,
    partition: PartitionId,
    actor: Actor,
    fetch: &FetchCommit,
) -> Answer<FoundCommit> {
    fetch_record(store, partition, actor, fetch, |welcomed| !welcomed.is_empty())
}

fn fetch_record(
    store: &impl StateRead,
    partition: PartitionId,
    actor: Actor,
    fetch: &FetchCommit,
    wants_welcome: impl FnOnce(&[DeviceId]) -> bool,
) -> Answer<FoundCommit> {
    let id = fetch.conversation;
    let offset = fetch.offset as usize;
    let Some(view) = View::read(store, partition, id, actor.account)? else { return Ok(Err(ErrorCode::NotFound)) };
    let range = (Seq(fetch.after.0.saturating_add(1)), fetch.until.min(view.row.head));
    let Some(seq) = first(store, &view.member, range, |seq| keys::commit(partition, id, seq))? else {
        return Ok(Ok(FoundCommit::new(Seq(0), MessageId(0), AccountId(0), DeviceId(0), 0, Bytes::new())));
    };
    let commit: Option<CommitRow> = row(store, &keys::commit(partition, id, seq))?;
    let commit = commit.ok_or(ReadError::Inconsistent("a commit's row is missing"))?;
    let is_welcome = wants_welcome(&commit.welcomed);
    let size = commit.sizes[usize::from(is_welcome)];
    if fetch.offset >= size {
        return Ok(Err(ErrorCode::InvalidArgument));
    }
    let key = keys::commit_part(partition, id, seq, is_welcome, offset / limits::COMMIT_PART);
    let part = row::<CommitPartRow>(store, &key)?.filter(|part| part.bytes.len() > offset % limits::COMMIT_PART);
    let bytes = part.ok_or(ReadError::Inconsistent("a part of a commit is missing"))?.bytes;
    let bytes = bytes.slice(offset % limits::COMMIT_PART..);
    Ok(Ok(FoundCommit::new(seq, commit.message_id, commit.author, commit.device, size, bytes)))
}

/// Answers `FindWelcome`.
pub fn find_welcome(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    actor: Actor,
) -> Answer<FoundWelcome> {
    let Some(view) = View::read(store, partition, id, actor.account)? else { return Ok(Err(ErrorCode::NotFound)) };
    let log = (Seq(1), view.row.head);
    let commit = first(store, &view.member, log, |seq| keys::commit(partition, id, seq))?;
    let welcome = first(store, &view.member, log, |seq| keys::welcome(partition, id, actor.device, seq))?;
    Ok(Ok(FoundWelcome::new(commit.unwrap_or_default(), welcome.unwrap_or_default(), view.end())))
}

/// Returns the first seq in `from..=to` that has a row, and at which the account was a member.
fn first(
    store: &impl StateRead,
    member: &MemberRow,
    (from, to): (Seq, Seq),
    key_of: impl Fn(Seq) -> Vec<u8>,
) -> Result<Option<Seq>, ReadError> {
    let mut found = None;
    for (joined, left) in member.earlier.iter().copied().chain([(member.joined, member.left.unwrap_or(to))]) {
        store.scan(&key_of(joined.max(from)), &key_of(left.min(to).next()), false, &mut |key, _| {
            found = keys::seq_of(key);
            false
        })?;
        if found.is_some() {
            break;
        }
    }
    Ok(found)
}

/// Visits the newest gate about the leaves of each account: its number, and whether there are any.
pub(crate) fn leaf_gates(
    store: &impl StateRead,
    partition: PartitionId,
    visit: &mut dyn FnMut(AccountId, u64, bool),
) -> Result<(), ReadError> {
    all(store, keys::all_leaves(partition), &mut |key, LeavesRow { number, has_any, .. }| {
        if let Some(account) = keys::account_of_member(key) {
            visit(account, number, has_any);
        }
        true
    })
}

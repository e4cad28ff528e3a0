//! Reads which files a partition keeps, and who may upload and download them.

use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::Right;
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind};

use super::{all, conversation, event, member, row};
use crate::apply_version::SECOND_RELEASE;
use crate::conversation::files::files_of;
use crate::conversation::rows::UsedRow;
use crate::conversation::{FileRow, ReadError, keys};
use crate::store::StateRead;

/// A file that the voters must keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeldFile {
    pub conversation: ConversationId,
    pub file: FileRef,
    /// See [`FileRow::time_ms`].
    pub time_ms: u64,
}

/// Returns the row of a file. `None` if no message, open report or picture holds the file.
pub fn file(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    sha256: FileHash,
) -> Result<Option<FileRow>, ReadError> {
    row(store, &keys::file(partition, id, sha256))
}

/// Returns the files of a partition after a file, ascending by conversation and hash, at most
/// `limit`.
pub fn files(
    store: &impl StateRead,
    partition: PartitionId,
    after: Option<(ConversationId, FileHash)>,
    limit: usize,
) -> Result<Vec<HeldFile>, ReadError> {
    let mut found = Vec::new();
    all(store, keys::files(partition, after), &mut |key, FileRow { size, time_ms, .. }| {
        let held = |(conversation, sha256)| HeldFile { conversation, file: FileRef { sha256, size }, time_ms };
        if limit > 0 {
            found.extend(keys::file_of(key).map(held));
        }
        found.len() < limit
    })?;
    Ok(found)
}

/// Returns the size of the files in an account's messages in this partition.
pub fn used(store: &impl StateRead, partition: PartitionId, account: AccountId) -> Result<u64, ReadError> {
    Ok(row::<UsedRow>(store, &keys::used(partition, account))?.unwrap_or_default().bytes)
}

/// Checks that an account could use an upload, for a message or for the group's picture.
///
/// An account that the other one blocks may upload, because a refusal would reveal the block.
pub fn may_upload(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    account: AccountId,
) -> Result<Result<(), ErrorCode>, ReadError> {
    let (Some(row), Some(member)) = (conversation(store, partition, id)?, member(store, partition, id, account)?)
    else {
        return Ok(Err(ErrorCode::NotFound));
    };
    let member = row.effective(member);
    let may_set_picture = row.kind != ConversationKind::Direct && row.allows(Right::Edit, member.role);
    let is_wanted = row.asker() != Some(account) && !row.lacks_consent(account, EventKind::Message);
    if !(is_wanted && (row.allows(Right::Post, member.role) || may_set_picture)) {
        return Ok(Err(ErrorCode::Forbidden));
    }
    let has_files = super::partition(store, partition)?.is_some_and(|row| row.apply_version >= SECOND_RELEASE);
    Ok(if has_files { Ok(()) } else { Err(ErrorCode::Unavailable) })
}

/// Returns a file if the account may see the message at `seq`, and that message names the file. Seq
/// 0 is the group's present picture, which only present members see.
pub fn visible_file(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    account: AccountId,
    seq: Seq,
    sha256: FileHash,
) -> Result<Option<FileRef>, ReadError> {
    let Some(member) = member(store, partition, id, account)? else { return Ok(None) };
    if conversation(store, partition, id)?.is_some_and(|row| row.is_deleted()) {
        return Ok(None);
    }
    if seq == Seq(0) {
        let picture = file(store, partition, id, sha256)?.filter(|row| row.is_picture && member.is_member());
        return Ok(picture.map(|row| FileRef { sha256, size: row.size }));
    }
    let stored = match event(store, partition, id, seq)? {
        Some(stored) if member.may_see(seq) => stored,
        _ => return Ok(None),
    };
    // A later member may see the seq of an edit, but not its message.
    let message = Some(stored.decode()?).filter(|event| event.kind == EventKind::Message);
    Ok(message.and_then(|message| files_of(&message).into_iter().find(|file| file.sha256 == sha256)))
}

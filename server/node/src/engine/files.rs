//! Answers who may upload and download a file, and sets avatars.
//!
//! A replica may lag, so every denial is confirmed by a linearizable read
//! (decision "Stale replicas never deny").

use rove_core::command::Actor;
use rove_core::conversation::{ReadError, read};
use rove_core::directory::{DirectoryCommand, DirectoryOutcome};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::AvatarId;
use rove_protocol::registry::ErrorCode;

use super::error::CallError;
use super::handle::Node;

impl Node {
    /// Checks that an account may upload a file to a conversation. See [`read::may_upload`].
    pub async fn may_upload(&self, conversation: ConversationId, account: AccountId) -> Result<(), ErrorCode> {
        let partition = self.partition_of(conversation);
        let read = self.read_linearizable(
            partition,
            |found| matches!(found, Ok(Err(_))),
            move |state| read::may_upload(state, partition, conversation, account),
        );
        result(read.await)?
    }

    /// Returns a file that an account may download or forward. See [`read::visible_file`].
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] both if the file does not exist and if the account may not see it.
    pub async fn visible_file(
        &self,
        conversation: ConversationId,
        account: AccountId,
        seq: Seq,
        sha256: FileHash,
    ) -> Result<FileRef, ErrorCode> {
        let partition = self.partition_of(conversation);
        let read = self.read_linearizable(
            partition,
            |found| matches!(found, Ok(None)),
            move |state| read::visible_file(state, partition, conversation, account, seq, sha256),
        );
        result(read.await)?.ok_or(ErrorCode::NotFound)
    }

    /// Returns the size of the files in all messages of an account, as far as this node has applied
    /// them.
    pub async fn used_bytes(&self, account: AccountId) -> Result<u64, ErrorCode> {
        let mut partitions = (1..=self.partitions()).map(PartitionId);
        let read = self.read(move |state| {
            partitions.try_fold(0u64, |sum, partition| {
                Ok::<_, ReadError>(sum.saturating_add(read::used(state, partition, account)?))
            })
        });
        result(read.await)
    }

    /// Returns the present avatar of an account, if it has this id.
    pub async fn avatar(&self, account: AccountId, id: AvatarId) -> Result<FileRef, ErrorCode> {
        let read = self.read_directory_linearizable(
            |found| matches!(found, Ok(None)),
            move |rows| rows.avatar(account).map(|avatar| avatar.filter(|file| AvatarId::of(file.sha256) == id)),
        );
        result(read.await)?.ok_or(ErrorCode::NotFound)
    }

    /// Sets or removes an avatar. A majority of the directory's voters must have the file.
    pub async fn set_avatar(&self, actor: Actor, avatar: Option<FileRef>) -> Result<(), ErrorCode> {
        match self.run(&DirectoryCommand::SetAvatar { actor, avatar }).await.map_err(CallError::code)? {
            DirectoryOutcome::Failed(code) => Err(code),
            _ => Ok(()),
        }
    }
}

fn result<T>(read: Result<Result<T, impl std::fmt::Display>, CallError>) -> Result<T, ErrorCode> {
    read.map_err(CallError::code)?.map_err(|error| {
        tracing::error!(%error, "the rows of a file could not be read");
        ErrorCode::Internal
    })
}

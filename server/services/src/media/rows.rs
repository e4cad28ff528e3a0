//! Reads the rows of files from the state of this node, for conversations and avatars alike.

use rove_core::cluster::placement::DIRECTORY;
use rove_core::conversation::read;
use rove_core::media::Scope;
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, PartitionId};

use super::disk::Found;
use super::{Media, MediaError};

/// Rows in one read: about a millisecond of a thread of the read pool.
pub(super) const PAGE: usize = 512;

fn unreadable(error: impl std::fmt::Display) -> MediaError {
    tracing::error!(%error, "the rows of files cannot be read");
    MediaError::Unavailable
}

impl Media {
    /// Returns whether a message, a report or a profile still holds the file.
    pub async fn is_posted(&self, scope: Scope, file: FileRef) -> Result<bool, MediaError> {
        Ok(self.row(scope, file.sha256).await?.is_some())
    }

    /// Returns the file if the state has a row for it.
    pub(super) async fn row(&self, scope: Scope, sha256: FileHash) -> Result<Option<FileRef>, MediaError> {
        let node = &self.0.node;
        let partition = self.partition(scope);
        Ok(match scope {
            Scope::Conversation(conversation) => {
                let row = node.read(move |state| read::file(state, partition, conversation, sha256)).await?;
                row.map_err(unreadable)?.map(|row| FileRef { sha256, size: row.size })
            }
            Scope::Avatar(account) => {
                let row = node.read_directory(move |rows| rows.avatar(account)).await?;
                row.map_err(unreadable)?.filter(|file| file.sha256 == sha256)
            }
        })
    }

    /// Returns for each file whether the state has a row for it, with one read of each store.
    pub(super) async fn have_rows(&self, files: &[Found]) -> Result<Vec<bool>, MediaError> {
        let located = |found: &Found| (self.partition(found.scope), found.scope, found.file.sha256);
        let all_located: Vec<_> = files.iter().map(located).collect();
        let same = all_located.clone();
        let of_messages = self.0.node.read(move |state| {
            let has_row = |(partition, scope, sha256)| match scope {
                Scope::Conversation(id) => read::file(state, partition, id, sha256).map(|row| row.is_some()),
                Scope::Avatar(_) => Ok(false),
            };
            same.into_iter().map(has_row).collect::<Result<Vec<_>, _>>()
        });
        let of_messages = of_messages.await?.map_err(unreadable)?;
        let all = self.0.node.read_directory(move |rows| {
            let has_row = |((_, scope, sha256), has_row): ((PartitionId, Scope, FileHash), bool)| match scope {
                Scope::Conversation(_) => Ok(has_row),
                Scope::Avatar(account) => rows.avatar(account).map(|row| row.is_some_and(|row| row.sha256 == sha256)),
            };
            all_located.into_iter().zip(of_messages).map(has_row).collect::<Result<Vec<_>, _>>()
        });
        all.await?.map_err(unreadable)
    }

    /// Returns the next files of a partition. The list is empty after the last one.
    pub(super) async fn rows(
        &self,
        partition: PartitionId,
        after: Option<(Scope, FileRef)>,
    ) -> Result<Vec<(Scope, FileRef)>, MediaError> {
        let (conversation, account) = match after {
            Some((Scope::Conversation(conversation), file)) => (Some((conversation, file.sha256)), AccountId(0)),
            Some((Scope::Avatar(account), _)) => (None, account),
            None => (None, AccountId(0)),
        };
        Ok(if partition == DIRECTORY {
            let rows = self.0.node.read_directory(move |rows| rows.avatars(account, PAGE)).await?;
            rows.map_err(unreadable)?.into_iter().map(|(account, file)| (Scope::Avatar(account), file)).collect()
        } else {
            let rows = self.0.node.read(move |state| read::files(state, partition, conversation, PAGE)).await?;
            rows.map_err(unreadable)?.into_iter().map(|row| (Scope::Conversation(row.conversation), row.file)).collect()
        })
    }

    /// Returns whether the state has the conversation or the account.
    pub(super) async fn is_known(&self, scope: Scope) -> Result<bool, MediaError> {
        let node = &self.0.node;
        let partition = self.partition(scope);
        Ok(match scope {
            Scope::Conversation(conversation) => {
                let row = node.read(move |state| read::conversation(state, partition, conversation)).await?;
                row.map_err(unreadable)?.is_some()
            }
            Scope::Avatar(account) => {
                node.read_directory(move |rows| rows.account(account)).await?.map_err(unreadable)?.is_some()
            }
        })
    }
}

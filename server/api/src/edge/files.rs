//! Asks the voters for the files of a command before it is proposed, and reads group pictures.

use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use futures::TryStreamExt as _;
use futures::future::BoxFuture;
use rove_core::command::FileCheck;
use rove_core::conversation::read;
use rove_protocol::file::{FileRef, GroupPicture, segments};
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::FileLimits;
use rove_protocol::registry::ErrorCode;
use rove_server_services::media::cipher::FileCipher;
use rove_server_services::media::{Media, Scope};

use super::requests::control::ANSWER_WITHIN;
use super::session::Session;

/// The service that stores uploads.
pub trait Uploads: Debug + Send + Sync {
    /// Returns whether this account has uploaded all these files to the conversation, and a
    /// majority of the voters has them. `None` if the voters cannot be asked.
    fn are_stored(
        &self,
        conversation: ConversationId,
        account: AccountId,
        files: Vec<FileRef>,
    ) -> BoxFuture<'_, Option<bool>>;

    /// Returns the whole ciphertext of a small file. `None` if it cannot be read.
    fn ciphertext(&self, conversation: ConversationId, file: FileRef) -> BoxFuture<'_, Option<Vec<u8>>>;

    /// Returns the sizes above which every upload is refused.
    fn limits(&self) -> FileLimits;
}

impl Uploads for Media {
    fn are_stored(&self, id: ConversationId, account: AccountId, files: Vec<FileRef>) -> BoxFuture<'_, Option<bool>> {
        Box::pin(async move { self.hold(id, account, &files).await.ok() })
    }

    fn ciphertext(&self, id: ConversationId, file: FileRef) -> BoxFuture<'_, Option<Vec<u8>>> {
        Box::pin(async move {
            let chunks = self.read(Scope::Conversation(id), file, 0..file.size).await.ok()?;
            Some(chunks.try_collect::<Vec<Bytes>>().await.ok()?.concat())
        })
    }

    fn limits(&self) -> FileLimits {
        let config = self.config();
        // All files of a message are unposted at the same time.
        let file_mib = config.max_file_mib.min(config.unposted_mib).min(config.account_mib);
        FileLimits::new(file_mib << 20, config.unposted_mib << 20)
    }
}

pub(super) async fn check(
    session: Arc<Session>,
    conversation: ConversationId,
    files: Vec<FileRef>,
) -> Result<FileCheck, ErrorCode> {
    // Read first: the answer may not reflect any later entry.
    let row = read::partition(session.node.state(), session.node.partition_of(conversation));
    let applied = row.map_err(|_| ErrorCode::Unavailable)?.map_or(0, |row| row.applied);
    let Some(uploads) = &session.edge.config.uploads else { return Ok(FileCheck { applied, stored: false }) };
    let asked = tokio::time::timeout(ANSWER_WITHIN, uploads.are_stored(conversation, session.account(), files));
    Ok(FileCheck { applied, stored: asked.await.ok().flatten().ok_or(ErrorCode::Unavailable)? })
}

/// Returns the decrypted picture of a group. `None` if it cannot be read, or its key is wrong.
pub(super) async fn read_picture(session: &Session, id: ConversationId, picture: GroupPicture) -> Option<Vec<u8>> {
    let read = session.edge.config.uploads.as_ref()?.ciphertext(id, picture.file);
    let mut sealed = tokio::time::timeout(ANSWER_WITHIN, read).await.ok()??;
    let cipher = FileCipher::new(picture.key, segments::plain_size(picture.file.size)?).ok()?;
    let mut plain = Vec::new();
    for (index, segment) in (0..).zip(sealed.chunks_mut(FileCipher::SEALED_SEGMENT)) {
        plain.extend_from_slice(cipher.open(index, segment).ok()?);
    }
    Some(plain)
}

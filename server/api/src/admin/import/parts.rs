//! Adds imported messages and their files to a conversation.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::response::Response;
use bytes::Bytes;
use http::StatusCode;
use rove_core::command::import::{Import, Imported, Readers, Step, Target};
use rove_core::command::{ConversationCommand, ConversationOutcome, FileCheck};
use rove_core::conversation::read;
use rove_core::directory::DirectoryError;
use rove_core::policy::{MixedBackends, common_backend};
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, ConversationId, PostNo, WriterId};
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::Node;
use rove_server_services::media::{Media, MediaError, Scope, Upload};
use serde::{Deserialize, Serialize};

use super::{Attempt, invalid, retried};
use crate::admin::server::failure;
use crate::edge::Hub;

#[derive(Clone)]
pub(super) struct Importer {
    pub(super) node: Node,
    pub(super) media: Media,
    pub(super) hub: Arc<Hub>,
}

/// The result of a request with an [`Import`].
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Added {
    #[serde(flatten)]
    pub posts: Imported,
    pub files: u64,
}

/// Asks whether an import would still add a message.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Wanted {
    pub conversation: ConversationId,
    pub writer: WriterId,
    /// `None` if the message is added even after newer events.
    pub time_ms: Option<u64>,
}

/// The length of the largest ciphertext that the node takes.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct FileLimit {
    pub bytes: u64,
}

pub(super) async fn is_wanted(State(this): State<Importer>, Json(asked): Json<Wanted>) -> Result<Json<bool>, Response> {
    retried(|| this.is_wanted(asked)).await.map(Json)
}

pub(super) async fn file_limit(State(this): State<Importer>) -> Json<FileLimit> {
    let config = this.media.config();
    Json(FileLimit { bytes: config.max_file_mib.min(config.unposted_mib) << 20 })
}

/// Stores a chunk of an upload.
pub(super) async fn add_chunk(
    State(this): State<Importer>,
    Path((conversation, account, sha256, size, offset)): Path<(String, u64, String, u64, u64)>,
    chunk: Bytes,
) -> Result<Json<()>, Response> {
    let Ok(conversation) = conversation.parse() else { return Err(invalid()) };
    let Ok(sha256) = sha256.parse() else { return Err(invalid()) };
    let scope = Scope::Conversation(conversation);
    let file = FileRef { sha256, size };
    let upload = Upload { scope, file, account: AccountId(account) };
    let stored = retried(|| this.add_chunk(upload, offset, &chunk)).await?;
    stored.map(Json).map_err(|error| failure(StatusCode::CONFLICT, format!("a file cannot be stored: {error}")))
}

/// Answers `null` if the conversation exists, and this import has not created it.
pub(super) async fn add(
    State(this): State<Importer>,
    Json(import): Json<Import>,
) -> Result<Json<Option<Added>>, Response> {
    add_with(this, import, false).await
}

/// Like [`add`], but a group that it creates shares its history with new members.
pub(super) async fn add_shared(
    State(this): State<Importer>,
    Json(import): Json<Import>,
) -> Result<Json<Option<Added>>, Response> {
    add_with(this, import, true).await
}

async fn add_with(this: Importer, import: Import, is_shared: bool) -> Result<Json<Option<Added>>, Response> {
    if !import.is_valid() {
        return Err(invalid());
    }
    let id = import.conversation();
    let mut added = Added::default();
    let backend = retried(|| this.backend_of(&import)).await?.map_err(|MixedBackends| {
        let why = "a conversation has the users of several backends; give `--same` the users of one backend, or set \
                   policy.cross_backends";
        failure(StatusCode::CONFLICT, why)
    })?;
    let mut readers = retried(|| this.readers(id, None)).await?;
    for part in import.split(&readers.1) {
        let present = retried(|| this.readers(id, Some(&readers))).await?;
        readers = present;
        let Some(posts) = retried(|| this.propose(&part, &readers.1, is_shared, backend)).await? else {
            return Ok(Json(None));
        };
        added.posts += posts;
        added.files += retried(|| this.end_uploads(&part)).await?;
    }
    Ok(Json(Some(added)))
}

impl Importer {
    async fn is_wanted(&self, Wanted { conversation: id, writer, time_ms }: Wanted) -> Attempt<bool> {
        let partition = self.node.partition_of(id);
        self.node.catch_up(partition).await?;
        let row = self.node.read(move |state| read::conversation(state, partition, id)).await??;
        let is_late = time_ms.zip(row).is_some_and(|(time_ms, row)| time_ms < row.last_event_time_ms);
        let last = self.node.read(move |state| read::last_post_no(state, partition, id, writer)).await??;
        Ok(!is_late && last == PostNo(0))
    }

    /// The inner error is permanent.
    async fn add_chunk(&self, upload: Upload, offset: u64, chunk: &Bytes) -> Attempt<Result<(), MediaError>> {
        let from = |stored: u64| {
            let skipped = usize::try_from(stored - offset).unwrap_or(usize::MAX).min(chunk.len());
            self.media.append(upload, stored, futures::stream::iter([Ok::<_, Infallible>(chunk.slice(skipped..))]))
        };
        let result = match from(offset).await {
            // An earlier attempt has stored some of the chunk.
            Err(MediaError::WrongOffset(stored)) if stored > offset => from(stored).await,
            result => result,
        };
        match result {
            Err(error @ (MediaError::Unavailable | MediaError::Interrupted)) => Err(error.into()),
            result => Ok(result.map(drop)),
        }
    }

    /// Returns the members and their number. They are listed only if this number differs from that
    /// of `known`, because the list passes over all recent versions of each row.
    async fn readers(&self, id: ConversationId, known: Option<&(u32, Readers)>) -> Attempt<(u32, Readers)> {
        let partition = self.node.partition_of(id);
        let row = self.node.read(move |state| read::conversation(state, partition, id)).await??;
        let count = row.map_or(0, |row| row.member_count);
        if let Some(known) = known.filter(|known| known.0 == count) {
            return Ok(known.clone());
        }
        let list = self.node.read(move |state| read::members(state, partition, id, AccountId(0), usize::MAX));
        Ok((count, list.await??.into_iter().map(|(account, _)| account).collect()))
    }

    /// Returns the backend whose users take part in the conversation.
    async fn backend_of(&self, import: &Import) -> Attempt<Result<Option<AccountId>, MixedBackends>> {
        let id = import.conversation();
        let partition = self.node.partition_of(id);
        let row = self.node.read(move |state| read::conversation(state, partition, id)).await??;
        let mut accounts = vec![import.creator];
        accounts.extend(if let Target::Direct { peer } = import.target { Some(peer) } else { None });
        accounts.extend(import.members.iter().map(|(account, _)| *account));
        self.node.catch_up_directory().await?;
        let backends = self.node.read_directory(move |rows| -> Result<Vec<_>, DirectoryError> {
            accounts.into_iter().map(|account| Ok(rows.app_user_of(account)?.map(|user| user.backend))).collect()
        });
        let owner = row.and_then(|row| row.backend());
        Ok(common_backend(self.hub.policy(), std::iter::once(owner).chain(backends.await??)))
    }

    async fn propose(
        &self,
        import: &Import,
        readers: &Readers,
        is_shared: bool,
        backend: Option<AccountId>,
    ) -> Attempt<Option<Imported>> {
        let partition = self.node.partition_of(import.conversation());
        let mut command = ConversationCommand::Import { import: Box::new(import.clone()), readers: readers.clone() };
        if import.files().next().is_some() {
            command = ConversationCommand::WithFiles { check: self.hold(import).await?, command: Box::new(command) };
        }
        if is_shared {
            command = ConversationCommand::WithHistory { command: Box::new(command) };
        }
        if let Some(backend) = backend {
            command = ConversationCommand::OfBackend { backend, command: Box::new(command) };
        }
        match self.node.run_in(partition, &command).await? {
            ConversationOutcome::Imported(imported) => Ok(Some(imported)),
            ConversationOutcome::Failed(ErrorCode::NameTaken) => Ok(None),
            ConversationOutcome::Failed(ErrorCode::FileMissing) => Err("too few nodes have an uploaded file".into()),
            _ => Err(format!("partition {partition} is not available").into()),
        }
    }

    /// Makes the voters keep the files of an import.
    async fn hold(&self, import: &Import) -> Attempt<FileCheck> {
        let conversation = import.conversation();
        let mut stored = true;
        let partition = self.node.partition_of(conversation);
        // Read first: the answer may not reflect any later entry.
        let applied =
            self.node.read(move |state| read::partition(state, partition)).await??.map_or(0, |row| row.applied);
        for step in &import.steps {
            let Step::Files { post, files, .. } = step else { continue };
            // If an earlier attempt was applied, the uploads have ended, and the post is a repeat.
            stored &= self.media.hold(conversation, post.author, files).await?
                || !self.is_wanted(Wanted { conversation, writer: post.writer, time_ms: None }).await?;
        }
        Ok(FileCheck { applied, stored })
    }

    /// Cancels the uploads of skipped messages. Returns the number of the other files.
    async fn end_uploads(&self, import: &Import) -> Attempt<u64> {
        let id = import.conversation();
        let mut posted = 0;
        for step in &import.steps {
            let Step::Files { post, files, .. } = step else { continue };
            self.node.catch_up(self.node.partition_of(id)).await?;
            for file in files {
                if self.media.is_posted(Scope::Conversation(id), *file).await? {
                    posted += 1;
                } else {
                    self.media.cancel(Scope::Conversation(id), post.author, file.sha256).await;
                }
            }
        }
        Ok(posted)
    }
}

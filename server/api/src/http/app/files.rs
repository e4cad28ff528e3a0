//! The files of a backend's conversations. The node encrypts and decrypts them.

use axum::Json;
use axum::body::Body;
use axum::response::Response;
use http::StatusCode;
use http::request::Parts;
use rove_core::command::FileCheck;
use rove_core::conversation::read;
use rove_core::directory::Digest;
use rove_import::media::FIRST_BYTES;
use rove_import::model::Attachment;
use rove_protocol::file::{Attachments, FileInfo, FileKey, FileRef};
use rove_protocol::ids::ConversationId;
use rove_protocol::limits;
use rove_protocol::message::Body as _;
use rove_protocol::registry::ErrorCode;
use rove_server_services::backend::file_id::FileId;
use rove_server_services::media::Scope;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::Backend;
use super::input::Segments;
use super::place::{KeyPath, Place};
use crate::http::api::Peer;
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Parameters, page_cursor, switch};
use crate::http::files::plain;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct FilePath {
    /// The `id` of a file in a message, an event, a check or a report.
    file: String,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct DownloadQuery {
    /// Return the JPEG that apps show first. The sender makes it, so it may differ from the file.
    #[serde(default, deserialize_with = "switch")]
    preview: bool,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct UploadQuery {
    /// The name that members see.
    #[param(min_length = 1, example = "invoice.pdf")]
    name: String,
    /// The width of a picture or video in pixels, so that apps can reserve its space.
    #[serde(default, deserialize_with = "page_cursor")]
    width: Option<u16>,
    #[serde(default, deserialize_with = "page_cursor")]
    height: Option<u16>,
}

/// The content of a file.
#[derive(ToSchema)]
#[schema(value_type = String, format = Binary)]
#[allow(dead_code, reason = "only the OpenAPI document uses it")]
struct FileBytes(Vec<u8>);

/// A file that a majority of the nodes has. It can be posted once, within seven days.
#[derive(Serialize, ToSchema)]
pub(super) struct UploadedFile {
    /// The value for `files` of a message in this conversation.
    id: String,
    name: String,
    /// As the first bytes of the file show it.
    media_type: String,
    size: u64,
}

/// Uploads a file of at most 25 MiB for a message. A retry returns the same id.
#[utoipa::path(post, path = "/v1/app/conversations/{key}/files", operation_id = "upload_app_file",
    security(("key" = ["post"])), params(KeyPath, UploadQuery),
    request_body(content((inline(FileBytes) = "application/octet-stream"))),
    responses((status = 201, description = "The file is stored", body = UploadedFile)))]
pub(super) async fn upload_file(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    Parameters(UploadQuery { name, width, height }): Parameters<UploadQuery>,
    head: Parts,
    body: Body,
) -> Result<(StatusCode, Json<UploadedFile>), ApiError> {
    if name.trim().is_empty() {
        return Err(ApiError::invalid("name: give the name of the file"));
    }
    let declared = head.headers.get(http::header::CONTENT_TYPE);
    if declared.is_some_and(|value| value.as_bytes().starts_with(b"multipart/form-data")) {
        return Err(ApiError::invalid(
            "the body must be the file itself, not a form; with curl, use --data-binary @FILE",
        ));
    }
    let conversation = backend.place(&key).await?.id;
    let bytes = axum::body::to_bytes(body, usize::MAX).await.map_err(|error| ApiError::invalid(error.to_string()))?;
    let [width, height] = [width, height].map(|pixels| pixels.unwrap_or_default().into());
    let attachment = Attachment { name, width, height, ..Attachment::default() };
    let info = attachment.info(&bytes[..bytes.len().min(FIRST_BYTES)]);
    // The key follows from the content, so that a retry gives the same message. The secret of the
    // API key keeps an object store from testing a guess of the content.
    let salt = backend.key.key.0;
    let content = bytes.clone();
    let digest =
        tokio::task::spawn_blocking(move || Digest::of_parts(&[b"file key", &salt, &conversation.0, &content]));
    let key = FileKey(digest.await.map_err(|error| ApiError::internal(&error))?.0);
    let info = FileInfo { key, size: bytes.len() as u64, ..info };
    let file = plain::upload(&backend.api, conversation, backend.account(), key, bytes).await?;
    let id = FileId { conversation, uploader: backend.account(), file, info: info.clone() }.to_string();
    Ok((StatusCode::CREATED, Json(UploadedFile { id, name: info.name, media_type: info.media_type, size: info.size })))
}

/// Returns the decrypted content of a file, also while its post waits for the moderation webhook.
#[utoipa::path(get, path = "/v1/app/files/{file}", operation_id = "download_app_file", security(("key" = ["read"])),
    params(FilePath, DownloadQuery),
    responses((status = 200, description = "The content", content((inline(FileBytes) = "application/octet-stream"))),
        (status = 422, description = "The sender's key does not decrypt the file", body = ErrorBody)))]
pub(super) async fn download_file(
    backend: Backend,
    Peer(from): Peer,
    Segments(FilePath { file }): Segments<FilePath>,
    Parameters(DownloadQuery { preview }): Parameters<DownloadQuery>,
    head: Parts,
) -> Result<Response, ApiError> {
    let id = FileId::parse(&file).ok_or_else(|| ApiError::invalid("file: give the `id` of a file"))?;
    backend.note("conversation", &id.conversation.to_string());
    backend.note("sha256", &id.file.sha256.to_string());
    let missing =
        || ApiError::new(ErrorCode::NotFound, "file: this back end has no such file; it may have been deleted");
    // A report keeps its files after the deletion of their conversation.
    let conversation = id.conversation;
    let partition = backend.api.node().partition_of(conversation);
    backend.api.node().catch_up(partition).await?;
    let row = backend.state(move |state| read::conversation(state, partition, conversation)).await?;
    row.filter(|row| row.backend() == Some(backend.account())).ok_or_else(missing)?;
    let response = plain::download(&backend.api, (backend.account(), from), &head, &id, preview).await;
    response.map_err(|error| if error.code() == ErrorCode::FileMissing { missing() } else { error })
}

/// The uploads that one or more messages of a backend name.
#[derive(Default)]
pub(super) struct Attached(Vec<(FileRef, FileInfo)>);

impl Attached {
    /// Reads the `files` of one message.
    pub(super) fn parse(backend: &Backend, conversation: ConversationId, ids: &[String]) -> Result<Self, ApiError> {
        if ids.len() > limits::FILES_PER_POST {
            return Err(ApiError::invalid(format!("files: at most {}", limits::FILES_PER_POST)));
        }
        let mut files: Vec<(FileRef, FileInfo)> = Vec::new();
        for id in ids {
            let is_own = |id: &FileId| {
                (id.conversation, id.uploader) == (conversation, backend.account()) && !id.info.name.is_empty()
            };
            let id = FileId::parse(id).filter(is_own).ok_or_else(Self::missing)?;
            if files.iter().any(|(file, _)| *file == id.file) {
                return Err(ApiError::invalid("files: two of them have the same content"));
            }
            files.push((id.file, id.info));
        }
        Ok(Self(files))
    }

    pub(super) fn missing() -> ApiError {
        ApiError::invalid("files: upload each file to this conversation with POST …/files, once for each message")
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub(super) fn refs(&self) -> Vec<FileRef> {
        self.0.iter().map(|(file, _)| *file).collect()
    }

    /// Returns the body of a message with these files, or `None` if there are none.
    pub(super) fn body(&self, caption: &str) -> Result<Option<Vec<u8>>, ApiError> {
        if self.is_empty() {
            return Ok(None);
        }
        let files = self.0.iter().map(|(_, info)| info.clone()).collect();
        let body = Attachments { caption: caption.to_owned(), files }.encode_body();
        if body.len() > limits::BODY {
            return Err(ApiError::invalid(format!(
                "text: with the names of the files, at most {} bytes",
                limits::BODY
            )));
        }
        Ok(Some(body))
    }

    /// Makes the voters keep the files, because a post follows.
    pub(super) async fn hold(
        &self,
        backend: &Backend,
        &Place { partition, id, .. }: &Place,
    ) -> Result<Option<FileCheck>, ApiError> {
        if self.is_empty() {
            return Ok(None);
        }
        // Read first: the answer may not reflect any later entry.
        let applied = backend.state(move |state| read::partition(state, partition)).await?.map_or(0, |row| row.applied);
        let stored = backend.api.0.files.media.hold(id, backend.account(), &self.refs()).await;
        let stored = stored.map_err(|_| ApiError::new(ErrorCode::Unavailable, "too few nodes answer; try again"))?;
        Ok(Some(FileCheck { applied, stored }))
    }

    /// Removes the uploads after their post. A post in a user's name does not end them.
    pub(super) async fn end_uploads(&self, backend: &Backend, conversation: ConversationId) {
        for (file, _) in &self.0 {
            backend.api.0.files.media.cancel(Scope::Conversation(conversation), backend.account(), file.sha256).await;
        }
    }
}

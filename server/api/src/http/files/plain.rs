//! Transfers files as plaintext for a backend, which has no SDK to encrypt them. The caller checks
//! its rights.

use std::net::IpAddr;
use std::ops::Range;

use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::{Bytes, BytesMut};
use futures::StreamExt as _;
use futures::stream::BoxStream;
use http::request::Parts;
use http::{StatusCode, header};
use rove_protocol::file::{FileKey, FileRef, segments};
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::registry::ErrorCode;
use rove_server_services::backend::file_id::FileId;
use rove_server_services::media::cipher::FileCipher;
use rove_server_services::media::{MediaError, Scope, Upload};

use super::places::Transfer;
use crate::http::api::Api;
use crate::http::error::ApiError;
use crate::http::slot::ConnectionSlot;

/// Takes one of an account's places for uploads, which limit the files in memory.
pub(in crate::http) async fn upload_place(api: &Api, account: AccountId, from: IpAddr) -> Result<Transfer, ApiError> {
    api.0.files.uploads.enter(account, from, None).await
}

/// Encrypts a file, and stores it as an upload of the account.
pub(in crate::http) async fn upload(
    api: &Api,
    conversation: ConversationId,
    account: AccountId,
    key: FileKey,
    plain: Bytes,
) -> Result<FileRef, ApiError> {
    let sealed = tokio::task::spawn_blocking(move || seal(key, &plain)).await;
    let sealed = sealed.map_err(|error| ApiError::internal(&error))?.map_err(|error| ApiError::internal(&error))?;
    let files = &api.0.files;
    let upload = files.media.put(Scope::Conversation(conversation), account, sealed.into()).await;
    upload.map(|upload| upload.file).map_err(|error| files.error(error))
}

fn seal(key: FileKey, plain: &[u8]) -> Result<Vec<u8>, ring::error::Unspecified> {
    let cipher = FileCipher::new(key, plain.len() as u64)?;
    let mut sealed = Vec::with_capacity(plain.len() + (plain.len() / segments::SEGMENT + 1) * segments::TAG);
    let mut parts = plain.chunks(segments::SEGMENT);
    for index in 0..cipher.segments() {
        let start = sealed.len();
        sealed.extend_from_slice(parts.next().unwrap_or_default());
        cipher.seal(index, &mut sealed, start)?;
    }
    Ok(sealed)
}

/// Answers with the original of a file, or with its preview. The file may still be an upload.
pub(in crate::http) async fn download(
    api: &Api,
    (account, from): (AccountId, IpAddr),
    head: &Parts,
    id: &FileId,
    wants_preview: bool,
) -> Result<Response, ApiError> {
    let files = &api.0.files;
    let size = segments::plain_size(id.file.size).ok_or_else(unreadable)?;
    let preview = size.min(id.info.preview_size.into());
    let wanted = if wants_preview { 0..preview } else { preview..size };
    let length = wanted.end - wanted.start;
    let transfer = files.downloads.enter(account, from, None).await?;
    let chunks = ciphertext(api, id).await.map_err(|error| files.error(error))?;
    let cipher = FileCipher::new(id.info.key, size).map_err(|_| unreadable())?;
    let mut reader = Decrypter { chunks, cipher, sealed: BytesMut::new(), next: 0, wanted, _transfer: transfer };
    // A wrong key shows in the first segment, while an error can still have a status.
    let first = reader.next().await?;
    let rest = futures::stream::try_unfold(reader, |mut reader| async move {
        let part = reader.next().await.map_err(|error| std::io::Error::other(error.code().to_string()))?;
        Ok::<_, std::io::Error>(part.map(|part| (part, reader)))
    });
    let parts = futures::stream::iter(first.map(Ok)).chain(rest);
    let body = match head.extensions.get::<ConnectionSlot>() {
        Some(slot) => Body::from_stream(slot.stream(parts)),
        None => Body::from_stream(parts),
    };
    // Any member chooses the bytes, so a browser must never run them.
    let fields = [
        (header::CONTENT_TYPE, "application/octet-stream"),
        (header::CONTENT_DISPOSITION, "attachment"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    Ok((fields, [(header::CONTENT_LENGTH, length)], body).into_response())
}

async fn ciphertext(api: &Api, id: &FileId) -> Result<BoxStream<'static, Result<Bytes, MediaError>>, MediaError> {
    let media = &api.0.files.media;
    let scope = Scope::Conversation(id.conversation);
    if !media.is_posted(scope, id.file).await? {
        if let Some(chunks) = media.read_upload(Upload { scope, file: id.file, account: id.uploader }).await? {
            return Ok(chunks);
        }
        // Its post may just have ended the upload.
        let node = api.node();
        node.catch_up(node.partition_of(id.conversation)).await.map_err(|_| MediaError::Unavailable)?;
        if !media.is_posted(scope, id.file).await? {
            return Err(MediaError::NotFound);
        }
    }
    media.read(scope, id.file, 0..id.file.size).await
}

fn unreadable() -> ApiError {
    ApiError::invalid("file: its key does not decrypt it, so no member can open it")
        .with_status(StatusCode::UNPROCESSABLE_ENTITY)
}

struct Decrypter {
    chunks: BoxStream<'static, Result<Bytes, MediaError>>,
    cipher: FileCipher,
    /// The ciphertext from the segment `next` on.
    sealed: BytesMut,
    next: u64,
    /// The range of the plaintext to return.
    wanted: Range<u64>,
    _transfer: Transfer,
}

impl Decrypter {
    /// Returns the wanted part of the next segment, or `None` at the end.
    async fn next(&mut self) -> Result<Option<Bytes>, ApiError> {
        let start = self.next * segments::SEGMENT as u64;
        if self.next > 0 && start >= self.wanted.end {
            return Ok(None);
        }
        while self.sealed.len() < FileCipher::SEALED_SEGMENT
            && let Some(chunk) = self.chunks.next().await
        {
            self.sealed.extend_from_slice(&chunk.map_err(|_| super::unavailable(ErrorCode::Unavailable))?);
        }
        let mut segment = self.sealed.split_to(self.sealed.len().min(FileCipher::SEALED_SEGMENT));
        let length = self.cipher.open(self.next, &mut segment).map_err(|_| unreadable())?.len();
        self.next += 1;
        let within = |at: u64| usize::try_from(at.saturating_sub(start)).map_or(length, |at| at.min(length));
        Ok(Some(segment.freeze().slice(within(self.wanted.start)..within(self.wanted.end))))
    }
}

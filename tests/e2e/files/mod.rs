//! Files and avatars. The helpers here use the HTTP API and a session without the client library.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stderr,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

mod access;
mod bucket;
pub(crate) mod client;
mod cluster;
mod deletion;
mod journey;
pub(crate) mod library;
mod limits;
mod memory;
mod refusing_bucket;
mod terminal;
mod transfers;

use std::ops::Range;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::channel::mpsc::{UnboundedSender, unbounded};
use http::Method;
use rove_protocol::extension::Extensions;
use rove_protocol::file::{Attachments, FileHash, FileInfo, FileRef};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Post};
use rove_protocol::registry::ContentType;
use rove_tests::person::{Person, Session};
use rove_tests::raw::text_post;
use rove_tests::{Server, until, within_timeout};
use tokio::task::JoinSet;

pub(crate) use client::{Answer, Http};

/// One node that accepts files, and Alice in a group of her own.
pub(crate) struct Alone {
    pub(crate) server: Server,
    pub(crate) alice: Person,
    pub(crate) session: Session,
    pub(crate) group: ConversationId,
    pub(crate) http: Http,
    _dir: tempfile::TempDir,
}

impl Alone {
    /// `keys` are lines of TOML for the configuration.
    pub(crate) async fn start(keys: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let server = tokio::task::block_in_place(|| Server::start_with(dir.path(), keys));
        let alice = Person::sign_up(&server, "alice").await;
        let mut session = alice.connect(&server).await;
        let group = session.group(1, "Files", &[]).await;
        let http = Http::new(&server, &alice.token);
        assert_eq!(http.progress(group, &File::random(1)).await.status, 404);
        Self { server, alice, session, group, http, _dir: dir }
    }
}

/// Bytes that stand for a ciphertext. The server cannot tell the difference.
#[derive(Clone)]
pub(crate) struct File {
    pub(crate) bytes: Bytes,
    pub(crate) sha256: FileHash,
}

impl File {
    pub(crate) fn of(bytes: impl Into<Bytes>) -> Self {
        let bytes = bytes.into();
        let digest = ring::digest::digest(&ring::digest::SHA256, &bytes);
        Self { sha256: FileHash(digest.as_ref().try_into().unwrap()), bytes }
    }

    pub(crate) fn random(size: usize) -> Self {
        let mut bytes = vec![0; size];
        ring::rand::SecureRandom::fill(&ring::rand::SystemRandom::new(), &mut bytes).unwrap();
        Self::of(bytes)
    }

    pub(crate) fn reference(&self) -> FileRef {
        FileRef { sha256: self.sha256, size: self.bytes.len() as u64 }
    }

    pub(crate) fn upload_path(&self, conversation: ConversationId) -> String {
        format!("/v1/uploads/{conversation}/{}", self.sha256)
    }

    pub(crate) fn download_path(&self, conversation: ConversationId, seq: Seq) -> String {
        format!("/v1/files/{conversation}/{}/{}", seq.0, self.sha256)
    }
}

/// These requests are repeated until a node gives an answer other than 503.
impl Http {
    pub(crate) async fn get(&self, path: &str, fields: client::Fields<'_>) -> Answer {
        self.call(Method::GET, path, fields, Bytes::new()).await
    }

    /// Asks how much of an upload is stored.
    pub(crate) async fn progress(&self, conversation: ConversationId, file: &File) -> Answer {
        self.call(Method::HEAD, &file.upload_path(conversation), &[], Bytes::new()).await
    }

    /// Sends a range of a file. If an attempt has stored a part of it, the answer is 409.
    pub(crate) async fn piece(&self, conversation: ConversationId, file: &File, range: Range<usize>) -> Answer {
        let offset = range.start.to_string();
        let length = file.bytes.len().to_string();
        let complete = if range.end == file.bytes.len() { "?1" } else { "?0" };
        let fields = [
            ("content-type", "application/partial-upload"),
            ("upload-offset", &offset),
            ("upload-length", &length),
            ("upload-complete", complete),
        ];
        let method = if range.start == 0 { Method::PUT } else { Method::PATCH };
        self.call(method, &file.upload_path(conversation), &fields, file.bytes.slice(range)).await
    }

    /// Sends pieces until the server has everything up to the end of `range`.
    pub(crate) async fn upload_range(&self, conversation: ConversationId, file: &File, range: Range<usize>) {
        let Range { mut start, end } = range;
        while start < end {
            let answer = self.piece(conversation, file, start..end.min(start + (4 << 20))).await;
            start = answer.offset().unwrap_or_else(|| panic!("an upload failed: {} {}", answer.status, answer.json()));
        }
    }

    /// Uploads a whole file, or the rest of it.
    pub(crate) async fn upload(&self, conversation: ConversationId, file: &File) {
        self.upload_range(conversation, file, 0..file.bytes.len()).await;
    }

    /// Begins an upload that stalls after its first byte. Returns when the server has this byte,
    /// with a sender for the rest and the status of the response.
    pub(crate) async fn hang(
        &self,
        conversation: ConversationId,
        file: &File,
    ) -> (UnboundedSender<Bytes>, impl Future<Output = Option<u16>> + use<>) {
        let (sender, body) = unbounded();
        sender.unbounded_send(file.bytes.slice(..1)).unwrap();
        let http = self.clone();
        let path = file.upload_path(conversation);
        let length = file.bytes.len().to_string();
        let mut request = JoinSet::new();
        request.spawn(async move {
            Some(http.send(Method::PUT, &path, &[("upload-length", &length)], body.boxed()).await.ok()?.status)
        });
        until("the start of the upload", async || self.progress(conversation, file).await.offset() == Some(1)).await;
        (sender, async move { within_timeout("the end of the upload", request.join_next()).await?.ok()? })
    }

    /// Uploads a file by copying it from a message.
    pub(crate) async fn forward(&self, from: (ConversationId, Seq), to: ConversationId, file: &File) -> Answer {
        let from = format!("{}/{}", from.0, from.1.0);
        self.call(Method::PUT, &file.upload_path(to), &[("rove-copy-from", &from)], Bytes::new()).await
    }

    pub(crate) async fn download(&self, conversation: ConversationId, seq: Seq, file: &File) -> Answer {
        self.get(&file.download_path(conversation, seq), &[]).await
    }

    /// Uploads a file, and posts a message with it.
    pub(crate) async fn share(&self, session: &mut Session, conversation: ConversationId, file: &File) -> Seq {
        self.upload(conversation, file).await;
        session.try_post(conversation, files_post(&[file.reference()])).await.expect("the file is posted")
    }
}

/// Returns a message with these files, for [`Session::try_post`]. Its keys open nothing.
pub(crate) fn files_post(files: &[FileRef]) -> Post {
    let info = |file: &FileRef| FileInfo { name: "file".to_owned(), size: file.size, ..FileInfo::default() };
    let body = Attachments { caption: String::new(), files: files.iter().map(info).collect() };
    Post {
        content_type: ContentType::Files,
        body: body.encode_body().into(),
        extensions: Extensions::default().with_files(files),
        ..text_post(1, "")
    }
}

//! Takes uploads from clients, and checks them before a post.

use std::convert::Infallible;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{join_all, try_join_all};
use futures::stream::FuturesUnordered;
use futures::{Stream, StreamExt as _};
use rove_core::media::{Holding, Question, Scope, Survey, Upload};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, ConversationId};
use rove_server_node::limits::table::UNPOSTED_UPLOADS;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use super::disk::{Disk, Hasher};
use super::{CHUNK, Media, MediaError, Progress};

/// The time for the check before a post. Later posts of the writer wait behind it.
const HOLD_WITHIN: Duration = Duration::from_secs(5);
/// The longest time that received bytes stay in memory. On a slow link, a request is often cut
/// before a chunk is full, and the client should not have to send these bytes again.
const WRITE_WITHIN: Duration = Duration::from_millis(500);

impl Progress {
    fn of(holding: Holding, size: u64) -> Self {
        Self { offset: holding.offset(size), size, complete: holding == Holding::Complete }
    }
}

impl Media {
    /// Returns how far an upload is stored. `None` if no node knows the upload.
    pub async fn progress(
        &self,
        scope: Scope,
        account: AccountId,
        sha256: FileHash,
    ) -> Result<Option<Progress>, MediaError> {
        let question = Question::Size { scope, account, sha256 };
        let ask = |node| async move { (node, self.ask::<Option<u64>>(node, question).await) };
        let mut answers: FuturesUnordered<_> = self.nodes().into_iter().map(ask).collect();
        let mut unknown = Survey::new(self.voters(scope));
        while let Some((node, answer)) = answers.next().await {
            match answer {
                Some(Some(size)) => {
                    drop(answers);
                    let (_, stored) = self.level(Upload { scope, file: FileRef { sha256, size }, account }).await?;
                    return Ok((stored != Holding::Nothing).then(|| Progress::of(stored, size)));
                }
                Some(None) => unknown.note(node, Holding::Nothing),
                None => {}
            }
        }
        unknown.stored().map(|_| None).ok_or(MediaError::Unavailable)
    }

    /// Continues an upload at `offset`, or begins it at 0. Returns when a majority has synced the
    /// body. The body of a complete upload is not read.
    pub async fn append<E>(
        &self,
        upload: Upload,
        offset: u64,
        body: impl Stream<Item = Result<Bytes, E>> + Send,
    ) -> Result<Progress, MediaError> {
        let size = upload.file.size;
        match self.level(upload).await? {
            (_, Holding::Complete) => return Ok(Progress::of(Holding::Complete, size)),
            (_, Holding::Nothing) if offset > 0 => return Err(MediaError::NotFound),
            (_, Holding::Nothing) => self.admit(upload).await?,
            (_, Holding::Part(stored)) if stored != offset => return Err(MediaError::WrongOffset(stored)),
            (source, stored) => self.fetch(upload, source, stored).await?,
        }
        let (written, followed) = watch::channel(offset);
        let received = tokio::select! {
            received = self.receive(upload, body.map(Result::ok), &written) => received,
            never = self.lead(upload, followed) => never,
        };
        if received == Err(MediaError::WrongHash) {
            self.cancel(upload.scope, upload.account, upload.file.sha256).await;
        }
        let goal = received?;
        self.spread(upload, self.me(), goal).await?;
        Ok(Progress::of(goal, size))
    }

    /// Checks the limits for a new upload.
    async fn admit(&self, upload: Upload) -> Result<(), MediaError> {
        let config = self.config();
        let size = upload.file.size;
        if size > config.max_file_mib << 20 {
            return Err(MediaError::TooLarge);
        }
        self.end_posted_uploads().await?;
        let mut unposted = self.on_disk(move |disk| disk.unposted(upload.account)).await?;
        unposted.push(size);
        if !may_be_unposted(&unposted, config.unposted_mib) {
            return Err(MediaError::TooManyUnposted);
        }
        self.check_room(upload, size).await
    }

    /// Creates an upload, and checks the limit of its account again. Only now does the upload
    /// count, so others may have been admitted while the client held back its first byte.
    async fn begin(&self, upload: Upload) -> Result<(), MediaError> {
        let Upload { scope, file, account } = upload;
        let most_mib = self.config().unposted_mib;
        let begin = move |disk: &Disk| {
            disk.write(upload, 0, &[])?;
            if may_be_unposted(&disk.unposted(account)?, most_mib) {
                return Ok(Ok(()));
            }
            disk.cancel(scope, account, file.sha256).map(|()| Err(MediaError::TooManyUnposted))
        };
        self.change(scope, file.sha256, begin).await?
    }

    /// Writes a body to the disk of this node, and reports its end in `written`. An item `None`
    /// means that the body was cut. Returns what the node then has.
    async fn receive(
        &self,
        upload: Upload,
        body: impl Stream<Item = Option<Bytes>>,
        written: &watch::Sender<u64>,
    ) -> Result<Holding, MediaError> {
        let mut body = pin!(body);
        let mut offset = *written.borrow();
        loop {
            let (bytes, end) = next_chunk(&mut body).await;
            let next = offset + bytes.len() as u64;
            if next > upload.file.size {
                return Err(MediaError::TooLarge);
            }
            // A body that is cut before its first byte begins no upload.
            if !bytes.is_empty() || end == Some(Ok(())) {
                if offset == 0 {
                    self.begin(upload).await?;
                }
                self.0.pace.wait_as_client(bytes.len()).await;
                self.write(upload, offset, bytes).await?;
                written.send_replace(next);
            }
            offset = next;
            if let Some(end) = end {
                break end?;
            }
        }
        if offset == upload.file.size {
            self.finish(upload).await?;
        }
        Ok(Holding::Part(offset).checked(upload.file.size))
    }

    /// Deletes an upload on all nodes that can be reached. On the others it expires.
    pub async fn cancel(&self, scope: Scope, account: AccountId, sha256: FileHash) {
        join_all(self.nodes().into_iter().map(|node| self.call(node, Question::Cancel { scope, account, sha256 })))
            .await;
    }

    /// Completes an upload with a posted file of the conversation `from`. Voters that have this
    /// file make a hard link.
    pub async fn forward(&self, from: ConversationId, upload: Upload) -> Result<Progress, MediaError> {
        let from = Scope::Conversation(from);
        let size = upload.file.size;
        if self.level(upload).await?.1 == Holding::Nothing {
            self.admit(upload).await?;
        }
        self.survey(upload.scope, self.voters(upload.scope), Question::Link { upload, from }, |_| false).await;
        let (_, stored) = self.level(upload).await?;
        if stored == Holding::Complete {
            return Ok(Progress::of(stored, size));
        }
        let offset = stored.offset(size);
        self.append(upload, offset, self.read(from, upload.file, offset..size).await?).await
    }

    /// Stores an avatar on a majority of the directory's voters. The caller then proposes its row.
    pub async fn put_avatar(&self, account: AccountId, jpeg: Bytes) -> Result<FileRef, MediaError> {
        let upload = self.put(Scope::Avatar(account), account, jpeg).await?;
        if self.hold_one(upload).await? { Ok(upload.file) } else { Err(MediaError::Unavailable) }
    }

    /// Uploads a file that is in memory, or the rest that an earlier attempt has left.
    pub async fn put(&self, scope: Scope, account: AccountId, bytes: Bytes) -> Result<Upload, MediaError> {
        let mut hasher = Hasher::default();
        for chunk in bytes.chunks(CHUNK) {
            hasher.update(chunk);
            tokio::task::yield_now().await;
        }
        let file = FileRef { sha256: hasher.finish(), size: bytes.len() as u64 };
        let upload = Upload { scope, file, account };
        let offset = self.level(upload).await?.1.offset(file.size);
        let starts = (usize::try_from(offset).unwrap_or_default()..bytes.len()).step_by(CHUNK);
        let chunks = starts.map(|start| Ok::<_, Infallible>(bytes.slice(start..bytes.len().min(start + CHUNK))));
        self.append(upload, offset, futures::stream::iter(chunks)).await?;
        Ok(upload)
    }

    /// Makes a majority keep the uploads of an account as files of a conversation, because a post
    /// follows. Returns false if an upload is unknown or incomplete.
    pub async fn hold(
        &self,
        conversation: ConversationId,
        account: AccountId,
        files: &[FileRef],
    ) -> Result<bool, MediaError> {
        let scope = Scope::Conversation(conversation);
        let holds: Vec<_> = files.iter().map(|file| self.hold_one(Upload { scope, file: *file, account })).collect();
        let held = timeout(HOLD_WITHIN, try_join_all(holds)).await.map_err(|_| MediaError::Unavailable)??;
        Ok(held.into_iter().all(|is_held| is_held))
    }

    async fn hold_one(&self, upload: Upload) -> Result<bool, MediaError> {
        let hold = || self.survey(upload.scope, self.voters(upload.scope), Question::Hold(upload), Survey::is_stored);
        if hold().await.is_stored() {
            return Ok(true);
        }
        // One of the voters that had the upload may be down.
        if self.level(upload).await?.1 != Holding::Complete {
            return Ok(false);
        }
        if hold().await.is_stored() { Ok(true) } else { Err(MediaError::Unavailable) }
    }

    /// Deletes the uploads whose posts this node has applied. A voter that lacks the file keeps the
    /// bytes, as the beginning of its copy.
    pub(super) async fn end_posted_uploads(&self) -> Result<(), MediaError> {
        let _ending = self.0.ending.lock().await;
        let posted = &self.0.changes.posted;
        loop {
            // The upload stays in the queue until it is done, because this future may be dropped.
            let Some(upload) = posted.lock().front().copied() else { return Ok(()) };
            let Upload { scope, file, account } = upload;
            let end = move |disk: &Disk| {
                if !disk.has(scope, file)? {
                    disk.adopt(upload)?;
                }
                disk.delete_upload(scope, account, file.sha256)
            };
            let ended = self.change(scope, file.sha256, end).await;
            posted.lock().pop_front();
            ended?;
        }
    }

    /// Ends the uploads of all posts that any node has acknowledged. Otherwise a client that sends
    /// the same file again could find its first upload, which is about to be deleted.
    pub(super) async fn end_acknowledged_uploads(&self, scope: Scope) -> Result<(), MediaError> {
        // Without a leader, the client cannot post anyway.
        let _ = self.0.node.catch_up(self.partition(scope)).await;
        self.end_posted_uploads().await
    }
}

/// Returns whether an account may have unposted uploads of these sizes.
fn may_be_unposted(sizes: &[u64], most_mib: u64) -> bool {
    sizes.len() <= UNPOSTED_UPLOADS && sizes.iter().copied().fold(0, u64::saturating_add) <= most_mib << 20
}

/// Collects about one chunk of a body. Also returns how the body has ended, if it has.
async fn next_chunk(body: &mut (impl Stream<Item = Option<Bytes>> + Unpin)) -> (Bytes, Option<Result<(), MediaError>>) {
    let mut chunk = Vec::new();
    let mut deadline = None;
    let end = loop {
        let next = match deadline {
            Some(deadline) => timeout_at(deadline, body.next()).await,
            None => Ok(body.next().await),
        };
        match next {
            Ok(Some(Some(piece))) => {
                chunk.extend_from_slice(&piece);
                deadline.get_or_insert_with(|| Instant::now() + WRITE_WITHIN);
            }
            Ok(Some(None)) => break Some(Err(MediaError::Interrupted)),
            Ok(None) => break Some(Ok(())),
            Err(_) => break None,
        }
        if chunk.len() >= CHUNK {
            break None;
        }
    };
    (chunk.into(), end)
}

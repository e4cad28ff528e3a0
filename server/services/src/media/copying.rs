//! Copies files between nodes.
//!
//! There is one mechanism: a node asks another for the bytes from where its own part ends
//! ([`Media::fetch`]). Uploads, resuming at another node and repair all use it.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use rove_core::media::{Holding, Question, Survey, Upload, has_room};
use rove_protocol::ids::NodeId;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::{CHUNK, Media, MediaError};

/// How long a node is asked again while it makes no progress. 5 s: longer than it takes to replace
/// a lost connection.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The same for a node that hashes the file. 60 s: 2 GiB from a slow disk.
const HASHING: Duration = Duration::from_secs(60);
/// The pause before a node without progress is asked again.
const PAUSE: Duration = Duration::from_millis(100);

impl Media {
    pub(super) async fn look(&self, upload: Upload) -> Result<Holding, MediaError> {
        self.on_disk(self.watched(move |disk| disk.look(upload))).await
    }

    /// Fails unless the disk can take `bytes` more of an upload.
    pub(super) async fn check_room(&self, upload: Upload, bytes: u64) -> Result<(), MediaError> {
        let free = self.on_disk(super::Disk::free).await?;
        let reserve = self.0.reserve.load(Ordering::Relaxed);
        if has_room(&upload, bytes, free, reserve) { Ok(()) } else { Err(MediaError::DiskFull) }
    }

    /// Writes bytes of an upload to the disk of this node. The caller keeps the pace.
    pub(super) async fn write(&self, upload: Upload, offset: u64, bytes: Bytes) -> Result<(), MediaError> {
        self.check_room(upload, bytes.len() as u64).await?;
        let written =
            self.change(upload.scope, upload.file.sha256, self.watched(move |disk| disk.write(upload, offset, &bytes)));
        if written.await? { Ok(()) } else { Err(MediaError::Interrupted) }
    }

    /// Checks the hash of an upload whose last byte was written.
    pub(super) async fn finish(&self, upload: Upload) -> Result<(), MediaError> {
        match self.change(upload.scope, upload.file.sha256, move |disk| disk.finish(upload)).await? {
            Holding::Complete => Ok(()),
            Holding::Part(_) => Err(MediaError::Interrupted),
            Holding::Nothing => Err(MediaError::WrongHash),
        }
    }

    /// Reads up to `length` bytes from the disk of a node. Returns no bytes if the node fails.
    pub(super) async fn read_from(&self, node: NodeId, upload: Upload, offset: u64, length: u64) -> Bytes {
        let length = u32::try_from(length.min(CHUNK as u64)).unwrap_or_default();
        let mut bytes = self.call(node, Question::Read { upload, offset, length }).await;
        bytes.truncate(length as usize);
        bytes
    }

    /// Copies an upload from the node `from` until this node has `goal`.
    pub(super) async fn fetch(&self, upload: Upload, from: NodeId, goal: Holding) -> Result<(), MediaError> {
        let _copying = self.0.copying.lock(upload.scope, upload.file.sha256).await;
        let size = upload.file.size;
        let here = self.look(upload).await?;
        let mut offset = here.offset(size);
        let end = goal.offset(size).min(size);
        if here == Holding::Nothing && goal != Holding::Nothing && end == 0 {
            self.write(upload, 0, Bytes::new()).await?;
        }
        while offset < end {
            let bytes = self.read_from(from, upload, offset, end - offset).await;
            if bytes.is_empty() {
                return Err(MediaError::Unavailable);
            }
            let next = offset + bytes.len() as u64;
            self.0.pace.wait(bytes.len()).await;
            self.write(upload, offset, bytes).await?;
            offset = next;
        }
        if offset == size { self.finish(upload).await } else { Ok(()) }
    }

    /// Makes a node copy an upload from the node `from`. Returns whether it has reached `goal`.
    async fn bring_to(&self, node: NodeId, upload: Upload, from: NodeId, goal: Holding) -> bool {
        let mut best = Holding::Nothing;
        let mut since = Instant::now();
        loop {
            let holding = self.ask(node, Question::Copy { upload, from, goal }).await.unwrap_or(Holding::Nothing);
            let timeout = if holding == Holding::Part(upload.file.size) { HASHING } else { TIMEOUT };
            if holding >= goal {
                return true;
            } else if holding > best {
                (best, since) = (holding, Instant::now());
            } else if since.elapsed() < timeout {
                sleep(PAUSE).await;
            } else {
                return false;
            }
        }
    }

    /// Makes the voters copy an upload from the node `from`, until a majority has `goal`.
    pub(super) async fn spread(&self, upload: Upload, from: NodeId, goal: Holding) -> Result<(), MediaError> {
        let mut nodes = self.voters(upload.scope);
        let mut survey = Survey::new(nodes.iter().copied());
        // A source that has all bytes may still have to hash them.
        nodes.extend((!nodes.contains(&from)).then_some(from));
        let copy = |node| async move { (node, self.bring_to(node, upload, from, goal).await) };
        let mut copies: FuturesUnordered<_> = nodes.into_iter().map(copy).collect();
        while let Some((node, has_reached)) = copies.next().await {
            survey.note(node, if has_reached { goal } else { Holding::Nothing });
            if survey.stored() >= Some(goal) {
                return Ok(());
            }
        }
        Err(MediaError::Unavailable)
    }

    /// Makes the other voters copy an upload from this node while it grows. Never returns.
    pub(super) async fn lead<T>(&self, upload: Upload, written: watch::Receiver<u64>) -> T {
        let follow = |node| {
            let mut written = written.clone();
            async move {
                while written.changed().await.is_ok() {
                    let goal = Holding::Part(*written.borrow_and_update());
                    self.bring_to(node, upload, self.me(), goal).await;
                }
            }
        };
        join_all(self.voters(upload.scope).into_iter().filter(|node| *node != self.me()).map(follow)).await;
        std::future::pending().await
    }

    /// Copies the furthest part of an upload to a majority. Returns a node that has this part, and
    /// the part.
    pub(super) async fn level(&self, upload: Upload) -> Result<(NodeId, Holding), MediaError> {
        let since = Instant::now();
        loop {
            let survey = self.survey(upload.scope, self.nodes(), Question::Look(upload), Survey::is_stored).await;
            if let Some((source, furthest)) = survey.furthest() {
                let goal = furthest.checked(upload.file.size);
                if survey.stored() < Some(goal) {
                    self.spread(upload, source, goal).await?;
                }
                return Ok((source, goal));
            }
            if since.elapsed() >= TIMEOUT {
                return Err(MediaError::Unavailable);
            }
            sleep(PAUSE).await;
        }
    }
}

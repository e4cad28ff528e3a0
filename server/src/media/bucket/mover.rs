//! The background work on the bucket: copies new files to it, deletes objects, and frees the disk.
//!
//! New and deleted rows come through a queue in memory. A walk over all rows and marks finds the
//! work that the queue has lost, for example in a restart.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use parking_lot::Mutex;
use rove_core::media::{Eviction, Scope};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{ConversationId, PartitionId};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use super::marks::Marks;
use super::objects::ObjectError;
use super::{Bucket, BucketStatus};
use crate::media::changes::Job;
use crate::media::disk::Disk;
use crate::media::{Media, MediaError};

/// Limit of the files in the queue: 4 MB. Above it, a walk does their work.
const QUEUED: usize = 65_536;
/// Files in progress. Each can have a part of 8 MiB in memory.
const AT_ONCE: usize = 4;
/// How often the node looks at its leaderships and at the size of its files.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The first and the longest pause after a failure. The pause doubles.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
/// After a search of the disk, the next one waits 20 times as long as it took.
const REST_FACTOR: u32 = 20;

/// The files whose rows have changed.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// Each file with the number of its changes.
    files: Mutex<BTreeMap<(ConversationId, FileHash), u64>>,
    has_overflowed: AtomicBool,
    is_failing: AtomicBool,
    pushed: Notify,
}

impl Backlog {
    pub(super) fn push(&self, conversation: ConversationId, sha256: FileHash) {
        let mut files = self.files.lock();
        if files.len() < QUEUED {
            *files.entry((conversation, sha256)).or_default() += 1;
        } else {
            self.has_overflowed.store(true, Ordering::Release);
        }
        self.pushed.notify_one();
    }

    pub(super) fn status(&self) -> BucketStatus {
        BucketStatus { waiting: self.files.lock().len() as u64, is_failing: self.is_failing.load(Ordering::Relaxed) }
    }
}

#[derive(Debug, thiserror::Error)]
enum MoveError {
    #[error(transparent)]
    Bucket(#[from] ObjectError),
    #[error(transparent)]
    Node(#[from] MediaError),
}

/// Works on several items at once, until the first failure.
async fn each<T, F: Future<Output = Result<(), MoveError>>>(
    items: Vec<T>,
    work: impl FnMut(T) -> F,
) -> Result<(), MoveError> {
    let work: Vec<F> = items.into_iter().map(work).collect();
    stream::iter(work).buffer_unordered(AT_ONCE).try_collect().await
}

struct Mover<'a> {
    media: &'a Media,
    bucket: &'a Bucket,
    /// The partitions that the node led during its last walk over their rows.
    walked: BTreeSet<PartitionId>,
    next_walk: Instant,
    next_search: Instant,
}

impl Media {
    /// Keeps the bucket in step with the rows. Returns only if there is no bucket.
    pub(in crate::media) async fn keep_bucket(&self) {
        let marks = self.0.buckets.current.as_ref().map(|bucket| bucket.marks.clone());
        let _ = self.on_disk(move |disk| Marks::forget_others(disk.root(), marks.as_ref())).await;
        let Some(bucket) = &self.0.buckets.current else { return };
        let now = Instant::now();
        let mut mover = Mover { media: self, bucket, walked: BTreeSet::new(), next_walk: now, next_search: now };
        let mut pause = RETRY.0;
        loop {
            match mover.round().await {
                Ok(()) => {
                    if bucket.backlog.is_failing.swap(false, Ordering::Relaxed) {
                        tracing::info!("the node has caught up with the bucket");
                    }
                    pause = RETRY.0;
                    let _ = timeout(LOOK_EVERY, bucket.backlog.pushed.notified()).await;
                }
                Err(MoveError::Node(_)) => sleep(LOOK_EVERY).await,
                Err(MoveError::Bucket(error)) => {
                    if !bucket.backlog.is_failing.swap(true, Ordering::Relaxed) {
                        tracing::warn!(
                            %error,
                            "the bucket fails: new files stay on the disk, and old ones cannot be downloaded. \
                             Check the object store and [media.bucket]; the node then catches up by itself"
                        );
                    }
                    sleep(pause).await;
                    pause = (pause * 2).min(RETRY.1);
                }
            }
        }
    }
}

impl Mover<'_> {
    async fn round(&mut self) -> Result<(), MoveError> {
        // An incomplete state lacks rows.
        if self.media.0.node.is_restoring() {
            return Err(MediaError::Unavailable.into());
        }
        // A partition without a leader must not keep the disk from being freed.
        let queued = self.work_off_queue().await;
        if let Err(MoveError::Bucket(_)) = queued {
            return queued;
        }
        self.free_disk().await?;
        self.walk().await?;
        queued
    }

    async fn work_off_queue(&self) -> Result<(), MoveError> {
        let backlog = &self.bucket.backlog;
        let files: Vec<_> = backlog.files.lock().iter().map(|(file, pushes)| (*file, *pushes)).collect();
        each(files, |(file, pushes)| async move {
            self.follow_row(file.0, file.1).await?;
            let mut files = backlog.files.lock();
            // The row may have changed again in the meantime.
            if files.get(&file) == Some(&pushes) {
                files.remove(&file);
            }
            Ok(())
        })
        .await
    }

    /// Copies a posted file if this node leads its partition, or deletes an object without a row.
    async fn follow_row(&self, conversation: ConversationId, sha256: FileHash) -> Result<(), MoveError> {
        let (media, scope) = (self.media, Scope::Conversation(conversation));
        let (node, partition) = (&media.0.node, media.partition(scope));
        if let Some(file) = media.row(scope, sha256).await? {
            if node.leader(partition) == Some(media.me()) {
                self.store(conversation, file).await?;
            }
            return Ok(());
        }
        // Each voter deletes the object, so that the loss of one node leaves nothing behind. A
        // replica that lags deletes nothing.
        node.catch_up(partition).await.map_err(MediaError::from)?;
        if media.votes(scope) && media.row(scope, sha256).await?.is_none() {
            for objects in [&self.bucket.objects].into_iter().chain(&media.0.buckets.old) {
                objects.delete(conversation, sha256).await?;
            }
        }
        Ok(media.mark(self.bucket, conversation, sha256, false).await?)
    }

    /// Makes sure that the bucket has a file. Returns false if no node has an intact copy.
    async fn store(&self, conversation: ConversationId, file: FileRef) -> Result<bool, MoveError> {
        let (media, scope) = (self.media, Scope::Conversation(conversation));
        if !self.bucket.objects.has(conversation, file).await? {
            // The repair tries again for a file that cannot be read now.
            let Ok(source) = media.read(scope, file, 0..file.size).await else { return Ok(false) };
            match self.bucket.objects.put(conversation, file, source).await {
                Err(ObjectError::Source) => {
                    media.0.changes.push(Job::Hash(scope, file.sha256));
                    return Ok(false);
                }
                put => put?,
            }
        }
        media.mark(self.bucket, conversation, file.sha256, true).await?;
        // The message may have been deleted in the meantime.
        if media.row(scope, file.sha256).await?.is_none() {
            self.bucket.backlog.push(conversation, file.sha256);
        }
        Ok(true)
    }

    /// Deletes the oldest files from the disk while it has more than `keep_local_mib`.
    async fn free_disk(&mut self) -> Result<(), MoveError> {
        let (media, config, began) = (self.media, self.media.config(), Instant::now());
        let eviction = Eviction::new(media.0.disk.usage().1, config.keep_local_mib << 20, config.keep_local());
        let Some(mut eviction) = eviction.filter(|_| began >= self.next_search) else { return Ok(()) };
        for shelf in media.on_disk(Disk::shelves).await? {
            for found in media.on_disk(move |disk| disk.files_in(&shelf)).await? {
                if let (Scope::Conversation(conversation), false) = (found.scope, found.is_damaged) {
                    eviction.offer(conversation, found.file, found.age);
                }
            }
        }
        self.next_search = began + began.elapsed() * REST_FACTOR;
        let this = &*self;
        each(eviction.into_files(), |(conversation, file)| async move {
            let (scope, sha256) = (Scope::Conversation(conversation), file.sha256);
            if media.row(scope, sha256).await? == Some(file) && this.store(conversation, file).await? {
                media.change(scope, sha256, move |disk| disk.delete(scope, sha256)).await?;
            }
            Ok(())
        })
        .await
    }

    /// Looks at all rows of each partition that the node has begun to lead. Now and then, it looks
    /// at the rows of all these partitions, and at all marks.
    async fn walk(&mut self) -> Result<(), MoveError> {
        if self.bucket.backlog.has_overflowed.swap(false, Ordering::AcqRel) {
            self.next_walk = Instant::now();
        }
        if Instant::now() >= self.next_walk {
            // The operator learns of wrong credentials before the first file.
            self.bucket.objects.has(ConversationId::default(), FileRef::default()).await?;
            self.walk_marks().await?;
            self.walked.clear();
            self.next_walk = Instant::now() + self.media.config().repair_every();
        }
        let led = self.media.0.node.led();
        self.walked.retain(|partition| led.contains(partition));
        for partition in led {
            if !self.walked.contains(&partition) {
                self.walk_rows(partition).await?;
                self.walked.insert(partition);
            }
        }
        Ok(())
    }

    /// Copies the files of a partition that are on the disk and have no mark.
    async fn walk_rows(&self, partition: PartitionId) -> Result<(), MoveError> {
        let mut after = None;
        loop {
            let rows = self.media.rows(partition, after).await?;
            after = rows.last().copied();
            // The directory has only avatars.
            let Some((Scope::Conversation(_), _)) = after else { return Ok(()) };
            let marks = self.bucket.marks.clone();
            let unmarked = self.media.on_disk(move |disk| {
                let is_due = |(scope, file): (Scope, FileRef)| {
                    let Scope::Conversation(conversation) = scope else { return None };
                    let is_due = !marks.has(conversation, file.sha256) && disk.has(scope, file).unwrap_or(false);
                    is_due.then_some((conversation, file))
                };
                Ok(rows.into_iter().filter_map(is_due).collect())
            });
            let store = |(conversation, file)| async move { self.store(conversation, file).await.map(drop) };
            each(unmarked.await?, store).await?;
        }
    }

    /// Queues the marked files that have no row any more.
    async fn walk_marks(&self) -> Result<(), MediaError> {
        let (media, marks) = (self.media, self.bucket.marks.clone());
        for shelf in media.on_disk(move |_| marks.shelves()).await? {
            for (conversation, sha256) in media.on_disk(move |_| Marks::on(&shelf)).await? {
                let scope = Scope::Conversation(conversation);
                // The node may have been started with an empty or a wrong data directory.
                if media.row(scope, sha256).await?.is_none() && media.is_known(scope).await? {
                    self.bucket.backlog.push(conversation, sha256);
                }
            }
        }
        Ok(())
    }
}

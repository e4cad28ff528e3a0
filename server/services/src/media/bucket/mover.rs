//! The background work on the bucket: copies new files to it, deletes objects, and frees the disk.
//!
//! New and deleted rows come through queues in memory (`backlog`). A walk over all rows and marks
//! finds the work that the queues have lost, for example in a restart.
//!
//! A store may refuse one kind of request, or one object. So each [`Step`] has its own backoff, and
//! goes on after a file has failed.

use std::collections::BTreeSet;
use std::future::Future;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use rove_core::media::{Eviction, Scope};
use rove_protocol::backoff::Backoff;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{ConversationId, PartitionId};
use tokio::time::{Instant, timeout};

use super::Bucket;
use super::backlog::{Item, Name, Queue};
use super::marks::Marks;
use super::objects::ObjectError;
use crate::media::changes::Job;
use crate::media::disk::Disk;
use crate::media::{Media, MediaError};

/// Files in progress. Each can have a part of 8 MiB in memory.
const AT_ONCE: usize = 4;
/// Files that a step takes from its queue before the other steps get their turn.
const BATCH: usize = 256;
/// Failures in a row that end a step. The whole store is probably down, and each further request
/// could take 30 s.
const FAILURES_IN_A_ROW: usize = 2 * AT_ONCE;
/// How often the node looks at its leaderships and at the size of its files.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The first and the longest pause after a failure. The pause doubles.
const RETRY: Backoff<Duration> = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));
/// After a search of the disk, the next one waits 20 times as long as it took.
const REST_FACTOR: u32 = 20;

#[derive(Debug, thiserror::Error)]
enum MoveError {
    #[error(transparent)]
    Bucket(#[from] ObjectError),
    #[error(transparent)]
    Node(#[from] MediaError),
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Copy,
    Delete,
    FreeDisk,
    Walk,
}

/// When a step runs next.
struct Turn {
    step: Step,
    at: Instant,
    /// The last pause, while the bucket fails this step.
    pause: Option<Duration>,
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
        let steps = [Step::Copy, Step::Delete, Step::FreeDisk, Step::Walk];
        let mut turns = steps.map(|step| Turn { step, at: now, pause: None });
        loop {
            let mut has_more = false;
            for turn in &mut turns {
                // An incomplete state lacks rows.
                if Instant::now() < turn.at || self.0.node.is_restoring() {
                    continue;
                }
                match mover.take(turn.step).await {
                    Ok(more) => (turn.pause, has_more) = (None, has_more || more),
                    Err(MoveError::Node(_)) => turn.at = Instant::now() + LOOK_EVERY,
                    Err(MoveError::Bucket(error)) => {
                        bucket.backlog.failed(&error);
                        let pause = RETRY.after(turn.pause.unwrap_or_default());
                        (turn.at, turn.pause) = (Instant::now() + pause, Some(pause));
                    }
                }
            }
            if turns.iter().all(|turn| turn.pause.is_none()) {
                bucket.backlog.caught_up();
            }
            if !has_more {
                let _ = timeout(LOOK_EVERY, bucket.backlog.pushed.notified()).await;
            }
        }
    }
}

impl Mover<'_> {
    /// Does a step. Returns whether it has more work to do at once.
    async fn take(&mut self, step: Step) -> Result<bool, MoveError> {
        let backlog = &self.bucket.backlog;
        match step {
            Step::Copy => self.work_off(&backlog.changed, |name| self.follow_row(name)).await,
            Step::Delete => self.work_off(&backlog.deleted, |name| self.delete(name)).await,
            Step::FreeDisk => self.free_disk().await.map(|()| false),
            Step::Walk => self.walk().await.map(|()| false),
        }
    }

    /// Works on several items at once, also after a failure. Returns an error of the bucket, if
    /// there was one, or else an error of the node.
    async fn each<T, F: Future<Output = Result<(), MoveError>>>(
        &self,
        items: Vec<T>,
        work: impl FnMut(T) -> F,
    ) -> Result<(), MoveError> {
        let work: Vec<F> = items.into_iter().map(work).collect();
        let mut results = stream::iter(work).buffer_unordered(AT_ONCE);
        let mut outcome = Ok(());
        let mut failures = 0;
        while let Some(result) = results.next().await {
            failures = if result.is_ok() { 0 } else { failures + 1 };
            if let Err(MoveError::Bucket(error)) = &result {
                self.bucket.backlog.failed(error);
                outcome = result;
            } else if outcome.is_ok() {
                outcome = result;
            }
            if failures == FAILURES_IN_A_ROW {
                break;
            }
        }
        outcome
    }

    /// Works on the next files of a queue. Returns whether it may have more.
    async fn work_off<F: Future<Output = Result<(), MoveError>>>(
        &self,
        queue: &Queue,
        work: impl Fn(Name) -> F,
    ) -> Result<bool, MoveError> {
        let items = queue.next(BATCH);
        let has_more = items.len() == BATCH;
        let one = |item: Item| {
            let work = work(item.name);
            async move {
                let result = work.await;
                queue.end(item, result.is_ok());
                result
            }
        };
        self.each(items, one).await.map(|()| has_more)
    }

    /// Copies a posted file if this node leads its partition, or queues the deletion of an object
    /// without a row.
    async fn follow_row(&self, (conversation, sha256): Name) -> Result<(), MoveError> {
        let media = self.media;
        let scope = Scope::Conversation(conversation);
        match media.row(scope, sha256).await? {
            Some(file) if media.0.node.leader(media.partition(scope)) == Some(media.me()) => {
                self.store(conversation, file).await?;
            }
            Some(_) => {}
            None => self.bucket.backlog.deleted.push((conversation, sha256)),
        }
        Ok(())
    }

    /// Deletes an object, unless its file was posted again. Each voter does this, so that the loss
    /// of one node leaves nothing behind.
    async fn delete(&self, (conversation, sha256): Name) -> Result<(), MoveError> {
        let media = self.media;
        let scope = Scope::Conversation(conversation);
        // A replica that lags deletes nothing.
        media.0.node.catch_up(media.partition(scope)).await.map_err(MediaError::from)?;
        if media.row(scope, sha256).await?.is_some() {
            // Another voter may have deleted the object before the new post.
            self.bucket.backlog.push(conversation, sha256);
        } else if media.votes(scope) {
            for objects in [&self.bucket.objects].into_iter().chain(&media.0.buckets.old) {
                objects.delete(conversation, sha256).await?;
            }
        }
        Ok(media.mark(self.bucket, conversation, sha256, false).await?)
    }

    /// Makes sure that the bucket has a file. Returns false if no node has an intact copy.
    async fn store(&self, conversation: ConversationId, file: FileRef) -> Result<bool, MoveError> {
        let media = self.media;
        let scope = Scope::Conversation(conversation);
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
        let media = self.media;
        let config = self.media.config();
        let began = Instant::now();
        let eviction = Eviction::new(media.0.disk.usage().1, config.keep_local_mib << 20, config.keep_local());
        if began < self.next_search {
            return Ok(());
        }
        let Some(mut eviction) = eviction else { return Ok(()) };
        for shelf in media.on_disk(Disk::shelves).await? {
            for found in media.on_disk(move |disk| disk.files_in(&shelf)).await? {
                if let (Scope::Conversation(conversation), false) = (found.scope, found.is_damaged) {
                    eviction.offer(conversation, found.file, found.age);
                }
            }
        }
        self.next_search = began + began.elapsed() * REST_FACTOR;
        let this = &*self;
        self.each(eviction.into_files(), |(conversation, file)| async move {
            let scope = Scope::Conversation(conversation);
            let sha256 = file.sha256;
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
        if self.bucket.backlog.changed.needs_walk() || self.bucket.backlog.deleted.needs_walk() {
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

    /// Queues the files of a partition that are on the disk and have no mark.
    async fn walk_rows(&self, partition: PartitionId) -> Result<(), MediaError> {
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
                    is_due.then_some((conversation, file.sha256))
                };
                Ok(rows.into_iter().filter_map(is_due).collect::<Vec<_>>())
            });
            unmarked.await?.into_iter().for_each(|name| self.bucket.backlog.changed.offer(name));
        }
    }

    /// Queues the marked files that have no row any more.
    async fn walk_marks(&self) -> Result<(), MediaError> {
        let media = self.media;
        let marks = self.bucket.marks.clone();
        for shelf in media.on_disk(move |_| marks.shelves()).await? {
            for (conversation, sha256) in media.on_disk(move |_| Marks::on(&shelf)).await? {
                let scope = Scope::Conversation(conversation);
                // The node may have been started with an empty or a wrong data directory.
                if media.row(scope, sha256).await?.is_none() && media.is_known(scope).await? {
                    self.bucket.backlog.deleted.offer((conversation, sha256));
                }
            }
        }
        Ok(())
    }
}

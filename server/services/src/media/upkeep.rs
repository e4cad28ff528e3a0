//! The background work on files: when the node repairs, and when it hashes.

use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::{StreamExt as _, stream};
use rove_core::media::{Scope, is_due_for_hashing, kept_from_uploads};
use rove_protocol::backoff::Backoff;
use rove_protocol::file::FileHash;
use rove_protocol::ids::NodeId;
use rove_server_node::interconnect::Interconnect;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::disk::{Disk, Hasher};
use super::repair::Left;
use super::{CHUNK, Media, MediaError};

/// Jobs that run at the same time. 16: deletions do not wait behind a few large copies.
const JOBS_AT_ONCE: usize = 16;
/// How often the node looks for new voters, for an emptied directory, and at the free space.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The first and the longest time before an unfinished repair is repeated. The time doubles.
const RETRY: Backoff<Duration> = Backoff::new(Duration::from_secs(1), Duration::from_secs(600));
/// After a repair, the node rests as long as the repair took, but within these limits. So requests
/// for a lost file cannot keep the node busy.
const REST: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(60));

impl Media {
    /// Does the background work until `stop` is cancelled.
    pub async fn watch(self, stop: CancellationToken) {
        stop.run_until_cancelled(async {
            if self.0.node.ready().await {
                tokio::join!(
                    self.do_jobs(),
                    self.repeat_jobs(),
                    self.keep_repairing(),
                    self.look_around(),
                    self.keep_hashing(),
                    self.keep_bucket()
                );
            }
        })
        .await;
    }

    /// Makes the node hash all its files now, and repair what is damaged or missing.
    pub fn begin_check(&self) {
        if !self.0.checking.swap(true, Ordering::AcqRel) {
            self.0.check_wanted.notify_one();
        }
    }

    async fn do_jobs(&self) {
        let changes = &self.0.changes;
        let jobs = stream::unfold((), |()| async move { Some((changes.next().await, ())) });
        let work = |job| async move {
            if let Err(error) = self.work(job).await {
                tracing::debug!(?job, %error, "the work on a file is repeated");
                changes.push_failed(job);
            }
        };
        jobs.for_each_concurrent(JOBS_AT_ONCE, work).await;
    }

    /// Gives failed jobs a second attempt. Most fail during an election, and need no repair of all
    /// files.
    pub(super) async fn repeat_jobs(&self) {
        let work = |job| async move {
            if let Err(error) = self.work(job).await {
                tracing::debug!(?job, %error, "the work on a file is left to the next repair");
                self.0.changes.repair_wanted.notify_one();
            }
        };
        loop {
            let jobs = self.0.changes.take_failed().await;
            sleep(RETRY.first).await;
            stream::iter(jobs).for_each_concurrent(JOBS_AT_ONCE, work).await;
        }
    }

    async fn keep_repairing(&self) {
        let every = self.config().repair_every();
        let mut retry = RETRY.first;
        let mut left = Left::Unknown;
        let mut repaired = Instant::now();
        loop {
            let began = Instant::now();
            if repaired.elapsed() >= every || !self.fail_again(&left).await {
                (left, repaired) = (self.repair().await.unwrap_or(Left::Unknown), began);
            }
            let is_done = left == Left::Nothing;
            sleep(began.elapsed().clamp(REST.0, REST.1)).await;
            let wait = if is_done { every } else { retry.min(every) };
            retry = if is_done { RETRY.first } else { RETRY.after(retry) };
            if timeout(wait, self.0.changes.repair_wanted.notified()).await.is_ok() {
                left = Left::Unknown;
                retry = RETRY.first;
            }
        }
    }

    /// Asks for a repair when the voters change, when the directory is new or was emptied, and when
    /// a node returns that may have missing files.
    async fn look_around(&self) {
        let mut voters = self.all_voters();
        let mut peers = self.connected();
        loop {
            let voters_before = voters;
            let peers_before = peers;
            (voters, peers) = (self.all_voters(), self.connected());
            let has_new_source = peers != peers_before && self.0.missing.load(Ordering::Relaxed) > 0;
            // Other work reports the errors of the disk. This would do so every second.
            let is_new = |disk: &Disk| {
                Ok(matches!(disk.hashed_until(), Ok(None)) && disk.set_hashed_until(SystemTime::now()).is_ok())
            };
            if self.on_disk(is_new).await == Ok(true) || voters != voters_before || has_new_source {
                self.0.changes.repair_wanted.notify_one();
            }
            self.look_at_free_space().await;
            sleep(LOOK_EVERY).await;
        }
    }

    /// Tells the operator that uploads are refused, also while no client tries one.
    async fn look_at_free_space(&self) {
        let Ok(Ok(free)) = self.on_disk(|disk| Ok(disk.free())).await else { return };
        let needed = kept_from_uploads(self.0.reserve.load(Ordering::Relaxed));
        // A running upload stops up to one chunk above the limit.
        let is_low = free < needed.saturating_add(CHUNK as u64);
        let was_low = std::mem::replace(&mut *self.0.too_little_free.lock(), is_low.then_some(free)).is_some();
        if is_low && !was_low {
            tracing::warn!(
                free_mib = free >> 20,
                needed_mib = needed >> 20,
                "the disk of the files has no room for uploads: clients try the other nodes. Free \
                 some space, or lower disk_reserve"
            );
        } else if was_low && !is_low {
            tracing::info!(free_mib = free >> 20, "the disk of the files has room for uploads again");
        }
    }

    fn connected(&self) -> Vec<NodeId> {
        let peers = self.0.transport.iter().flat_map(Interconnect::peers);
        peers.filter(|peer| peer.connected).map(|peer| peer.node).collect()
    }

    async fn keep_hashing(&self) {
        let period = self.config().repair_every().min(Duration::from_secs(self.config().hash_every_s));
        loop {
            // Counts from the last run, also across restarts.
            let until = self.on_disk(Disk::hashed_until).await.ok().flatten();
            let waited = until.and_then(|until| until.elapsed().ok()).unwrap_or_default();
            let is_check = timeout(period.saturating_sub(waited), self.0.check_wanted.notified()).await.is_ok();
            let hashed = self.hash_since(if is_check { UNIX_EPOCH } else { until.unwrap_or(UNIX_EPOCH) }).await;
            if is_check {
                // The status shows the result.
                let _ = self.repair().await;
                self.0.checking.store(false, Ordering::Release);
            }
            if hashed.is_err() {
                sleep(period.min(REST.1)).await;
            }
        }
    }

    /// Hashes the files whose turn has come since `from`.
    async fn hash_since(&self, from: SystemTime) -> Result<(), MediaError> {
        let now = SystemTime::now();
        let every_s = self.config().hash_every_s;
        let seconds = |time: SystemTime| time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        for shelf in self.on_disk(Disk::shelves).await? {
            for found in self.on_disk(move |disk| disk.files_in(&shelf)).await? {
                if is_due_for_hashing(found.file.sha256, seconds(from), seconds(now), every_s) {
                    self.hash(found.scope, found.file.sha256).await?;
                }
            }
        }
        self.on_disk(move |disk| disk.set_hashed_until(now)).await
    }

    /// Hashes a posted file. If it is damaged or cannot be read, sets it aside for the repair.
    pub(super) async fn hash(&self, scope: Scope, sha256: FileHash) -> Result<(), MediaError> {
        // No other hashing and no copy replaces the file in the meantime.
        let _copying = self.0.copying.lock(scope, sha256).await;
        let Some(mut file) = self.on_disk(move |disk| disk.open(scope, sha256)).await? else { return Ok(()) };
        let mut hasher = Hasher::default();
        let mut more = Ok(true);
        while matches!(more, Ok(true)) {
            self.0.pace.wait(CHUNK).await;
            (more, hasher, file) = self.on_disk(move |_| Ok((hasher.read_from(&file), hasher, file))).await?;
        }
        if more.is_err() || hasher.finish() != sha256 {
            tracing::warn!(?scope, %sha256, "a file is damaged, and is copied from another node; check the disk");
            self.change(scope, sha256, move |disk| disk.set_aside(scope, sha256)).await?;
            self.0.damaged.fetch_add(1, Ordering::Relaxed);
            self.0.changes.repair_wanted.notify_one();
        }
        Ok(())
    }
}

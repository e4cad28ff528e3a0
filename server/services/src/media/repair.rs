//! Makes the disk of this node match the rows: for one file, and for all files.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use rove_core::media::{Holding, Question, RepairStep, Scope, Survey, Upload, repair_step};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::PartitionId;

use super::changes::Job;
use super::disk::{Disk, Found};
use super::rows::PAGE;
use super::{Media, MediaError};

/// Files that a repair copies at the same time. Small files mostly wait for round trips and syncs.
const COPIES_AT_ONCE: usize = 4;
/// How long a file without a row is left alone after it was held. 60 s: its post is applied or
/// rejected within a few elections.
const HELD_FOR: Duration = Duration::from_secs(60);

/// Limit of missing files that are tried again one by one. With more, the whole repair is repeated.
const RETRIED_FILES: usize = 1_024;

/// The work that a repair has left.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Left {
    Nothing,
    /// Only these files, each with the reason why it was not copied.
    Files(Vec<(Scope, FileHash, MediaError)>),
    Unknown,
}

/// The files that a repair could not copy.
#[derive(Default)]
struct NotCopied {
    /// How many no node has.
    lost: u64,
    /// How many failed for another reason.
    failed: u64,
    /// The first [`RETRIED_FILES`] of both kinds, and one more if there are more.
    files: Vec<(Scope, FileHash, MediaError)>,
}

impl Media {
    /// Does a job. After an error, it must be repeated, or a repair of all files must follow.
    pub(super) async fn work(&self, job: Job) -> Result<(), MediaError> {
        match job {
            Job::Changed(scope, sha256) => {
                self.0.buckets.row_changed(scope, sha256);
                self.end_posted_uploads().await?;
                self.settle(scope, sha256).await
            }
            Job::Missed(scope, file) => {
                let media = self.clone();
                let is_lost = move |disk: &Disk| {
                    Ok(!media.keeps(scope, file)? && disk.look(Upload::copy_of(scope, file))? == Holding::Nothing)
                };
                // Other files may be lost too.
                if self.on_disk(is_lost).await? && self.row(scope, file.sha256).await?.is_some() {
                    self.0.changes.repair_wanted.notify_one();
                }
                Ok(())
            }
            Job::Hash(scope, sha256) => self.hash(scope, sha256).await,
        }
    }

    /// Notes that a download has not found a file here.
    pub(super) fn notice_missing(&self, scope: Scope, file: FileRef) {
        if self.votes(scope) {
            self.0.changes.push(Job::Missed(scope, file));
        }
    }

    /// Returns whether a file is on the disk, or the node votes and has seen it in the bucket.
    /// Blocks.
    fn keeps(&self, scope: Scope, file: FileRef) -> std::io::Result<bool> {
        Ok(self.0.disk.has(scope, file)? || (self.0.buckets.has_seen(scope, file.sha256) && self.votes(scope)))
    }

    /// Keeps, copies or deletes one file, as its row demands.
    async fn settle(&self, scope: Scope, sha256: FileHash) -> Result<(), MediaError> {
        let mut has_caught_up = false;
        let is_released = loop {
            // An incomplete state lacks rows, and a replica that has just started knows no voters.
            if self.0.node.is_restoring() || self.voters(scope).is_empty() {
                return Err(MediaError::Unavailable);
            }
            let row = self.row(scope, sha256).await?;
            let media = self.clone();
            let is_here = self.on_disk(move |_| row.map_or(Ok(false), |file| media.keeps(scope, file))).await?;
            match (repair_step(row.is_some(), self.votes(scope), is_here), row) {
                (RepairStep::Keep, _) => return self.delete_copy(scope, sha256).await,
                (RepairStep::Copy, Some(file)) => {
                    let copied = self.copy(scope, file).await;
                    // The message may have been deleted in the meantime.
                    if self.row(scope, sha256).await?.is_some() {
                        return copied;
                    }
                }
                _ if !has_caught_up => {
                    self.0.node.catch_up(self.partition(scope)).await?;
                    has_caught_up = true;
                }
                (RepairStep::Release, Some(file)) => {
                    let has = Question::Has { scope, file };
                    let survey = self.survey(scope, self.voters(scope), has, Survey::is_on_all_voters).await;
                    if !survey.is_on_all_voters() && !self.is_in_bucket(scope, file).await? {
                        return Err(MediaError::Unavailable);
                    }
                    break true;
                }
                _ => break false,
            }
        };
        // The file may be posted again at any time. The end of that upload needs this lock, so it
        // either follows the deletion and restores the file, or its row is found here.
        let lock = self.0.writing.lock(scope, sha256).await;
        if !is_released && self.row(scope, sha256).await?.is_some() {
            return Ok(());
        }
        self.on_disk(move |disk| {
            let _lock = lock;
            disk.delete(scope, sha256)?;
            disk.delete_upload(scope, Upload::NO_ACCOUNT, sha256)
        })
        .await
    }

    async fn delete_copy(&self, scope: Scope, sha256: FileHash) -> Result<(), MediaError> {
        self.change(scope, sha256, move |disk| disk.delete_upload(scope, Upload::NO_ACCOUNT, sha256)).await
    }

    /// Copies a posted file from another node. [`MediaError::NotFound`] means that no node that can
    /// be reached has it.
    async fn copy(&self, scope: Scope, file: FileRef) -> Result<(), MediaError> {
        // The job of a post and a repair of all files may both have found the file missing.
        let _replacing = self.0.replacing.lock(scope, file.sha256).await;
        let media = self.clone();
        if self.on_disk(move |_| media.keeps(scope, file)).await? {
            return self.delete_copy(scope, file.sha256).await;
        }
        // The part of the upload that this node has becomes the beginning of the copy.
        self.end_posted_uploads().await?;
        let copy = Upload::copy_of(scope, file);
        if self.look(copy).await? != Holding::Complete {
            let survey = self.survey(scope, self.nodes(), Question::Has { scope, file }, |_| false).await;
            let mut sources: Vec<_> = survey.sources().collect();
            // Spreads the load over the sources.
            let first = usize::from(file.sha256.0[0]).checked_rem(sources.len()).unwrap_or(0);
            sources.rotate_left(first);
            let mut fetched = Err(MediaError::NotFound);
            for source in sources {
                fetched = self.fetch(copy, source, Holding::Complete).await;
                match fetched {
                    Ok(()) => break,
                    Err(MediaError::WrongHash) => drop(self.call(source, Question::Suspect { scope, file }).await),
                    Err(_) => {}
                }
            }
            if fetched.is_err() {
                if self.is_in_bucket(scope, file).await? {
                    return self.delete_copy(scope, file.sha256).await;
                }
                fetched = self.fetch_from_old_bucket(copy).await.map_err(|error| match (error, fetched) {
                    (MediaError::NotFound, Err(first)) => first,
                    _ => error,
                });
            }
            fetched?;
            self.0.buckets.row_changed(scope, file.sha256);
            self.0.copied.fetch_add(1, Ordering::Relaxed);
        }
        let keep = move |disk: &Disk| {
            disk.hold(copy)?;
            disk.delete_upload(scope, copy.account, file.sha256)?;
            disk.has(scope, file)
        };
        if self.change(scope, file.sha256, keep).await? { Ok(()) } else { Err(MediaError::Interrupted) }
    }

    /// Compares all rows with the disk. Returns what is left for another attempt.
    pub(super) async fn repair(&self) -> Result<Left, MediaError> {
        let _repairing = self.0.repairing.lock().await;
        let voters = self.all_voters();
        if voters.is_empty() || self.0.node.is_restoring() {
            return Ok(Left::Unknown);
        }
        let voting = (0..).map(PartitionId).zip(&voters).filter(|(_, voters)| voters.contains(&self.me()));
        let voting: Vec<PartitionId> = voting.map(|(partition, _)| partition).collect();
        // Counts first, so that the metric shows at once how much is left to copy.
        let mut missing = 0;
        for partition in &voting {
            let mut after = None;
            while let Some(files) = self.next_missing(*partition, &mut after).await? {
                missing += files.len() as u64;
            }
        }
        self.0.missing.store(missing, Ordering::Relaxed);
        let NotCopied { lost, failed, files } =
            if missing > 0 { self.copy_missing(voting).await? } else { NotCopied::default() };
        self.0.missing.store(lost + failed, Ordering::Relaxed);
        if lost + failed > 0 {
            tracing::warn!(on_no_node = lost, not_copied = failed, "files are missing; the node tries again");
        }
        *self.0.settled.lock() = (failed == 0).then_some(voters);
        let is_swept = self.sweep().await?;
        self.sweep_copies().await?;
        // The age of a file follows from the wall clock, which may be ahead.
        let clock = self.0.node.clock();
        let ahead = std::time::Duration::from_millis(clock.wall_ms().saturating_sub(clock.earliest_ms()));
        let keep = self.config().keep_unposted() + ahead;
        self.on_disk(move |disk| disk.expire_uploads(keep)).await?;
        Ok(match files.len() {
            0 if is_swept => Left::Nothing,
            1..=RETRIED_FILES if is_swept => Left::Files(files),
            _ => Left::Unknown,
        })
    }

    /// Tries the files that a repair has left. Returns whether all fail as before, so that another
    /// repair would change nothing.
    pub(super) async fn fail_again(&self, left: &Left) -> bool {
        let Left::Files(files) = left else { return false };
        for (scope, sha256, error) in files {
            if self.settle(*scope, *sha256).await != Err(*error) {
                return false;
            }
        }
        let lost = files.iter().filter(|(.., error)| *error == MediaError::NotFound).count();
        tracing::warn!(on_no_node = lost, not_copied = files.len() - lost, "files are missing; the node tries again");
        true
    }

    /// Returns the files of the next page of rows that are not on the disk. `None` after the last
    /// page.
    async fn next_missing(
        &self,
        partition: PartitionId,
        after: &mut Option<(Scope, FileRef)>,
    ) -> Result<Option<Vec<(Scope, FileRef)>>, MediaError> {
        let mut files = self.rows(partition, *after).await?;
        let Some(last) = files.last() else { return Ok(None) };
        *after = Some(*last);
        let media = self.clone();
        self.on_disk(move |_| {
            files.retain(|(scope, file)| !media.keeps(*scope, *file).unwrap_or(false));
            Ok(Some(files))
        })
        .await
    }

    /// Copies the missing files of these partitions.
    async fn copy_missing(&self, partitions: Vec<PartitionId>) -> Result<NotCopied, MediaError> {
        let mut left = NotCopied::default();
        for partition in partitions {
            let mut after = None;
            while let Some(files) = self.next_missing(partition, &mut after).await? {
                let copy = |(scope, file): (Scope, FileRef)| async move {
                    (scope, file.sha256, self.settle(scope, file.sha256).await)
                };
                let copies: Vec<_> = files.into_iter().map(copy).collect();
                let mut copies = stream::iter(copies).buffer_unordered(COPIES_AT_ONCE);
                while let Some((scope, sha256, copied)) = copies.next().await {
                    match copied {
                        Ok(()) => {
                            let missing = self.0.missing.load(Ordering::Relaxed);
                            self.0.missing.store(missing.saturating_sub(1), Ordering::Relaxed);
                        }
                        Err(MediaError::NotFound) => left.lost += 1,
                        Err(_) => left.failed += 1,
                    }
                    let error = if left.files.len() <= RETRIED_FILES { copied.err() } else { None };
                    left.files.extend(error.map(|error| (scope, sha256, error)));
                }
            }
        }
        Ok(left)
    }

    /// Deletes the files that this node need not keep, and counts the others. Returns false if some
    /// cannot be deleted yet.
    async fn sweep(&self) -> Result<bool, MediaError> {
        let mut files = 0;
        let mut bytes = 0;
        let mut is_swept = true;
        let mut shelves = self.on_disk(Disk::shelves).await?;
        let mut listed = Vec::new();
        while let Some(shelf) = shelves.pop() {
            listed.extend(self.on_disk(move |disk| disk.files_in(&shelf)).await?);
            while listed.len() >= PAGE || (shelves.is_empty() && !listed.is_empty()) {
                let page = listed.split_off(listed.len().saturating_sub(PAGE));
                // If the page cannot be read, each file gets its own attempt.
                let have_rows = self.have_rows(&page).await.unwrap_or_else(|_| vec![false; page.len()]);
                for (found, has_row) in page.into_iter().zip(have_rows) {
                    let is_kept =
                        if has_row && self.votes(found.scope) { Ok(true) } else { self.sweep_file(found).await };
                    is_swept &= is_kept.is_ok();
                    if is_kept != Ok(false) && !found.is_damaged {
                        (files, bytes) = (files + 1, bytes + found.file.size);
                    }
                }
            }
        }
        self.0.disk.set_usage(files, bytes);
        Ok(is_swept)
    }

    /// Deletes the unfinished copies of files that are here after all, or were deleted. A crash
    /// leaves them.
    async fn sweep_copies(&self) -> Result<(), MediaError> {
        for (scope, sha256) in self.on_disk(Disk::copies).await? {
            let media = self.clone();
            let is_needless = match self.row(scope, sha256).await? {
                Some(file) => !self.votes(scope) || self.on_disk(move |_| media.keeps(scope, file)).await?,
                None => self.is_known(scope).await?,
            };
            if is_needless {
                self.delete_copy(scope, sha256).await?;
            }
        }
        Ok(())
    }

    /// Deletes a file unless it must be kept. Returns whether it is kept.
    async fn sweep_file(&self, found: Found) -> Result<bool, MediaError> {
        let Found { scope, file, is_damaged, age } = found;
        match self.row(scope, file.sha256).await? {
            Some(_) if self.votes(scope) => return Ok(true),
            None if age < HELD_FOR.min(self.config().keep_unposted()) => return Ok(true),
            // The node may have been started with an empty or a wrong data directory by mistake.
            None if !self.is_known(scope).await? => return Ok(true),
            _ => {}
        }
        self.settle(scope, file.sha256).await?;
        if is_damaged && !self.votes(scope) {
            self.change(scope, file.sha256, move |disk| disk.delete(scope, file.sha256)).await?;
        }
        self.on_disk(move |disk| disk.has(scope, file)).await
    }
}

//! The state of a node's backups, as the operator sees it.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The answer to `GET /v1/backup`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupStatus {
    pub url: String,
    pub every_s: u64,
    /// When the newest backup began, in milliseconds of the Unix epoch.
    pub newest_ms: Option<u64>,
    pub running: Option<Progress>,
    /// The number of the operator's last request since the node started.
    pub requested: u64,
    /// The number of the last request that has ended.
    pub finished: u64,
    /// The reason why the last attempt has failed.
    pub error: Option<String>,
    /// The result of the last attempt since the node started, if it has succeeded.
    pub last: Option<Summary>,
    /// Whether the journal has all revocations that this node knows.
    #[serde(default)]
    pub is_journal_current: bool,
    /// The reason why the journal cannot be written.
    #[serde(default)]
    pub journal_error: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub step: String,
    /// The bytes that were read so far, in all steps.
    pub bytes: u64,
    /// The bytes of all steps, if they are known.
    pub total_bytes: Option<u64>,
}

/// The result of a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    pub number: u64,
    /// When the backup began, in milliseconds of the Unix epoch.
    pub time_ms: u64,
    pub took_ms: u64,
    /// The size of the conversations and the directory, without compression.
    pub state_bytes: u64,
    pub files: u64,
    pub file_bytes: u64,
    /// Files that could not be read, and that the backup lacks.
    pub missing_files: u64,
    /// The part of `state_bytes` that this backup has read.
    #[serde(default)]
    pub read_bytes: u64,
    /// The part of `read_bytes` that other nodes have sent, because the history is spread.
    #[serde(default)]
    pub fetched_bytes: u64,
    /// Whether a partition was read in full, and not only its changes.
    #[serde(default)]
    pub full_read: bool,
    /// The bytes that this backup has added to the repository.
    pub written_bytes: u64,
    /// Damaged objects that were written again.
    pub repaired: u64,
    /// Expired backups that were deleted.
    pub pruned: u64,
    /// The reason why expired data was not deleted.
    pub prune_error: Option<String>,
    /// Whether no backup has expired because the node doubts its clock.
    #[serde(default)]
    pub doubts_clock: bool,
}

impl BackupStatus {
    /// Returns the line in `cluster status`.
    pub fn line(&self) -> String {
        let newest =
            self.newest_ms.map_or_else(|| "none yet".to_owned(), |ms| format!("the newest is of {}", time(ms)));
        let running = self.running.as_ref().map(|progress| format!("; now {progress}")).unwrap_or_default();
        format!("backup: every {} s to {}; {newest}{running}", self.every_s, self.url)
    }

    pub fn warnings(&self) -> Vec<String> {
        let failed = self.error.iter().map(|error| format!("the last backup has failed: {error}"));
        let journal = self.journal_error.iter().filter(|error| Some(*error) != self.error.as_ref());
        let journal = journal.map(|error| format!("revocations do not reach the backups: {error}"));
        failed.chain(journal).chain(self.last.iter().flat_map(Summary::warnings)).collect()
    }
}

impl Summary {
    pub fn warnings(&self) -> Vec<String> {
        let Self { number, missing_files, repaired, .. } = self;
        let missing = (*missing_files > 0).then(|| {
            format!("backup {number} lacks {missing_files} files that the node could not read; run `rove-server media check`")
        });
        let repaired = (*repaired > 0).then(|| {
            format!(
                "backup {number} has replaced {repaired} damaged objects; check the disk or the bucket, and \
                 run `rove-server backup verify`"
            )
        });
        let unpruned = self.prune_error.as_ref().map(|error| format!("old backups stay: {error}"));
        [missing, repaired, unpruned].into_iter().flatten().collect()
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "backup {} of {}: {} of state, ", self.number, time(self.time_ms), size(self.state_bytes))?;
        write!(
            f,
            "{} file{} ({}); read {} of the state; wrote {}",
            self.files,
            if self.files == 1 { "" } else { "s" },
            size(self.file_bytes),
            size(self.read_bytes),
            size(self.written_bytes)
        )?;
        write!(f, " in {}.{} s", self.took_ms / 1_000, self.took_ms % 1_000 / 100)?;
        if self.doubts_clock {
            f.write_str("; no backup expires while the node doubts its clock")?;
        }
        if self.pruned > 0 { write!(f, "; deleted {} expired backups", self.pruned) } else { Ok(()) }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.step, size(self.bytes))?;
        match self.total_bytes {
            Some(total) => write!(f, " of {}", size(total)),
            None => f.write_str(" read"),
        }
    }
}

/// Formats a time in UTC, to the second.
pub fn time(ms: u64) -> String {
    let time = i64::try_from(ms / 1_000).ok().and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
    time.map_or_else(|| format!("{ms} ms"), |time| time.to_string())
}

pub fn size(bytes: u64) -> String {
    let (shift, unit) =
        [(30, "GiB"), (20, "MiB")].into_iter().find(|(shift, _)| bytes >> shift > 0).unwrap_or((10, "KiB"));
    let tenths = bytes.saturating_mul(10) >> shift;
    format!("{}.{} {unit}", tenths / 10, tenths % 10)
}

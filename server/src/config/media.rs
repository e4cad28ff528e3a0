//! The table `[media]`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{ConfigError, LONGEST_DAYS, wrong};

const DAY_S: u64 = 86_400;
/// The largest size: 1 PiB. A larger value is probably in the wrong unit.
const MAX_MIB: u64 = 1 << 30;
/// The largest number of transfers. Each needs a connection or a stream, and some memory.
const MAX_TRANSFERS: u64 = 65_536;

/// Pictures and files. [`commented`](super::commented()) describes each key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct MediaSection {
    /// If empty, the files are in `media` in the data directory.
    pub dir: PathBuf,
    pub max_file_mib: u64,
    /// Limit of the posted files of an account.
    pub account_mib: u64,
    /// Limit of the uploads of an account that are not posted yet.
    pub unposted_mib: u64,
    pub uploads_per_account: usize,
    pub downloads_per_account: usize,
    /// Limit of the uploads and downloads that a node serves at the same time.
    pub transfers: usize,
    pub write_mb_per_s: u64,
    pub keep_unposted_s: u64,
    pub repair_every_s: u64,
    pub hash_every_s: u64,
}

impl Default for MediaSection {
    fn default() -> Self {
        Self {
            dir: PathBuf::new(),
            max_file_mib: 2_048,
            account_mib: 10_240,
            unposted_mib: 4_096,
            uploads_per_account: 4,
            downloads_per_account: 8,
            transfers: 256,
            // At 50 MB/s, the syncs of the Raft log on the same disk stay near a millisecond.
            write_mb_per_s: 50,
            keep_unposted_s: 7 * DAY_S,
            repair_every_s: DAY_S,
            hash_every_s: 30 * DAY_S,
        }
    }
}

impl MediaSection {
    /// Returns the directory of the files.
    pub fn directory(&self, data_dir: &Path) -> PathBuf {
        if self.dir.as_os_str().is_empty() { data_dir.join("media") } else { self.dir.clone() }
    }

    pub fn keep_unposted(&self) -> Duration {
        Duration::from_secs(self.keep_unposted_s)
    }

    pub fn repair_every(&self) -> Duration {
        Duration::from_secs(self.repair_every_s)
    }

    pub(super) fn resolve(&mut self, dir: &Path) {
        if !self.dir.as_os_str().is_empty() {
            self.dir = dir.join(&self.dir);
        }
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        let longest = LONGEST_DAYS * DAY_S;
        for (key, value, most) in [
            ("media.max_file_mib", self.max_file_mib, MAX_MIB),
            ("media.account_mib", self.account_mib, MAX_MIB),
            ("media.unposted_mib", self.unposted_mib, MAX_MIB),
            ("media.uploads_per_account", self.uploads_per_account as u64, MAX_TRANSFERS),
            ("media.downloads_per_account", self.downloads_per_account as u64, MAX_TRANSFERS),
            ("media.transfers", self.transfers as u64, MAX_TRANSFERS),
            ("media.write_mb_per_s", self.write_mb_per_s, 100_000),
            ("media.keep_unposted_s", self.keep_unposted_s, longest),
            ("media.repair_every_s", self.repair_every_s, longest),
            ("media.hash_every_s", self.hash_every_s, longest),
        ] {
            if !(1..=most).contains(&value) {
                return Err(wrong(key, &value, format!("use 1 to {most}")));
            }
        }
        Ok(())
    }
}

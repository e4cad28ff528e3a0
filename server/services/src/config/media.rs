//! The table `[media]`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{ConfigError, LONGEST_DAYS, wrong};

const DAY_S: u64 = 86_400;
/// The largest size: 1 PiB. A larger value is probably in the wrong unit.
const MAX_MIB: u64 = 1 << 30;
/// The largest number of transfers. Each needs a connection or a stream, and some memory.
const MAX_TRANSFERS: u64 = 65_536;

/// Pictures and files.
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
    /// With a bucket: the size above which the node deletes its oldest files.
    pub keep_local_mib: u64,
    /// With a bucket: the age below which the node keeps a file in any case.
    pub keep_local_s: u64,
    pub bucket: Option<BucketSection>,
    /// A bucket whose files move to `bucket`, or back to the disks.
    pub old_bucket: Option<BucketSection>,
}

/// An object store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BucketSection {
    pub url: String,
    pub secrets_file: PathBuf,
    pub options: BTreeMap<String, String>,
}

/// Makes the files of a bucket's settings relative to `dir`.
pub(super) fn resolve_bucket(secrets_file: &mut PathBuf, options: &mut BTreeMap<String, String>, dir: &Path) {
    if !secrets_file.as_os_str().is_empty() {
        *secrets_file = dir.join(&secrets_file);
    }
    let names_file = |key: &str| {
        ["service_account", "service_account_path", "application_credentials", "token_file"]
            .iter()
            .any(|end| key.to_ascii_lowercase().ends_with(end))
    };
    for (_, path) in options.iter_mut().filter(|(key, _)| names_file(key)) {
        *path = dir.join(&path).display().to_string();
    }
}

impl BucketSection {
    /// Returns the options together with the secret ones. The error is advice for the operator.
    pub fn all_options(&self) -> Result<BTreeMap<String, String>, String> {
        let is_secret = |key: &&String| key.contains("secret") || key.ends_with("token") || key.ends_with("key");
        if let Some(key) = self.options.keys().find(is_secret) {
            return Err(format!("the option `{key}` is a secret: move it to secrets_file or to the environment"));
        }
        let mut options = self.options.clone();
        if !self.secrets_file.as_os_str().is_empty() {
            let path = self.secrets_file.display();
            let text = super::read(&self.secrets_file).map_err(|error| format!("{path}: {error}"))?;
            // The error of the parser would quote the secret.
            let secrets: BTreeMap<String, String> = super::spelling::parse(&text)
                .map_err(|(_, hint)| format!("{path} must have only lines such as key = \"value\"{hint}"))?;
            options.extend(secrets.into_iter().map(|(key, value)| (key, rove_input::trim(&value).to_owned())));
        }
        Ok(options)
    }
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
            keep_local_mib: 10_240,
            // Longer than any request. So a late deletion of an object cannot hit the only copy of
            // a file that was posted again.
            keep_local_s: 600,
            bucket: None,
            old_bucket: None,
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

    pub fn keep_local(&self) -> Duration {
        Duration::from_secs(self.keep_local_s)
    }

    pub(crate) fn resolve(&mut self, dir: &Path) {
        for bucket in self.bucket.iter_mut().chain(&mut self.old_bucket) {
            resolve_bucket(&mut bucket.secrets_file, &mut bucket.options, dir);
        }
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
            ("media.keep_local_mib", self.keep_local_mib, MAX_MIB),
            ("media.keep_local_s", self.keep_local_s, longest),
            ("media.hash_every_s", self.hash_every_s, longest),
        ] {
            if !(1..=most).contains(&value) {
                return Err(wrong(key, &value, format!("use 1 to {most}")));
            }
        }
        Ok(())
    }
}

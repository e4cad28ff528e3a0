//! The files that mark a data directory, or only a store in it, as unusable.
//!
//! A restart compares the log, the state and the [watermark file](super::watermark), and so finds
//! most losses itself. It cannot notice that entries of the last second are missing; only the
//! leader knows that this node had them. When a leader reports such a loss, the node writes this
//! file and ends.
//!
//! Without the file, the next start would find nothing wrong. Under a new leader, the node could
//! then vote with a log that lacks acknowledged entries.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

const NAME: &str = "quarantined";

/// Limit of the bytes read: the reason is one sentence.
const MAX_BYTES: u64 = 4 * 1024;

#[derive(Debug)]
pub struct Quarantine {
    path: PathBuf,
}

impl Quarantine {
    pub fn of(data_dir: &Path) -> Self {
        Self { path: data_dir.join(NAME) }
    }

    /// Marks only the store in this folder. See [`damaged`](super::damaged).
    pub(super) fn of_store(data_dir: &Path, folder: &str) -> Self {
        Self { path: data_dir.join(format!("{folder}-damaged")) }
    }

    /// Returns the reason if the data directory is marked.
    ///
    /// # Errors
    /// The file exists but cannot be read.
    pub fn reason(&self) -> io::Result<Option<String>> {
        match File::open(&self.path) {
            Ok(file) => {
                io::read_to_string(io::Read::take(file, MAX_BYTES)).map(|reason| Some(reason.trim().to_owned()))
            }
            Err(missing) if missing.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Marks the data directory, durably. Blocks on the disk.
    ///
    /// # Errors
    /// The mark may be missing at the next start.
    pub fn mark(&self, reason: &str) -> io::Result<()> {
        let mut file = File::create(&self.path)?;
        writeln!(file, "{reason}")?;
        file.sync_all()?;
        self.sync_name()
    }

    /// Removes the mark, durably.
    pub(super) fn remove(&self) -> io::Result<()> {
        std::fs::remove_file(&self.path)?;
        self.sync_name()
    }

    /// Makes the presence of the file durable: that needs a sync of its directory.
    fn sync_name(&self) -> io::Result<()> {
        self.path.parent().map_or(Ok(()), |dir| File::open(dir)?.sync_all())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_keeps_its_reason_and_an_empty_file_counts() {
        let dir = tempfile::tempdir().unwrap();
        let quarantine = Quarantine::of(dir.path());
        assert_eq!(quarantine.reason().unwrap(), None);
        quarantine.mark("the log ends at 1, but 7 is known to be committed").unwrap();
        let found = Quarantine::of(dir.path()).reason().unwrap();
        assert_eq!(found.as_deref(), Some("the log ends at 1, but 7 is known to be committed"));
        std::fs::write(dir.path().join(NAME), b"").unwrap();
        assert_eq!(quarantine.reason().unwrap().as_deref(), Some(""), "a crash may leave an empty file");
    }
}

//! Small JSON files in the data directory, in which a node remembers facts beside its stores.

use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rove_core::cluster::time_gap::LastTime;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::private::write_atomically;

#[derive(Debug, Clone)]
pub struct NoteFile<T>(PathBuf, PhantomData<T>);

impl<T: Serialize + DeserializeOwned> NoteFile<T> {
    pub fn new(data_dir: &Path, name: &str) -> Self {
        Self(data_dir.join(name), PhantomData)
    }

    /// Returns `None` if the file is missing or damaged. Earlier releases have none of these files.
    pub fn read(&self) -> Option<T> {
        let found = fs::read(&self.0).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        if let Some(error) = found.as_ref().err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
            tracing::warn!(path = %self.0.display(), %error, "the file cannot be read, and will be replaced");
        }
        found.ok()
    }

    /// Replaces the file, atomically and durably. The error names the file.
    pub fn write(&self, value: &T) -> io::Result<()> {
        write_atomically(&self.0, &serde_json::to_vec_pretty(value)?)
            .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", self.0.display())))
    }
}

pub fn time_file(data_dir: &Path) -> NoteFile<LastTime> {
    NoteFile::new(data_dir, "time.json")
}

/// Returns the time at which a node has last used the directory. Without its note, the time of a
/// file that every release writes must do.
pub fn last_time(data_dir: &Path) -> Option<LastTime> {
    time_file(data_dir).read().or_else(|| {
        let written = fs::metadata(data_dir.join("raft-synced")).and_then(|found| found.modified()).ok()?;
        let ms = written.duration_since(std::time::UNIX_EPOCH).ok()?.as_millis().try_into().ok()?;
        Some(LastTime { sure_ms: ms, used_ms: ms })
    })
}

/// Returns whether a node or a restore has put data into the directory.
pub fn has_data(data_dir: &Path) -> bool {
    ["raft", "state", "directory"].iter().any(|name| data_dir.join(name).try_exists().unwrap_or(true))
}

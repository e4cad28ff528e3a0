//! Reads and writes the posted files of a node that does not run, for backups and restores.

use std::fs::File;
use std::io::{self, Write as _};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use futures::TryStreamExt as _;
use rove_core::media::Scope;
use rove_protocol::file::FileRef;

use super::bucket::{ObjectError, Objects};
use super::disk::{Disk, Hasher};
use crate::config::MediaSection;

/// The media directory and the buckets of a configuration. Its errors are for the operator.
pub struct StoredFiles {
    disk: Disk,
    bucket: Option<Objects>,
    old_bucket: Option<Objects>,
}

/// A file that is being restored.
pub struct NewFile {
    on_disk: File,
    file: FileRef,
    hasher: Hasher,
}

impl StoredFiles {
    pub fn open(config: &MediaSection, data_dir: &Path) -> Result<Self, String> {
        Ok(Self {
            disk: Disk::new(config.directory(data_dir)),
            bucket: config.bucket.as_ref().map(Objects::open).transpose()?,
            old_bucket: config.old_bucket.as_ref().map(Objects::open).transpose()?,
        })
    }

    /// Reads a part of a file. Returns `None` if neither the disk nor a bucket has it. Blocks on
    /// the disk.
    pub async fn read(&self, scope: Scope, file: FileRef, range: Range<u64>) -> Result<Option<Vec<u8>>, String> {
        if let Ok(Some(on_disk)) = self.disk.open(scope, file.sha256) {
            let mut bytes = vec![0; usize::try_from(range.end - range.start).map_err(|error| error.to_string())?];
            if on_disk.read_exact_at(&mut bytes, range.start).is_ok() {
                return Ok(Some(bytes));
            }
        }
        let Scope::Conversation(conversation) = scope else { return Ok(None) };
        for bucket in self.bucket.iter().chain(&self.old_bucket) {
            let read =
                async { bucket.read(conversation, file.sha256, range.clone()).await?.try_collect::<Vec<_>>().await };
            match read.await {
                Ok(chunks) => return Ok(Some(chunks.concat())),
                Err(ObjectError::NotFound) => {}
                Err(error) => return Err(format!("the bucket of the files: {error}")),
            }
        }
        Ok(None)
    }

    pub(crate) async fn is_in_bucket(&self, scope: Scope, file: FileRef) -> Result<bool, String> {
        let Some(bucket) = &self.bucket else { return Ok(false) };
        let Scope::Conversation(conversation) = scope else { return Ok(false) };
        bucket.has(conversation, file).await.map_err(|error| format!("the bucket of the files: {error}"))
    }

    /// Returns whether the disk has the whole file, with the right hash.
    pub(crate) fn is_on_disk(&self, scope: Scope, file: FileRef) -> bool {
        let Ok(Some(on_disk)) = self.disk.open(scope, file.sha256) else { return false };
        let mut hasher = Hasher::default();
        while hasher.read_from(&on_disk).is_ok_and(|has_more| has_more) {}
        hasher.finish() == file.sha256 && on_disk.sync_all().is_ok()
    }

    /// Creates a posted file. It has its name at once, so no node may use the directory before
    /// `NewFile::finish`.
    pub fn create(&self, scope: Scope, file: FileRef) -> io::Result<NewFile> {
        Ok(NewFile { on_disk: self.disk.create_posted(scope, file.sha256)?, file, hasher: Hasher::default() })
    }

    /// Deletes a file that cannot be completed.
    pub fn delete(&self, scope: Scope, file: FileRef) -> io::Result<()> {
        self.disk.delete(scope, file.sha256)
    }
}

impl NewFile {
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.hasher.update(bytes);
        self.on_disk.write_all(bytes)
    }

    /// Checks the hash, and makes the file durable.
    pub fn finish(self) -> io::Result<()> {
        if self.hasher.finish() != self.file.sha256 {
            return Err(io::Error::other(format!("the file {} is damaged in the backup", self.file.sha256)));
        }
        self.on_disk.sync_all()
    }
}

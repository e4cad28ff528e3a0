//! The node's notes of the files that it has seen in the bucket. All functions block.
//!
//! ```text
//! bucket/<id of the bucket>/<shard>/<conversation>.<sha256>     an empty file
//! ```
//!
//! A marked file is not missing, even while the bucket cannot be reached. The mark of a deleted
//! file stays until its object is deleted too. Marks are not synced: a node that has lost one asks
//! the bucket again.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use rove_protocol::file::FileHash;
use rove_protocol::ids::ConversationId;

use crate::media::disk::{entries, name_of, remove};

#[derive(Debug, Clone)]
pub(super) struct Marks(PathBuf);

impl Marks {
    /// Returns the marks of the bucket `url` in the media directory `root`.
    pub(super) fn new(root: &Path, url: &str) -> Self {
        Self(root.join(format!("bucket/{:016x}", xxhash_rust::xxh3::xxh3_64(url.as_bytes()))))
    }

    fn shelf(&self, conversation: ConversationId) -> PathBuf {
        self.0.join(format!("{:03x}", conversation.shard().0))
    }

    fn path(&self, conversation: ConversationId, sha256: FileHash) -> PathBuf {
        self.shelf(conversation).join(format!("{conversation}.{sha256}"))
    }

    pub(super) fn has(&self, conversation: ConversationId, sha256: FileHash) -> bool {
        self.path(conversation, sha256).exists()
    }

    pub(super) fn set(&self, conversation: ConversationId, sha256: FileHash) -> io::Result<()> {
        fs::create_dir_all(self.shelf(conversation))?;
        File::create(self.path(conversation, sha256)).map(drop)
    }

    pub(super) fn clear(&self, conversation: ConversationId, sha256: FileHash) -> io::Result<()> {
        remove(&self.path(conversation, sha256))
    }

    /// Returns directories that together have all marks, for [`Marks::on`].
    pub(super) fn shelves(&self) -> io::Result<Vec<PathBuf>> {
        entries(&self.0)
    }

    pub(super) fn on(shelf: &Path) -> io::Result<Vec<(ConversationId, FileHash)>> {
        let parse = |path: &PathBuf| {
            let (conversation, sha256) = name_of(path).split_once('.')?;
            Some((conversation.parse().ok()?, sha256.parse().ok()?))
        };
        Ok(entries(shelf)?.iter().filter_map(parse).collect())
    }

    /// Deletes the marks of all buckets except `current`. They would be outdated if the operator
    /// returned to such a bucket.
    pub(super) fn forget_others(root: &Path, current: Option<&Self>) -> io::Result<()> {
        let is_other = |dir: &PathBuf| current.is_none_or(|own| own.0 != *dir);
        entries(&root.join("bucket"))?.into_iter().filter(is_other).try_for_each(fs::remove_dir_all)
    }
}

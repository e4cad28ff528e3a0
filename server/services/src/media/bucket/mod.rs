//! Keeps the files of messages in an object store too, for clusters that outgrow their disks.
//!
//! The bucket is a second place, not a second path. Uploads and posts never wait for it:
//!
//! 1. The leader of a partition copies each posted file to the bucket (`mover`).
//! 2. When a node has more than `keep_local_mib`, it deletes its oldest files. It first checks that
//!    the bucket has them, and leaves a mark (`marks`).
//! 3. A download reads from the bucket if no node has the file.
//! 4. When the row of a file is deleted, so is its object.
//!
//! `old_bucket` is only a source. The repair copies its files back to the disks, from where they
//! go to the new bucket, if there is one. Avatars always stay on the disks.

mod backlog;
mod marks;
mod mover;
mod objects;
mod route;

use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use parking_lot::Mutex;
use rove_core::media::{Scope, Upload};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::ConversationId;

use self::backlog::Backlog;
use self::marks::Marks;
pub use self::objects::connect;
pub(super) use self::objects::{ObjectError, Objects};
use super::{Media, MediaError};
use crate::config::{BucketSection, ConfigError, MediaSection};

/// How long the repair does not ask a bucket that has failed. 30 s, like the time limit of a
/// request: a bucket that hangs must not hold up the copies from other nodes.
const SPARE_FOR: Duration = Duration::from_secs(30);

/// The object stores of a node. By default there are none.
#[derive(Debug, Default)]
pub struct Buckets {
    current: Option<Bucket>,
    old: Option<Objects>,
}

#[derive(Debug)]
struct Bucket {
    objects: Objects,
    marks: Marks,
    backlog: Backlog,
    /// When the bucket has last failed to answer a question of the repair.
    failed: Mutex<Option<Instant>>,
}

/// The state of the work on the bucket, for the operator.
#[derive(Debug, Clone, Copy)]
pub struct BucketStatus {
    /// Files that this node has yet to copy or delete.
    pub waiting: u64,
    /// Whether some work has failed at its last attempt.
    pub is_failing: bool,
}

impl Buckets {
    /// Creates the clients, without a request. `root` is the media directory.
    pub fn open(config: &MediaSection, root: &Path) -> Result<Self, ConfigError> {
        let open = |key, section: &BucketSection| {
            Objects::open(section).map_err(|advice| ConfigError::Value { key, value: section.url.clone(), advice })
        };
        let current = |section: &BucketSection| {
            let objects = open("media.bucket.url", section)?;
            let marks = Marks::new(root, &section.url);
            Ok::<_, ConfigError>(Bucket { objects, marks, backlog: Backlog::default(), failed: Mutex::default() })
        };
        Ok(Self {
            current: config.bucket.as_ref().map(current).transpose()?,
            old: config.old_bucket.as_ref().map(|section| open("media.old_bucket.url", section)).transpose()?,
        })
    }

    /// Returns whether this node has seen a file in the bucket. Blocks.
    pub(super) fn has_seen(&self, scope: Scope, sha256: FileHash) -> bool {
        self.of(scope).is_some_and(|(bucket, conversation)| bucket.marks.has(conversation, sha256))
    }

    /// Notes that the row of a file was added or deleted.
    pub(super) fn row_changed(&self, scope: Scope, sha256: FileHash) {
        if let Some((bucket, conversation)) = self.of(scope) {
            bucket.backlog.push(conversation, sha256);
        }
    }

    fn of(&self, scope: Scope) -> Option<(&Bucket, ConversationId)> {
        let Scope::Conversation(conversation) = scope else { return None };
        Some((self.current.as_ref()?, conversation))
    }
}

impl From<ObjectError> for MediaError {
    fn from(error: ObjectError) -> Self {
        if let ObjectError::NotFound = error {
            return Self::NotFound;
        }
        tracing::debug!(%error, "a request to the bucket has failed");
        Self::Unavailable
    }
}

/// The rest of a range of an object.
pub(super) type ObjectStream = BoxStream<'static, Result<Bytes, ObjectError>>;

impl Media {
    /// Returns `None` if the node has no bucket.
    pub fn bucket_status(&self) -> Option<BucketStatus> {
        self.0.buckets.current.as_ref().map(|bucket| bucket.backlog.status())
    }

    /// Asks the bucket whether it has a file, and marks the file if so.
    pub(super) async fn is_in_bucket(&self, scope: Scope, file: FileRef) -> Result<bool, MediaError> {
        let Some((bucket, conversation)) = self.0.buckets.of(scope) else { return Ok(false) };
        if bucket.failed.lock().is_some_and(|failed| failed.elapsed() < SPARE_FOR) {
            return Err(MediaError::Unavailable);
        }
        let has = bucket.objects.has(conversation, file).await;
        let has = has.inspect_err(|_| *bucket.failed.lock() = Some(Instant::now()))?;
        if has {
            self.mark(bucket, conversation, file.sha256, true).await?;
        }
        Ok(has)
    }

    async fn mark(&self, bucket: &Bucket, of: ConversationId, sha256: FileHash, set: bool) -> Result<(), MediaError> {
        let marks = bucket.marks.clone();
        self.on_disk(move |_| if set { marks.set(of, sha256) } else { marks.clear(of, sha256) }).await
    }

    /// Opens a range of a file in the bucket, or else in the old one.
    pub(super) async fn read_object(
        &self,
        scope: Scope,
        sha256: FileHash,
        range: Range<u64>,
    ) -> Result<ObjectStream, MediaError> {
        let Scope::Conversation(conversation) = scope else { return Err(MediaError::NotFound) };
        let mut failure = MediaError::NotFound;
        if let Some(bucket) = &self.0.buckets.current {
            match bucket.objects.read(conversation, sha256, range.clone()).await {
                Ok(stream) => return Ok(stream),
                // The file is missing after all. The repair counts it, and looks for another copy.
                Err(ObjectError::NotFound) => self.mark(bucket, conversation, sha256, false).await?,
                Err(error) => failure = error.into(),
            }
        }
        let Some(old) = &self.0.buckets.old else { return Err(failure) };
        old.read(conversation, sha256, range).await.map_err(|error| match error {
            ObjectError::NotFound => failure,
            error => error.into(),
        })
    }

    /// Completes this node's copy of a file from the old bucket.
    pub(super) async fn fetch_from_old_bucket(&self, copy: Upload) -> Result<(), MediaError> {
        let Upload { scope, file, .. } = copy;
        let (Some(old), Scope::Conversation(conversation)) = (&self.0.buckets.old, scope) else {
            return Err(MediaError::NotFound);
        };
        let _copying = self.0.copying.lock(scope, file.sha256).await;
        let mut offset = self.look(copy).await?.offset(file.size);
        // A request has a time limit, so a large file needs several.
        while offset < file.size {
            let begun = offset;
            let mut stream = old.read(conversation, file.sha256, offset..file.size).await?;
            while let Some(Ok(bytes)) = stream.next().await {
                let next = offset + bytes.len() as u64;
                self.0.pace.wait(bytes.len()).await;
                self.write(copy, offset, bytes).await?;
                offset = next;
            }
            if offset == begun {
                return Err(MediaError::Unavailable);
            }
        }
        self.finish(copy).await
    }
}

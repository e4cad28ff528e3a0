//! Reads posted files for downloads, from this node or from others.

use std::ops::Range;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use rove_core::media::{Holding, Question, Scope, Upload};
use rove_protocol::file::FileRef;
use rove_protocol::ids::NodeId;

use super::bucket::ObjectStream;
use super::disk::Hasher;
use super::{Media, MediaError};

/// A download in progress.
struct Reader {
    media: Media,
    upload: Upload,
    /// The bytes that are not read yet.
    left: Range<u64>,
    /// The node that had the last chunk.
    source: NodeId,
    /// Present if the last chunk came from a bucket.
    object: Option<ObjectStream>,
    /// Present if the whole file is read.
    hasher: Option<Hasher>,
}

impl Media {
    /// Returns a range of a posted file, in chunks that are read on demand. If the source fails,
    /// the stream continues with another node.
    ///
    /// A whole file is hashed on the way. If it is damaged, an error replaces its last chunk, and
    /// the source repairs it.
    pub async fn read(
        &self,
        scope: Scope,
        file: FileRef,
        range: Range<u64>,
    ) -> Result<BoxStream<'static, Result<Bytes, MediaError>>, MediaError> {
        self.read_at(self.me(), Upload::copy_of(scope, file), range).await
    }

    /// Like [`Media::read`], for a whole upload. Returns `None` unless the upload is complete.
    pub async fn read_upload(
        &self,
        upload: Upload,
    ) -> Result<Option<BoxStream<'static, Result<Bytes, MediaError>>>, MediaError> {
        match self.level(upload).await? {
            (source, Holding::Complete) => self.read_at(source, upload, 0..upload.file.size).await.map(Some),
            _ => Ok(None),
        }
    }

    async fn read_at(
        &self,
        source: NodeId,
        upload: Upload,
        range: Range<u64>,
    ) -> Result<BoxStream<'static, Result<Bytes, MediaError>>, MediaError> {
        let left = range.start..range.end.min(upload.file.size);
        let hasher = (left == (0..upload.file.size)).then(Hasher::default);
        let mut reader = Reader { media: self.clone(), upload, left, source, object: None, hasher };
        // An error is of more use before the head of the response is sent.
        let first = reader.next().await?;
        let rest =
            stream::try_unfold(
                reader,
                |mut reader| async move { Ok(reader.next().await?.map(|chunk| (chunk, reader))) },
            );
        Ok(stream::iter(first.map(Ok)).chain(rest).boxed())
    }
}

impl Reader {
    async fn next(&mut self) -> Result<Option<Bytes>, MediaError> {
        if self.left.is_empty() {
            return Ok(None);
        }
        let mut chunk = match &mut self.object {
            Some(object) => next_of(object).await,
            None => self.read_from(self.source).await,
        };

        if chunk.is_empty() {
            chunk = self.read_elsewhere().await?;
        }
        self.left.start += chunk.len() as u64;
        if let Some(hasher) = &mut self.hasher {
            hasher.update(&chunk);
        }
        let Upload { scope, file, .. } = self.upload;
        if self.hasher.take_if(|_| self.left.is_empty()).is_some_and(|hasher| hasher.finish() != file.sha256) {
            self.media.call(self.source, Question::Suspect { scope, file }).await;
            return Err(MediaError::Unavailable);
        }
        Ok(Some(chunk))
    }

    async fn read_from(&mut self, node: NodeId) -> Bytes {
        self.media.read_from(node, self.upload, self.left.start, self.left.end - self.left.start).await
    }

    /// Finds another source, and reads the next chunk from it.
    async fn read_elsewhere(&mut self) -> Result<Bytes, MediaError> {
        let Upload { scope, file, .. } = self.upload;
        // An upload may have been posted meanwhile.
        self.upload = Upload::copy_of(scope, file);
        self.object = None;
        self.media.notice_missing(scope, file);
        let nodes = self.media.nodes();
        let has = Question::Has { scope, file };
        let survey = self.media.survey(scope, nodes, has, |survey| survey.sources().next().is_some()).await;
        for source in survey.sources() {
            let chunk = self.read_from(source).await;
            if !chunk.is_empty() {
                self.source = source;
                return Ok(chunk);
            }
        }
        match self.media.read_object(scope, file.sha256, self.left.clone()).await {
            Ok(object) => Some(next_of(self.object.insert(object)).await)
                .filter(|chunk| !chunk.is_empty())
                .ok_or(MediaError::Unavailable),
            Err(MediaError::NotFound) if survey.is_nowhere() => {
                // The node may have believed until now that the bucket has the file.
                self.media.notice_missing(scope, file);
                Err(MediaError::NotFound)
            }
            Err(_) => Err(MediaError::Unavailable),
        }
    }
}

/// Returns the next bytes of an object, or none after a failure. A request to a bucket has a time
/// limit, so a slow download needs several.
async fn next_of(object: &mut ObjectStream) -> Bytes {
    object.next().await.and_then(Result::ok).unwrap_or_default()
}

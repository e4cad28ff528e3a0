//! Pictures and files of a conversation.

use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use rove_client_core::compose::Message;
use rove_protocol::file::{FileKey, FileRef, GroupPicture};
use rove_protocol::limits;

use super::{Composing, Conversation, PostHandle};
use crate::files::{blocking, profile_picture};
use crate::inner::{Download, Sealed, save};
use crate::{AttachedFile, Attachment, Error, ItemId, PostOptions, Preview};

/// The most bytes that [`Conversation::read_file`] returns at once, because they are in memory.
const READ: u64 = 16 << 20;

impl Conversation {
    /// Queues a message with up to 16 files. The caption may be empty.
    ///
    /// When this returns, the files are encrypted in the store's folder, and the originals are no
    /// longer needed. The client uploads them by itself, also after a restart, and later texts do
    /// not wait for that. [`TimelineItem::upload`](crate::TimelineItem::upload) shows the progress.
    /// [`Conversation::cancel`], [`Conversation::retry`] and [`Conversation::edit`] work as for a
    /// text.
    ///
    /// Dropping the future stops the encryption.
    ///
    /// # Errors
    /// The errors of [`Conversation::reply`], [`Error::UnusablePicture`], and
    /// [`Error::InvalidArgument`] if a file cannot be read, or [changes](Attachment::from_path)
    /// meanwhile. Before anything is encrypted, [`Error::Server`] names a limit that the server has
    /// announced: `BodyTooLarge` for one file, and `LimitExceeded` for all together.
    ///
    /// [`Error::NeedsConsent`] for a file with a [warning](Attachment::location_warning), unless
    /// the handle is [accepting](Conversation::accepting)
    /// [`Risk::Location`](crate::Risk::Location).
    pub async fn send_files(
        &self,
        files: Vec<Attachment>,
        caption: &str,
        options: PostOptions,
    ) -> Result<PostHandle, Error> {
        self.send_files_data(files, caption, None, options).await
    }

    /// Like [`Conversation::send_files`], with the data of [`Conversation::post_data`].
    ///
    /// # Errors
    /// The errors of both.
    pub async fn send_files_data(
        &self,
        files: Vec<Attachment>,
        caption: &str,
        data: Option<&crate::CustomData>,
        options: PostOptions,
    ) -> Result<PostHandle, Error> {
        let _composing = Composing::new(&self.client);
        let sealed = self.seal(files, caption).await?;
        let message = Message::with_files(caption, sealed.files.clone(), options)?.with_data(data)?;
        let this = self.clone();
        // Only the core's answer tells whether the files must stay.
        let post = async move {
            let handle = this.compose(message).await?;
            sealed.keep();
            Ok(handle)
        };
        self.client.inner.run_to_completion(post).await
    }

    /// Queues a copy of a posted message of `from`, with its files and its caption, like
    /// [`Conversation::forward`]. The server copies the files, so nothing is uploaded.
    /// Unless this conversation is encrypted, the server gets the caption and the files' keys.
    ///
    /// # Errors
    /// The errors of [`Conversation::post`] and [`Conversation::message`], and [`Error::NotFound`]
    /// for an unknown message. [`Error::NeedsConsent`] if [`Conversation::forward_discloses`]
    /// holds, unless the handle is [accepting](Conversation::accepting) that.
    pub async fn forward_files(&self, from: &Conversation, item: impl Into<ItemId>) -> Result<PostHandle, Error> {
        let command = self.api().forward(self.id, from.id, item.into(), self.client.accept).await;
        self.queue_in_turn(std::future::ready(command)).await
    }

    /// Returns the preview of the file at `index` of
    /// [`TimelineItem::files`](crate::TimelineItem::files). `None` if the file has no preview, or
    /// one that is not safe to show.
    ///
    /// # Errors
    /// The errors of [`Conversation::read_file`].
    pub async fn preview(&self, item: impl Into<ItemId>, index: usize) -> Result<Option<Preview>, Error> {
        let (download, attached) = self.file(item.into(), index).await?;
        Ok(Preview::checked(download.read(attached.preview_range()).await?))
    }

    /// Returns a part of a file, for example for a video player. The range is cut at the end of the
    /// file. Only the segments of this range are downloaded, unless the cache has them.
    ///
    /// # Errors
    /// - [`Error::NotFound`] if there is no such file, or its message is deleted.
    /// - [`Error::InvalidArgument`] for more than 16 MiB, or if the file is damaged.
    /// - The errors of the network, if no byte arrives for 90 s.
    pub async fn read_file(&self, item: impl Into<ItemId>, index: usize, range: Range<u64>) -> Result<Bytes, Error> {
        let (download, attached) = self.file(item.into(), index).await?;
        let original = attached.original_range();
        let [start, end] = [range.start, range.end].map(|at| original.start.saturating_add(at).min(original.end));
        if end.saturating_sub(start) > READ {
            return Err(Error::InvalidArgument(format!(
                "at most {} MiB can be read at once; save the file",
                READ >> 20
            )));
        }
        download.read(start..end).await
    }

    /// Saves a file, and returns its path. `progress` receives the bytes done and the total.
    ///
    /// If `to` is a folder, the file gets a safe form of its own name there, and replaces nothing.
    /// Otherwise it replaces the file `to`. The name appears only when the file is complete and
    /// verified. The download continues after a change of network; dropping the future cancels it.
    ///
    /// # Errors
    /// The errors of [`Conversation::read_file`], and [`Error::Store`] if `to` cannot be written.
    pub async fn save_file(
        &self,
        item: impl Into<ItemId>,
        index: usize,
        to: impl AsRef<Path>,
        progress: impl FnMut(u64, u64) + Send,
    ) -> Result<PathBuf, Error> {
        let (download, attached) = self.file(item.into(), index).await?;
        save(&download, &attached, to.as_ref().to_owned(), progress).await
    }

    /// Sets or removes the picture of the group. It is encrypted like a file. See
    /// [`Client::set_avatar`](crate::Client::set_avatar) for the formats.
    ///
    /// # Errors
    /// The errors of [`Conversation::change_settings`], and [`Error::InvalidArgument`] if the
    /// picture cannot be read.
    pub async fn set_picture(&self, picture: Option<Bytes>) -> Result<(), Error> {
        let Some(picture) = picture else { return self.api().set_picture(self.id, None).await };
        let jpeg = Attachment::from_bytes("", profile_picture(picture).await?).as_file();
        let sealed = self.seal(vec![jpeg], "").await?;
        let picture = GroupPicture { file: sealed.files[0].file, key: sealed.files[0].info.key };
        self.api().set_picture(self.id, Some(picture)).await
    }

    /// Returns the picture of the group. `None` if it has none, or one that is not safe to show.
    ///
    /// # Errors
    /// The errors of [`Conversation::read_file`].
    pub async fn picture(&self) -> Result<Option<Preview>, Error> {
        let Some(picture) = self.summary().and_then(|summary| summary.picture()) else { return Ok(None) };
        Ok(Preview::checked(self.download(None, picture.file, picture.key).read(0..limits::AVATAR as u64).await?))
    }

    async fn seal(&self, files: Vec<Attachment>, caption: &str) -> Result<Sealed, Error> {
        // Each file takes a descriptor. One above the limit is enough for the core's error.
        let files = files.into_iter().take(limits::FILES_PER_POST + 1);
        let files: Vec<_> = blocking(|| files.map(Attachment::pinned).collect()).await?;
        let sizes: Vec<_> = files.iter().map(|(_, size)| size.given).collect();
        let limits = self.api().file_limits(caption, &sizes).await?;
        Sealed::new(&self.client.inner, files, limits, self.client.accept).await
    }

    fn download(&self, item: Option<ItemId>, file: FileRef, key: FileKey) -> Download {
        Download { inner: self.client.inner.clone(), conversation: self.id, item, file, key }
    }

    async fn file(&self, item: ItemId, index: usize) -> Result<(Download, AttachedFile), Error> {
        let (attached, _) = self.api().attachment(self.id, item, index).await?;
        Ok((self.download(Some(item), attached.file, attached.info.key), attached))
    }
}

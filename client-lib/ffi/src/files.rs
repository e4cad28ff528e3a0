//! Pictures and files: sending, reading and saving them, avatars, and previews of web pages.

use std::sync::Arc;

use rove_client::{Attachment as RustAttachment, Bytes, Preview};

use crate::client::Client;
use crate::conversation::{Conversation, Post, Sent, post_options};
use crate::error::RoveError;
use crate::runtime::{run, wait};
use crate::types::app::{FileKind, Risk};
use crate::types::{ItemId, Show as _, accepted, custom_data, take};

/// A small picture. The library has checked its header: it has at most a million pixels.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Thumbnail {
    pub jpeg: Vec<u8>,
    pub width: i32,
    pub height: i32,
}

impl From<Preview> for Thumbnail {
    fn from(preview: Preview) -> Self {
        Self { jpeg: preview.jpeg.into(), width: preview.width.show(), height: preview.height.show() }
    }
}

/// A decoded picture.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Pixels {
    pub width: i32,
    pub height: i32,
    /// Red, green and blue of each pixel, row by row.
    pub rgb: Vec<u8>,
}

/// The details of a picture, a video or a sound that an app sends. Zero or empty is unknown.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct MediaDetails {
    pub kind: FileKind,
    #[uniffi(default = 0)]
    pub width: i32,
    #[uniffi(default = 0)]
    pub height: i32,
    #[uniffi(default = 0)]
    pub duration_ms: i32,
    /// A JPEG of at most 60,000 bytes and a million pixels.
    #[uniffi(default = None)]
    pub preview: Option<Vec<u8>>,
    /// The result of `thumbhash`, or the waveform of a sound with one byte for each bar.
    #[uniffi(default = None)]
    pub sketch: Option<Vec<u8>>,
}

impl TryFrom<MediaDetails> for rove_client::MediaDetails {
    type Error = RoveError;

    fn try_from(details: MediaDetails) -> Result<Self, RoveError> {
        Ok(Self {
            kind: Some(take(&details.kind)?),
            width: unsigned(details.width)?,
            height: unsigned(details.height)?,
            duration_ms: unsigned(details.duration_ms)?,
            preview: details.preview.unwrap_or_default().into(),
            sketch: details.sketch.unwrap_or_default().into(),
            ..Self::default()
        })
    }
}

fn unsigned<T: TryFrom<i64>>(number: impl Into<i64>) -> Result<T, RoveError> {
    T::try_from(number.into()).map_err(|_| RoveError::invalid("a number is negative"))
}

/// A file for `Conversation::send_files`. It is not read before that call.
///
/// A picture or a video loses its location, unless it is sent with `as_file`.
///
/// In the packages for desktops, a picture gets a preview, and a photo is
/// scaled down. On phones, the app does that with `original_picture`, and calls `with_details`.
#[derive(uniffi::Object)]
pub struct Attachment(RustAttachment);

#[uniffi::export]
impl Attachment {
    /// Attaches a file on the device. Its name is the end of the path.
    #[uniffi::constructor]
    pub fn from_path(path: String) -> Self {
        Self(RustAttachment::from_path(path))
    }

    /// Attaches bytes under a name.
    #[uniffi::constructor]
    pub fn from_bytes(name: String, bytes: Vec<u8>) -> Self {
        Self(RustAttachment::from_bytes(&name, bytes))
    }

    /// Attaches a preview of a web page that the app has made. See also `preview_page`.
    #[uniffi::constructor(default(details = None))]
    pub fn link(url: String, title: String, summary: String, details: Option<MediaDetails>) -> Result<Self, RoveError> {
        let details = details.map(TryInto::try_into).transpose()?.unwrap_or_default();
        Ok(Self(RustAttachment::link(&url, &title, &summary, details)))
    }

    /// Returns a copy with another name.
    pub fn named(&self, name: String) -> Self {
        Self(self.0.clone().named(&name))
    }

    /// Returns a copy that is sent unchanged, as a file to save. It keeps any location.
    pub fn as_file(&self) -> Self {
        Self(self.0.clone().as_file())
    }

    /// Returns a copy with the details and the preview of the app. It is not encoded anew.
    pub fn with_details(&self, details: MediaDetails) -> Result<Self, RoveError> {
        Ok(Self(self.0.clone().with_details(details.try_into()?)))
    }

    /// Returns a sentence for the user if the file may keep its location: because it is damaged,
    /// has a GPS track, or has an unknown format. Sending such a file needs consent.
    pub async fn location_warning(&self) -> Result<Option<String>, RoveError> {
        let attachment = self.0.clone();
        wait(async move {
            let scan = tokio::task::spawn_blocking(move || attachment.location_warning());
            Ok(scan.await.map_err(rove_client::Error::store)??)
        })
        .await
    }

    /// Returns the name of the file, or the title of the web page.
    pub fn name(&self) -> String {
        self.0.name().to_owned()
    }

    /// Returns the summary of the web page.
    pub fn summary(&self) -> String {
        self.0.description().to_owned()
    }

    /// Returns the picture of the web page, or the preview in the details.
    pub fn preview(&self) -> Option<Thumbnail> {
        self.0.preview().map(Thumbnail::from)
    }
}

/// Loads a web page over https, and returns its preview. Show it to the user before you send it.
/// Only the packages for desktops can do this; on phones it fails with `RoveError::InvalidInput`.
#[uniffi::export]
pub async fn preview_page(url: String) -> Result<Arc<Attachment>, RoveError> {
    wait(async move { Ok(Arc::new(Attachment(rove_client::preview_page(&url).await?))) }).await
}

/// Computes the `sketch` of a picture of at most 100 × 100 pixels. `rgba` has four bytes for each
/// pixel, and is not premultiplied.
#[uniffi::export]
pub fn thumbhash(width: i32, height: i32, rgba: Vec<u8>) -> Result<Vec<u8>, RoveError> {
    Ok(rove_client::thumbhash(unsigned(width)?, unsigned(height)?, &rgba)?.into())
}

/// Returns the blurred picture of a `sketch`, to show until the preview has arrived.
#[uniffi::export]
pub fn thumbhash_pixels(sketch: Vec<u8>) -> Option<Pixels> {
    let pixels = rove_client::Pixels::from_thumbhash(&sketch)?;
    Some(Pixels { width: pixels.width.show(), height: pixels.height.show(), rgb: pixels.rgb })
}

/// Returns a picture without its location, if a smaller JPEG would lose some of its content: an
/// animation, a PNG, a long screenshot or a panorama. Returns nothing for other pictures, which the
/// app scales down and encodes anew.
#[uniffi::export]
pub fn original_picture(bytes: Vec<u8>) -> Option<Vec<u8>> {
    rove_client::original_picture(&bytes).map(Into::into)
}

/// Returns the media type of a file with these first 64 bytes, if it is a picture, video or sound
/// that may be shown. Other files, such as SVG, HTML and PDF, should only be saved.
#[uniffi::export]
pub fn media_type_of(first_bytes: Vec<u8>) -> Option<String> {
    rove_client::Format::of(&first_bytes).map(|format| format.media_type().to_owned())
}

/// Receives the progress of `Conversation::save_file`, on a thread of the library.
#[uniffi::export(with_foreign)]
pub trait SaveListener: Send + Sync {
    /// Reports the bytes that are saved. It must return quickly. An exception ends the download.
    fn progress(&self, done: i64, total: i64);
}

#[uniffi::export]
impl Conversation {
    /// Sends a message with 1 to 16 files. `send` describes the other arguments.
    ///
    /// When this returns, the files are encrypted on this device, and the app may delete the
    /// originals. The client uploads them by itself, also after a restart. `upload` of the item
    /// shows the progress. `cancel`, `retry` and `edit` work as for a text.
    ///
    /// A file above the limit of the server fails at once, with `ErrorCode::BodyTooLarge`. A file
    /// that may keep its location needs `accept` with `Risk::Location`.
    #[uniffi::method(default(
        caption = "", reply_to = None, thread = None, formatted = false, automatic = false, quiet_reply = false,
        keep_seconds = None, accept = None
    ))]
    #[allow(clippy::too_many_arguments, reason = "the other languages have named arguments with defaults")]
    pub async fn send_files(
        &self,
        files: Vec<Arc<Attachment>>,
        caption: String,
        reply_to: Option<String>,
        thread: Option<i64>,
        formatted: bool,
        automatic: bool,
        quiet_reply: bool,
        keep_seconds: Option<i64>,
        accept: Option<Risk>,
    ) -> Result<Arc<Post>, RoveError> {
        self.send_files_data(
            files,
            caption,
            reply_to,
            thread,
            formatted,
            automatic,
            quiet_reply,
            keep_seconds,
            None,
            None,
            accept,
        )
        .await
    }

    /// Like `send_files`, with custom data as in `send_data`.
    #[uniffi::method(default(
        caption = "", reply_to = None, thread = None, formatted = false, automatic = false, quiet_reply = false,
        keep_seconds = None, data_type = None, data = None, accept = None
    ))]
    #[allow(clippy::too_many_arguments, reason = "the other languages have named arguments with defaults")]
    pub async fn send_files_data(
        &self,
        files: Vec<Arc<Attachment>>,
        caption: String,
        reply_to: Option<String>,
        thread: Option<i64>,
        formatted: bool,
        automatic: bool,
        quiet_reply: bool,
        keep_seconds: Option<i64>,
        data_type: Option<String>,
        data: Option<String>,
        accept: Option<Risk>,
    ) -> Result<Arc<Post>, RoveError> {
        let data = custom_data(data_type.as_deref(), data.as_deref())?;
        let conversation = self.get()?.accepting(accepted(accept)?);
        let files = files.iter().map(|file| file.0.clone()).collect();
        let options = rove_client::PostOptions {
            formatted,
            automatic,
            quiet_reply,
            ..post_options(reply_to, thread, keep_seconds)?
        };
        run(async move { conversation.send_files_data(files, &caption, data.as_ref(), options).await })
            .await
            .map(|post| Post::new(post, Sent::Message))
    }

    /// Sends a copy of a message of `source` to this conversation, with its files and its caption.
    /// The server copies the files, so nothing is uploaded. If `forward_discloses` is true, it
    /// needs `accept` with `Risk::Disclosure`.
    #[uniffi::method(default(accept = None))]
    pub async fn forward_files(
        &self,
        source: Arc<Conversation>,
        item: String,
        accept: Option<Risk>,
    ) -> Result<Arc<Post>, RoveError> {
        let conversation = self.get()?.accepting(accepted(accept)?);
        let source = source.get()?;
        let item = take::<_, ItemId>(&item)?;
        run(async move { conversation.forward_files(&source, item).await })
            .await
            .map(|post| Post::new(post, Sent::Message))
    }

    /// Returns the preview of the file at `index` in `files` of an item, if it has a valid one.
    pub async fn preview(&self, item: String, index: i32) -> Result<Option<Thumbnail>, RoveError> {
        let conversation = self.get()?;
        let item = take::<_, ItemId>(&item)?;
        let index = unsigned(index)?;
        wait(async move { Ok(conversation.preview(item, index).await?.map(Thumbnail::from)) }).await
    }

    /// Returns up to `length` bytes of a file from `offset` on, at most 16 MiB. Only this part is
    /// downloaded, so a video player can begin in the middle.
    pub async fn read_file(&self, item: String, index: i32, offset: i64, length: i32) -> Result<Vec<u8>, RoveError> {
        let conversation = self.get()?;
        let item = take::<_, ItemId>(&item)?;
        let index = unsigned(index)?;
        let offset: u64 = unsigned(offset)?;
        let length: u64 = unsigned(length)?;
        wait(async move { Ok(conversation.read_file(item, index, offset..offset + length).await?.into()) }).await
    }

    /// Saves a file, and returns its path. If `path` is a folder, the file gets its own name there
    /// and replaces nothing. Otherwise it replaces the file `path`. Cancelling the call ends the
    /// download, and leaves no file.
    #[uniffi::method(default(listener = None))]
    pub async fn save_file(
        &self,
        item: String,
        index: i32,
        path: String,
        listener: Option<Arc<dyn SaveListener>>,
    ) -> Result<String, RoveError> {
        let conversation = self.get()?;
        let item = take::<_, ItemId>(&item)?;
        let index = unsigned(index)?;
        let progress =
            move |done: u64, total: u64| listener.iter().for_each(|to| to.progress(done.show(), total.show()));
        let saved = wait(async move { Ok(conversation.save_file(item, index, path, progress).await?) }).await?;
        Ok(saved.to_string_lossy().into_owned())
    }

    /// Sets or removes the picture of the group, like `Client::set_avatar`. Needs `Right::Edit`.
    pub async fn set_picture(&self, picture: Option<Vec<u8>>) -> Result<(), RoveError> {
        let conversation = self.get()?;
        run(async move { conversation.set_picture(picture.map(Bytes::from)).await }).await
    }

    /// Returns the picture of the group. Call it again when `picture` of the summary changes.
    pub async fn picture(&self) -> Result<Option<Thumbnail>, RoveError> {
        let conversation = self.get()?;
        wait(async move { Ok(conversation.picture().await?.map(Thumbnail::from)) }).await
    }
}

#[uniffi::export]
impl Client {
    /// Sets or removes the avatar. On phones, it must be a JPEG of at most 128 KiB and a million
    /// pixels. The packages for desktops scale any picture.
    pub async fn set_avatar(&self, picture: Option<Vec<u8>>) -> Result<(), RoveError> {
        let client = self.get()?;
        run(async move { client.set_avatar(picture.map(Bytes::from)).await }).await
    }

    /// Returns the avatar of an account. Call it again when `avatar` of the account changes.
    pub async fn avatar(&self, account: String) -> Result<Option<Thumbnail>, RoveError> {
        let client = self.get()?;
        let account = take(&account)?;
        wait(async move { Ok(client.avatar(account).await?.map(Thumbnail::from)) }).await
    }
}

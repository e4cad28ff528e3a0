//! Pictures and files: the I/O for them. The core decides when a piece is uploaded and when a
//! ciphertext may be deleted.
//!
//! Sending: [`attachment`] prepares a file, [`cipher`] encrypts it once into the [`folder`], and
//! the post enters the outbox. [`upload`] then carries out the core's requests.
//!
//! Receiving: [`download`] takes the segments from the folder or from a node, and decrypts them.

mod attachment;
mod cipher;
mod download;
mod folder;
#[cfg(feature = "previews")]
mod page;
#[cfg(feature = "previews")]
mod picture;
mod preview;
mod upload;

use std::sync::Arc;

use bytes::Bytes;
use rove_client_core::files::FileAction;
use rove_protocol::registry::ErrorCode;

pub use attachment::{Attachment, MediaDetails};
pub(crate) use download::{Download, avatar, save};
pub(crate) use folder::Folder;
#[cfg(feature = "previews")]
pub use page::preview_page;
pub use preview::{Pixels, Preview, thumbhash};
pub use rove_client_core::files::Attachment as AttachedFile;
pub(crate) use upload::upload;

use crate::Error;
use crate::inner::Inner;

/// Fetches the preview of a web page, if the library is built with the feature `previews`.
///
/// # Errors
/// Always [`Error::InvalidArgument`] in this build. An app can use [`Attachment::link`].
#[cfg(not(feature = "previews"))]
#[allow(clippy::unused_async, reason = "the same signature as with the feature")]
pub async fn preview_page(_url: &str) -> Result<Attachment, Error> {
    Err(Error::InvalidArgument("this build of the library makes no previews of web pages".to_owned()))
}

/// Returns the beginning of a text, with at most `limit` bytes.
fn cut(text: &str, limit: usize) -> String {
    (0..=limit).rev().find_map(|end| text.get(..end)).unwrap_or_default().to_owned()
}

/// Runs `work` on a thread for blocking work. A panic of a decoder becomes an error.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T, Error> + Send + 'static) -> Result<T, Error> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Error::Store(error.to_string()))?
}

/// Runs `work` on the folder of a client, which waits for it before it closes or logs out.
async fn in_folder<T: Send + 'static>(
    inner: &Arc<Inner>,
    work: impl FnOnce(&Arc<Inner>) -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let work =
        inner.spawn_blocking(
            move |inner| {
                if inner.stop.is_cancelled() { Err(Error::Closed(ErrorCode::None)) } else { work(inner) }
            },
        );
    work.await.map_err(|error| Error::Store(error.to_string()))?
}

/// Carries out an action on the folder in the background, after all earlier ones.
pub(crate) fn act(inner: &Arc<Inner>, action: FileAction) {
    if inner.folder.enqueue(action) {
        inner.spawn_blocking(|inner| inner.folder.carry_out());
    }
}

/// Deletes the ciphertext that no post of the outbox needs. Call it before the app can send files.
pub(crate) async fn remove_orphans(inner: &Arc<Inner>) {
    let needed = inner.client().sealed_files();
    _ = inner.spawn_blocking(move |inner| inner.folder.remove_orphans(&needed)).await;
}

/// Encrypted files in the folder. They are deleted on drop, unless the outbox has taken them.
pub(crate) struct Sealed {
    inner: Arc<Inner>,
    pub(crate) files: Vec<AttachedFile>,
}

impl Sealed {
    /// Encrypts the files. The work stops if the future is dropped, or the client closes.
    pub(crate) async fn new(inner: &Arc<Inner>, attachments: Vec<Attachment>) -> Result<Self, Error> {
        let stop = inner.stop.child_token();
        let _stop_on_drop = stop.clone().drop_guard();
        let seal = move |inner: &Arc<Inner>| {
            let mut sealed = Self { inner: inner.clone(), files: Vec::new() };
            for attachment in attachments {
                sealed.files.push(attachment.seal(&inner.folder, &stop)?);
            }
            Ok(sealed)
        };
        let sealed = in_folder(inner, seal).await;
        sealed.map_err(|error| if inner.stop.is_cancelled() { Error::Closed(ErrorCode::None) } else { error })
    }

    /// Leaves the files to the core.
    pub(crate) fn keep(mut self) {
        self.files.clear();
    }
}

impl Drop for Sealed {
    fn drop(&mut self) {
        for attached in &self.files {
            act(&self.inner, FileAction::Discard(attached.file.sha256));
        }
    }
}

/// Returns a picture for an account or a group: a JPEG that its readers accept.
pub(crate) async fn profile_picture(picture: Bytes) -> Result<Bytes, Error> {
    #[cfg(feature = "previews")]
    let make = move || picture::avatar(&picture);
    #[cfg(not(feature = "previews"))]
    let make = move || {
        let limit = rove_protocol::limits::AVATAR;
        let rule = format!("the picture must be a JPEG of at most {limit} bytes and a million pixels");
        let checked = Preview::checked(picture).filter(|checked| checked.jpeg.len() <= limit);
        checked.map(|checked| checked.jpeg).ok_or(Error::InvalidArgument(rule))
    };
    blocking(make).await
}

//! Pictures and files on the device.
//!
//! [`attachment`] prepares a file, and [`cipher`] encrypts it once into the [`folder`], which also
//! caches downloads. The transfers belong to a client, see [`crate::inner`].

mod attachment;
pub(crate) mod cipher;
pub(crate) mod folder;
#[cfg(feature = "previews")]
mod page;
#[cfg(feature = "previews")]
mod picture;
mod preview;
mod snapshot;

use bytes::Bytes;

pub(crate) use attachment::Size;
pub use attachment::{Attachment, MediaDetails, original_picture};
pub(crate) use folder::Folder;
#[cfg(feature = "previews")]
pub use page::preview_page;
pub use preview::{Pixels, Preview, thumbhash};
pub use rove_client_core::files::Attachment as AttachedFile;

use crate::Error;

/// Fetches the preview of a web page, if the library is built with the feature `previews`.
///
/// # Errors
/// Always [`Error::InvalidArgument`] in this build. An app can use [`Attachment::link`].
#[cfg(not(feature = "previews"))]
#[allow(clippy::unused_async, reason = "the same signature as with the feature")]
pub async fn preview_page(_url: &str) -> Result<Attachment, Error> {
    Err(Error::InvalidArgument("this build of the library makes no previews of web pages".to_owned()))
}

/// Returns the beginning of a text, in whole graphemes and with at most `limit` bytes.
pub(crate) fn cut(text: &str, limit: usize) -> String {
    rove_text::cut(text, limit).to_owned()
}

/// Runs `work` on a thread for blocking work. A panic of a decoder becomes an error.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    tokio::task::spawn_blocking(work).await.map_err(Error::store)?
}

/// Returns a picture for an account or a group: a JPEG that its readers accept.
pub(crate) async fn profile_picture(picture: Bytes) -> Result<Bytes, Error> {
    #[cfg(feature = "previews")]
    let make = move || picture::avatar(&picture);
    #[cfg(not(feature = "previews"))]
    let make = move || {
        let limit = rove_protocol::limits::AVATAR;
        let rule = format!("the picture must be a JPEG of at most {limit} bytes and a million pixels");
        let picture =
            rove_client_core::files::OutgoingPicture::examine(&picture).map_or(picture, |it| it.stripped.into());
        let checked = Preview::checked(picture).filter(|checked| checked.jpeg.len() <= limit);
        checked.map(|checked| checked.jpeg).ok_or(Error::InvalidArgument(rule))
    };
    blocking(make).await
}

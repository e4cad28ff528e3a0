//! Decides how a picture is sent, on all platforms.
//!
//! A new, smaller JPEG suits only an ordinary photo. Any other picture would lose something: its
//! animation, its transparency, sharp text, or colours. Such a picture keeps its compressed pixels,
//! and loses only its [`metadata`].

mod metadata;

pub(super) use self::metadata::only_orientation;
use super::format::{Format, PICTURE_PIXELS, dimensions};

/// The largest file of a picture, which must fit into memory: twice a PNG of a large camera.
pub const PICTURE_BYTES: usize = 128 << 20;
/// The longest side of a photo that is sent: enough for the screen of a desktop.
pub const PHOTO_SIDE: u32 = 2_560;
/// The longest side of a preview: a bubble on a phone with two pixels to a point.
const PREVIEW_SIDE: u64 = 640;
/// The longest side of the preview of a long picture. Every browser has a canvas of this size.
const LONG_PREVIEW_SIDE: u64 = 4_096;
/// The sides of a photo or a screen differ by at most 5 : 2, a little more than 21 : 9. So a photo
/// keeps at least 1,024 pixels of its short side.
const WIDEST: (u64, u64) = (5, 2);

/// How a picture is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Treatment {
    /// As a new JPEG that is upright, with sides of at most [`PHOTO_SIDE`].
    Photo,
    /// As [`OutgoingPicture::stripped`], with a preview.
    Original,
    /// As [`OutgoingPicture::stripped`], but as a file: it has more pixels than readers decode.
    File,
}

/// A picture that was examined without decoding it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutgoingPicture {
    pub format: Format,
    pub treatment: Treatment,
    /// The picture without its location and other metadata. It keeps its orientation and colours.
    pub stripped: Vec<u8>,
    /// True if the picture has a colour profile. Its colours may then be outside of sRGB.
    pub has_profile: bool,
    /// The longest side of its preview.
    pub preview_side: u32,
}

impl OutgoingPicture {
    /// Returns `None` unless the bytes are a JPEG, PNG, WebP or GIF with a readable header.
    pub fn examine(bytes: &[u8]) -> Option<Self> {
        let format = Format::of(bytes)?;
        let metadata::Stripped { bytes: stripped, is_photo, has_profile } = metadata::strip(format, bytes)?;
        let (width, height) = dimensions(&stripped)?;
        let short = u64::from(width.min(height));
        let long = u64::from(width.max(height));
        let treatment = if short * long > PICTURE_PIXELS {
            Treatment::File
        } else if is_photo && long * WIDEST.1 <= short * WIDEST.0 {
            Treatment::Photo
        } else {
            Treatment::Original
        };
        // The preview of a longer picture has as many pixels as that of the widest photo.
        let pixels = PREVIEW_SIDE * PREVIEW_SIDE * WIDEST.1 / WIDEST.0;
        let preview_side = (pixels * long / short).isqrt().clamp(PREVIEW_SIDE, LONG_PREVIEW_SIDE).try_into().ok()?;
        Some(Self { format, treatment, stripped, has_profile, preview_side })
    }
}

#[cfg(test)]
mod tests;

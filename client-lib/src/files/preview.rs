//! Small pictures that an app shows without asking: previews, avatars and thumbhashes.

use bytes::Bytes;
use rove_client_core::files::{Format, PREVIEW_PIXELS, check_picture};

use crate::Error;

/// The longest side of a picture from which a thumbhash is computed.
pub(super) const SKETCH_SIDE: u32 = 100;

/// A JPEG of at most a million pixels, which is safe to give to the decoder of the system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Preview {
    /// The encoded picture.
    pub jpeg: Bytes,
    /// In pixels, from the header of the JPEG.
    pub width: u32,
    /// In pixels, from the header of the JPEG.
    pub height: u32,
}

impl Preview {
    /// Reads the size of a picture. Returns `None` for anything but a small JPEG.
    pub fn checked(jpeg: Bytes) -> Option<Self> {
        let (format, width, height) = check_picture(&jpeg, PREVIEW_PIXELS).ok()?;
        (format == Format::Jpeg).then_some(Self { jpeg, width, height })
    }
}

/// A decoded picture.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pixels {
    /// At least 1.
    pub width: u32,
    /// At least 1.
    pub height: u32,
    /// Three bytes for each pixel, row by row from the top.
    pub rgb: Vec<u8>,
}

impl Pixels {
    /// Returns the blurred picture of a thumbhash, with at most 32 × 32 pixels. An app shows it
    /// until the preview has loaded.
    pub fn from_thumbhash(sketch: &[u8]) -> Option<Self> {
        let (width, height, rgba) = thumbhash::thumb_hash_to_rgba(sketch).ok().filter(|(.., rgba)| !rgba.is_empty())?;
        Some(Self { width: width.try_into().ok()?, height: height.try_into().ok()?, rgb: on_white(&rgba) })
    }
}

/// Turns RGBA into RGB, on a white background.
pub(super) fn on_white(rgba: &[u8]) -> Vec<u8> {
    let blend = |value: u8, alpha: u8| {
        let darkness = u16::from(u8::MAX - value) * u16::from(alpha) / u16::from(u8::MAX);
        u8::MAX - u8::try_from(darkness).unwrap_or(u8::MAX)
    };
    rgba.chunks_exact(4).flat_map(|pixel| [0, 1, 2].map(|channel| blend(pixel[channel], pixel[3]))).collect()
}

/// Computes the thumbhash of a picture, for [`MediaDetails::sketch`](crate::MediaDetails::sketch).
/// `rgba` has four bytes for each pixel, and is not premultiplied.
///
/// # Errors
/// [`Error::InvalidArgument`] if a side is longer than 100 pixels, or `rgba` has another length.
pub fn thumbhash(width: u32, height: u32, rgba: &[u8]) -> Result<Bytes, Error> {
    let fits = |side| (1..=SKETCH_SIDE).contains(&side);
    if !fits(width) || !fits(height) || rgba.len() != (width * height * 4) as usize {
        return Err(Error::InvalidArgument("a thumbhash needs at most 100 × 100 pixels of four bytes".to_owned()));
    }
    Ok(thumbhash::rgba_to_thumb_hash(width as usize, height as usize, rgba).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCAN: [u8; 4] = [0xFF, 0xDA, 0, 2];

    fn frame(width: u16, height: u16) -> Vec<u8> {
        [&[0xFF, 0xC0, 0, 8, 8][..], &height.to_be_bytes(), &width.to_be_bytes(), &[0]].concat()
    }

    fn size(parts: &[&[u8]]) -> Option<(u32, u32)> {
        let jpeg = [&[0xFF, 0xD8][..], &parts.concat()].concat();
        Preview::checked(jpeg.into()).map(|preview| (preview.width, preview.height))
    }

    #[test]
    fn a_preview_has_at_most_a_million_pixels_and_few_scans() {
        assert_eq!(size(&[&frame(2_000, 500), &SCAN]), Some((2_000, 500)));
        assert_eq!(size(&[&frame(2_000, 501), &SCAN]), None);
        assert_eq!(size(&[&frame(9, 0), &SCAN]), None, "the height would follow after the scan");
        assert_eq!(size(&[&frame(9, 9), &SCAN.repeat(100)]), None);
    }

    #[test]
    fn only_a_jpeg_is_a_preview() {
        for bytes in
            [&b"<svg onload='alert(1)'/>"[..], b"\x89PNG\r\n\x1a\n\0\0\0\x0dIHDR\0\0\0\x01\0\0\0\x01", b"", b"\xFF\xD8"]
        {
            assert_eq!(Preview::checked(Bytes::from_static(bytes)), None);
        }
    }

    #[test]
    fn no_thumbhash_causes_a_panic() {
        for byte in 0..=u8::MAX {
            for length in [0, 5, 6, 40] {
                if let Some(pixels) = Pixels::from_thumbhash(&vec![byte; length]) {
                    assert_eq!(pixels.rgb.len(), (pixels.width * pixels.height * 3) as usize);
                }
            }
        }
        assert!(thumbhash(101, 1, &[0; 404]).is_err() && thumbhash(2, 2, &[0; 15]).is_err());
    }
}

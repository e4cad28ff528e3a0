//! Decodes and encodes pictures. Every picture is hostile until its header has been checked.

use std::io::Cursor;

use bytes::Bytes;
use image::codecs::jpeg::JpegEncoder;
use image::metadata::Orientation;
use image::{DynamicImage, ImageDecoder, ImageEncoder, ImageError, ImageReader, Limits, RgbImage};
use rove_client_core::files::{
    OutgoingPicture, PHOTO_SIDE, PICTURE_BYTES, PICTURE_PIXELS, PREVIEW_PIXELS, Treatment, dimensions,
};
use rove_protocol::file::FileKind;
use rove_protocol::limits;

use super::preview::{SKETCH_SIDE, on_white, thumbhash};
use super::{MediaDetails, Pixels, Preview};
use crate::Error;

/// The most pixels of the picture of a web page, which a stranger chooses. Most have one million.
const PAGE_PIXELS: u64 = 10_000_000;
/// JPEG quality of a photo. Higher values make the file larger without a visible gain.
const PHOTO_QUALITY: u8 = 85;
/// The longest side of the preview of a web page: a bubble on a phone with two pixels to a point.
const PAGE_SIDE: u32 = 640;
/// The side of an avatar, which fills the width of a profile page.
const AVATAR_SIDE: u32 = 512;
/// JPEG quality of previews and avatars.
const SMALL_QUALITY: u8 = 75;
/// The largest colour profile in a preview or an avatar. Those of cameras and screens have less.
const SMALL_PROFILE: usize = 4_096;

/// A picture that is upright, and its colour profile.
struct Decoded {
    image: DynamicImage,
    profile: Option<Vec<u8>>,
}

fn unreadable(reason: impl std::fmt::Display) -> Error {
    Error::InvalidArgument(format!("the picture cannot be read ({})", reason.to_string().trim_end()))
}

fn check_length(bytes: &[u8]) -> Result<(), Error> {
    if bytes.len() > PICTURE_BYTES {
        return Err(unreadable(format_args!("it has more than {} MiB", PICTURE_BYTES >> 20)));
    }
    Ok(())
}

/// Decodes a picture of at most `pixels` pixels. The first bytes decide its format.
fn decode(bytes: &[u8], pixels: u64) -> Result<Decoded, Error> {
    check_length(bytes)?;
    let format = image::guess_format(bytes).map_err(unreadable)?;
    let mut reader = ImageReader::with_format(Cursor::new(bytes), format);
    let mut limits = Limits::default();
    // Four channels of 16 bits. This also bounds the buffers that a decoder allocates by itself.
    limits.max_alloc = Some(pixels * 8);
    reader.limits(limits);
    let mut decoder = reader.into_decoder().map_err(unreadable)?;
    // The decoder reports only the canvas of a WebP, and decodes a larger frame regardless.
    for (width, height) in dimensions(bytes).into_iter().chain([decoder.dimensions()]) {
        if !(1..=pixels).contains(&(u64::from(width) * u64::from(height))) {
            let limit = pixels / 1_000_000;
            return Err(unreadable(format_args!("it has {width} × {height} pixels, and the limit is {limit} million")));
        }
    }
    let orientation = decoder.orientation().unwrap_or(Orientation::NoTransforms);
    // The result is RGB, so a profile for grey or CMYK would be wrong.
    let profile = decoder.icc_profile().ok().flatten().filter(|profile| profile.get(16..20) == Some(b"RGB "));
    let mut image = DynamicImage::from_decoder(decoder).map_err(unreadable)?;
    image.apply_orientation(orientation);
    Ok(Decoded { image, profile })
}

/// Scales a picture down until it fits. A smaller one stays as it is.
fn fitted(image: &DynamicImage, width: u32, height: u32) -> DynamicImage {
    if image.width() <= width && image.height() <= height { image.clone() } else { image.thumbnail(width, height) }
}

fn opaque(image: DynamicImage) -> RgbImage {
    if !image.color().has_alpha() {
        return image.into_rgb8();
    }
    RgbImage::from_raw(image.width(), image.height(), on_white(&image.into_rgba8())).unwrap_or_default()
}

fn encode(image: &DynamicImage, mut encoder: impl ImageEncoder, profile: Option<Vec<u8>>) -> Result<(), ImageError> {
    if let Some(profile) = profile {
        encoder.set_icc_profile(profile).map_err(ImageError::Unsupported)?;
    }
    image.write_with_encoder(encoder)
}

fn jpeg(image: DynamicImage, quality: u8, profile: Option<Vec<u8>>) -> Result<Bytes, Error> {
    let mut bytes = Vec::new();
    encode(&opaque(image).into(), JpegEncoder::new_with_quality(&mut bytes, quality), profile).map_err(unreadable)?;
    Ok(bytes.into())
}

/// Returns a JPEG of at most `limit` bytes, with sides of at most `side`.
fn small_jpeg(image: &DynamicImage, profile: Option<&[u8]>, side: u32, limit: usize) -> Result<Bytes, Error> {
    let profile = profile.filter(|profile| profile.len() <= SMALL_PROFILE);
    let mut image = fitted(image, side, side);
    loop {
        let bytes = jpeg(image.clone(), SMALL_QUALITY, profile.map(<[u8]>::to_vec))?;
        if bytes.len() <= limit {
            return Ok(bytes);
        }
        // About half of the pixels. This ends, because a JPEG of one pixel has less than 1 KB
        // beside its profile.
        let side = image.width().max(image.height()) * 7 / 10;
        image = fitted(&image, side, side);
    }
}

fn details(Decoded { image, profile }: &Decoded, side: u32, media_type: &str) -> Result<MediaDetails, Error> {
    let small = fitted(image, side, side);
    let tiny = fitted(&small, SKETCH_SIDE, SKETCH_SIDE).into_rgba8();
    Ok(MediaDetails {
        kind: Some(FileKind::Picture),
        media_type: media_type.to_owned(),
        width: image.width(),
        height: image.height(),
        duration_ms: 0,
        preview: small_jpeg(&small, profile.as_deref(), side, limits::PREVIEW)?,
        sketch: thumbhash(tiny.width(), tiny.height(), &tiny)?,
    })
}

/// Returns the bytes to send for a picture, without metadata such as its location, and their
/// details. [`OutgoingPicture`] decides whether it is encoded anew.
pub(super) fn prepare(bytes: &[u8]) -> Result<(Bytes, MediaDetails), Error> {
    check_length(bytes)?;
    let OutgoingPicture { format, treatment, stripped, preview_side, .. } =
        OutgoingPicture::examine(bytes).ok_or_else(|| unreadable("its header is damaged"))?;
    match treatment {
        Treatment::Photo => {
            let mut photo = decode(&stripped, PICTURE_PIXELS)?;
            photo.image = fitted(&photo.image, PHOTO_SIDE, PHOTO_SIDE);
            let details = details(&photo, preview_side, "image/jpeg")?;
            Ok((jpeg(photo.image, PHOTO_QUALITY, photo.profile)?, details))
        }
        Treatment::Original => {
            let details = details(&decode(&stripped, PICTURE_PIXELS)?, preview_side, format.media_type())?;
            Ok((stripped.into(), details))
        }
        Treatment::File => {
            let media_type = format.media_type().to_owned();
            Ok((stripped.into(), MediaDetails { kind: Some(FileKind::File), media_type, ..MediaDetails::default() }))
        }
    }
}

/// Returns the preview of the picture of a web page.
pub(super) fn describe(bytes: &[u8]) -> Result<MediaDetails, Error> {
    details(&decode(bytes, PAGE_PIXELS)?, PAGE_SIDE, "")
}

/// Returns the middle of a picture as a square JPEG, for an account or a group.
pub(super) fn avatar(bytes: &[u8]) -> Result<Bytes, Error> {
    let Decoded { image, profile } = decode(bytes, PICTURE_PIXELS)?;
    let side = image.width().min(image.height());
    let square = image.crop_imm((image.width() - side) / 2, (image.height() - side) / 2, side, side);
    small_jpeg(&square, profile.as_deref(), AVATAR_SIDE, limits::AVATAR)
}

impl Preview {
    /// Decodes the preview, and scales it down until it fits. This takes a few milliseconds.
    ///
    /// # Errors
    /// [`Error::InvalidArgument`] if the JPEG is damaged.
    pub fn pixels(&self, max_width: u32, max_height: u32) -> Result<Pixels, Error> {
        let image = decode(&self.jpeg, PREVIEW_PIXELS)?.image;
        let rgb = opaque(fitted(&image, max_width.max(1), max_height.max(1)));
        Ok(Pixels { width: rgb.width(), height: rgb.height(), rgb: rgb.into_raw() })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use image::codecs::png::PngEncoder;
    use image::codecs::webp::WebPEncoder;
    use image::{ImageBuffer, Rgb, Rgba, RgbaImage};

    use super::*;

    const LOCATION: &[u8] = b"52.5163N 13.3777E";

    /// Returns a JPEG whose left half is red and whose right half is blue. Its EXIF data has
    /// [`LOCATION`], and says that it must be turned by 90 degrees.
    pub(in crate::files) fn photo(width: u32, height: u32) -> Bytes {
        let colour = |x, _| if x < width / 2 { Rgb([255, 0, 0]) } else { Rgb([0, 0, 255]) };
        let exif = [b"MM\0\x2a\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0", LOCATION].concat();
        let mut bytes = Vec::new();
        let mut encoder = JpegEncoder::new(&mut bytes);
        encoder.set_exif_metadata(exif).unwrap();
        encode(&RgbImage::from_fn(width, height, colour).into(), encoder, None).unwrap();
        bytes.into()
    }

    fn png(image: impl Into<DynamicImage>) -> Bytes {
        let mut bytes = Vec::new();
        encode(&image.into(), PngEncoder::new(&mut bytes), None).unwrap();
        bytes.into()
    }

    fn has_place(bytes: &[u8]) -> bool {
        bytes.windows(LOCATION.len()).any(|window| window == LOCATION)
    }

    #[test]
    fn a_photo_is_turned_upright_and_loses_its_location() {
        let original = photo(64, 32);
        assert!(has_place(&original));
        let (sent, details) = prepare(&original).unwrap();
        assert!(!has_place(&sent) && !has_place(&details.preview) && !has_place(&avatar(&original).unwrap()));
        assert_eq!((details.width, details.height, details.media_type.as_str()), (32, 64, "image/jpeg"));
        for jpeg in [sent, details.preview] {
            let pixels = Preview::checked(jpeg).unwrap().pixels(100, 16).unwrap();
            assert_eq!((pixels.width, pixels.height), (8, 16));
            let top = &pixels.rgb[..3];
            let bottom = &pixels.rgb[pixels.rgb.len() - 3..];
            assert!(top[0] > 200 && top[2] < 50 && bottom[0] < 50 && bottom[2] > 200, "{top:?} {bottom:?}");
        }
        let sketch = Pixels::from_thumbhash(&details.sketch).unwrap();
        assert!(sketch.height > sketch.width);
    }

    #[test]
    fn a_png_keeps_its_pixels_and_its_preview_is_white_where_it_is_clear() {
        let image = RgbaImage::from_pixel(3_000, 1, Rgba([9, 9, 9, 0]));
        let (sent, details) = prepare(&png(image.clone())).unwrap();
        assert_eq!(decode(&sent, PICTURE_PIXELS).unwrap().image.into_rgba8(), image);
        let pixels = Preview::checked(details.preview).unwrap().pixels(10, 10).unwrap();
        assert!(pixels.rgb.iter().all(|&value| value > 250));
    }

    #[test]
    fn a_long_picture_keeps_pixels_and_orientation_but_not_its_location() {
        let original = photo(3_000, 16);
        let (sent, details) = prepare(&original).unwrap();
        let pixels = |bytes: &[u8]| decode(bytes, PICTURE_PIXELS).unwrap().image;
        assert!(!has_place(&sent) && pixels(&sent) == pixels(&original));
        let preview = Preview::checked(details.preview).unwrap();
        assert_eq!([(details.width, details.height), (preview.width, preview.height)], [(16, 3_000); 2]);
    }

    #[test]
    fn animations_deep_colours_and_sharp_pixels_arrive_as_they_are() {
        let frame = b"ANMF\x28\0\0\0\0\0\0\0\0\0\x0f\0\0\x0f\0\0\x64\0\0\0\
            VP8L\x0f\0\0\0\x2f\x0f\xc0\x03\0\x07\x10\xfd\x8f\xfe\x07\x22\xa2\xff\x01\0";
        let header = b"RIFF\x84\0\0\0WEBPVP8X\x0a\0\0\0\x02\0\0\0\x0f\0\0\x0f\0\0ANIM\x06\0\0\0\0\0\0\0\0\0";
        let animation = [&header[..], frame, frame].concat();
        let deep = png(ImageBuffer::from_pixel(4, 4, Rgb([1_u16, 258, 65_534])));
        let mut lossless = Vec::new();
        encode(&RgbImage::new(4, 4).into(), WebPEncoder::new_lossless(&mut lossless), None).unwrap();
        for (picture, media_type) in [(&animation[..], "image/webp"), (&deep, "image/png"), (&lossless, "image/webp")] {
            let (sent, details) = prepare(picture).unwrap();
            assert_eq!((&sent[..], details.media_type.as_str()), (picture, media_type));
            assert!(details.kind == Some(FileKind::Picture) && Preview::checked(details.preview).is_some());
        }
    }

    #[test]
    fn a_photo_its_preview_and_an_avatar_keep_the_colour_profile() {
        let profile = [&[0; 16][..], b"RGB ", &[0; 112]].concat();
        let original = jpeg(RgbImage::new(8, 8).into(), 90, Some(profile.clone())).unwrap();
        let (sent, details) = prepare(&original).unwrap();
        for jpeg in [sent, details.preview, avatar(&original).unwrap()] {
            assert_eq!(decode(&jpeg, PREVIEW_PIXELS).unwrap().profile.as_ref(), Some(&profile));
        }
    }

    #[test]
    fn noise_is_scaled_down_until_its_jpeg_fits() {
        let mut state = 1_u32;
        let noise = RgbImage::from_fn(128, 128, |_, _| {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            let [red, green, blue, _] = state.to_be_bytes();
            Rgb([red, green, blue])
        });
        let small = small_jpeg(&noise.into(), None, 128, 3_000).unwrap();
        assert!(small.len() <= 3_000 && Preview::checked(small).unwrap().width < 128);
    }

    #[test]
    fn bombs_are_refused_by_their_header() {
        let mut jpeg = photo(16, 16).to_vec();
        let frame = jpeg.windows(2).position(|marker| marker == [0xFF, 0xC0]).unwrap();
        jpeg[frame + 5..frame + 9].fill(0xFF);
        let gif = b"GIF89a\xFF\xFF\xFF\xFF\x80\0\0\0\0\0\xFF\xFF\xFF,\0\0\0\0\x01\0\x01\0\0\x02\x02\x44\x01\0;";
        for bomb in [&jpeg[..], gif] {
            let error = avatar(bomb).unwrap_err().to_string();
            assert!(error.contains("65535 × 65535 pixels, and the limit is 50 million"), "{error}");
            let (sent, details) = prepare(bomb).unwrap();
            assert!(details.kind == Some(FileKind::File) && details.preview.is_empty() && !has_place(&sent));
        }
        let webp =
            b"RIFF\x28\0\0\0WEBPVP8X\x0a\0\0\0\0\0\0\0\0\0\0\0\0\0VP8 \x0a\0\0\0\x10\0\0\x9d\x01\x2a\xff\x3f\xff\x3f";
        let error = describe(webp).unwrap_err().to_string();
        assert!(error.contains("16383 × 16383"), "{error}");
        // An app can make a `Preview` by itself, so the decoder does not trust its fields.
        jpeg[frame + 5..frame + 9].copy_from_slice(&[0x04, 0, 0x04, 0]);
        let error = Preview { jpeg: jpeg.into(), width: 1, height: 1 }.pixels(10, 10).unwrap_err().to_string();
        assert!(error.contains("1024 × 1024"), "{error}");
    }

    #[test]
    fn other_types_and_damaged_pictures_do_nothing() {
        for bytes in [&b"<svg onload='alert(1)'/>"[..], b"", b"BM\0\0", b"\xFF\xD8\xFF", b"RIFF\0\0\0\0WEBPVP8 "] {
            assert!(describe(bytes).is_err() && avatar(bytes).is_err());
        }
        for whole in [photo(16, 8), png(RgbImage::new(4, 4))] {
            for position in 0..whole.len() {
                let mut damaged = whole.to_vec();
                damaged[position] ^= 0x81;
                // Some of them still decode. None may panic.
                _ = (decode(&damaged, 10_000), decode(&whole[..position], 10_000), Preview::checked(damaged.into()));
            }
        }
    }
}

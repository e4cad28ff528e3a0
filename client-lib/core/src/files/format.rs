//! Recognises the files that apps may show, and counts the pixels of a picture without decoding it.

use crate::error::Error;

/// Limit of a picture that is decoded: a photo of a good camera, and 200 MB of memory.
pub const PICTURE_PIXELS: u64 = 50_000_000;
/// Limit of previews and avatars, which are decoded without a request of the user: 4 MB of memory.
pub const PREVIEW_PIXELS: u64 = 1_000_000;
/// Limit of the scans of such a JPEG. A decoder passes over all pixels for each scan, and encoders
/// write about 10.
const PREVIEW_SCANS: usize = 32;
/// The marker that begins a scan of a JPEG.
const SCAN: &[u8] = &[0xff, 0xda];

/// The formats that apps show or play. All others, such as SVG, HTML and PDF, are only saved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Jpeg,
    Png,
    WebP,
    Gif,
    Mp4,
    WebM,
    M4a,
    Ogg,
}

impl Format {
    /// Returns the format of a file that begins with these bytes. 64 bytes are enough.
    pub fn of(first: &[u8]) -> Option<Self> {
        let has = |at: usize, magic: &[u8]| first.get(at..).is_some_and(|rest| rest.starts_with(magic));
        let is_brand = |brands: &[&[u8]]| has(4, b"ftyp") && brands.iter().any(|brand| has(8, brand));
        let formats = [
            (has(0, b"\xff\xd8\xff"), Self::Jpeg),
            (has(0, b"\x89PNG\r\n\x1a\n"), Self::Png),
            (has(0, b"RIFF") && has(8, b"WEBP"), Self::WebP),
            (has(0, b"GIF87a") || has(0, b"GIF89a"), Self::Gif),
            (is_brand(&[b"M4A "]), Self::M4a),
            (is_brand(&[b"iso", b"mp4", b"avc1", b"dash", b"M4V "]), Self::Mp4),
            (has(0, b"\x1a\x45\xdf\xa3") && (4..60).any(|at| has(at, b"webm")), Self::WebM),
            (has(0, b"OggS"), Self::Ogg),
        ];
        formats.into_iter().find_map(|(is_it, format)| is_it.then_some(format))
    }

    pub fn media_type(self) -> &'static str {
        match self {
            Self::Jpeg => "image/jpeg",
            Self::Png => "image/png",
            Self::WebP => "image/webp",
            Self::Gif => "image/gif",
            Self::Mp4 => "video/mp4",
            Self::WebM => "video/webm",
            Self::M4a => "audio/mp4",
            Self::Ogg => "audio/ogg",
        }
    }

    pub fn is_picture(self) -> bool {
        matches!(self, Self::Jpeg | Self::Png | Self::WebP | Self::Gif)
    }
}

/// Returns the format, the width and the height of a picture that is safe to decode.
pub fn check_picture(bytes: &[u8], max_pixels: u64) -> Result<(Format, u32, u32), Error> {
    let Some((format, (width, height))) = Format::of(bytes).zip(dimensions(bytes)) else {
        return Err(Error::InvalidArgument("the file is not a JPEG, PNG, WebP or GIF picture".to_owned()));
    };
    if u64::from(width) * u64::from(height) > max_pixels {
        let why = format!("the picture has {width} × {height} pixels, more than the limit of {max_pixels}");
        return Err(Error::InvalidArgument(why));
    }
    let is_preview = format == Format::Jpeg && max_pixels <= PREVIEW_PIXELS;
    if is_preview && bytes.windows(2).filter(|pair| *pair == SCAN).count() > PREVIEW_SCANS {
        return Err(Error::InvalidArgument(format!("the picture has more than {PREVIEW_SCANS} scans")));
    }
    Ok((format, width, height))
}

/// Returns the width and the height in the header of a picture. `None` if `bytes` end before them:
/// in a JPEG or GIF, they may follow any amount of other data.
pub fn dimensions(bytes: &[u8]) -> Option<(u32, u32)> {
    let found = match Format::of(bytes)? {
        Format::Jpeg => jpeg(bytes),
        Format::Png if bytes.get(12..16)? == b"IHDR" => big(bytes, 16, 4).zip(big(bytes, 20, 4)),
        Format::WebP => webp(bytes),
        Format::Gif => gif(bytes),
        _ => None,
    };
    found.filter(|(width, height)| *width > 0 && *height > 0)
}

pub(super) fn big(bytes: &[u8], at: usize, length: usize) -> Option<u32> {
    Some(bytes.get(at..at + length)?.iter().fold(0, |sum, byte| sum << 8 | u32::from(*byte)))
}

pub(super) fn little(bytes: &[u8], at: usize, length: usize) -> Option<u32> {
    Some(bytes.get(at..at + length)?.iter().rfold(0, |sum, byte| sum << 8 | u32::from(*byte)))
}

/// Finds the frame header. Decoders disagree about stray bytes and about a second header, so both
/// are rejected.
fn jpeg(bytes: &[u8]) -> Option<(u32, u32)> {
    let mut at = 2;
    let mut found = None;
    loop {
        match bytes.get(at..at + 2) {
            None | Some(SCAN) => return found,
            Some([0xff, 0xff]) => {
                at += 1;
                continue;
            }
            Some([0xff, 0xc0..=0xc3 | 0xc5..=0xc7 | 0xc9..=0xcb | 0xcd..=0xcf]) if found.is_none() => {
                found = Some((big(bytes, at + 7, 2)?, big(bytes, at + 5, 2)?));
            }
            // Tables, application data and comments.
            Some([0xff, 0xc4 | 0xcc | 0xdb | 0xdd | 0xe0..=0xef | 0xfe]) => {}
            Some(_) => return None,
        }
        at += 2 + big(bytes, at + 2, 2).unwrap_or_default() as usize;
    }
}

fn webp(bytes: &[u8]) -> Option<(u32, u32)> {
    match bytes.get(12..16)? {
        b"VP8 " => lossy_frame(bytes.get(12..)?),
        b"VP8L" => little(bytes, 21, 4).map(|bits| ((bits & 0x3fff) + 1, (bits >> 14 & 0x3fff) + 1)),
        b"VP8X" => {
            // A decoder may decode a lossy frame before it compares its size with the canvas. In an
            // animation, such a frame is the first or the second chunk of an `ANMF`.
            let canvas = (little(bytes, 24, 3)? + 1, little(bytes, 27, 3)? + 1);
            let nested = chunks(bytes, 12).filter(|at| at.starts_with(b"ANMF")).flat_map(|at| chunks(at, 24).take(2));
            let frames = chunks(bytes, 12).chain(nested).filter_map(lossy_frame);
            Some(frames.fold(canvas, |most, frame| (most.0.max(frame.0), most.1.max(frame.1))))
        }
        _ => None,
    }
}

/// Returns the rest of a WebP from each of the chunks that begin at `first`.
pub(super) fn chunks(bytes: &[u8], first: usize) -> impl Iterator<Item = &[u8]> {
    std::iter::successors(bytes.get(first..), |chunk| {
        chunk.get(8..)?.get(little(chunk, 4, 4)?.checked_next_multiple_of(2)? as usize..)
    })
}

/// Returns the size of the VP8 frame in a chunk. Not all decoders look at the name of the chunk.
fn lossy_frame(chunk: &[u8]) -> Option<(u32, u32)> {
    (chunk.get(11..14)? == b"\x9d\x01\x2a").then_some((little(chunk, 14, 2)? & 0x3fff, little(chunk, 16, 2)? & 0x3fff))
}

/// Decoders enlarge the screen of a GIF if its first frame does not fit, so that frame counts too.
fn gif(bytes: &[u8]) -> Option<(u32, u32)> {
    let flags = *bytes.get(10)?;
    let mut at = 13 + if flags & 0x80 == 0 { 0 } else { 6 << (flags & 7) };
    while *bytes.get(at)? == b'!' {
        at += 2;
        while let length @ 1.. = *bytes.get(at)? {
            at += 1 + usize::from(length);
        }
        at += 1;
    }
    let side =
        |screen, frame| Some(little(bytes, screen, 2)?.max(little(bytes, frame, 2)? + little(bytes, frame + 4, 2)?));
    if bytes.get(at) == Some(&b',') { side(6, at + 1).zip(side(8, at + 3)) } else { None }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The headers of pictures with 300 × 200 pixels.
    const PICTURES: [(Format, &[u8]); 6] = [
        (Format::Jpeg, b"\xff\xd8\xff\xe1\x00\x06\xff\xc0\x00\x00\xff\xff\xc2\x00\x11\x08\x00\xc8\x01\x2c"),
        (Format::Png, b"\x89PNG\r\n\x1a\n\0\0\0\x0dIHDR\0\0\x01\x2c\0\0\0\xc8"),
        (Format::Gif, b"GIF89a\x2c\x01\xc8\0\x80\0\0rgbrgb!\xf9\x04,,,,\0,\0\0\0\0\x01\0\x01\0"),
        (Format::WebP, b"RIFF....WEBPVP8 .......\x9d\x01\x2a\x2c\x01\xc8\x40"),
        (Format::WebP, b"RIFF....WEBPVP8L....\x2f\x2b\xc1\x31\x10"),
        (Format::WebP, b"RIFF....WEBPVP8X........\x2b\x01\0\xc7\0\0"),
    ];

    #[test]
    fn the_header_of_a_picture_has_its_dimensions() {
        for (format, header) in PICTURES {
            assert_eq!(check_picture(header, 60_000).unwrap(), (format, 300, 200));
            assert!(check_picture(header, 59_999).is_err() && format.is_picture());
            assert_eq!(dimensions(&header[..header.len() - 1]), None, "{format:?}");
        }
    }

    #[test]
    fn sounds_and_videos_are_recognised_and_are_no_pictures() {
        for (first, media_type) in [
            (&b"\0\0\0\x20ftypisom"[..], "video/mp4"),
            (b"\0\0\0\x20ftypM4A ", "audio/mp4"),
            (b"\x1a\x45\xdf\xa3\x9f\x42\x82\x84webm", "video/webm"),
            (b"OggS\0", "audio/ogg"),
        ] {
            assert_eq!(Format::of(first).map(Format::media_type), Some(media_type));
            assert!(check_picture(first, u64::MAX).is_err());
        }
    }

    #[test]
    fn rove_10_7_5_formats_that_may_have_scripts_are_not_shown() {
        let others: [&[u8]; 7] =
            [b"<svg onload=x>", b"<!doctype html>", b"%PDF-1.7", b"", b"RIFF....WAVE", b"....ftypheic", b" GIF89a"];
        assert_eq!(others.map(Format::of), [None; 7]);
    }

    #[test]
    fn rove_10_7_7_bombs_are_found_before_they_are_decoded() {
        let png = b"\x89PNG\r\n\x1a\n\0\0\0\x0dIHDR\xff\xff\xff\xff\xff\xff\xff\xff";
        let small_screen = b"GIF89a\x01\0\x01\0\0\0\0,\0\0\0\0\xff\xff\xff\xff";
        let height_follows_later = b"\xff\xd8\xff\xc0\x00\x11\x08\x00\x00\xff\xff";
        for bomb in [&png[..], small_screen, height_follows_later] {
            assert!(check_picture(bomb, PICTURE_PIXELS).is_err());
        }
    }

    #[test]
    fn a_small_webp_cannot_hide_a_huge_frame() {
        let canvas = &b"RIFF....WEBPVP8X\x0a\0\0\0....\0\0\0\0\0\0"[..];
        let frame = &b"\x0a\0\0\0...\x9d\x01\x2a\xff\x3f\xff\x3f"[..];
        for before in [&b"ICCP\x01\0\0\0..VP8 "[..], b"ANMF\x2c\0\0\0................ALPH\x01\0\0\0..any "] {
            assert_eq!(dimensions(&[canvas, before, frame].concat()), Some((16_383, 16_383)));
        }
    }

    #[test]
    fn a_jpeg_has_one_frame_header_and_a_preview_has_few_scans() {
        let frame = b"\xff\xc0\x00\x07\x08\x00\x01\x00\x01";
        let jpeg = |frames, scans| [b"\xff\xd8".to_vec(), frame.repeat(frames), SCAN.repeat(scans)].concat();
        let is_safe = |frames, scans| check_picture(&jpeg(frames, scans), PREVIEW_PIXELS).is_ok();
        assert_eq!([is_safe(1, 10), is_safe(2, 1), is_safe(0, 1), is_safe(1, 1_000)], [true, false, false, false]);
    }

    proptest! {
        #[test]
        fn any_header_is_read_without_a_panic(
            picture in prop::sample::select(&PICTURES[..]), kept in 0..24_usize, rest: Vec<u8>,
        ) {
            _ = check_picture(&[&picture.1[..kept.min(picture.1.len())], &rest].concat(), PICTURE_PIXELS);
        }
    }
}

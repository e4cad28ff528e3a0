//! Removes the metadata of a picture without decoding it.
//!
//! Each format is a list of parts. Only the parts that a decoder needs are copied, so EXIF, XMP,
//! IPTC, comments, thumbnails, unknown parts and bytes after the end all go. The orientation gets a
//! new EXIF block of its own. A file that ends early keeps what it has, because decoders show that.

use std::ops::Range;

use crate::files::format::{Format, big, chunks, dimensions, little};

const START_OF_IMAGE: u8 = 0xd8;
const END_OF_IMAGE: u8 = 0xd9;
const START_OF_SCAN: u8 = 0xda;
/// Precedes EXIF data in a JPEG, and sometimes in a WebP.
const EXIF: &[u8] = b"Exif\0\0";
const ORIENTATION_TAG: u32 = 0x0112;
/// The length of a JFIF segment without a thumbnail.
const PLAIN_JFIF: usize = 18;

/// The chunks of a PNG with its pixels, its animation, its colours and its resolution.
const PNG_CHUNKS: [&[u8; 4]; 18] = [
    b"IHDR", b"PLTE", b"IDAT", b"IEND", b"tRNS", b"acTL", b"fcTL", b"fdAT", b"gAMA", b"cHRM", b"sRGB", b"iCCP",
    b"cICP", b"mDCV", b"cLLI", b"sBIT", b"bKGD", b"pHYs",
];
/// The application extensions of a GIF with its number of loops and its colour profile.
const GIF_APPLICATIONS: [&[u8]; 3] = [b"\x0bNETSCAPE2.0", b"\x0bANIMEXTS1.0", b"\x0bICCRGBG1012"];
/// The flags in the header of a WebP that announce metadata.
const WEBP_EXIF: u8 = 0x08;
const WEBP_XMP: u8 = 0x04;

#[derive(Default)]
pub(super) struct Stripped {
    pub(super) bytes: Vec<u8>,
    /// True if the picture is one opaque frame with lossy compression, and its colours fit RGB.
    pub(super) is_photo: bool,
    pub(super) has_profile: bool,
}

/// Returns `None` if the format is no picture, or its header is incomplete.
pub(super) fn strip(format: Format, bytes: &[u8]) -> Option<Stripped> {
    match format {
        Format::Jpeg => Some(jpeg(bytes)),
        Format::Png => png(bytes),
        Format::WebP => webp(bytes),
        Format::Gif => gif(bytes),
        _ => None,
    }
}

/// Returns at most `length` bytes from `start`.
fn part(bytes: &[u8], start: usize, length: usize) -> &[u8] {
    let rest = bytes.get(start..).unwrap_or_default();
    &rest[..length.min(rest.len())]
}

/// Returns EXIF data that has only the orientation of `exif`. `None` if the picture is upright.
pub(crate) fn only_orientation(exif: &[u8]) -> Option<Vec<u8>> {
    let tiff = exif.strip_prefix(EXIF).unwrap_or(exif);
    let number = if tiff.starts_with(b"II") { little } else { big };
    let directory = tiff.get(number(tiff, 4, 4)? as usize..)?;
    let mut entries = directory.get(2..)?.chunks_exact(12).take(number(directory, 0, 2)? as usize);
    let entry = entries.find(|entry| number(entry, 0, 2) == Some(ORIENTATION_TAG))?;
    let orientation = u8::try_from(number(entry, 8, 2)?).ok().filter(|value| (2..=8).contains(value))?;
    Some([&b"MM\0\x2a\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0"[..], &[orientation], &[0; 6]].concat())
}

/// Returns the marker and the place of each segment of a JPEG. A scan includes its pixels. The list
/// goes on after the end of a picture only if another picture follows.
fn segments(bytes: &[u8]) -> impl Iterator<Item = (u8, Range<usize>)> {
    let next_marker = move |from: usize| {
        let is_marker = |pair: &[u8]| pair[0] == 0xff && !matches!(pair[1], 0 | 0xd0..=0xd7 | 0xff);
        Some(from + bytes.get(from..)?.windows(2).position(is_marker)?)
    };
    let segment = move |from: usize| {
        let start = next_marker(from)?;
        let marker = bytes[start + 1];
        let has_length = !matches!(marker, 1 | START_OF_IMAGE | END_OF_IMAGE);
        let mut end = start + 2 + if has_length { big(bytes, start + 2, 2)?.max(2) as usize } else { 0 };
        if marker == START_OF_SCAN {
            end = next_marker(end).unwrap_or(bytes.len());
        }
        Some((marker, start..end.min(bytes.len())))
    };
    std::iter::successors(segment(0), move |(marker, extent)| {
        segment(extent.end).filter(|(_, next)| *marker != END_OF_IMAGE || part(bytes, next.start, 3) == b"\xff\xd8\xff")
    })
}

/// Returns whether a JPEG has several views, as a stereo photo has (CIPA DC-007). Thumbnails and
/// gain maps are stored in the same way, but are smaller than the first picture.
fn has_views(bytes: &[u8]) -> bool {
    let mut header = segments(bytes).take_while(|(marker, _)| *marker != START_OF_SCAN);
    let has_index = header.any(|(marker, extent)| marker == 0xe2 && part(bytes, extent.start + 4, 4) == b"MPF\0");
    let starts = segments(bytes).filter(|(marker, _)| *marker == START_OF_IMAGE);
    let mut sizes = starts.map(|(_, extent)| dimensions(&bytes[extent.start..]));
    has_index && sizes.next().flatten().is_some_and(|first| sizes.any(|size| size == Some(first)))
}

fn jpeg(bytes: &[u8]) -> Stripped {
    let has_views = has_views(bytes);
    let mut out = Stripped { is_photo: !has_views, ..Stripped::default() };
    for (marker, extent) in segments(bytes) {
        let start = extent.start;
        let segment = &bytes[extent];
        let content = part(segment, 4, usize::MAX);
        let replacement;
        let kept = match marker {
            0xe0 if content.starts_with(b"JFIF\0") && segment.len() == PLAIN_JFIF => segment,
            0xe1 if content.starts_with(EXIF) => {
                let Some(exif) = only_orientation(content) else { continue };
                replacement = [&b"\xff\xe1\0\x22"[..], EXIF, &exif].concat();
                &replacement[..]
            }
            0xe2 if content.starts_with(b"ICC_PROFILE\0") => {
                out.has_profile = true;
                // The first piece of a profile names its colour space.
                out.is_photo &= part(content, 12, 1) != [1] || part(content, 30, 4) == b"RGB ";
                segment
            }
            0xe2 if content.starts_with(b"MPF\0") && has_views => segment,
            0xee if content.starts_with(b"Adobe") => segment,
            0xe0..=0xef | 0xfe => continue,
            // A frame header. Four components are CMYK.
            0xc0..=0xc2 => {
                out.is_photo &= part(content, 5, 1) != [4];
                segment
            }
            _ => segment,
        };
        if has_views {
            // The index has the offsets of the views, so fill bytes replace what was left out.
            out.bytes.resize(out.bytes.len().max(start), 0xff);
        }
        out.bytes.extend_from_slice(kept);
        if marker == END_OF_IMAGE && !has_views {
            break;
        }
    }
    out
}

fn png(bytes: &[u8]) -> Option<Stripped> {
    let (signature, mut rest) = bytes.split_at_checked(8)?;
    let mut out = Stripped { bytes: signature.to_vec(), ..Stripped::default() };
    while let Some((length, name)) = big(rest, 0, 4).zip(rest.get(4..8)) {
        let chunk = part(rest, 0, (length as usize).saturating_add(12));
        if PNG_CHUNKS.iter().any(|kept| name == *kept) {
            out.bytes.extend_from_slice(chunk);
        } else if let (b"eXIf", Some(exif)) = (name, only_orientation(part(chunk, 8, length as usize))) {
            let named = [name, &exif].concat();
            out.bytes.extend(u32::try_from(exif.len()).ok()?.to_be_bytes());
            out.bytes.extend_from_slice(&named);
            out.bytes.extend(crc32(&named).to_be_bytes());
        }
        out.has_profile |= name == b"iCCP";
        rest = if name == b"IEND" { &[] } else { &rest[chunk.len()..] };
    }
    Some(out)
}

/// Returns the checksum of a PNG chunk. It needs no table, because only 30 bytes get a new one.
fn crc32(bytes: &[u8]) -> u32 {
    let shift = |crc: u32, _| (crc >> 1) ^ ((crc & 1) * 0xedb8_8320);
    !bytes.iter().fold(u32::MAX, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), shift))
}

/// Returns the name and the content of each chunk of a WebP from `first`.
fn riff_chunks(bytes: &[u8], first: usize) -> impl Iterator<Item = (&[u8], &[u8])> {
    chunks(bytes, first).map_while(|chunk| Some((chunk.get(..4)?, part(chunk, 8, little(chunk, 4, 4)? as usize))))
}

fn put_riff_chunk(out: &mut Vec<u8>, name: &[u8], content: &[u8]) -> Option<()> {
    out.extend_from_slice(name);
    out.extend(u32::try_from(content.len()).ok()?.to_le_bytes());
    out.extend_from_slice(content);
    out.resize(out.len() + content.len() % 2, 0);
    Some(())
}

fn webp(bytes: &[u8]) -> Option<Stripped> {
    let is_pixels = |name: &[u8]| matches!(name, b"VP8 " | b"VP8L" | b"ALPH");
    let is_extended = bytes.get(12..16)? == b"VP8X";
    let mut out = Stripped { is_photo: true, ..Stripped::default() };
    let mut body = b"WEBP".to_vec();
    let mut flags = 0;
    for (name, content) in riff_chunks(bytes, 12) {
        out.is_photo &= !matches!(name, b"ANMF" | b"VP8L" | b"ALPH");
        out.has_profile |= name == b"ICCP";
        match name {
            b"ANMF" => {
                let mut frame = content.get(..16)?.to_vec();
                for (name, content) in riff_chunks(content, 16).filter(|(name, _)| is_pixels(name)) {
                    put_riff_chunk(&mut frame, name, content)?;
                }
                put_riff_chunk(&mut body, name, &frame)?;
            }
            b"EXIF" if is_extended => {
                let Some(exif) = only_orientation(content) else { continue };
                put_riff_chunk(&mut body, name, &exif)?;
                flags = WEBP_EXIF;
            }
            _ if is_pixels(name) || matches!(name, b"VP8X" | b"ICCP" | b"ANIM") => {
                put_riff_chunk(&mut body, name, content)?;
            }
            _ => {}
        }
    }
    if is_extended {
        let announced = body.get_mut(12)?;
        *announced = (*announced & !(WEBP_EXIF | WEBP_XMP)) | flags;
    }
    put_riff_chunk(&mut out.bytes, b"RIFF", &body)?;
    Some(out)
}

fn gif(bytes: &[u8]) -> Option<Stripped> {
    let palette = |flags: u8| if flags & 0x80 == 0 { 0 } else { 6_usize << (flags & 7) };
    let (header, mut rest) = bytes.split_at_checked(13 + palette(*bytes.get(10)?))?;
    let mut out = Stripped { bytes: header.to_vec(), ..Stripped::default() };
    loop {
        let (mut end, is_kept) = match rest {
            [b',', _, _, _, _, _, _, _, _, flags, ..] => (11 + palette(*flags), true),
            // The delay and the transparency of a frame, or text that is drawn.
            [b'!', 0xf9 | 0x01, ..] => (2, true),
            [b'!', 0xff, content @ ..] => (2, GIF_APPLICATIONS.iter().any(|name| content.starts_with(name))),
            [b'!', ..] => (2, false),
            // Some encoders write a zero too many after a frame, and decoders skip it.
            [0, ..] => (0, false),
            [b';', ..] => {
                out.bytes.push(b';');
                return Some(out);
            }
            _ => return Some(out),
        };
        while let Some(length @ 1..) = rest.get(end).copied() {
            end += 1 + usize::from(length);
        }
        let block = part(rest, 0, end + 1);
        if is_kept {
            out.bytes.extend_from_slice(block);
        }
        rest = &rest[block.len()..];
    }
}

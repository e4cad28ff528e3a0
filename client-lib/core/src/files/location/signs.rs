//! Recognises containers by their first bytes, and locations by their names.

use crate::files::format::Format;

/// The offsets and first bytes of the formats whose metadata the scan cannot change.
const OTHER_FORMATS: [(usize, &[u8]); 17] = [
    (8, b"AVI "),
    (0, b"\x30\x26\xb2\x75"), // WMV
    (0, b"FLV\x01"),
    (0, b"\0\0\x01\xba"),     // MPEG
    (0, b"\x06\x0e\x2b\x34"), // MXF
    (0, b"8BPS"),             // Photoshop
    (0, b"gimp xcf"),
    (4, b"jP  \r\n"), // JPEG 2000
    (0, b"II+\0"),    // BigTIFF
    (0, b"MM\0+"),
    // The raw formats of cameras.
    (0, b"FUJIFILMCCD"),
    (6, b"HEAPCCDR"),
    (0, b"FOVb"),
    (0, b"\0MRM"),
    (0, b"IIRO"),
    (0, b"IIRS"),
    (0, b"IIU\0"),
];
/// A file with one of these endings is a picture or a video, also if its first bytes are unknown.
const ENDINGS: &str = "3g2 3gp avi avif bpg dng dv eps exr flif gif heic heif hif jpeg jpg jxr m2ts m4v miff mkv mov \
                       mp4 mpeg mpg orf png r3d tif tiff webm webp wmv";
/// Parts of the names of tags that have a location, or further metadata.
const PLACES: &str = "gps location loci latitude longitude coordinate iso6709 xyz geo city country exif";

#[derive(Debug, Clone, Copy)]
pub(super) enum Container {
    Picture,
    /// ISO/IEC 14496-12 and its relatives: MP4, MOV, 3GP, HEIF, AVIF, CR3 and JPEG XL.
    Boxes,
    Tiff,
    Matroska,
    Other,
}

impl Container {
    /// Returns `None` for a file that is no picture and no video.
    pub(super) fn of(first: &[u8], name: &str) -> Option<Self> {
        let is_at = |(at, magic): (usize, &[u8])| first.get(at..).is_some_and(|rest| rest.starts_with(magic));
        // An old MOV has no `ftyp`. A text such as "The free …" does not begin with a zero.
        let is_box = match first.get(4..8) {
            Some(b"ftyp" | b"mdat" | b"moov") => true,
            Some(b"styp" | b"wide" | b"free" | b"skip" | b"pnot" | b"JXL ") => first[0] == 0,
            _ => false,
        };
        let has_packets = |start, length| (0..5).all(|index: usize| first.get(start + index * length) == Some(&0x47));
        let is_stream = first.contains(&0) && (has_packets(0, 188) || has_packets(4, 192));
        let ending = name.rsplit_once('.').unwrap_or_default().1;
        let is_named = ENDINGS.split(' ').any(|known| known.eq_ignore_ascii_case(ending));
        match Format::of(first) {
            Some(format) if format.is_picture() => Some(Self::Picture),
            Some(Format::Ogg) => has_any(first, "theora location=").then_some(Self::Other),
            _ if is_box => Some(Self::Boxes),
            _ if is_at((0, b"II*\0")) || is_at((0, b"MM\0*")) => Some(Self::Tiff),
            _ if is_at((0, b"\x1a\x45\xdf\xa3")) => Some(Self::Matroska),
            _ => (is_stream || is_named || OTHER_FORMATS.into_iter().any(is_at)).then_some(Self::Other),
        }
    }
}

/// Returns whether the bytes have one of the words, in any case. Spaces separate the words.
pub(super) fn has_any(bytes: &[u8], words: &str) -> bool {
    words.split(' ').any(|word| bytes.windows(word.len()).any(|found| found.eq_ignore_ascii_case(word.as_bytes())))
}

pub(super) fn names_place(bytes: &[u8]) -> bool {
    has_any(bytes, PLACES)
}

/// Returns whether the bytes have XMP, or coordinates of ISO 6709 such as `+48.85+002.29`.
pub(super) fn has_place(bytes: &[u8]) -> bool {
    let is_number = |text: &[u8]| {
        text.len() >= 4 && text.contains(&b'.') && text.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'.'))
    };
    let signed = || bytes.split(|byte| matches!(byte, b'+' | b'-')).skip(1);
    signed().zip(signed().skip(1)).any(|(north, east)| is_number(north) && east.get(..4).is_some_and(is_number))
        || has_any(bytes, "<rdf:")
}

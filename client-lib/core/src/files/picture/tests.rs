//! The pictures of these tests have true containers, and arbitrary bytes as their pixels.

use proptest::prelude::*;

use super::*;

const LOCATION: &[u8] = b"52.5163N 13.3777E";
/// EXIF data with the orientation 6, as cameras write it: little-endian, and after another tag.
const TURNED: &[u8] = b"II*\0\x08\0\0\0\x02\0\x0f\x01\x02\0\x04\0\0\0Cam\0\x12\x01\x03\0\x01\0\0\0\x06\0\0\0\0\0\0\0";
const ONLY_TURNED: &[u8] = b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0";

fn segment(marker: u8, content: &[&[u8]]) -> Vec<u8> {
    let content = content.concat();
    [&[0xff, marker][..], &u16::try_from(content.len() + 2).unwrap().to_be_bytes(), &content].concat()
}

/// Returns a progressive JPEG with `more` before its frame header and between its scans.
fn jpeg_of(width: u16, height: u16, components: u8, more: &[u8]) -> Vec<u8> {
    let frame = segment(0xc2, &[&[8], &height.to_be_bytes(), &width.to_be_bytes(), &[components]]);
    let scan = [&segment(0xda, &[b"scan"])[..], b"a\xff\0b\xff\xd3c"].concat();
    [&b"\xff\xd8"[..], more, &frame, &scan, more, &scan, b"\xff\xd9"].concat()
}

fn jpeg(width: u16, height: u16, more: &[u8]) -> Vec<u8> {
    jpeg_of(width, height, 3, more)
}

fn profile(space: &[u8]) -> Vec<u8> {
    segment(0xe2, &[b"ICC_PROFILE\0\x01\x01", &[0; 16], space])
}

fn png_chunk(name: &[u8], content: &[u8]) -> Vec<u8> {
    [&u32::try_from(content.len()).unwrap().to_be_bytes(), name, content, b"_crc"].concat()
}

/// Returns an animated PNG of 16 bits, with `more` before and between its frames.
fn png(width: u32, height: u32, more: &[u8]) -> Vec<u8> {
    let header = png_chunk(b"IHDR", &[&width.to_be_bytes()[..], &height.to_be_bytes(), b"\x10\x02\0\0\0"].concat());
    let all = |names: &[&[u8; 4]]| names.iter().flat_map(|name| png_chunk(*name, b"data")).collect::<Vec<u8>>();
    let first = all(&[b"gAMA", b"iCCP", b"cICP", b"tRNS", b"acTL", b"fcTL", b"IDAT"]);
    [&b"\x89PNG\r\n\x1a\n"[..], &header, more, &first, more, &all(&[b"fcTL", b"fdAT", b"IEND"])].concat()
}

fn riff(name: &[u8], content: &[&[u8]]) -> Vec<u8> {
    let content = content.concat();
    [name, &u32::try_from(content.len()).unwrap().to_le_bytes(), &content, &[0][..content.len() % 2]].concat()
}

fn lossy() -> Vec<u8> {
    riff(b"VP8 ", &[b"...\x9d\x01\x2a\x10\0\x10\0pixel"])
}

fn webp(flags: u8, chunks: &[&[u8]]) -> Vec<u8> {
    riff(b"RIFF", &[b"WEBP", &riff(b"VP8X", &[&[flags], b"\0\0\0\x0f\0\0\x0f\0\0"]), &chunks.concat()])
}

/// Returns an animated WebP, with `more` inside and after its frames.
fn animated_webp(flags: u8, more: &[u8]) -> Vec<u8> {
    let frame = riff(b"ANMF", &[&[0; 16], &riff(b"ALPH", &[b"alpha"]), &lossy(), more]);
    webp(flags, &[&riff(b"ICCP", &[b"icc"]), &riff(b"ANIM", &[&[0; 6]]), &frame, &frame, more])
}

/// Returns an animated GIF, with `more` before each frame.
fn gif(more: &[u8]) -> Vec<u8> {
    let frame = b"!\xf9\x04\0\x0a\0\0\0,\0\0\0\0\x01\0\x01\0\x80rgb;!,\x02\x02;!\0";
    [&b"GIF89a\x01\0\x01\0\x80\0\0rgbrgb!\xff\x0bNETSCAPE2.0\x03\x01\0\0\0"[..], more, frame, more, frame, b";"]
        .concat()
}

/// Returns a picture of each format without metadata, and the same with `secret` in every place.
fn with_and_without(secret: &[u8]) -> [(Vec<u8>, Vec<u8>); 4] {
    let in_jpeg = [
        segment(0xe0, &[b"JFXX\0", secret]),
        segment(0xe1, &[b"Exif\0\0MM\0*\0\0\0\x08\0\0", secret]),
        segment(0xe1, &[b"http://ns.adobe.com/xap/1.0/\0", secret]),
        segment(0xe2, &[b"MPF\0", secret]),
        segment(0xed, &[b"Photoshop 3.0\0", secret]),
        segment(0xfe, &[secret]),
    ];
    let exif = [b"MM\0*\0\0\0\x08\0\0", secret].concat();
    let in_png = [b"eXIf", b"tEXt", b"zTXt", b"iTXt", b"caBX"].map(|name| png_chunk(name, &exif));
    let in_webp = [b"EXIF", b"XMP ", b"C2PA"].map(|name| riff(name, &[&exif]));
    let block = [&[u8::try_from(secret.len()).unwrap()], secret, &[0]].concat();
    let in_gif = [&b"!\xfe"[..], &block, b"!\xff\x0bXMP DataXMP", &block, b"\0"];
    let rgb = profile(b"RGB ");
    [
        ([&jpeg(9, 9, &[in_jpeg.concat(), rgb.clone()].concat()), &jpeg(3, 3, b""), secret].concat(), jpeg(9, 9, &rgb)),
        ([png(9, 9, &in_png.concat()), png_chunk(b"IDAT", secret)].concat(), png(9, 9, b"")),
        (animated_webp(0x3e, &in_webp.concat()), animated_webp(0x32, b"")),
        ([&gif(&in_gif.concat()), secret].concat(), gif(b"")),
    ]
}

fn examined(bytes: &[u8]) -> OutgoingPicture {
    OutgoingPicture::examine(bytes).unwrap()
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

#[test]
fn only_an_ordinary_photo_is_encoded_anew() {
    let simple = |chunk: &[u8]| riff(b"RIFF", &[b"WEBP", chunk]);
    for photo in [jpeg(8_000, 6_000, b""), jpeg(1_440, 3_600, &profile(b"RGB ")), simple(&lossy())] {
        assert_eq!(examined(&photo).treatment, Treatment::Photo);
    }
    for (what, picture) in [
        ("long screenshot", jpeg(1_080, 20_000, b"")),
        ("panorama", jpeg(12_000, 3_000, b"")),
        ("CMYK", jpeg_of(9, 9, 4, &segment(0xee, &[b"Adobe"]))),
        ("profile for grey", jpeg_of(9, 9, 1, &profile(b"GRAY"))),
        ("PNG", png(4_000, 3_000, b"")),
        ("GIF", gif(b"")),
        ("animated WebP", animated_webp(0x32, b"")),
        ("transparent WebP", webp(0x10, &[&riff(b"ALPH", &[b"alpha"]), &lossy()])),
        ("lossless WebP", simple(&riff(b"VP8L", &[b"\x2f\x2b\xc1\x31\x00"]))),
    ] {
        let outgoing = examined(&picture);
        assert_eq!((outgoing.treatment, outgoing.stripped), (Treatment::Original, picture), "{what}");
    }
}

#[test]
fn a_picture_that_readers_do_not_decode_is_a_file_without_its_location() {
    for huge in
        [jpeg(12_000, 9_000, &segment(0xfe, &[LOCATION])), png(u32::MAX, u32::MAX, &png_chunk(b"tEXt", LOCATION))]
    {
        let outgoing = examined(&huge);
        assert!(outgoing.treatment == Treatment::File && !contains(&outgoing.stripped, LOCATION));
    }
}

#[test]
fn the_preview_of_a_long_picture_is_longer() {
    let sides = [(4_000, 3_000), (1_000, 2_500), (1_000, 10_000), (60_000, 1)];
    assert_eq!(sides.map(|(width, height)| examined(&jpeg(width, height, b"")).preview_side), [640, 640, 1_280, 4_096]);
}

#[test]
fn the_orientation_is_all_that_stays_of_exif() {
    let exif = [TURNED, LOCATION].concat();
    let in_jpeg = |exif| jpeg(9, 90, &segment(0xe1, &[b"Exif\0\0", exif]));
    assert_eq!(examined(&in_jpeg(&exif)).stripped, in_jpeg(ONLY_TURNED));
    let chunk = [&b"\0\0\0\x1aeXIf"[..], ONLY_TURNED, b"\xd6\x67\x4b\x69"].concat();
    assert_eq!(examined(&png(9, 9, &png_chunk(b"eXIf", &exif))).stripped, png(9, 9, &chunk));
    let turned = webp(0x0c, &[&lossy(), &riff(b"EXIF", &[b"Exif\0\0", &exif]), &riff(b"XMP ", &[LOCATION])]);
    assert_eq!(examined(&turned).stripped, webp(0x08, &[&lossy(), &riff(b"EXIF", &[ONLY_TURNED])]));
}

#[test]
fn the_views_of_a_stereo_photo_stay_at_their_offsets() {
    let view = jpeg(9, 9, &[segment(0xe1, &[b"Exif\0\0", TURNED, LOCATION]), segment(0xe2, &[b"MPF\0index"])].concat());
    let stereo = view.repeat(2);
    let OutgoingPicture { treatment, stripped, .. } = examined(&stereo);
    assert!(treatment == Treatment::Original && !contains(&stripped, LOCATION));
    for part in [&b"\xff\xd8"[..], b"MPF\0index", b"scan", b"\xff\xd9"] {
        let locations = |bytes: &[u8]| bytes.windows(part.len()).map(|window| window == part).collect::<Vec<_>>();
        assert_eq!(locations(&stripped), locations(&stereo));
    }
}

#[test]
fn stray_bytes_in_the_header_of_a_jpeg_are_dropped() {
    let table = segment(0xdb, &[b"table"]);
    let plain = jpeg(9, 90, &table);
    let stray = [&b"\xff\xd8"[..], &table, b"stray", &jpeg(9, 90, &table)[11..]].concat();
    assert_eq!((dimensions(&stray), examined(&stray).stripped), (None, plain));
}

proptest! {
    #[test]
    fn metadata_goes_and_all_else_stays(secret in prop::collection::vec(any::<u8>(), 1..200)) {
        for (with, without) in with_and_without(&secret) {
            prop_assert_eq!(examined(&with).stripped, without);
        }
    }

    #[test]
    fn a_file_that_ends_early_has_no_location(format in 0..4_usize, end: prop::sample::Index) {
        let (whole, _) = &with_and_without(LOCATION)[format];
        let outgoing = OutgoingPicture::examine(&whole[..end.index(whole.len())]);
        prop_assert!(outgoing.is_none_or(|outgoing| !contains(&outgoing.stripped, LOCATION)));
    }

    #[test]
    fn a_damaged_picture_causes_no_panic_and_hardly_grows(
        format in 0..4_usize, changes in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 1..8),
    ) {
        let mut bytes = with_and_without(LOCATION)[format].0.clone();
        for (at, byte) in changes {
            *at.get_mut(&mut bytes) = byte;
        }
        let outgoing = OutgoingPicture::examine(&bytes);
        prop_assert!(outgoing.is_none_or(|outgoing| outgoing.stripped.len() <= bytes.len() + 16));
    }
}

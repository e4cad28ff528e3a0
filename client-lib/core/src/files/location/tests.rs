use super::*;

const PLACE: &[u8] = b"+48.8584+002.2945/";
/// A location that only its position in the file gives away.
const SECRET: &[u8] = b"Champ de Mars, Paris 7e.";
const MEDIA: &[u8] = b"compressed frames";

/// Returns the file as it is sent, and the warning.
fn sent(name: &str, file: &[u8]) -> (Vec<u8>, Option<String>) {
    let index = |at: u64| usize::try_from(at).unwrap();
    let mut scan = LocationScan::new(name, file.len() as u64);
    while let Some(range) = scan.wanted() {
        scan.feed(&file[index(range.start)..index(range.end)]);
    }
    let Removal { patches, warning } = scan.finish();
    let mut file = file.to_vec();
    for Patch { range, bytes, zeros } in patches.into_iter().rev() {
        file.splice(index(range.start)..index(range.end), [bytes, vec![0; index(zeros)]].concat());
    }
    (file, warning)
}

fn position(file: &[u8], bytes: &[u8]) -> Option<usize> {
    file.windows(bytes.len()).position(|found| found == bytes)
}

/// Checks that the location goes without a warning, that the media stay in their place, and that
/// the result is well-formed.
#[track_caller]
fn cleaned(file: &[u8]) -> Vec<u8> {
    let location = |file| position(file, PLACE).or(position(file, SECRET));
    let (clean, warning) = sent("a", file);
    assert!(location(file).is_some());
    assert_eq!((location(&clean), warning), (None, None), "{}", file.escape_ascii());
    assert_eq!((clean.len(), position(&clean, MEDIA).unwrap()), (file.len(), position(file, MEDIA).unwrap()));
    assert_eq!(sent("a", &clean), (clean.clone(), None));
    clean
}

fn be(number: usize) -> [u8; 4] {
    u32::try_from(number).unwrap().to_be_bytes()
}

fn atom(name: &[u8], content: &[&[u8]]) -> Vec<u8> {
    [&be(8 + content.concat().len()), name, &content.concat()].concat()
}

fn long_atom(name: &[u8], content: &[u8]) -> Vec<u8> {
    [&be(1), name, &be(0), &be(16 + content.len()), content].concat()
}

fn movie(index: &[u8]) -> Vec<u8> {
    [atom(b"ftyp", &[b"qt  "]), long_atom(b"mdat", MEDIA), atom(b"moov", &[index])].concat()
}

fn located() -> Vec<u8> {
    atom(b"udta", &[&atom(b"\xa9xyz", &[PLACE]), &[0; 4]])
}

fn track(handler: &[u8], format: &[u8], keys: &[u8]) -> Vec<u8> {
    let table = atom(b"stbl", &[&atom(b"stsd", &[&be(0), &be(1), &atom(format, &[keys])])]);
    atom(b"trak", &[&atom(b"mdia", &[&atom(b"hdlr", &[&[0; 8], handler]), &atom(b"minf", &[&table])])])
}

fn tag(name: &[u8], value: &[u8]) -> Vec<u8> {
    atom(name, &[&atom(b"data", &[&be(1), &be(0), value])])
}

fn jpeg(metadata: &[u8]) -> Vec<u8> {
    let segment =
        if metadata.is_empty() { vec![] } else { [b"\xff\xe1", &be(2 + metadata.len())[2..], metadata].concat() };
    [&b"\xff\xd8"[..], &segment, b"\xff\xc0\0\x08\x08\0\x01\0\x01\x03\xff\xda\0\x02\xff\xd9"].concat()
}

fn tagged() -> Vec<u8> {
    let keys = [atom(b"mdta", &[b"com.apple.quicktime.location.name"]), atom(b"mdta", &[b"title"])].concat();
    let own = atom(b"----", &[&atom(b"name", &[b"\0\0\0\0GPS"]), &atom(b"data", &[&[0; 8], SECRET])]);
    let tags = [tag(&be(1), SECRET), tag(&be(2), b"Boat"), own, tag(b"\xa9cmt", PLACE), tag(b"covr", &jpeg(SECRET))];
    movie(&atom(b"meta", &[&atom(b"keys", &[&be(0), &be(2), &keys]), &atom(b"ilst", &[&tags.concat()])]))
}

/// Returns a HEIF with pixels and one more item, whose pieces are in `mdat` or in `idat`.
fn heif(kind: &[u8], pieces: &[&[u8]], is_inline: bool) -> Vec<u8> {
    let info = |id, kind| atom(b"infe", &[&[2, 0, 0, 0, 0, id, 0, 0], kind]);
    let infos = atom(b"iinf", &[&[0, 0, 0, 0, 0, 2], &info(1, &b"hvc1"[..]), &info(2, kind)]);
    let mut table = [&b"\x01\0\0\0\x44\0\0\x02\0\x01\0\0\0\0\0\x01"[..], &be(20), &be(MEDIA.len())].concat();
    table.extend([[0, 2, 0, is_inline.into()], be(pieces.len())].concat());
    let mut at = if is_inline { 0 } else { 20 + MEDIA.len() };
    for piece in pieces {
        table.extend([be(at), be(piece.len())].concat());
        at += piece.len();
    }
    let (inline, outside) = if is_inline { (pieces.concat(), vec![]) } else { (vec![], pieces.concat()) };
    let meta = atom(b"meta", &[&be(0), &atom(b"iloc", &[&table]), &infos, &atom(b"idat", &[&inline])]);
    [atom(b"ftyp", &[b"heic"]), atom(b"mdat", &[MEDIA, &outside]), meta].concat()
}

/// Returns a TIFF whose tag has the secret, or leads to a directory with it. Its pages are a loop.
fn tiff(is_little: bool, tag: usize) -> Vec<u8> {
    let entry = |tag, kind, count, value| [(tag, 2), (kind, 2), (count, 4), (value, 4)];
    let second = if tag == 34_853 { entry(tag, 4, 1, 38) } else { entry(tag, 1, SECRET.len(), 56) };
    let first = [&[(42, 2), (8, 4), (2, 2)][..], &entry(273, 4, 1, 80), &second, &[(8, 4)]].concat();
    let mut file = if is_little { b"II" } else { b"MM" }.to_vec();
    for (number, length) in [&first[..], &[(1, 2)], &entry(2, 5, 3, 56), &[(0, 4)]].concat() {
        file.extend((0..length).map(|at| be(number)[if is_little { 3 - at } else { 4 - length + at }]));
    }
    [&file, SECRET, MEDIA].concat()
}

/// Returns a recording: its segment and its cluster have no size.
fn webm() -> Vec<u8> {
    let start = b"\x1a\x45\xdf\xa3\x84webm\x18\x53\x80\x67\xff\x1f\x43\xb6\x75\xff\xa3\x91";
    [start, MEDIA, b"\x12\x54\xc3\x67\xa0LOCATION", SECRET].concat()
}

#[test]
fn rove_10_7_9_a_movie_loses_its_location_wherever_it_is() {
    let in_user_data = [b"loci", b"XMP_", b"GPMF"].map(|name| atom(b"udta", &[&atom(name, &[SECRET])]));
    let others = [
        located(),
        atom(b"udta", &[SECRET]),
        long_atom(b"udta", &long_atom(b"\xa9xyz", PLACE)),
        atom(b"uuid", &[&[0xbe; 16], SECRET]),
        atom(b"free", &[SECRET]),
        atom(b"meta", &[&be(0), &atom(b"xml ", &[SECRET])]),
        atom(b"udta", &[&atom(b"meta", &[&be(0), &atom(b"ilst", &[&tag(b"\xa9xyz", SECRET)])])]),
    ];
    for metadata in in_user_data.iter().chain(&others) {
        cleaned(&movie(metadata));
        cleaned(&movie(&atom(b"trak", &[metadata])));
        cleaned(&[&movie(&[])[..], metadata].concat());
        cleaned(&[atom(b"moov", &[metadata]), [b"\0\0\0\0mdat", MEDIA].concat()].concat());
    }
    cleaned(&webm());
}

#[test]
fn titles_covers_and_the_projection_stay() {
    let clean = cleaned(&tagged());
    assert!(position(&clean, &[&b"ilst"[..], &tag(&be(2), b"Boat")].concat()).is_some());
    assert!(position(&clean, &jpeg(&[])).is_some());
    let kept =
        movie(&[atom(b"uuid", &[b"\xff\xcc\x82\x63 sphere"]), atom(b"udta", &[&atom(b"titl", &[b"A"])])].concat());
    assert_eq!(sent("a.mov", &kept), (kept, None));
}

#[test]
fn rove_10_7_9_a_picture_loses_its_location() {
    let turned = b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0";
    let exif = [&be(0), &turned[..], SECRET].concat();
    let xmp = b"mime\0application/rdf+xml\0";
    for flag in [false, true] {
        assert!(position(&cleaned(&heif(b"Exif", &[&exif, SECRET], flag)), turned).is_some());
        cleaned(&heif(xmp, &[SECRET], flag));
        cleaned(&heif(xmp, &[&[b"HDRGainMap GPSLatitude", SECRET].concat()], flag));
        cleaned(&heif(b"jpeg", &[&jpeg(SECRET)], flag));
        for tag in [34_853, 700, 33_723] {
            assert_eq!(cleaned(&tiff(flag, tag))[8..10], if flag { [1, 0] } else { [0, 1] });
        }
    }
    cleaned(&[atom(b"JXL ", &[b"\r\n\x87\n"]), atom(b"brob", &[SECRET]), atom(b"jxlc", &[MEDIA])].concat());
    let gain_map = heif(xmp, &[b"HDRGainMap"], false);
    assert_eq!(sent("a.heic", &gain_map), (gain_map, None));
}

#[test]
fn the_video_of_a_motion_photo_keeps_no_location() {
    let photo = heif(b"grid", &[b"2 x 2"], true);
    let video = movie(&located());
    for end in [atom(b"mpvd", &[&video]), atom(b"sefd", &[&video]), video.clone()] {
        cleaned(&[photo.clone(), end].concat());
    }
    assert_eq!(sent("a", &[jpeg(SECRET), video].concat()), (jpeg(&[]), None));
}

#[test]
fn rove_10_7_10_a_location_that_may_remain_gives_a_warning() {
    let mut over_pixels = heif(b"Exif", &[SECRET], false);
    let offset = position(&over_pixels, &be(20 + MEDIA.len())).unwrap();
    over_pixels[offset + 3] = 20;
    let nested = (0..20).fold(located(), |inner, _| atom(b"trak", &[&inner]));
    for (file, doubt) in [
        (movie(&track(b"meta", b"gpmd", b"")), Doubt::Track),
        (movie(&track(b"sbtl", b"tx3g", b"")), Doubt::Track),
        (movie(&track(b"meta", b"mebx", b"com.apple.quicktime.location.ISO6709")), Doubt::Track),
        (movie(&atom(b"gps ", &[])), Doubt::Track),
        (movie(&atom(b"cmov", &[SECRET])), Doubt::Unknown),
        (heif(b"mime\0video/mp4", &[SECRET], false), Doubt::Unknown),
        (tiff(true, 37_500), Doubt::Unknown),
        (movie(&located())[..80].to_vec(), Doubt::Damaged),
        ([&movie(&[]), SECRET].concat(), Doubt::Damaged),
        (atom(b"free", &[MEDIA]), Doubt::Damaged),
        (movie(&nested), Doubt::Damaged),
        (over_pixels, Doubt::Damaged),
        (movie(&atom(b"free", &[&[0]]).repeat(5_000)), Doubt::Limit),
        (b"RIFF....AVI ".to_vec(), Doubt::Format),
    ] {
        assert_eq!(sent("a", &file), (file, Some(format!("a may keep its location: {}", doubt.reason()))));
    }
    assert!(sent("a.HEIC", b"unknown").1.is_some());
    let (file, warning) = sent("a", &movie(&[track(b"meta", b"camm", b""), located()].concat()));
    assert!(warning.is_some() && position(&file, PLACE).is_none());
}

#[test]
fn other_files_are_unchanged_and_give_no_warning() {
    let phone = movie(&[track(b"vide", b"hvc1", b""), track(b"meta", b"mebx", b"video-orientation")].concat());
    for file in [&b""[..], b"The free world", b"%PDF-1.7", b"OggS\0", PLACE, &phone] {
        assert_eq!(sent("a.txt", file), (file.to_vec(), None));
    }
}

#[test]
fn the_frames_of_a_large_video_are_not_read() {
    let end = 5 << 30;
    let index = atom(b"moov", &[&located()]);
    let start = boxes::new_header(b"mdat", end);
    let mut read = 0;
    let mut scan = LocationScan::new("a", end + index.len() as u64);
    while let Some(range) = scan.wanted() {
        read += range.end - range.start;
        assert!(read < 5_000);
        let mut bytes = if range.start == end { index.clone() } else { start.clone() };
        bytes.resize(range.count(), 0);
        scan.feed(&bytes);
    }
    let Removal { patches, warning } = scan.finish();
    assert_eq!((patches[0].range.start, warning), (end + 16, None));
}

#[test]
fn a_damaged_container_keeps_its_length() {
    for file in [tagged(), heif(b"Exif", &[SECRET, SECRET], true), tiff(true, 34_853), webm()] {
        for at in 0..file.len() {
            assert_eq!(sent("a", &file[..at]).0.len(), at);
            for byte in [0, 1, 8, 0xff] {
                assert_eq!(sent("a", &[&file[..at], &[byte], &file[at + 1..]].concat()).0.len(), file.len());
            }
        }
    }
}

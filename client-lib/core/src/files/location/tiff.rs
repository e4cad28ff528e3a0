//! Cleans a TIFF, and the raw formats that are one, such as DNG. Their tags also describe the
//! pixels, so only those with a location go.

use std::ops::Range;

use super::plan::{ByteOrder, Doubt, Part, Plan, Step, TiffStep};
use super::signs::has_any;
use crate::files::format::{big, little};

/// Limit of the directories. A scanned book has one for each page.
const DIRECTORIES: usize = 4_096;
const ENTRY: usize = 12;
/// The bytes of one value of each type, from type 1.
const TYPE_BYTES: [u8; 13] = [1, 1, 2, 4, 8, 1, 1, 2, 4, 8, 4, 8, 4];
/// The metadata of a JPEG begins within this length.
const JPEG_HEAD: u64 = 256;

const GPS: u32 = 34_853;
/// Further pictures, and EXIF.
const SUBDIRECTORIES: [u32; 2] = [330, 34_665];
/// Strips, and a thumbnail.
const PIXELS: [u32; 2] = [273, 513];
/// XMP, IPTC, the resources of Photoshop, and content credentials.
const REMOVED: [u32; 4] = [700, 33_723, 34_377, 52_545];
/// Tags that readers need, and that can have a location: the two positions of a GeoTIFF, a maker's
/// notes, the layers of Photoshop, and the private data and the original of a DNG.
const DOUBTFUL: [u32; 6] = [33_922, 34_264, 37_500, 37_724, 50_740, 50_828];

pub(super) fn start(plan: &mut Plan, first: &[u8]) -> Option<()> {
    let number = if first.starts_with(b"II") { little } else { big };
    follow(plan, number, number(first, 4, 4)?, false);
    Some(())
}

/// Asks for a directory, once.
fn follow(plan: &mut Plan, number: ByteOrder, offset: u32, is_gps: bool) {
    let at = u64::from(offset);
    if plan.directories.len() >= DIRECTORIES {
        plan.doubt(Doubt::Limit);
    } else if let (1.., Err(index)) = (at, plan.directories.binary_search(&at)) {
        plan.directories.insert(index, at);
        plan.read(at..at + 2, Step::Tiff(number, TiffStep::Count { is_gps }));
    }
}

pub(super) fn step(plan: &mut Plan, number: ByteOrder, step: TiffStep, part: Part<'_>) -> Option<()> {
    match step {
        TiffStep::Count { is_gps } => {
            // The offset of the next directory follows. Some writers omit it after GPS data.
            let length = 2 + u64::from(number(part.bytes, 0, 2)?) * ENTRY as u64 + if is_gps { 0 } else { 4 };
            plan.read(part.at..part.at + length, Step::Tiff(number, TiffStep::Directory { is_gps }));
        }
        TiffStep::Directory { is_gps: true } => gps(plan, number, part)?,
        TiffStep::Directory { is_gps: false } => directory(plan, number, part)?,
        TiffStep::Offsets => {
            for offset in part.bytes.chunks(4) {
                follow(plan, number, number(offset, 0, 4)?, false);
            }
        }
        TiffStep::Pixels => {
            if part.bytes.starts_with(b"\xff\xd8") && has_any(part.bytes, "exif\0 ns.adobe.com photoshop") {
                plan.doubt(Doubt::Unknown);
            }
        }
    }
    Some(())
}

/// Returns the range of the values of an entry. It is empty if they are in the entry itself.
fn values(number: ByteOrder, entry: &[u8]) -> Option<Range<u64>> {
    let each = TYPE_BYTES.get((number(entry, 2, 2)? as usize).checked_sub(1)?)?;
    let length = u64::from(*each) * u64::from(number(entry, 4, 4)?);
    let at = u64::from(number(entry, 8, 4)?);
    Some(if length > 4 { at..at + length } else { 0..0 })
}

fn gps(plan: &mut Plan, number: ByteOrder, part: Part<'_>) -> Option<()> {
    for entry in part.bytes[2..].chunks(ENTRY) {
        // GPS tags have small numbers. With another one, the offset has led somewhere else.
        number(entry, 0, 2).filter(|tag| *tag < 64)?;
        plan.overwrite(values(number, entry)?, Vec::new());
    }
    plan.overwrite(part.range(), Vec::new());
    Some(())
}

fn directory(plan: &mut Plan, number: ByteOrder, part: Part<'_>) -> Option<()> {
    let (entries, next) = part.bytes[2..].split_last_chunk::<4>()?;
    follow(plan, number, number(next, 0, 4)?, false);
    let mut kept = Vec::new();
    for entry in entries.chunks(ENTRY) {
        let tag = number(entry, 0, 2)?;
        let is_single = number(entry, 4, 4)? == 1;
        let value = number(entry, 8, 4)?;
        if tag == GPS {
            follow(plan, number, value, true);
            continue;
        } else if REMOVED.contains(&tag) {
            plan.overwrite(values(number, entry)?, Vec::new());
            continue;
        } else if DOUBTFUL.contains(&tag) {
            plan.doubt(Doubt::Unknown);
        } else if SUBDIRECTORIES.contains(&tag) && is_single {
            follow(plan, number, value, false);
        } else if SUBDIRECTORIES.contains(&tag) {
            plan.read(values(number, entry)?, Step::Tiff(number, TiffStep::Offsets));
        } else if PIXELS.contains(&tag) && is_single {
            let at = u64::from(value);
            plan.read(at..plan.size.min(at + JPEG_HEAD), Step::Tiff(number, TiffStep::Pixels));
        }
        kept.extend_from_slice(entry);
    }
    if kept.len() < entries.len() {
        // Reading a big-endian number swaps its bytes exactly if the file is little-endian.
        let count = number(&u16::try_from(kept.len() / ENTRY).ok()?.to_be_bytes(), 0, 2)?;
        plan.overwrite(part.range(), [&count.to_be_bytes()[2..], &kept, next].concat());
    }
    Some(())
}

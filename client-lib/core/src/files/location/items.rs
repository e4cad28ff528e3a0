//! Cleans the items of a HEIF or AVIF (ISO/IEC 23008-12). EXIF and XMP are items, like the pixels.

use std::ops::Range;

use super::boxes::{Atom, children, find, is_in};
use super::plan::{Doubt, Part, Plan, Step};
use super::signs::{has_any, names_place};
use crate::files::format::big;
use crate::files::picture::only_orientation;

/// Limit of the pieces of all items. A photo of 200 million pixels has 800 tiles.
const EXTENTS: usize = 16_384;
/// Limit of the items with metadata, and of the pieces of each. A photo has fewer than 10.
const METADATA: usize = 64;
/// The types of the items that have only pixels, or combine other items.
const PIXELS: &[u8] = b"hvc1 hvt1 lhv1 av01 avc1 vvc1 j2k1 unci grid iden iovl tmap sato mski rgan";
const EMPTY_EXIF: &[u8] = b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x01\0\0\0\0\0\0";
const EMPTY_XMP: &[u8] = b"<x:xmpmeta xmlns:x='adobe:ns:meta/'/>";
/// Words of the XMP that viewers need: for gain maps, depth maps, panoramas and motion photos.
const NEEDED_XMP: &str = "HDRGainMap hdr-gain-map pixeldatainfo depthData Matte: GPano: MotionPhoto";

/// Asks for the items with metadata. `infos` is the content of `iinf`.
pub(super) fn clean(plan: &mut Plan, mut infos: Part<'_>, siblings: &[Atom<'_>]) -> Option<()> {
    let version = infos.number(4)? >> 24;
    infos.take(if version == 0 { 2 } else { 4 })?;
    if plan.is_appended {
        return None;
    }
    let extents = extents(siblings)?;
    let mut found = 0;
    for Atom { mut content, .. } in children(infos)? {
        let version = content.number(4)? >> 24;
        let id = content.number(if version < 3 { 2 } else { 4 })?;
        let _protection = content.take(2)?;
        let step = match content.take(4)?.bytes {
            b"Exif" => Step::Exif,
            b"jpeg" => Step::InnerPicture,
            b"mime" if has_any(content.bytes, "xml") => Step::Xmp,
            // The settings of an iPhone's photographic styles.
            b"uri " if has_any(content.bytes, "photo:metadata:styles") => continue,
            name => {
                if !is_in(name.try_into().ok()?, PIXELS) {
                    plan.doubt(Doubt::Unknown);
                }
                continue;
            }
        };
        found += 1;
        let own: Vec<_> = extents.iter().filter(|(item, _)| *item == id).map(|(_, range)| range).collect();
        if found.max(own.len()) > METADATA {
            plan.doubt(Doubt::Limit);
            break;
        }
        let overlaps = |other: &Range<u64>| own.iter().any(|own| own.start < other.end && other.start < own.end);
        if extents.iter().any(|(item, range)| *item != id && overlaps(range)) {
            return None;
        }
        let (first, rest) = own.split_first()?;
        if !rest.is_empty() && matches!(step, Step::InnerPicture) {
            plan.doubt(Doubt::Unknown);
            continue;
        }
        plan.read((*first).clone(), step);
        for range in rest {
            plan.overwrite((*range).clone(), Vec::new());
        }
    }
    Some(())
}

/// Returns the item and the range of each piece that `iloc` places in this file.
fn extents(siblings: &[Atom<'_>]) -> Option<Vec<(u64, Range<u64>)>> {
    let mut table = find(siblings, b"iloc")?;
    let inline = find(siblings, b"idat");
    let version = table.number(4)? >> 24;
    let sizes = table.number(2)?;
    let [offset_size, length_size, base_size, index_size] = [12, 8, 4, 0].map(|shift| sizes >> shift & 15);
    let (method_size, index_size) = if version == 0 { (0, 0) } else { (2, index_size) };
    let id_size = if version < 2 { 2 } else { 4 };
    let mut all = Vec::new();
    for _ in 0..table.number(id_size)? {
        let id = table.number(id_size)?;
        let method = table.number(method_size)? & 15;
        let file = table.number(2)?;
        let origin = match (method, file) {
            (0, 0) => 0,
            (1, _) => inline?.at,
            _ => return None,
        };
        let base = table.number(base_size)?.checked_add(origin)?;
        for _ in 0..table.number(2)? {
            if all.len() >= EXTENTS {
                return None;
            }
            table.take(index_size)?;
            let start = table.number(offset_size)?.checked_add(base)?;
            // A length of 0 means the whole file.
            let length = table.number(length_size).filter(|length| *length > 0)?;
            all.push((id, start..start.checked_add(length)?));
        }
    }
    Some(all)
}

/// Returns an EXIF item with only the orientation. An item begins with the offset of its TIFF.
pub(super) fn exif(item: &[u8]) -> Vec<u8> {
    let turned = big(item, 0, 4).and_then(|offset| only_orientation(item[4..].get(offset as usize..)?));
    [b"\0\0\0\x06Exif\0\0", turned.as_deref().unwrap_or(EMPTY_EXIF)].concat()
}

pub(super) fn xmp(plan: &mut Plan, item: Part<'_>) {
    if !has_any(item.bytes, NEEDED_XMP) || names_place(item.bytes) {
        let mut empty = EMPTY_XMP.to_vec();
        empty.resize(item.bytes.len(), b' ');
        plan.replace(item, empty);
    }
}

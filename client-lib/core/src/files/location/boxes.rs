//! The boxes of ISO/IEC 14496-12. QuickTime calls them atoms, and so does this code.

use std::ops::Range;

use super::plan::{Part, Plan};

/// Limit of the boxes in one box. A HEIF has one for each tile, and numbers them with 16 bits.
const CHILDREN: usize = 1 << 16;
/// The length of a box without content.
pub(super) const EMPTY: usize = 8;

pub(super) type Name = [u8; 4];

#[derive(Debug, Clone, Copy)]
pub(super) struct Atom<'a> {
    pub(super) name: Name,
    pub(super) whole: Part<'a>,
    pub(super) content: Part<'a>,
}

/// Removes the header from a box that ends by `end`. Returns the name and the range of the box.
pub(super) fn header(part: &mut Part<'_>, end: u64) -> Option<(Name, Range<u64>)> {
    let start = part.at;
    let size = part.number(4)?;
    let name = part.take(4)?.bytes.try_into().ok()?;
    let box_end = match size {
        // Only these may reach to the end. A damaged size must not make media count as metadata.
        0 if is_in(name, b"mdat moov meta jxlc jxlp") => end,
        1 => start.checked_add(part.number(8)?)?,
        _ => start.checked_add(size)?,
    };
    (part.at..=end).contains(&box_end).then_some((name, start..box_end))
}

/// Returns the boxes in a part. QuickTime may end a list with zeros.
pub(super) fn children(mut part: Part<'_>) -> Option<Vec<Atom<'_>>> {
    let mut all = Vec::new();
    while part.bytes.iter().any(|byte| *byte != 0) {
        let mut rest = part;
        if all.len() >= CHILDREN {
            return None;
        }
        let (name, range) = header(&mut rest, part.range().end)?;
        all.push(Atom { name, whole: part.take(range.end - range.start)?, content: rest.take(range.end - rest.at)? });
    }
    Some(all)
}

/// Returns the content of the first box with this name.
pub(super) fn find<'a>(all: &[Atom<'a>], name: &[u8]) -> Option<Part<'a>> {
    all.iter().find(|atom| atom.name == name).map(|atom| atom.content)
}

/// Returns whether a list has the name. One space separates its names of four bytes.
pub(super) fn is_in(name: Name, names: &[u8]) -> bool {
    names.chunks(5).any(|listed| listed.starts_with(&name))
}

/// Returns the header of a box with this whole length.
pub(super) fn new_header(name: &[u8], length: u64) -> Vec<u8> {
    match u32::try_from(length) {
        Ok(length) => [&length.to_be_bytes(), name].concat(),
        Err(_) => [&[0, 0, 0, 1], name, &length.to_be_bytes()].concat(),
    }
}

/// Turns a box into free space that is filled with zeros.
pub(super) fn blank(plan: &mut Plan, range: Range<u64>) {
    let length = range.end - range.start;
    if length > EMPTY as u64 {
        plan.overwrite(range, new_header(b"free", length));
    }
}

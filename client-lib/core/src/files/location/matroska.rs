//! Cleans a WebM or Matroska (RFC 9559). Converters copy the location of a video into its tags.

use super::plan::{Doubt, Part, Plan, Step};
use super::signs::{has_any, has_place, names_place};

const SEGMENT: u64 = 0x1853_8067;
const CLUSTER: u64 = 0x1f43_b675;
const TRACKS: u64 = 0x1654_ae6b;
const TAGS: u64 = 0x1254_c367;
const ATTACHMENTS: u64 = 0x1941_a469;
const VOID: u8 = 0xec;
/// The header of free space: its id, and a size of 8 bytes.
const VOID_HEADER: u64 = 9;

/// Removes a number of variable length. Returns it with the bit that marks the length, and the bit.
fn number(part: &mut Part<'_>) -> Option<(u64, u64)> {
    let length = u64::from(part.bytes.first().filter(|first| **first != 0)?.leading_zeros()) + 1;
    Some((part.number(length)?, 1 << (7 * length)))
}

/// Handles the header of an element.
pub(super) fn element(plan: &mut Plan, mut part: Part<'_>) -> Option<()> {
    let (id, _) = number(&mut part)?;
    let (marked, marker) = number(&mut part)?;
    let size = marked - marker;
    // A recorder does not know the size of a cluster, so only its children lead to its end.
    if id == SEGMENT || (id == CLUSTER && size == marker - 1) {
        plan.read_header(part.at, Step::Element);
        return Some(());
    }
    let end = part.at.checked_add(size).filter(|end| *end <= plan.size)?;
    plan.read_header(end, Step::Element);
    match id {
        TRACKS => plan.read(part.at..end, Step::Tracks),
        ATTACHMENTS => plan.doubt(Doubt::Unknown),
        // An editor may have left older tags in free space.
        _ if id == TAGS || id == u64::from(VOID) => plan.read(part.at..end, Step::Tags),
        _ => {}
    }
    Some(())
}

/// Replaces all tags by free space if one has a location. A checksum may cover them all.
pub(super) fn tags(plan: &mut Plan, content: Part<'_>) {
    if let Some(size) = (content.bytes.len() as u64).checked_sub(VOID_HEADER)
        && (names_place(content.bytes) || has_place(content.bytes))
    {
        plan.overwrite(content.range(), [&[VOID, 1], &size.to_be_bytes()[1..]].concat());
    }
}

/// Looks for subtitles, and for frames with their own metadata.
pub(super) fn tracks(plan: &mut Plan, content: Part<'_>) {
    if has_any(content.bytes, "S_TEXT D_WEBVTT V_MJPEG") {
        plan.doubt(Doubt::Track);
    }
}

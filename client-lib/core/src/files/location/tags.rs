//! Cleans the list of tags of iTunes and QuickTime (`ilst`). Titles and covers stay.

use super::boxes::{Atom, EMPTY, children, new_header};
use super::plan::{Part, Plan};
use super::signs::{has_any, has_place, names_place};
use crate::files::format::Format;
use crate::files::picture::OutgoingPicture;

/// The type and the language before the value of a tag.
const BEFORE_VALUE: usize = 8;

/// Removes the tags with a location. QuickTime allows no free space between tags, so the others
/// move up, and the free space follows the list.
pub(super) fn clean(plan: &mut Plan, list: Atom<'_>, keys: Option<Part<'_>>) -> Option<()> {
    let mut is_place = Vec::new();
    if let Some(mut keys) = keys {
        keys.take(8)?;
        is_place.extend(children(keys)?.iter().map(|key| names_place(key.content.bytes)));
    }
    let mut kept = Vec::new();
    for tag in children(list.content)? {
        // The name of a tag is four letters, or the number of its key from 1.
        let key = (u32::from_be_bytes(tag.name) as usize).wrapping_sub(1);
        if is_place.get(key) != Some(&true) && !names_place(&tag.name) {
            kept.extend(cleaned(tag).unwrap_or_default());
        }
    }
    if !list.content.bytes.starts_with(&kept) || list.content.bytes.len() - kept.len() >= EMPTY {
        let whole = list.whole.bytes.len() as u64;
        let length = (EMPTY + kept.len()) as u64;
        let parts = if whole - length < EMPTY as u64 {
            [new_header(b"ilst", whole), kept, Vec::new()]
        } else {
            [new_header(b"ilst", length), kept, new_header(b"free", whole - length)]
        };
        plan.overwrite(list.whole.range(), parts.concat());
    }
    Some(())
}

/// Returns a tag without the metadata of its pictures, or `None` if the whole tag must go.
fn cleaned(tag: Atom<'_>) -> Option<Vec<u8>> {
    let mut bytes = tag.whole.bytes.to_vec();
    for Atom { name, content, .. } in children(tag.content)? {
        let value = content.bytes.get(BEFORE_VALUE..).unwrap_or_default();
        if Format::of(value).is_some_and(Format::is_picture) {
            let start = usize::try_from(content.at - tag.whole.at).ok()? + BEFORE_VALUE;
            bytes[start..start + value.len()].copy_from_slice(&inner_picture(value)?);
        } else if &tag.name == b"covr"
            || has_place(content.bytes)
            || has_any(value, "exif\0 latitude")
            || (&name == b"name" && names_place(content.bytes))
        {
            return None;
        }
    }
    Some(bytes)
}

/// Returns a picture without its metadata, and with zeros up to its old length.
pub(super) fn inner_picture(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut stripped = Some(OutgoingPicture::examine(bytes)?.stripped).filter(|new| new.len() <= bytes.len())?;
    stripped.resize(bytes.len(), 0);
    Some(stripped)
}

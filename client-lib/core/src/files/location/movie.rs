//! Walks the boxes of a movie or a picture, and decides which ones stay.

use super::boxes::{Atom, EMPTY, Name, blank, children, find, header, is_in};
use super::plan::{Doubt, Part, Plan, Step};
use super::signs::{has_place, names_place};
use super::{items, tags};

/// Limit of boxes in boxes. A movie needs 6.
const DEPTH: u32 = 12;
/// An unknown box of this length has only flags, such as the `beam` of WhatsApp.
const FLAGS_BYTES: u64 = 24;

/// The boxes that have other boxes.
const CONTAINERS: &[u8] = b"moov trak mdia minf moof traf meco iprp udta meta";
/// The media and the tables that a decoder needs.
const NEEDED: &[u8] = b"ftyp styp mdat sidx ssix mfra pdin prft pssh pnot mvhd mvex iods ctab clip tkhd tref trgr \
    edts tapt load matt imap txas mdhd hdlr elng vmhd smhd hmhd nmhd sthd gmhd dinf stbl mfhd tfhd tfdt trun sdtp \
    sbgp sgpd subs saiz saio senc pitm iinf iloc iref idat ipco ipma ipro grpl keys mhdr ctry lang JXL  jxll jxli \
    jxlc jxlp jhgm CNCV CCTP CTBO CMT1 CMT2 CMT3 THMB";
/// Metadata, and free space, where an editor may have left older metadata.
const REMOVED: &[u8] = b"free skip wide junk hoov uuid \xa9xyz loci XMP_ xml  bxml ID32 Exif brob jumb jbrd sefd \
    PICT CMT4 CNTH";
/// The user data that stays: titles, credits, chapters, and hints for players. Cameras put
/// locations into many boxes of their own, so all others go.
const USER_DATA: &[u8] = b"name titl auth perf albm gnre yrrc cprt chpl kind tagc tsel hnti hinf LOOP \xa9nam \xa9ART \
    \xa9alb \xa9aut \xa9cpy \xa9day \xa9gen \xa9swr \xa9too \xa9wrt";
/// The first bytes of the UUIDs that stay: a spherical video, the two times of a fragment of Smooth
/// Streaming, its two boxes for encryption, and the preview of a CR3.
const NEEDED_UUIDS: [u64; 6] = [0xffcc_8263, 0x6d1d_9b05, 0xd480_7ef2, 0xa239_4f52, 0xd08a_4f18, 0xeaf4_2b5e];
/// The UUID of Canon's box, which has the boxes that decode a CR3.
const CANON: u64 = 0x85c0_b687;

/// Handles the header of a box at the top level. Media are skipped, so the index may come last.
pub(super) fn top_box(plan: &mut Plan, mut part: Part<'_>) -> Option<()> {
    if part.bytes.len() < EMPTY {
        return Some(());
    }
    let (name, range) = header(&mut part, plan.size)?;
    // The video of a motion photo is a whole movie in a box.
    if &name == b"mpvd" {
        plan.read_header(part.at, Step::TopBox);
        return Some(());
    }
    plan.read_header(range.end, Step::TopBox);
    plan.is_appended |= &name == b"ftyp" && !plan.lacks_index;
    plan.lacks_index &= !is_in(name, b"moov meta jxlc jxlp");
    if is_in(name, CONTAINERS) {
        plan.read(range, Step::WholeBox);
    } else {
        leaf(plan, name, range, part);
    }
    Some(())
}

/// Handles a box without children. `first` are the first bytes of its content.
fn leaf(plan: &mut Plan, name: Name, range: std::ops::Range<u64>, mut first: Part<'_>) {
    if is_in(name, NEEDED) || (&name == b"uuid" && first.number(4).is_some_and(|id| NEEDED_UUIDS.contains(&id))) {
        return;
    }
    if is_in(name, REMOVED) {
        blank(plan, range);
    } else if names_place(&name) {
        // The index of a dashboard camera. Its positions lie between the frames.
        plan.doubt(Doubt::Track);
    } else if range.end - range.start > FLAGS_BYTES || has_place(first.bytes) {
        plan.doubt(Doubt::Unknown);
    }
}

/// Handles all boxes of a part. A damaged box does not keep the others from being cleaned.
pub(super) fn walk(plan: &mut Plan, part: Part<'_>, depth: u32) -> Option<()> {
    if depth >= DEPTH {
        return None;
    }
    let all = children(part)?;
    for atom in &all {
        if visit(plan, *atom, &all, depth + 1).is_none() {
            plan.doubt(Doubt::Damaged);
        }
    }
    Some(())
}

fn visit(plan: &mut Plan, atom: Atom<'_>, siblings: &[Atom<'_>], depth: u32) -> Option<()> {
    let Atom { name, whole, mut content } = atom;
    // These read their siblings. A second one would repeat that work, and no valid file has one.
    if is_in(name, b"ilst iinf") && find(siblings, &name)?.at != content.at {
        return None;
    }
    match &name {
        b"udta" => user_data(plan, atom, depth)?,
        b"meta" => {
            // ISO has a version here, and QuickTime has none.
            if content.bytes.starts_with(&[0; 4]) {
                content.take(4);
            }
            walk(plan, content, depth)?;
        }
        b"ilst" => tags::clean(plan, atom, find(siblings, b"keys"))?,
        b"iinf" => items::clean(plan, content, siblings)?,
        b"iloc" => _ = find(siblings, b"iinf")?,
        b"mdia" => {
            walk(plan, content, depth)?;
            if may_have_positions(content)? {
                plan.doubt(Doubt::Track);
            }
        }
        b"uuid" if { content }.number(4) == Some(CANON) => {
            content.take(16)?;
            walk(plan, content, depth)?;
        }
        _ if is_in(name, CONTAINERS) => walk(plan, content, depth)?,
        _ => leaf(plan, name, whole.range(), content),
    }
    Some(())
}

fn user_data(plan: &mut Plan, udta: Atom<'_>, depth: u32) -> Option<()> {
    let Some(all) = children(udta.content) else {
        // Some cameras write a format of their own here.
        blank(plan, udta.whole.range());
        return Some(());
    };
    for atom in all {
        if &atom.name == b"meta" {
            walk(plan, atom.whole, depth)?;
        } else if !is_in(atom.name, USER_DATA) || has_place(atom.content.bytes) {
            blank(plan, atom.whole.range());
        }
    }
    Some(())
}

/// Returns whether the samples of a track can have positions. Drones write them as subtitles.
fn may_have_positions(media: Part<'_>) -> Option<bool> {
    let all = children(media)?;
    let handler = find(&all, b"hdlr")?.bytes.get(8..12)?.try_into().ok()?;
    let table = find(&children(find(&all, b"minf")?)?, b"stbl")?;
    let mut formats = find(&children(table)?, b"stsd")?;
    formats.take(8)?;
    Some(children(formats)?.iter().any(|format| match &format.name {
        // Each video of an iPhone has such tracks, for faces and the orientation. They list keys.
        b"mebx" => names_place(format.content.bytes),
        // Each frame is a file, with its own metadata.
        b"jpeg" | b"mjpa" | b"png " | b"tiff" => true,
        _ => !is_in(handler, b"vide soun pict auxv tmcd hint sdsm odsm"),
    }))
}

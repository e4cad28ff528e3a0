//! The state of a scan: the parts to read, the patches so far, and the limits of both.

use std::ops::Range;

use crate::files::picture::PICTURE_BYTES;

/// The longest part in memory. The index of a video has about 4 MB for each hour.
const PART_BYTES: u64 = PICTURE_BYTES as u64;
/// Limit of all parts together, and so of the patches in memory.
const READ_BYTES: u64 = 2 * PART_BYTES;
/// Limit of the reads. A browser's recording needs one for each frame: 300,000 in an hour.
const READS: u32 = 1_000_000;
/// Limit of the patches, and of the waiting reads. A camera's file needs fewer than 50.
const PATCHES: usize = 4_096;
/// The longest header of a box: its size, its name, a size of 64 bits, and a UUID.
const HEADER_BYTES: u64 = 32;

/// Replaces `range` of a file by `bytes`, followed by `zeros` bytes of 0.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Patch {
    pub range: Range<u64>,
    pub bytes: Vec<u8>,
    pub zeros: u64,
}

/// The reason why a location may remain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Doubt {
    Damaged,
    Format,
    Track,
    Unknown,
    Limit,
}

impl Doubt {
    pub(super) fn reason(self) -> &'static str {
        match self {
            Self::Damaged => "the file is damaged",
            Self::Format => "Rove cannot remove it from this format",
            Self::Track => "it has a track that can hold GPS data",
            Self::Unknown => "it has data that Rove cannot check",
            Self::Limit => "it has too much data to check",
        }
    }
}

/// The meaning of a part that the scan reads.
#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    Start,
    /// A whole JPEG, PNG, WebP or GIF.
    Picture,
    /// Such a picture in a container.
    InnerPicture,
    /// The header of a box at the top level.
    TopBox,
    WholeBox,
    Exif,
    Xmp,
    Tiff(ByteOrder, TiffStep),
    /// The header of an element of Matroska.
    Element,
    Tags,
    Tracks,
}

/// Reads a number with an offset and a length.
pub(super) type ByteOrder = fn(&[u8], usize, usize) -> Option<u32>;

#[derive(Debug, Clone, Copy)]
pub(super) enum TiffStep {
    /// The number of entries of a directory.
    Count {
        is_gps: bool,
    },
    Directory {
        is_gps: bool,
    },
    /// The offsets of further directories.
    Offsets,
    /// The first bytes of a picture, which may be a JPEG with its own metadata.
    Pixels,
}

/// Bytes of the file, and their offset.
#[derive(Debug, Clone, Copy)]
pub(super) struct Part<'a> {
    pub(super) at: u64,
    pub(super) bytes: &'a [u8],
}

impl Part<'_> {
    pub(super) fn range(self) -> Range<u64> {
        self.at..self.at + self.bytes.len() as u64
    }

    /// Removes the first bytes, and returns them.
    pub(super) fn take(&mut self, length: u64) -> Option<Self> {
        let (bytes, rest) = self.bytes.split_at_checked(length.try_into().ok()?)?;
        let first = Self { at: self.at, bytes };
        *self = Self { at: self.at + length, bytes: rest };
        Some(first)
    }

    /// Removes a big-endian number, and returns it.
    pub(super) fn number(&mut self, length: u64) -> Option<u64> {
        Some(self.take(length)?.bytes.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte)))
    }
}

#[derive(Debug, Default)]
pub(super) struct Plan {
    pub(super) size: u64,
    /// True while a file of boxes has shown no movie or picture. It may be another kind of file.
    pub(super) lacks_index: bool,
    /// True in a file that is appended to another one. Its offsets have an unknown base.
    pub(super) is_appended: bool,
    /// The offsets of the directories of a TIFF so far.
    pub(super) directories: Vec<u64>,
    steps: Vec<(Range<u64>, Step)>,
    patches: Vec<Patch>,
    doubt: Option<Doubt>,
    reads: u32,
    read_bytes: u64,
}

impl Plan {
    pub(super) fn new(size: u64) -> Self {
        Self { size, ..Self::default() }
    }

    pub(super) fn doubt(&mut self, doubt: Doubt) {
        self.doubt.get_or_insert(doubt);
    }

    /// Asks for a part. The part that was asked for last comes first.
    pub(super) fn read(&mut self, range: Range<u64>, step: Step) {
        let length = range.end.saturating_sub(range.start);
        let is_spent = self.reads >= READS || self.steps.len() >= PATCHES;
        if range.end > self.size {
            self.doubt(Doubt::Damaged);
        } else if is_spent || length > PART_BYTES.min(READ_BYTES - self.read_bytes) {
            self.doubt(Doubt::Limit);
        } else if length > 0 {
            self.reads += 1;
            self.read_bytes += length;
            self.steps.push((range, step));
        }
    }

    /// Asks for the header at an offset, unless the file ends there.
    pub(super) fn read_header(&mut self, at: u64, step: Step) {
        self.read(at..at.saturating_add(HEADER_BYTES).min(self.size), step);
    }

    pub(super) fn wanted(&self) -> Option<Range<u64>> {
        self.steps.last().map(|(range, _)| range.clone())
    }

    pub(super) fn take_step(&mut self) -> Option<(Range<u64>, Step)> {
        self.steps.pop()
    }

    /// Overwrites a range. The bytes are cut to its length, or filled up with zeros.
    pub(super) fn overwrite(&mut self, range: Range<u64>, mut bytes: Vec<u8>) {
        let length = range.end - range.start;
        bytes.truncate(length.try_into().unwrap_or(usize::MAX));
        self.add(Patch { range, zeros: length - bytes.len() as u64, bytes });
    }

    /// Replaces a part by bytes of any length.
    pub(super) fn replace(&mut self, part: Part<'_>, bytes: Vec<u8>) {
        if part.bytes != bytes {
            self.add(Patch { range: part.range(), bytes, zeros: 0 });
        }
    }

    fn add(&mut self, patch: Patch) {
        let index = self.patches.partition_point(|other| other.range.end <= patch.range.start);
        let next = self.patches.get(index);
        if patch.range.is_empty() || next == Some(&patch) {
            return;
        }
        if patch.range.end > next.map_or(self.size, |next| next.range.start) {
            self.doubt(Doubt::Damaged);
        } else if self.patches.len() >= PATCHES {
            self.doubt(Doubt::Limit);
        } else {
            self.patches.insert(index, patch);
        }
    }

    pub(super) fn finish(self) -> (Vec<Patch>, Option<Doubt>) {
        if self.lacks_index { (Vec::new(), self.doubt.or(Some(Doubt::Damaged))) } else { (self.patches, self.doubt) }
    }
}

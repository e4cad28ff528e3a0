//! Removes the location from a picture or a video, without decoding it.
//!
//! A [`LocationScan`] asks the shell for the parts of a file that describe its content, and returns
//! [patches](Patch). The shell applies them while it encrypts the file. In a container with offsets
//! a patch keeps its length, so all offsets stay valid. A part that the scan does not understand
//! stays as it is, and the file is sent only with consent.
//!
//! No crate fits: `nom-exif` only reads, `little_exif` and `metastrip` know no videos, and
//! `exiftool-rs` rewrites a whole file in memory.

mod boxes;
mod items;
mod matroska;
mod movie;
mod plan;
mod reader;
mod signs;
mod tags;
mod tiff;

use std::ops::Range;

use rove_protocol::registry::FileKind;

pub use self::plan::Patch;
use self::plan::{Doubt, Part, Plan, Step};
pub use self::reader::{Patched, scan_location};
use self::signs::Container;
use super::picture::OutgoingPicture;
use crate::error::Error;
use crate::risk::Risk;

/// Enough to recognise a container, and for the comments of an Ogg.
const FIRST_BYTES: u64 = 4_096;

/// The search for locations in one file.
#[derive(Debug)]
pub struct LocationScan {
    name: String,
    plan: Plan,
}

/// The result of a [`LocationScan`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Removal {
    /// In the order of the file, without overlaps.
    pub patches: Vec<Patch>,
    /// Says why the patched file may still have a location.
    pub warning: Option<String>,
}

/// Fails if a file has the `warning` of a [`Removal`], unless the call accepts [`Risk::Location`].
pub fn check_location(warning: Option<&str>, kind: FileKind, accept: Option<Risk>) -> Result<(), Error> {
    match warning {
        // The app has made these itself, and a recorder may write a container without an index.
        Some(_) if [FileKind::Voice, FileKind::Link].contains(&kind) => Ok(()),
        Some(warning) => Risk::Location.check(accept, warning),
        None => Ok(()),
    }
}

impl LocationScan {
    /// The first bytes decide the format. The name can only cause a warning.
    pub fn new(name: &str, size: u64) -> Self {
        let mut plan = Plan::new(size);
        plan.read(0..size.min(FIRST_BYTES), Step::Start);
        Self { name: super::name::clean_name(name), plan }
    }

    /// Returns the part of the file for the next [`Self::feed`], or `None` at the end of the scan.
    pub fn wanted(&self) -> Option<Range<u64>> {
        self.plan.wanted()
    }

    pub fn feed(&mut self, bytes: &[u8]) {
        let Some((range, step)) = self.plan.take_step() else { return };
        if bytes.len() as u64 != range.end - range.start || self.step(step, Part { at: range.start, bytes }).is_none() {
            self.plan.doubt(Doubt::Damaged);
        }
    }

    pub fn finish(self) -> Removal {
        let (patches, doubt) = self.plan.finish();
        let warning = doubt.map(|doubt| format!("{} may keep its location: {}", self.name, doubt.reason()));
        Removal { patches, warning }
    }

    /// Returns `None` if the part is damaged, like the functions that it calls.
    fn step(&mut self, step: Step, part: Part<'_>) -> Option<()> {
        let plan = &mut self.plan;
        match step {
            Step::Start => start(plan, &self.name, part)?,
            Step::Picture => plan.replace(part, OutgoingPicture::examine(part.bytes)?.stripped),
            Step::InnerPicture => plan.overwrite(part.range(), tags::inner_picture(part.bytes)?),
            Step::TopBox => movie::top_box(plan, part)?,
            Step::WholeBox => movie::walk(plan, part, 0)?,
            Step::Exif => plan.overwrite(part.range(), items::exif(part.bytes)),
            Step::Xmp => items::xmp(plan, part),
            Step::Tiff(tiff, step) => tiff::step(plan, tiff, step, part)?,
            Step::Element => matroska::element(plan, part)?,
            Step::Tags => matroska::tags(plan, part),
            Step::Tracks => matroska::tracks(plan, part),
        }
        Some(())
    }
}

fn start(plan: &mut Plan, name: &str, first: Part<'_>) -> Option<()> {
    match Container::of(first.bytes, name) {
        Some(Container::Picture) => plan.read(0..plan.size, Step::Picture),
        Some(Container::Boxes) => {
            plan.lacks_index = true;
            plan.read_header(0, Step::TopBox);
        }
        Some(Container::Tiff) => tiff::start(plan, first.bytes)?,
        Some(Container::Matroska) => plan.read_header(0, Step::Element),
        Some(Container::Other) => plan.doubt(Doubt::Format),
        None => {}
    }
    Some(())
}

#[cfg(test)]
mod tests;

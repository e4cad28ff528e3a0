//! Reads a file without its location. The caller supplies the source, and so all I/O.

use std::collections::VecDeque;
use std::io::{self, Cursor, Read, Seek, SeekFrom};

use super::{LocationScan, Patch, Removal};

/// Reads the parts of a file that can have a location, and rewinds it.
pub fn scan_location(source: &mut (impl Read + Seek), name: &str, size: u64) -> io::Result<Removal> {
    let mut scan = LocationScan::new(name, size);
    let mut part = Vec::new();
    while let Some(range) = scan.wanted() {
        part.clear();
        source.seek(SeekFrom::Start(range.start))?;
        source.by_ref().take(range.end - range.start).read_to_end(&mut part)?;
        scan.feed(&part);
    }
    source.rewind()?;
    Ok(scan.finish())
}

/// A file with patches, from its beginning.
pub struct Patched<R> {
    source: R,
    at: u64,
    end: u64,
    patches: VecDeque<Patch>,
    replacement: Box<dyn Read>,
}

impl<R> std::fmt::Debug for Patched<R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Patched").field("at", &self.at).finish_non_exhaustive()
    }
}

impl<R> Patched<R> {
    /// Also returns the size after the patches.
    pub fn new(source: R, size: u64, patches: Vec<Patch>) -> (Self, u64) {
        let patched = patches.iter().fold(size, |size, Patch { range, bytes, zeros }| {
            size - (range.end - range.start) + bytes.len() as u64 + zeros
        });
        (Self { source, at: 0, end: size, patches: patches.into(), replacement: Box::new(io::empty()) }, patched)
    }
}

impl<R: Read + Seek> Read for Patched<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let length = self.replacement.read(buffer)?;
            if length > 0 || buffer.is_empty() {
                return Ok(length);
            }
            let kept = self.patches.front().map_or(self.end, |patch| patch.range.start) - self.at;
            if kept > 0 {
                let length = self.source.by_ref().take(kept).read(buffer)?;
                self.at += length as u64;
                return Ok(length);
            }
            let Some(Patch { range, bytes, zeros }) = self.patches.pop_front() else { return Ok(0) };
            self.at = self.source.seek(SeekFrom::Start(range.end))?;
            self.replacement = Box::new(Cursor::new(bytes).chain(io::repeat(0).take(zeros)));
        }
    }
}

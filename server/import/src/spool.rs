//! Sorts messages by channel and time, in a temporary file.
//!
//! Messages are gathered in memory, and written as a sorted run when [`RUN`] is full. Reading a
//! channel merges its parts of all runs.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek as _, SeekFrom, Write as _};
use std::ops::Range;

use crate::ReadError;
use crate::message::Message;

/// Bytes of a run. A merge needs 8 KiB for each run, so 1 TB of messages need 1 GiB.
const RUN: usize = 8 * 1024 * 1024;

pub(crate) struct Spool {
    run: usize,
    bytes: Vec<u8>,
    /// The channel, the time, and the place in `bytes`.
    waiting: Vec<(usize, u64, Range<usize>)>,
    written: u64,
    sorted: Sorted,
}

#[derive(Debug, Default)]
pub(crate) struct Sorted {
    /// It has no name, so it disappears with the process.
    file: Option<File>,
    /// The parts of the file that belong to each channel, one for each run.
    parts: Vec<Vec<Range<u64>>>,
}

fn failed(error: impl std::fmt::Display) -> ReadError {
    let problem = format!("cannot use a temporary file: {error}; set TMPDIR to a folder with room for the messages");
    ReadError::new(&std::env::temp_dir(), problem)
}

impl Default for Spool {
    fn default() -> Self {
        Self { run: RUN, bytes: Vec::new(), waiting: Vec::new(), written: 0, sorted: Sorted::default() }
    }
}

impl Spool {
    pub(crate) fn add(&mut self, channel: usize, message: &Message) -> Result<(), ReadError> {
        let start = self.bytes.len();
        self.bytes = postcard::to_extend(message, std::mem::take(&mut self.bytes)).map_err(failed)?;
        self.waiting.push((channel, message.time_ms, start..self.bytes.len()));
        if self.bytes.len() >= self.run { self.write_run().map_err(failed) } else { Ok(()) }
    }

    pub(crate) fn finish(mut self) -> Result<Sorted, ReadError> {
        self.write_run().map_err(failed)?;
        Ok(self.sorted)
    }

    fn write_run(&mut self) -> io::Result<()> {
        let file = self.sorted.file.take().map_or_else(tempfile::tempfile, Ok)?;
        let mut out = BufWriter::with_capacity(256 * 1024, &*self.sorted.file.insert(file));
        self.waiting.sort_by_key(|(channel, time_ms, _)| (*channel, *time_ms));
        for messages in self.waiting.chunk_by(|one, other| one.0 == other.0) {
            let channel = messages[0].0;
            let start = self.written;
            for (_, _, extent) in messages {
                out.write_all(&(extent.len() as u64).to_le_bytes())?;
                out.write_all(&self.bytes[extent.clone()])?;
                self.written += 8 + extent.len() as u64;
            }
            self.sorted.parts.resize_with(self.sorted.parts.len().max(channel + 1), Vec::new);
            self.sorted.parts[channel].push(start..self.written);
        }
        self.bytes.clear();
        self.waiting.clear();
        out.flush()
    }
}

/// The unread rest of a part of the file.
struct Part<'a>(&'a File, Range<u64>);

impl Read for Part<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.seek(SeekFrom::Start(self.1.start))?;
        let length = self.0.take(self.1.end - self.1.start).read(buffer)?;
        self.1.start += length as u64;
        Ok(length)
    }
}

struct Merge<'a> {
    /// Each part with its next message.
    parts: Vec<(BufReader<Part<'a>>, Option<Message>)>,
    /// The times of these messages, with the index of the part.
    next: BinaryHeap<Reverse<(u64, usize)>>,
    /// The parts whose next message is not read yet.
    behind: Vec<usize>,
    bytes: Vec<u8>,
}

impl Sorted {
    pub(crate) fn messages(&self, channel: usize) -> impl Iterator<Item = Result<Message, ReadError>> {
        let ranges = self.parts.get(channel).into_iter().flatten();
        let parts: Vec<_> =
            ranges.filter_map(|range| Some((BufReader::new(Part(self.file.as_ref()?, range.clone())), None))).collect();
        let mut merge = Merge { behind: (0..parts.len()).collect(), parts, next: BinaryHeap::new(), bytes: Vec::new() };
        std::iter::from_fn(move || merge.pop().map_err(failed).transpose())
    }
}

impl Merge<'_> {
    fn pop(&mut self) -> io::Result<Option<Message>> {
        while let Some(index) = self.behind.pop() {
            let (part, next) = &mut self.parts[index];
            if part.buffer().is_empty() && part.get_ref().1.is_empty() {
                continue;
            }
            let mut length = [0; 8];
            part.read_exact(&mut length)?;
            self.bytes.resize(usize::try_from(u64::from_le_bytes(length)).map_err(io::Error::other)?, 0);
            part.read_exact(&mut self.bytes)?;
            let message: Message = postcard::from_bytes(&self.bytes).map_err(io::Error::other)?;
            self.next.push(Reverse((message.time_ms, index)));
            *next = Some(message);
        }
        Ok(self.next.pop().and_then(|Reverse((_, index))| {
            self.behind.push(index);
            self.parts[index].1.take()
        }))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn runs_of_any_size_give_a_stable_sort(
            added in prop::collection::vec((0..4usize, 0..9u64), 0..99),
            run in 1..400usize,
        ) {
            let numbered = added.into_iter().enumerate();
            let mut all: Vec<_> = numbered
                .map(|(id, (channel, time_ms))| (channel, Message { id: id.to_string(), time_ms, ..Message::default() }))
                .collect();
            let mut spool = Spool { run, ..Spool::default() };
            for (channel, message) in &all {
                spool.add(*channel, message).unwrap();
            }
            let sorted = spool.finish().unwrap();
            let read = (0..4).flat_map(|channel| sorted.messages(channel).map(move |one| (channel, one.unwrap())));
            all.sort_by_key(|(channel, message)| (*channel, message.time_ms));
            prop_assert_eq!(read.collect::<Vec<_>>(), all);
        }
    }
}

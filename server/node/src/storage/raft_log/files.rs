//! The files of the log, with zeros ahead of small writes.
//!
//! The engine reserves space with `fallocate`. The first write to a reserved block changes the
//! file's metadata, which its sync must then write as well. If the block already has zeros, a sync
//! takes about half the time. Large writes share that cost among many posts, and get no zeros.

use std::io::{self, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use raft_engine::env::{DefaultFileSystem, FileSystem, Permission, WriteExt};

type Handle = <DefaultFileSystem as FileSystem>::Handle;
type File = <DefaultFileSystem as FileSystem>::Writer;

/// The largest write that is followed by zeros. Larger ones would use them up within a few syncs.
const SMALL_WRITE: usize = 16 << 10;
/// The zeros for the next writes: enough for hundreds of single posts, and little for one sync.
const AHEAD: u64 = 256 << 10;
/// Zeros are written by the page. After a larger write, Linux caches the range as one piece, and
/// each later sync has to visit all of it.
const PAGE: u64 = 4 << 10;

pub(super) struct LogFiles;

impl FileSystem for LogFiles {
    type Handle = Handle;
    type Reader = <DefaultFileSystem as FileSystem>::Reader;
    type Writer = Appender<File>;

    fn create<P: AsRef<Path>>(&self, path: P) -> io::Result<Handle> {
        DefaultFileSystem.create(path)
    }

    fn open<P: AsRef<Path>>(&self, path: P, permission: Permission) -> io::Result<Handle> {
        DefaultFileSystem.open(path, permission)
    }

    fn delete<P: AsRef<Path>>(&self, path: P) -> io::Result<()> {
        DefaultFileSystem.delete(path)
    }

    fn rename<P: AsRef<Path>>(&self, from: P, to: P) -> io::Result<()> {
        DefaultFileSystem.rename(from, to)
    }

    fn new_reader(&self, handle: Arc<Handle>) -> io::Result<Self::Reader> {
        DefaultFileSystem.new_reader(handle)
    }

    fn new_writer(&self, handle: Arc<Handle>) -> io::Result<Self::Writer> {
        Ok(Appender { file: DefaultFileSystem.new_writer(handle)?, reserved: 0..0 })
    }
}

pub(super) struct Appender<F> {
    file: F,
    /// The reserved bytes at the end of the file that have never been written.
    reserved: Range<u64>,
}

impl<F: Write + Seek> Appender<F> {
    fn write_zeros(&mut self) -> io::Result<()> {
        let end = self.reserved.end.min((self.reserved.start + AHEAD).next_multiple_of(PAGE));
        while self.reserved.start < end {
            let next = end.min((self.reserved.start + 1).next_multiple_of(PAGE));
            let length = next - std::mem::replace(&mut self.reserved.start, next);
            io::copy(&mut io::Read::take(io::repeat(0), length), &mut self.file)?;
        }
        Ok(())
    }
}

impl<F: Write + Seek> Write for Appender<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(bytes)?;
        let position = self.file.stream_position()?;
        if position > self.reserved.start {
            self.reserved.start = position;
            if bytes.len() <= SMALL_WRITE {
                // The zeros only save time. The log may still fit on a disk that refuses them.
                _ = self.write_zeros();
                self.file.seek(SeekFrom::Start(position))?;
            }
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl<F: Seek> Seek for Appender<F> {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.file.seek(position)
    }
}

impl<F: WriteExt> WriteExt for Appender<F> {
    fn truncate(&mut self, offset: usize) -> io::Result<()> {
        self.reserved = 0..0;
        self.file.truncate(offset)
    }

    fn allocate(&mut self, offset: usize, size: usize) -> io::Result<()> {
        self.file.allocate(offset, size)?;
        self.reserved = offset as u64..(offset + size) as u64;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use super::*;

    const RESERVED: usize = 1 << 20;
    /// Marks a byte that was never written.
    const UNTOUCHED: u8 = 0xff;

    fn appender() -> Appender<Cursor<Vec<u8>>> {
        Appender { file: Cursor::new(vec![UNTOUCHED; RESERVED]), reserved: 0..RESERVED as u64 }
    }

    #[test]
    fn small_writes_find_zeros_which_replace_no_data() {
        let mut appender = appender();
        let mut expected = Vec::new();
        let mut without_zeros = 0;
        for number in 0..RESERVED / 700 {
            let bytes = vec![1 + u8::try_from(number % 200).unwrap(); 1 + number * 37 % 1_300];
            let target = &appender.file.get_ref()[expected.len()..][..bytes.len()];
            without_zeros += usize::from(target.contains(&UNTOUCHED));
            appender.write_all(&bytes).unwrap();
            expected.extend(bytes);
        }
        expected.resize(RESERVED, 0);
        assert!(appender.file.into_inner() == expected);
        assert_eq!(without_zeros, 4);
    }

    #[test]
    fn a_large_write_is_not_followed_by_zeros() {
        let mut appender = appender();
        appender.write_all(&vec![1; SMALL_WRITE + 1]).unwrap();
        assert!(!appender.file.into_inner().contains(&0));
    }
}

//! Reads one version of a file that other programs may change.
//!
//! 1. [`Pinned`] keeps the file open, so a rename or a deletion has no effect.
//! 2. A [`Snapshot`] notes a checksum of each block, and checks every later read against it. The
//!    time of a file is no proof: it is coarse, and programs can set it.
//!
//! Bytes that are appended after step 2 are left out, so a log can be sent while it grows.

use std::fs::{File, Metadata};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use tokio_util::sync::CancellationToken;

use super::cipher::{Checksum, Checksums};

/// 256 KiB: the checksums of 1 GiB take 64 KiB.
const BLOCK: u64 = 256 << 10;
/// 4 KiB: one page. A log keeps these first bytes while it grows.
const HEAD: u64 = 4 << 10;
/// The limit of a file without a true size, which is held in memory. 256 MiB: about 20 times
/// `/proc/kallsyms`.
const GENERATED_BYTES: u64 = 256 << 20;

/// The cause in the `io::Error` for a file that has changed.
#[derive(Debug)]
pub(super) struct Changed;

impl Changed {
    pub(super) fn is_cause_of(error: &io::Error) -> bool {
        matches!(error.get_ref(), Some(cause) if cause.is::<Self>())
    }
}

impl std::fmt::Display for Changed {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("has changed while it was read; send it again when it is complete")
    }
}

impl std::error::Error for Changed {}

fn unchanged(is_same: bool) -> io::Result<()> {
    if is_same { Ok(()) } else { Err(io::Error::other(Changed)) }
}

/// An open, regular file.
#[derive(Debug, Clone)]
pub(super) struct Pinned {
    pub(super) file: Arc<File>,
    /// The size at the time of opening.
    pub(super) size: u64,
    /// The first bytes at that time.
    head: Vec<u8>,
}

impl Pinned {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        // A device or a pipe may block or never end.
        if !path.metadata()?.is_file() {
            return Err(io::Error::other("it is not a file"));
        }
        let mut file = File::open(path)?;
        let size = file.metadata()?.len();
        let mut head = Vec::new();
        (&file).take(size.min(HEAD)).read_to_end(&mut head)?;
        file.rewind()?;
        Ok(Self { file: file.into(), size, head })
    }

    fn has_same_head(&self) -> io::Result<bool> {
        let mut now = Vec::new();
        self.read(0, self.head.len() as u64, &mut now)?;
        Ok(now == self.head)
    }

    /// Returns the contents of a file that the system makes anew for each reader. Such a file
    /// claims no bytes in `/proc`, and one page in `/sys`.
    pub(super) fn generated(&self) -> io::Result<Option<Vec<u8>>> {
        let is_generated =
            |now: Metadata| now.len() == self.size && self.size <= BLOCK && (self.size == 0 || takes_no_space(&now));
        if !is_generated(self.file.metadata()?) {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        let length = self.read(0, GENERATED_BYTES + 1, &mut bytes)?;
        if length > GENERATED_BYTES {
            return Err(io::Error::other("it is too long for a file without a size; send a copy"));
        }
        Ok((length != self.size && is_generated(self.file.metadata()?)).then_some(bytes))
    }

    /// Replaces `bytes` by a part of the file, and returns its length.
    fn read(&self, start: u64, limit: u64, bytes: &mut Vec<u8>) -> io::Result<u64> {
        let mut file = &*self.file;
        bytes.clear();
        file.seek(SeekFrom::Start(start))?;
        Ok(file.take(limit).read_to_end(bytes)? as u64)
    }

    fn stamp(&self) -> io::Result<Stamp> {
        self.file.metadata().map(|now| Stamp { size: now.len(), modified: now.modified().ok() })
    }
}

#[cfg(unix)]
fn takes_no_space(file: &Metadata) -> bool {
    std::os::unix::fs::MetadataExt::blocks(file) == 0
}

#[cfg(not(unix))]
fn takes_no_space(_: &Metadata) -> bool {
    false
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Stamp {
    size: u64,
    modified: Option<SystemTime>,
}

/// One version of a file. A read returns bytes of this version, or fails with [`Changed`].
pub(super) struct Snapshot {
    pinned: Pinned,
    stop: CancellationToken,
    stamp: Stamp,
    checksums: Checksums,
    expected: Vec<Checksum>,
    /// The start of `block`, if it has passed the check.
    loaded: Option<u64>,
    block: Vec<u8>,
    at: u64,
}

impl Snapshot {
    /// Reads the whole file. Fails if its size has changed since it was opened, except for a log.
    pub(super) fn new(pinned: Pinned, stop: &CancellationToken) -> io::Result<Self> {
        let mut this = Self {
            stamp: Stamp { size: pinned.size, modified: None },
            pinned,
            stop: stop.clone(),
            checksums: Checksums::new()?,
            expected: Vec::new(),
            loaded: None,
            block: Vec::new(),
            at: 0,
        };
        // A longer version may replace the file during the first pass, and must not be cut at the
        // old size. A file that grows during both passes counts as a log.
        for is_repeat in [false, true] {
            let stamp = this.pinned.stamp()?;
            if is_repeat && stamp == this.stamp {
                break;
            }
            unchanged(stamp.size >= this.stamp.size)?;
            this.stamp = stamp;
            this.expected = this.read_all()?;
        }
        // The writer of a longer version may not have reached its end.
        unchanged(this.size() == this.pinned.size || this.pinned.has_same_head()?)?;
        Ok(this)
    }

    pub(super) fn size(&self) -> u64 {
        self.stamp.size
    }

    fn read_all(&mut self) -> io::Result<Vec<Checksum>> {
        (0..self.size().div_ceil(BLOCK)).map(|index| self.read_block(index * BLOCK)).collect()
    }

    fn read_block(&mut self, start: u64) -> io::Result<Checksum> {
        if self.stop.is_cancelled() {
            return Err(io::Error::other("the client is closed"));
        }
        let length = BLOCK.min(self.size() - start);
        self.loaded = None;
        unchanged(self.pinned.read(start, length, &mut self.block)? == length)?;
        self.checksums.of(&self.block)
    }

    fn load(&mut self, start: u64) -> io::Result<()> {
        // A program that still overwrites earlier blocks may have begun before the snapshot.
        if start + BLOCK >= self.size() && self.pinned.stamp()? != self.stamp {
            unchanged(self.read_all()? == self.expected)?;
        }
        let index = usize::try_from(start / BLOCK).map_err(io::Error::other)?;
        unchanged(self.read_block(start)? == self.expected[index])?;
        self.loaded = Some(start);
        Ok(())
    }
}

impl Read for Snapshot {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.at >= self.size() {
            return Ok(0);
        }
        let start = self.at - self.at % BLOCK;
        if self.loaded != Some(start) {
            self.load(start)?;
        }
        let mut rest = &self.block[usize::try_from(self.at - start).map_err(io::Error::other)?..];
        let length = rest.read(buffer)?;
        self.at += length as u64;
        Ok(length)
    }
}

impl Seek for Snapshot {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let (base, offset) = match to {
            SeekFrom::Start(at) => (at, 0),
            SeekFrom::End(offset) => (self.size(), offset),
            SeekFrom::Current(offset) => (self.at, offset),
        };
        self.at = base.checked_add_signed(offset).ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.at)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Write as _;

    use super::*;

    /// Three blocks, of which the last is short.
    const SIZE: usize = 600_000;

    fn change(path: &Path, how: &str) {
        let mut file = File::options().write(true).open(path).unwrap();
        let other = path.with_extension("new");
        match how {
            "empty" => file.set_len(0),
            "shorten" => file.set_len(SIZE as u64 - 1),
            "overwrite" => file.write_all(&vec![2; SIZE]),
            "overwrite the start" => file.write_all(&[2]),
            "overwrite with more" => file.write_all(&vec![2; SIZE + 1]),
            "restore the time" => {
                file.write_all(&vec![2; SIZE]).and_then(|()| file.set_modified(SystemTime::UNIX_EPOCH))
            }
            "append" => file.set_len(SIZE as u64 + 1),
            "touch" => file.set_modified(SystemTime::now()),
            "rename" => fs::write(&other, "new").and_then(|()| fs::rename(&other, path)),
            "delete" => fs::remove_file(path),
            _ => panic!("{how}"),
        }
        .unwrap();
    }

    /// Reads a file that changes after `read` bytes, or else before its snapshot.
    fn version(how: &str, read: Option<usize>) -> &'static str {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let old = vec![1; SIZE];
        fs::write(&path, &old).unwrap();
        File::options().write(true).open(&path).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let pinned = Pinned::open(&path).unwrap();
        let mut bytes = vec![0; read.unwrap_or(0)];
        if read.is_none() {
            change(&path, how);
        }
        let result = Snapshot::new(pinned, &CancellationToken::new()).and_then(|mut snapshot| {
            snapshot.read_exact(&mut bytes)?;
            if read.is_some() {
                change(&path, how);
            }
            snapshot.read_to_end(&mut bytes)
        });
        match result {
            Err(error) if Changed::is_cause_of(&error) => "error",
            Ok(_) if bytes == old => "old",
            Ok(_) if bytes == fs::read(&path).unwrap() => "new",
            _ => "wrong",
        }
    }

    #[test]
    fn each_change_at_each_moment_gives_a_whole_version_or_an_error() {
        for (how, before, during) in [
            ("empty", "error", "error"),
            ("shorten", "error", "error"),
            ("overwrite", "new", "error"),
            ("overwrite the start", "new", "error"),
            // The writer may be in the middle of a still longer version.
            ("overwrite with more", "error", "error"),
            ("restore the time", "new", "error"),
            ("append", "new", "old"),
            ("touch", "old", "old"),
            ("rename", "old", "old"),
            ("delete", "old", "old"),
        ] {
            let found = [None, Some(0), Some(1), Some(SIZE / 2), Some(SIZE)].map(|read| version(how, read));
            assert_eq!(found, [before, during, during, during, "old"], "{how}");
        }
    }
}

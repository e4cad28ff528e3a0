//! Reads a ZIP. The index has only what is needed to read an entry, about 80 bytes for each.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek as _, SeekFrom};
use std::path::Path;

use flate2::CrcReader;
use flate2::read::DeflateDecoder;
use unicode_normalization::UnicodeNormalization as _;
use zip::CompressionMethod;
use zip::read::Config;
use zip::unstable::read::ZipIterable;

use super::{Content, Listing, parts_of};
use crate::limits::{ENTRIES, EXPANSION, SMALL_ARCHIVE};

/// The entries that are no folders, sorted by name.
#[derive(Debug)]
pub(super) struct Zip(Vec<Entry>);

#[derive(Debug)]
struct Entry {
    /// In NFC.
    name: Box<str>,
    header: u64,
    packed: u64,
    size: u64,
    crc: u32,
    is_deflated: bool,
    is_link: bool,
}

fn damaged(error: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("the ZIP is damaged or incomplete ({error}); download it again"))
}

impl Zip {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let refused = |problem: String| Err(io::Error::other(problem));
        let file = File::open(path)?;
        let room = file.metadata()?.len().saturating_mul(EXPANSION).max(SMALL_ARCHIVE);
        // Each entry begins with a seek, which empties the buffer.
        let mut zip = ZipIterable::try_new(BufReader::with_capacity(512, file), Config::default()).map_err(damaged)?;
        if zip.len() > ENTRIES {
            return refused(format!("the ZIP has {} entries, and the limit is {ENTRIES}", zip.len()));
        }
        let mut entries = Vec::new();
        let mut total = 0u64;
        for entry in zip.files().map_err(damaged)? {
            let entry = entry.map_err(damaged)?;
            // Slack writes UTF-8 without the flag for it. Other names are in code page 437.
            let name =
                std::str::from_utf8(entry.name_raw()).map(Into::into).or_else(|_| entry.name()).map_err(damaged)?;
            // Some programs begin each name with a slash.
            let Some(parts) = parts_of(name.trim_start_matches('/')) else {
                return refused(format!("the entry {name:?} leads out of the ZIP's folder"));
            };
            let is_deflated = entry.compression() == CompressionMethod::DEFLATE;
            total = total.saturating_add(entry.size().max(entry.compressed_size()));
            if entry.is_dir() || parts.is_empty() {
                continue;
            }
            if entry.encrypted() {
                return refused("the ZIP has a password; unpack it, and name the folder".to_owned());
            } else if !is_deflated && entry.compression() != CompressionMethod::STORE {
                return refused(format!(
                    "{name:?} is not compressed with Deflate; unpack the ZIP, and name the folder"
                ));
            } else if total > room {
                return refused(format!(
                    "the ZIP expands to more than the limit of {EXPANSION} times its size; \
                     if you trust it, unpack it and name the folder"
                ));
            }
            entries.push(Entry {
                name: normal(&parts.join("/")).into(),
                header: entry.header_start(),
                packed: entry.compressed_size(),
                size: entry.size(),
                crc: entry.crc32(),
                is_deflated,
                is_link: entry.is_symlink(),
            });
        }
        // Of two entries with one name, the later one counts, as after unpacking.
        entries.sort_unstable_by(|one, other| (&one.name, other.header).cmp(&(&other.name, one.header)));
        entries.dedup_by(|one, other| one.name == other.name);
        Ok(Self(entries))
    }

    fn entry(&self, name: &str) -> Option<&Entry> {
        let name = normal(name);
        let index = self.0.binary_search_by(|entry| (*entry.name).cmp(&name)).ok()?;
        Some(&self.0[index]).filter(|entry| !entry.is_link)
    }

    pub(super) fn size(&self, name: &str) -> Option<u64> {
        self.entry(name).map(|entry| entry.size)
    }

    pub(super) fn list(&self, folder: &str) -> Listing {
        let prefix = if folder.is_empty() { String::new() } else { normal(folder) + "/" };
        let first = self.0.partition_point(|entry| *entry.name < *prefix);
        let mut listing = Listing::default();
        for entry in &self.0[first..] {
            let Some(name) = entry.name.strip_prefix(&prefix) else { break };
            match name.split_once('/') {
                Some((folder, _)) if listing.folders.last().is_some_and(|last| last == folder) => {}
                Some((folder, _)) => listing.folders.push(folder.to_owned()),
                None if entry.is_link => listing.unusable.push(name.to_owned()),
                None => listing.files.push(name.to_owned()),
            }
        }
        listing
    }

    pub(super) fn read(&self, path: &Path, name: &str) -> Option<io::Result<Content>> {
        self.entry(name).map(|entry| entry.read(path))
    }
}

fn normal(name: &str) -> String {
    if name.is_ascii() { name.to_owned() } else { name.nfc().collect() }
}

impl Entry {
    fn read(&self, path: &Path) -> io::Result<Content> {
        let mut file = File::open(path)?;
        let mut header = [0; 30];
        file.seek(SeekFrom::Start(self.header)).map_err(damaged)?;
        file.read_exact(&mut header).map_err(damaged)?;
        if !header.starts_with(b"PK\x03\x04") {
            return Err(damaged("an entry has no header"));
        }
        let length = |at: usize| i64::from(u16::from_le_bytes([header[at], header[at + 1]]));
        let name = length(26);
        let extra_fields = length(28);
        file.seek_relative(name + extra_fields)?;
        let packed = file.take(self.packed);
        let content: Content = if self.is_deflated { Box::new(DeflateDecoder::new(packed)) } else { Box::new(packed) };
        Ok(Box::new(Checked { content: CrcReader::new(content), left: self.size, crc: self.crc }))
    }
}

/// Fails if the content has another length or checksum than the index states.
struct Checked {
    content: CrcReader<Content>,
    left: u64,
    crc: u32,
}

impl Read for Checked {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.content.read(buffer).map_err(damaged)?;
        self.left = self.left.checked_sub(length as u64).ok_or_else(|| damaged("an entry is longer than it states"))?;
        let is_cut = length == 0 && !buffer.is_empty() && self.left > 0;
        if is_cut || (self.left == 0 && self.content.crc().sum() != self.crc) {
            return Err(damaged("an entry has a wrong checksum"));
        }
        Ok(length)
    }
}

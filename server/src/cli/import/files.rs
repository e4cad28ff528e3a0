//! Removes the location from attached files and encrypts them, as a client does (`spec/files.md`),
//! and uploads them to the node.
//!
//! An upload names the hash of its ciphertext. So a file is encrypted twice with the same key:
//! first for the hash, then for the node. One chunk is in memory.
//! The import stops if the two passes differ, and a repeat continues with this file.

use std::fs::File;
use std::io::{self, Read, Seek as _};

use http::Method;
use ring::digest::{Context, SHA256};
use ring::rand::{SecureRandom as _, SystemRandom};
use rove_client_core::files::{Patch, Patched, Removal, scan_location};
use rove_core::command::import::{Import, Step};
use rove_import::export::Export;
use rove_import::media::FIRST_BYTES;
use rove_import::model::{Attachment, Message};
use rove_import::{Doubts, Skipped};
use rove_protocol::file::segments::{self, SEGMENT};
use rove_protocol::file::{Attachments, FileHash, FileInfo, FileKey, FileKind, FileRef};
use rove_protocol::message::Body as _;
use rove_server_api::admin::client::ask_with_bytes;
use rove_server_api::admin::import::{FILES, FileLimit};
use rove_server_services::media::cipher::FileCipher;

use super::planner::Piece;
use super::{Admin, ImportError, Progress};

/// Segments of one request. They stay below the 2 MB that the node accepts.
const CHUNK_SEGMENTS: u64 = 30;
const CHANGED: &str = "the file has changed during the import; run the command again when the export is complete";
const DAMAGED: &str = "attached files that are damaged or unreadable; their names are kept";
const LOCATED: &str = "attached files that may keep a location, without --accept-locations; their names are kept";
const RAISE_LIMIT: &str = "These files are left out for good, unless you raise media.max_file_mib first";
const ACCEPT_LOCATIONS: &str =
    "These files may keep a location. They are left out for good, unless you pass --accept-locations";

pub(super) struct Files<'a> {
    admin: &'a Admin,
    export: &'a Export,
    /// The limit of a ciphertext.
    most_bytes: u64,
    accepts_locations: bool,
}

/// An attached file, with the patches that remove its location.
struct Plain {
    file: File,
    size: u64,
    patches: Vec<Patch>,
}

impl Plain {
    /// Returns the patched bytes from the beginning, and their number.
    fn read(&self) -> io::Result<(Patched<&File>, u64)> {
        (&self.file).rewind()?;
        Ok(Patched::new(&self.file, self.size, self.patches.clone()))
    }

    fn sealer(&self, info: &FileInfo) -> io::Result<Sealer<Patched<&File>>> {
        Sealer::new(self.read()?.0, info)
    }

    /// Draws the key of the file, and hashes its ciphertext.
    fn describe(&self, attached: &Attachment) -> io::Result<(FileRef, FileInfo)> {
        let (bytes, size) = self.read()?;
        let mut first = Vec::new();
        bytes.take(FIRST_BYTES as u64).read_to_end(&mut first)?;
        let mut key = FileKey::default();
        SystemRandom::new().fill(&mut key.0).map_err(failed)?;
        let info = FileInfo { key, size, ..attached.info(&first) };
        let mut sealer = self.sealer(&info)?;
        while sealer.chunk()?.is_some() {}
        Ok((sealer.file(), info))
    }
}

/// The ciphertext of a file, in chunks.
struct Sealer<R> {
    plain: R,
    cipher: FileCipher,
    size: u64,
    /// The index of the next segment.
    next: u64,
    hash: Context,
}

impl<'a> Files<'a> {
    /// Fails if the cluster cannot import files yet.
    pub(super) fn new(admin: &'a Admin, export: &'a Export, accepts_locations: bool) -> Result<Self, ImportError> {
        let FileLimit { bytes } = admin.ask(Method::GET, FILES, &())?;
        Ok(Self { admin, export, most_bytes: bytes, accepts_locations })
    }

    fn fits(&self, file: &Attachment) -> bool {
        self.export.size(&file.path).is_none_or(|size| segments::sealed_size(size) <= self.most_bytes)
    }

    /// Names the files of a message that only a flag or a setting would save.
    pub(super) fn name_lost(&self, message: &Message, title: &str, harms: &mut Doubts) -> Result<(), ImportError> {
        for file in &message.files {
            if !self.fits(file) {
                harms.add(RAISE_LIMIT, format_args!("{} in {title}", file.name));
            } else if !self.accepts_locations && self.open(file)?.is_err_and(|reason| reason == LOCATED) {
                harms.add(ACCEPT_LOCATIONS, format_args!("{} in {title}", file.name));
            }
        }
        Ok(())
    }

    /// Replaces the files above the server's limit by their names.
    pub(super) fn remove_oversized(&self, message: &mut Message, title: &str, skipped: &mut Skipped) {
        message.files.retain(|file| {
            let fits = self.fits(file);
            if !fits {
                message.text.name_file(&file.name);
                let location = format_args!("{} in {title}", file.name);
                skipped.add("attached files larger than media.max_file_mib; their names are kept", 1, location);
            }
            fits
        });
    }

    /// Uploads the files of a post, unless the node will skip it. Returns its step.
    pub(super) fn step(
        &self,
        part: &Import,
        Piece { mut post, files }: Piece,
        skipped: &mut Skipped,
        progress: &mut Progress,
    ) -> Result<Step, ImportError> {
        let conversation = part.conversation();
        if !self.admin.is_wanted(conversation, post.writer, post.time_ms, part.append_late)? {
            return Ok(Step::Post(post));
        }
        let mut uploaded = Vec::new();
        let mut infos = Vec::new();
        for attached in &files {
            let size = self.export.size(&attached.path);
            let described = self.open(attached)?.and_then(|plain| {
                let described = plain.describe(attached).map_err(|_| DAMAGED)?;
                Ok((plain, described))
            });
            // A repeat adds no file to a message, so a file that changes must not count as damaged.
            if self.export.size(&attached.path) != size {
                return Err(self.export.error(&attached.path, CHANGED).into());
            }
            let (plain, (file, info)) = match described {
                Ok(described) => described,
                Err(reason) => {
                    let gap = if post.text.is_empty() { "" } else { "\n" };
                    post.text.extend([gap, "[file: ", &attached.short_name(), "]"]);
                    skipped.add(reason, 1, self.export.location(&attached.path).display());
                    continue;
                }
            };
            let unreadable = |error| self.export.error(&attached.path, error);
            let mut sealer = plain.sealer(&info).map_err(unreadable)?;
            let mut offset = 0;
            while let Some(chunk) = sealer.chunk_of(file).map_err(unreadable)? {
                let path = format!("{FILES}/{conversation}/{}/{}/{}/{offset}", post.author.0, file.sha256, file.size);
                offset += chunk.len() as u64;
                self.admin.runtime.block_on(ask_with_bytes(&self.admin.data_dir, Method::PUT, &path, chunk))?;
                progress.show(format_args!("uploading {}: {} %", info.name, 100 * offset / file.size));
            }
            uploaded.push(file);
            infos.push(info);
        }
        if uploaded.is_empty() {
            return Ok(Step::Post(post));
        }
        let body = Attachments { caption: std::mem::take(&mut post.text), files: infos.into() }.encode_body();
        Ok(Step::Files { post, files: uploaded, body })
    }

    /// Counts the files of a message that [`Self::step`] would leave out.
    pub(super) fn count_unusable(&self, message: &Message, skipped: &mut Skipped) -> Result<(), ImportError> {
        for attached in &message.files {
            if let Err(reason) = self.open(attached)? {
                skipped.add(reason, 1, self.export.location(&attached.path).display());
            }
        }
        Ok(())
    }

    /// Returns the file, or the reason to leave it out.
    fn open(&self, attached: &Attachment) -> Result<Result<Plain, &'static str>, ImportError> {
        let Some(mut file) = self.export.seekable(&attached.path)? else { return Ok(Err(DAMAGED)) };
        let Ok(size) = file.metadata().map(|metadata| metadata.len()) else { return Ok(Err(DAMAGED)) };
        let Ok(Removal { patches, warning }) = scan_location(&mut file, &attached.name, size) else {
            return Ok(Err(DAMAGED));
        };
        // A recorder may write a container without an index, and records no location.
        if warning.is_some() && attached.kind != FileKind::Voice && !self.accepts_locations {
            return Ok(Err(LOCATED));
        }
        Ok(Ok(Plain { file, size, patches }))
    }
}

fn failed(_: ring::error::Unspecified) -> io::Error {
    io::Error::other("the encryption failed")
}

impl<R: Read> Sealer<R> {
    fn new(plain: R, info: &FileInfo) -> io::Result<Self> {
        let cipher = FileCipher::new(info.key, info.size).map_err(failed)?;
        Ok(Self { plain, cipher, size: info.size, next: 0, hash: Context::new(&SHA256) })
    }

    /// Names the ciphertext, after its last chunk.
    fn file(&self) -> FileRef {
        let mut sha256 = [0; 32];
        sha256.copy_from_slice(self.hash.clone().finish().as_ref());
        FileRef { sha256: FileHash(sha256), size: segments::sealed_size(self.size) }
    }

    /// Returns the next chunk of the second pass. The last one fails unless all chunks give `file`.
    fn chunk_of(&mut self, file: FileRef) -> io::Result<Option<Vec<u8>>> {
        let chunk = self.chunk();
        let has_changed = match &chunk {
            Ok(_) => self.next >= segments::count(self.size) && self.file() != file,
            Err(error) => error.kind() == io::ErrorKind::UnexpectedEof,
        };
        if has_changed { Err(io::Error::other(CHANGED)) } else { chunk }
    }

    fn chunk(&mut self) -> io::Result<Option<Vec<u8>>> {
        let count = segments::count(self.size);
        let mut chunk = Vec::new();
        for index in self.next..count.min(self.next + CHUNK_SEGMENTS) {
            let start = chunk.len();
            let left = self.size - index * SEGMENT as u64;
            chunk.resize(start + usize::try_from(left).map_or(SEGMENT, |left| left.min(SEGMENT)), 0);
            self.plain.read_exact(&mut chunk[start..])?;
            self.cipher.seal(index, &mut chunk, start).map_err(failed)?;
        }
        self.next += CHUNK_SEGMENTS;
        self.hash.update(&chunk);
        Ok((!chunk.is_empty()).then_some(chunk))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_second_pass_fails_if_the_file_has_changed() {
        let info = FileInfo { size: 3, ..FileInfo::default() };
        let sealer = |text: &'static str| Sealer::new(text.as_bytes(), &info).unwrap();
        let mut first = sealer("old");
        let chunk = first.chunk().unwrap();
        assert_eq!(sealer("old").chunk_of(first.file()).unwrap(), chunk);
        for text in ["new", "ol", ""] {
            assert_eq!(sealer(text).chunk_of(first.file()).unwrap_err().to_string(), CHANGED);
        }
    }
}

//! The encryption of an archive, and its parts at the server.
//!
//! The plaintext is the chunks, each after its length. It is encrypted like a file
//! (`spec/files.md`, 10.2), and the ciphertext is cut into parts that fit into a frame. Neither
//! side has more than a chunk and a segment in memory.

use bytes::{Buf as _, Bytes, BytesMut};
use rove_protocol::file::segments::{self, SEGMENT, TAG};
use rove_protocol::limits;
use rove_protocol::wire::{Wire as _, varint_prefix};

use super::{ArchiveKey, Chunk, damaged};
use crate::encryption::{Mls, MlsError, Secret};
use crate::error::Error;

/// Limit of an encoded chunk: 512 events of the largest size.
const CHUNK_BYTES: usize = 16 << 20;

/// Turns chunks into the parts of an archive.
#[derive(Debug)]
pub struct Sealer {
    key: Secret,
    /// The limit of the ciphertext.
    limit: u64,
    plain_size: u64,
    segments: u64,
    plain: BytesMut,
    sealed: BytesMut,
    has_ended: bool,
}

impl Sealer {
    /// The key must be new. The archive gets at most this number of parts.
    pub fn new(key: Secret, parts: u32) -> Self {
        let (plain, sealed) = Default::default();
        let limit = u64::from(parts) * limits::ARCHIVE_PART as u64;
        Self { key, limit, plain_size: 0, segments: 0, plain, sealed, has_ended: false }
    }

    /// Adds a chunk. Returns false if the archive has no room for it.
    pub fn add(&mut self, mls: &dyn Mls, chunk: &Chunk) -> Result<bool, MlsError> {
        let record = Bytes::from(chunk.encode()).to_bytes();
        let plain_size = self.plain_size + record.len() as u64;
        if segments::sealed_size(plain_size) > self.limit {
            return Ok(false);
        }
        self.plain_size = plain_size;
        self.plain.extend_from_slice(&record);
        // The last segment is never empty, unless it is the only one.
        while self.plain.len() > SEGMENT {
            self.seal(mls, SEGMENT)?;
        }
        Ok(true)
    }

    /// Seals the last segment. Returns the length of the ciphertext.
    pub fn end(&mut self, mls: &dyn Mls) -> Result<u64, MlsError> {
        self.has_ended = true;
        self.seal(mls, self.plain.len())?;
        Ok(segments::sealed_size(self.plain_size))
    }

    fn seal(&mut self, mls: &dyn Mls, length: usize) -> Result<(), MlsError> {
        let nonce = segments::nonce(self.segments, self.has_ended);
        self.sealed.extend_from_slice(&mls.encrypt(&self.key, &nonce, &[], &self.plain.split_to(length))?);
        self.segments += 1;
        Ok(())
    }

    /// Returns the next part, if it is complete.
    pub fn part(&mut self) -> Option<Bytes> {
        let length = self.sealed.len().min(limits::ARCHIVE_PART);
        (length == limits::ARCHIVE_PART || (self.has_ended && length > 0))
            .then(|| self.sealed.split_to(length).freeze())
    }
}

/// Turns the parts of an archive into chunks.
#[derive(Debug)]
pub struct Opener {
    key: Secret,
    /// The bytes of the ciphertext that are not decrypted yet.
    left: u64,
    segments: u64,
    sealed: BytesMut,
    plain: BytesMut,
}

impl Opener {
    pub fn new(archive: &ArchiveKey) -> Self {
        let (plain, sealed) = Default::default();
        Self { key: Secret(archive.key), left: archive.length, segments: 0, sealed, plain }
    }

    pub fn needs_parts(&self) -> bool {
        self.left > 0
    }

    /// Takes the next part.
    pub fn add(&mut self, mls: &dyn Mls, part: &[u8]) -> Result<(), Error> {
        self.sealed.extend_from_slice(part);
        if part.is_empty() || self.sealed.len() as u64 > self.left {
            return Err(damaged("archive"));
        }
        loop {
            let length = usize::try_from(self.left).unwrap_or(usize::MAX).min(SEGMENT + TAG);
            if length == 0 || self.sealed.len() < length {
                return Ok(());
            }
            self.left -= length as u64;
            let nonce = segments::nonce(self.segments, self.left == 0);
            let plain = mls.decrypt(&self.key, &nonce, &[], &self.sealed.split_to(length));
            self.plain.extend_from_slice(&plain.map_err(|_| damaged("archive"))?);
            self.segments += 1;
        }
    }

    /// Returns the next chunk, if it is complete.
    pub fn chunk(&mut self) -> Result<Option<Chunk>, Error> {
        let prefix = varint_prefix(&self.plain).map_err(|_| damaged("archive"))?;
        match prefix.map(|(length, used)| (usize::try_from(length).unwrap_or(usize::MAX), used)) {
            Some((length, _)) if length > CHUNK_BYTES => Err(damaged("archive")),
            Some((length, used)) if used + length <= self.plain.len() => {
                self.plain.advance(used);
                Chunk::decode(self.plain.split_to(length).freeze()).map(Some).map_err(|_| damaged("archive"))
            }
            _ if self.needs_parts() || self.plain.is_empty() => Ok(None),
            _ => Err(damaged("archive")),
        }
    }
}

//! Encrypts and decrypts the segments of a file (`spec/files.md`, 10.2).

use std::io::{self, Read, Write};

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::digest::{Context, SHA256};
use rove_protocol::file::segments::{self, SEGMENT, TAG};
use rove_protocol::file::{FileHash, FileKey, FileRef};

use crate::system::random_bytes;

/// The length of an encrypted segment that is not the last.
pub(crate) const SEALED_SEGMENT: usize = SEGMENT + TAG;

fn cipher(key: &FileKey) -> Option<LessSafeKey> {
    UnboundKey::new(&AES_256_GCM, &key.0).ok().map(LessSafeKey::new)
}

fn failed() -> io::Error {
    io::Error::other("the encryption failed")
}

fn nonce(index: u64, is_last: bool) -> Nonce {
    Nonce::assume_unique_for_key(segments::nonce(index, is_last))
}

/// Encrypts all of `plain`, with two segments in memory. `key` must be new.
pub(super) fn seal(key: &FileKey, mut plain: impl Read, mut sealed: impl Write) -> io::Result<FileRef> {
    let cipher = cipher(key).ok_or_else(failed)?;
    let mut read = || {
        let mut segment = Vec::with_capacity(SEALED_SEGMENT);
        plain.by_ref().take(SEGMENT as u64).read_to_end(&mut segment).map(|_| segment)
    };
    let mut hash = Context::new(&SHA256);
    let mut size = 0;
    let mut segment = read()?;
    for index in 0.. {
        let next = if segment.len() == SEGMENT { read()? } else { Vec::new() };
        cipher
            .seal_in_place_append_tag(nonce(index, next.is_empty()), Aad::empty(), &mut segment)
            .map_err(|_| failed())?;
        hash.update(&segment);
        sealed.write_all(&segment)?;
        size += segment.len() as u64;
        if next.is_empty() {
            break;
        }
        segment = next;
    }
    Ok(FileRef { sha256: FileHash(hash.finish().as_ref().try_into().map_err(|_| failed())?), size })
}

/// Decrypts the whole segments at `offset` of a ciphertext of `size` bytes. Returns `None` if one
/// of them is not authentic.
pub(crate) fn open(key: &FileKey, size: u64, offset: u64, sealed: &[u8]) -> Option<Vec<u8>> {
    let cipher = cipher(key)?;
    let count = segments::count(segments::plain_size(size)?);
    let mut plain = Vec::with_capacity(sealed.len());
    for (index, segment) in (offset / SEALED_SEGMENT as u64..).zip(sealed.chunks(SEALED_SEGMENT)) {
        let start = plain.len();
        plain.extend_from_slice(segment);
        let length =
            cipher.open_in_place(nonce(index, index + 1 == count), Aad::empty(), &mut plain[start..]).ok()?.len();
        plain.truncate(start + length);
    }
    Some(plain)
}

pub(super) type Checksum = [u8; TAG];

/// Computes checksums that only this process compares. They are tags of AES-GCM under a random key,
/// because that is faster than SHA-256. No tag leaves the memory, so the nonce may repeat.
pub(super) struct Checksums {
    cipher: LessSafeKey,
    scratch: Vec<u8>,
}

impl Checksums {
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self { cipher: cipher(&FileKey(random_bytes())).ok_or_else(failed)?, scratch: Vec::new() })
    }

    pub(super) fn of(&mut self, bytes: &[u8]) -> io::Result<Checksum> {
        self.scratch.clear();
        self.scratch.extend_from_slice(bytes);
        let tag = self.cipher.seal_in_place_separate_tag(nonce(0, true), Aad::empty(), &mut self.scratch);
        tag.ok().and_then(|tag| tag.as_ref().try_into().ok()).ok_or_else(failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key() -> FileKey {
        FileKey(std::array::from_fn(|index| u8::try_from(index).unwrap()))
    }

    fn counting(length: usize) -> Vec<u8> {
        (0..251).cycle().take(length).collect()
    }

    fn sealed(plain: &[u8]) -> (FileRef, Vec<u8>) {
        let mut bytes = Vec::new();
        (seal(&key(), plain, &mut bytes).unwrap(), bytes)
    }

    #[test]
    fn the_vectors_of_the_specification_are_met() {
        for (plain, size, sha256) in [
            (&b""[..], 16, "34d1109210ab966e613094e6cad1184ea9d0465040a883f8fede10b814b473b0"),
            (b"hello", 21, "55d3799a8b5d51caf693bc5299674876726c919f2c3608ea30991387c90ae7d9"),
            (&counting(65_537), 65_569, "11765ed1fd53d3352849649abc66e1bd463b9b8666ebcb3c04d8d1e5536c0095"),
        ] {
            let (file, bytes) = sealed(plain);
            assert_eq!(file, FileRef { sha256: sha256.parse().unwrap(), size });
            assert_eq!(open(&key(), size, 0, &bytes).unwrap(), plain);
        }
    }

    #[test]
    fn rove_10_2_2_a_changed_moved_or_cut_segment_gives_no_bytes() {
        let plain = counting(3 * SEGMENT);
        let (FileRef { size, .. }, mut bytes) = sealed(&plain);
        let one = SEALED_SEGMENT;
        let two = 2 * SEALED_SEGMENT;
        assert_eq!(open(&key(), size, one as u64, &bytes[one..]).unwrap(), plain[SEGMENT..]);
        assert_eq!(open(&key(), size, 0, &bytes[one..two]), None, "moved");
        assert_eq!(open(&key(), two as u64, 0, &bytes[..two]), None, "the file is cut after a segment");
        assert_eq!(open(&key(), size, 0, &bytes[..two - 1]), None, "a segment is cut");
        assert_eq!(open(&FileKey([1; 32]), size, 0, &bytes), None, "another key");
        bytes[two + 9] ^= 1;
        assert_eq!(open(&key(), size, 0, &bytes), None, "a flipped bit");
    }
}

//! Encrypts and decrypts the segments of a file, as clients do (`spec/files.md`).

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::error::Unspecified;
use rove_protocol::file::{FileKey, segments};

pub struct FileCipher {
    key: LessSafeKey,
    segments: u64,
}

impl FileCipher {
    /// The length of each sealed segment but the last.
    pub const SEALED_SEGMENT: usize = segments::SEGMENT + segments::TAG;

    pub fn new(key: FileKey, plain_size: u64) -> Result<Self, Unspecified> {
        Ok(Self {
            key: LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key.0)?),
            segments: segments::count(plain_size),
        })
    }

    pub fn segments(&self) -> u64 {
        self.segments
    }

    /// Encrypts the segment that fills `buffer` from `start` on, and appends its tag.
    pub fn seal(&self, index: u64, buffer: &mut Vec<u8>, start: usize) -> Result<(), Unspecified> {
        let tag = self.key.seal_in_place_separate_tag(self.nonce(index), Aad::empty(), &mut buffer[start..])?;
        buffer.extend_from_slice(tag.as_ref());
        Ok(())
    }

    /// Decrypts a segment in place, and returns its plaintext.
    pub fn open<'a>(&self, index: u64, segment: &'a mut [u8]) -> Result<&'a [u8], Unspecified> {
        Ok(self.key.open_in_place(self.nonce(index), Aad::empty(), segment)?)
    }

    fn nonce(&self, index: u64) -> Nonce {
        Nonce::assume_unique_for_key(segments::nonce(index, index + 1 == self.segments))
    }
}

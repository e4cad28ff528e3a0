//! The key of a repository: it names objects and encrypts them.

use std::fmt;
use std::fs::{self, File};
use std::io::{ErrorKind, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;
use rove_core::backup::ChunkId;
use rove_protocol::file::FileRef;
use serde::{Deserialize, Serialize};

use super::BackupError;

/// Limit of an object's content. The largest is a manifest: 256 MiB name a terabyte of rows.
const MAX_CONTENT: u64 = 256 << 20;
/// Bytes that are compressed before other threads get the core: about 0.3 ms.
const SLICE: usize = 32 << 10;
/// The last byte of an object's plaintext.
const PLAIN: u8 = 0;
const DEFLATED: u8 = 1;

/// The name of an object: 128 bits of a keyed hash. Without the key, users cannot search for a
/// collision, and the store cannot test for a known content.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(super) struct ObjectId([u8; 16]);

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

impl FromStr for ObjectId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let id = u128::from_str_radix(text, 16).ok().map(|number| Self(number.to_be_bytes()));
        id.filter(|id| id.to_string() == text).ok_or("not the name of an object")
    }
}

impl From<ObjectId> for ChunkId {
    fn from(id: ObjectId) -> Self {
        Self(id.0)
    }
}

impl From<ChunkId> for ObjectId {
    fn from(id: ChunkId) -> Self {
        Self(id.0)
    }
}

impl From<ObjectId> for String {
    fn from(id: ObjectId) -> Self {
        id.to_string()
    }
}

impl TryFrom<String> for ObjectId {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

/// The part of a key that names objects. It opens none.
#[derive(Clone)]
pub(super) struct Names {
    pub(super) secret: [u8; 32],
    key: hmac::Key,
}

impl Names {
    pub(super) fn of(secret: [u8; 32]) -> Self {
        Self { secret, key: hmac::Key::new(hmac::HMAC_SHA256, &secret) }
    }

    pub(super) fn of_chunk(&self, content: &[u8]) -> ObjectId {
        self.of_parts(&[b"c", content])
    }

    fn of_parts(&self, parts: &[&[u8]]) -> ObjectId {
        let mut hash = hmac::Context::with_key(&self.key);
        for part in parts {
            hash.update(part);
        }
        ObjectId(hash.sign().as_ref().first_chunk().copied().unwrap_or_default())
    }
}

#[derive(Clone)]
pub struct Key {
    secret: [u8; 32],
    pub(super) names: Names,
    cipher: LessSafeKey,
}

impl Key {
    pub fn generate() -> Self {
        Self::of(rand::random())
    }

    pub(super) fn of(secret: [u8; 32]) -> Self {
        let derive = |purpose: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &secret), purpose);
        #[allow(clippy::expect_used, reason = "a SHA-256 has the length of the cipher's key")]
        let cipher = UnboundKey::new(&CHACHA20_POLY1305, derive(b"rove backup cipher").as_ref()).expect("32 bytes");
        let names = Names::of(derive(b"rove backup names").as_ref().first_chunk().copied().unwrap_or_default());
        Self { secret, names, cipher: LessSafeKey::new(cipher) }
    }

    pub fn read(path: &Path) -> Result<Self, BackupError> {
        let failed = |why: String| BackupError::Key { path: path.to_owned(), why };
        // The operator may name any file, also a large or a binary one.
        let text = match rove_input::read_text(path, 1_024) {
            Err(error) if error.kind() == ErrorKind::FileTooLarge => String::new(),
            Err(error) if error.kind() == ErrorKind::InvalidData => {
                return Err(failed(format!("wrong key file, or the right one in a wrong encoding: {error}")));
            }
            text => text.map_err(|error| failed(error.to_string()))?,
        };
        let secret = URL_SAFE_NO_PAD.decode(rove_input::unquote(&text));
        let secret = secret.ok().and_then(|secret| secret.try_into().ok());
        let wrong = || failed("wrong key file; `rove-server backup init` writes one line of 43 characters".to_owned());
        secret.map(Self::of).ok_or_else(wrong)
    }

    /// Returns the line in the file of the key.
    pub fn text(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.secret)
    }

    /// Writes the key to a new file, durably.
    pub fn write(&self, path: &Path) -> Result<(), BackupError> {
        let mut file =
            File::options().write(true).create_new(true).mode(0o600).open(path).map_err(BackupError::file(path))?;
        let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let written =
            writeln!(file, "{}", self.text()).and_then(|()| file.sync_all()).and_then(|()| File::open(dir)?.sync_all());
        written.inspect_err(|_| _ = fs::remove_file(path)).map_err(BackupError::file(path))
    }

    /// Returns a public value that differs between keys.
    pub(super) fn fingerprint(&self) -> ObjectId {
        self.names.of_parts(&[b"k"])
    }

    pub(super) fn name_of_chunk(&self, content: &[u8]) -> ObjectId {
        self.names.of_chunk(content)
    }

    /// Returns the name of a piece of a file. It follows from the file's hash, so a backup need not
    /// read a file that the repository has.
    pub(super) fn name_of_piece(&self, file: FileRef, offset: u64) -> ObjectId {
        self.names.of_parts(&[b"f", &file.sha256.0, &file.size.to_be_bytes(), &offset.to_be_bytes()])
    }

    /// Encrypts the content of the object `name`. The result opens only under this name.
    pub(super) fn seal(&self, name: &str, content: &[u8], compress: bool) -> Vec<u8> {
        let (mut sealed, encoding) = match compress.then(|| deflate(content).ok()).flatten() {
            Some(deflated) => (deflated, DEFLATED),
            None => (content.to_vec(), PLAIN),
        };
        sealed.reserve_exact(1 + CHACHA20_POLY1305.tag_len() + NONCE_LEN);
        sealed.push(encoding);
        let nonce: [u8; NONCE_LEN] = rand::random();
        #[allow(clippy::expect_used, reason = "the cipher rejects only more than 256 GiB")]
        self.cipher
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(name), &mut sealed)
            .expect("an object is small");
        sealed.extend(nonce);
        sealed
    }

    /// Returns the content of an object, or `None` if it is damaged.
    pub(super) fn open(&self, name: &str, mut sealed: Vec<u8>) -> Option<Vec<u8>> {
        let (ciphertext, nonce) = sealed.split_last_chunk_mut::<NONCE_LEN>()?;
        let length =
            self.cipher.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(name), ciphertext).ok()?.len();
        sealed.truncate(length);
        match sealed.pop()? {
            PLAIN => Some(sealed),
            DEFLATED => {
                let mut content = Vec::new();
                DeflateDecoder::new(&sealed[..]).take(MAX_CONTENT + 1).read_to_end(&mut content).ok()?;
                (content.len() as u64 <= MAX_CONTENT).then_some(content)
            }
            _ => None,
        }
    }
}

fn deflate(content: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    for slice in content.chunks(SLICE) {
        encoder.write_all(slice)?;
        // A post must not wait for a core until the scheduler ends this thread's turn.
        std::thread::yield_now();
    }
    encoder.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_opens_only_unchanged_with_its_key_and_its_name() {
        let key = Key::generate();
        let content = b"a secret ".repeat(4);
        for compress in [false, true] {
            let sealed = key.seal("one", &content, compress);
            assert_eq!(key.open("one", sealed.clone()), Some(content.clone()));
            assert_eq!(key.open("two", sealed.clone()), None);
            assert_eq!(Key::generate().open("one", sealed.clone()), None);
            for bit in 0..8 * sealed.len() {
                let mut flipped = sealed.clone();
                flipped[bit / 8] ^= 1 << (bit % 8);
                assert_eq!(key.open("one", flipped), None);
                assert_eq!(key.open("one", sealed[..bit / 8].to_vec()), None);
            }
        }
    }

    #[test]
    fn a_key_file_survives_an_editor_and_is_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("backup.key");
        let key = Key::generate();
        key.write(&path).unwrap();
        assert!(Key::generate().write(&path).is_err());
        let text = fs::read_to_string(&path).unwrap();
        fs::write(&path, format!("\u{feff} {}\r\n\r\n", text.trim())).unwrap();
        assert_eq!(Key::read(&path).unwrap().fingerprint(), key.fingerprint());
        let utf_16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        fs::write(&path, utf_16).unwrap();
        assert_eq!(Key::read(&path).unwrap().fingerprint(), key.fingerprint());
        fs::write(&path, &text[1..]).unwrap();
        assert!(Key::read(&path).err().unwrap().to_string().contains("43 characters"));
    }
}

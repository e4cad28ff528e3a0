//! The keys with which a restarted node resets the connections of its previous process.
//!
//! Without them, a client whose server was killed waits until its heartbeats time out. With them,
//! the restarted node answers the client's next packet with a stateless reset (RFC 9000, section
//! 10.3), and the client reconnects at once. Each node has its own secret: anyone who has it can
//! end the connections of that node.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Arc;

use quinn_proto::{ConnectionIdGenerator, HashedConnectionIdGenerator};

use super::server_id::Routable;

/// Bytes of the key that marks connection ids as issued by this node.
const CID_KEY: usize = 8;
/// Bytes of the key that generates reset tokens: the length of its hash.
const RESET_KEY: usize = 32;

#[derive(Clone)]
pub struct EndpointSecret {
    cid_key: [u8; CID_KEY],
    reset_key: [u8; RESET_KEY],
    /// Not secret: it is part of each connection id.
    server_id: Option<[u8; 8]>,
}

impl std::fmt::Debug for EndpointSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("EndpointSecret")
    }
}

impl EndpointSecret {
    /// Reads the secret from `file`. Creates the file if it does not exist; only its owner can read
    /// it.
    ///
    /// # Errors
    /// The file cannot be read or created, or has the wrong length.
    pub fn load_or_make(file: &Path) -> io::Result<Self> {
        match fs::read(file) {
            Ok(bytes) => Self::from_bytes(&bytes).ok_or_else(|| {
                let advice = format!("must have {} bytes; remove it to get a new one", CID_KEY + RESET_KEY);
                io::Error::new(io::ErrorKind::InvalidData, advice)
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let bytes: [u8; CID_KEY + RESET_KEY] = rand::random();
                // Renamed when complete, so that a crash here leaves no incomplete secret.
                let fresh = file.with_extension("new");
                let mut options = OpenOptions::new();
                let mut made = options.write(true).create(true).truncate(true).mode(0o600).open(&fresh)?;
                made.write_all(&bytes)?;
                made.sync_all()?;
                fs::rename(&fresh, file)?;
                Self::from_bytes(&bytes).ok_or_else(|| io::ErrorKind::InvalidData.into())
            }
            Err(error) => Err(error),
        }
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (cid_key, reset_key) = bytes.split_first_chunk::<CID_KEY>()?;
        Some(Self { cid_key: *cid_key, reset_key: reset_key.try_into().ok()?, server_id: None })
    }

    /// Lets the connection ids name this node to a load balancer.
    #[must_use]
    pub fn with_server_id(self, server_id: Option<[u8; 8]>) -> Self {
        Self { server_id, ..self }
    }

    /// Returns keys that end with this process.
    pub(super) fn random() -> Self {
        Self { cid_key: rand::random(), reset_key: rand::random(), server_id: None }
    }

    pub(super) fn endpoint_config(&self) -> quinn::EndpointConfig {
        quinn::EndpointConfig::new(Arc::new(ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &self.reset_key)))
    }

    pub(super) fn connection_ids(&self) -> Box<dyn ConnectionIdGenerator> {
        let tagged = HashedConnectionIdGenerator::from_key(u64::from_be_bytes(self.cid_key));
        match self.server_id {
            Some(id) => Box::new(Routable::new(id, tagged)),
            None => Box::new(tagged),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    fn the_secret_is_reused_and_readable_only_by_its_owner() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("quic.secret");
        let first = EndpointSecret::load_or_make(&file).unwrap();
        let again = EndpointSecret::load_or_make(&file).unwrap();
        assert_eq!((first.cid_key, first.reset_key), (again.cid_key, again.reset_key));
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_secret_of_the_wrong_length_is_rejected_with_advice() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("quic.secret");
        fs::write(&file, b"short").unwrap();
        assert!(EndpointSecret::load_or_make(&file).unwrap_err().to_string().contains("remove it"));
    }
}

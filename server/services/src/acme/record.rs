//! What the nodes know about the certificate: its form on disk, and between nodes.
//!
//! Both are JSON. A reader ignores fields that it does not know, and has a default for the others.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;

use bytes::Bytes;
use rove_protocol::ids::NodeId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::decision::Names;

/// The kind and the version of the request between nodes. Its answer begins with them too.
const HEAD: [u8; 2] = [b'A', 1];

/// The newest certificate and the newest attempt that a node has heard of. Neither is secret.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    pub(super) issued: Option<Issued>,
    pub(super) attempt: Option<Attempt>,
    /// A certificate up to this stamp is due, because the operator or the authority says so.
    pub(super) replace: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Issued {
    /// See [`next_stamp`].
    pub(super) stamp: u64,
    pub(super) directory: String,
    /// In PEM.
    pub(super) chain: String,
}

/// An attempt to get a certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Attempt {
    /// See [`next_stamp`].
    pub(super) stamp: u64,
    pub(super) node: NodeId,
    /// When it began or ended, in seconds of the Unix epoch. 0 after the operator has asked for
    /// the next one.
    pub(super) at: u64,
    pub(super) running: bool,
    /// Failures in a row. A running attempt counts, so that crashes also cause pauses.
    pub(super) failures: u32,
    pub(super) names: Names,
    /// The reason of the last failure.
    pub(super) error: Option<String>,
    /// Of the key of the ordering account. Nodes answer challenges with it.
    pub(super) thumbprint: Option<String>,
}

impl Default for Attempt {
    fn default() -> Self {
        let node = NodeId(0);
        let names = Names::new();
        Self { stamp: 0, node, at: 0, running: false, failures: 0, names, error: None, thumbprint: None }
    }
}

/// Returns the stamp of a change; the highest stamp wins. It follows the time, so that it also wins
/// against changes that this node has missed.
pub(super) fn next_stamp(last: u64, now: u64) -> u64 {
    last.saturating_add(1).max(now.saturating_mul(1_000))
}

impl Record {
    /// Keeps the newer of two attempts.
    pub(super) fn merge(&mut self, other: Option<Attempt>) {
        let rank = |attempt: &Option<Attempt>| attempt.as_ref().map(|attempt| (attempt.stamp, attempt.node));
        if rank(&other) > rank(&self.attempt) {
            self.attempt = other;
        }
    }
}

/// The request of a node to a peer, and the answer.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Message {
    pub(super) names: Names,
    pub(super) may_order: bool,
    /// The pin of the sender's key.
    pub(super) pin: String,
    /// The stamp of the sender's certificate for this key, or 0.
    pub(super) stamp: u64,
    pub(super) attempt: Option<Attempt>,
    /// See [`Record::replace`].
    pub(super) replace: u64,
    /// `acme.names` of the sender.
    pub(super) lasting: Names,
    /// Only in an answer to a node that has the same key and an older certificate.
    pub(super) issued: Option<Issued>,
}

impl Message {
    pub(super) fn encode(&self) -> Bytes {
        // Cannot fail: the message has only numbers and texts.
        [&HEAD[..], &serde_json::to_vec(self).unwrap_or_default()].concat().into()
    }

    /// Returns `None` for other requests, and for the empty answer of a node without `[acme]`.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        serde_json::from_slice(bytes.strip_prefix(&HEAD)?).ok()
    }
}

/// Reads a file of [`write`]. A damaged one counts as missing: all of them can be made again.
pub(super) fn read<T: DeserializeOwned>(file: &Path) -> Option<T> {
    let error = match fs::read(file).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
        Ok(value) => return Some(value),
        Err(error) => error,
    };
    if error.kind() != io::ErrorKind::NotFound {
        tracing::warn!(file = %file.display(), %error, "a file of ACME cannot be read, and will be replaced");
    }
    None
}

/// Replaces a file in one step. Only this user can read it.
pub(super) async fn write(file: &Path, value: &(impl Serialize + Sync)) -> Result<(), String> {
    let path = file.to_owned();
    let bytes = serde_json::to_vec_pretty(value);
    let written = tokio::task::spawn_blocking(move || {
        if let Some(dir) = path.parent() {
            DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
        }
        let fresh = path.with_extension("new");
        let mut new = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&fresh)?;
        new.write_all(&bytes?)?;
        new.sync_all()?;
        fs::rename(fresh, path)
    });
    let written = written.await.unwrap_or_else(|error| Err(io::Error::other(error)));
    written.map_err(|error| format!("cannot write {}: {error}", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attempt(stamp: u64, node: u64) -> Attempt {
        Attempt { stamp, node: NodeId(node), ..Attempt::default() }
    }

    #[test]
    fn nodes_agree_on_the_newest_attempt_in_any_order() {
        let mut all = [Some(attempt(2, 1)), None, Some(attempt(2, 3)), Some(attempt(1, 9))];
        for _ in 0..all.len() {
            all.rotate_left(1);
            let mut record = Record::default();
            for other in &all {
                record.merge(other.clone());
            }
            assert_eq!(record.attempt, Some(attempt(2, 3)));
        }
        assert_eq!((next_stamp(5, 7), next_stamp(9_000, 7)), (7_000, 9_001));
    }

    #[test]
    fn messages_of_other_releases_are_read_and_other_requests_are_not() {
        assert_eq!(Message::decode(b"A\x01{\"stamp\": 4, \"later\": true}").unwrap().stamp, 4);
        for other in [&b""[..], b"R\x01", b"A\x02{}", b"A\x01{"] {
            assert!(Message::decode(other).is_none());
        }
    }

    #[tokio::test]
    async fn a_record_reads_back_and_a_damaged_one_counts_as_missing() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("acme/a.json");
        let record = Record { issued: None, attempt: Some(attempt(1, 2)), replace: 3 };
        write(&file, &record).await.unwrap();
        assert_eq!(read(&file), Some(record));
        fs::write(&file, "{\"issued").unwrap();
        assert_eq!(read::<Record>(&file), None);
    }
}

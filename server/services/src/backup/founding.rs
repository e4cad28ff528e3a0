//! What the nodes of a restored cluster must agree on, and the tokens that carry it to them.
//!
//! Each machine reads the backup itself, and computes the same directory from it. So no machine
//! needs room for more than its own partitions.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::digest::{SHA256, digest};
use rove_core::cluster::formation::StoreId;
use rove_core::cluster::membership::{MemberMap, REPLICAS};
use rove_core::versioned;
use rove_protocol::ids::NodeId;
use rove_server_node::interconnect::pki;
use serde::{Deserialize, Serialize};

use super::journal::{Extent, JournalUse};
use super::repository::Entry;
use super::{BackupError, Key};

pub(super) const FIRST: NodeId = NodeId(1);
/// The beginning of a token.
pub const PREFIX: &str = "rove-restore-";
/// No object has this name, so a token opens as nothing else.
const SEALED_AS: &str = "restore token";
const VERSION: u8 = 2;
/// The files of the cluster's authority.
const AUTHORITY: [&str; 3] = [pki::CA_CERTIFICATE, pki::CA_KEY, pki::CA_CLUSTER];

/// The place of one node in a restored cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    pub node: NodeId,
    pub nodes: u8,
    pub journal: JournalUse,
    /// The ids of all data directories follow from it.
    seed: [u8; 16],
    /// `None` on the first node, which decides these things.
    pub(super) first: Option<First>,
}

/// What the first node has decided.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct First {
    pub(super) backup: u64,
    pub(super) backup_ms: u64,
    pub(super) restored_ms: u64,
    /// The entries of the journal that it has applied.
    pub(super) journal: Option<Extent>,
    /// The address at which other nodes reach it.
    pub(super) address: String,
    /// The contents of [`AUTHORITY`].
    authority: [String; 3],
}

impl Default for Founding {
    fn default() -> Self {
        Self::first_of(1)
    }
}

impl Founding {
    pub fn first_of(nodes: u8) -> Self {
        Self { node: FIRST, nodes, journal: JournalUse::All, seed: rand::random(), first: None }
    }

    pub fn from_token(token: &str, key: &Key) -> Result<Self, BackupError> {
        // A terminal or a mail program may have wrapped the line.
        let token: String = rove_input::unquote(token).split_whitespace().collect();
        let sealed = URL_SAFE_NO_PAD.decode(token.strip_prefix(PREFIX).ok_or(BackupError::NoToken)?).ok();
        let content = sealed.and_then(|sealed| key.open(SEALED_AS, sealed)).ok_or(BackupError::Token)?;
        versioned::decode(VERSION, &content).map_err(|_| BackupError::restore("another release has made the token"))
    }

    /// Returns a token for each other node. `ca` is the directory of the authority.
    pub(super) fn tokens(
        &self,
        key: &Key,
        (entry, restored_ms, journal): (Entry, u64, Option<Extent>),
        (address, ca): (&str, &Path),
    ) -> Result<Vec<String>, BackupError> {
        let read = |name| std::fs::read_to_string(ca.join(name)).map_err(BackupError::file(ca));
        let [certificate, ca_key, cluster] = AUTHORITY.map(read);
        let authority = [certificate?, ca_key?, cluster?];
        let address = address.to_owned();
        let first = First { backup: entry.number, backup_ms: entry.time_ms, restored_ms, journal, address, authority };
        let token = |node: u8| {
            let theirs = Self { node: NodeId(node.into()), first: Some(first.clone()), ..*self };
            let sealed = key.seal(SEALED_AS, &versioned::encode(VERSION, &theirs), true);
            format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(sealed))
        };
        Ok((2..=self.nodes).map(token).collect())
    }

    /// Returns whether each node has only a part of the history.
    pub(crate) fn is_spread(&self) -> bool {
        self.nodes > REPLICAS
    }

    pub(super) fn store(&self, node: NodeId) -> StoreId {
        let hash = digest(&SHA256, &[&self.seed[..], &node.0.to_be_bytes()].concat());
        StoreId(hash.as_ref().first_chunk().copied().unwrap_or_default())
    }

    pub(super) fn map(&self, partitions: u16) -> MemberMap {
        let stores = (1..=self.nodes.into()).map(NodeId).map(|node| (node, self.store(node))).collect();
        MemberMap { spread: self.is_spread(), ..MemberMap::founded(&stores, partitions) }
    }

    /// Writes the authority of the new cluster to `ca`.
    pub(super) fn write_authority(&self, ca: &Path, cluster: &str) -> Result<(), pki::PkiError> {
        match &self.first {
            None => pki::make_authority(ca, cluster).map(drop),
            Some(first) => pki::write_private(ca, &AUTHORITY.into_iter().zip(&first.authority).collect::<Vec<_>>()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_gives_the_same_map_and_opens_only_whole_and_with_its_key() {
        let dir = tempfile::tempdir().unwrap();
        let key = Key::generate();
        let first = Founding::first_of(4);
        first.write_authority(dir.path(), "chat").unwrap();
        let tokens = first.tokens(&key, (Entry { number: 7, time_ms: 8 }, 9, None), ("one:7684", dir.path())).unwrap();
        let others: Vec<_> = tokens.iter().map(|token| Founding::from_token(token, &key).unwrap()).collect();
        assert_eq!(others.iter().map(|other| other.node.0).collect::<Vec<_>>(), [2, 3, 4]);
        assert!(first.map(6).spread && others.iter().all(|other| other.map(6) == first.map(6)));
        assert_ne!(first.store(NodeId(1)), first.store(NodeId(2)));

        let (head, tail) = tokens[0].split_at(80);
        assert_eq!(Founding::from_token(&format!(" \"{head}\r\n{tail}\"\n"), &key).unwrap(), others[0]);
        assert!(matches!(Founding::from_token(head, &key), Err(BackupError::Token)));
        for other in ["", "-", "tokens.txt", "rove-join-abc"] {
            assert!(matches!(Founding::from_token(other, &key), Err(BackupError::NoToken)), "{other}");
        }
        assert!(matches!(Founding::from_token(&tokens[0], &Key::generate()), Err(BackupError::Token)));
    }
}

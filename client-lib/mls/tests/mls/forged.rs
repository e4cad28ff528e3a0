//! Credentials and key packages, encoded by hand from the specification and RFC 9420.

use ed25519_dalek::{Signer as _, SigningKey};
use rove_mls::api::{Claimed, Signer};

use super::device::{claim, signer};

pub(crate) const NOT_AFTER: u64 = 4_102_444_800;

pub(crate) fn credential(of: &Signer) -> Vec<u8> {
    let identity = SigningKey::from_bytes(&of.identity.0);
    let leaf = SigningKey::from_bytes(&of.leaf.0);
    let names = [of.account.0.to_be_bytes(), of.device.0.to_be_bytes()].concat();
    let signature = identity.sign(&[&b"rove/1 leaf"[..], &names, leaf.verifying_key().as_bytes()].concat());
    [&names[..], identity.verifying_key().as_bytes(), &signature.to_bytes()].concat()
}

fn vector(content: &[u8]) -> Vec<u8> {
    let [high, low] = u16::try_from(content.len()).unwrap().to_be_bytes();
    if content.len() < 64 { [&[low], content].concat() } else { [&[0x40 | high, low], content].concat() }
}

/// A key package with correct signatures. It is valid until a test changes a field.
pub(crate) struct Package {
    pub(crate) me: Signer,
    pub(crate) suite: u8,
    pub(crate) init_key: Vec<u8>,
    pub(crate) encryption_key: Vec<u8>,
    pub(crate) credential: Vec<u8>,
    /// Versions, suites, extensions, proposals and credentials.
    pub(crate) capabilities: [Vec<u8>; 5],
    pub(crate) lifetime: [u64; 2],
    pub(crate) leaf_extensions: Vec<u8>,
    pub(crate) extensions: Vec<u8>,
}

impl Package {
    pub(crate) fn new(device: u64) -> Self {
        let me = signer(device);
        let key = |kind: u8| [&device.to_be_bytes()[..], &[kind; 24]].concat();
        Self {
            me,
            suite: 1,
            init_key: key(3),
            encryption_key: key(4),
            credential: credential(&me),
            capabilities: [vec![0, 1], vec![0, 1], vec![], vec![], vec![0, 1]],
            lifetime: [0, NOT_AFTER],
            leaf_extensions: Vec::new(),
            extensions: Vec::new(),
        }
    }

    pub(crate) fn claimed(&self) -> Claimed {
        let key = SigningKey::from_bytes(&self.me.leaf.0);
        let signed = |label: &str, content: Vec<u8>| {
            let signature = key.sign(&[vector(format!("MLS 1.0 {label}").as_bytes()), vector(&content)].concat());
            [content, vector(&signature.to_bytes())].concat()
        };
        let leaf = [
            vector(&self.encryption_key),
            vector(key.verifying_key().as_bytes()),
            vec![0, 1],
            vector(&self.credential),
            self.capabilities.iter().flat_map(|list| vector(list)).collect(),
            vec![1],
            self.lifetime.map(u64::to_be_bytes).concat(),
            vector(&self.leaf_extensions),
        ];
        let leaf = signed("LeafNodeTBS", leaf.concat());
        let package = [vec![0, 1, 0, self.suite], vector(&self.init_key), leaf, vector(&self.extensions)];
        claim(&self.me, [vec![0, 1, 0, 5], signed("KeyPackageTBS", package.concat())].concat())
    }
}

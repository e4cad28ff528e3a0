//! Key packages, and the rules for a leaf that enters a tree.
//!
//! One bad package fails a whole commit, or the Welcome for all new members. So a committer checks
//! everything that OpenMLS checks later, and skips the package.

use std::collections::BTreeSet;

use openmls::prelude::tls_codec::{DeserializeBytes as _, Serialize};
use openmls::prelude::{
    Capabilities, CredentialType, ExtensionType, KeyPackage, LeafNode, LeafNodeIndex, Lifetime, MlsGroup,
    MlsMessageBodyIn, MlsMessageIn, MlsMessageOut, ProtocolVersion,
};
use openmls::treesync::LeafNodeSource;
use openmls_traits::OpenMlsProvider as _;
use rove_mls_api::{Claimed, Leaf, MlsError, Packages, Signer};
use rove_protocol::ids::DeviceId;
use rove_protocol::limits;

use crate::storage::Provider;
use crate::{SUITE, credential, ensure, error};

/// 1 January 2100, in seconds. With a shorter lifetime, a late reader would refuse a valid commit.
const NOT_AFTER: u64 = 4_102_444_800;

/// The two X25519 points of order 8.
const ORDER_EIGHT: [[u8; 32]; 2] = [
    *b"\xe0\xeb\x7a\x7c\x3b\x41\xb8\xae\x16\x56\xe3\xfa\xf1\x9f\xc4\x6a\
       \xda\x09\x8d\xeb\x9c\x32\xb1\xfd\x86\x62\x05\x16\x5f\x49\xb8\x00",
    *b"\x5f\x9c\x95\xbc\xa3\x50\x8c\x24\xb1\xd0\xb1\x55\x9c\x83\xef\x5b\
       \x04\x44\x5c\xc4\x58\x1c\x8e\x86\xd8\x22\x4e\xdd\xd0\x9f\x11\x57",
];

pub(crate) fn lifetime() -> Lifetime {
    Lifetime::init(0, NOT_AFTER)
}

pub(crate) fn capabilities() -> Capabilities {
    Capabilities::new(None, Some(&[SUITE]), Some(&[ExtensionType::LastResort]), None, Some(&[CredentialType::Basic]))
}

pub(crate) fn decode(message: &[u8]) -> Result<MlsMessageBodyIn, MlsError> {
    MlsMessageIn::tls_deserialize_exact_bytes(message)
        .map(MlsMessageIn::extract)
        .map_err(|_| error("not an MLS message"))
}

pub(crate) fn encode(message: &MlsMessageOut) -> Result<bytes::Bytes, MlsError> {
    message.to_bytes().map(Into::into).map_err(error)
}

pub(crate) fn make(provider: &Provider<'_>, me: &Signer, count: usize) -> Result<Packages, MlsError> {
    let (credential, key) = credential::make(me);
    let one = |is_last_resort: bool| {
        let builder = KeyPackage::builder().key_package_lifetime(lifetime()).leaf_node_capabilities(capabilities());
        let builder = if is_last_resort { builder.mark_as_last_resort() } else { builder };
        let bundle = builder.build(SUITE, provider, &key, credential.clone()).map_err(error)?;
        encode(&bundle.into_key_package().into())
    };
    Ok(Packages { one_time: (0..count).map(|_| one(false)).collect::<Result<_, _>>()?, last_resort: one(true)? })
}

/// Returns the X25519 key at the beginning of a structure, if HPKE can encrypt to it. OpenMLS shows
/// the keys of nodes only in their encoding.
fn hpke_key(of: &impl Serialize) -> Option<[u8; 32]> {
    let encoded = of.tls_serialize_detached().ok()?;
    let key: [u8; 32] = *encoded.strip_prefix(&[32])?.first_chunk()?;
    // X25519 ignores the highest bit, and reduces modulo p. The other points of low order are 0, 1
    // and p - 1.
    let mut point = key;
    point[31] &= 0x7f;
    let is_small = point[0] <= 1 && point[1..] == [0; 31];
    let is_near_p = (0xec..=0xee).contains(&point[0]) && point[1..31] == [0xff; 30] && point[31] == 0x7f;
    (!is_small && !is_near_p && !ORDER_EIGHT.contains(&point)).then_some(key)
}

/// Checks a leaf whose own signature is verified.
pub(crate) fn check_leaf(node: &LeafNode) -> Result<Leaf, MlsError> {
    if let LeafNodeSource::KeyPackage(own) = node.leaf_node_source() {
        ensure(*own == lifetime(), "a leaf has another lifetime")?;
    }
    let capabilities = node.capabilities();
    let is_capable = capabilities.versions().contains(&ProtocolVersion::Mls10)
        && capabilities.ciphersuites().contains(&SUITE.into())
        && capabilities.credentials().contains(&CredentialType::Basic);
    ensure(is_capable, "a leaf lacks a capability")?;
    ensure(node.extensions().iter().next().is_none(), "a leaf has an extension")?;
    ensure(hpke_key(node.encryption_key()).is_some(), "a leaf has an invalid encryption key")?;
    credential::verify(node.credential(), node.signature_key().as_slice())
}

/// Returns a valid package that matches its claim.
fn check(provider: &Provider<'_>, claimed: &Claimed) -> Option<(KeyPackage, Leaf)> {
    if claimed.package.len() > limits::KEY_PACKAGE {
        return None;
    }
    let MlsMessageBodyIn::KeyPackage(package) = decode(&claimed.package).ok()? else { return None };
    let package = package.validate(provider.crypto(), ProtocolVersion::Mls10).ok()?;
    let leaf = check_leaf(package.leaf_node()).ok()?;
    let is_valid = package.ciphersuite() == SUITE
        && package.extensions().iter().all(|extension| extension.extension_type() == ExtensionType::LastResort)
        && (leaf.account, leaf.device) == (claimed.account, claimed.device)
        && claimed.identity.is_none_or(|identity| identity == leaf.identity);
    is_valid.then_some((package, leaf))
}

/// Returns the packages that a commit can add while it removes the leaves `removed`.
pub(crate) fn select(
    group: &MlsGroup,
    provider: &Provider<'_>,
    removed: &[LeafNodeIndex],
    claims: &[Claimed],
) -> (Vec<DeviceId>, Vec<KeyPackage>) {
    let mut devices = Vec::new();
    let mut packages = Vec::new();
    if claims.is_empty() {
        return (devices, packages);
    }
    let mut taken: BTreeSet<[u8; 32]> =
        group.treesync().full_parents().filter_map(|(_, node)| hpke_key(node)).collect();
    let mut signature_keys = BTreeSet::new();
    for (_, node) in group.treesync().full_leaves().filter(|(index, _)| !removed.contains(index)) {
        taken.extend(hpke_key(node.encryption_key()));
        signature_keys.insert(node.signature_key().as_slice().to_vec());
    }
    for claimed in claims {
        let Some((package, leaf)) = check(provider, claimed) else { continue };
        let keys = (hpke_key(package.hpke_init_key()), hpke_key(package.leaf_node().encryption_key()));
        let (Some(init), Some(encryption)) = keys else { continue };
        let is_free = !taken.contains(&init) && !taken.contains(&encryption) && !devices.contains(&leaf.device);
        if is_free && signature_keys.insert(leaf.key.to_vec()) {
            taken.extend([init, encryption]);
            devices.push(leaf.device);
            packages.push(package);
        }
    }
    (devices, packages)
}

//! The proofs that protect the keys and the archives of an account from a stolen session.
//!
//! - A device shows that it has the identity key with the credential of its leaf, which that key
//!   has signed for this device. Every client registers it in its key packages.
//! - A reset needs a *permit*, which the device gets for the password. The directory keeps it as a
//!   link to the account.

use ring::signature::{ED25519, UnparsedPublicKey};
use rove_core::command::Actor;
use rove_core::directory::{DAY_MS, Digest, DirectoryError, DirectoryRead, LinkRow};
use rove_protocol::message::PublicKey;

/// A day: a device that goes offline during a reset can still finish it.
const PERMIT_MS: u64 = DAY_MS;
const SIGNATURE_BYTES: usize = 64;

/// Returns whether a key package has a credential in which `identity` has signed this leaf
/// (`spec/encryption.md`, 14.1). Its place in the package does not matter, so no MLS is parsed.
pub(crate) fn is_signed(package: &[u8], actor: Actor, identity: &PublicKey, leaf: &PublicKey) -> bool {
    let ids = [actor.account.0.to_be_bytes(), actor.device.0.to_be_bytes()].concat();
    let start = [&ids[..], identity].concat();
    let signed = [&b"rove/1 leaf"[..], &ids, leaf].concat();
    let signature = package.windows(start.len() + SIGNATURE_BYTES).find_map(|bytes| bytes.strip_prefix(&start[..]));
    signature.is_some_and(|signature| UnparsedPublicKey::new(&ED25519, identity).verify(&signed, signature).is_ok())
}

/// Returns whether the device has a leaf that the present identity key has signed.
pub(crate) fn has_keys(rows: &dyn DirectoryRead, actor: Actor) -> Result<bool, DirectoryError> {
    let (Some(identity), Some(leaf)) = (rows.identity_key(actor.account)?, rows.leaf(actor.device)?) else {
        return Ok(false);
    };
    let last_resort = rows.key_package(actor.device, 0)?;
    Ok(last_resort.is_some_and(|package| is_signed(&package, actor, &identity.key, &leaf.key)))
}

/// Returns the permit for one device to replace one identity key.
pub(crate) fn permit(actor: Actor, identity: &PublicKey, now_ms: u64) -> LinkRow {
    let key = Digest::of_parts(&[b"key reset", &actor.device.0.to_be_bytes(), identity]);
    LinkRow { key, account: actor.account, expires_ms: now_ms + PERMIT_MS }
}

/// Returns whether the device has a permit to replace this identity key.
pub(crate) fn may_reset(
    rows: &dyn DirectoryRead,
    actor: Actor,
    identity: &PublicKey,
    now_ms: u64,
) -> Result<bool, DirectoryError> {
    Ok(rows.link(&permit(actor, identity, now_ms).key)?.is_some_and(|row| row.expires_ms > now_ms))
}

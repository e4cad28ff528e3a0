//! The credential of a leaf: the identity key's signature of account, device and signature key.

use ed25519_dalek::{Signature, Signer as _, SigningKey, VerifyingKey};
use openmls::credentials::{BasicCredential, Credential, CredentialType, CredentialWithKey};
use openmls_traits::signatures::SignerError;
use openmls_traits::types::SignatureScheme;
use rove_mls_api::{Leaf, MlsError, PublicKey, Secret, Signer};
use rove_protocol::ids::{AccountId, DeviceId};

use crate::error;

const LABEL: &[u8] = b"rove/1 leaf";

/// An Ed25519 key pair. It is zeroed when dropped.
pub(crate) struct Key(SigningKey);

impl Key {
    pub(crate) fn new(secret: &Secret) -> Self {
        Self(SigningKey::from_bytes(&secret.0))
    }

    pub(crate) fn public(&self) -> PublicKey {
        self.0.verifying_key().to_bytes()
    }
}

impl openmls_traits::signatures::Signer for Key {
    fn sign(&self, payload: &[u8]) -> Result<Vec<u8>, SignerError> {
        Ok(self.0.sign(payload).to_bytes().to_vec())
    }

    fn signature_scheme(&self) -> SignatureScheme {
        SignatureScheme::ED25519
    }
}

fn signed(leaf: &Leaf) -> Vec<u8> {
    [LABEL, &leaf.account.0.to_be_bytes(), &leaf.device.0.to_be_bytes(), &leaf.key].concat()
}

/// Returns the credential of this device, and the key of its leaf.
pub(crate) fn make(me: &Signer) -> (CredentialWithKey, Key) {
    let identity = Key::new(&me.identity);
    let key = Key::new(&me.leaf);
    let leaf = Leaf { account: me.account, device: me.device, key: key.public(), identity: identity.public() };
    let signature = identity.0.sign(&signed(&leaf)).to_bytes();
    let bytes = [&me.account.0.to_be_bytes()[..], &me.device.0.to_be_bytes(), &leaf.identity, &signature].concat();
    (CredentialWithKey { credential: BasicCredential::new(bytes).into(), signature_key: leaf.key.to_vec().into() }, key)
}

fn split(credential: &Credential, key: &[u8]) -> Option<(Leaf, Signature)> {
    if credential.credential_type() != CredentialType::Basic {
        return None;
    }
    let (account, rest) = credential.serialized_content().split_first_chunk()?;
    let (device, rest) = rest.split_first_chunk()?;
    let (identity, signature) = rest.split_first_chunk()?;
    let account = AccountId(u64::from_be_bytes(*account));
    let device = DeviceId(u64::from_be_bytes(*device));
    let leaf = Leaf { account, device, key: key.try_into().ok()?, identity: *identity };
    Some((leaf, Signature::from_slice(signature).ok()?))
}

fn invalid() -> MlsError {
    error("a credential is invalid")
}

/// Reads a credential of the tree, which was verified when it entered.
pub(crate) fn read(credential: &Credential, key: &[u8]) -> Result<Leaf, MlsError> {
    split(credential, key).map(|(leaf, _)| leaf).ok_or_else(invalid)
}

/// Reads a credential, and verifies that it belongs to the signature key `key`.
pub(crate) fn verify(credential: &Credential, key: &[u8]) -> Result<Leaf, MlsError> {
    let (leaf, signature) = split(credential, key).ok_or_else(invalid)?;
    let identity = VerifyingKey::from_bytes(&leaf.identity).map_err(|_| invalid())?;
    identity.verify_strict(&signed(&leaf), &signature).map_err(|_| invalid())?;
    Ok(leaf)
}

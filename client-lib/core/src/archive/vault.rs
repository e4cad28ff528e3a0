//! The contents of a vault, and their encryption.

use std::fmt;

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::AccountId;
use rove_protocol::wire::{Reader, Wire};

use super::{HistorySummary, Inventory, RenewalKey, VaultKey, damaged};
use crate::encryption::{Many, Mls, MlsError, NameHash, Pin, PublicKey, Secret, Shared, stored};
use crate::error::Error;

const VERSION: u16 = 1;
/// Limit of the pins with their handles: about 600. The rest of a vault has less than 400 bytes.
const PIN_BYTES: usize = rove_protocol::limits::VAULT - 500;

/// The name, the key and the length of an archive.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct ArchiveKey {
    pub id: u64,
    pub key: [u8; 32],
    /// The length of the ciphertext.
    pub length: u64,
    pub summary: HistorySummary,
}
stored!(ArchiveKey { id, key, length, summary });

impl fmt::Debug for ArchiveKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ArchiveKey").field("id", &self.id).field("length", &self.length).finish_non_exhaustive()
    }
}

/// The plaintext of a vault. It has no secret of MLS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Contents {
    pub shared: Shared,
    /// The key of the account's lasting vault, if its code was made by or for version 0.1.0.
    pub recovery: Option<VaultKey>,
    /// `None` until the other device has written the archive.
    pub archive: Option<ArchiveKey>,
    /// Lets the new device renew the account's lasting vault too.
    pub renewal: Option<RenewalKey>,
}

struct Pinned {
    account: AccountId,
    pin: Pin,
}
stored!(Pinned { account, pin });

fn label(account: AccountId) -> Vec<u8> {
    [&b"rove/1 vault"[..], &account.0.to_be_bytes()].concat()
}

impl Contents {
    /// If not all pins fit, those of verified accounts go first.
    pub fn encode(&self) -> Vec<u8> {
        self.encode_beside(0, None)
    }

    /// Leaves room for `used` further bytes in the vault.
    fn encode_beside(&self, used: usize, inventory: Option<&Inventory>) -> Vec<u8> {
        let mut pins = Vec::new();
        let mut handles = Vec::new();
        let mut bytes = used;
        for is_verified in [true, false] {
            for &(account, pin) in self.shared.pins.iter().filter(|(_, pin)| pin.verified.is_some() == is_verified) {
                let pinned = Pinned { account, pin };
                let handle = self.shared.handles.iter().find(|(of, _)| *of == account).map(|(_, handle)| *handle);
                bytes += pinned.to_bytes().len() + handle.to_bytes().len();
                if bytes <= PIN_BYTES {
                    pins.push(pinned);
                    handles.push(handle);
                }
            }
        }
        let mut out = Vec::new();
        VERSION.put(&mut out);
        self.shared.identity.0.put(&mut out);
        Many(pins).put(&mut out);
        self.recovery.put(&mut out);
        self.archive.put(&mut out);
        // Only the last fields may be left out.
        let has_handles = handles.iter().any(Option::is_some);
        if has_handles || inventory.is_some() {
            self.renewal.put(&mut out);
            inventory.unwrap_or(&Inventory::default()).put(&mut out);
        } else if self.renewal.is_some() {
            self.renewal.put(&mut out);
        }
        if has_handles {
            Many(handles).put(&mut out);
        }
        out
    }

    /// Ignores bytes at the end, so that a later version can add fields.
    pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
        Ok(Self::with_inventory(bytes)?.0)
    }

    fn with_inventory(bytes: Bytes) -> Result<(Self, Option<Inventory>), DecodeError> {
        let reader = &mut Reader::new(bytes);
        if u16::take(reader)? != VERSION {
            return Err(DecodeError::OutOfRange);
        }
        let identity = Secret(Wire::take(reader)?);
        let Many::<Pinned>(pins) = Wire::take(reader)?;
        let recovery = Wire::take(reader)?;
        let archive = Wire::take(reader)?;
        let renewal = if reader.remaining() > 0 { Wire::take(reader)? } else { None };
        let inventory = Inventory::take(reader).ok();
        let Many::<Option<NameHash>>(handles) = Wire::take(reader).unwrap_or_default();
        let handles = pins.iter().zip(handles).filter_map(|(pinned, handle)| Some((pinned.account, handle?))).collect();
        let pins = pins.into_iter().map(|Pinned { account, pin }| (account, pin)).collect();
        Ok((Self { shared: Shared { identity, pins, handles }, recovery, archive, renewal }, inventory))
    }

    /// Seals the contents to a public key, for an envelope whose inventory has `used` bytes.
    pub fn seal_to(&self, mls: &dyn Mls, to: &PublicKey, account: AccountId, used: usize) -> Result<Bytes, MlsError> {
        Ok(mls.hpke_seal(to, &label(account), &self.encode_beside(used, None))?.into())
    }

    /// Reverses [`Contents::seal_to`].
    pub fn open_with(mls: &dyn Mls, seed: &Secret, account: AccountId, sealed: &[u8]) -> Result<Self, Error> {
        let plaintext = mls.hpke_open(seed, &label(account), sealed).ok();
        plaintext.and_then(|plaintext| Self::decode(plaintext.into()).ok()).ok_or_else(|| damaged("copy of your keys"))
    }

    /// Returns a simple vault, which version 0.1.0 opens: the random nonce, and the ciphertext.
    pub fn seal(&self, mls: &dyn Mls, key: &VaultKey, account: AccountId, nonce: [u8; 12]) -> Result<Bytes, MlsError> {
        seal_simple(mls, key, account, nonce, &self.encode())
    }

    /// Returns a simple vault with an inventory after the contents, where older versions ignore it.
    pub fn seal_with_inventory(
        &self,
        mls: &dyn Mls,
        key: &VaultKey,
        account: AccountId,
        nonce: [u8; 12],
        inventory: &Inventory,
    ) -> Result<Bytes, MlsError> {
        let plaintext = self.encode_beside(inventory.to_bytes().len(), Some(inventory));
        seal_simple(mls, key, account, nonce, &plaintext)
    }

    pub fn open(mls: &dyn Mls, key: &VaultKey, account: AccountId, sealed: &[u8]) -> Result<Self, Error> {
        let plaintext = open_simple(mls, key, account, sealed);
        plaintext.and_then(|plaintext| Self::decode(plaintext).ok()).ok_or_else(|| damaged("copy of your keys"))
    }

    /// Returns the inventory of a simple vault. Version 0.1.0 writes none.
    pub fn open_inventory(mls: &dyn Mls, key: &VaultKey, account: AccountId, sealed: &[u8]) -> Option<Inventory> {
        Self::with_inventory(open_simple(mls, key, account, sealed)?).ok()?.1
    }
}

fn seal_simple(
    mls: &dyn Mls,
    key: &VaultKey,
    account: AccountId,
    nonce: [u8; 12],
    plaintext: &[u8],
) -> Result<Bytes, MlsError> {
    let sealed = mls.encrypt(&Secret(key.key), &nonce, &label(account), plaintext)?;
    Ok([&nonce[..], &sealed].concat().into())
}

fn open_simple(mls: &dyn Mls, key: &VaultKey, account: AccountId, sealed: &[u8]) -> Option<Bytes> {
    let (nonce, sealed) = sealed.split_first_chunk::<12>()?;
    Some(mls.decrypt(&Secret(key.key), nonce, &label(account), sealed).ok()?.into())
}

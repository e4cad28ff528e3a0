//! The outer layer of a vault.
//!
//! Its key follows from the code, so the server can neither forge an envelope nor put a public key
//! of its own into one. The secrets inside are sealed once more, to a public key.

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::AccountId;
use rove_protocol::wire::{Reader, Wire};

use super::{EnvelopeKey, Inventory};
use crate::encryption::{Mls, MlsError, PublicKey, Secret};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Envelope {
    /// The old device of a link waits for an offer.
    Invitation,
    /// The key that the new device has made for this link.
    Offer(PublicKey),
    /// The [`Contents`](super::Contents) of a link, sealed to the offered key.
    Link(Bytes),
    /// The contents of the lasting vault, sealed to the public key of the history code.
    Lasting(Bytes, Inventory),
}

fn label(account: AccountId) -> Vec<u8> {
    [&b"rove/1 envelope"[..], &account.0.to_be_bytes()].concat()
}

impl Envelope {
    pub fn encode(&self) -> Vec<u8> {
        match self {
            Self::Invitation => vec![0],
            Self::Offer(key) => [&[1], &key[..]].concat(),
            Self::Link(contents) => [&[2], &contents.to_bytes()[..]].concat(),
            Self::Lasting(contents, inventory) => [&[3], &contents.to_bytes()[..], &inventory.to_bytes()[..]].concat(),
        }
    }

    /// Ignores bytes at the end, so that a later version can add fields.
    pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
        let reader = &mut Reader::new(bytes);
        match u16::take(reader)? {
            0 => Ok(Self::Invitation),
            1 => Ok(Self::Offer(Wire::take(reader)?)),
            2 => Ok(Self::Link(Wire::take(reader)?)),
            3 => Ok(Self::Lasting(Wire::take(reader)?, Wire::take(reader)?)),
            _ => Err(DecodeError::OutOfRange),
        }
    }

    /// Returns the random nonce, followed by the ciphertext.
    pub fn seal(
        &self,
        mls: &dyn Mls,
        key: &EnvelopeKey,
        account: AccountId,
        nonce: [u8; 12],
    ) -> Result<Bytes, MlsError> {
        let sealed = mls.encrypt(&Secret(key.key), &nonce, &label(account), &self.encode())?;
        Ok([&nonce[..], &sealed].concat().into())
    }

    /// Returns `None` for a simple vault, and for a damaged or forged one.
    pub fn open(mls: &dyn Mls, key: &EnvelopeKey, account: AccountId, sealed: &[u8]) -> Option<Self> {
        let (nonce, sealed) = sealed.split_first_chunk::<12>()?;
        Self::decode(mls.decrypt(&Secret(key.key), nonce, &label(account), sealed).ok()?.into()).ok()
    }
}

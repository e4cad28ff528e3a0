//! The format of refresh tokens, and the look-up of a presented one.
//!
//! The first token of a family is a plain secret with a row of its own, as are all tokens before
//! apply version 10. Its exchange replaces this row by a [`FamilyRow`], and gives a *sealed* token:
//!
//! | bytes | part | purpose |
//! |---|---|---|
//! | 16 | the secret of the family, derived from the plain token | finds the row |
//! | 32 | the token's own secret | tells the newest token from the used ones |
//! | 8 | the expiry | makes an expired token harmless |
//! | 16 | an HMAC of all three | proves that the directory has issued the token |
//!
//! So a used token is recognised without a row of its own. The log and the rows have only digests
//! of the two secrets: their reader can neither make a token nor end a family.
//!
//! The key of the HMAC is the digest of the device's secret. A token does not reveal it, and it
//! changes only when all tokens of the device end.

use ring::hmac;
use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::limits::SECRET;
use serde::{Deserialize, Serialize};

use super::KEPT_MS;
use super::error::DirectoryError;
use super::rows::{DeviceRow, Digest, FamilyId, FamilyRow, RefreshTokenRow};
use super::store::DirectoryRead;

/// The bytes of a family's secret and of a tag. 128 bits cannot be guessed, and neither part gives
/// access.
const SHORT: usize = 16;

/// A refresh token as a client has it. Not `Debug`, so that it never gets into a log.
pub struct RefreshToken {
    family: [u8; SHORT],
    secret: [u8; SECRET],
    seal: Option<Seal>,
}

impl RefreshToken {
    /// Parses a plain or a sealed token. `None` if it has another length.
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        if let Ok(secret) = bytes.try_into() {
            let family = *Digest::of_parts(&[b"token family", bytes]).0.first_chunk()?;
            return Some(Self { family, secret, seal: None });
        }
        let (family, rest) = bytes.split_first_chunk()?;
        let (secret, rest) = rest.split_first_chunk()?;
        let (expires_ms, tag) = rest.split_first_chunk()?;
        let seal = Seal { expires_ms: u64::from_be_bytes(*expires_ms), tag: tag.try_into().ok()? };
        Some(Self { family: *family, secret: *secret, seal: Some(seal) })
    }

    pub fn presented(&self) -> Presented {
        Presented { family: Digest::of(&self.family), token: Digest::of(&self.secret), seal: self.seal }
    }

    /// Returns the bytes of the token that this one was exchanged for.
    pub fn successor(&self, secret: &[u8; SECRET], seal: Seal) -> Vec<u8> {
        [&self.family[..], secret, &seal.expires_ms.to_be_bytes(), &seal.tag].concat()
    }
}

/// The expiry of a refresh token, with the proof that the directory has issued the token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seal {
    expires_ms: u64,
    tag: [u8; SHORT],
}

impl Seal {
    pub(super) fn new(device: &DeviceRow, family: &Digest, token: &Digest, expires_ms: u64) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &device.secret.0);
        let full = hmac::sign(&key, &[&family.0[..], &token.0, &expires_ms.to_be_bytes()].concat());
        Self { expires_ms, tag: std::array::from_fn(|at| full.as_ref()[at]) }
    }
}

/// The refresh token of a request, with digests in place of its secrets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Presented {
    pub family: Digest,
    pub token: Digest,
    /// `None` for a plain token.
    pub seal: Option<Seal>,
}

/// The row that knows a presented token.
pub(super) enum Found {
    Own(RefreshTokenRow),
    Family { row: FamilyRow, expires_ms: u64 },
}

impl Found {
    pub(super) fn owner(&self) -> (AccountId, DeviceId, FamilyId) {
        match self {
            Self::Own(row) => (row.account, row.device, row.family),
            Self::Family { row, .. } => (row.account, row.device, row.family),
        }
    }

    /// Returns the expiry of the presented token.
    pub(super) fn expires_ms(&self) -> u64 {
        match self {
            Self::Own(row) => row.expires_ms,
            Self::Family { expires_ms, .. } => *expires_ms,
        }
    }
}

impl Presented {
    /// Returns whether the directory has issued the token, and has not forgotten it. Other tokens
    /// are refused without an entry in the log.
    pub fn is_known(&self, rows: &(impl DirectoryRead + ?Sized), now_ms: u64) -> Result<bool, DirectoryError> {
        Ok(self.find(rows, now_ms)?.is_some())
    }

    pub(super) fn find(
        &self,
        rows: &(impl DirectoryRead + ?Sized),
        now_ms: u64,
    ) -> Result<Option<Found>, DirectoryError> {
        if self.seal.is_none()
            && let Some(row) = rows.refresh_token(&self.token)?
        {
            return Ok(Some(Found::Own(row)));
        }
        let Some(row) = rows.family(&self.family)? else { return Ok(None) };
        let issued_until_ms = match self.seal {
            // Only one plain token leads to the secret of this family.
            None => row.first_expires_ms,
            Some(seal) if rows.device(row.device)?.is_some_and(|device| self.has_seal_of(&device, seal)) => {
                seal.expires_ms
            }
            Some(_) => return Ok(None),
        };
        // A reader of the directory could seal a stolen token again, but must not prolong it.
        let expires_ms = if self.token == row.newest { row.expires_ms } else { issued_until_ms };
        // The token is forgotten when a row of its own would be purged.
        Ok((expires_ms.saturating_add(KEPT_MS) > now_ms).then_some(Found::Family { row, expires_ms }))
    }

    fn has_seal_of(&self, device: &DeviceRow, seal: Seal) -> bool {
        // Compares digests, so that the time of the comparison reveals nothing of the right tag.
        Digest::of(&Seal::new(device, &self.family, &self.token, seal.expires_ms).tag) == Digest::of(&seal.tag)
    }
}

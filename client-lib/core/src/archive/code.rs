//! Codes as people type them, and the keys that follow from them.
//!
//! A code has 128 bits and a CRC of 12 bits, in 28 digits of Crockford's base 32. The CRC
//! detects every single wrong digit and every swap of two neighbours.

use std::fmt::{self, Write as _};

use rove_protocol::message::VaultId;
use rove_protocol::registry::ErrorCode;

use crate::encryption::{Mls, MlsError, PublicKey, Secret, stored};
use crate::error::Error;

const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const DIGITS: usize = 28;
const GROUP: usize = 4;
/// The digits of a password reset code, and of the ten that an account gets at once.
const RESET_DIGITS: [usize; 2] = [16, 160];
/// The first bytes of a bound link code. Its text then begins with `RVE`.
const BOUND: [u8; 2] = [0xc6, 0xdc];
/// x^12 + x^11 + x^3 + x^2 + x + 1, without its highest term.
const POLYNOMIAL: u16 = 0x80f;
/// Capitals that are no digits, also Cyrillic and Greek ones, and the digits that they look like.
const LOOK_ALIKES: (&str, &str) = (
    "OILU|\u{410}\u{412}\u{415}\u{41a}\u{41c}\u{41d}\u{41e}\u{420}\u{421}\u{422}\u{423}\u{425}\u{417}\u{406}\
     \u{391}\u{392}\u{395}\u{396}\u{397}\u{399}\u{39a}\u{39c}\u{39d}\u{39f}\u{3a1}\u{3a4}\u{3a5}\u{3a7}",
    "011V1ABEKMH0PCTYX31ABEZH1KMN0PTYX",
);

/// A link code or a history code.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Code(pub [u8; 16]);

/// The name of a vault, and the key that opens it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct VaultKey {
    pub id: VaultId,
    pub(super) key: [u8; 32],
}
stored!(VaultKey { id, key });

/// The name of a vault, and the key of its [envelope](super::Envelope). It opens no contents.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct EnvelopeKey {
    pub id: VaultId,
    pub(super) key: [u8; 32],
}
stored!(EnvelopeKey { id, key });

/// What a device keeps of every history code: enough to write its vault, but not to read it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RenewalKey {
    pub envelope: EnvelopeKey,
    pub public: PublicKey,
    /// True if the code is for version 0.1.0, so that devices have stored the [`VaultKey`]. A thief
    /// of a store can forge this flag, so it must not decide the form of a vault.
    pub was_stored: bool,
}
stored!(RenewalKey { envelope, public, was_stored });

impl VaultKey {
    pub fn envelope(&self, mls: &dyn Mls) -> Result<EnvelopeKey, MlsError> {
        Ok(EnvelopeKey { id: self.id, key: mls.derive(&self.key, b"rove/1 envelope key")?.0 })
    }

    /// Returns the seed of the key pair to which a lasting vault is sealed.
    pub fn seed(&self, mls: &dyn Mls) -> Result<Secret, MlsError> {
        mls.derive(&self.key, b"rove/1 vault seed")
    }

    pub fn renewal(&self, mls: &dyn Mls, was_stored: bool) -> Result<RenewalKey, MlsError> {
        Ok(RenewalKey { envelope: self.envelope(mls)?, public: mls.hpke_key(&self.seed(mls)?)?, was_stored })
    }

    /// Returns the number of the archive in which a new device offers its key.
    pub fn offer(&self) -> u64 {
        u64::from_be_bytes(std::array::from_fn(|at| self.id[at])) | 1
    }
}

impl fmt::Debug for EnvelopeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("EnvelopeKey")
    }
}

impl fmt::Debug for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Code")
    }
}

impl fmt::Debug for VaultKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("VaultKey")
    }
}

/// Returns the bits of a number with this many bits, the highest first.
fn bits(number: u128, count: u32) -> impl Iterator<Item = bool> {
    (0..count).rev().map(move |at| number >> at & 1 == 1)
}

fn number(bits: &[bool]) -> u128 {
    bits.iter().fold(0, |number, bit| number << 1 | u128::from(*bit))
}

fn crc(code: u128) -> u128 {
    let step = |crc: u16, bit| (crc << 1 & 0xfff) ^ if (crc >> 11 == 1) == bit { 0 } else { POLYNOMIAL };
    bits(code, 128).fold(0xfff, step).into()
}

/// Returns the ASCII character for a full-width one, as East Asian keyboards type it.
fn narrow(typed: char) -> char {
    if ('\u{ff01}'..='\u{ff5e}').contains(&typed) { char::from_u32(u32::from(typed) - 0xfee0) } else { None }
        .unwrap_or(typed)
}

fn is_separator(typed: char) -> bool {
    typed.is_whitespace()
        || "-_.,:'\"`\u{ad}\u{2212}\u{30fc}\u{feff}".contains(typed)
        || ('\u{200b}'..='\u{201f}').contains(&typed)
}

fn digit(typed: char) -> Option<u128> {
    let capital = typed.to_uppercase().next()?;
    let (looks, means) = LOOK_ALIKES;
    let meant = looks.chars().zip(means.chars()).find(|(look, _)| *look == capital).map_or(capital, |(_, meant)| meant);
    (0..).zip(ALPHABET).find_map(|(value, digit)| (char::from(*digit) == meant).then_some(value))
}

/// Refuses a [`Code`] in place of a password reset code, also with a group too many or too few.
/// The server must never get it.
pub(crate) fn check_reset_code(text: &str) -> Result<(), Error> {
    if text.chars().filter(|typed| !is_separator(narrow(*typed))).count().abs_diff(DIGITS) > GROUP {
        return Ok(());
    }
    let why = "this looks like a history code or a link code, which you enter after the log-in to get your encrypted \
               messages; a new password needs a password reset code, which has 4 groups of 4 characters";
    Err(Error::refused(ErrorCode::Unauthenticated, why))
}

impl Code {
    /// Makes a code from random bytes. A bound one keeps 112 of their bits.
    pub fn new(mut random: [u8; 16], is_bound: bool) -> Self {
        if is_bound {
            random[..BOUND.len()].copy_from_slice(&BOUND);
        } else if Self(random).is_bound() {
            random[0] = !random[0];
        }
        Self(random)
    }

    /// Returns whether a link with this code is sealed to a key of the new device. The code itself
    /// says so, because the server must have no say in it.
    pub fn is_bound(&self) -> bool {
        self.0.starts_with(&BOUND)
    }

    /// Reads a code in any case, with any spaces and dashes, and with look-alikes such as O for 0.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let invalid = |why: String| Error::InvalidArgument(format!("this is not a valid code: {why}"));
        let typed = || text.chars().map(narrow).filter(|typed| !is_separator(*typed));
        let count = typed().count();
        if RESET_DIGITS.contains(&count) {
            let why = "this looks like a password reset code, which sets a new password before the log-in; encrypted \
                       messages need your history code or a link code, which have 7 groups of 4 characters";
            return Err(Error::InvalidArgument(why.to_owned()));
        } else if count != DIGITS {
            return Err(invalid(format!("a code has {DIGITS} letters and digits, and this one has {count}")));
        }
        let mut all = Vec::new();
        for typed in typed() {
            all.extend(bits(digit(typed).ok_or_else(|| invalid(format!("no code has the character {typed:?}")))?, 5));
        }
        let (code, check) = all.split_at(128);
        if crc(number(code)) != number(check) {
            return Err(invalid("a character is mistyped; compare it again".to_owned()));
        }
        Ok(Self(number(code).to_be_bytes()))
    }

    pub fn key(&self, mls: &dyn Mls) -> Result<VaultKey, MlsError> {
        let Secret(id) = mls.derive(&self.0, b"rove/1 vault id")?;
        Ok(VaultKey { id: std::array::from_fn(|at| id[at]), key: mls.derive(&self.0, b"rove/1 vault key")?.0 })
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let code = u128::from_be_bytes(self.0);
        let all: Vec<bool> = bits(code, 128).chain(bits(crc(code), 12)).collect();
        for (at, five) in all.chunks(5).enumerate() {
            if at > 0 && at % GROUP == 0 {
                f.write_char('-')?;
            }
            f.write_char(ALPHABET[five.iter().fold(0, |digit, bit| digit << 1 | usize::from(*bit))].into())?;
        }
        Ok(())
    }
}

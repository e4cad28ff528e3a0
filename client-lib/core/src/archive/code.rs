//! Codes as people type them, and the keys that follow from them.
//!
//! A code has 128 random bits and a CRC of 12 bits, in 28 digits of Crockford's base 32. The CRC
//! detects every single wrong digit and every swap of two neighbours.

use std::fmt::{self, Write as _};

use rove_protocol::message::VaultId;

use crate::encryption::{Mls, MlsError, Secret, stored};
use crate::error::Error;

const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const DIGITS: usize = 28;
const GROUP: usize = 4;
/// x^12 + x^11 + x^3 + x^2 + x + 1, without its highest term.
const POLYNOMIAL: u16 = 0x80f;
/// Capitals that are no digits, also Cyrillic and Greek ones, and the digits that they look like.
const LOOK_ALIKES: (&str, &str) = (
    "OILU|\u{410}\u{412}\u{415}\u{41a}\u{41c}\u{41d}\u{41e}\u{420}\u{421}\u{422}\u{423}\u{425}\u{417}\u{406}\
     \u{391}\u{392}\u{395}\u{396}\u{397}\u{399}\u{39a}\u{39c}\u{39d}\u{39f}\u{3a1}\u{3a4}\u{3a5}\u{3a7}",
    "011V1ABEKMH0PCTYX31ABEZH1KMN0PTYX",
);

/// A one-time code or a recovery code.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Code(pub [u8; 16]);

/// The name of a vault, and the key that opens it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct VaultKey {
    pub id: VaultId,
    pub(super) key: [u8; 32],
}
stored!(VaultKey { id, key });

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

impl Code {
    /// Reads a code in any case, with any spaces and dashes, and with look-alikes such as O for 0.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let invalid = |why: String| Error::InvalidArgument(format!("this is not a valid code: {why}"));
        let typed = || text.chars().map(narrow).filter(|typed| !is_separator(*typed));
        let count = typed().count();
        if count != DIGITS {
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

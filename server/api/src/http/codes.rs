//! One-time codes that people write down or read to each other.
//!
//! A code has 80 random bits in 16 characters of Crockford's base 32, which has no letters that
//! look like digits: `7KQ2-X9MD-4RTP-0HWV`. The server keeps only its SHA-256.

use rand::TryRng as _;
use rand::rngs::SysRng;
use rove_core::directory::Digest;

use super::error::ApiError;

const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const LENGTH: usize = 16;
const GROUP: usize = 4;

/// Creates a code, with a dash after every four characters.
pub(crate) fn draw() -> Result<String, ApiError> {
    let mut bytes = [0; LENGTH];
    SysRng.try_fill_bytes(&mut bytes).map_err(|error| ApiError::internal(&error))?;
    let letters = bytes.map(|byte| char::from(ALPHABET[usize::from(byte % 32)]));
    Ok(letters.chunks(GROUP).map(|group| group.iter().collect::<String>()).collect::<Vec<_>>().join("-"))
}

/// Returns the digest of a code as somebody typed it. `None` if it cannot be a code.
pub(crate) fn digest_of(text: &str) -> Option<Digest> {
    let mut code = Vec::with_capacity(LENGTH);
    for letter in rove_input::folded(text).bytes().filter(|byte| !b" -".contains(byte)) {
        let letter = match letter.to_ascii_uppercase() {
            b'O' => b'0',
            b'I' | b'L' => b'1',
            letter => letter,
        };
        if code.len() == LENGTH || !ALPHABET.contains(&letter) {
            return None;
        }
        code.push(letter);
    }
    (code.len() == LENGTH).then(|| Digest::of_parts(&[b"code", &code]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_is_found_however_it_is_typed() {
        let code = draw().unwrap();
        assert_eq!(code.len(), LENGTH + LENGTH / GROUP - 1);
        let digest = digest_of(&code).unwrap();
        for typed in [code.replace('-', ""), code.to_lowercase(), format!(" {} ", code.replace('-', " "))] {
            assert_eq!(digest_of(&typed), Some(digest), "{typed}");
        }
        assert_eq!(digest_of(&format!("\u{feff}“{}”\r\n", code.replace('-', "\u{a0}–"))), Some(digest));
        assert_eq!(digest_of("0000-1111-0000-1111"), digest_of("oOoO-iIlL-0000-1111"));
        for bad in ["", "0000-1111-0000", "0000-1111-0000-11111", "0000-1111-0000-111U", "0000-1111-0000-111é"] {
            assert_eq!(digest_of(bad), None, "{bad}");
        }
        assert_ne!(draw().unwrap(), code);
    }
}

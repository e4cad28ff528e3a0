//! The format of log entries and rows: a version byte, then postcard.
//!
//! Later versions of this program must read these bytes, so the first byte tells how to decode the
//! rest. A published version of a struct never changes. A change is a new version beside it.

use postcard::ser_flavors::Size;
use rove_protocol::message::Field;
use serde::{Deserialize, Serialize};

/// An error while decoding versioned bytes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VersionedError {
    #[error("no data: a version byte was expected")]
    Empty,
    #[error("this binary does not know version {0}")]
    Version(u8),
    /// The value does not decode, or bytes are left over.
    #[error("the data does not match version {0}")]
    Malformed(u8),
}

/// Bytes of the buffer on the stack in which a value is encoded first. Most rows and commands fit.
const SMALL: usize = 1_024;

/// Returns `version`, followed by `value` in postcard. Allocates once, and no spare room.
///
/// # Panics
/// Never: postcard fails only on a full buffer or on a sequence of unknown length, and neither
/// occurs here.
pub fn encode<T: Serialize + ?Sized>(version: u8, value: &T) -> Vec<u8> {
    let mut small = [0; SMALL];
    if let Ok(bytes) = postcard::to_slice(&(version, value), &mut small) {
        return bytes.to_vec();
    }
    let size = postcard::serialize_with_flavor(value, Size::default()).unwrap_or(SMALL);
    let mut out = Vec::with_capacity(1 + size);
    out.push(version);
    #[allow(clippy::expect_used, reason = "a growing vector is never full")]
    postcard::to_extend(value, out).expect("postcard writes to a vector")
}

/// Decodes the output of [`encode`] if it has this version.
pub fn decode<'de, T: Deserialize<'de>>(version: u8, bytes: &'de [u8]) -> Result<T, VersionedError> {
    let (&found, rest) = bytes.split_first().ok_or(VersionedError::Empty)?;
    if found != version {
        return Err(VersionedError::Version(found));
    }
    match postcard::take_from_bytes(rest) {
        Ok((value, [])) => Ok(value),
        _ => Err(VersionedError::Malformed(version)),
    }
}

/// A field that is identified by a number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowField {
    /// Assigned in the registry of the list that contains the field.
    pub id: u32,
    pub value: Vec<u8>,
}

impl From<&Field> for RowField {
    fn from(field: &Field) -> Self {
        Self { id: field.id, value: field.value.to_vec() }
    }
}

impl From<&RowField> for Field {
    fn from(field: &RowField) -> Self {
        Self { id: field.id, value: field.value.clone().into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_and_large_values_are_encoded_alike_and_without_spare_room() {
        for length in [0, 1, SMALL - 4, SMALL - 3, SMALL - 2, 10 * SMALL] {
            let text = "x".repeat(length);
            let bytes = encode(200, &text);
            assert_eq!(bytes, [vec![200], postcard::to_allocvec(&text).unwrap()].concat());
            assert_eq!(bytes.capacity(), bytes.len());
        }
    }

    #[test]
    fn decode_accepts_only_a_whole_value_of_its_version() {
        let bytes = encode(3, &(7u64, "x"));
        assert_eq!(bytes[0], 3);
        assert_eq!(decode::<(u64, String)>(3, &bytes), Ok((7, "x".to_owned())));
        assert_eq!(decode::<(u64, String)>(2, &bytes), Err(VersionedError::Version(3)));
        assert_eq!(decode::<(u64, String)>(3, &bytes[..2]), Err(VersionedError::Malformed(3)));
        assert_eq!(decode::<u64>(3, &bytes), Err(VersionedError::Malformed(3)), "bytes left over");
        assert_eq!(decode::<u64>(3, &[]), Err(VersionedError::Empty));
    }
}

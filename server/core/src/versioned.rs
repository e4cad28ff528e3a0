//! The format of log entries and rows: a version byte, then postcard.
//!
//! Later versions of this program must read these bytes, so the first byte tells how to decode the
//! rest. A published version of a struct never changes. A change is a new version beside it.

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

/// Returns `version`, followed by `value` in postcard.
///
/// # Panics
/// Never: postcard fails only on a full buffer or on a sequence of unknown length, and neither
/// occurs here.
pub fn encode<T: Serialize + ?Sized>(version: u8, value: &T) -> Vec<u8> {
    let out = vec![version];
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

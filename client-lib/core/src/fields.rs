//! Encodes the fields of stored values, beyond what the protocol's [`Wire`] has.

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::wire::{Reader, Wire, put_varint};

/// Encodes a list of any length. The lists of the protocol have a limit.
pub(crate) trait StoredList: Sized {
    fn put(&self, out: &mut Vec<u8>);
    fn take(reader: &mut Reader) -> Result<Self, DecodeError>;
}

impl<T: Wire> StoredList for Vec<T> {
    fn put(&self, out: &mut Vec<u8>) {
        with_length(out, &|out| self.iter().for_each(|item| item.put(out)));
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(Wire::take(reader)?);
        let mut items = Self::new();
        while reader.remaining() > 0 {
            items.push(T::take(&mut reader)?);
        }
        Ok(items)
    }
}

/// Puts the length of the written bytes before them, without a second buffer.
pub(crate) fn with_length(out: &mut Vec<u8>, write: &dyn Fn(&mut Vec<u8>)) {
    let start = out.len();
    write(out);
    let end = out.len();
    put_varint(out, (end - start) as u64);
    let added = out.len() - end;
    out[start..].rotate_right(added);
}

/// Encodes a field with its length, so that it may grow at its end.
pub(crate) fn put_nested<T: Wire>(value: &T, out: &mut Vec<u8>) {
    with_length(out, &|out| value.put(out));
}

pub(crate) fn take_nested<T: Wire>(reader: &mut Reader) -> Result<T, DecodeError> {
    T::take(&mut Reader::new(Wire::take(reader)?))
}

/// Encodes a nested field that may be absent.
pub(crate) fn put_optional<T: Wire>(value: Option<&T>, out: &mut Vec<u8>) {
    value.is_some().put(out);
    if let Some(value) = value {
        put_nested(value, out);
    }
}

/// Returns `None` also if the value ends before the field, as that of an earlier release does.
pub(crate) fn take_optional<T: Wire>(reader: &mut Reader) -> Option<T> {
    T::take(&mut Reader::new(take_present(reader)?)).ok()
}

/// Encodes a flag as an optional field that is present if the flag is set.
pub(crate) fn put_flag(is_set: bool, out: &mut Vec<u8>) {
    is_set.then(Bytes::new).put(out);
}

pub(crate) fn take_flag(reader: &mut Reader) -> bool {
    take_present(reader).is_some()
}

fn take_present(reader: &mut Reader) -> Option<Bytes> {
    Wire::take(reader).unwrap_or_default()
}

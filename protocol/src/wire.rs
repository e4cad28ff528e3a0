//! Encoding and decoding of values.
//!
//! The encoding is postcard's (<https://postcard.jamesmunns.com/wire-format>): fields in order, no
//! tags, integers as LEB128 varints. This reader is stricter than a general deserializer:
//!
//! - It accepts only the shortest form of a varint, so that equal values always have equal bytes.
//! - It compares a length with the remaining bytes before it allocates memory.
//! - Byte strings are slices of the received buffer, not copies.
//! - An error names the cause.
//!
//! A property test compares every message with the postcard crate.

pub(crate) mod extensions;

use bytes::{Buf, Bytes};

use crate::error::DecodeError;
use crate::{limits, registry};
use extensions::Extensions;

/// Room for the numbers of a message, so that its buffer does not grow in small steps. Those of an
/// event have about 50 bytes.
pub(crate) const FIELD_BYTES: usize = 64;
/// Room after a byte string for the tag of a post and the length of its frame, about 20 bytes.
/// Without it, these would double the buffer.
const TAIL_BYTES: usize = 32;

/// Reads values from received bytes.
#[derive(Debug, Clone)]
pub struct Reader {
    rest: Bytes,
}

impl Reader {
    pub fn new(bytes: Bytes) -> Self {
        Self { rest: bytes }
    }

    /// Returns the number of unread bytes.
    pub fn remaining(&self) -> usize {
        self.rest.len()
    }

    /// Returns the unread bytes without copying them.
    pub fn into_rest(self) -> Bytes {
        self.rest
    }

    /// Returns the next `length` bytes without copying them.
    pub fn take(&mut self, length: usize) -> Result<Bytes, DecodeError> {
        if length > self.rest.len() {
            return Err(DecodeError::Truncated);
        }
        Ok(self.rest.split_to(length))
    }

    pub fn byte(&mut self) -> Result<u8, DecodeError> {
        let byte = *self.rest.first().ok_or(DecodeError::Truncated)?;
        self.rest.advance(1);
        Ok(byte)
    }

    /// Reads a LEB128 varint in its shortest form.
    ///
    /// # Errors
    /// [`DecodeError::OutOfRange`] if the value is above `max`.
    pub fn varint(&mut self, max: u64) -> Result<u64, DecodeError> {
        let (value, used) = varint_prefix(&self.rest)?.ok_or(DecodeError::Truncated)?;
        if value > max {
            return Err(DecodeError::OutOfRange);
        }
        // `advance`, not `split_to`: it does not touch the buffer's reference count.
        self.rest.advance(used);
        Ok(value)
    }

    /// Reads a length, and compares it with the remaining bytes, so that the caller can allocate
    /// safely.
    ///
    /// # Errors
    /// [`DecodeError::Truncated`] if fewer bytes remain.
    pub fn length(&mut self) -> Result<usize, DecodeError> {
        let length = self.varint(u64::from(u32::MAX))?;
        match usize::try_from(length) {
            Ok(length) if length <= self.rest.len() => Ok(length),
            _ => Err(DecodeError::Truncated),
        }
    }

    /// Fails if there are unread bytes.
    pub fn finish(self) -> Result<(), DecodeError> {
        if self.rest.is_empty() { Ok(()) } else { Err(DecodeError::TrailingBytes) }
    }
}

/// Returns the varint at the start of `bytes` and its length, or `None` if it is incomplete.
///
/// # Errors
/// [`DecodeError::NotCanonical`], and [`DecodeError::OutOfRange`] above 64 bits.
pub fn varint_prefix(bytes: &[u8]) -> Result<Option<(u64, usize)>, DecodeError> {
    let mut value = 0u64;
    for (index, byte) in bytes.iter().copied().enumerate() {
        // The tenth byte holds only bit 63.
        if index == 9 && byte > 1 {
            return Err(DecodeError::OutOfRange);
        }
        value |= u64::from(byte & 0x7f) << (7 * index);
        if byte & 0x80 == 0 {
            if byte == 0 && index > 0 {
                return Err(DecodeError::NotCanonical);
            }
            return Ok(Some((value, index + 1)));
        }
    }
    Ok(None)
}

pub fn put_varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push((value & 0x7f) as u8 | 0x80);
        value >>= 7;
    }
    out.push((value & 0x7f) as u8);
}

/// Inserts the length of `out[start..]` before these bytes. So a value is encoded in its final
/// buffer, although its length comes first.
pub(crate) fn prefix_length(out: &mut Vec<u8>, start: usize) {
    let end = out.len();
    put_varint(out, (end - start) as u64);
    let mut longest = [0; 10];
    let length = &mut longest[..out.len() - end];
    length.copy_from_slice(&out[end..]);
    out.copy_within(start..end, start + length.len());
    out[start..start + length.len()].copy_from_slice(length);
}

/// Returns the number of bytes that [`put_varint`] writes for `value`.
pub fn varint_len(value: u64) -> usize {
    (64 - (value | 1).leading_zeros() as usize).div_ceil(7)
}

/// A value that can be a field of a message.
pub trait Wire: Sized {
    fn put(&self, out: &mut Vec<u8>);

    /// Reads the value. After an error, the position of the reader is undefined.
    fn take(reader: &mut Reader) -> Result<Self, DecodeError>;

    /// Encodes the value of an extension or a field.
    fn to_bytes(&self) -> Bytes {
        let mut out = Vec::new();
        self.put(&mut out);
        out.into()
    }

    /// Decodes the value of an extension or a field. `None` unless the bytes are exactly one value.
    fn from_bytes(bytes: &Bytes) -> Option<Self> {
        let mut reader = Reader::new(bytes.clone());
        match Self::take(&mut reader) {
            Ok(value) if reader.remaining() == 0 => Some(value),
            _ => None,
        }
    }
}

macro_rules! wire_uint {
    ($($type:ty),*) => {$(
        impl Wire for $type {
            fn put(&self, out: &mut Vec<u8>) {
                put_varint(out, u64::from(*self));
            }
            fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
                let value = reader.varint(u64::from(<$type>::MAX))?;
                <$type>::try_from(value).map_err(|_| DecodeError::OutOfRange)
            }
        }
    )*};
}
wire_uint!(u16, u32, u64);

macro_rules! wire_registries {
    ($($name:ident)*) => {$(
        impl Wire for registry::$name {
            fn put(&self, out: &mut Vec<u8>) {
                self.0.put(out);
            }
            fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
                Wire::take(reader).map(Self)
            }
        }
    )*};
}
wire_registries! {
    StreamType FrameType Method ErrorCode EventKind PostExtension WelcomeExtension OpenExtension ProfileExtension
    HelloExtension
    LineExtension Standing RequestAnswer Audience ReportReason Preference Setting NotifyLevel PushService ContentType
    FileKind ConversationKind Role StreamMode UnavailableReason PresenceStatus ClientState Anchor VaultStage
    ErasureKind
}

impl Wire for bool {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }
    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        match reader.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(DecodeError::OutOfRange),
        }
    }
}

impl<const N: usize> Wire for [u8; N] {
    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self);
    }
    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        let array = *reader.rest.first_chunk().ok_or(DecodeError::Truncated)?;
        reader.rest.advance(N);
        Ok(array)
    }
}

impl Wire for Bytes {
    fn put(&self, out: &mut Vec<u8>) {
        put_varint(out, self.len() as u64);
        if out.capacity() - out.len() < self.len() {
            out.reserve(self.len() + TAIL_BYTES);
        }
        out.extend_from_slice(self);
    }
    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        let length = reader.length()?;
        reader.take(length)
    }
}

impl Wire for String {
    fn put(&self, out: &mut Vec<u8>) {
        put_varint(out, self.len() as u64);
        out.extend_from_slice(self.as_bytes());
    }
    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        let length = reader.length()?;
        let bytes = reader.take(length)?;
        std::str::from_utf8(&bytes).map(str::to_owned).map_err(|_| DecodeError::NotUtf8)
    }
}

impl<T: Wire> Wire for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            None => out.push(0),
            Some(value) => {
                out.push(1);
                value.put(out);
            }
        }
    }
    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        match reader.byte()? {
            0 => Ok(None),
            1 => T::take(reader).map(Some),
            _ => Err(DecodeError::OutOfRange),
        }
    }
}

/// A list whose items can grow: each has a length and its own extensions, which are kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct List<T> {
    items: Vec<(T, Extensions)>,
}

impl<T> List<T> {
    pub fn len(&self) -> usize {
        self.items.len()
    }

    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// Iterates over the items without their extensions.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &T> {
        self.items.iter().map(|(item, _)| item)
    }

    /// Creates a list whose items have extensions.
    pub fn extended(items: Vec<(T, Extensions)>) -> Self {
        Self { items }
    }

    /// Returns the items with their extensions.
    pub fn into_extended(self) -> Vec<(T, Extensions)> {
        self.items
    }

    pub fn into_vec(self) -> Vec<T> {
        self.items.into_iter().map(|(item, _)| item).collect()
    }
}

impl<T> Default for List<T> {
    fn default() -> Self {
        Self { items: Vec::new() }
    }
}

impl<T> FromIterator<T> for List<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        Self { items: items.into_iter().map(|item| (item, Extensions::default())).collect() }
    }
}

impl<T> From<Vec<T>> for List<T> {
    fn from(items: Vec<T>) -> Self {
        items.into_iter().collect()
    }
}

impl<T: Wire> Wire for List<T> {
    fn put(&self, out: &mut Vec<u8>) {
        put_varint(out, self.items.len() as u64);
        for (item, extensions) in &self.items {
            let start = out.len();
            item.put(out);
            extensions.put(out);
            prefix_length(out, start);
        }
    }
    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        let count = reader.varint(limits::LIST_ITEMS as u64)?;
        // No `with_capacity`: the count may be far higher than the number of items in the frame.
        let mut items = Vec::new();
        for _ in 0..count {
            let length = reader.length()?;
            let mut item = Reader::new(reader.take(length)?);
            let value = T::take(&mut item)?;
            let extensions = Extensions::take_rest(item)?;
            extensions.refuse_critical(&[])?;
            items.push((value, extensions));
        }
        Ok(Self { items })
    }
}

impl<T: Wire> serde::Serialize for List<T> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.items.iter().map(|(item, extensions)| {
            let mut bytes = Vec::new();
            item.put(&mut bytes);
            extensions.put(&mut bytes);
            Bytes::from(bytes)
        }))
    }
}

/// Declares a struct. The order of its fields is the wire format.
macro_rules! wire_struct {
    (
        $(#[$meta:meta])*
        pub struct $name:ident {
            $( $(#[$field_meta:meta])* pub $field:ident : $type:ty, )*
        }
    ) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
        pub struct $name {
            $( $(#[$field_meta])* pub $field: $type, )*
        }

        impl $crate::wire::Wire for $name {
            fn put(&self, out: &mut Vec<u8>) {
                let _ = &out;
                $( $crate::wire::Wire::put(&self.$field, out); )*
            }
            fn take(reader: &mut $crate::wire::Reader) -> Result<Self, $crate::error::DecodeError> {
                let _ = &reader;
                Ok(Self { $( $field: $crate::wire::Wire::take(reader)?, )* })
            }
        }
    };
}
pub(crate) use wire_struct;

/// Like `wire_struct!`, for a `#[non_exhaustive]` struct. Other crates create it with `new`.
macro_rules! sealed_wire_struct {
    (
        $(#[$meta:meta])*
        pub struct $name:ident {
            $( $(#[$field_meta:meta])* pub $field:ident : $type:ty, )*
        }
    ) => {
        $crate::wire::wire_struct! {
            $(#[$meta])*
            #[non_exhaustive]
            pub struct $name {
                $( $(#[$field_meta])* pub $field: $type, )*
            }
        }

        impl $name {
            /// Creates the value from its fields, in their order on the wire.
            #[allow(clippy::too_many_arguments, reason = "the fields of a published struct never change")]
            pub fn new($( $field: $type ),*) -> Self {
                Self { $( $field ),* }
            }
        }
    };
}
pub(crate) use sealed_wire_struct;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_longer_varint_than_needed_is_refused() {
        assert_eq!(varint_prefix(&[0x80, 0x00]), Err(DecodeError::NotCanonical));
        assert_eq!(varint_prefix(&[0x00]), Ok(Some((0, 1))));
        assert_eq!(varint_prefix(&[0x80]), Ok(None));
    }

    #[test]
    fn a_varint_of_more_than_64_bits_is_refused() {
        assert_eq!(varint_prefix(&[0xff; 11]), Err(DecodeError::OutOfRange));
        let mut bytes = vec![0xff; 9];
        bytes.push(0x01);
        assert_eq!(varint_prefix(&bytes), Ok(Some((u64::MAX, 10))));
    }

    #[test]
    fn a_length_of_four_gigabytes_is_refused_before_allocation() {
        let bytes = Bytes::from_static(&[0xff, 0xff, 0xff, 0xff, 0x0f, 1, 2]);
        assert_eq!(<Bytes as Wire>::take(&mut Reader::new(bytes.clone())), Err(DecodeError::Truncated));
        assert_eq!(String::take(&mut Reader::new(bytes)), Err(DecodeError::Truncated));
    }

    #[test]
    fn a_length_is_inserted_between_earlier_bytes_and_its_value() {
        for length in [0, 1, 127, 128, 16_383, 16_384] {
            let value: Vec<u8> = (0..=250).cycle().take(length).collect();
            let mut out = [&b"earlier"[..], &value].concat();
            prefix_length(&mut out, 7);
            assert_eq!(out, [&b"earlier"[..], &postcard::to_allocvec(&value).unwrap()].concat(), "{length}");
        }
    }

    proptest! {
        #[test]
        fn varints_round_trip_with_the_computed_length(value: u64) {
            let mut bytes = Vec::new();
            put_varint(&mut bytes, value);
            prop_assert_eq!(bytes.len(), varint_len(value));
            prop_assert_eq!(varint_prefix(&bytes), Ok(Some((value, bytes.len()))));
            prop_assert_eq!(bytes, postcard::to_allocvec(&value).unwrap());
        }
    }
}

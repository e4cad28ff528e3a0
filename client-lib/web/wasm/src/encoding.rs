//! The encoding of values between the wasm and TypeScript; `web/src/values.ts` is the other half.
//!
//! A value is a type byte and a varint. The varint is the value itself, or the length of what
//! follows. Unlike JSON, this carries bytes as they are, and needs no code for fractions.

use bytes::Bytes;
use rove_protocol::wire::{Reader, put_varint};

use crate::value::{MAX_NUMBER, Value};

/// Limit of nested lists and records in an input, so that the stack cannot overflow.
const MAX_DEPTH: u32 = 16;

impl Value {
    pub(crate) fn decode(bytes: Bytes) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let value = Self::take(&mut reader, 0)?;
        if reader.remaining() == 0 { Some(value) } else { None }
    }

    fn take(reader: &mut Reader, depth: u32) -> Option<Self> {
        let kind = reader.byte().ok()?;
        let number = reader.varint(MAX_NUMBER).ok()?;
        // A copy, so that a small value that is kept does not keep its whole input.
        let mut bytes = || Some(reader.take(usize::try_from(number).ok()?).ok()?.to_vec());
        Some(match kind {
            0 => Self::Nothing,
            1 => Self::Boolean(number > 0),
            2 => Self::Number(number),
            3 => String::from_utf8(bytes()?).ok()?.into(),
            4 => Self::Bytes(bytes()?.into()),
            5 | 6 if depth < MAX_DEPTH => {
                let mut parts = Vec::new();
                for _ in 0..number {
                    parts.push(Self::take(reader, depth + 1)?);
                }
                if kind == 5 { Self::List(parts) } else { Self::Record(parts) }
            }
            _ => return None,
        })
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let (kind, number, bytes, parts): (u8, u64, &[u8], &[Self]) = match self {
            Self::Nothing => (0, 0, &[], &[]),
            Self::Boolean(is_true) => (1, u64::from(*is_true), &[], &[]),
            Self::Number(number) => (2, MAX_NUMBER.min(*number), &[], &[]),
            Self::Text(text) => (3, text.len() as u64, text.as_bytes(), &[]),
            Self::Bytes(bytes) => (4, bytes.len() as u64, bytes, &[]),
            Self::List(parts) => (5, parts.len() as u64, &[], parts),
            Self::Record(parts) => (6, parts.len() as u64, &[], parts),
            Self::Json(json) => (7, json.len() as u64, json.as_bytes(), &[]),
        };
        out.push(kind);
        put_varint(out, number);
        out.extend_from_slice(bytes);
        for part in parts {
            part.encode(out);
        }
    }
}

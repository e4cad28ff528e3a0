//! The row of an event: a version byte, the number of messages up to the event (from the second
//! version on), and the body of its `Event` frame. So an event is sent as it is stored.

use crate::apply_version::SECOND_RELEASE;
use bytes::Bytes;
use rove_protocol::ids::Seq;
use rove_protocol::message::Event;
use rove_protocol::wire::{Wire, put_varint, varint_prefix};

use super::{FIRST, SECOND};
use crate::conversation::ReadError;
use crate::versioned::VersionedError;

/// Capacity for the fixed fields of an event and their lengths. Mentions and extensions need more.
const FIXED: usize = 128;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EventRow {
    pub(crate) bytes: Bytes,
    /// The offset of the frame's body in `bytes`.
    start: usize,
    /// The number of messages up to and including this event. `None` in the first version.
    messages: Option<u64>,
}

impl EventRow {
    /// Encodes an event. `messages` is the number of messages in the conversation up to and
    /// including it.
    pub(crate) fn new(event: &Event, messages: u64, apply: u16) -> Self {
        let mut bytes = Vec::with_capacity(event.body.len() + FIXED);
        let messages = (apply >= SECOND_RELEASE).then_some(messages);
        match messages {
            None => bytes.push(FIRST),
            Some(messages) => {
                bytes.push(SECOND);
                put_varint(&mut bytes, messages);
            }
        }
        let start = bytes.len();
        event.put(&mut bytes);
        Self { bytes: bytes.into(), start, messages }
    }

    pub(crate) fn read(bytes: Bytes) -> Result<Self, ReadError> {
        Self::header(&bytes).map(|(start, messages)| Self { bytes, start, messages })
    }

    /// Returns the offset of the frame's body in a row, and the number of messages if it has one.
    pub(crate) fn header(bytes: &[u8]) -> Result<(usize, Option<u64>), ReadError> {
        let corrupt = |error| ReadError::Corrupt { table: "event", error };
        match bytes.first() {
            Some(&FIRST) => Ok((1, None)),
            Some(&SECOND) => match varint_prefix(&bytes[1..]) {
                Ok(Some((messages, length))) => Ok((1 + length, Some(messages))),
                _ => Err(corrupt(VersionedError::Malformed(SECOND))),
            },
            Some(&other) => Err(corrupt(VersionedError::Version(other))),
            None => Err(corrupt(VersionedError::Empty)),
        }
    }

    pub(crate) fn is_first_version(&self) -> bool {
        self.messages.is_none()
    }

    pub(crate) fn body(&self) -> Bytes {
        self.bytes.slice(self.start..)
    }

    /// Returns the number of messages up to and including this event, which is at `seq`. In the
    /// first version, every event counts as a message.
    pub(crate) fn messages(&self, seq: Seq) -> u64 {
        self.messages.unwrap_or(seq.0)
    }
}

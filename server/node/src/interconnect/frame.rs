//! Encodes and decodes the frames of `rove-cluster/1`: `length, type, body`, with the strict codec
//! of the client protocol.
//!
//! The fields of a published frame never change. New data goes into extensions after them; a
//! receiver skips unknown even extensions and rejects unknown odd ones.

use bytes::Bytes;
use rove_core::command::{Envelope, Origin};
use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_core::raft::PeerMessage;
use rove_protocol::error::DecodeError;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{NodeId, PartitionId};
use rove_protocol::wire::{Reader, Wire, put_varint, varint_len};

use super::registry::{self, FrameType};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum FrameError {
    #[error("{0}: {1}")]
    Decode(FrameType, DecodeError),
    /// The frame is not allowed at this point, or is unknown and odd.
    #[error("unexpected frame: {0}")]
    Unexpected(FrameType),
    #[error("{0}: more than {1} {2}")]
    Limit(FrameType, usize, &'static str),
    #[error("malformed Raft message: {0}")]
    Raft(String),
}

/// Defines frame bodies as lists of fields, in the order in which they are encoded.
macro_rules! bodies {
    ($( $(#[$meta:meta])* $name:ident = $frame:ident { $( $(#[$field_meta:meta])* $field:ident : $type:ty, )* } )*) => {$(
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub(super) struct $name { $( $(#[$field_meta])* pub(super) $field: $type, )* }

        impl Body for $name {
            const TYPE: FrameType = FrameType::$frame;
            fn put(&self, out: &mut Vec<u8>) {
                let _ = &out;
                $( Wire::put(&self.$field, out); )*
            }
            fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
                let _ = &reader;
                Ok(Self { $( $field: Wire::take(reader)?, )* })
            }
        }
    )*};
}

pub(super) trait Body: Sized {
    const TYPE: FrameType;
    fn put(&self, out: &mut Vec<u8>);
    /// Reads the fields. Extensions may follow.
    fn take(reader: &mut Reader) -> Result<Self, DecodeError>;

    fn to_frame(&self) -> Bytes {
        let mut body = Vec::new();
        self.put(&mut body);
        let mut frame = begin_frame(Self::TYPE, body.len());
        frame.extend_from_slice(&body);
        frame.into()
    }

    fn from_body(body: Bytes) -> Result<Self, FrameError> {
        let error = |error| FrameError::Decode(Self::TYPE, error);
        let mut reader = Reader::new(body);
        let value = Self::take(&mut reader).map_err(error)?;
        Extensions::take_rest(reader).and_then(|extensions| extensions.refuse_critical(&[])).map_err(error)?;
        Ok(value)
    }
}

/// Returns the length and the type of a frame, with room for its body. Some bytes are spare:
/// protobuf would double a vector that it has filled.
fn begin_frame(frame_type: FrameType, body_bytes: usize) -> Vec<u8> {
    let mut out = Vec::with_capacity(registry::FRAME_OVERHEAD + body_bytes);
    put_varint(&mut out, (varint_len(u64::from(frame_type.0)) + body_bytes) as u64);
    frame_type.0.put(&mut out);
    out
}

bodies! {
    Hello = HELLO {
        cluster: String,
        node: NodeId,
        /// The id of the data directory.
        store: [u8; 16],
        /// The number of starts with that directory.
        incarnation: u64,
        lowest: u32,
        highest: u32,
        /// The version of the program, for information.
        program: String,
        formation: Bytes,
    }
    /// The sender's formation state, after a change.
    Formation = FORMATION {
        formation: Bytes,
    }
    Presence = PRESENCE {
        presence: Bytes,
    }
    Thin = THIN {
        /// A `rove_core::thin::Message`, in postcard's format.
        message: Bytes,
    }
    Backup = BACKUP {
        message: Bytes,
    }
    Call = CALL {
        question: Bytes,
    }
    CallReply = CALL_REPLY {
        answer: Bytes,
    }
    Header = SNAPSHOT_HEADER {
        partition: PartitionId,
        /// Identifies the content: equal ids have equal chunks.
        id: [u8; 16],
        meta: Bytes,
    }
    /// The chunks that the receiver already has.
    Begin = SNAPSHOT_BEGIN {
        /// The number of these chunks, and of the next one to send.
        next: u64,
        /// The digest of these chunks. See [`super::SnapshotProgress`].
        digest: u64,
    }
    Chunk = SNAPSHOT_CHUNK {
        /// Counts from 0.
        number: u64,
        /// The XXH3 hash of `bytes`.
        checksum: u64,
        /// At most 256 KiB.
        bytes: Bytes,
    }
    End = SNAPSHOT_END {
        chunks: u64,
        digest: u64,
    }
    /// The receiver has accepted the snapshot.
    Done = SNAPSHOT_DONE {}
    Refused = SNAPSHOT_REFUSED {
        reason: String,
    }
}

impl Hello {
    /// Decodes a `Hello` and checks the lengths of its fields.
    pub(super) fn read(body: Bytes) -> Result<Self, FrameError> {
        let hello = Self::from_body(body)?;
        within(FrameType::HELLO, hello.cluster.len(), registry::NAME_BYTES, "bytes in the cluster's name")?;
        within(FrameType::HELLO, hello.program.len(), registry::PROGRAM_BYTES, "bytes in the program's version")?;
        within(FrameType::HELLO, hello.formation.len(), registry::FORMATION_BYTES, "bytes of formation state")?;
        Ok(hello)
    }
}

/// Returns an error if `found` is above the limit.
pub(super) fn within(frame_type: FrameType, found: usize, limit: usize, what: &'static str) -> Result<(), FrameError> {
    if found > limit { Err(FrameError::Limit(frame_type, limit, what)) } else { Ok(()) }
}

/// Encodes Raft messages as frames of at most `limit` bytes, usually one, until `send` fails.
/// Returns the number of messages that were left out as too large, or as impossible to encode.
pub(super) fn raft_frames<'a, E>(
    messages: impl Iterator<Item = &'a (PartitionId, PeerMessage)>,
    limit: usize,
    mut send: impl FnMut(Bytes) -> Result<(), E>,
) -> Result<u64, E> {
    let mut gathered = Vec::new();
    let mut body_bytes = 0;
    let mut left_out = 0;
    // The type takes one byte.
    let room = limit - varint_len(u64::from(FrameType::RAFT.0));
    for (partition, message) in messages {
        let Ok(encoded) = message.encoded_len() else {
            left_out += 1;
            continue;
        };
        let length = varint_len(u64::from(partition.0)) + varint_len(encoded as u64) + encoded;
        if length > room {
            left_out += 1;
            continue;
        }
        if body_bytes + length > room {
            send(raft_frame(&gathered, body_bytes))?;
            gathered.clear();
            body_bytes = 0;
        }
        gathered.push((*partition, encoded, message));
        body_bytes += length;
    }
    if !gathered.is_empty() {
        send(raft_frame(&gathered, body_bytes))?;
    }
    Ok(left_out)
}

/// Encodes messages of known lengths straight into their frame, so that each entry is copied once.
fn raft_frame(messages: &[(PartitionId, usize, &PeerMessage)], body_bytes: usize) -> Bytes {
    let mut out = begin_frame(FrameType::RAFT, body_bytes);
    for (partition, encoded, message) in messages {
        partition.put(&mut out);
        put_varint(&mut out, *encoded as u64);
        message.put(&mut out);
    }
    out.into()
}

/// Decodes the body of a frame from [`raft_frames`]: pairs of partition and message, up to its end.
pub(super) fn read_raft(body: Bytes) -> Result<Vec<(PartitionId, PeerMessage)>, FrameError> {
    let error = |error| FrameError::Decode(FrameType::RAFT, error);
    let mut reader = Reader::new(body);
    let mut messages = Vec::new();
    while reader.remaining() > 0 {
        let partition = PartitionId::take(&mut reader).map_err(error)?;
        let bytes = Bytes::take(&mut reader).map_err(error)?;
        let message = PeerMessage::decode(&bytes).map_err(|error| FrameError::Raft(error.to_string()))?;
        messages.push((partition, message));
    }
    Ok(messages)
}

impl Body for Forward {
    const TYPE: FrameType = FrameType::FORWARD;

    fn put(&self, out: &mut Vec<u8>) {
        self.partition.put(out);
        self.term.put(out);
        self.oldest.put(out);
        self.first.put(out);
        put_varint(out, self.envelopes.len() as u64);
        for Envelope { origin, command } in &self.envelopes {
            origin.node.put(out);
            origin.ticket.put(out);
            command.put(out);
        }
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        let partition = Wire::take(reader)?;
        let term = Wire::take(reader)?;
        let oldest = Wire::take(reader)?;
        let first = Wire::take(reader)?;
        let count = reader.varint(registry::FORWARD_COMMANDS as u64)?;
        // No capacity is reserved: the peer may send a false count.
        let mut envelopes = Vec::new();
        for _ in 0..count {
            let origin = Origin { node: Wire::take(reader)?, ticket: Wire::take(reader)? };
            envelopes.push(Envelope { origin, command: Wire::take(reader)? });
        }
        Ok(Self { partition, term, oldest, first, envelopes })
    }
}

impl Body for ForwardAck {
    const TYPE: FrameType = FrameType::FORWARD_ACK;

    fn put(&self, out: &mut Vec<u8>) {
        self.partition.put(out);
        self.term.put(out);
        self.next.put(out);
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        Ok(Self { partition: Wire::take(reader)?, term: Wire::take(reader)?, next: Wire::take(reader)? })
    }
}

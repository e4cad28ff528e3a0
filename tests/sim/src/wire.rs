//! The connections between clients and nodes. They carry the real frames.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_client_core::client::StreamId;
use rove_core::command::Actor;
use rove_protocol::error::DecodeError;
use rove_protocol::frame::{FrameDecoder, RawFrame};
use rove_protocol::ids::{AccountId, ConversationId, NodeId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{AccountInfo, Alternative};
use rove_protocol::registry::StreamType;
use rove_protocol::wire::List;

use crate::rng::Rng;

/// Identifies a connection between a client and a node. Never reused.
pub type SessionId = u64;

/// Frames that a client has sent together.
#[derive(Debug, Clone)]
pub struct Frames {
    /// A simulated node checks no credentials.
    pub actor: Actor,
    pub stream: StreamId,
    pub kind: StreamType,
    pub frames: Vec<RawFrame>,
    /// Whether the node asks the accounts that these requests add for their consent.
    pub adds_strangers: bool,
}

#[derive(Debug, Clone)]
pub enum ToNode {
    Frames(Frames),
    /// The client has ended a stream.
    End(StreamId),
    Datagram(Bytes),
    /// The checker requests a linearizable read of a head.
    ReadHead(ConversationId, u64),
}

#[derive(Debug, Clone)]
pub enum ToClient {
    /// Whole frames.
    Frames(StreamId, Bytes),
    Datagram(Bytes),
    /// The answer to [`ToNode::ReadHead`]. `None` if the read failed.
    Head(u64, Option<Seq>),
}

impl ToNode {
    pub fn stream(&self) -> Option<StreamId> {
        match self {
            Self::Frames(Frames { stream, .. }) | Self::End(stream) => Some(*stream),
            Self::Datagram(_) | Self::ReadHead(..) => None,
        }
    }
}

impl ToClient {
    pub fn stream(&self) -> Option<StreamId> {
        if let Self::Frames(stream, _) = self { Some(*stream) } else { None }
    }
}

/// One direction of a connection. The frames of a stream keep their order, and streams overtake
/// each other.
#[derive(Debug, Default)]
pub struct Direction {
    /// When the last frames of each stream arrive.
    arrivals_us: BTreeMap<StreamId, u64>,
    /// No frames arrive before this time.
    pub held_until_us: u64,
}

impl Direction {
    /// Returns when a message arrives that could arrive at `at_us`.
    pub fn arrival_us(&mut self, stream: Option<StreamId>, at_us: u64) -> u64 {
        let Some(stream) = stream else { return at_us };
        let last_us = self.arrivals_us.entry(stream).or_default();
        *last_us = at_us.max(*last_us).max(self.held_until_us);
        *last_us
    }

    /// Returns when all frames have arrived.
    pub fn last_arrival_us(&self) -> u64 {
        self.arrivals_us.values().copied().max().unwrap_or_default()
    }
}

pub fn address(node: NodeId) -> String {
    node.to_string()
}

/// Returns the other nodes, starting with a random one.
pub fn alternatives(node: NodeId, all: impl Iterator<Item = NodeId>, rng: &mut Rng) -> List<Alternative> {
    let mut others: Vec<NodeId> = all.filter(|other| *other != node).collect();
    let first = rng.below(others.len() as u64);
    others.rotate_left(usize::try_from(first).unwrap_or(0));
    others.into_iter().map(|other| Alternative { address: address(other), region: String::new() }).collect()
}

pub fn handle(account: AccountId) -> String {
    format!("user{}", account.0)
}

/// Returns the account of a [`handle`].
pub fn account_of(handle: &str) -> Option<AccountInfo> {
    let account = AccountId(handle.strip_prefix("user")?.parse().ok()?);
    Some(AccountInfo { account, handle: handle.to_owned(), name: String::new() })
}

/// Splits the bytes that a client sends on a stream into its type and its frames.
#[derive(Debug)]
pub struct StreamDecoder {
    decoder: FrameDecoder,
    kind: Option<StreamType>,
}

impl Default for StreamDecoder {
    fn default() -> Self {
        Self { decoder: FrameDecoder::new(limits::FRAME), kind: None }
    }
}

impl StreamDecoder {
    pub fn kind(&self) -> Option<StreamType> {
        self.kind
    }

    /// Returns the type of the stream, and the frames that these bytes complete.
    pub fn feed(&mut self, bytes: &Bytes) -> Result<(StreamType, Vec<RawFrame>), DecodeError> {
        self.decoder.feed(bytes);
        if self.kind.is_none() {
            self.kind = self.decoder.next_varint()?.and_then(|kind| u32::try_from(kind).ok()).map(StreamType);
        }
        let frames = std::iter::from_fn(|| self.decoder.next_frame().transpose()).collect::<Result<_, _>>()?;
        Ok((self.kind.ok_or(DecodeError::Truncated)?, frames))
    }
}

//! The messages between thin and whole replicas. Each may be lost, late or repeated.

use bytes::Bytes;
use rove_protocol::ids::PartitionId;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    pub partition: PartitionId,
    pub body: Body,
}

/// The variants are on the wire, and keep their order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// Opens a stream of the results after an index, keeps it open, and acknowledges its bytes. The
    /// numbers of a node's streams rise, also over restarts.
    Follow {
        stream: u64,
        after: u64,
        received: u64,
    },
    Part(Part),
    /// The sender does not know the stream.
    Unknown {
        stream: u64,
    },
    /// The sender has applied the next entry of the stream, but does not have its result.
    Gone {
        stream: u64,
    },
    /// Asks a voter whether it is whole under this version of the member map.
    AskWhole {
        version: u64,
        round: u64,
    },
    /// The sender is whole, and stays so under the version that the question has named.
    Whole {
        round: u64,
        applied: u64,
        /// The sender keeps the results of all entries after this one.
        results_after: u64,
    },
}

/// A result, or a piece of a large one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub stream: u64,
    /// The bytes that the stream has carried before.
    pub offset: u64,
    pub after: u64,
    pub last: u64,
    /// The hash of the whole result. Only its last part has it.
    pub digest: Option<u64>,
    pub bytes: Bytes,
}

impl Message {
    /// Returns whether the message may be large. It then waits behind heartbeats and votes.
    pub fn is_bulk(&self) -> bool {
        // `Gone` must not overtake the parts before it.
        matches!(self.body, Body::Part(_) | Body::Gone { .. })
    }
}

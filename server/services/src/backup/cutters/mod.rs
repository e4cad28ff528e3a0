//! Other nodes cut the partitions whose history the owner of the backups lacks.
//!
//! 1. The owner asks every node which partitions it has whole, and
//!    [chooses](rove_core::backup::cutter) a *cutter* for each partition (`choose`).
//! 2. Each cutter captures its partitions. Only then does the owner capture the directory.
//! 3. A cutter offers the names of its chunks, and sends those that the repository lacks (`serve`).
//!
//! A cutter needs no access to the repository, and gets only the key that names objects.

mod choose;
mod serve;

use std::time::Duration;

use bytes::Bytes;
use rove_core::backup::{ChunkId, Cut, LogEnd, Previous};
use rove_core::versioned;
use rove_protocol::ids::PartitionId;
use rove_server_node::interconnect::{CallError, Pipe};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub(super) use self::choose::{Cutter, Terms, choose};
pub(super) use self::serve::serve;
use super::capture::After;
use super::manifest::Listed;
use super::source::Source;

/// The first byte of each message.
const VERSION: u8 = 1;

/// A message of the owner. Each gets one [`Reply`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Order {
    /// The first message. `alone` is that of the backup.
    Survey {
        alone: bool,
    },
    /// The second message.
    Capture {
        partitions: Vec<PartitionId>,
        names: [u8; 32],
        mb_per_s: u64,
    },
    Files {
        partition: PartitionId,
        after: After,
    },
    Cut {
        partition: PartitionId,
        previous: Previous,
        now_ms: u64,
    },
    /// Answers [`Reply::Offer`], with a flag for each chunk.
    Want(Vec<bool>),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Reply {
    Whole(Vec<(PartitionId, LogEnd)>),
    /// With the highest apply version of the partitions.
    Captured(u16),
    Files(Vec<Listed>),
    /// The cut goes on.
    Offer {
        chunks: Vec<ChunkId>,
        bytes: u64,
    },
    /// Another offer, or the end of the cut, follows without an order.
    Chunks(Vec<Bytes>),
    Cut(Cut),
    Failed(String),
}

/// One end of a pipe, for a thread that blocks. Its errors are texts for the operator.
struct Talk<'a> {
    pipe: Pipe,
    source: &'a Source<'a>,
}

impl Talk<'_> {
    fn send(&mut self, message: &impl Serialize, within: Duration) -> Result<(), String> {
        wait(self.source, self.pipe.send(versioned::encode(VERSION, message).into()), within)
    }

    fn next<T: DeserializeOwned>(&mut self, within: Duration) -> Result<T, String> {
        decode(&wait(self.source, self.pipe.next(), within)?)
    }
}

fn decode<T: DeserializeOwned>(message: &[u8]) -> Result<T, String> {
    versioned::decode(VERSION, message).map_err(|error| format!("it may run another release: {error}"))
}

fn wait<T>(
    source: &Source<'_>,
    work: impl Future<Output = Result<T, CallError>>,
    within: Duration,
) -> Result<T, String> {
    let done =
        source.block_on(async { tokio::time::timeout(within, work).await }).map_err(|error| error.to_string())?;
    done.map_err(|_| format!("it was silent for {} s", within.as_secs()))?.map_err(|error| error.to_string())
}

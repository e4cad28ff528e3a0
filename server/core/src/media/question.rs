//! The requests about files that a node sends to other nodes.

use bytes::Bytes;
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, NodeId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{Holding, Scope, Upload};
use crate::versioned;

const VERSION: u8 = 1;

/// A request about files. Each may be repeated. New variants go to the end; a node that does not
/// know a variant, or that fails, answers with no bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// Asks for the size that an upload was begun with. Answer: `Option<u64>`.
    Size { scope: Scope, account: AccountId, sha256: FileHash },
    /// Asks how much of an upload the node has synced. Answer: [`Holding`].
    Look(Upload),
    /// Makes the node copy an upload from the node `from`, from where its own part ends up to
    /// `goal`. It may answer before it has reached the goal. Answer: [`Holding`].
    Copy { upload: Upload, from: NodeId, goal: Holding },
    /// Makes the node complete an upload with its posted file of another scope. Answer:
    /// [`Holding`].
    Link { upload: Upload, from: Scope },
    /// Makes the node keep a complete upload as a file of its scope, because a post follows.
    /// Answer: [`Holding`].
    Hold(Upload),
    /// Makes the node delete an upload, unless it is held. Answer: `()`.
    Cancel { scope: Scope, account: AccountId, sha256: FileHash },
    /// Asks whether the node has a posted file. Answer: [`Holding`].
    Has { scope: Scope, file: FileRef },
    /// Asks for bytes of an upload; for [`Upload::copy_of`], first of the posted file. Answer: up
    /// to `length` bytes, as they are.
    Read { upload: Upload, offset: u64, length: u32 },
    /// Reports that the node's bytes of a posted file had the wrong hash. Answer: `()`.
    Suspect { scope: Scope, file: FileRef },
    /// Asks whether the node has copied the files of all partitions in which it votes. Answer:
    /// `bool`.
    Settled,
}

impl Question {
    pub fn encode(&self) -> Bytes {
        versioned::encode(VERSION, self).into()
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        versioned::decode(VERSION, bytes).ok()
    }
}

pub fn encode_answer(answer: &impl Serialize) -> Bytes {
    versioned::encode(VERSION, answer).into()
}

pub fn decode_answer<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    versioned::decode(VERSION, bytes).ok()
}

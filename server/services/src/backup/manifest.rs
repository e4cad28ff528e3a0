//! The manifest, which names everything in one backup, and the lists of files.

use std::collections::BTreeMap;
use std::ops::Range;

use rove_core::backup::Layer;
use rove_core::media::Scope;
use rove_protocol::file::FileRef;
use serde::{Deserialize, Serialize};

use super::key::ObjectId;

/// The version of the format. A release reads all versions up to its own. A new field that old
/// releases may ignore needs no new version.
pub(super) const FORMAT: u32 = 1;
/// The size of a piece of a file. It is a part of the format.
const PIECE: u32 = 4 << 20;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub(super) format: u32,
    /// The version of the program that wrote the backup.
    pub(super) release: String,
    pub(super) apply_version: u16,
    /// Whether the node had no majority.
    pub(super) alone: bool,
    /// The partitions of conversations, from partition 1 on.
    pub(super) partitions: Vec<Partition>,
    /// The pieces of the directory's database, in order.
    pub(super) directory: Vec<ObjectId>,
    /// Chunks of [`Listed`] files.
    pub(super) file_lists: Vec<ObjectId>,
    /// The size of the partitions' rows and of the directory, without compression.
    pub(super) state_bytes: u64,
    pub(super) files: u64,
    pub(super) file_bytes: u64,
    /// Files that rows name, but that could not be read.
    pub(super) missing_files: u64,
    /// The configuration, in TOML.
    pub(super) settings: String,
    /// The files that the configuration names, in base64.
    pub(super) settings_files: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Partition {
    pub(super) layers: Vec<Layer>,
    pub(super) chunks: Vec<ObjectId>,
    /// Those of `chunks` that a thin replica must read. Only a cluster with thin replicas lists
    /// them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) unlayered: Option<Vec<ObjectId>>,
}

impl Manifest {
    /// Returns the chunks without which nothing can be restored.
    pub(super) fn state_chunks(&self) -> impl Iterator<Item = ObjectId> {
        self.partitions.iter().flat_map(|partition| &partition.chunks).chain(&self.directory).copied()
    }

    /// Returns the chunks that the manifest names. The lists among them name the pieces of files.
    pub(super) fn chunks(&self) -> impl Iterator<Item = ObjectId> {
        self.state_chunks().chain(self.file_lists.iter().copied())
    }
}

/// An entry in a list of files.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Listed {
    pub(super) scope: Scope,
    pub(super) file: FileRef,
}

impl Listed {
    pub(super) fn encode(self) -> Vec<u8> {
        // Cannot fail: the vector grows.
        postcard::to_allocvec(&self).unwrap_or_default()
    }

    pub(super) fn decode_all(mut list: &[u8]) -> Option<Vec<Self>> {
        let mut files = Vec::new();
        while !list.is_empty() {
            let (listed, rest) = postcard::take_from_bytes(list).ok()?;
            files.push(listed);
            list = rest;
        }
        Some(files)
    }
}

/// Returns the bytes of each piece of a file.
pub(super) fn pieces(file: FileRef) -> impl Iterator<Item = Range<u64>> {
    let piece = u64::from(PIECE);
    (0..file.size.div_ceil(piece)).map(move |number| number * piece..file.size.min((number + 1) * piece))
}

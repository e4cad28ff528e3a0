//! Cuts the rows of a partition into chunks, so that new messages change few of them.
//!
//! Two rules keep old chunks the same:
//!
//! 1. A hash of a row's key decides whether a chunk ends after the row. So a changed row changes
//!    only its own chunk.
//! 2. Events are divided into *layers* by their message id, and each layer has its own chunks. The
//!    events since the last backup form a new layer. Without layers, each conversation with a new
//!    message would change a chunk of old ones.
//!
//! Layers affect only the size of a backup. Each backup names all its chunks, and a restore reads
//! them in any order.
//!
//! A chunk has the format of a snapshot's chunk: each row is `length of the key (4) | length of the
//! value (4) | key | value`, and the key does not contain the partition.

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, Seq};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::map::{Chunk, ChunkId, Run, Runs};
use crate::conversation::read::{self, Age};

/// A chunk ends at this multiple of the average size in any case. 2 % of the chunks get so large.
const LARGEST: usize = 4;
/// Limit of layers. Each has an open chunk in memory.
pub(super) const LAYERS: usize = 32;
/// The newest layer grows until it has this size, so that a quiet server needs few objects.
const SMALL_LAYER: u64 = 32 << 10;
/// A layer is merged with all newer ones when they are this many times as large. So an event is
/// written again each time that the history after it has grown fourfold.
const MERGE_RATIO: u64 = 3;
/// Limit of the entries in [`Cutter::starts`]: about 30 MB. Beyond it, backups are only larger.
const STARTS: usize = 1 << 19;

/// Stores a chunk, and returns its name. `None` ends the cut.
pub type Emit<'a> = &'a mut dyn FnMut(&[u8]) -> Option<ChunkId>;

/// Sizes in bytes. A model uses smaller ones.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sizes {
    /// The average chunk of a layer.
    pub(super) layer_chunk: usize,
    /// The average chunk of the rows that change often, such as those of members.
    pub(super) current_chunk: usize,
    /// Limit of the runs of a partition. Beyond it, each backup reads the partition in full.
    pub(super) runs: usize,
}

impl Sizes {
    /// With 256 KiB, a deleted message changes little, and ten million messages are about ten
    /// thousand objects. 64 MiB are about two million runs. A conversation has one in each layer
    /// with its events.
    pub(super) const REAL: Self = Self { layer_chunk: 256 << 10, current_chunk: 64 << 10, runs: 64 << 20 };
}

/// The events after the layer before, up to a message id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Layer {
    pub until: u64,
    pub bytes: u64,
}

/// Returns whether a chunk of `filled` bytes ends after its last row, which has `size` bytes.
pub fn ends_chunk(key: &[u8], size: usize, filled: usize, average: usize) -> bool {
    filled >= LARGEST * average || xxh3_64(key) % (average as u64) < size as u64
}

/// Returns the ends of the layers for a state whose newest event is `newest`.
pub(super) fn plan(previous: &[Layer], newest: u64) -> Vec<u64> {
    // After a restore, the state may be older than the last backup.
    let mut layers: Vec<Layer> = previous.iter().copied().take_while(|layer| layer.until <= newest).collect();
    layers.pop_if(|last| last.bytes < SMALL_LAYER);
    let newer = |at: usize| layers[at + 1..].iter().map(|layer| layer.bytes).sum::<u64>();
    let merged = (0..layers.len()).find(|at| newer(*at) >= layers[*at].bytes.saturating_mul(MERGE_RATIO));
    // The merged layers become a part of the new one.
    layers.truncate(merged.unwrap_or(layers.len()).min(LAYERS - 1));
    layers.iter().map(|layer| layer.until).chain([newest]).collect()
}

/// Puts rows into chunks, and records the runs of these and of the kept chunks.
pub(super) struct Cutter<'a> {
    sizes: Sizes,
    emit: Emit<'a>,
    is_refused: bool,
    layers: Vec<Layer>,
    /// The kept chunks, and then the new ones. An open chunk has no name yet.
    chunks: Vec<Chunk>,
    /// The open chunk of each layer, and then that of all other rows: its position and its rows.
    open: Vec<(usize, Vec<u8>)>,
    /// The seqs at which conversations enter a layer other than the oldest. Only a full read knows
    /// them.
    starts: Option<BTreeMap<(ConversationId, Seq), usize>>,
    /// The conversation and the layer of the last event.
    last: Option<(ConversationId, usize)>,
    /// `None` if the runs have exceeded their limit.
    runs: Option<[Runs; 3]>,
    section: usize,
    /// The run of the last row, which ends with the key of that row.
    run: Option<Run>,
}

/// The layers that have rows, and the fields of the same names in [`Cutter`].
pub(super) struct Finished {
    pub(super) layers: Vec<Layer>,
    pub(super) chunks: Vec<Chunk>,
    pub(super) runs: Option<[Runs; 3]>,
}

impl<'a> Cutter<'a> {
    pub(super) fn new(sizes: Sizes, ends: &[u64], is_full: bool, emit: Emit<'a>) -> Self {
        Self {
            sizes,
            emit,
            is_refused: false,
            layers: ends.iter().map(|until| Layer { until: *until, bytes: 0 }).collect(),
            chunks: Vec::new(),
            open: vec![(0, Vec::new()); ends.len() + 1],
            starts: is_full.then(BTreeMap::new),
            last: None,
            runs: Some(Default::default()),
            section: 0,
            run: None,
        }
    }

    pub(super) fn is_refused(&self) -> bool {
        self.is_refused
    }

    /// Keeps an old chunk, unless its layer is merged into the new one. Returns its position.
    pub(super) fn keep(&mut self, chunk: Chunk) -> Option<usize> {
        if let Some(until) = chunk.until {
            let (_, older) = self.layers.split_last_mut()?;
            older.iter_mut().find(|layer| layer.until == until)?.bytes += chunk.bytes;
        }
        self.chunks.push(chunk);
        Some(self.chunks.len() - 1)
    }

    /// Begins a range of [`read::events_first`].
    pub(super) fn begin(&mut self, section: usize) {
        self.end_run();
        self.section = section;
    }

    /// Passes the run of a kept chunk. The open chunk of its layer ends, as in a full read.
    pub(super) fn pass(&mut self, run: &Run) {
        self.end_run();
        self.record(run);
        self.end_chunk(self.chunks[run.chunk].until.map_or(self.layers.len(), |until| self.layer_at(until)));
    }

    /// Adds the next row. `earlier` returns the end of the layer that had its key.
    pub(super) fn add(&mut self, key: &[u8], value: &[u8], earlier: impl FnOnce() -> Option<u64>) {
        let layer = self.layer_of(read::age(key, value), earlier);
        let (at, average) =
            layer.map_or((self.layers.len(), self.sizes.current_chunk), |layer| (layer, self.sizes.layer_chunk));
        if self.open[at].1.is_empty() {
            self.open[at].0 = self.chunks.len();
            let until = self.layers.get(at).map(|layer| layer.until);
            self.chunks.push(Chunk { id: ChunkId::default(), until, bytes: 0 });
        }
        self.extend_run(key, self.open[at].0, layer.is_some());
        let key = key.get(2..).unwrap_or_default();
        let rows = &mut self.open[at].1;
        for part in [key, value] {
            // Cannot fail: a row is smaller than a log entry.
            rows.extend(u32::try_from(part.len()).unwrap_or(u32::MAX).to_be_bytes());
        }
        rows.extend_from_slice(key);
        rows.extend_from_slice(value);
        if ends_chunk(key, 8 + key.len() + value.len(), rows.len(), average) {
            self.end_chunk(at);
        }
    }

    /// Ends all chunks. Returns `None` if a chunk was refused.
    pub(super) fn finish(mut self) -> Option<Finished> {
        self.end_run();
        (0..self.open.len()).for_each(|at| self.end_chunk(at));
        self.layers.retain(|layer| layer.bytes > 0);
        self.runs.iter_mut().flatten().for_each(Runs::shrink);
        (!self.is_refused).then_some(Finished { layers: self.layers, chunks: self.chunks, runs: self.runs })
    }

    fn end_chunk(&mut self, at: usize) {
        let (chunk, rows) = &mut self.open[at];
        if rows.is_empty() || self.is_refused {
            return;
        }
        let chunk = &mut self.chunks[*chunk];
        let bytes = rows.len() as u64;
        match (self.emit)(rows) {
            Some(id) => (chunk.id, chunk.bytes) = (id, bytes),
            None => self.is_refused = true,
        }
        if let Some(layer) = self.layers.get_mut(at) {
            layer.bytes += bytes;
        }
        rows.clear();
    }

    /// The keys of a layer end with a number. A run ends where the rest differs, so that the next
    /// event of a conversation is outside of all runs.
    fn extend_run(&mut self, key: &[u8], chunk: usize, is_in_layer: bool) {
        let is_numbered_alike = |last: &[u8]| {
            last.split_last_chunk::<8>().map(|(rest, _)| rest) == key.split_last_chunk::<8>().map(|(rest, _)| rest)
        };
        match &mut self.run {
            Some(run) if run.chunk == chunk && (!is_in_layer || is_numbered_alike(&run.keys.end)) => {
                key.clone_into(&mut run.keys.end);
            }
            _ => {
                self.end_run();
                self.run = Some(Run { keys: key.to_vec()..key.to_vec(), chunk });
            }
        }
    }

    fn end_run(&mut self) {
        if let Some(mut run) = self.run.take() {
            // This is the next possible key.
            run.keys.end.push(0);
            self.record(&run);
        }
    }

    fn record(&mut self, run: &Run) {
        let section = self.section;
        let limit = self.sizes.runs;
        self.runs
            .take_if(|runs| runs[section].push(run).is_none() || runs.iter().map(Runs::bytes).sum::<usize>() > limit);
    }

    fn layer_at(&self, id: u64) -> usize {
        self.layers.partition_point(|layer| layer.until < id).min(self.layers.len() - 1)
    }

    fn layer_of(&mut self, age: Age, earlier: impl FnOnce() -> Option<u64>) -> Option<usize> {
        match age {
            Age::Event { conversation, seq, id } => {
                let layer = self.layer_at(id.0);
                let enters = self.last.replace((conversation, layer)) != Some((conversation, layer));
                if let Some(starts) = self.starts.as_mut().filter(|starts| enters && layer > 0 && starts.len() < STARTS)
                {
                    starts.insert((conversation, seq), layer);
                }
                Some(layer)
            }
            Age::Like { conversation, seq } => Some(match &self.starts {
                Some(starts) => {
                    let start = starts.range((conversation, Seq(0))..=(conversation, seq)).next_back();
                    start.map_or(0, |(_, layer)| *layer)
                }
                None => self.layer_at(earlier().unwrap_or(u64::MAX)),
            }),
            Age::Unknown => None,
        }
    }
}

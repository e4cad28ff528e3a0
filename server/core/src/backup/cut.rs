//! Cuts a partition for a backup, and reads only the rows of the chunks that have changed.
//!
//! A chunk is *kept* if no key of its runs was written, the previous backup has it, and its layer
//! is not merged. A gap between the runs of kept chunks is read if it has a written key, or a run
//! of another chunk. Without a [`Basis`], the whole partition is one such gap.

use std::collections::BTreeSet;

use rove_protocol::ids::{MessageId, PartitionId};
use serde::{Deserialize, Serialize};

use super::chunks::{Cutter, Emit, Finished, Layer, Sizes, plan};
use super::map::{Basis, Chunk, ChunkId, ChunkMap, Run};
use crate::conversation::{ReadError, read};
use crate::store::StateRead;

/// The interval of full reads. A week: at ten million accounts, one takes hours. It limits how long
/// a fault in the record of written keys could last, and it joins small chunks.
pub(super) const FULL_READ_MS: u64 = 7 * 24 * 3_600_000;

/// The layers and chunks of a partition in the previous backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Previous {
    pub layers: Vec<Layer>,
    /// The chunks that the new backup may keep. An empty list demands a full read.
    pub chunks: Vec<ChunkId>,
}

/// A partition in a new backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cut {
    pub layers: Vec<Layer>,
    /// The chunks of the previous backup that stay. They were not read.
    pub kept: Vec<ChunkId>,
    /// The chunks that were read and emitted. With `kept`, they have each row once.
    pub read: Vec<ChunkId>,
    /// The kept and read chunks outside of the layers. The others have only rows of history.
    pub unlayered: Vec<ChunkId>,
    pub kept_bytes: u64,
    pub read_bytes: u64,
    /// True if the cut has read all rows of the partition, and not only the changed ones.
    pub is_full: bool,
}

/// Cuts the rows of a partition into chunks. `emit` gets each chunk that was read, and returns its
/// name. `now_ms` decides whether a full read is due.
///
/// Returns the cut, and the map for the next [`Basis`] unless it is too large. Returns `None` as
/// soon as `emit` does.
pub fn cut_partition(
    (store, partition): (&impl StateRead, PartitionId),
    (previous, basis): (&Previous, Option<&Basis>),
    now_ms: u64,
    emit: Emit<'_>,
) -> Result<Option<(Cut, Option<ChunkMap>)>, ReadError> {
    cut_in(Sizes::REAL, (store, partition), (previous, basis), now_ms, emit)
}

pub(super) fn cut_in(
    sizes: Sizes,
    (store, partition): (&impl StateRead, PartitionId),
    (previous, basis): (&Previous, Option<&Basis>),
    now_ms: u64,
    emit: Emit<'_>,
) -> Result<Option<(Cut, Option<ChunkMap>)>, ReadError> {
    let newest = MessageId::last(read::partition(store, partition)?.map_or(0, |row| row.last_hi));
    let is_recent = |basis: &&Basis| now_ms.checked_sub(basis.map.read_ms).is_some_and(|age| age < FULL_READ_MS);
    let basis = if previous.chunks.is_empty() { None } else { basis.filter(is_recent) };
    let is_full = basis.is_none();
    let empty = Basis::default();
    let basis = basis.unwrap_or(&empty);
    let old = &basis.map;
    let stored = previous.chunks.iter().collect::<BTreeSet<_>>();

    let mut cutter = Cutter::new(sizes, &plan(&previous.layers, newest.0), is_full, emit);
    let keep = |(chunk, is_unchanged): (&Chunk, bool)| {
        if is_unchanged && stored.contains(&chunk.id) { cutter.keep(*chunk) } else { None }
    };
    // For each old chunk, its new position if it is kept.
    let kept: Vec<Option<usize>> = old.chunks.iter().zip(basis.unchanged()).map(keep).collect();

    for (section, (from, to)) in read::events_first(partition).into_iter().enumerate() {
        let mut runs = old.runs[section].cursor();
        let mut earlier = old.runs[section].cursor();
        let mut gap = from;
        let mut has_rows = is_full;
        let mut is_written = basis.is_written();
        cutter.begin(section);
        loop {
            let next = match runs.advance() {
                Some(Run { keys, chunk }) => {
                    let Some(chunk) = kept[*chunk] else {
                        has_rows = true;
                        continue;
                    };
                    Some(Run { keys: keys.clone(), chunk })
                }
                None => None,
            };
            let end = next.as_ref().map_or(&to, |run| &run.keys.start);
            if has_rows || is_written(&gap, end) {
                store.scan(&gap, end, false, &mut |key, value| {
                    cutter.add(key, value, || earlier.find(key).and_then(|chunk| old.chunks[chunk].until));
                    !cutter.is_refused()
                })?;
            }
            if let Some(run) = &next {
                cutter.pass(run);
            }
            if cutter.is_refused() {
                return Ok(None);
            }
            let Some(run) = next else { break };
            (gap, has_rows) = (run.keys.end, false);
        }
    }

    let Some(Finished { layers, chunks, runs }) = cutter.finish() else { return Ok(None) };
    let (kept, read) = chunks.split_at(kept.iter().flatten().count());
    let ids = |chunks: &[Chunk]| chunks.iter().map(|chunk| chunk.id).collect();
    let [kept_bytes, read_bytes] = [kept, read].map(|chunks| chunks.iter().map(|chunk| chunk.bytes).sum());
    let unlayered = chunks.iter().filter(|chunk| chunk.until.is_none()).map(|chunk| chunk.id).collect();
    let cut = Cut { layers, kept: ids(kept), read: ids(read), unlayered, kept_bytes, read_bytes, is_full };
    let read_ms = if is_full { now_ms } else { old.read_ms };
    Ok(Some((cut, runs.map(|runs| ChunkMap { read_ms, chunks, runs }))))
}

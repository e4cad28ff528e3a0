//! Writes the rows of the partitions: first those of this node, then those of all cutters at once.

use std::collections::VecDeque;

use rove_core::backup::{ChunkId, Cut, Previous};
use rove_protocol::ids::PartitionId;

use super::Writer;
use crate::backup::BackupError;
use crate::backup::capture::Captured;
use crate::backup::cutters::{Cutter, Order, Reply};
use crate::backup::key::ObjectId;
use crate::backup::manifest::{Manifest, Partition};

/// A partition that is being cut.
struct Cutting {
    partition: PartitionId,
    previous: Previous,
    lists_unlayered: bool,
}

impl Writer<'_, '_> {
    pub(super) fn partitions(
        &mut self,
        (captured, own): (&Captured<'_>, &[PartitionId]),
        cutters: Vec<Cutter<'_>>,
        earlier: &Manifest,
    ) -> Result<(), BackupError> {
        let count = self.manifest.partitions.len();
        let now_ms = self.summary.time_ms;
        for partition in own.iter().copied() {
            self.begin(format!("copying partition {partition} of {count}"));
            let mut cutting = self.cutting(partition, earlier, !cutters.is_empty());
            loop {
                let cut = captured.cut((partition, &cutting.previous, now_ms), |chunk| self.chunk(chunk))?;
                if self.take(&mut cutting, cut)? {
                    break;
                }
            }
        }
        // Each cutter reads on while the others have their turn.
        let mut turns = VecDeque::new();
        for cutter in cutters {
            turns.extend(self.order_next(cutter, earlier)?);
        }
        while let Some((mut cutter, mut cutting)) = turns.pop_front() {
            self.begin(format!("copying partition {} of {count} from node {}", cutting.partition, cutter.node));
            match cutter.reply()? {
                Reply::Offer { chunks, bytes } => self.fetch(&mut cutter, &chunks, bytes)?,
                Reply::Cut(cut) => {
                    if self.take(&mut cutting, cut)? {
                        turns.extend(self.order_next(cutter, earlier)?);
                        continue;
                    }
                    self.order(&mut cutter, &cutting)?;
                }
                _ => return Err(cutter.unexpected()),
            }
            turns.push_back((cutter, cutting));
        }
        Ok(())
    }

    /// The partition is read in full if a chunk of the earlier backup is missing.
    fn cutting(&self, partition: PartitionId, earlier: &Manifest, lists_unlayered: bool) -> Cutting {
        let known = earlier.partitions.get(usize::from(partition.0) - 1);
        let Partition { layers, mut chunks, .. } = known.cloned().unwrap_or_default();
        if self.request.repair || !chunks.iter().all(|id| self.existing.contains(id)) {
            chunks.clear();
        }
        let previous = Previous { layers, chunks: chunks.into_iter().map(Into::into).collect() };
        Cutting { partition, previous, lists_unlayered }
    }

    fn order_next<'c>(
        &self,
        mut cutter: Cutter<'c>,
        earlier: &Manifest,
    ) -> Result<Option<(Cutter<'c>, Cutting)>, BackupError> {
        let Some(partition) = cutter.partitions.pop() else { return Ok(None) };
        let cutting = self.cutting(partition, earlier, true);
        self.order(&mut cutter, &cutting).map(|()| Some((cutter, cutting)))
    }

    fn order(&self, cutter: &mut Cutter<'_>, Cutting { partition, previous, .. }: &Cutting) -> Result<(), BackupError> {
        cutter.order(&Order::Cut { partition: *partition, previous: previous.clone(), now_ms: self.summary.time_ms })
    }

    /// Writes the offered chunks that the repository lacks. The cutter keeps the pace.
    fn fetch(&mut self, cutter: &mut Cutter<'_>, offered: &[ChunkId], bytes: u64) -> Result<(), BackupError> {
        let wanted = offered.iter().map(|id| self.lacks((*id).into())).collect::<Result<Vec<_>, _>>()?;
        let ids: Vec<ObjectId> =
            offered.iter().zip(&wanted).filter(|(_, is_wanted)| **is_wanted).map(|(id, _)| (*id).into()).collect();
        cutter.order(&Order::Want(wanted))?;
        let Reply::Chunks(contents) = cutter.reply()? else { return Err(cutter.unexpected()) };
        // A name promises its content to all later backups.
        if !contents.iter().map(|content| self.repository.key.name_of_chunk(content)).eq(ids.iter().copied()) {
            return Err(cutter.unexpected());
        }
        for (id, content) in ids.into_iter().zip(contents) {
            self.summary.fetched_bytes += content.len() as u64;
            if !self.existing.contains(&id) {
                self.put(id, &content, true)?;
            }
        }
        self.progress.bytes += bytes;
        self.source.check(self.request.alone)
    }

    /// Adds a cut to the manifest. Returns false if a kept chunk is damaged: the partition must
    /// then be read in full.
    fn take(&mut self, cutting: &mut Cutting, cut: Cut) -> Result<bool, BackupError> {
        self.summary.read_bytes += cut.read_bytes;
        self.summary.full_read |= cut.is_full;
        let mut is_damaged = false;
        for id in &cut.kept {
            is_damaged |= self.lacks((*id).into())?;
        }
        if is_damaged {
            cutting.previous.chunks.clear();
            return Ok(false);
        }
        self.manifest.state_bytes += cut.kept_bytes + cut.read_bytes;
        let chunks = cut.kept.into_iter().chain(cut.read).map(Into::into).collect();
        let unlayered = cutting.lists_unlayered.then(|| cut.unlayered.into_iter().map(Into::into).collect());
        self.manifest.partitions[usize::from(cutting.partition.0) - 1] =
            Partition { layers: cut.layers, chunks, unlayered };
        Ok(true)
    }
}

//! The cutter's side: follows the orders of an owner.

use std::time::Duration;

use bytes::Bytes;
use rove_core::backup::ChunkId;
use rove_server_node::interconnect::Pipe;
use rove_server_node::storage::stores::Stores;

use super::{Order, Reply, Talk};
use crate::backup::BackupError;
use crate::backup::capture::{Captured, Pace};
use crate::backup::key::Names;
use crate::backup::source::Source;

/// The chunks of one offer. They wait in memory. 4 MiB make the round trip of an offer negligible.
const OFFER_BYTES: usize = 4 << 20;
/// How long the owner may be silent. It copies the files and its own partitions first, which takes
/// hours in a first backup. A lost connection ends the wait at once.
const ORDER_WITHIN: Duration = Duration::from_secs(48 * 3_600);

/// Returns when the owner has dropped its end of the pipe, or after an error.
pub(in crate::backup) fn serve(source: &Source<'_>, stores: &Stores, pipe: Pipe) {
    let mut owner = Owner(Talk { pipe, source });
    if let Err(error) = follow(&mut owner, source, stores) {
        // The owner reports the error, unless it is gone.
        _ = owner.send(&Reply::Failed(error.to_string()));
    }
}

struct Owner<'a>(Talk<'a>);

impl Owner<'_> {
    fn next(&mut self) -> Result<Order, BackupError> {
        self.0.next(ORDER_WITHIN).map_err(BackupError::Source)
    }

    fn send(&mut self, reply: &Reply) -> Result<(), BackupError> {
        self.0.send(reply, ORDER_WITHIN).map_err(BackupError::Source)
    }

    /// Offers chunks, and sends those that the owner wants.
    fn offer(&mut self, chunks: Vec<(ChunkId, Bytes)>) -> Result<(), BackupError> {
        let bytes = chunks.iter().map(|(_, content)| content.len() as u64).sum();
        self.send(&Reply::Offer { chunks: chunks.iter().map(|(id, _)| *id).collect(), bytes })?;
        let Order::Want(wanted) = self.next()? else { return Err(unexpected()) };
        let wanted = chunks.into_iter().zip(wanted).filter(|(_, is_wanted)| *is_wanted);
        self.send(&Reply::Chunks(wanted.map(|((_, content), _)| content).collect()))
    }
}

fn unexpected() -> BackupError {
    BackupError::Source("the question comes at the wrong time".to_owned())
}

fn follow(owner: &mut Owner<'_>, source: &Source<'_>, stores: &Stores) -> Result<(), BackupError> {
    let Order::Survey { alone } = owner.next()? else { return Err(unexpected()) };
    source.check(alone)?;
    owner.send(&Reply::Whole(stores.whole(alone).map_err(BackupError::Source)?))?;

    let Order::Capture { partitions, names, mb_per_s } = owner.next()? else { return Err(unexpected()) };
    if !alone {
        source.catch_up_conversations(&partitions)?;
    }
    let snapshot = stores.state.snapshot_for_backup(&partitions);
    let captured = Captured::new(&snapshot, stores, &partitions, alone)?;
    owner.send(&Reply::Captured(captured.apply_version()?))?;

    let names = Names::of(names);
    let mut pace = Pace::new(mb_per_s);
    loop {
        match owner.next()? {
            Order::Files { partition, after } => owner.send(&Reply::Files(captured.files(partition, after)?))?,
            Order::Cut { partition, previous, now_ms } => {
                let mut waiting = Vec::new();
                let mut bytes = 0;
                let cut = captured.cut((partition, &previous, now_ms), |content| {
                    let id = names.of_chunk(content);
                    waiting.push((id.into(), Bytes::copy_from_slice(content)));
                    bytes += content.len();
                    if bytes >= OFFER_BYTES {
                        bytes = 0;
                        owner.offer(std::mem::take(&mut waiting))?;
                    }
                    pace.wait(content.len() as u64);
                    source.check(alone).map(|()| id)
                })?;
                owner.offer(waiting)?;
                owner.send(&Reply::Cut(cut))?;
            }
            Order::Survey { .. } | Order::Capture { .. } | Order::Want(_) => return Err(unexpected()),
        }
    }
}

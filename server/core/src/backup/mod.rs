//! The decisions about backups: what a backup contains, and what a restore must correct.
//!
//! - [`cut_partition`] cuts the rows of a partition into chunks. A backup stores each chunk under a
//!   hash of its content, so it writes only the chunks that have changed.
//! - [`Written`] and a [`ChunkMap`] form a [`Basis`], with which it also reads only those chunks.
//! - [`cutter`] chooses the replica that cuts, if the history is spread.
//! - [`Unapplied`] adds the end of the log to the state of a node that has lost its cluster.
//! - [`journal`] keeps a restore from giving access back.
//! - [`reconcile`] makes a restored directory agree with the restored partitions.
//! - [`Policy`] and [`due_ms`] are the schedule, and [`Rereading`] that of the checks for damage.
//! - [`Memory`] is what a cluster remembers of its backups.

mod chunks;
mod cut;
mod cutters;
pub mod journal;
mod keys;
mod map;
mod memory;
mod policy;
mod reconcile;
mod rereading;
#[cfg(test)]
mod tests;
mod unapplied;
mod written;

pub use chunks::{Emit, Layer, ends_chunk};
pub use cut::{Cut, Previous, cut_partition};
pub use cutters::{LogEnd, cutter};
pub use map::{Basis, ChunkId, ChunkMap};
pub use memory::{MISSED, Memory, Standing, Writer};
pub use policy::Policy;
pub use reconcile::{Blocked, ReconcileError, reconcile};
pub use rereading::Rereading;
pub use unapplied::Unapplied;
pub use written::Written;

/// The longest wait after a failed backup. 5 minutes: a short outage of the store costs little, and
/// a lasting one does not keep the node busy.
const RETRY_MS: u64 = 5 * 60 * 1_000;

/// Returns the time of the next backup. `last_ms` is the time of the newest backup, or of the
/// setup. `failed_ms` is the end of the last attempt, if it has failed.
pub fn due_ms(last_ms: u64, failed_ms: Option<u64>, every_ms: u64, now_ms: u64) -> u64 {
    // A backup from the future means that a clock was wrong. It must not stop the schedule.
    let regular = if last_ms > now_ms.saturating_add(every_ms) { now_ms } else { last_ms.saturating_add(every_ms) };
    failed_ms
        .filter(|failed_ms| *failed_ms <= now_ms)
        .map_or(regular, |failed_ms| regular.max(failed_ms.saturating_add(every_ms.min(RETRY_MS))))
}

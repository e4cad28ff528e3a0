//! The data that a node keeps on disk: the Raft log, the conversation state and the directory.
//!
//! The three stores share no file, batch or lock (decision "Separate log and state").

pub mod access_changes;
pub mod background;
pub mod damaged;
pub mod directory;
pub mod formation;
mod installed;
pub mod memory;
pub mod notes;
pub mod private;
pub mod quarantine;
pub mod raft_log;
pub mod refusal;
pub mod runs;
pub mod space;
pub mod state;
pub mod stores;
pub mod watermark;

/// The advice for a damaged or outdated disk. Error messages end with it. It never suggests a
/// backup for a node of a cluster: an old disk has forgotten what the node acknowledged, so the
/// other nodes refuse it.
pub(crate) const REBUILD: &str = "in a cluster, start this node with an empty data_dir and run \
                                  `rove-server cluster replace` on another node; without a cluster, \
                                  restore a backup with `rove-server restore`";

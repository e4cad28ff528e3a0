//! The engine runs the partitions of one node: its threads, its disks, and the [`Node`] handle for
//! the rest of the server.
//!
//! The node core, [`rove_core::node`], makes every decision about the partitions. The engine gives
//! it events and carries out its actions. The core gives work to the writers in *rounds*.
//!
//! ```text
//!  callers ──propose──▶ driver ──round──▶ log writer (raft-engine)
//!                        │  ▲ ▲                │
//!                        │  │ └───written──────┘
//!                    committed └──applied──────────────────────┐
//!                        ├─────▶ state writers (RocksDB) ──────┤──▶ answers, events
//!                        └─────▶ directory writer (SQLite) ────┘──▶ answers, revocations
//! ```
//!
//! The path of a command:
//!
//! 1. A caller proposes it through [`Node`]. During an election, it waits in the partition's queue.
//!    It is rejected if the queue is full, or if there has been no leader for 1.5 s; clients then
//!    send it again after a backoff.
//! 2. The driver gives it to the core. The driver never waits for a disk. The writers and the
//!    replica thread run it in turns (`turns.rs`), so no thread wakes only to pass work on.
//! 3. The log writer writes the new entries of all partitions with one sync.
//! 4. When an entry is committed, a state writer or the directory writer applies it. Then that
//!    writer answers the caller and publishes the effects.
//!
//! Rules:
//!
//! - **Every channel is bounded.** The core has a fixed number of rounds in progress, so the driver
//!   never blocks, and it always reads the writers' reports.
//! - **Batches form by themselves.** Work that arrives while a stage is busy becomes its next
//!   batch. A busy node also lets its commands gather for some milliseconds.
//! - **The channels on the path of a post are tokio's**, also between threads. Their receivers
//!   sleep at once. Those of crossbeam first call `sched_yield`, two or three times for each post.
//! - **A thread that fails or panics stops the node.** [`NodeRunner::failed`] resolves and the
//!   process ends. Every acknowledged command is in the log.

mod clock;
mod config;
mod crash_points;
mod dedicated_runtime;
mod driver;
mod error;
mod files;
mod handle;
mod handover;
mod history;
pub mod layout;
mod lease;
mod linearizable;
mod listeners;
mod members;
mod peers;
mod policy;
mod proposals;
mod raft_logger;
mod read_pool;
mod sinks;
mod snapshots;
mod start;
pub mod stats;
mod stores;
mod supervisor;
#[cfg(test)]
mod tests;
mod turns;
mod vitals;
mod workers;

pub use clock::Clock;
pub use config::{DEFAULT_PARTITIONS, EraseWithin, KEPT_FOR_PEERS, KEPT_LOG_MIB, MAX_PARTITIONS, NodeConfig};
pub use dedicated_runtime::DedicatedRuntime;
pub use error::{CallError, FatalError, ProposeError, StartError};
pub use handle::{Node, NodeRunner};
pub use handover::MoveError;
pub use peers::{NoPeers, PeerInbox, PeerMail, Peers, inbox};
pub use proposals::LogCommand;
pub use sinks::{DirectorySink, EffectSink, NoSink, Sinks};
pub use start::Opened;
pub use stats::{NodeStats, PartitionStats, Role};

//! Cluster membership, health checks, draining, and the duties of this node.
//!
//! - `keeper` keeps the member map: it saves each new map, and passes it to the transport and to
//!   the Raft groups.
//! - `confirmation` asks the other nodes whether the data directory is an old copy, before the
//!   replicas start.
//! - `change` adds, replaces and removes nodes for an operator, and `status` reports the progress.
//!   `admission` adds the nodes that have joined with a token, and `removal` completes a removal.
//! - `spread` lets the nodes drop the history of the partitions in which they do not vote.
//! - `nodes` queries the status of every other node once a second. `report` defines the messages,
//!   and `notes` their texts for operators.
//! - `waiting` reports what the node waits for, until it has joined.
//! - `duties` hands over leaderships: to spread them evenly over the nodes, and if this node
//!   drains, is degraded, has a wrong clock or an almost full disk. It also asks sessions to move
//!   if this node cannot take their posts.
//! - `health` says whether this node is ready and alive, and why not.
//! - `drain` moves all leaderships and sessions to other nodes, so that the operator can stop this
//!   one.
//! - `leaving` limits how fast sessions are asked to reconnect to other nodes.
//! - `opening` keeps a node closed for clients while the apply version is too low.
//! - `raising` raises the apply version after an upgrade of all nodes.
//! - `addresses` remembers the nodes that have moved, and `time` the time of this one.

pub mod addresses;
mod admission;
pub mod calls;
pub mod change;
pub mod confirmation;
mod drain;
mod duties;
pub mod founding;
mod health;
mod keeper;
mod leaving;
mod nodes;
pub mod notes;
pub mod opening;
pub mod pins;
mod raising;
mod record_writer;
mod removal;
pub mod report;
pub mod spread;
pub mod status;
pub mod time;
mod waiting;

pub use drain::{DrainError, DrainPhase, DrainProgress, Drainer};
pub use duties::{leads_nothing, watch as carry_out_duties};
pub use keeper::MapKeeper;
pub use leaving::{Leaving, Turn, Wave, Why};
pub use nodes::{About, CountSessions, Nodes, Seen, TransferError};
pub use raising::raise;
pub use waiting::Waiting;

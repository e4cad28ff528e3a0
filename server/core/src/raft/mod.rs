//! One Raft replica of one partition, without I/O.
//!
//! A [`Replica`] wraps the `raft` crate, which is used only in this folder. The caller reports
//! events to the replica: a tick, a proposal, a message from a peer. The replica returns
//! [`Outputs`]: what to write to the log, what to send, and what to apply.
//!
//! Writes are asynchronous: there can be new outputs while earlier ones are still being written.
//! The caller handles them like this:
//!
//! 1. Write [`Outputs::persist`] to the log, in order. The replica already reads the new entries
//!    from memory.
//! 2. Send [`Outputs::messages`] at once. The replica holds back messages that depend on a write,
//!    such as votes and acknowledgements.
//! 3. When a write is on disk, call [`Replica::persisted`]. This releases the messages that waited
//!    for it. On a leader, it can also commit entries.
//! 4. Apply [`Outputs::committed`], then call [`Replica::applied`]. These entries are committed,
//!    and also on the disk of this replica.
//! 5. When the applied state is durable, call [`Replica::state_durable`]. It returns where the log
//!    can be truncated.
//!
//! There are three more operations:
//!
//! - **Membership changes** go through the log: [`Replica::propose_members`].
//! - **Snapshots** replace entries that the log no longer has. The leader uses
//!   [`Outputs::snapshots_wanted`] and [`Replica::snapshot_message`]. The receiver uses
//!   [`Replica::step_snapshot`] and [`Outputs::install`]. The entries after a snapshot can be only
//!   on disk: [`Outputs::fetch`].
//! - **Linearizable reads** first ask which index they must wait for: [`Replica::read_index`].
//!
//! The `raft` crate panics if its input contradicts its log. The replica checks its input first,
//! and returns a [`ReplicaError`] instead of a panic. It is then quarantined: it does not vote any
//! more.
//!
//! Only one thing is not deterministic: the crate draws random election timeouts. A simulation
//! sets [`ReplicaConfig::election_ticks`] to a range of one value.

mod config;
mod error;
mod kept;
mod memory_log;
mod message;
mod outputs;
mod replica;
#[cfg(test)]
mod tests;

pub(crate) use config::{ELECTION_TICKS, HEARTBEAT_TICKS};
pub use config::{GroupMember, MAX_MESSAGE_BYTES, ReplicaConfig, member_of, node_of, rebuild_of};
pub use error::{MembersError, MessageError, ProposeError, ReplicaError, SnapshotError, StepError};
pub use kept::Kept;
pub use memory_log::{Recovered, Truncated, Truncation};
pub use message::PeerMessage;
pub use outputs::{Committed, Group, Install, Membership, Outputs, Persist, Progress, ReplicaRole, ReplicaStatus};
pub use replica::Replica;
pub use replica::members::MemberChange;
// Only for the storage of the log.
pub use raft::eraftpb::{ConfState, Entry as LogEntry, HardState};

//! Brings each command from the node that received it into the partition's log: exactly once and in
//! order, even when the leader changes.
//!
//! Raft could forward proposals itself, but it loses them without an error when the leader changes.
//! Here, each node keeps its commands in a [`Router`] until it has applied them. The router numbers
//! the commands that it sends to a leader, and the leader's [`Intake`] accepts only the number that
//! it expects next. Three rules ensure that no command is lost or applied twice. None of them needs
//! a timeout:
//!
//! 1. **A [`Forward`] is valid in one term.** A leader accepts its commands only while it leads in
//!    that term.
//! 2. **Within a term, numbers are accepted without gaps.** The leader skips repeated commands. If
//!    commands are missing, it answers with the number that it expects, and the router sends again
//!    from there.
//! 3. **A command is sent to a new leader only when its earlier copy can no longer be applied.**
//!    The terms of a log's entries never decrease. So when this node has applied an entry of a
//!    later term, no entry of an earlier term can follow. Commands that were sent in the earlier
//!    term and are not applied yet will never be applied. The router sends them again, in the same
//!    order. This works without other traffic too, because each new leader first appends an empty
//!    entry.
//!
//! The leader sends no results. Each node answers its own commands when it applies them.

mod intake;
mod message;
mod router;
#[cfg(test)]
mod tests;

pub use intake::Intake;
pub use message::{Forward, ForwardAck};
pub use router::{Leadership, Router};

//! Manages cluster membership, and changes the Raft groups of all partitions to match it.
//!
//! 1. The directory replicates one small [`MemberMap`]: the nodes, the data directory of each node,
//!    how many times the node was rebuilt, and the partitions in which it votes
//!    ([`placement`](crate::cluster::placement)).
//! 2. A change replaces the whole map with the next version. Of two changes made at the same time,
//!    one is rejected, so none overwrites the other.
//! 3. The leader of each partition compares its group with the map, and proposes the next step
//!    ([`next_step`]). No other progress is stored, so a new leader continues where the last one
//!    stopped.
//!
//! **Rebuilding a node.** A node that has lost its data directory has forgotten which entries it
//! acknowledged to leaders. Its old replicas must not vote any more. So its operator starts it with
//! an empty data directory, and `rove-server cluster replace` admits this directory with new
//! replicas. They get their data from the leaders, in snapshots, and vote when they have caught up.
//!
//! **Replica numbers.** A replica is identified in its group by a number, which contains the id of
//! its node and how many times the node was rebuilt ([`member_of`](crate::raft::member_of)). The
//! map assigns each replica number permanently to one data directory.
//!
//! A leader with an old map does no harm. It removes only replicas that its map calls obsolete, and
//! those are obsolete in every later map too.

mod map;
mod steps;
#[cfg(test)]
mod tests;

pub use map::{ADDRESS_BYTES, ChangeError, MEMBERS, Member, MemberMap, NODES, REPLICAS, SPREAD_MEMBERS, Standing};
pub use steps::{Step, follows, next_step};

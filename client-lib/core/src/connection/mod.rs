//! The connection to a node: which one, over which carrier, and when it is dead.

pub mod address;
pub mod carriers;
pub mod failover;
pub mod heartbeat;
pub mod lifecycle;
pub mod nodes;
pub mod path;
pub mod pins;
pub mod probe;

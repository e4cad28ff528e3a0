//! Clusters whose nodes join, leave, lag and fail.

mod clock;
mod cluster;
mod drain;
mod durability;
mod founding;
pub(crate) mod health;
pub(crate) mod join;
mod members;
mod old_disk;
pub(crate) mod opening;
mod policy;
mod returning;
mod rolling;
mod spread;
mod stale;
mod strangers;
mod wait;
pub(crate) mod waiting;

//! Cluster membership: formation, member map, placement of partitions, leaders, and the choice of
//! nodes for clients.

pub mod discovery;
pub mod duties;
pub mod formation;
pub mod health;
pub mod holding;
pub mod life;
pub mod links;
pub mod majority;
pub mod membership;
pub mod opening;
pub mod placement;
pub mod readiness;
pub mod room;
pub mod runs;
pub mod steady_clock;
pub mod time_gap;
pub mod timing;

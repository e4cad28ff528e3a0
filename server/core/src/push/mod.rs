//! Decides which members get a push notification, and when.
//!
//! The log is the queue. Nothing is stored for each member or device. For each partition and push
//! service, one message id is replicated: the *settled id*, up to which nothing is left to send.
//! The leader of the partition sends the notifications, and a new leader continues from the settled
//! ids. So each member with unread messages is pushed at least once.
//!
//! The [`Planner`] schedules two looks at a conversation with new messages:
//!
//! 1. At once. Members without a session in the foreground are pushed. The others may be reading
//!    the message, or may use another conversation or device.
//! 2. After [`AGAIN_MS`]. Of the others, those that have still not read the message are pushed,
//!    online or not.
//!
//! So presence can delay a push but never prevent it.
//!
//! [`look`] reads the members of one conversation, and [`rules`] decides about each of them.
//!
//! **Limit.** A member is pushed at most once for each message, and once more for each change of
//! leader until the message is settled. That takes [`AGAIN_MS`] and the attempts of the push
//! service. If the queue of a service has capacity for only some of a member's devices, those are
//! pushed again with the others. A repeated push has the same id and replaces the first one.

pub mod bots;
pub mod look;
mod planner;
mod recent;
pub mod rules;
#[cfg(test)]
mod tests;

pub use planner::{Due, Planner, Sent, Wait};
pub use recent::Recent;

/// The time between the two looks at new messages. 30 s: longer than it takes to read a message on
/// a device in use.
pub const AGAIN_MS: u64 = 30_000;
/// The time until the next check of a member whose push service had a full queue.
pub const BUSY_MS: u64 = 2_000;
/// The shortest time between two looks at one conversation. A burst of messages becomes one
/// notification.
pub const PAUSE_MS: u64 = 1_000;
/// Members for each second between two looks. A group of 10,000 is looked at every 10 s.
pub const MEMBERS_PER_SECOND: u64 = 1_000;
/// Limit of conversations of a partition that wait for a look, about 200 bytes each. A later scan
/// finds the rest.
pub const CONVERSATIONS: usize = 50_000;
/// Limit of members of a partition that wait for their second look, about 60 bytes each. When it is
/// reached, members are pushed at the first look.
pub const MEMBERS_WAITING: usize = 200_000;

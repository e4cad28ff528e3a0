//! Thin replicas: how a cluster holds more history than one disk.
//!
//! After `cluster spread`, only the voters of a partition are **whole**. The other replicas are
//! **thin**: they lack the [history tables](crate::conversation::history), and have all other rows,
//! which are **shared**. They stay in the Raft group, and keep its log.
//!
//! 1. Apply reads old events, so a thin replica cannot apply. It writes **results**: the rows and
//!    effects of each write of a whole replica ([`Written`]). A whole replica keeps recent results
//!    in memory, and streams them (`source`, `follower`). The [`Copier`] writes them.
//! 2. A thin replica reads history from a whole one ([`ThinRead`]). Only the newest events are in
//!    its memory ([`Recent`]).
//! 3. A replica drops its history when all voters have confirmed that they are whole (`witnesses`).
//! 4. A thin replica that should vote is **filling**: it copies the history in chunks, between the
//!    results. Then it applies its log again.
//!
//! `node/thin.rs` connects these parts. `docs/internals/decisions.md` has the reasons.

mod copier;
mod follower;
mod mark;
mod message;
mod read;
mod recent;
mod source;
#[cfg(test)]
mod tests;
mod witnesses;
mod written;

pub use copier::{Change, Chunk, Copier, CopyError, Work};
pub(crate) use follower::{Follower, Group, Sent};
pub use mark::{holding, thin_mark};
pub use message::{Body, Message, Part};
pub use read::{ANSWER_BYTES, Answer, History, Question, Refusal, ThinRead, Wanted, answer};
pub use recent::Recent;
pub use source::KEPT_RESULT_BYTES;
pub(crate) use source::Source;
pub(crate) use witnesses::Witnesses;
pub use written::Written;

pub use crate::cluster::holding::Holding;

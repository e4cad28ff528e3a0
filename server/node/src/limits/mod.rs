//! Gives every client its share: no client, account or network can take from others what they need.
//!
//! - [`Places`] limits how many of something exist at once.
//! - `Rotation` is a queue in which owners take turns. [`Turns`] lets tasks wait in one.
//! - [`Buckets`] limits how often something happens.
//! - [`Refusals`] counts how often clients were refused.
//!
//! [`table`] has all limits.

mod accounts;
mod buckets;
mod crowding;
mod network;
pub mod overtime;
mod places;
mod quotas;
mod refusals;
mod rotation;
pub mod table;
mod turns;

pub use accounts::{AccountLimits, TooManyStrangers};
pub(crate) use buckets::Rate;
pub use buckets::{Buckets, TooOften};
pub use crowding::{Arrival, Crowding};
pub use network::Network;
pub use places::{Full, Place, Places, Share};
pub use refusals::Limit;
pub use refusals::Refusals;
pub(crate) use rotation::Rotation;
pub use turns::{TurnLimits, Turns};

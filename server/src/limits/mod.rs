//! Gives every client its share: no client, account or network can take from others what they need.
//!
//! - [`Places`] limits how many of something exist at once.
//! - [`Rotation`] is a queue in which owners take turns. [`Turns`] lets tasks wait in one.
//! - [`Buckets`] limits how often something happens.
//! - [`Refusals`] counts how often clients were refused.
//!
//! [`table`] has all limits.

mod accounts;
mod buckets;
mod crowding;
mod network;
pub(crate) mod overtime;
mod places;
mod quotas;
mod refusals;
mod rotation;
pub(crate) mod table;
mod turns;

pub(crate) use accounts::{AccountLimits, TooManyStrangers};
pub(crate) use buckets::{Buckets, Rate, TooOften};
pub(crate) use crowding::{Arrival, Crowding};
pub(crate) use network::Network;
pub(crate) use places::{Full, Place, Places, Share};
pub(crate) use refusals::Limit;
pub use refusals::Refusals;
pub(crate) use rotation::Rotation;
pub(crate) use turns::{TurnLimits, Turns};

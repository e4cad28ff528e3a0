//! The rows on the device, and what happens to them at a login or after a restore.
//!
//! A store is an ordered map with typed keys. The core has the meaning of each change and each
//! read, and a platform only scans and commits.
//!
//! | module | contents |
//! |---|---|
//! | [`store`] | the rows, the facts, and the changes that a client asks for |
//! | [`key`], `rows`, `record` | the keys, and the encoding of the values |
//! | [`map`] | the traits of a platform, and the reads |
//! | `write`, `load` | the puts and deletes of each change, and the rows of a start |
//! | [`released`] | the migration from release 0.1.2 |

pub(crate) mod comparison;
pub(crate) mod decisions;
pub mod handover;
pub mod key;
mod load;
pub mod log_out;
pub mod loss;
pub mod lost;
pub mod map;
pub mod memory;
pub(crate) mod record;
pub mod released;
pub(crate) mod revisions;
mod rows;
pub mod store;
pub mod user_store;
mod write;

//! Backs up a running node, and restores a backup as a new cluster.
//!
//! One node, the *owner*, writes the backups of its cluster. They are in a
//! *repository*: a directory, or a prefix in a bucket. `spec/server/backup-format.md` has the
//! format, and [`rove_core::backup`] the decisions.
//!
//! - `service` runs the schedule and the operator's requests. `write` writes one backup, from the
//!   rows and files that `source` and `capture` read. `cutters` get it the history that only other
//!   nodes have.
//! - `ownership` and `turn` keep other writers out, with what `memory` stores.
//! - `journal` records revocations between the backups.
//! - `prune` deletes expired backups, and `verify` checks the others.
//! - `restore` fills a new directory, the `target`. `settings` carries the configuration there,
//!   and `founding` what several restored nodes share.
//! - `repository` reads and writes objects and manifests, with the encryption of `key`, in a
//!   `store`. `client` is the real store, and `retry_policy` repeats its requests. `quota`
//!   recognises a full bucket.
//!
//! Only `service` is asynchronous. All other functions block.

mod capture;
mod client;
mod cutters;
mod error;
mod extract;
mod founding;
mod journal;
mod key;
mod kill;
mod manifest;
mod memory;
#[cfg(test)]
mod model;
mod ownership;
mod prune;
mod quota;
mod repository;
mod restore;
mod retry_policy;
mod rules;
mod service;
mod settings;
mod source;
mod status;
mod store;
mod target;
mod turn;
mod verify;
mod write;

pub use error::BackupError;
pub use extract::RECOVERING;
pub use founding::{Founding, PREFIX as RESTORE_TOKEN};
pub use journal::JournalUse;
pub use key::Key;
pub use memory::Remembered;
pub use ownership::Claimant;
pub use repository::Repository;
pub use restore::{Restored, restore};
pub use retry_policy::RetryPolicy;
pub use service::Backups;
pub use settings::{Placement, RESTORED_CA_KEY};
pub use source::back_up_stopped;
pub use status::{BackupStatus, Progress, Summary};
pub use status::{size, time};
pub use target::{HALF_DATA, UNFINISHED};
pub use verify::verify;
pub use write::Request;

/// Receives the progress of long work, often.
pub type Report<'a> = &'a mut dyn FnMut(&Progress);

/// Returns the wall clock in milliseconds of the Unix epoch.
pub fn now_ms() -> u64 {
    jiff::Timestamp::now().as_millisecond().try_into().unwrap_or(0)
}

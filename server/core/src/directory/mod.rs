//! The directory (partition 0): accounts, their devices and tokens, and the members of the cluster.
//!
//! [`DirectoryMachine`] applies the directory's log to a store that implements [`DirectoryTx`]:
//! SQLite on a node, maps in memory in tests. A store only scans, puts and removes the rows of the
//! [`tables`].
//!
//! Apply reads only the rows, the command and the entry's time (decision "Closed apply").
//! Everything that needs a clock, randomness or much computation is done before the proposal, on
//! the node that received the request: it normalises handles, hashes passwords and creates secrets.
//! The command contains only hashes and digests of them. So no secret is ever in the log, in the
//! state or in a snapshot, and all replicas get the same rows and the same state hash.
//!
//! Some changes must also reach the other partitions, for example the revocation of a device
//! (decision "Gates"):
//!
//! 1. The change and a *gate* are written in the same transaction. Gates are rows of the
//!    directory's outbox.
//! 2. The directory's leader proposes each [`Gate`](crate::command::Gate) to every partition, in
//!    the order of their numbers.
//! 3. When all partitions have applied the gate, the leader proposes
//!    [`DirectoryCommand::GateDone`], which removes the row.

pub mod backends;
pub mod ban;
mod command;
pub mod contract;
pub mod devices;
mod error;
mod handle;
pub mod identities;
pub mod invitations;
mod keys;
pub mod lease;
mod machine;
mod memory;
pub mod names;
pub mod policy;
mod refresh;
pub mod rotation;
mod rows;
mod store;
pub mod tables;
pub mod team;

pub use command::{Credentials, DirectoryCommand, DirectoryEffect, DirectoryOutcome, NewCode, NewDevice, NewToken};
pub use error::DirectoryError;
pub use handle::{Handle, HandleError, HandleLookup};
pub use keys::{IdentityKeyRow, LeafRow, NewKeys, account_keys, claimed_keys, roster_page};
pub use machine::DirectoryMachine;
pub use memory::MemoryDirectory;
pub use refresh::{Presented, RefreshToken, Seal};
pub use rows::{
    AccessTokenRow, AccountFilter, AccountRow, AccountState, CodePurpose, CodeRow, DeviceRow, Digest, FamilyId,
    FamilyRow, IdempotencyRow, LinkRow, Meta, OutboxRow, PushClaim, PushOptions, PushTargetRow, QuietHours,
    RefreshTokenRow, RestoreRow, StatusRow, UsageRow,
};
pub use store::{DirectoryRead, DirectoryStore, DirectoryTx, Visitor};

/// How long a used refresh token may be used again because the reply was lost, in milliseconds. One
/// minute: the longest timeout of a client's request, a retry and a margin.
pub const REFRESH_GRACE_MS: u64 = 60_000;
/// How long an idempotency key is remembered, in milliseconds. One day: longer than any client
/// retries a request.
pub const IDEMPOTENCY_MS: u64 = 24 * 60 * 60 * 1_000;

/// The time of number 0, in milliseconds of the Unix epoch: the beginning of 2026. Small numbers
/// take few bytes in every message.
const NUMBERS_SINCE_MS: u64 = 1_767_225_600_000;
/// The numbers of accounts and devices grow by one in this time. 10 ms: they stay ahead of the
/// numbers before, unless more than 100 accounts or devices are added each second for long.
const NUMBER_EVERY_MS: u64 = 10;

/// How long expired tokens are kept. A day: then tokens survive also if the clocks of all nodes are
/// wrong by hours for a while.
const KEPT_MS: u64 = 24 * 60 * 60 * 1_000;
/// Limit of devices per account, without revoked ones. People own a handful, but a script may sign
/// in again and again.
pub const DEVICES: usize = 100;
/// Limit of devices with one push address. It bounds the work of a registration, and is far more
/// than the accounts of one app.
pub const DEVICES_PER_PUSH_ADDRESS: usize = 100;
/// The expiry of a code that does not expire. The store compares signed numbers.
pub const NEVER_MS: u64 = i64::MAX as u64;
/// The time of a quota, in milliseconds.
pub const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Limit of accounts in one report of posted bytes: about 3 kB in the log.
pub const REPORTED_ACCOUNTS: usize = 256;
/// Limit of expired rows of each kind that are removed for each applied command. It is more than
/// any command adds, so that the tables stay small, and low enough that no entry becomes slow.
pub const PURGED_PER_COMMAND: usize = 16;

//! Changes of a group that need no role in it. The proposer checks the right to make them.

use rove_protocol::ids::AccountId;
use serde::{Deserialize, Serialize};

/// The order of variants and fields is the format on disk. Each change can be repeated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupChange {
    /// Ends the group for ever, and takes the first step of its erasure.
    Delete {
        /// The author of the last event: a backend, or 0 for an operator.
        by: AccountId,
    },
    /// Takes the next step of the erasure of a deleted group.
    Erase,
    /// Makes an account an owner. Fails with `Forbidden` if it would enter an encrypted group.
    TakeOver {
        owner: AccountId,
        /// Those of them that are owners or admins become members, except the group's backend.
        demoted: Vec<AccountId>,
    },
}

//! Decides which store a backend's user gets at a repeatable login.
//!
//! The app names one store. Each user has a store of its own beside it, which the shell finds by a
//! hash of the user id. So a switch of the user deletes nothing, and no store changes its owner.
//!
//! Another kind of login may have filled the named store for the same user. It then stays that
//! user's store, because it may have unsent posts and keys. A shell looks at the stores in this
//! order, and takes the first one whose [`StoreClaim`] is not `Other`:
//!
//! 1. the user's own store,
//! 2. the named store,
//! 3. the user's own store again, for a login.

use rove_protocol::limits;

use crate::error::Error;
use crate::storage::handover::Handover;
use crate::storage::store::Loaded;
use crate::types::is_generated_handle;

/// The relation of a store to a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreClaim {
    /// The user is logged in with the store, which opens without a token.
    LoggedIn,
    /// The store is probably the user's. A login tells, and [keeps it](crate::storage::handover) if
    /// so.
    NeedsLogIn,
    /// The store is empty, or that of another person or server.
    Other,
}

impl StoreClaim {
    /// Judges a store without a connection. `checks_pins` is that of [`Handover::new`].
    pub fn of(loaded: &Loaded, server: &str, user_id: &str, checks_pins: bool) -> Self {
        let Some((row, handover)) = loaded.account.as_ref().zip(Handover::new(loaded, checks_pins)) else {
            return Self::Other;
        };
        let of_profile = || loaded.names.iter().find(|name| name.info.account == row.account)?.app.user_id.as_deref();
        match row.user_id.as_deref().or_else(of_profile) {
            _ if !handover.is_same_server(&handover.address(server)) => Self::Other,
            Some(stored) if stored != user_id => Self::Other,
            Some(_) if row.server == server && !row.is_revoked() && !row.secret.is_empty() => Self::LoggedIn,
            None if !is_generated_handle(&row.handle) => Self::Other,
            _ => Self::NeedsLogIn,
        }
    }
}

/// Returns an error for an id that no user can have.
pub fn check_user_id(user_id: &str) -> Result<(), Error> {
    if (1..=limits::USER_ID).contains(&user_id.len()) {
        return Ok(());
    }
    Err(Error::InvalidArgument(format!("a user id has 1 to {} bytes", limits::USER_ID)))
}

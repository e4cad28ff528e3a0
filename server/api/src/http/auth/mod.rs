//! Access to accounts: sign-up, login, devices, passwords, identities, and the limits of attempts.

pub(super) mod accounts;
pub(super) mod deletion;
pub(super) mod devices;
pub(super) mod failed_log_ins;
pub(super) mod identities;
mod invitations;
pub(super) mod key_reset;
pub(super) mod linking;
pub(super) mod log_out;
mod networks;
pub(super) mod password;
pub(super) mod passwords;
pub(super) mod rate_limit;
pub(super) mod sign_on;

//! Accounts, logins, profiles, and who may reach whom.

mod access;
mod accounts;
mod consent;
pub(crate) mod oidc;
mod own_state;
mod passwords;
mod people;
mod profiles;
mod team;

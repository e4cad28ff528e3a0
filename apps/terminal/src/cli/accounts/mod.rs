//! The commands for accounts and their devices.

pub mod about;
pub mod account;
pub mod account_args;
pub mod devices;
pub mod people;
pub mod trace;

//! The requests on the control stream of a session. [`dispatch`] passes each one to its subject.

mod browse;
mod changes;
pub(super) mod control;
mod deliveries;
pub(super) mod dispatch;
mod external_ids;
mod find_people;
mod groups;
mod keys;
mod people;
mod policy;
pub(super) mod profiles;
pub(super) mod search;
mod team;
mod tokens;
mod vaults;

//! The services that call the back ends of apps.

pub(crate) mod check;
pub(crate) mod event_types;
pub(crate) mod events;
pub(crate) mod file_id;
pub(crate) mod hooks;
pub(crate) mod json;
pub(crate) mod webhook;

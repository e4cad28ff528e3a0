//! The services that call the backends of apps.

pub mod check;
pub mod event_types;
pub mod events;
pub mod file_id;
pub mod hooks;
pub mod json;
pub mod webhook;

//! The rows that all parts share, and their caches.

pub(super) mod cache;
pub mod event_table;
pub(super) mod gates;

//! The state of a conversation apart from its messages: cursors, streams, settings and consent.

pub mod consent;
pub mod inbox;
pub mod join;
pub mod preference;
pub mod settings;
pub mod streams;
pub mod sync;

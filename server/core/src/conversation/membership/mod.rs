//! Conversations, their members and their settings.

pub(super) mod consent;
pub(super) mod deletion;
pub(super) mod links;
pub(super) mod members;
pub(super) mod settings;
pub(super) mod shared_history;
pub(super) mod take_over;

//! What a member has yet to read: messages, mentions and replies.

pub(super) mod counts;
pub(super) mod edits;
pub(super) mod marks;
pub(super) mod threads;

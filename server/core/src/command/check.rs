//! The verdict of a backend about a post, as it travels in the log.

use serde::{Deserialize, Serialize};

use super::ConversationCommand;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    Allowed,
    Refused,
    /// The backend was not asked, because the post is a repeat or its author may not post. If the
    /// log disagrees, the number of the post stays free.
    Unasked,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostCheck {
    pub verdict: Verdict,
    /// The digest of the client's post, if the command has a void or another text in its place.
    pub digest: Option<u64>,
}

impl PostCheck {
    pub const ALLOWED: Self = Self { verdict: Verdict::Allowed, digest: None };
}

impl ConversationCommand {
    /// Returns the command of a post, with or without files, as one that its backend has allowed.
    #[must_use]
    pub fn allowed(self) -> Self {
        Self::Checked { check: PostCheck::ALLOWED, command: Box::new(self) }
    }
}

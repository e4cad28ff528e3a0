//! Finds the notes about encryption among the items.

use rove_protocol::registry::{ContentType, UnavailableReason};

use super::{Content, TimelineItem};
use crate::encryption::EncryptionNotice;

impl EncryptionNotice {
    /// Returns the notice that a content stands for.
    pub fn of(content: &Content) -> Option<Self> {
        match content {
            Content::Unavailable { reason: UnavailableReason::BeforeDevice, .. } => Some(Self::BeforeDevice),
            Content::Other { content_type: ContentType::Mls, .. } => Some(Self::NotOpened),
            Content::Other { content_type: ContentType::Notice, body, .. } => Self::decode(body),
            _ => None,
        }
    }
}

impl TimelineItem {
    /// Returns the meaning of an item that is about encryption. Its content is [`Content::Other`]
    /// or [`Content::Unavailable`].
    pub fn encryption_notice(&self) -> Option<EncryptionNotice> {
        EncryptionNotice::of(&self.content)
    }
}

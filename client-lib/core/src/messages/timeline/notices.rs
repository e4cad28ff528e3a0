//! Finds the notes about encryption among the items.

use rove_protocol::registry::{ContentType, UnavailableReason};

use super::{Content, TimelineItem};
use crate::encryption::EncryptionNotice;

impl EncryptionNotice {
    /// Like [`Self::from_content`], but reports [`Self::Readers`] and [`Self::Invited`] as
    /// [`Self::Keys`].
    pub fn of(content: &Content) -> Option<Self> {
        Self::from_content(content).map(|notice| match notice {
            Self::Readers { accounts } | Self::Invited { accounts } => {
                Self::Keys { entered: accounts, changed: Vec::new() }
            }
            other => other,
        })
    }

    /// Returns the notice that a content stands for.
    pub fn from_content(content: &Content) -> Option<Self> {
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
    pub fn notice(&self) -> Option<EncryptionNotice> {
        EncryptionNotice::from_content(&self.content)
    }

    /// Like [`Self::notice`], but reports the first readers as [`EncryptionNotice::Keys`], so that
    /// they look like a warning. New programs should call [`Self::notice`].
    pub fn encryption_notice(&self) -> Option<EncryptionNotice> {
        EncryptionNotice::of(&self.content)
    }
}

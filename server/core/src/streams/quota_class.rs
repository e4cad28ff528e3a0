//! Decides which posts an account may still send when it has reached its daily quota.

use rove_protocol::kinds::EventRelation;
use rove_protocol::message::Post;
use rove_protocol::registry::{ContentType, EventKind};

/// Limit of an encoded retraction. With its tag, it has about 35 bytes.
const RETRACTION_BYTES: usize = 128;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QuotaClass {
    /// Waits for the next day.
    Content,
    /// A deletion, an empty reaction or a void.
    Retraction,
    /// An encrypted reaction, which may be an empty one, or the commit that it may need first.
    PossibleRetraction,
}

impl QuotaClass {
    /// Returns the class of a post that is encoded in `bytes`.
    pub(super) fn of(post: &Post, bytes: usize) -> Self {
        if (post.kind == EventKind::Void || post.kind.retracts(&post.body)) && bytes <= RETRACTION_BYTES {
            Self::Retraction
        } else if post.kind.relation() == EventRelation::Annotates && post.content_type == ContentType::Mls {
            Self::PossibleRetraction
        } else {
            Self::Content
        }
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::message::Body as _;

    use super::*;
    use crate::conversation::tests::support::message;

    #[test]
    fn only_what_may_take_something_back_passes_the_quota() {
        let padding = "x".repeat(RETRACTION_BYTES);
        for (kind, content_type, body, class) in [
            (EventKind::Deletion, ContentType::None, "", QuotaClass::Retraction),
            (EventKind::Reaction, ContentType::None, "", QuotaClass::Retraction),
            (EventKind::Void, ContentType::None, "", QuotaClass::Retraction),
            (EventKind::Reaction, ContentType::Mls, "sealed", QuotaClass::PossibleRetraction),
            (EventKind::Reaction, ContentType::Text, "+1", QuotaClass::Content),
            (EventKind::Message, ContentType::Mls, "sealed", QuotaClass::Content),
            (EventKind::Edit, ContentType::None, "", QuotaClass::Content),
            (EventKind::Void, ContentType::Text, padding.as_str(), QuotaClass::Content),
        ] {
            let post = Post { kind, content_type, ..message(1, body) };
            assert_eq!(QuotaClass::of(&post, post.encode_body().len()), class, "{post:?}");
        }
    }
}

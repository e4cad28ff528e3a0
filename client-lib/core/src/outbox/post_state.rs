//! The local state of a post, and its encoding in a store.

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, PostTag, Seq};
use rove_protocol::limits;
use rove_protocol::registry::PostExtension;
use rove_protocol::wire::{Reader, Wire};

use crate::encryption::stored;

// Released stores have each fact as an extension of the post, with these ids.
const SOURCE: u32 = u32::MAX;
const ACKNOWLEDGED: u32 = u32::MAX - 1;
const SEALED: u32 = u32::MAX - 2;
const UNRESOLVED: u32 = u32::MAX - 4;
const DEFERRED: u32 = u32::MAX - 5;
const YIELDING: u32 = u32::MAX - 15;
const LIFETIME: u32 = u32::MAX - 9;
const MODERATION: u32 = u32::MAX - 17;
const KEEPS_DATA: u32 = u32::MAX - 19;

/// The facts about a post that are stored and never sent. Most posts have none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PostState {
    pub(crate) source: Option<Box<ForwardedFiles>>,
    pub(crate) is_acknowledged: bool,
    pub(super) lifetime: Option<Box<Lifetime>>,
    pub(super) sealed: Option<Box<SealedBody>>,
    pub(crate) unresolved: Option<Unresolved>,
    /// The tag of the unposted message that the post edits or answers.
    pub(crate) deferred: Option<PostTag>,
    /// A void uses up the number of the post, which then gets another one.
    pub(super) is_yielding: bool,
    /// The reason, if the backend's moderation has refused the post. It may be empty.
    pub(crate) moderation: Option<Box<str>>,
    /// The post is an edit that still has to take the data of its message.
    pub(crate) keeps_data: bool,
}

/// When a post disappears if it is refused.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Lifetime {
    /// In milliseconds of the Unix epoch. `None` until the timer starts.
    pub(super) at_ms: Option<u64>,
    pub(super) timer_s: Option<u64>,
}
stored!(Lifetime { at_ms, timer_s });

/// The message from which the server copies the files of a post.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ForwardedFiles {
    pub(crate) conversation: ConversationId,
    pub(crate) seq: Seq,
}
stored!(ForwardedFiles { conversation, seq });

/// The encrypted form of a post that has its number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SealedBody {
    pub(super) epoch: u64,
    pub(super) body: Bytes,
    /// The tag of the message that the post changes.
    pub(super) target: Option<PostTag>,
}
stored!(SealedBody { epoch, body } added { target });

/// The look-ups that a draft waits for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Unresolved {
    /// The device lacks the message that the post answers or edits.
    pub(crate) lacks_target: bool,
    /// The post is a reply that mentions the author of that message.
    pub(crate) mentions_author: bool,
    /// True if the text has marks such as `**bold**`. An edit has the format of its message.
    pub(crate) formatted: bool,
    /// The mentions that do not come from the text.
    pub(crate) kept: Vec<AccountId>,
}

impl Wire for Unresolved {
    fn put(&self, out: &mut Vec<u8>) {
        self.lacks_target.put(out);
        self.mentions_author.put(out);
        self.formatted.put(out);
        for account in &self.kept {
            account.put(out);
        }
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        Ok(Self {
            lacks_target: Wire::take(reader)?,
            mentions_author: Wire::take(reader)?,
            formatted: Wire::take(reader)?,
            kept: std::iter::from_fn(|| Wire::take(reader).ok()).take(limits::MENTIONS).collect(),
        })
    }
}

fn fact<T: Wire>(stored: &Extensions, id: u32) -> Option<T> {
    T::take(&mut Reader::new(stored.get(id)?.clone())).ok()
}

impl PostState {
    /// Returns the column in which a store keeps this state and the extensions of its post.
    pub fn encode(&self, extensions: &Extensions) -> Bytes {
        self.written_over(extensions.clone()).to_bytes()
    }

    /// Divides a decoded column of [`PostState::encode`].
    pub fn split(stored: Extensions) -> (Self, Extensions) {
        let state = Self {
            source: fact(&stored, SOURCE).map(Box::new),
            lifetime: fact(&stored, LIFETIME).map(Box::new),
            is_acknowledged: stored.get(ACKNOWLEDGED).is_some(),
            sealed: fact(&stored, SEALED).map(Box::new),
            unresolved: fact(&stored, UNRESOLVED),
            deferred: fact(&stored, DEFERRED),
            is_yielding: stored.get(YIELDING).is_some(),
            moderation: fact::<String>(&stored, MODERATION).map(Into::into),
            keeps_data: stored.get(KEEPS_DATA).is_some(),
        };
        (state, Self::default().written_over(stored))
    }

    /// An absent fact removes its id, so no extension of a post comes back as a fact.
    fn written_over(&self, mut extensions: Extensions) -> Extensions {
        let facts = [
            (LIFETIME, self.lifetime.as_deref().map(Wire::to_bytes)),
            (SOURCE, self.source.as_deref().map(Wire::to_bytes)),
            (ACKNOWLEDGED, self.is_acknowledged.then(Bytes::new)),
            (SEALED, self.sealed.as_deref().map(Wire::to_bytes)),
            (UNRESOLVED, self.unresolved.as_ref().map(Wire::to_bytes)),
            (DEFERRED, self.deferred.as_ref().map(Wire::to_bytes)),
            (YIELDING, self.is_yielding.then(Bytes::new)),
            (MODERATION, self.moderation.as_deref().map(|reason| reason.to_owned().to_bytes())),
            (KEEPS_DATA, self.keeps_data.then(Bytes::new)),
        ];
        for (id, value) in facts {
            extensions = match value {
                Some(value) => extensions.with(id, value),
                None => extensions.with_flag(PostExtension(id), false),
            };
        }
        extensions
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn released_column() -> Extensions {
        Extensions::default()
            .with_format(true)
            .with(0xffff_ffff, [&[7; 16][..], &[9]].concat().into())
            .with(0xffff_fffe, Bytes::new())
            .with(0xffff_fffd, vec![5, 2, b'h', b'i', 0].into())
            .with(0xffff_fffb, vec![1, 0, 1, 3, 4].into())
            .with(0xffff_fffa, vec![6; 16].into())
    }

    #[test]
    fn a_released_column_opens_and_is_written_unchanged() {
        let (state, extensions) = PostState::split(released_column());
        let kept = vec![AccountId(3), AccountId(4)];
        let expected = PostState {
            source: Some(Box::new(ForwardedFiles { conversation: ConversationId([7; 16]), seq: Seq(9) })),
            is_acknowledged: true,
            lifetime: None,
            sealed: Some(Box::new(SealedBody { epoch: 5, body: "hi".into(), target: None })),
            unresolved: Some(Unresolved { lacks_target: true, mentions_author: false, formatted: true, kept }),
            deferred: Some(PostTag([6; 16])),
            is_yielding: false,
            moderation: None,
            keeps_data: false,
        };
        assert_eq!(state, expected);
        assert_eq!(extensions, Extensions::default().with_format(true));
        assert_eq!(state.encode(&extensions), released_column().to_bytes());
    }

    #[test]
    fn no_extension_of_a_post_comes_back_as_a_fact() {
        let column = PostState::default().encode(&released_column());
        assert_eq!(PostState::split(Wire::from_bytes(&column).unwrap()).0, PostState::default());
    }
}

//! The local state of a post, and its encoding in a store.

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::{AccountId, ConversationId, PostTag, Seq};
use rove_protocol::limits;
use rove_protocol::wire::{Reader, Wire};

use crate::encryption::stored;
use crate::fields::{put_flag, put_optional, take_flag, take_optional};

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

/// A new field goes at the end.
impl Wire for PostState {
    fn put(&self, out: &mut Vec<u8>) {
        put_flag(self.keeps_data, out);
        put_optional(self.moderation.as_deref().map(String::from).as_ref(), out);
        put_flag(self.is_yielding, out);
        put_optional(self.lifetime.as_deref(), out);
        put_optional(self.deferred.as_ref(), out);
        put_optional(self.unresolved.as_ref(), out);
        put_optional(self.sealed.as_deref(), out);
        put_flag(self.is_acknowledged, out);
        put_optional(self.source.as_deref(), out);
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        Ok(Self {
            keeps_data: take_flag(reader),
            moderation: take_optional::<String>(reader).map(Into::into),
            is_yielding: take_flag(reader),
            lifetime: take_optional(reader).map(Box::new),
            deferred: take_optional(reader),
            unresolved: take_optional(reader),
            sealed: take_optional(reader).map(Box::new),
            is_acknowledged: take_flag(reader),
            source: take_optional(reader).map(Box::new),
        })
    }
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

#[cfg(test)]
mod tests {
    use rove_protocol::extension::Extensions;

    use super::*;
    use crate::storage::released::tests::migrated_post;

    #[test]
    fn each_invented_extension_of_a_release_becomes_its_field() {
        let none = PostState::default;
        let source = Box::new(ForwardedFiles { conversation: ConversationId([7; 16]), seq: Seq(7) });
        let sealed = Box::new(SealedBody { epoch: 5, body: "hi".into(), target: None });
        let kept = vec![AccountId(3), AccountId(4)];
        let unresolved = Unresolved { lacks_target: true, mentions_author: false, formatted: true, kept };
        let lifetime = Box::new(Lifetime { at_ms: None, timer_s: Some(8) });
        let cases: [(u32, &[u8], PostState); 9] = [
            (0, &[7; 17], PostState { source: Some(source), ..none() }),
            (1, &[], PostState { is_acknowledged: true, ..none() }),
            (2, &[5, 2, b'h', b'i', 0], PostState { sealed: Some(sealed), ..none() }),
            (4, &[1, 0, 1, 3, 4], PostState { unresolved: Some(unresolved), ..none() }),
            (5, &[6; 16], PostState { deferred: Some(PostTag([6; 16])), ..none() }),
            (9, &[0, 1, 8], PostState { lifetime: Some(lifetime), ..none() }),
            (15, &[], PostState { is_yielding: true, ..none() }),
            (17, b"\x04rude", PostState { moderation: Some("rude".into()), ..none() }),
            (19, &[], PostState { keeps_data: true, ..none() }),
        ];
        let own = Extensions::default().with_format(true);
        for (below_max, value, state) in cases {
            let draft = migrated_post(own.clone().with(u32::MAX - below_max, value.to_vec().into()));
            assert_eq!(draft.state, state);
            assert_eq!(draft.extensions, own);
        }
    }
}

//! Posts of an encrypted conversation.
//!
//! Drafts stay plain. A post is sealed when it gets its number, and its bytes are stored with the
//! number. `WrongEpoch` uses up the number, and all later posts of that epoch get it too. When all
//! numbered posts are answered, the refused ones lose their numbers and bytes together. They keep
//! their tags and their order, and are sealed again.

use bytes::Bytes;
use rove_protocol::ids::{PostNo, PostTag};
use rove_protocol::message::{Event, Post};
use rove_protocol::registry::ErrorCode;

use super::post_state::SealedBody;
use super::{Change, Effects, Entry, LocalId, Outbox, Outcome};

/// Whether the texts of a conversation may be sent as they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Privacy {
    /// The server has not told yet, so no post gets a number.
    Unknown,
    Plain,
    Encrypted,
}

impl Outbox {
    pub(crate) fn privacy(&self) -> Privacy {
        self.privacy
    }

    pub fn set_privacy(&mut self, privacy: Privacy) {
        self.privacy = privacy;
    }

    fn index_to_seal(&self) -> Option<usize> {
        self.next_to_number().filter(|index| self.lacks_seal(&self.entries[*index].item))
    }

    /// Returns the plain form of the post that gets the next number, if it has to be sealed.
    pub(crate) fn next_to_seal(&self) -> Option<(LocalId, Post)> {
        let item = &self.entries[self.index_to_seal()?].item;
        Some((item.local, item.plain_post(PostNo(1))))
    }

    /// Lets the post of [`Outbox::next_to_seal`] disappear after these seconds at the latest.
    pub(crate) fn limit_lifetime(&mut self, post: Post, seconds: Option<u64>) -> Post {
        if !post.kind.expires() {
            return post;
        }
        let Some((seconds, index)) = seconds.zip(self.index_to_seal()) else {
            return post;
        };
        let item = &mut self.entries[index].item;
        let seconds = post.extensions.expires_s().map_or(seconds, |own| own.min(seconds));
        item.draft.extensions = std::mem::take(&mut item.draft.extensions).with_expiry(Some(seconds));
        item.plain_post(post.post_no)
    }

    /// Gives the post of [`Outbox::next_to_seal`] its encrypted body and its number.
    pub(crate) fn seal(&mut self, epoch: u64, body: &Bytes, target: Option<PostTag>, effects: &mut Effects) {
        if let Some(index) = self.index_to_seal() {
            let sealed = SealedBody { epoch, body: body.clone(), target };
            self.entries[index].item.draft.state.sealed = Some(Box::new(sealed));
            self.number(effects);
        }
    }

    /// Refuses the posts that wait to be sealed.
    pub(crate) fn refuse_unsealed(&mut self, code: ErrorCode, effects: &mut Effects) {
        while let Some(index) = self.index_to_seal() {
            self.resolve(index, Outcome::Refused(code), effects);
            self.number(effects);
        }
    }

    fn numbered_entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().take(self.window).filter(|entry| entry.item.number.is_some())
    }

    /// Returns whether a post has a number and no final answer.
    pub(crate) fn has_numbered(&self) -> bool {
        self.numbered_entries().next().is_some()
    }

    /// Returns whether such a post has a text that is not sealed in this epoch.
    pub(crate) fn has_other_epoch(&self, epoch: u64) -> bool {
        let mut texts =
            self.numbered_entries().map(|entry| &entry.item.draft).filter(|draft| draft.kind.is_encrypted());
        texts.any(|draft| draft.state.sealed.as_ref().is_none_or(|sealed| sealed.epoch != epoch))
    }

    /// Returns whether the server has confirmed that no copy of the store has used the writer.
    pub(crate) fn is_verified(&self) -> bool {
        self.verified
    }

    /// Returns the plain form of an own event's post, and the tag of the message that it changes.
    pub(crate) fn plain_post_of(&self, event: &Event) -> Option<(Post, Option<PostTag>)> {
        let mut items = self.all().map(|entry| &entry.item).chain(self.kept.values().map(|kept| &kept.item));
        items
            .find(|item| item.tag.is_some() && item.is(event))
            .map(|item| (item.plain_post(PostNo(1)), item.draft.state.sealed.as_ref().and_then(|sealed| sealed.target)))
    }

    /// Takes the numbers from the posts that got `WrongEpoch`, if no other post has a number.
    pub(super) fn unbind_stale(&mut self, effects: &mut Effects) {
        if !self.numbered_entries().all(|entry| entry.is_stale) {
            return;
        }
        let mut index = 0;
        while let Some(entry) = self.entries.get_mut(index).filter(|entry| entry.is_stale) {
            if let Some(code) = entry.item.void {
                self.resolve(index, Outcome::Refused(code), effects);
            } else {
                entry.unbind(self.writer);
                effects.changes.push(Change::Put(entry.item.clone()));
                index += 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::{MessageId, Seq, WriterId};
    use rove_protocol::message::Posted;
    use rove_protocol::registry::EventKind;

    use super::*;
    use crate::outbox::Draft;

    #[test]
    fn a_deletion_gets_its_number_when_earlier_texts_are_answered() {
        let mut outbox = Outbox::new(WriterId([1; 16]), 10);
        let effects = &mut Effects::default();
        outbox.set_privacy(Privacy::Encrypted);
        outbox.stream_opening(10);
        outbox.confirmed(PostNo(0), Seq(1), effects);
        for (id, kind, text) in [(1u8, EventKind::Edit, "new"), (2, EventKind::Deletion, "")] {
            let ids = (LocalId(id.into()), PostTag([id; 16]));
            outbox.enqueue(ids, Draft::text(kind, Seq(1), text), 0, effects).unwrap();
        }
        outbox.seal(7, &Bytes::from_static(b"sealed"), None, effects);
        assert_eq!(outbox.numbered().1, PostNo(1));
        outbox.posted(&Posted { post_no: PostNo(1), seq: Seq(2), message_id: MessageId(2), time_ms: 0 }, effects);
        outbox.number(effects);
        assert_eq!(outbox.numbered().1, PostNo(2));
    }
}

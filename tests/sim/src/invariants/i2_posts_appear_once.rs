//! I2: each post appears at most once, with the body that was sent, and all its acknowledgements
//! name the same seq. Every post has its own body, so this also holds for a post that a restored
//! store sends under another writer or number.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{ConversationId, PostNo, Seq, WriterId};

use super::Invariant;
use crate::journal::{ClientId, Message, PostEnd, Record};

type Post = (ConversationId, WriterId, PostNo);

#[derive(Default)]
pub(super) struct Once {
    seqs: BTreeMap<Post, Seq>,
    /// The posts that each client has sent since its store was new or restored, with their bodies.
    sent: BTreeMap<Post, (ClientId, u64)>,
    /// The posts that were sent before their client's store was restored, with their bodies.
    abandoned: BTreeSet<(Post, u64)>,
    /// The seq of each body.
    bodies: BTreeMap<(ConversationId, u64), Seq>,
    conversations: BTreeMap<ClientId, ConversationId>,
}

impl Once {
    fn found(&mut self, conversation: ConversationId, seq: Seq, message: &Message) -> Result<(), String> {
        let writer = message.writer;
        let post_no = message.post_no;
        let body = message.digest;
        if post_no == PostNo(0) {
            return Ok(());
        }
        let post = (conversation, writer, post_no);
        if self.sent.get(&post).is_none_or(|(_, sent)| *sent != body) && !self.abandoned.contains(&(post, body)) {
            return Err(format!("post {post_no} of writer {writer} was never sent with the body of seq {seq}"));
        }
        let first = *self.bodies.entry((conversation, body)).or_insert(seq);
        if first != seq {
            return Err(format!("post {post_no} of writer {writer} is seq {seq}, but was already seq {first}"));
        }
        self.at(post, seq)
    }

    fn at(&mut self, post: Post, seq: Seq) -> Result<(), String> {
        let known = *self.seqs.entry(post).or_insert(seq);
        if known == seq {
            return Ok(());
        }
        Err(format!("post {} of writer {} has two seqs, {known} and {seq}", post.2, post.1))
    }
}

impl Invariant for Once {
    fn name(&self) -> &'static str {
        "I2 posts appear once"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match record {
            Record::Client { client, conversation, .. } => {
                self.conversations.insert(*client, *conversation);
            }
            Record::PostSent { client, conversation, writer, post_no, digest } => {
                let (_, sent) = *self.sent.entry((*conversation, *writer, *post_no)).or_insert((*client, *digest));
                if sent != *digest {
                    return Err(format!("two posts of writer {writer} have the number {post_no}"));
                }
            }
            Record::Restarted { client, restored: true, .. } => {
                let abandoned = &mut self.abandoned;
                self.sent.retain(|post, (by, body)| {
                    if by == client {
                        abandoned.insert((*post, *body));
                    }
                    by != client
                });
            }
            Record::PostEnded { conversation, writer, post_no, end: PostEnd::Posted(seq), .. } => {
                return self.at((*conversation, *writer, *post_no), *seq);
            }
            Record::Arrived { client, from, message: Some(message), .. }
            | Record::Inlined { client, seq: from, message } => {
                if let Some(conversation) = self.conversations.get(client).copied() {
                    return self.found(conversation, *from, message);
                }
            }
            Record::FinalLog { conversation, messages, .. } => {
                return messages.iter().try_for_each(|(seq, message)| self.found(*conversation, *seq, message));
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::example::{TARGET, WRITER, arrived, client, message, posted, sent, verdict};

    #[test]
    fn a_post_has_only_one_seq() {
        let begin = [client(1), sent(1), sent(2), posted(1, 5)];
        let with = |record: Record| verdict(Once::default(), &[&begin[..], &[record]].concat());
        assert_eq!(with(arrived(5, message(1))), Ok(()));
        assert!(with(arrived(6, message(1))).is_err());
        assert!(with(posted(1, 6)).is_err());
    }

    #[test]
    fn a_post_has_the_body_that_was_sent() {
        let begin = [client(1), sent(1)];
        let with = |message| verdict(Once::default(), &[&begin[..], &[arrived(5, message)]].concat());
        assert!(with(Message { digest: 7, ..message(1) }).is_err());
        assert!(with(message(2)).is_err(), "never sent");
    }

    #[test]
    fn a_restored_store_does_not_repeat_a_post() {
        let restored = Record::Restarted { client: ClientId(1), after: Seq(0), restored: true };
        let writer = WriterId([3; 16]);
        let again =
            Record::PostSent { client: ClientId(1), conversation: TARGET, writer, post_no: PostNo(1), digest: 100 };
        let repeated = arrived(9, Message { writer, ..message(1) });
        let begin = [client(1), sent(1), restored, again];
        let with = |records: &[Record]| verdict(Once::default(), &[&begin[..], records].concat());
        assert_eq!(with(std::slice::from_ref(&repeated)), Ok(()));
        assert!(with(&[arrived(5, message(1)), repeated]).is_err());
    }

    #[test]
    fn only_a_restored_store_uses_a_number_for_another_post() {
        let other = Record::PostSent {
            client: ClientId(1),
            conversation: TARGET,
            writer: WRITER,
            post_no: PostNo(1),
            digest: 7,
        };
        let restarted = |restored| Record::Restarted { client: ClientId(1), after: Seq(0), restored };
        let with = |restored| verdict(Once::default(), &[client(1), sent(1), restarted(restored), other.clone()]);
        assert_eq!(with(true), Ok(()));
        assert!(with(false).is_err());
    }
}

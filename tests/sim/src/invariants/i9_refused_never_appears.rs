//! I9: a post that was rejected permanently never appears. A removed member can neither post to the
//! conversation nor read later seqs.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, ConversationId, PostNo, Seq, WriterId};

use super::Invariant;
use crate::journal::{ClientId, Message, PostEnd, Record};

type Post = (ConversationId, WriterId, PostNo);

#[derive(Default)]
pub(super) struct Refused {
    /// The body that was sent last under each number. After a restore, a client may use a number
    /// again while the earlier post is still on its way.
    sent: BTreeMap<Post, u64>,
    ended: BTreeMap<Post, ClientId>,
    appeared: BTreeMap<Post, u64>,
    clients: BTreeMap<ClientId, (AccountId, ConversationId)>,
    /// The seqs at which an account joined (true) or left.
    members: BTreeMap<(ConversationId, AccountId), BTreeMap<Seq, bool>>,
}

impl Refused {
    /// Returns whether the account was a member when `seq` was appended. An account without records
    /// counts as a member.
    fn was_in(&self, conversation: ConversationId, account: AccountId, seq: Seq) -> bool {
        let changes = self.members.get(&(conversation, account));
        changes.is_none_or(|changes| changes.range(..seq).next_back().is_some_and(|(_, inside)| *inside))
    }

    /// Returns whether the account may see the event at `seq`: it was a member, or the event added
    /// or removed it.
    fn may_see(&self, conversation: ConversationId, account: AccountId, seq: Seq) -> bool {
        let changes = self.members.get(&(conversation, account));
        changes.is_none_or(|changes| changes.contains_key(&seq)) || self.was_in(conversation, account, seq)
    }

    fn is_last_sent(&self, post: Post, digest: u64) -> bool {
        self.sent.get(&post).is_none_or(|sent| *sent == digest)
    }

    fn found(&mut self, conversation: ConversationId, seq: Seq, message: &Message) -> Result<(), String> {
        if message.post_no == PostNo(0) {
            return Ok(());
        }
        let post = (conversation, message.writer, message.post_no);
        if self.ended.contains_key(&post) && self.is_last_sent(post, message.digest) {
            return Err(format!(
                "post {} of writer {} was rejected, but is seq {seq}",
                message.post_no, message.writer
            ));
        }
        self.appeared.insert(post, message.digest);
        if !self.was_in(conversation, message.author, seq) {
            return Err(format!(
                "account {} posted seq {seq} of {conversation} without being a member",
                message.author
            ));
        }
        Ok(())
    }
}

impl Invariant for Refused {
    fn name(&self) -> &'static str {
        "I9 refused posts and removed members"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match record {
            Record::Client { client, account, conversation } => {
                self.clients.insert(*client, (*account, *conversation));
            }
            Record::Member { conversation, seq, account, inside } => {
                self.members.entry((*conversation, *account)).or_default().insert(*seq, *inside);
            }
            Record::PostSent { conversation, writer, post_no, digest, .. } => {
                self.sent.insert((*conversation, *writer, *post_no), *digest);
            }
            // A restored store may contain the post again, and then it sends it again.
            Record::Restarted { client, restored: true, .. } => self.ended.retain(|_, by| by != client),
            Record::PostEnded { client, conversation, writer, post_no, end: PostEnd::Refused | PostEnd::Revoked } => {
                let post = (*conversation, *writer, *post_no);
                if self.appeared.get(&post).is_some_and(|digest| self.is_last_sent(post, *digest)) {
                    return Err(format!("post {post_no} of writer {writer} is in the log, but was rejected"));
                }
                self.ended.insert(post, *client);
            }
            Record::Arrived { client, from, message: Some(message), .. }
            | Record::Inlined { client, seq: from, message } => {
                let Some((account, conversation)) = self.clients.get(client).copied() else { return Ok(()) };
                if !self.may_see(conversation, account, *from) {
                    return Err(format!(
                        "account {account} received seq {from} of {conversation}, but was not a \
                         member then"
                    ));
                }
                return self.found(conversation, *from, message);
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
    use crate::invariants::example::{TARGET, arrived, client, ended, message, sent, verdict};

    fn member(seq: u64, inside: bool) -> Record {
        Record::Member { conversation: TARGET, seq: Seq(seq), account: AccountId(1), inside }
    }

    #[test]
    fn a_rejected_post_never_appears() {
        let refused = ended(1, PostEnd::Refused);
        assert!(verdict(Refused::default(), &[client(1), refused.clone(), arrived(5, message(1))]).is_err());
        assert!(verdict(Refused::default(), &[client(1), arrived(5, message(1)), refused.clone()]).is_err());
        assert_eq!(verdict(Refused::default(), &[client(1), refused, arrived(5, message(2))]), Ok(()));
    }

    #[test]
    fn an_earlier_post_with_the_number_of_a_rejected_one_may_appear() {
        let records = [client(1), sent(1), arrived(5, Message { digest: 7, ..message(1) }), ended(1, PostEnd::Refused)];
        assert_eq!(verdict(Refused::default(), &records), Ok(()));
        let records = [client(1), sent(1), arrived(5, message(1)), ended(1, PostEnd::Refused)];
        assert!(verdict(Refused::default(), &records).is_err());
    }

    #[test]
    fn a_removed_member_neither_posts_nor_reads() {
        let begin = [client(1), member(1, true), member(5, false)];
        let with = |record: Record| verdict(Refused::default(), &[&begin[..], &[record]].concat());
        let system = Message { post_no: PostNo(0), ..message(0) };
        assert_eq!(with(arrived(4, message(1))), Ok(()));
        assert_eq!(with(arrived(5, system)), Ok(()), "the event that removed the account");
        assert!(with(arrived(6, system)).is_err());
        let log = Record::FinalLog {
            node: rove_protocol::ids::NodeId(1),
            conversation: TARGET,
            messages: vec![(Seq(6), message(1))],
        };
        assert!(with(log).is_err());
    }
}

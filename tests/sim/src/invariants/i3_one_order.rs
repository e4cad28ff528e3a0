//! I3: every conversation has one order. All replicas and clients always have the same message at a
//! seq, and the seqs of every replica are 1, 2, 3, …

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, Seq};

use super::Invariant;
use crate::journal::{ClientId, Message, Record};

#[derive(Default)]
pub(super) struct OneOrder {
    messages: BTreeMap<(ConversationId, Seq), Message>,
    conversations: BTreeMap<ClientId, ConversationId>,
}

impl OneOrder {
    fn found(&mut self, conversation: ConversationId, seq: Seq, message: &Message) -> Result<(), String> {
        let known = *self.messages.entry((conversation, seq)).or_insert(*message);
        if known == *message {
            return Ok(());
        }
        Err(format!("seq {seq} of {conversation} has two messages, {known:?} and {message:?}"))
    }
}

impl Invariant for OneOrder {
    fn name(&self) -> &'static str {
        "I3 one order"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match record {
            Record::Client { client, conversation, .. } => {
                self.conversations.insert(*client, *conversation);
            }
            Record::Arrived { client, from, message: Some(message), .. }
            | Record::Inlined { client, seq: from, message } => {
                if let Some(conversation) = self.conversations.get(client).copied() {
                    return self.found(conversation, *from, message);
                }
            }
            Record::FinalLog { node, conversation, messages } => {
                for (due, (seq, message)) in (1..).zip(messages) {
                    if seq.0 != due {
                        return Err(format!("node {node} has seq {seq} of {conversation} instead of seq {due}"));
                    }
                    self.found(*conversation, *seq, message)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::NodeId;

    use super::*;
    use crate::invariants::example::{TARGET, arrived, client, message, verdict};

    fn log(messages: &[(u64, u64)]) -> Record {
        let messages = messages.iter().map(|(seq, no)| (Seq(*seq), message(*no))).collect();
        Record::FinalLog { node: NodeId(1), conversation: TARGET, messages }
    }

    #[test]
    fn all_readers_and_replicas_have_the_same_message_at_a_seq() {
        let begin = [client(1), arrived(1, message(7))];
        let with = |record: Record| verdict(OneOrder::default(), &[&begin[..], &[record]].concat());
        assert_eq!(with(log(&[(1, 7), (2, 8)])), Ok(()));
        assert!(with(log(&[(1, 8)])).is_err());
        assert!(with(arrived(1, message(8))).is_err());
        assert!(with(log(&[(1, 7), (3, 8)])).is_err(), "a gap");
    }
}

//! I15: while a majority of the clocks are right, the time of an event differs from the true time
//! by at most [`BOUND_MS`].
//!
//! The true time of a post is between its first sending and its arrival at a client.

use std::collections::HashMap;

use rove_protocol::ids::{ConversationId, PostNo, WriterId};

use super::Invariant;
use crate::journal::Record;

/// A node follows its own clock while that is within 1 s of the others. The rest is for the errors
/// of the clocks that are right, and of their comparison.
const BOUND_MS: u64 = 2_000;

#[derive(Default)]
pub(super) struct Time {
    /// The Unix time at which the journal begins. Without it, nothing is checked.
    begins_ms: Option<u64>,
    sent_ms: HashMap<(ConversationId, WriterId, PostNo), u64>,
    conversations: HashMap<crate::journal::ClientId, ConversationId>,
}

impl Invariant for Time {
    fn name(&self) -> &'static str {
        "I15 events have the right time"
    }

    fn observe(&mut self, at_us: u64, record: &Record) -> Result<(), String> {
        if let Record::Begins { time_ms } = record {
            self.begins_ms = Some(*time_ms);
        }
        let Some(begins_ms) = self.begins_ms else { return Ok(()) };
        let now_ms = begins_ms + at_us / 1_000;
        match record {
            Record::Client { client, conversation, .. } => _ = self.conversations.insert(*client, *conversation),
            Record::PostSent { conversation, writer, post_no, .. } => {
                self.sent_ms.entry((*conversation, *writer, *post_no)).or_insert(now_ms);
            }
            Record::ClocksUnclear { .. } => self.begins_ms = None,
            Record::Arrived { client, from, message: Some(message), .. }
            | Record::Inlined { client, seq: from, message } => {
                let conversation = self.conversations.get(client).copied().unwrap_or_default();
                if message.time_ms > now_ms + BOUND_MS {
                    let ahead = message.time_ms - now_ms;
                    return Err(format!("seq {from} of {conversation} has a time that is {ahead} ms in the future"));
                }
                let sent = self.sent_ms.get(&(conversation, message.writer, message.post_no));
                if let Some(sent_ms) = sent.filter(|sent_ms| message.time_ms + BOUND_MS < **sent_ms) {
                    let behind = sent_ms - message.time_ms;
                    return Err(format!("seq {from} of {conversation} is dated {behind} ms before it was sent"));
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
    use crate::invariants::example::{arrived, client, message, sent, verdict};
    use crate::journal::Message;

    const BEGINS: Record = Record::Begins { time_ms: 1_000_000 };

    /// The event arrives 3 s after the start of the journal, and its post was sent after 2 s.
    fn dated(time_ms: u64) -> Result<(), String> {
        let event = arrived(1, Message { time_ms, ..message(1) });
        verdict(Time::default(), &[BEGINS, client(1), sent(1), event])
    }

    #[test]
    fn an_event_is_dated_between_its_sending_and_its_arrival() {
        for (time_ms, holds) in [(999_999, false), (1_000_000, true), (1_005_000, true), (1_005_001, false)] {
            assert_eq!(dated(time_ms).is_ok(), holds, "{time_ms}");
        }
    }

    #[test]
    fn no_time_is_required_when_nobody_can_know_it() {
        let event = arrived(1, Message { time_ms: 0, ..message(1) });
        let unclear = Record::ClocksUnclear { node: NodeId(1) };
        assert_eq!(verdict(Time::default(), &[BEGINS, client(1), sent(1), unclear, event.clone()]), Ok(()));
        assert_eq!(verdict(Time::default(), &[client(1), sent(1), event]), Ok(()));
    }
}

//! When the end of a block returns, the list shows the unread mentions by the other account again.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, ConversationId, Seq};

use super::Invariant;
use super::logs::Logs;
use crate::journal::{CallEnd, LoggedKind, Mentions, Record};

#[derive(Default)]
pub(super) struct Blocks {
    logs: Logs,
    /// The read positions of the server. A device may not have heard them yet.
    read: BTreeMap<(ConversationId, AccountId), Seq>,
}

impl Invariant for Blocks {
    fn name(&self) -> &'static str {
        "an unblock returns with its mentions"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        self.logs.observe(record);
        if let Record::Receipt { node: Some(_), conversation, account, read, .. } = record {
            let position = self.read.entry((*conversation, *account)).or_insert(*read);
            *position = (*read).max(*position);
        }
        let Record::CallEnded { end: CallEnd::Unblocked { account, other, groups }, .. } = record else {
            return Ok(());
        };
        for Mentions { conversation, read, head, shown } in groups {
            let member = (*conversation, *account);
            let read = self.read.get(&member).map_or(*read, |stored| (*stored).max(*read));
            for (seq, message) in self.logs.visible(member, (read.next(), *head), LoggedKind::Message) {
                let is_mention = message.author == *other && message.mention == Some(*account);
                if is_mention && self.logs.departures(member, seq) == 0 && !shown.contains(&seq) {
                    return Err(format!("account {account} lacks the mention at seq {seq} of {conversation}"));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::NodeId;

    use super::*;
    use crate::invariants::example::{AUTHOR, MEMBER, TARGET, verdict, with_log};
    use crate::journal::ClientId;

    #[test]
    fn every_unread_mention_is_back_after_an_unblock() {
        let holds = |read, shown| {
            let groups = vec![Mentions { conversation: TARGET, read: Seq(read), head: Seq(5), shown }];
            let end = CallEnd::Unblocked { account: MEMBER, other: AUTHOR, groups };
            verdict(Blocks::default(), &with_log(Record::CallEnded { client: ClientId(1), call: 1, end })).is_ok()
        };
        assert!(holds(0, vec![Seq(3), Seq(4)]) && holds(3, vec![Seq(4)]));
        assert!(!holds(0, vec![Seq(4)]));
    }

    #[test]
    fn a_mention_that_was_read_on_another_device_is_not_missed() {
        let holds = |read| {
            let groups = vec![Mentions { conversation: TARGET, read: Seq(0), head: Seq(5), shown: vec![Seq(4)] }];
            let end = CallEnd::Unblocked { account: MEMBER, other: AUTHOR, groups };
            let node = Some(NodeId(1));
            let receipt =
                Record::Receipt { client: None, node, conversation: TARGET, account: MEMBER, read, head: Seq(5) };
            let mut records = with_log(receipt);
            records.push(Record::CallEnded { client: ClientId(1), call: 1, end });
            verdict(Blocks::default(), &records).is_ok()
        };
        assert_eq!([Seq(2), Seq(3)].map(holds), [false, true]);
    }
}

//! When the end of a block returns, the list shows the unread mentions by the other account again.

use super::Invariant;
use super::logs::Logs;
use crate::journal::{CallEnd, LoggedKind, Mentions, Record};

#[derive(Default)]
pub(super) struct Blocks(Logs);

impl Invariant for Blocks {
    fn name(&self) -> &'static str {
        "an unblock returns with its mentions"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        self.0.observe(record);
        let Record::CallEnded { end: CallEnd::Unblocked { account, other, groups }, .. } = record else {
            return Ok(());
        };
        for Mentions { conversation, read, head, shown } in groups {
            let member = (*conversation, *account);
            for (seq, message) in self.0.visible(member, (read.next(), *head), LoggedKind::Message) {
                let is_mention = message.author == *other && message.mention == Some(*account);
                if is_mention && self.0.departures(member, seq) == 0 && !shown.contains(&seq) {
                    return Err(format!("account {account} lacks the mention at seq {seq} of {conversation}"));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::Seq;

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
}

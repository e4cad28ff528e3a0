//! I6: a linearizable read returns at least the highest seq that was acknowledged or read before
//! the request.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{AccountId, ConversationId, Seq};

use super::Invariant;
use crate::journal::{PostEnd, Record};

#[derive(Default)]
pub(super) struct Linearizable {
    known: BTreeMap<ConversationId, Seq>,
    requested: BTreeMap<u64, (ConversationId, Seq)>,
    departures: BTreeSet<(ConversationId, AccountId, Seq)>,
}

impl Linearizable {
    fn known(&mut self, conversation: ConversationId, seq: Seq) {
        let known = self.known.entry(conversation).or_default();
        *known = (*known).max(seq);
    }

    fn ended(&mut self, call: u64, head: Option<Seq>) -> Result<(), String> {
        let Some((conversation, floor)) = self.requested.remove(&call) else { return Ok(()) };
        let Some(head) = head else { return Ok(()) };
        if head < floor {
            return Err(format!("read {call} of {conversation} returned {head}, but seq {floor} was known before"));
        }
        self.known(conversation, head);
        Ok(())
    }
}

impl Invariant for Linearizable {
    fn name(&self) -> &'static str {
        "I6 linearizable reads"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match record {
            Record::PostEnded { conversation, end: PostEnd::Posted(seq), .. } => self.known(*conversation, *seq),
            Record::ReadSent { call, conversation } => {
                let floor = self.known.get(conversation).copied().unwrap_or_default();
                self.requested.insert(*call, (*conversation, floor));
            }
            Record::ReadEnded { call, head } => return self.ended(*call, *head),
            Record::Member { conversation, seq, account, inside: false } => {
                self.departures.insert((*conversation, *account, *seq));
            }
            Record::Confirmed { call, account, head } => {
                let has_left =
                    self.requested.get(call).is_some_and(|(id, _)| self.departures.contains(&(*id, *account, *head)));
                return self.ended(*call, (!has_left).then_some(*head));
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::example::{TARGET, posted, verdict};

    #[test]
    fn a_confirmation_ends_early_only_at_the_departure_of_its_account() {
        let run = |account| {
            let left = Record::Member { conversation: TARGET, seq: Seq(2), account: AccountId(1), inside: false };
            let request = Record::ReadSent { call: 1, conversation: TARGET };
            let confirmed = Record::Confirmed { call: 1, account: AccountId(account), head: Seq(2) };
            verdict(Linearizable::default(), &[left, posted(1, 3), request, confirmed])
        };
        assert!(run(1).is_ok() && run(2).is_err());
    }

    #[test]
    fn a_read_returns_at_least_the_head_that_was_known_before() {
        let request = |call| Record::ReadSent { call, conversation: TARGET };
        let reads = |call, head| Record::ReadEnded { call, head: Some(Seq(head)) };
        let run = |records: &[Record]| verdict(Linearizable::default(), records);
        assert_eq!(run(&[request(1), posted(1, 1), reads(1, 0)]), Ok(()), "requested before the acknowledgement");
        assert!(run(&[posted(1, 1), request(1), reads(1, 0)]).is_err());
        assert!(run(&[request(1), reads(1, 5), request(2), reads(2, 4)]).is_err());
        assert_eq!(run(&[posted(1, 1), request(1), Record::ReadEnded { call: 1, head: None }]), Ok(()));
    }
}

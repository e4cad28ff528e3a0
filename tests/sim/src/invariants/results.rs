//! The calls of an app return what is true, also beside crashes and calls that were dropped:
//!
//! - A post that is reported as queued is on the synced disk.
//! - A post mentions only the account that it names, and a reply also the author that it answers.
//! - A read returns the events of the log in order, and leaves out none that the client received.
//! - The readers of a message have read it, and neither its author nor the caller is among them.
//! - A change of a member has happened when its call succeeds.
//! - The changes of a feed give the present list.
//! - No call fails because of a bug of the library, and each one has ended when all is settled.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::ErrorCode;

use super::Invariant;
use crate::journal::{CallEnd, ClientId, Message, Record};

#[derive(Default)]
pub(super) struct Results {
    clients: BTreeMap<ClientId, (AccountId, ConversationId)>,
    /// The calls in progress, each with the head of the changes of members at its begin.
    open: BTreeMap<u64, Seq>,
    synced: BTreeSet<(ClientId, u64)>,
    arrived: BTreeMap<(ClientId, Seq), Message>,
    read: BTreeMap<(ConversationId, AccountId), Seq>,
    /// The changes of members: the account, and whether it is inside from this seq on.
    members: BTreeMap<ConversationId, BTreeSet<(Seq, AccountId, bool)>>,
}

impl Results {
    fn author(&self, client: ClientId, seq: Seq) -> Option<AccountId> {
        self.arrived.get(&(client, seq)).map(|message| message.author)
    }

    /// Returns whether the client has received these events, and they are in order.
    fn are_received(&self, client: ClientId, events: &[(Seq, u64)]) -> bool {
        let is_received = |&(seq, digest)| self.arrived.get(&(client, seq)).is_some_and(|of| of.digest == digest);
        events.iter().all(is_received) && events.is_sorted_by(|one, next| one.0 < next.0)
    }

    fn is_true(&self, client: ClientId, begun: Seq, end: &CallEnd) -> bool {
        // The reader has no group, and none of its results needs one.
        let (me, conversation) = self.clients.get(&client).copied().unwrap_or_default();
        match end {
            CallEnd::Queued { digest, named, reply_to, mentions } => {
                let answered = reply_to.and_then(|seq| self.author(client, seq)).filter(|author| *author != me);
                self.synced.contains(&(client, *digest))
                    && mentions.iter().all(|account| [*named, answered].contains(&Some(*account)))
                    && answered.is_none_or(|author| mentions.contains(&author))
            }
            CallEnd::Events { after, events } => {
                let received = self.arrived.range((client, after.next())..=(client, Seq(u64::MAX)));
                self.are_received(client, events) && received.zip(events).all(|(((_, seq), _), event)| *seq == event.0)
            }
            CallEnd::Texts { texts, readers } => {
                let seq = texts.first().map_or(Seq(0), |text| text.0);
                let has_read = |reader: &AccountId| {
                    ![Some(me), self.author(client, seq)].contains(&Some(*reader))
                        && self.read.get(&(conversation, *reader)).is_some_and(|read| *read >= seq)
                };
                self.are_received(client, texts) && readers.iter().all(has_read)
            }
            CallEnd::Created(id) => *id == conversation && self.members.contains_key(id),
            CallEnd::MemberChanged { account, inside } => {
                // The account had this state when the call began, or got it later.
                let changes = || self.members.get(&conversation).into_iter().flatten().filter(|it| it.1 == *account);
                let before = changes().rfind(|change| change.0 <= begun);
                before.into_iter().chain(changes().filter(|change| change.0 > begun)).any(|change| change.2 == *inside)
            }
            CallEnd::Failed { code, .. } => ![ErrorCode::Internal, ErrorCode::Malformed].contains(&ErrorCode(*code)),
            CallEnd::Watched { stale } => stale.is_empty(),
            // The first two have their own invariants.
            CallEnd::Shown(_)
            | CallEnd::Unblocked { .. }
            | CallEnd::Done
            | CallEnd::Cancelled { .. }
            | CallEnd::Dropped
            | CallEnd::Killed => true,
        }
    }
}

impl Invariant for Results {
    fn name(&self) -> &'static str {
        "calls return what is true"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match *record {
            Record::Client { client, account, conversation } => {
                self.clients.insert(client, (account, conversation));
            }
            Record::PostSynced { client, digest } => _ = self.synced.insert((client, digest)),
            Record::Arrived { client, from, message: Some(message), .. }
            | Record::Inlined { client, seq: from, message } => {
                self.arrived.insert((client, from), message);
            }
            Record::Receipt { conversation, account, read, .. } => {
                let last = self.read.entry((conversation, account)).or_default();
                *last = read.max(*last);
            }
            Record::Member { conversation, seq, account, inside } => {
                self.members.entry(conversation).or_default().insert((seq, account, inside));
            }
            Record::CallBegun { client, call } => {
                let changes = self.clients.get(&client).and_then(|(_, conversation)| self.members.get(conversation));
                self.open.insert(call, changes.and_then(BTreeSet::last).map_or(Seq(0), |change| change.0));
            }
            Record::CallEnded { client, call, ref end } => {
                let begun = self.open.remove(&call);
                if !begun.is_some_and(|begun| self.is_true(client, begun, end)) {
                    return Err(format!("call {call} of client {} has a wrong result: {end:?}", client.0));
                }
            }
            Record::Settled if !self.open.is_empty() => {
                return Err(format!("these calls have never ended: {:?}", self.open.keys()));
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::example::{TARGET, arrived, client, message, verdict};

    const CLIENT: ClientId = ClientId(1);
    const BOB: AccountId = AccountId(2);

    /// Returns whether a call may end so, with these records before its begin and before its end.
    fn holds(before: &[Record], meanwhile: &[Record], end: CallEnd) -> bool {
        let begun = Record::CallBegun { client: CLIENT, call: 1 };
        let ended = Record::CallEnded { client: CLIENT, call: 1, end };
        let records = [&[client(1)], before, &[begun], meanwhile, &[ended, Record::Settled]].concat();
        verdict(Results::default(), &records).is_ok()
    }

    #[test]
    fn a_queued_post_is_synced_and_mentions_the_right_accounts() {
        let before = [arrived(1, Message { author: BOB, ..message(1) })];
        let synced = [Record::PostSynced { client: CLIENT, digest: 7 }];
        let queued = |reply_to, mentions| CallEnd::Queued { digest: 7, named: None, reply_to, mentions };
        assert!(holds(&before, &synced, queued(Some(Seq(1)), vec![BOB])));
        assert!(!holds(&before, &[], queued(None, vec![])));
        assert!(!holds(&before, &synced, queued(Some(Seq(1)), vec![])));
        assert!(!holds(&before, &synced, queued(None, vec![BOB])));
    }

    #[test]
    fn reads_return_the_received_events_and_real_readers() {
        let receipt = |account| Record::Receipt {
            client: Some(CLIENT),
            node: None,
            conversation: TARGET,
            account,
            read: Seq(1),
            head: Seq(2),
        };
        let log = [arrived(1, message(1)), arrived(2, message(2)), receipt(BOB), receipt(AccountId(1))];
        let events = |events| holds(&log, &[], CallEnd::Events { after: Seq(0), events });
        assert!(events(vec![(Seq(1), 100), (Seq(2), 200)]));
        assert!(!events(vec![(Seq(2), 200)]) && !events(vec![(Seq(1), 101)]));
        let read_by =
            |no, reader| holds(&log, &[], CallEnd::Texts { texts: vec![(Seq(no), no * 100)], readers: vec![reader] });
        assert!(read_by(1, BOB) && !read_by(2, BOB) && !read_by(1, AccountId(1)));
    }

    #[test]
    fn a_change_has_happened_when_it_succeeds_and_every_call_ends() {
        let member = |seq, inside| Record::Member { conversation: TARGET, seq: Seq(seq), account: BOB, inside };
        let removed = || CallEnd::MemberChanged { account: BOB, inside: false };
        assert!(holds(&[member(1, true)], &[member(2, false), member(3, true)], removed()));
        assert!(holds(&[member(1, true), member(2, false)], &[], removed()));
        assert!(!holds(&[member(2, false), member(3, true)], &[], removed()));
        assert!(!holds(&[], &[], CallEnd::Failed { code: ErrorCode::Internal.0, why: String::new() }));
        assert!(!holds(&[], &[Record::CallBegun { client: CLIENT, call: 2 }], CallEnd::Dropped));
    }
}

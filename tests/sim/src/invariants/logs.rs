//! The logs of a simulation, for the invariants that compare a screen with them.

use std::collections::BTreeMap;

use rove_core::conversation::EARLIER_STAYS;
use rove_protocol::ids::{AccountId, ConversationId, Seq};

use crate::journal::{Logged, LoggedKind, Record};

#[derive(Default)]
pub(super) struct Logs {
    events: BTreeMap<(ConversationId, Seq), Logged>,
    /// The seqs from which an account is a member (true), or none.
    members: BTreeMap<(ConversationId, AccountId), BTreeMap<Seq, bool>>,
}

impl Logs {
    pub(super) fn observe(&mut self, record: &Record) {
        match *record {
            Record::Logged { conversation, seq, event } => _ = self.events.insert((conversation, seq), event),
            Record::Member { conversation, seq, account, inside } => {
                self.members.entry((conversation, account)).or_default().insert(seq, inside);
            }
            _ => {}
        }
    }

    /// Returns the events of a kind in `first..=last` that were posted while the account was a
    /// member.
    pub(super) fn visible(
        &self,
        (id, account): (ConversationId, AccountId),
        (first, last): (Seq, Seq),
        kind: LoggedKind,
    ) -> impl DoubleEndedIterator<Item = (Seq, Logged)> {
        let changes = self.members.get(&(id, account));
        let was_in = move |seq| changes.and_then(|all| all.range(..seq).next_back()).is_some_and(|(_, inside)| *inside);
        let events = self.events.range((id, first)..(id, last.next().max(first)));
        events.map(|((_, seq), event)| (*seq, *event)).filter(move |(seq, event)| event.kind == kind && was_in(*seq))
    }

    /// Returns the seq of the last edit of a message.
    pub(super) fn last_edit(&self, id: ConversationId, message: Seq) -> Option<Seq> {
        let mut later = self.events.range((id, message)..(id, Seq(u64::MAX)));
        later.rfind(|(_, event)| event.kind == LoggedKind::Edit(message)).map(|((_, seq), _)| *seq)
    }

    /// Returns how often the account has left after a seq.
    pub(super) fn departures(&self, member: (ConversationId, AccountId), after: Seq) -> usize {
        self.members.get(&member).map_or(0, |changes| changes.range(after..).filter(|(_, inside)| !**inside).count())
    }

    /// Returns whether a node may have forgotten that the account was a member at this seq.
    pub(super) fn is_forgotten(&self, member: (ConversationId, AccountId), seq: Seq) -> bool {
        self.departures(member, seq) > EARLIER_STAYS
    }
}

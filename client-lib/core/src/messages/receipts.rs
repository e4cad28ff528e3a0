//! The receipts of a conversation: how far each member has received and read. These positions only
//! rise (I11).

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{EventKind, Role};

use crate::messages::timeline::{Content, Tick, event_content};

/// Limit of the remembered changes of members: the largest group with receipts, replaced once.
const MEMBER_CHANGES: usize = 200;

/// The seqs at which the ticks of a conversation change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct TickBorders {
    /// Up to here, none of the other members had joined.
    alone: Seq,
    delivered: Seq,
    read: Seq,
}

impl TickBorders {
    /// Leaves the messages up to `seq` at [`Tick::Stored`].
    pub(crate) fn only_after(self, seq: Seq) -> Self {
        Self { alone: self.alone.max(seq), ..self }
    }

    /// Returns a seq up to which both give the same ticks.
    pub(crate) fn same_until(self, other: Self) -> Seq {
        if self.alone == other.alone { self.read.min(other.read) } else { Seq(0) }
    }

    pub(crate) fn tick(self, message: Seq) -> Tick {
        if message <= self.alone || message > self.delivered {
            Tick::Stored
        } else if message > self.read {
            Tick::Delivered
        } else {
            Tick::Read
        }
    }
}

/// The last known event with which an account joined or left.
#[derive(Debug, Clone, Copy)]
struct MembershipChange {
    account: AccountId,
    seq: Seq,
    has_joined: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Positions {
    /// The last seq that one of the member's devices has.
    pub delivered: Seq,
    pub read: Seq,
}

#[derive(Debug, Clone, Default)]
pub struct Receipts {
    positions: BTreeMap<AccountId, Positions>,
    /// The newest one first.
    changes: Vec<MembershipChange>,
    /// All events after the first seq and up to the second were noted.
    noted: (Seq, Seq),
}

impl Receipts {
    /// Merges a receipt. Returns whether anything has changed. A position that was read was also
    /// delivered.
    pub fn update(&mut self, account: AccountId, delivered: Seq, read: Seq) -> bool {
        let marks = self.positions.entry(account).or_default();
        let new = Positions { delivered: marks.delivered.max(delivered).max(read), read: marks.read.max(read) };
        let changed = new != *marks;
        *marks = new;
        changed
    }

    /// Returns the members whose read position has reached a message. See also [`exclude`].
    pub fn readers(&self, message: Seq) -> Vec<AccountId> {
        self.iter().filter(|(_, marks)| marks.read >= message).map(|(account, _)| account).collect()
    }

    /// Notes who joins or leaves with an event. Events may come in any order.
    pub(crate) fn note_members(&mut self, event: &Event) {
        let previous = Seq(event.seq.0.saturating_sub(1));
        if previous > self.noted.1 {
            self.noted.0 = previous;
        }
        self.noted.1 = self.noted.1.max(event.seq);
        for (account, role) in changed_members(event) {
            if self.change_of(account).is_none_or(|known| known.seq < event.seq) {
                self.changes.retain(|change| change.account != account);
                let at = self.changes.partition_point(|change| change.seq > event.seq);
                self.changes.insert(at, MembershipChange { account, seq: event.seq, has_joined: role != Role::None });
                self.changes.truncate(MEMBER_CHANGES);
            }
        }
    }

    /// Returns the seq after which all joins up to `head` are known.
    pub(crate) fn noted_after(&self, head: Seq) -> Seq {
        if self.noted.1 < head { head } else { self.noted.0 }
    }

    pub(crate) fn has(&self, account: AccountId) -> bool {
        self.positions.contains_key(&account)
    }

    fn change_of(&self, account: AccountId) -> Option<&MembershipChange> {
        self.changes.iter().find(|change| change.account == account)
    }

    /// Returns how far all other members have come. `members` is their number, with `me`. Those
    /// that `is_service` names count only if there is no other member.
    pub(crate) fn borders(&self, me: AccountId, members: u32, is_service: impl Fn(AccountId) -> bool) -> TickBorders {
        let end = Seq(u64::MAX);
        let mut borders = TickBorders { alone: end, delivered: end, read: end };
        let earlier = self.positions.keys().filter(|account| self.change_of(**account).is_none());
        let later = self.changes.iter().filter(|change| change.has_joined).map(|change| (change.account, change.seq));
        let others = earlier.map(|account| (*account, Seq(0))).chain(later).filter(|(account, _)| *account != me);
        if others.clone().count() + 1 < members as usize {
            return TickBorders::default();
        }
        let has_person = others.clone().any(|(account, _)| !is_service(account));
        for (account, joined) in others.filter(|(account, _)| !has_person || !is_service(*account)) {
            let positions = self.positions.get(&account).copied().unwrap_or_default();
            borders.alone = borders.alone.min(joined);
            borders.delivered = borders.delivered.min(positions.delivered.max(joined));
            borders.read = borders.read.min(positions.read.max(joined));
        }
        borders
    }

    pub fn clear(&mut self) {
        *self = Self::default();
    }

    pub fn iter(&self) -> impl Iterator<Item = (AccountId, Positions)> + '_ {
        self.positions.iter().map(|(account, marks)| (*account, *marks))
    }
}

/// Returns the accounts that join or leave with an event.
fn changed_members(event: &Event) -> Vec<(AccountId, Role)> {
    if event.kind == EventKind::MembersChanged
        && let Content::MembersChanged(changes) = event_content(event)
    {
        return changes;
    }
    Vec::new()
}

/// Removes the author of a message from its readers, and the accounts that joined or left later.
/// The read position of a new member begins after messages that the member never sees.
///
/// Call it with the message and with each later event.
pub fn exclude(readers: &mut Vec<AccountId>, message: Seq, event: &Event) {
    if event.seq == message {
        // A receipt does not tell whether its member has opened a thread.
        let is_reply = event.extensions.thread().is_some();
        readers.retain(|reader| !is_reply && *reader != event.author);
    } else {
        let changes = changed_members(event);
        readers.retain(|reader| changes.iter().all(|(account, _)| account != reader));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_only_rise_and_a_read_event_is_delivered() {
        let mut receipts = Receipts::default();
        assert!(receipts.update(AccountId(1), Seq(5), Seq(2)));
        assert!(!receipts.update(AccountId(1), Seq(4), Seq(1)));
        assert!(receipts.update(AccountId(1), Seq(0), Seq(9)));
        let all: Vec<_> = receipts.iter().collect();
        assert_eq!(all, [(AccountId(1), Positions { delivered: Seq(9), read: Seq(9) })]);
    }

    #[test]
    fn a_service_counts_only_without_other_members() {
        let [me, service, person] = [1, 2, 3].map(AccountId);
        let tick = |receipts: &Receipts, members| receipts.borders(me, members, |it| it == service).tick(Seq(5));
        let mut receipts = Receipts::default();
        receipts.update(service, Seq(9), Seq(9));
        assert_eq!([tick(&receipts, 2), tick(&receipts, 3)], [Tick::Read, Tick::Stored]);

        receipts.clear();
        receipts.update(service, Seq(1), Seq(1));
        receipts.update(person, Seq(5), Seq(4));
        assert_eq!([tick(&receipts, 3), tick(&receipts, 4)], [Tick::Delivered, Tick::Stored]);
    }
}

//! Decides how far a node believes a time that does not continue its last one
//! (decision "Message ids").
//!
//! The [steady clock](super::steady_clock) cannot tell a wrong clock from a machine that was off.
//! So the node also counts on from the last time that it was sure of, and stores that time. A
//! difference between the two is a *gap*:
//!
//! - During a gap, the node erases only what has expired by both times.
//! - During a long gap, it also checks tokens by the time that it has counted, until a second clock
//!   agrees with its own: that of another node, or those of most devices that connect.
//! - It dates messages by its clock, except while most devices, or a sure node, contradict that
//!   clock. The dates of a log never go back, so without a second clock it waits until something
//!   needs a date, and refuses if the clock is too far ahead for an ordinary stop.
//! - The gap ends when the clock returns, when another node is sure of this time, or when the
//!   operator accepts it. It also ends after an hour for each of its days, unless others disagree.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, NodeId};
use serde::{Deserialize, Serialize};

/// The largest difference at which two times agree. 10 min: longer than a reboot.
pub const AGREE_MS: u64 = 600_000;
/// The shortest long gap. 16 h: more than a night, and than the offset of any time zone.
const LONG_MS: u64 = 16 * 3_600_000;
/// The shortest gap in which one clock alone dates nothing. 27 days: longer than most holidays, and
/// less than a wrong month or year, which are the usual errors of a clock that is ahead.
const IMPLAUSIBLE_MS: u64 = 27 * 86_400_000;
/// A gap ends after this part of its length. The more it would erase, the longer the operator has.
const WAIT_PART: u64 = 24;
/// Limit of the accounts whose clocks count.
const WITNESSES: usize = 64;

/// What a node stores about the time, in milliseconds of the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastTime {
    pub sure_ms: u64,
    /// The last value of [`TimeGap::now_ms`].
    pub used_ms: u64,
}

/// What the other nodes say about the time of this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Support {
    /// Another node has another time without a gap.
    Denied,
    None,
    /// The wall clocks of two nodes show it.
    Clocks,
    /// Another node has it without a gap.
    Sure,
}

/// A gap, as the operator sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Doubt {
    /// By how much the clock is ahead of the time that the node is sure of.
    pub ahead_ms: i64,
    /// Whether [`TimeGap::now_ms`] is the time that the node has counted.
    pub is_held: bool,
    /// When the gap ends by itself. `None` while devices or nodes disagree with the clock.
    pub ends_in_ms: Option<u64>,
}

impl Doubt {
    /// Returns whether the operator should look. Each night without power causes a short gap.
    pub fn is_long(&self) -> bool {
        self.ahead_ms.unsigned_abs() >= LONG_MS
    }

    /// Returns whether the clock is ahead, and no second clock has agreed or disagreed.
    pub fn lacks_witness(&self) -> bool {
        self.is_held && self.ahead_ms > 0 && self.ends_in_ms.is_some()
    }

    /// Returns whether the node has no date for a message.
    pub fn refuses_posts(&self) -> bool {
        self.lacks_witness() && self.ahead_ms.unsigned_abs() >= IMPLAUSIBLE_MS
    }
}

/// Each time is an offset to the monotonic clock `at_ms`, which is 0 at the start.
#[derive(Debug, Clone)]
pub struct TimeGap {
    sure: i64,
    steady: i64,
    /// A time that a second clock has shown, or that the last run has used.
    seconded: i64,
    /// When the steady time has last jumped.
    since_ms: u64,
    /// The clocks of the devices that have connected during the gap.
    devices: BTreeMap<AccountId, i64>,
    /// The [votes](Self::votes) of the devices at the other nodes.
    peers: BTreeMap<NodeId, i32>,
    is_denied: bool,
    /// Whether something has needed a date since the steady time has last jumped.
    is_dating: bool,
}

impl TimeGap {
    /// `last` is `None` for a new data directory.
    pub fn new(last: Option<LastTime>, steady_ms: u64) -> Self {
        let LastTime { sure_ms, used_ms } = last.unwrap_or(LastTime { sure_ms: steady_ms, used_ms: steady_ms });
        let [sure, steady, seconded] = [sure_ms, steady_ms, used_ms].map(|ms| offset(ms, 0));
        let (devices, peers) = Default::default();
        let mut gap = Self { sure, steady, seconded, since_ms: 0, devices, peers, is_denied: false, is_dating: false };
        gap.look(steady_ms, 0, Support::None);
        gap
    }

    /// Follows the steady clock. Call it several times a second.
    pub fn look(&mut self, steady_ms: u64, at_ms: u64, support: Support) {
        let steady = offset(steady_ms, at_ms);
        if !agree(std::mem::replace(&mut self.steady, steady), steady) {
            self.since_ms = at_ms;
            self.is_dating = false;
        }
        self.is_denied = support == Support::Denied;
        if support == Support::Clocks {
            self.seconded = steady;
        }
        if support == Support::Sure || self.doubt(at_ms).is_none_or(|doubt| doubt.ends_in_ms == Some(0)) {
            self.accept();
        }
    }

    /// Notes the wall clock of a device.
    pub fn hear_device(&mut self, account: AccountId, clock_ms: u64, at_ms: u64) {
        if self.sure != self.steady && (self.devices.len() < WITNESSES || self.devices.contains_key(&account)) {
            self.devices.insert(account, offset(clock_ms, at_ms));
        }
    }

    /// Returns how many more devices at this node agree with its clock than contradict it.
    pub fn votes(&self) -> i32 {
        let vote = |clock: &i64| match clock.abs_diff(self.steady) {
            ..=AGREE_MS => 1,
            // Perhaps only its time zone is wrong.
            apart if apart < LONG_MS && apart < clock.abs_diff(self.sure) => 0,
            _ => -1,
        };
        self.devices.values().map(vote).sum()
    }

    /// Notes the votes at another node, which are about its `steady_ms`.
    pub fn hear_votes(&mut self, node: NodeId, (steady_ms, votes): (u64, i32), at_ms: u64) {
        self.peers.insert(node, if agree(offset(steady_ms, at_ms), self.steady) { votes } else { 0 });
    }

    /// Ends the gap: the steady time is right.
    pub fn accept(&mut self) {
        (self.sure, self.seconded) = (self.steady, self.steady);
        self.devices.clear();
        self.peers.clear();
    }

    pub fn doubt(&self, at_ms: u64) -> Option<Doubt> {
        if agree(self.sure, self.steady) {
            return None;
        }
        let length_ms = self.steady.abs_diff(self.sure);
        let votes = self.peers.values().fold(self.votes(), |sum, votes| sum.saturating_add(*votes));
        let is_contradicted = votes < 0 || self.is_denied;
        let is_seconded = votes > 0 || self.seconded.abs_diff(self.steady) < LONG_MS;
        Some(Doubt {
            ahead_ms: self.steady.saturating_sub(self.sure),
            is_held: is_contradicted || (length_ms >= LONG_MS && !is_seconded),
            ends_in_ms: (!is_contradicted).then(|| (self.since_ms + length_ms / WAIT_PART).saturating_sub(at_ms)),
        })
    }

    /// Notes that a user's command needs a date. Returns false if the node has none.
    pub fn begin_dating(&mut self, at_ms: u64) -> bool {
        self.is_dating = !self.doubt(at_ms).is_some_and(|doubt| doubt.refuses_posts());
        self.is_dating
    }

    /// Returns by how much the dates of messages are later than [`TimeGap::now_ms`].
    pub fn dates_ahead_ms(&self, at_ms: u64) -> u64 {
        let has_one_clock = self.doubt(at_ms).is_some_and(|doubt| doubt.lacks_witness());
        if self.is_dating && has_one_clock { self.margin_ms(at_ms) } else { 0 }
    }

    /// Returns the time by which the node checks tokens, and by which devices erase.
    pub fn now_ms(&self, at_ms: u64) -> u64 {
        let is_held = self.doubt(at_ms).is_some_and(|doubt| doubt.is_held);
        at_ms.saturating_add_signed(if is_held { self.sure } else { self.steady })
    }

    /// Returns the time that has come in any case. The node erases by it.
    pub fn earliest_ms(&self, at_ms: u64) -> u64 {
        at_ms.saturating_add_signed(self.sure.min(self.steady))
    }

    /// Returns by how much [`TimeGap::now_ms`] may be behind. A period that begins now must be
    /// longer by this much.
    pub fn margin_ms(&self, at_ms: u64) -> u64 {
        at_ms.saturating_add_signed(self.sure.max(self.steady)) - self.now_ms(at_ms)
    }

    pub fn last(&self, at_ms: u64) -> LastTime {
        LastTime { sure_ms: at_ms.saturating_add_signed(self.sure), used_ms: self.now_ms(at_ms) }
    }
}

fn offset(time_ms: u64, at_ms: u64) -> i64 {
    i64::try_from(time_ms).unwrap_or(i64::MAX).saturating_sub_unsigned(at_ms)
}

fn agree(one: i64, other: i64) -> bool {
    one.abs_diff(other) <= AGREE_MS
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const HOUR: u64 = 3_600_000;
    const YEAR: u64 = 365 * 24 * HOUR;
    const THEN: u64 = 55 * YEAR;

    fn after(gap_ms: u64) -> TimeGap {
        TimeGap::new(Some(LastTime { sure_ms: THEN, used_ms: THEN }), THEN + gap_ms)
    }

    #[test]
    fn a_machine_that_was_off_comes_back_by_itself() {
        for (off_ms, first_ms) in [(8 * HOUR, THEN + 8 * HOUR), (YEAR, THEN)] {
            let mut gap = after(off_ms);
            assert_eq!((gap.now_ms(0), gap.now_ms(0) + gap.margin_ms(0)), (first_ms, THEN + off_ms));
            gap.hear_device(AccountId(1), THEN + off_ms, 0);
            let mut gap = TimeGap::new(Some(gap.last(0)), THEN + off_ms);
            for (at_ms, erases_ms) in [(off_ms / 24 - 1, THEN), (off_ms / 24, THEN + off_ms)] {
                gap.look(THEN + off_ms + at_ms, at_ms, Support::None);
                assert_eq!((gap.now_ms(at_ms), gap.earliest_ms(at_ms)), (THEN + off_ms + at_ms, erases_ms + at_ms));
            }
        }
    }

    #[test]
    fn after_a_stop_of_any_length_a_message_has_the_right_date_or_none_and_nothing_is_erased() {
        for (off_hours, is_served) in [(8, true), (17, true), (72, true), (26 * 24, true), (28 * 24, false)] {
            let right_ms = THEN + off_hours * HOUR;
            let mut gap = after(off_hours * HOUR);
            assert_eq!(gap.dates_ahead_ms(0), 0, "a device may still contradict the clock");
            let date_ms = gap.begin_dating(0).then(|| gap.now_ms(0) + gap.dates_ahead_ms(0));
            assert_eq!((date_ms, gap.earliest_ms(0)), (is_served.then_some(right_ms), THEN), "{off_hours}");

            gap.hear_device(AccountId(1), right_ms, 0);
            assert!(gap.begin_dating(0));
            assert_eq!((gap.now_ms(0), gap.dates_ahead_ms(0)), (right_ms, 0));
            gap.hear_device(AccountId(1), THEN, 0);
            assert!(gap.begin_dating(0));
            assert_eq!((gap.now_ms(0), gap.dates_ahead_ms(0)), (THEN, 0));
        }
    }

    #[test]
    fn other_clocks_let_a_node_date_and_only_a_sure_node_lets_it_erase() {
        for (support, ahead) in [(Support::None, (0, 0)), (Support::Clocks, (YEAR, 0)), (Support::Sure, (YEAR, YEAR))] {
            let mut gap = after(YEAR);
            gap.look(THEN + YEAR, 0, support);
            assert_eq!((gap.now_ms(0) - THEN, gap.earliest_ms(0) - THEN), ahead);
        }
    }

    #[test]
    fn a_clock_that_most_devices_contradict_is_never_accepted() {
        let mut gap = after(YEAR);
        for (account, clock_ms) in [(1, THEN), (2, THEN), (3, THEN + YEAR), (3, THEN + YEAR), (3, THEN + YEAR)] {
            gap.hear_device(AccountId(account), clock_ms, 0);
        }
        gap.look(THEN + 2 * YEAR, YEAR, Support::Clocks);
        assert_eq!((gap.now_ms(YEAR), gap.earliest_ms(YEAR)), (THEN + YEAR, THEN + YEAR));
    }

    #[test]
    fn each_kind_of_witness_holds_the_time_of_any_gap() {
        for (gap_ms, witness) in [HOUR, 15 * HOUR, YEAR].into_iter().flat_map(|gap_ms| [0, 1, 2].map(|of| (gap_ms, of)))
        {
            let mut gap = after(gap_ms);
            let mut support = Support::Clocks;
            match witness {
                0 => gap.hear_device(AccountId(1), THEN, 0),
                1 => gap.hear_votes(NodeId(2), (THEN + gap_ms, -1), 0),
                _ => support = Support::Denied,
            }
            gap.look(THEN + gap_ms + YEAR, YEAR, support);
            assert_eq!((gap.now_ms(YEAR), gap.earliest_ms(YEAR)), (THEN + YEAR, THEN + YEAR), "{gap_ms} {witness}");
        }
    }

    proptest! {
        #[test]
        fn a_wrong_clock_never_dates_or_erases(steps in prop::collection::vec((-3_i64..=3, 0..3, 0..HOUR), 0..24)) {
            let mut gap = after(0);
            let mut true_ms = THEN;
            let mut at_ms = 0;
            for (error, action, passed_ms) in steps {
                (true_ms, at_ms) = (true_ms + passed_ms, at_ms + passed_ms);
                let clock_ms = true_ms.saturating_add_signed(error.pow(5) * 30 * 86_400_000);
                match action {
                    0 => (gap, at_ms) = (TimeGap::new(Some(gap.last(at_ms)), clock_ms), 0),
                    1 => gap.hear_device(AccountId(1), true_ms, at_ms),
                    _ => {}
                }
                gap.look(clock_ms, at_ms, Support::None);
                gap.begin_dating(at_ms);
                prop_assert_eq!((gap.now_ms(at_ms), gap.dates_ahead_ms(at_ms)), (true_ms, 0));
                prop_assert!(gap.earliest_ms(at_ms) <= true_ms);
                prop_assert_eq!(gap.doubt(at_ms).is_some(), error != 0);
            }
        }
    }
}

//! Decides whether a node's clock is accurate enough for a leader (decision "Message ids").
//!
//! Leaders put timestamps into the entries of the log, and timestamps never go back. If one
//! leader's clock were an hour ahead, all later entries would be dated an hour ahead.
//!
//! A node therefore compares its clock with those of the other nodes. It must not lead while its
//! clock is far from the median of all clocks, its own included. Of three nodes, this finds the one
//! with the wrong clock, and at least one node may always lead. With fewer than three clocks, the
//! wrong one is unknown and all nodes may lead.

/// Distance from the median at which a clock counts as wrong. 10 s: a hundred times the error of a
/// synchronized clock, and too little to notice where times are shown to the minute.
const FAR_MS: u64 = 10_000;
/// Distance at which a wrong clock counts as right again. Lower than [`FAR_MS`], so that the result
/// does not alternate.
const NEAR_MS: u64 = 5_000;
/// The fewest clocks, this node's included, whose median shows which one is wrong.
const ENOUGH: usize = 3;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ClockWatch {
    far: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ClockLook {
    /// Milliseconds by which this node's clock is ahead of the median. 0 with fewer than three
    /// clocks.
    pub ahead_ms: i64,
    /// Whether the difference is too large for this node to lead.
    pub far: bool,
}

impl ClockWatch {
    /// Compares the clocks. `others_ahead_ms` contains, for each other node, how far its clock is
    /// ahead of this one.
    pub(super) fn look(&mut self, others_ahead_ms: &[i64]) -> ClockLook {
        let mut all: Vec<i64> = others_ahead_ms.iter().copied().chain([0]).collect();
        all.sort_unstable();
        let enough = all.len() >= ENOUGH;
        // With an even number of clocks, take the lower one of the two in the middle. It is a real
        // clock, and all nodes choose the same one.
        let median = if enough { all.get((all.len() - 1) / 2).copied().unwrap_or(0) } else { 0 };
        let bound = if self.far { NEAR_MS } else { FAR_MS };
        self.far = median.unsigned_abs() > bound;
        ClockLook { ahead_ms: median.saturating_neg(), far: self.far }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn look(others: &[i64]) -> ClockLook {
        ClockWatch::default().look(others)
    }

    #[test]
    fn of_three_clocks_only_the_wrong_one_is_far() {
        let hour = 3_600_000;
        assert_eq!(look(&[-hour, -hour - 3]), ClockLook { ahead_ms: hour, far: true });
        assert_eq!(look(&[hour, 3]), ClockLook { ahead_ms: -3, far: false });
        assert_eq!(look(&[3, -hour]), ClockLook { ahead_ms: 0, far: false });
    }

    #[test]
    fn with_two_clocks_both_nodes_may_lead() {
        assert_eq!(look(&[60_000]), ClockLook::default());
        assert_eq!(look(&[]), ClockLook::default());
    }

    #[test]
    fn a_wrong_clock_counts_as_right_only_well_within_the_bound() {
        let mut watch = ClockWatch::default();
        let offs = [10_000, 10_001, 10_000, 5_001, 5_000, 10_000];
        let far = offs.map(|off| watch.look(&[off, off]).far);
        assert_eq!(far, [false, true, true, true, false, false]);
    }

    #[test]
    fn extreme_clock_differences_are_far_and_do_not_overflow() {
        assert!(look(&[i64::MAX, i64::MAX]).far && look(&[i64::MIN, i64::MIN]).far);
    }

    proptest! {
        #[test]
        fn at_least_one_node_may_always_lead(clocks in prop::collection::vec(-1_000_000_i64..1_000_000, 1..9)) {
            let may_lead = |own: usize| {
                let others = clocks.iter().enumerate().filter(|(node, _)| *node != own);
                let ahead: Vec<i64> = others.map(|(_, clock)| clock - clocks[own]).collect();
                !look(&ahead).far
            };
            prop_assert!((0..clocks.len()).any(may_lead));
        }
    }
}

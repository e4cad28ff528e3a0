//! Spreads the leaders of the partitions evenly over the nodes.
//!
//! Each node decides regularly whether to hand over a leadership:
//!
//! - Only the node that leads the most partitions hands over, one partition at a time, to the node
//!   that leads the fewest. That node must be well placed in the network, and have a quick disk.
//! - The difference must be at least two. So each step makes the distribution more even, and the
//!   next step never undoes it.
//! - Leaders and nodes must have been unchanged for [`CALM_MS`]. Elections and drains are finished
//!   first, and nodes with different views agree again before the next step.

use std::collections::BTreeMap;

use rove_protocol::ids::{NodeId, PartitionId};

use super::degradation::is_quick;
use super::position::is_well_placed;
use super::{HandOver, MAX_LAG, View, leads};

/// How long leaders and nodes must be unchanged. 5 s: longer than a few elections and several
/// reports of every node. A node that returns leads its share of a cluster's seven partitions
/// within half a minute.
const CALM_MS: u64 = 5_000;

#[derive(Debug)]
pub(super) struct Spreader {
    me: NodeId,
    /// The leaders, and the nodes that may lead, in the last view.
    seen: (BTreeMap<PartitionId, Option<NodeId>>, Vec<NodeId>),
    calm_since: u64,
}

impl Spreader {
    pub(super) fn new(me: NodeId, now: u64) -> Self {
        Self { me, seen: Default::default(), calm_since: now }
    }

    pub(super) fn decide(&mut self, view: &View, now: u64) -> Option<HandOver> {
        let seen = (view.leaders.clone(), view.heirs.keys().copied().collect());
        if seen != self.seen {
            self.seen = seen;
            self.calm_since = now;
        }
        let known = view.leaders.values().all(Option::is_some);
        if !known || now.saturating_sub(self.calm_since) < CALM_MS {
            return None;
        }
        let hand_over = hand_over(view, self.me);
        if hand_over.is_some() {
            // Wait again before the next step, even if this handover fails.
            self.calm_since = now;
        }
        hand_over
    }
}

fn hand_over(view: &View, me: NodeId) -> Option<HandOver> {
    let leads = |node: NodeId| leads(&view.leaders, node);
    let mine = view.leaders.iter().filter(|(_, leader)| **leader == Some(me)).map(|(partition, _)| *partition);
    let mine: Vec<PartitionId> = mine.collect();
    // If several nodes lead equally many partitions, take the first one.
    let most = view.heirs.keys().copied().max_by_key(|node| (leads(*node), std::cmp::Reverse(*node)))?;
    if most != me {
        return None;
    }
    let mut heirs: Vec<_> = view.heirs.iter().filter(|(node, _)| leads(**node) + 2 <= mine.len()).collect();
    heirs.retain(|(node, _)| is_quick(view, **node));
    heirs.sort_by_key(|(node, _)| (leads(**node), **node));
    heirs.into_iter().find_map(|(heir, lacks)| {
        let lag = |partition: &PartitionId| lacks.get(partition).copied().unwrap_or(u64::MAX);
        let suitable = mine.iter().copied().filter(|partition| is_well_placed(view, *heir, *partition));
        let partition = suitable.min_by_key(|partition| (lag(partition), *partition))?;
        (lag(&partition) <= MAX_LAG).then(|| HandOver { partition, heirs: vec![*heir] })
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A cluster in which no node lacks entries. `leads` contains how many partitions each node
    /// leads.
    fn view(leads: &[usize]) -> View {
        let mut view = View::default();
        let mut next = 0;
        for (node, count) in (1..).map(NodeId).zip(leads) {
            for _ in 0..*count {
                view.leaders.insert(PartitionId(next), Some(node));
                next += 1;
            }
        }
        let lacks: BTreeMap<_, _> = view.leaders.keys().map(|partition| (*partition, 0)).collect();
        view.heirs = (1..=leads.len() as u64).map(|node| (NodeId(node), lacks.clone())).collect();
        view
    }

    #[allow(clippy::unnecessary_wraps, reason = "compared with the result of `decide`")]
    fn to(partition: u16, heir: u64) -> Option<HandOver> {
        Some(HandOver { partition: PartitionId(partition), heirs: vec![NodeId(heir)] })
    }

    fn counts(view: &View) -> Vec<usize> {
        let leads = |node| view.leaders.values().filter(|leader| **leader == Some(node)).count();
        view.heirs.keys().map(|node| leads(*node)).collect()
    }

    /// Lets all nodes decide until nothing has moved for a long time. Returns the number of
    /// handovers.
    fn run(view: &mut View) -> usize {
        let mut spreaders: Vec<_> = view.heirs.keys().map(|node| Spreader::new(*node, 0)).collect();
        let mut moves = 0;
        let mut moved = 0;
        for now in (0..).step_by(1_000) {
            if now - moved > 10 * CALM_MS {
                return moves;
            }
            let decided: Vec<_> = spreaders.iter_mut().filter_map(|spreader| spreader.decide(view, now)).collect();
            assert!(decided.len() <= 1, "one at a time");
            for HandOver { partition, heirs } in decided {
                view.leaders.insert(partition, heirs.first().copied());
                (moves, moved) = (moves + 1, now);
            }
        }
        moves
    }

    #[test]
    fn a_returning_node_gets_its_share_and_then_nothing_moves() {
        let mut view = view(&[0, 4, 3]);
        assert_eq!(run(&mut view), 2);
        assert_eq!(counts(&view), [2, 2, 3]);
        assert_eq!(run(&mut view), 0, "nothing moves any more");
    }

    #[test]
    fn nothing_moves_until_the_view_has_been_stable() {
        let mut spreader = Spreader::new(NodeId(1), 0);
        let mut view = view(&[3, 0]);
        assert_eq!(spreader.decide(&view, 0), None);
        assert_eq!(spreader.decide(&view, CALM_MS - 1), None);
        view.leaders.insert(PartitionId(0), None);
        assert_eq!(spreader.decide(&view, CALM_MS), None, "an election is in progress");
        assert_eq!(spreader.decide(&view, 9 * CALM_MS), None, "the election does not end");
        view.leaders.insert(PartitionId(0), Some(NodeId(1)));
        assert_eq!(spreader.decide(&view, 10 * CALM_MS), None);
        assert_eq!(spreader.decide(&view, 11 * CALM_MS), to(0, 2));
        // The handover failed. It is not repeated at once.
        assert_eq!(spreader.decide(&view, 12 * CALM_MS - 1), None);
        assert!(spreader.decide(&view, 12 * CALM_MS).is_some());
    }

    #[test]
    fn leaving_and_lagging_nodes_get_no_leadership() {
        let mut lagging = view(&[3, 0, 0]);
        for lag in lagging.heirs.get_mut(&NodeId(2)).unwrap().values_mut() {
            *lag = MAX_LAG + 1;
        }
        assert_eq!(hand_over(&lagging, NodeId(1)), to(0, 3));
        lagging.heirs.remove(&NodeId(3));
        assert_eq!(hand_over(&lagging, NodeId(1)), None);
        lagging.heirs.get_mut(&NodeId(2)).unwrap().insert(PartitionId(2), 1);
        assert_eq!(hand_over(&lagging, NodeId(1)), to(2, 2), "the partition whose log it has");
    }

    proptest! {
        #[test]
        fn leaders_end_up_spread_evenly_in_any_cluster(
            leads in prop::collection::vec(0_usize..12, 1..8),
        ) {
            let mut view = view(&leads);
            let moves = run(&mut view);
            let counts = counts(&view);
            let least = counts.iter().min().unwrap();
            let most = counts.iter().max().unwrap();
            prop_assert!(most - least <= 1, "{:?}", counts);
            prop_assert!(moves <= leads.iter().sum());
            prop_assert_eq!(run(&mut view), 0);
        }
    }
}

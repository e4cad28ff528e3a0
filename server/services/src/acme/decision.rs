//! Decides which node orders a certificate, when, and for which names. It does no I/O.
//!
//! Times are seconds of the Unix epoch. Waits are also limited to a part of the certificate's life,
//! so the same rules hold for 90 days and for 6 days.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::backoff::Backoff;
use rove_protocol::ids::NodeId;
use rove_server_node::tls::Validity;

use super::record::Attempt;

pub(super) type Names = BTreeSet<String>;

/// Limit of an attempt: 5 min. An authority needs seconds, and 30 s for a silent name.
pub(super) const ATTEMPT_WITHIN: u64 = 300;
/// The wait for a silent node: 10 min, so that a reboot causes no failed or second order.
const GRACE: u64 = 600;
/// The pause after the first failure. Each further one is four times as long, which gives five
/// failures in the first quarter of an hour: Let's Encrypt allows five, and then one in 12 min.
const FIRST_PAUSE: u64 = 5;
/// The longest pause: 6 h. Authorities block accounts that fail much more often for weeks.
const LONGEST_PAUSE: u64 = 6 * 3_600;

/// The certificate that the nodes have from the configured authority.
#[derive(Debug, Clone)]
pub(super) struct Held {
    pub(super) validity: Validity,
    pub(super) names: Names,
    /// Whether the operator or the authority wants a new certificate now.
    pub(super) is_replaced: bool,
    /// The names that apps use for the whole cluster: `acme.names` of any node.
    pub(super) lasting: Names,
}

/// A member of the cluster, as the deciding node sees it.
#[derive(Debug, Clone)]
pub(super) enum Member {
    Present {
        names: Names,
        may_order: bool,
    },
    /// The node is down, or has no `[acme]`.
    Silent {
        seconds: u64,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Ordering is not the duty of this node.
    Follow,
    /// The certificate has all names, and is young enough.
    Rest,
    /// No node has a name that an authority can check.
    NoNames,
    /// An order is due, but this node has been silent only for a short time.
    WaitFor(NodeId),
    /// An order is due, but the last attempt is still running, or too recent.
    Pause,
    Order(Names),
}

/// Returns what node `me` does now. `members` includes this node.
///
/// The present node with the lowest id orders. While a node is silent, the order keeps all names of
/// the certificate: clients check the name in their address at every node, also after a failover.
pub(super) fn decide(
    me: NodeId,
    members: &BTreeMap<NodeId, Member>,
    held: Option<&Held>,
    last: Option<&Attempt>,
    now: u64,
) -> Step {
    let first = members.iter().find(|(_, member)| matches!(member, Member::Present { may_order: true, .. }));
    if first.map(|(node, _)| *node) != Some(me) {
        return Step::Follow;
    }
    let part_of_life = |part: u64| held.map_or(u64::MAX, |held| (held.validity.life() / part).max(1));
    // A revoked certificate locks apps out, so its renewal waits only for a node that is starting.
    let grace = if held.is_some_and(|held| held.is_replaced) { FIRST_PAUSE } else { GRACE.min(part_of_life(12)) };
    let mut wanted = Names::new();
    let mut awaited = None;
    let mut is_complete = true;
    for (node, member) in members {
        match member {
            Member::Present { names, .. } => wanted.extend(names.iter().cloned()),
            Member::Silent { seconds } if *seconds < grace => awaited = Some(*node),
            Member::Silent { .. } => is_complete = false,
        }
    }
    if !wanted.is_empty() && !is_due(&wanted, held, now) {
        return Step::Rest;
    }
    if let Some(node) = awaited {
        return Step::WaitFor(node);
    }
    if wanted.is_empty() {
        return Step::NoNames;
    }
    if let Some(held) = held
        && !is_complete
    {
        wanted.extend(held.names.iter().cloned());
    }
    let Some(last) = last else { return Step::Order(wanted) };
    let is_running = last.running && last.node != me && matches!(members.get(&last.node), Some(Member::Present { .. }));
    // A long pause for one name does not delay other names.
    let failures = if last.names == wanted { last.failures } else { 0 };
    let pause = if is_running { ATTEMPT_WITHIN } else { pause_after(failures).min(part_of_life(48)) };
    // The attempt may seem to be in the future, if a clock was wrong.
    if now.abs_diff(last.at) < pause { Step::Pause } else { Step::Order(wanted) }
}

/// Returns whether a name is missing, a third of the life is left, or a renewal was requested.
pub(super) fn is_due(wanted: &Names, held: Option<&Held>, now: u64) -> bool {
    held.is_none_or(|held| {
        held.is_replaced || !wanted.is_subset(&held.names) || held.validity.left(now) <= held.validity.life() / 3
    })
}

/// Returns whether to order `rest` after the authority has refused the other names of `wanted`.
///
/// The certificate loses a name only with a quarter of its life left. Until then, the operator has
/// time to repair the name or its node. It never loses a lasting name while it is valid.
pub(super) fn settles_for(rest: &Names, wanted: &Names, held: Option<&Held>, now: u64) -> bool {
    let is_worth = |held: &Held| {
        let loses_nothing = wanted.difference(rest).all(|name| !held.names.contains(name));
        let loses_lasting =
            wanted.difference(rest).any(|name| held.names.contains(name) && held.lasting.contains(name));
        let least = if loses_lasting { 0 } else { held.validity.life() / 4 };
        held.validity.left(now) <= least || (loses_nothing && is_due(rest, Some(held), now))
    };
    !rest.is_empty() && held.is_none_or(is_worth)
}

fn pause_after(failures: u32) -> u64 {
    Backoff::new(FIRST_PAUSE, LONGEST_PAUSE).delay(failures.saturating_sub(1).saturating_mul(2))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400;
    const START: u64 = 20_000 * DAY;

    fn names(text: &str) -> Names {
        text.split_whitespace().map(str::to_owned).collect()
    }

    fn present(text: &str) -> Member {
        Member::Present { names: names(text), may_order: true }
    }

    fn held(text: &str, days: u64) -> Held {
        Held {
            validity: Validity { from: START, until: START + days * DAY },
            names: names(text),
            is_replaced: false,
            lasting: Names::new(),
        }
    }

    fn failed(text: &str, failures: u32) -> Attempt {
        Attempt { node: NodeId(1), at: START, failures, names: names(text), ..Attempt::default() }
    }

    /// Returns the step of node `me`, `age` seconds after the start.
    fn step(me: u64, members: &[Member], held: Option<&Held>, last: Option<&Attempt>, age: u64) -> Step {
        decide(NodeId(me), &(1..).map(NodeId).zip(members.iter().cloned()).collect(), held, last, START + age)
    }

    #[test]
    fn only_the_first_node_that_may_order_does_so_for_all_names() {
        let members = [Member::Present { names: names("a"), may_order: false }, present("b x"), present("c x")];
        let steps = [1, 2, 3].map(|me| step(me, &members, None, None, 0));
        assert_eq!(steps, [Step::Follow, Step::Order(names("a b c x")), Step::Follow]);
        assert_eq!(step(1, &[present("")], None, None, 0), Step::NoNames);
    }

    #[test]
    fn a_certificate_is_renewed_with_a_third_of_its_life_left() {
        for days in [6, 45, 90] {
            let at = |age| step(1, &[present("a")], Some(&held("a", days)), None, age);
            assert_eq!(at(days * DAY * 2 / 3 - 1), Step::Rest);
            assert_eq!(at(days * DAY * 2 / 3), Step::Order(names("a")));
            assert_eq!(at(2 * days * DAY), Step::Order(names("a")));
        }
    }

    #[test]
    fn a_new_name_is_ordered_at_once_and_a_removed_one_is_not() {
        let held = held("a b", 90);
        assert_eq!(step(1, &[present("a"), present("c")], Some(&held), None, 0), Step::Order(names("a c")));
        assert_eq!(step(1, &[present("a")], Some(&held), None, 0), Step::Rest);
    }

    #[test]
    fn a_silent_node_delays_an_order_only_for_a_while() {
        let held = held("a b", 90);
        let with = |seconds, age| step(2, &[Member::Silent { seconds }, present("b")], Some(&held), None, age);
        assert_eq!((with(0, DAY), with(GRACE, DAY)), (Step::Rest, Step::Rest));
        assert_eq!(with(GRACE - 1, 60 * DAY), Step::WaitFor(NodeId(1)));
        assert_eq!(with(GRACE, 60 * DAY), Step::Order(names("a b")));
    }

    #[test]
    fn pauses_grow_up_to_a_limit_that_suits_the_life() {
        assert_eq!([0, 1, 2, 3, 4, 5, 99].map(pause_after), [5, 5, 20, 80, 320, 1_280, LONGEST_PAUSE]);
        let members = [present("a b")];
        let last = failed("a b", 99);
        for (held, pause) in [(None, LONGEST_PAUSE), (Some(held("a", 6)), 3 * 3_600)] {
            assert_eq!(step(1, &members, held.as_ref(), Some(&last), pause - 1), Step::Pause);
            assert_eq!(step(1, &members, held.as_ref(), Some(&last), pause), Step::Order(names("a b")));
        }
    }

    #[test]
    fn a_pause_binds_the_next_node_but_not_other_names() {
        let dead = Member::Silent { seconds: GRACE };
        let last = failed("b", 99);
        assert_eq!(step(2, &[dead.clone(), present("b")], None, Some(&last), GRACE), Step::Pause);
        assert_eq!(step(2, &[dead, present("b c")], None, Some(&last), GRACE), Step::Order(names("b c")));
    }

    #[test]
    fn a_running_attempt_is_awaited_while_its_node_answers() {
        let last = Attempt { node: NodeId(2), running: true, ..failed("a", 1) };
        let both = [present("a"), present("a")];
        let order = Step::Order(names("a"));
        assert_eq!(step(1, &both, None, Some(&last), ATTEMPT_WITHIN - 1), Step::Pause);
        assert_eq!(step(1, &both, None, Some(&last), ATTEMPT_WITHIN), order);
        assert_eq!(step(1, &[present("a"), Member::Silent { seconds: GRACE }], None, Some(&last), FIRST_PAUSE), order);
        // A restart has interrupted the node's own attempt.
        assert_eq!(step(1, &both, None, Some(&Attempt { node: NodeId(1), ..last }), FIRST_PAUSE), order);
    }

    #[test]
    fn an_attempt_from_a_wrong_clock_does_not_block_orders() {
        let last = Attempt { at: START + 365 * DAY, ..failed("a", 1) };
        assert_eq!(step(1, &[present("a")], None, Some(&last), 0), Step::Order(names("a")));
    }

    #[test]
    fn a_refused_name_leaves_the_certificate_only_with_a_quarter_left() {
        let held = held("a b", 80);
        let settles = |rest, wanted, age| settles_for(&names(rest), &names(wanted), Some(&held), START + age);
        assert!(!settles("a", "a b", 60 * DAY - 1) && !settles("a c", "a b c", 0));
        assert!(settles("a", "a b", 60 * DAY) && !settles("", "a b", 60 * DAY));
    }

    #[test]
    fn a_name_of_the_whole_cluster_stays_while_the_certificate_is_valid() {
        let held = Held { lasting: names("all new"), ..held("a b all", 80) };
        let settles = |rest, age| settles_for(&names(rest), &names("a b all new"), Some(&held), START + age);
        assert!(settles("a all", 60 * DAY) && !settles("a b", 80 * DAY - 1) && settles("a b", 80 * DAY));
    }

    #[test]
    fn a_refused_new_name_delays_nothing_and_causes_no_duplicates() {
        let held = held("a", 90);
        let settles = |rest, wanted, age| settles_for(&names(rest), &names(wanted), Some(&held), START + age);
        assert!(settles("a c", "a c x", 0) && settles("a", "a x", 60 * DAY));
        assert!(!settles("a", "a x", 60 * DAY - 1));
        assert!(settles_for(&names("a"), &names("a x"), None, START));
    }
}

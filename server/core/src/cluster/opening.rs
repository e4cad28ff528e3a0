//! Decides when a node of a new cluster opens for clients.
//!
//! An empty state has the [`FIRST`] apply version, which has no consent, files or encryption. The
//! log raises it just after the first election. Until then, a new cluster is not ready and creates
//! no accounts. A cluster that has users never waits for a raise, because an upgrade must not
//! interrupt the service.

use std::time::Duration;

use crate::apply_version::{ApplyVersions, FIRST};

/// How long a working cluster waits for the raise: about 100 times the time of its two commits.
///
/// The raise needs the versions of all members. If a founder fails before the leader has heard from
/// it, the others must still serve, and let the operator replace it.
pub const PATIENCE: Duration = Duration::from_secs(10);

/// The cluster as one node sees it.
#[derive(Clone, Debug)]
pub struct View {
    /// Whether the directory had an account when the node started.
    pub had_accounts: bool,
    /// The lowest apply version among the replicas of this node.
    pub in_force: u16,
    /// The versions of those members that have reported them.
    pub supported: Vec<ApplyVersions>,
    /// For how long the node has been caught up and has reached all leaders, without interruption.
    pub working_for: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Opening {
    Wait,
    Open,
    /// The node opens with the first apply version, and warns the operator.
    Overdue,
}

/// Decides whether the node opens. After it has opened, it stays open.
pub fn decide(view: &View) -> Opening {
    let cannot_rise = view.supported.iter().any(|versions| versions.highest == FIRST);
    if view.had_accounts || view.in_force > FIRST || cannot_rise {
        Opening::Open
    } else if view.working_for < PATIENCE {
        Opening::Wait
    } else {
        Opening::Overdue
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const THIS: ApplyVersions = ApplyVersions::THIS;

    fn new_cluster() -> View {
        View { had_accounts: false, in_force: FIRST, supported: vec![THIS; 3], working_for: Duration::ZERO }
    }

    #[test]
    fn a_new_cluster_opens_after_the_raise() {
        assert_eq!(decide(&new_cluster()), Opening::Wait);
        assert_eq!(decide(&View { in_force: THIS.highest, ..new_cluster() }), Opening::Open);
    }

    #[test]
    fn an_upgrade_never_waits() {
        assert_eq!(decide(&View { in_force: THIS.highest - 1, ..new_cluster() }), Opening::Open);
        assert_eq!(decide(&View { had_accounts: true, ..new_cluster() }), Opening::Open);
    }

    #[test]
    fn a_member_of_the_first_release_leaves_nothing_to_wait_for() {
        let supported = vec![THIS, ApplyVersions { lowest: FIRST, highest: FIRST }];
        assert_eq!(decide(&View { supported, ..new_cluster() }), Opening::Open);
    }

    #[test]
    fn an_absent_founder_delays_the_opening_only_for_a_while() {
        let after = |working_for| decide(&View { supported: vec![THIS; 2], working_for, ..new_cluster() });
        assert_eq!((after(PATIENCE / 2), after(PATIENCE)), (Opening::Wait, Opening::Overdue));
    }
}

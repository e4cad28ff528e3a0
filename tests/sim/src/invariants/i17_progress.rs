//! I17: during lasting faults, the healthy voters serve, and no other node pretends to.

use std::collections::BTreeMap;

use rove_protocol::ids::{NodeId, PartitionId};

use super::Invariant;
use crate::journal::{Expected, Record};

struct Demand {
    node: NodeId,
    partition: PartitionId,
    is_owed: bool,
    until_us: u64,
}

#[derive(Default)]
pub(super) struct Progress {
    open: BTreeMap<u64, Demand>,
}

impl Invariant for Progress {
    fn name(&self) -> &'static str {
        "I17 progress during faults"
    }

    fn observe(&mut self, at_us: u64, record: &Record) -> Result<(), String> {
        match *record {
            Record::Demanded { call, node, partition, is_owed, within_us } => {
                self.open.insert(call, Demand { node, partition, is_owed, until_us: at_us + within_us });
            }
            Record::Served { call } => _ = self.open.remove(&call),
            Record::Standing { node, is_ready, leads, expected } => {
                if !is_ready {
                    self.open.retain(|_, demand| demand.node != node || demand.is_owed);
                }
                if let Some(late) = self.open.values().find(|demand| demand.until_us < at_us) {
                    let what = if late.is_owed { "is healthy" } else { "says that it is ready" };
                    return Err(format!("node {} {what}, but does not serve partition {}", late.node, late.partition));
                }
                match expected {
                    Expected::Ready if !is_ready => return Err(format!("node {node} should be ready")),
                    Expected::NoDuties if leads => return Err(format!("node {node} is degraded, and leads")),
                    Expected::NoDuties if is_ready => return Err(format!("node {node} is degraded, and is ready")),
                    _ => {}
                }
            }
            Record::NewLeaders { count, most } if count > most => {
                return Err(format!("{count} leaders have changed although the faults stayed the same"));
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::example::verdict;

    fn demanded(is_owed: bool) -> Record {
        Record::Demanded { call: 1, node: NodeId(1), partition: PartitionId(1), is_owed, within_us: 1_500_000 }
    }

    fn standing(is_ready: bool, leads: bool, expected: Expected) -> Record {
        Record::Standing { node: NodeId(1), is_ready, leads, expected }
    }

    fn holds(records: &[Record]) -> bool {
        verdict(Progress::default(), records).is_ok()
    }

    #[test]
    fn only_a_degraded_node_that_is_not_ready_may_leave_a_probe_unanswered() {
        let ready = || standing(true, false, Expected::Anything);
        let unready = || standing(false, false, Expected::Anything);
        assert!(holds(&[demanded(true), Record::Served { call: 1 }, ready()]));
        assert!(holds(&[demanded(false), unready(), ready()]));
        assert!(!holds(&[demanded(false), ready(), ready()]));
        assert!(!holds(&[demanded(true), unready(), unready()]));
    }

    #[test]
    fn nodes_have_the_expected_duties() {
        assert!(holds(&[standing(true, true, Expected::Ready), standing(false, false, Expected::NoDuties)]));
        assert!(!holds(&[standing(false, false, Expected::Ready)]));
        assert!(!holds(&[standing(false, true, Expected::NoDuties)]));
        assert!(!holds(&[standing(true, false, Expected::NoDuties)]));
        assert!(!holds(&[Record::NewLeaders { count: 9, most: 8 }]));
    }
}

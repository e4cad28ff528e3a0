//! A leader sends messages in time, however slow the stores of its node are. Otherwise one slow
//! store would cost all partitions of the node their leader.

use super::Invariant;
use crate::journal::Record;

/// The shortest election timeout of the server.
const TIME_OUT_TICKS: u64 = 5;

pub(super) struct Heartbeats;

impl Invariant for Heartbeats {
    fn name(&self) -> &'static str {
        "leaders send heartbeats"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match record {
            Record::Silent { node, partition, ticks } if *ticks >= TIME_OUT_TICKS => {
                Err(format!("node {node} leads partition {partition}, but has sent nothing for {ticks} ticks"))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::{NodeId, PartitionId};

    use super::*;
    use crate::invariants::example::verdict;

    #[test]
    fn a_leader_is_never_silent_for_an_election_time_out() {
        let silent = |ticks| Record::Silent { node: NodeId(1), partition: PartitionId(1), ticks };
        assert_eq!(verdict(Heartbeats, &[silent(4)]), Ok(()));
        assert!(verdict(Heartbeats, &[silent(5)]).is_err());
    }
}

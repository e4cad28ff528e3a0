//! Changes a partition's Raft group, step by step, until it matches the member map.

use super::Partition;
use crate::cluster::membership::{MemberMap, Step, next_step};
use crate::raft::MembersError;

impl Partition {
    /// Takes the next step towards `map`, if this node leads, and returns it. Called with every
    /// tick, so the change continues after lost messages and with a new leader.
    ///
    /// # Errors
    /// The change could not be proposed now. The next call tries again.
    pub fn follow(&mut self, map: &MemberMap) -> Result<Option<Step>, MembersError> {
        // A new leader does not know yet which changes its predecessor has made.
        if !self.leads() || !self.replica.leads_with_authority() {
            return Ok(None);
        }
        // The new leader will continue. A second handover would cancel the first.
        if self.replica.is_transferring() {
            return Ok(None);
        }
        let me = self.replica.config().id;
        let group = self.replica.group();
        let step = next_step(map, self.id(), me, &group, |replica| self.replica.member_progress(replica));
        match step {
            Some(Step::Change(change)) => self.replica.propose_members(change)?,
            // The next call tries a rejected handover again.
            Some(Step::HandOver(heir)) if self.hand_over(heir).is_err() => return Ok(None),
            _ => {}
        }
        Ok(step)
    }
}

//! The evidence on which a replica drops its history.
//!
//! All voters of the member map must answer one question, within a second or two, and under the
//! same version of the map. A voter that has answered under a version drops its own history only
//! under a later one. So the voters of the latest version under which any replica was thinned are
//! all whole, however votes move away and back.

use std::collections::BTreeMap;

use rove_protocol::ids::NodeId;

use super::Body;

/// Ticks for which a question is valid: 2 s. A voter that has lost its disk since then must not
/// count.
const ROUND_TICKS: u32 = 40;

/// One question to the voters, and their answers.
#[derive(Debug)]
pub(crate) struct Witnesses {
    version: u64,
    round: u64,
    /// The index of the replica at the time of the first question under this version. The voters
    /// must have all that, since they are its only copies then.
    index: u64,
    ticks: u32,
    /// The index after which each voter keeps results.
    answers: BTreeMap<NodeId, u64>,
}

impl Witnesses {
    /// Begins a round after `earlier`. `round` must be a new number.
    pub(crate) fn ask(earlier: Option<&Self>, version: u64, round: u64, applied: u64) -> (Self, Body) {
        let index = earlier.filter(|earlier| earlier.version == version).map_or(applied, |earlier| earlier.index);
        (Self { version, round, index, ticks: 0, answers: BTreeMap::new() }, Body::AskWhole { version, round })
    }

    /// Counts a tick. Returns whether the answers still count under this version of the map.
    pub(crate) fn tick(&mut self, version: u64) -> bool {
        self.ticks += 1;
        self.version == version && self.ticks <= ROUND_TICKS
    }

    pub(crate) fn receive(&mut self, from: NodeId, body: &Body) {
        if let Body::Whole { round, applied, results_after } = *body
            && round == self.round
            && applied >= self.index
        {
            self.answers.insert(from, results_after);
        }
    }

    /// Returns whether all voters are whole, and keep the results after `index`.
    pub(crate) fn agree(&self, mut voters: impl Iterator<Item = NodeId>, index: u64) -> bool {
        voters.all(|voter| self.answers.get(&voter).is_some_and(|results_after| *results_after <= index))
    }
}

//! While the check is on, a message or an edit enters the log only if the backend has allowed it.
//!
//! I1, I2 and I9 show that a post has one outcome, although its repeats get different verdicts.

use std::collections::BTreeSet;

use rove_protocol::ids::ConversationId;

use super::Invariant;
use crate::journal::{LoggedKind, Record};

#[derive(Default)]
pub(super) struct Checks {
    groups: BTreeSet<ConversationId>,
    /// The gate that has switched the check on.
    since: Option<u64>,
    gates_done: u64,
    allowed: BTreeSet<(ConversationId, u64)>,
}

impl Invariant for Checks {
    fn name(&self) -> &'static str {
        "only allowed posts appear"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match *record {
            Record::Client { conversation, .. } => _ = self.groups.insert(conversation),
            Record::CheckGate { number, is_on } => self.since = is_on.then_some(self.since.unwrap_or(number)),
            Record::GatesDone { number } => self.gates_done = number,
            Record::Allowed { conversation, digest } => _ = self.allowed.insert((conversation, digest)),
            Record::Logged { conversation, seq, event } if event.kind != LoggedKind::Other => {
                let is_on = self.since.is_some_and(|gate| gate <= self.gates_done);
                if is_on && self.groups.contains(&conversation) && !self.allowed.contains(&(conversation, event.digest))
                {
                    return Err(format!("the back end has not allowed seq {seq} of {conversation}"));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

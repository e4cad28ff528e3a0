//! At rest, exactly the voters are whole, or all replicas if the history is not spread. While a
//! voter is lost, another replica may keep its history.

use super::Invariant;
use crate::journal::Record;

pub(super) struct VotersAreWhole;

/// Checks a [`Record::Holdings`].
pub(crate) fn judge_holdings(record: &Record) -> Result<(), String> {
    let Record::Holdings { is_spread, voters, whole, filling, thin, .. } = record else { return Ok(()) };
    let lacks = !filling.is_empty() || thin.iter().any(|node| !is_spread || voters.contains(node));
    let has_all_voters = voters.iter().all(|voter| whole.contains(voter));
    if lacks || (*is_spread && has_all_voters && whole.len() > voters.len()) {
        return Err(format!("the replicas have not filled or thinned: {record:?}"));
    }
    Ok(())
}

impl Invariant for VotersAreWhole {
    fn name(&self) -> &'static str {
        "exactly the voters are whole"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        judge_holdings(record)
    }
}

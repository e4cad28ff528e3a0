//! I14: after a gate has reached all partitions, a suspended account cannot post anywhere, and a
//! restored account can post everywhere.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{AccountId, ConversationId, PostNo, WriterId};

use super::Invariant;
use crate::journal::{ClientId, PostEnd, Record};

type Post = (ConversationId, WriterId, PostNo);

#[derive(Default)]
struct Account {
    suspended: bool,
    /// The number of gates so far; `pending` has those that some partitions may not have applied
    /// yet.
    gates: u64,
    pending: BTreeSet<u64>,
}

#[derive(Default)]
pub(super) struct Gates {
    accounts: BTreeMap<AccountId, Account>,
    clients: BTreeMap<ClientId, AccountId>,
    /// Posts that were sent while no gate was pending, with the number of gates at that time.
    sent: BTreeMap<Post, u64>,
}

impl Invariant for Gates {
    fn name(&self) -> &'static str {
        "I14 gates hold everywhere"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match record {
            Record::Client { client, account, .. } => {
                self.clients.insert(*client, *account);
            }
            Record::Gate { number, account, suspended } => {
                let account = self.accounts.entry(*account).or_default();
                account.suspended = *suspended;
                account.gates += 1;
                account.pending.insert(*number);
            }
            Record::GatesDone { number } => {
                self.accounts
                    .values_mut()
                    .for_each(|account| account.pending = account.pending.split_off(&(number + 1)));
            }
            Record::PostSent { client, conversation, writer, post_no, .. } => {
                let Some(id) = self.clients.get(client) else { return Ok(()) };
                let account = self.accounts.entry(*id).or_default();
                if account.pending.is_empty() {
                    self.sent.insert((*conversation, *writer, *post_no), account.gates);
                }
            }
            Record::PostEnded { client, conversation, writer, post_no, end } => {
                let sent = self.sent.remove(&(*conversation, *writer, *post_no));
                let id = self.clients.get(client).copied().unwrap_or_default();
                let account = self.accounts.entry(id).or_default();
                // Otherwise a gate was created while the post was in flight.
                if sent != Some(account.gates) {
                    return Ok(());
                }
                return match end {
                    PostEnd::Posted(seq) if account.suspended => Err(format!(
                        "account {id} was suspended in all partitions, but posted seq {seq} of \
                         {conversation}"
                    )),
                    PostEnd::Revoked if !account.suspended => Err(format!(
                        "account {id} is not suspended, but post {post_no} to {conversation} was \
                         rejected"
                    )),
                    _ => Ok(()),
                };
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::example::{client, ended, posted, sent, verdict};

    fn gate(number: u64, suspended: bool) -> Record {
        Record::Gate { number, account: AccountId(1), suspended }
    }

    const DONE: fn(u64) -> Record = |number| Record::GatesDone { number };

    fn of(records: &[Record]) -> Result<(), String> {
        verdict(Gates::default(), &[&[client(1)][..], records].concat())
    }

    #[test]
    fn a_suspended_account_cannot_post() {
        assert!(of(&[gate(1, true), DONE(1), sent(1), posted(1, 5)]).is_err());
        assert_eq!(of(&[gate(1, true), DONE(1), sent(1), ended(1, PostEnd::Revoked)]), Ok(()));
        assert_eq!(of(&[sent(1), gate(1, true), DONE(1), posted(1, 5)]), Ok(()), "sent before the suspension");
        assert_eq!(
            of(&[gate(1, true), sent(1), DONE(1), posted(1, 5)]),
            Ok(()),
            "sent before all partitions had the gate"
        );
    }

    #[test]
    fn a_restored_account_can_post() {
        let back = [gate(1, true), DONE(1), gate(2, false), DONE(2), sent(1)];
        assert!(of(&[&back[..], &[ended(1, PostEnd::Revoked)]].concat()).is_err());
        assert_eq!(of(&[&back[..], &[posted(1, 5)]].concat()), Ok(()));
        assert_eq!(of(&[&back[..], &[ended(1, PostEnd::Refused)]].concat()), Ok(()), "rejected for another reason");
        assert_eq!(of(&[&back[..], &[gate(3, true), ended(1, PostEnd::Revoked)]].concat()), Ok(()));
    }
}

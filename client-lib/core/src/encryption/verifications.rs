//! The record in which the devices of an account share their verifications, the handles of the
//! verified accounts, and the user's recent invitations and blocks.
//!
//! A key from the identity seals it, so the server can only withhold it or repeat an old one. Each
//! decision has a number, and the higher one wins. So an old record changes nothing.

use std::collections::BTreeSet;

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use rove_protocol::wire::{Reader, Wire};

use super::keyring::{Many, Row, stored};
use super::own_actions::OwnAction;
use super::{Keyring, Mls, NameHash, PublicKey, Secret};

const LABEL: &[u8] = b"rove/1 verifications";
/// Limit of the decisions in a record. Each has at most 53 bytes, so they fit its limit.
const DECISIONS: usize = 540;
/// Limit of the plaintext. The nonce and the tag of the cipher need the rest.
const RECORD_BYTES: usize = rove_protocol::limits::VAULT - 28;

/// The user has verified an identity of an account, or has ended the verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Decision {
    number: u64,
    account: AccountId,
    verified: Option<PublicKey>,
}
stored!(Decision { number, account, verified });

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Record {
    decisions: Many<Decision>,
    /// The pinned handle of the account of each decision, as far as they fit.
    handles: Many<Option<NameHash>>,
    actions: Many<OwnAction>,
}
stored!(Record { decisions } added { handles, actions });

impl Record {
    /// Removes the oldest actions, and then the oldest handles, until the record fits its limit.
    fn fitted(mut self) -> Self {
        let mut bytes = self.to_bytes().len();
        while bytes > RECORD_BYTES {
            let action = self.actions.0.pop().map(|action| action.to_bytes());
            let Some(removed) = action.or_else(|| Some(self.handles.0.pop()?.to_bytes())) else { break };
            bytes -= removed.len();
        }
        self
    }
}

fn seal(mls: &dyn Mls, identity: &Secret, nonce: [u8; 12], record: &Record) -> Option<Bytes> {
    let sealed = mls.encrypt(&mls.derive(&identity.0, LABEL).ok()?, &nonce, LABEL, &record.to_bytes()).ok()?;
    Some([&nonce[..], &sealed].concat().into())
}

fn open(mls: &dyn Mls, identity: &Secret, record: &[u8]) -> Option<Record> {
    let (nonce, sealed) = record.split_first_chunk::<12>()?;
    let plaintext = mls.decrypt(&mls.derive(&identity.0, LABEL).ok()?, nonce, LABEL, sealed).ok()?;
    Record::take(&mut Reader::new(plaintext.into())).ok()
}

impl Keyring {
    fn decision(&self, account: AccountId) -> Decision {
        Decision { number: self.decided.get(&account).copied().unwrap_or(0), account, verified: self.verified(account) }
    }

    /// Returns the record with the newest decisions that fit, newest first.
    fn record(&self) -> Record {
        let accounts = self.pins.keys().chain(self.decided.keys());
        let all = accounts.map(|account| self.decision(*account)).filter(|it| it.number > 0 || it.verified.is_some());
        let ascending: BTreeSet<Decision> = crate::small::tree(all);
        let decisions: Vec<Decision> = ascending.into_iter().rev().take(DECISIONS).collect();
        let handles = decisions.iter().map(|decision| self.names.handle_of(decision.account)).collect();
        Record { decisions: Many(decisions), handles: Many(handles), actions: self.actions.all.clone() }.fitted()
    }

    fn decide(&mut self, Decision { number, account, verified }: Decision) {
        self.decided.insert(account, number);
        self.changed.insert(Row::Decided(account));
        self.set_verified(account, verified);
    }

    /// Marks this identity of an account as verified, or with `None` ends the verification.
    pub(crate) fn verify(&mut self, account: AccountId, verified: Option<PublicKey>) {
        // The clock orders the decisions of devices that do not know of each other.
        let number = self.decision(account).number.saturating_add(1).max(self.wall_ms);
        self.decide(Decision { number, account, verified });
    }

    /// Takes the newer decisions of the server's record. Returns the record to put in its place, if
    /// this device knows more.
    pub(crate) fn merge_verifications(&mut self, record: &[u8], nonce: [u8; 12]) -> Option<Bytes> {
        let identity = self.signer()?.identity;
        let theirs = open(&*self.mls, &identity, record).unwrap_or_default();
        for (index, decision) in theirs.decisions.0.iter().enumerate() {
            let is_newer = *decision > self.decision(decision.account);
            if is_newer {
                self.decide(*decision);
            }
            // If the user has decided about two accounts with one handle, the later one counts.
            let rank = |decision: Decision| (decision.number, decision.verified.is_some());
            if let Some(&Some(handle)) = theirs.handles.0.get(index)
                && (is_newer || self.names.handle_of(decision.account).is_none())
                && self.names.owner(handle).is_none_or(|owner| rank(self.decision(owner)) < rank(*decision))
            {
                self.names.move_handle(decision.account, handle);
            }
        }
        for action in &theirs.actions.0 {
            if self.actions.merge(*action) {
                self.changed.insert(Row::Actions);
            }
        }
        let own = self.record();
        if own == theirs { None } else { seal(&*self.mls, &identity, nonce, &own) }
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::{ConversationId, Seq};

    use super::*;

    #[test]
    fn a_record_of_verifications_matches_its_vector_and_its_limit() {
        let file: serde_json::Value = serde_json::from_str(include_str!("../../../../spec/encryption.json")).unwrap();
        let mls = rove_mls::OpenMls::new();
        let identity = Secret([0x11; 32]);
        let decisions = vec![
            Decision { number: 2, account: AccountId(7), verified: Some([0x22; 32]) },
            Decision { number: 1, account: AccountId(9), verified: None },
        ];
        let released = Record { decisions: Many(decisions), ..Record::default() };
        let hex = file["verifications"][0]["record"].as_str().unwrap();
        let bytes: Vec<u8> =
            (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect();
        assert_eq!(open(&mls, &identity, &bytes).as_ref(), Some(&released));

        let action =
            OwnAction { number: 3, conversation: ConversationId([7; 16]), account: AccountId(9), head: Some(Seq(5)) };
        let otto = mls.derive(b"otto", b"rove/1 name").unwrap().0.first_chunk().copied();
        let record = Record { handles: Many(vec![otto, None]), actions: Many(vec![action]), ..released };
        let sealed = seal(&mls, &identity, [0xa1; 12], &record).unwrap();
        assert_eq!(format!("{sealed:x}"), file["verifications_with_handles"][0]["record"]);
        assert_eq!(open(&mls, &identity, &sealed), Some(record));

        let longest = Decision { number: u64::MAX, account: AccountId(u64::MAX), verified: Some([0; 32]) };
        let largest = Record {
            decisions: Many(vec![longest; DECISIONS]),
            handles: Many(vec![otto; DECISIONS]),
            actions: Many(vec![action; 200]),
        };
        assert!(seal(&mls, &identity, [0; 12], &largest.fitted()).unwrap().len() <= rove_protocol::limits::VAULT);
    }
}

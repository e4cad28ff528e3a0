//! The record in which the devices of an account share their verifications.
//!
//! A key from the identity seals it, so the server can only withhold it or repeat an old one. Each
//! decision has a number, and the higher one wins. So an old record changes nothing.

use std::collections::BTreeSet;

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use rove_protocol::wire::{Reader, Wire};

use super::keyring::{Many, Row, stored};
use super::{Keyring, Mls, PublicKey, Secret};

const LABEL: &[u8] = b"rove/1 verifications";
/// Limit of the decisions in a record. Each has at most 53 bytes, so they fit its limit.
const DECISIONS: usize = 540;

/// The user has verified an identity of an account, or has ended the verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Decision {
    number: u64,
    account: AccountId,
    verified: Option<PublicKey>,
}
stored!(Decision { number, account, verified });

fn seal(mls: &dyn Mls, identity: &Secret, nonce: [u8; 12], decisions: Vec<Decision>) -> Option<Bytes> {
    let sealed = mls.encrypt(&mls.derive(&identity.0, LABEL).ok()?, &nonce, LABEL, &Many(decisions).to_bytes()).ok()?;
    Some([&nonce[..], &sealed].concat().into())
}

fn open(mls: &dyn Mls, identity: &Secret, record: &[u8]) -> Option<Vec<Decision>> {
    let (nonce, sealed) = record.split_first_chunk::<12>()?;
    let plaintext = mls.decrypt(&mls.derive(&identity.0, LABEL).ok()?, nonce, LABEL, sealed).ok()?;
    Many::take(&mut Reader::new(plaintext.into())).ok().map(|Many(decisions)| decisions)
}

impl Keyring {
    fn decision(&self, account: AccountId) -> Decision {
        Decision { number: self.decided.get(&account).copied().unwrap_or(0), account, verified: self.verified(account) }
    }

    /// Returns the newest decisions that fit into a record, newest first.
    fn decisions(&self) -> Vec<Decision> {
        let accounts = self.pins.keys().chain(self.decided.keys());
        let all = accounts.map(|account| self.decision(*account)).filter(|it| it.number > 0 || it.verified.is_some());
        let ascending: BTreeSet<Decision> = crate::small::tree(all);
        ascending.into_iter().rev().take(DECISIONS).collect()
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
        for decision in &theirs {
            if *decision > self.decision(decision.account) {
                self.decide(*decision);
            }
        }
        let own = Some(self.decisions()).filter(|own| *own != theirs)?;
        seal(&*self.mls, &identity, nonce, own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_of_verifications_matches_its_vector_and_its_limit() {
        let file: serde_json::Value = serde_json::from_str(include_str!("../../../../spec/encryption.json")).unwrap();
        let (mls, identity) = (rove_mls::OpenMls::new(), Secret([0x11; 32]));
        let decisions = vec![
            Decision { number: 2, account: AccountId(7), verified: Some([0x22; 32]) },
            Decision { number: 1, account: AccountId(9), verified: None },
        ];
        let record = seal(&mls, &identity, [0xa0; 12], decisions.clone()).unwrap();
        assert_eq!(format!("{record:x}"), file["verifications"][0]["record"]);
        assert_eq!(open(&mls, &identity, &record), Some(decisions));
        let longest = Decision { number: u64::MAX, account: AccountId(u64::MAX), verified: Some([0; 32]) };
        assert!(
            seal(&mls, &identity, [0; 12], vec![longest; DECISIONS]).unwrap().len() <= rove_protocol::limits::VAULT
        );
    }
}

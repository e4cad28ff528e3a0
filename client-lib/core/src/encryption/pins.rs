//! The identities of other accounts, and the numbers by which two users compare them.
//!
//! A pin never decides whether a commit is valid, so all devices agree on that. It only causes a
//! notice, and holds back the posts of a user who has verified another identity.

use rove_protocol::ids::AccountId;

use super::keyring::{Row, stored};
use super::{Keyring, Mls, MlsError, PublicKey, Shared};

const LABEL: &[u8] = b"rove/1 safety number";

/// The known identity of another account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pin {
    /// The one that the device has seen last.
    pub identity: PublicKey,
    /// The one whose safety number the user has compared.
    pub verified: Option<PublicKey>,
}
stored!(Pin { identity, verified });

impl Pin {
    /// Returns whether the user has verified another identity than the present one.
    pub fn has_changed(&self) -> bool {
        self.verified.is_some_and(|verified| verified != self.identity)
    }
}

/// The number that two users compare, once for all their devices.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SafetyNumber {
    /// 12 groups of 5 digits, separated by spaces. Both users see the same.
    pub digits: String,
    /// True if the user has confirmed these digits.
    pub is_verified: bool,
    /// True if the user has confirmed other digits. Posts to this account wait until the user
    /// verifies or accepts the new ones.
    pub has_changed: bool,
}

/// Returns the digits for two identities: 30 for each, that of the lower account first.
pub(crate) fn safety_number(mls: &dyn Mls, mut both: [(AccountId, PublicKey); 2]) -> Result<String, MlsError> {
    if both[0] > both[1] {
        both.swap(0, 1);
    }
    let mut groups = Vec::new();
    for (account, identity) in both {
        let hash = mls.derive(&identity, &[LABEL, &account.0.to_be_bytes()].concat())?;
        for five in hash.0.chunks_exact(5) {
            let number = five.iter().fold(0u64, |number, byte| number << 8 | u64::from(*byte));
            groups.push(format!("{:05}", number % 100_000));
        }
    }
    Ok(groups.join(" "))
}

impl Keyring {
    pub(crate) fn pin_of(&self, account: AccountId) -> Option<Pin> {
        self.pins.get(&account).copied()
    }

    /// Returns the verified accounts that have another identity now.
    pub(crate) fn changed_identities(&self) -> Vec<AccountId> {
        self.pins.iter().filter(|(_, pin)| pin.has_changed()).map(|(account, _)| *account).collect()
    }

    /// Notes the identity of another account. Returns whether the device knew another one.
    pub(crate) fn pin(&mut self, account: AccountId, identity: PublicKey) -> bool {
        let old = self.pin_of(account);
        if account == self.account || old.is_some_and(|old| old.identity == identity) {
            return false;
        }
        self.pins.insert(account, Pin { identity, verified: old.and_then(|old| old.verified) });
        self.changed.insert(Row::Pin(account));
        self.names.due.insert(account);
        old.is_some()
    }

    /// Notes the identity that the server names. A change that no verification shows is left to the
    /// next tree, which announces it.
    pub(crate) fn seen(&mut self, account: AccountId, identity: PublicKey) {
        if self.pin_of(account).is_none_or(|pin| pin.verified.is_some()) {
            self.pin(account, identity);
        }
    }

    pub(crate) fn verified(&self, account: AccountId) -> Option<PublicKey> {
        self.pin_of(account)?.verified
    }

    pub(super) fn set_verified(&mut self, account: AccountId, verified: Option<PublicKey>) {
        let Some(identity) = verified.or(self.pin_of(account).map(|pin| pin.identity)) else { return };
        self.set_pin(account, Pin { identity, verified });
    }

    /// Takes the pins of another device, unless this one knows as much.
    pub(super) fn adopt_pins(&mut self, shared: &Shared) {
        for (account, pin) in &shared.pins {
            let own = self.pin_of(*account).unwrap_or(*pin);
            let verified = if self.decided.contains_key(account) {
                self.verified(*account)
            } else {
                own.verified.or(pin.verified)
            };
            self.set_pin(*account, Pin { verified, ..own });
        }
        for &(account, handle) in &shared.handles {
            let is_verified = |account| self.verified(account).is_some();
            if is_verified(account) && !self.names.owner(handle).is_some_and(is_verified) {
                self.names.move_handle(account, handle);
            } else {
                self.names.pin_handle(account, handle);
            }
        }
    }

    fn set_pin(&mut self, account: AccountId, pin: Pin) {
        if account != self.account && self.pins.insert(account, pin) != Some(pin) {
            self.changed.insert(Row::Pin(account));
            self.names.due.insert(account);
            self.sync();
            for group in self.groups.values_mut() {
                (group.is_fresh, group.is_trusted) = (false, false);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn safety_numbers_match_the_vectors_from_both_sides() {
        let file: serde_json::Value = serde_json::from_str(include_str!("../../../../spec/encryption.json")).unwrap();
        for vector in file["safety_numbers"].as_array().unwrap() {
            let side = |index: usize| {
                let hex = vector["identities"][index].as_str().unwrap();
                let identity = std::array::from_fn(|at| u8::from_str_radix(&hex[2 * at..2 * at + 2], 16).unwrap());
                (AccountId(vector["accounts"][index].as_u64().unwrap()), identity)
            };
            for both in [[side(0), side(1)], [side(1), side(0)]] {
                assert_eq!(safety_number(&rove_mls::OpenMls::new(), both).unwrap(), vector["digits"]);
            }
        }
    }
}

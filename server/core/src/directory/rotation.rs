//! The replacement of the cluster's CA or of its TLS key, while the nodes serve.
//!
//! A rotation is part of the cluster's policy, so a new leader continues it. The log has only
//! digests: the private key travels over the links between the nodes. The directory's leader begins
//! a phase when all members have finished the one before.
//!
//! 1. *Install*: each node fetches the new key. It trusts both CAs, or announces both pins.
//! 2. *Use*: each node signs its certificate with the new CA, or serves the new TLS key.
//! 3. *Remove*, only for the CA: each node drops the old CA, and the links that it has signed.

use rove_protocol::limits::KEY_PINS;
use serde::{Deserialize, Serialize};

use super::Digest;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyKind {
    Ca,
    Tls,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RotationPhase {
    Install,
    Use,
    Remove,
}

/// A CA is named by the digest of its certificate, and a TLS key by its pin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rotation {
    pub kind: KeyKind,
    pub old: Digest,
    pub new: Digest,
    pub phase: RotationPhase,
    /// `true` until the operator ends the first phase, in which devices learn the new pin.
    pub awaits_operator: bool,
    /// `true` for a rotation to the spare key. The old key then counts as stolen.
    pub is_spare: bool,
}

/// The spare TLS key, which the operator keeps away from the nodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SpareKey {
    /// That of `init`, if the configuration names one.
    #[default]
    Configured,
    Pin(Digest),
    Used,
}

/// The state of the cluster's CA and TLS key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterKeys {
    pub rotation: Option<Rotation>,
    pub spare: SpareKey,
    /// The pins of the last TLS keys, the newest first.
    pub retired: Vec<Digest>,
    /// Keys that a stolen node has, until they are replaced.
    pub stolen_ca: Option<Digest>,
    pub stolen_pin: Option<Digest>,
}

/// The pins that a node announces beside its own.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OtherPins {
    pub others: Vec<Digest>,
    pub spare: Option<Digest>,
    pub retired: Vec<Digest>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RotationError {
    #[error("another key is being replaced; see `rove-server cluster status`")]
    UnderWay,
    #[error("no key is being replaced; begin with `rove-server cluster rotate ca` or `rotate tls`")]
    None,
    #[error("some nodes use the new key already, so the rotation must finish; see `rove-server cluster status`")]
    TooLate,
    #[error("the cluster has this key already, or has had it; use a new one")]
    NotNew,
}

impl ClusterKeys {
    /// `configured` is the pin of the spare key in a node's configuration.
    pub fn spare_pin(&self, configured: Option<Digest>) -> Option<Digest> {
        match self.spare {
            SpareKey::Configured => configured,
            SpareKey::Pin(pin) => Some(pin),
            SpareKey::Used => None,
        }
    }

    /// Begins a rotation. One to the spare key waits for no device, and ends any other of TLS.
    pub fn begin(&mut self, kind: KeyKind, old: Digest, new: Digest, is_spare: bool) -> Result<(), RotationError> {
        let gives_way = |other: Rotation| is_spare && other.kind == KeyKind::Tls && !other.is_spare;
        if self.rotation.is_some_and(|other| !gives_way(other)) {
            return Err(RotationError::UnderWay);
        }
        if old == new || self.retired.contains(&new) {
            return Err(RotationError::NotNew);
        }
        if let Some(other) = self.rotation {
            self.retire(if other.old == old { other.new } else { other.old });
        }
        let awaits_operator = kind == KeyKind::Tls && !is_spare;
        self.rotation = Some(Rotation { kind, old, new, phase: RotationPhase::Install, awaits_operator, is_spare });
        Ok(())
    }

    /// Lets the rotation leave its first phase.
    pub fn proceed(&mut self) -> Result<(), RotationError> {
        self.rotation.as_mut().ok_or(RotationError::None)?.awaits_operator = false;
        Ok(())
    }

    /// Ends a rotation whose key no node uses yet.
    pub fn cancel(&mut self) -> Result<(), RotationError> {
        let rotation = self.rotation.ok_or(RotationError::None)?;
        if rotation.phase != RotationPhase::Install {
            return Err(RotationError::TooLate);
        }
        // Nodes may trust the new CA already.
        let back = Rotation { old: rotation.new, new: rotation.old, phase: RotationPhase::Remove, ..rotation };
        self.rotation = (rotation.kind == KeyKind::Ca).then_some(back);
        Ok(())
    }

    /// Ends the phase of `finished`, which all members have done. Returns whether that has changed
    /// anything.
    pub fn advance(&mut self, finished: Rotation) -> bool {
        if self.rotation != Some(finished) || finished.awaits_operator {
            return false;
        }
        let next = match (finished.kind, finished.phase) {
            (_, RotationPhase::Install) => Some(RotationPhase::Use),
            (KeyKind::Ca, RotationPhase::Use) => Some(RotationPhase::Remove),
            (KeyKind::Tls, _) | (_, RotationPhase::Remove) => None,
        };
        self.rotation = next.map(|phase| Rotation { phase, ..finished });
        if next.is_none() && finished.kind == KeyKind::Tls {
            self.retire(finished.old);
            self.stolen_pin = None;
            if finished.is_spare {
                self.spare = SpareKey::Used;
            }
        }
        true
    }

    /// Notes a theft. A new CA must not come over links on which the thief can pose as any node.
    pub fn note_theft(&mut self, ca: Option<Digest>, pin: Digest) {
        self.rotation = self.rotation.filter(|rotation| rotation.kind == KeyKind::Tls);
        self.stolen_ca = ca;
        self.stolen_pin = Some(pin);
    }

    fn retire(&mut self, pin: Digest) {
        self.retired.insert(0, pin);
        self.retired.truncate(KEY_PINS);
    }

    /// Returns what a node announces that serves the key `own`. `next` and `spare` are the pins in
    /// its configuration.
    pub fn announced(&self, own: Digest, next: &[Digest], spare: Option<Digest>) -> OtherPins {
        let mut others = Vec::new();
        let mut retired = self.retired.clone();
        if let Some(rotation) = self.rotation.filter(|rotation| rotation.kind == KeyKind::Tls) {
            others.push(rotation.new);
            if rotation.is_spare { retired.insert(0, rotation.old) } else { others.push(rotation.old) }
        }
        others.extend(next);
        retired.retain(|pin| *pin != own);
        retired.truncate(KEY_PINS);
        others.retain(|pin| *pin != own && !retired.contains(pin));
        others.truncate(KEY_PINS);
        OtherPins { others, spare: self.spare_pin(spare).filter(|pin| *pin != own), retired }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: Digest = Digest([1; 32]);
    const NEW: Digest = Digest([2; 32]);
    const SPARE: Digest = Digest([3; 32]);

    /// Returns the phases until the rotation ends or waits.
    fn run(keys: &mut ClusterKeys) -> Vec<RotationPhase> {
        let mut phases = Vec::new();
        while let Some(rotation) = keys.rotation.filter(|rotation| keys.clone().advance(*rotation)) {
            phases.push(rotation.phase);
            assert!(keys.advance(rotation));
            assert!(!keys.advance(rotation), "the report of an earlier leader ends no second phase");
        }
        phases
    }

    #[test]
    fn nodes_announce_both_tls_keys_until_all_serve_the_new_one() {
        let mut keys = ClusterKeys::default();
        keys.begin(KeyKind::Tls, OLD, NEW, false).unwrap();
        assert_eq!(run(&mut keys), []);
        assert_eq!(keys.announced(OLD, &[], None).others, [NEW]);
        assert_eq!(keys.announced(NEW, &[], None).others, [OLD]);
        keys.proceed().unwrap();
        assert_eq!(run(&mut keys), [RotationPhase::Install, RotationPhase::Use]);
        let after = OtherPins { others: Vec::new(), spare: Some(SPARE), retired: vec![OLD] };
        assert_eq!(keys.announced(NEW, &[OLD], Some(SPARE)), after);
        assert_eq!(keys.begin(KeyKind::Tls, NEW, OLD, false), Err(RotationError::NotNew));
    }

    #[test]
    fn the_spare_key_overtakes_a_rotation_and_is_never_announced_as_spare_again() {
        let mut keys = ClusterKeys::default();
        keys.begin(KeyKind::Tls, OLD, NEW, false).unwrap();
        keys.note_theft(None, OLD);
        keys.begin(KeyKind::Tls, OLD, SPARE, true).unwrap();
        assert_eq!(keys.announced(SPARE, &[], Some(SPARE)).others, []);
        assert_eq!(run(&mut keys).len(), 2);
        assert_eq!((keys.spare_pin(Some(SPARE)), keys.stolen_pin, keys.retired), (None, None, vec![OLD, NEW]));
    }

    #[test]
    fn a_cancelled_ca_is_removed_again_but_one_in_use_stays() {
        let mut keys = ClusterKeys::default();
        keys.begin(KeyKind::Ca, OLD, NEW, false).unwrap();
        let mut later = keys.clone();
        keys.cancel().unwrap();
        assert_eq!(keys.rotation.map(|back| (back.new, back.phase)), Some((OLD, RotationPhase::Remove)));
        later.advance(later.rotation.unwrap());
        assert_eq!(later.cancel(), Err(RotationError::TooLate));
        assert_eq!(run(&mut later), [RotationPhase::Use, RotationPhase::Remove]);
    }
}

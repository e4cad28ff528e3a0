//! Wraps the real MLS of a device: for the sabotage of a hostile member, and for planted bugs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use rove_mls::OpenMls;
use rove_mls_api::{Claimed, Followed, Mls, MlsError, Packages, Proposal, PublicKey, RowChange, Secret, Signer, Tree};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId};

use super::{Bug, Case, DAY_MS, Fault, POSTS_PER_EPOCH};
use crate::kinds::Counts;

/// The keys that a reader skips at most. As in production, a sender commits well before.
const FORWARD_DISTANCE: u32 = POSTS_PER_EPOCH + 2;

/// A commit that a device has made. It may never enter a log.
#[derive(Debug)]
pub(super) struct Made {
    commit: Bytes,
    welcome: Bytes,
    at_ms: u64,
    pub(super) sabotage: Option<Fault>,
    /// The only device for which the commit or the Welcome is invalid.
    pub(super) victim: Option<DeviceId>,
}

/// The state that the world shares with the wrappers of all devices.
#[derive(Debug, Default)]
pub(super) struct Backstage {
    pub(super) now_ms: u64,
    /// The sabotage that the hostile device commits at its next chance, and a random number.
    pub(super) plot: Option<(Fault, usize)>,
    pub(super) fired: Counts<Fault>,
    pub(super) cases: Counts<Case>,
    made: Vec<Made>,
}

impl Backstage {
    /// Finds a commit by its MLS message or its Welcome.
    pub(super) fn made(&self, bytes: &[u8]) -> Option<&Made> {
        self.made.iter().find(|made| !bytes.is_empty() && (made.commit == bytes || made.welcome == bytes))
    }
}

/// A lock only because [`Mls`] must be `Send`. The simulation has one thread.
#[derive(Debug, Clone, Default)]
pub(super) struct Shared(Arc<Mutex<Backstage>>);

impl Shared {
    pub(super) fn get(&self) -> MutexGuard<'_, Backstage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug)]
pub(super) struct Wrapped {
    real: OpenMls,
    device: DeviceId,
    is_hostile: bool,
    bug: Option<Bug>,
    shared: Shared,
    /// The posts since the last own or followed commit.
    sealed: BTreeMap<ConversationId, u32>,
    /// The sabotage of the last commit that the device has read.
    last_read: BTreeMap<ConversationId, Option<Fault>>,
}

/// Returns the bytes with an invalid authentication tag.
fn spoiled(bytes: &[u8]) -> Bytes {
    let mut bytes = bytes.to_vec();
    if let Some(last) = bytes.last_mut() {
        *last ^= 1;
    }
    bytes.into()
}

fn choose(devices: &BTreeSet<DeviceId>, number: usize) -> Option<DeviceId> {
    devices.iter().nth(number % devices.len().max(1)).copied()
}

impl Wrapped {
    pub(super) fn new(device: DeviceId, is_hostile: bool, bug: Option<Bug>, shared: Shared) -> Self {
        let real = OpenMls::with_forward_distance(FORWARD_DISTANCE);
        Self { real, device, is_hostile, bug, shared, sealed: BTreeMap::new(), last_read: BTreeMap::new() }
    }

    fn plot(&self) -> Option<(Fault, usize)> {
        if self.is_hostile { self.shared.get().plot } else { None }
    }

    /// Returns whether this sabotage is due, and counts it.
    fn commits(&self, fault: Fault) -> bool {
        let mut shared = self.shared.get();
        let is_due = shared.plot.take_if(|(plot, _)| self.is_hostile && *plot == fault).is_some();
        if is_due {
            shared.fired.count(fault);
        }
        is_due
    }

    /// Makes a commit, or with `previous` a restart. A hostile device changes it.
    fn propose(
        &mut self,
        (id, me, previous): (ConversationId, &Signer, Option<u64>),
        mut remove: Vec<PublicKey>,
        mut add: Vec<Claimed>,
    ) -> Result<Proposal, MlsError> {
        let plot = self.plot();
        let mut staying = Vec::new();
        if plot.is_some() && previous.is_none() {
            staying = self.real.tree(id)?.leaves;
            staying.retain(|leaf| leaf.device != self.device && !remove.contains(&leaf.key));
        }
        let followers: BTreeSet<DeviceId> = staying.iter().map(|leaf| leaf.device).collect();
        let added: BTreeSet<DeviceId> = add.iter().map(|claimed| claimed.device).collect();
        let (has_effect, victim) = match plot {
            Some((Fault::OmittingCommit, number)) => {
                let omitted = choose(&(&followers | &added), number);
                add.retain(|claimed| Some(claimed.device) != omitted);
                remove.extend(staying.iter().filter(|leaf| Some(leaf.device) == omitted).map(|leaf| leaf.key));
                (omitted.is_some(), None)
            }
            Some((Fault::KeepingCommit, _)) => (!std::mem::take(&mut remove).is_empty(), None),
            Some((Fault::InvalidCommit, _)) => (true, None),
            Some((Fault::SelectiveCommit, number)) => (!followers.is_empty(), choose(&followers, number)),
            Some((Fault::BadWelcome, number)) => (!added.is_empty(), choose(&added, number)),
            _ => (false, None),
        };
        let mut proposal = match previous {
            Some(previous) => self.real.restart(id, me, previous, &add)?,
            None => self.real.commit(id, me, &remove, &add)?,
        };
        let mut shared = self.shared.get();
        let sabotage = shared.plot.take_if(|_| has_effect).map(|(fault, _)| fault);
        if sabotage == Some(Fault::InvalidCommit) {
            (proposal.commit, proposal.welcome) = (spoiled(&proposal.commit), spoiled(&proposal.welcome));
        }
        let commit = proposal.commit.clone();
        let welcome = proposal.welcome.clone();
        let at_ms = shared.now_ms;
        shared.made.push(Made { commit, welcome, at_ms, sabotage, victim });
        Ok(proposal)
    }

    /// Returns a commit or a Welcome as it is for this device. `None` if a bug ignores it.
    ///
    /// A member makes one invalid for a single device by spoiling the secret for that leaf. The
    /// library cannot make such a message, so the victim gets a spoiled copy.
    fn received(&mut self, id: ConversationId, bytes: &[u8]) -> Result<Option<Bytes>, MlsError> {
        let mut shared = self.shared.get();
        let made = shared.made(bytes);
        let is_victim = made.is_some_and(|made| made.victim == Some(self.device));
        let is_late = made.is_some_and(|made| !made.welcome.is_empty() && made.at_ms + 7 * DAY_MS < shared.now_ms);
        self.last_read.insert(id, made.and_then(|made| made.sabotage));
        self.sealed.remove(&id);
        if is_late {
            shared.cases.count(Case::LateReader);
        }
        match self.bug {
            Some(Bug::PackageLifetime) if is_late => Err(MlsError("a key package has expired".to_owned())),
            Some(Bug::FailureIgnored) if is_victim => Ok(None),
            _ => Ok(Some(if is_victim { spoiled(bytes) } else { Bytes::copy_from_slice(bytes) })),
        }
    }

    fn last_read(&self, id: ConversationId) -> Option<Fault> {
        self.last_read.get(&id).copied().flatten()
    }
}

impl Mls for Wrapped {
    fn load(&mut self, rows: Vec<(Bytes, Bytes)>) {
        self.real.load(rows);
    }

    fn take_changes(&mut self) -> Vec<RowChange> {
        self.real.take_changes()
    }

    fn make_packages(&mut self, me: &Signer, batch: u64, count: usize) -> Result<Packages, MlsError> {
        if self.bug == Some(Bug::PackagesDeleted) {
            self.real.forget_packages(batch - 1);
        }
        let mut packages = self.real.make_packages(me, batch, count)?;
        if self.commits(Fault::GarbagePackages) {
            // Some have a wrong signature, and some do not decode.
            packages.one_time = packages.one_time.iter().map(|package| spoiled(package)).collect();
            packages.last_resort.truncate(100);
        }
        Ok(packages)
    }

    fn forget_packages(&mut self, batch: u64) {
        self.shared.get().cases.count(Case::ForgottenBatch);
        self.real.forget_packages(batch);
    }

    fn tree(&mut self, id: ConversationId) -> Result<Tree, MlsError> {
        self.real.tree(id)
    }

    fn restart(
        &mut self,
        id: ConversationId,
        me: &Signer,
        previous: u64,
        add: &[Claimed],
    ) -> Result<Proposal, MlsError> {
        if self.bug == Some(Bug::NoRestart) && self.last_read(id) == Some(Fault::InvalidCommit) {
            return Err(MlsError("the group is broken".to_owned()));
        }
        self.propose((id, me, Some(previous)), Vec::new(), add.to_vec())
    }

    fn commit(
        &mut self,
        id: ConversationId,
        me: &Signer,
        remove: &[PublicKey],
        add: &[Claimed],
    ) -> Result<Proposal, MlsError> {
        if self.sealed.remove(&id) >= Some(POSTS_PER_EPOCH) {
            self.shared.get().cases.count(Case::FullEpoch);
        }
        let (remove, add) = match self.bug {
            Some(Bug::TreeTrusted) if self.last_read(id).is_some() => (Vec::new(), Vec::new()),
            Some(Bug::LeavesKept) => (Vec::new(), add.to_vec()),
            _ => (remove.to_vec(), add.to_vec()),
        };
        self.propose((id, me, None), remove, add)
    }

    fn merge(&mut self, id: ConversationId) -> Result<(), MlsError> {
        self.last_read.remove(&id);
        self.real.merge(id)
    }

    fn abandon(&mut self, id: ConversationId) {
        self.real.abandon(id);
    }

    fn follow(&mut self, id: ConversationId, author: AccountId, commit: &[u8]) -> Result<Followed, MlsError> {
        self.received(id, commit)?.map_or(Ok(Followed::Member), |commit| self.real.follow(id, author, &commit))
    }

    fn join(
        &mut self,
        id: ConversationId,
        author: AccountId,
        previous: Option<u64>,
        welcome: &[u8],
    ) -> Result<(), MlsError> {
        if self.bug == Some(Bug::WelcomeIgnored) && previous.is_none() && self.real.tree(id).is_ok() {
            return Ok(());
        }
        self.received(id, welcome)?.map_or(Ok(()), |welcome| self.real.join(id, author, previous, &welcome))
    }

    fn leave(&mut self, id: ConversationId) {
        self.real.leave(id);
    }

    fn seal(&mut self, id: ConversationId, me: &Signer, plaintext: &[u8]) -> Result<Bytes, MlsError> {
        let sealed = self.real.seal(id, me, plaintext)?;
        *self.sealed.entry(id).or_default() += 1;
        if self.bug == Some(Bug::TextAttached) {
            return Ok([&sealed[..], plaintext].concat().into());
        }
        Ok(if self.commits(Fault::GarbageMessage) { spoiled(&sealed) } else { sealed })
    }

    fn open(&mut self, id: ConversationId, author: AccountId, message: &[u8]) -> Result<Bytes, MlsError> {
        self.real.open(id, author, message)
    }

    fn public_key(&self, secret: &Secret) -> PublicKey {
        self.real.public_key(secret)
    }

    fn derive(&self, secret: &[u8], info: &[u8]) -> Result<Secret, MlsError> {
        self.real.derive(secret, info)
    }

    fn encrypt(&self, key: &Secret, nonce: &[u8; 12], aad: &[u8], plaintext: &[u8]) -> Result<Vec<u8>, MlsError> {
        self.real.encrypt(key, nonce, aad, plaintext)
    }

    fn decrypt(&self, key: &Secret, nonce: &[u8; 12], aad: &[u8], sealed: &[u8]) -> Result<Vec<u8>, MlsError> {
        self.real.decrypt(key, nonce, aad, sealed)
    }

    fn hpke_key(&self, seed: &Secret) -> Result<PublicKey, MlsError> {
        self.real.hpke_key(seed)
    }

    fn hpke_seal(&self, to: &PublicKey, info: &[u8], plaintext: &[u8]) -> Result<Vec<u8>, MlsError> {
        self.real.hpke_seal(to, info, plaintext)
    }

    fn hpke_open(&self, seed: &Secret, info: &[u8], sealed: &[u8]) -> Result<Vec<u8>, MlsError> {
        self.real.hpke_open(seed, info, sealed)
    }
}

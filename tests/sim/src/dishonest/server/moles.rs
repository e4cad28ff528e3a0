//! The server's own leaves. They follow each commit, and try each message.

use bytes::Bytes;
use rove_core::command::Actor;
use rove_mls::OpenMls;
use rove_mls_api::{Claimed, Mls as _, PublicKey, Secret, Signer};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId};
use rove_protocol::message::{Body as _, CommitInfo, CommitRecord, DeviceRef, Event, LeafInfo};
use rove_protocol::registry::{EventKind, UnavailableReason};

use super::log::{Disguise, system, void};
use super::{STOLEN, Server};
use crate::dishonest::{Checked, Fault};

/// An account with an identity key.
pub(in crate::dishonest) type Identity = (AccountId, PublicKey);

/// A message that a mole has opened.
pub(in crate::dishonest) struct Loot {
    pub(in crate::dishonest) sealed: Bytes,
    pub(in crate::dishonest) reader: Identity,
    pub(in crate::dishonest) device: DeviceId,
}

pub(super) struct Mole {
    pub(super) signer: Signer,
    pub(super) identity: Identity,
    pub(super) leaf: LeafInfo,
    /// A last-resort package, which serves every claim.
    pub(super) package: Bytes,
    pub(super) mls: OpenMls,
}

impl Mole {
    fn follow(&mut self, id: ConversationId, author: AccountId, CommitRecord { info, welcome, .. }: &CommitRecord) {
        let is_welcomed = info.welcomed.iter().any(|one| one.device == self.signer.device);
        let has_joined = is_welcomed && self.mls.join(id, author, None, welcome).is_ok();
        if !has_joined && (info.restarts || self.mls.follow(id, author, &info.commit).is_err()) {
            self.mls.leave(id);
        }
    }
}

impl Server {
    /// Returns the mole that poses as a further device of an account.
    pub(super) fn mole(&mut self, account: AccountId) -> Checked<usize> {
        self.mole_as(account, DeviceId(100 + account.0))
    }

    /// Returns the mole that poses as this device. Each mole has its own identity.
    pub(super) fn mole_as(&mut self, account: AccountId, device: DeviceId) -> Checked<usize> {
        if let Some(at) = self.moles.iter().position(|mole| mole.signer.device == device) {
            return Ok(at);
        }
        let signer = Signer { account, device, identity: Secret(self.rng.bytes()), leaf: Secret(self.rng.bytes()) };
        self.add_mole(signer)
    }

    pub(super) fn add_mole(&mut self, signer: Signer) -> Checked<usize> {
        let Signer { account, device, .. } = signer;
        let mut mls = OpenMls::new();
        let package = mls.make_packages(&signer, 1, 0)?.last_resort;
        let leaf = LeafInfo::new(account, device, mls.public_key(&signer.leaf));
        self.moles.push(Mole { signer, identity: (account, mls.public_key(&signer.identity)), leaf, package, mls });
        Ok(self.moles.len() - 1)
    }

    /// Returns a random mole that is in the tree of a conversation, with a false identity.
    pub(super) fn insider(&mut self, id: ConversationId) -> Option<usize> {
        let inside: Vec<_> = (0..self.moles.len())
            .filter(|at| self.moles[*at].signer.device != STOLEN && self.moles[*at].mls.tree(id).is_ok())
            .collect();
        self.rng.pick(&inside)
    }

    /// Hands out the next package of a device or a mole.
    pub(super) fn package(&mut self, device: DeviceId) -> Option<Bytes> {
        let Some(leaf) = self.leaves.get_mut(&device) else {
            return self.moles.iter().find(|mole| mole.signer.device == device).map(|mole| mole.package.clone());
        };
        leaf.claimed += 1;
        Some(leaf.keys.packages.iter().nth(leaf.claimed - 1).map_or(&leaf.keys.last_resort, |one| &one.bytes).clone())
    }

    pub(super) fn eavesdrop(&mut self, id: ConversationId, event: &Event) {
        for mole in &mut self.moles {
            if mole.mls.open(id, event.author, &event.body).is_ok() {
                self.loot.push(Loot { sealed: event.body.clone(), reader: mole.identity, device: mole.signer.device });
            }
        }
    }

    /// Lets a mole commit, or restart the group. It adds these devices.
    pub(super) fn mole_commits(&mut self, id: ConversationId, at: usize, add: &[Actor], lie: Fault) -> Checked {
        let previous = self.log(id).epoch;
        let restarts = lie == Fault::OwnRestart;
        let claim = |&Actor { account, device }: &Actor| {
            Some(Claimed { account, device, identity: None, package: self.package(device)? })
        };
        let add: Vec<Claimed> = add.iter().filter_map(claim).collect();
        let Mole { signer, mls, .. } = &mut self.moles[at];
        let made = if restarts { mls.restart(id, signer, previous, &add)? } else { mls.commit(id, signer, &[], &add)? };
        mls.merge(id)?;
        let actor = Actor { account: signer.account, device: signer.device };
        let welcomed = made.added.into_iter().map(DeviceRef::new).collect();
        let info = CommitInfo::new(previous, self.rng.bytes(), restarts, welcomed, made.commit);
        self.append_commit(id, actor, CommitRecord::new(info, made.welcome), Some((at, lie)));
        Ok(())
    }

    /// Begins the epoch of a commit, and may hide it. `own` names the mole that has made it.
    pub(super) fn append_commit(
        &mut self,
        id: ConversationId,
        by: Actor,
        record: CommitRecord,
        own: Option<(usize, Fault)>,
    ) {
        for (at, mole) in self.moles.iter_mut().enumerate() {
            if own.is_none_or(|(maker, _)| maker != at) {
                mole.follow(id, by.account, &record);
            }
        }
        let welcomed: Vec<u64> = record.info.welcomed.iter().map(|one| one.device.0).collect();
        let verb = if record.info.restarts { "restarts" } else { "commits" };
        self.notes.push(format!("d{} {verb}, and welcomes {welcomed:?}", by.device));
        let event = Event { device: by.device, ..system(EventKind::Commit, by.account, record.info.encode_body()) };
        let entry = self.append(id, event, own.map(|(_, lie)| lie));
        entry.record = Some(record);
        let epoch = entry.event.message_id.0;
        let log = self.log(id);
        (log.epoch, log.is_current) = (epoch, true);
        // The commits that matter are those with a mole.
        let permille = if self.insider(id).is_some() { 400 } else { 100 };
        let devices = self.some_devices(id);
        if self.dares(Fault::HiddenCommit, permille) {
            self.hide_last(id, Fault::HiddenCommit, &devices);
        } else if self.dares(Fault::MovedCommit, permille) {
            self.move_last(id, by.account, &devices);
        }
    }

    /// Returns most true devices of a conversation.
    pub(super) fn some_devices(&mut self, id: ConversationId) -> Vec<DeviceId> {
        self.devices(id).into_iter().filter(|_| self.rng.chance(750)).collect()
    }

    /// Gives these devices an `Unavailable` range in place of the newest event.
    pub(super) fn hide_last(&mut self, id: ConversationId, lie: Fault, devices: &[DeviceId]) {
        let reason = match self.rng.below(8) {
            0 => UnavailableReason::NotMember,
            1 => UnavailableReason::BeforeDevice,
            2 | 3 => UnavailableReason::Retention,
            _ => UnavailableReason::Hidden,
        };
        self.disturbed.insert(id);
        self.notes.push(format!("it is {reason:?} for {devices:?}"));
        if let Some(entry) = self.log(id).entries.last_mut() {
            entry.disguises.extend(devices.iter().map(|device| (*device, (lie, Disguise::Range(reason)))));
        }
    }

    /// Gives these devices an empty event in place of the newest commit. A range may follow.
    fn move_last(&mut self, id: ConversationId, author: AccountId, devices: &[DeviceId]) {
        self.disturbed.insert(id);
        self.notes.push(format!("it is empty for {devices:?}"));
        if let Some(entry) = self.log(id).entries.last_mut() {
            for device in devices {
                entry.replace(*device, Fault::MovedCommit, void(author));
            }
        }
        self.append(id, void(author), None);
        if self.rng.chance(400) {
            self.hide_last(id, Fault::MovedCommit, devices);
        }
    }
}

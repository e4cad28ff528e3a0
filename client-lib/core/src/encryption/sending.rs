//! When a device may seal a post, and what it commits before.
//!
//! Before its first post in an epoch, a device compares the tree with the roster, and commits any
//! difference. So no post of an honest device reaches a removed leaf or misses a member, whatever
//! the last committer did.

use bytes::Bytes;
use rove_mls_api::{Claimed, Leaf};
use rove_protocol::ids::{ConversationId, PostTag};
use rove_protocol::limits;
use rove_protocol::message::{
    Body as _, ClaimedKey, Commit, CommitInfo, CommitRecord, DeviceRef, LeafInfo, Post, Roster,
};

use super::group::{Group, Pending};
use super::removed::Siblings;
use super::{Keyring, MlsError, PublicKey, plaintext};

/// The next step after a look at the roster of the device's epoch.
#[derive(Debug)]
pub(crate) enum Plan {
    Nothing,
    /// The roster lacks the leaf of this device.
    Unlisted,
    /// Send the commit that waits.
    Send,
    /// Claim the packages of the new leaves, then [propose](Keyring::propose).
    Claim(Draw),
}

/// A commit for which the key packages are still missing.
#[derive(Debug, Clone)]
pub(crate) struct Draw {
    roster: u64,
    restarts: bool,
    remove: Vec<PublicKey>,
    pub(crate) add: Vec<LeafInfo>,
    /// False if the commit is useless unless a package is valid.
    is_needed: bool,
}

fn info(leaf: &Leaf) -> LeafInfo {
    LeafInfo::new(leaf.account, leaf.device, leaf.key)
}

impl Keyring {
    /// Returns the state of a conversation whose tree has the present leaf of this device.
    fn joined(&self, id: ConversationId) -> Option<&Group> {
        self.groups.get(&id).filter(|group| group.leaf.is_some() && group.leaf == self.leaf_key())
    }

    /// Returns whether a post needs a look at the roster first.
    pub(crate) fn must_compare(&mut self, id: ConversationId, now_ms: u64) -> bool {
        let Some(group) = self.joined(id) else { return true };
        // An old tree may have an identity that the user has since replaced by a verified one.
        let is_fresh = group.is_fresh;
        !group.is_compared
            || group.pending.is_some()
            || group.is_worn(&self.rules, now_ms, self.wall_ms)
            || self.owes_notice(id)
            || !Siblings::of(self).removed_in_tree(id).is_empty()
            || !(is_fresh || self.is_trusted(id))
    }

    /// Returns whether a post may be sealed now.
    pub(crate) fn may_seal(&mut self, id: ConversationId, now_ms: u64) -> bool {
        !self.must_compare(id, now_ms) && self.is_trusted(id) && !self.awaits_user(id)
    }

    /// Returns whether the conversation needs a look at the roster although no post waits.
    pub(crate) fn needs_care(&self, id: ConversationId, now_ms: u64) -> bool {
        let needs_repair = |group: &Group| group.broken_by.is_some() || group.is_suspect || group.pending.is_some();
        self.groups.get(&id).is_some_and(needs_repair) || self.is_reader_due(id, now_ms)
    }

    fn is_reader_due(&self, id: ConversationId, now_ms: u64) -> bool {
        self.joined(id).is_some_and(|group| group.key_age_ms(now_ms, self.wall_ms) >= self.rules.reader_key_ms)
    }

    /// Returns the epoch and the body of an encrypted post. `local` is its id in the outbox.
    pub(crate) fn seal(
        &mut self,
        id: ConversationId,
        local: u64,
        post: &Post,
        target: Option<PostTag>,
        now_ms: u64,
    ) -> Option<(u64, Bytes)> {
        let signer = self.signer()?;
        let group = self.group(id);
        group.own_posts.set_leaf(group.leaf, group.epoch);
        let mut stamp = group.own_posts.stamp(signer.device, local, post);
        stamp.device_ms = self.wall_ms;
        stamp.server_ms = now_ms;
        let sealed = self.mls.seal(id, &signer, &plaintext::encode(post, target, &stamp));
        self.accept_readers(id, None);
        let group = self.group(id);
        let Ok(body) = sealed else {
            (group.is_compared, group.must_restart) = (false, true);
            return None;
        };
        group.sealed += 1;
        Some((group.epoch, body))
    }

    /// Decides by the roster of the device's epoch. `posts`: a post waits.
    pub(crate) fn plan(&mut self, id: ConversationId, roster: &Roster, posts: bool, now_ms: u64) -> Plan {
        let me = LeafInfo::new(self.account, self.device, self.leaf_key().unwrap_or_default());
        let group = self.group(id);
        if group.pending.as_ref().is_some_and(|pending| pending.roster == roster.roster && !pending.is_refused) {
            return Plan::Send;
        }
        // The epoch is still the same, so the commit is not in the log, and now never will be.
        if group.pending.take().is_some() {
            self.mls.abandon(id);
        }
        if !roster.leaves.iter().any(|leaf| *leaf == me) {
            return Plan::Unlisted;
        }
        self.recall_readers(id);
        let pinned = super::readers::pinned_peer(self.account, self.pins.keys(), id);
        self.find_peer(id, roster.leaves.iter().map(|leaf| leaf.account).chain(pinned));
        let mut listed = Siblings::of(self).without_removed(id, roster);
        listed.retain(|leaf| !self.is_stranger(id, leaf.account));
        let others = || listed.iter().filter(|leaf| leaf.device != me.device).copied();
        let restart = Draw {
            roster: roster.roster,
            restarts: true,
            remove: Vec::new(),
            add: others().collect(),
            is_needed: true,
        };
        let should_be_in_tree = roster.is_current && !Siblings::of(self).is_epoch_of_removed(id);
        let group = self.group(id);
        let is_left_out = group.broken_by.is_some() || (group.is_suspect && should_be_in_tree);
        group.is_suspect = false;
        let Some(group) = self.joined(id) else {
            // The flag stays until the restart is in the log.
            self.group(id).is_suspect = is_left_out;
            return if posts || is_left_out { Plan::Claim(restart) } else { Plan::Nothing };
        };
        let is_due = self.is_reader_due(id, now_ms);
        if !posts && !is_due {
            return Plan::Nothing;
        }
        let is_worn = is_due || group.is_worn(&self.rules, now_ms, self.wall_ms);
        let must_restart = group.must_restart;
        let tree = if must_restart { None } else { self.mls.tree(id).ok() };
        let Some(tree) = tree else { return Plan::Claim(restart) };
        // The server cannot give this account a device with another identity.
        let identity = self.identity();
        let stays = |leaf: &&Leaf| {
            listed.contains(&info(leaf)) && (leaf.account != me.account || Some(leaf.identity) == identity)
        };
        let remove: Vec<PublicKey> = tree.leaves.iter().filter(|leaf| !stays(leaf)).map(|leaf| leaf.key).collect();
        let add: Vec<LeafInfo> =
            others().filter(|listed| tree.leaves.iter().all(|leaf| info(leaf) != *listed)).collect();
        let is_needed = is_worn || !roster.is_current || !remove.is_empty() || self.owes_notice(id);
        if add.len() > self.rules.adds_per_commit {
            Plan::Claim(restart)
        } else if is_needed || !add.is_empty() {
            Plan::Claim(Draw { restarts: false, remove, add, is_needed, ..restart })
        } else {
            self.compared(id);
            Plan::Nothing
        }
    }

    fn compared(&mut self, id: ConversationId) {
        let group = self.group(id);
        (group.is_compared, group.is_fresh) = (true, true);
        self.audience(id).find_without_device(false);
    }

    /// Makes the commit of a plan, unless it is useless. It skips invalid packages.
    pub(crate) fn propose(
        &mut self,
        id: ConversationId,
        draw: &Draw,
        (claimed_ms, keys): (u64, &[ClaimedKey]),
        nonce: [u8; 16],
    ) -> Result<(), MlsError> {
        let signer = self.signer().ok_or_else(|| MlsError("the device has no keys".to_owned()))?;
        let identity = self.identity();
        let previous = self.epoch(id);
        let claimed = |leaf: &LeafInfo| {
            let package = keys.iter().find(|key| key.device == leaf.device)?.package.clone();
            let identity = if leaf.account == signer.account { identity } else { None };
            Some(Claimed { account: leaf.account, device: leaf.device, identity, package })
        };
        let add: Vec<Claimed> = draw.add.iter().filter_map(claimed).collect();
        let proposal = if draw.restarts {
            self.mls.restart(id, &signer, previous, &add)?
        } else if let Ok(proposal) = self.mls.commit(id, &signer, &draw.remove, &add) {
            proposal
        } else {
            self.group(id).must_restart = true;
            return Ok(());
        };
        if proposal.added.is_empty() && !draw.is_needed {
            self.mls.abandon(id);
            self.compared(id);
            return Ok(());
        }
        let claimed_ms = if proposal.added.is_empty() { 0 } else { claimed_ms };
        let welcomed = proposal.added.into_iter().map(DeviceRef::new).collect();
        let info = CommitInfo::new(previous, nonce, draw.restarts, welcomed, proposal.commit);
        let request = Commit::new(id, draw.roster, claimed_ms, CommitRecord::new(info, proposal.welcome)).encode_body();
        if request.len() > limits::COMMIT {
            self.mls.abandon(id);
            self.group(id).must_restart = true;
            return if draw.restarts { Err(MlsError("the group is too large".to_owned())) } else { Ok(()) };
        }
        let change = self.sync();
        self.group(id).pending =
            Some(Pending { nonce, roster: draw.roster, request: request.into(), change, is_refused: false });
        Ok(())
    }

    /// Returns the encoded commit that waits, and whether it is on the disk.
    pub(crate) fn pending(&self, id: ConversationId) -> Option<(&Bytes, bool)> {
        let pending = self.groups.get(&id)?.pending.as_ref()?;
        Some((&pending.request, self.is_stored(pending.change)))
    }
}

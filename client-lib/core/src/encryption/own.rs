//! The identity, the leaf and the key packages of this device.
//!
//! In each session the device compares them with the directory, and registers what is missing. A
//! new writer means a new leaf, so a restored store never sends with old keys. It still reads with
//! them until a commit replaces the leaf, because a power failure can look like a copy.

use bytes::Bytes;
use rove_mls_api::Signer;
use rove_protocol::ids::WriterId;
use rove_protocol::limits;
use rove_protocol::message::{AccountKeys, Body as _, KeyPackage, PutKeys};

use super::keyring::{Many, Row, stored};
use super::{EncryptionStatus, Keyring, MlsError, PublicKey, Secret, Shared};

/// Limit of the earlier leaves by which a device recognises itself in a restored directory.
const FORMER_LEAVES: usize = 8;
/// Limit of the replaced batches whose secrets are kept. At the limit, a lack of one-time packages
/// no longer causes a new batch.
const RETIRED_BATCHES: usize = 32;

#[derive(Debug, Clone, Copy, Default)]
struct Retired {
    batch: u64,
    /// When the server confirmed a later batch; 0 until then.
    replaced_ms: u64,
}
stored!(Retired { batch, replaced_ms });

#[derive(Debug, Clone, Default)]
pub(super) struct Own {
    identity: [u8; 32],
    /// The identity that a reset on this device has replaced.
    replaces: Option<PublicKey>,
    leaf: [u8; 32],
    leaf_key: PublicKey,
    /// The writer for which the leaf was made.
    writer: WriterId,
    former: Many<PublicKey>,
    /// True if the server has confirmed the leaf.
    is_registered: bool,
    /// True if the directory has another identity.
    is_outdated: bool,
    /// True if the directory has the leaf of a copy of this store.
    is_replaced: bool,
    batch: u64,
    /// When the server confirmed the batch; 0 if it has not, or may hand out used packages.
    batch_ms: u64,
    retired: Many<Retired>,
    /// When the newest batch of this leaf was made; 0 if it has none.
    made_ms: u64,
    /// When the batch was made, by the device's clock. The server may confirm it much later.
    batch_wall_ms: Option<u64>,
    weeks: Weeks,
    /// True if a code has brought the identity, so the device may lack the past of its groups.
    pub(super) is_linked: bool,

    /// The unconfirmed `PutKeys` of the batch, and the number of the change that stores it.
    upload: Option<(Bytes, u64)>,
}
stored!(Own {
    identity, replaces, leaf, leaf_key, writer, former, is_registered, is_outdated, is_replaced, batch, batch_ms,
    retired, made_ms
} added { batch_wall_ms, weeks, is_linked } ..Self::default());

/// The confirmed batches at the beginnings of the last two weeks, by the device's clock. A jump of
/// that clock counts as one week, so it alone deletes no package that a sender may still use.
#[derive(Debug, Clone, Copy, Default)]
struct Weeks {
    began_ms: u64,
    older: u64,
    newer: u64,
}
stored!(Weeks { began_ms, older, newer });

/// A command that waits for the state of the directory.
#[derive(Debug, Clone)]
pub(crate) enum KeysRequest {
    Enable,
    Reset,
    Adopt(Shared),
}

/// The result of comparing the own keys with the directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Check {
    /// Nothing has to be sent. [`Keyring::status`] tells whether the device has keys.
    Done,
    /// Send this `PutKeys` when the change with this number is stored.
    Put(Bytes, u64),
    /// The leaf has sent packages that this store does not know. So the store is an old copy.
    IsCopy,
}

impl Keyring {
    pub(crate) fn status(&self) -> EncryptionStatus {
        match &self.own {
            None => EncryptionStatus::Off,
            Some(own) if own.is_outdated => EncryptionStatus::NeedsLink,
            Some(own) if own.is_replaced => EncryptionStatus::Replaced,
            Some(own) if own.is_registered => EncryptionStatus::On,
            Some(_) => EncryptionStatus::Registering,
        }
    }

    /// Returns whether the device has ever had keys, so that Welcomes may be meant for it.
    pub(crate) fn has_keys(&self) -> bool {
        self.own.is_some()
    }

    pub(super) fn signer(&self) -> Option<Signer> {
        let own = self.own.as_ref().filter(|own| !own.is_outdated)?;
        Some(Signer {
            account: self.account,
            device: self.device,
            identity: Secret(own.identity),
            leaf: Secret(own.leaf),
        })
    }

    pub(super) fn leaf_key(&self) -> Option<PublicKey> {
        self.own.as_ref().map(|own| own.leaf_key)
    }

    /// Returns the public identity key of the account.
    pub(crate) fn identity(&self) -> Option<PublicKey> {
        self.signer().map(|signer| self.mls.public_key(&signer.identity))
    }

    /// Returns the identity that the device has, also if the server names another one.
    pub(super) fn last_identity(&self) -> Option<PublicKey> {
        self.own.as_ref().map(|own| self.mls.public_key(&Secret(own.identity)))
    }

    /// Returns whether the leaf was made for another writer.
    pub(crate) fn needs_leaf(&self, writer: WriterId) -> bool {
        self.own.as_ref().is_some_and(|own| own.writer != writer)
    }

    pub(crate) fn new_leaf(&mut self, writer: WriterId, leaf: Secret) {
        let leaf_key = self.mls.public_key(&leaf);
        let own = self.own.get_or_insert_default();
        if own.former.0.len() == FORMER_LEAVES {
            own.former.0.remove(0);
        }
        own.former.0.push(std::mem::replace(&mut own.leaf_key, leaf_key));
        (own.leaf, own.writer, own.batch_ms, own.upload) = (leaf.0, writer, 0, None);
        (own.is_registered, own.is_replaced, own.made_ms) = (false, false, 0);
        self.changed.insert(Row::Own);
    }

    /// Returns whether the directory may have dropped the leaf, which then needs a new key. A tree
    /// that still has the old one would never welcome the device again, and the records of the
    /// commits that it has missed may have expired.
    pub(crate) fn has_lapsed(&self, keys: &AccountKeys, now_ms: u64) -> bool {
        let Some(own) = self.own.as_ref() else { return false };
        if keys.identity != self.identity() {
            return false;
        }
        let is_old = own.made_ms > 0 && own.made_ms.saturating_add(limits::LEAF_MS) <= now_ms;
        keys.leaf.map_or(own.is_registered || is_old, |leaf| leaf == own.leaf_key && is_old)
    }

    /// Notes that a restored directory may hand out packages that were used already.
    pub(crate) fn doubt_packages(&mut self) {
        if let Some(own) = &mut self.own {
            (own.batch_ms, own.upload) = (0, None);
            self.changed.insert(Row::Own);
        }
    }

    /// Carries out a command with these new secrets. Returns false if the account has another
    /// identity than the one that the device would use.
    pub(crate) fn grant(
        &mut self,
        keys_request: &KeysRequest,
        keys: &AccountKeys,
        writer: WriterId,
        new: [Secret; 2],
    ) -> bool {
        let present = self.own.as_ref().map(|own| (Secret(own.identity), own.replaces));
        let (identity, replaces) = match keys_request {
            KeysRequest::Enable => present.unwrap_or((new[0], None)),
            KeysRequest::Reset => (new[0], keys.identity),
            KeysRequest::Adopt(shared) => (shared.identity, None),
        };
        if ![None, Some(self.mls.public_key(&identity)), replaces].contains(&keys.identity) {
            return false;
        }
        if let KeysRequest::Adopt(shared) = keys_request {
            self.adopt_pins(shared);
        }
        if present.is_some_and(|(old, _)| old != identity) {
            // A thief may have the key of the old history code, so it gets no new identity.
            self.keep_vaults(&Bytes::new());
        }
        if self.own.as_ref().is_none_or(|own| own.identity != identity.0 || own.is_replaced) {
            self.new_leaf(writer, new[1]);
            let own = self.own.get_or_insert_default();
            (own.identity, own.replaces) = (identity.0, replaces);
            own.is_linked = matches!(keys_request, KeysRequest::Adopt(_));
        }
        true
    }

    /// Compares the own keys with those in the directory.
    pub(crate) fn check(&mut self, keys: &AccountKeys, now_ms: u64) -> Result<Check, MlsError> {
        let Some(own) = &mut self.own else { return Ok(Check::Done) };
        let before = (own.is_outdated, own.is_replaced, own.is_registered);
        let rules = self.rules;
        let identity = self.mls.public_key(&Secret(own.identity));
        let is_listed = keys.leaf == Some(own.leaf_key);
        own.is_outdated = ![None, Some(identity), own.replaces].contains(&keys.identity);
        own.is_replaced =
            own.is_registered && !is_listed && keys.leaf.is_some_and(|other| !own.former.0.contains(&other));
        own.is_registered &= is_listed || own.is_replaced;
        if before != (own.is_outdated, own.is_replaced, own.is_registered) {
            self.changed.insert(Row::Own);
        }
        if own.is_outdated || own.is_replaced {
            return Ok(Check::Done);
        }
        if is_listed && keys.batch > own.batch {
            return Ok(Check::IsCopy);
        }
        let lacks_packages = keys.packages < rules.few_packages && own.retired.0.len() < RETIRED_BATCHES;
        let by_device =
            own.batch_wall_ms.map_or(self.wall_ms.saturating_sub(own.batch_ms), |at| at.abs_diff(self.wall_ms));
        let is_old = own.batch_ms == 0 || now_ms.saturating_sub(own.batch_ms).max(by_device) >= rules.batch_ms;
        if own.is_registered && keys.batch == own.batch && !lacks_packages && !is_old {
            return Ok(Check::Done);
        }
        // A batch of which the server has no trace may be sent again, and so may its present one.
        let may_repeat = (keys.batch < own.batch || is_listed) && by_device < rules.batch_ms;
        let repeated = if may_repeat { own.upload.clone() } else { None };
        let (request, change) = match repeated {
            Some(upload) => upload,
            None => self.new_batch(identity, keys.batch, now_ms)?,
        };
        Ok(Check::Put(request, change))
    }

    fn new_batch(&mut self, identity: PublicKey, newest: u64, now_ms: u64) -> Result<(Bytes, u64), MlsError> {
        let signer = self.signer();
        let change = self.sync();
        let (Some(signer), Some(own)) = (signer, &mut self.own) else {
            return Err(MlsError("the device has no keys".to_owned()));
        };
        let batch = own.batch.max(newest) + 1;
        let made = self.mls.make_packages(&signer, batch, self.rules.packages)?;
        if own.batch > 0 {
            own.retired.0.push(Retired { batch: own.batch, replaced_ms: 0 });
        }
        if own.retired.0.len() > 2 * RETIRED_BATCHES {
            self.mls.forget_packages(own.retired.0.remove(0).batch);
        }
        let packages = made.one_time.into_iter().map(KeyPackage::new).collect();
        let put = PutKeys::new(identity, own.replaces, own.leaf_key, batch, packages, made.last_resort);
        let upload = (Bytes::from(put.encode_body()), change);
        (own.batch, own.batch_ms, own.made_ms, own.upload) = (batch, 0, now_ms, Some(upload.clone()));
        own.batch_wall_ms = Some(self.wall_ms);
        self.changed.insert(Row::Own);
        Ok(upload)
    }

    /// Gives up a reset that the server has refused, as after a restore. Returns false if there is
    /// none. The next check finds that the account has another identity.
    pub(crate) fn give_up_reset(&mut self) -> bool {
        let Some(own) = self.own.as_mut().filter(|own| own.replaces.is_some()) else { return false };
        (own.replaces, own.upload) = (None, None);
        self.changed.insert(Row::Own);
        true
    }

    /// Handles the success of `PutKeys`.
    pub(crate) fn registered(&mut self, now_ms: u64) {
        let Some(own) = &mut self.own else { return };
        (own.is_registered, own.batch_ms, own.upload) = (true, now_ms.max(1), None);
        for retired in own.retired.0.iter_mut().filter(|retired| retired.replaced_ms == 0) {
            retired.replaced_ms = now_ms.max(1);
        }
        self.changed.insert(Row::Own);
    }

    /// Deletes the secrets of replaced batches. The device has read all commits from before
    /// `read_ms`. With `has_hidden`, a block hides some, so the secrets stay as long as a leaf.
    pub(crate) fn forget_packages(&mut self, read_ms: u64, has_hidden: bool) {
        let Some(own) = &mut self.own else { return };
        let keep_ms = if has_hidden { limits::LEAF_MS } else { self.rules.keep_batch_ms };
        let mut oldest = 0;
        if own.batch_ms > 0 && own.weeks.began_ms.abs_diff(self.wall_ms) >= keep_ms {
            if std::mem::replace(&mut own.weeks.began_ms, self.wall_ms) < self.wall_ms {
                (oldest, own.weeks.older, own.weeks.newer) = (own.weeks.older, own.weeks.newer, own.batch);
            }
            self.changed.insert(Row::Own);
        }
        let is_due = |old: &mut Retired| {
            old.replaced_ms > 0 && (old.replaced_ms.saturating_add(keep_ms) <= read_ms || old.batch < oldest)
        };
        for retired in own.retired.0.extract_if(.., is_due) {
            self.mls.forget_packages(retired.batch);
            self.changed.insert(Row::Own);
        }
    }

    pub(crate) fn shared(&self) -> Option<Shared> {
        let pins = self.pins.iter().map(|(account, pin)| (*account, *pin)).collect();
        let handles = self.names.handles.iter().map(|(account, handle)| (*account, *handle)).collect();
        Some(Shared { identity: self.signer()?.identity, pins, handles })
    }
}

//! A device with a disk.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_mls::OpenMls;
use rove_mls::api::{Claimed, FIRST_CORE_KEY, Followed, Mls, MlsError, Proposal, PublicKey, Secret, Signer};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId};

pub(crate) const CHAT: ConversationId = ConversationId([7; 16]);

pub(crate) type Disk = BTreeMap<Bytes, Bytes>;

fn secret(kind: u8, number: u64) -> Secret {
    let mut secret = [kind; 32];
    secret[..8].copy_from_slice(&number.to_be_bytes());
    Secret(secret)
}

/// Returns the keys of a device. Its account is its number divided by 10.
pub(crate) fn signer(device: u64) -> Signer {
    let account = device / 10;
    Signer {
        account: AccountId(account),
        device: DeviceId(device),
        identity: secret(1, account),
        leaf: secret(2, device),
    }
}

pub(crate) fn claim(of: &Signer, package: impl Into<Bytes>) -> Claimed {
    Claimed { account: of.account, device: of.device, identity: None, package: package.into() }
}

pub(crate) fn loaded(disk: &Disk) -> OpenMls {
    let mut mls = OpenMls::new();
    mls.load(disk.clone().into_iter().collect());
    mls
}

pub(crate) struct Device {
    pub(crate) me: Signer,
    pub(crate) disk: Disk,
    pub(crate) mls: OpenMls,
    /// Whether the device starts again from its disk after every step.
    pub(crate) reloads: bool,
}

impl Device {
    pub(crate) fn new(device: u64) -> Self {
        Self::with_disk(signer(device), Disk::new())
    }

    pub(crate) fn with_disk(me: Signer, disk: Disk) -> Self {
        Self { me, mls: loaded(&disk), disk, reloads: true }
    }

    pub(crate) fn copy(&self) -> Self {
        Self::with_disk(self.me, self.disk.clone())
    }

    pub(crate) fn key(&self) -> PublicKey {
        self.mls.public_key(&self.me.leaf)
    }

    /// Runs an operation, and stores its changes.
    pub(crate) fn step<T>(&mut self, operation: impl FnOnce(&mut OpenMls, &Signer) -> T) -> T {
        let result = operation(&mut self.mls, &self.me);
        for (key, value) in self.mls.take_changes() {
            assert!(key[0] < FIRST_CORE_KEY);
            match value {
                Some(value) => self.disk.insert(key, value),
                None => self.disk.remove(&key),
            };
        }
        if self.reloads {
            self.mls = loaded(&self.disk);
        }
        result
    }

    /// Asserts that an operation fails for `reason`, and changes no row. It does not reload.
    #[track_caller]
    pub(crate) fn refuses<T>(
        &mut self,
        reason: &str,
        operation: impl FnOnce(&mut OpenMls, &Signer) -> Result<T, MlsError>,
    ) {
        let error = operation(&mut self.mls, &self.me).err().expect("the operation succeeded");
        assert!(error.0.contains(reason) && !error.0.contains("panicked"), "{error}");
        assert_eq!(self.mls.take_changes(), []);
    }

    pub(crate) fn package(&mut self) -> Claimed {
        self.step(|mls, me| claim(me, mls.make_packages(me, 1, 1).unwrap().one_time.remove(0)))
    }

    pub(crate) fn last_resort(&mut self, batch: u64) -> Claimed {
        self.step(|mls, me| claim(me, mls.make_packages(me, batch, 0).unwrap().last_resort))
    }

    pub(crate) fn restart(&mut self, previous: u64, add: &[Claimed]) -> Proposal {
        self.step(|mls, me| mls.restart(CHAT, me, previous, add)).unwrap()
    }

    pub(crate) fn commit(&mut self, remove: &[PublicKey], add: &[Claimed]) -> Proposal {
        self.step(|mls, me| mls.commit(CHAT, me, remove, add)).unwrap()
    }

    pub(crate) fn merge(&mut self) {
        self.step(|mls, _| mls.merge(CHAT)).unwrap();
    }

    pub(crate) fn follow(&mut self, author: &Self, proposal: &Proposal) -> Followed {
        self.step(|mls, _| mls.follow(CHAT, author.me.account, &proposal.commit)).unwrap()
    }

    pub(crate) fn join(&mut self, author: &Self, previous: Option<u64>, proposal: &Proposal) {
        self.step(|mls, _| mls.join(CHAT, author.me.account, previous, &proposal.welcome)).unwrap();
    }

    pub(crate) fn seal(&mut self, text: &str) -> Bytes {
        self.step(|mls, me| mls.seal(CHAT, me, text.as_bytes())).unwrap()
    }

    pub(crate) fn open(&mut self, author: &Self, message: &[u8]) -> Result<Bytes, MlsError> {
        self.step(|mls, _| mls.open(CHAT, author.me.account, message))
    }

    /// Asserts that `reader` opens a new message of this device.
    #[track_caller]
    pub(crate) fn reaches(&mut self, reader: &mut Self) {
        let message = self.seal("hello");
        assert_eq!(reader.open(self, &message).unwrap(), "hello");
    }

    pub(crate) fn devices(&mut self) -> Vec<u64> {
        self.step(|mls, _| mls.tree(CHAT)).unwrap().leaves.iter().map(|leaf| leaf.device.0).collect()
    }
}

/// Returns the devices 10, 20, 30 … of a group that the first has made in the place of epoch 0.
pub(crate) fn group<const N: usize>() -> [Device; N] {
    let mut devices: [Device; N] = std::array::from_fn(|at| Device::new(10 + 10 * at as u64));
    let (first, others) = devices.split_first_mut().unwrap();
    let packages: Vec<Claimed> = others.iter_mut().map(Device::package).collect();
    let restart = first.restart(0, &packages);
    first.merge();
    for other in others {
        other.join(first, Some(0), &restart);
    }
    devices
}

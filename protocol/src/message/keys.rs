//! The keys of end-to-end encryption in the directory: identities, leaves and key packages.

use bytes::Bytes;

use super::body;
use crate::ids::{AccountId, ConversationId, DeviceId};
use crate::limits;
use crate::wire::{List, sealed_wire_struct};

/// An Ed25519 public key.
pub type PublicKey = [u8; 32];

fn is_package(bytes: &Bytes) -> bool {
    (1..=limits::KEY_PACKAGE).contains(&bytes.len())
}

sealed_wire_struct! {
    /// A key package of MLS, opaque to the server.
    pub struct KeyPackage {
        /// 1 to [`limits::KEY_PACKAGE`] bytes.
        pub bytes: Bytes,
    }
}
body!(KeyPackage, |package| is_package(&package.bytes));

sealed_wire_struct! {
    /// The body of [`Method::PutKeys`](crate::registry::Method::PutKeys): the leaf of this device,
    /// and all its key packages. The response has no body.
    pub struct PutKeys {
        /// The identity key of the account.
        pub identity: PublicKey,
        /// The identity that a reset replaces. The other devices then lose their leaves.
        pub replaces: Option<PublicKey>,
        /// The signature key of the leaf.
        pub leaf: PublicKey,
        /// Rises with each new set of packages of the device, from 1. A repeat changes nothing.
        pub batch: u64,
        /// Each is handed out once. At most [`limits::KEY_PACKAGES`].
        pub packages: List<KeyPackage>,
        /// It is handed out when no other package is left.
        pub last_resort: Bytes,
    }
}
body!(PutKeys, |put| {
    put.batch > 0
        && put.packages.len() <= limits::KEY_PACKAGES
        && put.packages.iter().all(|package| is_package(&package.bytes))
        && is_package(&put.last_resort)
});

sealed_wire_struct! {
    /// The body of [`Method::GetKeys`](crate::registry::Method::GetKeys). The response is
    /// [`AccountKeys`].
    pub struct GetKeys {
        pub account: AccountId,
    }
}
body!(GetKeys);

sealed_wire_struct! {
    /// A device that takes part in encrypted conversations.
    #[derive(Copy, PartialOrd, Ord)]
    pub struct LeafInfo {
        pub account: AccountId,
        pub device: DeviceId,
        /// The signature key of the leaf.
        pub key: PublicKey,
    }
}
body!(LeafInfo);

sealed_wire_struct! {
    /// The response to [`GetKeys`], from a linearizable read.
    pub struct AccountKeys {
        /// `None` if the account has never registered keys.
        pub identity: Option<PublicKey>,
        /// Only for the own account: the leaf of the device that asks.
        pub leaf: Option<PublicKey>,
        /// The batch of that leaf; 0 without one.
        pub batch: u64,
        /// The one-time packages that are left of that batch.
        pub packages: u32,
    }
}
body!(AccountKeys);

sealed_wire_struct! {
    #[derive(Copy)]
    pub struct DeviceRef {
        pub device: DeviceId,
    }
}
body!(DeviceRef);

sealed_wire_struct! {
    /// The body of [`Method::ClaimKeys`](crate::registry::Method::ClaimKeys). The response is
    /// [`ClaimedKeys`].
    pub struct ClaimKeys {
        /// An encrypted conversation of the account.
        pub conversation: ConversationId,
        /// Devices of its members, at most [`limits::KEY_PACKAGES`].
        pub devices: List<DeviceRef>,
    }
}
body!(ClaimKeys, |claim| claim.devices.len() <= limits::KEY_PACKAGES);

sealed_wire_struct! {
    pub struct ClaimedKey {
        pub device: DeviceId,
        pub package: Bytes,
    }
}
body!(ClaimedKey, |claimed| is_package(&claimed.package));

sealed_wire_struct! {
    /// The response to [`ClaimKeys`], without devices that have no leaf or belong to no member.
    pub struct ClaimedKeys {
        /// The server's time of the claim, in milliseconds of the Unix epoch.
        pub claimed_ms: u64,
        pub keys: List<ClaimedKey>,
    }
}
body!(ClaimedKeys, |claimed| claimed.keys.len() <= limits::KEY_PACKAGES);

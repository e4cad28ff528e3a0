//! The keys of the server, for clients that pin them.

use bytes::Bytes;

use super::{Hello, body, message};
use crate::extension::Extensions;
use crate::limits;
use crate::registry::HelloExtension;
use crate::wire::{List, Reader, Wire as _, wire_struct};

wire_struct! {
    /// Identifies a TLS key.
    #[derive(Copy)]
    pub struct KeyPin {
        /// The SHA-256 of the key's SubjectPublicKeyInfo.
        pub sha256: [u8; 32],
    }
}
body!(KeyPin);

wire_struct! {
    /// The TLS keys of the cluster. Each list has at most [`limits::KEY_PINS`] items.
    pub struct Pins {
        /// The key of this node.
        pub current: [u8; 32],
        /// A key that no node has, for the time after a theft.
        pub spare: Option<[u8; 32]>,
        /// The keys that other nodes have, or that will come into use.
        pub others: List<KeyPin>,
        /// Keys that the cluster has given up.
        pub retired: List<KeyPin>,
    }
}
message!(Pins, |pins| pins.others.len() <= limits::KEY_PINS && pins.retired.len() <= limits::KEY_PINS);

impl Hello {
    /// Returns whether the body of a `Hello` asks for [`Pins`].
    pub fn wants_pins(body: Bytes) -> bool {
        let mut reader = Reader::new(body);
        Self::take(&mut reader).is_ok()
            && Extensions::take_rest(reader).is_ok_and(|all| all.get(HelloExtension::WantsPins.0).is_some())
    }
}

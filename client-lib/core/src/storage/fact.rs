//! The values of which a store has one each.
//!
//! A new fact is a row of the table below, and a field of [`Loaded`]. No platform knows of it. A
//! store that lacks the row leaves the field at its default.

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::wire::{Reader, Wire as _};

use super::decisions::{DoubtedBlocks, RemovedDevices};
use super::key::Key;
use super::store::Loaded;
use crate::clock::StoredClock;
use crate::connection::pins::AnnouncedPins;
use crate::fields::StoredList as _;

macro_rules! facts {
    ($($number:literal => $name:ident($type:ty) in $($field:ident).+, durable: $is_durable:literal;)*) => {
        /// A new value for the field of [`Loaded`] with that meaning.
        #[derive(Debug, Clone)]
        pub enum Fact {
            $($name($type),)*
        }

        impl Fact {
            pub fn key(&self) -> Key {
                Key::Fact(match self { $(Self::$name(_) => $number,)* })
            }

            pub fn encode(&self) -> Bytes {
                let mut out = Vec::new();
                match self { $(Self::$name(value) => value.put(&mut out),)* }
                out.into()
            }

            pub(crate) fn is_durable(&self) -> bool {
                match self { $(Self::$name(_) => $is_durable,)* }
            }

            /// Sets the field of a stored fact. The fact of a later release is ignored.
            pub(super) fn load(loaded: &mut Loaded, number: u8, reader: &mut Reader) -> Result<(), DecodeError> {
                match number {
                    $($number => loaded.$($field).+ = <$type>::take(reader)?,)*
                    _ => {}
                }
                Ok(())
            }
        }
    };
}

// A number never changes. A durable fact is one that the server would not send again.
facts! {
    1 => Nodes(Vec<String>) in nodes, durable: true;
    2 => NetworksWithoutUdp(Vec<String>) in networks_without_udp, durable: false;
    3 => Restore(u64) in restored_ms, durable: false;
    4 => AwaitsList(bool) in awaits_list, durable: false;
    5 => FixedNames(bool) in has_fixed_names, durable: false;
    6 => Clock(StoredClock) in clock, durable: false;
    7 => RemovedDevices(RemovedDevices) in decisions.devices, durable: true;
    8 => DoubtedBlocks(DoubtedBlocks) in decisions.blocks, durable: true;
    9 => LoggingOut(bool) in decisions.is_logging_out, durable: true;
    10 => Pins(AnnouncedPins) in decisions.pins, durable: true;
}

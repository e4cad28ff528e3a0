//! The device that all worlds share: its store, connections, process and settings.

mod disk;
mod handset;
mod links;
mod process;

use rove_client_core::client::Options;
use rove_client_core::connection::carriers::{Carriers, QUIC_RETRY_MS};
use rove_client_core::types::Carrier;
use rove_protocol::ids::NodeId;
use rove_protocol::limits;

use crate::wire::address;
pub(crate) use disk::{Disk, Rows};
pub(crate) use handset::{DeviceRequest, Handset};
pub(crate) use process::Process;

/// Limit of queued posts. It is higher than the limit of unanswered posts, so that runs reach that
/// one too.
const MAX_QUEUED: usize = limits::UNANSWERED_POSTS + 16;

/// Returns the options of a client core. `first` selects the node to which it connects first.
pub(crate) fn options(nodes: &[NodeId], first: u64, initial_events: u64) -> Options {
    let mut addresses: Vec<String> = nodes.iter().copied().map(address).collect();
    addresses.rotate_left(usize::try_from(first).unwrap_or(0) % nodes.len());
    Options {
        name: String::new(),
        nodes: addresses,
        foreground: true,
        outbox_posts: MAX_QUEUED,
        initial_events,
        max_backoff_ms: 150,
        carriers: Carriers::Only(Carrier::Quic),
        quic_retry_ms: QUIC_RETRY_MS,
    }
}

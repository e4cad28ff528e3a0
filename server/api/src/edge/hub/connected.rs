//! Tells the directory which [`devices`] of an account are connected, so that a login revokes an
//! idle one.

use std::collections::BTreeMap;

use futures::future::join_all;
use parking_lot::Mutex;
use rove_core::directory::{DirectoryCommand, devices};
use rove_protocol::ids::{AccountId, DeviceId};
use rove_server_node::engine::Node;
use tokio::sync::Notify;

use super::Hub;

/// The connected devices that wait for their record.
#[derive(Default)]
pub(super) struct Unrecorded {
    devices: Mutex<BTreeMap<DeviceId, AccountId>>,
    added: Notify,
}

impl Hub {
    pub(super) fn note_connected(&self, account: AccountId) {
        let mut connected: Vec<_> = self.registry.read().of(account).iter().map(|session| session.device).collect();
        connected.extend(self.notified.read().of(account).iter().map(|stream| stream.device));
        self.unrecorded.devices.lock().extend(connected.into_iter().map(|device| (device, account)));
        self.unrecorded.added.notify_one();
    }

    /// Never returns. The next login repeats a record that has failed.
    pub(in crate::edge) async fn record_connected(&self, node: &Node) {
        loop {
            self.unrecorded.added.notified().await;
            let waiting = std::mem::take(&mut *self.unrecorded.devices.lock());
            let records = waiting.into_iter().map(|(device, account)| async move {
                let command = DirectoryCommand::Link(devices::connected(account, device, node.now_ms()));
                if let Err(error) = node.run(&command).await {
                    tracing::debug!(%error, %device, "a connected device was not recorded");
                }
            });
            join_all(records).await;
        }
    }
}

//! The task of the keeper: it adopts the maps of the directory, and does the periodic checks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rove_protocol::ids::NodeId;
use rove_server_node::interconnect::Interconnect;
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use super::MapKeeper;
use crate::cluster::{Drainer, Nodes};
use crate::media::Media;

/// The interval between two checks whether a leaving node has left every Raft group.
const CHECK_EVERY: Duration = Duration::from_millis(200);
/// How long a report may still arrive from a process that has ended.
const IN_FLIGHT: Duration = Duration::from_secs(1);

impl MapKeeper {
    /// Runs until `stop` is cancelled. Adopts the maps of the directory, drains this node if it is
    /// to leave, and ends the removal of nodes that have left every Raft group.
    pub async fn watch(
        self: Arc<Self>,
        nodes: Arc<Nodes>,
        media: Media,
        drainer: Arc<Drainer>,
        stop: CancellationToken,
    ) {
        let node = nodes.node();
        let mut member_map = node.member_map();
        member_map.mark_changed();
        let mut saved_map = self.records.saved_map();
        let mut left_at = None;
        let mut rejected_since = BTreeMap::new();
        let mut check = tokio::time::interval(CHECK_EVERY);
        check.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                changed = member_map.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    let map = member_map.borrow_and_update().clone();
                    if let Some(map) = map {
                        self.adopt(&map);
                    }
                }
                Ok(()) = saved_map.changed() => {
                    let map = saved_map.borrow_and_update().clone();
                    if let Some(map) = map {
                        self.adopt(&map);
                    }
                }
                _ = check.tick() => {
                    self.find_missing(&nodes);
                    self.find_running(&nodes, &mut rejected_since);
                    self.drain_if_leaving(&nodes, &drainer);
                    self.end_leaving(&nodes, &media, &mut left_at).await;
                }
            }
        }
    }

    /// Dials the missing members at the addresses at which other nodes reach them.
    fn find_missing(&self, nodes: &Nodes) {
        for peer in self.transport().into_iter().flat_map(Interconnect::peers).filter(|peer| !peer.connected) {
            if let Some(address) = nodes.notes().values().find_map(|notes| notes.addresses.get(&peer.node)) {
                self.dial_too(peer.node, address);
            }
        }
    }

    /// Finds the members that still report after a process with their number was rejected. They
    /// have their disks. `since` has the time at which each rejection was noticed.
    fn find_running(&self, nodes: &Nodes, since: &mut BTreeMap<NodeId, Instant>) {
        let rejected = self.formation.lock().without_disk().clone();
        since.retain(|node, _| rejected.contains(node));
        if rejected.is_empty() {
            return;
        }
        for seen in nodes.seen().into_iter().filter(|seen| rejected.contains(&seen.node)) {
            if since.entry(seen.node).or_insert_with(Instant::now).elapsed() > seen.age.saturating_add(IN_FLIGHT) {
                since.remove(&seen.node);
                self.formation.lock().note_running(seen.node);
            }
        }
    }
}

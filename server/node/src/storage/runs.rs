//! The runs of this node, and the last known run of each peer.
//!
//! They show after a start whether the data directory went back in time: see
//! [`rove_core::cluster::runs`]. The [watermark file](super::watermark) stores them.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use rove_core::cluster::membership::NODES;
use rove_core::cluster::runs::{Run, Runs};
use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedRuns {
    pub own: Runs,
    /// The last run that each peer has reported.
    pub peers: BTreeMap<NodeId, Run>,
}

/// The runs, as the parts of the server share them.
#[derive(Debug)]
pub struct RunRecord(Mutex<Shared>);

#[derive(Debug)]
struct Shared {
    /// The runs of this node are those on the disk. Those of its peers may be newer.
    recorded: RecordedRuns,
    /// Whether a peer has answered since the last write.
    contact: bool,
}

impl RunRecord {
    pub(super) fn new(recorded: RecordedRuns) -> Self {
        Self(Mutex::new(Shared { recorded, contact: false }))
    }

    /// Notes that a peer has answered. `run` is its present run, unless it has an earlier release.
    pub fn heard(&self, peer: NodeId, run: Option<Run>) {
        let mut shared = self.0.lock();
        shared.contact = true;
        let peers = &mut shared.recorded.peers;
        if let Some(run) = run
            && (peers.len() < NODES || peers.contains_key(&peer))
        {
            peers.insert(peer, run);
        }
    }

    /// Returns the last run that `peer` has reported.
    pub fn remembered(&self, peer: NodeId) -> Option<Run> {
        self.0.lock().recorded.peers.get(&peer).copied()
    }

    /// Returns the present run of this node, as far as it is durable.
    pub fn present(&self) -> Option<Run> {
        self.0.lock().recorded.own.present()
    }

    /// Returns the runs of this node.
    pub fn own(&self) -> Runs {
        self.0.lock().recorded.own.clone()
    }

    /// Returns the runs to write now. Called once a second.
    pub(super) fn next(&self) -> RecordedRuns {
        let mut shared = self.0.lock();
        let mut next = shared.recorded.clone();
        if std::mem::take(&mut shared.contact) {
            next.own.count_second();
        }
        next
    }

    /// Notes that the runs of this node are durable.
    pub(super) fn written(&self, own: &Runs) {
        self.0.lock().recorded.own.clone_from(own);
    }
}

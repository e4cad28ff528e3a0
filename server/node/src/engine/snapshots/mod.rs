//! Sends and installs snapshots. A replica gets the whole state of its partition if it needs
//! entries that the log no longer has.
//!
//! On the leader:
//!
//! 1. The core requests a snapshot for a replica.
//! 2. A sender captures the state, and reports the last entry in it.
//! 3. The core answers with the Raft message for this state.
//! 4. The sender sends the message and the state, in chunks.
//!
//! On the follower:
//!
//! 1. The stager writes the chunks beside the current state.
//! 2. When all chunks are there, the core decides with the Raft message whether to install the
//!    snapshot.
//! 3. The writer of the state finishes all earlier rounds, and installs the snapshot in one step: a
//!    flushed batch for conversations, a rename for the directory.
//! 4. Only then is the log reset. After a crash in between, the next start finds the new state and
//!    the index of its snapshot, and resets the log.
//!
//! Senders and the stager have their own threads, so they never delay the driver. The transport
//! holds only a channel to the stager. So all files of the node are closed when it has stopped.

mod incoming;
mod jobs;
mod outgoing;
mod stager;
mod states;

use std::sync::Arc;

use crossbeam_channel::{Sender, bounded};
use rove_core::node::{SENT_AT_ONCE, Verdict};
use rove_core::raft::{GroupMember, PeerMessage};
use rove_protocol::ids::{NodeId, PartitionId};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::error::StartError;
use super::handle::Shared;
use super::peers::Peers;
use super::supervisor::{Stage, Supervisor};
use crate::storage::directory::DirectoryFiles;
use crate::storage::state::StateDb;

pub(super) use incoming::{Request, SnapshotInbox, requests};
pub(super) use jobs::SnapshotJobs;
use stager::Stager;
pub(super) use states::Staged;

/// The size of the channel for events: two of each sender, and one of the stager. Each of them
/// waits for an answer or for its next job.
const EVENTS: usize = 2 * SENT_AT_ONCE + 1;

/// The version of a snapshot's metadata and chunks. It is the first byte of the metadata.
const VERSION: u8 = 1;

/// An event that a sender or the stager reports to the driver.
pub(super) enum SnapshotEvent {
    /// A state was captured, with everything applied up to `index`. The reply is the Raft message
    /// for it, or why the state cannot be used.
    Captured {
        partition: PartitionId,
        to: GroupMember,
        index: u64,
        reply: oneshot::Sender<Result<Box<PeerMessage>, String>>,
    },
    /// A job has ended. `ok` if the replica has accepted the snapshot.
    Sent {
        partition: PartitionId,
        to: GroupMember,
        ok: bool,
    },
    Staged {
        from: NodeId,
        message: Box<PeerMessage>,
        staged: Staged,
        is_thin: bool,
        reply: oneshot::Sender<Judged>,
    },
}

/// The core's decision about a staged state. It returns the state if it is not accepted.
pub(super) type Judged = (Verdict, Option<Staged>);

/// The parts of the node that senders and the stager use.
#[derive(Clone)]
pub(super) struct Snapshots {
    pub(super) shared: Arc<Shared>,
    pub(super) state: Arc<StateDb>,
    pub(super) directory: DirectoryFiles,
    pub(super) peers: Arc<dyn Peers>,
}

pub(super) struct Started {
    /// Ends the threads when dropped.
    pub(super) jobs: SnapshotJobs,
    pub(super) events: mpsc::Receiver<SnapshotEvent>,
    /// Partitions whose state was replaced. A thread frees the disk space of the old state.
    pub(super) reclaims: Sender<PartitionId>,
}

/// Starts the threads that send snapshots, stage them, and free the space of replaced states.
/// `requests` contains the snapshots that peers offer.
pub(super) fn start(
    supervisor: &mut Supervisor,
    snapshots: &Snapshots,
    requests: mpsc::Receiver<Request>,
) -> Result<Started, StartError> {
    let (events, received) = mpsc::channel(EVENTS);
    let stop = CancellationToken::new();
    // Ends the stager as well if another thread cannot be started.
    let end = stop.clone().drop_guard();
    let stager = Stager::new(snapshots.clone(), events.clone(), stop.clone());
    let on = runtime("snapshots-in")?;
    supervisor.spawn(Stage::Pipeline, "snapshots-in", move || {
        on.block_on(stager.run(requests));
        Ok(())
    })?;
    let jobs = outgoing::start(supervisor, snapshots, &events)?;
    let (reclaims, replaced) = bounded(usize::from(snapshots.shared.partitions));
    let state = Arc::clone(&snapshots.state);
    supervisor.spawn(Stage::Pipeline, "reclaim", move || {
        replaced.into_iter().for_each(|partition| state.reclaim(partition));
        Ok(())
    })?;
    Ok(Started { jobs: SnapshotJobs::new(jobs, stop, end), events: received, reclaims })
}

/// Creates the runtime of a thread that waits for the transport and for a disk.
fn runtime(name: &'static str) -> Result<Runtime, StartError> {
    Builder::new_current_thread().enable_time().build().map_err(|source| StartError::Thread { name, source })
}

//! The metrics of a node, and the status of its replicas.

use rove_core::thin::Holding;
use rove_protocol::ids::{NodeId, PartitionId};

use super::vitals::WatchedThreads;
use crate::metrics;
use crate::metrics::{Counter, Gauge, Gauges, Seconds, SignedGauge, Timings};

metrics! {
    /// The metrics of one node. A counter starts at 0 with the process and never falls.
    pub struct NodeStats {
        /// Commands accepted into the queue for the log.
        commands_queued: Counter,
        /// Commands rejected because a queue was full.
        commands_refused_busy: Counter,
        /// Commands rejected because no leader of the partition could be reached.
        commands_refused_no_leader: Counter,
        /// Commands rejected because the disk is almost full.
        commands_refused_disk: Counter,
        /// 1 while the disk is almost full and commands are rejected.
        disk_low: Gauge,
        /// Free space on the disk of data_dir; 0 before the first check.
        disk_free_bytes: Gauge,
        /// Disk space of each store, measured every 5 s. `directory` is the account database, and
        /// `rove_media_bytes` has the posted files.
        store_bytes: Gauges<3> = Gauges::new("store", ["log", "conversations", "directory"]),
        /// Partitions whose damaged state is being copied from another node; the node serves no
        /// clients meanwhile.
        partitions_restoring: Gauge,
        /// 1 if files of the conversations or the account database are damaged and no other node
        /// has a copy.
        state_damaged: Gauge,
        /// 1 while this node leads no partition because its clock skew is above 10 s.
        clock_far: Gauge,
        /// Time by which the newest entry of a partition is ahead of the node, after a wrong clock.
        log_ahead_seconds: Gauge,
        /// 1 while the node distrusts its clock after a jump in time, and erases nothing by it.
        clock_doubted: Gauge,
        /// Time by which this node's clock is ahead of the median of all nodes; 0 if unknown.
        clock_ahead_milliseconds: SignedGauge,
        /// Clock skew between this node and the median of all nodes, ahead or behind; 0 while fewer
        /// than three nodes are connected.
        clock_off_milliseconds: Gauge,
        /// The shortest election timeout of the partition with the longest one. It follows the
        /// round trips, the sync time and the load of the processors.
        election_timeout_milliseconds: Gauge,
        /// Rounds of the thread that runs the Raft replicas.
        replica_rounds: Counter,
        /// Clock ticks of the thread that runs the Raft replicas.
        replica_ticks: Counter,
        /// When the newest backup of this node began, in seconds of the Unix epoch; 0 if none.
        backup_last_success: Gauge,
        /// Time between two backups; 0 if this node writes none.
        backup_interval_seconds: Gauge,
        /// 1 on every node if the cluster has had backups, and they have stopped or are overdue.
        backup_stopped: Gauge,
        /// Backups that have read a partition in full, and not only its changes; usually one a
        /// week.
        backup_full_reads: Counter,
        /// Connections of devices that know a later restore than this cluster has.
        devices_refused_outdated: Counter,
        /// Attempts in a row that have failed to get the certificate for clients by ACME.
        acme_failures: Gauge,
        /// Start of the validity of the certificate for clients, in seconds of the Unix epoch.
        certificate_begins: Gauge,
        /// Expiry of the certificate for clients, in seconds of the Unix epoch.
        certificate_expires: Gauge,
        /// Expiry of the certificate for other nodes, in seconds of the Unix epoch; 0 if none.
        node_certificate_expires: Gauge,
        /// Raft messages that were dropped as invalid: the peer belongs to another cluster, or has
        /// a bug.
        peer_messages_refused: Counter,
        /// Events appended to conversations: accepted posts, and changes of members.
        events_applied: Counter,
        /// Partitions not yet swept for texts that were replaced under 0.1.0.
        old_texts_partitions: Gauge,
        /// Steps of that sweep at this node, each over at most 1 MiB.
        old_texts_steps: Counter,
        /// Events that the webhooks of backends have accepted from this node.
        backend_events_delivered: Counter,
        /// Events that wait for a webhook, in the partitions that this node leads.
        backend_events_waiting: Gauge,
        /// The age of the oldest event that waits for a webhook at this node.
        backend_events_lag_seconds: Gauge,
        /// Calls with events that a webhook has not accepted.
        backend_event_calls_failed: Counter,
        /// Gaps in the events of a backend: found for a webhook, or answered with status 410.
        backend_event_gaps: Counter,
        /// Requests of backends that wait for an event.
        backend_event_polls: Gauge,
        /// Posts that were accepted when their log entry was applied, from clients of any node.
        posts_applied: Counter,
        /// Log entries proposed by this node. Each contains a batch of commands.
        log_entries_proposed: Counter,
        /// Log entries applied to conversations.
        log_entries_applied: Counter,
        /// Log entries applied to the account database.
        directory_entries_applied: Counter,
        /// Size of the log entries that wait on disk for a node that is absent or lags.
        log_kept_bytes: Gauge,
        /// Writes to the Raft log.
        log_writes: Counter,
        /// Writes to the Raft log that were synced to disk.
        log_syncs: Counter,
        /// Bytes written to the Raft log.
        log_written_bytes: Counter,
        /// Time spent in synced writes to the Raft log.
        log_sync_time_seconds: Seconds,
        /// Time of a synced write to the Raft log.
        log_sync_duration_seconds: Timings,
        /// Time spent applying and writing conversation state.
        apply_time_seconds: Seconds,
        /// Time to apply a batch of committed entries to the conversations, and to write it.
        apply_duration_seconds: Timings,
        /// Rounds of the state writer, one store write each.
        apply_rounds: Counter,
        /// Flushes of the conversation state to disk.
        state_flushes: Counter,
        /// Time spent flushing the conversation state to disk.
        state_flush_time_seconds: Seconds,
        /// Results of commands that were returned to a waiting request.
        answers: Counter,
        /// Commands that wait for their result.
        tickets: Gauge,
        /// Commands of this node that are not applied yet.
        proposals_queued: Gauge,
        /// Reads that are waiting or running.
        reads_queued: Gauge,
        /// Reads completed by the read pool.
        reads_done: Counter,
        /// Gates (revocations and suspensions) that every partition has applied.
        gates_done: Counter,
        /// Snapshots sent to other nodes.
        snapshots_sent: Counter,
        /// Snapshots that could not be sent to another node.
        snapshots_failed: Counter,
        /// Bytes of snapshots read for other nodes.
        snapshots_sent_bytes: Counter,
        /// Snapshots from other nodes that replaced a state on this node.
        snapshots_installed: Counter,
        /// Bytes of snapshots received from other nodes.
        snapshots_received_bytes: Counter,
        /// Partitions of which this node has no history, because the history is sharded.
        partitions_thin: Gauge,
        /// Partitions whose history this node is copying.
        partitions_filling: Gauge,
        /// Accepted posts that this node has taken from the results of other nodes, without
        /// applying them.
        posts_copied: Counter,
        /// Size of the results that this node keeps in memory for thin replicas.
        results_kept_bytes: Gauge,
        /// Reads of history for which this node has asked other nodes.
        history_reads: Counter,
        /// Reads of history that no other node has answered.
        history_reads_failed: Counter,
        /// Time of a read of history from another node.
        history_read_duration_seconds: Timings,
        /// Reads of history that this node has answered for other nodes.
        history_answers: Counter,
        /// Posts that a moderation webhook has allowed.
        checks_allowed: Counter,
        /// Posts that a moderation webhook has refused.
        checks_refused: Counter,
        /// Moderation checks that have failed, so that the post waits on its device.
        checks_held: Counter,
        /// Moderation checks that have failed, and whose post was proposed anyway.
        checks_skipped: Counter,
        /// Moderation checks that were postponed because too many calls were open.
        checks_busy: Counter,
        /// Open calls to moderation webhooks.
        check_calls: Gauge,
        /// Time of a moderation check, with its reads and the call to the webhook.
        check_duration_seconds: Timings,
        /// Time of a call to a moderation webhook.
        check_call_duration_seconds: Timings,
    }
    with {
        pub(super) threads: WatchedThreads,
        pub delays: crate::metrics::causes::Delays,
        pub load: crate::metrics::causes::Load,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Follower,
    /// Follows a leader, and does not vote.
    Learner,
    Candidate,
    Leader,
    /// Votes, but has no usable state: it waits for a copy.
    Restoring,
    /// Votes, but this program cannot apply the next entry.
    Halted,
}

impl Role {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Follower => "follower",
            Self::Learner => "learner",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
            Self::Restoring => "restoring",
            Self::Halted => "halted",
        }
    }
}

/// The status of one replica on this node.
#[derive(Clone, Copy, Debug)]
pub struct PartitionStats {
    pub partition: PartitionId,
    pub role: Role,
    pub holding: Holding,
    pub leader: Option<NodeId>,
    pub term: u64,
    /// Elections that this replica has started, without handovers.
    pub elections: u64,
    /// The last index of the log.
    pub last: u64,
    /// The last index that is known to be committed.
    pub committed: u64,
    pub applied: u64,
    /// The last index that is durable in the state. The log up to it may be truncated.
    pub durable: u64,
    /// The hash of the state at `applied`. It is the same on every replica.
    pub state_hash: u64,
    /// Log entries held in memory, above the truncation point.
    pub log_entries: u64,
    pub log_bytes: u64,
    /// Commands of this node that are not applied yet.
    pub queued: usize,
    /// Whether the store of the partition's state has made no progress for a second.
    pub stalled: bool,
}

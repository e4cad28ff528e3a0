//! The numbers and limits of `rove-cluster/1`. `spec/server/cluster-protocol.md` explains them.
//!
//! As in the client protocol, a receiver skips an unknown even number and closes the connection for
//! an unknown odd one.

use std::fmt;
use std::time::Duration;

/// The protocol's name in TLS (ALPN). Connections of clients have another one.
pub const ALPN: &[u8] = b"rove-cluster/1";
/// The name in TLS of the connection with which a machine joins the cluster.
pub const JOIN_ALPN: &[u8] = b"rove-join/1";
/// The beginning of the first connection id of such a connection. The ids of links are random.
pub const JOIN_PREFIX: &[u8] = b"rovejoin";
pub const LOWEST_VERSION: u32 = 1;
pub const HIGHEST_VERSION: u32 = 1;

macro_rules! numbers {
    ($(#[$meta:meta])* $name:ident($type:ty) { $( $(#[$item_meta:meta])* $item:ident = $number:literal, $text:literal; )* }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub struct $name(pub $type);

        #[allow(dead_code, reason = "the registry also has numbers that only a peer sends")]
        impl $name {
            $( $(#[$item_meta])* pub const $item: Self = Self($number); )*

            /// All known numbers with their names.
            pub const ALL: &[(Self, &str)] = &[$( (Self($number), $text), )*];
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match Self::ALL.iter().find(|(number, _)| number == self) {
                    Some((_, name)) => f.write_str(name),
                    None => write!(f, "{:#x}", self.0),
                }
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
    };
}

numbers! {
    /// The type of a stream: the first varint on it.
    StreamType(u64) {
        /// Bidirectional, opened by the node that dialled. Carries `Hello` in both directions, then
        /// `Formation`. Lives as long as the connection.
        CONTROL = 1, "control";
        /// Unidirectional.
        PRESENCE = 2, "presence";
        /// Unidirectional: Raft messages without entries.
        URGENT = 3, "urgent";
        /// Unidirectional: Raft messages with entries.
        APPEND = 5, "append";
        /// Unidirectional: commands for a leader, and the leader's acknowledgements.
        FORWARD = 7, "forward";
        /// Bidirectional: one request and its answer.
        CALL = 9, "call";
        /// Bidirectional: one snapshot.
        SNAPSHOT = 11, "snapshot";
        /// Bidirectional: one request about files, and its answer.
        FILES = 12, "files";
        /// Bidirectional: one read of history for a thin replica, and its answer.
        HISTORY = 14, "history";
        /// Bidirectional: the part of a backup that another node cuts.
        BACKUP = 16, "backup";
    }
}

numbers! {
    FrameType(u32) {
        HELLO = 1, "Hello";
        /// The sender's formation state, after a change.
        FORMATION = 2, "Formation";
        RAFT = 3, "Raft";
        PRESENCE = 4, "Presence";
        FORWARD = 5, "Forward";
        /// A message about thin replicas.
        THIN = 6, "Thin";
        /// The number of the next command that a leader expects.
        FORWARD_ACK = 7, "ForwardAck";
        /// A message on the stream of a backup.
        BACKUP = 8, "Backup";
        CALL = 9, "Call";
        CALL_REPLY = 11, "CallReply";
        SNAPSHOT_HEADER = 13, "SnapshotHeader";
        /// The first chunk that the receiver needs.
        SNAPSHOT_BEGIN = 15, "SnapshotBegin";
        SNAPSHOT_CHUNK = 17, "SnapshotChunk";
        SNAPSHOT_END = 19, "SnapshotEnd";
        /// The receiver has accepted the snapshot.
        SNAPSHOT_DONE = 21, "SnapshotDone";
        /// The receiver rejects the snapshot, with the reason.
        SNAPSHOT_REFUSED = 23, "SnapshotRefused";
    }
}

numbers! {
    /// The error code with which a connection is closed.
    CloseCode(u32) {
        LEAVING = 0, "the node stops";
        /// Of two connections between a pair of nodes, the other one is kept.
        DUPLICATE = 1, "another connection is kept";
        OTHER_CLUSTER = 2, "another cluster";
        /// The certificate does not belong to the node that `Hello` claims.
        OTHER_NODE = 3, "the certificate belongs to another node";
        UNKNOWN_NODE = 4, "the node is not among the peers";
        /// The node claims the id of the node to which it connects.
        OWN_ID = 5, "two nodes have one id";
        VERSIONS = 6, "no common version";
        /// The node may not take part in its present state, for example with an old copy of its
        /// disk.
        NOT_ALLOWED = 7, "not allowed";
        MALFORMED = 8, "malformed";
        TOO_LARGE = 9, "a frame is too large";
        UNEXPECTED = 10, "unexpected";
        TIMEOUT = 11, "time-out";
        /// The node violated the protocol less than [`REST`] ago.
        RESTING = 12, "refused after a protocol violation";
        /// The connection is unusable; the nodes make a new one.
        BROKEN = 13, "broken";
        /// The receiver of this code was a member of the cluster and has been removed.
        REMOVED = 14, "removed from the cluster";
        /// The receiver of this code has joined with a token, and the cluster is about to add it.
        INVITED = 15, "about to be added";
    }
}

/// The largest node id: a replica number has 32 bits for it.
pub const LARGEST_NODE: u64 = u32::MAX as u64;

// --- Frames ---

/// Limit of the formation state: a member map with up to 24 nodes and their addresses, all
/// removed nodes, and the replicas of 256 partitions. See `rove_core::cluster::membership`.
pub const FORMATION_BYTES: usize = 24 * 1_024;
/// Limit of a cluster's name, which is a label in DNS names.
pub const NAME_BYTES: usize = 63;
/// Limit of the program version in `Hello`.
pub const PROGRAM_BYTES: usize = 64;
/// Limit of frames on the control stream: the largest `Hello`, and room for extensions.
pub const CONTROL_FRAME: usize = FORMATION_BYTES + NAME_BYTES + PROGRAM_BYTES + 1_024;
/// Limit of frames without Raft entries: the heartbeats of 257 partitions take about 26 KiB.
pub const URGENT_FRAME: usize = 128 * 1_024;
/// Limit of frames with Raft entries: the largest Raft message (3 MiB) and its framing. Smaller
/// messages share a frame.
pub const APPEND_FRAME: usize = 3 * 1_024 * 1_024 + 1_024;
/// Limit of a `Forward` frame. A batch has at most 512 KiB in 4,096 commands, with at most 20 bytes
/// of framing each. A single command may be larger.
pub const FORWARD_FRAME: usize = 2 * 1_024 * 1_024;
/// Limit of the commands in a `Forward` frame, equal to that of a batch.
pub const FORWARD_COMMANDS: usize = 4_096;
/// Limit of a presence message. Larger changes are split.
pub const PRESENCE_BYTES: usize = 64 * 1_024;
/// Limit of a request and of its answer.
pub const CALL_BYTES: usize = 64 * 1_024;
/// Limit of a snapshot chunk: the size of one read and one write of the store.
pub const CHUNK_BYTES: usize = 256 * 1_024;
/// Limit of an answer about files: the size of one read and one write of a file.
pub const FILE_CHUNK_BYTES: usize = 256 * 1_024;
/// Limit of an answer with history: the largest row, with its framing.
pub const HISTORY_BYTES: usize = rove_core::thin::ANSWER_BYTES + 1_024;
/// Limit of a message about a backup. The largest names each chunk of a partition: 256 MiB name
/// more than a manifest can.
pub const BACKUP_BYTES: usize = 256 * 1_024 * 1_024;
/// Limit of a snapshot's metadata: Raft's metadata, and the boundaries of the ranges.
pub const SNAPSHOT_META_BYTES: usize = 64 * 1_024;
/// Limit of the reason for which a snapshot is rejected.
pub const REASON_BYTES: usize = 512;
/// Room in a frame for everything except its longest field.
pub const FRAME_OVERHEAD: usize = 64;

// --- Queues for each peer. A peer that reads nothing costs less than 54 MiB in total. ---

/// Limit of queued urgent frames: one for each tick, for 50 s. Messages older than an election are
/// useless.
pub const URGENT_QUEUE_FRAMES: usize = 1_024;
/// 1 MiB: 40 frames with heartbeats of all partitions.
pub const URGENT_QUEUE_BYTES: usize = 1_024 * 1_024;
/// Limit of queued frames with entries. The replica thread makes one in each iteration of its loop.
pub const APPEND_QUEUE_FRAMES: usize = 1_024;
/// 32 MiB: half a second at 0.5 Gbit/s. Raft repeats dropped messages at the follower's pace.
pub const APPEND_QUEUE_BYTES: usize = 32 * 1_024 * 1_024;
/// Limit of queued `Forward` frames: at most one for each partition in an iteration.
pub const FORWARD_QUEUE_FRAMES: usize = 4_096;
/// 16 MiB: the most that a node admits for one partition.
pub const FORWARD_QUEUE_BYTES: usize = 16 * 1_024 * 1_024;
/// Limit of queued presence messages. Above it the oldest are dropped, and digests repair the loss.
pub const PRESENCE_QUEUE_FRAMES: usize = 256;
pub const PRESENCE_QUEUE_BYTES: usize = 1_024 * 1_024;
/// Bytes given to QUIC in one write. A larger frame is written alone.
pub const WRITE_BATCH: usize = 64 * 1_024;

// --- Streams and windows ---

/// Limit of pending calls to one peer.
pub const CALLS_AT_ONCE: usize = 32;
/// Limit of snapshots that are sent to one peer at a time. The disk is the bottleneck, but one
/// partition must not block all others.
pub const SNAPSHOTS_AT_ONCE: usize = 2;
/// Limit of pending requests about files to one peer, in each of the three lanes. 16 chunks are 4
/// MiB, which fill a link of 1 Gbit/s at a round trip of 30 ms.
pub const FILE_CALLS_AT_ONCE: usize = 16;
/// Limit of pending reads of history from one peer: 6,000 a second at a round trip of 1 ms.
pub const HISTORY_CALLS_AT_ONCE: usize = 6;
/// Limit of unidirectional streams that a peer may open: one for each class, and as many for later
/// versions.
pub const UNI_STREAMS: u32 = 8;
/// Limit of bidirectional streams that a peer may open: control, calls, snapshots, requests about
/// files, reads of history and a backup, and as many of the last four that are just ending.
#[allow(clippy::cast_possible_truncation, reason = "a few dozen")]
pub const BIDI_STREAMS: u32 =
    (1 + CALLS_AT_ONCE + 2 * (SNAPSHOTS_AT_ONCE + 3 * FILE_CALLS_AT_ONCE + HISTORY_CALLS_AT_ONCE + 1)) as u32;
/// The receive window of a stream. 1 MiB allows 1 GB/s at a round trip of 1 ms, and 10 MiB/s at 100
/// ms. Readers empty it at once.
pub const STREAM_WINDOW: u32 = 1_024 * 1_024;
/// The receive window of a connection, and the limit of unacknowledged data.
///
/// It has room for the full windows of all classes and snapshots, for all chunks of files, and for
/// the largest calls. So an unread snapshot does not block other streams (F26). A peer that reads
/// slowly costs at most this much memory.
pub const CONNECTION_WINDOW: u32 = 16 * 1_024 * 1_024;

// --- Machines that join ---

/// Limit of the request of a joining machine: a secret, an id and an address, with room.
pub const JOIN_REQUEST_BYTES: usize = 1_024;
/// Limit of the answer: keys, settings, and a few files with all public authorities (300 kB each).
pub const JOIN_ANSWER_BYTES: usize = 8 * 1_024 * 1_024;
/// The receive window of a joining machine's connection. A usual answer fits.
pub const JOIN_WINDOW: u32 = 64 * 1_024;
/// Limit of such connections. They need no certificate, so they get a quarter of [`HANDSHAKES`].
pub const JOINS_AT_ONCE: usize = 8;
/// How long a machine waits for the answer. The node waits 10 s for its directory.
pub const JOIN_TIMEOUT: Duration = Duration::from_secs(20);

// --- Times ---

/// A connection ends after this time of silence: three keep-alives, or a few elections.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// The interval of keep-alive packets on an idle connection. Raft heartbeats usually make them
/// unnecessary.
pub const KEEP_ALIVE: Duration = Duration::from_secs(1);
/// The assumed round trip before the first measurement. Within a cluster it is shorter.
pub const INITIAL_RTT: Duration = Duration::from_millis(50);
/// Timeout of the QUIC handshake.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout of `Hello`, for both sides. Longer than [`CONNECT_TIMEOUT`]: a node answers a duplicate
/// connection only after its own dial has ended.
pub const HELLO_TIMEOUT: Duration = Duration::from_secs(5);
pub const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The upper limit of the first random backoff. It doubles with each retry.
pub const BACKOFF_FIRST: Duration = Duration::from_millis(100);
/// The highest upper limit of the random backoff: three nodes dial each other less than once a
/// second.
pub const BACKOFF_MOST: Duration = Duration::from_secs(5);
/// A connection that has lasted this long resets the backoff.
pub const STABLE_AFTER: Duration = Duration::from_secs(5);
/// The extra delay before the node with the higher id dials. The connection of the lower id is
/// preferred, so usually only the lower id dials.
pub const HIGHER_ID_DELAY: Duration = Duration::from_millis(300);
/// How long a peer is refused after a protocol violation.
pub const REST: Duration = Duration::from_secs(5);
/// Limit of incoming handshakes in progress. Further ones are refused: a cluster has only a few
/// nodes.
pub const HANDSHAKES: usize = 32;
/// Above this number of handshakes in progress, the other side must first prove its address (QUIC
/// Retry).
pub const RETRY_ABOVE: usize = 8;
/// Time for the last packets to leave when the transport stops.
pub const LINGER: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn numbers_are_unique() {
        let unique = |numbers: Vec<u64>| numbers.iter().collect::<BTreeSet<_>>().len() == numbers.len();
        assert!(unique(StreamType::ALL.iter().map(|(number, _)| number.0).collect()));
        assert!(unique(FrameType::ALL.iter().map(|(number, _)| number.0.into()).collect()));
        assert!(unique(CloseCode::ALL.iter().map(|(number, _)| number.0.into()).collect()));
    }

    #[test]
    fn unread_streams_leave_room_in_the_connection_window() {
        let classes = u64::from(UNI_STREAMS) / 2 * u64::from(STREAM_WINDOW);
        let snapshots = 2 * SNAPSHOTS_AT_ONCE as u64 * u64::from(STREAM_WINDOW);
        let calls = (CALLS_AT_ONCE + 1) as u64 * (CALL_BYTES + FRAME_OVERHEAD) as u64;
        let files = (FILE_CALLS_AT_ONCE * (FILE_CHUNK_BYTES + FRAME_OVERHEAD)) as u64;
        let history = (HISTORY_CALLS_AT_ONCE * (HISTORY_BYTES + FRAME_OVERHEAD)) as u64;
        assert!(classes + snapshots + calls + files + history <= u64::from(CONNECTION_WINDOW));
    }

    #[test]
    fn a_queue_holds_the_largest_frame_of_its_class() {
        for (frame, queue) in [
            (URGENT_FRAME, URGENT_QUEUE_BYTES),
            (APPEND_FRAME, APPEND_QUEUE_BYTES),
            (FORWARD_FRAME, FORWARD_QUEUE_BYTES),
            (PRESENCE_BYTES + FRAME_OVERHEAD, PRESENCE_QUEUE_BYTES),
        ] {
            assert!(frame < queue);
        }
    }
}

//! The status requests between nodes, and their encoding.
//!
//! - A request has one byte for its kind, one byte for its version, and a body.
//! - A response has one byte for its version, and a body.
//! - Both bodies are encoded with postcard. New fields are only added at the end, and a reader
//!   ignores bytes after the fields that it knows. Any other change needs a new version.
//! - The response to an unknown request is empty. The sender treats it like no response, so a
//!   rolling upgrade works.

use bytes::Bytes;
use rove_core::cluster::room::Disk;
use rove_core::cluster::runs::{Run, Runs};
use rove_protocol::ids::{NodeId, PartitionId};
use rove_server_node::engine::Role;
use serde::{Deserialize, Serialize};

use super::notes::Notes;

/// The version of requests and responses.
const VERSION: u8 = 1;
/// Requests a [`Report`].
const REPORT: u8 = b'R';
/// Requests the handover of a leadership. The body is a [`HandOver`], and the response a
/// `Result<(), String>`.
const HAND_OVER: u8 = b'H';
/// Asks whether the data directory of the sender is an old copy. The body is its [`Runs`], and the
/// response a `Testimony`. Nodes answer this also before their replicas start.
const CONFIRM: u8 = b'C';
/// Makes the receiver ask the sender for its report now.
const NEWS: u8 = b'N';
/// Asks for the time that the receiver is sure of.
const TIME: u8 = b'T';
/// Makes the receiver catch up with the cluster's policy. The response says whether it has.
const POLICY: u8 = b'P';

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Question {
    Report,
    HandOver(HandOver),
    Confirm(Runs),
    News(NodeId),
    Time,
    Policy,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HandOver {
    pub(super) partition: PartitionId,
    pub(super) to: NodeId,
}

/// The status of a node, as the node reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// `host:port` for clients.
    pub address: String,
    /// The operator's name for the location of the node. May be empty.
    pub region: String,
    /// Keys that clients may pin.
    pub pins: Vec<String>,
    pub sessions: u64,
    /// The number of sessions, in thousandths of the node's capacity.
    pub load_permille: u16,
    /// Whether the node has caught up since its start, reaches a leader of every partition, has
    /// free disk space, and is not degraded.
    pub ready: bool,
    /// Whether the node is draining or stopping.
    pub draining: bool,
    pub version: String,
    /// How many times the node was started with its data directory.
    pub boot: u64,
    pub partitions: Vec<ReplicaReport>,
    /// Fields that a later release has added.
    #[serde(skip)]
    pub more: More,
    /// The present run, as far as it is durable. Sent after the other fields, because it is newer.
    #[serde(skip)]
    pub run: Option<Run>,
}

/// The fields after a [`Report`]. Older releases do not send them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct More {
    /// The node's clock, in milliseconds of the Unix epoch.
    pub clock_ms: Option<u64>,
    /// Whether the node may take over leaderships.
    pub may_lead: bool,
    /// The time with which the node timestamps log entries, if it knows the time. Sent after the
    /// other fields, because it is newer.
    #[serde(skip)]
    pub time_ms: Option<u64>,
    /// Whether the node is checking that it may drain. Sent with the [`Notes`].
    #[serde(skip)]
    pub about_to_drain: bool,
    /// Whether `time_ms` follows a gap. Sent last, with [`Notes::backups`].
    #[serde(skip)]
    pub doubts_time: bool,
    /// What the devices at the node say about `time_ms`. Sent with `doubts_time`.
    #[serde(skip)]
    pub votes: i32,
    /// Whether the node could lead even if it is not ready. Sent with [`Notes::health`].
    #[serde(skip)]
    pub is_able_to_lead: bool,
}

impl Default for More {
    fn default() -> Self {
        Self {
            clock_ms: None,
            may_lead: true,
            time_ms: None,
            about_to_drain: false,
            doubts_time: false,
            votes: 0,
            is_able_to_lead: false,
        }
    }
}

impl Report {
    pub(super) fn encode(&self, notes: &Notes) -> Bytes {
        let more = framed(answer(self).into(), &self.more);
        let last = (self.more.doubts_time, self.more.votes, &notes.backups, &notes.addresses);
        let report = framed(more.into(), &(self.more.time_ms, self.run, self.more.about_to_drain, notes, last));
        let disk = if notes.disk.histories.is_empty() { &Disk::default() } else { &notes.disk };
        framed(report.into(), &(disk, &notes.commit, self.more.is_able_to_lead, &notes.health, &notes.peers_not_ready))
    }

    /// Decodes a response. `None` if this program does not know its version.
    pub(super) fn decode(answer: &[u8]) -> Option<(Self, Notes)> {
        let [VERSION, body @ ..] = answer else { return None };
        let (report, rest) = postcard::take_from_bytes::<Self>(body).ok()?;
        let (more, rest) = postcard::take_from_bytes::<More>(rest).unwrap_or_default();
        let ((time_ms, run), rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let ((about_to_drain, notes), rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let ((doubts_time, votes, backups, addresses), rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (disk, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (commit, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let ((is_able_to_lead, health, peers_not_ready), _) = postcard::take_from_bytes(rest).unwrap_or_default();
        let more = More { time_ms, about_to_drain, doubts_time, votes, is_able_to_lead, ..more };
        Some((
            Self { more, run, ..report },
            Notes { backups, addresses, disk, commit, health, peers_not_ready, ..notes },
        ))
    }
}

/// The status of one replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaReport {
    pub partition: PartitionId,
    /// 0: follower, 1: candidate, 2: leader, 3: learner, which does not vote, 4: restoring, which
    /// votes but has no usable state, 5: halted, which votes but cannot apply the next entry.
    pub role: u8,
    /// The leader, if the replica knows it.
    pub leader: Option<NodeId>,
    pub term: u64,
    pub last: u64,
    pub committed: u64,
    pub applied: u64,
    /// The last index that is durable in its state.
    pub durable: u64,
}

impl ReplicaReport {
    pub(super) const fn number(role: Role) -> u8 {
        match role {
            Role::Follower => 0,
            Role::Candidate => 1,
            Role::Leader => 2,
            Role::Learner => 3,
            Role::Restoring => 4,
            Role::Halted => 5,
        }
    }

    /// Returns the role. `None` if a later release has added it.
    pub fn role(&self) -> Option<Role> {
        let all = [Role::Follower, Role::Candidate, Role::Leader, Role::Learner, Role::Restoring, Role::Halted];
        all.into_iter().find(|role| Self::number(*role) == self.role)
    }
}

impl Question {
    pub(super) fn encode(&self) -> Bytes {
        match self {
            Self::Report => vec![REPORT, VERSION].into(),
            Self::Time => vec![TIME, VERSION].into(),
            Self::Policy => vec![POLICY, VERSION].into(),
            Self::HandOver(body) => framed(vec![HAND_OVER, VERSION], body),
            Self::Confirm(runs) => framed(vec![CONFIRM, VERSION], runs),
            Self::News(node) => framed(vec![NEWS, VERSION], node),
        }
    }

    /// Decodes a request. `None` if this program does not know it.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        match bytes {
            [REPORT, VERSION, ..] => Some(Self::Report),
            [TIME, VERSION, ..] => Some(Self::Time),
            [POLICY, VERSION, ..] => Some(Self::Policy),
            [CONFIRM, VERSION, body @ ..] => postcard::take_from_bytes(body).ok().map(|(runs, _)| Self::Confirm(runs)),
            [NEWS, VERSION, body @ ..] => postcard::take_from_bytes(body).ok().map(|(node, _)| Self::News(node)),
            [HAND_OVER, VERSION, body @ ..] => {
                postcard::take_from_bytes(body).ok().map(|(body, _)| Self::HandOver(body))
            }
            _ => None,
        }
    }
}

pub(super) fn answer(body: &impl Serialize) -> Bytes {
    framed(vec![VERSION], body)
}

/// Decodes a response. `None` if this program does not know its version.
pub(super) fn decode_answer<'a, T: Deserialize<'a>>(answer: &'a [u8]) -> Option<T> {
    match answer {
        [VERSION, body @ ..] => postcard::take_from_bytes(body).ok().map(|(body, _)| body),
        _ => None,
    }
}

fn framed(head: Vec<u8>, body: &impl Serialize) -> Bytes {
    // This fails only for values that serde cannot describe. These have ids, numbers and texts.
    postcard::to_extend(body, head).unwrap_or_default().into()
}

#[cfg(test)]
mod tests {
    use rove_core::cluster::formation::{Boot, StoreId};
    use rove_core::cluster::health::{Health, Link};

    use super::*;

    fn report() -> Report {
        let replica = ReplicaReport {
            partition: PartitionId(3),
            role: ReplicaReport::number(Role::Leader),
            leader: Some(NodeId(2)),
            term: 7,
            last: 12,
            committed: 11,
            applied: 10,
            durable: 9,
        };
        Report {
            address: "node2.example:7683".to_owned(),
            region: "north".to_owned(),
            pins: vec!["pin".to_owned()],
            sessions: 5,
            load_permille: 1,
            ready: true,
            draining: false,
            version: "0.1.0".to_owned(),
            boot: 4,
            partitions: vec![replica],
            more: More {
                clock_ms: Some(1_700_000_000_000),
                may_lead: false,
                time_ms: Some(1_700_000_000_001),
                about_to_drain: true,
                doubts_time: false,
                votes: 0,
                is_able_to_lead: true,
            },
            run: Some(Run { boot: Boot { store: StoreId([1; 16]), number: 4, nonce: 5 }, seconds: 6, stopped: false }),
        }
    }

    fn notes() -> Notes {
        let disk = Disk { spare: 7, histories: vec![(rove_core::thin::Holding::Filling, 8)] };
        let health = Some(Health { links: [(NodeId(3), Link::default())].into(), ..Health::default() });
        let peers_not_ready = [(NodeId(3), "its reason".to_owned())].into();
        let commit = "0123abcd".to_owned();
        Notes { not_ready: Some("why".to_owned()), disk, commit, health, peers_not_ready, ..Notes::default() }
    }

    #[test]
    fn questions_and_answers_read_back() {
        let hand_over = HandOver { partition: PartitionId(3), to: NodeId(2) };
        let mut runs = Runs::default();
        runs.begin(Boot { store: StoreId([1; 16]), number: 4, nonce: 5 });
        for question in [Question::Report, Question::HandOver(hand_over), Question::Confirm(runs)] {
            assert_eq!(Question::decode(&question.encode()), Some(question));
        }
        assert_eq!(Report::decode(&report().encode(&notes())), Some((report(), notes())));
        let done: Result<(), String> = Err("why".to_owned());
        assert_eq!(decode_answer(&answer(&done)), Some(done));
    }

    #[test]
    fn a_report_of_an_older_release_has_defaults() {
        let earlier = answer(&report());
        let expected = Report { more: More::default(), run: None, ..report() };
        assert_eq!(Report::decode(&earlier), Some((expected, Notes::default())));
    }

    #[test]
    fn a_report_without_the_latest_fields_keeps_the_others() {
        let earlier = framed(answer(&report()).into(), &report().more);
        let more = More { time_ms: None, about_to_drain: false, is_able_to_lead: false, ..report().more };
        assert_eq!(Report::decode(&earlier), Some((Report { more, run: None, ..report() }, Notes::default())));
        let without_notes = framed(earlier.into(), &(report().more.time_ms, report().run));
        let more = More { about_to_drain: false, is_able_to_lead: false, ..report().more };
        assert_eq!(Report::decode(&without_notes), Some((Report { more, ..report() }, Notes::default())));
    }

    #[test]
    fn fields_of_a_newer_release_are_ignored() {
        let mut newer = report().encode(&notes()).to_vec();
        newer.extend([1, 2, 3]);
        assert_eq!(Report::decode(&newer), Some((report(), notes())));
    }

    #[test]
    fn unknown_and_truncated_messages_are_not_decoded() {
        let bytes = answer(&report());
        for length in 0..bytes.len() {
            assert_eq!(Report::decode(&bytes[..length]), None, "{length} bytes");
        }
        let mut other = bytes.to_vec();
        other[0] = VERSION + 1;
        assert_eq!(Report::decode(&other), None);
        for question in [&b""[..], b"R", b"R\x02", b"X\x01", b"H\x01"] {
            assert_eq!(Question::decode(question), None, "{question:?}");
        }
    }

    #[test]
    fn the_largest_report_fits_into_an_answer() {
        let mut report = report();
        report.partitions = vec![report.partitions[0]; usize::from(rove_server_node::engine::MAX_PARTITIONS) + 1];
        for replica in &mut report.partitions {
            *replica = ReplicaReport {
                term: u64::MAX,
                last: u64::MAX,
                committed: u64::MAX,
                applied: u64::MAX,
                durable: u64::MAX,
                ..*replica
            };
        }
        assert!(report.encode(&notes()).len() <= rove_server_node::interconnect::registry::CALL_BYTES);
    }
}

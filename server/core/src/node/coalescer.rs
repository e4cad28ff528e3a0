//! Coalesces Raft traffic between two nodes.
//!
//! Every group sends heartbeats, heartbeat responses and repeated acknowledgements of log entries.
//! No client waits for them. Sent one by one, each would cost a packet and a wake-up on both nodes.
//! So they wait, and leave in one frame with the next urgent message to the same node. At the
//! latest, they leave with this node's next *beat*: every [`HEARTBEAT_TICKS`] ticks of Raft's
//! clock, the node sends everything that waits. So a leader hears from its followers within two
//! beats.
//!
//! A node that receives a heartbeat beats at once, unless it has already done so in the current
//! tick. So idle nodes beat at the same time, and wake up only once for it.

use std::collections::BTreeMap;

use rove_protocol::ids::{NodeId, PartitionId};

use crate::raft::{GroupMember, HEARTBEAT_TICKS, PeerMessage};

/// The kinds of messages that may wait. A newer message of the same kind, from the same group to
/// the same replica, replaces the older one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Heartbeat,
    SignOfLife,
    Accepted,
}

/// The messages to send, by node.
#[derive(Debug, Default)]
pub(super) struct Coalescer {
    due: BTreeMap<NodeId, Vec<(PartitionId, PeerMessage)>>,
    /// The key contains the replica, because a node that is being rebuilt has two of them for a
    /// while.
    waiting: BTreeMap<NodeId, BTreeMap<(PartitionId, GroupMember, Kind), PeerMessage>>,
    /// The term and index that each group here has acknowledged last, by receiving node.
    accepted: BTreeMap<(NodeId, PartitionId), (u64, u64)>,
    /// Ticks since the last beat.
    ticks: usize,
    /// Whether the last beat was an answer to another node's beat.
    answered: bool,
    /// Whether a heartbeat has arrived since the last call of `take`.
    heartbeat_arrived: bool,
}

impl Coalescer {
    /// Adds a message from a replica of `partition` to a replica on node `to`.
    pub(super) fn add(&mut self, to: NodeId, partition: PartitionId, message: PeerMessage) {
        let repeated =
            message.accepts().is_some_and(|up_to| self.accepted.insert((to, partition), up_to) == Some(up_to));
        // An acknowledgement replaces the repeated one that waits.
        if let (Some(_), Some(waiting)) = (message.accepts(), self.waiting.get_mut(&to)) {
            waiting.remove(&(partition, message.to(), Kind::Accepted));
        }
        let kind = match () {
            () if message.is_heartbeat() => Kind::Heartbeat,
            () if message.is_sign_of_life() => Kind::SignOfLife,
            () if repeated => Kind::Accepted,
            () => return self.due.entry(to).or_default().push((partition, message)),
        };
        self.waiting.entry(to).or_default().insert((partition, message.to(), kind), message);
    }

    pub(super) fn tick(&mut self) {
        self.ticks += 1;
    }

    /// Notes a message from another node. After a heartbeat, the next call of `take` is a beat,
    /// unless there was one in this tick.
    pub(super) fn record(&mut self, message: &PeerMessage) {
        self.heartbeat_arrived |= message.is_heartbeat();
    }

    /// Returns whether to beat now. After a beat that was an answer, this node waits one tick
    /// longer, so that the other node beats first again.
    fn beats(&mut self) -> bool {
        let own = self.ticks >= HEARTBEAT_TICKS + usize::from(self.answered);
        let answers = std::mem::take(&mut self.heartbeat_arrived) && self.ticks > 0;
        if own || answers {
            (self.ticks, self.answered) = (0, !own);
        }
        own || answers
    }

    /// Returns the messages to send now, grouped by node.
    pub(super) fn take(&mut self) -> BTreeMap<NodeId, Vec<(PartitionId, PeerMessage)>> {
        let mut due = std::mem::take(&mut self.due);
        if self.beats() {
            for to in self.waiting.keys() {
                due.entry(*to).or_default();
            }
        }
        for (to, messages) in &mut due {
            let waited = self.waiting.remove(to).unwrap_or_default();
            messages.extend(waited.into_iter().map(|((partition, ..), message)| (partition, message)));
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use protobuf::Message as _;
    use raft::eraftpb::{Message, MessageType};

    use super::*;

    const NODE: NodeId = NodeId(2);
    const OTHER: NodeId = NodeId(3);

    fn message(kind: MessageType, context: &'static [u8]) -> PeerMessage {
        let mut message = Message { context: context.into(), ..Message::default() };
        message.set_msg_type(kind);
        PeerMessage::decode(&message.write_to_bytes().unwrap().into()).unwrap()
    }

    fn answer() -> PeerMessage {
        message(MessageType::MsgHeartbeatResponse, b"")
    }

    fn accepted(term: u64, index: u64, reject: bool) -> PeerMessage {
        let mut message = Message { term, index, reject, ..Message::default() };
        message.set_msg_type(MessageType::MsgAppendResponse);
        PeerMessage::decode(&message.write_to_bytes().unwrap().into()).unwrap()
    }

    fn beat(coalescer: &mut Coalescer) {
        (0..HEARTBEAT_TICKS).for_each(|_| coalescer.tick());
    }

    fn sent(coalescer: &mut Coalescer) -> Vec<(NodeId, usize)> {
        coalescer.take().into_iter().map(|(to, messages)| (to, messages.len())).collect()
    }

    #[test]
    fn heartbeats_and_responses_of_all_groups_wait_for_the_beat() {
        let mut coalescer = Coalescer::default();
        coalescer.add(NODE, PartitionId(1), answer());
        assert_eq!(sent(&mut coalescer), []);
        coalescer.tick();
        coalescer.add(NODE, PartitionId(2), message(MessageType::MsgHeartbeat, b""));
        assert_eq!(sent(&mut coalescer), [], "the groups' heartbeats wait for the beat of the node");
        coalescer.tick();
        coalescer.add(NODE, PartitionId(3), message(MessageType::MsgHeartbeat, b""));
        assert_eq!(sent(&mut coalescer), [(NODE, 3)]);
        coalescer.add(NODE, PartitionId(1), answer());
        beat(&mut coalescer);
        assert_eq!(sent(&mut coalescer), [(NODE, 1)]);
        beat(&mut coalescer);
        assert_eq!(sent(&mut coalescer), [], "it is sent once");
    }

    #[test]
    fn a_node_answers_a_beat_at_most_once_per_tick() {
        let heartbeat = message(MessageType::MsgHeartbeat, b"");
        let mut coalescer = Coalescer::default();
        let hears = |coalescer: &mut Coalescer, message: &PeerMessage| {
            coalescer.add(NODE, PartitionId(1), answer());
            coalescer.record(message);
            sent(coalescer).len()
        };
        assert_eq!(hears(&mut coalescer, &heartbeat), 0, "this node has sent its own beat in this tick");
        coalescer.tick();
        assert_eq!(hears(&mut coalescer, &answer()), 0, "a heartbeat response is no beat");
        assert_eq!(hears(&mut coalescer, &heartbeat), 1);
        assert_eq!(hears(&mut coalescer, &heartbeat), 0);
        coalescer.tick();
        assert_eq!(hears(&mut coalescer, &heartbeat), 1);
    }

    #[test]
    fn a_node_that_answers_heartbeats_sends_its_own_if_the_peer_is_silent() {
        let mut coalescer = Coalescer::default();
        coalescer.tick();
        coalescer.record(&message(MessageType::MsgHeartbeat, b""));
        assert_eq!(sent(&mut coalescer), []);
        coalescer.add(NODE, PartitionId(1), answer());
        let beats: Vec<bool> = (0..7)
            .map(|_| {
                coalescer.tick();
                coalescer.add(NODE, PartitionId(1), answer());
                !sent(&mut coalescer).is_empty()
            })
            .collect();
        assert_eq!(beats, [false, false, true, false, true, false, true], "one tick late once, then regularly");
    }

    /// Simulates idle nodes without network latency. `offsets` shift their ticks. Returns the times
    /// of each node's beats. All times are in thousandths of a tick.
    fn idle_beats<const NODES: usize>(offsets: [u32; NODES]) -> [Vec<u32>; NODES] {
        let mut nodes: [Coalescer; NODES] = std::array::from_fn(|_| Coalescer::default());
        let mut beats: [Vec<u32>; NODES] = std::array::from_fn(|_| Vec::new());
        for now in 0..100_000 {
            let mut turns: Vec<usize> = (0..NODES).filter(|node| now % 1_000 == offsets[*node]).collect();
            for node in &turns {
                nodes[*node].tick();
            }
            while let Some(node) = turns.pop() {
                let others = (0..NODES).filter(|other| *other != node);
                for other in others.clone() {
                    nodes[node].add(NodeId(other as u64), PartitionId(1), message(MessageType::MsgHeartbeat, b""));
                }
                if !nodes[node].take().is_empty() {
                    beats[node].push(now);
                    for other in others {
                        nodes[other].record(&message(MessageType::MsgHeartbeat, b""));
                        turns.push(other);
                    }
                }
            }
        }
        beats
    }

    #[test]
    fn idle_nodes_beat_together_and_no_more_often_than_one_alone() {
        for offsets in [[0, 300, 700], [0, 1, 2], [0, 0, 0], [500, 0, 999]] {
            let beats = idle_beats(offsets);
            let [first, ..] = &beats;
            assert!((49..=51).contains(&first.len()), "{offsets:?}: {first:?}");
            let together = |beats: &Vec<u32>| beats[5..].iter().all(|beat| first.contains(beat));
            assert!(beats.iter().all(together), "{offsets:?}: {beats:?}");
        }
    }

    #[test]
    fn waiting_messages_leave_with_an_urgent_one_to_the_same_node() {
        let mut coalescer = Coalescer::default();
        coalescer.add(NODE, PartitionId(1), answer());
        coalescer.add(OTHER, PartitionId(1), message(MessageType::MsgAppend, b""));
        assert_eq!(sent(&mut coalescer), [(OTHER, 1)]);
        coalescer.add(NODE, PartitionId(2), message(MessageType::MsgAppend, b""));
        assert_eq!(sent(&mut coalescer), [(NODE, 2)]);
    }

    #[test]
    fn heartbeats_that_a_read_waits_for_are_sent_at_once() {
        let mut coalescer = Coalescer::default();
        coalescer.add(NODE, PartitionId(1), message(MessageType::MsgHeartbeatResponse, b"a read"));
        assert_eq!(sent(&mut coalescer), [(NODE, 1)]);
        coalescer.add(NODE, PartitionId(1), message(MessageType::MsgHeartbeat, b"a read"));
        assert_eq!(sent(&mut coalescer), [(NODE, 1)]);
    }

    #[test]
    fn a_new_acknowledgement_is_sent_at_once_and_a_repeated_one_waits() {
        let mut coalescer = Coalescer::default();
        coalescer.add(NODE, PartitionId(1), accepted(3, 7, false));
        assert_eq!(sent(&mut coalescer), [(NODE, 1)]);
        coalescer.add(NODE, PartitionId(1), accepted(3, 7, false));
        assert_eq!(sent(&mut coalescer), [], "a repeated acknowledgement waits");
        coalescer.add(NODE, PartitionId(1), answer());
        beat(&mut coalescer);
        assert_eq!(sent(&mut coalescer), [(NODE, 2)], "neither replaces the other");
        coalescer.add(NODE, PartitionId(1), accepted(3, 7, false));
        coalescer.add(NODE, PartitionId(1), accepted(3, 8, false));
        assert_eq!(sent(&mut coalescer), [(NODE, 1)], "the new one replaces the repeated one");
    }

    #[test]
    fn an_acknowledgement_is_new_for_another_node_term_or_group() {
        let mut coalescer = Coalescer::default();
        coalescer.add(NODE, PartitionId(1), accepted(3, 7, false));
        coalescer.add(NODE, PartitionId(2), accepted(3, 7, false));
        coalescer.add(NODE, PartitionId(1), accepted(4, 7, false));
        coalescer.add(OTHER, PartitionId(1), accepted(4, 7, false));
        assert_eq!(sent(&mut coalescer), [(NODE, 3), (OTHER, 1)]);
    }

    #[test]
    fn both_replicas_of_a_node_being_rebuilt_get_heartbeats() {
        let mut coalescer = Coalescer::default();
        for to in [3, (1 << 32) | 3] {
            let mut message = Message { to, ..Message::default() };
            message.set_msg_type(MessageType::MsgHeartbeat);
            coalescer.add(
                OTHER,
                PartitionId(1),
                PeerMessage::decode(&message.write_to_bytes().unwrap().into()).unwrap(),
            );
        }
        beat(&mut coalescer);
        assert_eq!(sent(&mut coalescer), [(OTHER, 2)]);
    }

    #[test]
    fn a_rejection_never_waits() {
        let mut coalescer = Coalescer::default();
        coalescer.add(NODE, PartitionId(1), accepted(3, 7, true));
        coalescer.add(NODE, PartitionId(1), accepted(3, 7, true));
        assert_eq!(sent(&mut coalescer), [(NODE, 2)]);
    }

    #[test]
    fn waiting_messages_of_the_same_kind_replace_each_other() {
        let mut coalescer = Coalescer::default();
        (0..1_000).for_each(|_| coalescer.add(NODE, PartitionId(1), answer()));
        beat(&mut coalescer);
        assert_eq!(sent(&mut coalescer), [(NODE, 1)]);
    }
}

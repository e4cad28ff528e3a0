//! Names the stage in which a message was late.
//!
//! No post is traced through the log. Each node only notes what was slow, with its time: a post, a
//! write, a link, an election. [`explain`] lays the notes of all nodes over the time of one post.

use std::collections::{BTreeMap, VecDeque};

use rove_protocol::ids::{ConversationId, NodeId, PartitionId, PostNo, Seq, WriterId};
use serde::{Deserialize, Serialize};

/// A post or a push that takes this long is late: people notice a quarter of a second.
pub const LATE_MS: u64 = 250;
/// Shorter writes, round trips and calls explain no late post.
const SLOW_MS: u64 = 40;
/// The notes that a node keeps of each kind.
const NOTES: usize = 1_000;
/// A node measures each link once a second, so a measurement counts for this long around it.
const LINK_MS: u64 = 1_500;
/// The notes of each kind in one answer, so that it fits into a call between nodes.
const ANSWERED: usize = 200;

/// Something slow. It has no text of a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Slow {
    /// From the arrival of a post to its answer.
    Post {
        conversation: ConversationId,
        seq: Seq,
        leader: Option<NodeId>,
    },
    /// A call of the moderation webhook.
    Moderation {
        conversation: ConversationId,
        writer: WriterId,
        post_no: PostNo,
        has_failed: bool,
    },
    /// A push about the events after a seq, with all its attempts.
    Push {
        conversation: ConversationId,
        after: Seq,
        service: String,
        outcome: String,
    },
    LogWrite,
    Apply,
    RoundTrip(NodeId),
    /// Ends when the node knows the new leader.
    Election(PartitionId),
}

/// Times are milliseconds of the Unix epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delay {
    pub what: Slow,
    pub from_ms: u64,
    pub to_ms: u64,
}

impl Slow {
    /// Returns whether this is worth a note if it has taken `took_ms`.
    pub fn counts(&self, took_ms: u64) -> bool {
        match self {
            Self::Moderation { has_failed: true, .. } | Self::Election(_) => true,
            Self::Post { .. } | Self::Push { .. } => took_ms >= LATE_MS,
            Self::Moderation { .. } | Self::LogWrite | Self::Apply | Self::RoundTrip(_) => took_ms >= SLOW_MS,
        }
    }

    fn kind(&self) -> usize {
        match self {
            Self::Post { .. } => 0,
            Self::Moderation { .. } => 1,
            Self::Push { .. } => 2,
            Self::LogWrite => 3,
            Self::Apply => 4,
            Self::RoundTrip(_) => 5,
            Self::Election(_) => 6,
        }
    }
}

impl Delay {
    fn took_ms(&self) -> u64 {
        self.to_ms.saturating_sub(self.from_ms)
    }

    fn overlap_ms(&self, (from_ms, to_ms): (u64, u64)) -> u64 {
        self.to_ms.min(to_ms).saturating_sub(self.from_ms.max(from_ms))
    }
}

/// The message that an operator asks about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Asked {
    pub conversation: ConversationId,
    pub seq: Seq,
    pub writer: WriterId,
    pub post_no: PostNo,
    pub time_ms: u64,
}

/// The last notes of one node. A flood of one kind displaces no other.
#[derive(Debug, Default)]
pub struct DelayLog {
    kinds: [VecDeque<Delay>; 7],
    /// The end of the newest note that was dropped, or the start of the node.
    pub forgotten_ms: u64,
}

/// The notes of one node that may concern a message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeDelays {
    pub delays: Vec<Delay>,
    pub forgotten_ms: u64,
}

impl DelayLog {
    pub fn add(&mut self, delay: Delay) {
        let notes = &mut self.kinds[delay.what.kind()];
        if notes.len() == NOTES
            && let Some(Delay { what: Slow::Post { .. } | Slow::Push { .. }, to_ms, .. }) = notes.pop_front()
        {
            self.forgotten_ms = self.forgotten_ms.max(to_ms);
        }
        notes.push_back(delay);
    }

    pub fn around(&self, asked: Asked) -> NodeDelays {
        let concerns = |delay: &&Delay| match delay.what {
            Slow::Post { conversation, seq, .. } => (conversation, seq) == (asked.conversation, asked.seq),
            Slow::Moderation { conversation, writer, post_no, .. } => {
                (conversation, writer, post_no) == (asked.conversation, asked.writer, asked.post_no)
            }
            Slow::Push { conversation, after, .. } => {
                conversation == asked.conversation
                    && after < asked.seq
                    && delay.from_ms + LINK_MS >= asked.time_ms
                    && delay.to_ms >= asked.time_ms
            }
            Slow::LogWrite | Slow::Apply | Slow::RoundTrip(_) | Slow::Election(_) => true,
        };
        let nearest = |notes: &VecDeque<Delay>| {
            let mut notes: Vec<_> = notes.iter().filter(concerns).cloned().collect();
            notes.sort_by_key(|delay| asked.time_ms.abs_diff(asked.time_ms.clamp(delay.from_ms, delay.to_ms)));
            notes.truncate(ANSWERED);
            notes
        };
        NodeDelays { delays: self.kinds.iter().flat_map(nearest).collect(), forgotten_ms: self.forgotten_ms }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    Moderation,
    Election,
    Link,
    Disk,
    Apply,
    /// The rest of a late post: queues, a busy CPU, earlier posts of its writer, or its files.
    Queue,
    Push,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageTime {
    pub stage: Stage,
    pub ms: u64,
    /// Names the node, the link or the service.
    pub detail: String,
}

/// Returns the stages that have delayed a message, the longest first. None if it was not late.
pub fn explain(nodes: &BTreeMap<NodeId, NodeDelays>, partition: PartitionId, voters: &[NodeId]) -> Vec<StageTime> {
    let all = || nodes.iter().flat_map(|(node, notes)| notes.delays.iter().map(move |delay| (*node, delay)));
    let mut stages = Vec::new();
    let calls: Vec<_> = all().filter(|(_, delay)| matches!(delay.what, Slow::Moderation { .. })).collect();
    let judged_ms = calls.iter().map(|(_, call)| call.to_ms).max().unwrap_or(0);
    if let Some((node, first)) = calls.iter().min_by_key(|(_, call)| call.from_ms) {
        let failed = calls.iter().filter(|(_, call)| matches!(call.what, Slow::Moderation { has_failed: true, .. }));
        let detail = format!("node {node} waited for the moderation webhook; {} calls failed", failed.count());
        stages.push(StageTime { stage: Stage::Moderation, ms: judged_ms.saturating_sub(first.from_ms), detail });
    }
    // A repeat of the post gets the same seq, and may be late for another reason.
    let posts = all().filter_map(|(node, delay)| match delay.what {
        Slow::Post { leader, .. } => Some((delay.to_ms, delay.from_ms, node, leader)),
        _ => None,
    });
    if let Some((to_ms, from_ms, origin, leader)) = posts.min() {
        let window = (from_ms.max(judged_ms).min(to_ms), to_ms);
        let path = LogPath { nodes, window, origin, leader: leader.unwrap_or(origin) };
        stages.extend(path.stages(partition, voters));
    }
    let pushes = all().filter_map(|(node, delay)| match &delay.what {
        Slow::Push { service, outcome, .. } => {
            Some((delay.took_ms(), format!("node {node} called {service}: {outcome}")))
        }
        _ => None,
    });
    stages.extend(pushes.max().map(|(ms, detail)| StageTime { stage: Stage::Push, ms, detail }));
    if stages.iter().map(|stage| stage.ms).sum::<u64>() < LATE_MS {
        return Vec::new();
    }
    stages.retain(|stage| stage.ms > 0);
    stages.sort_by_key(|stage| std::cmp::Reverse(stage.ms));
    stages
}

/// The way of a post through the log.
struct LogPath<'a> {
    nodes: &'a BTreeMap<NodeId, NodeDelays>,
    window: (u64, u64),
    /// The node that has received the post.
    origin: NodeId,
    leader: NodeId,
}

impl LogPath<'_> {
    fn delays<'a>(&'a self, node: NodeId, what: &'a Slow) -> impl Iterator<Item = &'a Delay> {
        self.nodes.get(&node).into_iter().flat_map(|notes| &notes.delays).filter(move |delay| delay.what == *what)
    }

    fn busy_ms(&self, node: NodeId, what: &Slow) -> u64 {
        self.delays(node, what).map(|delay| delay.overlap_ms(self.window)).sum()
    }

    fn round_trip_ms(&self, one: NodeId, other: NodeId) -> u64 {
        let around = (self.window.0.saturating_sub(LINK_MS), self.window.1 + LINK_MS);
        let measured = |from, to| {
            let what = Slow::RoundTrip(to);
            self.delays(from, &what).filter(|delay| delay.overlap_ms(around) > 0).map(Delay::took_ms).max()
        };
        measured(one, other).max(measured(other, one)).unwrap_or(0)
    }

    fn stages(&self, partition: PartitionId, voters: &[NodeId]) -> Vec<StageTime> {
        let Self { origin, leader, window: (from_ms, to_ms), .. } = *self;
        let what = Slow::Election(partition);
        let elections = self.delays(origin, &what).filter(|it| (from_ms..=to_ms + SLOW_MS).contains(&it.to_ms));
        let elected_ms = elections.map(|election| election.to_ms - from_ms).max().unwrap_or(0);
        // A commit waits for the slowest voter of the quickest majority. One without notes is down.
        let cost = |voter: &NodeId| {
            (
                !self.nodes.contains_key(voter),
                self.busy_ms(*voter, &Slow::LogWrite) + self.round_trip_ms(leader, *voter),
            )
        };
        let mut ranked = voters.to_vec();
        ranked.sort_by_key(cost);
        let voter = ranked.get(ranked.len() / 2).copied().unwrap_or(leader);
        let [origin_ms, voter_ms] = [origin, voter].map(|node| self.busy_ms(node, &Slow::LogWrite));
        let (disk, disk_ms) = if origin_ms > voter_ms { (origin, origin_ms) } else { (voter, voter_ms) };
        let link = |node| {
            (
                Stage::Link,
                self.round_trip_ms(leader, node),
                format!("between node {node} and the leader, node {leader}"),
            )
        };
        let mut found = vec![
            (Stage::Election, elected_ms, format!("partition {partition} got a new leader, node {leader}")),
            (Stage::Disk, disk_ms, format!("node {disk} wrote its log slowly")),
            link(origin),
        ];
        found.extend((voter != origin).then(|| link(voter)));
        found.push((Stage::Apply, self.busy_ms(origin, &Slow::Apply), format!("node {origin} applied its log slowly")));
        found.push((
            Stage::Queue,
            u64::MAX,
            format!("at node {origin}: a busy CPU, earlier posts, or the check of files"),
        ));
        let mut left_ms = to_ms - from_ms;
        let share = |(stage, ms, detail): (Stage, u64, String)| {
            let ms = ms.min(left_ms);
            left_ms -= ms;
            StageTime { stage, ms, detail }
        };
        found.into_iter().map(share).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHAT: ConversationId = ConversationId([1; 16]);
    const PARTITION: PartitionId = PartitionId(3);

    /// Explains a post that node 1 has received and node 2 has led, from 10,000 to 10,600 ms.
    fn longest(notes: &[(u64, Slow, u64, u64)]) -> (Stage, String) {
        let asked =
            Asked { conversation: CHAT, seq: Seq(7), writer: WriterId([2; 16]), post_no: PostNo(1), time_ms: 10_000 };
        let post = (1, Slow::Post { conversation: CHAT, seq: Seq(7), leader: Some(NodeId(2)) }, 10_000, 10_600);
        let of_node = |node: u64| {
            let mut log = DelayLog::default();
            for (_, what, from_ms, to_ms) in notes.iter().chain([&post]).filter(|note| note.0 == node).cloned() {
                log.add(Delay { what, from_ms, to_ms });
            }
            (NodeId(node), log.around(asked))
        };
        let first = explain(&(1..=3).map(of_node).collect(), PARTITION, &[1, 2, 3].map(NodeId)).remove(0);
        (first.stage, first.detail)
    }

    #[test]
    fn a_slow_disk_or_link_counts_only_if_the_majority_needs_it() {
        let write = |node| (node, Slow::LogWrite, 10_010, 10_590);
        let link = |node| (2, Slow::RoundTrip(NodeId(node)), 9_000, 9_550);
        assert_eq!(longest(&[write(3)]).0, Stage::Queue);
        assert_eq!(longest(&[link(3)]).0, Stage::Queue);
        assert_eq!(longest(&[write(2), write(3)]), (Stage::Disk, "node 2 wrote its log slowly".to_owned()));
        assert_eq!(longest(&[link(1), write(3)]), (Stage::Link, "between node 1 and the leader, node 2".to_owned()));
        assert_eq!(longest(&[(2, Slow::LogWrite, 5_000, 6_000), (3, Slow::LogWrite, 5_000, 6_000)]).0, Stage::Queue);
    }

    #[test]
    fn an_election_explains_the_silence_of_the_old_leader() {
        let notes = [(1, Slow::Election(PARTITION), 10_550, 10_560), (1, Slow::RoundTrip(NodeId(2)), 10_000, 10_500)];
        assert_eq!(longest(&notes).0, Stage::Election);
    }
}

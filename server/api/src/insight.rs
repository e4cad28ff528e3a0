//! Collects from all nodes why a message was late, and who causes the load.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use rove_core::delays::{self, Asked, LATE_MS, NodeDelays, Slow, StageTime};
use rove_core::directory::backends::AppKeyRow;
use rove_core::sketch::Heaviest;
use rove_protocol::ids::{AccountId, PartitionId};
use rove_server_node::engine::Node;
use rove_server_node::metrics::causes::LoadCounts;
use rove_server_services::cluster::calls::{PeerCall, call_peers};
use rove_server_services::cluster::notes::listed;
use serde::{Deserialize, Serialize};

use crate::http::Api;

/// The lines of each list of `admin top`.
const TOP: usize = 10;

#[derive(Serialize, Deserialize)]
pub struct ExplainCall(Asked);

impl PeerCall for ExplainCall {
    const TAG: u8 = b'E';
    type Answer = NodeDelays;
}

#[derive(Serialize, Deserialize)]
pub struct TopCall;

impl PeerCall for TopCall {
    const TAG: u8 = b'L';
    type Answer = LoadCounts;
}

impl ExplainCall {
    pub fn answer(&self, node: &Node) -> Bytes {
        Self::encode_answer(&node.stats().delays.around(self.0))
    }
}

impl TopCall {
    pub fn answer(node: &Node) -> Bytes {
        Self::encode_answer(&node.stats().load.recent())
    }
}

/// Notes each new leader of a partition.
pub async fn note_elections(node: Node) {
    let mut leaders = node.leaders();
    let mut known = leaders.borrow_and_update().clone();
    while leaders.changed().await.is_ok() {
        let now = leaders.borrow_and_update().clone();
        for (partition, (old, new)) in (0..).zip(known.iter().zip(&now)) {
            if new.is_some() && new != old {
                node.stats().delays.note(Slow::Election(PartitionId(partition)), Duration::ZERO);
            }
        }
        known = now;
    }
}

/// The answer to `GET /v1/groups/{group}/explain/{seq}`.
#[derive(Serialize, Deserialize)]
pub struct Explanation {
    time_ms: u64,
    /// The longest first. Empty if no node has noted a delay.
    stages: Vec<StageTime>,
    /// The nodes that do not answer, or no longer remember that time.
    unknown: Vec<u64>,
}

pub async fn explain(api: &Api, asked: Asked) -> Explanation {
    let node = api.node();
    let own = (node.id(), Some(node.stats().delays.around(asked)));
    let all: Vec<_> = call_peers(api.nodes().transport(), &ExplainCall(asked)).await.into_iter().chain([own]).collect();
    let has_forgotten = |notes: &Option<NodeDelays>| notes.as_ref().is_none_or(|it| it.forgotten_ms > asked.time_ms);
    let mut unknown: Vec<_> = all.iter().filter(|(_, notes)| has_forgotten(notes)).map(|(node, _)| node.0).collect();
    unknown.sort_unstable();
    let notes = all.into_iter().filter_map(|(node, notes)| Some((node, notes?))).collect();
    let partition = node.partition_of(asked.conversation);
    let group = node.groups().into_iter().nth(usize::from(partition.0));
    let voters: Vec<_> =
        group.iter().flat_map(|group| &group.voters).map(|voter| rove_core::raft::node_of(*voter)).collect();
    Explanation { time_ms: asked.time_ms, stages: delays::explain(&notes, partition, &voters), unknown }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |stage: &StageTime| format!("{:?}", stage.stage).to_lowercase();
        match self.stages.first() {
            Some(longest) => write!(f, "the message was late; the longest stage is: {}", name(longest))?,
            None if self.unknown.is_empty() => write!(
                f,
                "the cluster took less than {LATE_MS} ms for the message, and for each push that has ended. If it was \
                 late, it waited on a device, in its network, or for a retry after a rate limit or an outage"
            )?,
            None => f.write_str("no node remembers a delay of this message")?,
        }
        self.stages
            .iter()
            .try_for_each(|stage| write!(f, "\n{:>7} ms  {:10}  {}", stage.ms, name(stage), stage.detail))?;
        if !self.unknown.is_empty() {
            write!(f, "\nwithout an answer or a memory of that time: {}", listed("node", &self.unknown))?;
        }
        Ok(())
    }
}

#[derive(Serialize, Deserialize)]
struct Share {
    name: String,
    count: u64,
    percent: u64,
}

/// The answer to `GET /v1/top`: the posts and requests of the last one to two minutes.
#[derive(Serialize, Deserialize)]
pub struct Top {
    accounts: Vec<Share>,
    conversations: Vec<Share>,
    keys: Vec<Share>,
    networks: Vec<Share>,
    /// The nodes that have not answered.
    unknown: Vec<u64>,
}

fn shares<K: Ord + Clone>(counts: &Heaviest<K>, name: impl Fn(K) -> String) -> Vec<Share> {
    let share = |(key, count)| Share { name: name(key), count, percent: 100 * count / counts.total().max(1) };
    counts.top(TOP).into_iter().map(share).collect()
}

pub async fn top(api: &Api) -> Top {
    let mut all = api.node().stats().load.recent();
    let mut unknown = Vec::new();
    for (node, counts) in call_peers(api.nodes().transport(), &TopCall).await {
        match counts {
            Some(counts) => all.merge(&counts),
            None => unknown.push(node.0),
        }
    }
    let backends = all.keys.top(TOP).into_iter().map(|((_, backend), _)| backend);
    let accounts: Vec<_> = all.accounts.top(TOP).into_iter().map(|(account, _)| account).chain(backends).collect();
    // An overloaded node still names the numbers.
    let rows = api.node().read_directory(move |rows| rows.accounts(&accounts)).await.ok().and_then(Result::ok);
    let handles: BTreeMap<_, _> = rows.unwrap_or_default().into_iter().map(|row| (row.id, row.handle)).collect();
    let handle = |account: AccountId| handles.get(&account).cloned().unwrap_or_else(|| account.to_string());
    Top {
        accounts: shares(&all.accounts, handle),
        conversations: shares(&all.conversations, |id| id.to_string()),
        keys: shares(&all.keys, |(key, backend)| format!("{} of {}", AppKeyRow::id_of(&key), handle(backend))),
        networks: shares(&all.networks, |address| format!("{address}{}", if address.is_ipv6() { "/64" } else { "" })),
        unknown,
    }
}

impl fmt::Display for Top {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Posts and requests of the last one to two minutes, refused ones included")?;
        let lists = [
            ("ACCOUNT", &self.accounts),
            ("CONVERSATION", &self.conversations),
            ("API KEY", &self.keys),
            ("NETWORK", &self.networks),
        ];
        for (heading, shares) in lists {
            write!(f, "\n\n    COUNT  SHARE  {heading}")?;
            shares
                .iter()
                .try_for_each(|Share { name, count, percent }| write!(f, "\n{count:9}  {percent:3} %  {name}"))?;
        }
        if !self.unknown.is_empty() {
            write!(f, "\n\nwithout an answer: {}", listed("node", &self.unknown))?;
        }
        Ok(())
    }
}

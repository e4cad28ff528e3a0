//! Reads the state of all replicas from the metrics of the nodes, several times a second.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use rove_client::Trust;
use rove_protocol::ids::{NodeId, PartitionId};
use rove_sim::journal::Record;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::nodes::{NODES, Nodes};
use crate::recorder::Recorder;
use rove_tests::api::Api;

/// A third of the shortest election timeout, so that the answers are recent.
const ASK_EVERY: Duration = Duration::from_millis(80);
/// The age at which an answer is ignored.
const FRESH: Duration = Duration::from_millis(500);

/// The largest difference in entries between nodes that are in step. Their answers are not
/// simultaneous.
const ON_ITS_WAY: u64 = 100;

/// The state of a replica, as its node reports it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ReplicaView {
    pub(crate) leads: bool,
    pub(crate) term: u64,
    pub(crate) elections: u64,
    pub(crate) committed: u64,
    pub(crate) applied: u64,
    pub(crate) state_hash: u64,
}

/// The replicas of a node by partition, and the time of the answer.
type NodeView = (Instant, Vec<ReplicaView>);

/// The latest answers of all nodes.
#[derive(Clone, Default)]
pub(crate) struct Watch(Arc<Mutex<BTreeMap<u64, NodeView>>>);

impl Watch {
    /// Starts the queries. They end when the returned tasks are dropped.
    pub(crate) fn start(nodes: &Nodes, recorder: &Arc<Recorder>) -> (Self, JoinSet<()>) {
        let watch = Self::default();
        let mut tasks = JoinSet::new();
        for node in NODES {
            let address = nodes.home(node).clients;
            let trust = nodes.trust.clone();
            tasks.spawn(watch.clone().ask(node, address, trust, Arc::clone(recorder)));
        }
        (watch, tasks)
    }

    async fn ask(self, node: u64, address: SocketAddr, trust: Trust, recorder: Arc<Recorder>) {
        let mut api = None;
        let mut every = tokio::time::interval(ASK_EVERY);
        every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            every.tick().await;
            if api.is_none() {
                api = Api::connect_as_monitor(address, &trust).await.ok();
            }
            let Some(connected) = &mut api else { continue };
            let Ok((200, text)) = connected.ask(Method::GET, "/metrics", Bytes::new()).await else {
                api = None;
                continue;
            };
            let views = parse(&String::from_utf8_lossy(&text), recorder.partitions);
            for (number, view) in (0..).zip(&views).filter(|(_, view)| view.leads) {
                recorder.record(&Record::Leads { node: NodeId(node), partition: PartitionId(number), term: view.term });
            }
            self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(node, (Instant::now(), views));
        }
    }

    /// Returns the replicas of a node, if it has answered recently.
    pub(crate) fn of(&self, node: u64) -> Option<Vec<ReplicaView>> {
        let views = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        views.get(&node).filter(|(at, _)| at.elapsed() < FRESH).map(|(_, views)| views.clone())
    }

    /// Returns the partitions with conversations that the node leads.
    pub(crate) fn led_by(&self, node: u64) -> Vec<PartitionId> {
        let views = self.of(node).unwrap_or_default();
        (0..).zip(views).skip(1).filter(|(_, view)| view.leads).map(|(number, _)| PartitionId(number)).collect()
    }

    /// Returns the node that leads the most partitions.
    pub(crate) fn busiest(&self) -> u64 {
        NODES.into_iter().max_by_key(|node| self.led_by(*node).len()).unwrap_or(1)
    }

    /// Returns whether the node has applied all entries that any node reports as committed, except
    /// for the last few.
    pub(crate) fn has_caught_up(&self, node: u64) -> bool {
        let Some(views) = self.of(node) else { return false };
        let others: Vec<Vec<ReplicaView>> = NODES.into_iter().filter_map(|other| self.of(other)).collect();
        (0..).zip(&views).all(|(at, view): (usize, _)| {
            let committed = others.iter().filter_map(|views| views.get(at)).map(|view| view.committed).max();
            view.applied + ON_ITS_WAY >= committed.unwrap_or_default()
        })
    }

    /// Returns the state of all nodes if the cluster is idle: each partition has a leader, and all
    /// replicas have applied the same entries.
    pub(crate) fn at_rest(&self) -> Option<BTreeMap<u64, Vec<ReplicaView>>> {
        let all: BTreeMap<u64, Vec<ReplicaView>> =
            NODES.into_iter().map(|node| Some((node, self.of(node)?))).collect::<Option<_>>()?;
        let partitions = all.values().map(Vec::len).max().unwrap_or_default();
        let still = (0..partitions).all(|partition| {
            let views: Vec<ReplicaView> = all.values().filter_map(|views| views.get(partition).copied()).collect();
            let first = views.first().copied().unwrap_or_default();
            views.len() == NODES.len()
                && views.iter().filter(|view| view.leads).count() == 1
                && views.iter().all(|view| {
                    view.term == first.term && view.applied == first.applied && view.committed == first.applied
                })
        });
        still.then_some(all)
    }
}

fn parse(text: &str, partitions: u16) -> Vec<ReplicaView> {
    let mut views = vec![ReplicaView::default(); usize::from(partitions) + 1];
    for line in text.lines() {
        let Some((name, rest)) = line.strip_prefix("rove_partition_").and_then(|line| line.split_once('{')) else {
            continue;
        };
        let Some((number, value)) = rest.strip_prefix("partition=\"").and_then(|rest| rest.split_once("\"} ")) else {
            continue;
        };
        let Ok(number) = number.parse::<usize>() else { continue };
        let Ok(value) = value.parse::<u64>() else { continue };
        let Some(view) = views.get_mut(number) else { continue };
        match name {
            "leader" => view.leads = value == 1,
            "term" => view.term = value,
            "elections_total" => view.elections = value,
            "committed_index" => view.committed = value,
            "applied_index" => view.applied = value,
            "state_hash" => view.state_hash = value,
            _ => {}
        }
    }
    views
}

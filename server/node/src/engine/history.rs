//! Carries reads of history between a [thin replica](rove_core::thin) and the whole ones.
//!
//! The reader's thread waits for the answer. The answer is read on a thread that never waits for
//! another node, so two nodes cannot wait for each other.

use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use rove_core::raft::node_of;
use rove_core::store::StoreError;
use rove_core::thin::{self, Answer, Question, Refusal};
use rove_core::versioned;
use rove_protocol::ids::{NodeId, PartitionId};
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};

use super::handle::Shared;
use super::peers::Peers;
use super::stats::NodeStats;
use super::vitals::unwatched;
use crate::storage::state::{Remote, StateDb};

/// The first byte of a question and of its answer.
const VERSION: u8 = 1;
/// How long a voter may be silent before the next one is asked too: about an election.
const ASK_NEXT_AFTER: Duration = Duration::from_millis(300);
/// How long a replica that lags may take to reach the reader's index. Usually it takes
/// milliseconds.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_millis(2);

/// Returns the way to the voters. `runtime` must be that of the transport.
pub(super) fn remote(shared: &Arc<Shared>, peers: &Arc<dyn Peers>, runtime: &Handle) -> Remote {
    // The transport has handles of the node, so a strong reference would keep the state open.
    let shared = Arc::clone(shared);
    let peers = Arc::downgrade(peers);
    let runtime = runtime.clone();
    Box::new(move |question| {
        let begun = Instant::now();
        let partition = question.partition;
        let answer = match peers.upgrade() {
            Some(peers) => unwatched(|| runtime.block_on(ask(peers.as_ref(), voters(&shared, partition), question))),
            None => Err("this node is stopping".to_owned()),
        };
        shared.stats.history_reads.inc();
        shared.stats.history_read_duration_seconds.observe(begun.elapsed());
        answer.map_err(|why| {
            shared.stats.history_reads_failed.inc();
            StoreError::Unavailable(format!("no voter of partition {partition} has answered ({why})"))
        })
    })
}

/// Returns the other voters of a partition. The leader is first, because it lags least.
fn voters(shared: &Shared, partition: PartitionId) -> Vec<NodeId> {
    let leader = shared.leaders.borrow().get(usize::from(partition.0)).copied().flatten();
    let mut voters: Vec<NodeId> = shared.members.voters(partition).into_iter().map(node_of).collect();
    voters.retain(|voter| *voter != shared.id);
    voters.sort_by_key(|voter| Some(*voter) != leader);
    voters
}

/// Returns the first answer, or the reason of each voter.
async fn ask(peers: &dyn Peers, voters: Vec<NodeId>, question: &Question) -> Result<Answer, String> {
    let encoded = Bytes::from(versioned::encode(VERSION, question));
    let ask = async |node: NodeId| {
        let answer = async {
            let reply = peers.ask_history(node, encoded.clone()).await.map_err(|error| error.to_string())?;
            let reply = versioned::decode::<Result<Answer, Refusal>>(VERSION, &reply);
            reply.map_err(|_| "it is starting or stopping".to_owned())?.map_err(|refusal| refusal.to_string())
        };
        answer.await.map_err(|why| format!("node {node}: {why}"))
    };
    let mut voters = voters.into_iter();
    let mut asked = FuturesUnordered::new();
    let mut reasons = Vec::new();
    loop {
        asked.extend(voters.next().map(&ask));
        match timeout(ASK_NEXT_AFTER, asked.next()).await {
            Ok(Some(Ok(answer))) => return Ok(answer),
            Ok(Some(Err(why))) => reasons.push(why),
            Ok(None) => return Err(reasons.join("; ")),
            Err(_) => {}
        }
    }
}

/// Answers the questions of other nodes, while this one runs. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Answers(Arc<OnceLock<(Weak<StateDb>, Arc<NodeStats>)>>);

impl Answers {
    pub(super) fn begin(&self, state: &Arc<StateDb>, stats: &Arc<NodeStats>) {
        _ = self.0.set((Arc::downgrade(state), Arc::clone(stats)));
    }

    /// Returns `None` if this node does not run, or does not know the question.
    pub(super) async fn answer(self, question: Bytes) -> Option<Bytes> {
        let question = Arc::new(versioned::decode::<Question>(VERSION, &question).ok()?);
        let deadline = Instant::now() + CATCH_UP_WITHIN;
        loop {
            let answers = self.clone();
            let question = Arc::clone(&question);
            let (lags, reply) = tokio::task::spawn_blocking(move || answers.read(&question)).await.ok()??;
            if !lags || Instant::now() >= deadline {
                return Some(reply);
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Returns whether the replica lags, and the encoded answer.
    fn read(&self, question: &Question) -> Option<(bool, Bytes)> {
        let (state, stats) = self.0.get()?;
        let answer = thin::answer(&state.upgrade()?.snapshot_for_searches(), question).unwrap_or_else(|error| {
            tracing::error!(partition = %question.partition, %error, "the history cannot be read for another node");
            Err(Refusal::Unreadable)
        });
        stats.history_answers.inc_by(u64::from(answer.is_ok()));
        Some((answer == Err(Refusal::Lags), versioned::encode(VERSION, &answer).into()))
    }
}

//! Tests of the threads that a command needs, and of those that it must not need.

use std::time::Duration;

use crossbeam_channel::{Receiver, Sender, bounded};
use tokio::time::timeout;

use super::*;

/// Ends a test that would wait for ever.
const TIMEOUT: Duration = Duration::from_secs(30);

async fn two_ticks(node: &Node) {
    let until = node.stats().replica_ticks.get() + 2;
    let ticked = async {
        while node.stats().replica_ticks.get() < until {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(TIMEOUT, ticked).await.expect("Raft's clock runs");
}

/// Blocks the replica thread until the result is dropped.
async fn hold_replica_thread(runner: &NodeRunner) -> Sender<()> {
    let (hold, released) = bounded(0);
    let (holds, held) = oneshot::channel();
    runner.runtime.as_ref().unwrap().handle().spawn(async move {
        holds.send(()).unwrap();
        _ = released.recv();
    });
    held.await.unwrap();
    hold
}

#[tokio::test]
async fn a_post_on_a_node_without_peers_needs_only_the_writers() {
    let dir = tempfile::tempdir().unwrap();
    let (node, runner) = start(dir.path()).await;
    let id = create(&node, ALICE, BOB).await;
    two_ticks(&node).await;
    let _hold = hold_replica_thread(&runner).await;
    assert_eq!(timeout(TIMEOUT, seq(post(&node, id, ALICE, 1, 1))).await, Ok(Seq(2)));
}

/// Blocks a state writer at its first event, like a stalled disk, until the sender is dropped.
struct Stalling(Receiver<()>);

impl EffectSink for Stalling {
    fn publish(&self, _partition: PartitionId, effects: &[Effect]) {
        if effects.iter().any(|effect| matches!(effect, Effect::Event { .. })) {
            _ = self.0.recv();
        }
    }

    fn reset(&self, _partition: PartitionId, _last_hi: u64) {}
}

#[tokio::test]
async fn a_stalled_writer_stops_neither_the_ticks_nor_the_other_writers() {
    let dir = tempfile::tempdir().unwrap();
    let (stall, stalled) = bounded(0);
    let (node, _runner) = start_with(dir.path(), Sinks { effects: Arc::new(Stalling(stalled)), ..Sinks::none() }).await;
    // The block owns `stall`, so that a failed test releases the writer before it joins the thread.
    let answer = {
        let _stall = stall;
        let answer = post(&node, create(&node, ALICE, BOB).await, ALICE, 1, 1);
        timeout(TIMEOUT, signed_up(&node, "carol")).await.expect("the directory continues");
        two_ticks(&node).await;
        answer
    };
    assert_eq!(seq(answer).await, Seq(2));
}

/// Announces how many events a state writer publishes, and blocks it until the answer is dropped.
struct Stepping(mpsc::UnboundedSender<(u64, Sender<()>)>);

impl EffectSink for Stepping {
    fn publish(&self, _partition: PartitionId, effects: &[Effect]) {
        let events = effects.iter().filter(|effect| matches!(effect, Effect::Event { .. })).count();
        let (hold, released) = bounded(0);
        if events > 0 && self.0.send((events as u64, hold)).is_ok() {
            _ = released.recv();
        }
    }

    fn reset(&self, _partition: PartitionId, _last_hi: u64) {}
}

/// Without these reports, a backlog counts as a slow disk, and the node stops leading.
#[tokio::test]
async fn a_writer_with_a_backlog_reports_each_write() {
    const POSTS: u64 = 15_000;
    let dir = tempfile::tempdir().unwrap();
    let (announce, writes) = mpsc::unbounded_channel();
    let (node, _runner) =
        start_with(dir.path(), Sinks { effects: Arc::new(Stepping(announce)), ..Sinks::none() }).await;
    // Dropped before the runner, so that a failed test releases the writer.
    let mut writes = writes;
    let id = create(&node, ALICE, BOB).await;
    let creation = writes.recv().await;
    let _answers: Vec<_> = (1..=POSTS).map(|number| post(&node, id, ALICE, 1, number)).collect();
    two_ticks(&node).await;
    drop(creation);
    let mut unwritten = POSTS;
    while unwritten > 0 {
        let (events, _hold) = timeout(TIMEOUT, writes.recv()).await.unwrap().unwrap();
        two_ticks(&node).await;
        assert_eq!(node.stats().proposals_queued.get(), unwritten);
        unwritten -= events;
    }
}

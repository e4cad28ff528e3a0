//! F1, F3, F4, F34: processes are killed or suspended at any time.

use std::time::Duration;

use nix::sys::signal::Signal;
use rove_protocol::ids::PartitionId;
use tokio::time::Instant;

use super::Fired;
use super::stale::PreparedRequests;
use crate::arena::Arena;
use crate::nodes::{NODES, Nodes};
use crate::recorder::PARTITIONS;

/// Two election timeouts of at most 10 ticks of 50 ms each. After this time, the other nodes have
/// replaced a leader that was killed or suspended.
pub(crate) const TWO_ELECTIONS: Duration = Duration::from_secs(1);
/// Time limit for the recovery after a kill. The goal is [`TWO_ELECTIONS`], and a long run checks
/// it for most kills. This limit only ends the wait.
pub(super) const RECOVERS_WITHIN: Duration = Duration::from_secs(20);

/// F1: kills the node that leads the most partitions. The other nodes must accept posts in these
/// partitions. Then the node returns.
pub(super) async fn leader(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        // The clients must be back at their own nodes before the next kill.
        let calm = 1_500 + arena.rng.below(1_500);
        arena.pass(Duration::from_millis(calm)).await;
        let node = arena.watch.busiest();
        let led = arena.watch.led_by(node);
        arena.recorder.wait_for(&led);
        fired += u64::from(arena.nodes.kill(node));
        let what = format!("after the kill of node {node}, the partitions that it led accept posts: {led:?}");
        let recovered = arena.until(&what, RECOVERS_WITHIN, |arena| arena.recorder.nothing_waits()).await;
        recovered.map_err(|error| format!("{error}: {}", arena.state()))?;
        arena.nodes.start(node);
        arena.nodes.serves(node).await?;
        let what = format!("node {node} has caught up");
        arena.until(&what, RECOVERS_WITHIN, |arena| arena.watch.has_caught_up(node)).await?;
    }
    Ok(Fired::Times(fired))
}

/// Configures the threads of a large machine, and five times as many partitions as usual. The first
/// partition gets most of the posts.
pub(super) fn many_partitions(nodes: &mut Nodes) -> Result<(), String> {
    nodes.partitions = 5 * PARTITIONS;
    nodes.configure(&[("\n# partitions = 6\n", &format!("\npartitions = {}\ncores = 16\n", nodes.partitions))])
}

/// F3, F34: kills all nodes at once and starts them again.
pub(super) async fn all(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        arena.pass(Duration::from_millis(1_500)).await;
        fired += u64::from(NODES.into_iter().filter(|node| arena.nodes.kill(*node)).count() == NODES.len());
        for node in NODES {
            arena.nodes.start(node);
        }
        for node in NODES {
            arena.nodes.serves(node).await?;
        }
        arena.accepts_everywhere().await?;
    }
    Ok(Fired::Times(fired))
}

/// F4: suspends a leader until other nodes lead, then resumes it. The node must not deny the
/// existence of anything that it has missed.
pub(super) async fn pause(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        arena.pass(Duration::from_millis(500)).await;
        let node = arena.watch.busiest();
        let led = arena.watch.led_by(node);
        let partition = arena.rng.pick(&led).unwrap_or(PartitionId(1));
        let prepared = PreparedRequests::at(arena, node, partition).await?;
        if !arena.nodes.signal(node, Signal::SIGSTOP) {
            return Err(format!("node {node} does not run: {}", arena.nodes.log_tail(node)));
        }
        arena.pass(TWO_ELECTIONS).await;
        // The fault took effect if another node leads one of the partitions now.
        let others = NODES.into_iter().filter(|other| *other != node);
        let replaced = others.flat_map(|other| arena.watch.led_by(other)).any(|partition| led.contains(&partition));
        fired += u64::from(replaced);
        let requests = prepared.ask(arena).await;
        arena.nodes.signal(node, Signal::SIGCONT);
        requests?.all_answered().await?;
        arena.accepts_everywhere().await?;
    }
    Ok(Fired::Times(fired))
}

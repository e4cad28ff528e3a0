//! F4s, F26s and F32: a node was away so long that the others have truncated their logs. It needs
//! snapshots.

use std::time::Duration;

use nix::sys::signal::Signal;
use rove_kit::relay::Rule;
use tokio::time::Instant;

use super::{Fired, Tally, links};
use crate::arena::Arena;
use crate::nodes::{NODES, Nodes};

/// How long the node is away. The clients post much more than the logs keep, and the other nodes
/// flush their state.
const AWAY: Duration = Duration::from_secs(4);
/// Enough for the node to start and connect, and for the leader to notice.
const BEGINS_WITHIN: Duration = Duration::from_secs(20);
/// Enough for the snapshots of all partitions and the new entries.
pub(super) const CATCHES_UP_WITHIN: Duration = Duration::from_secs(60);
/// At this rate, a few hundred kilobytes take about a second. So the transfer can be interrupted.
const PACED: Rule = Rule { rate: 4_000_000, ..Rule::OPEN };
/// The rate of F26. The posts alone need more than this.
const SLOW: Rule = Rule { rate: 256_000, ..Rule::OPEN };
/// How long the link stays slow after a snapshot has started: many election timeouts.
const HOLDS: Duration = Duration::from_secs(6);

const BEGUN: &str = "receiving a snapshot";
const TAKEN: &str = "a received snapshot will replace the partition's state";
const INSTALLED: &str = "a snapshot is installed";
const LEADERLESS: &str = "no leader of the partition can be reached";

/// Makes the nodes keep short logs and flush often, so that a node needs a snapshot after a few
/// seconds.
pub(super) fn keep_little(nodes: &mut Nodes) -> Result<(), String> {
    nodes.configure(&[
        ("\n# flush_s = 30\n", "\nflush_s = 1\n"),
        ("\n[cluster]\n", "\n[cluster]\nkeep_log = 20\nkeep_log_mib = 0\n"),
    ])
}

/// Kills a node that leads few partitions, and waits. Returns the node and the length of its log
/// file.
pub(super) async fn keep_one_node_down(arena: &mut Arena) -> (u64, usize) {
    let node = NODES.into_iter().min_by_key(|node| arena.watch.led_by(*node).len()).unwrap_or(3);
    arena.nodes.kill(node);
    arena.pass(AWAY).await;
    (node, arena.nodes.log(node).len())
}

fn log_contains(arena: &Arena, node: u64, since: usize, words: &str) -> bool {
    arena.nodes.log(node).get(since..).is_some_and(|news| news.contains(words))
}

/// F32: kills the node during the transfer of a snapshot, when the core has accepted it, and after
/// its installation. The node must catch up each time.
pub(super) async fn killed_installs(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let moments = [BEGUN, TAKEN, INSTALLED];
    let mut fired = Tally::of(moments);
    let mut round = 0;
    while round == 0 || Instant::now() < until {
        let place = fired.turn(round);
        let words = moments[place];
        let (node, since) = keep_one_node_down(arena).await;
        links::others(node).for_each(|other| arena.mesh.set(other, node, PACED));
        arena.nodes.start(node);
        let what = format!("node {node} logs: {words}");
        let logged = arena.until(&what, BEGINS_WITHIN, |arena| log_contains(arena, node, since, words)).await;
        logged.map_err(|error| format!("{error}: {}", arena.nodes.log_tail(node)))?;
        // At a random time within this step.
        let later = arena.rng.below(if words == BEGUN { 500 } else { 20 });
        arena.pass(Duration::from_millis(later)).await;
        arena.nodes.kill(node);
        arena.mesh.heal();
        arena.nodes.start(node);
        arena.nodes.serves(node).await?;
        let what = format!("node {node} catches up after it was killed at {words:?}");
        let caught_up = arena.until(&what, CATCHES_UP_WITHIN, |arena| arena.watch.has_caught_up(node)).await;
        caught_up.map_err(|error| format!("{error}: {}", arena.state()))?;
        if !log_contains(arena, node, since, INSTALLED) {
            return Err(format!("node {node} has caught up without a snapshot"));
        }
        fired.count(place, true);
        round += 1;
    }
    Ok(Fired::Each(fired))
}

/// F4s: suspends a node with all its sessions until it needs snapshots, then resumes it.
pub(super) async fn paused(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        let node = arena.watch.busiest();
        let since = arena.nodes.log(node).len();
        if !arena.nodes.signal(node, Signal::SIGSTOP) {
            return Err(format!("node {node} does not run: {}", arena.nodes.log_tail(node)));
        }
        arena.pass(AWAY).await;
        arena.nodes.signal(node, Signal::SIGCONT);
        let what = format!("node {node} logs: {INSTALLED}");
        let logged = arena.until(&what, BEGINS_WITHIN, |arena| log_contains(arena, node, since, INSTALLED)).await;
        logged.map_err(|error| format!("{error}: {}", arena.nodes.log_tail(node)))?;
        let what = format!("node {node} catches up after it was suspended");
        let caught_up = arena.until(&what, CATCHES_UP_WITHIN, |arena| arena.watch.has_caught_up(node)).await;
        caught_up.map_err(|error| format!("{error}: {}", arena.state()))?;
        fired += 1;
    }
    Ok(Fired::Times(fired))
}

/// F26s: sends a snapshot over a link of 256 kbit/s. The node must still receive the heartbeats of
/// its leaders.
pub(super) async fn slow(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        let (node, since) = keep_one_node_down(arena).await;
        links::others(node).for_each(|other| arena.mesh.set(other, node, SLOW));
        arena.nodes.start(node);
        let what = format!("node {node} logs: {BEGUN}");
        let logged = arena.until(&what, BEGINS_WITHIN, |arena| log_contains(arena, node, since, BEGUN)).await;
        logged.map_err(|error| format!("{error}: {}", arena.nodes.log_tail(node)))?;
        let since = arena.nodes.log(node).len();
        arena.pass(HOLDS).await;
        if log_contains(arena, node, since, LEADERLESS) {
            return Err(format!(
                "node {node} receives no heartbeats of a leader while it receives a snapshot: {}",
                arena.nodes.log_tail(node)
            ));
        }
        arena.mesh.heal();
        arena.nodes.serves(node).await?;
        let what = format!("node {node} catches up when its link is fast again");
        let caught_up = arena.until(&what, CATCHES_UP_WITHIN, |arena| arena.watch.has_caught_up(node)).await;
        caught_up.map_err(|error| format!("{error}: {}", arena.state()))?;
        fired += 1;
    }
    Ok(Fired::Times(fired))
}

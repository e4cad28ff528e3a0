//! F22 to F27 and F29: faults of the network between the nodes.
//!
//! They use the relays, so they need no privileges and no tools. The relays count lost, duplicated
//! and delayed datagrams. A fault took effect if its count has increased.

use std::time::Duration;

use rove_kit::relay::{LinkCounts, Rule};
use tokio::time::Instant;

use super::snapshots::CATCHES_UP_WITHIN;
use super::{Fired, Tally};
use crate::arena::Arena;
use crate::nodes::NODES;

/// How long a fault lasts: several elections.
const HOLDS: Duration = Duration::from_secs(3);
/// The time without faults between two rounds.
const CALM: Duration = Duration::from_secs(1);

/// The smallest path that QUIC supports. Datagrams have up to 1452 bytes until a node notices that
/// larger ones are lost.
pub(super) const NARROW: Rule = Rule { largest: 1_200, ..Rule::OPEN };

/// Applies the variants of a fault in turn until the time is over. Each round ends with a check
/// that all partitions accept posts.
async fn repeat(
    arena: &mut Arena,
    until: Instant,
    variants: &[&'static str],
    mut set: impl FnMut(&mut Arena, u64),
    met: impl Fn(LinkCounts) -> u64,
) -> Result<Fired, String> {
    let mut fired = Tally::of(variants.iter().copied());
    let mut round = 0;
    while round == 0 || Instant::now() < until {
        let before = met(arena.mesh.counts());
        set(arena, round);
        arena.pass(HOLDS).await;
        fired.count(fired.turn(round), met(arena.mesh.counts()) > before);
        arena.mesh.heal();
        arena.accepts_everywhere().await.map_err(|error| format!("after the fault: {error}: {}", arena.state()))?;
        arena.pass(CALM).await;
        round += 1;
    }
    Ok(Fired::Each(fired))
}

/// Returns the node that leads the most partitions in even rounds, and a random one in odd rounds.
fn victim(arena: &mut Arena, round: u64) -> u64 {
    if round.is_multiple_of(2) { arena.watch.busiest() } else { arena.rng.pick(&NODES).unwrap_or(1) }
}

pub(super) fn others(node: u64) -> impl Iterator<Item = u64> {
    NODES.into_iter().filter(move |other| *other != node)
}

/// F22: disconnects a node from the others.
pub(super) async fn partition(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let set = |arena: &mut Arena, round| {
        let node = victim(arena, round);
        others(node).for_each(|other| arena.mesh.set_both(node, other, Rule::CUT));
    };
    repeat(arena, until, &["cut"], set, |counts| counts.dropped).await
}

/// F23: blocks one direction. In turn, a node cannot send, cannot receive, or cannot send to one of
/// the others.
pub(super) async fn one_way(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let set = |arena: &mut Arena, round| {
        let node = victim(arena, round);
        for (number, other) in others(node).enumerate() {
            match round % 3 {
                0 => arena.mesh.set(node, other, Rule::CUT),
                1 => arena.mesh.set(other, node, Rule::CUT),
                _ if number == 0 => arena.mesh.set(node, other, Rule::CUT),
                _ => {}
            }
        }
    };
    let variants = ["it cannot send", "it cannot receive", "it cannot send to one node"];
    repeat(arena, until, &variants, set, |counts| counts.dropped).await
}

/// F24: disconnects two nodes from each other. Both can reach the third one.
pub(super) async fn bridge(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let set = |arena: &mut Arena, round| {
        let bridge = victim(arena, round);
        let ends: Vec<u64> = others(bridge).collect();
        arena.mesh.set_both(ends[0], ends[1], Rule::CUT);
    };
    repeat(arena, until, &["cut"], set, |counts| counts.dropped).await
}

/// F25: 1, 10 and 30 % loss, duplicates, and up to 0.5 s of jitter, which reorders datagrams.
pub(super) async fn noise(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let set = |arena: &mut Arena, round: u64| {
        let (loss, jitter_ms) = [(0.01, 500), (0.1, 20), (0.3, 5), (0.1, 100)][usize::try_from(round % 4).unwrap_or(0)];
        let rule = Rule { loss, twice: 0.05, jitter_ms, ..Rule::OPEN };
        for node in NODES {
            others(node).for_each(|other| arena.mesh.set(node, other, rule));
        }
    };
    let variants = ["1 %, 500 ms", "10 %, 20 ms", "30 %, 5 ms", "10 %, 100 ms"];
    // Loss, duplicates and delays must all have happened.
    repeat(arena, until, &variants, set, |counts| counts.dropped.min(counts.repeated).min(counts.delayed)).await
}

/// F26: limits the links to one follower to 256 kbit/s.
pub(super) async fn slow(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let set = |arena: &mut Arena, _| {
        let busiest = arena.watch.busiest();
        let follower = others(busiest).next().unwrap_or(1);
        let rule = Rule { rate: 256_000, ..Rule::OPEN };
        others(follower).for_each(|other| arena.mesh.set(other, follower, rule));
    };
    repeat(arena, until, &["slow"], set, |counts| counts.delayed).await
}

/// F27: the paths of a node drop datagrams of more than 1,200 bytes without notice, first for
/// established connections, then also for new ones. The cluster must work nevertheless.
pub(super) async fn black_hole(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = Tally::of(["established connections", "new connections"]);
    let mut round = 0;
    while round == 0 || Instant::now() < until {
        let node = victim(arena, round / 2);
        let turn = fired.turn(round);
        let before = arena.mesh.counts().too_large;
        // Single posts are small. The backlog after a short interruption fills large datagrams.
        others(node).for_each(|other| arena.mesh.set_both(node, other, Rule::CUT));
        arena.pass(Duration::from_secs(1)).await;
        others(node).for_each(|other| arena.mesh.set_both(node, other, NARROW));
        if turn == 1 {
            restart(arena, node).await?;
        }
        arena.pass(HOLDS).await;
        arena.accepts_everywhere().await.map_err(|error| format!("on narrow paths: {error}: {}", arena.state()))?;
        let what = format!("node {node} has caught up on narrow paths");
        arena.until(&what, CATCHES_UP_WITHIN, |arena| arena.watch.has_caught_up(node)).await?;
        fired.count(turn, arena.mesh.counts().too_large > before);
        arena.mesh.heal();
        // The old connections would not try large datagrams again for ten minutes.
        restart(arena, node).await?;
        arena.accepts_everywhere().await?;
        arena.pass(CALM).await;
        round += 1;
    }
    Ok(Fired::Each(fired))
}

async fn restart(arena: &mut Arena, node: u64) -> Result<(), String> {
    arena.nodes.kill(node);
    arena.nodes.start(node);
    arena.nodes.serves(node).await
}

/// F29: a link fails for one second, and works for one second.
pub(super) async fn flap(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    let node = arena.watch.busiest();
    let other = others(node).next().unwrap_or(1);
    while fired == 0 || Instant::now() < until {
        let before = arena.mesh.counts().dropped;
        arena.mesh.set_both(node, other, Rule::CUT);
        arena.pass(Duration::from_secs(1)).await;
        fired += u64::from(arena.mesh.counts().dropped > before);
        arena.mesh.heal();
        arena.pass(Duration::from_secs(1)).await;
    }
    arena.accepts_everywhere().await.map_err(|error| format!("after the fault: {error}: {}", arena.state()))?;
    Ok(Fired::Times(fired))
}

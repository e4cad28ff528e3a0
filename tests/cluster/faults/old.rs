//! F20, F21: a node returns with an old copy of its data, or with an empty disk. It lacks
//! data that it has acknowledged.
//!
//! The cluster must detect this and exclude the node, until an operator replaces it. Then it gets
//! new replica numbers.

use std::fs;
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use nix::sys::signal::Signal;
use rove_protocol::registry::ErrorCode;
use tokio::time::Instant;

use super::damage::copy;
use super::rebuild::{rebuild, start_empty};
use super::{Fired, Tally};
use crate::arena::Arena;
use crate::nodes::NODES;
use rove_tests::api::Api;

/// Peers exchange their ids as soon as they are connected.
const NOTICED_WITHIN: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The old copy does not contain what happens during this time. It is also long enough for an
/// election or two.
const MEANWHILE: Duration = Duration::from_secs(2);

/// Returns whether `/readyz` reports that the node accepts clients.
pub(super) async fn is_ready(arena: &Arena, node: u64) -> bool {
    let Ok(mut api) = Api::connect(arena.nodes.home(node).clients, &arena.nodes.trust).await else { return false };
    matches!(api.ask(Method::GET, "/readyz", Bytes::new()).await, Ok((200, _)))
}

/// Starts `node` with the data that it has, and waits until a node logs `words` about it. Checks
/// that the node does not lead, accepts no posts, and is not ready.
///
/// The node may still serve reads, like a node that is cut off.
async fn noticed(arena: &mut Arena, node: u64, words: &str) -> Result<(), String> {
    let before = NODES.map(|node| arena.nodes.log(node).len());
    arena.nodes.start(node);
    let what = format!("a node logs about node {node}: {words}");
    let is_logged = |arena: &mut Arena| {
        let mut news = NODES.iter().zip(before).map(|(node, before)| arena.nodes.log(*node)[before..].to_owned());
        news.any(|news| news.contains(words))
    };
    let noticed = arena.until(&what, NOTICED_WITHIN, is_logged).await;
    noticed.map_err(|error| format!("{error}; log of node {node}: {}", arena.nodes.log_tail(node)))?;
    // The node gets no notification. It notices that no peer accepts its connections.
    let deadline = Instant::now() + NOTICED_WITHIN;
    while is_ready(arena, node).await {
        if Instant::now() > deadline {
            return Err(format!("node {node} is ready although its disk lost acknowledged data"));
        }
        arena.pass(POLL_INTERVAL).await;
    }
    // Long enough for an election or two, in which the node could take part by mistake.
    let accepted = arena.recorder.answers(node, ErrorCode::None);
    arena.pass(MEANWHILE).await;
    let accepted = arena.recorder.answers(node, ErrorCode::None) - accepted;
    let leads = arena.watch.of(node).is_some_and(|views| views.iter().any(|view| view.leads));
    let ready = is_ready(arena, node).await;
    let ended = arena.nodes.ended(node);
    if leads || ready || accepted > 0 || ended.is_some_and(|status| status.success()) {
        return Err(format!(
            "node {node} takes part although its disk lost acknowledged data; leads: {leads}, \
             ready: {ready}, accepted posts: {accepted}, exit status: {ended:?}: {}",
            arena.nodes.log_tail(node)
        ));
    }
    arena.accepts_everywhere().await
}

/// The time after a copy of a running node. The node counts its seconds, and the other nodes ask
/// for that number once a second.
const COUNTED_WITHIN: Duration = Duration::from_secs(4);

/// When F20 copies the data directory.
const COPIES: [&str; 2] = ["an earlier start", "the last start"];

/// F20: one round. The copy is from before the last start of the node, or it is a snapshot of the
/// running node.
async fn copy_of(arena: &mut Arena, node: u64, running: bool) -> Result<(), String> {
    let data = arena.nodes.data(node);
    let old = data.with_extension("old");
    if running {
        arena.nodes.signal(node, Signal::SIGSTOP);
        let copied = copy(&data, &old);
        arena.nodes.signal(node, Signal::SIGCONT);
        copied?;
        arena.accepts_everywhere().await?;
        arena.pass(COUNTED_WITHIN).await;
    } else {
        arena.nodes.kill(node);
        copy(&data, &old)?;
        arena.nodes.start(node);
        arena.nodes.serves(node).await?;
        arena.accepts_everywhere().await?;
        arena.pass(MEANWHILE).await;
    }
    arena.nodes.kill(node);
    let failed = |error: std::io::Error| format!("{}: {error}", data.display());
    fs::remove_dir_all(&data).map_err(failed)?;
    fs::rename(&old, &data).map_err(failed)?;
    noticed(arena, node, "old copy of its data directory").await?;
    // The disk is lost, so the node starts with an empty one.
    arena.nodes.kill(node);
    start_empty(arena, node)?;
    rebuild(arena, node).await
}

/// F20: repeated rounds.
pub(super) async fn copy_back(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = Tally::of(COPIES);
    let mut round = 0;
    while round == 0 || Instant::now() < until {
        let node = arena.watch.busiest();
        let variant = fired.turn(round);
        copy_of(arena, node, variant == 1).await?;
        fired.count(variant, true);
        round += 1;
    }
    Ok(Fired::Each(fired))
}

/// F21: empties the disk.
pub(super) async fn empty(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        let node = arena.watch.busiest();
        arena.nodes.kill(node);
        let data = arena.nodes.data(node);
        fs::remove_dir_all(&data).map_err(|error| format!("{}: {error}", data.display()))?;
        noticed(arena, node, "has another data directory").await?;
        rebuild(arena, node).await?;
        fired += 1;
    }
    Ok(Fired::Times(fired))
}

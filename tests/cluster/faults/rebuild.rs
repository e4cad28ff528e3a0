//! F30, and the end of F20 and F21: a node that has lost its disk is rebuilt on an empty one, with
//! the commands that an operator uses.

use std::fs;
use std::time::Duration;

use rove_tests::cluster::command;
use serde_json::Value;
use tokio::time::Instant;

use super::Fired;
use crate::arena::Arena;
use crate::nodes::NODES;

/// Enough for seven partitions of a few megabytes on a busy machine, with elections.
const REBUILT_WITHIN: Duration = Duration::from_secs(60);
/// How often the progress is checked. A step of a membership change takes some tens of
/// milliseconds.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The number of leaders that are killed during one rebuild, each at another step.
const KILLS: usize = 4;

/// Deletes the data of a stopped node and starts it.
pub(super) fn start_empty(arena: &mut Arena, node: u64) -> Result<(), String> {
    let data = arena.nodes.data(node);
    fs::remove_dir_all(&data).map_err(|error| format!("{}: {error}", data.display()))?;
    arena.nodes.start(node);
    Ok(())
}

/// Runs `rove-server cluster …` against a node. Returns its output, or its error message.
async fn ask(arena: &Arena, node: u64, line: String) -> Result<String, String> {
    let config = arena.nodes.home(node).dir.join("rove.toml");
    let running = tokio::task::spawn_blocking(move || command(&config, &line.split(' ').collect::<Vec<_>>()));
    let (code, out, error) = running.await.map_err(|error| error.to_string())?;
    if code == Some(0) { Ok(out) } else { Err(error) }
}

async fn members(arena: &Arena, node: u64) -> Option<Value> {
    let status = ask(arena, node, "status --json".to_owned()).await.ok()?;
    serde_json::from_str::<Value>(&status).ok().map(|status| status["members"].clone())
}

/// Waits until node `witness` has noticed the empty disk of `node`.
async fn noticed_by(arena: &Arena, witness: u64, node: u64) -> Result<(), String> {
    let deadline = Instant::now() + REBUILT_WITHIN;
    loop {
        let waits = |members: Value| {
            let mut waiting = members["waiting"].as_array().into_iter().flatten();
            waiting.any(|stranger| stranger["node"] == node && stranger["empty"] == true)
        };
        if members(arena, witness).await.is_some_and(waits) {
            return Ok(());
        }
        if Instant::now() > deadline {
            return Err(format!("node {witness} does not notice the empty disk of node {node}"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Replaces `node`, which runs on an empty disk, and waits until it serves again.
pub(super) async fn rebuild(arena: &mut Arena, node: u64) -> Result<(), String> {
    let witness = NODES.into_iter().find(|other| *other != node).unwrap_or(1);
    noticed_by(arena, witness, node).await?;
    let replacing = ask(arena, witness, format!("replace {node}"));
    let replaced = tokio::time::timeout(REBUILT_WITHIN, replacing).await;
    replaced.map_err(|_| format!("node {node} is not rebuilt within {REBUILT_WITHIN:?}"))??;
    arena.nodes.serves(node).await?;
    arena.until("the rebuilt node has caught up", REBUILT_WITHIN, |arena| arena.watch.has_caught_up(node)).await
}

/// Returns the members of each Raft group, and whether the group is settled.
fn groups(members: &Value) -> Vec<(String, bool)> {
    let groups = members["groups"].as_array().into_iter().flatten();
    let one = |group: &Value| (format!("{}{}", group["voters"], group["learners"]), group["settled"] == true);
    groups.map(one).collect()
}

async fn kill_leader(arena: &mut Arena, partition: usize, nodes: &[u64]) -> Result<(), String> {
    let leads = |node: &&u64| {
        let views = arena.watch.of(**node);
        views.and_then(|views| views.get(partition).copied()).is_some_and(|view| view.leads)
    };
    let leader = nodes.iter().find(leads).copied().unwrap_or(nodes[0]);
    arena.nodes.kill(leader);
    arena.nodes.start(leader);
    arena.nodes.serves(leader).await
}

/// F30, one round: while a node is rebuilt, the leader of a partition is killed whenever its Raft
/// group has taken a step.
async fn once(arena: &mut Arena, node: u64) -> Result<u64, String> {
    arena.nodes.kill(node);
    start_empty(arena, node)?;
    let others: Vec<u64> = NODES.into_iter().filter(|other| *other != node).collect();
    noticed_by(arena, others[0], node).await?;
    // The command may fail with the node that runs it. The membership change continues.
    let config = arena.nodes.home(others[0]).dir.join("rove.toml");
    let number = node.to_string();
    let mut replacing = tokio::task::spawn_blocking(move || command(&config, &["replace", &number]));
    let mut before = Vec::new();
    let mut killed = 0;
    let deadline = Instant::now() + 2 * REBUILT_WITHIN;
    loop {
        let now = match members(arena, others[killed % 2]).await {
            Some(members) => groups(&members),
            None => Vec::new(),
        };
        let begun = now.iter().any(|(_, settled)| !settled) || killed > 0;
        if !begun && replacing.is_finished() {
            let (code, out, error) = (&mut replacing).await.map_err(|error| error.to_string())?;
            return Err(format!("node {node} is not replaced: exit code {code:?}: {out}{error}"));
        }
        if begun && !now.is_empty() && now.iter().all(|(_, settled)| *settled) {
            break;
        }
        let step = now.iter().zip(&before).position(|(now, before)| now != before);
        if let Some(partition) = step
            && killed < KILLS
        {
            kill_leader(arena, partition, &others).await?;
            killed += 1;
        }
        before = now;
        if Instant::now() > deadline {
            return Err(format!("node {node} is not rebuilt: {before:?}; its log: {}", arena.nodes.log_tail(node)));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    // The result of the command does not matter: the Raft groups are settled.
    let _ = replacing.await;
    arena.nodes.serves(node).await?;
    arena.accepts_everywhere().await?;
    Ok(killed as u64)
}

/// F30: repeated rounds.
pub(super) async fn under_kills(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        let node = arena.watch.busiest();
        fired += once(arena, node).await?;
    }
    Ok(Fired::Times(fired))
}

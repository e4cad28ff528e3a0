//! F18r: the file system of a running node becomes read-only, as ext4 does after an error of its
//! device.
//!
//! 1. The node must stop and log the reason.
//! 2. It must refuse to start while the file system is read-only.
//! 3. After a remount it must continue. If synced data is missing, it is rebuilt.
//!
//! Each data directory is a small ext4 file system, mounted like most systems do. The test makes
//! the kernel report an error.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tokio::time::Instant;

use super::Fired;
use super::power::{mount_again, mount_new, run};
use super::rebuild::rebuild;
use crate::arena::Arena;
use crate::nodes::NODES;

/// A node writes with every post, so it notices soon.
const STOPS_WITHIN: Duration = Duration::from_secs(20);
/// The last log message. It contains the error of the operating system, of SQLite, or of the Raft
/// log's library, which names only the failed operation.
const ENDS: &str = "the node must stop";
const WHY: [&str; 4] = ["Read-only file system", "ReadOnlyFilesystem", "readonly database", "fdatasync"];
/// Enough for a debug build to start and catch up.
const CONTINUES_WITHIN: Duration = Duration::from_secs(60);
/// The log message of a node whose disk has less data than was synced.
const LOST_DATA: &str = "acknowledged entries are missing";
/// The error with which the node refuses to start.
const REFUSES: &str = "file system that is read-only";

/// Returns the file that makes the kernel report an error in the file system of the node.
fn trigger(arena: &Arena, node: u64) -> Result<PathBuf, String> {
    let device = run(Command::new("findmnt").args(["-n", "-o", "SOURCE"]).arg(arena.nodes.data(node)))?;
    Ok(Path::new("/sys/fs/ext4").join(device.trim_start_matches("/dev/")).join("trigger_fs_error"))
}

fn damage(arena: &Arena, node: u64) -> Result<(), String> {
    let path = trigger(arena, node)?;
    fs::write(&path, "1").map_err(|error| format!("{}: {error}", path.display()))
}

/// Waits until the node ends by itself. One line of its log must contain `line` and one of the
/// reasons in `why`.
async fn ends(arena: &mut Arena, node: u64, since: usize, line: &str, why: &[&str]) -> Result<(), String> {
    let ended = arena.nodes.ends_within(node, STOPS_WITHIN).await;
    let log = arena.nodes.log(node)[since..].to_owned();
    let is_explained = log.lines().any(|entry| entry.contains(line) && why.iter().any(|why| entry.contains(why)));
    match ended {
        Some(status) if status.code() == Some(1) && is_explained => Ok(()),
        ended => Err(format!("node {node} on a read-only file system: exit status: {ended:?}, log: {log}")),
    }
}

/// The node must stop, and must refuse to start again.
async fn refuses_to_start(arena: &mut Arena, node: u64) -> Result<(), String> {
    let since = arena.nodes.log(node).len();
    damage(arena, node)?;
    ends(arena, node, since, ENDS, &WHY).await?;
    arena.accepts_everywhere().await?;
    let since = arena.nodes.log(node).len();
    arena.nodes.start(node);
    ends(arena, node, since, REFUSES, &[""]).await
}

/// Starts the node with the data on its disk. Returns whether it continues. It must refuse if
/// synced data is missing: the kernel may have reported a sync as successful that it could not
/// complete.
async fn continues(arena: &mut Arena, node: u64) -> Result<bool, String> {
    let since = arena.nodes.log(node).len();
    arena.nodes.start(node);
    let what = format!("node {node} has caught up or ended");
    // If the node ends, its log is checked below.
    let _ = arena.nodes.serves(node).await;
    let settled = |arena: &mut Arena| arena.nodes.ended(node).is_some() || arena.watch.has_caught_up(node);
    arena.until(&what, CONTINUES_WITHIN, settled).await?;
    if arena.nodes.runs(node) {
        return Ok(true);
    }
    let log = arena.nodes.log(node)[since..].to_owned();
    if log.contains(LOST_DATA) {
        Ok(false)
    } else {
        Err(format!("node {node} ended after its disk was mounted again: {log}"))
    }
}

async fn turn_one(arena: &mut Arena, node: u64) -> Result<bool, String> {
    let refused = refuses_to_start(arena, node).await;
    // First remount the disk: the node needs it, whatever the result is.
    arena.nodes.kill(node);
    mount_again(&arena.nodes, node)?;
    refused?;
    let continued = continues(arena, node).await?;
    if !continued {
        mount_new(&arena.nodes, node)?;
        arena.nodes.start(node);
        rebuild(arena, node).await?;
    }
    arena.accepts_everywhere().await?;
    Ok(continued)
}

pub(super) async fn turn(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    if !trigger(arena, NODES[0]).is_ok_and(|path| path.exists()) {
        return Ok(Fired::Skipped("this kernel cannot simulate an error of ext4, or findmnt is missing".to_owned()));
    }
    let mut fired = 0;
    let mut rebuilt = 0;
    while fired == 0 || Instant::now() < until {
        let node = if fired % 2 == 0 { arena.watch.busiest() } else { arena.rng.pick(&NODES).unwrap_or(1) };
        rebuilt += u64::from(!turn_one(arena, node).await?);
        fired += 1;
    }
    if rebuilt > 0 {
        eprintln!(
            "    F18r: {rebuilt} of {fired} disks lost data of a successful sync; the nodes were \
             rebuilt"
        );
    }
    Ok(Fired::Times(fired))
}

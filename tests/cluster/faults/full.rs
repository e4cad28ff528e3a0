//! F18: the disk of a node is full.
//!
//! - If it is almost full, the node logs a warning, rejects posts and continues to serve reads.
//! - If it is completely full, the node stops as soon as it needs space, and logs the reason.
//!
//! No acknowledged post may be lost. When there is space again, the node accepts posts.
//!
//! Each data directory is a small file system in memory. Mounting it needs root.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::statvfs::statvfs;
use rove_protocol::registry::ErrorCode;
use tokio::time::Instant;

use super::{Fired, Tally};
use crate::arena::Arena;
use crate::nodes::{NODES, Nodes};

/// Several times the size that a run needs, so that only the test fills the disk.
const SIZE: &str = "size=512m";
/// A node checks its disk once a second, and its clients post all the time.
const NOTICES_WITHIN: Duration = Duration::from_secs(20);
/// A node reuses existing files until it creates a new one, or flushes its state every 30 s.
const NEEDS_ROOM_WITHIN: Duration = Duration::from_secs(90);
/// The free space on a disk that is almost full: less than the reserve of these nodes (128 MiB),
/// and more than they write during the test.
const LEFT: u64 = 96 << 20;
/// The log messages when the disk is almost full, and when it has space again.
const ALMOST: &str = "is almost full";
const ROOM: &str = "has free space again";
/// The last log message of a node without disk space. It contains the error of the operating system
/// (also from RocksDB), of the Raft log's library or of SQLite.
const ENDS: &str = "the node must stop";
const FULL: [&str; 3] = ["No space left", "StorageFull", "disk is full"];
/// The file that fills the disk.
const BALLAST: &str = "ballast";

/// Mounts the file systems. They are unmounted when the nodes are dropped.
pub(super) fn mount(nodes: &mut Nodes) -> Result<(), String> {
    nodes.mounted = true;
    for node in NODES {
        let data = nodes.data(node);
        fs::create_dir_all(&data).map_err(|error| error.to_string())?;
        let mounted = Command::new("mount")
            .args(["-t", "tmpfs", "-o", SIZE, "rove-faults"])
            .arg(&data)
            .stderr(Stdio::null())
            .status();
        if !mounted.is_ok_and(|status| status.success()) {
            return Err("mounting a file system in memory needs root".to_owned());
        }
    }
    Ok(())
}

/// Writes until only [`LEFT`] bytes are free.
fn almost_fill_up(data: &Path) -> Result<(), String> {
    let error = |error: std::io::Error| error.to_string();
    let mut file = File::create(data.join(BALLAST)).map_err(error)?;
    let block = vec![1; 1 << 20];
    loop {
        let space = statvfs(data).map_err(|errno| errno.to_string())?;
        #[allow(clippy::useless_conversion, reason = "counts of blocks have 32 bits on macOS")]
        if u64::from(space.blocks_available()) * space.fragment_size() <= LEFT {
            return Ok(());
        }
        file.write_all(&block).map_err(error)?;
    }
}

/// Waits until `words` are in the log of a node, after position `since`.
async fn wait_for_log(arena: &mut Arena, node: u64, since: usize, words: &str) -> Result<(), String> {
    let what = format!("node {node} logs: {words}");
    let is_logged = |arena: &mut Arena| arena.nodes.log(node).get(since..).is_some_and(|news| news.contains(words));
    arena.until(&what, NOTICES_WITHIN, is_logged).await
}

/// The node must reject posts while its disk is almost full, and must serve reads. After that it
/// must accept posts again.
async fn almost(arena: &mut Arena, node: u64) -> Result<(), String> {
    let data = arena.nodes.data(node);
    let since = arena.nodes.log(node).len();
    almost_fill_up(&data)?;
    wait_for_log(arena, node, since, ALMOST).await?;
    let refused = arena.recorder.answers(node, ErrorCode::Busy);
    let what = format!("node {node} rejects a post as Busy because its disk is almost full");
    arena.until(&what, NOTICES_WITHIN, |arena| arena.recorder.answers(node, ErrorCode::Busy) > refused).await?;
    arena.read_everything(node).await.map_err(|error| format!("while its disk is almost full: {error}"))?;
    let ended = arena.nodes.ended(node);
    if ended.is_some() || !arena.nodes.runs(node) {
        return Err(format!("node {node} ended ({ended:?}) although its disk was not full: {}", arena.nodes.log(node)));
    }
    let since = arena.nodes.log(node).len();
    fs::remove_file(data.join(BALLAST)).map_err(|error| error.to_string())?;
    wait_for_log(arena, node, since, ROOM).await?;
    let accepted = arena.recorder.answers(node, ErrorCode::None);
    let what = format!("node {node} accepts a post when its disk has space again");
    arena.until(&what, NOTICES_WITHIN, |arena| arena.recorder.answers(node, ErrorCode::None) > accepted).await?;
    arena.accepts_everywhere().await
}

fn fill_up(data: &Path) -> Result<(), String> {
    let path = data.join(BALLAST);
    let mut file = File::options().create(true).append(true).open(&path).map_err(|error| error.to_string())?;
    for block in [vec![1; 1 << 20], vec![1; 4096], vec![1; 1]] {
        while file.write_all(&block).is_ok() {}
    }
    Ok(())
}

/// The node must stop when it needs disk space, and must log the reason. After that it must start
/// again.
async fn full(arena: &mut Arena, node: u64) -> Result<(), String> {
    let data = arena.nodes.data(node);
    let since = arena.nodes.log(node).len();
    let deadline = Instant::now() + NEEDS_ROOM_WITHIN;
    let ended = loop {
        // Repeated, so that the ballast also takes space that the node frees.
        fill_up(&data)?;
        let ended = arena.nodes.ends_within(node, Duration::from_millis(200)).await;
        if ended.is_some() || Instant::now() >= deadline {
            break ended;
        }
    };
    let log = arena.nodes.log(node)[since..].to_owned();
    let logs_reason =
        log.lines().last().is_some_and(|last| last.contains(ENDS) && FULL.iter().any(|words| last.contains(words)));
    let others = if ended.is_some() { arena.accepts_everywhere().await } else { Ok(()) };
    // First free the disk: the node needs space, whatever the result is.
    fs::remove_file(data.join(BALLAST)).map_err(|error| error.to_string())?;
    match ended {
        None => return Err(format!("node {node} runs for {NEEDS_ROOM_WITHIN:?} although its disk is full: {log}")),
        Some(status) if status.code() != Some(1) || !logs_reason => {
            return Err(format!("node {node} ended ({status}) without logging that its disk is full: {log}"));
        }
        Some(_) => others?,
    }
    arena.nodes.start(node);
    arena.nodes.serves(node).await.map_err(|error| format!("with free disk space again: {error}"))?;
    arena.accepts_everywhere().await
}

pub(super) async fn fill(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = Tally::of(["almost full", "full"]);
    let mut round = 0;
    while round == 0 || Instant::now() < until {
        let node = if round % 2 == 0 { arena.watch.busiest() } else { arena.rng.pick(&NODES).unwrap_or(1) };
        almost(arena, node).await?;
        fired.count(0, true);
        full(arena, node).await?;
        fired.count(1, true);
        round += 1;
    }
    Ok(Fired::Each(fired))
}

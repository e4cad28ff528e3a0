//! F14, F15: files of a node's state are damaged or cannot be read. The node must notice it, and
//! replace its state by copies from the other nodes, without help.
//!
//! Another node is down during that time. So the damaged node must vote and acknowledge entries:
//! without it, there is no majority, no leader to copy from, and no post is accepted.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::time::Instant;

use super::damage::{Damage, cut, failed, files, remove};
use super::old::is_ready;
use super::syncs::attach_calls;
use super::{Fired, Tally};
use crate::arena::Arena;
use crate::nodes::{ASK_EVERY, NODES};

/// The nodes flush and compact their state every few seconds, which reads all recent files.
const NOTICES_WITHIN: Duration = Duration::from_secs(60);
/// The time after which the files of a running node are damaged again. The node may have replaced
/// the damaged ones without reading them once more.
const DAMAGED_AGAIN_AFTER: Duration = Duration::from_secs(5);
/// Enough to copy a few megabytes, on a busy machine.
const RESTORED_WITHIN: Duration = Duration::from_secs(60);
/// The time before the damage, in which the nodes write files of their state and truncate their
/// logs.
const FILLED_AFTER: Duration = Duration::from_secs(4);
/// The log message of a node that has set damaged files aside.
const NOTICED: &str = "is damaged: this node copies it";
/// Files below this size have hardly any data.
const SMALL: u64 = 4 * 1024;

fn has_extension(name: &str, extension: &str) -> bool {
    Path::new(name).extension().is_some_and(|end| end == extension)
}

fn tables(data: &Path) -> Result<Vec<PathBuf>, String> {
    files(&data.join("state"), |name| has_extension(name, "sst"))
}

fn manifests(data: &Path) -> Result<Vec<PathBuf>, String> {
    files(&data.join("state"), |name| name.starts_with("MANIFEST-"))
}

/// Flips a bit in each file with data.
fn flip(data: &Path) -> Result<(), String> {
    for path in tables(data)? {
        // The node may have just replaced the file.
        let Ok(file) = fs::File::options().read(true).write(true).open(&path) else { continue };
        let length = file.metadata().map_err(failed(&path))?.len();
        if length >= SMALL {
            let mut byte = [0];
            file.read_exact_at(&mut byte, length / 3).map_err(failed(&path))?;
            file.write_at(&[byte[0] ^ 4], length / 3).map_err(failed(&path))?;
        }
    }
    Ok(())
}

/// Overwrites the first pages of the directory's database.
fn overwrite_directory(data: &Path) -> Result<(), String> {
    for path in files(&data.join("directory"), |name| has_extension(name, "db"))? {
        let file = fs::File::options().write(true).open(&path).map_err(failed(&path))?;
        file.write_all_at(&[0xff; 4 * 1024], 0).map_err(failed(&path))?;
    }
    Ok(())
}

/// The variants of F15, and whether the node runs when it happens.
const DAMAGES: [(&str, bool, Damage); 6] = [
    ("bits flip while the node runs", true, flip),
    ("bits flip while the node is down", false, flip),
    ("MANIFEST is missing", false, |data| remove(&manifests(data)?)),
    ("MANIFEST is truncated", false, |data| {
        let path = manifests(data)?.swap_remove(0);
        cut(&path, fs::metadata(&path).map_err(failed(&path))?.len())
    }),
    ("the database of the directory is overwritten", false, overwrite_directory),
    ("CURRENT is missing", false, |data| remove(&[data.join("state").join("CURRENT")])),
];

/// Stops a node that is neither `node` nor needed. Returns it.
fn stop_another(arena: &mut Arena, node: u64) -> u64 {
    let other = NODES.into_iter().find(|other| *other != node).unwrap_or(1);
    arena.nodes.kill(other);
    other
}

/// Damages files of a running node until it notices.
async fn damage_until_noticed(arena: &mut Arena, node: u64, since: usize, damage: Damage) -> Result<(), String> {
    let deadline = Instant::now() + NOTICES_WITHIN;
    let is_noticed = |arena: &mut Arena| arena.nodes.log(node).get(since..).is_some_and(|news| news.contains(NOTICED));
    loop {
        damage(&arena.nodes.data(node))?;
        let noticed = arena.until("the node notices the damage", DAMAGED_AGAIN_AFTER, is_noticed).await;
        if noticed.is_ok() || Instant::now() > deadline {
            return noticed;
        }
    }
}

/// Waits until the node has replaced its state, and posts are accepted.
async fn restores(arena: &mut Arena, node: u64, since: usize) -> Result<(), String> {
    let news = |arena: &Arena| arena.nodes.log(node).get(since..).unwrap_or_default().to_owned();
    arena.until("the node notices the damage", NOTICES_WITHIN, |arena| news(arena).contains(NOTICED)).await?;
    let deadline = Instant::now() + RESTORED_WITHIN;
    while !is_ready(arena, node).await {
        if Instant::now() > deadline || arena.nodes.ended(node).is_some() {
            return Err(format!("node {node} does not restore its state: {}", arena.nodes.log_tail(node)));
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
    arena.accepts_everywhere().await
}

/// F15: one variant after the other.
pub(super) async fn damaged(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = Tally::of(DAMAGES.map(|(what, ..)| what));
    let mut round = 0;
    while round == 0 || Instant::now() < until {
        let place = fired.turn(round);
        let (what, runs, damage) = DAMAGES[place];
        arena.pass(FILLED_AFTER).await;
        let node = arena.watch.busiest();
        let other = stop_another(arena, node);
        let since = arena.nodes.log(node).len();
        if runs {
            damage_until_noticed(arena, node, since, damage).await.map_err(|error| format!("{what}: {error}"))?;
        } else {
            arena.nodes.kill(node);
            damage(&arena.nodes.data(node))?;
            arena.nodes.start(node);
        }
        restores(arena, node, since).await.map_err(|error| format!("{what}: {error}"))?;
        fired.count(place, true);
        round += 1;
        arena.nodes.start(other);
        arena.nodes.serves(other).await?;
    }
    Ok(Fired::Each(fired))
}

/// F14: the disk returns errors for all present files of the state.
pub(super) async fn unreadable(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        arena.pass(FILLED_AFTER).await;
        let node = arena.watch.busiest();
        let since = arena.nodes.log(node).len();
        let pid = arena.nodes.pid(node).ok_or("the node does not run")?.to_string();
        // The process starts again, and creates new files with the same names. Those are sound.
        let mut arguments = ["-f", "-b", "execve", "-p", &pid].map(str::to_owned).to_vec();
        for path in tables(&arena.nodes.data(node))? {
            arguments.extend(["-P".to_owned(), path.display().to_string()]);
        }
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let (mut tracer, _) = match attach_calls(arena, node, "pread64", &arguments, "error=EIO") {
            Ok(attached) => attached,
            Err(why) if fired == 0 => return Ok(Fired::Skipped(why)),
            Err(why) => return Err(why),
        };
        let other = stop_another(arena, node);
        let restored = restores(arena, node, since).await;
        if restored.is_err() && fired == 0 && tracer.has_ended() {
            arena.nodes.start(other);
            arena.nodes.serves(other).await?;
            return Ok(Fired::Skipped("strace is not allowed to attach to a process".to_owned()));
        }
        restored?;
        drop(tracer);
        fired += 1;
        arena.nodes.start(other);
        arena.nodes.serves(other).await?;
    }
    Ok(Fired::Times(fired))
}

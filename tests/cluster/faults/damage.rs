//! F16, F17: the Raft log of a node is damaged. The node must refuse to start and explain why. The
//! other nodes continue.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tokio::time::Instant;

use super::{Fired, Tally};
use crate::arena::Arena;

const REFUSES_WITHIN: Duration = Duration::from_secs(30);
/// The time before the damage. A node records once a second how far its log is synced, and later
/// data is not covered.
const COVERED_AFTER: Duration = Duration::from_secs(3);

pub(super) fn copy(from: &Path, to: &Path) -> Result<(), String> {
    let status = Command::new("cp").arg("-a").arg(from).arg(to).status().map_err(|error| format!("cp: {error}"))?;
    if status.success() { Ok(()) } else { Err(format!("cp -a {} {}: {status}", from.display(), to.display())) }
}

pub(super) fn failed(path: &Path) -> impl Fn(std::io::Error) -> String + use<> {
    let path = path.to_owned();
    move |error| format!("{}: {error}", path.display())
}

/// Returns the files of a directory whose names match, the largest first.
pub(super) fn files(dir: &Path, wanted: impl Fn(&str) -> bool) -> Result<Vec<PathBuf>, String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).map_err(failed(dir))? {
        let entry = entry.map_err(failed(dir))?;
        if wanted(&entry.file_name().to_string_lossy()) {
            match entry.metadata() {
                // A running node has deleted the file since the listing.
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                about => found.push((about.map_err(failed(dir))?.len(), entry.path())),
            }
        }
    }
    found.sort();
    if found.is_empty() {
        return Err(format!("{} contains none of the expected files", dir.display()));
    }
    Ok(found.into_iter().rev().map(|(_, path)| path).collect())
}

fn raft_logs(data: &Path) -> Result<Vec<PathBuf>, String> {
    files(&data.join("raft"), |name| name.ends_with(".raftlog"))
}

/// Returns the length of a file without the zeros at its end, which were allocated in advance.
fn written(bytes: &[u8]) -> usize {
    bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

/// Kills a node, damages its data, and checks that it refuses to start. Then restores the data.
async fn refused(
    arena: &mut Arena,
    node: u64,
    what: &str,
    damage: impl FnOnce(&Path) -> Result<(), String>,
) -> Result<(), String> {
    arena.pass(COVERED_AFTER).await;
    arena.nodes.kill(node);
    let data = arena.nodes.data(node);
    let whole = data.with_extension("whole");
    copy(&data, &whole)?;
    damage(&data)?;
    let since = arena.nodes.log(node).len();
    arena.nodes.start(node);
    let ended = arena.nodes.ends_within(node, REFUSES_WITHIN).await;
    let log = arena.nodes.log(node)[since..].to_owned();
    let verdict = match ended {
        None => Err(format!("node {node} runs although {what}: {}", arena.nodes.log_tail(node))),
        Some(status) if status.code() != Some(1) => {
            Err(format!("node {node} ended with {status} instead of exit code 1 when {what}: {log}"))
        }
        // The message must explain what to do.
        Some(_) if !["put the data directory back", "restore", "rebuild"].iter().any(|advice| log.contains(advice)) => {
            Err(format!("node {node} does not explain what to do when {what}: {log}"))
        }
        Some(_) => Ok(()),
    };
    // The other nodes must accept posts without this one. Then it returns with its original data.
    arena.nodes.kill(node);
    fs::remove_dir_all(&data).map_err(failed(&data))?;
    fs::rename(&whole, &data).map_err(failed(&whole))?;
    let others = arena.accepts_everywhere().await;
    arena.nodes.start(node);
    arena.nodes.serves(node).await?;
    verdict.and(others)
}

/// F16: flips one bit in the middle of the Raft log.
pub(super) async fn flipped_bit(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        let node = arena.watch.busiest();
        let place = arena.rng.between(30, 70);
        refused(arena, node, "a bit of its log was flipped", |data| {
            let path = raft_logs(data)?.swap_remove(0);
            let bytes = fs::read(&path).map_err(failed(&path))?;
            let at = written(&bytes) * usize::try_from(place).unwrap_or(50) / 100;
            let file = fs::File::options().write(true).open(&path).map_err(failed(&path))?;
            file.write_at(&[bytes[at] ^ 0x10], at as u64).map_err(failed(&path))?;
            Ok(())
        })
        .await?;
        fired += 1;
    }
    Ok(Fired::Times(fired))
}

pub(super) type Damage = fn(&Path) -> Result<(), String>;

/// Truncates a file to half of `length`.
pub(super) fn cut(path: &Path, length: u64) -> Result<(), String> {
    let file = fs::File::options().write(true).open(path).map_err(failed(path))?;
    file.set_len(length / 2).map_err(failed(path))
}

pub(super) fn remove(paths: &[PathBuf]) -> Result<(), String> {
    paths.iter().try_for_each(|path| fs::remove_file(path).map_err(failed(path)))
}

/// The variants of F17.
const LOSSES: [(&str, Damage); 2] = [
    ("its log was truncated", |data| {
        let path = raft_logs(data)?.swap_remove(0);
        let bytes = fs::read(&path).map_err(failed(&path))?;
        cut(&path, written(&bytes) as u64)
    }),
    ("its log is missing", |data| remove(&raft_logs(data)?)),
];

/// F17: tests one variant after the other.
pub(super) async fn lost_files(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut problems = Vec::new();
    let mut fired = Tally::of(LOSSES.map(|(what, _)| what));
    let mut round = 0;
    while round == 0 || Instant::now() < until {
        let place = fired.turn(round);
        let (what, damage) = LOSSES[place];
        let node = arena.watch.busiest();
        // An error does not end the run, so that it reports all variants.
        problems.extend(refused(arena, node, what, damage).await.err());
        fired.count(place, true);
        round += 1;
    }
    if problems.is_empty() { Ok(Fired::Each(fired)) } else { Err(problems.join("\n")) }
}

//! F5, F6: a node gets little processor time, or no more memory.
//!
//! Control groups would do the same. They need root and differ between machines, so the processes
//! are limited with signals and resource limits.

use std::fs;
use std::os::unix::process::ExitStatusExt as _;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::time::Instant;

use super::{Fired, power};
use crate::arena::Arena;

/// The process runs for 5 ms, then pauses for 95 ms: 5 %.
const RUNS: Duration = Duration::from_millis(5);
const PAUSES: Duration = Duration::from_millis(95);
/// The shortest time for which the node stays slow: several elections.
const HOLDS: Duration = Duration::from_secs(5);
/// The largest share of one core in percent that counts as slow. The threads of the process may use
/// two cores while it runs.
const MOST_PERCENT: u64 = 15;
/// The time without faults between two rounds.
const CALM: Duration = Duration::from_secs(1);
/// The longest time until the node needs memory: it flushes its state every 30 s.
const NEEDS_MEMORY_WITHIN: Duration = Duration::from_secs(60);

/// Suspends and resumes a process again and again, until it is dropped.
struct Throttle {
    ends: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Throttle {
    fn start(pid: u32) -> Self {
        let ends = Arc::new(AtomicBool::new(false));
        let pid = Pid::from_raw(pid.cast_signed());
        let asked = Arc::clone(&ends);
        // A thread of its own: tasks of the clients would delay it.
        let thread = std::thread::spawn(move || {
            while !asked.load(Ordering::Relaxed) {
                let _ = kill(pid, Signal::SIGSTOP);
                std::thread::sleep(PAUSES);
                let _ = kill(pid, Signal::SIGCONT);
                std::thread::sleep(RUNS);
            }
        });
        Self { ends, thread: Some(thread) }
    }
}

impl Drop for Throttle {
    fn drop(&mut self) {
        self.ends.store(true, Ordering::Relaxed);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Returns the processor time that a process has used, in hundredths of a second.
fn used_centis(pid: u32) -> Result<u64, String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).map_err(|error| error.to_string())?;
    // The name in parentheses may contain spaces. The 12th and 13th field after it are the times in
    // user and kernel mode. Linux always reports them in hundredths of a second.
    let fields = stat.rsplit_once(')').map(|(_, rest)| rest.split_whitespace().skip(11).take(2));
    let times: Vec<u64> = fields.into_iter().flatten().filter_map(|field| field.parse().ok()).collect();
    if times.len() == 2 { Ok(times.iter().sum()) } else { Err(format!("unexpected contents of /proc: {stat}")) }
}

/// F5: the node that leads the most partitions gets 5 % of a core. All partitions must accept posts
/// nevertheless.
pub(super) async fn little_processor(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        let node = arena.watch.busiest();
        let pid = arena.nodes.pid(node).ok_or("the node does not run")?;
        let before = used_centis(pid)?;
        let begun = Instant::now();
        let throttle = Throttle::start(pid);
        let accepted = arena.accepts_everywhere().await;
        arena.pass(HOLDS.saturating_sub(begun.elapsed())).await;
        let used = used_centis(pid)? - before;
        drop(throttle);
        accepted.map_err(|error| format!("with a slow node {node}: {error}: {}", arena.state()))?;
        let percent = u128::from(used) * 1_000 / begun.elapsed().as_millis().max(1);
        if percent > u128::from(MOST_PERCENT) {
            return Err(format!("node {node} used {percent} % of a core although it should be slow"));
        }
        fired += 1;
        arena.accepts_everywhere().await?;
        arena.pass(CALM).await;
    }
    Ok(Fired::Times(fired))
}

/// Returns the size of the data segment of a process, which `RLIMIT_DATA` limits.
fn data_bytes(pid: u32) -> Result<u64, String> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).map_err(|error| error.to_string())?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmData:"));
    let kib = line.and_then(|rest| rest.trim().strip_suffix(" kB")?.trim().parse::<u64>().ok());
    kib.map(|kib| kib << 10).ok_or_else(|| "there is no VmData in /proc".to_owned())
}

/// F6: a node gets no more memory than it has. It must end at once, because a thread without memory
/// cannot finish its work. The other nodes must continue.
pub(super) async fn no_memory(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        let node = arena.watch.busiest();
        let pid = arena.nodes.pid(node).ok_or("the node does not run")?;
        let limit = format!("--data={0}:{0}", data_bytes(pid)?);
        let limited = power::run(Command::new("prlimit").args(["--pid", &pid.to_string(), &limit]));
        if let Err(why) = limited {
            return Ok(Fired::Skipped(format!("prlimit from util-linux cannot limit a process: {why}")));
        }
        let ended = arena.nodes.ends_within(node, NEEDS_MEMORY_WITHIN).await;
        if ended.and_then(|status| status.signal()) != Some(Signal::SIGABRT as i32) {
            return Err(format!("node {node} ended in a wrong way ({ended:?}): {}", arena.nodes.log_tail(node)));
        }
        fired += 1;
        arena.accepts_everywhere().await.map_err(|error| format!("without node {node}: {error}: {}", arena.state()))?;
        arena.nodes.start(node);
        arena.nodes.serves(node).await?;
        arena.accepts_everywhere().await?;
        arena.pass(CALM).await;
    }
    Ok(Fired::Times(fired))
}

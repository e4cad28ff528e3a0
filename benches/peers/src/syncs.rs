//! Finds out whether a server syncs its data to the disk before it acknowledges. strace counts the
//! syncs while messages are sent one at a time.
//!
//! A server that syncs for each message calls `fsync` or `fdatasync` at least once for each. A
//! server that syncs now and then does not call them in so short a time. Writes to a file that was
//! opened with `O_SYNC` are not counted.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::time::timeout;

use crate::link::{Event, Link};
use crate::process::{POLL_INTERVAL, Server, installed};
use crate::work::Done;

/// Messages that are sent while syncs are counted.
const MESSAGES: u64 = 20;
/// Time limit. strace attaches to every thread, and slows the server.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Returns the number of syncs and messages in words, or `None` if strace is not installed.
pub(crate) async fn count<L: Link>(mut link: L, done: Done, servers: &[u32], dir: &Path) -> Result<Option<String>> {
    if !installed("strace") {
        return Ok(None);
    }
    let trace = dir.join("syncs.trace");
    let mut args: Vec<String> =
        ["-f", "-e", "trace=fsync,fdatasync,sync_file_range,msync", "-o"].map(str::to_owned).into();
    args.push(trace.display().to_string());
    args.extend(servers.iter().flat_map(|pid| ["-p".to_owned(), pid.to_string()]));
    let mut strace = Server::start("strace", "strace", &args, &[], dir)?;
    attached(&mut strace, dir, servers.len()).await?;
    timeout(TIMEOUT, one_by_one(&mut link, done))
        .await
        .context("messages were not answered in time while syncs were counted")??;
    kill(Pid::from_raw(strace.pid().cast_signed()), Signal::SIGINT)?;
    let deadline = Instant::now() + TIMEOUT;
    while strace.alive().is_ok() && Instant::now() < deadline {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(Some(words(&std::fs::read_to_string(trace)?)))
}

/// Waits until strace is attached to all processes. It prints a line for each.
async fn attached(strace: &mut Server, dir: &Path, processes: usize) -> Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let log = std::fs::read_to_string(dir.join("strace.log"))?;
        if log.lines().filter(|line| line.contains(" attached")).count() >= processes {
            return Ok(());
        }
        strace.alive()?;
        if Instant::now() > deadline {
            bail!("strace has not attached to the servers:\n{log}");
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn one_by_one<L: Link>(link: &mut L, done: Done) -> Result<()> {
    for number in 0..MESSAGES {
        link.send(number)?;
        loop {
            match (done, link.next().await?) {
                (Done::Acknowledged, Event::Acknowledged(other)) | (Done::Delivered, Event::Delivered(other))
                    if other == number =>
                {
                    break;
                }
                (_, Event::Refused(number)) => bail!("message {number} was refused"),
                _ => {}
            }
        }
    }
    Ok(())
}

fn words(trace: &str) -> String {
    // A call that is interrupted by another thread has a second line with `resumed`.
    let calls = trace.lines().filter(|line| line.contains("sync") && line.contains('(') && !line.contains(" resumed>"));
    let calls = calls.filter(|line| !line.contains("+++") && !line.contains("---")).count() as u64;
    let counted = format!("{calls} syncs for {MESSAGES} messages, one at a time");
    if calls >= MESSAGES { format!("yes ({counted})") } else { format!("**no** ({counted})") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interrupted_call_is_counted_once() {
        let call = "12 fdatasync(7 <unfinished ...>\n13 fsync(8) = 0\n12 <... fdatasync resumed>) = 0\n12 +++ exited with 0 +++\n";
        assert!(words(call).starts_with("**no** (2 syncs"));
        assert!(words(&"1 fsync(3) = 0\n".repeat(20)).starts_with("yes (20 syncs"));
    }
}

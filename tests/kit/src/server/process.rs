//! The process of a server, and the line with which it announces its addresses.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::net::SocketAddr;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// Time limit for the end of a dropped process. It takes time only if it waits for the disk.
const END_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval of checks whether a process has ended. Measured times are tens of milliseconds.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// What a server prints when it listens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListeningLine {
    pub quic: SocketAddr,
    /// The echo servers of the benchmarks have none.
    pub https: Option<SocketAddr>,
    pub pin: [u8; 32],
}

impl ListeningLine {
    pub fn parse(line: &str) -> Option<Self> {
        let fields = line.strip_prefix("listening ")?;
        let field = |name: &str| fields.split_whitespace().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
        Some(Self {
            quic: field("quic")?.parse().ok()?,
            https: field("https").and_then(|address| address.parse().ok()),
            pin: URL_SAFE_NO_PAD.decode(field("pin")?).ok()?.try_into().ok()?,
        })
    }
}

/// The [`ListeningLine`] that a new process is going to print.
#[derive(Debug)]
pub struct Announcement(mpsc::Receiver<ListeningLine>);

impl Announcement {
    /// Blocks until the server listens. Returns `None` if it ends first, or after `limit`.
    pub fn wait(self, limit: Duration) -> Option<ListeningLine> {
        self.0.recv_timeout(limit).ok()
    }
}

/// A server's process. Dropping it kills the process by its id and waits for its end, so that it
/// cannot write to its directory while the caller removes that.
#[derive(Debug)]
pub struct ServerProcess(Child);

impl ServerProcess {
    /// Starts a server with its standard error in `log`.
    pub fn spawn(mut command: Command, log: File) -> io::Result<(Self, Announcement)> {
        let mut process = Self(command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(log).spawn()?);
        let stdout = process.0.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let (sender, receiver) = mpsc::sync_channel(1);
        // The thread ends with the process.
        std::thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(Result::ok) {
                if let Some(listening) = ListeningLine::parse(&line) {
                    _ = sender.try_send(listening);
                }
            }
        });
        Ok((process, Announcement(receiver)))
    }

    pub fn pid(&self) -> u32 {
        self.0.id()
    }

    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill(Pid::from_raw(self.pid().cast_signed()), signal)?)
    }

    /// Sends SIGKILL unless the process has ended, and does not wait.
    pub fn start_kill(&mut self) -> io::Result<()> {
        self.0.kill()
    }

    /// Sends SIGKILL, and blocks until the process has ended.
    pub fn kill(&mut self) -> io::Result<ExitStatus> {
        self.0.kill()?;
        self.0.wait()
    }

    /// Returns the exit status if the process has ended.
    pub fn status(&mut self) -> io::Result<Option<ExitStatus>> {
        self.0.try_wait()
    }

    /// Waits until the process has ended.
    pub async fn ended(&mut self) -> io::Result<ExitStatus> {
        loop {
            if let Some(status) = self.status()? {
                return Ok(status);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Blocks until the process has ended. Returns `None` after `limit`.
    pub fn ends_within(&mut self, limit: Duration) -> io::Result<Option<ExitStatus>> {
        let begun = Instant::now();
        loop {
            let status = self.status()?;
            if status.is_some() || begun.elapsed() >= limit {
                return Ok(status);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        _ = self.start_kill();
        // Blocks, because the runtime may be ending.
        _ = self.ends_within(END_TIMEOUT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(60);

    fn shell(script: &str) -> (ServerProcess, Announcement) {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", script]);
        ServerProcess::spawn(command, File::create("/dev/null").unwrap()).unwrap()
    }

    #[test]
    fn a_process_announces_its_addresses_and_ends_when_it_is_dropped() {
        let line = format!("listening quic=127.0.0.1:1 https=127.0.0.1:2 pin={}", URL_SAFE_NO_PAD.encode([7; 32]));
        let (process, announcement) = shell(&format!("echo other; echo {line}; kill -STOP $$"));
        let ListeningLine { quic, https, pin } = announcement.wait(TIMEOUT).unwrap();
        assert_eq!((quic.port(), https.unwrap().port(), pin), (1, 2, [7; 32]));
        let pid = Pid::from_raw(process.pid().cast_signed());
        drop(process);
        assert!(kill(pid, None).is_err());
    }

    #[test]
    fn a_process_that_fails_announces_nothing() {
        let (mut process, announcement) = shell("exit 3");
        assert_eq!(announcement.wait(TIMEOUT), None);
        assert_eq!(process.ends_within(TIMEOUT).unwrap().unwrap().code(), Some(3));
    }
}

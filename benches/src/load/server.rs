//! Starts and stops a real `rove-server`.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use rove_kit::server::{ListeningLine, ServerProcess, ServerProgram};
use rove_quic::Trust;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

use super::error::{LoadError, io};
use super::http::Http;

/// Time limit for a start. A node with an empty data directory listens within 1 s, but a busy
/// machine may take longer.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// Time limit for a graceful shutdown, longer than the server's own limit for draining.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// Time limit from listening to ready. The node replays its log, and connects to the leaders of all
/// partitions.
const READY_TIMEOUT: Duration = Duration::from_secs(300);
/// Interval of checks whether a server is ready. Measured times are tens of milliseconds at least.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A running server. Dropping it kills the process, and [`Server::stop`] ends it gracefully.
#[derive(Debug)]
pub struct Server {
    process: ServerProcess,
    started: Instant,
    quic: SocketAddr,
    trust: Trust,
    log: PathBuf,
}

/// Returns the path of `rove-server` in the directory of this program.
pub fn beside_this_program() -> Result<PathBuf, LoadError> {
    let this = std::env::current_exe().map_err(io("finding this program"))?;
    Ok(this.with_file_name("rove-server"))
}

impl Server {
    /// Starts the server that is configured in `dir`, and waits until it listens.
    ///
    /// # Errors
    /// Fails with the server's log if it does not listen in time.
    pub async fn start(binary: &Path, dir: &Path) -> Result<Self, LoadError> {
        Self::start_with(binary, dir, &[]).await
    }

    /// Like [`Server::start`], with more variables in the server's environment.
    pub(super) async fn start_with(
        binary: &Path,
        dir: &Path,
        variables: &[(String, String)],
    ) -> Result<Self, LoadError> {
        let path = dir.join("log");
        let log = std::fs::File::create(&path).map_err(io("creating the server's log"))?;
        let started = Instant::now();
        let mut command = ServerProgram(binary.to_owned()).serve(dir);
        command.envs(variables.iter().cloned());
        let (process, announcement) = ServerProcess::spawn(command, log).map_err(io("starting rove-server"))?;
        let announced = tokio::task::spawn_blocking(|| announcement.wait(START_TIMEOUT)).await;
        let Ok(Some(ListeningLine { quic, pin, .. })) = announced else {
            let log = std::fs::read_to_string(path).unwrap_or_default();
            return Err(LoadError::Server(format!("does not listen; its log:\n{log}")));
        };
        Ok(Self { process, started, quic, trust: Trust::Pins(vec![pin]), log: path })
    }

    /// Waits until `/readyz` reports that the server is ready. Returns the time since its start.
    ///
    /// # Errors
    /// Fails with the reason that the server gives.
    pub async fn ready(&self) -> Result<Duration, LoadError> {
        let mut why = String::new();
        while self.started.elapsed() < READY_TIMEOUT {
            // All requests use one connection, to save a node that has just started the handshakes.
            let asked = async {
                let http = Http::connect(self).await?;
                loop {
                    let (status, text) = http.sender().get("/readyz").await?;
                    if status.is_success() {
                        return Ok::<_, LoadError>(self.started.elapsed());
                    }
                    String::from_utf8_lossy(&text).trim().clone_into(&mut why);
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            };
            match tokio::time::timeout(READY_TIMEOUT.saturating_sub(self.started.elapsed()), asked).await {
                Ok(Ok(took)) => return Ok(took),
                Ok(Err(error)) => why = error.to_string(),
                Err(_) => break,
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Err(LoadError::Server(format!("not ready after {} s: {why}", READY_TIMEOUT.as_secs())))
    }

    pub async fn kill(&mut self) -> Result<(), LoadError> {
        self.process.start_kill().map_err(io("killing the server"))?;
        self.process.ended().await.map(drop).map_err(io("waiting for the server"))
    }

    /// Returns the address for clients.
    pub fn quic(&self) -> SocketAddr {
        self.quic
    }

    /// Returns the pin by which clients recognise the server.
    pub fn trust(&self) -> &Trust {
        &self.trust
    }

    pub fn pid(&self) -> u32 {
        self.process.pid()
    }

    /// Stops the server gracefully, and waits for its end.
    ///
    /// # Errors
    /// Fails if the server does not end in time, or ends with an exit code other than 0.
    pub async fn stop(mut self) -> Result<(), LoadError> {
        // Fails only if the process has ended, which `ended` reports.
        let _ = self.process.signal(Signal::SIGTERM);
        let status = tokio::time::timeout(STOP_TIMEOUT, self.process.ended())
            .await
            .map_err(|_| LoadError::Server(format!("still running {} s after SIGTERM", STOP_TIMEOUT.as_secs())))?
            .map_err(io("waiting for the server"))?;
        if status.success() {
            return Ok(());
        }
        let log = std::fs::read_to_string(self.log).unwrap_or_default();
        Err(LoadError::Server(format!("ended with {status}; its log:\n{log}")))
    }
}

/// Runs a command to its end. Returns its output.
///
/// # Errors
/// Fails with the command's stderr if its exit code is not 0.
pub(super) async fn run(command: &mut Command) -> Result<Vec<u8>, LoadError> {
    let output = command.kill_on_drop(true).output().await.map_err(io("running rove-server"))?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    Err(LoadError::Server(String::from_utf8_lossy(&output.stderr).into_owned()))
}

/// Reads the line that an echo server prints when it listens. Returns its address and its pin.
pub async fn listening(child: &mut Child) -> Option<(SocketAddr, [u8; 32])> {
    let mut lines = BufReader::new(child.stdout.as_mut()?).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        if let Some(ListeningLine { quic, pin, .. }) = ListeningLine::parse(&line) {
            return Some((quic, pin));
        }
    }
    None
}

//! Starts and stops the measured servers. Each has its own process group, and ends when this
//! program ends for any reason.

use std::fs::File;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use tokio::net::TcpStream;

/// Time limit for a start: enough for the slowest server on a busy machine.
pub(crate) const START_TIMEOUT: Duration = Duration::from_secs(30);
/// A server that has not ended by then is killed. Its data is deleted anyway.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval of checks while waiting.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(crate) struct Server {
    name: String,
    child: Child,
    log: PathBuf,
}

impl Server {
    /// Starts a program. Its output goes to `NAME.log` in `dir`.
    pub(crate) fn start(
        name: &str,
        program: &str,
        args: &[String],
        envs: &[(&str, String)],
        dir: &Path,
    ) -> Result<Self> {
        let path = dir.join(format!("{name}.log"));
        let log = File::create(&path).with_context(|| format!("creating {}", path.display()))?;
        // If this process is killed, the kernel kills the server (`setpriv --pdeathsig`). `setpriv`
        // is replaced by the program, so the process id is the program's.
        let child = Command::new("setpriv")
            .args(["--pdeathsig", "KILL", "--", program])
            .args(args)
            .envs(envs.iter().map(|(key, value)| (*key, value.as_str())))
            .current_dir(dir)
            .process_group(0)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .with_context(|| format!("starting {program}"))?;
        Ok(Self { name: name.to_owned(), child, log: path })
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Waits until the server accepts connections.
    pub(crate) async fn listens(&mut self, at: SocketAddr) -> Result<()> {
        let deadline = Instant::now() + START_TIMEOUT;
        while TcpStream::connect(at).await.is_err() {
            self.alive()?;
            if Instant::now() > deadline {
                bail!("{} does not listen on {at}:\n{}", self.name, self.end_of_log());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Fails with the end of the log if the server has ended.
    pub(crate) fn alive(&mut self) -> Result<()> {
        match self.child.try_wait()? {
            None => Ok(()),
            Some(status) => bail!("{} ended with {status}:\n{}", self.name, self.end_of_log()),
        }
    }

    /// Waits until the program has ended by itself. Fails if its exit code is not 0.
    pub(crate) async fn finished(mut self) -> Result<()> {
        loop {
            match self.child.try_wait()? {
                Some(status) if status.success() => return Ok(()),
                Some(status) => bail!("{} ended with {status}:\n{}", self.name, self.end_of_log()),
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    fn end_of_log(&self) -> String {
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        lines[lines.len().saturating_sub(20)..].join("\n")
    }

    fn ended(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // The process group comes first, while its id is still in use. This also ends the processes
        // that the server has started.
        let _ = killpg(Pid::from_raw(self.child.id().cast_signed()), Signal::SIGKILL);
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Asks all servers to end, at the same time, and waits a little. Dropping kills those that remain.
pub(crate) async fn stop(mut servers: Vec<Server>) {
    for server in servers.iter_mut().filter_map(|server| (!server.ended()).then_some(server.pid())) {
        let _ = kill(Pid::from_raw(server.cast_signed()), Signal::SIGTERM);
    }
    let deadline = Instant::now() + STOP_TIMEOUT;
    while Instant::now() < deadline && !servers.iter_mut().all(Server::ended) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

pub(crate) fn pids(servers: &[Server]) -> Vec<u32> {
    servers.iter().map(Server::pid).collect()
}

/// Returns ports of 127.0.0.1 that are not in use.
pub(crate) fn free_ports<const N: usize>() -> io::Result<[u16; N]> {
    let mut ports = [0; N];
    // All ports stay in use until the last one is found, so that they differ.
    let mut listeners = Vec::new();
    for port in &mut ports {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        *port = listener.local_addr()?.port();
        listeners.push(listener);
    }
    Ok(ports)
}

pub(crate) fn output(program: &str, args: &[&str]) -> Result<String> {
    let output = Command::new(program).args(args).output().with_context(|| format!("running {program}"))?;
    Ok(format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr)))
}

pub(crate) fn installed(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|dir| dir.join(program).is_file())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_ports_differ() {
        let [a, b, c] = free_ports().unwrap();
        assert!(a != b && b != c && a != c);
    }

    #[tokio::test]
    async fn the_end_of_the_log_is_part_of_a_start_error() {
        let dir = tempfile::tempdir().unwrap();
        let args = ["-c".to_owned(), "echo not today; exit 3".to_owned()];
        let mut server = Server::start("quitter", "sh", &args, &[], dir.path()).unwrap();
        let [port] = free_ports().unwrap();
        let error = server.listens((Ipv4Addr::LOCALHOST, port).into()).await.unwrap_err().to_string();
        assert!(error.contains("not today") && error.contains('3'), "{error}");
    }

    #[tokio::test]
    async fn child_processes_end_with_their_server() {
        let dir = tempfile::tempdir().unwrap();
        let args = ["-c".to_owned(), "sleep 600 & echo $! >child; wait".to_owned()];
        let server = Server::start("parent", "sh", &args, &[], dir.path()).unwrap();
        let child = loop {
            let text = std::fs::read_to_string(dir.path().join("child")).unwrap_or_default();
            if let Ok(pid) = text.trim().parse::<i32>() {
                break Pid::from_raw(pid);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        };
        drop(server);
        // A zombie has ended too. There may be no process that waits for it.
        let gone = || match std::fs::read_to_string(format!("/proc/{child}/stat")) {
            Ok(stat) => stat.rsplit(')').next().is_some_and(|rest| rest.trim_start().starts_with('Z')),
            Err(_) => true,
        };
        while !gone() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

//! A real `rove-server` process, in its own directory and on its own ports.

mod builder;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use rove_client::{ServerAddress, Trust};
use rove_kit::relay::{AddressMapping, Relay, Route, TcpRoute};
use rove_kit::server::{Announcement, ListeningLine, ServerProcess, ServerProgram};

use crate::{Cluster, TIMEOUT, voters};
pub use builder::ServerBuilder;
pub(crate) use builder::allow_released_programs;

/// A server's process, and the nodes that run as long as it does.
#[derive(Debug)]
struct Process(ServerProcess, #[allow(dead_code, reason = "held to keep the nodes running")] Option<Arc<Cluster>>);

impl Process {
    fn send(&self, signal: Signal) {
        self.0.signal(signal).expect("the process is ours");
    }
}

/// A running server. Dropping it kills the process by its id.
#[derive(Debug)]
pub struct Server {
    dir: PathBuf,
    child: Process,
    /// The address for clients. It stays the same after a restart.
    pub quic: SocketAddr,
    /// The address for HTTP/1.1 and HTTP/2. It stays the same after a restart.
    pub https: SocketAddr,
    pin: [u8; 32],
}

/// Returns the path of a program from the same build as the running test.
///
/// # Panics
/// If the program is missing. `cargo build --workspace` builds it, and `make test` runs this first.
pub fn binary(name: &str) -> PathBuf {
    let test = std::env::current_exe().expect("a running test has a path");
    // target/debug/deps/test-0123 → target/debug/name
    let path = test.ancestors().nth(2).expect("test programs are in deps/").join(name);
    assert!(path.exists(), "{} is not built: run `cargo build --workspace` first", path.display());
    path
}

/// Returns the server from the same build as the running test.
pub fn this_release() -> ServerProgram {
    ServerProgram(binary("rove-server"))
}

/// Returns the path of a server that acts as the `previous`, the `next` or a `far` release.
pub fn other_release(release: &str) -> PathBuf {
    let link = binary("examples/other-release").with_file_name("releases").join(format!("rove-server-{release}"));
    std::fs::create_dir_all(link.with_file_name("")).expect("the target directory is writable");
    // Another test may have made the link.
    let linked = std::os::unix::fs::symlink("../other-release", &link);
    assert!(link.exists(), "{}: {linked:?}", link.display());
    link
}

/// A server that was started, but does not listen yet.
#[derive(Debug)]
pub struct Starting {
    dir: PathBuf,
    child: Process,
    announcement: Announcement,
}

impl Starting {
    /// Sends SIGHUP: the server reloads its configuration as soon as it serves.
    pub fn hang_up(&self) {
        self.child.send(Signal::SIGHUP);
    }

    /// Sends SIGTERM, and does not wait.
    pub fn ask_to_stop(&self) {
        self.child.send(Signal::SIGTERM);
    }

    /// Waits until the process ends.
    ///
    /// # Panics
    /// If it does not end.
    pub fn ended(mut self) -> ExitStatus {
        end_of(&mut self.child.0, &self.dir)
    }

    /// Waits until the server listens. It listens after it has replayed its log, or after
    /// a time limit.
    ///
    /// # Panics
    /// If the server never listens.
    pub fn listening(self) -> Server {
        let Self { dir, child, announcement } = self;
        let Some(ListeningLine { quic, https: Some(https), pin }) = announcement.wait(TIMEOUT) else {
            panic!("the server never listened:\n{}", std::fs::read_to_string(dir.join("log")).unwrap_or_default())
        };
        Server { dir, child, quic, https, pin }
    }
}

/// Runs `rove-server` with these arguments to its end. Returns its output.
///
/// # Panics
/// If it fails.
pub fn run(arguments: &[&str]) -> String {
    let output = Command::new(binary("rove-server")).args(arguments).output().expect("rove-server runs");
    assert!(output.status.success(), "{arguments:?} failed: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

impl Server {
    /// Creates a configuration and a certificate in `dir`, and starts the server.
    pub fn start(dir: &Path) -> Self {
        Self::start_with(dir, "")
    }

    /// Like [`Server::start`], with `keys` in the configuration: lines of TOML outside of any
    /// table.
    pub fn start_with(dir: &Path, keys: &str) -> Self {
        if voters::are_wanted() { voters::start(dir, keys) } else { Self::builder(dir).keys(keys).start() }
    }

    /// Begins to describe a server in `dir`. It is a single node, also with `ROVE_THIN`.
    pub fn builder(dir: &Path) -> ServerBuilder {
        ServerBuilder::new(dir)
    }

    /// Describes the next start with the same data and ports, the usual program and no variables.
    fn again(&self) -> ServerBuilder {
        Self::builder(&self.dir).on_ports(self.quic, self.https)
    }

    /// Lets other nodes run as long as this one.
    pub(crate) fn keep(&mut self, voters: Arc<Cluster>) {
        self.child.1 = Some(voters);
    }

    /// Changes the pin in [`Server::address`], in base64url. For a server that has a new key.
    ///
    /// # Panics
    /// If `pin` is invalid.
    pub fn pinned(&mut self, pin: &str) {
        let address = format!("rove://{}?pin={pin}", self.quic).parse::<ServerAddress>().expect("a rove:// address");
        let Trust::Pins(pins) = address.trust else { panic!("invalid pin: {pin}") };
        self.pin = pins[0];
    }

    /// Returns the address for clients.
    pub fn address(&self) -> ServerAddress {
        ServerAddress::pinned(self.quic.ip().to_string(), self.quic.port(), vec![self.pin])
    }

    /// Starts a relay to this server for one client, with UDP and metered TCP.
    pub fn relay(&self) -> Relay {
        let route =
            Route { mapping: AddressMapping::Shared, tcp: Some(TcpRoute::Metered(self.https)), ..Route::to(self.quic) };
        Relay::start(route).expect("a port of the system's choice")
    }

    /// Starts a relay to this server that has no TCP.
    pub fn udp_relay(&self, mapping: AddressMapping) -> Relay {
        Relay::start(Route { mapping, ..Route::to(self.quic) }).expect("a port of the system's choice")
    }

    /// Returns the address for clients that connect through `relay`.
    pub fn address_through(&self, relay: &Relay) -> ServerAddress {
        ServerAddress { host: relay.address.ip().to_string(), port: relay.address.port(), ..self.address() }
    }

    /// Returns the directory with the configuration, the certificate, the data and the log.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn pid(&self) -> u32 {
        self.child.0.pid()
    }

    /// Returns the log of the server since its first start.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.dir.join("log")).expect("the log can be read")
    }

    /// Stops the process until [`Server::resume`]. Its connections stay open.
    pub fn pause(&self) {
        self.child.send(Signal::SIGSTOP);
    }

    pub fn resume(&self) {
        self.child.send(Signal::SIGCONT);
    }

    /// Sends SIGKILL, and waits for the end of the process.
    pub fn kill(&mut self) {
        self.child.0.kill().expect("the process is ours");
    }

    /// Starts the server again with the same data and ports, after [`Server::kill`] or
    /// [`Server::terminate`].
    pub fn restart(&mut self) {
        *self = self.again().start();
    }

    /// Like [`Server::restart`], but does not wait until the server listens.
    pub fn begin(&self) -> Starting {
        self.again().begin()
    }

    /// Like [`Server::begin`], with a server that has one more apply version (`rove-server-next`).
    pub fn begin_upgraded(&self) -> Starting {
        self.again().program(&other_release("next")).begin()
    }

    /// Like [`Server::restart`], with a wall clock that is ahead by the milliseconds in `file`.
    pub fn restart_with_clock_file(&mut self, file: &Path) {
        self.restart_with_variable("ROVE_CLOCK_AHEAD_MS", &format!("@{}", file.display()));
    }

    /// Like [`Server::restart`], with a wall clock that is fast.
    pub fn restart_with_clock_ahead(&mut self, ahead: Duration) {
        self.restart_with_variable("ROVE_CLOCK_AHEAD_MS", &ahead.as_millis().to_string());
    }

    /// Like [`Server::restart`], with an environment variable.
    pub fn restart_with_variable(&mut self, name: &str, value: &str) {
        *self = self.begin_with_variable(name, value).listening();
    }

    /// Like [`Server::begin`], with an environment variable.
    pub fn begin_with_variable(&self, name: &str, value: &str) -> Starting {
        self.again().variable(name, value).begin()
    }

    /// Like [`Server::begin`], with a server that shares no version of the node-to-node protocol
    /// with this one (`rove-server-far`).
    pub fn begin_too_new(&self) -> Starting {
        self.again().program(&other_release("far")).begin()
    }

    /// Runs `rove-server admin …` against this server. Returns the exit code, standard output and
    /// standard error.
    ///
    /// # Panics
    /// If the program cannot be started.
    pub fn admin(&self, arguments: &[&str]) -> (Option<i32>, String, String) {
        let mut command = Command::new(binary("rove-server"));
        command.arg("admin").args(arguments).arg("--config").arg(self.dir.join("rove.toml"));
        let output = command.output().expect("rove-server runs");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (output.status.code(), text(&output.stdout), text(&output.stderr))
    }

    /// Waits until the log contains these words.
    ///
    /// # Panics
    /// If it never does.
    pub async fn wait_for_log(&self, words: &str) {
        crate::until(words, async || self.log().contains(words)).await;
    }

    /// Sends SIGHUP: the server reloads its configuration.
    pub fn hang_up(&self) {
        self.child.send(Signal::SIGHUP);
    }

    /// Sends SIGTERM, and does not wait.
    pub fn ask_to_stop(&self) {
        self.child.send(Signal::SIGTERM);
    }

    /// Sends SIGTERM, and waits until the server has drained and ended.
    pub fn terminate(&mut self) -> ExitStatus {
        self.ask_to_stop();
        self.ended()
    }

    /// Waits until the server ends.
    ///
    /// # Panics
    /// If it does not end.
    pub fn ended(&mut self) -> ExitStatus {
        end_of(&mut self.child.0, &self.dir)
    }
}

fn end_of(child: &mut ServerProcess, dir: &Path) -> ExitStatus {
    let log = || std::fs::read_to_string(dir.join("log")).unwrap_or_default();
    let status = child.ends_within(TIMEOUT).expect("the process is ours");
    status.unwrap_or_else(|| panic!("the server did not end within {TIMEOUT:?}:\n{}", log()))
}

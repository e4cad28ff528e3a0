//! A real `rove-server` process, in its own directory and on its own ports.

use std::io::{BufRead, BufReader};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rove_client::{ServerAddress, Trust};
use rove_kit::relay::{AddressMapping, Relay, Route, TcpRoute};

use crate::ports::{PORTS, reserve};
use crate::{Cluster, PATIENCE, faults, voters};

/// A process. Dropping it kills the process by its id.
#[derive(Debug)]
struct Process(Child, #[allow(dead_code, reason = "held to keep the nodes running")] Option<Arc<Cluster>>);

impl Process {
    fn send(&self, signal: Signal) {
        kill(Pid::from_raw(self.0.id().cast_signed()), signal).expect("the process is ours");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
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
    lines: mpsc::Receiver<String>,
}

impl Starting {
    /// Starts a server with the data in `dir`.
    pub(crate) fn spawn(dir: PathBuf, ports: Option<(SocketAddr, SocketAddr)>) -> Self {
        Self::spawn_as(Command::new(binary("rove-server")), dir, ports)
    }

    /// Starts a server with another program or environment.
    pub(crate) fn spawn_as(mut command: Command, dir: PathBuf, ports: Option<(SocketAddr, SocketAddr)>) -> Self {
        command.arg("serve");
        let config = dir.join("rove.toml");
        if config.exists() {
            command.arg("--config").arg(config);
        }
        if let Some((quic, https)) = ports {
            assert!(PORTS.contains(&quic.port()), "a server that restarts needs a port of `ports::reserve`");
            command.arg("--listen-quic").arg(quic.to_string()).arg("--listen-https").arg(https.to_string());
        }
        Self::spawn_command(command, dir)
    }

    /// Runs a command that has all its arguments. The log goes to `dir`.
    fn spawn_command(mut command: Command, dir: PathBuf) -> Self {
        faults::apply(&dir, &mut command);
        let log = faults::standard_error(&dir);
        let mut child = command.stdout(Stdio::piped()).stderr(log).spawn().expect("rove-server starts");
        let stdout = child.stdout.take().expect("stdout is piped");
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(Result::ok) {
                if line.starts_with("listening ") && sender.send(line).is_err() {
                    return;
                }
            }
        });
        Self { child: Process(child, voters::of(&dir)), dir, lines }
    }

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
        let Self { dir, child, lines } = self;
        let line = lines.recv_timeout(PATIENCE).unwrap_or_else(|_| {
            panic!("the server never listened:\n{}", std::fs::read_to_string(dir.join("log")).unwrap_or_default())
        });
        let field = |name: &str| {
            line.split_whitespace()
                .find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
                .unwrap_or_else(|| panic!("no {name} in {line:?}"))
        };
        let address = format!("rove://{}?pin={}", field("quic"), field("pin"));
        let Trust::Pins(pins) = address.parse::<ServerAddress>().expect("a rove:// address").trust else {
            panic!("the address has no pin: {address}")
        };
        Server {
            quic: field("quic").parse().expect("an address"),
            https: field("https").parse().expect("an address"),
            pin: pins[0],
            dir,
            child,
        }
    }
}

/// Creates a configuration and a certificate in `dir`. `keys` are lines of TOML outside of any
/// table, and `tables` are added at the end.
pub(crate) fn configure(dir: &Path, node: u16, (clients, peers): (SocketAddr, SocketAddr), keys: &str, tables: &str) {
    let home = dir.to_str().expect("the path is UTF-8");
    run(&["init", "--listen", &clients.to_string(), "--cluster-listen", &peers.to_string(), "--dir", home]);
    // Tests that need push notifications configure them.
    _ = std::fs::remove_file(dir.join("web-push.pem"));
    let config = dir.join("rove.toml");
    let mut text = std::fs::read_to_string(&config).expect("init wrote the configuration");
    text = text.replace("\nnode_id = 1\n", &format!("\nnode_id = {node}\n"));
    // Released programs reset keys without a password, and released servers lack the key.
    text = text.replace("\nkey_reset_needs_proof = true\n", "\n");
    text.push_str(keys);
    // Tests sign up many accounts from one address, and most need no requests between strangers.
    text.push_str("\n[accounts]\nrate_limits = false\nconsent = \"open\"\n");
    text.push_str(tables);
    std::fs::write(&config, text).expect("the configuration can be changed");
}

/// Configures a single server. Its port for clients is an argument of each start, so that a copy of
/// the configuration can run beside it.
fn configure_single(dir: &Path, address: IpAddr, keys: &str) {
    configure(dir, 1, ((address, 0).into(), (address, reserve(1).port()).into()), keys, "");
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
        if voters::are_wanted() { voters::start(dir, keys) } else { Self::start_with_variables(dir, keys, &[]) }
    }

    /// Like [`Server::start`], on this address of the machine.
    pub fn start_at(dir: &Path, address: IpAddr) -> Self {
        configure_single(dir, address, "");
        let clients = SocketAddr::new(address, reserve(1).port());
        Self::spawn(dir.to_owned(), Some((clients, clients)))
    }

    /// Like [`Server::start_with`], with these environment variables.
    pub fn start_with_variables(dir: &Path, keys: &str, variables: &[(&str, &str)]) -> Self {
        Self::start_program(&binary("rove-server"), dir, keys, variables)
    }

    /// Like [`Server::start_with_variables`], with another server. A restart uses the usual one.
    pub fn start_program(program: &Path, dir: &Path, keys: &str, variables: &[(&str, &str)]) -> Self {
        configure_single(dir, Ipv4Addr::LOCALHOST.into(), keys);
        Self::spawn_program(program, dir, variables)
    }

    /// Starts the server with the configuration that `dir` has, and these environment variables.
    /// It gets a reserved port for clients.
    pub fn start_configured(dir: &Path, variables: &[(&str, &str)]) -> Self {
        Self::spawn_program(&binary("rove-server"), dir, variables)
    }

    fn spawn_program(program: &Path, dir: &Path, variables: &[(&str, &str)]) -> Self {
        let mut command = Command::new(program);
        command.envs(variables.iter().copied());
        let clients = reserve(1);
        Starting::spawn_as(command, dir.to_owned(), Some((clients, clients))).listening()
    }

    fn spawn(dir: PathBuf, ports: Option<(SocketAddr, SocketAddr)>) -> Self {
        Starting::spawn(dir, ports).listening()
    }

    /// Starts the server without a configuration file. The environment variables contain its
    /// settings.
    pub fn start_in_environment(dir: &Path, variables: &[(&str, &str)]) -> Self {
        let mut command = Command::new(binary("rove-server"));
        command.envs(variables.iter().copied()).current_dir(dir);
        Starting::spawn_as(command, dir.to_owned(), None).listening()
    }

    /// Starts `rove-server dev` with these flags, and with its data in `dir`. It cannot restart.
    pub fn start_dev(dir: &Path, flags: &[&str]) -> Self {
        let mut command = Command::new(binary("rove-server"));
        command.args(["dev", "--listen", "127.0.0.1:0", "--data-dir"]).arg(dir.join("data")).args(flags);
        Starting::spawn_command(command, dir.to_owned()).listening()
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
        self.child.0.id()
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
        self.child.0.wait().expect("the process is ours");
    }

    /// Starts the server again with the same data and ports, after [`Server::kill`] or
    /// [`Server::terminate`].
    pub fn restart(&mut self) {
        let next = Self::spawn(self.dir.clone(), Some((self.quic, self.https)));
        *self = next;
    }

    /// Like [`Server::restart`], but does not wait until the server listens.
    pub fn begin(&self) -> Starting {
        Starting::spawn(self.dir.clone(), Some((self.quic, self.https)))
    }

    /// Like [`Server::begin`], with a server that has one more apply version (`rove-server-next`).
    pub fn begin_upgraded(&self) -> Starting {
        let later = Command::new(other_release("next"));
        Starting::spawn_as(later, self.dir.clone(), Some((self.quic, self.https)))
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
        let mut command = Command::new(binary("rove-server"));
        command.env(name, value);
        Starting::spawn_as(command, self.dir.clone(), Some((self.quic, self.https)))
    }

    /// Like [`Server::begin`], with a server that shares no version of the node-to-node protocol
    /// with this one (`rove-server-far`).
    pub fn begin_too_new(&self) -> Starting {
        let newer = Command::new(other_release("far"));
        Starting::spawn_as(newer, self.dir.clone(), Some((self.quic, self.https)))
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

fn end_of(child: &mut Child, dir: &Path) -> ExitStatus {
    let log = || std::fs::read_to_string(dir.join("log")).unwrap_or_default();
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(status) = child.try_wait().expect("the process is ours") {
            return status;
        }
        assert!(Instant::now() < deadline, "the server did not end within {PATIENCE:?}:\n{}", log());
        // Another process cannot be awaited here, so its status is checked regularly.
        std::thread::sleep(Duration::from_millis(10));
    }
}

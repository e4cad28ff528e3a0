//! Describes one start of a server: its program, settings, environment and ports.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;

use rove_kit::server::{CONFIG, NodeSetup, ServerProcess, ServerProgram, edit_config};

use super::{Process, Server, Starting, this_release};
use crate::ports::{PORTS, reserve};
use crate::{faults, voters};

/// The comment that [`allow_released_programs`] writes.
const RESETS_WITHOUT_PROOF: &str = "\n# The test's environment lets sessions reset keys without proof.\n";

/// Where a server gets its settings and its ports.
#[derive(Debug)]
enum SettingsSource {
    New,
    Configured,
    Restart { quic: SocketAddr, https: SocketAddr },
    Cluster,
    Environment,
    Dev { flags: Vec<String> },
}

/// One start of a server. By default, it gets a new configuration and a new certificate.
#[derive(Debug)]
#[must_use]
pub struct ServerBuilder {
    dir: PathBuf,
    program: ServerProgram,
    source: SettingsSource,
    ip: IpAddr,
    keys: String,
    variables: Vec<(String, String)>,
}

impl ServerBuilder {
    pub(super) fn new(dir: &Path) -> Self {
        Self {
            dir: dir.to_owned(),
            program: this_release(),
            source: SettingsSource::New,
            ip: Ipv4Addr::LOCALHOST.into(),
            keys: String::new(),
            variables: Vec::new(),
        }
    }

    /// Runs another server. This release still writes the configuration.
    pub fn program(self, program: &Path) -> Self {
        Self { program: ServerProgram(program.to_owned()), ..self }
    }

    /// Listens on this address of the machine.
    pub fn at(self, ip: IpAddr) -> Self {
        Self { ip, ..self }
    }

    /// Adds lines of TOML to a new configuration, outside of any table.
    pub fn keys(mut self, keys: &str) -> Self {
        self.keys.push_str(keys);
        self
    }

    /// Sets an environment variable. A restart does not have it.
    pub fn variable(mut self, name: &str, value: &str) -> Self {
        self.variables.push((name.to_owned(), value.to_owned()));
        self
    }

    pub fn variables(self, variables: &[(&str, &str)]) -> Self {
        variables.iter().fold(self, |builder, (name, value)| builder.variable(name, value))
    }

    /// Uses the configuration that the directory has, and a reserved port for clients.
    pub fn configured(self) -> Self {
        Self { source: SettingsSource::Configured, ..self }
    }

    /// Runs in the directory. The variables and its configuration, if any, have all settings.
    pub fn in_environment(self) -> Self {
        Self { source: SettingsSource::Environment, ..self }
    }

    /// Runs `rove-server dev` with these flags. Such a server cannot restart.
    pub fn dev(self, flags: &[&str]) -> Self {
        Self { source: SettingsSource::Dev { flags: flags.iter().map(|flag| (*flag).to_owned()).collect() }, ..self }
    }

    /// Uses the configuration that the directory has, also for the ports.
    pub(crate) fn in_cluster(self) -> Self {
        Self { source: SettingsSource::Cluster, ..self }
    }

    pub(super) fn on_ports(self, quic: SocketAddr, https: SocketAddr) -> Self {
        Self { source: SettingsSource::Restart { quic, https }, ..self }
    }

    /// Starts the server, and waits until it listens.
    pub fn start(self) -> Server {
        self.begin().listening()
    }

    /// Starts the server, and does not wait.
    pub fn begin(self) -> Starting {
        if let SettingsSource::New = self.source {
            self.configure();
        }
        let mut command = self.command();
        let Self { dir, variables, .. } = self;
        let config = std::fs::read_to_string(dir.join(CONFIG)).unwrap_or_default();
        if config.contains(RESETS_WITHOUT_PROOF) && !config.contains("\nkey_reset_needs_proof =") {
            command.env("ROVE_KEY_RESET_NEEDS_PROOF", "false");
        }
        command.envs(variables);
        faults::apply(&dir, &mut command);
        let (process, announcement) =
            ServerProcess::spawn(command, faults::standard_error(&dir)).expect("rove-server starts");
        Starting { child: Process(process, voters::of(&dir)), dir, announcement }
    }

    /// Configures a single server. Its port for clients is an argument of each start, so that a
    /// copy of the configuration can run beside it. Tests that need Web Push configure it.
    fn configure(&self) {
        let cluster_listen = Some(self.reserved_address());
        let setup =
            NodeSetup { cluster_listen, web_push: false, keys: &self.keys, ..NodeSetup::at((self.ip, 0).into()) };
        this_release().init(&self.dir, setup).expect("a new configuration");
        allow_released_programs(&self.dir);
    }

    fn command(&self) -> Command {
        match &self.source {
            SettingsSource::New | SettingsSource::Configured => {
                let clients = self.reserved_address();
                self.serve_on(clients, clients)
            }
            SettingsSource::Restart { quic, https } => self.serve_on(*quic, *https),
            SettingsSource::Cluster => self.program.serve(&self.dir),
            SettingsSource::Environment => {
                let mut command = self.program.serve(&self.dir);
                command.current_dir(&self.dir);
                command
            }
            SettingsSource::Dev { flags } => {
                let mut command = self.program.dev(&self.dir);
                command.args(flags);
                command
            }
        }
    }

    fn serve_on(&self, quic: SocketAddr, https: SocketAddr) -> Command {
        assert!(PORTS.contains(&quic.port()), "a server that restarts needs a port of `ports::reserve`");
        let mut command = self.program.serve(&self.dir);
        command.arg("--listen-quic").arg(quic.to_string()).arg("--listen-https").arg(https.to_string());
        command
    }

    fn reserved_address(&self) -> SocketAddr {
        SocketAddr::new(self.ip, reserve(1).port())
    }
}

/// Lets released programs reset keys without a password, unless the keys of a test forbid it. Each
/// start sets a variable for that, because the oldest released servers refuse the key in a file.
pub(crate) fn allow_released_programs(home: &Path) {
    edit_config(home, |text| text.replacen("\n# key_reset_needs_proof = true\n", RESETS_WITHOUT_PROOF, 1))
        .expect("the configuration can be changed");
}

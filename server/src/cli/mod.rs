//! The command line: `rove-server init`, `join`, `pki`, `serve`, `dev`, `reload`, `admin`, `media`,
//! `cluster`, `backup` and `restore`.
//!
//! Results go to standard output, where programs can read them. Progress, hints and errors go to
//! standard error.
//!
//! Exit codes:
//!
//! - 0: success, or a graceful shutdown
//! - 1: the command failed, or the node could not start or had to stop
//! - 2: the command line, the configuration or a certificate is wrong
//! - 3: the node was removed from its cluster
//! - 130: a second signal stopped the node before it was drained

mod account;
mod acme;
mod admin;
mod admin_key;
mod audit;
mod backup;
mod bot;
mod cluster;
mod container;
mod dev;
mod doctor;
mod export;
mod found;
mod group;
mod health;
mod hold;
mod hooks;
mod import;
mod init;
mod insight;
mod installed;
mod invite;
mod join;
mod media;
mod members_ready;
mod pki;
mod purge;
mod recover;
mod reload;
mod removed;
mod renew;
mod report;
mod restore;
mod rotate;
mod set;
mod shell;
mod site;
mod stolen;
mod wait;

use std::net::SocketAddr;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, CommandFactory as _, Parser, Subcommand};
use nix::sys::stat::{Mode, umask};
use rove_core::cluster::formation::FormationError;
use rove_server_api::http::EmbeddedPage;
use rove_server_node::engine::StartError;
use rove_server_node::output::{print, say, say_last};
use rove_server_node::streams;
use rove_server_services::config::{Config, ConfigError, Environment, Source, Written};
use rove_server_services::release::Release;

use crate::server::{self, Announce, RunError, Start, logging};

/// The Rove chat server
#[derive(Debug, Parser)]
#[command(name = "rove-server", version, subcommand_required = true, arg_required_else_help = true)]
#[command(after_help = "Examples:
  rove-server dev                                   try it out, with data in ./rove-data
  rove-server init --dir /etc/rove                  write a configuration and a certificate
  rove-server serve --config /etc/rove/rove.toml    run a node
  rove-server reload --config /etc/rove/rove.toml   after a certificate was renewed
  rove-server cluster invite 2                      print tokens for two more nodes
  rove-server join TOKEN --dir /etc/rove            prepare such a node
  rove-server cluster status --config /etc/rove/rove.toml")]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Write a commented configuration and a self-signed certificate
    Init(init::InitArgs),
    /// Prepare a node of an existing cluster, with a token from `cluster invite`
    Join(join::JoinArgs),
    /// Create the certificate authority (CA) of a cluster and the certificates of its nodes
    Pki(pki::PkiArgs),
    /// Run a node
    Serve(ServeArgs),
    /// Run a node for development, with its own data and certificate and without rate limits
    Dev(dev::DevArgs),
    /// Make a running node read its configuration and certificates again
    Reload(reload::ReloadArgs),
    /// Order a new certificate for clients from the ACME CA now
    Renew(renew::RenewArgs),
    /// Manage accounts, reports, invitations and settings of a running node
    Admin(admin::AdminArgs),
    /// Show and check the pictures and files of a running node
    Media(media::MediaArgs),
    /// Show the cluster, move a leader, drain, invite, add, replace or remove a node
    Cluster(cluster::ClusterArgs),
    /// Look for faults of a node and its machine, and say what to do
    Doctor(doctor::DoctorArgs),
    /// Set up, write, list and check backups of a running cluster
    Backup(backup::BackupArgs),
    /// Make a new cluster from a backup
    Restore(restore::RestoreArgs),
    /// Check whether this node is ready for clients
    Health(health::HealthArgs),
    /// Print the script with which a shell completes these commands
    Completions(shell::CompletionsArgs),
    /// Write the man pages
    Man(shell::ManArgs),
}

#[derive(Debug, Args)]
struct ConfigArgs {
    /// The configuration file. Without it, /etc/rove/rove.toml is read if it exists, unless the
    /// working directory or the environment (`ROVE_…`) has another node. ./rove.toml is not read
    #[arg(long, value_name = "FILE", env = "ROVE_CONFIG", value_parser = rove_input::path_parser())]
    config: Option<PathBuf>,
}

impl ConfigArgs {
    fn source(&self) -> Source {
        Source { file: self.config.clone().or_else(installed::config), environment: Environment::of_process() }
    }

    /// Returns the data directory of the running node. An error in another key is only a warning:
    /// the node runs with the configuration that it has read earlier.
    fn data_dir(&self) -> Result<PathBuf, ConfigError> {
        // A command may send many requests.
        static WARNED: std::sync::Once = std::sync::Once::new();
        let source = self.source();
        source.read().map(|config| config.data_dir).or_else(|error| {
            let dir = source.data_dir_despite_errors().filter(|dir| dir.join(rove_server_api::admin::SOCKET).exists());
            let Some(dir) = dir else { return Err(error) };
            WARNED.call_once(|| say(&format!("rove-server: warning: the node cannot restart or reload: {error}")));
            Ok(dir)
        })
    }
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server serve --config /etc/rove/rove.toml
  rove-server serve --config rove.toml --listen-quic 127.0.0.1:0 --listen-https 127.0.0.1:0
  ROVE_DATA_DIR=/data ROVE_TLS_CERT=/tls/cert.pem ROVE_TLS_KEY=/tls/key.pem rove-server serve

Environment: each key of the configuration is also a variable. data_dir is ROVE_DATA_DIR, and
rate_limits in [accounts] is ROVE_ACCOUNTS_RATE_LIMITS. The command line overrides the
environment, and the environment overrides the file.

Output: when the node serves, it prints one line with its addresses and the pin for clients:
  listening quic=127.0.0.1:7683 https=127.0.0.1:7683 pin=…

Signals:
  SIGTERM, SIGINT   drain the node, then stop it; a second signal stops it at once
  SIGHUP            read the configuration and the certificates again, like `rove-server reload`

Exit codes:
  0    stopped after a signal
  1    the node could not start, or had to stop: the last line of the log has the reason
  2    the command line, the configuration or a certificate is wrong
  3    the node was removed from its cluster: do not start it again
  130  stopped at once by a second signal")]
struct ServeArgs {
    #[command(flatten)]
    config: ConfigArgs,
    #[command(flatten)]
    first_start: container::FirstStartArgs,
    /// UDP address for rove/1 and HTTP/3; overrides listen_quic
    #[arg(long, value_name = "ADDRESS")]
    listen_quic: Option<SocketAddr>,
    /// TCP address for HTTP/1.1 and HTTP/2; overrides listen_https
    #[arg(long, value_name = "ADDRESS")]
    listen_https: Option<SocketAddr>,
    /// File to which the node also writes the line with its addresses
    #[arg(long, value_name = "FILE", value_parser = rove_input::path_parser())]
    ready_file: Option<PathBuf>,
    /// Log level or directives such as `info,rove_server=debug`; overrides log_level
    #[arg(long, value_name = "LEVEL", env = "ROVE_LOG", value_parser = rove_input::trimmed)]
    log_level: Option<String>,
}

#[derive(Debug, thiserror::Error)]
enum CliError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Run(#[from] RunError),
    #[error("{0}")]
    Init(#[from] init::InitError),
    #[error(transparent)]
    Join(#[from] join::JoinError),
    #[error(transparent)]
    Pki(#[from] rove_server_node::interconnect::pki::PkiError),
    #[error(transparent)]
    Cluster(#[from] cluster::ClusterCliError),
    #[error(transparent)]
    Reload(#[from] reload::ReloadCliError),
    #[error(transparent)]
    Admin(#[from] admin::AdminCliError),
    #[error(transparent)]
    Media(#[from] media::MediaCliError),
    #[error(transparent)]
    Backup(#[from] backup::BackupCliError),
    #[error(transparent)]
    Doctor(#[from] doctor::DoctorError),
    #[error(transparent)]
    Container(#[from] container::ContainerError),
    #[error(transparent)]
    Health(#[from] health::HealthError),
    #[error(transparent)]
    Installed(#[from] installed::InstalledError),
    #[error(transparent)]
    Man(#[from] shell::ManError),
}

impl CliError {
    fn exit_code(&self) -> u8 {
        use reload::ReloadCliError;
        match self {
            Self::Config(_)
            | Self::Run(
                RunError::Start(StartError::InCluster { .. })
                | RunError::Tls(_)
                | RunError::Push(_)
                | RunError::Oidc(_)
                | RunError::WebDir { .. },
            )
            | Self::Admin(admin::AdminCliError::Config(_) | admin::AdminCliError::Purge(purge::PurgeError::Date(..)))
            | Self::Reload(ReloadCliError::Config(_) | ReloadCliError::Refused(_))
            | Self::Media(media::MediaCliError::Config(_))
            | Self::Cluster(cluster::ClusterCliError::Config(_)) => 2,
            Self::Container(error) if error.is_usage() => 2,
            Self::Backup(error) => error.exit_code(),
            Self::Run(RunError::NotAdmitted(FormationError::Removed { .. })) => 3,
            Self::Run(_)
            | Self::Init(_)
            | Self::Join(_)
            | Self::Container(_)
            | Self::Health(_)
            | Self::Installed(_)
            | Self::Man(_)
            | Self::Pki(_)
            | Self::Cluster(_)
            | Self::Doctor(_)
            | Self::Reload(_)
            | Self::Admin(_)
            | Self::Media(_) => 1,
        }
    }
}

/// Runs the program with the arguments of the process. `page` is its web chat.
pub fn main(release: Release, page: EmbeddedPage) -> ExitCode {
    let command = rove_input::arguments::<Cli>(release.version, release.commit).command;
    // Files that the program and its libraries create are accessible to this user only.
    umask(Mode::S_IRWXG | Mode::S_IRWXO);
    let done = match command {
        Command::Init(args) => prepared(init::run(&args), &args.site),
        Command::Join(args) => prepared(join::run(&args), &args.site),
        Command::Pki(args) => pki::run(&args),
        Command::Serve(args) => serve(args, release, page),
        Command::Dev(args) => dev::run(&args, release, page),
        Command::Reload(args) => reload::command(&args).map_err(CliError::from),
        Command::Renew(args) => renew::command(&args).map_err(CliError::from),
        Command::Admin(args) => admin::command(&args).map_err(CliError::from),
        Command::Backup(args) => backup::command(&args).map_err(CliError::from),
        Command::Restore(args) => restore::command(&args).map_err(CliError::from),
        Command::Health(args) => health::command(&args).map_err(CliError::from),
        Command::Completions(args) => {
            shell::completions(&args, Cli::command());
            Ok(())
        }
        Command::Man(args) => shell::man(&args, Cli::command()).map_err(CliError::from),
        Command::Media(args) => media::command(&args).map_err(CliError::from),
        Command::Doctor(args) => doctor::run(&args).map_err(CliError::from),
        Command::Cluster(args) => cluster::run(&args).map_err(CliError::from),
    };
    let code = match done {
        Ok(()) => rove_input::console::exit_code("rove-server"),
        Err(error) => {
            say_last(&format!("rove-server: {error}"));
            ExitCode::from(error.exit_code())
        }
    };
    streams::flush();
    code
}

/// Gives the files of a new node to its user, also those of a failed attempt.
fn prepared(result: Result<(), impl Into<CliError>>, site: &site::Site) -> Result<(), CliError> {
    let given = installed::hand_over(&site.dir, &[]);
    result.map_err(Into::into).and(given.map_err(CliError::from))
}

fn serve(args: ServeArgs, release: Release, page: EmbeddedPage) -> Result<(), CliError> {
    let ServeArgs { config, first_start, listen_quic, listen_https, ready_file, log_level } = args;
    let source = config.source();
    if config.config.is_none() {
        installed::become_user(&source)?;
    }
    logging::detach()?;
    removed::check(&source)?;
    container::prepare(&first_start, &source)?;
    let with_arguments = move |mut config: Config| {
        config.release = release;
        config.listen_quic = listen_quic.unwrap_or(config.listen_quic);
        config.listen_https = listen_https.unwrap_or(config.listen_https);
        config.log_level = log_level.clone().unwrap_or(config.log_level);
        config
    };
    let config = with_arguments(source.load()?);
    let log = logging::start(config.log_format, &config.log_level)?;
    let unknown = source.environment.unknown();
    if !unknown.is_empty() {
        tracing::warn!(
            variables = unknown.join(", "),
            "unknown settings in the environment have no effect: check their spelling"
        );
    }
    let flags = [listen_quic.map(|_| "listen_quic"), listen_https.map(|_| "listen_https")];
    let flags: Vec<_> = flags.into_iter().flatten().collect();
    let same = source.clone();
    // This does not check the files of `[cluster]`: the reload checks them when it applies them.
    let read_config = Box::new(move |earlier: &Written| {
        same.read_after(earlier, &flags).map(|(config, written)| (with_arguments(config), written))
    });
    let (earlier, closed) = rove_server_services::config::upgrade::recall(&source, &config);
    let (config, written) = read_config(&earlier)?;
    for effect in closed {
        tracing::warn!("unlike in releases up to 0.1.2, {effect}");
    }
    if let Some(warning) = written.warning() {
        tracing::warn!("{warning}");
    }
    let start = Start { ready_file, announce: Announce::Line, log, read_config, written, source: source.clone(), page };
    server::run(&config, start).map_err(|error| match error {
        RunError::StartAgain(_) => start_again(error),
        RunError::NotAdmitted(FormationError::Removed { .. }) => {
            removed::delete_keys(&config, &source);
            error.into()
        }
        error => error.into(),
    })
}

/// Replaces this process by a new one with the same arguments, so that no thread of the old one
/// uses its damaged files. Returns only if that fails. The supervisor of the process then starts
/// it.
fn start_again(reason: RunError) -> CliError {
    tracing::warn!("the process starts again");
    streams::flush();
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_default();
    let error = match std::env::current_exe() {
        Ok(program) => std::process::Command::new(program).arg0(name).args(arguments).exec(),
        Err(error) => error,
    };
    tracing::error!(%error, "the program cannot be started again");
    reason.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_shows_an_example() {
        for command in Cli::command().get_subcommands() {
            let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(help.contains("Examples:"), "{}", command.get_name());
        }
    }
}

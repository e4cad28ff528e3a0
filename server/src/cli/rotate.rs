//! `rove-server cluster rotate`: replaces the CA or the TLS key while people chat.

use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use http::Method;
use rove_core::directory::rotation::KeyKind;
use rove_server_api::admin::client::{AdminError, ask};
use rove_server_api::admin::rotation::{Rotate, SetSpareKey};
use rove_server_api::rotation::KeysStatus;
use rove_server_node::tls::{NewKey, pin_text};
use serde::Serialize;

use super::cluster::ClusterCliError;
use super::{ConfigArgs, print, say, stolen};

const ASK_EVERY: Duration = Duration::from_millis(200);
/// How long the command outlasts a restart of its own node.
const RESTARTS_WITHIN: Duration = Duration::from_secs(30);
/// Limit of a key with its certificates. It must fit into one call between nodes.
const KEY_BYTES: usize = 32 * 1_024;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster rotate ca --config rove.toml
  rove-server cluster rotate tls --config rove.toml                    announces a new key
  rove-server cluster rotate tls --continue --config rove.toml         days later: serves it
  rove-server cluster rotate tls --key spare.key --config rove.toml    at once, after a theft
  rove-server cluster rotate spare --out spare.key --config rove.toml

Run it on any one node. If the command is interrupted or a node fails, the cluster continues, and
`rotate status` shows how far it is. See docs/operating/keys.md.")]
pub(super) struct RotateArgs {
    #[command(subcommand)]
    command: RotateCommand,
}

#[derive(Debug, Subcommand)]
enum RotateCommand {
    /// Replace the CA with which the nodes authenticate each other
    Ca {
        /// Take ca.key and ca.pem of `pki ca` from this one file, or - for standard input
        #[arg(long, value_name = "FILE", value_parser = rove_input::path_parser())]
        key: Option<PathBuf>,
        /// Give this node alone the CA in the token of `cluster remove --stolen`; - reads standard input
        #[arg(long, value_name = "TOKEN", conflicts_with = "key")]
        token: Option<String>,
        #[command(flatten)]
        target: Target,
    },
    /// Replace the TLS key for clients: announce a new one, and later serve it
    Tls {
        /// Take the key, and any certificate chain, from this one file, or - for standard input
        #[arg(long, value_name = "FILE", value_parser = rove_input::path_parser())]
        key: Option<PathBuf>,
        /// Serve the announced key now. A device that does not know it is locked out
        #[arg(long = "continue", conflicts_with = "key")]
        proceed: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Create a spare TLS key, and announce its pin. Keep the file away from the nodes
    Spare {
        /// The new file, or - for standard output
        #[arg(long, value_name = "FILE", value_parser = rove_input::path_parser())]
        out: PathBuf,
        #[command(flatten)]
        config: ConfigArgs,
    },
    /// Print the pins, and the progress of a rotation
    Status(Target),
    /// End a rotation that is still in its first phase
    Cancel(Target),
}

#[derive(Debug, Args)]
struct Target {
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(super) fn read_key(path: &Path) -> Result<String, ClusterCliError> {
    let text = if path == Path::new("-") {
        rove_input::read_all(io::stdin(), KEY_BYTES)
    } else {
        rove_input::read_text(path, KEY_BYTES)
    };
    text.map_err(|error| ClusterCliError::Keys(format!("{}: {error}", path.display())))
}

pub(super) async fn run(args: &RotateArgs) -> Result<(), ClusterCliError> {
    const NOTHING: Option<&()> = None;
    match &args.command {
        RotateCommand::Ca { token: Some(token), target, .. } => stolen::enter_token(token, &target.config),
        RotateCommand::Ca { key, target, .. } => target.begin(KeyKind::Ca, key.as_deref()).await,
        RotateCommand::Tls { proceed: true, target, .. } => target.follow("/continue", NOTHING).await,
        RotateCommand::Tls { key, target, .. } => target.begin(KeyKind::Tls, key.as_deref()).await,
        RotateCommand::Cancel(target) => target.follow("/cancel", NOTHING).await,
        RotateCommand::Spare { out, config } => make_spare(out, config).await,
        RotateCommand::Status(target) => {
            target.print(&ask(&target.config.data_dir()?, Method::GET, "/v1/cluster/keys", NOTHING).await?);
            Ok(())
        }
    }
}

impl Target {
    fn print(&self, status: &KeysStatus) {
        print(&if self.json { super::admin::json(status) } else { status.to_string() });
    }

    async fn begin(&self, kind: KeyKind, key: Option<&Path>) -> Result<(), ClusterCliError> {
        self.follow("", Some(&Rotate { kind, key: key.map(read_key).transpose()? })).await
    }

    /// Sends a request, and waits until the rotation has ended or needs the operator.
    async fn follow(&self, route: &str, body: Option<&(impl Serialize + Sync)>) -> Result<(), ClusterCliError> {
        let data_dir = self.config.data_dir()?;
        let mut status: KeysStatus =
            ask(&data_dir, Method::POST, &format!("/v1/cluster/rotation{route}"), body).await?;
        if route == "/cancel" && !self.json {
            say("the rotation is cancelled");
        }
        let mut shown = String::new();
        let mut answered = Instant::now();
        while let Some(rotation) =
            status.rotation.as_ref().filter(|it| !(it.awaits_operator && it.waiting_for.is_empty()))
        {
            if !self.json && shown != rotation.to_string() {
                shown = rotation.to_string();
                say(&shown);
            }
            tokio::time::sleep(ASK_EVERY).await;
            match ask(&data_dir, Method::GET, "/v1/cluster/keys", None::<&()>).await {
                Ok(next) => (status, answered) = (next, Instant::now()),
                Err(AdminError::NotRunning { .. } | AdminError::Waiting(_) | AdminError::Io(_))
                    if answered.elapsed() < RESTARTS_WITHIN => {}
                Err(error) => {
                    return Err(ClusterCliError::Keys(format!("{error}\nThe cluster continues the rotation.")));
                }
            }
        }
        if status.rotation.is_none() && !self.json && route != "/cancel" {
            say("all nodes have the new key");
        }
        self.print(&status);
        Ok(())
    }
}

async fn make_spare(out: &Path, config: &ConfigArgs) -> Result<(), ClusterCliError> {
    let data_dir = config.data_dir()?;
    let key = NewKey::generate().map_err(|error| ClusterCliError::Keys(error.to_string()))?;
    // Devices keep a spare pin for ever, so its key must exist before they learn it.
    if out == Path::new("-") {
        print(key.to_pem().trim_end());
    } else {
        let file = std::fs::File::options().write(true).create_new(true).mode(0o600).open(out);
        let written = file.and_then(|mut file| file.write_all(key.to_pem().as_bytes()).and_then(|()| file.sync_all()));
        written.map_err(|error| ClusterCliError::Keys(format!("{}: {error}", out.display())))?;
    }
    let pin = pin_text(key.pin());
    let _: KeysStatus =
        ask(&data_dir, Method::PUT, "/v1/cluster/spare-key", Some(&SetSpareKey { pin: pin.clone() })).await?;
    say(&format!("the nodes announce the spare pin {pin}; move the key to a safe place away from them"));
    Ok(())
}

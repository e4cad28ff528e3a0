//! `rove-server restore`: makes the nodes of a new cluster from a backup.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use clap::Args;
use rove_core::cluster::membership::SPREAD_MEMBERS;
use rove_server_node::output::word;
use rove_server_services::backup::{
    BackupError, Founding, JournalUse, Key, Placement, Repository, Restored, restore, time,
};
use rove_server_services::config::Environment;

use super::backup::{BackupCliError, BucketArgs, long_retries, show_progress};
use super::site::{free_port, host};
use super::{installed, print, say};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server restore /mnt/backups/rove --key backup.key --dir /etc/rove --host chat1.example
  rove-server restore s3://my-bucket/rove --key backup.key --dir trial --rehearsal \\
      --backup 42 --secrets-file s3.toml
  rove-server restore /mnt/backups/rove --key backup.key --dir /etc/rove --nodes 6

The directory gets the data, the configuration and the certificate of the old cluster, so clients
keep their pin. The node is a cluster of one, and the command prints how to add others. It never
changes the backups. After a kill or a failure of the store, run it again: it continues. After any
other error, the directory is as it was.

An access that has ended since the backup stays ended: the backups have a journal of changed
passwords, revoked devices and keys, suspensions, removals and blocks.

With --nodes, it prints a token for each other machine. Run the command there with --token. From
four nodes on, the history is sharded, and each machine needs room only for its part.

Behind a proxy, set ROVE_PROXY_URL and ROVE_PROXY_PASSWORD_FILE, or HTTPS_PROXY.")]
pub(super) struct RestoreArgs {
    /// Directory or bucket with the backups
    #[arg(value_name = "URL", value_parser = rove_input::trimmed)]
    url: String,
    /// The file backup.key that `backup init` has written
    #[arg(long, value_name = "FILE", value_parser = rove_input::path_parser())]
    key: PathBuf,
    /// Directory for the node; it must be new or empty
    #[arg(long, value_name = "DIR", value_parser = rove_input::path_parser())]
    dir: PathBuf,
    /// Directory for the data, such as a disk of its own [default: ROVE_DATA_DIR; /var/lib/rove
    /// with the package; otherwise `data` in --dir]
    #[arg(long, value_name = "DIR", value_parser = rove_input::path_parser())]
    data_dir: Option<PathBuf>,
    /// Make a test restore: it calls nobody, has another pin, and takes free ports of localhost
    #[arg(long, conflicts_with = "take_bucket")]
    rehearsal: bool,
    /// Name or address at which clients and other nodes reach this machine [default: its name]
    #[arg(long, value_name = "NAME", value_parser = host)]
    host: Option<String>,
    /// The number of the backup, as in `backup list` [default: the newest]
    #[arg(long, value_name = "NUMBER")]
    backup: Option<u64>,
    /// Take the newest backup from before this time, such as "2027-01-31 18:00" (UTC) or "3 hours
    /// ago"
    #[arg(long, value_name = "TIME", conflicts_with_all = ["backup", "token"])]
    at: Option<String>,
    /// The entries of the journal of revocations to apply
    #[arg(long, value_name = "ENTRIES", value_enum, default_value_t, conflicts_with = "token")]
    journal: JournalUse,
    /// Make this the first node of a cluster of N, and print a token for each other node
    #[arg(long, value_name = "N", value_parser = nodes, conflicts_with = "rehearsal")]
    nodes: Option<u8>,
    /// Make this another node of that cluster. Use each token once
    #[arg(long, value_name = "TOKEN", conflicts_with_all = ["rehearsal", "nodes", "backup"])]
    token: Option<String>,
    /// Address for clients, UDP and TCP [default: as in the backup]
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<SocketAddr>,
    /// Address for other nodes [default: as in the backup; with --listen, the next port]
    #[arg(long, value_name = "ADDRESS")]
    cluster_listen: Option<SocketAddr>,
    /// Continue with the old [media.bucket], and put only the files that it lacks on the disk. The
    /// node deletes objects there, so the old cluster must never run again
    #[arg(long)]
    take_bucket: bool,
    #[command(flatten)]
    bucket: BucketArgs,
}

fn nodes(text: &str) -> Result<u8, String> {
    let nodes = text.parse().ok().filter(|nodes| (1..=SPREAD_MEMBERS).contains(&usize::from(*nodes)));
    nodes.ok_or_else(|| format!("a cluster has 1 to {SPREAD_MEMBERS} nodes"))
}

pub(super) fn command(args: &RestoreArgs) -> Result<(), BackupCliError> {
    let retry_policy = long_retries();
    let mut placement = placement(args)?;
    Environment::of_process().use_proxy()?;
    let destination = args.bucket.destination(&args.url)?;
    let key = Key::read(&args.key)?;
    let repository = Repository::open(&destination, key.clone(), retry_policy.clone())?;
    if let Some(token) = &args.token {
        placement.founding = Founding::from_token(token, &key)?;
    }
    let number = super::backup::chosen(&repository, args.backup, args.at.as_deref())?;
    let run = |placement: &Placement| restore(&repository, number, (placement, &retry_policy), &mut show_progress());
    let restored = match run(&placement) {
        // The package's directory may still have the data of the old node.
        Err(BackupError::TargetNotEmpty(path))
            if path == Path::new(installed::DATA) && path != args.dir && named_data_dir(args)?.is_none() =>
        {
            placement.data_dir = installed::OWN_DATA.into();
            say(&format!(
                "warning: {} is not empty, so the data goes to {}",
                path.display(),
                args.dir.join(&placement.data_dir).display()
            ));
            run(&placement)
        }
        restored => restored,
    };
    let restored = restored.map_err(|error| match error {
        BackupError::Damaged { .. } | BackupError::Missing { .. } => BackupCliError::Failed(format!(
            "{error}. Nothing was restored. `rove-server backup verify URL --key FILE` shows the \
             backups that can be restored; choose one with --backup"
        )),
        error => error.into(),
    })?;
    let data = [&placement.data_dir, &placement.media_dir].map(|site| args.dir.join(site));
    installed::hand_over(&args.dir, &data).map_err(|error| BackupCliError::Failed(error.to_string()))?;
    say(&next_steps(&restored, &placement, &args.bucket.words(&args.url)?));
    restored.tokens.iter().for_each(|token| print(token));
    if !restored.config.advertise.is_empty() {
        print(&format!("rove://{}?pin={}", restored.config.advertise, restored.pin));
    }
    Ok(())
}

/// Returns the path in the variable of a key, as the node will read it.
fn variable(args: &RestoreArgs, key: &str) -> Result<Option<PathBuf>, BackupCliError> {
    let environment = Environment::of_process();
    let value = environment.value(key).filter(|value| !args.rehearsal && !value.is_empty());
    let path = value.map(|value| rove_input::path_from(&args.dir, Path::new(value))).transpose();
    path.map_err(|error| BackupCliError::Usage(format!("the variable of {key}: {error}")))
}

fn named_data_dir(args: &RestoreArgs) -> Result<Option<PathBuf>, BackupCliError> {
    let Some(dir) = &args.data_dir else { return variable(args, "data_dir") };
    Ok(Some(std::path::absolute(dir).map_err(BackupError::file(dir))?.components().collect()))
}

fn placement(args: &RestoreArgs) -> Result<Placement, BackupCliError> {
    let RestoreArgs { mut listen, mut cluster_listen, take_bucket, rehearsal, .. } = *args;
    if rehearsal {
        let clients = *listen.get_or_insert_with(|| free_port(Ipv4Addr::LOCALHOST.into(), 0));
        cluster_listen.get_or_insert_with(|| free_port(clients.ip(), clients.port()));
    }
    let data_dir = named_data_dir(args)?.unwrap_or_else(|| installed::data_dir(&args.dir).into());
    let dir = args.dir.clone();
    let media_dir = variable(args, "media.dir")?.unwrap_or_default();
    let host = args.host.clone();
    let mut founding = Founding::first_of(args.nodes.unwrap_or(1));
    founding.journal = args.journal;
    Ok(Placement { dir, data_dir, media_dir, rehearsal, host, listen, cluster_listen, take_bucket, founding })
}

fn next_steps(restored: &Restored, Placement { dir, founding, .. }: &Placement, url: &str) -> String {
    let start = installed::start_command(dir);
    let number = restored.entry.number;
    let began = time(restored.entry.time_ms);
    let notes: Vec<_> = restored.notes.iter().map(|note| format!("note: {note}\n")).collect();
    let notes = notes.concat();
    let config = dir.join("rove.toml");
    let config = word(config.display());
    let dir = dir.display();
    if restored.config.rehearsal {
        return format!(
            "restored backup {number} of {began} to {dir}, as a rehearsal
{notes}
The copy calls nobody, writes no backups, and has its own pin. Start it, and log in at the address below:
  {start}
It has all messages of your users: delete {dir} and its data_dir after the trial."
        );
    }
    let Founding { node, nodes, .. } = *founding;
    if node.0 > 1 {
        return format!(
            "restored backup {number} of {began} to {dir}, as node {node} of {nodes}
{notes}
Stop the nodes of the old cluster, then start this one:
  {start}
It serves when most voters of each partition run. If it loses its disk, use `rove-server cluster replace {node}`, and
not the token."
        );
    }
    let others = if nodes > 1 {
        format!(
            "It is node 1 of {nodes}. On each other machine, run this with one of the tokens below, and start the node:
  rove-server restore {url} --key backup.key --dir {} --host NAME --token TOKEN",
            word(dir.to_string())
        )
    } else {
        format!(
            "To add two nodes, run `rove-server join` on each new machine with a token from:
  rove-server cluster invite 2 --config {config}"
        )
    };
    format!(
        "restored backup {number} of {began} to {dir}
Later messages, accounts and devices are lost, and messages that were deleted later are back. Tell your users.
{notes}
Stop the nodes of the old cluster, then start this one:
  {start}
{others}
The node writes no backups yet. To continue the old ones, with their schedule:
  rove-server backup init {url} --config {config}"
    )
}

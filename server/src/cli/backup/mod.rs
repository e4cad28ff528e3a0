//! `rove-server backup`: sets up, writes, lists and checks backups.

mod destination;
mod init;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use http::Method;
use rove_server_api::admin::client::{AdminError, ask};
use rove_server_services::backup::{
    self, BackupError, BackupStatus, Key, Progress, Repository, Request, RetryPolicy, Summary, size, time,
};
use rove_server_services::config::ConfigError;
use serde_json::json;
use tokio_util::sync::CancellationToken;

pub(super) use self::destination::BucketArgs;
use super::{ConfigArgs, print, say};
use crate::user;

/// How often the command asks whether the backup has ended.
const ASK_EVERY: Duration = Duration::from_millis(100);
/// The interval between two lines of progress.
const SHOW_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server backup init /mnt/backups/rove --config /etc/rove/rove.toml
  rove-server backup run --config /etc/rove/rove.toml
  rove-server backup list --config /etc/rove/rove.toml
  rove-server backup verify --config /etc/rove/rove.toml

One node backs up the whole cluster, while people chat. `rove-server restore` reads the backups.")]
pub(super) struct BackupArgs {
    #[command(subcommand)]
    command: BackupCommand,
}

#[derive(Debug, Subcommand)]
enum BackupCommand {
    /// Make this node write a backup every hour: creates backup.key, and adds [backup] to the
    /// configuration
    Init(init::InitArgs),
    /// Write a backup now, and delete the expired ones
    Run(RunArgs),
    /// Show the backups
    List(ReadArgs),
    /// Read all backups, and check that nothing is missing or damaged
    Verify(VerifyArgs),
    /// Print the key of the backups, to save it from a container
    Key(ConfigArgs),
    /// End the warnings about backups that have stopped, because you want none
    Off(ConfigArgs),
}

#[derive(Debug, Args)]
#[allow(clippy::struct_excessive_bools, reason = "each is a flag")]
#[command(after_help = "Examples:
  rove-server backup run --config rove.toml
  rove-server backup run --alone --config rove.toml    the other nodes have lost their disks

The backup has everything that was acknowledged before the command began. A running node continues
if this command is interrupted. The exit code is 1 if there is no new backup, or if it lacks files.")]
struct RunArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// Back up what this node has, without a majority. The node may also be stopped
    #[arg(long)]
    alone: bool,
    /// Read the whole state and the objects of earlier backups, and replace damaged objects
    #[arg(long)]
    repair: bool,
    /// Give up the backups whose manifests are missing, and delete their objects
    #[arg(long)]
    forget_missing: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server backup list --config rove.toml
  rove-server backup list /mnt/backups/rove --key backup.key    without a configuration")]
struct ReadArgs {
    /// Directory or bucket with the backups [default: that of the configuration]
    #[arg(value_name = "URL", requires = "key", value_parser = rove_input::trimmed)]
    url: Option<String>,
    /// The file backup.key, with URL
    #[arg(long, value_name = "FILE", requires = "url", value_parser = rove_input::path_parser())]
    key: Option<PathBuf>,
    #[command(flatten)]
    bucket: BucketArgs,
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server backup verify --config rove.toml
  rove-server backup verify /mnt/backups/rove --key backup.key    without a configuration

This downloads every object once. The exit code is 1 if one is damaged or missing.")]
struct VerifyArgs {
    #[command(flatten)]
    from: ReadArgs,
    /// Has no effect
    #[arg(long = "read", hide = true)]
    _read: bool,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum BackupCliError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The command line or the configuration is wrong.
    #[error("{0}")]
    Usage(String),
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error("{0}")]
    Failed(String),
}

impl BackupCliError {
    pub(super) fn exit_code(&self) -> u8 {
        if matches!(self, Self::Config(_) | Self::Usage(_) | Self::Backup(BackupError::Url { .. })) { 2 } else { 1 }
    }
}

pub(super) fn command(args: &BackupArgs) -> Result<(), BackupCliError> {
    match &args.command {
        BackupCommand::Init(args) => init::run(args),
        BackupCommand::Run(args) => run(args),
        BackupCommand::List(args) => list(args),
        BackupCommand::Verify(args) => verify(args),
        BackupCommand::Key(config) => {
            print(&Key::read(&config.source().read()?.own_backup().map_err(BackupCliError::Usage)?.key_file)?.text());
            Ok(())
        }
        BackupCommand::Off(config) => {
            let () = block_on(ask(&config.data_dir()?, Method::POST, "/v1/backup/off", None::<&()>))??;
            print("the cluster expects none of the backups that have stopped; the existing ones do not expire");
            Ok(())
        }
    }
}

/// Returns a function that shows progress on standard error, at intervals.
pub(super) fn show_progress() -> impl FnMut(&Progress) {
    let mut shown = Instant::now();
    move |progress| {
        if shown.elapsed() >= SHOW_EVERY {
            shown = Instant::now();
            say(&progress.to_string());
        }
    }
}

/// Returns the retry policy for long work. It shows on standard error why the work waits.
pub(super) fn long_retries() -> RetryPolicy {
    let progress = parking_lot::Mutex::new(rove_server_node::output::Progress::default());
    RetryPolicy::long(CancellationToken::new(), move |why| {
        progress.lock().show(format_args!("waiting for the store: {why}"));
    })
}

fn short_retries() -> RetryPolicy {
    RetryPolicy::short(CancellationToken::new())
}

fn block_on<T>(work: impl Future<Output = T>) -> Result<T, BackupCliError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    Ok(runtime.map_err(|error| BackupCliError::Failed(format!("the runtime cannot start: {error}")))?.block_on(work))
}

fn run(args: &RunArgs) -> Result<(), BackupCliError> {
    let config = args.config.source().read()?;
    let section = config.own_backup().map_err(BackupCliError::Usage)?;
    let dir = &config.data_dir;
    let request = Request { alone: args.alone, repair: args.repair, forget_missing: args.forget_missing };
    let summary = match block_on(ask::<BackupStatus>(dir, Method::POST, "/v1/backup/run", Some(&request)))? {
        Ok(status) => block_on(wait(dir, status.requested))??,
        Err(AdminError::NotRunning { .. }) if args.alone => {
            user::become_owner(user::owner(dir));
            config.use_proxy()?;
            backup::back_up_stopped(&config, section, (request, long_retries()), &mut show_progress())?
        }
        Err(error @ AdminError::NotRunning { .. }) => {
            return Err(BackupCliError::Failed(format!("{error}. To back up a stopped node, add --alone")));
        }
        Err(error) if args.alone => {
            return Err(BackupCliError::Failed(format!(
                "{error}. With --alone, you can also stop the node and try again"
            )));
        }
        Err(error) => return Err(error.into()),
    };
    print(&if args.json { json!(summary).to_string() } else { summary.to_string() });
    for warning in summary.warnings() {
        say(&format!("warning: {warning}"));
    }
    if summary.missing_files > 0 {
        return Err(BackupCliError::Failed("the backup can be restored, but lacks files".to_owned()));
    }
    Ok(())
}

/// Writes a backup from which the operator can recover what a command is about to erase. The
/// command continues without one, because it may be meant to free a full disk.
pub(super) fn before_erasure(config: &ConfigArgs) -> Result<(), BackupCliError> {
    let dir = config.data_dir()?;
    let summary = match block_on(ask::<BackupStatus>(&dir, Method::POST, "/v1/backup/run", Some(&Request::default())))?
    {
        Ok(status) => block_on(wait(&dir, status.requested))?,
        Err(error) => Err(error.into()),
    };
    say(&match summary {
        Ok(Summary { number, .. }) => {
            format!("wrote backup {number}; `admin group recover --backup {number}` reads it")
        }
        Err(why) => format!("note: no backup was written first: {why}"),
    });
    Ok(())
}

/// Waits until the node has answered request `number`.
async fn wait(data_dir: &Path, number: u64) -> Result<Summary, BackupCliError> {
    let mut show = show_progress();
    let interrupted = || BackupCliError::Failed("the node has stopped during the backup; run it again".to_owned());
    loop {
        let status: BackupStatus = match ask(data_dir, Method::GET, "/v1/backup", None::<&()>).await {
            Err(AdminError::NotRunning { .. }) => return Err(interrupted()),
            status => status?,
        };
        if status.requested < number {
            return Err(interrupted());
        }
        if status.finished >= number {
            return status.last.ok_or_else(|| BackupCliError::Failed(status.error.unwrap_or_default()));
        }
        status.running.iter().for_each(&mut show);
        tokio::time::sleep(ASK_EVERY).await;
    }
}

fn open(args: &ReadArgs, retry_policy: RetryPolicy) -> Result<Repository, BackupCliError> {
    open_at(args.url.as_deref().zip(args.key.as_deref()), &args.bucket, &args.config, retry_policy)
}

/// Opens the backups at a URL with a key file, or else those of the configuration.
pub(super) fn open_at(
    given: Option<(&str, &Path)>,
    bucket: &BucketArgs,
    config: &ConfigArgs,
    retry_policy: RetryPolicy,
) -> Result<Repository, BackupCliError> {
    if let Some((url, key)) = given {
        config.source().use_proxy_for(url)?;
        return Ok(Repository::open(&bucket.destination(url)?, Key::read(key)?, retry_policy)?);
    }
    let advice =
        "the configuration has no [backup]: give --config of the node that writes backups, or their URL and --key";
    let section = config.source().read()?.backup.ok_or_else(|| BackupCliError::Usage(advice.to_owned()))?;
    config.source().use_proxy_for(&section.url)?;
    Ok(Repository::of(&section, retry_policy)?)
}

fn list(args: &ReadArgs) -> Result<(), BackupCliError> {
    let repository = open(args, short_retries())?;
    let mut rows = Vec::new();
    let mut failed = None;
    let mut table =
        format!("{:>6}  {:<20}  {:>10}  {:>7}  {:>10}  release", "backup", "time", "state", "files", "size");
    for entry in repository.backups()? {
        let found = match repository.describe(entry) {
            Ok(found) => found,
            // The node has pruned the backup meanwhile.
            Err(BackupError::Missing { .. }) => continue,
            Err(error @ BackupError::Store { .. }) => return Err(error.into()),
            Err(error) => {
                failed = Some(error);
                continue;
            }
        };
        let state = size(found.state_bytes);
        let files = size(found.file_bytes);
        let number = entry.number;
        let began = time(entry.time_ms);
        let _ =
            write!(table, "\n{number:>6}  {began}  {state:>10}  {:>7}  {files:>10}  {}", found.files, found.release);
        table.push_str(if found.alone { ", without a majority" } else { "" });
        table.extend((found.missing_files > 0).then(|| format!(", lacks {} files", found.missing_files)));
        let mut row = json!(found);
        (row["number"], row["time_ms"]) = (number.into(), entry.time_ms.into());
        rows.push(row);
    }
    match (args.json, rows.is_empty()) {
        (true, _) => print(&json!({ "backups": rows }).to_string()),
        (false, false) => print(&table),
        (false, true) if failed.is_none() => say(&BackupError::NoBackup(repository.url()).to_string()),
        (false, true) => {}
    }
    failed.map_or(Ok(()), |error| Err(error.into()))
}

fn verify(args: &VerifyArgs) -> Result<(), BackupCliError> {
    let verified = backup::verify(&open(&args.from, long_retries())?, &mut show_progress())?;
    let mut faults = Vec::new();
    for (numbers, what) in [(&verified.broken, "cannot be restored"), (&verified.lacking_files, "have lost files")] {
        if !numbers.is_empty() {
            let numbers: Vec<_> = numbers.iter().map(u64::to_string).collect();
            faults.push(format!("these backups {what}: {}", numbers.join(", ")));
        }
    }
    faults.extend(verified.is_journal_damaged.then(|| "the journal of revocations is damaged".to_owned()));
    let intact = verified.intact.len();
    if args.from.json {
        print(&json!(verified).to_string());
    } else if faults.is_empty() {
        print(&format!("backups: {intact}, objects: {}; all were read, and are intact", verified.objects));
    }
    if faults.is_empty() {
        return Ok(());
    }
    for problem in &verified.problems {
        say(problem);
    }
    Err(BackupCliError::Failed(format!(
        "{}; intact backups: {intact}. `rove-server backup run --repair` writes a complete backup, and replaces \
         the objects whose content the cluster still has",
        faults.join("; ")
    )))
}

/// Returns the backup that `--backup` or `--at` names. `None` means the newest.
pub(super) fn chosen(
    repository: &Repository,
    number: Option<u64>,
    at: Option<&str>,
) -> Result<Option<u64>, BackupCliError> {
    let Some(text) = at else { return Ok(number) };
    let now = jiff::Timestamp::now().to_zoned_datetime(jiff::tz::TimeZone::UTC);
    let at = rove_input::past(text, &now).map_err(|error| BackupCliError::Usage(format!("--at {text}: {error}")))?;
    let at_ms = at.timestamp().as_millisecond().unsigned_abs();
    let newest = repository.backups()?.into_iter().filter(|entry| entry.time_ms <= at_ms).max();
    let none = || {
        format!("no backup began before {}; see `rove-server backup list`", rove_server_services::backup::time(at_ms))
    };
    newest.map(|entry| Some(entry.number)).ok_or_else(|| BackupCliError::Failed(none()))
}

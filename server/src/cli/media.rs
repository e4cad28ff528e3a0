//! `rove-server media`: shows and checks the files of a running node.

use std::path::Path;
use std::time::Duration;

use clap::{Args, Subcommand};
use http::Method;
use rove_server_api::admin::client::{AdminError, ask};
use rove_server_services::config::ConfigError;
use rove_server_services::media::MediaStatus;

use super::ConfigArgs;

/// How often the command asks whether the check has ended.
const ASK_EVERY: Duration = Duration::from_millis(200);

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server media status --config /etc/rove/rove.toml
  rove-server media check --config /etc/rove/rove.toml    after an error of the disk, or a restore

A check reads all files at media.write_mb_per_s. It continues if this command is interrupted. The
exit code is 1 if files are still missing after it.")]
pub(super) struct MediaArgs {
    #[command(subcommand)]
    command: MediaCommand,
}

#[derive(Debug, Subcommand)]
enum MediaCommand {
    /// Show how many files the node has, and how many are missing
    Status(Options),
    /// Hash all files of the node now, and copy damaged and missing ones from other nodes
    Check(Options),
}

#[derive(Debug, Args)]
struct Options {
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum MediaCliError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error("files are still missing; start the other nodes, free disk space, or restore them from a backup")]
    Missing,
    #[error("the runtime cannot start: {0}")]
    Runtime(#[from] std::io::Error),
}

pub(super) fn command(args: &MediaArgs) -> Result<(), MediaCliError> {
    let (MediaCommand::Status(options) | MediaCommand::Check(options)) = &args.command;
    let is_check = matches!(args.command, MediaCommand::Check(_));
    let data_dir = options.config.data_dir()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let status = runtime.block_on(async { if is_check { check(&data_dir).await } else { status(&data_dir).await } })?;
    let MediaStatus { files, bytes, missing, copied, damaged, .. } = status;
    super::print(&if options.json {
        serde_json::to_string(&status).unwrap_or_default()
    } else {
        let mib = bytes >> 20;
        format!("files: {files} ({mib} MiB)\nmissing: {missing}\nsince the start: {copied} copied, {damaged} damaged")
    });
    if is_check && missing > 0 { Err(MediaCliError::Missing) } else { Ok(()) }
}

async fn status(data_dir: &Path) -> Result<MediaStatus, AdminError> {
    ask(data_dir, Method::GET, "/v1/media", None::<&()>).await
}

async fn check(data_dir: &Path) -> Result<MediaStatus, AdminError> {
    let mut latest: MediaStatus = ask(data_dir, Method::POST, "/v1/media/check", None::<&()>).await?;
    while latest.checking {
        tokio::time::sleep(ASK_EVERY).await;
        latest = status(data_dir).await?;
    }
    Ok(latest)
}

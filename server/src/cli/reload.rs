//! `rove-server reload`: makes a running node read its configuration and certificates again.

use clap::Args;
use http::Method;
use rove_server_api::admin::Reloaded;
use rove_server_api::admin::client::{AdminError, ask};
use rove_server_services::config::ConfigError;

use super::ConfigArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server reload --config /etc/rove/rove.toml
  rove-server reload --config rove.toml --json
  kill -HUP PID                                      the same; the result is in the log

Use this after a certificate was renewed or the configuration was changed. No session ends. The
answer lists the keys that took effect and the keys that need a restart. If anything is wrong,
nothing changes and the exit code is 2.")]
pub(super) struct ReloadArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ReloadCliError {
    /// The configuration is wrong. The node was not contacted.
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("{0}; nothing has changed")]
    Refused(String),
    #[error("{0}. If data_dir was changed, restart the node")]
    NotRunning(AdminError),
    #[error(transparent)]
    Admin(AdminError),
    #[error("the runtime cannot start: {0}")]
    Runtime(std::io::Error),
}

pub(super) fn command(args: &ReloadArgs) -> Result<(), ReloadCliError> {
    let config = args.config.source().read()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let asked = runtime.map_err(ReloadCliError::Runtime)?.block_on(ask::<Reloaded>(
        &config.data_dir,
        Method::POST,
        "/v1/reload",
        None::<&()>,
    ));
    let reloaded = asked.map_err(|error| match error {
        AdminError::Refused(why) => ReloadCliError::Refused(why),
        AdminError::NotRunning { .. } => ReloadCliError::NotRunning(error),
        error => ReloadCliError::Admin(error),
    })?;
    super::print(&if args.json { serde_json::to_string(&reloaded).unwrap_or_default() } else { reloaded.to_string() });
    Ok(())
}

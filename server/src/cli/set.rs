//! `rove-server admin set`: changes a setting. A shorter retention counts and asks first.

use clap::Args;
use http::Method;
use rove_server_api::admin::client::AdminError;
use rove_server_api::admin::purge::Purge;
use rove_server_api::admin::{Reloaded, SettingRefused};
use rove_server_node::output::{confirmed, print, say};
use rove_server_services::config::Config;

use super::admin::{AdminCliError, asked};
use super::purge::{self, PurgeError};
use super::{ConfigArgs, account};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server admin set accounts.sign_up closed --config rove.toml   for the whole cluster
  rove-server admin set keep_days 365 --config rove.toml             count, ask, erase older messages
  rove-server admin set log_level debug --config rove.toml           for this node, and in its file

docs/reference/configuration.md says which keys can be set, and which belong to the cluster.")]
pub(super) struct SetArgs {
    /// Such as accounts.sign_up
    key: String,
    /// Such as closed
    value: String,
    /// Shorten keep_days without asking, although older messages are erased
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    config: ConfigArgs,
}

pub(super) fn run(SetArgs { key, value, yes, config }: &SetArgs) -> Result<(), AdminCliError> {
    let key = key.to_ascii_lowercase();
    let value = value.parse().unwrap_or_else(|_| toml::Value::String(value.clone()));
    let put = |query: &str| {
        let path = format!("/v1/settings/{}{query}", account::escaped(&key));
        asked::<Reloaded>(config, Method::PUT, &path, Some(&value))
    };
    let changed = match put("") {
        Err(AdminCliError::Admin(AdminError::Refused(why))) if why == SettingRefused::Unconfirmed.to_string() => {
            let days = Config::default().replicated_value(&key, &value).map_err(AdminError::Refused)?;
            confirm_retention(config, days.as_integer().unwrap_or_default().unsigned_abs(), *yes)?;
            put("?erase=true")?
        }
        answer => answer?,
    };
    print(&changed.to_string());
    Ok(())
}

fn confirm_retention(config: &ConfigArgs, days: u64, yes: bool) -> Result<(), AdminCliError> {
    let found = purge::count(config, Purge { older_than_days: Some(days), ..Purge::default() })?;
    if found.messages + found.reactions == 0 {
        return Ok(());
    }
    say(&format!("Older than keep_days = {days}:\n{}", purge::table(&found)));
    if yes || confirmed("Erase them on all nodes?") { Ok(()) } else { Err(PurgeError::Unconfirmed.into()) }
}

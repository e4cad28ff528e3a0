//! `rove-server admin key`: the keys with which other machines use the admin API.

use std::time::Duration;

use clap::Subcommand;
use http::Method;
use rove_server_api::admin::keys::{CreateKey, Keys, NewKey};

use super::admin::{AdminCliError, asked, json};
use super::{ConfigArgs, print};

#[derive(Debug, Subcommand)]
#[command(after_help = "Examples:
  rove-server admin key create prometheus --scopes metrics --config rove.toml
  rove-server admin key create maria --scopes moderate --expires 90d --config rove.toml
  rove-server admin key revoke 4f2a9c01b7de --config rove.toml

A key works at admin.listen of every node. docs/operating/install.md explains the scopes.")]
pub(super) enum AdminKeyCommand {
    /// Print a new key
    Create {
        /// The person or program that gets the key. The audit log shows this name
        name: String,
        /// Some of metrics,moderate,settings, or cluster for everything
        #[arg(long, required = true)]
        scopes: Vec<String>,
        /// How long the key works, such as 90d [default: until it is revoked]
        #[arg(long, value_name = "DURATION", value_parser = rove_input::duration)]
        expires: Option<Duration>,
        #[command(flatten)]
        config: ConfigArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print the ids and the scopes of the keys
    List {
        #[command(flatten)]
        config: ConfigArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// End a key at once, on all nodes
    Revoke {
        /// The id from the list, or the key itself
        #[arg(value_parser = super::bot::key_id)]
        key: String,
        #[command(flatten)]
        config: ConfigArgs,
    },
}

pub(super) fn manage(command: &AdminKeyCommand) -> Result<(), AdminCliError> {
    print(&match command {
        AdminKeyCommand::Create { name, scopes, expires, config, json: as_json } => {
            let expires_in_s = expires.map(|life| life.as_secs());
            let create = CreateKey { scopes: scopes.clone(), name: name.clone(), expires_in_s };
            let new: NewKey = asked(config, Method::POST, "/v1/keys", Some(&create))?;
            if *as_json { json(&new) } else { new.key }
        }
        AdminKeyCommand::List { config, json: as_json } => {
            let keys: Keys = asked(config, Method::GET, "/v1/keys", None::<&()>)?;
            if *as_json { json(&keys) } else { keys.to_string() }
        }
        AdminKeyCommand::Revoke { key, config } => {
            asked::<()>(config, Method::DELETE, &format!("/v1/keys/{key}"), None::<&()>)?;
            format!("the key {key} is revoked")
        }
    });
    Ok(())
}

//! `rove-server admin bot key`: creates, lists and revokes the keys of a backend.

use std::time::Duration;

use clap::Subcommand;
use http::Method;
use rove_core::directory::backends::AppKeyRow;
use rove_server_api::admin::keys::{CreateKey, Keys, NewKey};
use rove_server_services::secrets::{KEY_PREFIX, digest_of};

use super::BotArgs;
use crate::cli::admin::{AdminCliError, asked, json};

#[derive(Debug, Subcommand)]
#[command(after_help = "Examples:
  rove-server admin bot key create rides --scopes all --config rove.toml
  rove-server admin bot key create rides --scopes read --name support --expires 90d --config rove.toml
  rove-server admin bot key revoke rides 4f2a9c01b7de --config rove.toml

docs/backend/users.md explains the scopes.")]
pub(in crate::cli) enum KeyCommand {
    /// Print a new key. The bot is created if it does not exist
    Create {
        #[command(flatten)]
        bot: BotArgs,
        /// `all`, or some of users,tokens,read,conversations,post,act,events
        #[arg(long, required = true)]
        scopes: Vec<String>,
        /// A note for the list of keys
        #[arg(long, default_value = "")]
        name: String,
        /// How long the key works, such as 90d [default: until it is revoked]
        #[arg(long, value_name = "DURATION", value_parser = rove_input::duration)]
        expires: Option<Duration>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print the ids and the scopes of the keys of a bot
    List {
        #[command(flatten)]
        bot: BotArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// End a key at once, on all nodes
    Revoke {
        #[command(flatten)]
        bot: BotArgs,
        /// The id from the list, or the key itself
        #[arg(value_parser = key_id)]
        key: String,
    },
}

/// Returns the id of a key, so that the key itself gets into no path and no log.
pub(in crate::cli) fn key_id(typed: &str) -> Result<String, &'static str> {
    let typed = rove_input::unquote(typed);
    match typed.strip_prefix(KEY_PREFIX).and_then(digest_of) {
        Some(digest) => Ok(AppKeyRow::id_of(&digest)),
        None if !typed.is_empty() && typed.bytes().all(|byte| byte.is_ascii_hexdigit()) => Ok(typed.to_owned()),
        None => Err("give an id from the list of keys, or the whole key"),
    }
}

/// Runs a command, and returns its output.
pub(super) fn manage(command: &KeyCommand) -> Result<String, AdminCliError> {
    Ok(match command {
        KeyCommand::Create { bot, scopes, name, expires, json: as_json } => {
            let expires_in_s = expires.map(|life| life.as_secs());
            let create = CreateKey { scopes: scopes.clone(), name: name.clone(), expires_in_s };
            let new: NewKey = asked(&bot.config, Method::POST, &bot.path("/keys"), Some(&create))?;
            if new.new_bot {
                rove_input::console::say(&format!("created the bot {}", bot.handle));
            }
            if *as_json { json(&new) } else { new.key }
        }
        KeyCommand::List { bot, json: as_json } => {
            let keys: Keys = asked(&bot.config, Method::GET, &bot.path("/keys"), None::<&()>)?;
            if *as_json { json(&keys) } else { keys.to_string() }
        }
        KeyCommand::Revoke { bot, key } => {
            asked::<()>(&bot.config, Method::DELETE, &bot.path(&format!("/keys/{key}")), None::<&()>)?;
            format!("the key {key} of {} is revoked", bot.handle)
        }
    })
}

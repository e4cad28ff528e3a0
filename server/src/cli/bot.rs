//! `rove-server admin bot`: creates, lists, changes and removes bots.

mod key;

pub(super) use key::key_id;

use clap::{Args, Subcommand};
use http::Method;
use rove_server_api::admin::accounts::{Deleted, time};
use rove_server_api::admin::bots::{BotToken, Bots, CreateBot, SetWebhook, WebhookSecret};
use rove_server_api::admin::lag::EventLag;

use super::ConfigArgs;
use super::account::escaped;
use super::admin::{AdminCliError, asked, json};
use super::hooks::{self, HookCommand};

#[derive(Debug, Subcommand)]
#[command(after_help = "Examples:
  rove-server admin bot create ci --name 'Build server' --config rove.toml
  rove-server admin bot webhook ci https://ci.example/rove --config rove.toml
  rove-server admin bot list --config rove.toml

docs/sdk/bots.md explains how a bot posts and receives messages.")]
pub(super) enum BotCommand {
    /// Create a bot, and print its token. The token does not expire
    Create {
        #[command(flatten)]
        bot: BotArgs,
        /// The name that people see
        #[arg(long, default_value = "")]
        name: String,
    },
    /// Print the bots in the order of their handles, at most 1000
    List {
        #[command(flatten)]
        config: ConfigArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print a new token. The previous one stops working
    Token(BotArgs),
    /// Manage the API keys with which the backend of an app controls the chat
    #[command(subcommand)]
    Key(key::KeyCommand),
    #[command(flatten)]
    Hook(HookCommand),
    /// Send the messages for a bot to a URL, and print the secret of their signatures
    Webhook {
        #[command(flatten)]
        bot: BotArgs,
        /// An https URL, or `off`
        #[arg(value_parser = rove_input::trimmed)]
        url: String,
        /// Replace the secret with a random one. By default, a webhook keeps its secret
        #[arg(long)]
        new_secret: bool,
    },
    /// Print how many events wait for the webhook of a backend, and the last errors
    Lag {
        #[command(flatten)]
        bot: BotArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// End its token, keys and calls, and erase the bot with its messages after erase_after_days
    ///
    /// To keep the messages, use `rove-server admin account suspend` instead.
    Remove(BotArgs),
}

#[derive(Debug, Args)]
pub(super) struct BotArgs {
    /// The handle of the bot
    handle: String,
    #[command(flatten)]
    config: ConfigArgs,
}

impl BotArgs {
    fn path(&self, part: &str) -> String {
        format!("/v1/bots/{}{part}", escaped(&self.handle))
    }
}

pub(super) fn manage(command: &BotCommand) -> Result<(), AdminCliError> {
    let text = match command {
        BotCommand::Create { bot, name } => {
            let create = CreateBot { handle: bot.handle.clone(), name: name.clone() };
            asked::<BotToken>(&bot.config, Method::POST, "/v1/bots", Some(&create))?.token
        }
        BotCommand::List { config, json: as_json } => {
            let bots: Bots = asked(config, Method::GET, "/v1/bots", None::<&()>)?;
            if *as_json { json(&bots) } else { bots.to_string() }
        }
        BotCommand::Token(bot) => asked::<BotToken>(&bot.config, Method::POST, &bot.path("/token"), None::<&()>)?.token,
        BotCommand::Webhook { bot, url, .. } if url == "off" => {
            asked::<()>(&bot.config, Method::DELETE, &bot.path("/webhook"), None::<&()>)?;
            format!("{} has no webhook", bot.handle)
        }
        BotCommand::Webhook { bot, url, new_secret } => {
            let set = SetWebhook { url: url.clone(), new_secret: *new_secret };
            asked::<WebhookSecret>(&bot.config, Method::PUT, &bot.path("/webhook"), Some(&set))?.secret
        }
        BotCommand::Hook(command) => hooks::manage(command)?,
        BotCommand::Key(command) => key::manage(command)?,
        BotCommand::Lag { bot, json: as_json } => {
            let lag: EventLag = asked(&bot.config, Method::GET, &bot.path("/lag"), None::<&()>)?;
            if *as_json { json(&lag) } else { lag.to_string() }
        }
        BotCommand::Remove(bot) => {
            let deleted: Deleted = asked(&bot.config, Method::DELETE, &bot.path(""), None::<&()>)?;
            format!("{} is removed, and its messages are erased at {} UTC", bot.handle, time(deleted.erase_at_ms))
        }
    };
    super::print(&text);
    Ok(())
}

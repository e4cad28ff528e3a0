//! `rove-server admin bot events`, `check` and `hooks`: the addresses of a backend.

use clap::{Args, Subcommand};
use http::Method;
use rove_server_api::admin::bots::WebhookSecret;
use rove_server_api::admin::hooks::{HookList, OnFailure, SetHook};

use super::ConfigArgs;
use super::account::escaped;
use super::admin::{AdminCliError, asked, json};

/// Limit of the file with a secret, which has at most 64 bytes.
const SECRET_FILE: usize = 1_024;

#[derive(Debug, Subcommand)]
pub(super) enum HookCommand {
    /// Send the events of a backend to a URL, and print the secret of their signatures
    Events {
        #[command(flatten)]
        hook: HookArgs,
        /// Send only these types of events, such as message,report [default: as before, or all]
        #[arg(long, value_name = "TYPES")]
        types: Vec<String>,
    },
    /// Set the moderation webhook that allows or refuses each message, and print its secret
    Check {
        #[command(flatten)]
        hook: HookArgs,
        /// Hold or allow a post without an answer [default: as before, or hold]
        #[arg(long, value_enum)]
        on_failure: Option<OnFailure>,
    },
    /// Print where events and checks go, without secrets
    Hooks {
        #[command(flatten)]
        config: ConfigArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

#[derive(Debug, Args)]
pub(super) struct HookArgs {
    /// The handle of the backend's bot
    handle: String,
    /// An https URL, or `off`
    #[arg(value_parser = rove_input::trimmed)]
    url: String,
    /// Replace the secret with a random one. By default, a hook keeps its secret
    #[arg(long)]
    new_secret: bool,
    /// Take the secret from a file: 16 to 64 bytes
    #[arg(long = "secret-file", value_name = "FILE", value_parser = read_secret, conflicts_with = "new_secret")]
    secret: Option<String>,
    #[command(flatten)]
    config: ConfigArgs,
}

fn read_secret(path: &str) -> std::io::Result<String> {
    Ok(rove_input::read_text(path, SECRET_FILE)?.trim().to_owned())
}

/// Runs a command, and returns its output.
pub(super) fn manage(command: &HookCommand) -> Result<String, AdminCliError> {
    match command {
        HookCommand::Events { hook, types } => change(hook, "events", None, types),
        HookCommand::Check { hook, on_failure } => change(hook, "check", *on_failure, &[]),
        HookCommand::Hooks { config, json: as_json } => {
            let hooks: HookList = asked(config, Method::GET, "/v1/hooks", None::<&()>)?;
            Ok(if *as_json { json(&hooks) } else { hooks.to_string() })
        }
    }
}

fn change(
    hook: &HookArgs,
    kind: &str,
    on_failure: Option<OnFailure>,
    types: &[String],
) -> Result<String, AdminCliError> {
    let HookArgs { handle, url, new_secret, secret, config } = hook;
    let path = format!("/v1/bots/{}/hooks/{kind}", escaped(handle));
    if url.eq_ignore_ascii_case("off") {
        asked::<()>(config, Method::DELETE, &path, None::<&()>)?;
        return Ok(format!("the {kind} hook of {handle} is off"));
    }
    let types = (!types.is_empty()).then(|| types.to_vec());
    let set = SetHook { url: url.clone(), on_failure, secret: secret.clone(), new_secret: *new_secret, types };
    Ok(asked::<WebhookSecret>(config, Method::PUT, &path, Some(&set))?.secret)
}

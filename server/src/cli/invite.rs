//! `rove-server cluster invite`: prints tokens with which other machines join the cluster.

use std::time::{Duration, Instant};

use clap::Args;
use http::Method;
use rove_server_api::admin::client::{AdminError, ask};
use rove_server_services::invitations::{Invite, Invited, OpenToken, OpenTokens, Token, TokenError};

use super::cluster::ClusterCliError;
use super::{ConfigArgs, print, say};

/// How long the command waits for a node that is starting. A new node needs less than a second.
const STARTS_WITHIN: Duration = Duration::from_secs(10);
const PATH: &str = "/v1/cluster/invitations";
const ASK_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster invite 2 --config rove.toml             tokens for two new nodes
  rove-server cluster invite --replace 3 --config rove.toml   the machine of node 3 is lost
  rove-server cluster invite --list --config rove.toml        the tokens that still work
  rove-server cluster invite --revoke all --config rove.toml

Run `rove-server join` with one token on each new machine. A token works once. Keep it secret until
then: it gives all keys of the cluster.")]
pub(super) struct InviteArgs {
    /// The number of tokens
    #[arg(value_name = "N", default_value_t = Invite::default().count)]
    count: usize,
    /// The new machine takes the place of this node, whose data is lost
    #[arg(long, value_name = "ID")]
    replace: Option<u64>,
    /// Seconds for which the tokens are valid; at most a week
    #[arg(long, value_name = "SECONDS", default_value_t = Invite::default().valid_s, value_parser = rove_input::seconds)]
    valid_s: u64,
    /// Print the ids of the tokens that still work
    #[arg(long, conflicts_with_all = ["count", "replace", "valid_s", "revoke"])]
    list: bool,
    /// Revoke the token with this id, the token itself, or `all`
    #[arg(long, value_name = "ID", allow_hyphen_values = true, value_parser = token_id,
        conflicts_with_all = ["count", "replace", "valid_s"])]
    revoke: Option<String>,
    #[command(flatten)]
    config: ConfigArgs,
}

/// Returns the id of a token, so that the token itself gets into no path and no log.
fn token_id(typed: &str) -> Result<String, TokenError> {
    let typed = rove_input::unquote(typed);
    if typed.contains(Token::PREFIX) { typed.parse().map(|token: Token| token.id()) } else { Ok(typed.to_owned()) }
}

fn describe(OpenToken { id, expires_ms, replaces, used_by }: &OpenToken) -> String {
    let replaces = replaces.map(|node| format!(", replaces node {node}")).unwrap_or_default();
    match used_by {
        Some(node) => format!("{id}  used by node {node}, which has the keys but has not started{replaces}"),
        None => format!("{id}  unused, valid until {}{replaces}", rove_server_services::backup::time(*expires_ms)),
    }
}

pub(super) async fn run(args: &InviteArgs) -> Result<(), ClusterCliError> {
    let (method, path, heading) = match &args.revoke {
        Some(id) => (Method::DELETE, format!("{PATH}/{}", super::account::escaped(id)), "revoked "),
        None if args.list => (Method::GET, PATH.to_owned(), ""),
        None => return invite(args).await,
    };
    let OpenTokens { tokens } = ask(&args.config.data_dir()?, method, &path, None::<&()>).await?;
    if tokens.is_empty() {
        say("there are no open tokens");
    }
    for token in &tokens {
        print(&format!("{heading}{}", describe(token)));
    }
    if args.revoke.is_some() && tokens.iter().any(|token| token.used_by.is_some()) {
        say(
            "warning: a machine has got all keys. If it is not yours, see \"A node is stolen\" in docs/operating/keys.md",
        );
    }
    Ok(())
}

async fn invite(InviteArgs { count, replace, valid_s, config, .. }: &InviteArgs) -> Result<(), ClusterCliError> {
    let data_dir = config.data_dir()?;
    let invite = Invite { count: *count, replace: *replace, valid_s: *valid_s };
    let deadline = Instant::now() + STARTS_WITHIN;
    let Invited { tokens, addresses, .. } = loop {
        match ask(&data_dir, Method::POST, PATH, Some(&invite)).await {
            Err(AdminError::Waiting(_)) if Instant::now() < deadline => tokio::time::sleep(ASK_EVERY).await,
            invited => break invited?,
        }
    };
    print(&tokens.join("\n"));
    say(&format!(
        "each token works once, within {valid_s} s. On a new machine that reaches {} (UDP), run:\n  \
         rove-server join TOKEN --dir DIR --host NAME",
        addresses.join(" or ")
    ));
    Ok(())
}

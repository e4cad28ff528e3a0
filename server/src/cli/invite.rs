//! `rove-server cluster invite`: prints tokens with which other machines join the cluster.

use std::time::{Duration, Instant};

use clap::Args;
use http::Method;

use super::cluster::ClusterCliError;
use super::{ConfigArgs, print, say};
use crate::admin::client::{AdminError, ask};
use crate::invitations::{Invite, Invited};

/// How long the command waits for a node that is starting. A new node needs less than a second.
const STARTS_WITHIN: Duration = Duration::from_secs(10);
const ASK_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster invite 2 --config rove.toml             tokens for two new nodes
  rove-server cluster invite --replace 3 --config rove.toml   the machine of node 3 is lost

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
    #[command(flatten)]
    config: ConfigArgs,
}

pub(super) async fn run(InviteArgs { count, replace, valid_s, config }: &InviteArgs) -> Result<(), ClusterCliError> {
    let (data_dir, invite) = (config.data_dir()?, Invite { count: *count, replace: *replace, valid_s: *valid_s });
    let deadline = Instant::now() + STARTS_WITHIN;
    let Invited { tokens, addresses } = loop {
        match ask(&data_dir, Method::POST, "/v1/cluster/invitations", Some(&invite)).await {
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

//! `rove-server admin explain` and `admin top`.

use clap::Args;
use http::Method;
use rove_server_api::insight::{Explanation, Top};

use super::account::escaped;
use super::admin::{AdminCliError, asked, json};
use super::{ConfigArgs, print};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server admin explain 5f0c6a1e9b7d4c3a8e2f1b0d9c8a7e6f 42 --config rove.toml

Each node remembers its last 1,000 late posts until it restarts. See docs/operating/monitoring.md.")]
pub(super) struct ExplainArgs {
    /// The id of the conversation
    conversation: String,
    /// The number of the message in it, as `rove history --json` and the APIs show it
    seq: u64,
    #[command(flatten)]
    output: TopArgs,
}

#[derive(Debug, Args)]
pub(super) struct TopArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(super) fn explain(ExplainArgs { conversation, seq, output }: &ExplainArgs) -> Result<(), AdminCliError> {
    let path = format!("/v1/groups/{}/explain/{seq}", escaped(conversation));
    let answer: Explanation = asked(&output.config, Method::GET, &path, None::<&()>)?;
    print(&if output.json { json(&answer) } else { answer.to_string() });
    Ok(())
}

pub(super) fn top(args: &TopArgs) -> Result<(), AdminCliError> {
    let answer: Top = asked(&args.config, Method::GET, "/v1/top", None::<&()>)?;
    print(&if args.json { json(&answer) } else { answer.to_string() });
    Ok(())
}

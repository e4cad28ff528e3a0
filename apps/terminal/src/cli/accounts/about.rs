//! The command `rove profile`. The doc comments of the arguments are the texts of `--help`.

use std::path::Path;

use clap::Args;
use jiff::tz::TimeZone;
use rove_client::{Client, Profile};
use serde_json::json;

use crate::about::About;
use crate::cli::common::error::Failure;
use crate::cli::common::output::{local, print_json, print_line};
use crate::cli::common::profile;
use crate::consent;
use crate::mute::parse_time;
use crate::ui::now_ms;
use crate::wrap::clean_line;

#[derive(Debug, Args)]
pub struct AboutArgs {
    /// Show this account instead of your own
    #[arg(conflicts_with_all = ["name", "status"])]
    handle: Option<String>,
    /// Set the name that everybody sees; '' removes it
    #[arg(long)]
    name: Option<String>,
    /// Set the status, for those who see you online; '' removes it
    #[arg(long, value_name = "TEXT")]
    status: Option<String>,
    /// End the status after this time, such as 30m, 8h or 2d
    #[arg(long = "for", value_name = "TIME", requires = "status", value_parser = parse_time)]
    for_ms: Option<u64>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub async fn run(at: Option<&Path>, args: AboutArgs) -> Result<(), Failure> {
    profile::run(at, async |client| set_and_show(client, args).await).await
}

async fn set_and_show(client: &Client, args: AboutArgs) -> Result<(), Failure> {
    Failure::check_length("the status", args.status.as_deref(), rove_protocol::limits::TITLE)?;
    if let Some(name) = &args.name {
        About::Name(name.clone()).set(client, now_ms()).await?;
    }
    if let Some(text) = args.status.clone() {
        let set = About::Status { text, for_ms: args.for_ms }.set(client, now_ms()).await.map_err(Failure::from);
        set.map_err(
            |failure| if args.name.is_some() { failure.prefixed("only the name is changed") } else { failure },
        )?;
    }
    show(client, &args).await.map_err(Failure::after_change_if(args.name.is_some() || args.status.is_some()))
}

async fn show(client: &Client, args: &AboutArgs) -> Result<(), Failure> {
    let account = match &args.handle {
        Some(handle) => consent::account(client, handle).await?.account,
        None => client.account(),
    };
    let Profile { info, status, is_bot } = client.profile(account).await?;
    if args.json {
        let status = status.map(|status| json!({ "text": status.text, "until_ms": status.until_ms }));
        return print_json(&json!({
            "account": account.0,
            "handle": info.handle,
            "name": info.name,
            "status": status,
            "bot": is_bot,
            "user_id": client.user_id(account),
        }));
    }
    print_line(&format!("handle: {}\nname: {}", consent::name_in(client, &info), clean_line(info.shown_name())))?;
    if is_bot {
        print_line("bot: yes")?;
    }
    let Some(status) = status else { return Ok(()) };
    let end = match status.until_ms {
        0 => String::new(),
        until_ms => format!(" (until {})", local(until_ms, &TimeZone::system())),
    };
    print_line(&format!("status: {}{end}", clean_line(&status.text)))
}

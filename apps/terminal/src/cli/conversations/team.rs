//! The command `rove team`.

use clap::{Args, Subcommand};
use jiff::tz::TimeZone;
use rove_client::{Client, SignUpLink, SignUpLinkOptions};
use serde_json::json;

use super::browse;
use super::link::parse_end;
use crate::cli::common::error::Failure;
use crate::cli::common::output::{handle_of, local, print_json, print_line};
use crate::cli::common::target;
use crate::wrap::clean_line;

#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Examples:
  rove team                              shows the admins, the default groups and the signup links
  rove team invite --for 2d --uses 20    prints a link with which people sign up
  rove team default '#General'           new accounts join this open group
  rove team admin bob

The changes need an admin of the server."
)]
pub struct TeamArgs {
    #[command(subcommand)]
    change: Option<Change>,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Subcommand)]
enum Change {
    /// Create a signup link, and print it. It is not shown again
    Invite {
        /// End the link after 30m, 8h, 2d, …, or keep it `forever` [default: 7d]
        #[arg(long = "for", value_name = "TIME", value_parser = parse_end)]
        until_ms: Option<u64>,
        /// Let only this number of people sign up with the link
        #[arg(long, value_name = "N")]
        uses: Option<u32>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Revoke a signup link
    Revoke {
        /// The id of the link, from `rove team`
        id: String,
    },
    /// Make a person an admin of the server
    Admin {
        /// The handle of the person
        handle: String,
        /// Undo it, which also revokes the person's signup links
        #[arg(long)]
        undo: bool,
    },
    /// Let new accounts join an open group
    Default {
        /// #TITLE or the id of the group
        group: String,
        /// Undo it
        #[arg(long)]
        undo: bool,
    },
}

pub async fn run(client: &Client, args: &TeamArgs) -> Result<(), Failure> {
    match &args.change {
        None => return show(client, args.json).await,
        Some(Change::Invite { until_ms, uses, json: as_json }) => {
            let link = client.create_sign_up_link(SignUpLinkOptions::new(*until_ms, *uses)).await?;
            let printed = if *as_json { print_json(&json!({ "link": link })) } else { print_line(&link) };
            return printed.map_err(Failure::after_change_if(true));
        }
        Some(Change::Revoke { id }) => client.revoke_sign_up_link(id).await?,
        Some(Change::Admin { handle, undo }) => {
            let found = client.find_accounts(&[handle]).await?.pop();
            let unknown = || Failure::failed(format!("there is no account with the handle {}", clean_line(handle)));
            client.set_admin(found.ok_or_else(unknown)?.account, !undo).await?;
        }
        Some(Change::Default { group, undo }) => {
            client.set_default_group(browse::find_open(client, group).await?, !undo).await?;
        }
    }
    Ok(())
}

async fn show(client: &Client, as_json: bool) -> Result<(), Failure> {
    target::synced(client, target::TIMEOUT).await?;
    let team = client.team().await?;
    if as_json {
        let link = |SignUpLink { id, author, created_ms, until_ms, max_uses, used, .. }: &SignUpLink| {
            json!({
                "id": id,
                "author": author.0,
                "created_ms": created_ms,
                "until_ms": until_ms,
                "max_uses": max_uses,
                "used": used,
            })
        };
        let admins = team.admins.iter().map(|admin| json!({ "account": admin.account.0, "handle": admin.handle }));
        return print_json(&json!({
            "is_admin": team.is_admin,
            "admins": admins.collect::<Vec<_>>(),
            "default_groups": team.default_groups.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "links": team.links.iter().map(link).collect::<Vec<_>>(),
        }));
    }
    for admin in &team.admins {
        print_line(&format!("admin    @{}", clean_line(&admin.handle)))?;
    }
    if !team.default_groups.is_empty() {
        for group in browse::open_groups(client, "").await?.iter().filter(|group| group.is_default) {
            print_line(&format!("default  #{}", clean_line(&group.title)))?;
        }
    }
    for link in &team.links {
        let limit = link.max_uses.map(|uses| format!(" of {uses}")).unwrap_or_default();
        let end = link.until_ms.map(|ms| format!(", until {}", local(ms, &TimeZone::system()))).unwrap_or_default();
        let author = handle_of(client, link.author).await;
        print_line(&format!("link     {}  by @{}, uses: {}{limit}{end}", link.id, clean_line(&author), link.used))?;
    }
    Ok(())
}

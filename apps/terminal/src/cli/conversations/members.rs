//! The command `rove members`.

use std::path::Path;

use rove_client::ids::ConversationId;
use rove_client::{AccountInfo, Client};
use serde_json::json;

use crate::cli::common::error::Failure;
use crate::cli::common::output::{print_json, print_line};
use crate::cli::common::{names, profile, target};
use crate::consent;
use crate::group::{self, MemberAction, role_name};

#[derive(Debug, clap::Args)]
#[command(
    disable_help_subcommand = true,
    after_help = "Examples:
  rove members '#Lunch'                  lists the members with their roles
  rove members '#Lunch' add bob carla
  rove members '#Lunch' remove bob       also withdraws an invitation
  rove members '#Lunch' role carla admin
  rove members '#Lunch' approve dora     answers a request to join; or: decline

Roles:
  read-only  reads
  member     also writes
  admin      also adds and removes members, and deletes their messages
  owner      also appoints admins and owners"
)]
pub struct MembersArgs {
    /// #TITLE or the id of the group
    group: String,

    #[command(subcommand)]
    action: Option<MemberAction>,

    /// List the invitations that you may withdraw instead
    #[arg(long)]
    invited: bool,

    /// Print the list as one JSON object per line
    #[arg(long)]
    json: bool,
}

pub async fn run(at: Option<&Path>, args: MembersArgs) -> Result<(), Failure> {
    if !target::names_group(&args.group) {
        return Err(Failure::usage(format!("name a group: write '#{}', or its id", args.group)));
    }
    profile::run(at, async |client| carry_out(client, args).await).await
}

async fn carry_out(client: &Client, args: MembersArgs) -> Result<(), Failure> {
    let id = target::find(client, &args.group).await?;
    // Requests to join come with the list of conversations.
    target::synced(client, target::TIMEOUT).await?;
    if let Some(action) = args.action {
        return print_line(&action.carry_out(client, id).await?).map_err(Failure::after_change);
    }
    let listed = if args.invited {
        let invited = client.open_conversation(id).await?.invitations().await?;
        invited.into_iter().map(|info| (info, "invited")).collect()
    } else {
        members_and_asking(client, id).await?
    };
    for (info, role) in listed {
        if args.json {
            print_json(&json!({ "account": info.account.0, "handle": info.handle, "name": info.name, "role": role }))?;
        } else {
            print_line(&format!("{role:9}  {}", consent::name_in(client, &info)))?;
        }
    }
    Ok(())
}

async fn members_and_asking(client: &Client, id: ConversationId) -> Result<Vec<(AccountInfo, &'static str)>, Failure> {
    let mut all: Vec<_> =
        group::members(client, id).await?.into_iter().map(|(info, role)| (info, role_name(role))).collect();
    if all.is_empty() {
        note!("rove: only members see the members of this group");
    }
    for mut info in client.summary(id).map(|summary| summary.asking).unwrap_or_default() {
        names::load_name(client, &mut info).await;
        all.push((info, "asking"));
    }
    Ok(all)
}

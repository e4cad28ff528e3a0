//! The commands `rove link` and `rove join`.

use std::io::IsTerminal as _;

use clap::Args;
use jiff::tz::TimeZone;
use rove_client::registry::Role;
use rove_client::{Client, GroupLink, JoinLink, Joined, LinkOptions, Preview, Right, SettingChange};
use serde_json::json;

use crate::cli::common::error::Failure;
use crate::cli::common::output::{local, print_json, print_line};
use crate::cli::common::target;
use crate::cli::messages::files;
use crate::group::{describe, history_name};
use crate::mute::parse_time;
use crate::ui::{Look, now_ms};
use crate::wrap::clean_line;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove link '#Lunch'                         shows the link
  rove link '#Lunch' --new --for 2d --uses 10
  rove link '#Lunch' --new --approval        `rove members` lists and approves requests
  rove link '#Lunch' --revoke")]
pub struct LinkArgs {
    /// #TITLE or the id of the group
    group: String,

    /// Create a link; an earlier one stops working
    #[arg(long)]
    new: bool,

    /// End the link after 30m, 8h, 2d, …, or keep it `forever` [default: 7d]
    #[arg(long = "for", value_name = "TIME", requires = "new", value_parser = parse_end)]
    until_ms: Option<u64>,

    /// Let only this number of accounts use the link
    #[arg(long, value_name = "N", requires = "new")]
    uses: Option<u32>,

    /// Let an admin approve each new member
    #[arg(long, requires = "new")]
    approval: bool,

    /// Revoke the link
    #[arg(long, conflicts_with_all = ["new", "until_ms", "uses", "approval"])]
    revoke: bool,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub struct JoinArgs {
    /// The link `https://HOST/j#…`, or #TITLE or the id of an open group
    #[arg(value_parser = entrance)]
    link: Entrance,

    /// Show the title, the picture and the size of a link's group, and do not join
    #[arg(long)]
    preview: bool,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Clone)]
enum Entrance {
    Link(GroupLink),
    OpenGroup(String),
}

fn entrance(text: &str) -> Result<Entrance, String> {
    if target::names_group(text) {
        return Ok(Entrance::OpenGroup(text.trim().to_owned()));
    }
    let hint = if text.contains('/') { "" } else { "; for an open group, write '#TITLE'" };
    text.parse().map(Entrance::Link).map_err(|error| format!("{error}{hint}"))
}

/// Parses the life of a link, and returns its end.
pub(super) fn parse_end(text: &str) -> Result<u64, String> {
    if rove_input::trim(text).eq_ignore_ascii_case("forever") {
        return Ok(LinkOptions::NO_END);
    }
    parse_time(text).map(|for_ms| now_ms().saturating_add(for_ms))
}

pub async fn run(client: &Client, args: &LinkArgs) -> Result<(), Failure> {
    if !target::names_group(&args.group) {
        return Err(Failure::usage(format!("name a group: write '#{}', or its id", args.group)));
    }
    let group = target::open_synced(client, &args.group).await?;
    if args.revoke {
        return super::settings::set(&group, SettingChange::Link(None)).await;
    }
    let (link, details) = if args.new {
        let until_ms = args.until_ms.or(Some(now_ms() + LinkOptions::LIFE_MS));
        let options = LinkOptions { until_ms, max_uses: args.uses, approval: args.approval };
        let link = group.create_link(options).await?;
        let details = options.with_secret(link.secret, now_ms())?;
        (link, details)
    } else if group.can(Right::Add) {
        let found = group.link().zip(group.summary().and_then(|summary| summary.settings.link()));
        found.ok_or_else(|| Failure::failed("this group has no join link: an admin creates one with --new"))?
    } else {
        return Err(Failure::rejected("only members who may add others see the join link"));
    };
    if args.json {
        return print_json(&json!({
            "link": link.to_string(),
            "until_ms": (details.until_ms > 0).then_some(details.until_ms),
            "max_uses": (details.max_uses > 0).then_some(details.max_uses),
            "used": details.used,
            "approval": details.approval,
        }))
        .map_err(Failure::after_change_if(args.new));
    }
    print_line(&link.to_string()).map_err(Failure::after_change_if(args.new))?;
    note!("{}", conditions(&details));
    Ok(())
}

fn conditions(link: &JoinLink) -> String {
    let limit = if link.max_uses > 0 { format!(" of {}", link.max_uses) } else { String::new() };
    let advice = if link.is_usable(now_ms()) { "use it with `rove join LINK`" } else { "it no longer works" };
    let parts = [
        Some(format!("uses: {}{limit}", link.used)),
        (link.until_ms > 0).then(|| format!("until {}", local(link.until_ms, &TimeZone::system()))),
        link.approval.then(|| "an admin must approve".to_owned()),
        Some(advice.to_owned()),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("; ")
}

pub async fn join(client: &Client, args: &JoinArgs) -> Result<(), Failure> {
    let id = match &args.link {
        Entrance::Link(link) if args.preview => return preview(client, link, args.json).await,
        Entrance::OpenGroup(_) if args.preview => return Err(Failure::usage("`rove browse` shows the open groups")),
        Entrance::Link(link) => link.conversation,
        Entrance::OpenGroup(target) => super::browse::find_open(client, target).await?,
    };
    target::synced(client, target::TIMEOUT).await?;
    let was_member = client.summary(id).is_some_and(|summary| summary.role != Role::None);
    let Joined { conversation, title, asked } = match &args.link {
        Entrance::Link(link) => client.join(link).await?,
        Entrance::OpenGroup(_) => client.join_open_group(id).await?,
    };
    let printed = if args.json {
        print_json(&json!({ "conversation": conversation.to_string(), "title": title, "asked": asked }))
    } else if asked {
        print_line(&format!("asked to join #{}: an admin must approve", clean_line(&title)))
    } else if was_member {
        print_line(&format!("you are already a member of #{}", clean_line(&title)))
    } else {
        print_line(&format!("joined #{}", clean_line(&title)))
    };
    printed.map_err(Failure::after_change_if(!was_member))
}

async fn preview(client: &Client, link: &GroupLink, as_json: bool) -> Result<(), Failure> {
    let group = client.preview_link(link).await?;
    if as_json {
        return print_json(&json!({
            "conversation": group.conversation.to_string(),
            "title": group.title,
            "members": group.member_count,
            "history": history_name(group.history),
            "approval": group.approval,
            "is_member": group.is_member,
            "has_picture": group.picture.is_some(),
        }));
    }
    print_line(&format!("#{}\n{}", clean_line(&group.title), describe(&group)))?;
    if group.picture.is_some() && std::io::stdout().is_terminal() && Look::from_environment().palette().is_some() {
        files::show(group.picture.and_then(Preview::checked)).await?;
    }
    Ok(())
}

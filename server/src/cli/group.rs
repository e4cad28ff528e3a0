//! `rove-server admin group`: lists, shows, exports, takes over, deletes and recovers groups.

use std::num::NonZeroUsize;
use std::time::Duration;

use clap::{Args, Subcommand};
use http::Method;
use rove_server_api::admin::groups::{Group, GroupDetails, Groups, TakeOver};
use rove_server_api::admin::pages::LARGEST_PAGE;
use rove_server_node::output::{Progress, confirmed, print, say};

use super::ConfigArgs;
use super::account::escaped;
use super::admin::{AdminCliError, asked, json};

/// The interval of requests while a large group is erased.
const ASK_EVERY: Duration = Duration::from_millis(250);

#[derive(Debug, Subcommand)]
#[command(after_help = "Examples:
  rove-server admin group list --search lunch --config rove.toml
  rove-server admin group show 5f0c6a1e9b7d4c3a8e2f1b0d9c8a7e6f --config rove.toml
  rove-server admin group take-over 5f0c6a1e9b7d4c3a8e2f1b0d9c8a7e6f alice --config rove.toml
  rove-server admin group delete 5f0c6a1e9b7d4c3a8e2f1b0d9c8a7e6f --config rove.toml

See docs/operating/groups.md.")]
pub(super) enum GroupCommand {
    /// List the groups of all accounts and backends
    List(ListArgs),
    /// Print a group with its members and their roles, without messages
    Show(Target),
    /// Make an account an owner of a group. The members see this
    TakeOver {
        #[command(flatten)]
        target: Target,
        /// The handle of the new owner
        owner: String,
        /// Make the other owners and admins ordinary members
        #[arg(long)]
        demote: bool,
    },
    /// Print all messages of a group or a direct conversation, as JSON Lines
    Export {
        /// The id of the conversation
        group: String,
        #[command(flatten)]
        export: super::export::ExportArgs,
    },
    /// Copy a conversation from a backup into a new group
    Recover(super::recover::RecoverArgs),
    /// Delete a group with all its messages and files. Only a backup can undo this
    Delete {
        #[command(flatten)]
        target: Target,
        /// Delete without asking
        #[arg(long, short)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
pub(super) struct ListArgs {
    /// Only groups with this text in the title or in the app's key
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Continue after this group
    #[arg(long, value_name = "GROUP")]
    after: Option<String>,
    /// The most groups to print
    #[arg(long, default_value = "100")]
    limit: NonZeroUsize,
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub(super) struct Target {
    /// The id of the group, as in the list
    group: String,
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

impl Target {
    fn path(&self) -> String {
        format!("/v1/groups/{}", escaped(&self.group))
    }

    fn ask(&self, method: Method) -> Result<GroupDetails, AdminCliError> {
        asked(&self.config, method, &self.path(), None::<&()>)
    }
}

pub(super) fn manage(command: &GroupCommand) -> Result<(), AdminCliError> {
    let (target, details) = match command {
        GroupCommand::List(args) => return list(args),
        GroupCommand::Export { group, export } => return export.run(&format!("/v1/groups/{}/export", escaped(group))),
        GroupCommand::Recover(args) => return super::recover::run(args),
        GroupCommand::Delete { target, yes } => return delete(target, *yes),
        GroupCommand::Show(target) => (target, target.ask(Method::GET)?),
        GroupCommand::TakeOver { target, owner, demote } => {
            let body = TakeOver { owner: owner.clone(), demote: *demote };
            (target, asked(&target.config, Method::POST, &(target.path() + "/take-over"), Some(&body))?)
        }
    };
    print(&if target.json { json(&details) } else { details.to_string() });
    Ok(())
}

fn list(args: &ListArgs) -> Result<(), AdminCliError> {
    let mut all = Groups { groups: Vec::new(), next: args.after.clone() };
    let mut progress = Progress::default();
    let search = escaped(args.search.as_deref().unwrap_or_default());
    loop {
        let after = all.next.map(|after| format!("&after={}", escaped(&after))).unwrap_or_default();
        let limit = (args.limit.get() - all.groups.len()).min(LARGEST_PAGE);
        let path = format!("/v1/groups?search={search}&limit={limit}{after}");
        let page: Groups = asked(&args.config, Method::GET, &path, None::<&()>)?;
        all.groups.extend(page.groups);
        all.next = page.next;
        if all.next.is_none() || all.groups.len() >= args.limit.get() {
            print(&if args.json { json(&all) } else { all.to_string() });
            return Ok(());
        }
        progress.show(format_args!("searching; found {} groups", all.groups.len()));
    }
}

fn delete(target: &Target, yes: bool) -> Result<(), AdminCliError> {
    if let Group { title, member_count, messages, deleted: false, .. } = target.ask(Method::GET)?.group {
        if !yes {
            say(&format!("The group {title:?} has {member_count} members; {messages} messages were posted."));
            if !confirmed("Delete it for all members?") {
                return Err(AdminCliError::GroupNotDeleted);
            }
        }
        super::backup::before_erasure(&target.config)?;
    }
    let mut details = target.ask(Method::DELETE)?;
    let mut progress = Progress::default();
    if details.group.events_to_erase > 0 {
        say("The group is deleted. The cluster now erases it, also if this command ends early.");
    }
    while details.group.events_to_erase > 0 {
        progress.show(format_args!("{} events are left", details.group.events_to_erase));
        std::thread::sleep(ASK_EVERY);
        details = target.ask(Method::GET)?;
    }
    print(&if target.json { json(&details) } else { "the group is deleted and erased".to_owned() });
    Ok(())
}

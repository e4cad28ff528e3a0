//! The commands that organize conversations: settings, links, flags, notes and receipts.

use std::path::Path;
use std::time::Duration;

use clap::{Args, Subcommand};
use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::{Client, Flag, SettingChange};
use rove_protocol::limits;

use super::browse::{self, BrowseArgs};
use super::link::{self, JoinArgs, LinkArgs};
use super::settings::{self, MessageArgs, SettingsArgs};
use super::team::{self, TeamArgs};
use super::threads::{self, ThreadsArgs};
use crate::cli::common::error::Failure;
use crate::cli::common::output::{author, print_line};
use crate::cli::common::waiting::{self, Limit};
use crate::cli::common::{profile, target};
use crate::wrap::clean_line;

/// The longest wait for receipts, because members can hide theirs. 2 s: several round trips.
const RECEIPTS: Duration = Duration::from_secs(2);
/// The longest wait for the server in each step of setting a flag, as in `rove mute`.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Show or change the title, the topic, the rights, and how long messages are kept
    Settings(SettingsArgs),
    /// Pin a message for all members
    Pin(MessageArgs),
    /// Remove the pin of a message
    Unpin(MessageArgs),
    /// Show, create or revoke the join link of a group
    Link(LinkArgs),
    /// Join an open group, or a group with its join link
    Join(JoinArgs),
    /// List or search the open groups and all people of a team's server
    Browse(BrowseArgs),
    /// Show or change the admins, the signup links and the default groups of the server
    Team(TeamArgs),
    /// List the threads that you follow, the newest reply first
    Threads(ThreadsArgs),
    /// Hide a conversation until a new message notifies you
    Archive(FlagArgs),
    /// Keep a conversation at the top of your list
    #[command(alias = "favorite")]
    Favourite(FlagArgs),
    /// Mark a conversation as unread on all your devices
    Unread(FlagArgs),
    /// Print the id of your notes; your own handle names them too
    #[command(after_help = "Examples, if you are alice:\n  rove send alice Buy milk\n  rove open alice")]
    Notes,
    /// List the members who have read a message
    ReadBy(MessageArgs),
}

#[derive(Debug, Args)]
pub struct FlagArgs {
    /// A handle, #TITLE for a group, or the id of a conversation
    target: String,

    /// Undo it
    #[arg(long)]
    undo: bool,
}

pub async fn run(at: Option<&Path>, command: Command) -> Result<(), Failure> {
    profile::run(at, async |client| carry_out(client, command).await).await
}

async fn carry_out(client: &Client, command: Command) -> Result<(), Failure> {
    match command {
        Command::Settings(args) => settings::run(client, args).await,
        Command::Pin(args) => settings::pin(client, &args, SettingChange::Pin).await,
        Command::Unpin(args) => settings::pin(client, &args, SettingChange::Unpin).await,
        Command::Link(args) => link::run(client, &args).await,
        Command::Join(args) => link::join(client, &args).await,
        Command::Browse(args) => browse::run(client, &args).await,
        Command::Team(args) => team::run(client, &args).await,
        Command::Threads(args) => threads::run(client, &args).await,
        Command::Archive(args) => set_flag(client, &args, Flag::Archived).await,
        Command::Favourite(args) => set_flag(client, &args, Flag::Favourite).await,
        Command::Unread(args) => set_flag(client, &args, Flag::MarkedUnread).await,
        Command::Notes => print_line(&client.notes().await?.to_string()),
        Command::ReadBy(args) => read_by(client, &args).await,
    }
}

async fn set_flag(client: &Client, args: &FlagArgs, flag: Flag) -> Result<(), Failure> {
    let id = target::find_existing(client, &args.target).await?;
    // The archive needs the newest head. Without a connection, the stored one has to do.
    _ = target::synced(client, TIMEOUT).await;
    client.set_flag(id, flag, !args.undo).await?;
    flags_sent(client, id).await
}

/// Waits until the server has answered the flags. Without an answer, it prints a warning.
pub async fn flags_sent(client: &Client, id: ConversationId) -> Result<(), Failure> {
    let mut conversations = client.find_conversations(crate::search::among_all(""));
    let is_unsent = || client.summary(id).is_some_and(|summary| summary.flags_unsent);
    let sent = async {
        while is_unsent() {
            conversations.next().await?;
        }
        Ok(())
    };
    waiting::within(client, TIMEOUT, sent).await.unwrap_or_else(|_| {
        target::note_outage(client);
        note!("rove: the server has not answered: your other devices follow after the next connection");
        Ok(())
    })
}

async fn read_by(client: &Client, args: &MessageArgs) -> Result<(), Failure> {
    let conversation = client.open_conversation(target::find_existing(client, &args.target).await?).await?;
    let details = client.details(conversation.id(), AccountId(0)).await?;
    if details.member_count > limits::RECEIPT_MEMBERS {
        return Err(Failure::failed(format!(
            "groups with more than {} members have no receipts",
            limits::RECEIPT_MEMBERS
        )));
    }
    if !(1..=details.head.0).contains(&args.seq) {
        return Err(Failure::usage("no message has this seq"));
    }
    target::synchronize(client, &conversation).await?;
    let mut feed = conversation.people();
    let mut people = Vec::new();
    let complete = async {
        while people.len() + 1 < details.members.len()
            && let Ok(changes) = feed.next().await
        {
            for change in changes {
                change.apply(&mut people);
            }
        }
    };
    // A member without receipts never appears, so the wait is short on every link.
    let limit = Limit::Exact(RECEIPTS.max(3 * client.stats().rtt));
    _ = waiting::within(client, limit, complete).await;
    for account in conversation.read_by(Seq(args.seq)).await? {
        print_line(&clean_line(&author(client, account).await))?;
    }
    Ok(())
}

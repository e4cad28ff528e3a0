//! The commands for requests, blocks, reports and privacy. The doc comments of the arguments are
//! the texts of `--help`.

use std::path::Path;

use clap::{Args, Subcommand, ValueEnum};
use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::registry::Audience;
use rove_client::{Client, ConversationSummary, Filter, TimelineItem};
use rove_protocol::limits::{REPORT_COMMENT, REPORTED_EVENTS};
use serde_json::json;

use super::list;
use crate::caution::Caution;
use crate::cli::common::error::Failure;
use crate::cli::common::output::{print_json, print_line};
use crate::cli::common::question::Consent;
use crate::cli::common::{names, profile, question, target};
use crate::consent::{self, Decision, Reason, ReportDraft};
use crate::wrap::{clean_line, cut, pad};

#[derive(Debug, Subcommand)]
pub enum Command {
    /// List requests from strangers, and invitations to groups
    #[command(after_help = "Examples:
  rove requests
  rove requests --declined
  rove history bob           reads a request; bob is not told")]
    Requests {
        /// List the declined ones instead; you can still accept them
        #[arg(long)]
        declined: bool,
        /// Print one JSON object per line
        #[arg(long)]
        json: bool,
    },

    /// Accept a request or an invitation
    #[command(after_help = "Examples:\n  rove accept bob\n  rove accept '#Lunch'")]
    Accept {
        /// A handle, #TITLE for a group, or the id of a conversation
        target: String,
    },

    /// Decline a request or an invitation; the sender is not told
    #[command(after_help = "Examples:\n  rove decline bob\n  rove decline '#Lunch'")]
    Decline {
        /// A handle, #TITLE for a group, or the id of a conversation
        target: String,
    },

    /// Block an account; it is not told
    #[command(after_help = "Examples:
  rove block mallory
  rove block mallory --report harassment

Its direct messages and invitations no longer reach you, and its messages in
groups are hidden. Neither of you sees the other online, reading or typing.

It can then change its messages unseen, so a terminal offers a report first.
If the report fails, the command still blocks, and its exit code is not 0.")]
    Block(BlockArgs),

    /// End a block
    #[command(after_help = "Example:
  rove unblock mallory

Messages in groups show again. Direct messages from the time of the block do not.")]
    Unblock {
        /// The handle of the account
        handle: String,
    },

    /// List the accounts that you have blocked
    #[command(after_help = "Example:\n  rove blocked --json | jq .handle")]
    Blocked {
        /// Print one JSON object per line
        #[arg(long)]
        json: bool,
    },

    /// Report an account to the operators of the server
    #[command(after_help = "Examples:
  rove report mallory spam
  rove report mallory harassment --in '#Lunch' --seq 17,19 --comment 'again'

The operators get copies of the messages. The account is not told or blocked.")]
    Report(ReportArgs),

    /// Show or change what others see of you
    #[command(after_help = "Examples:
  rove privacy
  rove privacy --presence contacts --activity off

conversations: all accounts that share a conversation with you
contacts:      accounts with which you have an accepted direct conversation")]
    Privacy(PrivacyArgs),
}

#[derive(Debug, Args)]
pub struct BlockArgs {
    /// The handle of the account
    handle: String,
    /// First report its last 10 messages to the operators
    #[arg(long, value_name = "REASON")]
    report: Option<Reason>,
    /// #TITLE or the id of the group with these messages
    #[arg(long = "in", value_name = "GROUP", requires = "report")]
    group: Option<String>,
    /// Ask nothing: report only with --report, also encrypted texts
    #[arg(long)]
    yes: bool,
}

#[derive(Debug, Args)]
pub struct ReportArgs {
    /// The handle of the account
    handle: String,
    reason: Reason,
    /// #TITLE or the id of a group [default: the direct conversation]
    #[arg(long = "in", value_name = "GROUP")]
    group: Option<String>,
    /// The messages that prove it [default: its last 10]
    #[arg(long, value_delimiter = ',')]
    seq: Vec<u64>,
    /// An explanation for the operators
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,

    /// Do not ask before the server gets the text of an encrypted message
    #[arg(long)]
    yes: bool,
}

#[derive(Debug, Args)]
pub struct PrivacyArgs {
    /// The people who can see your online status
    #[arg(long, value_name = "WHO")]
    presence: Option<Who>,
    /// Share your receipts and typing indicators
    #[arg(long, value_name = "SWITCH")]
    activity: Option<Switch>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Who {
    Conversations,
    Contacts,
    Nobody,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Switch {
    On,
    Off,
}

pub async fn run(at: Option<&Path>, command: Command) -> Result<(), Failure> {
    let client = profile::open(at).await?;
    let result = match command {
        Command::Requests { declined, json } => {
            requests(&client, if declined { Filter::Declined } else { Filter::Requests }, json).await
        }
        Command::Accept { target } => answer(&client, &target, Decision::Accept).await,
        Command::Decline { target } => answer(&client, &target, Decision::Decline).await,
        Command::Block(args) => block(&client, args).await,
        Command::Unblock { handle } => unblock(&client, handle).await,
        Command::Blocked { json } => blocked(&client, json).await,
        Command::Report(args) => report(&client, args).await.and_then(question::require),
        Command::Privacy(args) => privacy(&client, &args).await,
    };
    client.close().await;
    result
}

/// Waits for the server's list. Without a connection, the list on this device is used.
async fn synchronize(client: &Client) -> Result<(), Failure> {
    match target::synced(client, target::TIMEOUT).await {
        Err(failure) if !target::is_closed(client) => note!("rove: {failure}; using the data on this device"),
        synced => {
            synced?;
            target::decrypted(client).await;
        }
    }
    Ok(())
}

async fn requests(client: &Client, filter: Filter, json: bool) -> Result<(), Failure> {
    synchronize(client).await?;
    let mut all = client.conversation_list_of(filter);
    for summary in &mut all {
        names::load_names(client, summary).await;
        if json {
            print_json(&list::to_json(client, summary))?;
        } else {
            let shown = crate::users::summary_by_ids(client, summary.clone());
            print_line(&request_text(&shown, Caution::of_last(summary)))?;
        }
    }
    match (json, all.is_empty()) {
        (true, _) => {}
        (false, true) => note!("no requests"),
        (false, false) => note!("answer with `rove accept`, `rove decline`, `rove block` or `rove report`"),
    }
    Ok(())
}

/// Formats a request. The name is never cut, because the user needs it for the answer.
fn request_text(summary: &ConversationSummary, caution: Option<Caution>) -> String {
    let about = match &summary.asked_by {
        Some(by) if summary.peer.is_none() => format!("invited by {}", consent::name(by)),
        _ => summary.last.as_ref().and_then(TimelineItem::text).map(clean_line).unwrap_or_default(),
    };
    format!("{}{}  {}", Caution::prefix(caution), pad(&clean_line(&names::name(summary)), 24), cut(&about, 54, "…"))
}

async fn answer(client: &Client, name: &str, decision: Decision) -> Result<(), Failure> {
    let conversation = client.open_conversation(target::find_request(client, name).await?).await?;
    print_line(&decision.carry_out(client, Some(&conversation)).await?).map_err(Failure::after_change)
}

async fn block(client: &Client, args: BlockArgs) -> Result<(), Failure> {
    // Another device may have changed the block.
    target::synced(client, target::TIMEOUT).await?;
    let BlockArgs { handle, report: chosen, group, yes } = args;
    let other = consent::account(client, &handle).await?;
    let asks = chosen.is_none() && !yes && question::has_person();
    let reason = if asks { offer_report(client, other.account).await } else { chosen };
    let reported = match reason {
        Some(reason) => {
            let args = ReportArgs { handle, reason, group, seq: Vec::new(), comment: None, yes };
            Box::pin(report(client, args)).await.map(drop)
        }
        None => Ok(()),
    };
    print_line(&consent::block(client, &other).await?).map_err(Failure::after_change)?;
    reported.map_err(|failure| failure.prefixed("the report was not sent"))
}

/// Asks for the reason of a report, if the direct conversation has evidence.
async fn offer_report(client: &Client, account: AccountId) -> Option<Reason> {
    let Some(place) = consent::direct(client, account).await else {
        note!("rove: to report its messages in a group before it changes them, use `rove report` with --in");
        return None;
    };
    target::synchronize(client, &place).await.ok()?;
    if !consent::offers_report(&place, account).await {
        return None;
    }
    if !question::agrees(consent::REPORT_FIRST, "Report it first?").ok()? {
        return None;
    }
    let words: Vec<String> = Reason::value_variants().iter().map(|reason| reason.word()).collect();
    loop {
        let answer = question::ask(&format!("Why ({})? [other]", words.join(", "))).ok()?;
        if answer.is_empty() {
            return Some(Reason::Other);
        } else if let Ok(reason) = Reason::from_str(&answer, true) {
            return Some(reason);
        }
    }
}

async fn unblock(client: &Client, handle: String) -> Result<(), Failure> {
    // Another device may have changed the block.
    target::synced(client, target::TIMEOUT).await?;
    print_line(&Decision::Unblock(Some(handle)).carry_out(client, None).await?).map_err(Failure::after_change)
}

async fn blocked(client: &Client, json: bool) -> Result<(), Failure> {
    synchronize(client).await?;
    for mut info in client.blocked() {
        names::load_name(client, &mut info).await;
        if json {
            print_json(&names::account_json(&info))?;
        } else {
            print_line(&consent::name_in(client, &info))?;
        }
    }
    Ok(())
}

/// Returns false if the user has stopped at a warning.
async fn report(client: &Client, args: ReportArgs) -> Result<bool, Failure> {
    Failure::check_length("the comment", args.comment.as_deref(), REPORT_COMMENT)?;
    if args.seq.len() > REPORTED_EVENTS {
        return Err(Failure::usage(format!("a report has at most {REPORTED_EVENTS} messages")));
    }
    target::synced(client, target::TIMEOUT).await?;
    // `target::find` with a handle would send a request to that account.
    let id = match &args.group {
        Some(group) if target::names_group(group) => target::find(client, group).await?,
        Some(group) => return Err(Failure::usage(format!("--in needs a group: write '#{group}'"))),
        None => ConversationId::direct(client.account(), consent::account(client, &args.handle).await?.account),
    };
    if client.summary(id).is_none() {
        return Err(Failure::usage("there is no such conversation: name a group with --in '#TITLE'"));
    }
    let conversation = client.open_conversation(id).await?;
    target::synchronize(client, &conversation).await?;
    let other = consent::account(client, &args.handle).await?;
    let seqs = args.seq.into_iter().map(Seq).collect();
    let draft = ReportDraft::new(&conversation, &other, args.reason, args.comment.unwrap_or_default(), seqs).await?;
    let asked = Consent::new(args.yes, false);
    if let Some(gap) = draft.gap() {
        let warning = format!("{gap}: it was deleted, has expired, or was edited during a block");
        if !matches!(asked, Consent::Person) {
            // A report with less evidence discloses nothing more.
            note!("rove: warning: {warning}");
        } else if !question::agrees(&warning, "Send the report anyway?")? {
            return Ok(false);
        }
    }
    let draft = &draft;
    let send = |accept| async move { draft.send(&client.accepting(accept)).await };
    let Some(sent) = asked.call("Send the report?", send).await? else { return Ok(false) };
    print_line(&sent).map_err(Failure::after_change)?;
    Ok(true)
}

async fn privacy(client: &Client, args: &PrivacyArgs) -> Result<(), Failure> {
    let before = client.privacy().await?;
    let presence = match args.presence {
        Some(Who::Conversations) => Audience::Conversations,
        Some(Who::Contacts) => Audience::Contacts,
        Some(Who::Nobody) => Audience::Nobody,
        None => before.presence,
    };
    let activity = args.activity.map_or(before.activity, |switch| switch == Switch::On);
    let privacy = rove_client::Privacy { presence, activity };
    let has_changed = privacy != before;
    if has_changed {
        client.set_privacy(privacy).await?;
    }
    let presence = presence.to_string().to_lowercase();
    if args.json {
        return print_json(&json!({ "presence": presence, "activity": activity }))
            .map_err(Failure::after_change_if(has_changed));
    }
    print_line(&format!("presence: {presence}\nactivity: {}", if activity { "on" } else { "off" }))
        .map_err(Failure::after_change_if(has_changed))
}

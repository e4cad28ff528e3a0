//! The command `rove history`.

use std::path::Path;

use clap::Args;
use jiff::tz::TimeZone;
use rove_client::ids::Seq;
use rove_client::registry::{ErrorCode, EventKind};
use rove_client::{Client, Conversation, Delivery, Error, StoredEvent, TimelineItem};

use super::lost;
use crate::cli::common::error::Failure;
use crate::cli::common::output::print_event;
use crate::cli::common::target::synchronize;
use crate::cli::common::{profile, target};
use crate::recent::{self, Recent, load_from};
use crate::wrap::clean_line;

pub const NO_MESSAGE: &str = "no message has this seq; see `rove history --json`";
const NOT_LOADED: &str = "these messages are not on this device, and the server has not sent them; try again later";
/// Events per request (`limits::PAGE_EVENTS`).
const PAGE: u32 = 512;

#[derive(Debug, Args)]
pub struct HistoryArgs {
    /// A handle, #TITLE for a group, or the id of a conversation
    pub target: String,

    /// Print the last messages before this seq [default: the newest messages]
    #[arg(long, value_name = "SEQ", conflicts_with = "since")]
    pub before: Option<u64>,

    /// Print the thread that begins with the message with this seq
    #[arg(long, value_name = "SEQ", conflicts_with_all = ["before", "since"])]
    pub thread: Option<u64>,

    /// Print the first messages since this time: yesterday, 3d, 2026-11-24 or 2026-11-24T12:30, in
    /// local time or with an offset or Z
    #[arg(long, value_name = "DATE")]
    pub since: Option<String>,

    /// Print all encrypted messages that the server has lost and this device keeps, and no others
    #[arg(long, conflicts_with_all = ["before", "since", "thread", "limit"])]
    pub lost: bool,

    /// Delete a lost message from this device: its id from --lost --json, or "all"
    #[arg(long, value_name = "ID", conflicts_with_all = ["before", "since", "thread", "limit", "lost", "json"])]
    pub remove_lost: Option<String>,

    /// Do not ask before all lost messages are deleted
    #[arg(long, requires = "remove_lost")]
    pub yes: bool,

    /// Print at most this number of events
    #[arg(long, value_name = "N", default_value_t = 50)]
    pub limit: usize,

    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,
}

pub async fn run(at: Option<&Path>, args: HistoryArgs) -> Result<(), Failure> {
    let zone = TimeZone::system();
    let since = args.since.as_deref().map(|text| parse_date(text, &zone)).transpose()?;
    let client = profile::open(at).await?;
    let id = target::find_existing(&client, &args.target).await?;
    let conversation = client.open_conversation(id).await?;
    if let Err(failure) = synchronize(&client, &conversation).await {
        // The store must learn that the device was logged out.
        client.close().await;
        return Err(failure);
    }
    if args.lost || args.remove_lost.is_some() {
        let print = |item| lost::print(&conversation, &item, args.json, &zone);
        let result = match &args.remove_lost {
            Some(which) => lost::remove(&conversation, which, args.yes).await,
            None => crate::lost::all(&conversation).into_iter().try_for_each(print),
        };
        lost::mention_unlisted(&conversation);
        client.close().await;
        return result;
    }
    let Recent { events, failure } = match (args.thread, since) {
        (Some(root), _) => Recent { events: thread(&conversation, Seq(root), args.limit).await?, failure: None },
        (None, Some(since)) => first_since(&conversation, since, args.limit).await?,
        (None, None) if args.json => last_before(&conversation, args.before.map(Seq), args.limit).await?,
        (None, None) => last_lines(&conversation, args.before.map(Seq), args.limit).await?,
    };
    note_older(failure.as_ref());
    let is_behind = conversation.cursor()
        < args.before.map_or(Seq(u64::MAX), |seq| Seq(seq.saturating_sub(1))).min(conversation.head());
    let is_unknown = events.is_empty() && args.limit > 0 && (is_behind || failure.is_some());
    let mut lost = lost_among(&conversation, &events, &args, since).into_iter().peekable();
    for event in &events {
        while let Some(item) = lost.next_if(|item| item.message_id < event.event.message_id) {
            lost::print(&conversation, &item, false, &zone)?;
        }
        print_event(&conversation, event, args.json, &zone).await?;
    }
    lost.try_for_each(|item| lost::print(&conversation, &item, false, &zone))?;
    let explained = explain_missing(&client, &conversation).await;
    profile::close(client).await;
    explained?;
    // Scripts would take an empty output for an empty history.
    if is_unknown {
        return Err(Failure::unreachable(NOT_LOADED));
    }
    if args.thread.is_some() && events.is_empty() && args.limit > 0 {
        return Err(Failure::usage(NO_MESSAGE));
    }
    Ok(())
}

pub fn note_older(failure: Option<&Error>) {
    if let Some(error) = failure {
        note!("rove: older messages could not be loaded: {}", crate::explain::error(error));
    }
}

/// Returns the lost messages from the time of these events, and says if there are others. JSON has
/// none, because scripts expect only events.
fn lost_among(
    conversation: &Conversation,
    events: &[StoredEvent],
    args: &HistoryArgs,
    since_ms: Option<u64>,
) -> Vec<TimelineItem> {
    let mut lost = crate::lost::all(conversation);
    let count = lost.len();
    let time = |stored: &StoredEvent| stored.event.time_ms;
    let from_ms = since_ms.or(events.first().filter(|first| first.seq > Seq(1)).map(time)).unwrap_or(0);
    let is_cut = since_ms.is_some() || args.before.is_some();
    let until_ms = events.last().filter(|last| is_cut && last.seq < conversation.cursor()).map_or(u64::MAX, time);
    let is_wanted = !args.json && args.thread.is_none() && (args.before.is_none() || !events.is_empty());
    lost.retain(|item| is_wanted && (from_ms..=until_ms).contains(&item.time_ms));
    if since_ms.is_some() {
        lost.truncate(args.limit);
    }
    lost.drain(..lost.len().saturating_sub(args.limit));
    if lost.len() < count {
        note!("rove: {} --lost prints all.", crate::lost::explain(count));
    }
    lost
}

/// Prints the own messages that are not in the log. Fails if the conversation does not exist.
async fn explain_missing(client: &Client, conversation: &Conversation) -> Result<(), Failure> {
    let id = conversation.id();
    if conversation.summary().is_some_and(|summary| summary.is_encrypted()) && client.device_keys().obstacle().is_some()
    {
        let status = client.encryption_status().await.unwrap_or(client.device_keys());
        note!("rove: the conversation is encrypted, and {}", crate::encryption::describe(status));
    }
    if client.refused_messages(id) > 0 {
        for item in conversation.items(1).await? {
            if let (Delivery::Refused(code), Some(text)) = (item.delivery, item.summary()) {
                let why =
                    client.explain_backend_refusal(id, item.id).unwrap_or_else(|| conversation.explain_refusal(code));
                note!("not sent ({}): {}", clean_line(&why), clean_line(&text));
            }
        }
        note!("rove: retry or delete the messages that were not sent in `rove open`");
    }
    if target::is_absent(client, id) && client.lost_count(id) == 0 {
        Err(Failure::refused(ErrorCode::NotFound))
    } else {
        Ok(())
    }
}

/// Returns the newest version of a message.
pub async fn message(conversation: &Conversation, seq: Seq) -> Result<TimelineItem, Failure> {
    synchronize(conversation.client(), conversation).await?;
    let item = conversation.message(seq).await?;
    item.filter(|item| item.text().is_some()).ok_or_else(|| Failure::usage(NO_MESSAGE))
}

/// Like [`last_before`], but events without a line do not count.
async fn last_lines(conversation: &Conversation, mut before: Option<Seq>, limit: usize) -> Result<Recent, Failure> {
    let mut lines = Vec::new();
    let mut wanted = limit;
    let mut failed = None;
    loop {
        let Recent { events: page, failure } = last_before(conversation, before, wanted).await?;
        failed = failed.or(failure);
        let is_full = page.len() == wanted;
        (before, wanted) = (page.first().map(|first| first.seq), PAGE as usize);
        lines.splice(..0, page.into_iter().filter(crate::cli::common::output::has_line));
        if !is_full || lines.len() >= limit {
            return Ok(Recent { events: lines.split_off(lines.len().saturating_sub(limit)), failure: failed });
        }
    }
}

async fn last_before(conversation: &Conversation, before: Option<Seq>, limit: usize) -> Result<Recent, Failure> {
    let before = before.unwrap_or_else(|| conversation.head().next()).min(conversation.head().next());
    Ok(recent::last(conversation, Seq(1)..before, limit, |_| true).await?)
}

/// Returns the first events of a thread: its root, its replies, and the changes of both.
async fn thread(conversation: &Conversation, root: Seq, limit: usize) -> Result<Vec<StoredEvent>, Failure> {
    load_from(conversation, root).await?;
    let mut found = Vec::<StoredEvent>::new();
    let mut after = Seq(root.0.saturating_sub(1));
    while found.len() < limit {
        let page = conversation.events_after(after, PAGE as usize).await?;
        let Some(last) = page.last() else { break };
        after = last.seq;
        for stored in page {
            let belongs = match stored.event.kind {
                EventKind::Message => stored.seq == root || stored.event.extensions.thread() == Some(root),
                _ => found.binary_search_by_key(&stored.event.refers_to, |found| found.seq).is_ok(),
            };
            found.extend(belongs.then_some(stored));
        }
    }
    found.truncate(limit);
    Ok(found)
}

/// Returns the first events at or after a time.
pub async fn first_since(conversation: &Conversation, since_ms: u64, limit: usize) -> Result<Recent, Failure> {
    // Load older pages until one begins before `since_ms`. Then search forwards.
    let mut before = conversation.cursor().next();
    let mut failure = None;
    while before > Seq(1)
        && conversation.events_after(Seq(0), 1).await?.first().is_none_or(|first| first.event.time_ms >= since_ms)
    {
        match conversation.fetch_older(before, PAGE).await {
            Ok(held) if held < before => before = held,
            Ok(_) => break,
            Err(error) => {
                failure = Some(error);
                break;
            }
        }
    }
    let mut found: Vec<StoredEvent> = Vec::new();
    let mut after = Seq(0);
    while found.len() < limit {
        let page = conversation.events_after(after, PAGE as usize).await?;
        let Some(last) = page.last() else { break };
        after = last.seq;
        found.extend(page.into_iter().filter(|event| event.event.time_ms >= since_ms));
    }
    found.truncate(limit);
    Ok(Recent { events: found, failure })
}

/// Parses the value of `--since`. Returns milliseconds of the Unix epoch.
pub fn parse_date(text: &str, zone: &TimeZone) -> Result<u64, Failure> {
    crate::date::parse(text, zone, crate::ui::now_ms()).map_err(Failure::usage)
}

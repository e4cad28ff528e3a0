//! The command `rove tail`.

use std::path::Path;

use clap::Args;
use jiff::tz::TimeZone;
use rove_client::Conversation;
use rove_client::ids::{MessageId, Seq};

use super::history;
use crate::cli::common::error::Failure;
use crate::cli::common::output::{print_event, print_json, print_line, unavailable_json};
use crate::cli::common::{profile, target};

/// Events per read from the store.
const PAGE: usize = 256;

#[derive(Debug, Args)]
pub struct TailArgs {
    /// A handle, #TITLE for a group, or the id of a conversation
    pub target: String,

    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,

    /// Start after this seq; 0 prints all events [default: print only new events]
    #[arg(long, value_name = "SEQ")]
    pub after: Option<u64>,

    /// Start at this time: yesterday, 3d, 2026-11-24 or 2026-11-24T12:30
    #[arg(long, value_name = "DATE", conflicts_with = "after")]
    pub since: Option<String>,

    /// Stop after this number of events
    #[arg(long, value_name = "N")]
    pub count: Option<u64>,
}

/// Prints events until `--count` is reached, until Ctrl-C, or until standard output is closed.
pub async fn run(at: Option<&Path>, args: TailArgs) -> Result<(), Failure> {
    let client = profile::open(at).await?;
    let id = target::find_or_start(&client, &args.target).await?;
    let conversation = client.open_conversation(id).await?;
    let followed = tokio::select! {
        followed = follow(&client, &conversation, &args) => followed,
        interrupted = tokio::signal::ctrl_c() => {
            interrupted.map_err(|error| Failure::failed(format!("could not wait for Ctrl-C: {error}")))
        }
    };
    client.close().await;
    followed
}

async fn follow(client: &rove_client::Client, conversation: &Conversation, args: &TailArgs) -> Result<(), Failure> {
    let zone = TimeZone::system();
    let id = conversation.id();
    let mut updates = conversation.updates();
    let mut cursor = if let Some(after) = args.after {
        let after = Seq(after);
        // The device may not have all events after `after` yet.
        synchronize(client, conversation).await?;
        crate::recent::load_from(conversation, after.next()).await?;
        after
    } else if let Some(since) = &args.since {
        let since = history::parse_date(since, &zone)?;
        synchronize(client, conversation).await?;
        let stored = conversation.cursor();
        let found = history::first_since(conversation, since, 1).await?;
        history::note_older(found.failure.as_ref());
        found.events.first().map_or(stored, |first| Seq(first.seq.0 - 1))
    } else {
        synchronize(client, conversation).await?;
        conversation.head()
    };
    let mut left = args.count.unwrap_or(u64::MAX);
    // The event at the cursor or before it. If it leaves the store, the log was replaced.
    let at_cursor = conversation.events_after(Seq(cursor.0.saturating_sub(1)), 1).await?;
    let mut last = at_cursor.iter().find(|at| at.seq == cursor).map(|at| (at.seq, at.event.message_id));
    // While a replaced log is read again: the events up to this id are not new.
    let mut old_until: Option<MessageId> = None;
    while left > 0 {
        updates.borrow_and_update();
        // Read the cursor before the events. Events up to the cursor that are missing will never
        // arrive.
        let whole = conversation.cursor();
        let page = conversation.events_after(last.map_or(cursor, |(seq, _)| Seq(seq.0 - 1)), PAGE).await?;
        target::check_present(client, id)?;
        let full = page.len() == PAGE;
        let mut page = page.into_iter();
        if let Some((_, id)) = last
            && page.next().is_none_or(|first| first.event.message_id != id)
        {
            note!("rove: the server was restored from a backup, and uses the seqs of lost events again");
            (cursor, last, old_until) = (Seq(0), None, old_until.max(Some(id)));
            continue;
        }
        for event in page {
            // Gaps after the cursor may still be filled.
            if event.seq > whole {
                break;
            }
            last = Some((event.seq, event.event.message_id));
            if old_until.is_some_and(|until| event.event.message_id <= until) {
                cursor = event.seq;
                continue;
            }
            old_until = None;
            pass_over(args, id, &mut cursor, Seq(event.seq.0 - 1))?;
            cursor = event.seq;
            left -= u64::from(print_event(conversation, &event, args.json, &zone).await?);
            if left == 0 {
                return Ok(());
            }
        }
        if full {
            continue;
        }
        if old_until.is_none() {
            pass_over(args, id, &mut cursor, whole)?;
        }
        target::changed(client, &mut updates).await?;
    }
    Ok(())
}

/// Reports the events up to `to` as unavailable, and moves the cursor there.
fn pass_over(args: &TailArgs, id: rove_client::ids::ConversationId, cursor: &mut Seq, to: Seq) -> Result<(), Failure> {
    if to <= *cursor {
        return Ok(());
    }
    if args.json {
        print_json(&unavailable_json(id, cursor.next(), to))?;
    } else {
        print_line(&format!("* events {} to {to} are not available", cursor.next()))?;
    }
    *cursor = to;
    Ok(())
}

/// Waits until the conversation is synchronized up to its head. There is no time limit.
async fn synchronize(client: &rove_client::Client, conversation: &Conversation) -> Result<(), Failure> {
    if let Err(failure) = target::synced(client, target::TIMEOUT).await {
        if target::is_closed(client) {
            return Err(failure);
        }
        note!("rove: {}; waiting for the server", target::connection_problem(client));
        client.synced().await?;
    }
    let mut updates = conversation.updates();
    while conversation.cursor() < conversation.head() {
        target::changed(client, &mut updates).await?;
    }
    Ok(())
}

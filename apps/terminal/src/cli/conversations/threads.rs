//! The command `rove threads`.

use clap::Args;
use jiff::tz::TimeZone;
use rove_client::{Client, FollowedThread, TimelineItem};
use serde_json::{Value, json};

use crate::caution::with_protection;
use crate::cli::common::error::Failure;
use crate::cli::common::output::{handle_of, local, print_json, print_line};
use crate::cli::common::{names, target};
use crate::ui::view::thread_topic;
use crate::wrap::clean_line;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove threads
  rove threads --json | jq 'select(.unread > 0)'

Each line has the conversation and the seq of the thread's first message.
`rove history CONVERSATION --thread SEQ` prints the thread.")]
pub struct ThreadsArgs {
    /// Print at most this number of threads, up to 500
    #[arg(long, value_name = "N", default_value_t = 20)]
    limit: usize,

    /// Print one JSON object per line
    #[arg(long)]
    json: bool,
}

pub async fn run(client: &Client, args: &ThreadsArgs) -> Result<(), Failure> {
    target::synced(client, target::TIMEOUT).await?;
    let threads = client.followed_threads(args.limit).await?;
    if threads.is_empty() && !args.json {
        note!("you follow no thread");
    }
    for thread in &threads {
        let FollowedThread { conversation, root, last_ms, unread, .. } = *thread;
        let mut summary = client.summary(conversation);
        if let Some(peer) = summary.as_mut().and_then(|summary| summary.peer.as_mut()) {
            names::load_name(client, peer).await;
        }
        let name = summary
            .clone()
            .map_or_else(|| conversation.to_string(), |it| names::name(&crate::users::summary_by_ids(client, it)));
        if args.json {
            print_json(&json!({
                "conversation": conversation.to_string(),
                "name": name,
                "thread": root.0,
                "time_ms": last_ms,
                "unread": unread,
                "message": to_json(client, thread.message.as_ref()).await,
                "last_reply": to_json(client, thread.last_reply.as_ref()).await,
            }))?;
        } else {
            let unread = if unread > 0 { format!("[{unread} unread] ") } else { String::new() };
            let time = local(last_ms, &TimeZone::system());
            let (mark, topic) = thread_topic(client, thread);
            print_line(&clean_line(&format!("{time} {name} {root} {unread}{mark}{topic}")))?;
        }
    }
    Ok(())
}

async fn to_json(client: &Client, item: Option<&TimelineItem>) -> Value {
    let Some(item) = item else { return Value::Null };
    let handle = handle_of(client, item.author).await;
    let message =
        json!({ "seq": item.seq.map(|seq| seq.0), "author": item.author.0, "handle": handle, "text": item.text() });
    with_protection(message, item.protection)
}

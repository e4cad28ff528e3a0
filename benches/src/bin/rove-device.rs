//! `rove-device` is a chat app without a screen, on the real client library.
//!
//! The roaming benchmark runs it. It reads commands from standard input and prints events, one JSON
//! object in each line. `benches/roaming/device.py` describes them. The apps of the other systems
//! use the same lines.

use std::error::Error;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use futures::future::LocalBoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use nix::time::{ClockId, clock_gettime};
use rove_benches::say;
use rove_client::ids::{ConversationId, Seq};
use rove_client::{
    Attachment, Client, ConnectionState, Conversation, Options, Outcome, PostOptions, ServerAddress, StoreLocation,
    TraceEvent,
};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

/// Events per read from the store.
const PAGE: usize = 256;
/// Limit of followed conversations and unacknowledged posts together. At the limit, the program
/// reads no commands. The longest outage of the benchmark queues about 100 posts.
const MAX_TASKS: usize = 4096;

/// A device for the roaming benchmark
#[derive(Debug, Parser)]
struct Args {
    /// The address of the server: rove://HOST:PORT?pin=…
    #[arg(long)]
    server: ServerAddress,
    /// The password of the accounts
    #[arg(long)]
    password: String,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Creates two accounts and groups of both, and prints the ids of the groups
    Prepare { first: String, second: String, groups: usize },
    /// Opens the store or logs in, and runs commands until the input ends
    Run {
        handle: String,
        /// The file of the store; without it, the store is in memory
        #[arg(long)]
        store: Option<PathBuf>,
        /// ID:SEQ for each conversation; the messages after SEQ are reported
        #[arg(required = true, value_parser = cursor)]
        conversations: Vec<(ConversationId, Seq)>,
    },
}

fn cursor(text: &str) -> std::result::Result<(ConversationId, Seq), &'static str> {
    let parts = text.split_once(':').and_then(|(id, seq)| Some((id.parse().ok()?, Seq(seq.parse().ok()?))));
    parts.ok_or("expected the id of a conversation, a colon and a seq")
}

#[tokio::main(worker_threads = 1)]
async fn main() -> ExitCode {
    let Args { server, password, command } = Args::parse();
    let done = match command {
        Command::Prepare { first, second, groups } => prepare(&server, &password, [&first, &second], groups).await,
        Command::Run { handle, store, conversations } => run(&server, &password, &handle, store, &conversations).await,
    };
    if let Err(error) = done {
        say(format_args!("rove-device: {error}"));
        // A return would wait for the thread that reads the input.
        std::process::exit(1);
    }
    ExitCode::SUCCESS
}

async fn prepare(server: &ServerAddress, password: &str, handles: [&str; 2], groups: usize) -> Result {
    let first = Client::sign_up(server, handles[0], password, Options::new(StoreLocation::Memory)).await?;
    let second = Client::sign_up(server, handles[1], password, Options::new(StoreLocation::Memory)).await?;
    for group in 0..groups {
        let id = first.create_group(&format!("Group {group}"), &[second.account()]).await?;
        writeln!(std::io::stdout(), "{id}")?;
    }
    first.close().await;
    second.close().await;
    Ok(())
}

async fn run(
    server: &ServerAddress,
    password: &str,
    handle: &str,
    store: Option<PathBuf>,
    cursors: &[(ConversationId, Seq)],
) -> Result {
    let exists = store.as_ref().is_some_and(|file| file.exists());
    let options = Options::new(store.map_or(StoreLocation::Memory, StoreLocation::File));
    let client = if exists {
        Client::open(options).await?
    } else {
        let client = Client::log_in(server, handle, password, options).await?;
        client.synced().await?;
        client
    };
    let mut tasks = FuturesUnordered::<LocalBoxFuture<'static, Result>>::new();
    tasks.push(report_trace(client.clone()).boxed_local());
    let mut conversations = Vec::new();
    for (index, &(id, after)) in cursors.iter().enumerate() {
        let conversation = client.open_conversation(id).await?;
        tasks.push(report_messages(conversation.clone(), index, after).boxed_local());
        conversations.push(conversation);
    }
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    loop {
        tokio::select! {
            Some(done) = tasks.next() => done?,
            line = lines.next_line(), if tasks.len() < MAX_TASKS => {
                let Some(line) = line? else { break };
                let command: Value = serde_json::from_str(&line)?;
                if command["do"] == "changed" {
                    client.network_changed(None)?;
                } else {
                    let index = usize::try_from(command["conversation"].as_u64().ok_or("no conversation")?)?;
                    let conversation = conversations.get(index).ok_or("no such conversation")?;
                    tasks.push(post(conversation.clone(), command).boxed_local());
                }
            }
        }
    }
    drop(tasks);
    client.close().await;
    Ok(())
}

/// Posts a text, with a file if the command names one, and reports the acknowledgement.
async fn post(conversation: Conversation, command: Value) -> Result {
    let text = command["text"].as_str().ok_or("no text")?;
    let handle = match command["file"].as_str() {
        Some(file) => conversation.send_files(vec![Attachment::from_path(file)], text, PostOptions::default()).await?,
        None => conversation.post(text).await?,
    };
    match handle.outcome().await? {
        Outcome::Posted { .. } => report(json!({ "event": "acknowledged", "text": text })),
        Outcome::Refused(code) => Err(format!("the server has refused a post: {code:?}").into()),
    }
}

/// Reports each message when an app could show it: it is in the store, and so are all before it.
async fn report_messages(conversation: Conversation, index: usize, mut after: Seq) -> Result {
    let mut updates = conversation.updates();
    loop {
        updates.borrow_and_update();
        let whole = conversation.cursor();
        while after < whole {
            let page = conversation.events_after(after, PAGE).await?;
            after = page.last().map_or(whole, |last| last.seq.min(whole));
            for event in page.iter().filter(|event| event.seq <= whole) {
                let text = event.text().unwrap_or_default();
                let position = event.seq.0;
                report(json!({ "event": "received", "conversation": index, "position": position, "text": text }))?;
            }
        }
        updates.changed().await?;
    }
}

/// Reports each new session, and the rest of the trace as notes.
async fn report_trace(client: Client) -> Result {
    let mut updates = client.trace_updates();
    let mut shown = 0;
    loop {
        updates.borrow_and_update();
        for entry in client.trace().into_iter().filter(move |entry| entry.number > shown) {
            shown = entry.number;
            report(json!({ "event": "note", "text": entry.event.to_string() }))?;
            if let TraceEvent::Connected { node, carrier, .. } = entry.event {
                report(json!({ "event": "connected", "node": node, "carrier": carrier.to_string() }))?;
            }
        }
        if let ConnectionState::Closed { code } = *client.state().borrow() {
            return Err(format!("the client is closed: {code:?}").into());
        }
        updates.changed().await?;
    }
}

/// Prints an event with the time of the monotonic clock, which all processes share.
fn report(mut event: Value) -> Result {
    event["at"] = Duration::from(clock_gettime(ClockId::CLOCK_MONOTONIC)?).as_secs_f64().into();
    Ok(std::io::stdout().write_all(format!("{event}\n").as_bytes())?)
}

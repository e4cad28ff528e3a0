//! `rove-start` is the start of a phone app. `benches/start/run.py` runs it.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use clap::Parser;
use rove_client::{Client, Filter, Options, Outcome, Phone, PhoneSystem, ServerAddress, StoreLocation, Unsent};
use serde_json::json;

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const PASSWORD: &str = "correct horse battery";
/// The messages of each conversation.
const MESSAGES: u64 = 100;

/// The start of a phone app
#[derive(Debug, Parser)]
enum Command {
    /// Creates a store with one group for each number of unread messages, which is its title
    Seed { server: ServerAddress, store: PathBuf, unread: Vec<u64> },
    /// Opens a store, and prints the times until the list and the total of unread messages
    Show { store: PathBuf },
}

struct NoJobs;

impl PhoneSystem for NoJobs {
    fn schedule_job(&self, _: Unsent) {}
    fn cancel_job(&self) {}
}

async fn seed(server: &ServerAddress, store: PathBuf, unread: &[u64]) -> Result {
    let reader = Client::sign_up(server, "reader", PASSWORD, Options::new(StoreLocation::File(store))).await?;
    let writer = Client::sign_up(server, "writer", PASSWORD, Options::new(StoreLocation::Memory)).await?;
    for unread in unread {
        let id = writer.create_group(&unread.to_string(), &[reader.account()]).await?;
        let written = writer.open_conversation(id).await?;
        let read = reader.open_conversation(id).await?;
        reader.accept(id).await?;
        let mut seqs = Vec::new();
        for number in 0..MESSAGES {
            let post = written.post(&format!("Message {number} has the usual length, of about sixty bytes.")).await?;
            let Outcome::Posted { seq, .. } = post.outcome().await? else { return Err("a post was refused".into()) };
            seqs.push(seq);
        }
        read.updates().wait_for(|_| seqs.last().is_some_and(|last| read.cursor() >= *last)).await?;
        if let Some(seq) = seqs.iter().rev().nth(usize::try_from(*unread)?) {
            read.mark_read(*seq).await?;
        }
    }
    reader.close().await;
    Ok(())
}

/// Returns the highest resident memory of this process, in kB.
fn peak_kb() -> Result<u64> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).ok_or("the system reports no memory")?;
    Ok(line.trim().trim_end_matches(" kB").parse()?)
}

#[allow(clippy::disallowed_methods, reason = "a benchmark reads the clock")]
async fn show(store: &Path) -> Result {
    let started = Instant::now();
    let phone = Phone::new(Options::new(StoreLocation::File(store.to_owned())), Arc::new(NoJobs));
    let client = phone.client().await?.ok_or("the store has no account")?;
    let mut feed = client.conversations(Filter::All);
    let mut page = Vec::new();
    for change in feed.next().await? {
        change.apply(&mut page);
    }
    let list_ms = started.elapsed().as_secs_f64() * 1_000.0;
    client.total_unread().next().await?;
    let whole_ms = started.elapsed().as_secs_f64() * 1_000.0;
    let peak_kb = peak_kb()?;
    let all = client.conversation_list();
    if !all.iter().take(100).eq(&page) {
        return Err("the first rows differ from the whole list".into());
    }
    let unread: u64 = all.iter().map(|summary| summary.unread).sum();
    let shown = json!({
        "list_ms": list_ms, "whole_ms": whole_ms, "peak_kb": peak_kb, "conversations": all.len(), "unread": unread
    });
    println!("{shown}");
    client.close().await;
    Ok(())
}

/// Two threads, as in the library for apps.
#[tokio::main(worker_threads = 2)]
async fn main() -> Result {
    match Command::parse() {
        Command::Seed { server, store, unread } => Box::pin(seed(&server, store, &unread)).await,
        Command::Show { store } => Box::pin(show(&store)).await,
    }
}

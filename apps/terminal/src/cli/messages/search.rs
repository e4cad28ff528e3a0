//! The command `rove search`.

use std::path::Path;

use clap::Args;
use jiff::tz::TimeZone;
use rove_client::ids::ConversationId;
use rove_client::{Client, ConversationSummary, Error, Found, Risk, SearchQuery};
use serde_json::{Value, json};

use crate::caution::{Caution, with_protection};
use crate::cli::common::error::Failure;
use crate::cli::common::meter::Meter;
use crate::cli::common::output::{author, file_json, handle_of, local, print_json, print_line};
use crate::cli::common::{names, profile, question, target, waiting};
use crate::wrap::clean_line;

#[derive(Debug, Args)]
#[allow(clippy::struct_excessive_bools, reason = "these are flags")]
pub struct SearchArgs {
    /// Words to search for; a message must contain all of them, or words that begin with them
    #[arg(required_unless_present_any = ["target", "from", "since", "before", "files"], value_name = "WORD")]
    pub words: Vec<String>,

    /// Search only this conversation: a handle, #TITLE for a group, or an id
    #[arg(long = "in", value_name = "CONVERSATION")]
    pub target: Option<String>,

    /// Only messages of this author
    #[arg(long, value_name = "HANDLE")]
    pub from: Option<String>,

    /// Only messages from this time on: yesterday, 3d, 2026-11-24 or 2026-11-24T12:30
    #[arg(long, value_name = "DATE")]
    pub since: Option<String>,

    /// Only messages before this time; a date means the start of that day
    #[arg(long, value_name = "DATE")]
    pub before: Option<String>,

    /// Only messages with files; the words are also found in their names
    #[arg(long)]
    pub files: bool,

    /// Search only the messages on this device
    #[arg(long, requires = "words")]
    pub local: bool,

    /// Give the words to the server, although you have encrypted conversations
    #[arg(long, conflicts_with = "local")]
    pub remote: bool,

    /// Print at most this number of messages
    #[arg(long, value_name = "N", default_value_t = 50)]
    pub limit: usize,

    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,
}

pub async fn run(at: Option<&Path>, args: SearchArgs) -> Result<(), Failure> {
    profile::run(at, async |client| search(client, &args).await).await
}

async fn query(client: &Client, args: &SearchArgs) -> Result<SearchQuery, Failure> {
    let mut query = SearchQuery::new(args.words.join(" "));
    let date = |text: &Option<String>| {
        let parse = |text| crate::date::parse(text, &TimeZone::system(), crate::ui::now_ms());
        text.as_deref().map(parse).transpose().map_err(Failure::usage)
    };
    (query.from_ms, query.until_ms, query.files) = (date(&args.since)?, date(&args.before)?, args.files);
    if query.from_ms.zip(query.until_ms).is_some_and(|(from, until)| from >= until) {
        return Err(Failure::usage("--since must be earlier than --before"));
    }
    query.local = args.local || !waiting::is_online(client).await;
    if !query.local {
        target::decrypted(client).await;
    }
    if let Some(name) = &args.target {
        query.conversation = Some(target::find_existing(client, name).await?);
    }
    if let Some(handle) = &args.from {
        query.author = Some(crate::search::author(client, handle).await?);
    }
    Ok(query)
}

async fn search(client: &Client, args: &SearchArgs) -> Result<(), Failure> {
    let mut query = query(client, args).await?;
    if target::is_closed(client) {
        return Err(profile::logged_out(client));
    }
    let client = &client.accepting(args.remote.then_some(Risk::Disclosure));
    let mut is_local = args.local;
    let mut meter = Meter::new("searching");
    let mut printed = 0;
    let mut partial = None;
    while printed < args.limit {
        query.limit = args.limit - printed;
        let step = match client.search_history(&query).await {
            Err(Error::NeedsConsent { .. }) if args.json || !question::has_person() => {
                return Err(Failure::usage(
                    "the server would get these words, although you have encrypted conversations: \
                     add --remote to allow that, or --local to search only this device",
                ));
            }
            Err(Error::NeedsConsent { .. }) => {
                note!(
                    "rove: you have encrypted conversations, so only this device is searched; --remote asks the server"
                );
                query.local = true;
                is_local = true;
                continue;
            }
            step => step?,
        };
        for found in &step.messages {
            let name = &name(client, found.conversation, step.partial.is_none()).await;
            let author = if args.json {
                handle_of(client, found.item.author).await
            } else if found.item.is_lost() {
                crate::lost::author(&found.item)
            } else {
                author(client, found.item.author).await
            };
            meter.erase();
            if args.json {
                let protection = found.item.protection;
                print_json(&with_protection(to_json(found, &author, name), protection))?;
            } else {
                let author = Caution::prefix(Caution::of(client, found.conversation, &found.item)) + &author;
                print_line(&to_text(found, &author, name, &TimeZone::system()))?;
            }
        }
        (printed, partial) = (printed + step.messages.len(), step.partial);
        let Some(next) = step.next else { break };
        query.after = Some(next);
        meter.show_percent(step.percent);
    }
    drop(meter);
    if partial.is_some() && !is_local {
        target::note_outage(client);
    }
    match (printed, (partial.is_some() && !is_local).then_some(crate::search::WHY_PARTIAL)) {
        (0, Some(why)) => Err(Failure::failed(format!("no message found; {why}"))),
        (0, None) if is_local => Err(Failure::failed("no message found on this device")),
        (0, None) => Err(Failure::failed("no message found")),
        (_, Some(why)) => {
            note!("rove: {why}");
            Ok(())
        }
        (_, None) => Ok(()),
    }
}

/// Returns the name of a conversation, or its id. A new device first waits for its list.
async fn name(client: &Client, id: ConversationId, is_online: bool) -> String {
    if is_online && client.summary(id).is_none() {
        _ = target::synced(client, target::TIMEOUT).await;
    }
    match client.summary(id) {
        Some(ConversationSummary { peer: Some(peer), .. }) if peer.handle.is_empty() && is_online => {
            author(client, peer.account).await
        }
        Some(summary) => names::name(&crate::users::summary_by_ids(client, summary)),
        None => id.to_string(),
    }
}

fn to_json(found: &Found, author: &str, name: &str) -> Value {
    let parts = found.excerpt.iter().map(|part| json!({ "text": part.text, "match": part.is_match }));
    json!({
        "conversation": found.conversation.to_string(),
        "name": name,
        "seq": found.item.seq.unwrap_or_default().0,
        "lost": found.item.is_lost(),
        "time_ms": found.item.time_ms,
        "author": found.item.author.0,
        "handle": author,
        "text": found.item.text(),
        "files": found.item.files.iter().map(|file| file_json(&file.info)).collect::<Vec<_>>(),
        "excerpt": parts.collect::<Vec<_>>(),
    })
}

fn to_text(found: &Found, author: &str, name: &str, zone: &TimeZone) -> String {
    let excerpt: String = found.excerpt.iter().map(|part| part.text.as_str()).collect();
    let time = local(found.item.time_ms, zone);
    let seq = found.item.seq.map_or_else(|| format!("({})", crate::lost::MARK), |seq| seq.to_string());
    format!("{time} {} {seq} {}: {}", clean_line(name), clean_line(author), clean_line(&excerpt))
}

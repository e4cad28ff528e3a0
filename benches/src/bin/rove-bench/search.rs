//! Measures searches in the whole history of an account.
//!
//! A new device has no messages, so the server does all the work. Each time counts from the first
//! packet of a new session. The server restarts after the messages are written, so it reads them
//! from its files and not from memory.

use std::time::Instant;

use futures::future::try_join_all;
use rove_benches::load::{Credentials, Dialer, LoadError, Service, Session};
use rove_benches::{Progress, Report, median, sample};
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, ConversationDown, Message as _, Post, Search, SearchPage};
use rove_protocol::registry::Method;
use rove_protocol::transport::SendStream as _;

use crate::run::{self, Setup};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench search                                         100,000 messages in 100 conversations
  rove-bench search --messages 1000000
  rove-bench search --messages 1000000 --conversations 10000")]
pub(crate) struct Args {
    /// Messages of the account
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..=100_000_000))]
    messages: u32,

    /// Conversations over which they are spread
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    conversations: u32,

    /// Number of times that each search runs; the median counts
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    rounds: u16,
}

/// Each conversation is written in this many parts, so that their times overlap.
const PARTS: u64 = 4;
/// The words to search for, each with the distance between the messages that have it.
const WORDS: [(&str, &str, u64); 3] =
    [("common", "harbour", 20), ("rare", "lighthouse", 5_003), ("absent", "submarine", u64::MAX)];
/// The hits that an app shows at first.
const SCREEN: usize = 50;

/// Returns a message of 12 words. Only those of [`WORDS`] have the letters `h` and `s`.
fn text(number: u64) -> String {
    let letters: Vec<char> = "abcdefgiklmnoprt".chars().collect();
    let mut words: Vec<String> = (0..12)
        .map(|setup| {
            // A vocabulary of 4,096 words lets the files compress about as well as real text.
            let word = (number * 12 + setup).wrapping_mul(0x9e37_79b9_7f4a_7c15).swap_bytes() % 4_096 + 1;
            let bytes = word.wrapping_mul(0xbf58_476d_1ce4_e5b9).to_be_bytes();
            bytes.iter().take(2 + usize::from(bytes[7] % 7)).map(|byte| letters[usize::from(byte % 16)]).collect()
        })
        .collect();
    words.extend(
        WORDS.iter().filter(|(.., every)| number.is_multiple_of(*every)).map(|(_, word, _)| (*word).to_owned()),
    );
    words.join(" ")
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup.with("", 1, async |service, accounts| measure(service, &accounts[0], args).await).await
}

async fn measure(service: &mut Service, account: &Credentials, args: &Args) -> Result<Report, LoadError> {
    fill(&Dialer::new(service.first())?, account, args).await?;
    service.restart().await?;
    service.ready().await?;
    let what = format!("{}, {} messages in {} conversations", service.words(), args.messages, args.conversations);
    let mut report = Report::new("search", what);
    for (name, word, every) in WORDS {
        let expected = usize::try_from(u64::from(args.messages) / every).unwrap_or(usize::MAX);
        // For a common word, a user reads only the first screen of hits.
        let wanted = if name == "common" { SCREEN } else { usize::MAX };
        let mut first = Vec::new();
        let mut all = Vec::new();
        let mut requests = 0;
        for _ in 0..args.rounds {
            let searched = search(&Dialer::new(service.first())?, account, word, wanted).await?;
            if searched.hits != expected.min(wanted) {
                return Err(LoadError::Server(format!("{} hits for {word:?}, instead of {expected}", searched.hits)));
            }
            first.extend(searched.first_ms);
            all.push(searched.all_ms);
            requests = searched.requests;
        }
        if !first.is_empty() {
            report = report.number(format!("{name} word: first hit, ms"), &format!("{name}_first_ms"), median(first));
        }
        let end = if wanted == SCREEN { format!("{SCREEN} hits") } else { "whole history".to_owned() };
        report = report.number(format!("{name} word: {end}, ms"), &format!("{name}_all_ms"), median(all)).figure(
            format!("{name} word: requests"),
            requests.to_string(),
            &format!("{name}_requests"),
            requests,
        );
    }
    Ok(report
        .number("server memory, MB", "resident_mb", service.resident()? as f64 / 1e6)
        .config("messages", args.messages)
        .config("conversations", args.conversations)
        .config("rounds", args.rounds))
}

#[derive(Default)]
struct Searched {
    first_ms: Option<f64>,
    all_ms: f64,
    hits: usize,
    requests: u32,
}

/// Connects, and searches until it has `wanted` hits or the history ends.
async fn search(dialer: &Dialer, account: &Credentials, word: &str, wanted: usize) -> Result<Searched, LoadError> {
    let started = Instant::now();
    let mut searched = Searched::default();
    let mut request = Search::new(word.to_owned());
    let mut session = dialer.session(account).await?;
    loop {
        request.limit = u32::try_from(SCREEN.min(wanted - searched.hits)).unwrap_or(1);
        let page =
            SearchPage::decode_body(session.request(Method::Search, request.encode_body().into(), "Search").await?)?;
        searched.all_ms = started.elapsed().as_secs_f64() * 1e3;
        searched.first_ms = searched.first_ms.or((!page.hits.is_empty()).then_some(searched.all_ms));
        (searched.hits, searched.requests) = (searched.hits + page.hits.len(), searched.requests + 1);
        if page.done || searched.hits >= wanted {
            return Ok(searched);
        }
        (request.before_ms, request.before_id) = (page.before_ms, page.before_id);
    }
}

/// Writes the messages 1 to `args.messages`.
async fn fill(dialer: &Dialer, account: &Credentials, args: &Args) -> Result<(), LoadError> {
    let messages = u64::from(args.messages);
    let count = u64::from(args.conversations);
    let mut session = dialer.session(account).await?;
    let mut groups = Vec::new();
    let mut progress = Progress::new("creating groups");
    for number in 1..=count {
        groups.push((session.create_group(run::name(number), []).await?, 0));
        progress.at(number, count);
    }
    let mut progress = Progress::new("writing messages");
    let mut slot = 0;
    let last_of = |slot: u64| messages * slot / (count * PARTS);
    for _ in 0..PARTS {
        for batch in groups.chunks_mut(limits::CONVERSATION_STREAMS) {
            // A new session has all its streams free.
            let session = dialer.session(account).await?;
            let writes = batch.iter_mut().map(|(id, posted)| {
                slot += 1;
                write(&session, *id, posted, last_of(slot - 1) + 1..last_of(slot) + 1)
            });
            try_join_all(writes).await?;
            progress.at(last_of(slot), messages);
        }
    }
    Ok(())
}

/// Posts the messages with these numbers. `posted` counts the posts of the conversation.
async fn write(
    session: &Session,
    id: ConversationId,
    posted: &mut u64,
    mut numbers: std::ops::Range<u64>,
) -> Result<(), LoadError> {
    let head = Seq(*posted + 1);
    let mut stream = session.open_after(id, WriterId(run::name(1)), head, head).await?.stream;
    while !numbers.is_empty() {
        let mut frames = Vec::new();
        let mut unanswered = 0;
        for number in numbers.by_ref().take(limits::UNANSWERED_POSTS) {
            (*posted, unanswered) = (*posted + 1, unanswered + 1);
            Post { body: text(number).into(), ..sample::post(*posted) }.put_frame(&mut frames);
        }
        stream.send.write(frames.into()).await?;
        while unanswered > 0 {
            match stream.next(ConversationDown::decode, "the conversation").await? {
                ConversationDown::Posted(_) => unanswered -= 1,
                ConversationDown::Refused(refused) => {
                    return Err(LoadError::Refused { what: "a post", code: refused.code });
                }
                _ => {}
            }
        }
    }
    Ok(())
}

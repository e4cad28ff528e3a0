//! Measures what end-to-end encryption costs, with `rove-client` and a real server.
//!
//! The same clients do the same work in an encrypted and in a plain group. So the differences and
//! the ratios hold also on a machine whose speed varies.

use std::path::Path;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use rove_benches::load::{LoadError, Service};
use rove_benches::{Histogram, Progress, Report, milliseconds};
use rove_client::{Client, Conversation, Options, ServerAddress, StoreLocation};
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::registry::Role;

use crate::library::{PASSWORD, TIMEOUT, address, app, in_time, read, say};
use crate::run::{self, Setup};

mod tree;

/// Posts that wait in an outbox while the messages for a catch-up are written.
const QUEUED: u64 = 50;
/// Pairs of posts that are not measured: they open the streams and make the first commit.
const WARM_UP: u64 = 10;

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench encryption
  rove-bench --nodes 3 encryption --posts 2000")]
pub(crate) struct Args {
    /// Posts whose time is measured, in each of the two groups
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    posts: u64,

    /// Messages that a device has missed, in each of the two groups
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    missed: u64,

    /// Accounts of the group whose members change
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(3..=100))]
    accounts: u16,

    /// Changes of its members: removals and additions in turns
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    changes: u16,

    /// Leaves of the group that is measured without a server
    #[arg(long, default_value_t = 800, value_parser = clap::value_parser!(u16).range(3..=800))]
    leaves: u16,
}

/// Signs up an account with keys.
async fn sign_up(server: &ServerAddress, handle: &str, store: StoreLocation) -> Result<Client, LoadError> {
    let client = in_time(Client::sign_up(server, handle, PASSWORD, Options::new(store))).await?;
    // A new server refuses keys until it has raised its apply version.
    let started = Instant::now();
    while let Err(error) = in_time(client.enable_encryption()).await {
        if started.elapsed() > TIMEOUT {
            return Err(error);
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(client)
}

/// Creates a plain and an encrypted group, in this order.
async fn groups(owner: &Client, members: &[AccountId]) -> Result<[ConversationId; 2], LoadError> {
    let plain = in_time(owner.create_group("plain", members)).await?;
    Ok([plain, in_time(owner.create_encrypted_group("encrypted", members)).await?])
}

async fn open(client: &Client, [plain, encrypted]: [ConversationId; 2]) -> Result<[Conversation; 2], LoadError> {
    Ok([in_time(client.open_conversation(plain)).await?, in_time(client.open_conversation(encrypted)).await?])
}

/// Adds the times of both groups, and how much longer the median is with encryption.
fn compare(report: Report, name: &str, key: &str, [plain, encrypted]: &[Histogram; 2]) -> Report {
    let more = encrypted.percentile_ms(50.0) - plain.percentile_ms(50.0);
    report
        .times(format!("{name}, plain"), &format!("{key}_plain"), plain)
        .times(format!("{name}, encrypted"), &format!("{key}_encrypted"), encrypted)
        .number(format!("{name}: p50 more, ms"), &format!("{key}_more_ms"), more)
}

async fn posts(report: Report, writer: &Client, reader: &Client, count: u64) -> Result<Report, LoadError> {
    let ids = groups(writer, &[reader.account()]).await?;
    let at_writer = open(writer, ids).await?;
    let at_reader = open(reader, ids).await?;
    let mut acknowledged = [(); 2].map(|()| Histogram::new());
    let mut delivered = [(); 2].map(|()| Histogram::new());
    let mut progress = Progress::new("posting");
    for number in 0..WARM_UP + count {
        for group in 0..2 {
            let started = Instant::now();
            let seq = say(&at_writer[group], number).await?;
            let posted = started.elapsed();
            read(&at_reader[group], seq, number).await?;
            if number >= WARM_UP {
                delivered[group].record(started.elapsed());
                acknowledged[group].record(posted);
            }
        }
        progress.at(number, WARM_UP + count);
    }
    Ok(compare(compare(report, "post", "post", &acknowledged), "delivery", "delivery", &delivered))
}

/// Measures from the opening of a store until it has all missed messages of one group.
async fn catch_up(report: Report, server: &ServerAddress, dir: &Path, missed: u64) -> Result<Report, LoadError> {
    let store = StoreLocation::File(dir.join("late.db"));
    let writer = sign_up(server, "busy", StoreLocation::Memory).await?;
    let mut reader = sign_up(server, "late", store.clone()).await?;
    let mut rates = Vec::new();
    for at_writer in open(&writer, groups(&writer, &[reader.account()]).await?).await? {
        let id = at_writer.id();
        let first = say(&at_writer, 0).await?;
        read(&in_time(reader.open_conversation(id)).await?, first, 0).await?;
        reader.close().await;
        let mut last = first;
        let mut progress = Progress::new("writing messages");
        for from in (0..missed.div_ceil(QUEUED)).map(|part| part * QUEUED + 1) {
            let numbers = from..=missed.min(from + QUEUED - 1);
            let seqs = try_join_all(numbers.map(|number| say(&at_writer, number))).await?;
            last = seqs.last().copied().unwrap_or(last);
            progress.at(from, missed);
        }
        let started = Instant::now();
        reader = in_time(Client::open(Options::new(store.clone()))).await?;
        let at_reader = in_time(reader.open_conversation(id)).await?;
        read(&at_reader, last, missed).await?;
        rates.push(missed as f64 / started.elapsed().as_secs_f64());
        let stored = in_time(at_reader.events_after(first, usize::try_from(last.0).unwrap_or(usize::MAX))).await?;
        let texts: Vec<_> =
            stored.iter().filter(|stored| stored.event.post_no.0 > 0).map(|stored| stored.text()).collect();
        for (number, at) in (1..=missed).zip(0..) {
            run::check_number(texts.get(at).copied().flatten().unwrap_or_default().as_bytes(), number)?;
        }
    }
    futures::join!(writer.close(), reader.close());
    Ok(report
        .number("catch-up, plain: messages/s", "catch_up_plain_per_s", rates[0])
        .number("catch-up, encrypted: messages/s", "catch_up_encrypted_per_s", rates[1])
        .number("catch-up: encrypted / plain", "catch_up_ratio", rates[1] / rates[0]))
}

/// Measures from a change of the members until a reader has the next message.
async fn changes(
    report: Report,
    server: &ServerAddress,
    [writer, reader]: [&Client; 2],
    args: &Args,
) -> Result<Report, LoadError> {
    let mut members = vec![reader.account()];
    let mut progress = Progress::new("signing up");
    for number in 2..args.accounts {
        let member = sign_up(server, &format!("member{number}"), StoreLocation::Memory).await?;
        members.push(member.account());
        member.close().await;
        progress.at(number, args.accounts);
    }
    let ids = groups(writer, &members).await?;
    let at_writer = open(writer, ids).await?;
    let at_reader = open(reader, ids).await?;
    let mut times = [(); 2].map(|()| Histogram::new());
    let mut first = Duration::ZERO;
    for number in 0..=u64::from(args.changes) {
        let change = [(members[members.len() - 1], if number % 2 == 1 { Role::None } else { Role::Member })];
        for group in 0..2 {
            let started = Instant::now();
            if number > 0 {
                in_time(writer.change_members(ids[group], &change)).await?;
            }
            read(&at_reader[group], say(&at_writer[group], number).await?, number).await?;
            if number > 0 {
                times[group].record(started.elapsed());
            } else {
                first = started.elapsed();
            }
        }
    }
    let name = format!("change among {}", args.accounts);
    let first_name = format!("first encrypted message among {}, ms", args.accounts);
    Ok(compare(report, &name, "change", &times).number(first_name, "first_message_ms", milliseconds(first)))
}

async fn measure(service: &Service, args: &Args) -> Result<Report, LoadError> {
    service.ready().await?;
    let server = address(service.first());
    let dir = service.dir();
    let writer = sign_up(&server, "writer", StoreLocation::File(dir.join("writer.db"))).await?;
    let reader = sign_up(&server, "reader", StoreLocation::File(dir.join("reader.db"))).await?;
    let report = Report::new("encryption", format!("{}, clients with stores on disk", service.words()));
    let report = Box::pin(posts(report, &writer, &reader, args.posts)).await?;
    let report = Box::pin(catch_up(report, &server, dir, args.missed)).await?;
    let report = Box::pin(changes(report, &server, [&writer, &reader], args)).await?;
    futures::join!(writer.close(), reader.close());
    Ok(report)
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    let report = setup.with("", 0, async |service, _| Box::pin(measure(service, args)).await).await?;
    Ok(tree::measure(report, args.leaves)
        .map_err(app)?
        .note("Aims: a post takes at most 1 ms more, a catch-up has 5,000 messages/s, a change takes at most 300 ms.")
        .config("posts", args.posts)
        .config("missed", args.missed)
        .config("accounts", args.accounts)
        .config("changes", args.changes)
        .config("leaves", args.leaves))
}

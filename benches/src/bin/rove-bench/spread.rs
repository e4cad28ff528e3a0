//! Counts the work and the rows of each node after `cluster spread`. Unlike times, counts hold
//! although all nodes share the cores.

use std::time::{Duration, Instant};

use futures::future::try_join_all;
use rove_benches::load::error::io;
use rove_benches::load::{Credentials, Dialer, LoadError, Service};
use rove_benches::{Histogram, Report, median, say};
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::message::{Fetch, FetchDown, Message as _};
use rove_protocol::registry::Anchor;
use rove_protocol::transport::SendStream as _;
use serde_json::Value;
use tokio::process::Command;
use tokio::sync::Barrier;

use crate::pairs::Pair;
use crate::run::{self, Setup};
use crate::{catch_up, crowd};

/// The events of a page, as an app asks for them.
const PAGE: u32 = 50;
/// The conversations whose oldest page is fetched, and how often.
const PAGES: usize = 20;
/// Longer than the age of a node's report.
const POLL_INTERVAL: Duration = Duration::from_millis(1_200);
/// Time limit for all nodes to flush and to catch up.
const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench --nodes 6 spread
  rove-bench --nodes 9 spread --posts 20000 --missed 5000

It needs the example count-rows of rove-server, which `make bench WHAT=spread` builds.")]
pub(crate) struct Args {
    /// Posts of real clients
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u32).range(100..))]
    posts: u32,

    /// Pairs of accounts. Each partition should get many
    #[arg(long, default_value_t = 360, value_parser = clap::value_parser!(u32).range(1..=5_000))]
    pairs: u32,

    #[arg(long, default_value_t = 18, value_parser = clap::value_parser!(u16).range(1..=256))]
    partitions: u16,

    /// Posts while the last node is down
    #[arg(long, default_value_t = 100_000)]
    missed: u32,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    if setup.nodes < 3 {
        return Err(LoadError::Nothing("this load needs --nodes 3 or more"));
    }
    let keys = format!("partitions = {}\nflush_s = 1\n", args.partitions);
    let measure =
        async |service: &mut Service, accounts: Vec<_>| Box::pin(measure(setup, service, &accounts, args)).await;
    setup.with_keys(&keys, 2 * args.pairs as usize, measure).await
}

async fn measure(
    setup: &Setup,
    service: &mut Service,
    accounts: &[Credentials],
    args: &Args,
) -> Result<Report, LoadError> {
    let nodes = service.nodes().len();
    let dialers = crowd::dialers(service, accounts.len())?;
    service.cluster(&["wait"]).await?;
    let mut pairs = Vec::new();
    let people: Vec<_> = accounts.iter().cloned().zip(dialers).collect();
    for some in people.chunks(2 * crowd::CONNECTING) {
        let meetings = some.chunks_exact(2).map(|two| Box::pin(Pair::meet([two[0].clone(), two[1].clone()])));
        let met = Pair::during(&mut pairs, try_join_all(meetings)).await??;
        pairs.extend(met);
    }
    // The first messages are old history from here on: no thin replica has them in memory.
    Pair::during(&mut pairs, service.cluster(&["spread"])).await??;
    let each = (args.posts / args.pairs).div_ceil(10);
    talk(&mut pairs, each).await?;
    let early = Pair::during(&mut pairs, rows(setup, service)).await??;
    let before = Pair::during(&mut pairs, counters(service)).await??;
    talk(&mut pairs, 9 * each).await?;
    let late = Pair::during(&mut pairs, rows(setup, service)).await??;
    let after = Pair::during(&mut pairs, counters(service)).await??;
    let fetched = Box::pin(backups(service, &mut pairs, each.div_ceil(10))).await?;
    let conversations: Vec<_> = pairs.drain(..).map(|pair| pair.conversation).take(PAGES).collect();

    let posts = f64::from(9 * each * args.pairs);
    let [applied, copied, reads] = [0, 1, 2].map(|at| (after[at] - before[at]) as f64);
    // A conversation begins with its own event, and two greetings.
    let all = f64::from((10 * each + 3) * args.pairs);
    let shares = late.iter().map(|(events, _)| *events as f64 / (all * 3.0 / nodes as f64));
    let growth = early.iter().zip(&late).map(|((_, early), (_, late))| *late as f64 / *early as f64);
    let words = format!("{}, {} partitions, {} pairs", service.words(), args.partitions, args.pairs);
    let report = Report::new("spread", words)
        .number("applies for a post, on all nodes", "applies", (applied - copied) / posts)
        .number("events on the emptiest node, of 3/N", "fewest_events", shares.clone().fold(f64::MAX, f64::min))
        .number("events on the fullest node, of 3/N", "most_events", shares.fold(0.0, f64::max))
        .number("growth of shared bytes, with ten times the posts", "shared_growth", growth.fold(0.0, f64::max))
        .number("remote reads for a post and its delivery", "post_reads", reads / posts)
        .number("share of the state sent to a backup, after 1 % more", "backup_share", fetched);
    let report = Box::pin(pages(report, service, accounts, &conversations)).await?;
    let snapshots = Box::pin(absence(service, &accounts[0], args.missed)).await?;
    Ok(report
        .figure("snapshots after an absence", snapshots.to_string(), "snapshots", snapshots)
        .config("posts", 10 * each * args.pairs)
        .config("pairs", args.pairs)
        .config("partitions", args.partitions)
        .config("missed", args.missed))
}

async fn talk(pairs: &mut [Pair], messages: u32) -> Result<(), LoadError> {
    say(format_args!("talking: {messages} messages in each pair"));
    let all_done = Barrier::new(pairs.len());
    let each = pairs.iter_mut().map(async |pair| {
        for _ in 0..messages {
            pair.say().await?;
        }
        pair.settle().await?;
        // An app that does not run loses its session.
        Pair::during(std::slice::from_mut(pair), all_done.wait()).await
    });
    try_join_all(each).await.map(drop)
}

/// Returns the applied posts, the copied posts and the remote reads of all nodes together.
async fn counters(service: &Service) -> Result<[u64; 3], LoadError> {
    let mut sums = [0; 3];
    for node in 0..service.nodes().len() {
        let names = ["rove_posts_applied_total", "rove_posts_copied_total", "rove_history_reads_total"];
        for (sum, name) in sums.iter_mut().zip(names) {
            *sum += service.metric(node, name).await?;
        }
    }
    Ok(sums)
}

fn json(text: &str) -> Result<Value, LoadError> {
    serde_json::from_str(text).map_err(|error| LoadError::Server(error.to_string()))
}

async fn status(service: &Service) -> Result<Value, LoadError> {
    json(&service.cluster(&["status", "--json"]).await?)
}

/// Backs up before and after more messages. Returns the share of the state that other nodes have
/// sent for the second backup.
async fn backups(service: &Service, pairs: &mut [Pair], messages: u32) -> Result<f64, LoadError> {
    let repository = service.homes()[0].join("backups");
    Pair::during(pairs, service.backup(&["init", &repository.to_string_lossy()])).await??;
    Pair::during(pairs, service.backup(&["run"])).await??;
    talk(pairs, messages).await?;
    let second = json(&Pair::during(pairs, service.backup(&["run", "--json"])).await??)?;
    let sizes = second["fetched_bytes"].as_f64().zip(second["state_bytes"].as_f64());
    sizes.map(|(fetched, state)| fetched / state).ok_or_else(|| LoadError::Server(second.to_string()))
}

/// Waits until all nodes have flushed everything. Returns the events and the shared bytes of each.
async fn rows(setup: &Setup, service: &Service) -> Result<Vec<(u64, u64)>, LoadError> {
    let started = Instant::now();
    let mut last = Value::Null;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let now = status(service).await?["partitions"].take();
        let replicas = now.as_array().into_iter().flatten().skip(1).filter_map(|one| one["replicas"].as_array());
        if now == last
            && replicas.flatten().all(|replica| replica["lag"] == 0 && replica["durable"] == replica["applied"])
        {
            break;
        }
        if started.elapsed() > TIMEOUT {
            return Err(LoadError::Server(format!("the nodes do not come to rest: {now}")));
        }
        last = now;
    }
    run::at_rest(service).await?;
    let mut counted = Vec::new();
    for home in service.homes() {
        let program = setup.binary.with_file_name("examples").join("count-rows");
        let output = Command::new(program).arg(home.join("data")).output().await.map_err(io("running count-rows"))?;
        let found: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let found = found["events"].as_u64().zip(found["shared_bytes"].as_u64());
        counted.push(found.ok_or_else(|| LoadError::Server(String::from_utf8_lossy(&output.stderr).into_owned()))?);
    }
    Ok(counted)
}

/// Opens each conversation at the first node, and fetches its oldest page.
async fn pages(
    report: Report,
    service: &Service,
    accounts: &[Credentials],
    conversations: &[ConversationId],
) -> Result<Report, LoadError> {
    let dialer = Dialer::new(service.first())?;
    let mut most = 0;
    let mut whole = Histogram::new();
    let mut thin = Histogram::new();
    for (account, conversation) in accounts.iter().step_by(2).zip(conversations.iter().copied()) {
        let session = dialer.session(account).await?;
        let before = service.metric(0, "rove_history_reads_total").await?;
        let fetch =
            |anchor| Fetch { conversation, anchor, at: 1, backward: anchor == Anchor::Head, limit: PAGE, seen: Seq(0) };
        let mut stream = session.open_fetch(&fetch(Anchor::Head)).await?;
        let mut page = async |next: Option<Fetch>| {
            let started = Instant::now();
            if let Some(next) = next {
                stream.send.write(next.to_frame().into()).await?;
            }
            loop {
                match stream.next(FetchDown::decode, "a page").await? {
                    FetchDown::Page(page) => return Ok((page.head, started.elapsed())),
                    FetchDown::Closed(closed) => return Err(LoadError::Refused { what: "Fetch", code: closed.code }),
                    _ => {}
                }
            }
        };
        let (head, _) = page(None).await?;
        let _open = session.open_after(conversation, WriterId([3; 16]), head, head).await?;
        page(Some(fetch(Anchor::Seq))).await?;
        let reads = service.metric(0, "rove_history_reads_total").await? - before;
        most = most.max(reads);
        for _ in 0..PAGES {
            let (_, took) = page(Some(fetch(Anchor::Seq))).await?;
            if reads == 0 { &mut whole } else { &mut thin }.record(took);
        }
    }
    let round_trips = status(service).await?["nodes"].take();
    let round_trips = round_trips.as_array().into_iter().flatten().filter_map(|node| node["rtt_us"].as_f64());
    let report = report
        .figure("remote reads to open and get two pages", most.to_string(), "page_reads", most)
        .number("round trip between nodes, ms", "round_trip_ms", median(round_trips) / 1_000.0)
        .times("an old page, whole", "whole_page", &whole);
    Ok(if thin.is_empty() { report } else { report.times("an old page, thin", "thin_page", &thin) })
}

/// Posts while the last node is down. Returns the snapshots that it then needs.
async fn absence(service: &mut Service, account: &Credentials, posts: u32) -> Result<u64, LoadError> {
    const GROUPS: u32 = 20;
    let last = service.nodes().len() - 1;
    let mut session = Dialer::new(service.first())?.session(account).await?;
    let mut groups = Vec::new();
    for name in (1..=GROUPS).map(|number| run::name(number.into())) {
        let group = session.create_group(name, &[]).await?;
        groups.push(session.open(group, WriterId(name)).await?);
    }
    service.cluster_at(last, &["drain"]).await?;
    service.kill(last).await?;
    say(format_args!("posting while a node is down: {posts} posts"));
    try_join_all(groups.iter_mut().map(|group| catch_up::fill(group, (posts / GROUPS).into()))).await?;
    service.revive(last).await?;
    service.nodes()[last].ready().await?;
    service.metric(last, "rove_snapshots_installed_total").await
}

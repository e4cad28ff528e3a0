//! Measures the time from a post to its delivery. Each writer posts to its own conversation, which
//! has one listener.
//!
//! The load is an open loop: posts are due at fixed times, even if earlier ones are unanswered, and
//! count from then. So a pause of the server is part of the time of every post that it delayed.

use std::time::Instant;

use rove_benches::load::poster::Outcome;
use rove_benches::load::{Credentials, LoadError, Poster, Service, listener};
use rove_benches::{Histogram, Report, rounded, sample};
use rove_protocol::ids::{PostNo, WriterId};
use rove_protocol::limits;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::run::{self, Setup, Times};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench latency                                   100 posts/s to one other session
  rove-bench latency --rate 20000 --writers 64
  rove-bench --nodes 3 latency --rate 1000             to sessions on another node")]
pub(crate) struct Args {
    /// Posts per second, over all writers
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub(crate) rate: u32,

    /// Writers, each with its own conversation and listener [default: one for every 250 posts/s]
    ///
    /// A writer may have 64 unanswered posts. At 250 posts/s this is a limit only if answers take a
    /// quarter of a second.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=5_000))]
    pub(crate) writers: Option<u32>,

    #[command(flatten)]
    pub(crate) times: Times,
}

/// Posts per second of one writer, if the number of writers is not given.
const EACH: u32 = 250;

impl Args {
    pub(crate) fn writers(&self) -> u32 {
        self.writers.unwrap_or_else(|| self.rate.div_ceil(EACH))
    }
}

/// The results of one writer and its listener.
#[derive(Debug, Default)]
struct PairResult {
    posted: Outcome,
    delivered: Histogram,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup.with("", 2 * args.writers() as usize, async |service, accounts| measure(service, &accounts, args).await).await
}

/// If there are several nodes, each listener is on the node after its writer's.
async fn measure(service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    // Writers and listeners have different sockets, as different people do.
    let from = run::dialers(service)?;
    let to = run::dialers(service)?;
    let writers = args.writers();
    let mut ready = Vec::new();
    for (number, pair) in accounts.chunks_exact(2).enumerate() {
        let mut alice = from[number % from.len()].session(&pair[0]).await?;
        let bob = to[(number + 1) % to.len()].session(&pair[1]).await?;
        let name = run::name(number as u64 + 1);
        let group = alice.create_group(name, [&pair[1]]).await?;
        let writer = WriterId(name);
        let posting = alice.open(group, writer).await?;
        let listening = bob.open(group, WriterId([255; 16])).await?;
        ready.push((alice, bob, writer, posting, listening));
    }
    let start = Instant::now();
    let span = args.times.span(start);
    let mut pairs = JoinSet::new();
    for (part, (alice, bob, writer, mut posting, mut listening)) in (0..).zip(ready) {
        let mut due_times = run::plan(args.rate, start, span, part, writers.into())?;
        let pace = run::pace(Some(args.rate), start, span, part, writers.into())?;
        let mut poster = Poster::new(pace, span, limits::UNANSWERED_POSTS);
        let posts = due_times.clone().count() as u64;
        pairs.spawn(async move {
            // Dropping the sessions closes their connections.
            let _sessions = (alice, bob);
            let mut delivered = Histogram::new();
            // All posts arrive, in the order in which they were due.
            let each = |_: PostNo, now: Instant| {
                if let Some(due) = due_times.next().filter(|due| span.contains(due.at)) {
                    delivered.record(now.saturating_duration_since(due.at));
                }
            };
            tokio::try_join!(
                poster.run(&mut posting),
                listener::receive_posts(&mut listening, writer, watch::channel(posts).1, each),
            )?;
            Ok(PairResult { posted: poster.outcome(), delivered })
        });
    }
    let (usage, results) = run::measure(&service.pids(), span, "posting and listening", pairs).await?;
    let posted = Outcome::sum(results.iter().map(|each| &each.posted));
    let delivered: Histogram = results.iter().map(|each| &each.delivered).sum();
    if delivered.is_empty() {
        return Err(LoadError::Nothing("no post was due in the measured time"));
    }
    let to = if service.nodes().len() == 1 { "one other session" } else { "a session on another node" };
    let what = format!(
        "{}, {} posts/s by {writers} writer(s), {} bytes, each to {to}",
        service.words(),
        args.rate,
        sample::TEXT
    );
    let report = Report::new("latency", what)
        .times("post → deliver", "delivered", &delivered)
        .times("post → acknowledged", "acknowledged", &posted.times)
        .detail("posts_per_second", rounded(span.per_second(posted.acknowledged)));
    let report = run::usage(report, &usage, delivered.count())
        .detail("refused", posted.refused)
        .config("rate", args.rate)
        .config("writers", writers)
        .config("bytes", sample::TEXT);
    Ok(run::sending_delays(args.times.describe(report), &posted.sending_delays))
}

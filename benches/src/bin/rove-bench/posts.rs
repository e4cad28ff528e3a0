//! Measures how many posts per second are acknowledged, and so durable. Each session posts to its
//! own group.
//!
//! Without a rate each session keeps its window full, which finds the maximum. With a rate, posts
//! are due at even times, and count from then.

use std::time::Instant;

use rove_benches::load::poster::Outcome;
use rove_benches::load::{Credentials, LoadError, Poster, Service};
use rove_benches::{Report, digits, rounded, sample};
use rove_protocol::ids::WriterId;
use rove_protocol::limits;
use tokio::task::JoinSet;

use crate::counts::ThreadCounts;
use crate::run::{self, Setup, Times};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench posts                                   full windows: as many posts as possible
  rove-bench posts --sessions 1 --window 1           one post at a time
  rove-bench posts --rate 20000                      20,000 posts/s, answered or not
  rove-bench --nodes 3 posts --sessions 64 --window 64")]
pub(crate) struct Args {
    /// Sessions, each with its own account and its own group
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    sessions: u32,

    /// Unanswered posts of each session
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=limits::UNANSWERED_POSTS as i64))]
    window: u16,

    /// Posts per second, over all sessions [default: as many as possible]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    rate: Option<u32>,

    #[command(flatten)]
    times: Times,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup.with("", args.sessions as usize, async |service, accounts| measure(service, &accounts, args).await).await
}

async fn measure(service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    let dialers = run::dialers(service)?;
    let mut ready = Vec::with_capacity(accounts.len());
    for ((number, credentials), dialer) in (1u64..).zip(accounts).zip(dialers.iter().cycle()) {
        let mut session = dialer.session(credentials).await?;
        let name = run::name(number);
        let group = session.create_group(name, []).await?;
        let conversation = session.open(group, WriterId(name)).await?;
        ready.push((session, conversation));
    }
    let start = Instant::now();
    let sessions = u64::from(args.sessions);
    let span = args.times.span(start);
    let mut posters = JoinSet::new();
    for (number, (session, mut conversation)) in (0..).zip(ready) {
        let pace = run::pace(args.rate, start, span, number, sessions)?;
        let mut poster = Poster::new(pace, span, usize::from(args.window));
        posters.spawn(async move {
            // Dropping the session closes the connection.
            let _session = session;
            poster.run(&mut conversation).await?;
            Ok(poster.outcome())
        });
    }
    let pids = service.pids();
    let (threads, (usage, outcomes)) =
        tokio::try_join!(ThreadCounts::during(span, &pids), run::measure(&pids, span, "posting", posters))?;
    let all = Outcome::sum(&outcomes);
    if all.times.is_empty() {
        return Err(LoadError::Nothing("no post was acknowledged in time"));
    }
    let rate = span.per_second(all.acknowledged);
    let report = Report::new("posts", words(service, args))
        .figure("acknowledged/s", format!("{rate:.0}"), "posts_per_second", rounded(rate))
        .times("acknowledged after", "acknowledged", &all.times);
    let report = run::load_cpu(run::usage(report, &usage, all.acknowledged), &usage, all.acknowledged)
        .count("rejected as busy", "refused", all.refused)
        .config("sessions", args.sessions)
        .config("window", args.window)
        .config("rate", args.rate)
        .config("bytes", sample::TEXT);
    let report = args.times.describe(threads.describe(report, all.acknowledged));
    Ok(if args.rate.is_some() { run::sending_delays(report, &all.sending_delays) } else { report })
}

fn words(service: &Service, args: &Args) -> String {
    let nodes = service.words();
    let sessions = args.sessions;
    let window = args.window;
    let bytes = sample::TEXT;
    match args.rate {
        None => format!("{nodes}, {sessions} sessions, {window} posts in flight each, {bytes} bytes"),
        Some(rate) => format!("{nodes}, {} posts/s due, {sessions} sessions, {bytes} bytes", digits(f64::from(rate))),
    }
}

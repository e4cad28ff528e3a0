//! Measures cold starts, and the effects of killing a node under load.
//!
//! 1. Fill the store, and restart all nodes gracefully. The result is the time until they are
//!    ready.
//! 2. Kill the node that leads most partitions while posts continue, and start it again. Every
//!    writer has its own conversation, and reconnects like a client whose node has failed.
//! 3. Read every conversation from every node. No acknowledged post may be missing.
//!
//! For clients, the result of a kill is the longest time that a conversation went without an
//! acknowledgement. For the node, it is the time until it is ready again, and the part of it that
//! the start took, which depends on the size of the store.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use rove_benches::load::error::io;
use rove_benches::load::poster::Outcome;
use rove_benches::load::{Credentials, Device, LoadError, Server, Service};
use rove_benches::{
    Histogram, Others, Progress, Report, Series, Span, Watch, milliseconds, process, rounded, sample, say,
};
use rove_protocol::ids::WriterId;
use tokio::task::JoinSet;

use crate::run::{self, ArrivalArgs, Setup, Times};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench recovery                                  one node: killed and restarted five times
  rove-bench recovery --prefill 0,100000,1000000       the same with more posts in its store
  rove-bench --nodes 3 recovery --rounds 20            the node with most leaders, 20 times")]
pub(crate) struct Args {
    /// Posts per second, over all writers
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    rate: u32,

    /// Writers, each with its own conversation [default: one for every 25 posts/s]
    ///
    /// The time between two posts of a conversation limits the precision of a silence: at 25
    /// posts/s it is 40 ms.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=5_000))]
    writers: Option<u32>,

    /// Number of kills for each prefill
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    rounds: u16,

    /// Posts that are in the store before; several values are measured one after the other, in
    /// ascending order
    #[arg(long, value_delimiter = ',', default_values_t = [0])]
    prefill: Vec<u64>,

    /// Seconds from a kill to the start [default: 0 for one node; 2 for several, so that others
    /// take over]
    #[arg(long, value_parser = clap::value_parser!(u64).range(0..=600))]
    down: Option<u64>,

    #[command(flatten)]
    arrivals: ArrivalArgs,

    // The measured span begins with each kill.
    #[command(flatten)]
    times: Times,
}

/// Posts per second of one writer, if the number of writers is not given.
const EACH: u32 = 25;
/// Starts without load for each prefill. Their times differ little.
const COLD_STARTS: u16 = 3;
/// The pause before a start in a cluster: longer than an election, so that the other nodes take
/// over.
const DOWN: Duration = Duration::from_secs(2);

impl Args {
    fn writers(&self) -> u32 {
        self.writers.unwrap_or_else(|| self.rate.div_ceil(EACH))
    }

    fn down(&self, nodes: usize) -> Duration {
        self.down.map_or(if nodes == 1 { Duration::ZERO } else { DOWN }, Duration::from_secs)
    }
}

#[derive(Debug)]
struct Round {
    /// Posts in the store at the time of the kill.
    posts: u64,
    /// From the kill until the node was ready again.
    away: Duration,
    /// From the start of the new process until the node was ready.
    start: Duration,
    /// The longest silence of each conversation, and whether its writer was on another node than
    /// the killed one.
    silences: Vec<(Duration, bool)>,
    posted: Outcome,
    others: Others,
}

/// The results of all kills with one prefill, and of the cold starts before them.
#[derive(Debug, Default)]
struct Rounds {
    /// From the start of a node until it was ready, without load.
    cold: Histogram,
    away: Histogram,
    start: Histogram,
    /// The longest silence of any conversation, for each kill.
    longest: Histogram,
    silences: Histogram,
    /// The silences of conversations whose writer was on another node.
    elsewhere: Histogram,
    acknowledged: Histogram,
    /// The load by other processes in the last round.
    others: Others,
}

/// Lines of the chart: times by the number of posts in the store.
#[derive(Debug, Default)]
struct Lines {
    cold: Vec<(f64, f64)>,
    start: Vec<(f64, f64)>,
    longest: Vec<(f64, f64)>,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup.with("", args.writers() as usize, async |service, accounts| measure(service, accounts, args).await).await
}

async fn measure(service: &mut Service, accounts: Vec<Credentials>, args: &Args) -> Result<Report, LoadError> {
    let mut devices = devices(service, accounts).await?;
    let mut report = Report::new("recovery", words(service, args));
    let (mut lines, mut prefills) = (Lines::default(), args.prefill.clone());
    prefills.sort_unstable();
    for prefill in &prefills {
        devices = fill(devices, *prefill).await?;
        let (mut rounds, posts) = (Rounds::default(), stored(&devices));
        for _ in 0..COLD_STARTS {
            let took = cold_start(service).await?;
            rounds.cold.record(took);
            lines.cold.push((posts as f64, milliseconds(took)));
        }
        for number in 1..=args.rounds {
            let (round, used) = kill(service, devices, args, number).await?;
            devices = used;
            lines.start.push((round.posts as f64, milliseconds(round.start)));
            lines.longest.push((round.posts as f64, milliseconds(round.longest())));
            rounds.add(&round);
        }
        let of = if prefills.len() > 1 {
            (format!(" with {posts} posts"), format!("_{prefill}"))
        } else {
            Default::default()
        };
        report = rounds.describe(report, &of.0, &of.1);
    }
    read_back(service, &devices).await?;
    let posts = stored(&devices);
    let resolution = milliseconds(Duration::from_secs(1)) * f64::from(args.writers()) / f64::from(args.rate);
    let down = args.down(service.nodes().len()).as_secs();
    let report = report
        .figure("acknowledged posts missing", "0", "missing", 0)
        .detail("posts", posts)
        .lines(
            "by the number of posts in the store",
            "posts in the store",
            "ms",
            vec![
                Series::new("cold start", lines.cold),
                Series::new("start after a kill, under load", lines.start),
                Series::new("longest silence of a conversation", lines.longest),
            ],
        )
        .note(format!(
            "Each conversation has a post every {} ms on average. \
             Silences are not measured more precisely than that.",
            rounded(resolution)
        ))
        .note(format!(
            "A killed node was started again after {down} s. \
             The time from the kill until it was ready includes this pause."
        ))
        .note(format!("All {posts} acknowledged posts were read back on every node."))
        .config("rate", args.rate)
        .config("writers", args.writers())
        .config("rounds", args.rounds)
        .config("prefill", prefills)
        .config("down_s", down)
        .config("bytes", sample::TEXT);
    Ok(args.arrivals.describe(args.times.describe(report)))
}

fn words(service: &Service, args: &Args) -> String {
    let who = if service.nodes().len() == 1 { "killed" } else { "the node with most leaders killed" };
    let (rate, writers, rounds) = (args.rate, args.writers(), args.rounds);
    format!("{}, {rate} posts/s due by {writers} writers, {who} {rounds} times", service.words())
}

/// Creates a writer with a group for each account. It knows all nodes, whose addresses do not
/// change.
async fn devices(service: &Service, accounts: Vec<Credentials>) -> Result<Vec<Device>, LoadError> {
    let nodes = Arc::new(run::dialers(service)?);
    let mut devices = Vec::with_capacity(accounts.len());
    for (number, account) in accounts.into_iter().enumerate() {
        let name = run::name(number as u64 + 1);
        let group = nodes[0].session(&account).await?.create_group(name, []).await?;
        devices.push(Device::new(number, account, group, WriterId(name), nodes.clone()));
    }
    Ok(devices)
}

fn stored(devices: &[Device]) -> u64 {
    devices.iter().map(Device::posts).sum()
}

/// Posts as fast as possible until the store has this number of posts.
async fn fill(devices: Vec<Device>, posts: u64) -> Result<Vec<Device>, LoadError> {
    let (more, parts) = (posts.saturating_sub(stored(&devices)), devices.len() as u64);
    say(format_args!("writing {more} posts"));
    let (now, mut filling) = (Instant::now(), JoinSet::new());
    // An empty span, because nothing of this is measured.
    let span = Span::new(now, Duration::ZERO, Duration::ZERO);
    for (part, mut device) in (0..).zip(devices) {
        let pace = run::due(ArrivalArgs::default().share(now, run::AT_ONCE, more, part, parts)?)?;
        filling.spawn(async move { device.post(pace, span).await.map(|_| device) });
    }
    let (mut filled, mut progress) = (Vec::new(), Progress::new("writers that are done"));
    while let Some(device) = filling.join_next().await {
        filled.push(run::joined(device)?);
        progress.at(filled.len(), parts);
    }
    Ok(filled)
}

/// Restarts all nodes gracefully. Returns the time until all of them are ready.
async fn cold_start(service: &mut Service) -> Result<Duration, LoadError> {
    service.restart().await?;
    let took = try_join_all(service.nodes().iter().map(Server::ready)).await?;
    Ok(took.into_iter().max().unwrap_or_default())
}

/// Kills a node under load, and starts it again.
async fn kill(
    service: &mut Service,
    devices: Vec<Device>,
    args: &Args,
    number: u16,
) -> Result<(Round, Vec<Device>), LoadError> {
    let victim = service.busiest().await?;
    let (start, rate, parts) = (Instant::now(), f64::from(args.rate), devices.len() as u64);
    let span = args.times.span(start);
    let before = stored(&devices) + span.count_from(start, rate).saturating_sub(span.count_from(span.from(), rate));
    say(format_args!("kill {number} of {}: node {}", args.rounds, victim + 1));
    let used = |pids: &[u32]| process::cpu_of(pids).map_err(io("measuring the servers"));
    let (watch, used_before) = (Watch::start(), used(&service.pids())?);
    let (mut posting, mut done) = (JoinSet::new(), Vec::new());
    for (part, mut device) in (0..).zip(devices) {
        let pace = run::due(args.arrivals.share(start, rate, span.count_from(start, rate), part, parts)?)?;
        posting.spawn(async move { device.post(pace, span).await.map(|outcome| (device, outcome)) });
    }
    run::watch(&mut posting, &mut done, span.from(), |_| {}).await?;
    let used_by_victim = used(&[service.nodes()[victim].pid()])?;
    let killed = Instant::now();
    service.kill(victim).await?;
    run::watch(&mut posting, &mut done, killed + args.down(service.nodes().len()), |_| {}).await?;
    service.revive(victim).await?;
    let took = service.nodes()[victim].ready().await?;
    let away = killed.elapsed();
    if Instant::now() >= span.until() {
        // A silence that is longer than the load would be reported as too short.
        let late = format!("the restart took {:.1} s: choose a higher --seconds", away.as_secs_f64());
        return Err(LoadError::Server(late));
    }
    run::wait_for_all(&mut posting, &mut done).await?;
    let others = watch.stop((used(&service.pids())? + used_by_victim).saturating_sub(used_before));
    let posted = Outcome::sum(done.iter().map(|(_, outcome)| outcome));
    let silences = done.iter().map(|(device, outcome)| (outcome.silence, device.home() != victim)).collect();
    let devices = done.into_iter().map(|(device, _)| device).collect();
    Ok((Round { posts: before, away, start: took, silences, posted, others }, devices))
}

/// Checks that every acknowledged post is on every node.
async fn read_back(service: &Service, devices: &[Device]) -> Result<(), LoadError> {
    let mut progress = Progress::new("reading conversations back");
    for node in 0..service.nodes().len() {
        for (number, device) in devices.iter().enumerate() {
            device.read_back(node).await?;
            progress.at(node * devices.len() + number + 1, service.nodes().len() * devices.len());
        }
    }
    Ok(())
}

impl Round {
    fn longest(&self) -> Duration {
        self.silences.iter().map(|(silence, _)| *silence).max().unwrap_or_default()
    }
}

impl Rounds {
    fn add(&mut self, round: &Round) {
        self.away.record(round.away);
        self.start.record(round.start);
        self.longest.record(round.longest());
        self.silences.extend(round.silences.iter().map(|(silence, _)| *silence));
        self.elsewhere.extend(round.silences.iter().filter(|(_, elsewhere)| *elsewhere).map(|(silence, _)| *silence));
        self.acknowledged.add(&round.posted.times);
        self.others = round.others;
    }

    /// Adds the results to a report. `of` and `suffix` distinguish several prefills.
    fn describe(&self, report: Report, of: &str, suffix: &str) -> Report {
        let key = |name: &str| format!("{name}{suffix}");
        let report = report
            .times(
                format!("longest silence of any conversation after a kill{of}"),
                &key("longest_silence"),
                &self.longest,
            )
            .times(format!("silence of each conversation{of}"), &key("silence"), &self.silences);
        // These show what an election costs: the clients did not lose their own node.
        let report = if self.elsewhere.is_empty() {
            report
        } else {
            let name = format!("silence if the client was on another node{of}");
            report.times(name, &key("silence_elsewhere"), &self.elsewhere)
        };
        report
            .times(format!("kill → ready again{of}"), &key("away"), &self.away)
            .times(format!("start → ready, under load{of}"), &key("start"), &self.start)
            .times(format!("cold start → ready{of}"), &key("cold_start"), &self.cold)
            .times(format!("post → acknowledged{of}"), &key("acknowledged"), &self.acknowledged)
            .others(self.others)
    }
}

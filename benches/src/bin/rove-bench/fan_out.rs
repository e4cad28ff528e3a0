//! Measures the delivery of posts to a group whose members all have it open.
//!
//! The writer keeps in step with its listeners: a new post goes out for each one that was delivered
//! to all members, and a fixed number is in flight.

use std::sync::Arc;
use std::time::Instant;

use rove_benches::load::gate::Gate;
use rove_benches::load::{Credentials, LoadError, Pace, Poster, Service, listener};
use rove_benches::{Report, sample};
use rove_protocol::ids::{PostNo, WriterId};
use rove_protocol::limits;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::run::{self, Setup, Times};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench fan-out                              to 100 members, as fast as possible
  rove-bench fan-out --members 1000
  rove-bench --nodes 3 fan-out")]
pub(crate) struct Args {
    /// Members beside the writer, each with a session that has the group open
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=9_999))]
    members: u32,

    /// Posts in flight to the members
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=limits::UNANSWERED_POSTS as i64))]
    window: u16,

    #[command(flatten)]
    times: Times,
}

const WRITER: WriterId = WriterId([1; 16]);

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    // Makes the server send the events to a large group too. Otherwise its members would fetch them
    // (decision "Fan-out").
    let keys = format!("pull_active = {}\n", args.members.max(500) + 1);
    setup
        .with(&keys, args.members as usize + 1, async |service, accounts| measure(service, &accounts, args).await)
        .await
}

async fn measure(service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    let dialers = run::dialers(service)?;
    let (owner, members) = accounts.split_first().ok_or(LoadError::Nothing("there is no account"))?;
    let mut alice = dialers[0].session(owner).await?;
    let group = alice.create_group([1; 16], []).await?;
    for some in members.chunks(limits::MEMBERS_PER_REQUEST) {
        alice.add_members(group, some).await?;
    }
    let mut posting = alice.open(group, WRITER).await?;
    let mut listening = Vec::with_capacity(members.len());
    for (member, dialer) in members.iter().zip(dialers.iter().cycle()) {
        let session = dialer.session(member).await?;
        let conversation = session.open(group, WriterId([2; 16])).await?;
        listening.push((session, conversation));
    }
    let span = args.times.span(Instant::now());
    let gate = Arc::new(Gate::new(u64::from(args.members), usize::from(args.window)));
    // The number of posts is known when the writer has ended.
    let (total, last) = watch::channel(u64::MAX);
    let mut tasks = JoinSet::new();
    for (session, mut conversation) in listening {
        let gate = gate.clone();
        let last = last.clone();
        tasks.spawn(async move {
            // Dropping the session closes the connection.
            let _session = session;
            let mut deliveries = 0;
            let each = |_: PostNo, now: Instant| {
                gate.delivered();
                deliveries += u64::from(span.contains(now));
            };
            listener::receive_posts(&mut conversation, WRITER, last, each).await?;
            Ok(deliveries)
        });
    }
    let mut poster = Poster::new(Pace::Gated { until: span.until(), gate }, span, limits::UNANSWERED_POSTS);
    tasks.spawn(async move {
        let _session = alice;
        poster.run(&mut posting).await?;
        total.send_replace(poster.posts());
        Ok(0)
    });
    let (usage, deliveries) = run::measure(&service.pids(), span, "posting to many", tasks).await?;
    let deliveries = deliveries.iter().sum::<u64>();
    if deliveries == 0 {
        return Err(LoadError::Nothing("nothing was delivered in time"));
    }
    let what = format!("{}, to {} members, {} bytes", service.words(), args.members, sample::TEXT);
    let report =
        Report::new("fan-out", what).number("deliveries/s", "deliveries_per_second", span.per_second(deliveries));
    Ok(args.times.describe(run::usage(report, &usage, deliveries).config("window", args.window)))
}

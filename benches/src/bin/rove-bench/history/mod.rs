//! Measures cold posts on a store with years of history, against the same posts on an empty store.
//!
//! Each post goes to another conversation, as the posts of many people do: a session opens the
//! conversation, posts one message, and closes it. On the large store, a conversation comes again
//! only after all others, so the caches do not have it.

mod store;

use std::path::{Path, PathBuf};
use std::time::Instant;

use futures::future::try_join_all;
use rove_benches::load::error::io;
use rove_benches::load::{Credentials, Dialer, LoadError, Service, Session};
use rove_benches::{Histogram, Report, Span, Usage, rounded, say};
use rove_protocol::ids::ConversationId;
use tokio::task::JoinSet;

use crate::run::{self, Setup, Times};
use store::{Shape, Store};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench history --keep large         fills the store in some minutes, or uses it again
  rove-bench history --messages 1000000 --cache-mib 16")]
pub(crate) struct Args {
    /// Messages in the large store, 100 in each conversation
    #[arg(long, default_value_t = 10_000_000, value_parser = clap::value_parser!(u64).range(100..=1_000_000_000))]
    messages: u64,

    /// Keep the large store in this directory, and use it again; runs do not change it
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,

    /// The server's `cache_mib`; 0 lets the server choose. With 64, the load measures both
    #[arg(long, default_value_t = CACHE_MIB)]
    cache_mib: u32,

    #[command(flatten)]
    times: Times,
}

/// The cache of a small machine: a thirtieth of the default store.
const CACHE_MIB: u32 = 64;
/// Conversations that a session has open at the same time: a quarter of the server's limit.
const LANES: usize = 8;

struct Measured {
    times: Histogram,
    usage: Usage,
    per_second: f64,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    let setup = &Setup { nodes: 1, ..setup.clone() };
    let scratch = tempfile::tempdir_in(&setup.dir).map_err(io("creating a directory"))?;
    let shape = Shape::with_messages(args.messages);
    let large = Store::open(setup, &args.keep.clone().unwrap_or_else(|| scratch.path().join("large")), shape).await?;
    let empty = Store::open(setup, &scratch.path().join("empty"), shape.empty()).await?;
    let what = format!(
        "one node, {} messages in {} conversations ({:.0} MB) against none",
        shape.messages(),
        shape.conversations(),
        large.bytes()? as f64 / 1e6
    );
    let mut runs = vec![("empty", "empty", &empty, args.cache_mib), ("large", "large", &large, args.cache_mib)];
    // The empty store fits into any cache, so it needs no second run.
    runs.extend((args.cache_mib == CACHE_MIB).then_some(("default cache", "default_cache", &large, 0)));
    let mut report = Report::new("history", what);
    let mut of_empty = None::<f64>;
    for (name, key, store, cache_mib) in runs {
        say(format_args!("measuring: {name}"));
        let measured =
            setup.with_many(0, async |service, _| measure(service, store, cache_mib, &args.times).await).await?;
        let rate = measured.per_second;
        let cpu = measured.usage.cpu_per_100k(measured.times.count());
        report = report
            .figure(format!("{name}: posts/s"), format!("{rate:.0}"), &format!("{key}_per_second"), rounded(rate))
            .times(format!("{name}: acknowledged after"), key, &measured.times)
            .number(format!("{name}: server CPU, s/100k"), &format!("{key}_cpu_s_per_100k"), cpu)
            .detail(&format!("{key}_load_cores"), measured.usage.load.div_duration_f64(measured.usage.elapsed))
            .others(measured.usage.others);
        match of_empty {
            Some(empty) => report = report.number(format!("{name} : empty"), &format!("{key}_per_empty"), rate / empty),
            None => of_empty = Some(rate),
        }
    }
    Ok(args.times.describe(report.config("messages", shape.messages()).config("cache_mib", args.cache_mib)))
}

async fn measure(service: &mut Service, store: &Store, cache_mib: u32, times: &Times) -> Result<Measured, LoadError> {
    // A variable, because older programs reject the key.
    service.set_variable("ROVE_CACHE_MIB", &cache_mib.to_string());
    service.restart_after(|home: &Path| store.copy_to(home)).await?;
    service.ready().await?;
    let dialer = Dialer::new(service.first())?;
    let sessions = try_join_all(store.accounts.iter().map(|account| dialer.session(account))).await?;
    run::at_rest(service).await?;
    store::evict(service.first_home())?;
    let span = times.span(Instant::now());
    let mut tasks = JoinSet::new();
    for (session, account) in sessions.into_iter().zip(&store.accounts) {
        tasks.spawn(post_everywhere(session, account.clone(), store.shape, span));
    }
    let (usage, results) = run::measure(&service.pids(), span, "posting", tasks).await?;
    let mut times = Histogram::new();
    times.extend(results.into_iter().flatten());
    if times.is_empty() {
        return Err(LoadError::Nothing("no post was acknowledged in time"));
    }
    Ok(Measured { per_second: span.per_second(times.count()), times, usage })
}

/// Posts to the conversations of an account in turn. Returns the times of the measured posts.
async fn post_everywhere(
    session: Session,
    account: Credentials,
    shape: Shape,
    span: Span,
) -> Result<Vec<std::time::Duration>, LoadError> {
    let groups: Vec<_> = shape.groups(account.account).collect();
    let lane = async |groups: &[ConversationId]| {
        let mut times = Vec::new();
        for number in shape.history + 1.. {
            for group in groups {
                let started = Instant::now();
                if started >= span.until() {
                    return Ok(times);
                }
                session.visit(*group, number..number + 1).await?;
                let now = Instant::now();
                times.extend(span.contains(now).then(|| now - started));
            }
        }
        Ok::<_, LoadError>(times)
    };
    Ok(try_join_all(groups.chunks(groups.len().div_ceil(LANES)).map(lane)).await?.concat())
}

//! Compares the time of a delivery with its floor: the sync of a majority, and one round trip.

use std::time::Duration;

use rove_benches::load::error::io;
use rove_benches::load::{LoadError, disk};
use rove_benches::{Report, say};

use crate::floor::EchoServer;
use crate::latency;
use crate::run::Setup;

/// Echoes that a connection may have unanswered, as many as posts.
const WINDOW: u16 = 64;
/// The time of the syncs: about a thousand rounds.
const SYNCS: Duration = Duration::from_secs(1);

pub(crate) async fn run(setup: &Setup, args: &latency::Args) -> Result<Report, LoadError> {
    let echoes =
        EchoServer::start().await?.measure(args.writers(), WINDOW, Some(args.rate), &args.times).await?.outcome.times;
    say(format_args!("synced writes to {} file(s) at once", setup.nodes));
    let dir = setup.dir.clone();
    let files = usize::from(setup.nodes);
    let syncs = tokio::task::spawn_blocking(move || disk::majority_syncs(&dir, files, SYNCS)).await;
    let syncs = syncs.map_err(|_| LoadError::Ended("a task of the load"))?.map_err(io("syncing a file"))?;
    let report = latency::run(setup, args).await?;
    let delivered = report.distribution("delivered").ok_or(LoadError::Nothing("no post was delivered"))?;
    let floor = |percent| syncs.percentile_ms(percent) + echoes.percentile_ms(percent);
    let [p50, p99] = [50.0, 99.0].map(|percent| delivered.percentile_ms(percent) / floor(percent));
    Ok(report
        .times("sync of a majority", "majority_sync", &syncs)
        .times("round trip", "round_trip", &echoes)
        .number("floor, ms", "floor_ms", floor(50.0))
        .number("p50 : floor", "p50_per_floor", p50)
        .number("p99 : floor", "p99_per_floor", p99))
}

//! `rove-server cluster wait`: waits until all nodes are ready.

use std::path::Path;
use std::time::Duration;

use clap::Args;
use http::Method;
use rove_server_api::admin::client::{AdminError, ask};
use rove_server_api::admin::status::Status;
use serde::Serialize;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::cluster::ClusterCliError;
use super::{ConfigArgs, print, say};

/// The pause between two queries. Each makes the node ask all other nodes.
const QUERY_EVERY: Duration = Duration::from_millis(200);
/// The least time for the first answer, so that `--timeout 0` looks once. The node waits for
/// silent peers before it answers.
const FIRST_ANSWER: Duration = Duration::from_secs(3);
/// The shortest and the longest time between two lines of progress: a lag changes with each query,
/// and a long wait should be visibly alive.
const SAY_EVERY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
/// The reasons in one line. A cluster without a majority has one for each partition.
const REASONS_SHOWN: usize = 3;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server cluster wait --config rove.toml                  after a start or an upgrade
  rove-server cluster wait --nodes 3 --config rove.toml        until two more nodes have joined
  rove-server cluster wait --timeout 1h --config rove.toml     a new node has much to copy

The cluster is ready when this node runs, every member is ready and not draining, every partition
has a leader and no lagging replica, and no change of the members is in progress. Other warnings
of `cluster status`, such as different versions, do not count.

The exit code is 0 when the cluster is ready, and 1 after the timeout.")]
pub(super) struct WaitArgs {
    /// Also wait until the cluster has at least this many members
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    nodes: u16,
    /// Give up after this time: seconds, or a number with s, m or h
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = duration)]
    timeout: Duration,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    config: ConfigArgs,
}

fn duration(text: &str) -> Result<Duration, String> {
    // The limit keeps the deadline within the range of the clock.
    let seconds = u32::try_from(rove_input::count_of(Duration::from_secs(1), text)?);
    seconds.map(|seconds| Duration::from_secs(seconds.into())).map_err(|_| "the time is too long".to_owned())
}

/// The result of a query. `--json` prints the last one.
#[derive(Debug, Serialize)]
struct Readiness {
    ready: bool,
    /// The members; empty until this node has joined its cluster.
    nodes: Vec<u64>,
    waiting_for: Vec<String>,
}

impl Readiness {
    fn not_yet(reason: String) -> Self {
        Self { ready: false, nodes: Vec::new(), waiting_for: vec![reason] }
    }

    fn reasons(&self) -> String {
        match self.waiting_for.split_at_checked(REASONS_SHOWN) {
            Some((first, rest)) if !rest.is_empty() => format!("{} (and {} more)", first.join("; "), rest.len()),
            _ => self.waiting_for.join("; "),
        }
    }
}

pub(super) async fn run(args: &WaitArgs) -> Result<(), ClusterCliError> {
    let data_dir = args.config.data_dir()?;
    let began = Instant::now();
    let deadline = began + args.timeout;
    let mut last = Readiness::not_yet("this node does not answer".to_owned());
    let mut said: Option<(String, Instant)> = None;
    while let Ok(now) = timeout_at(deadline.max(began + FIRST_ANSWER), query(&data_dir, args.nodes.into())).await {
        last = now?;
        if last.ready || Instant::now() >= deadline {
            break;
        }
        let reasons = last.reasons();
        if said
            .as_ref()
            .is_none_or(|(what, at)| at.elapsed() >= if *what == reasons { SAY_EVERY.1 } else { SAY_EVERY.0 })
        {
            say(&format!("waiting: {reasons}"));
            said = Some((reasons, Instant::now()));
        }
        sleep_until(deadline.min(Instant::now() + QUERY_EVERY)).await;
    }
    if args.json {
        print(&serde_json::to_string(&last).unwrap_or_default());
    } else if last.ready {
        let nodes: Vec<_> = last.nodes.iter().map(ToString::to_string).collect();
        print(&format!("ready: node{} {}", if nodes.len() == 1 { "" } else { "s" }, nodes.join(", ")));
    }
    if last.ready { Ok(()) } else { Err(ClusterCliError::NotReady(args.timeout.as_secs(), last.reasons())) }
}

/// Asks the node once. Fails only if waiting cannot help.
async fn query(data_dir: &Path, nodes: usize) -> Result<Readiness, AdminError> {
    match ask::<Status>(data_dir, Method::GET, "/v1/status?fresh=true", None::<&()>).await {
        Ok(status) => {
            let waiting_for = status.awaited(nodes);
            Ok(Readiness { ready: waiting_for.is_empty(), nodes: status.member_ids(), waiting_for })
        }
        Err(AdminError::NotRunning { dir }) => {
            Ok(Readiness::not_yet(format!("no node runs with data directory {}, or it is starting", dir.display())))
        }
        Err(error @ (AdminError::Waiting(_) | AdminError::Io(_))) => Ok(Readiness::not_yet(error.to_string())),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_is_seconds_or_has_a_unit() {
        let seconds = ["0", "90", "90s", " 5m\n", "2h"].map(|text| duration(text).unwrap().as_secs());
        assert_eq!(seconds, [0, 90, 90, 300, 7_200]);
        assert!(["", "m", "-1", "1.5", "5ms", "99999999999"].iter().all(|text| duration(text).is_err()));
    }
}

//! `peers` puts the same work on Rove and on other systems, in turns, in one run.
//!
//! README.md describes the work and the settings of each system. `run.sh` installs and builds what
//! is needed.

// Counts are converted to rates and times. The digits that a float drops are below the measurement
// error.
#![allow(clippy::cast_precision_loss)]

mod ejabberd;
mod etcd;
mod link;
mod mosquitto;
mod nats;
mod process;
mod ratios;
mod results;
mod rove;
mod syncs;
mod tls;
mod work;
mod xmpp_pairs;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::{Parser, ValueEnum};
use rove_benches::{Machine, say};
use tokio::signal::unix::{SignalKind, signal};

use process::installed;
use results::Results;
use work::Plan;

/// Measures Rove and other systems, side by side
#[derive(Debug, Parser)]
struct Args {
    /// Systems to measure, separated by commas
    #[arg(long, value_delimiter = ',', default_values_t = Peer::value_variants().to_vec())]
    only: Vec<Peer>,

    /// Measure only what `rove-bench aims` needs: the pairs, and the posts/s of three servers
    #[arg(long, conflicts_with = "only")]
    aims: bool,

    /// Number of rounds; each system has one turn in each round
    #[arg(long, default_value_t = 5)]
    rounds: usize,

    /// Seconds of each measurement
    #[arg(long, default_value_t = 5)]
    seconds: u64,

    /// A nats-server of version 2.10 or later, to measure with and without syncs
    #[arg(long, value_name = "FILE")]
    current_nats: Option<String>,

    /// Where the servers' data is created; this selects the disk
    #[arg(long, value_name = "DIR", default_value = "target/bench-peers")]
    dir: PathBuf,

    /// Where the results go: the table (peers.md) and everything as JSON (peers.json)
    #[arg(long, value_name = "DIR", default_value = "target/bench-peers")]
    out: PathBuf,
}

/// The measured systems, in the order of their turns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Peer {
    Nats,
    Etcd,
    Ejabberd,
    Mosquitto,
    Rove,
}

impl std::fmt::Display for Peer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.to_possible_value().as_ref().map_or("", |value| value.get_name()))
    }
}

impl Peer {
    /// Returns the programs that must be installed.
    fn programs(self) -> &'static [&'static str] {
        match self {
            Self::Nats => &["nats-server"],
            Self::Etcd => &["etcd"],
            Self::Ejabberd => &["erl", "ejabberdctl"],
            Self::Mosquitto => &["mosquitto"],
            // It is built with this program.
            Self::Rove => &[],
        }
    }

    /// Starts the system, runs all measurements of one round, and stops it.
    async fn round(self, args: &Args, plan: &Plan, results: &mut Results) -> Result<()> {
        match self {
            Self::Nats => nats::round(plan, args.current_nats.as_deref(), results).await,
            Self::Etcd => etcd::round(plan, results).await,
            Self::Ejabberd => ejabberd::round(plan, results).await,
            Self::Mosquitto => mosquitto::round(plan, results).await,
            Self::Rove => rove::round(plan, results).await,
        }
    }
}

/// Time limit for one round of a system, in addition to its measurements.
const TIMEOUT: Duration = Duration::from_secs(180);
/// The most measurements in one round of a system.
const MEASUREMENTS: u32 = 20;

fn main() -> ExitCode {
    let args = Args::parse();
    // One thread, which leaves the other cores to the servers.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    // A signal drops the run, and dropping a server kills its process.
    let until_signal = async {
        tokio::select! { outcome = run(&args) => outcome, signal = stopped() => signal }
    };
    let outcome = runtime.map_err(Into::into).and_then(|runtime| runtime.block_on(until_signal));
    match outcome {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            say(format_args!("peers: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

/// Waits for SIGINT or SIGTERM, and returns an error.
async fn stopped() -> Result<bool> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
    anyhow::bail!("stopped by a signal")
}

/// Runs all rounds. Returns whether all of them succeeded.
async fn run(args: &Args) -> Result<bool> {
    std::fs::create_dir_all(&args.dir).context("creating the directory for data")?;
    std::fs::create_dir_all(&args.out).context("creating the directory for results")?;
    let seconds = Duration::from_secs(args.seconds);
    let mut plan =
        Plan { seconds, warm_up: Duration::from_secs(1), dir: args.dir.clone(), round: 0, only_aims: args.aims };
    let mut results = Results::default();
    let missing = |peer: Peer| peer.programs().iter().copied().find(|program| !installed(program));
    let peers = if args.aims { &[Peer::Nats, Peer::Rove, Peer::Ejabberd] } else { &args.only[..] };
    for peer in peers {
        if let Some(program) = missing(*peer) {
            results.note(&format!("{peer} was skipped: {program} is not installed."));
        }
    }
    for round in 1..=args.rounds {
        plan.round = round;
        for peer in peers.iter().filter(|peer| missing(**peer).is_none()) {
            let limit = TIMEOUT + (plan.seconds + plan.warm_up) * MEASUREMENTS;
            let outcome = tokio::time::timeout(limit, peer.round(args, &plan, &mut results)).await;
            if let Err(error) = outcome.map_err(|_| anyhow::anyhow!("no result within {} s", limit.as_secs())).flatten()
            {
                results.failed(format!("{peer}, round {round}: {error:#}"));
            }
            // Written after each turn, so that a later failure does not lose results.
            write(args, &results)?;
        }
    }
    let machine = Machine::read(&args.dir);
    println!("{}", results.to_markdown(&machine, &how(args)));
    Ok(!results.has_failures())
}

fn how(args: &Args) -> String {
    format!(
        "{} rounds in turns, {} s for each measurement, 200-byte messages, loopback; \
         client and servers share the cores.",
        args.rounds, args.seconds
    )
}

fn write(args: &Args, results: &Results) -> Result<()> {
    let machine = Machine::read(&args.dir);
    let how = how(args);
    std::fs::write(args.out.join("peers.md"), results.to_markdown(&machine, &how)).context("writing the table")?;
    std::fs::write(args.out.join("peers.json"), format!("{:#}\n", results.to_json(&machine, &how)))
        .context("writing the figures")
}

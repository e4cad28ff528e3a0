//! `rove-bench` measures a real Rove server under load.
//!
//! 1. It starts one `rove-server`, or several as a cluster, in a new directory and on loopback.
//!    Everything is on: TLS, and an fsync before every acknowledgement.
//! 2. It puts one kind of load on the server. Each subcommand is one kind.
//! 3. It stops the server, removes the directory, and reports the results as a table and as JSON.
//!
//! SIGINT, SIGTERM and SIGHUP also stop the servers and remove the directory. Client and server
//! share the machine's cores, so compare figures only with others from the same machine.

// Counts are converted to rates and times. The digits that a float drops are below the measurement
// error.
#![allow(clippy::cast_precision_loss)]

mod aims;
mod backend;
mod backup;
mod browse;
mod catch_up;
mod connect;
mod counts;
mod crowd;
mod dialogue;
mod encryption;
mod endurance;
mod fan_out;
mod floor;
mod group;
mod history;
mod idle;
mod latency;
mod library;
mod logs;
mod over_floor;
mod overload;
mod pairs;
mod posts;
mod quick;
mod rest;
mod rounds;
mod run;
mod search;
mod spread;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use rove_benches::load::error::io;
use rove_benches::load::{LoadError, server};
use rove_benches::{Machine, Report};

use tokio::signal::unix::{SignalKind, signal};

use rounds::Programs;
use run::Setup;

/// Measures a real Rove server under load
#[derive(Debug, Parser)]
#[command(version, after_help = EXAMPLES)]
struct Args {
    /// The rove-server binary [default: the one in the directory of this program]
    #[arg(long, global = true, value_name = "FILE")]
    server_binary: Option<PathBuf>,

    /// Another rove-server binary: run the load on both in turns, and compare their figures
    #[arg(long, global = true, value_name = "FILE")]
    against: Option<PathBuf>,

    /// Another rove-bench binary for the other side, which also compares the clients
    #[arg(long, global = true, value_name = "FILE")]
    against_bench: Option<PathBuf>,

    /// Rounds of a comparison, of `aims` and of `quick`; the median of their ratios counts
    #[arg(long, global = true, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=99))]
    turns: u16,

    /// Where the server's directory is created; this selects the disk
    #[arg(long, global = true, value_name = "DIR", default_value_os_t = std::env::temp_dir())]
    dir: PathBuf,

    /// Nodes: one, or several as a cluster with the sessions spread over them
    #[arg(long, global = true, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,

    /// Threads of the load; they share the cores with the server
    #[arg(long, global = true, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=256))]
    threads: u16,

    /// Write the report as JSON to this file
    #[arg(long, global = true, value_name = "FILE")]
    json: Option<PathBuf>,

    #[command(subcommand)]
    mode: Mode,
}

const EXAMPLES: &str = "Examples:
  rove-bench pairs                            messages per second between real clients
  rove-bench --against old/rove-server pairs  the same on two programs, in turns
  rove-bench --against old/rove-server --against-bench old/rove-bench pairs
                                              the same with the older clients too
  rove-bench posts                            how many posts per second one node acknowledges
  rove-bench --nodes 3 overload               twice the posts that three nodes can take
  rove-bench help posts                       the options of one kind, with examples";

#[derive(Debug, Subcommand)]
enum Mode {
    /// Real clients in pairs, who take turns and mark each message as read
    Pairs(pairs::Args),
    /// Real clients who replay real chat logs in groups
    Logs(logs::Args),
    /// Time until a post is in the conversation lists of all members of a large group
    Group(group::Args),
    /// Time, bytes and CPU time of connecting with many conversations and no news
    Connect(connect::Args),
    /// Cold posts per second on one node with a large store, and with an empty one
    History(history::Args),
    /// `latency`, as a ratio to the sync of a majority and one round trip
    OverFloor(latency::Args),
    /// The loads of real use, compared with their aims in one table
    Aims(aims::Args),
    /// Acknowledged, and so durable, posts per second: as many as possible, or at a rate
    Posts(posts::Args),
    /// Time from a post to its delivery, at any rate
    Latency(latency::Args),
    /// Deliveries per second of posts to a group with many members
    FanOut(fan_out::Args),
    /// Memory and CPU time of idle sessions
    Idle(idle::Args),
    /// How fast a device reads what it missed while it was offline
    CatchUp(catch_up::Args),
    /// Time of searches in the whole history of an account, from a new device
    Search(search::Args),
    /// Time of a page of people, on a server with many accounts and on one with few
    Browse(browse::Args),
    /// What encryption adds to a post, a catch-up and a change of members; MLS with 800 leaves
    Encryption(encryption::Args),
    /// Twice the posts that the servers can acknowledge: throughput, elections and recovery
    Overload(overload::Args),
    /// Real clients who come and go for an hour: whether memory and latency level off
    Endurance(endurance::Args),
    /// Time, memory and size of backups and of a restore, and the time of posts during a backup
    Backup(backup::Args),
    /// Applies, rows and remote reads of each node after `cluster spread`
    Spread(spread::Args),
    /// The back end of an app: new conversations, webhooks, and the event table
    Backend(backend::Args),
    /// CPU time and network traffic of nodes without clients
    Rest(rest::Args),
    /// A bare echo over the same QUIC: the floor with which to compare everything else
    Floor(floor::Args),
    /// Check in a few minutes for large slowdowns: ratios to the floor, compared with a file
    Quick(quick::Args),
    /// The load of `benches/trace/run.py`
    #[command(hide = true)]
    Dialogue,
    /// The server of `floor`
    #[command(hide = true)]
    EchoServer,
}

fn main() -> ExitCode {
    let args = Args::parse();
    let mut runtime = match (&args.mode, args.threads) {
        // As many threads as the real server has.
        (Mode::EchoServer, _) => tokio::runtime::Builder::new_multi_thread(),
        (_, 1) => tokio::runtime::Builder::new_current_thread(),
        (_, threads) => {
            let mut runtime = tokio::runtime::Builder::new_multi_thread();
            runtime.worker_threads(usize::from(threads));
            runtime
        }
    };
    let runtime = runtime.enable_all().build();
    let outcome =
        runtime.map_err(io("starting the runtime")).and_then(|runtime| runtime.block_on(run_until_signal(args)));
    match outcome {
        Ok(code) => code,
        Err(error) => {
            #[expect(clippy::print_stderr, reason = "a command reports its error on stderr")]
            {
                eprintln!("rove-bench: {error}");
            }
            ExitCode::FAILURE
        }
    }
}

/// Runs until the end or a signal. A signal drops everything, which ends all servers and removes
/// their directories.
async fn run_until_signal(args: Args) -> Result<ExitCode, LoadError> {
    let listen = |kind| signal(kind).map_err(io("listening for signals"));
    let mut interrupt = listen(SignalKind::interrupt())?;
    let mut terminate = listen(SignalKind::terminate())?;
    let mut hang_up = listen(SignalKind::hangup())?;
    let ended_by = tokio::select! {
        outcome = run(args) => return outcome,
        _ = interrupt.recv() => SignalKind::interrupt(),
        _ = terminate.recv() => SignalKind::terminate(),
        _ = hang_up.recv() => SignalKind::hangup(),
    };
    // The exit code that a shell reports for a process that a signal has ended.
    Ok(ExitCode::from(u8::try_from(128 + ended_by.as_raw_value()).unwrap_or(u8::MAX)))
}

async fn run(args: Args) -> Result<ExitCode, LoadError> {
    let binary = args.server_binary.map_or_else(server::beside_this_program, Ok)?;
    let dir = std::path::absolute(args.dir).map_err(io("finding the directory"))?;
    let setup = Setup { binary, dir, nodes: args.nodes };
    let this = std::env::current_exe().map_err(io("finding this program"))?;
    let mut sides = vec![Programs { bench: this.clone(), server: setup.binary.clone(), dir: setup.dir.clone() }];
    if args.against.is_some() || args.against_bench.is_some() {
        let server = args.against.unwrap_or_else(|| setup.binary.clone());
        sides.push(Programs { bench: args.against_bench.unwrap_or(this), server, dir: setup.dir.clone() });
    }
    let mut code = ExitCode::SUCCESS;
    let report = match (&args.mode, &sides[..]) {
        (Mode::EchoServer, _) => return floor::echo_server().await.map(|()| code),
        (Mode::Aims(aims), _) => aims::run(&sides, aims, args.turns).await?,
        (Mode::Quick(quick), [ours]) => {
            let report = quick::run(ours, quick, args.turns).await?;
            if report.value("worse") > Some(0.0) {
                code = ExitCode::FAILURE;
            }
            report
        }
        (Mode::Quick(_), _) => return Err(LoadError::Nothing("`quick` does not work with --against")),
        (mode, [_]) => Box::pin(measure(&setup, mode)).await?,
        _ => rounds::compare(&sides, args.turns).await?,
    };
    let report = report
        .machine(Machine::read(&setup.dir))
        .config("nodes", setup.nodes)
        .config("client_threads", args.threads)
        .config("dir", setup.dir.display().to_string());
    report.emit(args.json.as_deref()).map_err(io("writing the report"))?;
    Ok(code)
}

async fn measure(setup: &Setup, mode: &Mode) -> Result<Report, LoadError> {
    match mode {
        Mode::Pairs(args) => pairs::run(setup, args).await,
        Mode::Dialogue => dialogue::run(setup).await,
        Mode::Logs(args) => logs::run(setup, args).await,
        Mode::Group(args) => group::run(setup, args).await,
        Mode::Connect(args) => connect::run(setup, args).await,
        Mode::History(args) => history::run(setup, args).await,
        Mode::OverFloor(args) => over_floor::run(setup, args).await,
        Mode::Posts(args) => posts::run(setup, args).await,
        Mode::Latency(args) => latency::run(setup, args).await,
        Mode::FanOut(args) => fan_out::run(setup, args).await,
        Mode::Idle(args) => idle::run(setup, args).await,
        Mode::CatchUp(args) => catch_up::run(setup, args).await,
        Mode::Search(args) => search::run(setup, args).await,
        Mode::Browse(args) => browse::run(setup, args).await,
        Mode::Encryption(args) => encryption::run(setup, args).await,
        Mode::Overload(args) => overload::run(setup, args).await,
        Mode::Endurance(args) => endurance::run(setup, args).await,
        Mode::Backup(args) => backup::run(setup, args).await,
        Mode::Spread(args) => spread::run(setup, args).await,
        Mode::Backend(args) => backend::run(setup, args).await,
        Mode::Rest(args) => rest::run(setup, args).await,
        Mode::Floor(args) => floor::run(args).await,
        Mode::Aims(_) | Mode::Quick(_) | Mode::EchoServer => Err(LoadError::Nothing("this command is not a load")),
    }
}

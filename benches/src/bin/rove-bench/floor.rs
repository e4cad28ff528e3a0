//! Measures the floor: a bare echo over the same QUIC, TLS and windows as Rove's.
//!
//! Rove cannot be faster than this. `quick` and `over-floor` measure both in one run, so that a
//! slow or busy machine slows both.

use std::net::SocketAddr;
use std::process::Stdio;
use std::time::Instant;

use rove_benches::load::LoadError;
use rove_benches::load::echo::{self, EchoDialer};
use rove_benches::load::error::io;
use rove_benches::load::poster::Outcome;
use rove_benches::load::server::listening;
use rove_benches::{Report, Usage, sample};
use tokio::io::AsyncReadExt as _;
use tokio::process::{Child, Command};
use tokio::task::JoinSet;

use crate::run::{self, Times};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench floor --connections 32 --window 32
  rove-bench floor --connections 4 --rate 1000   times at a fixed rate")]
pub(crate) struct Args {
    /// Connections, each with one stream
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    connections: u32,

    /// Echoes in flight on each connection
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u16).range(1..))]
    window: u16,

    /// Echoes per second, over all connections [default: as many as possible]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    rate: Option<u32>,

    #[command(flatten)]
    times: Times,
}

/// An echo server in its own process, as the real server is. Dropping this kills the process.
#[derive(Debug)]
pub(crate) struct EchoServer {
    // The server ends when its stdin is closed.
    _child: Child,
    pid: u32,
    dialer: EchoDialer,
}

#[derive(Debug)]
pub(crate) struct Echoed {
    pub(crate) outcome: Outcome,
    pub(crate) usage: Usage,
    pub(crate) per_second: f64,
}

impl EchoServer {
    pub(crate) async fn start() -> Result<Self, LoadError> {
        let this = std::env::current_exe().map_err(io("finding this program"))?;
        let mut child = Command::new(this)
            .arg("echo-server")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .map_err(io("starting the echo server"))?;
        let pid = child.id().ok_or(LoadError::Ended("the echo server"))?;
        let (address, pin) = listening(&mut child).await.ok_or(LoadError::Ended("the echo server"))?;
        Ok(Self { _child: child, pid, dialer: EchoDialer::new(address, pin)? })
    }

    /// Echoes over this number of connections, as fast as possible or at a rate.
    pub(crate) async fn measure(
        &self,
        connections: u32,
        window: u16,
        rate: Option<u32>,
        times: &Times,
    ) -> Result<Echoed, LoadError> {
        let mut ready = Vec::new();
        for _ in 0..connections {
            ready.push(self.dialer.connect().await?);
        }
        let start = Instant::now();
        let span = times.span(start);
        let mut echoes = JoinSet::new();
        for (part, echo) in (0..).zip(ready) {
            let pace = run::pace(rate, start, span, part, connections.into())?;
            echoes.spawn(echo.run(pace, span, usize::from(window)));
        }
        let what = format!("echoing, {window} in flight on each of {connections} connections");
        let (usage, outcomes) = run::measure(&[self.pid], span, &what, echoes).await?;
        let outcome = Outcome::sum(&outcomes);
        if outcome.times.is_empty() {
            return Err(LoadError::Nothing("no echo arrived in time"));
        }
        let per_second = span.per_second(outcome.acknowledged);
        Ok(Echoed { outcome, usage, per_second })
    }
}

/// Runs the echo server until its stdin is closed, which happens when the parent process ends.
pub(crate) async fn echo_server() -> Result<(), LoadError> {
    use base64::Engine as _;
    let (endpoint, pin) = echo::server()?;
    let address: SocketAddr = endpoint.local_addr().map_err(io("binding a socket"))?;
    println!("listening quic={address} pin={}", base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(pin));
    let mut stdin = tokio::io::stdin();
    let mut nothing = [0; 1];
    tokio::select! {
        () = echo::serve(endpoint) => {}
        _ = stdin.read(&mut nothing) => {}
    }
    Ok(())
}

pub(crate) async fn run(args: &Args) -> Result<Report, LoadError> {
    let Args { connections, window, rate, times } = args;
    let echoed = EchoServer::start().await?.measure(*connections, *window, *rate, times).await?;
    let what = format!("bare QUIC echo, {connections} connections, {window} in flight each, {} bytes", sample::TEXT);
    let report = Report::new("floor", what).number("echoes/s", "echoes_per_second", echoed.per_second).times(
        "echo",
        "echo",
        &echoed.outcome.times,
    );
    Ok(times.describe(run::usage(report, &echoed.usage, echoed.outcome.acknowledged).config("rate", *rate)))
}

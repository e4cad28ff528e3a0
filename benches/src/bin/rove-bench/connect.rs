//! Measures what it costs to connect without news, for an account with many conversations and for
//! one with few.
//!
//! The app has its whole list already. It pauses and resumes, as a phone app does, and is connected
//! when the server has confirmed that the list is up to date.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rove_benches::load::error::io;
use rove_benches::load::{App, Credentials, Dialer, LoadError, Service};
use rove_benches::{Histogram, Report, milliseconds, say};
use rove_client_core::client::Command;

use crate::run::{self, Setup};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench connect                      10,000 conversations against 10
  rove-bench connect --conversations 1000 --seconds 10")]
pub(crate) struct Args {
    /// Conversations of the large account; the small one has 10
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    conversations: u32,

    /// Seconds for which each account connects again and again
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

const FEW: u32 = 10;

/// The costs of one connect.
struct Costs {
    times: Histogram,
    bytes: f64,
    cpu_ms: f64,
    load_cpu_ms: f64,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup.with_many(2, async |service, accounts| measure(service, &accounts, args).await).await
}

async fn measure(service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    let dialer = Arc::new(Dialer::new(service.first())?);
    let mut apps = Vec::new();
    for (account, conversations) in accounts.iter().zip([args.conversations, FEW]) {
        say(format_args!("creating {conversations} conversations"));
        dialer.session(account).await?.create_groups((1..=conversations.into()).map(run::name)).await?;
        let mut app = App::new(account, dialer.clone())?;
        let has_all = |app: &App| app.is_synced() && app.core().conversations().count() == conversations as usize;
        app.until("the whole list", has_all).await?;
        pause(&mut app).await?;
        apps.push((app, conversations));
    }
    run::at_rest(service).await?;
    let what = format!("{}, {} conversations against {FEW}, without news", service.words(), args.conversations);
    let mut report = Report::new("connect", what);
    let mut all = Vec::new();
    for ((app, conversations), key) in apps.iter_mut().zip(["many", "few"]) {
        say(format_args!("connecting with {conversations} conversations: {} s", args.seconds));
        let costs = connect(service, app, Duration::from_secs(args.seconds)).await?;
        if app.core().conversations().count() != *conversations as usize {
            return Err(LoadError::App("the list has changed without news".to_owned()));
        }
        report = report
            .times(format!("{conversations}: ms"), key, &costs.times)
            .number(format!("{conversations}: bytes"), &format!("{key}_bytes"), costs.bytes)
            .number(format!("{conversations}: server CPU, ms"), &format!("{key}_cpu_ms"), costs.cpu_ms)
            .detail(&format!("{key}_load_cpu_ms"), costs.load_cpu_ms);
        all.push(costs);
    }
    let ratio = |of: fn(&Costs) -> f64| of(&all[0]) / of(&all[1]);
    Ok(report
        .number("ratio of times", "many_per_few_time", ratio(|costs| costs.times.percentile_ms(50.0)))
        .number("of bytes", "many_per_few_bytes", ratio(|costs| costs.bytes))
        .number("of server CPU", "many_per_few_cpu", ratio(|costs| costs.cpu_ms))
        .note("The bytes are those of the streams in both directions, without the handshake.")
        .config("conversations", args.conversations)
        .config("seconds", args.seconds))
}

/// Connects a paused app again and again, and at least once.
async fn connect(service: &Service, app: &mut App, time: Duration) -> Result<Costs, LoadError> {
    let meter = service.meter()?;
    let bytes = app.stream_bytes();
    let mut times = Histogram::new();
    while times.is_empty() || meter.elapsed() < time {
        let started = Instant::now();
        app.command(Command::Resume)?;
        app.until("a session", App::is_synced).await?;
        times.record(started.elapsed());
        pause(app).await?;
    }
    let usage = meter.stop().map_err(io("measuring the servers"))?;
    let count = times.count() as f64;
    Ok(Costs {
        times,
        bytes: (app.stream_bytes() - bytes) as f64 / count,
        cpu_ms: milliseconds(usage.cpu) / count,
        load_cpu_ms: milliseconds(usage.load) / count,
    })
}

async fn pause(app: &mut App) -> Result<(), LoadError> {
    app.command(Command::Pause)?;
    app.until("the pause", |app| app.answer().is_some()).await
}

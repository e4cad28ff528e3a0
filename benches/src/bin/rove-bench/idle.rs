//! Measures the memory and the CPU time of idle sessions. Each is authenticated, has an open inbox,
//! and sends heartbeats.

use std::time::{Duration, Instant};

use rove_benches::load::error::io;
use rove_benches::load::session::Stream;
use rove_benches::load::{Credentials, LoadError, Service, Session};
use rove_benches::{Progress, Report, Schedule, rounded, say};

use crate::run::{self, Setup};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench idle                        500 sessions
  rove-bench idle --sessions 5000 --seconds 60
  rove-bench --nodes 3 idle")]
pub(crate) struct Args {
    /// Sessions, each with its own account
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..=60_000))]
    sessions: u32,

    /// Seconds for which CPU time is measured
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

/// Sessions that are opened before the first measurement of memory. What the server allocates once,
/// for all sessions, is then not counted.
const BEFORE: u32 = 20;
/// Interval of memory measurements, until the memory has stopped growing.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Limit of these measurements. After it the last value is used.
const POLLS: usize = 40;
/// Interval of heartbeats while sessions are still opened. The server's idle timeout is several
/// times longer.
const HEARTBEAT: Duration = Duration::from_secs(15);

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup
        .with_many((BEFORE + args.sessions) as usize, async |service, accounts| measure(service, &accounts, args).await)
        .await
}

async fn measure(service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    let dialers = run::dialers(service)?;
    let mut sessions: Vec<Session> = Vec::new();
    let mut inboxes: Vec<Stream> = Vec::new();
    let mut before = 0;
    let mut last_beat = Instant::now();
    let mut progress = Progress::new("opening sessions");
    for ((number, credentials), dialer) in (0..).zip(accounts).zip(dialers.iter().cycle()) {
        if number == BEFORE {
            before = at_rest(service).await?;
        }
        let session = dialer.session(credentials).await?;
        inboxes.push(session.open_inbox().await?);
        sessions.push(session);
        progress.at(sessions.len(), accounts.len());
        if last_beat.elapsed() > HEARTBEAT {
            last_beat = Instant::now();
            run::beat(&mut sessions);
        }
    }
    run::beat(&mut sessions);
    let after = at_rest(service).await?;
    let usage = idle_for(service, &mut sessions, Duration::from_secs(args.seconds)).await?;
    // The sessions were open until here.
    let alive = sessions.iter().filter(|session| session.is_alive()).count();
    drop((sessions, inboxes));
    if alive < accounts.len() {
        return Err(LoadError::Server(format!(
            "{} of {} sessions were closed",
            accounts.len() - alive,
            accounts.len()
        )));
    }

    let each = after.saturating_sub(before) as f64 / f64::from(args.sessions);
    let before = before as f64 / 1e6;
    let after = after as f64 / 1e6;
    // This includes the CPU time of the nodes themselves, which `rest` measures.
    let cpu = usage.cpu.as_secs_f64() / usage.elapsed.as_secs_f64() / alive as f64 * 1e6;
    let what = format!("{}, {} sessions, control and inbox streams open", service.words(), args.sessions);
    Ok(Report::new("idle", what)
        .figure("server memory each", format!("{:.1} kB", each / 1_000.0), "bytes_per_session", rounded(each))
        .figure("server memory before / after", format!("{before:.1} / {after:.1} MB"), "resident_before_mb", before)
        .detail("resident_after_mb", after)
        .figure("server CPU each", format!("{cpu:.1} µs/s"), "cpu_us_per_second_per_session", rounded(cpu))
        .note(
            "The CPU time is that of all work of the nodes, and includes the heartbeats. \
             `rest` measures nodes without sessions.",
        )
        .config("sessions", args.sessions)
        .config("seconds", args.seconds)
        .others(usage.others))
}

/// Sends heartbeats for this time, as often as clients do and evenly distributed over the sessions.
async fn idle_for(
    service: &Service,
    sessions: &mut [Session],
    time: Duration,
) -> Result<rove_benches::Usage, LoadError> {
    say(format_args!("{} idle sessions: {} s", sessions.len(), time.as_secs()));
    let every = Duration::from_millis(sessions.first().map_or(20_000, |session| session.welcome.heartbeat_ms.into()));
    let start = Instant::now();
    let rate = sessions.len() as f64 / every.as_secs_f64();
    let mut schedule = Schedule::new(start, rate, u64::MAX).map_err(io("making a schedule"))?;
    let meter = service.meter()?;
    let mut next = 0;
    while let Ok(Some(_)) = tokio::time::timeout_at((start + time).into(), schedule.next()).await {
        sessions[next].heartbeat();
        next = (next + 1) % sessions.len();
    }
    meter.stop().map_err(io("measuring the servers"))
}

/// Returns the resident memory once it has stopped growing.
async fn at_rest(service: &Service) -> Result<u64, LoadError> {
    let mut last = service.resident()?;
    for _ in 0..POLLS {
        tokio::time::sleep(POLL_INTERVAL).await;
        let now = service.resident()?;
        if now.abs_diff(last) < 64 * 1_024 {
            return Ok(now);
        }
        last = now;
    }
    Ok(last)
}

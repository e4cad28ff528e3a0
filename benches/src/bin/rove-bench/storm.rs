//! Measures how many sessions can be opened per second. Devices connect, authenticate with `Hello`,
//! receive `Welcome` and disconnect, as fast as possible or at a rate.
//!
//! Three kinds of handshake are measured one after the other: full ones, as of new devices; resumed
//! ones; and resumed ones with `Hello` in the first flight (0-RTT). The time counts from the first
//! packet, or from when the connection was due, to `Welcome`.

use std::sync::Arc;
use std::time::Instant;

use quinn::ClientConfig;
use rove_benches::load::session::Handshake;
use rove_benches::load::{Credentials, Dialer, LoadError, Pace, Service};
use rove_benches::{Bar, Histogram, Report, Span, digits, rounded};
use tokio::task::JoinSet;

use crate::run::{self, ArrivalArgs, Setup, Times};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench storm                                  full, resumed and early handshakes, as fast as possible
  rove-bench storm --handshake resumed --rate 500
  rove-bench --nodes 3 storm --at-once 128")]
pub(crate) struct Args {
    /// Concurrent connection attempts, each by its own device
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u32).range(1..=2_000))]
    at_once: u32,

    /// Kinds of handshake
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = [Kind::Full, Kind::Resumed, Kind::Early])]
    handshake: Vec<Kind>,

    /// Connections per second [default: as many as possible]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    rate: Option<u32>,

    #[command(flatten)]
    arrivals: ArrivalArgs,

    #[command(flatten)]
    times: Times,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Kind {
    /// With certificate and signature
    Full,
    /// Resumes an earlier TLS session
    Resumed,
    /// Resumes, and sends `Hello` in the first flight (0-RTT)
    Early,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::Full => "full",
            Self::Resumed => "resumed",
            Self::Early => "early",
        }
    }

    fn handshake(self) -> Handshake {
        match self {
            Self::Full => Handshake::Full,
            Self::Resumed => Handshake::Resumed,
            Self::Early => Handshake::Early,
        }
    }
}

#[derive(Debug, Default)]
struct Entered {
    times: Histogram,
    welcomed: u64,
    /// Sessions that did not use the requested handshake.
    other_handshakes: u64,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup.with("", args.at_once as usize, async |service, accounts| measure(service, &accounts, args).await).await
}

async fn measure(service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    let words = format!("{}, {} concurrent connection attempts, until Welcome", service.words(), args.at_once);
    let (mut report, mut bars) = (Report::new("storm", words), Vec::new());
    for kind in &args.handshake {
        let dialers: Vec<Arc<Dialer>> = run::dialers(service)?.into_iter().map(Arc::new).collect();
        let start = Instant::now();
        let span = args.times.span(start);
        let mut devices = JoinSet::new();
        for ((part, account), dialer) in (0..).zip(accounts).zip(dialers.iter().cycle()) {
            let pace = match args.rate.map(f64::from) {
                None => Pace::Full { until: span.until() },
                Some(rate) => run::due(args.arrivals.share(
                    start,
                    rate,
                    span.count_from(start, rate),
                    part,
                    args.at_once.into(),
                )?)?,
            };
            devices.spawn(device(dialer.clone(), account.clone(), *kind, pace, span));
        }
        let (usage, entered) =
            run::measure(&service.pids(), span, &format!("{} handshakes", kind.name()), devices).await?;
        let mut all = Entered::default();
        for each in &entered {
            all.times.add(&each.times);
            all.welcomed += each.welcomed;
            all.other_handshakes += each.other_handshakes;
        }
        if all.times.is_empty() {
            return Err(LoadError::Nothing("no session was opened in time"));
        }
        let (name, rate) = (kind.name(), span.per_second(all.welcomed));
        let cpu = usage.cpu_per_100k(all.welcomed);
        report = report
            .figure(format!("{name}/s"), format!("{rate:.0}"), &format!("{name}_per_second"), rounded(rate))
            .times(format!("{name}: time to Welcome,"), name, &all.times)
            .figure(format!("{name}: server CPU, s/100k"), digits(cpu), &format!("{name}_cpu_s_per_100k"), rounded(cpu))
            .detail(&format!("{name}_otherwise"), all.other_handshakes)
            .others(usage.others);
        if all.other_handshakes > 0 {
            report = report.note(format!("{} of {} handshakes were not {name}.", all.other_handshakes, all.welcomed));
        }
        bars.push(Bar::new(name, rate));
    }
    let report = report.bars("sessions opened/s", bars).config("at_once", args.at_once).config("rate", args.rate);
    let report = if args.rate.is_some() { args.arrivals.describe(report) } else { report };
    Ok(args.times.describe(report.number("server memory, MB", "resident_mb", service.resident()? as f64 / 1e6)))
}

/// Connects and disconnects one device again and again.
async fn device(
    dialer: Arc<Dialer>,
    account: Credentials,
    kind: Kind,
    mut pace: Pace,
    span: Span,
) -> Result<Entered, LoadError> {
    let mut entered = Entered::default();
    let mut remembered: ClientConfig = dialer.device()?;
    if kind != Kind::Full {
        // Creates the TLS session to resume.
        dialer.log_in(&remembered, &account, Handshake::Full).await?;
    }
    while let Some(since) = pace.next().await {
        if kind == Kind::Full {
            remembered = dialer.device()?;
        }
        let (session, as_requested) = dialer.log_in(&remembered, &account, kind.handshake()).await?;
        let now = Instant::now();
        let counts = span.contains(now);
        if if pace.is_open() { span.contains(since) } else { counts } {
            entered.times.record(now.saturating_duration_since(since));
        }
        entered.welcomed += u64::from(counts);
        entered.other_handshakes += u64::from(counts && !as_requested);
        // Closes the connection.
        drop(session);
    }
    Ok(entered)
}

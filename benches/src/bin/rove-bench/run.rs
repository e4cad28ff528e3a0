//! Shared parts of all modes: a service with accounts, the measured span, and waiting for the
//! load's tasks.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use rove_benches::load::error::io;
use rove_benches::load::{Accounts, Credentials, Dialer, LoadError, Pace, Provider, Service, Session};
use rove_benches::{
    Histogram, Meter, Plan, Progress, Report, Schedule, Span, Usage, digits, milliseconds, sample, say,
};
use rove_protocol::ids::ConversationId;
use rove_protocol::limits;
use tokio::task::{JoinError, JoinSet};

/// Time limit for answers after the last piece of work. Usually everything is answered long before.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The rate of a schedule whose work is due at once.
pub(crate) const AT_ONCE: f64 = 1e9;
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Servers are at rest if they use at most a tenth of a core for this time.
const REST: Duration = Duration::from_millis(300);

/// Where to start servers, and how many.
#[derive(Debug, Clone)]
pub(crate) struct Setup {
    pub(crate) binary: PathBuf,
    /// The directory for their data, which selects the disk.
    pub(crate) dir: PathBuf,
    pub(crate) nodes: u16,
}

impl Setup {
    /// Starts a service with accounts, runs `work`, and stops the service even if `work` fails.
    /// `keys` are lines of configuration.
    ///
    /// The service restarts after the sign-ups, because hashing passwords takes memory that must
    /// not be measured.
    pub(crate) async fn with<T>(
        &self,
        keys: &str,
        accounts: usize,
        work: impl AsyncFnOnce(&mut Service, Vec<Credentials>) -> Result<T, LoadError>,
    ) -> Result<T, LoadError> {
        self.start(keys, None, accounts, work).await
    }

    /// Like [`Setup::with`], but quick also for thousands of accounts: they have no passwords.
    pub(crate) async fn with_many<T>(
        &self,
        accounts: usize,
        work: impl AsyncFnOnce(&mut Service, Vec<Credentials>) -> Result<T, LoadError>,
    ) -> Result<T, LoadError> {
        self.with_keys("", accounts, work).await
    }

    /// Like [`Setup::with_many`], with lines of configuration.
    pub(crate) async fn with_keys<T>(
        &self,
        keys: &str,
        accounts: usize,
        work: impl AsyncFnOnce(&mut Service, Vec<Credentials>) -> Result<T, LoadError>,
    ) -> Result<T, LoadError> {
        let provider = Provider::start(&self.dir).await?;
        // All devices have one address.
        let keys = format!("{keys}max_connections_per_address = 100000\n{}", provider.keys());
        self.start(&keys, Some(&provider), accounts, work).await
    }

    async fn start<T>(
        &self,
        keys: &str,
        provider: Option<&Provider>,
        accounts: usize,
        work: impl AsyncFnOnce(&mut Service, Vec<Credentials>) -> Result<T, LoadError>,
    ) -> Result<T, LoadError> {
        say(format_args!("starting {} node(s) in {}", self.nodes, self.dir.display()));
        let mut service = Service::start(&self.binary, &self.dir, self.nodes, keys).await?;
        let outcome = async {
            let mut http = Accounts::connect(service.first()).await?;
            let accounts = match provider {
                Some(provider) => http.sign_up_at(provider, accounts).await?,
                None => http.sign_up(accounts).await?,
            };
            drop(http);
            service.restart().await?;
            if provider.is_some() {
                service.ready().await?;
            }
            work(&mut service, accounts).await
        };
        let outcome = outcome.await;
        // The first error is the one to report.
        let stopped = service.stop().await;
        let outcome = outcome?;
        stopped?;
        Ok(outcome)
    }
}

/// Arguments of a command: how long to measure.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Times {
    /// Seconds to measure
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    pub(crate) seconds: u64,

    /// Seconds of warm-up before that
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(0..=600))]
    pub(crate) warm_up: u64,
}

impl Times {
    pub(crate) fn span(&self, start: Instant) -> Span {
        Span::new(start, Duration::from_secs(self.warm_up), Duration::from_secs(self.seconds))
    }

    pub(crate) fn describe(&self, report: Report) -> Report {
        report.config("seconds", self.seconds).config("warm_up", self.warm_up)
    }
}

/// Returns the times of one of `parts` equal shares of a rate, from `start` to the end of the span.
pub(crate) fn plan(rate: u32, start: Instant, span: Span, part: u64, parts: u64) -> Result<Plan, LoadError> {
    Plan::share(start, rate.into(), span.count_from(start, rate.into()), part, parts).map_err(io("making a schedule"))
}

/// Returns the pace of such a share. Without a rate, the work is done as fast as possible.
pub(crate) fn pace(rate: Option<u32>, start: Instant, span: Span, part: u64, parts: u64) -> Result<Pace, LoadError> {
    let Some(rate) = rate else { return Ok(Pace::Full { until: span.until() }) };
    Schedule::of(plan(rate, start, span, part, parts)?).map(Pace::Due).map_err(io("making a schedule"))
}

/// Returns an id for writer or group `number`, from 1. A writer's id must not be all zeros, which
/// means no writer.
pub(crate) fn name(number: u64) -> [u8; 16] {
    let mut name = [0; 16];
    name[..8].copy_from_slice(&number.to_be_bytes());
    name
}

pub(crate) fn dialers(service: &Service) -> Result<Vec<Dialer>, LoadError> {
    service.nodes().iter().map(Dialer::new).collect()
}

/// Creates a group of all these accounts. The first one is its owner.
pub(crate) async fn create_group(dialer: &Dialer, accounts: &[Credentials]) -> Result<ConversationId, LoadError> {
    let (owner, members) = accounts.split_first().ok_or(LoadError::Nothing("there is no account"))?;
    let mut session = dialer.session(owner).await?;
    let mut chunks = members.chunks(limits::MEMBERS_PER_REQUEST);
    let group = session.create_group(name(1), chunks.next().unwrap_or_default()).await?;
    for members in chunks {
        session.add_members(group, members).await?;
    }
    Ok(group)
}

/// Waits until the servers have finished the work of the set-up, but at most 30 s.
pub(crate) async fn at_rest(service: &Service) -> Result<(), LoadError> {
    let started = Instant::now();
    let mut progress = Progress::new("waiting until the server rests");
    loop {
        let meter = service.meter()?;
        tokio::time::sleep(REST).await;
        if meter.stop().map_err(io("measuring the servers"))?.cpu <= REST / 10 || started.elapsed() > TIMEOUT {
            return Ok(());
        }
        progress.at(format_args!("{} s", started.elapsed().as_secs()), format_args!("{} s", TIMEOUT.as_secs()));
    }
}

/// Measures the servers during the span, then waits until all tasks have ended. Fails as soon as a
/// task fails.
pub(crate) async fn measure<T: 'static>(
    pids: &[u32],
    span: Span,
    what: &str,
    mut tasks: JoinSet<Result<T, LoadError>>,
) -> Result<(Usage, Vec<T>), LoadError> {
    let mut done = Vec::new();
    let mut progress = Progress::new(what);
    say(format_args!("{what}: {} s, after a warm-up", span.length().as_secs()));
    watch(&mut tasks, &mut done, span.from(), |_| {}).await?;
    let meter = Meter::start(pids).map_err(io("measuring the servers"))?;
    let started = meter.started();
    watch(&mut tasks, &mut done, span.until(), |now| {
        let so_far = now.saturating_duration_since(started).as_secs();
        progress.at(format_args!("{so_far} s"), format_args!("{} s", span.length().as_secs()));
    })
    .await?;
    let usage = meter.stop().map_err(io("measuring the servers"))?;
    wait_for_all(&mut tasks, &mut done).await?;
    Ok((usage, done))
}

/// Waits until all tasks have ended, and collects their results.
pub(crate) async fn wait_for_all<T: 'static>(
    tasks: &mut JoinSet<Result<T, LoadError>>,
    done: &mut Vec<T>,
) -> Result<(), LoadError> {
    let all_ended = tokio::time::timeout(TIMEOUT, async {
        while let Some(ended) = tasks.join_next().await {
            done.push(joined(ended)?);
        }
        Ok(())
    });
    all_ended.await.unwrap_or_else(|_| Err(LoadError::Server("work in flight was not answered in time".to_owned())))
}

/// Collects the results of tasks that end before `until`. Calls `look` once a second.
pub(crate) async fn watch<T: 'static>(
    tasks: &mut JoinSet<Result<T, LoadError>>,
    done: &mut Vec<T>,
    until: Instant,
    mut look: impl FnMut(Instant),
) -> Result<(), LoadError> {
    loop {
        let now = Instant::now();
        look(now);
        if now >= until {
            return Ok(());
        }
        tokio::select! {
            Some(ended) = tasks.join_next() => done.push(joined(ended)?),
            () = tokio::time::sleep_until((now + POLL_INTERVAL).min(until).into()) => {}
        }
    }
}

pub(crate) fn joined<T>(ended: Result<Result<T, LoadError>, JoinError>) -> Result<T, LoadError> {
    ended.map_err(|_| LoadError::Ended("a task of the load"))?
}

pub(crate) fn usage(report: Report, usage: &Usage, count: u64) -> Report {
    report
        .number("server CPU, s/100k", "cpu_s_per_100k", usage.cpu_per_100k(count))
        .number("server memory, MB", "resident_mb", usage.resident as f64 / 1e6)
        .detail("counted", count)
        .detail("measured_s", usage.elapsed.as_secs_f64())
        .detail("server_cores", usage.cpu.as_secs_f64() / usage.elapsed.as_secs_f64())
        .others(usage.others)
}

/// Adds the CPU time of this program, which competes with the server for the cores.
pub(crate) fn load_cpu(report: Report, usage: &Usage, count: u64) -> Report {
    report.number("load CPU, s/100k", "load_cpu_s_per_100k", usage.load.as_secs_f64() / count as f64 * 100_000.0)
}

/// Fails unless `text` is message `number` of [`sample::numbered`].
pub(crate) fn check_number(text: &[u8], number: u64) -> Result<(), LoadError> {
    if text == sample::numbered(number).as_bytes() {
        return Ok(());
    }
    let text = String::from_utf8_lossy(text);
    Err(LoadError::App(format!("a message is missing, doubled or changed: expected number {number}, got \"{text}\"")))
}

/// Adds the delays in an open-loop load to the report, so that they are not mistaken for the
/// server's.
pub(crate) fn sending_delays(report: Report, sending_delays: &Histogram) -> Report {
    let p50 = sending_delays.percentile_ms(50.0);
    let p99 = sending_delays.percentile_ms(99.0);
    report.detail("held_p99_ms", p99).note(format!(
        "The times include delays before sending: p50 {}, p99 {}, longest {} ms.",
        digits(p50),
        digits(p99),
        digits(milliseconds(sending_delays.max()))
    ))
}

pub(crate) fn beat(sessions: &mut [Session]) {
    sessions.iter_mut().for_each(Session::heartbeat);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_next_message_passes_the_check() {
        let passes = |text: &str| check_number(text.as_bytes(), 7).is_ok();
        assert_eq!([6, 7, 8].map(|number| passes(&sample::numbered(number))), [false, true, false]);
        assert!(!passes(&sample::numbered(7)[..100]));
    }
}

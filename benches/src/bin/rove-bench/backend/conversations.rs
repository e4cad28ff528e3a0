//! New conversations per second, while the number that the backend owns grows.

use std::ops::Range;

use futures::{StreamExt as _, stream};
use rove_benches::load::backend::Backend;
use rove_benches::load::error::io;
use rove_benches::load::{LoadError, Service};
use rove_benches::{Progress, Report, say};

/// Requests in flight for each node: enough to share syncs, and fewer than a connection's streams.
const AT_ONCE: usize = 32;
/// The conversations are created in steps. With a million, a step takes tens of seconds.
const STEPS: usize = 20;
/// The rides of each rider and each driver at the end.
const RIDES_OF_USER: usize = 200;

pub(super) async fn measure(service: &Service, owned: usize, report: Report) -> Result<Report, LoadError> {
    let mut backend = Backend::create(service).await?;
    let pairs = owned.div_ceil(RIDES_OF_USER);
    let step = owned.div_ceil(STEPS);
    each(service, "creating users", 0..2 * pairs, async |user| backend.put_user(user).await).await?;
    let mut rates = Vec::new();
    let mut usages = Vec::new();
    for from in (0..=STEPS).map(|number| number * step) {
        backend.reconnect(service).await?;
        let meter = service.meter()?;
        let ride = async |number: usize| {
            let rider = number % pairs;
            let driver = pairs + (number + number / pairs) % pairs;
            backend.put_conversation(number, &[rider, driver]).await.map(drop)
        };
        each(service, "creating conversations", from..from + step, ride).await?;
        let usage = meter.stop().map_err(io("measuring the servers"))?;
        let rate = step as f64 / usage.elapsed.as_secs_f64();
        say(format_args!("with {from} of {owned} conversations: {rate:.0} new ones a second"));
        rates.push(rate);
        usages.push(usage);
    }
    let [first, last] = [0, STEPS].map(|number| rates[number]);
    let cpu = [0, STEPS].map(|number| usages[number].cpu_per_100k(step as u64));
    Ok(report
        .number("conversations/s", "first_conversations_per_second", first)
        .number(format!("with {owned}"), "last_conversations_per_second", last)
        .number("ratio", "conversations_ratio", last / first)
        .number("ratio of CPU", "conversations_cpu_ratio", cpu[1] / cpu[0])
        .number("server memory, MB", "resident_mb", usages[STEPS].resident as f64 / 1e6)
        .detail("conversations_per_second", rates)
        .config("conversations", owned))
}

/// Makes a request for each number.
async fn each(
    service: &Service,
    what: &str,
    numbers: Range<usize>,
    request: impl AsyncFn(usize) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    let mut progress = Progress::new(what);
    let mut done = numbers.start;
    let end = numbers.end;
    let mut answers =
        stream::iter(numbers).map(|number| request(number)).buffer_unordered(AT_ONCE * service.nodes().len());
    while answers.next().await.transpose()?.is_some() {
        done += 1;
        progress.at(done, end);
    }
    Ok(())
}

//! The calls to a back end: webhooks, and the check before delivery.

use std::time::Instant;

use rove_benches::load::backend::{Backend, HANDLE};
use rove_benches::load::receiver::{Answer, Receiver};
use rove_benches::load::{LoadError, Service};
use rove_benches::{Histogram, Report, milliseconds};

use super::writers::Writers;
use super::{Args, sides};
use crate::run::{self, median};

/// The histogram of a node for the round trips of the check.
const ROUND_TRIP: &str = "rove_check_call_duration_seconds";

pub(super) async fn webhooks(
    service: &mut Service,
    receiver: &Receiver,
    args: &Args,
    report: Report,
) -> Result<Report, LoadError> {
    let backend = Backend::create(service).await?;
    service.admin(0, &["bot", "events", HANDLE, &receiver.url("events")]).await?;
    let mut writers = Writers::create(&backend, args.sessions).await?;
    drop(backend);
    let (rate, times) = (Some(args.rate), &args.times);
    let (posted, usage) =
        writers.post(service, "posting with webhooks", rate, times, |span| receiver.measure_in(span)).await?;
    receiver.wait_for(writers.posts()).await?;
    let live = receiver.received();

    receiver.set_answer(Answer::Fail);
    writers.post(service, "posting while the receiver fails", rate, times, |_| {}).await?;
    // A restart ends the pauses between retries, so that all partitions begin together.
    service
        .restart_after(|_| {
            receiver.set_answer(Answer::Hold);
            Ok(())
        })
        .await?;
    service.ready().await?;
    let (backlog, started) = (writers.posts() - live.messages, Instant::now());
    receiver.set_answer(Answer::Accept);
    receiver.wait_for(writers.posts()).await?;
    Ok(report
        .number("posts/s", "live_posts_per_second", posted.acknowledged as f64 / times.seconds as f64)
        .number("webhook events/s", "live_events_per_second", live.delays.count() as f64 / times.seconds as f64)
        .times("webhook after", "webhook", &live.delays)
        .number("backlog, events/s", "backlog_events_per_second", backlog as f64 / started.elapsed().as_secs_f64())
        .detail("backlog", backlog)
        .config("rate", args.rate)
        .others(usage.others))
}

pub(super) async fn check(
    service: &Service,
    receiver: &Receiver,
    args: &Args,
    report: Report,
) -> Result<Report, LoadError> {
    let mut writers = Writers::create(&Backend::create(service).await?, args.sessions).await?;
    let (url, mut all) = (receiver.url("check"), [Histogram::new(), Histogram::new()]);
    let (mut round_trips, mut added) = (Vec::new(), Vec::new());
    for round in 0..args.rounds {
        let (before, mut means) = (calls(service).await?, [0.0; 2]);
        for side in sides(round) {
            let (what, hook) = [("posting without the check", "off"), ("posting with the check", url.as_str())][side];
            service.admin(0, &["bot", "check", HANDLE, hook]).await?;
            run::at_rest(service).await?;
            let (posts, checks) = (writers.posts(), receiver.received().checks);
            let (outcome, _) = writers.post(service, what, Some(args.check_rate), &args.times, |_| {}).await?;
            if side == 1 && receiver.received().checks - checks < writers.posts() - posts {
                return Err(LoadError::Server("a post was acknowledged without a check".to_owned()));
            }
            means[side] = milliseconds(outcome.times.mean());
            all[side].add(&outcome.times);
        }
        let after = calls(service).await?;
        // Means can be subtracted, and percentiles cannot.
        let round_trip = 1e3 * (after.0 - before.0) / (after.1 - before.1);
        round_trips.push(round_trip);
        added.push(means[1] - means[0] - round_trip);
    }
    Ok(report
        .note(format!("What the check adds to its round trip, as a mean in each round: {added:.2?} ms."))
        .times("unchecked", "unchecked", &all[0])
        .times("checked", "checked", &all[1])
        .number("round trip, ms", "check_round_trip_ms", median(round_trips))
        .number("added, ms", "check_added_ms", median(added))
        .config("check_rate", args.check_rate))
}

/// Returns the seconds and the number of all round trips of the check.
async fn calls(service: &Service) -> Result<(f64, f64), LoadError> {
    let (mut seconds, mut count) = (0.0, 0.0);
    for node in 0..service.nodes().len() {
        let metrics = service.admin(node, &["metrics"]).await?;
        let read = |suffix: &str| {
            let value = metrics
                .lines()
                .find_map(|line| line.strip_prefix(ROUND_TRIP)?.strip_prefix(suffix)?.parse::<f64>().ok());
            value.ok_or_else(|| LoadError::Server(format!("the metrics lack {ROUND_TRIP}")))
        };
        seconds += read("_sum ")?;
        count += read("_count ")?;
    }
    Ok((seconds, count))
}

//! The webhooks of a backend, live and from a backlog.

use std::time::Instant;

use rove_benches::Report;
use rove_benches::load::backend::{Backend, HANDLE};
use rove_benches::load::receiver::{Answer, Receiver};
use rove_benches::load::{LoadError, Service};

use super::Args;
use super::writers::Writers;

pub(super) async fn webhooks(
    service: &mut Service,
    receiver: &Receiver,
    args: &Args,
    report: Report,
) -> Result<Report, LoadError> {
    let backend = Backend::create(service).await?;
    service.admin(0, &["bot", "events", HANDLE, &receiver.url()]).await?;
    let mut writers = Writers::create(&backend, args.sessions).await?;
    drop(backend);
    let rate = Some(args.rate);
    let times = &args.times;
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
    let backlog = writers.posts() - live.messages;
    let started = Instant::now();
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

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::FutureExt as _;
use rove_push::{Counters, Excerpt, Job, Limits, Sender, Service, SubmitError, Target, Verdict, Wanted};
use rove_push_fakes::{Fault, Fcm, Http, WebPush, Webhook};
use tokio::sync::mpsc;

use crate::web_push::target;
use crate::{hasty, message, push, start};

fn counters(sender: &Sender, service: Service) -> &Counters {
    sender.counters().find(|(found, _)| *found == service).unwrap().1
}

fn busy() -> Fault {
    Fault::Status(503, None, String::new())
}

#[tokio::test]
async fn a_busy_service_is_retried_until_the_time_limit() {
    let service = WebPush::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    let limits = Limits { give_up: Duration::from_secs(20), ..hasty() };
    let sender = start(&[service.section(dir.path())], &limits);
    let target = target(&service.subscribe());
    for _ in 0..3 {
        service.server.next(busy());
    }
    assert_eq!(push(&sender, &target, message()).await, Verdict::Delivered);
    // The service requests a longer delay than the time limit allows.
    service.server.next(Fault::Status(429, Some("21".to_owned()), String::new()));
    assert!(matches!(push(&sender, &target, message()).await, Verdict::GivenUp(reason) if reason.contains("429")));

    let counters = counters(&sender, Service::WebPush);
    let read = |counter: &std::sync::atomic::AtomicU64| counter.load(Ordering::Relaxed);
    assert_eq!((read(&counters.submitted), read(&counters.delivered)), (2, 1));
    assert_eq!((read(&counters.retried), read(&counters.given_up)), (3, 1));
    assert_eq!(counters.times.iter().map(read).sum::<u64>(), 5);
}

#[tokio::test]
async fn a_message_that_was_read_is_not_retried() {
    let service = WebPush::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    service.server.next(busy());
    service.server.next(busy());
    let asked = Arc::new(AtomicUsize::new(0));
    let (done, mut ended) = mpsc::unbounded_channel();
    let hook = asked.clone();
    let job = Job::new(target(&service.subscribe()), message())
        .wanted(move || {
            std::future::ready(if hook.fetch_add(1, Ordering::SeqCst) < 2 { Wanted::Yes } else { Wanted::No }).boxed()
        })
        .done(move |verdict| done.send(verdict).unwrap());
    sender.submit(job).unwrap();
    assert_eq!(ended.recv().await, Some(Verdict::Unwanted));
    assert_eq!((asked.load(Ordering::SeqCst), service.server.requests()), (3, 2));
    assert_eq!(ended.recv().await, None, "the result is reported once");
}

#[tokio::test]
async fn the_hook_can_withdraw_an_excerpt_and_keep_the_push() {
    let service = WebPush::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    for (wanted, has_text) in [(Wanted::Yes, true), (Wanted::WithoutExcerpt, false)] {
        let mut message = message();
        message.excerpt = Some(Excerpt::new("alice", "secret"));
        let job = Job::new(target(&service.subscribe()), message).wanted(move || std::future::ready(wanted).boxed());
        sender.submit(job).unwrap();
        assert_eq!(service.pushes.next().await.json()["body"] == "secret", has_text);
    }
}

#[tokio::test]
async fn a_silent_host_delays_no_other_host_or_service() {
    let silent = WebPush::start(Http::Any).await;
    let good = WebPush::start(Http::Any).await;
    let fcm = Fcm::start().await;
    let dir = tempfile::tempdir().unwrap();
    // One section for both services of WebPush: it trusts both certificates and allows both ports.
    let section = good.section(dir.path());
    let both = format!("{}{}", good.server.certificate(), silent.server.certificate());
    std::fs::write(dir.path().join("web-ca.pem"), both).unwrap();
    let ports = format!("ports = [{}, {}]", good.server.port(), silent.server.port());
    let section = section.replace(&format!("ports = [{}]", good.server.port()), &ports);
    let limits = Limits { requests: 6, host_requests: 4, ..hasty() };
    let sender = start(&[section, fcm.section(dir.path())], &limits);

    // Hosts are distinguished by name, not by port.
    let mut subscription = silent.subscribe();
    subscription.endpoint = subscription.endpoint.replace("127.0.0.1", "localhost");
    for _ in 0..100 {
        silent.server.next(Fault::Silence);
        sender.submit(Job::new(target(&subscription), message())).unwrap();
    }
    let target = target(&good.subscribe());
    for _ in 0..20 {
        assert_eq!(push(&sender, &target, message()).await, Verdict::Delivered);
    }
    assert_eq!(push(&sender, &Target::fcm(&fcm.register()).unwrap(), message()).await, Verdict::Delivered);
    assert!(silent.server.requests() <= 4);
    assert_eq!(counters(&sender, Service::WebPush).queued.load(Ordering::Relaxed), 100);
}

#[tokio::test]
async fn a_full_queue_rejects_jobs_and_a_stop_ends_every_job() {
    let receiver = Webhook::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[receiver.section(dir.path())], &Limits { queue: 10, ..hasty() });
    let target = Target::webhook(&receiver.url(), receiver.secret()).unwrap();
    let (done, mut ended) = mpsc::unbounded_channel();
    let job = || {
        let done = done.clone();
        Job::new(target.clone(), message()).done(move |verdict| done.send(verdict).unwrap())
    };
    for _ in 0..10 {
        receiver.server.next(Fault::Silence);
        sender.submit(job()).unwrap();
    }
    assert_eq!(sender.submit(job()), Err(SubmitError::Full(Service::Webhook)));
    let fcm = Job::new(Target::fcm("token").unwrap(), message());
    assert_eq!(sender.submit(fcm), Err(SubmitError::NotConfigured(Service::Fcm)));
    sender.stop().await;
    assert_eq!(sender.submit(job()), Err(SubmitError::Stopped));
    let mut verdicts = Vec::new();
    while let Ok(verdict) = ended.try_recv() {
        verdicts.push(verdict);
    }
    assert_eq!(verdicts, vec![Verdict::Unfinished; 10]);
    let counters = counters(&sender, Service::Webhook);
    assert_eq!(counters.unfinished.load(Ordering::Relaxed), 10);
}

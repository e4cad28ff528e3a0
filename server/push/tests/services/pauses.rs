use std::time::Duration;

use rove_push::{Environment, Job, Limits, Message, Outcome, Scope, Sender, Target, Verdict};
use rove_push_fakes::{Apns, Fault, Fcm, Http, WebPush};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use crate::{hasty, message, push, start, web_push};

fn refusal(status: u16, after: &str, body: &Value) -> Fault {
    Fault::Status(status, Some(after.to_owned()), body.to_string())
}

/// Returns the scope of the pause that a refusal of the first target causes. The pause is longer
/// than a job may wait, so each job that it covers ends at once.
async fn scope(sender: &Sender, [own, other]: &[Target; 2]) -> Scope {
    for _ in 0..3 {
        assert!(matches!(push(sender, own, message()).await, Verdict::GivenUp(_)));
    }
    if push(sender, other, message()).await == Verdict::Delivered { Scope::Address } else { Scope::Service }
}

#[tokio::test]
async fn web_push_pauses_only_the_address() {
    let service = WebPush::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    for (status, after) in [(429, "600"), (503, "600"), (429, "Fri, 31 Dec 2100 23:59:59 GMT")] {
        let sender = start(&[service.section(dir.path())], &hasty());
        let before = service.server.requests();
        service.server.next(refusal(status, after, &Value::Null));
        let targets = [(); 2].map(|()| web_push::target(&service.subscribe()));
        assert_eq!(scope(&sender, &targets).await, Scope::Address);
        assert_eq!(service.server.requests() - before, 2);
    }
}

#[tokio::test]
async fn apns_pauses_all_devices_only_for_the_provider_token() {
    for (status, reason, expected) in [
        (429, "TooManyRequests", Scope::Address),
        (503, "ServiceUnavailable", Scope::Address),
        (429, "TooManyProviderTokenUpdates", Scope::Service),
    ] {
        // One service would refuse the provider token of a second sender.
        let service = Apns::start().await;
        let dir = tempfile::tempdir().unwrap();
        let target = |()| Target::apns(&service.register(), service.topic(), Environment::Production).unwrap();
        let sender = start(&[service.section(dir.path())], &hasty());
        service.server.next(refusal(status, "600", &json!({ "reason": reason })));
        assert_eq!(scope(&sender, &[(); 2].map(target)).await, expected, "{reason}");
    }
}

#[tokio::test]
async fn apns_gets_a_push_again_on_a_new_connection_if_the_old_one_was_at_fault() {
    let service = Apns::start().await;
    let dir = tempfile::tempdir().unwrap();
    let target = Target::apns(&service.register(), service.topic(), Environment::Production).unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    assert_eq!(push(&sender, &target, message()).await, Verdict::Delivered);
    for (status, reason) in [(400, "IdleTimeout"), (403, "UnrelatedKeyIdInToken"), (503, "Shutdown")] {
        let before = service.server.connections();
        service.server.next(Fault::Status(status, None, json!({ "reason": reason }).to_string()));
        assert_eq!(push(&sender, &target, message()).await, Verdict::Delivered, "{reason}");
        assert_eq!(service.server.connections() - before, 1, "{reason}");
    }
}

#[tokio::test]
async fn fcm_pauses_all_devices_only_for_the_project() {
    let service = Fcm::start().await;
    let dir = tempfile::tempdir().unwrap();
    let targets = [(); 2].map(|()| Target::fcm(&service.register()).unwrap());
    for (status, detail, expected) in [
        (429, json!({ "errorCode": "QUOTA_EXCEEDED" }), Scope::Address),
        (503, json!({ "errorCode": "UNAVAILABLE" }), Scope::Address),
        (429, json!({ "reason": "RATE_LIMIT_EXCEEDED" }), Scope::Service),
    ] {
        let sender = start(&[service.section(dir.path())], &hasty());
        assert_eq!(push(&sender, &targets[0], message()).await, Verdict::Delivered);
        service.server.next(refusal(status, "600", &json!({ "error": { "details": [detail] } })));
        assert_eq!(scope(&sender, &targets).await, expected, "{detail}");
    }
    // The first request of a sender is for the access token.
    let sender = start(&[service.section(dir.path())], &hasty());
    service.server.next(refusal(429, "600", &Value::Null));
    assert_eq!(scope(&sender, &targets).await, Scope::Service);

    assert_eq!(sender.attempt(&targets[0], &message()).await, Ok(Outcome::Delivered), "an operator's test is sent");
    service.server.next(Fault::Status(429, None, String::new()));
    let outcome = sender.attempt(&targets[0], &message()).await.unwrap();
    assert!(matches!(outcome, Outcome::Pause { after: Some(after), .. } if after.as_secs() == 60), "{outcome:?}");
}

#[tokio::test]
async fn after_a_pause_only_the_newest_push_of_each_conversation_arrives() {
    let service = WebPush::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    let limits = Limits { requests: 1, first_retry: Duration::from_millis(50), ..hasty() };
    let sender = start(&[service.section(dir.path())], &limits);
    let target = web_push::target(&service.subscribe());
    service.server.next(Fault::Status(429, None, String::new()));
    let (done, mut ended) = mpsc::unbounded_channel();
    for number in 0..10 {
        let mut message = Message::new([number; 16], number.into()).unwrap();
        message.collapse = Some(vec![number % 2]);
        let done = done.clone();
        let job = Job::new(target.clone(), message).done(move |verdict| done.send((number, verdict)).unwrap());
        sender.submit(job).unwrap();
    }
    for _ in 0..10 {
        let (number, verdict) = ended.recv().await.unwrap();
        assert_eq!(verdict, if number < 8 { Verdict::Replaced } else { Verdict::Delivered }, "{number}");
    }
    assert_eq!((service.server.requests(), service.pushes.len()), (3, 2));
}

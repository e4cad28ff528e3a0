use std::time::Duration;

use rove_push::{Excerpt, MAX_CONTENT, Message, Target, Urgency, Verdict};
use rove_push_fakes::{Fault, Http, Subscription, WebPush};
use serde_json::json;

use crate::{hasty, message, push, reason, start};

pub(crate) fn target(subscription: &Subscription) -> Target {
    Target::web_push(&subscription.endpoint, &subscription.p256dh, &subscription.auth).unwrap()
}

#[tokio::test]
async fn a_browser_decrypts_messages_over_both_versions_of_http() {
    for http in [Http::Any, Http::One] {
        let service = WebPush::start(http).await;
        let dir = tempfile::tempdir().unwrap();
        let sender = start(&[service.section(dir.path())], &hasty());
        let subscription = service.subscribe();
        let mut message = message();
        message.collapse = Some(b"c1".to_vec());
        message.urgency = Urgency::High;
        message.ttl = Duration::from_secs(600);
        message.badge = Some(3);
        for _ in 0..2 {
            assert_eq!(push(&sender, &target(&subscription), message.clone()).await, Verdict::Delivered);
        }
        let first = service.pushes.next().await;
        let second = service.pushes.next().await;
        assert_eq!(first.endpoint, subscription.endpoint);
        assert_eq!((first.ttl, first.urgency.as_deref()), (600, Some("high")));
        assert!(first.topic.is_some() && first.topic == second.topic);
        assert_eq!(first.json(), json!({ "content": { "conversation": "c1", "seq": 42 }, "sound": true, "badge": 3 }));
        // HTTP/2 uses one connection for all requests.
        assert_eq!(service.server.connections(), if http == Http::Any { 1 } else { 2 });
        sender.stop().await;
    }
}

#[tokio::test]
async fn the_largest_message_fits_without_its_excerpt() {
    let service = WebPush::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    let target = target(&service.subscribe());
    let mut message = Message::new([1; 16], "x".repeat(MAX_CONTENT - 2).into()).unwrap();
    message.excerpt = Some(Excerpt::new("Ann", "Hello"));
    assert_eq!(push(&sender, &target, message.clone()).await, Verdict::Delivered);
    assert_eq!(service.pushes.next().await.json()["body"], "Hello");
    message.excerpt = Some(Excerpt::new("Ann", &"\n".repeat(500)));
    assert_eq!(push(&sender, &target, message).await, Verdict::Delivered);
    assert_eq!(service.pushes.next().await.json()["body"], json!(null));
}

#[tokio::test]
async fn a_target_is_gone_only_if_its_subscription_has_ended() {
    let service = WebPush::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    let subscription = service.subscribe();
    service.server.next(Fault::Status(413, None, "too large".to_owned()));
    assert!(reason(push(&sender, &target(&subscription), message()).await).contains("413"));
    service.unsubscribe(&subscription);
    assert_eq!(push(&sender, &target(&subscription), message()).await, Verdict::Gone);
    service.server.next(Fault::Status(404, None, String::new()));
    assert_eq!(push(&sender, &target(&subscription), message()).await, Verdict::Gone);
}

#[tokio::test]
async fn apples_refusal_of_the_token_names_the_contact() {
    let service = WebPush::start(Http::Any).await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    service.server.next(Fault::Status(403, None, r#"{"reason":"BadJwtToken"}"#.to_owned()));
    assert!(reason(push(&sender, &target(&service.subscribe()), message()).await).contains("push.web.contact"));
}

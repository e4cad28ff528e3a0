use std::time::Duration;

use rove_push::{Environment, Excerpt, MAX_CONTENT, Message, Outcome, Target, Urgency, Verdict};
use rove_push_fakes::{Apns, Fault};
use serde_json::json;

use crate::{hasty, message, push, reason, start};

fn target(service: &Apns, token: &str) -> Target {
    Target::apns(token, service.topic(), Environment::Production).unwrap()
}

#[tokio::test]
async fn the_app_can_replace_the_text_of_a_notification() {
    let service = Apns::start().await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    let token = service.register();
    let mut message = message();
    message.collapse = Some(b"c1".to_vec());
    message.urgency = Urgency::High;
    message.badge = Some(3);
    assert_eq!(push(&sender, &target(&service, &token), message.clone()).await, Verdict::Delivered);
    let first = service.pushes.next().await;
    assert_eq!((first.token, first.priority), (token.clone(), 10));
    assert!(first.expiration > 0 && first.collapse_id.is_some());
    assert_eq!(first.id.as_deref(), Some("07070707-0707-0707-0707-070707070707"));
    let aps = json!({ "alert": { "body": "New message" }, "mutable-content": 1, "sound": "default", "badge": 3 });
    assert_eq!(first.payload, json!({ "aps": aps, "content": { "conversation": "c1", "seq": 42 } }));

    // A repeated push is silent, replaces the first one, and has the excerpt that the operator
    // allows.
    message.sound = false;
    message.ttl = Duration::ZERO;
    message.excerpt = Some(Excerpt::new("Ann", "Hello"));
    assert_eq!(push(&sender, &target(&service, &token), message).await, Verdict::Delivered);
    let second = service.pushes.next().await;
    assert_eq!((second.collapse_id, second.expiration), (first.collapse_id, 0));
    assert_eq!(second.payload["aps"]["alert"], json!({ "title": "Ann", "body": "Hello" }));
    assert_eq!(second.payload["aps"]["sound"], json!(null));
    assert_eq!(service.server.connections(), 1);
}

#[tokio::test]
async fn a_second_app_gets_pushes_only_if_more_topics_names_it() {
    let service = Apns::start().await;
    let dir = tempfile::tempdir().unwrap();
    for (more, is_delivered) in [(service.topic(), true), ("org.example.third", false)] {
        let topics = format!("'org.example.first'\nmore_topics = ['{more}']");
        let section = service.section(dir.path()).replace(&format!("{:?}", service.topic()), &topics);
        let verdict = push(&start(&[section], &hasty()), &target(&service, &service.register()), message()).await;
        assert_eq!(verdict == Verdict::Delivered, is_delivered, "{verdict:?}");
    }
}

#[tokio::test]
async fn a_later_push_of_a_conversation_does_not_replace_an_earlier_one() {
    let service = Apns::start().await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    let target = target(&service, &service.register());
    for id in [1, 2] {
        let mut message = Message::new([id; 16], json!({})).unwrap();
        message.collapse = Some(b"c1".to_vec());
        assert_eq!(push(&sender, &target, message).await, Verdict::Delivered);
    }
    assert_ne!(service.pushes.next().await.collapse_id, service.pushes.next().await.collapse_id);
}

#[tokio::test]
async fn a_token_or_a_key_of_the_wrong_environment_gets_advice() {
    let service = Apns::start().await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    let outcome = sender.attempt(&target(&service, "00ff"), &message()).await.unwrap();
    assert!(matches!(&outcome, Outcome::Unknown(why) if why.contains("push.apns.sandbox")), "{outcome:?}");
    for name in ["BadEnvironmentKeyInToken", "BadEnvironmentKeyIdInToken"] {
        service.server.next(Fault::Status(403, None, json!({ "reason": name }).to_string()));
        let why = reason(push(&sender, &target(&service, &service.register()), message()).await);
        assert!(why.contains(name) && why.contains("Sandbox & Production"), "{why}");
    }
}

#[tokio::test]
async fn the_largest_message_fits_without_its_excerpt() {
    let service = Apns::start().await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    let mut message = Message::new([1; 16], "x".repeat(MAX_CONTENT - 2).into()).unwrap();
    message.excerpt = Some(Excerpt::new(&"\n".repeat(500), &"\n".repeat(500)));
    let target = target(&service, &service.register());
    assert_eq!(push(&sender, &target, message).await, Verdict::Delivered);
    assert_eq!(service.pushes.next().await.payload["aps"]["alert"]["body"], "New message");
}

#[tokio::test]
async fn only_registrations_that_ended_are_gone() {
    let service = Apns::start().await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    let token = service.register();
    service.unregister(&token);
    assert_eq!(push(&sender, &target(&service, &token), message()).await, Verdict::Gone);
    assert_eq!(push(&sender, &target(&service, "00ff"), message()).await, Verdict::Gone);
    let token = service.register();
    service.server.next(Fault::Status(400, None, r#"{"reason":"DeviceTokenNotForTopic"}"#.to_owned()));
    assert!(reason(push(&sender, &target(&service, &token), message()).await).contains("DeviceTokenNotForTopic"));

    let other_app = Target::apns(&token, "org.example.other", Environment::Production).unwrap();
    assert!(sender.accepts(&other_app).unwrap_err().contains("org.example.chat only"));
    assert!(reason(push(&sender, &other_app, message()).await).contains("org.example.chat only"));
    let from_xcode = Target::apns(&token, service.topic(), Environment::Sandbox).unwrap();
    assert!(sender.accepts(&from_xcode).unwrap_err().contains("Xcode"));
}

#[tokio::test]
async fn the_connection_is_reopened_after_a_goodbye_or_a_hangup() {
    let service = Apns::start().await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    let target = target(&service, &service.register());
    service.server.next(Fault::Goodbye);
    assert_eq!(push(&sender, &target, message()).await, Verdict::Delivered);
    assert_eq!(push(&sender, &target, message()).await, Verdict::Delivered);
    service.server.next(Fault::Hangup);
    assert_eq!(push(&sender, &target, message()).await, Verdict::Delivered);
    assert_eq!(service.pushes.len(), 3);
    assert_eq!(service.server.connections(), 3);
}

#[tokio::test]
async fn a_burst_respects_the_one_stream_of_a_new_connection() {
    let service = Apns::start().await;
    let dir = tempfile::tempdir().unwrap();
    let sender = start(&[service.section(dir.path())], &hasty());
    let target = target(&service, &service.register());
    let message = message();
    let outcomes = futures::future::join_all((0..32).map(|_| sender.attempt(&target, &message))).await;
    assert_eq!(outcomes, vec![Ok(Outcome::Delivered); 32]);
    assert_eq!(service.server.connections(), 1);
}

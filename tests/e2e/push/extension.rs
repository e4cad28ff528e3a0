//! A phone handles a push while its app is in the background.

use std::time::Duration;

use http::Method;
use rove_client::{NotificationAccess, NotificationSource, PushRegistration, PushTarget, read_notification};
use rove_tests::http3;
use rove_tests::people::alice_and_bob;
use rove_tests::person::notification;
use rove_tests::talk::{say, texts, wait_for_events};
use serde_json::{Value, json};

use super::world::World;

#[tokio::test(flavor = "multi_thread")]
async fn an_extension_reads_a_notification_while_the_app_sleeps() {
    let world = World::start("").await;
    let (alice, bob, id) = alice_and_bob(&world.server).await;
    let target =
        PushTarget::Webhook { url: format!("{}/bob", world.hook.server.url()), secret: world.hook.secret().into() };
    let registration = PushRegistration { target, preview: false, quiet: None };
    let access: NotificationAccess = bob.register_push(registration).await.unwrap();
    bob.set_foreground(false);
    // The server handles the app's state before this request. So it is known when the response
    // arrives.
    bob.create_direct("alice").await.unwrap();
    let at_alice = alice.open_conversation(id).await.unwrap();
    say(&at_alice, "Lunch?").await;
    let (_, pushed) = world.pushed().await;

    let dir = tempfile::tempdir().unwrap();
    let access = access.to_string().parse().unwrap();
    let payload = pushed.to_string();
    let read = || read_notification(&access, payload.as_bytes(), dir.path(), Duration::from_secs(20));
    let notification = read().await.unwrap();
    assert_eq!(
        (notification.conversation, notification.source, notification.badge),
        (id, NotificationSource::Server, Some(1))
    );
    assert_eq!((notification.messages[0].from.as_str(), notification.messages[0].text.as_str()), ("alice", "Lunch?"));
    assert!(read().await.unwrap().messages.is_empty(), "each message is shown once");

    bob.set_foreground(true);
    let at_bob = bob.open_conversation(id).await.unwrap();
    wait_for_events(&at_bob, say(&at_bob, "Yes!").await).await;
    assert_eq!(texts(&at_bob).await, ["Lunch?", "Yes!"]);
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn a_phone_registers_after_its_log_in_and_reads_pushes_until_its_log_out() {
    let world = World::start("").await;
    let dir = tempfile::tempdir().unwrap();
    let chain = std::sync::Arc::default();
    let [phone, extension] = [(); 2].map(|()| crate::phone::phone(dir.path(), Some(&chain)));
    let target =
        PushTarget::Webhook { url: format!("{}/bob", world.hook.server.url()), secret: world.hook.secret().into() };
    let (alice, _) = world.with_phone("alice").await;
    phone.set_push(PushRegistration { target, preview: false, quiet: None });
    let bob = phone.sign_up(&world.server.address(), "bob", rove_tests::people::PASSWORD, None).await.unwrap();
    phone.asleep().await;
    assert!(phone.push_failure().is_none());

    let mut at_alice = alice.connect(&world.server).await;
    let id = at_alice.group(1, "Lunch", &[bob.account()]).await;
    at_alice.say(id, "At noon?", &[]).await;
    let payload = world.pushed().await.1.to_string();
    let read = || extension.read_push(payload.as_bytes(), Duration::from_secs(20));
    let notification = read().await.unwrap();
    assert_eq!((notification.conversation, notification.source), (id, NotificationSource::Server));
    phone.log_out().await.unwrap();
    assert!(matches!(read().await, Err(rove_client::Error::NotLoggedIn)));
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_9_2_a_reader_token_only_reads_notifications() {
    let world = World::start("").await;
    let (bob, reader) = world.with_phone("bob").await;
    let (alice, _) = world.with_phone("alice").await;
    let mut at_alice = alice.connect(&world.server).await;
    let id = at_alice.group(1, "", &[bob.account()]).await;
    let content = json!({ "conversation": id.to_string() });
    let status = async |reader: &str| notification(&world.server, reader, &content).await.0;
    assert_eq!(status(&reader).await, 200);
    assert_eq!(status(&bob.token).await, 401, "an access token is not a reader token");
    for path in ["/v1/devices", "/v1/notifications"] {
        let (status, _) = http3::call(&world.server, Method::GET, path, &reader, None).await;
        assert_eq!(status, 401, "{path}");
    }
    let newer = bob.register(&world.server, &json!({ "target": world.target("elsewhere") })).await;
    assert_eq!((status(&reader).await, status(&newer).await), (401, 200));
    let again = bob.register(&world.server, &json!({ "target": world.target("bob") })).await;
    assert_eq!((status(&reader).await, status(&again).await), (401, 200), "an invalidated token stays invalid");
    let newer = bob.register(&world.server, &json!({ "target": world.target("elsewhere") })).await;
    let (ended, _) = http3::call(&world.server, Method::DELETE, "/v1/push", &bob.token, None::<&Value>).await;
    assert_eq!((ended, status(&newer).await), (204, 401));
}

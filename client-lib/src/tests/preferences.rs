//! Notification preferences, and registration for push notifications.

use rove_protocol::message::Notify;
use rove_protocol::registry::{NotifyLevel, PushService};

use super::*;
use crate::{Filter, NotifyPreference, PushRegistration, PushTarget};

const MUTED: Notify = Notify { level: NotifyLevel::Muted, until_ms: 0 };
const MENTIONS: Notify = Notify { level: NotifyLevel::Mentions, until_ms: 0 };

fn preference(client: &Client) -> NotifyPreference {
    client.conversation_list()[0].notify
}

/// Waits until the list shows this preference.
async fn prefers(client: &Client, level: NotifyLevel, unsent: bool) {
    let mut conversations = client.conversations(Filter::All);
    soon(async {
        while (preference(client).level, preference(client).unsent) != (level, unsent) {
            conversations.next().await.unwrap();
        }
    })
    .await;
}

fn set(fake: &Fake) -> Vec<Notify> {
    fake.world.lock().own.set.clone()
}

/// Returns a client that knows the conversation and is offline.
async fn offline(fake: &Fake, folder: &Folder) -> Client {
    let client = logged_in(&fake.address, folder.options());
    soon(client.synced()).await.unwrap();
    client.close().await;
    fake.world.lock().reject_hello = Some(ErrorCode::Busy);
    folder.open().await
}

#[tokio::test]
async fn muting_and_unmuting_apply_at_once_and_reach_the_server() {
    let fake = Fake::start();
    let client = in_memory(&fake.address).await;
    soon(client.synced()).await.unwrap();
    client.set_notify(ROOM, NotifyLevel::Muted, None).await.unwrap();
    assert_eq!(preference(&client).level, NotifyLevel::Muted);
    prefers(&client, NotifyLevel::Muted, false).await;
    client.set_notify(ROOM, NotifyLevel::Muted, Some(1)).await.unwrap();
    // This time is in 1970, so the setting has ended.
    prefers(&client, NotifyLevel::Default, false).await;
    client.set_notify(ROOM, NotifyLevel::Default, None).await.unwrap();
    prefers(&client, NotifyLevel::Default, false).await;
    assert_eq!(set(&fake), [MUTED, Notify { until_ms: 1, ..MUTED }, Notify::default()]);
    let nowhere = rove_protocol::ids::ConversationId([9; 16]);
    assert!(matches!(client.set_notify(nowhere, NotifyLevel::Muted, None).await, Err(Error::NotFound(_))));
}

#[tokio::test]
async fn a_setting_of_another_device_is_shown() {
    let fake = Fake::start();
    let client = in_memory(&fake.address).await;
    soon(client.synced()).await.unwrap();
    fake.world.lock().own.notify = MENTIONS;
    fake.send_line();
    prefers(&client, NotifyLevel::Mentions, false).await;
}

#[tokio::test]
async fn an_offline_setting_is_sent_after_a_restart() {
    let fake = Fake::start();
    let folder = Folder::new();
    let client = offline(&fake, &folder).await;
    client.set_notify(ROOM, NotifyLevel::Muted, None).await.unwrap();
    assert!(preference(&client).unsent);
    client.close().await;
    fake.world.lock().reject_hello = None;
    let client = folder.open().await;
    prefers(&client, NotifyLevel::Muted, false).await;
    assert_eq!(set(&fake), [MUTED]);
    client.close().await;
}

#[tokio::test]
async fn a_setting_made_offline_gives_way_to_a_change_by_another_device() {
    let fake = Fake::start();
    let folder = Folder::new();
    let client = offline(&fake, &folder).await;
    client.set_notify(ROOM, NotifyLevel::Muted, None).await.unwrap();
    {
        let mut world = fake.world.lock();
        world.own.notify = MENTIONS;
        world.reject_hello = None;
    }
    prefers(&client, NotifyLevel::Mentions, false).await;
    assert_eq!(set(&fake), []);
    client.close().await;
}

#[tokio::test]
async fn a_preference_is_kept_until_the_server_supports_it() {
    let fake = Fake::start();
    let folder = Folder::new();
    fake.world.lock().own.is_refusing = true;
    let client = logged_in(&fake.address, folder.options());
    soon(client.synced()).await.unwrap();
    client.set_notify(ROOM, NotifyLevel::Muted, None).await.unwrap();
    let registration = PushRegistration { target: fcm(), preview: false, quiet: None };
    let refused = soon(client.register_push(registration)).await;
    assert!(matches!(refused, Err(Error::Server { code: ErrorCode::Unsupported, .. })), "{refused:?}");
    post_all(&room(&client).await, 1, 3).await;
    assert_eq!(client.stats().reconnects, 0);
    assert_eq!((preference(&client).level, preference(&client).unsent), (NotifyLevel::Muted, true));
    fake.world.lock().own.is_refusing = false;
    fake.hang_up();
    prefers(&client, NotifyLevel::Muted, false).await;
    assert_eq!(set(&fake), [MUTED]);
    client.close().await;
}

fn fcm() -> PushTarget {
    PushTarget::Fcm { token: "phone".to_owned() }
}

#[tokio::test]
async fn registering_for_push_returns_the_notification_access() {
    let fake = Fake::start();
    let other = std::net::SocketAddr::from(([127, 0, 0, 1], 9));
    fake.world.lock().others = vec![other];
    let client = in_memory(&fake.address).await;
    let registration = PushRegistration { target: fcm(), preview: true, quiet: Some((1_320, 420)) };
    let access = soon(client.register_push(registration.clone())).await.unwrap();
    let cluster = ServerAddress { others: vec![other.to_string()], ..fake.address.clone() };
    assert_eq!(access, crate::NotificationAccess::new(cluster, "reader".to_owned()));
    let pushed = |fake: &Fake| fake.world.lock().own.push.clone().unwrap();
    let push = pushed(&fake);
    assert_eq!((push.service, push.address.as_str(), push.preview), (PushService::Fcm, "phone", true));
    soon(client.unregister_push()).await.unwrap();
    assert_eq!(pushed(&fake).service, PushService::None);
    let wrong = PushRegistration { quiet: Some((0, 1_440)), ..registration };
    assert!(matches!(client.register_push(wrong).await, Err(Error::InvalidArgument(_))));
}

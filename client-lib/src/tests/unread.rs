//! Unread counts.

use rove_protocol::ids::{AccountId, MessageId};
use rove_protocol::message::AccountRef;
use rove_protocol::registry::EventKind;

use super::*;

const BOB: AccountId = AccountId(2);

fn unread(client: &Client) -> u64 {
    client.conversation_list()[0].unread
}

#[tokio::test]
async fn only_messages_of_others_are_unread_also_offline_and_after_a_restart() {
    let fake = Fake::start();
    for (author, kind) in [
        (BOB, EventKind::Created),
        (BOB, EventKind::Message),
        // Posted by another device of the account.
        (ALICE.0, EventKind::Message),
        (BOB, EventKind::MembersChanged),
        (BOB, EventKind::Message),
    ] {
        fake.world.lock().append(author, kind);
    }
    let folder = Folder::new();
    let client = logged_in(&fake.address, folder.options());
    soon(client.synced()).await.unwrap();
    assert_eq!(unread(&client), 2);
    wait_for_events(&room(&client).await, 5).await;
    assert_eq!(unread(&client), 2);
    client.close().await;

    fake.shut_down();
    let client = folder.open().await;
    assert_eq!(unread(&client), 2);
    room(&client).await.mark_read(Seq(3)).await.unwrap();
    assert_eq!(unread(&client), 1);
    client.close().await;
    let client = folder.open().await;
    assert_eq!(unread(&client), 1);
    client.close().await;
}

fn unread_and_mentions(client: &Client) -> (u64, u64) {
    let summary = client.conversation_list().remove(0);
    (summary.unread, summary.mentions)
}

#[tokio::test]
async fn the_servers_unread_count_is_shown_until_the_events_are_fetched() {
    let fake = Fake::start();
    {
        let mut world = fake.world.lock();
        // More than a page of events. The client does not load them to count.
        for seq in 1..=900 {
            world.append(BOB, if seq % 3 == 0 { EventKind::MembersChanged } else { EventKind::Message });
        }
        world.log[888 - 2].mentions = vec![AccountRef { account: ALICE.0 }].into();
    }
    let folder = Folder::new();
    let options = Options { initial_events: 50, ..folder.options() };
    let client = logged_in(&fake.address, options.clone());
    soon(client.synced()).await.unwrap();
    assert_eq!(unread_and_mentions(&client), (600, 1));
    client.close().await;
    fake.shut_down();
    let client = folder.open().await;
    assert_eq!(unread_and_mentions(&client), (600, 1), "offline too");
    client.close().await;

    fake.restart();
    let client = Client::open(options).await.unwrap();
    let room = soon(client.open_conversation(ROOM)).await.unwrap();
    wait_for_events(&room, 900).await;
    assert_eq!(unread_and_mentions(&client), (600, 1));
    room.mark_read(Seq(885)).await.unwrap();
    assert_eq!(unread_and_mentions(&client), (10, 1));
    soon(room.read_acknowledged()).await.unwrap();
    assert_eq!(fake.world.lock().read, Seq(885));
    room.mark_read(Seq(890)).await.unwrap();
    assert_eq!(unread_and_mentions(&client), (6, 0));
    client.close().await;
}

#[tokio::test]
async fn the_cursor_of_the_inbox_covers_what_another_device_has_read() {
    let fake = Fake::start();
    fake.world.lock().others_post("1");
    let folder = Folder::new();
    let client = logged_in(&fake.address, folder.options());
    soon(client.synced()).await.unwrap();
    client.close().await;
    {
        let mut world = fake.world.lock();
        world.read = Seq(1);
        world.own.changed = Some(MessageId(170));
    }
    let client = folder.open().await;
    soon(client.synced()).await.unwrap();
    assert_eq!((fake.world.lock().cursor, unread(&client)), (MessageId(100), 0));
    client.close().await;
    let client = folder.open().await;
    soon(client.synced()).await.unwrap();
    assert_eq!(fake.world.lock().cursor, MessageId(170), "the entry is sent once");
    client.close().await;
}

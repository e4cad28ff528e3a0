//! The last actions of an app before it closes a conversation or a client.

use super::*;
use crate::TimelineItem;

#[tokio::test]
async fn the_read_position_is_sent_after_the_conversation_is_closed() {
    let fake = Fake::start();
    let folder = Folder::new();
    fake.world.lock().others_post("one");
    let client = logged_in(&fake.address, folder.options());
    wait_for_events(&room(&client).await, 1).await;
    room(&client).await.mark_read(Seq(1)).await.unwrap();
    let acknowledged = async {
        while fake.world.lock().read < Seq(1) {
            tokio::task::yield_now().await;
        }
    };
    soon(acknowledged).await;
    client.close().await;
}

#[tokio::test]
async fn a_message_is_sent_before_the_client_closes() {
    let fake = Fake::start();
    let folder = Folder::new();
    let client = logged_in(&fake.address, folder.options());
    soon(client.connected()).await.unwrap();
    room(&client).await.post("build failed").await.unwrap();
    client.close().await;
    assert_eq!(fake.world.lock().log.len(), 1);
}

#[tokio::test]
async fn own_messages_are_changed_without_an_open_timeline() {
    let fake = Fake::start();
    let client = in_memory(&fake.address).await;
    let room = room(&client).await;
    let post = room.post("helo").await.unwrap();
    let item = post.item();
    _ = soon(post.outcome()).await.unwrap();
    wait_for_events(&room, 1).await;
    _ = soon(room.edit(item, "hello").await.unwrap().outcome()).await.unwrap();
    wait_for_events(&room, 2).await;
    let items = room.items(10).await.unwrap();
    assert_eq!(items.iter().filter_map(TimelineItem::text).collect::<Vec<_>>(), ["hello"]);
    assert!(matches!(room.mark_read(crate::LocalId(9)).await, Err(Error::NotFound(_))));
}

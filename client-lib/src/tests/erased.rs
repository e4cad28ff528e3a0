//! Deleted texts leave the files of a client that keeps running.

use super::*;

#[tokio::test]
async fn the_text_of_a_deleted_message_leaves_the_wal() {
    let fake = Fake::start();
    let folder = Folder::new();
    let client = logged_in(&fake.address, folder.options());
    let conversation = room(&client).await;
    let has_text = || {
        let read = |name: &String| std::fs::read(folder.0.path().join(name)).unwrap_or_default();
        files(folder.0.path()).iter().any(|name| read(name).windows(11).any(|text| text == b"Regrettable"))
    };
    let post = conversation.post("Regrettable").await.unwrap();
    let item = post.item();
    _ = soon(post.outcome()).await.unwrap();
    wait_for_events(&conversation, 1).await;
    assert!(conversation.items(1).await.is_ok() && has_text());
    _ = soon(conversation.delete(item).await.unwrap().outcome()).await.unwrap();
    soon(async {
        while has_text() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    })
    .await;
}

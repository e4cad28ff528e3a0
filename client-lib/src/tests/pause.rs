//! Pausing and resuming a client, as an app does when the system suspends it.

use super::*;

#[tokio::test]
async fn a_paused_client_releases_its_files_and_resumes() {
    let fake = Fake::start();
    let folder = Folder::new();
    let client = logged_in(&fake.address, folder.options());
    let room = room(&client).await;
    post_all(&room, 1, 3).await;
    soon(client.pause()).await.unwrap();
    soon(client.pause()).await.unwrap();
    assert_eq!(*client.state().borrow(), ConnectionState::Paused);

    // Another program may open the store in the meantime.
    let other = folder.open().await;
    assert!(matches!(soon(client.resume()).await, Err(Error::StoreLocked)));
    other.close().await;

    fake.world.lock().others_post("4");
    let late = tokio::spawn({
        let room = room.clone();
        async move { room.post("5").await.unwrap().outcome().await }
    });
    client.network_changed(None).unwrap();
    soon(client.resume()).await.unwrap();
    assert!(matches!(soon(late).await.unwrap().unwrap(), Outcome::Posted { seq: Seq(5), .. }));
    wait_for_events(&room, 5).await;
    assert_eq!(texts(&room).await, numbered(1, 5));
}

#[tokio::test]
async fn resuming_fails_if_another_client_has_used_the_store() {
    let fake = Fake::start();
    let folder = Folder::new();
    let client = logged_in(&fake.address, folder.options());
    soon(client.pause()).await.unwrap();
    let other = folder.open().await;
    post_all(&room(&other).await, 1, 1).await;
    other.close().await;
    assert!(matches!(soon(client.resume()).await, Err(Error::Store(_))));
    soon(client.close()).await;
    folder.open().await.close().await;
}

#[tokio::test]
async fn logging_out_a_paused_client_empties_the_store() {
    let folder = Folder::new();
    let no_server = ServerAddress::pinned("127.0.0.1", 1, vec![[0; 32]]);
    let client = logged_in(&no_server, folder.options());
    let other = client.clone();
    let room = room(&client).await;
    room.save_draft("secret").await.unwrap();
    client.pause().await.unwrap();
    assert!(!soon(client.log_out()).await.unwrap());
    // A screen may still have handles.
    assert!(soon(room.save_draft("more secrets")).await.is_err() && soon(other.resume()).await.is_err());
    assert!(matches!(Client::open(folder.options()).await, Err(Error::NotLoggedIn)));
    assert!(matches!(room.edit(Seq(1), "late").await, Err(Error::Closed(_))));
}

#[test]
fn a_network_change_may_be_reported_from_any_thread() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let no_server = ServerAddress::pinned("127.0.0.1", 1, vec![[0; 32]]);
    let client = runtime.block_on(async { logged_in(&no_server, Options::new(StoreLocation::Memory)) });
    client.network_changed(None).unwrap();
    client.set_foreground(true);
    runtime.block_on(client.close());
}

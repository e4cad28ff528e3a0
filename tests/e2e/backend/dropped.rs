//! Devices drop a group that the server has deleted.

use rove_client::ids::{ConversationId, Seq};
use rove_client::registry::{ErrorCode, Role};
use rove_client::{Attachment, Client, Content, CustomData, Delivery, Filter, PostOptions, StoreLocation, Wanted};
use rove_tests::files::containing;
use rove_tests::people::{open, sign_up, sign_up_with};
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, until, within_timeout};

/// In lower case, as the index of the search has it.
const SECRET: &str = "q7zx2kpw9vlm4rty";

fn delete(server: &Server, id: ConversationId) {
    let (code, _, error) = server.admin(&["group", "delete", &id.to_string(), "--yes"]);
    assert_eq!(code, Some(0), "{error}");
}

async fn unlisted(client: &Client, filter: Filter) {
    until("an empty list", async || client.conversation_list_of(filter).is_empty()).await;
}

fn count_files(path: &std::path::Path) -> usize {
    std::fs::read_dir(path).map_or(1, |all| all.map(|entry| count_files(&entry.unwrap().path())).sum())
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_8_9_4_a_group_leaves_the_disks_of_present_and_former_members() {
    let dir = tempfile::tempdir().unwrap();
    let devices = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let store = |name: &str| StoreLocation::File(devices.path().join(name));
    let device = async |name| sign_up_with(&server, name, store(name)).await;
    let (alice, away, former) = tokio::join!(device("alice"), device("away"), device("former"));
    let id = alice.create_group(SECRET, &[away.account(), former.account()]).await.unwrap();
    let chat = alice.open_conversation(id).await.unwrap();
    let files = count_files(devices.path());
    let data = CustomData::new("card".into(), format!("{SECRET:?}"));
    chat.set_data(Some(&data.json)).await.unwrap();
    let file = vec![Attachment::from_bytes(SECRET, "content")];
    _ = chat.send_files_data(file, SECRET, Some(&data), PostOptions::default()).await.unwrap().outcome().await.unwrap();
    let last = say(&chat, SECRET).await;
    for client in [&alice, &away, &former] {
        let chat = client.open_conversation(id).await.unwrap();
        wait_for_events(&chat, last).await;
        chat.read_file(Seq(last.0 - 1), 0, 0..7).await.unwrap();
        chat.save_draft(SECRET).await.unwrap();
        assert_eq!(client.search(Wanted::new(SECRET)).await.unwrap().len(), 2);
    }
    assert!(count_files(devices.path()) > files && containing(devices.path(), SECRET).len() >= 3);
    former.change_members(id, &[(former.account(), Role::None)]).await.unwrap();
    away.close().await;
    let mut feed = chat.timeline(50).await.unwrap();
    let mut items = Vec::new();
    feed.next().await.unwrap().into_iter().for_each(|change| change.apply(&mut items));

    delete(&server, id);
    while !items.is_empty() {
        within_timeout("no items", feed.next()).await.unwrap().into_iter().for_each(|change| change.apply(&mut items));
    }
    server.pause();
    let away = open(store("away")).await;
    let at_away = away.open_conversation(id).await.unwrap();
    at_away.post("unsent").await.unwrap();
    server.resume();
    until("no copy", async || containing(devices.path(), SECRET).is_empty()).await;
    until("no cached file", async || count_files(devices.path()) <= files).await;
    let [unsent] = &at_away.items(50).await.unwrap()[..] else { panic!("not one item") };
    assert_eq!((unsent.text(), unsent.delivery), (Some("unsent"), Delivery::Refused(ErrorCode::Forbidden)));
    at_away.cancel(unsent.id).await.unwrap();
    for client in [&alice, &away, &former] {
        unlisted(client, Filter::AnyStanding).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_8_9_4_an_encrypted_group_shows_deleted_messages_in_the_archive() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob) = tokio::join!(sign_up(&server, "alice"), sign_up(&server, "bob"));
    tokio::try_join!(alice.enable_encryption(), bob.enable_encryption()).unwrap();
    let id = alice.create_encrypted_group("Family", &[bob.account()]).await.unwrap();
    let chats = [alice.open_conversation(id).await.unwrap(), bob.open_conversation(id).await.unwrap()];
    let seq = say(&chats[0], SECRET).await;
    wait_for_events(&chats[1], seq).await;
    bob.pause().await.unwrap();
    say(&chats[0], "missed").await;
    delete(&server, id);
    bob.resume().await.unwrap();
    for chat in &chats {
        unlisted(chat.client(), Filter::All).await;
        let is_deleted = async || {
            chat.items(50).await.unwrap().iter().any(|item| item.seq == Some(seq) && item.content == Content::Deleted)
        };
        until("a deleted message", is_deleted).await;
        within_timeout("the end of the log", chat.client().decrypted()).await.unwrap();
        assert_eq!(chat.client().conversation_list_of(Filter::Archived)[0].title, "Family");
    }
}

//! Custom data, user ids and signals in the client library.

use rove_client::ids::Seq;
use rove_client::registry::ErrorCode;
use rove_client::{Client, Conversation, CustomData, Error, Outcome, PostHandle, PostOptions, StoreLocation};
use rove_protocol::limits;
use rove_tests::files::containing;
use rove_tests::people::{alice_and_bob, open, sign_up, sign_up_with};
use rove_tests::{Server, until, within_timeout};
use serde_json::{Value, json};

use super::{App, log_in};

fn card(word: &str) -> CustomData {
    CustomData::new("card".to_owned(), format!("[\n\"{word}\"]"))
}

async fn posted(post: Result<PostHandle, Error>) -> Seq {
    match within_timeout("the outcome", post.unwrap().outcome()).await.unwrap() {
        Outcome::Posted { seq, .. } => Ok(seq),
        Outcome::Refused(code) => Err(code),
    }
    .unwrap()
}

async fn has_cards(chat: &Conversation, words: &[&str]) {
    let expected = || words.iter().copied().map(card);
    until("the data", async || chat.items(50).await.unwrap().into_iter().filter_map(|item| item.data).eq(expected()))
        .await;
}

async fn exported(client: &Client) -> Vec<Value> {
    let mut all = Vec::new();
    let mut after = None;
    loop {
        let page = client.export(after.as_deref()).await.unwrap();
        let lines = page.lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        all.extend(lines.filter(|line| line["data_type"] == "card").map(|line| line["data"][0].clone()));
        after = page.next;
        if after.is_none() {
            return all;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn data_survives_a_restart_is_sealed_and_leaves_with_its_text() {
    for is_encrypted in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let devices = tempfile::tempdir().unwrap();
        let mut server = Server::start(dir.path());
        let options = PostOptions::default();
        let store = |name| StoreLocation::File(devices.path().join(name));
        let alice = sign_up_with(&server, "alice", store("alice")).await;
        let bob = sign_up_with(&server, "bob", store("bob")).await;
        let id = alice.create_direct("bob").await.unwrap();
        let hers = alice.open_conversation(id).await.unwrap();
        if is_encrypted {
            alice.enable_encryption().await.unwrap();
            bob.enable_encryption().await.unwrap();
            hers.encrypt().await.unwrap();
        }
        let edited = posted(hers.post_data("a", Some(&card("jujube")), options).await).await;
        assert_eq!(containing(dir.path(), "jujube").is_empty(), is_encrypted);

        server.kill();
        hers.edit_data(edited, "a", Some(&card("lychee"))).await.unwrap();
        hers.edit(edited, "A").await.unwrap();
        let queued = hers.post_data("b", Some(&card("quince")), options).await.unwrap();
        hers.edit(queued.item(), "B").await.unwrap();
        alice.close().await;
        let alice = open(store("alice")).await;
        let hers = alice.open_conversation(id).await.unwrap();
        has_cards(&hers, &["lychee", "quince"]).await;
        server.restart();
        let his = bob.open_conversation(id).await.unwrap();
        has_cards(&his, &["lychee", "quince"]).await;

        let brief = PostOptions { expires_s: Some(1), ..options };
        posted(hers.post_data("c", Some(&card("medlar")), brief).await).await;
        let deleted = posted(hers.post_data("d", Some(&card("kumquat")), options).await).await;
        has_cards(&his, &["lychee", "quince", "kumquat"]).await;
        posted(hers.delete(deleted).await).await;
        for chat in [&hers, &his] {
            has_cards(chat, &["lychee", "quince"]).await;
        }
        until("the export", async || exported(&alice).await == ["lychee", "quince"]).await;
        let last = posted(hers.edit(edited, "AA").await).await;
        rove_tests::talk::wait_for_events(&his, last).await;
        has_cards(&his, &["lychee", "quince"]).await;
        alice.close().await;
        bob.close().await;
        let is_stored =
            ["lychee", "jujube", "medlar", "kumquat"].map(|word| !containing(devices.path(), word).is_empty());
        assert_eq!(is_stored, [true, false, false, false], "encrypted: {is_encrypted}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_longest_text_with_the_longest_data_arrives_or_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let hers = alice.open_conversation(id).await.unwrap();
    let word = "x".repeat(limits::DATA - card("").json.len());
    let post =
        async |text, word: &str| hers.post_data(&"y".repeat(text), Some(&card(word)), PostOptions::default()).await;
    posted(post(limits::BODY, &word).await).await;
    assert!(matches!(post(1, &format!("{word}x")).await, Err(Error::TooLong { limit: limits::DATA, .. })));
    assert!(matches!(post(1, "\"").await, Err(Error::InvalidArgument(_))));
    assert_eq!(hers.signal("at", "1").unwrap_err().code(), ErrorCode::Unsupported);

    let his = bob.open_conversation(id).await.unwrap();
    has_cards(&his, &[&word]).await;
    alice.enable_encryption().await.unwrap();
    bob.enable_encryption().await.unwrap();
    hers.encrypt().await.unwrap();
    // The type has 4 bytes, and the two lengths have 3.
    let room = limits::BODY - limits::DATA - 7;
    assert!(matches!(post(room + 1, &word).await, Err(Error::TooLong { limit: limits::BODY, .. })));
    posted(post(room, &word).await).await;
    has_cards(&his, &[&word, &word]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_knows_bots_user_ids_and_data_also_offline() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let app = App::create(&server, "rides");
    let store = || StoreLocation::File(dir.path().join("ria.db"));
    let ria = log_in(&server, &app.token(&server, "ria").await, store()).await.unwrap();
    app.must(&server, "PUT users/dev", json!({})).await;
    let ride = json!({ "data": 81, "members": { "ria": "member", "dev": "member" } });
    let id = app.must(&server, "PUT conversations/81", ride).await["id"].as_str().unwrap().parse().unwrap();
    let mut message = json!({ "text": "paid", "data_type": "receipt", "data": 12 });
    app.must(&server, "POST conversations/81/messages", message.clone()).await;
    message["as"] = "dev".into();
    app.must(&server, "POST conversations/81/messages", message).await;
    app.must(&server, "PUT conversations/81", json!({ "data": 82 })).await;

    let knows_all = async |chat: &Conversation| {
        let client = chat.client();
        let items = chat.items(2).await.unwrap();
        let authors = items.iter().map(|item| (item.is_from_bot, client.user_id(item.author)));
        authors.eq([(true, None), (false, Some("dev".to_owned()))])
            && items.iter().all(|item| item.data.as_ref().is_some_and(|data| data.json == "12"))
            && chat.summary().unwrap().settings.data() == Some("82")
    };
    let chat = ria.open_conversation(id).await.unwrap();
    until("the cards", async || knows_all(&chat).await).await;
    assert_eq!(chat.set_data(None).await.unwrap_err().code(), ErrorCode::Forbidden);
    ria.close().await;
    server.kill();
    let chat = open(store()).await.open_conversation(id).await.unwrap();
    assert!(knows_all(&chat).await && !chat.signal("at", "1").unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_reads_the_policy_and_its_errors_name_it() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_POLICY_LEAVE", "false").start();
    let alice = sign_up(&server, "alice").await;
    let bob = sign_up(&server, "bob").await;
    let id = alice.create_group("Crew", &[bob.account()]).await.unwrap();
    for (removed, is_policy) in [(bob.account(), true), (alice.account(), false)] {
        let error = bob.change_members(id, &[(removed, rove_client::registry::Role::None)]).await.unwrap_err();
        assert_eq!((error.code(), error.to_string().contains("policy")), (ErrorCode::Forbidden, is_policy));
    }
    assert!(bob.policy().await.is_some_and(|policy| !policy.leave && policy.edit_profile));
}

//! The Rust client as the device of a backend's user.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rove_client::{
    Client, Conversation, Error, Feed, Options, Outcome, Phone, PhoneSystem, Risk, SpanKind, StoreLocation, Unsent,
};
use rove_protocol::registry::ErrorCode;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Server, until, within_timeout};
use serde_json::{Value, json};

use super::receiver::Receiver;
use super::{App, log_in};

fn options(dir: &Path) -> Options {
    Options::new(StoreLocation::File(dir.join("chat.db")))
}

/// Logs in with these tokens, in their order. Fails unless the login fetches all of them.
async fn enter(server: &Server, id: &str, tokens: &[&str]) -> Result<Client, Error> {
    let mut left = tokens.iter();
    let fetch = || std::future::ready(left.next().map(ToString::to_string).ok_or("no token was expected"));
    let entered = Client::log_in_as_user(&server.address(), id, fetch, options(server.dir())).await;
    assert_eq!(left.next(), None, "a token was not fetched: {entered:?}");
    entered
}

/// Starts a server with the users `ria` and `agent` in the conversation `order-1`.
async fn shop(dir: &Path, settings: &str) -> (Server, App) {
    let server = Server::start_with(dir, settings);
    let app = App::create(&server, "shop");
    app.must(&server, "PUT users/ria", json!({})).await;
    app.must(&server, "PUT users/agent", json!({ "name": "Sam Smith" })).await;
    let order = json!({ "members": { "ria": "member", "agent": "member" }, "share_history": true });
    app.must(&server, "PUT conversations/order-1", order).await;
    (server, app)
}

async fn order(client: &Client) -> Conversation {
    client.conversation_by_key("order-1").await.unwrap()
}

/// Applies the changes of a feed until its list is the wanted one.
async fn follow<T: Clone + Send + Sync + 'static>(
    feed: &mut Feed<T>,
    list: &mut Vec<T>,
    wanted: impl Fn(&[T]) -> bool,
) {
    while !wanted(list) {
        for change in within_timeout("a change of the feed", feed.next()).await.unwrap() {
            change.apply(list);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_opens_the_store_again_without_a_token_or_a_server() {
    let dir = tempfile::tempdir().unwrap();
    let (mut server, app) = shop(dir.path(), "").await;
    let ria = enter(&server, "ria", &[&app.token(&server, "ria").await]).await.unwrap();
    let device = ria.device();
    say(&order(&ria).await, "hello").await;
    until("the key in the list", async || ria.conversation_list().iter().any(|it| it.key() == Some("order-1"))).await;
    let missing = ria.conversation_by_key("order-2").await.unwrap_err();
    assert_eq!(missing.code(), ErrorCode::NotFound);
    ria.close().await;

    server.kill();
    let ria = enter(&server, "ria", &[]).await.unwrap();
    assert_eq!((ria.device(), ria.own_user_id().as_deref()), (device, Some("ria")));
    assert_eq!(texts(&order(&ria).await).await, ["hello"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn another_user_neither_sees_nor_destroys_unsent_posts() {
    let dir = tempfile::tempdir().unwrap();
    let (mut server, app) = shop(dir.path(), "").await;
    let ria = enter(&server, "ria", &[&app.token(&server, "ria").await]).await.unwrap();
    let chat = order(&ria).await;
    server.kill();
    chat.post("unsent").await.unwrap();
    ria.close().await;
    server.restart();

    let agent = enter(&server, "agent", &[&app.token(&server, "agent").await]).await.unwrap();
    assert_eq!(agent.own_user_id().as_deref(), Some("agent"));
    let chat = order(&agent).await;
    wait_for_events(&chat, say(&chat, "first").await).await;
    let _ria = enter(&server, "ria", &[]).await.unwrap();
    until("the post of the first user", async || texts(&chat).await == ["first", "unsent"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_account_with_the_same_user_id_deletes_no_unsent_post_without_consent() {
    let dir = tempfile::tempdir().unwrap();
    let (mut server, app) = shop(dir.path(), "").await;
    let ria = enter(&server, "ria", &[&app.token(&server, "ria").await]).await.unwrap();
    let chat = order(&ria).await;
    let handle = ria.handle().to_owned();
    let account = ria.account();
    server.kill();
    chat.post("unsent").await.unwrap();
    ria.close().await;
    tokio::task::block_in_place(|| server.restart());
    assert_eq!(server.admin(&["account", "delete", &handle, "--now"]).0, Some(0));
    until("a new account", async || app.call(&server, "PUT users/ria", json!({})).await.0 == 201).await;

    let refused = enter(&server, "ria", &[&app.token(&server, "ria").await]).await.unwrap_err();
    assert!(matches!(refused, Error::NeedsConsent { risk: Risk::HistoryLoss, .. }), "{refused}");
    let options = Options { accept: Some(Risk::HistoryLoss), ..options(server.dir()) };
    let token = app.token(&server, "ria").await;
    let new = Client::open_as_user(&server.address(), "ria", Some(token), options).await.unwrap();
    assert_ne!(new.account(), account);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_token_of_another_user_leaves_no_device() {
    let dir = tempfile::tempdir().unwrap();
    let (server, app) = shop(dir.path(), "").await;
    let refused = enter(&server, "ria", &[&app.token(&server, "agent").await]).await.unwrap_err();
    assert!(matches!(refused, Error::InvalidArgument { .. }), "{refused:?}");
    assert_eq!(app.client(&server, "agent").await.devices().await.unwrap().len(), 1);

    let refused = enter(&server, "ria", &["rove_token_stale", "rove_token_stale"]).await.unwrap_err();
    assert_eq!(refused.code(), ErrorCode::Unauthenticated);
    enter(&server, "ria", &["rove_token_stale", &app.token(&server, "ria").await]).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_or_logged_out_device_logs_in_again() {
    let dir = tempfile::tempdir().unwrap();
    let (mut server, app) = shop(dir.path(), "").await;
    let ria = enter(&server, "ria", &[&app.token(&server, "ria").await]).await.unwrap();
    let chat = order(&ria).await;
    say(&chat, "first").await;
    server.kill();
    chat.post("unsent").await.unwrap();
    let revoked = ria.device();
    ria.close().await;
    server.restart();
    app.client(&server, "ria").await.revoke_device(revoked).await.unwrap();

    let ria = enter(&server, "ria", &[&app.token(&server, "ria").await]).await.unwrap();
    assert_ne!(ria.device(), revoked);
    let chat = order(&ria).await;
    until("the unsent post", async || texts(&chat).await == ["first", "unsent"]).await;
    ria.log_out().await.unwrap();
    enter(&server, "ria", &[&app.token(&server, "ria").await]).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_store_of_an_earlier_login_serves_only_its_user() {
    let dir = tempfile::tempdir().unwrap();
    let (server, app) = shop(dir.path(), "").await;
    let earlier = log_in(&server, &app.token(&server, "ria").await, options(server.dir()).store).await.unwrap();
    let device = earlier.device();
    earlier.close().await;
    let agent = enter(&server, "agent", &[&app.token(&server, "agent").await]).await.unwrap();
    assert_ne!(agent.device(), device);
    assert_eq!(enter(&server, "ria", &[]).await.unwrap().device(), device);
}

#[tokio::test(flavor = "multi_thread")]
async fn two_logins_at_once_make_one_device() {
    let dir = tempfile::tempdir().unwrap();
    let (server, app) = shop(dir.path(), "").await;
    let address = server.address();
    let fetched = AtomicUsize::new(0);
    let fetch = || async {
        fetched.fetch_add(1, Ordering::Relaxed);
        Ok::<_, Infallible>(app.token(&server, "ria").await)
    };
    let enter = || Client::log_in_as_user(&address, "ria", fetch, options(dir.path()));
    let (first, second) = tokio::try_join!(enter(), enter()).unwrap();
    assert_eq!((first.device(), fetched.load(Ordering::Relaxed)), (second.device(), 1));
}

struct NoJobs;

impl PhoneSystem for NoJobs {
    fn schedule_job(&self, _: Unsent) {}

    fn cancel_job(&self) {}
}

#[tokio::test(flavor = "multi_thread")]
async fn a_phone_keeps_its_last_user_also_if_their_login_fails() {
    let dir = tempfile::tempdir().unwrap();
    let (server, app) = shop(dir.path(), "").await;
    let address = server.address();
    let start = || Phone::new(options(dir.path()), Arc::new(NoJobs));
    let phone = start();
    for id in ["ria", "agent"] {
        let fetch = || async { Ok::<_, Infallible>(app.token(&server, id).await) };
        assert_eq!(phone.log_in_as_user(&address, id, fetch).await.unwrap().own_user_id().as_deref(), Some(id));
    }
    phone.client().await.unwrap().unwrap().close().await;
    drop(phone);

    let phone = start();
    assert_eq!(phone.client().await.unwrap().unwrap().own_user_id().as_deref(), Some("agent"));
    let no_token = || async { Err::<String, _>("the backend is down") };
    let failed = phone.log_in_as_user(&address, "ben", no_token).await.unwrap_err();
    assert!(failed.to_string().contains("the backend is down"), "{failed}");
    assert!(phone.client().await.unwrap().is_none());
    assert_eq!(phone.log_in_as_user(&address, "ria", no_token).await.unwrap().own_user_id().as_deref(), Some("ria"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_is_a_user_id_and_a_handle_means_nobody_by_itself() {
    let dir = tempfile::tempdir().unwrap();
    let (mut server, app) = shop(dir.path(), "").await;
    app.must(&server, "PUT users/carol", json!({})).await;
    let ria = app.client(&server, "ria").await;
    let options = Options::new(StoreLocation::Memory);
    let stranger = Client::sign_up(&server.address(), "carol", rove_tests::people::PASSWORD, options).await.unwrap();
    let request = stranger.create_direct(ria.handle()).await.unwrap();
    say(&stranger.open_conversation(request).await.unwrap(), "hello").await;
    let peer = || ria.summary(request)?.peer.filter(|peer| peer.handle == "carol");
    until("the request", async || peer().is_some()).await;

    let agent = app.client(&server, "agent").await;
    for (client, name) in [(&ria, "carol"), (&ria, "Carol"), (&agent, "Carol")] {
        let refused = client.create_direct(name).await.unwrap_err();
        assert!(matches!(refused, Error::InvalidArgument(_)), "{name}: {refused}");
    }
    let user = ria.find_users(&["carol"]).await.unwrap().remove(0);
    assert_eq!(ria.typed_name(&user), "\"carol\"");
    let with_user = ria.create_direct("\"carol\"").await.unwrap();
    assert_ne!(with_user, request);
    until("the conversation", async || ria.summary(with_user).is_some_and(|it| it.peer.is_some())).await;
    assert_eq!(ria.create_direct(&ria.typed_name(&peer().unwrap())).await.unwrap(), request);

    let chat = ria.open_conversation(request).await.unwrap();
    ria.accept(request).await.unwrap();
    let owner = peer().unwrap();
    for (mention, accounts) in [
        ("@carol".to_owned(), vec![user.account, owner.account]),
        (ria.mention_of(&user), vec![user.account]),
        (ria.mention_of(&owner), vec![owner.account]),
    ] {
        let seq = say(&chat, &format!("hello {mention}!")).await;
        wait_for_events(&chat, seq).await;
        let event = chat.events_after(rove_protocol::ids::Seq(seq.0 - 1), 1).await.unwrap().remove(0).event;
        assert_eq!(event.mentions.iter().map(|one| one.account).collect::<Vec<_>>(), accounts, "{mention}");
    }

    server.kill();
    assert_eq!(ria.create_direct("\"carol\"").await.unwrap(), with_user);
    assert_eq!(ria.create_direct(&ria.typed_name(&owner)).await.unwrap(), request);
}

#[tokio::test(flavor = "multi_thread")]
async fn users_are_mentioned_by_their_ids_and_shown_by_their_names() {
    let dir = tempfile::tempdir().unwrap();
    let (server, app) = shop(dir.path(), "").await;
    let ria = app.client(&server, "ria").await;
    let agent = app.client(&server, "agent").await;
    say(&order(&ria).await, "@agent help").await;
    let by_backend = json!({ "text": "@agent now", "mentions": ["agent"] });
    app.must(&server, "POST conversations/order-1/messages", by_backend).await;

    let mut items = Vec::new();
    let mut timeline = order(&agent).await.timeline(2).await.unwrap();
    let is_named = |item: &rove_client::TimelineItem| {
        let first = item.spans.first().map(|span| (span.text.as_str(), span.kind));
        item.mentions_me && first == Some(("@Sam Smith", SpanKind::Mention(agent.account())))
    };
    follow(&mut timeline, &mut items, |items| {
        let names: Vec<_> = items.iter().filter(|item| is_named(item)).map(|item| &item.author_name).collect();
        names == ["ria", "shop"]
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_streamed_message_survives_a_reconnect_and_is_stopped() {
    let dir = tempfile::tempdir().unwrap();
    let (server, app) = shop(dir.path(), "").await;
    let ria = app.client(&server, "ria").await;
    let chat = order(&ria).await;
    let piece = async |body: Value| app.must(&server, "POST conversations/order-1/streams/a", body).await;
    piece(json!({ "offset": 0, "text": "Grüß ", "as": "agent" })).await;
    let mut feed = chat.streamed_messages();
    let mut shown = Vec::new();
    follow(&mut feed, &mut shown, |all| all.iter().any(|it| it.text == "Grüß " && it.author_name == "Sam Smith")).await;
    assert!(texts(&chat).await.is_empty());

    ria.pause().await.unwrap();
    piece(json!({ "offset": 7, "text": "dich" })).await;
    chat.stop_streamed(&shown[0].id).await.unwrap();
    ria.resume().await.unwrap();
    follow(&mut feed, &mut shown, |all| {
        assert!(all[0].text.starts_with("Grüß "));
        all[0].text == "Grüß dich" && all[0].is_stopping
    })
    .await;
    until("the stop", async || piece(json!({ "offset": 11, "text": "" })).await["stopped_by"] == "ria").await;

    piece(json!({ "done": true })).await;
    follow(&mut feed, &mut shown, <[_]>::is_empty).await;
    until("the message", async || texts(&chat).await == ["Grüß dich"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_moderation_gives_its_reason_or_replaces_the_text() {
    let dir = tempfile::tempdir().unwrap();
    let receiver = Receiver::answering(|call| {
        let refuses = call.json.to_string().contains("rude");
        let answer = if refuses {
            json!({ "allow": false, "reason": "Be kind" })
        } else {
            json!({ "allow": true, "text": "***" })
        };
        (200, answer.to_string())
    })
    .await;
    let (server, app) = shop(dir.path(), &receiver.config(dir.path())).await;
    receiver.hook(&server, "check", "shop", &[]);
    let ria = enter(&server, "ria", &[&app.token(&server, "ria").await]).await.unwrap();
    let chat = order(&ria).await;
    wait_for_events(&chat, say(&chat, "0151 234").await).await;
    let post = chat.post("rude").await.unwrap();
    let item = post.item();
    let (outcome, why) = post.explained_outcome().await.unwrap();
    assert_eq!(outcome, Outcome::Refused(ErrorCode::Forbidden));
    assert_eq!(why.unwrap(), "the app's moderation refused the message: Be kind");
    ria.close().await;

    let ria = enter(&server, "ria", &[]).await.unwrap();
    let chat = order(&ria).await;
    let items = chat.items(10).await.unwrap();
    let shown: Vec<_> = items.iter().filter_map(|item| item.spans.first()).map(|span| &span.text).collect();
    assert_eq!(shown, ["***", "rude"]);
    assert_eq!(ria.moderation_reason(chat.id(), item).as_deref(), Some("Be kind"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_preserved_conversation_is_named_as_the_cause_of_a_refusal() {
    let dir = tempfile::tempdir().unwrap();
    let (server, app) = shop(dir.path(), "").await;
    let ria = app.client(&server, "ria").await;
    let chat = order(&ria).await;
    let seq = say(&chat, "a promise").await;
    app.must(&server, "PUT conversations/order-1", json!({ "preserve": true })).await;
    until("the setting", async || ria.summary(chat.id()).unwrap().settings.is_preserved()).await;
    let (outcome, why) = chat.delete(seq).await.unwrap().explained_outcome().await.unwrap();
    assert_eq!(outcome, Outcome::Refused(ErrorCode::Forbidden));
    assert!(why.as_ref().unwrap().contains("preserve"), "{why:?}");
    let refusal = chat.delete(seq).await.unwrap().posted().await.unwrap_err();
    assert!(refusal.code() == ErrorCode::Forbidden && refusal.to_string().contains("preserve"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_withdrawn_conversation_comes_back_with_its_whole_history() {
    let dir = tempfile::tempdir().unwrap();
    let (server, app) = shop(dir.path(), "").await;
    let ria = app.client(&server, "ria").await;
    let agent = app.client(&server, "agent").await;
    let hers = order(&ria).await;
    let seq = say(&hers, "one").await;
    let his = order(&agent).await;
    wait_for_events(&his, seq).await;
    his.mark_read(seq).await.unwrap();
    drop(his);

    app.must(&server, "DELETE conversations/order-1/members/agent?withdraw=true", Value::Null).await;
    until("the end of the conversation", async || agent.conversation_list().is_empty()).await;
    say(&hers, "two").await;
    app.must(&server, "PUT conversations/order-1/members/agent", json!({ "handover": true })).await;
    until("the return", async || agent.summary(hers.id()).is_some()).await;
    let his = order(&agent).await;
    let _timeline = his.timeline(50).await.unwrap();
    until("the history", async || texts(&his).await == ["one", "two"]).await;
    until("the missed message as unread", async || agent.summary(hers.id()).unwrap().unread == 1).await;
}

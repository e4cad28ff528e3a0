//! A refused post reaches nobody, by any route or outlet.
//!
//! Each outlet must have an allowed message, which shows that the test can read it.

use http::Method;
use rove_client::{
    Attachment, Client, Conversation, CustomData, Notice, Notifications, Options, PostOptions, SearchQuery,
    StoreLocation,
};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{AccountRef, Post};
use rove_protocol::registry::{ContentType, ErrorCode};
use rove_push_fakes::Fault;
use rove_tests::people::{PASSWORD, sign_up};
use rove_tests::person::Person;
use rove_tests::raw::text_post;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, answered, until, within_timeout};
use serde_json::{Value, json};

use super::App;
use super::check::is_delivered;
use super::receiver::{BANNED, Receiver};
use crate::bots::admin;
use crate::encryption::leaks::stores::raft_log;
use crate::files::{File, Http, files_post};

const ALLOWED: &str = "goldfish";

fn banned_data() -> CustomData {
    CustomData::new("card".to_owned(), json!({ "note": BANNED }).to_string())
}

/// Tries each kind of content through the client library. One message stays.
async fn try_as_app(chat: &Conversation) {
    let first = say(chat, "hello").await;
    let options = PostOptions::default;
    let file = |name| vec![Attachment::from_bytes(name, "content".to_owned()).as_file()];
    for post in [
        chat.post(&format!("a {BANNED}")).await,
        chat.edit(first, BANNED).await,
        chat.react(first, BANNED).await,
        chat.post_data("a card", Some(&banned_data()), options()).await,
        chat.send_files(file(BANNED), "", options()).await,
        chat.send_files(file("notes"), BANNED, options()).await,
    ] {
        assert!(!is_delivered(post).await);
    }
}

/// Tries the released route. Its repeats and a stranger need no answer. One message stays.
async fn try_over_http(server: &Server, receiver: &Receiver, id: ConversationId, member: &Person) {
    let post = async |token: &str, text: &'static str| {
        let path = format!("/v1/conversations/{id}/messages");
        let fields = [("idempotency-key", text)];
        Http::new(server, token).call(Method::POST, &path, &fields, text.into()).await.status
    };
    let stranger = admin(server, &["create", "stranger"]);
    for outage in [None, Some(Fault::Hangup)] {
        receiver.server.always(outage);
        assert_eq!([post(&member.token, BANNED).await, post(&member.token, "hello").await], [403, 201]);
        assert_eq!(post(&stranger, "intruder").await, 404);
    }
    receiver.server.always(None);
    assert!(receiver.calls("check").iter().all(|call| call["text"] != "intruder"));
}

/// Tries a file that is refused and one that is allowed, and an unknown type. Two messages stay.
async fn try_raw(server: &Server, receiver: &Receiver, id: ConversationId, [author, reader]: [&Person; 2]) {
    let mut session = author.connect(server).await;
    let http = Http::new(server, &author.token);
    let [refused, allowed] = [100, 101].map(File::random);
    http.upload(id, &refused).await;
    let mut post = files_post(&[refused.reference()]);
    post.extensions = post.extensions.with_data(Some(&banned_data()));
    assert_eq!(session.try_post(id, post).await, Err(ErrorCode::Forbidden));
    // This message has the seq that the refused one would have got.
    let seq = http.share(&mut session, id, &allowed).await;
    for (file, status) in [(refused, 404), (allowed, 200)] {
        assert_eq!(Http::new(server, &reader.token).download(id, seq, &file).await.status, status);
    }
    let mut unknown = Post { content_type: ContentType(99), ..text_post(1, "new") };
    unknown.extensions = unknown.extensions.with_expiry(Some(3_600));
    session.try_post(id, unknown).await.unwrap();
    assert!(receiver.calls("check").iter().any(|call| call["body"] == "bmV3" && call["disappear_after_s"] == 3_600));
}

async fn notices(mut stream: Notifications) -> String {
    let mut all = Vec::new();
    while !all.last().is_some_and(|notice: &String| notice.contains(ALLOWED)) {
        all.push(format!("{:?}", within_timeout("a notice", stream.next()).await.unwrap()));
    }
    all.concat()
}

async fn search(client: &Client) -> String {
    let mut found = Vec::new();
    for word in [ALLOWED, BANNED] {
        let mut query = SearchQuery::new(word);
        loop {
            let step = client.search_history(&query).await.unwrap();
            found.push(format!("{:?}", step.messages));
            let Some(next) = step.next else { break };
            query.after = Some(next);
        }
    }
    found.concat()
}

async fn export(client: &Client) -> String {
    let mut after = None::<String>;
    let mut pages = Vec::new();
    loop {
        let page = client.export(after.as_deref()).await.unwrap();
        pages.push(format!("{:?}", page.lines));
        let Some(next) = page.next else { return pages.concat() };
        after = Some(next);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_post_reaches_no_outlet_and_no_log() {
    let dir = tempfile::tempdir().unwrap();
    let receiver = Receiver::start().await;
    let mut server = Server::start_with(
        dir.path(),
        &format!("notification_previews = true\nflush_s = 600\n{}", receiver.config(dir.path())),
    );
    let app = App::create(&server, "rides");
    let url = |path| format!("{}/{path}", receiver.server.url());
    admin(&server, &["create", "ci"]);
    let secret = admin(&server, &["webhook", "ci", &url("bot")]);
    receiver.expect_secret(&secret);
    let file = dir.path().join("secret");
    std::fs::write(&file, &secret).unwrap();
    for kind in ["check", "events"] {
        admin(&server, &[kind, "rides", &url(kind), "--secret-file", file.to_str().unwrap()]);
    }
    let ria = app.client(&server, "ria").await;
    let dora = sign_up(&server, "dora").await;
    let max = Person::sign_up(&server, "max").await;
    let sleeper = Person::sign_up(&server, "sleeper").await;
    let target = json!({ "service": "webhook", "url": url("push"), "secret": secret });
    sleeper.register(&server, &json!({ "target": target, "preview": true })).await;
    let bots: Value = serde_json::from_str(&admin(&server, &["list", "--json"])).unwrap();
    let members =
        [AccountId(bots["bots"][0]["account"].as_u64().unwrap()), dora.account(), sleeper.account(), max.account()];
    let id = ria.create_group("Ride", &members).await.unwrap();
    let chat = ria.open_conversation(id).await.unwrap();
    let at_dora = dora.open_conversation(id).await.unwrap();
    let options = || Options::new(StoreLocation::File(dir.path().join("dora.db")));
    Client::log_in(&server.address(), "dora", PASSWORD, options()).await.unwrap().close().await;
    let mut stream = Notifications::open(options(), None).await.unwrap();
    while !matches!(stream.next().await.unwrap(), Notice::Synced { .. }) {}

    try_as_app(&chat).await;
    try_over_http(&server, &receiver, id, &max).await;
    try_raw(&server, &receiver, id, [&max, &sleeper]).await;
    let mut session = max.connect(&server).await;
    let mentions = members.iter().map(|account| AccountRef { account: *account }).collect();
    assert_eq!(session.try_post(id, Post { mentions, ..text_post(1, BANNED) }).await, Err(ErrorCode::Forbidden));
    wait_for_events(&at_dora, session.say(id, ALLOWED, &members).await).await;

    until("the unread count", async || at_dora.summary().unwrap().unread == 5).await;
    let mut outlets = vec![
        ("timeline", format!("{:?}", at_dora.events_after(Seq(0), 100).await.unwrap())),
        ("inbox", format!("{:?}", at_dora.summary())),
        ("notifications", notices(stream).await),
        ("search", search(&dora).await),
        ("export", export(&dora).await),
        ("cursor", app.must(&server, "GET events", Value::Null).await.to_string()),
    ];
    for kind in ["push", "bot", "events"] {
        let calls = async || Some(json!(receiver.calls(kind)).to_string()).filter(|calls| calls.contains(ALLOWED));
        outlets.push((kind, answered(kind, calls).await));
    }
    server.kill();
    outlets.push(("Raft log", String::from_utf8_lossy(&raft_log(server.dir())).into_owned()));
    for (name, content) in outlets {
        assert!(content.contains(ALLOWED) && !content.contains(BANNED), "{name}: {content}");
    }
    assert!(!server.log().contains(BANNED));
}

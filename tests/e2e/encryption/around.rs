//! What other functions do with encrypted conversations: reports, search, export, mentions,
//! forwarding and threads.

use rove_client::ids::{AccountId, Seq};
use rove_client::registry::{ErrorCode, ReportReason};
use rove_client::{
    Attachment, Client, Conversation, Outcome, PeopleOptions, PostHandle, PostOptions, Report, Risk, SearchQuery,
};
use rove_protocol::message::{Body as _, EventCopy, EventRef, ReportWith, Search, SearchPage};
use rove_protocol::registry::{ContentType, Method};
use rove_tests::people::logged_in;
use rove_tests::person::Person;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, http3, within_timeout};
use serde_json::{Value, json};

use super::{World, encrypted_direct, open};

pub(super) async fn posted(post: Result<PostHandle, rove_client::Error>) -> Seq {
    match within_timeout("the acknowledgement", post.unwrap().outcome()).await.unwrap() {
        Outcome::Posted { seq, .. } => seq,
        Outcome::Refused(code) => panic!("the post was refused: {code}"),
    }
}

pub(super) async fn send_file(to: &Conversation, name: &str, content: &str, caption: &str) -> Seq {
    let file = Attachment::from_bytes(name, content.to_owned()).as_file();
    posted(to.send_files(vec![file], caption, PostOptions::default()).await).await
}

/// Logs in another device of the account, which speaks the protocol and has no keys.
async fn bare_device(server: &Server, handle: &str) -> Person {
    let (credentials, token) = logged_in(server, handle).await;
    Person { credentials, token }
}

fn admin(server: &Server, arguments: &[&str]) -> String {
    let (code, out, error) = tokio::task::block_in_place(|| server.admin(arguments));
    assert_eq!(code, Some(0), "{error}");
    out
}

/// Returns the messages of all open reports.
fn reported(server: &Server) -> Vec<Value> {
    let list: Value = serde_json::from_str(&admin(server, &["report", "list", "--json"])).unwrap();
    let reports = list["reports"].as_array().unwrap();
    reports.iter().flat_map(|report| report["messages"].as_array().unwrap().clone()).collect()
}

fn report(of: &Conversation, account: AccountId, messages: Vec<Seq>) -> Report {
    Report { conversation: of.id(), account, messages, reason: ReportReason::Harassment, comment: String::new() }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_6_11_8_a_report_has_the_reporters_copy_as_unproven() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let early = say(&open(&alice, alice.create_direct("bob").await.unwrap()).await, "in the open").await;
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    let insult = say(&at_alice, "an insult").await;
    let file = send_file(&at_alice, "threat.txt", "pay up", "read this").await;
    wait_for_events(&at_bob, file).await;
    bob.accepting(Risk::Disclosure).report(report(&at_bob, alice.account(), vec![early, insult, file])).await.unwrap();

    let brief = |message: &Value| json!([message["text"], message["encrypted"], message["unproven"]]);
    let messages = reported(&world.server);
    let expected =
        [json!(["in the open", false, false]), json!(["an insult", true, true]), json!(["read this", true, true])];
    assert_eq!(messages.iter().map(brief).collect::<Vec<_>>(), expected);
    let list = admin(&world.server, &["report", "list"]);
    assert!(list.contains("alice: \"in the open\"") && list.contains("an encrypted message): \"an insult\""), "{list}");
    let number = list.split(' ').next().unwrap();
    let folder = tempfile::tempdir().unwrap();
    admin(&world.server, &["report", "save", number, folder.path().to_str().unwrap()]);
    let saved = folder.path().join(messages[2]["files"][0]["sha256"].as_str().unwrap());
    assert_eq!(std::fs::read_to_string(saved).unwrap(), "pay up");
    admin(&world.server, &["report", "close", number]);

    // A copy cannot replace a text that the server has, and a ciphertext is not shown.
    let mut session = bare_device(&world.server, "bob").await.connect(&world.server).await;
    let events = vec![EventRef { seq: early }, EventRef { seq: insult }].into();
    let copies = vec![EventCopy::new(early, ContentType::Text, "made up".into())].into();
    let with = ReportWith::new(at_bob.id(), alice.account(), events, ReportReason::Spam, String::new(), copies);
    assert_eq!(session.request(Method::ReportWith, with.encode_body()).await.code, ErrorCode::None);
    let messages: Vec<_> = reported(&world.server).iter().map(brief).collect();
    assert_eq!(messages, [json!(["in the open", false, false]), json!(["", true, false])]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_of_an_encrypted_message_has_its_last_edit() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    let named = say(&at_alice, "hello").await;
    let other = say(&at_alice, "private").await;
    for (seq, text) in [(named, "an insult"), (other, "still private")] {
        wait_for_events(&at_bob, posted(at_alice.edit(seq, text).await).await).await;
    }
    bob.accepting(Risk::Disclosure).report(report(&at_bob, alice.account(), vec![named])).await.unwrap();
    let messages: Vec<_> = reported(&world.server).iter().map(|it| json!([it["text"], it["edit"]])).collect();
    assert_eq!(messages, [json!(["", false]), json!(["an insult", true])]);
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_beyond_one_frame_reach_the_operators_in_several_reports() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    let texts = ["a", "b", "c", "d", "e"].map(|letter| letter.repeat(14_000));
    let mut seqs = Vec::new();
    for text in &texts {
        seqs.push(say(&at_alice, text).await);
    }
    wait_for_events(&at_bob, seqs[4]).await;
    let error =
        bob.accepting(Risk::Disclosure).report(report(&at_bob, alice.account(), seqs.clone())).await.unwrap_err();
    assert!(error.to_string().contains("the reported messages") && reported(&world.server).is_empty(), "{error}");
    bob.accepting(Risk::Disclosure).report(report(&at_bob, alice.account(), seqs[..4].to_vec())).await.unwrap();
    let messages = reported(&world.server);
    assert!(messages.iter().map(|message| message["text"].as_str().unwrap()).eq(&texts[..4]));
}

/// Returns the texts of all steps of a search.
async fn search(client: &Client, mut query: SearchQuery) -> Vec<String> {
    let client = client.accepting(Risk::Disclosure);
    let mut texts = Vec::new();
    loop {
        let step = within_timeout("a step of the search", client.search_history(&query)).await.unwrap();
        assert!(step.messages.len() <= query.limit && step.partial.is_none(), "{step:?}");
        texts.extend(step.messages.iter().map(|found| found.item.text().unwrap().to_owned()));
        let Some(next) = step.next else { return texts };
        query.after = Some(next);
    }
}

fn query(text: &str, change: impl FnOnce(&mut SearchQuery)) -> SearchQuery {
    let mut query = SearchQuery::new(text);
    change(&mut query);
    query
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_12_2_1_a_search_merges_the_hits_of_server_and_device() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let plain = open(&alice, alice.create_group("plain", &[bob.account()]).await.unwrap()).await;
    let direct = open(&alice, alice.create_direct("bob").await.unwrap()).await;
    let mut said = vec![(say(&direct, "boat 0").await, &direct)];
    let changed = say(&direct, "boat for sale").await;
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    for (number, is_encrypted) in (1..).zip([true, false, true, true, true, false, false, false, true]) {
        let to = if is_encrypted { &at_alice } else { &plain };
        said.push((say(to, &format!("boat {number}")).await, to));
    }
    posted(at_alice.edit(changed, "sold").await).await;
    send_file(&plain, "map.txt", "north", "a map").await;
    let last = send_file(&at_alice, "chart.txt", "south", "a chart").await;
    wait_for_events(&at_bob, last).await;
    // Two posts may have the same millisecond, and then their ids decide.
    let mut items = Vec::new();
    for (seq, conversation) in said {
        items.push(conversation.message(seq).await.unwrap().unwrap());
    }
    items.sort_by_key(|item| std::cmp::Reverse((item.time_ms, item.message_id)));
    let all: Vec<&str> = items.iter().map(|item| item.text().unwrap()).collect();
    for limit in [1, 2, 4, 50] {
        assert_eq!(search(&bob, query("boat", |query| query.limit = limit)).await, all, "{limit} in a step");
        let with_files = query("", |query| (query.limit, query.files) = (limit, true));
        assert_eq!(search(&bob, with_files).await, ["a chart", "a map"]);
    }
    assert_eq!(search(&bob, SearchQuery::new("sold")).await, ["sold"]);

    let mut session = bare_device(&world.server, "bob").await.connect(&world.server).await;
    let mut everything = Search::new(String::new());
    everything.conversation = Some(at_bob.id());
    let page = SearchPage::decode_body(session.request(Method::Search, everything.encode_body()).await.body).unwrap();
    assert!(page.done && page.hits.len() == 1, "the server has only the first plain text: {page:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_12_2_2_a_search_in_an_encrypted_chat_stays_on_the_device() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    wait_for_events(&at_bob, say(&at_alice, "boat 1").await).await;
    bob.close().await;
    say(&at_alice, "boat 2").await;
    let bob = world.reopen("bob").await;
    within_timeout("the newest message", bob.decrypted()).await.unwrap();
    let searches = async || http3::metric(&world.server, "rove_search_duration_seconds_count").await;
    let within = query("boat", |query| (query.conversation, query.limit) = (Some(at_alice.id()), 1));
    assert_eq!(search(&bob, within).await, ["boat 2", "boat 1"]);
    assert_eq!(searches().await, 0);
    assert_eq!(search(&bob, SearchQuery::new("boat")).await, ["boat 2", "boat 1"]);
    assert!(searches().await > 0, "the metric counts searches");
}

/// Returns the events of an export.
async fn exported(client: &Client) -> Vec<Value> {
    let mut lines = Vec::<Value>::new();
    let mut after = None;
    loop {
        let page = within_timeout("a page", client.export(after.as_deref())).await.unwrap();
        lines.extend(page.lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()));
        after = page.next;
        if after.is_none() {
            return lines.into_iter().filter(|line| line["type"] == "event").collect();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_11_2_only_a_device_with_keys_exports_encrypted_texts() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (at_alice, _) = encrypted_direct(&alice, &bob).await;
    let first = say(&at_alice, "typo").await;
    // The device has to catch up first, and the export has several pages.
    bob.close().await;
    let long = "x".repeat(15_000);
    for _ in 0..8 {
        say(&at_alice, &long).await;
    }
    posted(at_alice.edit(first, "a \"quoted\"\nline").await).await;
    posted(at_alice.react(first, "👍").await).await;
    let file = send_file(&at_alice, "plan.txt", "north", "the plan").await;

    let events = exported(&world.reopen("bob").await).await;
    let sealed: Vec<&Value> = events.iter().filter(|event| event["encrypted"] == true).collect();
    let texts: Vec<_> = sealed.iter().map(|event| event["text"].as_str().unwrap_or_default()).collect();
    assert_eq!(texts, [&[""][..], &[long.as_str(); 8], &["a \"quoted\"\nline", "👍", "the plan"]].concat());
    assert_eq!(sealed[0]["replaced"], true);
    // A file has the same members as in a plain conversation, where the server describes it.
    let plain = open(&alice, alice.create_group("plain", &[]).await.unwrap()).await;
    posted(plain.accepting(Risk::Disclosure).forward_files(&at_alice, file).await).await;
    let of_alice = exported(&alice).await;
    let forwarded = of_alice.iter().find(|event| event["text"] == "the plan" && event["encrypted"].is_null()).unwrap();
    assert_eq!((&sealed[11]["files"], &sealed[11]["files"][0]["name"]), (&forwarded["files"], &json!("plan.txt")));

    let bare = exported(&world.log_in("bob", "bob-2").await).await;
    let bare: Vec<_> = bare.iter().filter(|event| event["encrypted"] == true || event["kind"] == "Commit").collect();
    assert!(bare.len() > sealed.len(), "the export has a commit");
    assert!(bare.iter().all(|event| ["text", "body", "files"].iter().all(|name| event[name].is_null())), "{bare:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_6_12_4_words_after_an_at_sign_stay_on_the_device() {
    let world = World::start();
    let (alice, bob, carol) = tokio::join!(world.keyed("alice"), world.keyed("bob"), world.keyed("carol"));
    let dave = world.plain("dave").await;
    carol.set_name("Caroline Miller").await.unwrap();
    let id = alice.create_encrypted_group("secret", &[bob.account(), carol.account()]).await.unwrap();
    let at_bob = open(&bob, id).await;
    within_timeout("the list", bob.synced()).await.unwrap();
    let found = async |text: &str| {
        let found = bob.find_people(text, PeopleOptions::new(Some(id), 0, 20)).await.unwrap();
        found.people.into_iter().map(|person| person.info.handle).collect::<Vec<_>>()
    };
    assert_eq!([found("@Ca").await, found("mill").await], [["carol"], ["carol"]]);
    assert!(found("dave").await.is_empty() && found("").await.len() == 3);

    // Only the server could have told the account of this handle.
    let seq = say(&at_bob, "@carol, do not tell @dave").await;
    wait_for_events(&at_bob, seq).await;
    assert_eq!(at_bob.message(seq).await.unwrap().unwrap().mentions, [carol.account()], "not {}", dave.account());
}

#[tokio::test(flavor = "multi_thread")]
async fn threads_pins_replies_and_forwards_have_their_texts() {
    let world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (at_alice, at_bob) = encrypted_direct(&alice, &bob).await;
    let root = say(&at_bob, "lunch?").await;
    wait_for_events(&at_alice, root).await;
    bob.close().await;
    let in_thread = PostOptions { thread: Some(root), ..PostOptions::default() };
    posted(at_alice.post_with("at noon", in_thread).await).await;
    let reply = posted(at_alice.reply(root, "gladly").await).await;
    at_alice.pin(root).await.unwrap();
    let plain = open(&alice, alice.create_group("plain", &[]).await.unwrap()).await;
    let menu = send_file(&plain, "menu.txt", "soup", "the menu").await;
    let forwarded = posted(at_alice.forward_files(&plain, menu).await).await;

    let bob = world.reopen("bob").await;
    let threads = within_timeout("the threads", bob.followed_threads(5)).await.unwrap();
    let texts = [&threads[0].message, &threads[0].last_reply].map(|item| item.as_ref().unwrap().text());
    assert_eq!(texts, [Some("lunch?"), Some("at noon")]);
    let at_bob = open(&bob, at_alice.id()).await;
    wait_for_events(&at_bob, forwarded).await;
    let quoted = at_bob.message(reply).await.unwrap().unwrap().refers_to;
    assert_eq!(at_bob.message(quoted).await.unwrap().unwrap().text(), Some("lunch?"));
    assert_eq!(at_bob.read_file(forwarded, 0, 0..100).await.unwrap(), "soup");

    let device = bare_device(&world.server, "alice").await;
    let path = format!("/v1/conversations/{}/messages", at_bob.id());
    let (status, answer) =
        http3::call(&world.server, http::Method::POST, &path, &device.token, Some(&json!({ "text": "hi" }))).await;
    assert!((400..500).contains(&status) && answer.to_string().contains("encrypted"), "{status} {answer}");
}

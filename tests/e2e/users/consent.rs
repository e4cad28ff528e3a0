//! Requests, blocks and reports on real servers: what lasts, and what operators see.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::path::Path;

use rove_client::{Client, Content, Conversation, Filter, Options, Outcome, Standing, StoreLocation, Wanted};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{Block, Body as _, ConversationInfo, CreateDirect, EventRef, Report};
use rove_protocol::registry::{ErrorCode, Method, ReportReason, Role};
use rove_tests::people::{PASSWORD, open, sign_up, sign_up_with};
use rove_tests::person::{Person, Session};
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Rove, Server, answered, until, within_timeout};
use serde_json::Value;

/// Asks for a direct conversation.
async fn direct(session: &mut Session, peer: AccountId) -> ConversationId {
    let response = session.request(Method::CreateDirect, CreateDirect { peer }.encode_body()).await;
    assert_eq!(response.code, ErrorCode::None);
    ConversationInfo::decode_body(response.body).unwrap().conversation
}

async fn done(session: &mut Session, method: Method, body: Vec<u8>) {
    assert_eq!(session.request(method, body).await.code, ErrorCode::None, "{method}");
}

fn reports(server: &Server, arguments: &[&str]) -> Vec<Value> {
    let (code, output, error) =
        tokio::task::block_in_place(|| server.admin(&[&["report", "list", "--json"], arguments].concat()));
    assert_eq!(code, Some(0), "{error}");
    serde_json::from_str::<Value>(&output).unwrap()["reports"].as_array().unwrap().clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_survives_a_restart_and_a_report_reaches_the_operator() {
    let dir = tempfile::tempdir().unwrap();
    let mut server =
        tokio::task::block_in_place(|| Server::builder(dir.path()).variable("ROVE_ACCOUNTS_CONSENT", "ask").start());
    let alice = Person::sign_up(&server, "alice").await;
    let mallory = Person::sign_up(&server, "mallory").await;
    let mut a = alice.connect(&server).await;
    let mut m = mallory.connect(&server).await;
    let id = direct(&mut m, alice.account()).await;
    let seq = m.say(id, "buy my coins", &[]).await;
    let report = Report {
        conversation: id,
        account: mallory.account(),
        events: vec![EventRef { seq }].into(),
        reason: ReportReason::Spam,
        comment: "third time".to_owned(),
    };
    done(&mut a, Method::Report, report.encode_body()).await;
    done(&mut a, Method::Block, Block { account: mallory.account(), blocked: true }.encode_body()).await;
    drop((a, m));
    server.kill();

    tokio::task::block_in_place(|| server.restart_with_variable("ROVE_ACCOUNTS_CONSENT", "ask"));
    let mut a = alice.connect(&server).await;
    let mut m = mallory.connect(&server).await;
    assert_eq!(m.say(id, "hello?", &[]).await, Seq(3), "mallory notices nothing");
    let refused = a.request(Method::CreateDirect, CreateDirect { peer: mallory.account() }.encode_body()).await;
    let info = ConversationInfo::decode_body(refused.body).unwrap();
    assert_eq!(info.head, Seq(2), "the log ends for her with the block");

    let open = reports(&server, &[]);
    let text = |report: &Value, name: &str| report[name].as_str().unwrap().to_owned();
    assert_eq!(open.len(), 1);
    assert_eq!((text(&open[0], "account"), text(&open[0], "reporter")), ("mallory".into(), "alice".into()));
    assert_eq!((text(&open[0], "reason"), text(&open[0], "comment")), ("spam".into(), "third time".into()));
    assert_eq!(text(&open[0]["messages"][0], "text"), "buy my coins");
    let number = open[0]["report"].to_string();
    let close = ["report", "close", &number];
    let (code, _, error) = tokio::task::block_in_place(|| server.admin(&close));
    assert_eq!(code, Some(0), "{error}");
    let closed = answered("the closed report", async || reports(&server, &["--closed"]).pop()).await;
    assert_eq!((reports(&server, &[]).len(), closed["messages"].as_array().unwrap().len()), (0, 0));
}

/// Starts a server that asks for consent, and signs up Mallory.
async fn server_and_mallory(dir: &Path) -> (Server, Client) {
    let server = tokio::task::block_in_place(|| Server::builder(dir).variable("ROVE_ACCOUNTS_CONSENT", "ask").start());
    let mallory = sign_up(&server, "mallory").await;
    (server, mallory)
}

async fn chat(client: &Client, handle: &str) -> Conversation {
    client.open_conversation(client.create_direct(handle).await.unwrap()).await.unwrap()
}

async fn standing_becomes(client: &Client, id: ConversationId, standing: Standing) {
    until("the standing", async || client.summary(id).is_some_and(|summary| summary.standing == standing)).await;
}

async fn last_contents(conversation: &Conversation, count: usize) -> Vec<Content> {
    conversation.items(count).await.unwrap().into_iter().map(|item| item.content).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_development_server_makes_requests_only_with_its_flag() {
    for flags in [&["--consent"][..], &[]] {
        let dir = tempfile::tempdir().unwrap();
        let server = tokio::task::block_in_place(|| Server::builder(dir.path()).dev(flags).start());
        let (alice, mallory) = tokio::join!(sign_up(&server, "alice"), sign_up(&server, "mallory"));
        let theirs = chat(&mallory, "alice").await;
        say(&theirs, "hello").await;
        let summary = answered("the conversation", async || alice.summary(theirs.id())).await;
        let expected = if flags.is_empty() { Standing::Normal } else { Standing::Request(mallory.account()) };
        assert_eq!(summary.standing, expected, "{flags:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_devices_agree_on_a_request_and_on_a_block() {
    let dir = tempfile::tempdir().unwrap();
    let (server, mallory) = server_and_mallory(dir.path()).await;
    let phone = sign_up(&server, "alice").await;
    let laptop =
        Client::log_in(&server.address(), "alice", PASSWORD, Options::new(StoreLocation::Memory)).await.unwrap();
    let theirs = chat(&mallory, "alice").await;
    let id = theirs.id();
    let by = mallory.account();
    for _ in 0..10 {
        say(&theirs, "before").await;
    }
    let outcome = within_timeout("a refusal", theirs.post("more").await.unwrap().outcome()).await.unwrap();
    assert_eq!(outcome, Outcome::Refused(ErrorCode::Forbidden));
    assert!(theirs.explain_refusal(ErrorCode::Forbidden).contains("10 messages"));
    standing_becomes(&phone, id, Standing::Request(by)).await;
    assert_eq!(phone.conversation_list(), []);

    let ours = phone.open_conversation(id).await.unwrap();
    phone.decline(id).await.unwrap();
    standing_becomes(&laptop, id, Standing::Declined(by)).await;
    phone.accept(id).await.unwrap();
    standing_becomes(&laptop, id, Standing::Normal).await;
    laptop.block(by).await.unwrap();
    standing_becomes(&phone, id, Standing::Blocked(by)).await;
    assert!(ours.post("no").await.unwrap_err().to_string().contains("unblock"));
    say(&theirs, "during").await;
    phone.unblock(by).await.unwrap();
    wait_for_events(&ours, say(&theirs, "after").await).await;
    assert_eq!(last_contents(&ours, 2).await, ["before", "after"].map(|text| Content::Text(text.into())));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invited_account_joins_and_hides_a_blocked_member() {
    let dir = tempfile::tempdir().unwrap();
    let (server, mallory) = server_and_mallory(dir.path()).await;
    let store = StoreLocation::File(dir.path().join("alice.db"));
    let alice = sign_up_with(&server, "alice", store.clone()).await;
    let id = mallory.create_group("Boats", &[alice.account()]).await.unwrap();
    let by = mallory.account();
    let theirs = mallory.open_conversation(id).await.unwrap();
    standing_becomes(&alice, id, Standing::Request(by)).await;
    let ours = alice.open_conversation(id).await.unwrap();
    say(&theirs, "a boat before she joins").await;
    alice.accept(id).await.unwrap();
    say(&ours, "my boat").await;
    wait_for_events(&ours, say(&theirs, "@alice buy my boat").await).await;
    alice.block(by).await.unwrap();
    alice.close().await;

    let alice = open(store).await;
    assert_eq!(alice.blocked()[0].handle, "mallory");
    let ours = alice.open_conversation(id).await.unwrap();
    let newest = async || alice.search(Wanted { limit: 1, ..Wanted::new("boat") }).await.unwrap()[0].item.author;
    assert_eq!(last_contents(&ours, 2).await, [Content::Text("my boat".into()), Content::Blocked]);
    assert_eq!((newest().await, alice.summary(id).unwrap().mentions), (alice.account(), 0));
    alice.unblock(by).await.unwrap();
    assert_eq!((newest().await, alice.summary(id).unwrap().mentions), (by, 1));
    assert_eq!(alice.conversation_list_of(Filter::AnyStanding).len(), 1, "the block leaves no conversation");
    say(&chat(&alice, "mallory").await, "sorry").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_6_11_15_invitations_of_a_blocked_account_stay_hidden_after_the_block() {
    let dir = tempfile::tempdir().unwrap();
    let (server, mallory) = server_and_mallory(dir.path()).await;
    let (phone, carol) = tokio::join!(sign_up(&server, "alice"), sign_up(&server, "carol"));
    let alice = phone.account();
    let by = mallory.account();
    let open = mallory.create_group("Open", &[alice]).await.unwrap();
    let declined = mallory.create_group("Declined", &[alice]).await.unwrap();
    let welcome = carol.create_group("Welcome", &[alice]).await.unwrap();
    for id in [open, declined] {
        standing_becomes(&phone, id, Standing::Request(by)).await;
    }
    standing_becomes(&phone, welcome, Standing::Request(carol.account())).await;
    phone.decline(declined).await.unwrap();
    let titles = |client: &Client| -> Vec<String> {
        let all = client.conversation_list_of(Filter::AnyStanding).into_iter();
        all.map(|summary| summary.title).filter(|title| !title.is_empty()).collect()
    };
    let has_only_welcome = async || {
        let options = Options::new(StoreLocation::Memory);
        let laptop = Client::log_in(&server.address(), "alice", PASSWORD, options).await.unwrap();
        within_timeout("the list", laptop.synced()).await.unwrap();
        assert_eq!(titles(&laptop), ["Welcome"]);
        until("the phone's list", async || titles(&phone) == ["Welcome"]).await;
    };

    phone.block(by).await.unwrap();
    let threat = mallory.create_group("Threat", &[alice]).await.unwrap();
    let theirs = mallory.open_conversation(threat).await.unwrap();
    assert_eq!(theirs.invitations().await.unwrap().len(), 1, "the block stays secret");
    until("an entry without a title", async || phone.summary(threat).is_some_and(|it| it.title.is_empty())).await;
    has_only_welcome().await;
    phone.unblock(by).await.unwrap();
    has_only_welcome().await;
    say(&chat(&phone, "mallory").await, "peace").await;
    has_only_welcome().await;

    mallory.change_members(threat, &[(alice, Role::Member)]).await.unwrap();
    standing_becomes(&phone, threat, Standing::Request(by)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_terminal_answers_blocks_and_reports() {
    let dir = tempfile::tempdir().unwrap();
    let (server, mallory) = server_and_mallory(dir.path()).await;
    let rove = Rove::sign_up(&server, dir.path(), "alice");
    say(&chat(&mallory, "alice").await, "buy my coins").await;
    let alice = mallory.find_accounts(&["alice"]).await.unwrap()[0].account;
    let group = mallory.create_group("Coins", &[alice]).await.unwrap();
    let requests = rove.prints("requests");
    assert!(requests.contains("buy my coins") && requests.contains("invited by mallory"), "{requests}");
    assert_eq!(rove.prints("list"), "");
    rove.prints("accept #Coins");
    rove.prints("decline mallory");
    assert_eq!((rove.prints("requests").as_str(), rove.prints("requests --declined").lines().count()), ("", 1));
    rove.prints("block mallory");
    assert_eq!(rove.prints("blocked"), "mallory\n");
    rove.prints("report mallory spam");
    assert_eq!(reports(&server, &[])[0]["messages"][0]["text"], "buy my coins");
    say(&mallory.open_conversation(group).await.unwrap(), "cheap").await;
    assert!(!rove.prints("history #Coins").contains("cheap"));
    rove.prints("unblock mallory");
    assert!(rove.prints("history #Coins").contains("cheap"));
    rove.prints("privacy --presence nobody");
    assert_eq!(rove.prints("privacy --activity off"), "presence: nobody\nactivity: off\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_report_is_listed_however_many_came_before() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    assert_eq!(server.admin(&["set", "accounts.rate_limits", "false"]).0, Some(0));
    let alice = Person::sign_up(&server, "alice").await;
    let account = Person::sign_up(&server, "mallory").await.account();
    let mut session = alice.connect(&server).await;
    let conversation = direct(&mut session, account).await;
    let comments: Vec<String> = (0..201).map(|number| number.to_string()).collect();
    for comment in &comments {
        let report = Report {
            conversation,
            account,
            events: Vec::new().into(),
            reason: ReportReason::Spam,
            comment: comment.clone(),
        };
        done(&mut session, Method::Report, report.encode_body()).await;
    }
    let listed = reports(&server, &[]);
    assert_eq!(listed.iter().map(|report| report["comment"].as_str().unwrap()).collect::<Vec<_>>(), comments);
    let newest = listed[200]["report"].to_string();
    let saved = server.admin(&["report", "save", &newest, dir.path().join("saved").to_str().unwrap()]);
    assert_eq!(saved.0, Some(0), "{saved:?}");
}

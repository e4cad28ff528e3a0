//! Passwords, password reset codes, invitations and suspensions, as users and operators meet them.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::large_futures,
    clippy::needless_pass_by_value,
    reason = "a test fails if something that it needs is missing"
)]

use std::collections::BTreeSet;

use rove_client::ids::ConversationId;
use rove_client::registry::{ErrorCode, Role};
use rove_client::{Client, ConnectionState, Error, Options, PasswordChange, StoreLocation};
use rove_tests::people::{PASSWORD, alice_and_bob, sign_up, sign_up_with};
use rove_tests::talk::say;
use rove_tests::{Server, within_timeout};
use serde_json::{Value, json};

const NEW: &str = "another horse battery";

fn code_of<T>(result: Result<T, Error>) -> Option<ErrorCode> {
    match result {
        Err(Error::Server { code, .. }) => Some(code),
        _ => None,
    }
}

async fn log_in(server: &Server, password: &str) -> Result<Client, Error> {
    let options = Options::new(StoreLocation::Memory);
    within_timeout("a log-in", Client::log_in(&server.address(), "alice", password, options)).await
}

async fn logged_out(client: &Client, what: &str) {
    let mut state = client.state();
    let closed = state.wait_for(|state| matches!(state, ConnectionState::Closed { .. }));
    within_timeout(what, closed).await.expect("the client is running");
}

/// Runs `rove-server admin`, which must succeed. Returns its output.
fn admin(server: &Server, arguments: &[&str]) -> String {
    let (code, out, error) = tokio::task::block_in_place(|| server.admin(arguments));
    assert_eq!(code, Some(0), "{arguments:?}: {error}");
    out.trim().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_changes_a_password_and_recovers_a_forgotten_one() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let phone = sign_up(&server, "alice").await;
    let laptop = log_in(&server, PASSWORD).await.unwrap();
    let change = |password: &str| PasswordChange {
        password: password.to_owned(),
        new_password: NEW.to_owned(),
        log_out_others: true,
    };
    let wrong = within_timeout("a refusal", phone.change_password(change("not my password"))).await;
    assert_eq!(code_of(wrong), Some(ErrorCode::Forbidden));
    within_timeout("the change", phone.change_password(change(PASSWORD))).await.unwrap();
    logged_out(&laptop, "the laptop being logged out").await;
    assert_eq!(code_of(log_in(&server, PASSWORD).await), Some(ErrorCode::Unauthenticated));

    let codes = within_timeout("the codes", phone.recovery_codes(NEW)).await.unwrap();
    assert_eq!(codes.len(), 10);
    let reset = |code: &str, password: &'static str| {
        let address = server.address();
        let code = code.to_lowercase();
        async move { within_timeout("a reset", Client::reset_password(&address, &code, password)).await }
    };
    assert_eq!(reset(&codes[3], PASSWORD).await.unwrap(), "alice");
    logged_out(&phone, "the phone being logged out").await;
    for used in [&codes[3], "0000-0000-0000-0000"] {
        assert_eq!(code_of(reset(used, NEW).await), Some(ErrorCode::Unauthenticated));
    }

    // The operator helps an owner who has lost the codes, too.
    let code = admin(&server, &["account", "reset-password", "alice"]);
    reset(&code, NEW).await.unwrap();
    let again = log_in(&server, NEW).await.unwrap();
    within_timeout("the session", again.connected()).await.unwrap();

    admin(&server, &["account", "suspend", "alice"]);
    assert_eq!(code_of(log_in(&server, NEW).await), Some(ErrorCode::Revoked));
    let shown: Value = serde_json::from_str(&admin(&server, &["account", "show", "alice", "--json"])).unwrap();
    assert_eq!((&shown["handle"], &shown["suspended"]), (&Value::from("alice"), &Value::from(true)));
    admin(&server, &["account", "restore", "alice"]);
    log_in(&server, NEW).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_lists_and_shows_accounts() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let alice = sign_up(&server, "alice").await;
    within_timeout("the session", alice.connected()).await.unwrap();
    for handle in ["zoe2", "zoe3", "zoe1"] {
        sign_up(&server, handle).await;
    }
    let list = |arguments: &[&str]| {
        let list: Value =
            serde_json::from_str(&admin(&server, &[&["account", "list", "--json"], arguments].concat())).unwrap();
        let accounts = list["accounts"].as_array().unwrap().clone();
        (accounts, list["next"].as_str().map(str::to_owned))
    };
    let (first, next) = list(&["--limit", "3"]);
    assert_eq!((first.len(), &first[0]["handle"], &first[0]["online"]), (3, &json!("alice"), &json!(true)));
    let (second, end) = list(&["--limit", "3", "--after", &next.unwrap()]);
    assert_eq!((second.len(), &second[0]["handle"], end), (1, &json!("zoe3"), None));
    admin(&server, &["account", "suspend", "zoe2"]);
    let (suspended, _) = list(&["--search", "ZOE", "--state", "suspended"]);
    assert_eq!((suspended.len(), &suspended[0]["handle"]), (1, &json!("zoe2")));

    let shown: Value = serde_json::from_str(&admin(&server, &["account", "show", "zoe2", "--json"])).unwrap();
    assert_eq!((&shown["suspended"], shown["devices"].as_array().map(Vec::len)), (&json!(true), Some(1)));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_changes_the_quota_of_one_account() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    sign_up(&server, "alice").await;
    let show = || serde_json::from_str::<Value>(&admin(&server, &["account", "show", "alice", "--json"])).unwrap();
    let quota = || show()["quota"].as_u64().unwrap();
    assert_eq!(quota(), 256 << 20);
    admin(&server, &["account", "quota", "alice", "10GiB"]);
    assert_eq!(quota(), 10 << 30);
    assert!(admin(&server, &["account", "show", "alice"]).contains("of 10 GiB a day"));
    admin(&server, &["account", "quota", "alice", "default"]);
    assert_eq!(quota(), 256 << 20);
    let (code, _, error) = tokio::task::block_in_place(|| server.admin(&["account", "quota", "nobody", "1GiB"]));
    assert!(code == Some(1) && error.contains("nobody"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_up_can_need_an_invitation_or_be_closed() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::builder(dir.path()).variable("ROVE_ACCOUNTS_SIGN_UP", "invitation").start();
    let enter = |server: &Server, handle: &'static str, invitation: Option<String>| {
        let address = server.address();
        let options = Options::new(StoreLocation::Memory);
        let options = Options { invitation, ..options };
        async move { within_timeout("an answer", Client::sign_up(&address, handle, PASSWORD, options)).await }
    };
    let invitations: Vec<String> = admin(&server, &["invite", "2"]).lines().map(str::to_owned).collect();
    assert_eq!(invitations.len(), 2);
    assert_eq!(code_of(enter(&server, "alice", None).await), Some(ErrorCode::Forbidden));
    let alice = enter(&server, "alice", Some(invitations[0].clone())).await.unwrap();
    assert_eq!(alice.handle(), "alice");
    for invitation in [&invitations[0], "0000-0000-0000-0000", "invited"] {
        let refused = enter(&server, "bob", Some(invitation.to_owned())).await;
        assert_eq!(code_of(refused), Some(ErrorCode::Forbidden), "{invitation}");
    }
    server.kill();
    server.restart_with_variable("ROVE_ACCOUNTS_SIGN_UP", "closed");
    assert_eq!(code_of(enter(&server, "bob", Some(invitations[1].clone())).await), Some(ErrorCode::Forbidden));
    server.kill();
    server.restart();
    sign_up_with(&server, "bob", StoreLocation::Memory).await;
}

#[tokio::test]
async fn rove_7_11_1_an_export_has_everything_that_an_account_may_see() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let carol = sign_up(&server, "carol").await;
    let at_alice = alice.open_conversation(id).await.unwrap();
    // More than one page.
    let long = "long ".repeat(3_000);
    for number in 0..20 {
        say(&at_alice, &format!("{number} {long}")).await;
    }
    let secret = bob.create_direct("carol").await.unwrap();
    say(&bob.open_conversation(secret).await.unwrap(), "not for alice").await;
    let group = carol.create_group("Lunch", &[alice.account()]).await.unwrap();
    let at_carol = carol.open_conversation(group).await.unwrap();
    let seen = say(&at_carol, "noon?").await;
    carol.change_members(group, &[(alice.account(), Role::None)]).await.unwrap();
    let after = say(&at_carol, "she has left").await;

    let mut lines = Vec::new();
    let mut next = None;
    let mut pages = 0;
    loop {
        let page = within_timeout("a page", alice.export(next.as_deref())).await.unwrap();
        lines.extend(page.lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()));
        pages += 1;
        next = page.next;
        if next.is_none() {
            break;
        }
    }
    assert!(pages > 2, "{pages}");
    assert_eq!((&lines[0]["handle"], &lines[1]["type"]), (&"alice".into(), &"device".into()));
    let events = |id: ConversationId| -> Vec<&Value> {
        let is_in = |line: &&Value| line["type"] == "event" && line["conversation"] == id.to_string();
        lines.iter().filter(is_in).collect()
    };
    let direct = lines.iter().find(|line| line["type"] == "conversation" && line["conversation"] == id.to_string());
    let members = direct.unwrap()["members"].as_array().unwrap();
    let handles: BTreeSet<_> = members.iter().map(|member| member["handle"].as_str().unwrap()).collect();
    assert_eq!(handles, BTreeSet::from(["alice", "bob"]));
    let direct = events(id);
    assert!(direct.iter().map(|event| event["seq"].as_u64().unwrap()).eq(1..=21), "each event once, in order");
    assert!(direct[1]["text"].as_str().unwrap().starts_with("0 long") && direct[1]["from"] == "alice");
    let lunch = events(group);
    assert_eq!(lunch.last().unwrap()["seq"], after.0 - 1, "up to the event that removed her");
    assert!(lunch.iter().any(|event| event["seq"] == seen.0 && event["text"] == "noon?"));
    assert!(!lines.iter().any(|line| line["conversation"] == secret.to_string()));
    let wrong = within_timeout("a refusal", alice.export(Some("nowhere"))).await;
    assert_eq!(code_of(wrong), Some(ErrorCode::InvalidArgument));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_closes_sign_up_with_one_command_and_for_good() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let config = server.dir().join("rove.toml");
    let file = || std::fs::read_to_string(&config).unwrap();
    let before = file();
    for [key, value] in [["accounts.sign_up", "shut"], ["drain_s", "9999"], ["log_level", "lod"], ["tls_key", "x"]] {
        let (code, _, error) = server.admin(&["set", key, value]);
        assert!(code != Some(0) && error.contains(key), "{error}");
    }
    assert_eq!(admin(&server, &["set", "accounts.sign_up", "closed"]).trim(), "changed: accounts.sign_up");
    assert_eq!(file().replace("\nsign_up = \"closed\"", "\nsign_up = \"open\""), before);
    let refused = Client::sign_up(&server.address(), "alice", PASSWORD, Options::new(StoreLocation::Memory)).await;
    assert_eq!(code_of(refused), Some(ErrorCode::Forbidden));
    server.kill();
    server.restart();
    assert!(admin(&server, &["settings"]).contains("accounts.sign_up = \"closed\""));
    assert!(admin(&server, &["metrics"]).contains("rove_refused_total"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_has_the_blocks_and_the_privacy_settings() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob) = tokio::join!(sign_up(&server, "alice"), sign_up(&server, "bob"));
    alice.block(bob.account()).await.unwrap();
    let exported = async |client: &Client| -> Vec<Value> {
        client.export(None).await.unwrap().lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    };
    let lines = exported(&alice).await;
    assert!(lines.contains(&json!({ "type": "block", "account": bob.account().0, "handle": "bob" })), "{lines:?}");
    assert!(lines.contains(&json!({ "type": "privacy", "presence": "Conversations", "activity": true })));
    assert!(exported(&bob).await.iter().all(|line| line["type"] != "block"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_logins_of_a_script_do_not_revoke_a_connected_device() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    admin(&server, &["set", "accounts.rate_limits", "false"]);
    let phone = rove_tests::person::Person::sign_up(&server, "alice").await;
    let mut session = phone.connect(&server).await;
    let login = json!({ "handle": "alice", "password": PASSWORD });
    for _ in 0..rove_core::directory::DEVICES {
        let (status, answer) = rove_tests::http3::post(&server, "/v1/log-in", &login).await;
        assert!(status < 300, "{answer}");
    }
    session.group(1, "", &[]).await;
}

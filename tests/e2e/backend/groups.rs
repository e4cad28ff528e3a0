//! `rove-server admin group`.

use rove_protocol::registry::Role;
use rove_tests::talk::say;
use rove_tests::{Server, http3, sign_up, until};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::App;

/// Runs `rove-server admin …`, and returns its output.
pub(crate) fn admin(server: &Server, line: &str) -> String {
    let (code, out, error) = block_in_place(|| server.admin(&line.split(' ').collect::<Vec<_>>()));
    assert_eq!(code, Some(0), "{line}: {error}");
    out
}

pub(crate) fn admin_json(server: &Server, line: &str) -> Value {
    serde_json::from_str(&admin(server, &format!("{line} --json"))).unwrap()
}

/// Runs a command that must fail with these words.
pub(crate) fn refused(server: &Server, line: &str, words: &str) {
    let (code, _, error) = block_in_place(|| server.admin(&line.split(' ').collect::<Vec<_>>()));
    assert!(code != Some(0) && error.contains(words), "{line}: {code:?} {error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_finds_takes_over_and_deletes_a_group() {
    let dir = tempfile::tempdir().unwrap();
    let server = block_in_place(|| Server::start(dir.path()));
    let (alice, carol) = tokio::join!(sign_up(&server, "alice"), sign_up(&server, "carol"));
    let id = alice.create_group("Café\n\u{1b}[2J", &[]).await.unwrap();
    until("the group", async || alice.summary(id).is_some()).await;
    say(&alice.open_conversation(id).await.unwrap(), "private").await;
    let app = App::create(&server, "rides");
    for ride in 0..6 {
        app.must(&server, &format!("PUT conversations/ride%0A{ride}"), json!({})).await;
    }

    let first = admin_json(&server, "group list --limit 4");
    let rest = admin_json(&server, &format!("group list --after {}", first["next"].as_str().unwrap()));
    let both = [first, rest].map(|page| page["groups"].as_array().unwrap().clone()).concat();
    assert_eq!(admin_json(&server, "group list"), json!({"groups": both, "next": null}));
    assert_eq!(admin(&server, "group list").lines().count(), 8, "titles and keys add no lines");
    assert_eq!(admin_json(&server, "group list --search CAFE")["groups"][0]["id"], id.to_string());
    assert!(admin(&server, "group list --search 5").ends_with("of rides, key \"ride\\n5\"\n"));
    let shown = admin(&server, &format!("group show {id}"));
    assert!(shown.contains("owner     alice") && !shown.contains("private") && !shown.contains('\u{1b}'), "{shown}");

    refused(&server, "group show lunch", "32 hexadecimal digits");
    refused(&server, &format!("group delete {:032} --yes", 0), "no group");
    refused(&server, &format!("group take-over {id} nobody"), "no account");
    refused(&server, &format!("group delete {id}"), "add --yes");
    assert_eq!(admin_json(&server, &format!("group take-over {id} @Carol --demote"))["members"][0]["handle"], "carol");
    let roles = || [&alice, &carol].map(|client| client.summary(id).map(|summary| summary.role));
    until("the new roles", async || roles() == [Some(Role::Member), Some(Role::Owner)]).await;

    for _ in 0..2 {
        assert_eq!(admin_json(&server, &format!("group delete {id} --yes"))["title"], "");
    }
    until("the end of the group", async || roles() == [Some(Role::None); 2]).await;
    refused(&server, &format!("group take-over {id} carol"), "is deleted");
    assert_eq!(admin(&server, "group list").lines().count(), 7);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_group_is_erased_by_itself_after_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = block_in_place(|| Server::start(dir.path()));
    let app = App::create(&server, "rides");
    let token = app.token(&server, "ria").await;
    let (_, ria) = http3::post(&server, "/v1/log-in/oidc", &json!({"id_token": token})).await;
    let ride = app.must(&server, "PUT conversations/ride", json!({"members": {"ria": "member"}})).await;
    // More than the bytes of one step.
    for _ in 0..80 {
        app.must(&server, "POST conversations/ride/messages", json!({"text": "private ".repeat(2_000)})).await;
    }
    let mut api = rove_tests::api::Api::connect(server.quic, &server.address().trust).await.unwrap();
    api.token = ria["access_token"].as_str().map(str::to_owned);
    app.must(&server, "DELETE conversations/ride", Value::Null).await;
    let (status, export) = api.ask(http::Method::GET, "/v1/export", bytes::Bytes::new()).await.unwrap();
    assert!(status == 200 && !String::from_utf8_lossy(&export).contains("private"));
    let (status, _) = api.ask(http::Method::GET, "/v1/export?after=", bytes::Bytes::new()).await.unwrap();
    assert!(status == 200, "an empty cursor gets the first page");
    server.kill();
    block_in_place(|| server.restart());
    let show = format!("group show {}", ride["id"].as_str().unwrap());
    until("the end of the erasure", async || admin_json(&server, &show)["events_to_erase"] == 0).await;
    assert_eq!(admin_json(&server, "group list")["groups"], json!([]));
}

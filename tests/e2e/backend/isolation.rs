//! Nothing escapes its backend.

use rove_client::registry::Role;
use rove_client::{LinkOptions, StoreLocation};
use rove_tests::Server;
use rove_tests::people::sign_up;
use rove_tests::talk::say;
use serde_json::{Value, json};

use super::{App, log_in};
use crate::bots::admin;

#[tokio::test(flavor = "multi_thread")]
async fn a_user_meets_no_user_of_another_backend() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [rides, shop] = ["rides", "shop"].map(|handle| App::create(&server, handle));
    let (ria, buyer, dora) =
        tokio::join!(rides.client(&server, "ria"), shop.client(&server, "ria"), sign_up(&server, "dora"));
    assert!(ria.create_direct(buyer.handle()).await.is_err());
    assert!(ria.create_direct_with(buyer.account()).await.is_err());
    assert!(ria.create_group("Both", &[buyer.account()]).await.is_err());
    assert!(dora.create_group("Both", &[ria.account(), buyer.account()]).await.is_err());
    assert_eq!(ria.find_users(&["ria"]).await.unwrap()[0].account, ria.account());

    // The groups of an ordinary account belong to the backend of their first members.
    let with_ria = dora.create_group("With Ria", &[ria.account()]).await.unwrap();
    let alone = dora.create_group("Alone", &[]).await.unwrap();
    for id in [with_ria, alone] {
        assert!(dora.change_members(id, &[(buyer.account(), Role::Member)]).await.is_err());
        let chat = dora.open_conversation(id).await.unwrap();
        say(&chat, &id.to_string()).await;
        let link = chat.create_link(LinkOptions::default()).await.unwrap();
        assert!(buyer.preview_link(&link).await.is_err() && buyer.join(&link).await.is_err());
    }
    assert_eq!(rides.column(&server, "events?types=message", "text").await, json!([with_ria.to_string()]));
    assert_eq!(shop.column(&server, "events", "id").await, json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operators_import_belongs_to_the_backend_of_its_users() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [rides, shop] = ["rides", "shop"].map(|handle| App::create(&server, handle));
    let handle = async |app: &App, id: &str| {
        app.must(&server, &format!("PUT users/{id}"), json!({})).await["handle"].as_str().unwrap().to_owned()
    };
    let export = rove_tests::folder().join("../server/import/samples/mattermost.jsonl").display().to_string();
    let import = |ada: &str, bob: &str| {
        server.admin(&["import", "mattermost", &export, "--source", "port", "--same", &format!("ada={ada},bob={bob}")])
    };
    let ada = handle(&rides, "ada").await;
    let (code, _, error) = import(&ada, &handle(&shop, "bob").await);
    assert!(code != Some(0) && error.contains("several backends"), "{error}");
    assert_eq!(rides.column(&server, "conversations", "id").await, json!([]));

    let (code, _, error) = server.admin(&[
        "import",
        "mattermost",
        &export,
        "--source",
        "other",
        "--rename-taken",
        "--same",
        &format!("ada={ada}"),
    ]);
    assert_eq!(code, Some(0), "{error}");
    let ids = rides.column(&server, "conversations", "id").await;
    assert_eq!(ids.as_array().unwrap().len(), 2);
    let path = format!("conversations-by-id/{}/messages", ids[0].as_str().unwrap());
    assert_eq!(rides.column(&server, &path, "user").await[0], "ada");
    assert_eq!(shop.call(&server, &format!("GET {path}"), Value::Null).await.0, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_ends_with_its_key_and_with_its_backend() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [kept, leaked] = [(); 2].map(|()| App::create(&server, "rides"));
    let works = async |token: &str| log_in(&server, token, StoreLocation::Memory).await.is_ok();
    let (good, later, stolen) =
        tokio::join!(kept.token(&server, "a"), kept.token(&server, "b"), leaked.token(&server, "c"));
    admin(&server, &["key", "revoke", "rides", &leaked.key]);
    let (secret, _) = stolen.split_once('.').unwrap();
    for token in [stolen.as_str(), secret, &format!("{secret}.{}", good.split_once('.').unwrap().1)] {
        assert!(!works(token).await, "{token}");
    }
    assert!(works(&good).await);
    assert_eq!(server.admin(&["account", "suspend", "rides"]).0, Some(0));
    assert!(!works(&later).await);
}

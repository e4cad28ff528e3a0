//! Web Push on a server that has only the files of `rove-server init`.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::os::unix::fs::PermissionsExt as _;

use rove_push::PushKey;
use rove_push_fakes::{Http, WebPush};
use rove_tests::person::Person;
use rove_tests::server::run;
use rove_tests::{Server, http3};
use serde_json::json;
use tempfile::TempDir;

fn initialised() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    run(&["init", "--listen", "127.0.0.1:0", "--dir", dir.path().to_str().unwrap()]);
    dir
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_sends_web_push_with_the_files_of_init() {
    let dir = initialised();
    let service = WebPush::start(Http::Any).await;
    let key = dir.path().join("web-push.pem");
    let ca = dir.path().join("service.pem");
    assert_eq!(key.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    std::fs::write(&ca, service.server.certificate()).unwrap();
    // A real service has a public address, the port 443 and a certificate that the system trusts.
    let ports = format!("[{}]", service.server.port());
    // A proxy would resolve names without the check of addresses. This one never answers.
    let proxy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let proxy_url = format!("http://{}", proxy.local_addr().unwrap());
    let variables = [
        ("ROVE_PUSH_ALLOW", "['127.0.0.1']"),
        ("ROVE_PUSH_WEB_PORTS", &ports),
        ("SSL_CERT_FILE", ca.to_str().unwrap()),
        ("ROVE_ACCOUNTS_SIGN_UP", "open"),
        ("ROVE_ACCOUNTS_CONSENT", "open"),
        ("HTTPS_PROXY", &proxy_url),
        ("NO_PROXY", ""),
    ];
    let server = Server::builder(dir.path()).configured().variables(&variables).start();
    let (_, offer) = http3::get(&server, "/v1/push").await;
    assert_eq!(offer["services"], json!(["webpush"]));
    assert!(offer.to_string().contains(&PushKey::load(&key).unwrap().public_key()), "{offer}");

    let alice = Person::sign_up(&server, "alice").await;
    let bob = Person::sign_up(&server, "bob").await;
    let browser = service.subscribe();
    let target =
        json!({ "service": "webpush", "endpoint": browser.endpoint, "p256dh": browser.p256dh, "auth": browser.auth });
    bob.register(&server, &json!({ "target": target, "preview": true })).await;
    let mut at_alice = alice.connect(&server).await;
    let group = at_alice.group(1, "Friends", &[bob.account()]).await;
    let seq = at_alice.say(group, "are you there?", &[]).await;
    let push = service.pushes.next().await.json();
    assert_eq!((&push["content"]["seq"], &push["body"]), (&json!(seq.0), &json!(null)), "{push}");
    assert!(!server.log().contains("push.web.contact"), "{}", server.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_for_webhooks_leaves_web_push_on() {
    let webhooks = "[push]\nkey_file = 'web-push.pem'\n[push.webhook]\nenabled = true\n";
    for (web, services) in [("", json!(["webpush", "webhook"])), ("[push.web]\nenabled = false\n", json!(["webhook"]))]
    {
        let dir = initialised();
        rove_kit::server::edit_config(dir.path(), |text| text + webhooks + web).unwrap();
        let server = Server::builder(dir.path()).configured().start();
        assert_eq!(http3::get(&server, "/v1/push").await.1["services"], services);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_starts_without_authorities_or_with_a_local_contact() {
    let dir = initialised();
    let variables =
        [("SSL_CERT_FILE", "/dev/null"), ("SSL_CERT_DIR", ""), ("ROVE_PUSH_WEB_CONTACT", "mailto:x@localhost")];
    let server = Server::builder(dir.path()).configured().variables(&variables).start();
    for advice in ["install the package ca-certificates", "Safari gets no notifications"] {
        rove_tests::until(advice, async || server.log().contains(advice)).await;
    }
}

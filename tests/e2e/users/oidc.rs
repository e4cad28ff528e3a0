//! Login with the ID tokens of an OpenID provider.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::SystemTime;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use rove_client::registry::ErrorCode;
use rove_client::{Client, Error, Options, PasswordChange, Proof, StoreLocation};
use rove_push_fakes::{Fault, Http};
use rove_tests::people::PASSWORD;
use rove_tests::server::binary;
use rove_tests::{Rove, Server, http3, sign_up, until};
use serde_json::{Value, json};

/// The number with which a provider publishes no key.
const NO_KEY: u8 = 0;

/// A provider that publishes one key.
pub(crate) struct Provider {
    pub(crate) server: rove_push_fakes::Server,
    published: Arc<AtomicU8>,
}

fn key(number: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[number; 32]).unwrap()
}

impl Provider {
    /// Starts a provider, and a Rove server that trusts it.
    async fn start(dir: &Path, sign_up: bool) -> (Self, Server) {
        Self::start_with(dir, sign_up, "").await
    }

    /// Like [`Provider::start`]. `keys` are further lines of `[oidc]`.
    async fn start_with(dir: &Path, sign_up: bool, keys: &str) -> (Self, Server) {
        let (provider, section) = Self::with_section(dir, sign_up).await;
        (provider, Server::start_with(dir, &format!("key_reset_needs_proof = true\n{section}{keys}\n")))
    }

    /// Starts a provider, and returns `[oidc]` for it.
    pub(crate) async fn with_section(dir: &Path, sign_up: bool) -> (Self, String) {
        let published = Arc::new(AtomicU8::new(1));
        let number = published.clone();
        let server = rove_push_fakes::Server::start(Http::One, move |head, _| {
            let x = BASE64.encode(key(number.load(Ordering::Relaxed)).public_key());
            let keys = format!("https://{}/keys", head.headers["host"].to_str().unwrap());
            let document = match head.uri.path() {
                "/.well-known/openid-configuration" => {
                    json!({ "jwks_uri": keys, "authorization_endpoint": keys, "token_endpoint": keys.replace("keys", "token") })
                }
                "/token" => json!({ "error": "invalid_grant", "error_description": "AADSTS7: a\r\nlasting cause" }),
                "/keys" if number.load(Ordering::Relaxed) == NO_KEY => json!({}),
                "/keys" => json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "x": x }] }),
                _ => json!({}),
            };
            http::Response::new(document.to_string())
        })
        .await;
        std::fs::write(dir.join("id.pem"), server.certificate()).unwrap();
        let section =
            format!("[oidc]\nissuer = '{}'\nclient_ids = ['app']\nsign_up = {sign_up}\nca = 'id.pem'\n", server.url());
        (Self { server, published }, section)
    }

    pub(crate) fn token(&self, key_number: u8, subject: &str, username: &str) -> String {
        self.sign(key_number, json!({ "sub": subject, "preferred_username": username }))
    }

    fn sign(&self, key_number: u8, mut claims: Value) -> String {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
        claims["iss"] = self.server.url().into();
        claims["aud"] = "app".into();
        claims["iat"] = now.into();
        claims["exp"] = (now + 300).into();
        let message = format!("{}.{}", BASE64.encode(r#"{"alg":"EdDSA"}"#), BASE64.encode(claims.to_string()));
        format!("{message}.{}", BASE64.encode(key(key_number).sign(message.as_bytes())))
    }
}

async fn log_in(server: &Server, token: &str, handle: Option<&str>) -> Result<Client, ErrorCode> {
    let options = Options::new(StoreLocation::Memory);
    Client::log_in_with_id_token(&server.address(), token, handle, options).await.map_err(|error| match error {
        Error::Server { code, .. } => code,
        other => panic!("{other}"),
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_13_2_an_identity_has_one_account_whatever_its_name_is() {
    let dir = tempfile::tempdir().unwrap();
    let (provider, server) = Provider::start_with(dir.path(), true, "handle = 'app'").await;
    let bob = sign_up(&server, "bob").await;
    let alice = log_in(&server, &provider.token(1, "a", "alice"), None).await.unwrap();
    assert_eq!(alice.create_direct("bob").await.unwrap(), bob.create_direct("alice").await.unwrap());
    let renamed = log_in(&server, &provider.token(1, "a", "bob"), None).await.unwrap();
    assert_eq!(renamed.account(), alice.account());

    let impostor = provider.token(1, "m", "bob");
    assert_eq!(log_in(&server, &impostor, None).await.err(), Some(ErrorCode::NameTaken));
    assert_ne!(log_in(&server, &impostor, Some("mallory")).await.unwrap().account(), bob.account());
    let (status, _) = http3::post(&server, "/v1/log-in", &json!({ "handle": "alice", "password": "" })).await;
    assert_eq!(status, 401, "the account has no password");

    alice.enable_encryption().await.unwrap();
    let refused = renamed.reset_encryption_with(Proof::IdToken(impostor.clone())).await;
    assert_eq!(refused.unwrap_err().code(), ErrorCode::Forbidden);
    renamed.reset_encryption_with(Proof::IdToken(provider.token(1, "a", ""))).await.unwrap();

    let refused = alice.delete_account(Proof::IdToken(impostor)).await;
    assert!(matches!(refused, Err(Error::Server { code: ErrorCode::Forbidden, .. })), "{refused:?}");
    alice.delete_account(Proof::IdToken(provider.token(1, "a", ""))).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_key_of_the_provider_replaces_the_old_one() {
    let dir = tempfile::tempdir().unwrap();
    let (provider, server) = Provider::start(dir.path(), false).await;
    let refusal = async |key| log_in(&server, &provider.token(key, "a", "alice"), None).await.err().unwrap();
    assert_eq!(refusal(1).await, ErrorCode::Forbidden, "the token is valid, but sign-up is closed");
    for _ in 0..20 {
        assert_eq!(refusal(2).await, ErrorCode::Unauthenticated);
    }
    assert!(provider.server.requests() < 20, "forged tokens must not flood the provider");
    provider.published.store(2, Ordering::Relaxed);
    until("the new key", async || refusal(2).await == ErrorCode::Forbidden).await;
    assert_eq!(refusal(1).await, ErrorCode::Unauthenticated);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_id_token_adds_a_limited_number_of_devices() {
    let dir = tempfile::tempdir().unwrap();
    let (provider, mut server) = Provider::start(dir.path(), true).await;
    let token = provider.token(1, "a", "alice");
    log_in(&server, &token, None).await.unwrap();
    server.kill();
    server.restart_with_variable("ROVE_ACCOUNTS_RATE_LIMITS", "true");
    let body = json!({ "id_token": token });
    let mut devices = 0;
    until("the limit", async || {
        let (status, _) = http3::post(&server, "/v1/log-in/oidc", &body).await;
        devices += u32::from(status == 200);
        status == 429
    })
    .await;
    assert_eq!(devices, 30);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_signed_claim_decides_the_handle() {
    let dir = tempfile::tempdir().unwrap();
    let (provider, server) = Provider::start_with(dir.path(), true, "handle_domains = ['corp.example']").await;
    for (claim, handle, suffix) in [
        ("alice@partner.example", "alice_at_partner.example", 0),
        ("", "user-", 4),
        ("alice@corp.example", "alice", 0),
        ("Alice", "alice-", 4),
    ] {
        let request = json!({ "id_token": provider.token(1, &format!("id {claim}"), claim), "handle": "alice" });
        let (_, answer) = http3::post(&server, "/v1/log-in/oidc", &request).await;
        let rest = answer["handle"].as_str().and_then(|given| given.strip_prefix(handle));
        assert_eq!(rest.map(str::len), Some(suffix), "{answer}");
    }
}

/// Returns the account of a backend's user, whom it creates if necessary.
async fn user_of(server: &Server, key: &str, id: &str) -> String {
    let path = format!("/v1/app/users/{id}");
    let (_, user) = http3::call(server, http::Method::PUT, &path, key, Some(&json!({}))).await;
    user["account"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_named_backend_shares_the_ids_of_the_provider() {
    let dir = tempfile::tempdir().unwrap();
    let (provider, mut server) = Provider::start(dir.path(), true).await;
    let [shop, portal] = ["shop", "portal"]
        .map(|bot| server.admin(&["bot", "key", "create", bot, "--scopes", "all"]).1.trim().to_owned());
    let employee = async |server: &Server, sub: &str| {
        log_in(server, &provider.token(1, sub, ""), None).await.unwrap().account().0.to_string()
    };
    // Returns whether a user and an employee with one id have one account, in both orders.
    let meet = async |server: &Server, key: &str, [first, second]: [&str; 2]| {
        [
            employee(server, first).await == user_of(server, key, first).await,
            user_of(server, key, second).await == employee(server, second).await,
        ]
    };
    assert_eq!(meet(&server, &portal, ["1", "2"]).await, [false; 2]);

    server.kill();
    server.restart_with_variable("ROVE_OIDC_BACKEND", "Portal");
    assert_eq!(meet(&server, &shop, ["3", "4"]).await, [false; 2]);
    assert_eq!(meet(&server, &portal, ["3", "5"]).await, [true; 2]);
    assert_eq!(meet(&server, &portal, ["1", "2"]).await, [false; 2], "two accounts stay two");
    assert_eq!(meet(&server, &shop, ["3", "5"]).await, [false; 2]);

    server.kill();
    server.restart();
    assert_eq!(meet(&server, &portal, ["3", "5"]).await, [true; 2], "links stay");
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_13_2_a_new_subject_claim_loses_and_opens_no_account() {
    let dir = tempfile::tempdir().unwrap();
    let (provider, mut server) = Provider::start(dir.path(), true).await;
    let token = |sub: &str, oid: &str| provider.sign(1, json!({ "sub": sub, "oid": oid, "preferred_username": sub }));
    let handle = async |server: &Server, sub: &str, oid: &str| {
        let (_, answer) = http3::post(server, "/v1/log-in/oidc", &json!({ "id_token": token(sub, oid) })).await;
        answer["handle"].as_str().or(answer["error"]["message"].as_str()).unwrap().to_owned()
    };
    for sub in ["ann", "ann-again"] {
        assert_eq!(handle(&server, sub, "A").await, sub);
    }
    sign_up(&server, "lea").await.link_identity(PASSWORD, &token("lea-phone", "L")).await.unwrap();

    server.kill();
    server.restart_with_variable("ROVE_OIDC_SUBJECT_CLAIM", "oid");
    sign_up(&server, "max").await.link_identity(PASSWORD, &token("max-phone", "M")).await.unwrap();
    for (sub, oid, expected) in [
        ("ann", "", "ann"),
        ("ann", "A", "ann"),
        ("ann-web", "A", "ann"),
        ("ann-again", "A", "ann-again"),
        ("lea-phone", "L", "lea"),
        ("lea-web", "L", "lea"),
        ("new", "N", "new"),
        ("new-web", "N", "new"),
        ("eve", "ann", "eve"),
        ("A", "E", "a"),
    ] {
        assert_eq!(handle(&server, sub, oid).await, expected, "{sub} {oid}");
    }
    assert!(handle(&server, "stranger", "").await.contains("no claim `oid`"));
    let options = Options::new(StoreLocation::Memory);
    let lea = Client::log_in(&server.address(), "lea", PASSWORD, options).await.unwrap();
    lea.unlink_identity(PASSWORD).await.unwrap();
    assert_eq!(handle(&server, "lea-web", "L").await, "lea-web", "both keys have left the account");

    server.kill();
    server.restart_with_variable("ROVE_OIDC_SUBJECT_CLAIM", "sub");
    for (sub, expected) in [("ann-web", "ann"), ("new", "new"), ("new-web", "new"), ("max-phone", "max"), ("N", "n")] {
        assert_eq!(handle(&server, sub, "A").await, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_the_log_and_the_doctor_give_the_reason_of_the_provider() {
    let dir = tempfile::tempdir().unwrap();
    let (provider, section) = Provider::with_section(dir.path(), true).await;
    let server = Server::start_with(dir.path(), &format!("{section}web_client_id = 'app'\n"));
    let grant = json!({ "code": "c", "code_verifier": "v", "redirect_uri": "https://chat.example/" });
    let redeem = async || http3::post(&server, "/v1/sign-on/token", &grant).await;
    let doctor = || {
        let mut command = Command::new(binary("rove-server"));
        let output = command.args(["doctor", "--config", "rove.toml"]).current_dir(dir.path()).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let finds = |words: &str| {
        let report = tokio::task::block_in_place(doctor);
        assert!(report.contains(words), "{report}");
    };
    finds("ok       sign_on");
    provider.server.next(Fault::Status(503, None, String::new()));
    finds("FAULT    sign_on        the OpenID provider cannot be reached");

    provider.published.store(NO_KEY, Ordering::Relaxed);
    finds("FAULT    sign_on        the provider publishes no public key");
    let (status, answer) = redeem().await;
    assert!(status == 502 && answer.to_string().contains("no public key"), "{answer}");
    let (_, answer) = http3::post(&server, "/v1/log-in/oidc", &json!({ "id_token": provider.token(1, "a", "") })).await;
    assert!(answer.to_string().contains("no public key"), "{answer}");
    server.wait_for_log("no public key").await;

    provider.published.store(1, Ordering::Relaxed);
    until("the key", async || redeem().await.0 == 401).await;
    assert!(redeem().await.1.to_string().contains("AADSTS7: a lasting cause"));
    server.wait_for_log("AADSTS7: a lasting cause").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_13_3_a_link_needs_both_proofs_and_a_free_identity() {
    let dir = tempfile::tempdir().unwrap();
    let (provider, server) = Provider::start_with(dir.path(), true, "handle = 'app'").await;
    let alice = sign_up(&server, "alice").await;
    let bob = sign_up(&server, "bob").await;
    let [a, b, c] = ["a", "b", "c"].map(|subject| provider.token(1, subject, "alice"));
    let account = async |token: &str| log_in(&server, token, None).await.ok().map(|client| client.account());
    let carol = log_in(&server, &c, Some("carol")).await.unwrap();
    assert!(!carol.log_in_methods().await.unwrap().has_password);

    for _ in 0..2 {
        alice.link_identity(PASSWORD, &a).await.unwrap();
    }
    for (client, password, token, code) in [
        (&bob, "a wrong one", &b, ErrorCode::Forbidden),
        (&carol, "", &b, ErrorCode::Forbidden),
        (&bob, PASSWORD, &provider.token(2, "b", ""), ErrorCode::InvalidArgument),
        (&bob, PASSWORD, &a, ErrorCode::NameTaken),
        (&alice, PASSWORD, &c, ErrorCode::NameTaken),
    ] {
        assert_eq!(client.link_identity(password, token).await.unwrap_err().code(), code);
    }
    assert_eq!(alice.unlink_identity("a wrong one").await.unwrap_err().code(), ErrorCode::Forbidden);
    assert_eq!([account(&a).await, account(&b).await], [Some(alice.account()), None]);

    alice.link_identity(PASSWORD, &b).await.unwrap();
    assert_eq!([account(&a).await, account(&b).await], [None, Some(alice.account())]);
    alice.unlink_identity(PASSWORD).await.unwrap();
    assert_eq!(account(&b).await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_terminal_says_that_a_link_replaces_another() {
    let dir = tempfile::tempdir().unwrap();
    let (provider, server) = Provider::start(dir.path(), false).await;
    let alice = Rove::sign_up(&server, dir.path(), "alice");
    let file = dir.path().join("token");
    let warns = |subject| {
        std::fs::write(&file, provider.token(1, subject, "")).unwrap();
        let said = alice.run(&format!("link-identity --id-token-file {}", file.display()), 0).stderr;
        String::from_utf8(said).unwrap().contains("can no longer log in")
    };
    assert_eq!(["a", "b"].map(warns), [false, true]);
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_13_4_a_password_that_logs_out_devices_ends_the_link() {
    let dir = tempfile::tempdir().unwrap();
    let (provider, server) = Provider::start(dir.path(), false).await;
    let alice = sign_up(&server, "alice").await;
    let thief = provider.token(1, "thief", "");
    alice.link_identity(PASSWORD, &thief).await.unwrap();
    for log_out_others in [false, true] {
        let password = PASSWORD.to_owned();
        let new_password = PASSWORD.to_owned();
        alice.change_password(PasswordChange { password, new_password, log_out_others }).await.unwrap();
        assert_eq!(alice.log_in_methods().await.unwrap().is_linked, !log_out_others);
        assert_eq!(log_in(&server, &thief, None).await.is_err(), log_out_others);
    }
    alice.link_identity(PASSWORD, &thief).await.unwrap();
    let codes = alice.recovery_codes(PASSWORD).await.unwrap();
    Client::reset_password(&server.address(), &codes[0], PASSWORD).await.unwrap();
    assert_eq!(log_in(&server, &thief, None).await.err(), Some(ErrorCode::Forbidden));
}

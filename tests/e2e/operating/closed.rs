//! A new server is closed, however it was created.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::path::Path;
use std::process::Command;

use http::Method;
use rove_client::registry::ErrorCode;
use rove_client::{Client, Options, StoreLocation};
use rove_kit::server::ServerProcess;
use rove_tests::people::PASSWORD;
use rove_tests::ports::reserve;
use rove_tests::server::{binary, run};
use rove_tests::{Server, http3};
use serde_json::json;
use tokio::task::block_in_place;

/// Returns a command that runs in `dir`, with free ports.
fn program(dir: &Path, line: &str) -> Command {
    let clients = reserve(1).to_string();
    let peers = reserve(1).to_string();
    let mut command = Command::new(binary("rove-server"));
    command.args(line.split(' ')).current_dir(dir).env("HOSTNAME", "rove-1");
    command.envs(["ROVE_LISTEN_QUIC", "ROVE_LISTEN_HTTPS"].map(|name| (name, &clients)));
    command.env("ROVE_CLUSTER_LISTEN", &peers);
    command
}

fn finish(dir: &Path, line: &str) -> String {
    let output = program(dir, line).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

/// Creates a node as a container does.
fn first_start(dir: &Path, flags: &str, variables: &[(&str, &str)]) {
    let mut command = program(dir, &format!("serve --config rove.toml --init{flags}"));
    command.envs(variables.iter().copied());
    let log = std::fs::File::create(dir.join("first.log")).unwrap();
    let (_process, announcement) = ServerProcess::spawn(command, log).unwrap();
    announcement.wait(rove_tests::TIMEOUT).unwrap();
}

async fn scrape(server: &Server, token: &str) -> u16 {
    http3::call(server, Method::GET, "/metrics", token, None).await.0
}

/// Checks what strangers and a stolen session cannot do, and that the operator lets a person in.
async fn is_closed(server: &Server, token_file: &Path) {
    server.wait_for_log("`rove-server admin invite` prints a code for the first signup").await;
    assert!(!server.log().contains("0.1.2"), "{}", server.log());
    let stranger = json!({ "handle": "stranger", "password": PASSWORD });
    assert_eq!(http3::post(server, "/v1/sign-up", &stranger).await.0, 403);

    let invitation = Some(block_in_place(|| server.admin(&["invite"])).1.trim().to_owned());
    let options = Options { invitation, ..Options::new(StoreLocation::Memory) };
    let first = Client::sign_up(&server.address(), "first", PASSWORD, options).await.unwrap();
    first.enable_encryption().await.unwrap();
    let thief =
        Client::log_in(&server.address(), "first", PASSWORD, Options::new(StoreLocation::Memory)).await.unwrap();
    assert_eq!(thief.reset_encryption().await.unwrap_err().code(), ErrorCode::Forbidden);

    let (_, session) = http3::post(server, "/v1/log-in", &json!({ "handle": "first", "password": PASSWORD })).await;
    let token = std::fs::read_to_string(token_file).unwrap_or_default();
    for wrong in ["", &"0".repeat(32), session["access_token"].as_str().unwrap()] {
        assert_eq!(scrape(server, wrong).await, 401);
    }
    assert_eq!(scrape(server, token.trim()).await, if token_file.exists() { 200 } else { 401 });
    for probe in ["/healthz", "/readyz"] {
        assert_eq!(http3::get_text(server, probe).await.0, 200);
    }
}

fn start(dir: &Path, variables: &[(&str, &str)]) -> Server {
    block_in_place(|| Server::builder(dir).configured().variables(variables).start())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_of_init_is_closed_and_init_says_how_to_get_in() {
    let dir = tempfile::tempdir().unwrap();
    assert!(finish(dir.path(), "init").contains("rove-server admin invite --config ./rove.toml"));
    let token = dir.path().join("metrics-token");
    assert!(token.exists());
    is_closed(&start(dir.path(), &[]), &token).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_an_empty_file_is_closed() {
    let dir = tempfile::tempdir().unwrap();
    finish(dir.path(), "init");
    for file in ["metrics-token", "rove.cluster.toml"] {
        std::fs::remove_file(dir.path().join(file)).unwrap();
    }
    std::fs::write(dir.path().join("rove.toml"), "").unwrap();
    is_closed(&start(dir.path(), &[]), &dir.path().join("metrics-token")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_is_closed() {
    let dir = tempfile::tempdir().unwrap();
    block_in_place(|| first_start(dir.path(), "", &[]));
    is_closed(&start(dir.path(), &[]), &dir.path().join("metrics-token")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_the_chart_is_closed() {
    let dir = tempfile::tempdir().unwrap();
    let shared = dir.path().join("shared");
    run(&["pki", "shared", "--out", shared.to_str().unwrap()]);
    let listen = reserve(1).to_string();
    let peers = format!("[{{ node = 1, address = '{listen}' }}]");
    let variables = [("ROVE_CLUSTER_LISTEN", listen.as_str()), ("ROVE_CLUSTER_PEERS", &peers)];
    block_in_place(|| first_start(dir.path(), " --shared shared", &variables));
    assert!(shared.join("metrics-token").exists());
    is_closed(&start(dir.path(), &variables), &shared.join("metrics-token")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_written_setting_makes_the_metrics_public() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("admin-token"), "a".repeat(32)).unwrap();
    let admin = "admin = { listen = '127.0.0.1:0', token_file = 'admin-token', public_metrics = true }\n";
    assert_eq!(scrape(&Server::start_with(dir.path(), admin), "").await, 200);
}

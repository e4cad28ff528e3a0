//! The terminal with an outgoing proxy. A process has one proxy, so each step is a command.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

use std::fs;
use std::process::Stdio;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rove_client::ServerAddress;
use rove_tests::certificates::renew_for_clients;
use rove_tests::ports::reserve;
use rove_tests::slow::{Shape, SlowLink};
use rove_tests::tinyproxy::{HIDDEN_ADDRESS, PASSWORD, Tinyproxy, USER};
use rove_tests::{Rove, Server, within_timeout};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::process::Command;

use super::portals::{acceptor, beside, serve_pages};

type Variables<'a> = &'a [(&'a str, &'a str)];

fn command(rove: &Rove, variables: Variables<'_>, line: &str) -> Command {
    let mut command = Command::from(rove.command(line));
    command.envs(["HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy"].map(|name| (name, "")));
    command.envs(variables.iter().copied()).stdout(Stdio::piped()).kill_on_drop(true);
    command
}

fn without_password(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes).into_owned();
    assert!(!text.contains(&PASSWORD[1..]) && !text.contains(&STANDARD.encode(format!("{USER}:{PASSWORD}"))));
    text
}

/// Returns the output, or with another exit code than 0 the error.
async fn run(rove: &Rove, variables: Variables<'_>, line: &str, code: i32) -> String {
    let output = within_timeout(line, command(rove, variables, line).output()).await.unwrap();
    let printed = without_password(&output.stdout);
    let said = without_password(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{line} with {variables:?}: {said}");
    if code == 0 { printed } else { said }
}

/// Runs a command until it prints these words.
async fn shows(rove: &Rove, variables: Variables<'_>, line: &str, words: &str) {
    let mut child = command(rove, variables, line).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let read =
        async { while !without_password(lines.next_line().await.unwrap().unwrap().as_bytes()).contains(words) {} };
    within_timeout(words, read).await;
    child.kill().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_works_through_a_proxy_and_shows_its_password_nowhere() {
    let Some(proxy) = Tinyproxy::start("a client behind a proxy").await else { return };
    let dir = tempfile::tempdir().unwrap();
    let lobby = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let hidden = ServerAddress { host: HIDDEN_ADDRESS.to_owned(), ..server.address() };
    server.kill();
    server.restart_with_variable("ROVE_ADVERTISE", &hidden.nodes()[0]);
    let alice = Rove::at(dir.path().join("alice"));
    let file = dir.path().join("plan");
    let url = format!("{USER}:%{:x}{}@{}", PASSWORD.as_bytes()[0], &PASSWORD[1..], proxy.address());
    let logged = [("https_proxy", url.as_str()), ("ROVE_LOG", "trace")];

    // The direct path is closed, then shows a foreign certificate or a filter's page, then hangs.
    run(&alice, &logged[1..], &format!("sign-up alice --server {hidden} --proxy {}", proxy.url()), 0).await;
    let direct = TcpListener::bind(&hidden.nodes()[0]).await.unwrap();
    renew_for_clients(lobby.path(), u64::from(u32::MAX), true);
    for (home, line) in [(lobby.path(), "new-group Plans"), (server.dir(), "devices")] {
        beside(serve_pages(&direct, Some(acceptor(home)), 403), async { _ = run(&alice, &logged, line, 0).await })
            .await;
    }
    fs::write(&file, "plan".repeat(50_000)).unwrap();
    let sent = run(&alice, &logged, &format!("send #Plans --json --file {}", file.display()), 0).await;
    fs::remove_dir_all(alice.profile.join("rove.db.files")).unwrap();
    let download = format!("download #Plans {} --stdout", serde_json::from_str::<Value>(&sent).unwrap()["seq"]);
    assert_eq!(run(&alice, &logged, &download, 0).await.len(), 200_000);
    shows(&alice, &logged[..1], "notifications", "#Plans").await;

    shows(&alice, &[], &format!("trace --proxy {}", proxy.address()), "HTTP status 407").await;
    shows(&alice, &[], &format!("trace --proxy other:{PASSWORD}@{}", proxy.address()), "name and password").await;
    assert!(run(&alice, &[], &format!("list --proxy socks5://{url}"), 2).await.contains("SOCKS"));
    for entry in alice.profile.read_dir().unwrap() {
        without_password(&fs::read(entry.unwrap().path()).unwrap_or_default());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_direct_path_keeps_working_whatever_the_variables_name() {
    let Some(proxy) = Tinyproxy::start("a client beside a proxy").await else { return };
    let dir = tempfile::tempdir().unwrap();
    let (server, link) = SlowLink::server(dir.path(), "", Shape::FAST.without_udp());
    let works = async |index: usize, url: &str, exceptions: &str| {
        let rove = Rove::at(dir.path().join(format!("user{index}")));
        let variables = [("HTTPS_PROXY", url), ("no_proxy", exceptions)];
        run(&rove, &variables, &format!("sign-up user{index} --server {}", link.address(&server)), 0).await;
        run(&rove, &variables, "new-group Plans", 0).await;
    };
    works(0, &proxy.url(), "intranet, 127.0.0.0/8").await;
    assert!(proxy.requests().is_empty());

    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let [dead, refusing, hanging] =
        [reserve(1), proxy.address(), silent.local_addr().unwrap()].map(|at| at.to_string());
    let urls = [format!("socks5://{dead}"), format!("{USER}:{PASSWORD}"), dead, refusing, hanging];
    futures::future::join_all(urls.iter().zip(1..).map(|(url, index)| works(index, url, ""))).await;
    assert!(proxy.connects().contains(&link.front(1).to_string()));
}

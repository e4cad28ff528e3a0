//! Nodes get their certificate from a real ACME authority on this machine, and renew it.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

pub(crate) mod pebble;

use std::path::Path;

use quinn::rustls::pki_types::CertificateDer;
use rove_tests::cluster::{command, edit};
use rove_tests::server::run;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Cluster, Server, answered, http3, sign_up, until};

use pebble::Pebble;

/// Lives of certificates in seconds: one that is renewed after 6 s, and one that no test outlives.
const SHORT: u64 = 9;
const LONG: u64 = 90 * 86_400;
const ORDERING: &str = "ordering a certificate";

/// Waits until the node serves a certificate that is valid for all `names`, and returns it.
async fn certified(pebble: &Pebble, server: &Server, names: &[&str]) -> CertificateDer<'static> {
    answered(&format!("a certificate for {names:?}"), async || {
        let mut served = Vec::new();
        for name in names {
            served.push(pebble.verify(server.https, name).await?);
        }
        served.dedup();
        if served.len() == 1 { served.pop() } else { None }
    })
    .await
}

/// Waits until `cluster status` reports a failed order with these words.
async fn warned(server: &Server, words: &str) {
    until(&format!("a warning with {words:?}"), async || {
        let (_, status, _) = command(&server.dir().join("rove.toml"), &["status"]);
        status.split_once("cannot order the certificate").is_some_and(|(_, reason)| reason.contains(words))
    })
    .await;
    until("the metric", async || http3::metric(server, "rove_acme_failures").await > 0).await;
}

async fn no_failures(server: &Server) {
    until("the end of the failures", async || http3::metric(server, "rove_acme_failures").await == 0).await;
}

fn reload(server: &Server) -> String {
    run(&["reload", "--config", server.dir().join("rove.toml").to_str().unwrap()])
}

/// Reloads until the node has a certificate for `name`. A reload ends the pause after a failure,
/// but the attempt that fails may still be running.
async fn retried(pebble: &Pebble, server: &Server, name: &str) {
    until("a successful order", async || {
        reload(server);
        pebble.verify(server.https, name).await.is_some()
    })
    .await;
}

/// Gives node N, whose directory is `home`, the name nodeN.test and `[acme]`.
fn enable(pebble: &Pebble, home: &Path) {
    let node = home.to_str().unwrap().rsplit_once('-').unwrap().1.parse().unwrap();
    edit(home, |text| format!("advertise = 'node{node}.test:7683'\n{text}{}", pebble.table(node)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_gets_and_renews_a_certificate_and_keeps_its_pin() {
    let Some(mut pebble) = Pebble::prepare().await else { return };
    pebble.point("chat.test", 1).await;
    let dir = tempfile::tempdir().unwrap();
    let directory = pebble.directory();
    let ca_file = pebble.ca_file();
    let listen = pebble.listen(1).to_string();
    let place = ["init", "--dir", dir.path().to_str().unwrap(), "--listen", "127.0.0.1:0", "--host", "Chat.test"];
    let acme = ["--acme", "admin@chat.test", "--acme-directory", &directory, "--acme-listen", &listen];
    run(&[&place[..], &acme, &["--acme-ca", ca_file.to_str().unwrap()]].concat());

    // The authority is down. The node says so, and serves its self-signed certificate.
    let server = Server::builder(dir.path()).in_environment().variable("ROVE_ACCOUNTS_SIGN_UP", "open").start();
    warned(&server, &directory).await;
    server.wait_for_log("the certificate cannot be ordered").await;
    let alice = sign_up(&server, "alice").await;
    let group = alice.create_group("all", &[]).await.unwrap();
    let talk = alice.open_conversation(group).await.unwrap();

    pebble.start(SHORT).await;
    retried(&pebble, &server, "chat.test").await;
    let first = certified(&pebble, &server, &["chat.test"]).await;
    assert_eq!(reload(&server), "nothing has changed\n");
    until("a renewal", async || certified(&pebble, &server, &["chat.test"]).await != first).await;
    no_failures(&server).await;

    // The authority forgets the account of the node.
    pebble.start(LONG).await;
    certified(&pebble, &server, &["chat.test"]).await;
    until("the metrics of the certificate", async || {
        let expires = http3::metric(&server, "rove_certificate_expires").await;
        expires.saturating_sub(http3::metric(&server, "rove_certificate_begins").await).abs_diff(LONG) <= 1
    })
    .await;

    // The old session continues, and a new client has only the pin of the self-signed certificate.
    wait_for_events(&talk, say(&talk, "still here").await).await;
    sign_up(&server, "bob").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_share_a_certificate_that_gains_the_name_of_a_new_node() {
    let Some(mut pebble) = Pebble::prepare().await else { return };
    pebble.start(LONG).await;
    pebble.point("node1.test", 1).await;
    pebble.point("node2.test", 2).await;
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_after(dir.path(), 2, "", |home| enable(&pebble, home));
    let first = certified(&pebble, cluster.node(2), &["node1.test", "node2.test"]).await;
    assert_eq!(certified(&pebble, cluster.node(1), &["node1.test", "node2.test"]).await, first);

    // The name of the new node is not in the DNS yet. It serves the certificate of the others.
    let home = cluster.prepare_unknown_node(3);
    enable(&pebble, &home);
    let starting = cluster.start_in(home);
    cluster.status_until(1, "node 3 being noticed", |status| status["members"]["waiting"][0]["node"] == 3).await;
    until("the addition of node 3", async || cluster.command(1, &["add", "3"]).0 == Some(0)).await;
    cluster.joined(starting);
    warned(cluster.node(2), "node3.test").await;
    assert_eq!(certified(&pebble, cluster.node(3), &["node1.test"]).await, first);

    pebble.point("node3.test", 3).await;
    retried(&pebble, cluster.node(3), "node3.test").await;
    let all = ["node1.test", "node2.test", "node3.test"];
    let second = certified(&pebble, cluster.node(1), &all).await;
    for node in cluster.ids() {
        assert_eq!(certified(&pebble, cluster.node(node), &all).await, second);
        no_failures(cluster.node(node)).await;
    }

    // A node saves the certificate after it has updated the metric.
    let saved = |node| std::fs::read(cluster.node(node).dir().join("data/acme/certificate.json")).unwrap();
    until("equal files", async || saved(1) == saved(2) && saved(2) == saved(3)).await;
    let orders = |cluster: &Cluster| cluster.ids().map(|node| cluster.node(node).log().matches(ORDERING).count()).sum();
    let before: usize = orders(&cluster);
    cluster.kill_all();
    std::fs::remove_dir_all(cluster.node(1).dir().join("data/acme")).unwrap();
    cluster.restart_all();
    assert_eq!(pebble.verify(cluster.node(2).https, "node3.test").await.as_ref(), Some(&second));
    assert_eq!(certified(&pebble, cluster.node(1), &all).await, second);
    assert_eq!(orders(&cluster), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_others_renew_without_a_dead_node_and_add_it_when_it_returns() {
    let Some(mut pebble) = Pebble::prepare().await else { return };
    pebble.start(SHORT).await;
    let all = ["node1.test", "node2.test", "node3.test"];
    for (node, name) in (1..).zip(all) {
        pebble.point(name, node).await;
    }
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_after(dir.path(), 3, "", |home| enable(&pebble, home));
    certified(&pebble, cluster.node(3), &all).await;

    // Node 1 is the one that orders.
    cluster.node_mut(1).kill();
    let https = cluster.node(3).https;
    until("a certificate without node 1", async || {
        let before = pebble.verify(https, all[1]).await;
        before.is_some() && pebble.verify(https, all[0]).await.is_none() && pebble.verify(https, all[2]).await == before
    })
    .await;

    cluster.node_mut(1).restart();
    certified(&pebble, cluster.node(1), &all).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_authority_or_the_operator_has_a_young_certificate_renewed() {
    use base64::Engine as _;

    use crate::backup::world::at;

    let Some(mut pebble) = Pebble::prepare().await else { return };
    pebble.start(LONG).await;
    pebble.point("node1.test", 1).await;
    pebble.point("node2.test", 2).await;
    let mut tasks = tokio::task::JoinSet::new();
    let (revoke, revoked) = tokio::sync::watch::channel(Vec::<u8>::new());
    // The id has the key identifier and the serial number, and both are in the certificate.
    let is_revoked = move |id: &str| {
        let mut parts =
            id.split('.').map(|part| base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(part).unwrap());
        parts.all(|part| revoked.borrow().windows(part.len()).any(|found| found == part))
    };
    let directory = pebble.with_renewal_information(&mut tasks, is_revoked).await;
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_after(dir.path(), 2, "partitions = 1\n", |home| {
        enable(&pebble, home);
        edit(home, |text| text.replace(&pebble.directory(), &directory));
    });
    let served = async || certified(&pebble, cluster.node(2), &["node1.test", "node2.test"]).await;
    let first = served().await;
    revoke.send_replace(first.to_vec());
    until("a renewal", async || served().await != first).await;

    // Node 1 is the one that orders. Pebble refuses some nonces, so a first attempt may fail.
    let second = served().await;
    until("the command", async || at(&cluster.home(2), &["renew"]).code == Some(0)).await;
    assert!(![first, second].contains(&served().await));
    pebble.stop();
    at(&cluster.home(2), &["renew"]).failed_with(&["cannot be ordered"]);
}

//! The keys of three real nodes are replaced while people chat: as planned, and after a theft.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use rove_client::{Client, Conversation};
use rove_tests::cluster::edit;
use rove_tests::server::binary;
use rove_tests::talk::Posting;
use rove_tests::{Cluster, Rove, answered, sign_up, until};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::task::block_in_place;

use crate::backend::groups::{admin, admin_json};
use crate::backup::world::at;
use crate::networks::portals::{acceptor, serve_pages};
use crate::nodes::join::{fails, start_both, succeeds};

/// Starts three nodes as the manual does.
pub(super) async fn three_nodes(dir: &Path) -> Cluster {
    let mut cluster = block_in_place(|| Cluster::found(dir, "partitions = 2\n", ""));
    for (node, token) in (2..).zip(cluster.invite(1, &["2"])) {
        succeeds(&mut cluster.join(&token, node));
    }
    start_both(&mut cluster).await;
    cluster
}

/// Alice at node 1 and Bob at node 2, who post without a pause.
pub(super) async fn chatting(cluster: &Cluster) -> ([Client; 2], [Conversation; 2], Posting) {
    let (clients, chats) = crate::nodes::join::talk(cluster.node(1), cluster.node(2)).await;
    let posting = Posting::start(&[&chats[0], &chats[1]], 1);
    (clients, chats, posting)
}

fn rotate(cluster: &Cluster, node: u64, arguments: &[&str]) -> Value {
    at(&cluster.home(node), &[&["cluster", "rotate"], arguments, &["--json"]].concat()).json()
}

fn file(cluster: &Cluster, node: u64, name: &str) -> String {
    fs::read_to_string(cluster.home(node).join(name)).unwrap()
}

/// Runs `cluster rotate`, and kills the directory's leader in each phase that `seen` lacks. A phase
/// that passes unnoticed is left to the next call.
async fn rotate_with_kills(cluster: &mut Cluster, posting: &Posting, arguments: &[&str], seen: &mut BTreeSet<String>) {
    let mut command = Command::new(binary("rove-server"));
    command.args(["cluster", "rotate"]).args(arguments).args(["--config", "rove.toml"]).current_dir(cluster.home(1));
    let mut command = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let phase =
        |cluster: &Cluster, node| rotate(cluster, node, &["status"])["rotation"]["phase"].as_str().map(str::to_owned);
    loop {
        let leader = answered("a leader", async || cluster.status(1)["partitions"][0]["leader"].as_u64()).await;
        let next = answered("a new phase, or the end", async || {
            let has_ended = command.try_wait().unwrap().is_some();
            match phase(cluster, 1) {
                Some(phase) => (!seen.contains(&phase)).then_some(true),
                None => has_ended.then_some(false),
            }
        });
        if !next.await {
            break;
        }
        cluster.node_mut(leader).kill();
        posting.progress(10).await;
        // No phase ends while a node is down.
        seen.extend(phase(cluster, leader % 3 + 1));
        block_in_place(|| cluster.node_mut(leader).restart());
        at(&cluster.home(leader), &["cluster", "wait"]).succeeded();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_ca_is_replaced_although_the_leader_dies_in_each_phase() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = three_nodes(dir.path()).await;
    let (_clients, _chats, posting) = chatting(&cluster).await;
    let old_token = cluster.invite(1, &[]).remove(0);
    let old = ["ca.pem", "ca.key"].map(|name| file(&cluster, 1, &format!("cluster-ca/{name}")));
    let mut seen = BTreeSet::new();
    while seen.len() < 3 {
        rotate_with_kills(&mut cluster, &posting, &["ca"], &mut seen).await;
    }
    for text in old {
        until("the end of the old CA", async || rove_tests::files::containing(dir.path(), text.trim()).is_empty())
            .await;
    }
    let new = file(&cluster, 1, "cluster-ca/ca.pem");
    assert!(cluster.ids().all(|node| file(&cluster, node, "cluster-ca/ca.pem") == new));
    assert!(!block_in_place(|| cluster.join(&old_token, 4).output().unwrap()).status.success());
    succeeds(&mut cluster.join(&cluster.invite(2, &[])[0], 4));

    cluster.kill_all();
    block_in_place(|| cluster.restart_all());
    posting.progress(10).await;
    posting.check_everything().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_6_3_devices_follow_a_new_tls_key_although_the_leader_dies_in_each_phase() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = three_nodes(dir.path()).await;
    let (_clients, _chats, posting) = chatting(&cluster).await;
    let carol = Rove::sign_up(cluster.node(3), dir.path(), "carol");
    let mut seen = BTreeSet::new();
    for round in 0.. {
        let announced = rotate(&cluster, 2, &["tls"]);
        assert_ne!(announced["pin"], announced["rotation"]["new"]);
        cluster.node_mut(1).kill();
        posting.progress(10).await;
        // Her program ends, so only her store knows the next pin.
        carol.prints(&format!("new-group Before{round}"));
        block_in_place(|| cluster.node_mut(1).restart());
        at(&cluster.home(1), &["cluster", "wait"]).succeeded();
        seen.insert("install".to_owned());
        rotate_with_kills(&mut cluster, &posting, &["tls", "--continue"], &mut seen).await;
        for node in cluster.ids() {
            assert_eq!(rotate(&cluster, node, &["status"])["pin"], announced["rotation"]["new"]);
        }
        carol.prints(&format!("new-group After{round}"));
        if seen.contains("use") {
            break;
        }
    }
    cluster.kill_all();
    block_in_place(|| cluster.restart_all());
    posting.progress(10).await;
    posting.check_everything().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_theft_the_keys_of_the_old_disk_open_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = three_nodes(dir.path()).await;
    let safe = dir.path().join("spare.key");
    fs::rename(cluster.home(1).join("spare.key"), &safe).unwrap();
    let (_clients, _chats, posting) = chatting(&cluster).await;
    // These two are offline from now on. Carol has only signed up.
    let [carol, dave] = ["carol", "dave"].map(|handle| Rove::sign_up(cluster.node(1), dir.path(), handle));
    dave.prints("new-group Plans");
    let join_token = cluster.invite(1, &[]).remove(0);

    cluster.node_mut(3).kill();
    let stolen = cluster.home(3);
    let token = at(&cluster.home(1), &["cluster", "remove", "3", "--stolen"]).succeeded().out;
    // The warning about a foreign node names a theft too. It appears if the nodes meet between their tokens.
    let has_warnings = |status: &Value| status["warnings"].to_string().contains("a stolen node has the");
    assert!(has_warnings(&cluster.status(1)));
    at(&cluster.home(1), &["cluster", "rotate", "tls", "--key", "../spare.key"]).failed_with(&["key of the CA"]);
    for node in [1, 2] {
        at(&cluster.home(node), &["cluster", "rotate", "ca", "--token", token.trim()]).succeeded();
    }
    at(&cluster.home(1), &["cluster", "rotate", "ca", "--token", token.trim()]).failed_with(&["has used this token"]);
    cluster.status_until(1, "the new CA", |status| !status["warnings"].to_string().contains("key of the CA")).await;
    rotate(&cluster, 1, &["tls", "--key", "../spare.key"]);
    at(&cluster.home(2), &["cluster", "rotate", "spare", "--out", "../next.key"]).succeeded();
    assert!(!has_warnings(&cluster.status(2)));
    posting.progress(10).await;
    carol.prints("new-group Plans");

    // The thief signs a certificate for node 2, and tries the join token.
    fs::remove_dir_all(stolen.join("data")).unwrap();
    fs::remove_file(stolen.join("rove.founded")).unwrap();
    edit(&stolen, |text| text.replace("node_id = 3", "node_id = 2"));
    edit(&stolen, |text| {
        let start = text.find("[[cluster.peers]]").unwrap();
        let peer = |node, address| format!("[[cluster.peers]]\nnode = {node}\naddress = \"{address}\"\n");
        format!("{}{}{}", &text[..start], peer(1, cluster.peer_address(1)), peer(2, cluster.peer_address(3)))
    });
    let thief = cluster.start_in(&stolen);
    let refusal = "certificate was not issued by the cluster's authority";
    until("the refusal", async || fs::read_to_string(stolen.join("log")).unwrap().contains(refusal)).await;
    drop(thief);
    assert!(!block_in_place(|| cluster.join(&join_token, 4).output().unwrap()).status.success());
    // The token cannot bring back a CA that was replaced.
    rotate(&cluster, 1, &["ca"]);
    at(&cluster.home(2), &["cluster", "rotate", "ca", "--token", token.trim()]).failed_with(&["another CA"]);
    posting.check_everything().await;

    // The thief poses as the server. Only a device that has not connected since believes it.
    cluster.kill_all();
    let listener = TcpListener::bind(cluster.node(1).quic).await.unwrap();
    let impostor = tokio::spawn(async move { serve_pages(&listener, Some(acceptor(&stolen)), 511).await });
    dave.fails("mute #Plans", 0, "HTTP status 511");
    let told = String::from_utf8(carol.run("mute #Plans", 0).stderr).unwrap();
    assert!(!told.is_empty() && !told.contains("511"), "{told}");
    impostor.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn join_tokens_are_listed_revoked_and_audited() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    let tokens = cluster.invite(1, &["2"]);
    assert_eq!(cluster.invite(1, &["--list"]).len(), 2);
    cluster.invite(1, &["--revoke", &tokens[0]]);
    fails(&mut cluster.join(&tokens[0], 2), "token");
    succeeds(&mut cluster.join(&tokens[1], 2));
    let open = cluster.invite(1, &["--list"]);
    assert!(open.len() == 1 && open[0].contains("used by node"), "{open:?}");
    at(&cluster.home(1), &["cluster", "rotate", "ca"]).failed_with(&["has not started"]);
    let id = open[0].split(' ').next().unwrap();
    let records = admin(cluster.node(1), &format!("audit --search {id}"));
    assert!(records.contains("join token"), "{records}");
    assert!(tokens.iter().all(|token| !admin(cluster.node(1), "audit").contains(token)));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admin_key_opens_only_its_scopes_on_every_node() {
    let dir = tempfile::tempdir().unwrap();
    let keys = "partitions = 1\nadmin = { listen = '127.0.0.1:0' }\n";
    let cluster = block_in_place(|| Cluster::start_with(dir.path(), 2, keys));
    sign_up(cluster.node(1), "alice").await.close().await;
    let log = cluster.node(2).log();
    let line = log.lines().find(|line| line.contains("the admin interface accepts")).unwrap();
    let address = line.rsplit_once("address=").unwrap().1.trim();
    let status = |key: &str, request: &str| {
        let (method, path) = request.split_once(' ').unwrap();
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--insecure", "--output", "/dev/null", "--write-out", "%{http_code}"]);
        curl.args(["--oauth2-bearer", key, "--request", method, &format!("https://{address}{path}")]);
        String::from_utf8(block_in_place(|| curl.output().unwrap()).stdout).unwrap()
    };
    let requests = ["GET /metrics", "GET /v1/accounts/alice", "GET /v1/settings", "GET /v1/keys"];
    for (own, scope) in ["metrics", "moderate", "settings", "cluster"].into_iter().enumerate() {
        let new = admin_json(cluster.node(1), &format!("key create for-{scope} --scopes {scope} --expires 90d"));
        let key = new["key"].as_str().unwrap();
        until("the key on the other node", async || status(key, requests[own]) == "200").await;
        if scope != "cluster" {
            let dangerous = ["POST /v1/cluster/invitations", "POST /v1/accounts/alice/delete", "POST /v1/purge"];
            for request in requests.iter().chain(&dangerous).filter(|request| **request != requests[own]) {
                assert_eq!(status(key, request), "403", "{scope}: {request}");
            }
        }
        admin(cluster.node(1), &format!("key revoke {key}"));
        until("the revocation", async || status(key, requests[own]) == "401").await;
    }
    let refused = admin_json(cluster.node(2), "audit --actor for-metrics");
    assert!(refused["records"].as_array().unwrap().iter().any(|record| record["status"] == 403), "{refused}");
    let backend = crate::backend::App::create(cluster.node(2), "shop");
    assert_eq!(status(&backend.key, "GET /metrics"), "401");
}

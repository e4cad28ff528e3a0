//! A cluster loses all its disks, or all but one.

use std::cell::{Cell, RefCell};
use std::path::Path;

use http::Method;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Message as _;
use rove_protocol::registry::{ErrorCode, StreamType};
use rove_tests::cluster::edit;
use rove_tests::people::{PASSWORD, logged_in};
use rove_tests::person::Person;
use rove_tests::raw::{Credentials, Raw};
use rove_tests::s3::S3;
use rove_tests::{Cluster, Server, http3, until};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::world::{History, at, events, run, run_with, serve, tree};
use crate::files::{File, Http};

/// A file of two pieces.
const LARGE: usize = (4 << 20) + 1;

/// What the cluster has acknowledged in one round of the load.
struct Round {
    group: ConversationId,
    file: (Seq, File),
    revoked: (Credentials, String),
    /// The handle of a deleted account, and its message to Alice.
    erased: (String, ConversationId, Seq),
}

async fn round(server: &Server, alice: &Person, number: u16) -> Round {
    let mut session = alice.connect(server).await;
    let group = session.group(100 + number, "Load", &[]).await;
    for post in 0..70 {
        session.say(group, &format!("message {post} of round {number}"), &[]).await;
    }
    let file = File::random(50_000);
    let seq = Http::new(server, &alice.token).share(&mut session, group, &file).await;

    let revoked = logged_in(server, "alice").await;
    let path = format!("/v1/devices/{}", revoked.0.device.0);
    assert_eq!(http3::call(server, Method::DELETE, &path, &alice.token, None).await.0, 204);

    let handle = format!("leaver{number}");
    let leaver = Person::sign_up(server, &handle).await;
    let shared = session.group(200 + number, "Farewell", &[leaver.account()]).await;
    let said = leaver.connect(server).await.say(shared, "erase me", &[]).await;
    at(server.dir(), &["admin", "account", "delete", &handle, "--now"]).succeeded();
    Round { group, file: (seq, file), revoked, erased: (handle, shared, said) }
}

fn status(home: &Path) -> Value {
    at(home, &["cluster", "status", "--json"]).json()
}

/// Adds a node to the restored one in `dir/new-1`, with `pki` and `cluster add`. The node
/// takes the addresses of node `place` of the dead cluster.
async fn add_node(old: &Cluster, dir: &Path, (node, place): (u64, u64)) -> Server {
    let name = format!("new-{node}");
    let number = node.to_string();
    let first = dir.join("new-1");
    let home = dir.join(&name);
    run(dir, &["pki", "node", "--ca", "new-1/ca", "--node", &number, "--out", &name]).succeeded();
    for file in ["rove.toml", "cert.pem", "key.pem"] {
        std::fs::copy(first.join(file), home.join(file)).unwrap();
    }
    let peer = old.peer_address(place);
    edit(&home, |text| {
        let text =
            text.replace("node_id = 1", &format!("node_id = {node}")).replace("node-1.", &format!("node-{node}."));
        let text = text.replace(&old.node(2).quic.to_string(), &old.node(place).quic.to_string());
        let text = text.replace(&format!("listen = \"{}\"", old.peer_address(2)), &format!("listen = \"{peer}\""));
        format!("{text}\n[[cluster.peers]]\nnode = {node}\naddress = \"{peer}\"\n")
    });
    let starting = old.start_in(home);
    until("the new node waiting", async || status(&first)["members"]["waiting"][0]["node"] == node).await;
    at(&first, &["cluster", "add", &number]).succeeded();
    block_in_place(|| starting.listening())
}

/// Like [`add_node`], with the steps that `restore` prints.
fn invite_node(old: &Cluster, dir: &Path, (node, place): (u64, u64)) -> Server {
    let name = format!("new-{node}");
    let token = at(&dir.join("new-1"), &["cluster", "invite"]).succeeded().out;
    let clients = old.node(place).quic.to_string();
    let peers = old.peer_address(place);
    run(dir, &["join", &token, "--dir", &name, "--listen", &clients, "--cluster-listen", &peers]).succeeded();
    block_in_place(|| old.start_in(dir.join(name)).listening())
}

/// Backs up three nodes under load, destroys them, restores the backup and grows to three nodes.
/// `variables` give the commands access to `url`; the nodes do not have them.
async fn survive_the_loss_of_all_disks(dir: &Path, url: &str, variables: &[(&str, &str)]) {
    let mut cluster = block_in_place(|| Cluster::start(&dir.join("old")));
    let first = cluster.node(1);
    let home = cluster.node(2).dir().to_owned();
    let alice = Person::sign_up(first, "alice").await;
    let mut histories = vec![History::write(first, &alice, 1, LARGE).await];
    run_with(&home, &["backup", "init", url, "--config", "rove.toml"], variables).succeeded();
    std::fs::copy(home.join("backup.key"), dir.join("backup.key")).unwrap();

    let rounds = RefCell::new(Vec::new());
    let is_done = Cell::new(false);
    let load = async {
        for number in (0..).take_while(|_| !is_done.get()) {
            let round = round(first, &alice, number).await;
            rounds.borrow_mut().push(round);
        }
    };
    let backups = async {
        let mut acknowledged = 0;
        // The second backup shares objects with the first.
        for _ in 0..2 {
            until("another round", async || rounds.borrow().len() > acknowledged).await;
            acknowledged = rounds.borrow().len();
            let home = home.clone();
            tokio::task::spawn_blocking(move || at(&home, &["backup", "run"]).succeeded()).await.unwrap();
        }
        is_done.set(true);
        acknowledged
    };
    let ((), acknowledged) = tokio::join!(load, backups);
    let mut rounds = rounds.into_inner();
    rounds.truncate(acknowledged);
    for Round { group, file, .. } in &rounds {
        histories.push(History::read(first, &alice, *group, file.0, vec![file.clone()]).await);
    }
    assert_eq!(at(&home, &["backup", "verify", "--read", "--json"]).json()["intact"], json!([1, 2]));
    let address = cluster.address(2);
    cluster.kill_all();
    std::fs::remove_dir_all(dir.join("old")).unwrap();

    let host = cluster.node(2).quic.ip().to_string();
    let restore = ["restore", url, "--key", "backup.key", "--dir", "new-1", "--host", &host];
    let restored = run_with(dir, &restore, variables).succeeded();
    assert!(restored.error.contains("rove-server cluster invite 2"), "{restored:?}");
    assert_eq!(restored.out.trim().parse::<rove_client::ServerAddress>().unwrap().trust, address.trust);
    let mut one = serve(&dir.join("new-1"));
    let others = [add_node(&cluster, dir, (2, 1)).await, invite_node(&cluster, dir, (3, 3))];
    for node in &others {
        let whole = |status: Value| status["warnings"] == json!([]) && status["nodes"][2]["state"] == "ready";
        until("a whole cluster", async || whole(status(node.dir()))).await;
        at(node.dir(), &["media", "check"]).succeeded();
    }

    // The new nodes have everything by themselves.
    one.kill();
    let last = &others[1];
    assert_eq!(last.address().trust, address.trust);
    for history in &histories {
        history.check(last, &alice).await;
        let mut session = alice.connect(last).await;
        assert!(session.say(history.group, "after the restore", &[]).await.0 > history.events.len() as u64);
    }
    for Round { revoked: (device, token), erased: (handle, group, said), .. } in &rounds {
        let raw = Raw::connect(last).await;
        let _control = raw.stream(StreamType::Control, &device.hello().to_frame()).await;
        assert_eq!(raw.close_code().await, ErrorCode::Revoked);
        assert_eq!(http3::call(last, Method::GET, "/v1/devices", token, None).await.0, 401);
        let log_in = http3::post(last, "/v1/log-in", &json!({ "handle": handle, "password": PASSWORD })).await;
        assert!([401, 403].contains(&log_in.0), "{log_in:?}");
        let message = async || events(last, &alice.credentials, *group, *said).await.pop().unwrap();
        until("the end of the erasure", async || message().await.body.is_empty()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_busy_cluster_is_restored_from_a_directory_and_grows() {
    let dir = tempfile::tempdir().unwrap();
    survive_the_loss_of_all_disks(dir.path(), dir.path().join("my backups").to_str().unwrap(), &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_busy_cluster_is_restored_from_s3_and_grows() {
    let dir = tempfile::tempdir().unwrap();
    let Some(s3) = S3::start("a_busy_cluster_is_restored_from_s3_and_grows", dir.path(), &["one", "files"]).await
    else {
        return;
    };
    let variables = s3.variables();
    let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    survive_the_loss_of_all_disks(dir.path(), "s3://one/rove/", &variables).await;

    // The restored node continues these backups, and deletes the old ones.
    let home = dir.path().join("new-1");
    run_with(&home, &["backup", "init", "s3://one/rove", "--config", "rove.toml"], &variables).succeeded();
    let before = s3.objects("one").unwrap();
    let alone = ["backup", "run", "--alone", "--json", "--config", "rove.toml"];
    assert_eq!(run_with(&home, &alone, &[("ROVE_BACKUP_KEEP_S", "1")]).json()["pruned"], 2);
    let after = s3.objects("one").unwrap();
    assert!(before.iter().any(|name| name.starts_with("rove/objects/") && !after.contains(name)));
    assert_eq!(at(&home, &["backup", "verify", "--read", "--json"]).json()["intact"], json!([3]));
    run_with(&home, &["backup", "init", "s3://one", "--config", "rove.toml"], &variables).failed_with(&["not empty"]);
    // A process can have only one S3 server.
    restore_files_of_a_bucket(&s3, dir.path()).await;
}

/// Backs up a file that only `[media.bucket]` has, and restores it with and without that bucket.
async fn restore_files_of_a_bucket(s3: &S3, dir: &Path) {
    let home = dir.join("single");
    let settings = format!("\n[media.bucket]\n{}", s3.settings("files", 30));
    let mut server = block_in_place(|| Server::start_with(&home, &settings));
    let alice = Person::sign_up(&server, "alice").await;
    let history = History::write(&server, &alice, 1, 1_000).await;
    until("the file in the bucket", async || block_in_place(|| s3.objects("files")).is_some_and(|all| all.len() == 1))
        .await;
    server.kill();
    std::fs::remove_dir_all(home.join("data/media")).unwrap();
    at(&home, &["backup", "init", "../backups"]).succeeded();
    at(&home, &["backup", "run", "--alone"]).succeeded();
    for (new, flags) in [("without", &[][..]), ("with", &["--take-bucket"])] {
        run(dir, &[&["restore", "backups", "--key", "single/backup.key", "--dir", new], flags].concat()).succeeded();
        let new = dir.join(new);
        let takes = !flags.is_empty();
        assert_eq!(std::fs::read_to_string(new.join("rove.toml")).unwrap().contains("s3://files"), takes);
        assert_eq!(tree(&new.join("data/media")).len(), usize::from(!takes));
        history.check(&serve(&new), &alice).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_disk_of_a_cluster_becomes_a_new_cluster() {
    let dir = tempfile::tempdir().unwrap();
    // The state is never flushed, so after a kill only the log has the messages.
    let mut cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, "flush_s = 600\n"));
    let alice = Person::sign_up(cluster.node(3), "alice").await;
    let history = History::write(cluster.node(3), &alice, 1, 1_000).await;
    let home = cluster.node(3).dir().to_owned();
    at(&home, &["media", "check"]).succeeded();
    let _empty = [1, 2].map(|node| cluster.lose_disk(node));

    let advises = |status: &Value| status["warnings"].to_string().contains("backup run --alone");
    let status = cluster.status_until(3, "two empty nodes", |status| status["members"]["lost"] == json!([1, 2])).await;
    assert!(advises(&status) && !status.to_string().contains("cluster replace"), "{status:#}");
    at(&home, &["cluster", "replace", "1"]).failed_with(&["backup run --alone"]);
    at(&home, &["backup", "init", "../backups"]).succeeded();
    at(&home, &["backup", "run"]).failed_with(&["no majority", "--alone"]);
    at(&home, &["backup", "run", "--alone"]).succeeded();
    cluster.node_mut(3).kill();
    at(&home, &["backup", "run"]).failed_with(&["no node runs", "--alone"]);
    at(&home, &["backup", "run", "--alone"]).succeeded();

    // The first backup is of the running node, and the second of its files.
    for number in ["1", "2"] {
        let restore = ["restore", "backups", "--key", "node-3/backup.key", "--dir", number, "--backup", number];
        // The second port is for other nodes.
        let listen = rove_tests::ports::reserve(2).to_string();
        run(dir.path(), &[&restore[..], &["--host", "localhost", "--listen", &listen]].concat()).succeeded();
        let server = serve(&dir.path().join(number));
        history.check(&server, &alice).await;
        History::write(&server, &alice, 2, 10).await;
    }
}

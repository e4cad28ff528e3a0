//! Nodes are rebuilt, added and removed while people talk. The tests run all commands of
//! docs/operating/cluster.md for this.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use rove_client::ids::{Seq, WriterId};
use rove_client::{Client, Conversation, Outcome};
use rove_protocol::message::{ConversationDown, Message as _};
use rove_tests::cluster::command;
use rove_tests::people::{self, sign_up};
use rove_tests::raw::{Raw, text_post};
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Cluster, Server, http3, within_timeout};
use serde_json::Value;

fn ready(status: &Value) -> usize {
    let nodes = status["nodes"].as_array().expect("nodes").iter();
    nodes.filter(|node| node["state"] == "ready").count()
}

/// Returns whether `node` waits for admission with an empty data directory. `None` if it does not
/// wait.
fn waits(status: &Value, node: u64) -> Option<bool> {
    let waiting = status["members"]["waiting"].as_array().expect("a list").iter();
    waiting.filter(|stranger| stranger["node"] == node).find_map(|stranger| stranger["empty"].as_bool())
}

fn member(status: &Value, node: u64) -> &Value {
    let nodes = status["members"]["nodes"].as_array().expect("a list");
    nodes.iter().find(|member| member["node"] == node).expect("it is in the map")
}

/// Runs a command that must succeed. Returns its output.
fn done(cluster: &Cluster, node: u64, arguments: &[&str]) -> (String, String) {
    let (code, out, error) = tokio::task::block_in_place(|| cluster.command(node, arguments));
    assert_eq!(code, Some(0), "{arguments:?}: {out}{error}");
    (out, error)
}

/// Runs a command that must fail. The error must contain all of `words`.
fn refused(cluster: &Cluster, node: u64, arguments: &[&str], words: &[&str]) {
    let (code, out, error) = tokio::task::block_in_place(|| cluster.command(node, arguments));
    assert_eq!((code, out.as_str()), (Some(1), ""), "{arguments:?}: {error}");
    assert!(words.iter().all(|word| error.contains(word)), "{arguments:?}: {error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_rebuilt_on_an_empty_disk_and_its_old_disk_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let (alice, bob) = tokio::join!(sign_up(cluster.node(1), "alice"), sign_up(cluster.node(2), "bob"));
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let (at_alice, at_bob) = tokio::join!(alice.open_conversation(id), bob.open_conversation(id));
    let at_alice = at_alice.unwrap();
    let at_bob = at_bob.unwrap();
    let mut expected = Vec::new();
    let mut last = Seq(0);
    for number in 0..20 {
        expected.push(format!("before {number}"));
        last = say(&at_alice, &expected[number]).await;
    }

    // The replacement is another machine, with an address that is in no configuration.
    let address = cluster.move_to_another_port(3);
    let (starting, old) = cluster.lose_disk(3);
    for node in [1, 2] {
        let noticed = |status: &Value| waits(status, 3) == Some(true);
        let status = cluster.status_until(node, "node 3 being noticed with an empty disk", noticed).await;
        assert!(status["warnings"].to_string().contains("rove-server cluster replace 3"), "{status:#}");
    }
    refused(&cluster, 1, &["replace", "9"], &["node 9 is not a member", "1, 2, 3", "cluster add 9"]);
    refused(
        &cluster,
        1,
        &["replace", "2"],
        &["node 2 has not connected to this node with a new data directory", "empty data_dir"],
    );
    refused(&cluster, 1, &["add", "3"], &["node 3 is already a member", "cluster replace 3"]);
    let long = format!("{}:7684", "a".repeat(300));
    refused(&cluster, 1, &["replace", "3", "--address", &long], &["is not a valid address", "host:port"]);

    // People continue to post.
    let config = cluster.node(1).dir().join("rove.toml");
    let given = address.clone();
    let replacing = tokio::task::spawn_blocking(move || command(&config, &["replace", "3", "--address", &given]));
    for number in 0..50 {
        expected.push(format!("meanwhile {number}"));
        last = say(&at_alice, expected.last().unwrap()).await;
    }
    let (code, out, progress) = within_timeout("the rebuild", replacing).await.unwrap();
    assert_eq!(code, Some(0), "{progress}");
    assert!(
        out.contains("node 3 has been replaced: it has a replica of all 7 partitions and votes in 7")
            && progress.contains("of 7 partitions done"),
        "{progress}{out}"
    );
    cluster.wait_for_node(3, starting);
    let whole = |status: &Value| ready(status) == 3 && status["warnings"] == serde_json::json!([]);
    let status = cluster.status_until(3, "node 3 being a member again", whole).await;
    assert_eq!((&member(&status, 3)["rebuild"], &member(&status, 3)["standing"]), (&1.into(), &"member".into()));
    assert_eq!(member(&status, 3)["address"], address, "the new address, not the one in the configurations");
    assert_eq!(member(&status, 2)["address"], "");

    // The node also keeps its identity after a restart. The others know its address, although it no
    // longer has theirs.
    cluster.node_mut(3).kill();
    cluster.remove_peers(3);
    cluster.node_mut(3).restart();
    cluster.status_until(1, "node 3 being back", whole).await;

    // The node votes: without its vote, node 2 would have no majority.
    cluster.node_mut(1).kill();
    expected.push("after".to_owned());
    let handle = at_bob.post("after").await.unwrap();
    let outcome = within_timeout("the acknowledgement", handle.outcome()).await.unwrap();
    let Outcome::Posted { seq, .. } = outcome else { panic!("{outcome:?}") };
    assert!(seq > last);
    wait_for_events(&at_bob, seq).await;
    assert_eq!(texts(&at_bob).await, expected);
    cluster.node_mut(1).restart();
    cluster.status_until(2, "node 1 being back", |status| ready(status) == 3).await;

    // The disk that was considered lost is found again.
    cluster.node_mut(3).kill();
    cluster.restore_peers(3);
    let data = cluster.node(3).dir().join("data");
    std::fs::rename(&data, data.with_extension("new")).unwrap();
    std::fs::rename(&old, &data).unwrap();
    let starting = cluster.node(3).begin();
    let noticed = |status: &Value| waits(status, 3) == Some(false);
    cluster.status_until(1, "the old disk being noticed", noticed).await;
    refused(&cluster, 1, &["replace", "3"], &["the data directory of node 3 is not empty", "empty one"]);
    let is_logged = |_: &Value| {
        cluster.node(3).log().contains("this node is not admitted to the cluster: node 3 has another data directory")
    };
    cluster.status_until(1, "node 3 logging that its old disk is rejected", is_logged).await;
    drop(starting);

    // The old disk runs in another machine, beside the new one.
    let home = cluster.prepare_unknown_node(6);
    rove_tests::cluster::edit(&home, |text| {
        let (known, _) = text.split_once("[[cluster.peers]]\nnode = 4").unwrap();
        known.replace("\nnode_id = 6\n", "\nnode_id = 3\n").replace("node-6.", "../node-3/node-3.")
    });
    std::fs::rename(&data, home.join("data")).unwrap();
    std::fs::rename(data.with_extension("new"), &data).unwrap();
    cluster.node_mut(3).restart();
    let _replaced = cluster.start_in(home);
    let names_it = |status: &Value| status["warnings"].to_string().contains("node 3 runs, and a second process at");
    cluster.status_until(1, "the advice to stop the replaced node", names_it).await;
    drop((alice, bob));
}

#[tokio::test(flavor = "multi_thread")]
async fn leaders_accept_posts_from_a_rebuilt_node() {
    const WRITER: WriterId = WriterId([3; 16]);
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    cluster.status_until(1, "all three being ready", |status| ready(status) == 3).await;
    let carol = people::credentials(cluster.node(3), "carol").await;
    // Enough conversations to have one in almost certainly every partition. The node's own leaders
    // stopped with it, but the leaders on the other nodes continue.
    let mut conversations = Vec::new();
    {
        let (raw, mut control) = Raw::welcomed(cluster.node(3), &carol).await;
        for number in 0..16 {
            let peer = people::credentials(cluster.node(1), &format!("peer{number}")).await;
            let conversation = control.create_direct(peer.account).await;
            let mut stream = raw.open(conversation, WRITER).await;
            for number in 1..=3 {
                stream.write(text_post(number, "before").to_frame()).await;
                assert!(matches!(stream.next_answer().await, ConversationDown::Posted(_)));
            }
            conversations.push(conversation);
        }
    }
    let (starting, _) = cluster.lose_disk(3);
    cluster.status_until(1, "node 3 being noticed", |status| waits(status, 3) == Some(true)).await;
    done(&cluster, 1, &["replace", "3"]);
    cluster.wait_for_node(3, starting);
    cluster.status_until(3, "all three being ready again", |status| ready(status) == 3).await;
    let (raw, _control) = Raw::welcomed(cluster.node(3), &carol).await;
    for conversation in conversations {
        let mut stream = raw.open(conversation, WRITER).await;
        stream.write(text_post(4, "after").to_frame()).await;
        assert!(matches!(stream.next_answer().await, ConversationDown::Posted(_)), "{conversation}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_added_and_another_one_removed() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    cluster.status_until(1, "all three being ready", |status| ready(status) == 3).await;
    let alice = sign_up(cluster.node(3), "alice").await;
    let bob = sign_up(cluster.node(2), "bob").await;
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let talk = alice.open_conversation(id).await.unwrap();
    say(&talk, "one").await;
    refused(&cluster, 1, &["add", "4"], &["node 4 has not connected to this node"]);

    let (starting, address) = cluster.start_new_node_elsewhere();
    let noticed = |status: &Value| waits(status, 4) == Some(true);
    let status = cluster.status_until(1, "node 4 being noticed", noticed).await;
    assert!(status["warnings"].to_string().contains("rove-server cluster add 4"), "{status:#}");
    let (out, _) = done(&cluster, 1, &["add", "4", "--address", &address, "--json"]);
    let members: Value = serde_json::from_str(&out).unwrap();
    for group in members["groups"].as_array().unwrap() {
        let count = |what: &str| group[what].as_array().unwrap().len();
        assert_eq!((count("voters"), count("learners"), &group["settled"]), (3, 1, &Value::Bool(true)), "{group}");
    }
    let votes = |group: &&Value| group["voters"].as_array().unwrap().contains(&Value::from(4));
    let new = members["groups"].as_array().unwrap().iter().filter(votes).count();
    assert!((1..7).contains(&new), "the node votes in some partitions, but not in all");
    cluster.joined(starting);
    for node in cluster.ids() {
        let status = cluster.status_until(node, "all four being ready", |status| ready(status) == 4).await;
        assert_eq!(member(&status, 4)["address"], address, "the new address, not the one in its configuration");
    }
    // The others must find it at this address, because it no longer has theirs.
    cluster.node_mut(4).kill();
    cluster.remove_peers(4);
    cluster.node_mut(4).restart();
    cluster.status_until(4, "node 4 being back", |status| ready(status) == 4).await;
    // It makes no difference for clients whether the node's replica votes. These groups are almost
    // certainly in all six partitions.
    let carol = sign_up(cluster.node(4), "carol").await;
    for number in 0..24 {
        let group = within_timeout("a group", carol.create_group(&format!("group {number}"), &[])).await.unwrap();
        let group = carol.open_conversation(group).await.unwrap();
        let seq = say(&group, "from the fourth node").await;
        wait_for_events(&group, seq).await;
        assert_eq!(texts(&group).await, ["from the fourth node"]);
    }
    drop(carol);

    refused(&cluster, 3, &["remove", "3"], &["node 3 cannot remove itself", "another node"]);
    let keys = ["key.pem", "node-3.key"].map(|name| cluster.home(3).join(name));
    let contents = keys.each_ref().map(|key| std::fs::read(key).unwrap());
    let (out, _) = done(&cluster, 1, &["remove", "3"]);
    assert!(out.contains("node 3 is no longer a member of the cluster"), "{out}");
    let without = |status: &Value| {
        member(status, 3)["standing"] == "removed"
            && status["members"]["groups"][6]["voters"] == serde_json::json!([1, 2, 4])
    };
    cluster.status_until(4, "node 3 being gone", |status| without(status) && ready(status) == 3).await;
    // Alice's node was removed, so she has moved to another one.
    let last = say(&talk, "two").await;
    wait_for_events(&talk, last).await;
    assert_eq!(texts(&talk).await, ["one", "two"]);
    // The removed node learns this and ends. It ends again after a restart.
    tokio::task::block_in_place(|| {
        assert_eq!(cluster.node_mut(3).ended().code(), Some(3), "{}", cluster.node(3).log());
        assert_eq!(cluster.node(3).begin().ended().code(), Some(3), "{}", cluster.node(3).log());
    });
    let log = cluster.node(3).log();
    assert_eq!(
        log.matches("rove-server: this node is not admitted to the cluster: node 3 was removed from the cluster")
            .count(),
        2
    );
    // With an empty disk and its keys back, it is a new node that waits for admission.
    for (key, content) in keys.iter().zip(contents) {
        std::fs::File::create_new(key).and_then(|mut file| std::io::Write::write_all(&mut file, &content)).unwrap();
    }
    std::fs::remove_dir_all(cluster.node(3).dir().join("data")).unwrap();
    let starting = cluster.node(3).begin();
    cluster.status_until(1, "node 3 waiting", |status| waits(status, 3) == Some(true)).await;
    drop(starting);

    // Two of the three nodes must be ready.
    cluster.node_mut(4).kill();
    cluster.status_until(1, "node 4 being missed", |status| ready(status) == 2).await;
    refused(&cluster, 1, &["remove", "2"], &["without node 2, 1 of 2 nodes would be ready", "2 are needed", "--force"]);
    // The node that does not run can be removed.
    done(&cluster, 1, &["remove", "4"]);
    say(&talk, "three").await;
    drop((alice, bob));
}

/// Runs a command that must succeed with `--json`. Returns its output, which must be JSON only.
fn answer(cluster: &Cluster, node: u64, arguments: &[&str]) -> Value {
    let (out, error) = done(cluster, node, &[arguments, &["--json"]].concat());
    assert_eq!(error, "", "{arguments:?}");
    serde_json::from_str(&out).unwrap_or_else(|error| panic!("{arguments:?}: {error}: {out}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forced_removal_waits_for_a_majority_and_answers_in_json() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let whole = |status: &Value| ready(status) == 3 && status["warnings"] == serde_json::json!([]);
    cluster.status_until(3, "all three being ready", whole).await;
    let status = cluster.status_until(1, "all three being ready", whole).await;
    let heir = if status["partitions"][0]["leader"] == 2 { 3 } else { 2 };
    let moved = answer(&cluster, 1, &["transfer-leader", "0", &heir.to_string()]);
    assert_eq!(moved, serde_json::json!({ "partition": 0, "node": heir }));
    let drained = answer(&cluster, 3, &["drain"]);
    assert_eq!(drained, serde_json::json!({ "phase": "drained", "leaders": 0, "sessions": 0 }));
    assert_eq!(answer(&cluster, 3, &["drain", "--undo"])["phase"], "serving");

    let (starting, _) = cluster.lose_disk(3);
    cluster.status_until(1, "node 3 being noticed", |status| waits(status, 3) == Some(true)).await;
    let members = answer(&cluster, 1, &["replace", "3"]);
    assert_eq!((&members["nodes"][2]["rebuild"], &members["groups"][6]["settled"]), (&1.into(), &true.into()));
    cluster.wait_for_node(3, starting);
    for node in cluster.ids() {
        cluster.status_until(node, "all three being ready again", whole).await;
    }

    // Two of the nodes would remain, and one of them does not run.
    let alice = sign_up(cluster.node(1), "alice").await;
    let bob = sign_up(cluster.node(1), "bob").await;
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let talk = alice.open_conversation(id).await.unwrap();
    cluster.node_mut(3).kill();
    cluster.status_until(1, "node 3 being missed", |status| ready(status) == 2).await;
    refused(&cluster, 1, &["remove", "2"], &["1 of 2 nodes would be ready", "use --force"]);
    let config = cluster.node(1).dir().join("rove.toml");
    let removing = tokio::task::spawn_blocking(move || command(&config, &["remove", "2", "--force", "--json"]));
    cluster.status_until(1, "node 2 leaving", |status| member(status, 2)["standing"] == "leaving").await;
    refused(&cluster, 1, &["remove", "3"], &["another change is in progress", "wait until it is done"]);
    say(&talk, "nothing is taken away that is needed").await;
    assert!(!removing.is_finished(), "there is no majority without node 2");

    tokio::task::block_in_place(|| cluster.node_mut(3).restart());
    let (code, out, error) = within_timeout("the removal", removing).await.unwrap();
    assert_eq!((code, error.as_str()), (Some(0), ""));
    let members: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(members["nodes"][1]["standing"], "removed", "{members}");
    assert_eq!(members["groups"][6]["voters"], serde_json::json!([1, 3]), "{members}");
    tokio::task::block_in_place(|| assert_eq!(cluster.node_mut(2).ended().code(), Some(3)));
    say(&talk, "the two go on").await;
    drop((alice, bob));
}

#[tokio::test(flavor = "multi_thread")]
async fn membership_changes_during_an_upgrade_need_force() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    cluster.status_until(1, "all three being ready", |status| ready(status) == 3).await;
    let (alice, _bob, talk) = talk_alone(&cluster).await;
    tokio::task::block_in_place(|| {
        assert!(cluster.node_mut(3).terminate().success());
        let starting = cluster.node(3).begin_upgraded();
        cluster.wait_for_node(3, starting);
    });
    let starting = cluster.start_new_node();
    let this = env!("CARGO_PKG_VERSION");
    let two = &format!("the nodes run different versions: {this}, {this}-next");
    let mixed = |status: &Value| ready(status) == 3 && status["warnings"].to_string().contains(two);
    for node in [1, 3] {
        cluster.status_until(node, "two releases", mixed).await;
    }
    cluster.status_until(1, "node 4 being noticed", |status| waits(status, 4) == Some(true)).await;
    let why =
        &format!("the nodes run different versions ({this}, {this}-next): finish the upgrade first, or use --force");
    refused(&cluster, 1, &["add", "4"], &[why]);
    refused(&cluster, 3, &["remove", "2"], &[why]);
    done(&cluster, 1, &["add", "4", "--force"]);
    cluster.joined(starting);
    cluster.status_until(4, "all four being ready", |status| ready(status) == 4).await;
    let last = say(&talk, "four of two releases").await;
    wait_for_events(&talk, last).await;
    assert_eq!(texts(&talk).await, ["alone", "four of two releases"]);
    drop(alice);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_membership_change_waits_for_a_leader_of_the_directory() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let starting = cluster.start_new_node();
    cluster.status_until(1, "node 4 being noticed", |status| waits(status, 4) == Some(true)).await;
    cluster.node_mut(2).kill();
    cluster.node_mut(3).kill();
    let no_leader = |_: &Value| cluster.node(1).log().contains("no leader of the partition can be reached");
    cluster.status_until(1, "the loss of the majority", no_leader).await;

    let config = cluster.node(1).dir().join("rove.toml");
    let adding = tokio::task::spawn_blocking(move || command(&config, &["add", "4", "--force"]));
    tokio::task::block_in_place(|| cluster.node_mut(2).restart());
    let (code, out, error) = adding.await.unwrap();
    assert_eq!(code, Some(0), "{out}{error}");
    cluster.joined(starting);
}

#[tokio::test(flavor = "multi_thread")]
async fn membership_commands_on_a_single_node_explain_what_is_missing() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let config = dir.path().join("rove.toml");
    for (arguments, words) in [
        (&["add", "2"][..], "this node has no cluster: add a [cluster] section to its configuration first"),
        (&["remove", "2", "--force"], "this node has no cluster: add a [cluster] section to its configuration first"),
        (&["drain"], "no other node is ready to take over"),
        (&["drain", "--json"], "To stop this node anyway, send it SIGTERM"),
    ] {
        let (code, out, error) = tokio::task::block_in_place(|| command(&config, arguments));
        assert_eq!((code, out.as_str()), (Some(1), ""), "{arguments:?}: {error}");
        assert!(error.contains(words), "{arguments:?}: {error}");
    }
    assert_eq!(http3::get_text(&server, "/readyz").await, (200, "ready\n".to_owned()));
}

/// Signs up two people on the only node, and posts the first message.
async fn talk_alone(cluster: &Cluster) -> (Client, Client, Conversation) {
    let alice = sign_up(cluster.node(1), "alice").await;
    let bob = sign_up(cluster.node(1), "bob").await;
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let talk = alice.open_conversation(id).await.unwrap();
    say(&talk, "alone").await;
    (alice, bob, talk)
}

#[tokio::test(flavor = "multi_thread")]
async fn one_node_becomes_three() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 1, "");
    let (_alice, bob, talk) = talk_alone(&cluster).await;
    for node in [2, 3] {
        let starting = cluster.start_new_node();
        let what = format!("node {node} being noticed");
        cluster.status_until(1, &what, |status| waits(status, node) == Some(true)).await;
        done(&cluster, 1, &["add", &node.to_string()]);
        cluster.joined(starting);
    }
    cluster.status_until(2, "all three being ready", |status| ready(status) == 3).await;
    say(&talk, "together").await;
    // Connected clients get the addresses of the new nodes when they have to reconnect.
    done(&cluster, 1, &["drain"]);
    cluster.node_mut(1).kill();
    let last = say(&talk, "without the first").await;
    wait_for_events(&talk, last).await;
    assert_eq!(texts(&talk).await, ["alone", "together", "without the first"]);
    drop(bob);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_data_does_not_form_a_cluster_with_empty_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 1, "");
    let (_alice, bob, talk) = talk_alone(&cluster).await;
    // As after running without [cluster], which was then written for two nodes at once.
    cluster.node_mut(1).kill();
    std::fs::remove_file(cluster.node(1).dir().join("data/cluster.json")).unwrap();
    let config = cluster.node(1).dir().join("rove.toml");
    let alone = std::fs::read_to_string(&config).unwrap();
    std::fs::write(&config, alone + "[[cluster.peers]]\nnode = 2\naddress = \"127.0.0.1:1\"\n").unwrap();
    tokio::task::block_in_place(|| cluster.node_mut(1).restart());

    let starting = cluster.start_new_node();
    cluster.status_until(1, "node 2 being noticed", |status| waits(status, 2) == Some(true)).await;
    done(&cluster, 1, &["add", "2"]);
    cluster.joined(starting);
    let last = say(&talk, "together").await;
    wait_for_events(&talk, last).await;
    assert_eq!(texts(&talk).await, ["alone", "together"]);
    drop(bob);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_data_directory_without_cluster_json_does_not_count_as_empty() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    cluster.node_mut(3).kill();
    std::fs::remove_file(cluster.node(3).dir().join("data/cluster.json")).unwrap();
    let starting = cluster.node(3).begin();
    let is_logged = |_: &Value| {
        let log = cluster.node(3).log();
        log.contains("its cluster.json no longer names that cluster") && log.contains("rove-server cluster replace 3")
    };
    cluster.status_until(1, "node 3 refusing to start", is_logged).await;
    drop(starting);
}

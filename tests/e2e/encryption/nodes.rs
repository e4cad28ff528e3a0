//! Keys, commits and archives on several nodes, in snapshots and in backups.

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::message::{
    Body as _, Commit, CommitInfo, CommitPart, CommitRecord, FetchCommit, FindWelcome, FoundCommit, GetKeys, GetRoster,
    Roster,
};
use rove_protocol::registry::Method;
use rove_tests::cluster::edit;
use rove_tests::people::logged_in;
use rove_tests::person::{Person, Session};
use rove_tests::{Cluster, http3};
use serde_json::Value;

use super::pushes::keyed;
use super::*;
use crate::messages::healing::{back_up, restore};

/// The number of entries that a log keeps for a lagging node.
const KEEP_LOG: usize = 10;

/// Starts three nodes, and returns them with the encrypted conversation of Alice and Bob.
async fn three_nodes(dir: &std::path::Path, before: impl FnOnce(&mut Cluster)) -> (Cluster, [Conversation; 2]) {
    let short_logs = |text: String| {
        text.replace("\n[cluster]\n", &format!("\n[cluster]\nkeep_log = {KEEP_LOG}\nkeep_log_mib = 0\n"))
    };
    let keys = "partitions = 1\nflush_s = 1\n";
    let mut cluster = block_in_place(|| Cluster::start_after(dir, 3, keys, |home| edit(home, short_logs)));
    before(&mut cluster);
    let alice = keyed(cluster.node(1), "alice", &dir.join("alice/rove.db")).await;
    let bob = keyed(cluster.node(2), "bob", &dir.join("bob/rove.db")).await;
    let conversations = encrypted_direct(&alice, &bob).await.into();
    (cluster, conversations)
}

/// Connects a new device without the client library.
async fn session(server: &Server, handle: &str) -> Session {
    let (credentials, token) = logged_in(server, handle).await;
    Person { credentials, token }.connect(server).await
}

async fn answer(session: &mut Session, method: Method, body: Vec<u8>) -> Bytes {
    let response = session.request(method, body).await;
    assert_eq!(response.code, ErrorCode::None, "{method:?}");
    response.body
}

/// Commits bytes that are no MLS, in about the largest size. Returns the seq before the commit.
async fn commit_noise(session: &mut Session, id: ConversationId) -> (Seq, CommitRecord) {
    let roster = answer(session, Method::GetRoster, GetRoster::new(id, AccountId(0)).encode_body()).await;
    let roster = Roster::decode_body(roster).unwrap();
    let noise =
        (0..limits::COMMIT as u64 - 100).map(|at| (at * at).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes()[0]);
    let info = CommitInfo::new(roster.epoch, [7; 16], false, Vec::new().into(), noise.collect());
    let record = CommitRecord::new(info, Bytes::new());
    let commit = Commit::new(id, roster.roster, 0, record.clone()).encode_body();
    let size = u32::try_from(commit.len()).unwrap();
    let mut offset = 0;
    for part in commit.chunks(limits::COMMIT_PART) {
        answer(session, Method::Commit, CommitPart::new(offset, size, part.to_vec().into()).encode_body()).await;
        offset += u32::try_from(part.len()).unwrap();
    }
    (roster.head, record)
}

async fn fetch_commit(session: &mut Session, id: ConversationId, after: Seq) -> CommitRecord {
    let mut record = Vec::new();
    loop {
        let fetch = FetchCommit::new(id, after, Seq(u64::MAX), u32::try_from(record.len()).unwrap());
        let found = FoundCommit::decode_body(answer(session, Method::FetchCommit, fetch.encode_body()).await).unwrap();
        assert!(!found.bytes.is_empty(), "{found:?}");
        record.extend_from_slice(&found.bytes);
        if record.len() == found.size as usize {
            return CommitRecord::decode_body(record.into()).unwrap();
        }
    }
}

/// Returns whether the logs can be truncated up to their ends.
fn is_durable(status: &Value) -> bool {
    let partition = &status["partitions"][0];
    partition["replicas"].as_array().unwrap().iter().all(|replica| replica["durable"] == partition["committed"])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_brings_a_node_the_largest_commit_and_an_archive() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, [a, b]) = three_nodes(dir.path(), |cluster| cluster.node_mut(3).kill()).await;
    let mut texts = vec!["before".to_owned()];
    say(&a, &texts[0]).await;
    shows(&b, &["before"]).await;
    let (head, record) = commit_noise(&mut session(cluster.node(2), "bob").await, a.id()).await;
    say(&b, "after").await;
    texts.push("after".to_owned());
    let code = a.client().create_recovery_code().await.unwrap();
    for number in 0..3 * KEEP_LOG {
        texts.push(format!("number {number}"));
        say(&b, texts.last().unwrap()).await;
    }
    let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
    let has_texts = async |conversation: &Conversation| {
        let mut lines = shown(conversation).await;
        lines.retain(|line| line != "<unreadable>");
        lines == texts
    };
    until("all messages at Alice", async || has_texts(&a).await).await;
    a.client().renew_recovery().await.unwrap();

    cluster.status_until(1, "logs that can be truncated", is_durable).await;
    block_in_place(|| cluster.node_mut(3).restart());
    let mut metrics = http3::Metrics::connect(cluster.node(3)).await;
    until("a snapshot", async || metrics.get("rove_snapshots_installed_total").await > 0).await;
    let mut at_node_3 = session(cluster.node(3), "alice").await;
    assert!(fetch_commit(&mut at_node_3, a.id(), head).await == record, "node 3 has the commit");

    let store = StoreLocation::File(dir.path().join("new/rove.db"));
    let new = Client::log_in(&cluster.address(3), "alice", PASSWORD, Options::new(store)).await.unwrap();
    assert!(new.use_code(&code).await.unwrap().is_complete);
    let at_new = open(&new, a.id()).await;
    assert!(has_texts(&at_new).await, "{:?}", shown(&at_new).await);
    say(&at_new, "recovered").await;
    until("the new device's message", async || shown(&b).await.last().unwrap() == "recovered").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_14_3_4_a_node_without_a_majority_gives_no_keys_or_commits() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, [a, b]) = three_nodes(dir.path(), |_| {}).await;
    say(&a, "one").await;
    let id = a.id();
    let bob = b.client().account();
    let mut reads = Vec::new();
    for (method, body) in [
        (Method::GetKeys, GetKeys::new(bob).encode_body()),
        (Method::GetRoster, GetRoster::new(id, AccountId(0)).encode_body()),
        (Method::FetchCommit, FetchCommit::new(id, Seq(0), Seq(u64::MAX), 0).encode_body()),
        (Method::FindWelcome, FindWelcome::new(id).encode_body()),
    ] {
        let mut session = session(cluster.node(3), "alice").await;
        answer(&mut session, method, body.clone()).await;
        reads.push((session, method, body));
    }

    // Node 3 has all the data, but cannot know that it is still the newest.
    cluster.node_mut(1).kill();
    cluster.node_mut(2).kill();
    let refusals = reads.iter_mut().map(async |(session, method, body)| {
        assert_eq!(session.request(*method, body.clone()).await.code, ErrorCode::Unavailable, "{method:?}");
    });
    futures::future::join_all(refusals).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovery_code_works_on_a_server_from_a_backup() {
    let mut world = World::start();
    let (alice, bob) = tokio::join!(world.keyed("alice"), world.keyed("bob"));
    let (a, b) = encrypted_direct(&alice, &bob).await;
    let id = a.id();
    say(&b, "one").await;
    shows(&a, &["one"]).await;
    let code = alice.create_recovery_code().await.unwrap();
    tokio::join!(alice.close(), bob.close());
    back_up(&world.server, world.dir.path());
    restore(&mut world.server, world.dir.path());

    let new = world.log_in("alice", "new").await;
    assert!(new.recovery_status().await.unwrap().is_some());
    new.use_code(&code).await.unwrap();
    let at_new = open(&new, id).await;
    let b = open(&world.reopen("bob").await, id).await;
    say(&b, "two").await;
    shows(&at_new, &["one", "two"]).await;
}

//! Files in an object store, with a real S3 server.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rove_protocol::ids::{ConversationId, Seq};
use rove_tests::cluster::edit;
use rove_tests::http3::metric;
use rove_tests::person::Person;
use rove_tests::s3::S3;
use rove_tests::{Cluster, Server, until};
use tokio::task::block_in_place;

use super::{File, Http};

const MIB: usize = 1 << 20;
/// The disk keeps almost nothing.
const SMALL_DISK: &str = "\n[media]\nkeep_local_mib = 1\nkeep_local_s = 1\n";

fn on_disk(node: &Server, conversation: ConversationId, file: &File) -> PathBuf {
    node.dir().join(format!("data/media/files/{:03x}/{conversation}/{}", conversation.shard().0, file.sha256))
}

fn object(conversation: ConversationId, file: &File) -> String {
    format!("chat/{conversation}/{}", file.sha256)
}

/// Waits until a bucket has exactly these files.
async fn has_only(s3: &S3, bucket: &str, conversation: ConversationId, files: &[&File]) {
    let mut wanted: Vec<String> = files.iter().map(|file| object(conversation, file)).collect();
    wanted.sort();
    until("the bucket having the files", async || block_in_place(|| s3.objects(bucket)).as_ref() == Some(&wanted))
        .await;
}

async fn evicted(node: &Server, conversation: ConversationId, file: &File) {
    let mark = format!("{conversation}.{}", file.sha256);
    let marks = node.dir().join("data/media/bucket");
    let shelf = |bucket: PathBuf| bucket.join(format!("{:03x}", conversation.shard().0));
    let is_marked =
        || std::fs::read_dir(&marks).into_iter().flatten().flatten().any(|one| shelf(one.path()).join(&mark).exists());
    until("a file leaving the disk", async || is_marked() && !on_disk(node, conversation, file).exists()).await;
}

async fn downloads(node: &Server, person: &Person, conversation: ConversationId, seq: Seq, file: &File) {
    let answer = Http::new(node, &person.token).download(conversation, seq, file).await;
    assert!(answer.body == file.bytes, "{}", answer.status);
}

/// Replaces the tables for media at the end of a configuration.
fn configure(home: &Path, tables: &str) {
    edit(home, |text| format!("{}{tables}", text.split("\n[media]\n").next().unwrap()));
}

/// `OUTAGE_SECONDS=3600` makes the outage last for an hour, with a new file every 30 s.
#[tokio::test(flavor = "multi_thread")]
async fn files_go_on_while_the_bucket_hangs_and_it_catches_up() {
    let dir = tempfile::tempdir().unwrap();
    let Some(s3) = S3::start("files_go_on_while_the_bucket_hangs_and_it_catches_up", dir.path(), &["one"]).await else {
        return;
    };
    let tables = format!("{SMALL_DISK}[media.bucket]\n{}", s3.settings("one", 5));
    let change = |home: &Path| {
        edit(home, |text| text.replace("\n[accounts]\n", "\n[accounts]\naccess_token_minutes = 600\n") + &tables);
    };
    let mut cluster = block_in_place(|| Cluster::start_after(dir.path(), 3, "", change));
    let alice = Person::sign_up(cluster.node(1), "alice").await;
    let mut session = alice.connect(cluster.node(1)).await;
    let http = Http::new(cluster.node(1), &alice.token);
    let group = session.group(1, "Files", &[]).await;

    // The first file has two parts.
    let old = File::random(9 * MIB);
    let deleted = File::random(MIB + 1);
    let old_seq = http.share(&mut session, group, &old).await;
    let deleted_seq = http.share(&mut session, group, &deleted).await;
    has_only(&s3, "one", group, &[&old, &deleted]).await;
    for node in cluster.ids() {
        evicted(cluster.node(node), group, &old).await;
    }
    downloads(cluster.node(2), &alice, group, old_seq, &old).await;
    let range = http.get(&old.download_path(group, old_seq), &[("range", "bytes=8388600-8388699")]).await;
    assert_eq!(range.body, old.bytes[8_388_600..8_388_700]);

    s3.pause();
    alice.connect(cluster.node(1)).await.delete(group, deleted_seq).await;
    let outage = Duration::from_secs(std::env::var("OUTAGE_SECONDS").map_or(0, |seconds| seconds.parse().unwrap()));
    let began = Instant::now();
    let mut recent = Vec::new();
    let mut every = tokio::time::interval(Duration::from_secs(30));
    while recent.is_empty() || began.elapsed() < outage {
        every.tick().await;
        let file = File::random(MIB + 2);
        let mut session = alice.connect(cluster.node(1)).await;
        let seq = http.share(&mut session, group, &file).await;
        downloads(cluster.node(3), &alice, group, seq, &file).await;
        recent.push((seq, file));
    }
    until("the alarm", async || metric(cluster.node(2), "rove_media_bucket_failing").await == 1).await;
    // The nodes lose their queues. They still serve the new files, and miss no old one.
    cluster.kill_all();
    block_in_place(|| cluster.restart_all());
    for (seq, file) in &recent {
        downloads(cluster.node(2), &alice, group, *seq, file).await;
    }
    assert_eq!(metric(cluster.node(1), "rove_media_missing_files").await, 0);

    s3.resume();
    let all: Vec<&File> = recent.iter().map(|(_, file)| file).chain([&old]).collect();
    has_only(&s3, "one", group, &all).await;
    let (seq, file) = &recent[0];
    for node in cluster.ids().map(|node| cluster.node(node)) {
        evicted(node, group, file).await;
        until("the end of the alarm", async || metric(node, "rove_media_bucket_failing").await == 0).await;
    }
    downloads(cluster.node(3), &alice, group, *seq, file).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn files_move_to_a_bucket_to_another_and_back_to_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let test = "files_move_to_a_bucket_to_another_and_back_to_the_disk";
    let Some(s3) = S3::start(test, dir.path(), &["one", "two"]).await else { return };
    let super::Alone { mut server, alice, mut session, group, http, _dir } = super::Alone::start("").await;
    let file = File::random(MIB + 1);
    let lost = File::random(MIB + 2);
    let seq = http.share(&mut session, group, &file).await;
    let lost_seq = http.share(&mut session, group, &lost).await;
    let one = s3.settings("one", 30);
    let two = s3.settings("two", 30);
    let restart_with = |server: &mut Server, tables: String| {
        server.kill();
        configure(server.dir(), &format!("{SMALL_DISK}{tables}"));
        block_in_place(|| server.restart());
    };

    restart_with(&mut server, format!("[media.bucket]\n{one}"));
    evicted(&server, group, &file).await;
    evicted(&server, group, &lost).await;
    // A forward takes the file from the bucket.
    let mut session = alice.connect(&server).await;
    let http = Http::new(&server, &alice.token);
    let other = session.group(2, "Other", &[]).await;
    assert_eq!(http.forward((group, seq), other, &file).await.status, 201);
    // The node notices an object that has disappeared.
    until("the deletion of an object", async || block_in_place(|| s3.delete("one", &object(group, &lost)))).await;
    assert_ne!(http.download(group, lost_seq, &lost).await.status, 200);
    until("a missing file", async || metric(&server, "rove_media_missing_files").await == 1).await;

    restart_with(&mut server, format!("[media.bucket]\n{two}[media.old_bucket]\n{one}"));
    downloads(&server, &alice, group, seq, &file).await;
    has_only(&s3, "two", group, &[&file]).await;
    evicted(&server, group, &file).await;

    restart_with(&mut server, format!("[media.old_bucket]\n{two}"));
    until("the return of the file", async || on_disk(&server, group, &file).exists()).await;
    restart_with(&mut server, String::new());
    downloads(&server, &alice, group, seq, &file).await;
}

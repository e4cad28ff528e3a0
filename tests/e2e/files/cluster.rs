//! Files survive the loss of a node, of a media directory and of a bit, and follow the votes.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use futures::{StreamExt as _, stream};
use http::Method;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::ErrorCode;
use rove_tests::http3::metric;
use rove_tests::person::Person;
use rove_tests::{Cluster, Server, answered, until};
use serde_json::Value;
use tokio::task::{JoinSet, block_in_place};

use super::{Alone, File, Http, files_post};

const MIB: usize = 1 << 20;

fn media(node: &Server) -> PathBuf {
    node.dir().join("data/media")
}

fn path(node: &Server, conversation: ConversationId, file: &File) -> PathBuf {
    media(node).join(format!("files/{:03x}/{conversation}/{}", conversation.shard().0, file.sha256))
}

fn is_at(path: &Path, file: &File) -> bool {
    std::fs::read(path).is_ok_and(|bytes| bytes == file.bytes)
}

/// Returns the nodes that have the file on their disks, without any damage.
fn holders(cluster: &Cluster, conversation: ConversationId, file: &File) -> Vec<u64> {
    cluster.ids().filter(|node| is_at(&path(cluster.node(*node), conversation, file), file)).collect()
}

async fn on_three_nodes(cluster: &Cluster, conversation: ConversationId, file: &File) {
    until("a file being on three nodes", async || holders(cluster, conversation, file).len() == 3).await;
}

/// Waits until the posts of an account have ended all its uploads.
async fn uploads_ended(node: &Server, person: &Person) {
    let left = |account| std::fs::read_dir(media(node).join(format!("uploads/{account}"))).map_or(0, Iterator::count);
    until("the end of the uploads", async || left(person.account().0) + left(0) == 0).await;
}

fn flip_a_bit(path: &Path) {
    use std::os::unix::fs::FileExt as _;
    let file = std::fs::File::options().read(true).write(true).open(path).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, 77).unwrap();
    file.write_all_at(&[byte[0] ^ 4], 77).unwrap();
}

/// Runs `rove-server media check`. Returns its exit code and its output.
fn check(node: &Server) -> (Option<i32>, Value) {
    let mut command = std::process::Command::new(rove_tests::server::binary("rove-server"));
    command.args(["media", "check", "--json", "--config"]).arg(node.dir().join("rove.toml"));
    let output = block_in_place(|| command.output()).unwrap();
    let status = serde_json::from_slice(&output.stdout);
    (output.status.code(), status.unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&output.stderr))))
}

async fn missing(node: &Server, files: u64) {
    until("the metric of missing files", async || metric(node, "rove_media_missing_files").await == files).await;
}

async fn start(dir: &Path) -> (Cluster, Person) {
    let cluster = block_in_place(|| Cluster::start(dir));
    let alice = Person::sign_up(cluster.node(1), "alice").await;
    (cluster, alice)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_survives_a_kill_during_its_upload_and_after_its_post() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, alice) = start(dir.path()).await;
    let group = alice.connect(cluster.node(1)).await.group(1, "Files", &[]).await;
    let [one, two, three] = [1, 2, 3].map(|node| Http::new(cluster.node(node), &alice.token));
    let file = File::random(3 * MIB + 17);

    // The second request is still running when its node dies.
    one.upload_range(group, &file, 0..MIB).await;
    let mut request = JoinSet::new();
    let stored = answered("a part of the second request being stored", async || {
        if request.is_empty() || request.try_join_next().is_some() {
            let body = stream::iter([file.bytes.slice(MIB..2 * MIB)]).chain(stream::pending()).boxed();
            let one = one.clone();
            let path = file.upload_path(group);
            let offset = MIB.to_string();
            request
                .spawn(async move { drop(one.send(Method::PATCH, &path, &[("upload-offset", &offset)], body).await) });
        }
        one.progress(group, &file).await.offset().filter(|offset| *offset > MIB)
    })
    .await;
    cluster.node_mut(1).kill();
    let offset = two.progress(group, &file).await.offset().unwrap();
    assert!(offset >= stored, "the offset has fallen from {stored} to {offset}");
    assert!(three.progress(group, &file).await.offset() >= Some(offset));
    two.upload_range(group, &file, offset..file.bytes.len()).await;

    let mut session = alice.connect(cluster.node(2)).await;
    let seq = session.try_post(group, files_post(&[file.reference()])).await.unwrap();
    cluster.node_mut(2).kill();
    assert_eq!(holders(&cluster, group, &file), [2, 3]);

    // Node 1 has missed the end of the upload, and the post.
    block_in_place(|| cluster.node_mut(1).restart());
    let download = Http::new(cluster.node(1), &alice.token).download(group, seq, &file).await;
    assert!(download.body == file.bytes, "{}", download.status);
    on_three_nodes(&cluster, group, &file).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_returns_copies_each_file_once_and_keeps_no_part() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, alice) = start(dir.path()).await;
    let mut session = alice.connect(cluster.node(1)).await;
    let http = Http::new(cluster.node(1), &alice.token);
    let group = session.group(1, "Files", &[]).await;
    let files = [(); 4].map(|()| File::random(MIB / 2));
    cluster.node_mut(3).kill();
    for file in &files {
        http.share(&mut session, group, file).await;
    }
    // The posts in the log and the repair at the start both ask for the files. Slow copies overlap.
    rove_tests::cluster::edit(cluster.node(3).dir(), |text| text + "\n[media]\nwrite_mb_per_s = 2\n");
    block_in_place(|| cluster.node_mut(3).restart());
    let three = cluster.node(3);
    for file in &files {
        on_three_nodes(&cluster, group, file).await;
    }
    let (_, status) = check(three);
    assert_eq!((&status["copied"], &status["missing"]), (&4.into(), &0.into()), "{status}");

    // A crash leaves the part of a copy that is no longer needed.
    let part = media(three).join(format!("uploads/0/{group}.{}.{}.part", files[0].sha256, MIB / 2));
    std::fs::write(&part, &files[0].bytes[..100]).unwrap();
    assert_eq!(check(three).0, Some(0));
    assert!(!part.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_4_2_nodes_do_not_mend_a_false_upload_with_the_posted_file() {
    let dir = tempfile::tempdir().unwrap();
    let (cluster, alice) = start(dir.path()).await;
    let mut session = alice.connect(cluster.node(1)).await;
    let group = session.group(1, "Files", &[]).await;
    let file = File::random(1_000);
    let nodes = [1, 2, 3].map(|node| Http::new(cluster.node(node), &alice.token));
    nodes[0].share(&mut session, group, &file).await;
    on_three_nodes(&cluster, group, &file).await;
    for node in cluster.ids() {
        uploads_ended(cluster.node(node), &alice).await;
    }

    // This sender knows only the hash, and has guessed the last byte.
    let guess = File { bytes: [&[0; 999], &file.bytes[999..]].concat().into(), sha256: file.sha256 };
    nodes[0].upload_range(group, &guess, 0..999).await;
    assert_ne!(nodes[1].piece(group, &guess, 999..1_000).await.status, 201);
    assert_eq!(session.try_post(group, files_post(&[file.reference()])).await, Err(ErrorCode::FileMissing));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_emptied_directory_and_a_flipped_bit_are_repaired() {
    let dir = tempfile::tempdir().unwrap();
    let (cluster, alice) = start(dir.path()).await;
    let one = cluster.node(1);
    let two = cluster.node(2);
    let three = cluster.node(3);
    let mut session = alice.connect(one).await;
    let http = Http::new(one, &alice.token);
    let group = session.group(1, "Files", &[]).await;
    let large = File::random(MIB + 1);
    let small = File::random(100);
    let seqs = (http.share(&mut session, group, &large).await, http.share(&mut session, group, &small).await);
    // The end of the first upload must not end a second one.
    for _ in 0..3 {
        http.share(&mut session, group, &small).await;
    }
    let avatar = File::of([&[0xff, 0xd8, 0xff, 0xe0][..], &File::random(500).bytes].concat());
    let fields = [("content-type", "image/jpeg")];
    assert_eq!(http.call(Method::PUT, "/v1/account/avatar", &fields, avatar.bytes.clone()).await.status, 200);
    let avatar_at = |node| media(node).join(format!("avatars/{}/{}", alice.account(), avatar.sha256));
    let whole = async || {
        on_three_nodes(&cluster, group, &large).await;
        on_three_nodes(&cluster, group, &small).await;
        for node in [one, two, three] {
            until("the avatar being on a node", async || is_at(&avatar_at(node), &avatar)).await;
            uploads_ended(node, &alice).await;
        }
    };
    whole().await;

    // Nobody reads a file, and nobody tells the node.
    std::fs::rename(media(one), dir.path().join("backup")).unwrap();
    whole().await;
    until("the copies being counted", async || metric(one, "rove_media_copied_files_total").await >= 3).await;

    // A download gets a lost file from another node, and starts the repair of all files.
    std::fs::rename(media(two).join("files"), dir.path().join("lost")).unwrap();
    assert!(Http::new(two, &alice.token).download(group, seqs.0, &large).await.body == large.bytes);
    whole().await;

    flip_a_bit(&path(two, group, &large));
    assert_eq!(check(two).1["damaged"], 1);
    whole().await;

    // The download fails at first, and is repeated.
    flip_a_bit(&path(three, group, &small));
    assert_eq!(Http::new(three, &alice.token).download(group, seqs.1, &small).await.body, small.bytes);
    whole().await;
    until("the damage being counted", async || metric(three, "rove_media_damaged_files_total").await == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_counts_what_it_has_lost_and_deletes_what_is_not_posted() {
    let Alone { server, alice, mut session, group, http, _dir } =
        Alone::start("media = { repair_every_s = 1, hash_every_s = 1 }").await;
    let posted = File::random(1_000);
    let old = File::random(1_000);
    let recent = File::random(1_000);
    let seq = http.share(&mut session, group, &posted).await;
    uploads_ended(&server, &alice).await;

    flip_a_bit(&path(&server, group, &posted));
    missing(&server, 1).await;
    assert_eq!(http.download(group, seq, &posted).await.status, 404);
    let (code, status) = check(&server);
    assert_eq!((code, &status["missing"]), (Some(1), &1.into()));
    // The operator restores the file from a backup.
    std::fs::write(server.dir().join("restored"), &posted.bytes).unwrap();
    std::fs::rename(server.dir().join("restored"), path(&server, group, &posted)).unwrap();
    missing(&server, 0).await;

    let make_old = |path: &Path| {
        let last_month = SystemTime::now() - Duration::from_secs(30 * 86_400);
        std::fs::File::open(path).unwrap().set_modified(last_month).unwrap();
    };
    // A file of an unknown conversation shows that the data directory may be the wrong one.
    let orphan = path(&server, group, &old);
    let foreign = path(&server, ConversationId([7; 16]), &old);
    for path in [&foreign, &orphan] {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(server.dir().join("new"), &old.bytes).unwrap();
        make_old(&server.dir().join("new"));
        std::fs::rename(server.dir().join("new"), path).unwrap();
    }
    http.upload(group, &recent).await;
    http.upload_range(group, &old, 0..500).await;
    make_old(&media(&server).join(format!("uploads/{}/{group}.{}.1000.part", alice.account(), old.sha256)));
    until("the end of the old upload", async || http.progress(group, &old).await.status == 404).await;
    until("the end of the file without a row", async || !orphan.exists()).await;
    assert_eq!(check(&server).0, Some(0));
    assert!(foreign.exists() && is_at(&path(&server, group, &posted), &posted));
    assert_eq!(http.progress(group, &recent).await.offset(), Some(1_000));
}

#[tokio::test(flavor = "multi_thread")]
async fn files_follow_the_votes_when_nodes_are_added_and_removed() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, alice) = start(dir.path()).await;
    let mut session = alice.connect(cluster.node(1)).await;
    let http = Http::new(cluster.node(1), &alice.token);
    // With one group in each partition, every node lacks the vote for some group later.
    let shards = rove_core::cluster::placement::ShardMap::even(6);
    let mut groups = std::collections::BTreeMap::new();
    for number in 0.. {
        let group = session.group(number, "Files", &[]).await;
        groups.insert(shards.of_conversation(group), group);
        if groups.len() == 6 {
            break;
        }
    }
    let mut posted: Vec<(ConversationId, Seq, File)> = Vec::new();
    for group in groups.values() {
        let file = File::random(300_000);
        posted.push((*group, http.share(&mut session, *group, &file).await, file));
    }

    let starting = cluster.start_new_node();
    let waits = |status: &Value| status["members"]["waiting"].as_array().is_some_and(|nodes| !nodes.is_empty());
    cluster.status_until(1, "node 4 being noticed", waits).await;
    change(&cluster, &["add", "4"]).await;
    block_in_place(|| cluster.joined(starting));
    let status = cluster.status(1);
    let on_its_voters = async |group: ConversationId, file: &File| {
        let voters = &status["members"]["groups"][usize::from(shards.of_conversation(group).0)]["voters"];
        let mut voters: Vec<u64> = serde_json::from_value(voters.clone()).unwrap();
        voters.sort_unstable();
        until("a file being on exactly its voters", async || holders(&cluster, group, file) == voters).await;
    };

    // Node 4 serves all conversations, whether it votes or not.
    let mut session = alice.connect(cluster.node(4)).await;
    let http = Http::new(cluster.node(4), &alice.token);
    let (source, source_seq, forwarded) = posted[0].clone();
    for (group, seq, file) in posted.clone() {
        on_its_voters(group, &file).await;
        assert!(http.download(group, seq, &file).await.body == file.bytes);
        let new = File::random(1_000);
        posted.push((group, http.share(&mut session, group, &new).await, new));
        assert_eq!(http.forward((source, source_seq), group, &forwarded).await.status, 201);
        let seq = session.try_post(group, files_post(&[forwarded.reference()])).await.unwrap();
        posted.push((group, seq, forwarded.clone()));
    }
    for (group, _, file) in &posted {
        on_its_voters(*group, file).await;
    }

    change(&cluster, &["remove", "3"]).await;
    for (group, _, file) in &posted {
        let holders = holders(&cluster, *group, file);
        assert!([1, 2, 4].iter().all(|node| holders.contains(node)), "the removal has not waited: {holders:?}");
    }
}

/// Changes the members, as soon as enough nodes are ready for it.
async fn change(cluster: &Cluster, arguments: &[&str]) {
    until("a change of the members", async || {
        let (code, out, error) = block_in_place(|| cluster.command(1, arguments));
        assert!(code == Some(0) || error.contains("nodes would be ready"), "{arguments:?}: {out}{error}");
        code == Some(0)
    })
    .await;
}

/// Returns the most memory that a node has used, in MiB.
fn peak_mib(node: &Server) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.pid())).unwrap();
    let (_, rest) = status.split_once("VmHWM:").unwrap();
    rest.split_whitespace().next().unwrap().parse::<u64>().unwrap() >> 10
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "writes 1.6 GB, and prints how long that takes"]
async fn a_large_file_is_copied_with_little_memory_while_a_node_hangs() {
    const SIZE: usize = 400 * MIB;
    let dir = tempfile::tempdir().unwrap();
    let (cluster, alice) = start(dir.path()).await;
    let mut session = alice.connect(cluster.node(1)).await;
    let http = Http::new(cluster.node(1), &alice.token);
    let group = session.group(1, "Files", &[]).await;
    let file = File::random(SIZE);
    let peaks = || [1, 2, 3].map(|node| peak_mib(cluster.node(node)));
    let before = peaks();
    let began = Instant::now();
    http.upload_range(group, &file, 0..SIZE / 2).await;
    eprintln!("200 MiB with three nodes: {:?}", began.elapsed());

    cluster.node(3).pause();
    let began = Instant::now();
    http.upload_range(group, &file, SIZE / 2..SIZE).await;
    session.try_post(group, files_post(&[file.reference()])).await.unwrap();
    eprintln!("200 MiB and the post while a node hangs: {:?}", began.elapsed());
    cluster.node(3).resume();
    until("the third copy", async || path(cluster.node(3), group, &file).exists()).await;

    std::fs::remove_dir_all(media(cluster.node(2)).join("files")).unwrap();
    let began = Instant::now();
    assert_eq!(check(cluster.node(2)).0, Some(0));
    eprintln!("repair of 400 MiB: {:?}; peak memory: {before:?} MiB, then {:?}", began.elapsed(), peaks());
    assert_eq!(holders(&cluster, group, &file), [1, 2, 3]);
    assert!(peaks().iter().zip(before).all(|(after, before)| *after < before + 64));
}

//! Tests repairs, and races between posts and deletions, on a real node without background work.

use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use rove_core::apply_version::SECOND_RELEASE;
use rove_core::command::{Actor, ConversationCommand, ConversationOutcome, FileCheck};
use rove_core::conversation::read;
use rove_core::directory::DirectoryCommand;
use rove_protocol::extension::Extensions;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body as _, Post};
use rove_protocol::registry::{ContentType, EventKind};
use rove_protocol::wire::List;
use rove_server_node::engine::{NodeConfig, Sinks};
use tokio::sync::OwnedMutexGuard;

use super::changes::Job;
use super::disk::Hasher;
use super::repair::Left;
use super::*;

const ALICE: Actor = Actor { account: AccountId(1), device: DeviceId(1) };

async fn until(what: &str, is_true: impl Fn() -> bool) {
    let waiting = async {
        while !is_true() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), waiting).await.expect(what);
}

/// Repeats a command until it has an outcome.
async fn run(node: &Node, conversation: ConversationId, command: &ConversationCommand) -> ConversationOutcome {
    loop {
        if let Ok(outcome) = node.propose_conversation(node.partition_of(conversation), command).unwrap().await {
            return outcome;
        }
    }
}

fn post(conversation: ConversationId, number: u64, file: FileRef) -> ConversationCommand {
    let post = Post {
        post_no: PostNo(number),
        kind: EventKind::Message,
        refers_to: Seq(0),
        content_type: ContentType::Files,
        crypto_epoch: 0,
        mentions: List::default(),
        body: Bytes::new(),
        extensions: Extensions::default().with_files(&[file]),
    };
    let writer = WriterId([1; 16]);
    let post = post.encode_body().into();
    let command = Box::new(ConversationCommand::Post { conversation, actor: ALICE, writer, post });
    ConversationCommand::WithFiles { check: FileCheck { applied: 0, stored: true }, command }
}

/// Starts a node with a group of Alice. The last value keeps the node running.
async fn start(dir: &Path) -> (Media, ConversationId, impl Sized + use<>) {
    let changes = Arc::new(Changes::default());
    let sinks = Sinks { effects: changes.clone(), directory: changes.clone() };
    let (node, runner) = Node::start(NodeConfig::new(dir, NodeId(1)), sinks).unwrap();
    assert!(node.ready().await);
    let config = Config { data_dir: dir.to_owned(), ..Config::default() };
    let media = Media::new(node.clone(), None, changes, &config, Arc::default(), Buckets::default());
    let group = ConversationId::group(ALICE.account, [1; 16]);
    node.run(&DirectoryCommand::RaiseApplyVersion { version: SECOND_RELEASE, members: 0 }).await.unwrap();
    let row = || read::partition(node.state(), node.partition_of(group)).unwrap();
    until("the apply version", || row().is_some_and(|row| row.apply_version == SECOND_RELEASE)).await;
    let title = String::new();
    let members = Vec::new();
    run(&node, group, &ConversationCommand::CreateGroup { actor: ALICE, nonce: [1; 16], title, members }).await;
    (media, group, runner)
}

/// Posts the files with these numbers, and puts them on the disk.
async fn post_files(media: &Media, group: ConversationId, numbers: std::ops::RangeInclusive<u64>) -> Vec<FileRef> {
    let mut files = Vec::new();
    let mut posts = Vec::new();
    let folder = media.0.disk.root().join(format!("files/{:03x}/{group}", group.shard().0));
    std::fs::create_dir_all(&folder).unwrap();
    for number in numbers {
        let mut hasher = Hasher::default();
        hasher.update(&number.to_be_bytes());
        let file = FileRef { sha256: hasher.finish(), size: 8 };
        std::fs::write(folder.join(file.sha256.to_string()), number.to_be_bytes()).unwrap();
        posts.push(media.0.node.propose_conversation(media.0.node.partition_of(group), &post(group, number, file)));
        files.push(file);
    }
    for outcome in posts {
        assert!(matches!(outcome.unwrap().await, Ok(ConversationOutcome::Posted(_))));
    }
    files
}

/// Returns the jobs of the read pool during `work`, and one or two for those just before it.
async fn reads_of<T>(media: &Media, work: impl Future<Output = T>) -> (u64, T) {
    let before = media.0.node.stats().reads_done.get();
    let result = work.await;
    (media.0.node.stats().reads_done.get() - before, result)
}

#[tokio::test]
async fn a_repair_reads_rows_in_pages_and_retries_only_missing_files() {
    let dir = tempfile::tempdir().unwrap();
    let (media, group, _runner) = start(dir.path()).await;
    until("the voters", || !media.all_voters().is_empty()).await;
    let mut files = Vec::new();
    for (first, last) in [(1, 100), (101, 1_000)] {
        files.extend(post_files(&media, group, first..=last).await);
        let (reads, left) = reads_of(&media, media.repair()).await;
        println!("{reads} reads for {last} files");
        assert!(reads < 30, "{reads} reads for {last} files");
        assert_eq!((left, media.status().files), (Ok(Left::Nothing), last));
    }

    let scope = Scope::Conversation(group);
    media.0.disk.delete(scope, files[7].sha256).unwrap();
    let left = media.repair().await.unwrap();
    assert_eq!(left, Left::Files(vec![(scope, files[7].sha256, MediaError::NotFound)]));
    let (reads, is_same) = reads_of(&media, media.fail_again(&left)).await;
    assert!(is_same && reads < 8, "{reads} reads");
    media.0.disk.create_posted(scope, files[7].sha256).unwrap().set_len(8).unwrap();
    assert!(!media.fail_again(&left).await, "the file is back, so a repair must count again");
}

#[tokio::test]
async fn a_job_that_fails_twice_asks_for_a_repair() {
    let dir = tempfile::tempdir().unwrap();
    let (media, group, _runner) = start(dir.path()).await;
    let scope = Scope::Conversation(group);
    let file = post_files(&media, group, 1..=1).await[0];
    media.0.disk.delete(scope, file.sha256).unwrap();
    media.0.changes.push_failed(Job::Changed(scope, file.sha256));
    let wanted = tokio::time::timeout(Duration::from_secs(60), media.0.changes.repair_wanted.notified());
    tokio::select! {
        () = media.repeat_jobs() => unreachable!(),
        wanted = wanted => wanted.unwrap(),
    }
}

#[tokio::test]
async fn a_late_deletion_spares_a_file_that_was_posted_again() {
    let dir = tempfile::tempdir().unwrap();
    let (media, group, _runner) = start(dir.path()).await;
    let node = media.0.node.clone();
    let changes = media.0.changes.clone();
    let mut hasher = Hasher::default();
    hasher.update(b"file");
    let scope = Scope::Conversation(group);
    let file = FileRef { sha256: hasher.finish(), size: 4 };
    let body = futures::stream::iter([Ok::<_, Infallible>(Bytes::from_static(b"file"))]);
    media.append(Upload { scope, file, account: ALICE.account }, 0, body).await.unwrap();
    while media.hold(group, ALICE.account, &[file]).await != Ok(true) {}

    // The job of an earlier deletion finds no row. The post is applied while it waits for the lock.
    let job = Job::Changed(scope, file.sha256);
    let lock = media.0.writing.lock(scope, file.sha256).await;
    let (deletion, ()) = tokio::join!(media.work(job), async {
        until("the wait of the deletion", || Arc::strong_count(OwnedMutexGuard::mutex(&lock)) > 1).await;
        assert!(matches!(run(&node, group, &post(group, 1, file)).await, ConversationOutcome::Posted(_)));
        until("the effect of the post", || !changes.posted.lock().is_empty()).await;
        // The job of the post is the next to get the lock.
        let (posted, ()) = tokio::join!(biased; media.work(job), async { drop(lock) });
        assert_eq!(posted, Ok(()));
    });
    assert_eq!(deletion, Ok(()));
    assert!(media.0.disk.has(scope, file).unwrap());
}

//! Tests races between posts and deletions, on a real node without its background work.

use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use rove_core::apply_version::WITH_FILES;
use rove_core::command::{Actor, ConversationCommand, ConversationOutcome, FileCheck};
use rove_core::conversation::read;
use rove_core::directory::DirectoryCommand;
use rove_protocol::extension::Extensions;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body as _, Post};
use rove_protocol::registry::{ContentType, EventKind};
use rove_protocol::wire::List;
use tokio::sync::OwnedMutexGuard;

use super::changes::Job;
use super::disk::Hasher;
use super::*;
use crate::engine::{NodeConfig, Sinks};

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

fn post(conversation: ConversationId, file: FileRef) -> ConversationCommand {
    let post = Post {
        post_no: PostNo(1),
        kind: EventKind::Message,
        refers_to: Seq(0),
        content_type: ContentType::Files,
        crypto_epoch: 0,
        mentions: List::default(),
        body: Bytes::new(),
        extensions: Extensions::default().with_files(&[file]),
    };
    let (writer, post) = (WriterId([1; 16]), post.encode_body().into());
    let command = Box::new(ConversationCommand::Post { conversation, actor: ALICE, writer, post });
    ConversationCommand::WithFiles { check: FileCheck { applied: 0, stored: true }, command }
}

#[tokio::test]
async fn a_late_deletion_spares_a_file_that_was_posted_again() {
    let (dir, changes) = (tempfile::tempdir().unwrap(), Arc::new(Changes::default()));
    let sinks = Sinks { effects: changes.clone(), directory: changes.clone() };
    let (node, _runner) = Node::start(NodeConfig::new(dir.path(), NodeId(1)), sinks).unwrap();
    assert!(node.ready().await);
    let config = Config { data_dir: dir.path().to_owned(), ..Config::default() };
    let media = Media::new(node.clone(), None, changes.clone(), &config, Arc::default(), Buckets::default());
    let group = ConversationId::group(ALICE.account, [1; 16]);
    node.propose_directory(&DirectoryCommand::RaiseApplyVersion { version: WITH_FILES, members: 0 }).await.unwrap();
    let row = || read::partition(node.state(), node.partition_of(group)).unwrap();
    until("the apply version", || row().is_some_and(|row| row.apply_version == WITH_FILES)).await;
    let (title, members) = (String::new(), Vec::new());
    run(&node, group, &ConversationCommand::CreateGroup { actor: ALICE, nonce: [1; 16], title, members }).await;

    let mut hasher = Hasher::default();
    hasher.update(b"file");
    let (scope, file) = (Scope::Conversation(group), FileRef { sha256: hasher.finish(), size: 4 });
    let body = futures::stream::iter([Ok::<_, Infallible>(Bytes::from_static(b"file"))]);
    media.append(Upload { scope, file, account: ALICE.account }, 0, body).await.unwrap();
    while media.hold(group, ALICE.account, &[file]).await != Ok(true) {}

    // The job of an earlier deletion finds no row. The post is applied while it waits for the lock.
    let (job, lock) = (Job::Changed(scope, file.sha256), media.0.writing.lock(scope, file.sha256).await);
    let (deletion, ()) = tokio::join!(media.work(job), async {
        until("the wait of the deletion", || Arc::strong_count(OwnedMutexGuard::mutex(&lock)) > 1).await;
        assert!(matches!(run(&node, group, &post(group, file)).await, ConversationOutcome::Posted(_)));
        until("the effect of the post", || !changes.posted.lock().is_empty()).await;
        // The job of the post is the next to get the lock.
        let (posted, ()) = tokio::join!(biased; media.work(job), async { drop(lock) });
        assert_eq!(posted, Ok(()));
    });
    assert_eq!(deletion, Ok(()));
    assert!(media.0.disk.has(scope, file).unwrap());
}

//! A locked key chain, a full disk and a missing permission.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rove_client::{Attachment, Error, Obstacle, Phone, PostOptions};
use rove_tests::{TIMEOUT, answered, skipped};

use super::app::App;
use super::{KeyChain, World, client, end, phone};
use crate::files::library::content;
use crate::operating::operation::Mounted;

fn obstacle<T>(result: Result<T, Error>) -> Option<Obstacle> {
    result.err().expect("the call fails").obstacle()
}

/// Queues a reply while the server does not answer.
async fn queue(world: &World, phone: &Phone, text: &str) {
    world.server.pause();
    assert_eq!(phone.reply(world.id(), text, Duration::ZERO).await.unwrap().posts, 1);
    assert!(world.has_job());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_locked_key_chain_is_named_and_loses_nothing() {
    let chain = Arc::new(KeyChain::default());
    let world = World::start_in(tempfile::tempdir().unwrap(), Some(&chain)).await;
    let first = phone(world.dir.path(), Some(&chain));
    queue(&world, &first, "queued").await;
    end(&first).await;
    world.server.resume();

    chain.is_locked.store(true, Ordering::SeqCst);
    let phone = phone(world.dir.path(), Some(&chain));
    let locked = Some(Obstacle::SecretsLocked);
    assert_eq!(obstacle(phone.client().await), locked);
    assert_eq!(obstacle(phone.run_job(TIMEOUT).await), locked);
    assert_eq!(obstacle(phone.log_in(&world.server.address(), "bob", "any password").await), locked);
    assert!(world.has_job());
    chain.is_locked.store(false, Ordering::SeqCst);
    assert!(phone.run_job(TIMEOUT).await.unwrap().is_empty());
    assert_eq!(world.received().await, ["queued"]);
}

fn remount(path: &Path, option: &str) {
    assert!(Command::new("mount").args(["-o", &format!("remount,{option}")]).arg(path).status().unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_or_read_only_disk_is_named_and_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let store = dir.path().join("store");
    let filler = dir.path().join("store/filler");
    let Some(mounted) = Mounted::at(&store, "size=2m") else {
        return skipped("a_full_or_read_only_disk_is_named_and_loses_nothing", "mounting needs root");
    };
    let world = World::start_in(dir, None).await;
    let phone = phone(world.dir.path(), None);
    queue(&world, &phone, "before").await;

    remount(&store, "ro");
    assert_eq!(obstacle(phone.run_job(TIMEOUT).await), Some(Obstacle::NoPermission));
    remount(&store, "rw");
    let fill = || std::fs::write(&filler, vec![1; 2 << 20]).unwrap_err();
    let full = Some(Obstacle::DiskFull);
    fill();
    assert_eq!(obstacle(phone.reply(world.id(), "refused while paused", TIMEOUT).await), full);
    std::fs::remove_file(&filler).unwrap();

    phone.set_on_screen(true);
    let conversation = client(&phone).await.open_conversation(world.id()).await.unwrap();
    conversation.save_draft("the client runs").await.unwrap();
    fill();
    assert_eq!(obstacle(conversation.post(&"refused on screen ".repeat(900)).await), full);
    let file = vec![Attachment::from_bytes("data.bin", content(100_000))];
    assert_eq!(obstacle(conversation.send_files(file, "refused file", PostOptions::default()).await), full);
    std::fs::remove_file(&filler).unwrap();

    world.server.resume();
    answered("a post", async || conversation.post("after").await.ok()).await;
    assert!(conversation.client().send_queued(TIMEOUT).await.unwrap().is_empty());
    assert_eq!(world.received().await, ["before", "after"]);
    drop(mounted);
}

/// Without the permission `INTERNET`, Android refuses to create sockets.
#[tokio::test(flavor = "multi_thread")]
async fn a_missing_permission_for_the_network_is_named_and_loses_nothing() {
    if !Command::new("strace").args(["-o", "/dev/null", "true"]).status().is_ok_and(|status| status.success()) {
        return skipped("a_missing_permission_for_the_network_is_named_and_loses_nothing", "strace does not run");
    }
    let world = World::start().await;
    let first = phone(world.dir.path(), None);
    queue(&world, &first, "queued").await;
    end(&first).await;
    world.server.resume();

    let mut strace = tokio::process::Command::new("strace");
    strace.args(["-f", "-o", "/dev/null", "-e", "trace=socket", "-e", "inject=socket:error=EACCES"]);
    strace.arg(std::env::current_exe().unwrap());
    let mut app = App::start_with(&world, strace).await;
    let answer = app.ask("job 50000").await;
    assert!(answer.starts_with("Some(NoPermission): "), "{answer}");
    app.tell(&["show", "send offline"]).await;
    app.quit().await;
    assert_eq!(App::start(&world).await.ask("job 50000").await, "0 posts, 0 files");
    assert_eq!(world.received().await, ["queued", "offline"]);
}

//! An operator undoes a mistake, removes a message, exports, and places a legal hold.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::time::{Duration, SystemTime};

use rove_client::registry::ReportReason;
use rove_client::{Attachment, Conversation, PostOptions, Report, TimelineItem};
use rove_tests::files::containing;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Rove, Server, alice_and_bob, until};
use serde_json::Value;
use tokio::task::block_in_place;

use super::keys::{chatting, three_nodes};
use crate::backend::check::is_delivered;
use crate::backend::groups::{admin, admin_json};
use crate::backup::world::{BackedUp, at};

/// Returns a moment between all that has happened and all that will.
async fn present() -> String {
    let second = || SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let moment = second() + 1;
    until("a later second", async || second() > moment).await;
    format!("@{moment}")
}

fn lines(server: &Server, export: &str) -> Vec<Value> {
    admin(server, export).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn exported(server: &Server, export: &str) -> Vec<String> {
    let lines = lines(server, export);
    lines.iter().filter_map(|line| line["text"].as_str()).filter(|text| !text.is_empty()).map(str::to_owned).collect()
}

async fn shown(chat: &Conversation) -> Vec<String> {
    chat.items(1_000).await.unwrap().iter().filter_map(TimelineItem::text).map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_purge_is_cancelled_or_undone_from_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = three_nodes(dir.path()).await;
    at(&cluster.home(1), &["backup", "init", "../backups"]).succeeded();
    let [carol, dave] = ["carol", "dave"].map(|handle| Rove::sign_up(cluster.node(2), dir.path(), handle));
    carol.prints("new-group Plans dave");
    let photo = dir.path().join("photo.bin");
    std::fs::write(&photo, crate::files::library::content(200_000)).unwrap();
    carol.posts("send #Plans first");
    dave.posts(&format!("send #Plans second --file {}", photo.display()));
    let regretted = carol.posts("send #Plans regretted");
    let group = admin_json(cluster.node(1), "group list")["groups"][0]["id"].as_str().unwrap().to_owned();
    let export = format!("group export {group}");
    at(&cluster.home(1), &["backup", "run"]).succeeded();
    carol.prints(&format!("delete #Plans {}", regretted.0));
    let date = present().await;
    let (_clients, _chats, posting) = chatting(&cluster).await;

    let purge = format!("purge --before {date} --yes");
    cluster.status_until(2, "news of the backups", |status| status["backup_node"] == 1).await;
    crate::backend::groups::refused(cluster.node(2), &format!("{purge} --now"), "on node 1");
    assert_eq!(admin_json(cluster.node(2), &purge)["messages"], 2);
    cluster.node_mut(2).kill();
    posting.progress(10).await;
    assert_eq!(admin_json(cluster.node(3), "purge --cancel")["purges"].as_array().unwrap().len(), 1);
    cluster.kill_all();
    block_in_place(|| cluster.restart_all_with_clock_ahead(Duration::from_hours(25)));
    posting.progress(200).await;
    assert_eq!(exported(cluster.node(2), &export), ["first", "second"]);

    // This time, nobody notices.
    admin(cluster.node(2), &purge);
    cluster.kill_all();
    block_in_place(|| cluster.restart_all_with_clock_ahead(Duration::from_hours(50)));
    until("the purge", async || admin_json(cluster.node(1), "purge --list")["purges"] == serde_json::json!([])).await;
    assert_eq!(exported(cluster.node(1), &export), [""; 0]);

    let recover = format!("group recover {group} --at {date}");
    let recovered = admin_json(cluster.node(1), &recover);
    assert_eq!(admin_json(cluster.node(1), &recover)["group"], recovered["group"]);
    let new = recovered["group"].as_str().unwrap();
    let files = dir.path().join("files");
    let export = format!("group export {new} --files {}", files.display());
    assert_eq!(exported(cluster.node(1), &export), ["first", "second"]);
    let saved = std::fs::read_dir(files).unwrap().next().unwrap().unwrap().path();
    assert!(std::fs::read(saved).unwrap() == std::fs::read(photo).unwrap());
    let history = dave.prints(&format!("history {new}"));
    assert!(history.contains("first") && history.contains("carol") && !history.contains("regretted"), "{history}");
    let audit: String = cluster.ids().map(|node| admin(cluster.node(node), "audit")).collect();
    for action in ["POST /v1/purge/plan", "DELETE /v1/purge/plan", "planned purge", "/v1/recovery", "/export"] {
        assert!(audit.contains(action), "{action}: {audit}");
    }
    posting.check_everything().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_names_a_time() {
    let world = BackedUp::start().await;
    let between = present().await;
    rove_tests::sign_up(&world.server, "late").await.close().await;
    at(&world.home, &["backup", "run"]).succeeded();
    world.restore("early", &["--at", "2020-01-01"], &[]).failed_with(&["no backup began before"]);
    world.restore("new", &["--at", &between], &[]).succeeded();
    let accounts = admin(&crate::backup::world::serve(&world.dir.path().join("new")), "account list");
    assert!(accounts.contains("alice") && !accounts.contains("late"), "{accounts}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_removes_one_reported_message() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let hers = alice.open_conversation(id).await.unwrap();
    let his = bob.open_conversation(id).await.unwrap();
    let messages = vec![say(&hers, "hello").await, say(&hers, "an insult").await];
    wait_for_events(&his, messages[1]).await;
    let insult = messages[1].0;
    let reason = ReportReason::Harassment;
    bob.report(Report { conversation: id, account: alice.account(), messages, reason, comment: String::new() })
        .await
        .unwrap();
    let report = admin_json(&server, "report list")["reports"][0]["report"].to_string();
    crate::backend::groups::refused(&server, &format!("report remove-message {report}"), "by its seq");
    for _ in 0..2 {
        admin(&server, &format!("report remove-message {report} {insult}"));
    }
    until("the removal", async || shown(&hers).await == ["hello"] && shown(&his).await == ["hello"]).await;
    assert_eq!(exported(&server, "account export alice"), ["hello"]);
    assert!(admin(&server, "audit").contains("remove-message"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_legal_hold_keeps_what_is_erased_until_it_is_released() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start_with(dir.path(), "flush_s = 1\nerase_within_s = 16\n");
    let (alice, bob, id) = alice_and_bob(&server).await;
    let hers = alice.open_conversation(id).await.unwrap();
    let his = bob.open_conversation(id).await.unwrap();
    let edited = say(&hers, "Xq7 draft").await;
    admin(&server, "hold place --account alice");
    assert!(is_delivered(hers.edit(edited, "Xq7 final").await).await);
    let deleted = say(&hers, "Xq7 deleted").await;
    assert!(is_delivered(hers.delete(deleted).await).await);
    let bytes = crate::files::library::content(100_000);
    let file = vec![Attachment::from_bytes("a.bin", bytes.clone())];
    assert!(is_delivered(hers.send_files(file, "Xq7 file", PostOptions::default()).await).await);
    say(&his, "not held").await;
    admin(&server, &format!("purge --before {} --yes --now", present().await));
    until("the purge on the device", async || shown(&his).await.is_empty()).await;
    admin(&server, "account delete alice --now");
    server.kill();
    block_in_place(|| server.restart());

    let files = tempfile::tempdir().unwrap();
    let mut kept = exported(&server, &format!("hold export --files {}", files.path().display()));
    kept.sort();
    assert_eq!(kept, ["Xq7 deleted", "Xq7 draft", "Xq7 file", "Xq7 final"]);
    let saved = std::fs::read_dir(files.path()).unwrap().next().unwrap().unwrap().path();
    assert!(std::fs::read(saved).unwrap() == bytes);
    assert_eq!(exported(&server, &format!("group export {id}")), [""; 0]);

    admin(&server, "hold release --account alice --yes");
    until("the end of the copies", async || lines(&server, "hold export").is_empty()).await;
    until("their end on the disk", async || containing(&dir.path().join("data/state"), "Xq7").is_empty()).await;
}

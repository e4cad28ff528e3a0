//! The programs of the last release run beside those of this one. `ROVE_OLD_PROGRAMS` names the
//! directory with the earlier `rove-server` and `rove`.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::path::PathBuf;

use rove_client::ids::Seq;
use rove_client::{Conversation, History, PostOptions, SettingChange};
use rove_tests::cluster::edit;
use rove_tests::http3::Metrics;
use rove_tests::people::sign_up;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Cluster, Rove, answered, within_timeout};
use tokio::task::block_in_place;

/// The directory and the default number of partitions.
const PARTITIONS: u16 = 7;

fn old(program: &str) -> PathBuf {
    PathBuf::from(std::env::var_os("ROVE_OLD_PROGRAMS").expect("see docs/internals/testing.md")).join(program)
}

/// Posts with every extension, and edits and deletes such posts. Returns the texts that stay.
async fn use_everything(group: &Conversation, round: u64) -> Vec<String> {
    let root = say(group, "a root").await;
    let plain = PostOptions::default();
    let mut texts = Vec::new();
    for (text, options) in [
        ("in a thread for @bob", PostOptions { thread: Some(root), ..plain }),
        ("**bold** for @everyone", PostOptions { formatted: true, ..plain }),
        ("automatic for a day", PostOptions { automatic: true, expires_s: Some(86_400), ..plain }),
    ] {
        let text = format!("{text}, round {round}");
        group.post_with(&text, options).await.unwrap();
        group.post_with("a mistake", options).await.unwrap();
        let last = say(group, "sorry").await;
        wait_for_events(group, last).await;
        group.edit(Seq(last.0 - 1), "a mistake for @bob").await.unwrap();
        group.edit(last, "sorry, @bob and @everyone").await.unwrap();
        group.delete(Seq(last.0 - 1)).await.unwrap();
        texts.push(text);
    }
    say(group, "that is all").await;
    texts
}

pub(crate) async fn assert_equal_hashes(cluster: &Cluster) {
    for partition in 0..PARTITIONS {
        let name = |what| format!("rove_partition_{what}{{partition=\"{partition}\"}}");
        let hashes = answered("all nodes resting at one index", async || {
            let mut indexes = Vec::new();
            let mut hashes = Vec::new();
            for node in cluster.ids() {
                let mut metrics = Metrics::connect(cluster.node(node)).await;
                indexes.push(metrics.get(&name("applied_index")).await);
                hashes.push(metrics.get(&name("state_hash")).await);
                indexes.push(metrics.get(&name("applied_index")).await);
            }
            indexes.iter().all(|index| *index == indexes[0]).then_some(hashes)
        });
        let hashes = hashes.await;
        assert!(hashes.iter().all(|hash| *hash == hashes[0] && *hash != 0), "partition {partition}: {hashes:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the programs of the last release; scripts/releases.sh runs it"]
async fn an_upgrade_keeps_equal_hashes_and_an_old_client_all_texts() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_as(
        dir.path(),
        3,
        "",
        |node| node.program(&old("rove-server")),
        |home| {
            // The last release does not know `spare_pin`, which today's `init` writes.
            edit(home, |text| text.replace("consent = \"open\"\n", "").replace("\nspare_pin = ", "\n# spare_pin = "));
        },
    );
    let bob = Rove { program: old("rove"), profile: dir.path().join("bob") };
    bob.prints(&format!("sign-up bob --server {}", cluster.address(2)));
    let alice = sign_up(cluster.node(1), "alice").await;
    let member = alice.find_accounts(&["bob"]).await.unwrap()[0].account;
    // With a direct conversation that both want, bob needs no invitation to the group.
    alice.open_conversation(alice.create_direct("bob").await.unwrap()).await.unwrap();
    bob.prints("send alice hello");
    let id = within_timeout("a group", alice.create_group("Lunch", &[member])).await.unwrap();
    let group = alice.open_conversation(id).await.unwrap();

    let mut texts = Vec::new();
    for node in cluster.ids() {
        texts.extend(use_everything(&group, node).await);
        assert_equal_hashes(&cluster).await;
        // No function waits for the end of the upgrade.
        group.set_history(History::All).await.unwrap();
        alice.create_group_with("", &[], History::All).await.unwrap();
        bob.prints("send #Lunch still here");
        assert!(block_in_place(|| cluster.node_mut(node).terminate()).success());
        block_in_place(|| cluster.node_mut(node).restart());
    }
    cluster.raised().await;
    let pinned = say(&group, "important").await;
    let changes =
        [SettingChange::Topic("food".to_owned()), SettingChange::Pin(pinned), SettingChange::Keep(Some(3_600))];
    group.change_settings(&changes).await.unwrap();
    texts.extend(use_everything(&group, 4).await);
    bob.prints("send #Lunch still here");
    assert_equal_hashes(&cluster).await;

    let head = say(&group, "the end").await;
    // Only JSON has a line for each event.
    for shown in
        [bob.prints(&format!("tail #Lunch --after 0 --count {head} --json")), bob.prints("history #Lunch --limit 200")]
    {
        assert!(texts.iter().all(|text| shown.matches(text).count() == 1), "{shown}");
        assert_eq!(shown.matches("still here").count(), 4, "{shown}");
        // The edited message has the new text too.
        let is_edited = |line: &str| line.ends_with("(edited)") || line.contains("\"replaced\":true");
        let edits = shown.lines().filter(|line| line.contains("sorry, @bob and @everyone") && !is_edited(line));
        assert_eq!(edits.count(), 12, "{shown}");
    }
}

//! Names and status, across the nodes of a cluster.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::Client;
use rove_client::ids::AccountId;
use rove_tests::people::sign_up;
use rove_tests::{Cluster, Rove, within_timeout};

async fn wait_for_status(watcher: &Client, account: AccountId, text: Option<&str>) {
    let mut presence = watcher.presence().unwrap();
    let shown = presence.wait_for(|all| {
        all.get(&account).and_then(|info| info.profile_status.as_ref()).map(|status| status.text.as_str()) == text
    });
    within_timeout("the status", shown).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_name_and_status_reach_a_watcher_on_another_node() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    let rove = Rove::sign_up(cluster.node(1), dir.path(), "eve");
    let bob = sign_up(cluster.node(2), "bob").await;
    let eve = bob.find_accounts(&["eve"]).await.unwrap()[0].account;
    bob.set_name("Robert").await.unwrap();
    bob.create_direct_with(eve).await.unwrap();
    rove.prints("send bob hello");
    bob.watch_presence(&[eve]).unwrap();

    let shown = rove.prints("profile --name Evelyn --status lunch --for 1h");
    assert!(shown.starts_with("handle: eve\nname: Evelyn\nstatus: lunch (until "), "{shown}");
    wait_for_status(&bob, eve, Some("lunch")).await;
    assert!(rove.prints("export").contains(r#"{"type":"status","text":"lunch","#));

    rove.prints("profile --name R0bert");
    rove.prints("profile --status=");
    wait_for_status(&bob, eve, None).await;
    assert_eq!(bob.name_of(eve).await.unwrap(), "@eve (R0bert)");
}

//! Names and status, across the nodes of a cluster.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_client::Client;
use rove_client::ids::AccountId;
use rove_tests::people::{PASSWORD, sign_up};
use rove_tests::server::binary;
use rove_tests::{Cluster, within_patience};

async fn wait_for_status(watcher: &Client, account: AccountId, text: Option<&str>) {
    let mut presence = watcher.presence().unwrap();
    let shown = presence.wait_for(|all| {
        all.get(&account).and_then(|info| info.profile_status.as_ref()).map(|status| status.text.as_str()) == text
    });
    within_patience("the status", shown).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_name_and_status_reach_a_watcher_on_another_node() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    let rove = |line: &str| {
        let mut command = std::process::Command::new(binary("rove"));
        command.args(line.split(' ')).env("ROVE_PROFILE", dir.path().join("eve")).env("ROVE_PASSWORD", PASSWORD);
        let output = tokio::task::block_in_place(|| command.output()).unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    rove(&format!("sign-up eve --server {}", cluster.address(1)));
    let bob = sign_up(cluster.node(2), "bob").await;
    let eve = bob.find_accounts(&["eve"]).await.unwrap()[0].account;
    bob.set_name("Robert").await.unwrap();
    bob.create_direct_with(eve).await.unwrap();
    rove("send bob hello");
    bob.watch_presence(&[eve]).unwrap();

    let shown = rove("profile --name Evelyn --status lunch --for 1h");
    assert!(shown.starts_with("handle: eve\nname: Evelyn\nstatus: lunch (until "), "{shown}");
    wait_for_status(&bob, eve, Some("lunch")).await;
    assert!(rove("export").contains(r#"{"type":"status","text":"lunch","#));

    rove("profile --name R0bert");
    rove("profile --status=");
    wait_for_status(&bob, eve, None).await;
    assert_eq!(bob.name_of(eve).await.unwrap(), "@eve (R0bert)");
}

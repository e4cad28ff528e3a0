//! A backup reads only what has changed, unless it has a reason for doubt.

use rove_protocol::ids::Seq;
use rove_tests::http3::metric;
use serde_json::{Value, json};

use super::world::{BackedUp, History, at, intact, serve, tree};

fn back_up(world: &BackedUp, flags: &[&str]) -> Value {
    at(&world.home, &[&["backup", "run", "--json"], flags].concat()).json()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_changes_restores_a_deletion_and_new_messages() {
    let mut world = BackedUp::start().await;
    let mut session = world.alice.connect(&world.server).await;
    let busy = session.group(2, "Busy", &[]).await;
    let quiet = session.group(3, "Quiet", &[]).await;
    let text = "long ".repeat(800);
    let mut last = Seq(0);
    for _ in 0..20 {
        last = session.say(quiet, &text, &[]).await;
    }
    back_up(&world, &[]);
    let mut doomed = Seq(0);
    for _ in 0..20 {
        doomed = session.say(busy, &text, &[]).await;
    }
    back_up(&world, &[]);

    session.delete(busy, doomed).await;
    let newest = session.say(busy, "new", &[]).await;
    let summary = back_up(&world, &[]);
    let bytes = |key: &str| summary[key].as_u64().unwrap();
    assert!(summary["full_read"] == false && bytes("read_bytes") + 80_000 < bytes("state_bytes"), "{summary}");
    assert_eq!(metric(&world.server, "rove_backup_full_reads_total").await, 1);

    let busy = History::read(&world.server, &world.alice, busy, newest, Vec::new()).await;
    let quiet = History::read(&world.server, &world.alice, quiet, last, Vec::new()).await;
    world.server.kill();
    world.restore("new", &[], &[]).succeeded();
    let restored = serve(&world.dir.path().join("new"));
    for history in [&world.history, &busy, &quiet] {
        history.check(&restored, &world.alice).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_a_repair_or_a_lost_object_causes_a_full_read() {
    let mut world = BackedUp::start().await;
    let is_full = |world: &BackedUp, flags: &[&str]| back_up(world, flags)["full_read"] == true;
    assert_eq!(
        [&[][..], &["--repair"], &["--alone"], &[]].map(|flags| is_full(&world, flags)),
        [false, true, true, false]
    );
    world.server.kill();
    tokio::task::block_in_place(|| world.server.restart());
    assert_eq!([(); 2].map(|()| is_full(&world, &[])), [true, false]);
    assert_eq!(intact(&world.home), json!([1, 2, 3, 4, 5, 6, 7]));

    for path in tree(&world.backups.join("objects")).keys() {
        std::fs::remove_file(path).unwrap();
    }
    assert!(is_full(&world, &[]));
    world.server.kill();
    world.restore("new", &[], &[]).succeeded();
    world.history.check(&serve(&world.dir.path().join("new")), &world.alice).await;
}

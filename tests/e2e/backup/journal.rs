//! An access that has ended stays ended through a restore. The models in `rove-core` and in the
//! directory's store have each way in which an access ends.

use std::fs;
use std::path::{Path, PathBuf};

use http::Method;
use rove_tests::people::{PASSWORD, logged_in};
use rove_tests::person::Person;
use rove_tests::{Cluster, Rove, Server, http3};
use serde_json::json;
use tokio::task::block_in_place;

use super::world::{BackedUp, at, has_journal, intact, is_healthy, is_member, run, serve, tree, warns};
use crate::messages::healing::{back_up, restore_with};

const NEW_PASSWORD: &str = "quince fence bucket";

async fn logs_in(server: &Server, handle: &str, password: &str) -> bool {
    let (status, _) = http3::post(server, "/v1/log-in", &json!({ "handle": handle, "password": password })).await;
    assert!([200, 201, 401, 403].contains(&status), "{status}");
    status < 300
}

async fn works(server: &Server, path: &str, token: &str) -> bool {
    let (status, _) = http3::call(server, Method::GET, path, token, None).await;
    assert!([200, 401, 403].contains(&status), "{status}");
    status == 200
}

async fn change_password(server: &Server, person: &Person, old: &str, new: &str) {
    let body = json!({ "password": old, "new_password": new, "log_out_others": false });
    assert!(http3::call(server, Method::PUT, "/v1/password", &person.token, Some(&body)).await.0 < 300);
}

fn admin(home: &Path, line: &str) -> String {
    at(home, &[&["admin"][..], &line.split(' ').collect::<Vec<_>>()].concat()).succeeded().out.trim().to_owned()
}

fn copies(world: &BackedUp) -> Vec<PathBuf> {
    tree(&world.backups.join("journal")).into_keys().collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn no_restore_gives_a_revoked_access_back() {
    let mut world = BackedUp::start().await;
    let BackedUp { server, alice, home, .. } = &world;
    let bob = Person::sign_up(server, "bob").await;
    for handle in ["suspended", "deleted"] {
        Person::sign_up(server, handle).await;
    }
    let (stolen, stolen_token) = logged_in(server, "alice").await;
    let key = admin(home, "bot key create shop --scopes all");
    let mut session = alice.connect(server).await;
    let group = session.group(2, "Board", &[bob.account()]).await;
    let (_, tokens) = http3::post(server, "/v1/log-in", &json!({ "handle": "bob", "password": PASSWORD })).await;
    let used = json!({ "refresh_token": tokens["refresh_token"] });
    at(home, &["backup", "run"]).succeeded();

    assert_eq!(http3::post(server, "/v1/refresh", &used).await.0, 200);
    change_password(server, alice, PASSWORD, NEW_PASSWORD).await;
    let path = format!("/v1/devices/{}", stolen.device.0);
    assert_eq!(http3::call(server, Method::DELETE, &path, &alice.token, None).await.0, 204);
    admin(home, "account delete deleted --now");
    at(home, &["backup", "run"]).succeeded();
    admin(home, &format!("bot key revoke shop {key}"));
    let new_key = admin(home, "bot key create shop --scopes all");
    admin(home, "account suspend suspended");
    session.remove(group, bob.account()).await;
    has_journal(home).await;
    world.server.kill();

    for (number, entries) in [("3", "all"), ("2", "all"), ("2", "none")] {
        let name = format!("{number}-{entries}");
        let notes = world.restore(&name, &["--backup", number, "--journal", entries], &[]).succeeded().error;
        let new = serve(&world.dir.path().join(name));
        let has_access = [
            logs_in(&new, "alice", PASSWORD).await,
            works(&new, "/v1/devices", &stolen_token).await,
            works(&new, "/v1/app/users", &key).await,
            logs_in(&new, "suspended", PASSWORD).await,
            logs_in(&new, "deleted", PASSWORD).await,
            is_member(&new, &bob, group).await,
        ];
        assert_eq!(http3::post(&new, "/v1/refresh", &used).await.0, 401, "a used refresh token");
        let is_undone = entries == "none";
        assert_eq!((has_access, notes.contains("are undone")), ([is_undone; 6], is_undone), "{number}: {notes}");
        assert_eq!(logs_in(&new, "alice", NEW_PASSWORD).await, !is_undone);
        assert_eq!(works(&new, "/v1/app/users", &new_key).await, !is_undone);
        assert!(is_member(&new, &world.alice, group).await && logs_in(&new, "bob", PASSWORD).await);
        world.history.check(&new, &world.alice).await;
        if (number, entries) == ("2", "all") {
            assert!(notes.contains("accounts that were deleted after the backup: 1"), "{notes}");
            admin(new.dir(), "account restore deleted");
            assert!(logs_in(&new, "deleted", PASSWORD).await, "the operator can still keep the account");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn people_go_on_after_a_restore_without_those_whom_they_have_shut_out() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(&dir.path().join("node"));
    let [otto, nila, mal] = ["otto", "nila", "mal"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    for person in [&otto, &nila, &mal] {
        person.prints("encryption on");
    }
    for (person, handle) in [(&nila, "nila"), (&mal, "mal")] {
        otto.posts(&format!("send @{handle} hello"));
        person.posts("send @otto hello");
    }
    otto.prints("new-group Board nila mal --encrypted");
    otto.posts("send #Board first");
    back_up(&server, dir.path());
    otto.prints("members #Board remove mal");
    otto.prints("block mal");
    has_journal(server.dir()).await;

    restore_with(&mut server, dir.path(), &[]);
    otto.posts("send #Board 4711");
    assert!(nila.prints("history #Board").contains("4711"));
    assert!(!otto.prints("members #Board").contains("mal") && otto.prints("blocked").contains("mal"));
    assert!(!mal.prints("history #Board").contains("4711"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timer_that_was_set_after_the_backup_still_counts() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(&dir.path().join("node"));
    let [otto, nila] = ["otto", "nila"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    otto.posts("send @nila hello");
    nila.posts("send @otto hello");
    back_up(&server, dir.path());
    otto.prints("settings @nila --keep 1h");
    has_journal(server.dir()).await;
    restore_with(&mut server, dir.path(), &[]);
    nila.posts("send @otto secret");
    assert!(otto.prints("history @nila --json").contains(r#""expires_s":3600"#));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_journal_catches_up_after_an_outage_and_replaces_its_old_entries() {
    let mut world = BackedUp::start().await;
    let home = world.home.clone();
    let away = world.dir.path().join("away");
    let first = copies(&world);
    fs::rename(&world.backups, &away).unwrap();
    change_password(&world.server, &world.alice, PASSWORD, NEW_PASSWORD).await;
    warns(&home, "revocations do not reach the backups").await;
    // The node forgets what it could not write.
    world.server.kill();
    block_in_place(|| world.server.restart());
    fs::rename(&away, &world.backups).unwrap();
    has_journal(&home).await;
    assert!(first.iter().all(|path| !path.exists()) && copies(&world).len() == 2, "{:?}", copies(&world));
    world.restore("new", &[], &[]).succeeded();
    assert!(!logs_in(&serve(&world.dir.path().join("new")), "alice", PASSWORD).await);

    // A backup that is newer than the journal keeps its own password.
    fs::rename(&world.backups, &away).unwrap();
    change_password(&world.server, &world.alice, NEW_PASSWORD, &NEW_PASSWORD.repeat(2)).await;
    assert!(block_in_place(|| world.server.terminate()).success());
    fs::rename(&away, &world.backups).unwrap();
    at(&home, &["backup", "run", "--alone"]).succeeded();
    world.restore("newer", &[], &[]).succeeded();
    assert!(!logs_in(&serve(&world.dir.path().join("newer")), "alice", NEW_PASSWORD).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_copy_costs_nothing_and_a_lost_entry_needs_the_operators_word() {
    let world = BackedUp::start().await;
    let before = copies(&world);
    change_password(&world.server, &world.alice, PASSWORD, NEW_PASSWORD).await;
    has_journal(&world.home).await;
    let entry = copies(&world).split_off(before.len());
    assert_eq!(entry.len(), 2);
    fs::write(&entry[0], "rot").unwrap();
    at(&world.home, &["backup", "verify"]).failed_with(&["the journal of revocations is damaged"]);
    world.restore("one", &[], &[]).succeeded();
    assert!(!logs_in(&serve(&world.dir.path().join("one")), "alice", PASSWORD).await);

    fs::write(&entry[1], "rot").unwrap();
    world.restore("both", &[], &[]).failed_with(&["both copies", "--journal readable"]);
    let notes = world.restore("both", &["--journal", "readable"], &[]).succeeded().error;
    assert!(notes.contains("its revocations are undone"), "{notes}");

    at(&world.home, &["backup", "run", "--repair"]).succeeded();
    has_journal(&world.home).await;
    assert_eq!(intact(&world.home), json!([1, 2]));
    world.restore("repaired", &["--backup", "1"], &[]).succeeded();
    assert!(!logs_in(&serve(&world.dir.path().join("repaired")), "alice", PASSWORD).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_restore_applies_the_revocations_of_both_clusters() {
    let mut world = BackedUp::start().await;
    Person::sign_up(&world.server, "late").await;
    at(&world.home, &["backup", "run"]).succeeded();
    admin(&world.home, "account suspend late");
    has_journal(&world.home).await;
    world.server.kill();

    // This cluster never has the account.
    world.restore("second", &["--backup", "1"], &[]).succeeded();
    let mut second = serve(&world.dir.path().join("second"));
    change_password(&second, &world.alice, PASSWORD, NEW_PASSWORD).await;
    at(second.dir(), &["backup", "init", "../backups"]).succeeded();
    has_journal(second.dir()).await;
    second.kill();

    world.restore("third", &["--backup", "2"], &[]).succeeded();
    let third = serve(&world.dir.path().join("third"));
    assert!(!logs_in(&third, "late", PASSWORD).await && !logs_in(&third, "alice", PASSWORD).await);
    assert!(logs_in(&third, "alice", NEW_PASSWORD).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_writer_records_what_has_ended_while_no_node_wrote() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::start_with(dir.path(), 3, "partitions = 1\n"));
    let (alice, bob) = tokio::join!(Person::sign_up(cluster.node(3), "alice"), Person::sign_up(cluster.node(3), "bob"));
    let mut session = alice.connect(cluster.node(3)).await;
    let group = session.group(1, "Board", &[bob.account()]).await;
    at(&cluster.home(1), &["backup", "init", "../backups"]).succeeded();
    at(&cluster.home(1), &["backup", "run"]).succeeded();
    is_healthy(&cluster.home(2)).await;
    cluster.node_mut(1).kill();
    session.say(group, "with two nodes", &[]).await;
    session.remove(group, bob.account()).await;

    fs::copy(cluster.home(1).join("backup.key"), cluster.home(2).join("backup.key")).unwrap();
    at(&cluster.home(2), &["backup", "init", "../backups"]).succeeded();
    has_journal(&cluster.home(2)).await;
    cluster.kill_all();
    let listen = rove_tests::ports::reserve(2).to_string();
    run(dir.path(), &["restore", "backups", "--key", "node-2/backup.key", "--dir", "new", "--listen", &listen])
        .succeeded();
    let new = serve(&dir.path().join("new"));
    assert!(is_member(&new, &alice, group).await && !is_member(&new, &bob, group).await);
}

//! Kills, damage and mistakes give clear errors, and harm no backup.

use std::fs;
use std::time::{SystemTime, UNIX_EPOCH};

use rove_tests::files::copy;
use rove_tests::{skipped, until};
use serde_json::json;
use tokio::task::block_in_place;

use super::world::{BackedUp, History, at, run, run_with, serve, tree};
use crate::operating::operation::Mounted;

const KILL: &str = "ROVE_KILL_BACKUP_AT";

#[tokio::test(flavor = "multi_thread")]
async fn a_kill_at_any_step_of_backup_or_pruning_harms_no_backup() {
    let mut world = BackedUp::start().await;
    let home = &world.home.clone();
    let first = world.dir.path().join("first");
    let later = History::write(&world.server, &world.alice, 2, 1_000).await;
    let intact = || at(home, &["backup", "verify", "--read", "--json"]).json()["intact"].clone();
    world.server.kill();
    block_in_place(|| world.server.restart_with_variable(KILL, "2"));
    at(home, &["backup", "run"]).failed_with(&["node"]);
    assert_eq!((world.server.ended().code(), intact()), (None, json!([1])));

    world.set("keep_s", 1);
    let expires_ms = at(home, &["backup", "list", "--json"]).json()["backups"][0]["time_ms"].as_u64().unwrap() + 1_000;
    let now_ms = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis();
    until("the expiry of the first backup", async || now_ms() > expires_ms.into()).await;
    copy(&world.backups, &first);
    let mut seen = Vec::new();
    for step in 1.. {
        fs::remove_dir_all(&world.backups).unwrap();
        copy(&first, &world.backups);
        let ran = run_with(home, &["backup", "run", "--alone", "--config", "rove.toml"], &[(KILL, &step.to_string())]);
        if ran.code.is_some() {
            ran.succeeded();
            break;
        }
        seen.push(intact());
    }
    seen.dedup();
    assert_eq!(seen, [json!([1]), json!([1, 2]), json!([2])], "kills while writing, expiring and sweeping");

    // The next backup deletes what a killed one has left.
    let unfinished = tree(&world.backups.join("objects")).into_keys().next().unwrap().display().to_string() + "#1";
    fs::write(&unfinished, "half an object").unwrap();
    at(home, &["backup", "run", "--alone"]).succeeded();
    let verified = at(home, &["backup", "verify", "--json"]).json();
    assert_eq!(verified["objects"], tree(&world.backups.join("objects")).len());
    world.restore("new", &[], &[]).succeeded();
    let server = serve(&world.dir.path().join("new"));
    world.history.check(&server, &world.alice).await;
    later.check(&server, &world.alice).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_that_is_killed_at_any_step_can_be_repeated() {
    let world = BackedUp::start().await;
    let before = tree(&world.backups);
    let new = world.dir.path().join("new");
    for step in 1.. {
        let ran = world.restore("new", &[], &[(KILL, &step.to_string())]);
        if ran.code.is_some() {
            assert!(ran.code == Some(0) && step > 8, "step {step}: {ran:?}");
            break;
        }
        assert!(!new.join("rove.toml").exists(), "no node can start from half a restore");
        world.restore("new", &[], &[]).succeeded();
        world.history.check(&serve(&new), &world.alice).await;
        fs::remove_dir_all(&new).unwrap();
    }
    assert!(tree(&world.backups) == before);
    world.history.check(&serve(&new), &world.alice).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_configuration_serves_no_half_of_a_restore() {
    let mut world = BackedUp::start().await;
    world.server.kill();
    fs::remove_dir_all(world.home.join("data")).unwrap();
    let data = world.home.join("data").display().to_string();
    assert_eq!(world.restore("new", &["--data-dir", &data], &[(KILL, "7")]).code, None);
    assert!(!world.server.begin().ended().success() && world.server.log().contains("is not finished"));
    world.restore("new", &["--data-dir", &data], &[]).succeeded();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_bit_or_a_missing_object_is_named_and_repaired() {
    let mut world = BackedUp::start().await;
    let mut intact = tree(&world.backups);
    // No restore needs the catalog.
    intact.remove(&world.backups.join("catalog")).unwrap();
    // The journal has two copies, and a test of its own.
    intact.retain(|path, _| !path.starts_with(world.backups.join("journal")));
    assert!(intact.len() > 6, "{:?}", intact.keys());
    let new = world.dir.path().join("deep/new");
    let mut costs_files = Vec::new();
    for (path, content) in &intact {
        let name = path.file_name().unwrap().to_str().unwrap();
        let mut flipped = content.clone();
        flipped[content.len() / 2] ^= 4;
        fs::write(path, flipped).unwrap();
        for words in [[name, "is damaged"], [name, "is missing"]] {
            let verified = at(&world.home, &["backup", "verify"]);
            let restored = world.restore("deep/new", &[], &[]);
            if verified.error.contains("these backups have lost files: 1") {
                let notes = restored.succeeded().error;
                assert!(words.iter().all(|word| notes.contains(word)), "{notes}");
                costs_files.push(notes.contains(&world.history.files[0].1.sha256.to_string()));
                assert!(tree(&new.join("data/media")).is_empty(), "no half of a file stays");
                let texts = History { files: Vec::new(), events: world.history.events.clone(), ..world.history };
                texts.check(&serve(&new), &world.alice).await;
                fs::remove_dir_all(new.parent().unwrap()).unwrap();
            } else {
                restored.failed_with(&words);
                assert!(!world.dir.path().join("deep").exists(), "{name}");
            }
            verified.failed_with(&words);
            _ = fs::remove_file(path);
        }
        fs::write(path, content).unwrap();
    }
    costs_files.sort_unstable();
    assert_eq!(costs_files, [false, false, true, true], "the list of files, and the file, which is named");

    for path in intact.keys().filter(|path| !path.starts_with(world.backups.join("backups"))) {
        fs::write(path, "rot").unwrap();
    }
    at(&world.home, &["backup", "run"]).failed_with(&["rove-backup.json is damaged", "backup init"]);
    at(&world.home, &["backup", "init", "../backups"]).succeeded();
    assert!(at(&world.home, &["backup", "run", "--repair", "--json"]).json()["repaired"].as_u64() > Some(0));
    world.server.kill();
    world.restore("new", &[], &[]).succeeded();
    world.history.check(&serve(&world.dir.path().join("new")), &world.alice).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_key_or_a_target_that_is_not_empty_changes_nothing() {
    let world = BackedUp::start().await;
    let dir = world.dir.path();
    run(dir, &["init", "--dir", "other"]).succeeded();
    fs::create_dir_all(dir.join("used/data")).unwrap();
    fs::write(dir.join("used/data/mine"), "mine").unwrap();
    let everything = || ["backups", "other", "used", "new"].map(|name| tree(&dir.join(name)));
    let before = everything();
    let other = dir.join("other");
    at(&other, &["backup", "init", "../backups"]).failed_with(&["not empty", "backup.key"]);
    at(&other, &["backup", "init", "../used"]).failed_with(&["not empty"]);
    assert_eq!(at(&other, &["backup", "init", "ftp://host/path"]).code, Some(2));
    world.restore("used", &[], &[]).failed_with(&["used is not empty"]);
    world.restore("node", &[], &[]).failed_with(&["node is not empty"]);
    world.restore("new", &["--backup", "7"], &[]).failed_with(&["has no backup 7"]);
    let restore = |url, key| run(dir, &["restore", url, "--key", key, "--dir", "new", "--host", "localhost"]);
    restore("bakups", "node/backup.key").failed_with(&["bakups has no backups"]);
    restore("backups", "node/key.pem").failed_with(&["wrong key"]);
    assert!(everything() == before);

    at(&other, &["backup", "init", "../elsewhere"]).succeeded();
    restore("backups", "other/backup.key").failed_with(&["wrong key"]);
    fs::copy(other.join("backup.key"), world.home.join("backup.key")).unwrap();
    at(&world.home, &["backup", "run"]).failed_with(&["wrong key"]);
    assert!(tree(&world.backups) == before[0] && !dir.join("new").exists() && !dir.join("bakups").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_is_named_and_changes_nothing() {
    let world = BackedUp::start().await;
    let small = world.dir.path().join("small");
    let Some(_mounted) = Mounted::at(&small, "size=1m") else {
        return skipped("a_full_disk_is_named_and_changes_nothing", "it may not mount a file system");
    };
    fs::write(small.join("filler"), vec![0; 950 << 10]).unwrap();
    world.restore("small/new", &[], &[]).failed_with(&["o space left"]);
    assert!(!small.join("new").exists());
    fs::remove_file(small.join("filler")).unwrap();

    at(&world.home, &["backup", "init", "../small"]).succeeded();
    at(&world.home, &["backup", "run"]).succeeded();
    // Each attempt writes its turn to the header.
    let contents = || ["backups", "objects"].map(|name| tree(&small.join(name)));
    let before = contents();
    History::write(&world.server, &world.alice, 2, 2 << 20).await;
    at(&world.home, &["backup", "run"]).failed_with(&["the disk is full"]);
    assert!(contents() == before);
    let warnings = at(&world.home, &["cluster", "status", "--json"]).json()["warnings"].to_string();
    assert!(warnings.contains("the last backup has failed"), "{warnings}");
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_backups_leave_a_disk_without_a_free_byte() {
    let world = BackedUp::start().await;
    let home = &world.home;
    let small = world.dir.path().join("small");
    let Some(_mounted) = Mounted::at(&small, "size=1m") else {
        return skipped("expired_backups_leave_a_disk_without_a_free_byte", "it may not mount a file system");
    };
    at(home, &["backup", "init", "../small"]).succeeded();
    let doomed = History::write(&world.server, &world.alice, 2, 300_000).await;
    at(home, &["backup", "run"]).succeeded();
    world.alice.connect(&world.server).await.delete(doomed.group, doomed.files[0].0).await;
    at(home, &["backup", "run"]).succeeded();
    fs::write(small.join("filler"), vec![0; 1 << 20]).unwrap_err();
    world.set("keep_s", 1);
    at(home, &["reload"]).succeeded();
    until("a backup in the freed space", async || at(home, &["backup", "run"]).code == Some(0)).await;
    at(home, &["backup", "verify", "--read"]).succeeded();
}

#[tokio::test(flavor = "multi_thread")]
async fn root_backs_up_a_stopped_node_as_its_user() {
    use std::os::unix::fs::MetadataExt as _;

    let mut world = BackedUp::start().await;
    world.server.kill();
    if !std::process::Command::new("chown")
        .args(["-R", "65534"])
        .arg(world.dir.path())
        .output()
        .unwrap()
        .status
        .success()
    {
        return skipped("root_backs_up_a_stopped_node_as_its_user", "it needs root");
    }
    at(&world.home, &["backup", "run", "--alone"]).succeeded();
    at(&world.home, &["backup", "init", "../other"]).succeeded();
    assert_eq!(tree(world.dir.path()).keys().find(|path| path.metadata().unwrap().uid() != 65_534), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_file_is_reported_and_does_not_get_into_a_backup() {
    let mut world = BackedUp::start().await;
    let large = History::write(&world.server, &world.alice, 2, (4 << 20) + 1).await;
    assert!(block_in_place(|| world.server.terminate()).success());
    let name = large.files[0].1.sha256.to_string();
    let (path, content) =
        tree(&world.home.join("data/media/files")).into_iter().find(|(path, _)| path.ends_with(&name)).unwrap();
    fs::write(&path, [&[!content[0]], &content[1..]].concat()).unwrap();
    at(&world.home, &["backup", "run", "--alone"]).failed_with(&["lacks 1 files"]);
    fs::write(&path, content).unwrap();
    at(&world.home, &["backup", "run", "--alone"]).succeeded();
    world.restore("new", &[], &[]).succeeded();
    large.check(&serve(&world.dir.path().join("new")), &world.alice).await;
}

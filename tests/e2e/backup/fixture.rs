//! Every release restores the backups of all earlier ones.
//!
//! `fixtures/NAME/` has a repository, its key, and `record.json`: what the build that wrote it has
//! returned. Fixtures are never edited. `ROVE_WRITE_BACKUP=NAME` makes the test add one.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rove_protocol::ids::Seq;
use rove_tests::files::copy;
use rove_tests::people::logged_in;
use rove_tests::person::Person;
use rove_tests::raw::{Credentials, Raw};
use serde_json::{Value, json};

use super::world::{BackedUp, History, at, intact, run, serve};
use crate::files::File;

async fn write(to: &Path) {
    let BackedUp { server, alice, history, home, backups, dir: _dir } = BackedUp::start().await;
    // The second backup has two layers, and shares objects with the first.
    let mut session = alice.connect(&server).await;
    for _ in 0..100 {
        session.say(history.group, &"words ".repeat(60), &[]).await;
    }
    at(&home, &["backup", "run"]).succeeded();
    let later = History::write(&server, &alice, 2, 100).await;
    at(&home, &["backup", "run"]).succeeded();
    let of_history = |History { group, events, files }: History| {
        let events: Vec<_> = events.iter().map(|event| STANDARD.encode(event)).collect();
        json!({ "group": group.to_string(), "events": events, "file": STANDARD.encode(&files[0].1.bytes) })
    };
    let record = json!({
        "address": server.address().to_string(),
        "device": alice.credentials.device.0,
        "secret": STANDARD.encode(&alice.credentials.secret),
        "histories": [of_history(history), of_history(later)],
    });
    fs::create_dir(to).expect("a fixture is never replaced");
    copy(&backups, &to.join("backups"));
    fs::copy(home.join("backup.key"), to.join("backup.key")).unwrap();
    fs::write(to.join("record.json"), format!("{record:#}\n")).unwrap();
}

async fn restore(fixture: &Path) {
    let dir = tempfile::tempdir().unwrap();
    let record: Value = serde_json::from_slice(&fs::read(fixture.join("record.json")).unwrap()).unwrap();
    let bytes = |value: &Value| STANDARD.decode(value.as_str().unwrap()).unwrap();
    run(fixture, &["backup", "verify", "--read", "backups", "--key", "backup.key"]).succeeded();
    let new = dir.path().to_str().unwrap();
    let peers = rove_tests::ports::reserve(1).to_string();
    let place = ["--dir", new, "--host", "localhost", "--cluster-listen", &peers];
    run(fixture, &[&["restore", "backups", "--key", "backup.key"][..], &place].concat()).succeeded();
    let server = serve(dir.path());
    let old: rove_client::ServerAddress = record["address"].as_str().unwrap().parse().unwrap();
    assert_eq!(server.address().trust, old.trust);

    at(dir.path(), &["cluster", "accept-time"]).succeeded();
    // The old token has expired, but the password and the old device work.
    let (credentials, token) = logged_in(&server, "alice").await;
    let device = rove_protocol::ids::DeviceId(record["device"].as_u64().unwrap());
    Raw::welcomed(&server, &Credentials { device, secret: bytes(&record["secret"]).into(), ..credentials.clone() })
        .await;
    let alice = Person { credentials, token };
    for history in record["histories"].as_array().unwrap() {
        let events: Vec<_> = history["events"].as_array().unwrap().iter().map(bytes).collect();
        let files = vec![(Seq(events.len() as u64), File::of(bytes(&history["file"])))];
        History { group: history["group"].as_str().unwrap().parse().unwrap(), events, files }
            .check(&server, &alice)
            .await;
    }
    History::write(&server, &alice, 3, 10).await;

    // The repository goes on, and loses no backup although it does not know its policy.
    copy(&fixture.join("backups"), &dir.path().join("backups"));
    at(dir.path(), &["backup", "init", "backups"]).succeeded();
    for _ in 0..2 {
        assert_eq!(at(dir.path(), &["backup", "run", "--json"]).json()["prune_error"], Value::Null);
    }
    assert_eq!(intact(dir.path()), json!([1, 2, 3, 4, 5]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backups_of_all_formats_are_restored() {
    let fixtures = rove_tests::folder().join("e2e/backup/fixtures");
    if let Some(name) = std::env::var_os("ROVE_WRITE_BACKUP") {
        write(&fixtures.join(name)).await;
    }
    let all: Vec<_> = fs::read_dir(&fixtures).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(all.contains(&fixtures.join("format-1")));
    for fixture in all {
        restore(&fixture).await;
    }
}

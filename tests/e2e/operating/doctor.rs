//! `rove-server doctor` finds each fault that a test plants. No test changes a setting of the
//! machine: limits and mounts belong to one process.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use rove_tests::certificates::{self, CLUSTER, private_key, renew_for_clients};
use rove_tests::cluster::edit;
use rove_tests::server::{binary, run};
use rove_tests::tools::has_program;
use rove_tests::{Cluster, Server, skipped, until};
use serde_json::Value;
use tokio::task::block_in_place;

const DAY: Duration = Duration::from_secs(86_400);
/// With the default, a disk with less than 5 GiB would be a fault.
const SMALL_RESERVE: &str = "disk_reserve = 1\n";
const NOBODY: u32 = 65_534;

struct Doctor {
    home: PathBuf,
    /// A command that runs the doctor in another environment.
    within: Vec<String>,
}

impl Doctor {
    fn of(home: &Path) -> Self {
        Self { home: home.to_owned(), within: Vec::new() }
    }

    /// Prepares a node that has never run.
    fn of_new_node(home: &Path) -> Self {
        run(&["init", "--dir", home.to_str().unwrap(), "--host", "Chat.Example"]);
        edit(home, |text| SMALL_RESERVE.to_owned() + &text);
        Self::of(home)
    }

    fn within(&self, command: &[&str]) -> Self {
        Self { home: self.home.clone(), within: command.iter().map(ToString::to_string).collect() }
    }

    fn output(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let mut command = Command::new("env");
        command.args(&self.within).arg(binary("rove-server")).args(arguments);
        let output =
            block_in_place(|| command.args(["--config", "rove.toml"]).current_dir(&self.home).output()).unwrap();
        assert!(!output.stdout.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    }

    /// Returns each finding as `level check: what`. Checks the rules that hold for all reports.
    fn findings(&self) -> Vec<String> {
        let (code, out) = self.output(&["doctor", "--json"]);
        let report: Value = serde_json::from_str(&out).unwrap();
        let findings = report["findings"].as_array().unwrap();
        let has_fault = findings.iter().any(|finding| finding["level"] == "fault");
        assert_eq!((code, &report["healthy"]), (Some(has_fault.into()), &Value::Bool(!has_fault)), "{report:#}");
        let line = |finding: &Value| {
            let [level, check, what] = ["level", "check", "what"].map(|key| finding[key].as_str().unwrap());
            assert_eq!(finding["action"].is_string(), ["advice", "fault"].contains(&level), "{finding}");
            format!("{level} {check}: {what}")
        };
        findings.iter().map(line).collect()
    }

    #[track_caller]
    fn finds(&self, kind: &str, words: &str) {
        let findings = self.findings();
        assert!(has(&findings, kind, words), "no {kind} with {words:?} in {findings:#?}");
    }

    async fn finds_soon(&self, kind: &str, words: &str) {
        until(&format!("{kind} with {words:?}"), async || has(&self.findings(), kind, words)).await;
    }

    /// Waits for a report without a fault. Other tests may keep the disk busy for a while.
    async fn finds_no_fault(&self) {
        until("a report without a fault", async || {
            let faults: Vec<_> = self.findings().into_iter().filter(|line| line.starts_with("fault")).collect();
            assert!(
                faults.iter().all(|line| line.starts_with("fault sync") || line.starts_with("fault peers")),
                "{faults:#?}"
            );
            faults.is_empty()
        })
        .await;
    }
}

fn has(findings: &[String], kind: &str, words: &str) -> bool {
    findings.iter().any(|line| line.starts_with(kind) && line.contains(words))
}

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

fn unix(time: SystemTime) -> u64 {
    time.duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs()
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_finds_faults_in_the_settings_and_files_of_a_new_node() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path().join("a node");
    let doctor = Doctor::of_new_node(&home);
    let names = || fs::read_dir(&home).unwrap().count();
    let before = names();
    doctor.finds_no_fault().await;
    doctor.finds("advice backup", "writes no backups");
    assert_eq!(names(), before, "the doctor leaves no file");

    doctor.finds("ok key_resets", "needs the password");
    doctor.within(&["ROVE_KEY_RESET_NEEDS_PROOF=false"]).finds("advice key_resets", "need no proof");

    doctor.within(&["ROVE_DATA_DIRR=a"]).finds("advice configuration", "ROVE_DATA_DIRR");
    doctor.within(&["ROVE_WEB_DIR=gone"]).finds("fault configuration", "web_dir");
    doctor.within(&["ROVE_DATA_DIR=cert.pem"]).finds("fault files", "not a directory");
    doctor.within(&["ROVE_ADVERTISE=other.example:7683"]).finds("fault certificates", "not for other.example");
    doctor.within(&["sh", "-c", "ulimit -n 256 && exec \"$@\"", "sh"]).finds("fault open_files", "256 files");

    chmod(&home.join("key.pem"), 0o644);
    chmod(&home.join("rove.toml"), 0o666);
    doctor.finds("fault files", "every user can change rove.toml");
    let (code, text) = doctor.output(&["doctor"]);
    assert!(
        code == Some(1) && text.contains("can read key.pem") && text.contains("to do: chmod go= key.pem"),
        "{text}"
    );

    let now = SystemTime::now();
    for (until, kind, words) in [
        (now + 20 * DAY, "advice certificates", "tls_cert expires in"),
        (now + 3 * DAY, "fault certificates", "tls_cert expires in"),
        (now - DAY, "fault certificates", "tls_cert has expired"),
    ] {
        renew_for_clients(&home, unix(until), false);
        doctor.finds(kind, words);
    }
    fs::write(home.join("key.pem"), private_key()).unwrap();
    fs::write(home.join("cluster-ca/ca.key"), private_key()).unwrap();
    doctor.finds("fault certificates", "cluster.ca_key");
    doctor.finds("fault certificates", "tls_cert and tls_key");
    edit(&home, |text| format!("drain_z = 5\n{text}"));
    doctor.finds("fault configuration", "unknown key `drain_z`");
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_finds_a_slow_disk_a_failing_one_and_small_udp_buffers() {
    const TEST: &str = "doctor_finds_a_slow_disk_a_failing_one_and_small_udp_buffers";
    if !has_program(TEST, "strace") {
        return;
    }
    if !Command::new("strace").arg("true").output().unwrap().status.success() {
        return skipped(TEST, "this machine does not allow strace");
    }
    let dir = tempfile::tempdir().unwrap();
    let doctor = Doctor::of_new_node(dir.path());
    let with = |fault: &str| doctor.within(&["strace", "-f", "-o", "trace", "-e", &format!("inject={fault}")]);
    with("fdatasync:delay_enter=300000").finds("fault sync", "a synced write to data_dir takes");
    with("fdatasync:error=EIO").finds("fault sync", "Input/output error");
    // As above net.core.rmem_max, the call succeeds and the buffer stays small.
    let default: u64 = fs::read_to_string("/proc/sys/net/core/rmem_default").map_or(0, |it| it.trim().parse().unwrap());
    if default >= 4 << 20 {
        return skipped(TEST, "every UDP socket of this machine has large buffers");
    }
    with("setsockopt:retval=0").finds("advice udp_buffers", "of 2.0 MiB");
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_finds_a_full_disk_and_a_read_only_one() {
    let dir = tempfile::tempdir().unwrap();
    let doctor = Doctor::of_new_node(dir.path());
    fs::create_dir(dir.path().join("data")).unwrap();
    let mount = |options| format!("mount -t tmpfs -o mode=700,{options} none data");
    let tried = Command::new("unshare").args(["-m", "sh", "-c", &mount("ro")]).current_dir(dir.path()).output();
    if !tried.is_ok_and(|output| output.status.success()) {
        return skipped("doctor_finds_a_full_disk_and_a_read_only_one", "this user may not mount a file system");
    }
    let on = |options| doctor.within(&["unshare", "-m", "sh", "-c", &(mount(options) + " && exec \"$@\""), "sh"]);
    on("size=512k").finds("fault space", "512.0 KiB free; messages need more than 1.0 MiB");
    on("size=4m").finds("fault space", "uploads need more than 10.0 MiB");
    on("size=64m").finds("advice sync", "in memory");
    on("size=64m,ro").finds("fault space", "read-only");
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_run_by_root_looks_at_the_files_as_the_user_of_the_node() {
    // Every user can reach this directory.
    let dir = tempfile::tempdir_in("/tmp").unwrap();
    let home = dir.path();
    if fs::metadata(home).unwrap().uid() != 0 {
        return skipped("doctor_run_by_root_looks_at_the_files_as_the_user_of_the_node", "it needs root");
    }
    Server::start_with(home, SMALL_RESERVE).kill();
    assert!(Command::new("chown").args(["-R", &format!("{NOBODY}:{NOBODY}")]).arg(home).status().unwrap().success());
    let doctor = Doctor::of(home);
    doctor.finds_no_fault().await;
    for (file, words) in [("key.pem", "cannot read key.pem"), ("data/state/CURRENT", "cannot write data/state/CURRENT")]
    {
        chown(home.join(file), Some(0), Some(0)).unwrap();
        doctor.finds("fault files", words);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_finds_faults_of_a_node_that_runs_and_of_its_backups() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path().join("node");
    let backups = dir.path().join("backups");
    let mut server = Server::start_with(&home, SMALL_RESERVE);
    let doctor = Doctor::of(&home);
    doctor.finds_no_fault().await;
    assert!(doctor.output(&["doctor"]).1.contains("node 1 runs"));
    let config = home.join("rove.toml");
    run(&["backup", "init", backups.to_str().unwrap(), "--config", config.to_str().unwrap()]);
    run(&["backup", "run", "--config", config.to_str().unwrap()]);
    doctor.finds("ok backup", "the newest backup is");

    renew_for_clients(&home, unix(SystemTime::now() + 90 * DAY), false);
    doctor.finds("advice certificates", "still serves another certificate");
    chmod(&home.join("data/state"), 0o755);
    doctor.finds("fault files", "every user can read data/state");
    let limit = Command::new("prlimit").args(["--nofile=1000", "--pid", &server.pid().to_string()]).status();
    assert!(limit.unwrap().success());
    doctor.finds("fault open_files", "the node may open 1000 files");

    server.kill();
    doctor.within(&["ROVE_BACKUP_EVERY_S=1"]).finds_soon("fault backup", "the newest backup is").await;
    fs::remove_dir_all(&backups).unwrap();
    doctor.finds("fault backup", "backups");
    // The clock was a day ahead when the node started.
    File::options().write(true).open(home.join("data/lock")).unwrap().set_modified(SystemTime::now() + DAY).unwrap();
    doctor.finds("fault clock", "behind the last write");
    fs::write(home.join("data/quarantined"), "entries are missing\n").unwrap();
    doctor.finds("fault node", "quarantined: entries are missing");
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_reports_a_start_that_the_data_has_stopped_until_one_succeeds() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start_with(dir.path(), SMALL_RESERVE);
    let doctor = Doctor::of(dir.path());
    let data = dir.path().join("data");
    rove_tests::people::signed_up(&server, "alice").await;
    assert!(block_in_place(|| server.terminate()).success());
    let logs = fs::read_dir(data.join("raft")).unwrap().map(|entry| entry.unwrap().path());
    let log = logs.filter(|path| path.extension().is_some_and(|end| end == "raftlog")).max().unwrap();
    let cut: fn(&mut Vec<u8>) = |bytes| bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).unwrap() / 2);
    let overwrite: fn(&mut Vec<u8>) = |bytes| bytes.fill(b'x');
    let faults = [
        (data.join("raft-synced"), overwrite, "raft-synced is damaged"),
        (data.join("state/CURRENT"), overwrite, "conversation state"),
        (data.join("directory/directory.db"), overwrite, "directory: "),
        (data.join("cluster.json"), overwrite, "cluster.json"),
        (log, cut, "raft log"),
    ];
    let whole = dir.path().join("whole");
    rove_tests::files::copy(&data, &whole);
    for (file, damage, words) in faults {
        let mut bytes = fs::read(&file).unwrap();
        damage(&mut bytes);
        fs::write(&file, bytes).unwrap();
        assert_eq!(block_in_place(|| server.begin().ended()).code(), Some(1), "{words}");
        doctor.finds("fault node", words);
        let refusal = fs::read(data.join("refused.json")).unwrap();
        fs::remove_dir_all(&data).unwrap();
        rove_tests::files::copy(&whole, &data);
        fs::write(data.join("refused.json"), refusal).unwrap();
    }
    block_in_place(|| server.restart());
    server.kill();
    assert!(!has(&doctor.findings(), "fault node", ""));
    fs::write(data.join("restoring"), "").unwrap();
    doctor.finds("fault node", "restore to data_dir is not finished");
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_finds_a_wrong_clock_a_lost_peer_and_wrong_node_certificates() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 3, SMALL_RESERVE);
    let [first, second, third] = [1, 2, 3].map(|node| Doctor::of(cluster.node(node).dir()));
    first.finds_no_fault().await;
    cluster.node_mut(3).kill();
    first.finds_soon("fault peers", "node 3 is").await;
    third.finds_soon("ok peers", "all other nodes").await;
    cluster.node_mut(3).restart_with_clock_ahead(Duration::from_secs(3_600));
    third.finds_soon("fault clock", "differs from the other nodes").await;

    cluster.node_mut(3).kill();
    cluster.node_mut(2).kill();
    second.finds("fault peers", "node 3 does not answer");
    // No resolver sends a query for such a name.
    edit(&second.home, |text| text.replace(&cluster.peer_address(3), "empty..label:7684"));
    second.finds("fault peers", "node 3: empty..label");

    let ca = dir.path().join("ca");
    let now = SystemTime::now();
    for (name, until, words) in [
        (CLUSTER, now + 3 * DAY, "cluster.certificate expires in"),
        (CLUSTER, now - DAY, "it has expired"),
        ("other", now + 90 * DAY, "not the certificate of node 2"),
    ] {
        certificates::write(&ca, name, 2, until, &second.home);
        second.finds("fault certificates", words);
    }
}

#[test]
fn a_configuration_that_was_not_read_is_pointed_out() {
    let dir = tempfile::tempdir().unwrap();
    let doctor = Doctor::of_new_node(dir.path());
    let said = |arguments: &[&str]| {
        let output = Command::new(binary("rove-server")).args(arguments).current_dir(&doctor.home).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    assert!(said(&["doctor"]).contains("no configuration file was read"));
    assert!(said(&["doctor", "--config", "."]).contains("name the file in it"));
}

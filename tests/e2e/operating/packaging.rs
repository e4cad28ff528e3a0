//! Tests what the packages rely on: the commands and variables of the containers, and the
//! notifications for systemd. `make test-package` tests the packages themselves.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::Command;

use rove_tests::server::{binary, run};
use rove_tests::tools::{has_program, has_python, python};
use rove_tests::{Cluster, Server, TIMEOUT, http3, skipped, until};

/// Runs packaging/test/containers.py, if the `tool` that reads the file is installed.
fn containers(name: &str, tool: &str) {
    let test = format!("containers of {name}");
    if Command::new(tool).arg("version").output().is_err() {
        return skipped(&test, &format!("{tool} is not installed; run `make tools`"));
    }
    if has_python(&test, "yaml") {
        let script = rove_tests::folder().join("../packaging/test/containers.py");
        let output = python().arg(script).arg(binary("rove-server").parent().unwrap()).arg(name).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
}

#[test]
fn people_chat_on_the_compose_file_for_one_node() {
    containers("one-node", "docker-compose");
}

#[test]
fn people_chat_on_the_compose_file_for_three_nodes() {
    containers("three-nodes", "docker-compose");
}

#[test]
fn people_chat_on_the_helm_chart() {
    containers("chart", "helm");
}

#[test]
fn a_first_start_with_wrong_variables_says_why_and_writes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    run(&["pki", "shared", "--out", dir.path().join("shared").to_str().unwrap()]);
    let peers = r#"[{ node = 1, address = "127.0.0.1:1" }, { node = 2, address = "127.0.0.1:2" }]"#;
    for (host, shared, peers, words) in [
        ("rove-0", "shared", peers, "ROVE_NODE_ID"),
        ("rove-3", "shared", peers, "node_id = 3"),
        ("rove-1", "none", peers, "pki shared"),
        ("rove-1", "shared", "[]", "ROVE_CLUSTER_PEERS"),
    ] {
        let mut serve = Command::new(binary("rove-server"));
        serve.args(["serve", "--config", "node/rove.toml", "--init", "--shared", shared]).current_dir(&dir);
        let output = serve.env("HOSTNAME", host).env("ROVE_CLUSTER_PEERS", peers).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && error.contains(words), "{words}: {error}");
        assert!(!dir.path().join("node").exists());
    }
}

/// The socket at which systemd receives notifications.
struct Systemd(UnixDatagram);

impl Systemd {
    fn at(path: &Path) -> Self {
        let socket = UnixDatagram::bind(path).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        Self(socket)
    }

    /// Returns all notifications up to the first one with these words.
    fn until(&self, words: &str) -> String {
        let mut all = String::new();
        let mut buffer = [0; 4_096];
        while !all.contains(words) {
            let length = self.0.recv(&mut buffer).unwrap_or_else(|error| panic!("no {words} after {all:?}: {error}"));
            all.push_str(&String::from_utf8_lossy(&buffer[..length]));
        }
        all
    }
}

#[test]
fn systemd_and_the_health_check_follow_the_state_of_a_node() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    let config = cluster.node(1).dir().join("rove.toml");
    let health = || {
        let output = Command::new(binary("rove-server")).arg("health").arg("--config").arg(&config).output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let socket = dir.path().join("notify");
    let systemd = Systemd::at(&socket);
    assert!(cluster.node_mut(1).terminate().success());
    let (code, error) = health();
    assert!(code == Some(1) && error.contains("no node runs"), "{error}");

    cluster.node_mut(1).restart_with_variable("NOTIFY_SOCKET", socket.to_str().unwrap());
    if !systemd.until("READY=1").contains("STATUS=ready") {
        systemd.until("STATUS=ready");
    }
    cluster.node_mut(2).kill();
    cluster.node_mut(3).kill();
    systemd.until("STATUS=not ready: it reaches no leader");
    // The node has to learn this for each partition.
    let deadline = std::time::Instant::now() + TIMEOUT;
    while health().0 != Some(1) {
        assert!(std::time::Instant::now() < deadline, "the node stays healthy");
    }
    assert!(cluster.node_mut(1).terminate().success());
    systemd.until("STOPPING=1");
}

#[test]
fn a_node_that_waits_for_the_others_has_started_for_systemd() {
    let dir = tempfile::tempdir().unwrap();
    let socket = dir.path().join("notify");
    let systemd = Systemd::at(&socket);
    run(&["pki", "shared", "--out", dir.path().join("shared").to_str().unwrap()]);
    // Node 2 never answers.
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let second = silent.local_addr().unwrap();
    let peers = format!(r#"[{{ node = 1, address = "127.0.0.1:1" }}, {{ node = 2, address = "{second}" }}]"#);
    let program = |arguments: &[&str]| {
        let mut command = Command::new(binary("rove-server"));
        command.args(arguments).current_dir(&dir).env("ROVE_CONFIG", "rove.toml").env("ROVE_CLUSTER_PEERS", &peers);
        command.envs(["QUIC", "HTTPS"].map(|port| (format!("ROVE_LISTEN_{port}"), "127.0.0.1:0")));
        command.env("ROVE_CLUSTER_LISTEN", "127.0.0.1:0").env("HOSTNAME", "rove-1").env("NOTIFY_SOCKET", &socket);
        command.env("WATCHDOG_USEC", "2000000");
        command
    };
    let node = Killed(program(&["serve", "--init", "--shared", "shared"]).spawn().unwrap());
    let notifications = systemd.until("READY=1");
    assert!(notifications.contains("STATUS=waits to be added"), "{notifications}");
    let health = program(&["health"]).output().unwrap();
    let error = String::from_utf8_lossy(&health.stderr);
    assert!(health.status.code() == Some(1) && error.contains("cluster init"), "{error}");
    let live = program(&["health", "--live"]).output().unwrap();
    assert!(live.status.success(), "{live:?}");
    // The watchdog is fed during the start too.
    systemd.until("WATCHDOG=1");
    drop(node);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stuck_thread_fails_the_liveness_checks_until_it_runs_again() {
    if !has_program("a stuck thread", "strace") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let socket = dir.path().join("notify");
    let systemd = Systemd::at(&socket);
    let variables = [("NOTIFY_SOCKET", socket.to_str().unwrap()), ("WATCHDOG_USEC", "8000000")];
    let server = Server::builder(dir.path()).variables(&variables).start();
    let is_live = || {
        let mut command = Command::new(binary("rove-server"));
        command.args(["health", "--live", "--config"]).arg(server.dir().join("rove.toml"));
        command.output().unwrap().status.success()
    };
    systemd.until("WATCHDOG=1");
    assert!(is_live());

    let threads = std::fs::read_dir(format!("/proc/{}/task", server.pid())).unwrap().map(Result::unwrap);
    let name = |thread: &std::fs::DirEntry| std::fs::read_to_string(thread.path().join("comm")).unwrap_or_default();
    let replicas = threads.filter(|thread| name(thread).trim() == "rove-replicas").map(|thread| thread.file_name());
    let mut strace = Command::new("strace");
    strace.args(["-q", "-o", "/dev/null", "-e", "inject=all:delay_enter=600s"]);
    for thread in replicas {
        strace.arg("-p").arg(thread);
    }
    let holder = Killed(strace.spawn().unwrap());
    // A full socket would stop the notifications too.
    systemd.0.set_nonblocking(true).unwrap();
    let received = || std::iter::from_fn(|| systemd.0.recv(&mut [0; 4_096]).ok()).count();
    until("the failure of /healthz", async || {
        received();
        http3::get_text(&server, "/healthz").await.0 == 503
    })
    .await;
    let (status, why) = http3::get_text(&server, "/readyz").await;
    assert!(status == 503 && why.contains("stuck"), "{status}: {why}");
    assert!(!is_live());
    server.wait_for_log("the watchdog of systemd restarts it").await;
    received();

    drop(holder);
    systemd.0.set_nonblocking(false).unwrap();
    systemd.until("WATCHDOG=1");
    assert!(is_live());
    until("the readiness", async || http3::get_text(&server, "/readyz").await.0 == 200).await;
}

/// A process that ends with the test.
struct Killed(std::process::Child);

impl Drop for Killed {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

#[test]
fn both_programs_describe_their_commands_to_shells_and_to_man() {
    let dir = tempfile::tempdir().unwrap();
    for (program, command) in [("rove-server", "serve"), ("rove", "sign-up")] {
        let output = |arguments: &[&str]| {
            let output = Command::new(binary(program)).args(arguments).current_dir(&dir).output().unwrap();
            assert!(output.status.success(), "{output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        for shell in ["bash", "zsh", "fish"] {
            assert!(output(&["completions", shell]).contains(command), "{program} {shell}");
        }
        let complete = format!(
            "source <(\"$0\" completions bash); function=$(compgen -A function _rove)
            COMP_WORDS=({program} {command} --he) COMP_CWORD=2; $function {program} --he {command}; echo $COMPREPLY"
        );
        let completed = Command::new("bash").arg("-c").arg(complete).arg(binary(program)).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&completed.stdout), "--help\n", "{completed:?}");
        output(&["man", "pages"]);
        let page = std::fs::read_to_string(dir.path().join(format!("pages/{program}-{command}.1"))).unwrap();
        assert!(page.contains("Examples:"), "{page}");
    }
}

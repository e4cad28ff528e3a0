//! Tests of the Swift package on Linux. `tests/sdk/swift/` has the programs, and the stand-ins for
//! Apple's frameworks.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rove_push_fakes::Apns;
use rove_tests::{Server, skipped};

use super::ios::GROUP;
use super::python::{Python, talk_while_a_node_is_killed};
use super::{Program, blocks, compiled, packages};
use crate::push::world::config;

/// The compiled programs of `tests/sdk/swift/programs`.
pub(super) struct Swift {
    programs: PathBuf,
}

/// Returns a command that runs its arguments where Swift and its libraries are available.
fn with_swift() -> Command {
    Command::new(rove_tests::folder().join("../scripts/swift.sh"))
}

impl Swift {
    /// Finds the programs. Returns `None` and reports the test as skipped if there is no package or
    /// no compiler.
    pub(super) fn install(test: &str) -> Option<Self> {
        let packages = packages(test)?;
        let version = with_swift().args(["swiftc", "--version"]).output().expect("bash runs");
        if !cfg!(target_os = "linux") || !version.status.success() {
            skipped(test, "Swift 6 for Linux does not run here; `scripts/swift.sh install` installs it or says why");
            return None;
        }
        Some(Self { programs: compiled(&packages, "swift").join(".build/debug/programs") })
    }

    /// Returns a command that runs a program with all its files in `dir`.
    pub(super) fn command(&self, dir: &Path, program: &str) -> Command {
        let mut command = with_swift();
        command.arg(&self.programs).arg(program).current_dir(dir).env("XDG_DATA_HOME", dir);
        command
    }

    fn run(&self, server: &Server, dir: &Path, program: &str, arguments: &[&str]) -> String {
        let output = self.command(dir, program).arg(server.address().to_string()).args(arguments).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(output.status.success(), "{program}: {text}{}", String::from_utf8_lossy(&output.stderr));
        text
    }
}

/// Runs a program against a new server. Returns its output, or `None` if the test is skipped.
fn run(test: &str, program: &str) -> Option<String> {
    let swift = Swift::install(test)?;
    let dir = tempfile::tempdir().unwrap();
    Some(swift.run(&Server::start(dir.path()), dir.path(), program, &[]))
}

#[test]
fn swift_and_python_talk_while_a_node_is_killed() {
    let test = "swift_and_python_talk_while_a_node_is_killed";
    let dir = tempfile::tempdir().unwrap();
    let (Some(swift), Some(python)) = (Swift::install(test), Python::install(test, dir.path())) else { return };
    talk_while_a_node_is_killed(dir.path(), [&|| swift.command(dir.path(), "talk"), &|| python.command("talk.py")]);
}

#[test]
fn swift_gets_typed_errors_for_bad_input() {
    run("swift_gets_typed_errors_for_bad_input", "errors");
}

#[test]
fn swift_reads_an_encrypted_group_only_with_keys() {
    run("swift_reads_an_encrypted_group_only_with_keys", "encryption");
}

#[test]
fn the_swift_screen_models_follow_a_chat() {
    run("the_swift_screen_models_follow_a_chat", "models");
}

#[test]
fn the_swift_screen_models_report_block_and_delete_the_account() {
    let Some(swift) = Swift::install("the_swift_screen_models_report_block_and_delete_the_account") else { return };
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    swift.run(&server, dir.path(), "safety", &[]);
    let list: serde_json::Value = serde_json::from_str(&server.admin(&["report", "list", "--json"]).1).unwrap();
    let report = &list["reports"][0];
    assert_eq!([&report["reason"], &report["messages"][0]["text"]], ["spam", "Buy now"], "{list}");
}

#[test]
fn the_program_of_the_swift_guide_runs() {
    if let Some(output) = run("the_program_of_the_swift_guide_runs", "guide") {
        assert_eq!(output, "alice: Hello, Bob\n");
    }
}

#[test]
fn the_swift_guide_shows_the_files_of_the_sample_app() {
    let sample = rove_tests::folder().join("../apps/ios");
    let read = |path: &Path| std::fs::read_to_string(path).unwrap();
    let blocks = blocks("swift.md", "swift");
    let copies: Vec<_> = blocks.iter().filter_map(|block| block.strip_prefix("// ")?.split_once(".swift\n")).collect();
    assert!(copies.iter().any(|(name, _)| *name == "App/ChatApp"), "the guide shows the app");
    for (name, code) in copies {
        assert_eq!(code, read(&sample.join(format!("{name}.swift"))), "the guide's copy of {name} differs");
    }
}

#[test]
fn an_ios_app_sends_after_it_has_left_the_screen() {
    let Some(swift) = Swift::install("an_ios_app_sends_after_it_has_left_the_screen") else { return };
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    swift.run(&server, dir.path(), "leave", &[&server.pid().to_string()]);
    // The stopped server has the last message in its socket, which it must not read.
    server.kill();
    server.restart();
    swift.run(&server, dir.path(), "job", &[]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ios_app_without_entitlements_and_permissions_chats_and_logs_out() {
    let Some(swift) = Swift::install("an_ios_app_without_entitlements_and_permissions_chats_and_logs_out") else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let apns = Apns::start().await;
    let server = Server::start_with(dir.path(), &config(dir.path(), "", &[apns.section(dir.path())]));
    swift.run(&server, dir.path(), "refusals", &[&apns.register()]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ios_app_shows_a_push_and_sends_the_reply() {
    let Some(swift) = Swift::install("an_ios_app_shows_a_push_and_sends_the_reply") else { return };
    let dir = tempfile::tempdir().unwrap();
    let apns = Apns::start().await;
    let server = Server::start_with(dir.path(), &config(dir.path(), "", &[apns.section(dir.path())]));
    let mut command = swift.command(dir.path(), "push");
    command.env("STAND_IN_GROUPS", GROUP);
    let mut app = Program::start(command.arg(server.address().to_string()).arg(apns.register()).stdin(Stdio::piped()));
    let mut lines = BufReader::new(app.0.stdout.take().expect("it is piped")).lines();
    assert_eq!(lines.next().expect("the program failed").unwrap(), "sent");
    let payload = apns.pushes.next().await.payload;
    writeln!(app.0.stdin.take().expect("it is piped"), "{payload}").unwrap();
    assert!(app.0.wait().unwrap().success());
}

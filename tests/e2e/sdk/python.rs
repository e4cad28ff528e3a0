//! Tests of the Python module `rove`.

use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::Command;

use rove_tests::files::write_picture;
use rove_tests::{Cluster, Server, tools};

use super::{Program, blocks, file, packages};

/// Python with the installed module.
pub(super) struct Python {
    modules: PathBuf,
}

impl Python {
    /// Installs the module in `dir`. If there is no package, returns `None` and reports the test as
    /// skipped.
    pub(super) fn install(test: &str, dir: &Path) -> Option<Self> {
        if !tools::has_python(test, "pip") {
            return None;
        }
        let wheel = file(&packages(test)?, ".whl");
        let modules = dir.join("modules");
        let pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check"];
        // A variable, because an older pip rejects the option.
        let mut python = tools::python();
        python.env("PIP_ROOT_USER_ACTION", "ignore");
        let installed = python.args(pip).args(["--no-index", "--target"]).arg(&modules).arg(wheel).status();
        assert!(installed.expect("Python runs").success(), "the wheel cannot be installed");
        Some(Self { modules })
    }

    /// Returns a command that runs a program of `tests/sdk/`.
    pub(super) fn command(&self, program: &str) -> Command {
        let mut command = tools::python();
        command.env("PYTHONPATH", &self.modules).arg(rove_tests::folder().join("sdk").join(program));
        command
    }

    fn run(&self, program: &str, arguments: &[&str]) -> String {
        let output = self.command(program).args(arguments).output().expect("Python runs");
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(output.status.success(), "{program}: {text}{}", String::from_utf8_lossy(&output.stderr));
        text
    }
}

const MESSAGES: usize = 60;

/// Runs two programs that talk to each other, on node 1 and node 2, and kills a node. Both must end
/// with the same messages, each exactly once.
///
/// `side` starts a program with the arguments of `tests/sdk/talk.py`: a server, a store, a handle,
/// the handle of the other program, and the number of messages.
pub(super) fn talk_while_a_node_is_killed(dir: &Path, side: [&dyn Fn() -> Command; 2]) {
    let mut cluster = Cluster::start(dir);
    let start = |command: &dyn Fn() -> Command, node: u64, handle: &str, peer: &str| {
        let server = cluster.address(node).to_string();
        let store = dir.join(format!("{handle}.db"));
        Program::start(command().arg(server).arg(store).args([handle, peer, &MESSAGES.to_string()]))
    };
    let mut sides = [start(side[0], 1, "ann", "ben"), start(side[1], 2, "ben", "ann")];
    let [ann, ben] = sides.each_mut().map(|side| BufReader::new(side.0.stdout.take().expect("it is piped")).lines());
    let mut ann = ann.map(|line| line.expect("text"));
    assert!(ann.any(|line| line == format!("sent {}", MESSAGES / 3)), "the first program ended too early");
    cluster.node_mut(1).kill();
    let of_ann = ann.last().expect("the first program failed");
    let of_ben = ben.map(|line| line.expect("text")).last().expect("the second program failed");
    assert_eq!(of_ann, of_ben);
    let texts: Vec<String> = serde_json::from_str(&of_ann).expect("the last line is the conversation");
    for handle in ["ann", "ben"] {
        let sent: Vec<String> = (0..MESSAGES).map(|number| format!("{handle} {number}")).collect();
        let held: Vec<&String> = texts.iter().filter(|text| text.starts_with(handle)).collect();
        assert_eq!(held, sent.iter().collect::<Vec<_>>(), "no message is lost, duplicated or out of order");
    }
}

#[test]
fn python_programs_talk_while_a_node_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let Some(python) = Python::install("python_programs_talk_while_a_node_is_killed", dir.path()) else { return };
    let talk = || python.command("talk.py");
    talk_while_a_node_is_killed(dir.path(), [&talk, &talk]);
}

/// How often the program is killed, and the largest number of messages between two kills.
const KILLS: u64 = 20;
const BETWEEN_KILLS: u64 = 30;

#[test]
fn a_program_that_is_killed_repeatedly_loses_and_duplicates_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let Some(python) = Python::install("a_program_that_is_killed_repeatedly_loses_and_duplicates_nothing", dir.path())
    else {
        return;
    };
    let server = Server::start(dir.path());
    let until = KILLS * BETWEEN_KILLS;
    let run = |kill_after: Option<u64>| {
        let address = server.address().to_string();
        let store = dir.path().join("eve.db");
        let mut program = Program::start(python.command("endless.py").arg(address).arg(store).arg(until.to_string()));
        let lines = BufReader::new(program.0.stdout.take().expect("it is piped")).lines();
        let lines = lines.map(|line| line.expect("text"));
        match kill_after {
            Some(messages) => lines.take(usize::try_from(messages).unwrap()).last(),
            None => lines.last(),
        }
    };
    let mut safe = 0;
    for kill in 0..KILLS {
        // A different number each time, so that the kills interrupt different steps.
        let last = run(Some(1 + kill * 7 % BETWEEN_KILLS)).expect("the program failed");
        safe = last.parse::<u64>().expect("a number") + 1;
    }
    assert!(safe < until, "the program finished before the last kill");
    let texts: Vec<u64> = serde_json::from_str::<Vec<String>>(&run(None).expect("the program failed"))
        .expect("the conversation")
        .iter()
        .map(|text| text.parse().expect("a number"))
        .collect();
    assert_eq!(texts, (0..until).collect::<Vec<_>>());
}

/// Runs a program with the arguments server, directory and `arguments`.
fn run(test: &str, program: &str, arguments: &[&str]) {
    let dir = tempfile::tempdir().unwrap();
    let Some(python) = Python::install(test, dir.path()) else { return };
    let server = Server::builder(dir.path()).variable("ROVE_POLICY_SIGNALS", "true").start();
    write_picture(dir.path());
    let address = server.address().to_string();
    let path = dir.path().to_str().unwrap();
    python.run(program, &[&[&address, path], arguments].concat());
}

#[test]
fn python_gets_typed_errors_for_bad_input() {
    run("python_gets_typed_errors_for_bad_input", "errors.py", &[]);
}

#[test]
fn python_sends_data_and_signals() {
    run("python_sends_data_and_signals", "data.py", &[]);
}

#[test]
fn python_sets_up_groups_and_joins_them() {
    run("python_sets_up_groups_and_joins_them", "groups.py", &[]);
}

#[test]
fn python_encrypts_a_conversation_and_links_a_device() {
    run("python_encrypts_a_conversation_and_links_a_device", "encryption.py", &[]);
}

#[test]
fn python_may_cancel_calls_and_make_several_at_once() {
    run("python_may_cancel_calls_and_make_several_at_once", "cancelled.py", &[]);
}

#[test]
fn python_has_threads_mentions_spans_and_jumps() {
    run("python_has_threads_mentions_spans_and_jumps", "threads.py", &[]);
}

#[test]
fn the_sample_test_in_python_passes() {
    let dir = tempfile::tempdir().unwrap();
    let Some(python) = Python::install("the_sample_test_in_python_passes", dir.path()) else { return };
    let server = rove_tests::server::binary("rove-server");
    let mut sample = python.command("../../docs/sdk/samples/python/test_chat.py");
    assert!(sample.env("PATH", tools::path_with(server.parent().unwrap())).status().unwrap().success());
}

#[test]
fn the_sample_tour_in_python_runs() {
    let dir = tempfile::tempdir().unwrap();
    let Some(python) = Python::install("the_sample_tour_in_python_runs", dir.path()) else { return };
    write_picture(dir.path());
    let server = Server::start(dir.path());
    let mut sample = python.command("../../docs/sdk/samples/python/tour.py");
    assert!(sample.arg(server.address().to_string()).arg(dir.path()).status().unwrap().success());
}

#[test]
fn opening_and_closing_clients_from_python_leaks_no_memory() {
    run("opening_and_closing_clients_from_python_leaks_no_memory", "cycles.py", &["150"]);
}

/// Runs the blocks of Python in a page of `docs/sdk/`.
fn run_guide(test: &str, page: &str) {
    let dir = tempfile::tempdir().unwrap();
    let Some(python) = Python::install(test, dir.path()) else { return };
    write_picture(dir.path());
    let server = Server::start(dir.path());
    let guide = serde_json::to_string(&blocks(page, "python")).unwrap();
    let path = dir.path().join("guide.json");
    std::fs::write(&path, guide).unwrap();
    python.run("guide.py", &[&server.address().to_string(), dir.path().to_str().unwrap(), path.to_str().unwrap()]);
}

#[test]
fn every_block_of_the_python_guide_runs() {
    run_guide("every_block_of_the_python_guide_runs", "python.md");
}

#[test]
fn every_python_program_of_the_guide_to_files_runs() {
    run_guide("every_python_program_of_the_guide_to_files_runs", "files.md");
}

#[test]
fn python_sends_forwards_and_saves_files() {
    run("python_sends_forwards_and_saves_files", "files.py", &[]);
}

#[test]
fn each_loop_over_a_feed_starts_with_the_whole_list() {
    run("each_loop_over_a_feed_starts_with_the_whole_list", "loops.py", &[]);
}

#[test]
fn python_answers_requests_blocks_and_reports() {
    let dir = tempfile::tempdir().unwrap();
    let Some(python) = Python::install("python_answers_requests_blocks_and_reports", dir.path()) else { return };
    let server = Server::builder(dir.path()).variable("ROVE_ACCOUNTS_CONSENT", "ask").start();
    python.run("consent.py", &[&server.address().to_string(), dir.path().to_str().unwrap()]);
}

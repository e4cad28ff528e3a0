//! Tests the log of a process that is killed during a purge: acknowledged entries survive, and
//! truncated ones do not return.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use super::*;

/// The environment variable with the log directory of the killed process.
const DIR: &str = "ROVE_TEST_LOG_OF_A_KILLED_PROCESS";
/// The number of runs. Enough that some of them end during a purge.
const LIVES: u64 = 24;
/// Entries between two purges, and entries that a truncation keeps. A purge must rewrite the kept
/// ones.
const EVERY: u64 = 12;
const KEPT: u64 = 9;
/// The process prints these words before and after a purge, and the index of each written entry.
const BEGINS: &str = "begins";
const OVER: &str = "over";

fn open(dir: &Path) -> RaftLog {
    RaftLog::open_with(dir, 16 * 1024, 32 * 1024).unwrap()
}

fn entry(index: u64) -> LogEntry {
    LogEntry { index, term: 1, data: index.to_be_bytes().repeat(400).into(), ..LogEntry::default() }
}

/// The process that is killed. It appends to the log until then.
#[test]
#[ignore = "runs as a process that another test kills"]
fn writes_and_purges_until_killed() {
    let dir = std::env::var_os(DIR).expect("only the other test runs this one");
    let log = open(Path::new(&dir));
    for index in log.load(ONE, 0).unwrap().last() + 1.. {
        write(&log, ONE, &persist(vec![entry(index)], 1, index - 1));
        println!("{index}");
        if index % EVERY == 0 {
            println!("{BEGINS}");
            let mut changes = LogWrite::default();
            changes.truncate(ONE, truncation(index - KEPT)).unwrap();
            log.write(changes).unwrap();
            log.purge().unwrap();
            if index.is_multiple_of(3) {
                log.scrub().unwrap();
            }
            println!("{OVER}");
        }
    }
}

/// Runs the process, kills it after the chosen output, and returns what it printed.
fn live(dir: &Path, life: u64) -> Vec<String> {
    let this = std::env::current_exe().unwrap();
    let name = "storage::raft_log::tests::killed::writes_and_purges_until_killed";
    let mut command = Command::new(this);
    let command = command.args(["--ignored", "--exact", name, "--nocapture"]).env(DIR, dir).stdout(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    let mut printed: Vec<String> = Vec::new();
    // Every other run ends right after a purge has begun, the others at some entry.
    let mut begun = 0;
    let purges = 2 + life % 5;
    for line in lines.by_ref() {
        begun += u64::from(line == BEGINS);
        let enough =
            if life.is_multiple_of(2) { begun == purges } else { line.parse().is_ok_and(|at: u64| at % 97 == life) };
        printed.push(line);
        if enough {
            break;
        }
    }
    child.kill().unwrap();
    printed.extend(lines);
    assert!(!child.wait().unwrap().success(), "the process ended before it was killed: {printed:?}");
    printed
}

#[test]
fn a_kill_during_a_purge_loses_and_revives_no_entry() {
    let dir = tempfile::tempdir().unwrap();
    let mut in_purges = 0;
    let mut acknowledged = 0;
    let mut truncated = 0;
    for life in 0..LIVES {
        let printed = live(dir.path(), life);
        in_purges +=
            u64::from(printed.iter().rfind(|line| *line == BEGINS || *line == OVER).is_some_and(|l| l == BEGINS));
        acknowledged = printed.iter().filter_map(|line| line.parse().ok()).fold(acknowledged, u64::max);
        let purged = acknowledged / EVERY * EVERY;
        let over = printed.iter().rev().any(|line| line == OVER);
        let found = open(dir.path()).load(ONE, 0).unwrap();
        assert!(found.last() >= acknowledged, "life {life}: {} of {acknowledged}", found.last());
        assert!(found.last() <= acknowledged + 1, "life {life}: at most one entry is unacknowledged");
        assert!(found.truncated.index >= truncated, "life {life}: truncated entries have returned");
        truncated = found.truncated.index;
        if over {
            assert!(truncated + KEPT + EVERY >= purged, "life {life}: truncated at {truncated}, purged at {purged}");
        }
        let expected: Vec<LogEntry> = (truncated + 1..=found.last()).map(entry).collect();
        assert_eq!(found.entries, expected, "life {life}");
        acknowledged = found.last();
    }
    assert!(in_purges > LIVES / 4, "only {in_purges} of {LIVES} lives ended in a purge");
}

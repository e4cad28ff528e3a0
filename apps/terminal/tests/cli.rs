//! Tests of the program `rove` without a server.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::path::Path;
use std::process::{Command, Output, Stdio};

fn rove(home: &Path, arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_rove"))
        .args(arguments)
        .env_clear()
        .env("HOME", home)
        .stdin(Stdio::null())
        .output()
        .unwrap()
}

fn code_and_stderr(output: &Output) -> (Option<i32>, String) {
    (output.status.code(), String::from_utf8(output.stderr.clone()).unwrap())
}

#[test]
fn help_lists_all_commands_and_the_exit_codes() {
    let home = tempfile::tempdir().unwrap();
    let output = rove(home.path(), &["--help"]);
    let help = String::from_utf8(output.stdout).unwrap();
    for word in [
        "sign-up",
        "log-in",
        "log-out",
        "list",
        "open",
        "new-group",
        "leave",
        "mute",
        "read",
        "send",
        "tail",
        "notifications",
        "trace",
        "history",
        "replay",
        "Exit codes",
    ] {
        assert!(help.contains(word), "{word} is missing in\n{help}");
    }
    for command in [
        "sign-up",
        "open",
        "leave",
        "mute",
        "read",
        "send",
        "edit",
        "delete",
        "react",
        "forward",
        "members",
        "tail",
        "notifications",
        "trace",
        "history",
        "replay",
    ] {
        let output = rove(home.path(), &[command, "--help"]);
        assert!(String::from_utf8(output.stdout).unwrap().contains("Example"), "{command} has no example");
    }
}

#[test]
fn commands_without_an_account_explain_how_to_log_in() {
    let home = tempfile::tempdir().unwrap();
    for arguments in [
        &["list"][..],
        &["send", "bob", "hi"],
        &["tail", "bob"],
        &["history", "bob"],
        &["mute", "bob"],
        &["read", "bob"],
        &["notifications"],
        &["trace"],
        &["log-out"],
    ] {
        let (code, error) = code_and_stderr(&rove(home.path(), arguments));
        assert_eq!(code, Some(3), "{arguments:?}: {error}");
        assert!(error.contains("rove log-in") && error.contains("rove sign-up"), "{error}");
    }
    assert_eq!(std::fs::read_dir(home.path()).unwrap().count(), 0);
}

#[test]
fn an_invalid_duration_is_reported_first() {
    let home = tempfile::tempdir().unwrap();
    let (code, error) = code_and_stderr(&rove(home.path(), &["mute", "bob", "--for", "ever"]));
    assert_eq!(code, Some(2));
    assert!(error.contains("write 30m, 8h or 2d"), "{error}");
}

#[test]
fn the_password_prompt_needs_a_terminal() {
    let home = tempfile::tempdir().unwrap();
    let (code, error) = code_and_stderr(&rove(home.path(), &["sign-up", "alice", "--server", "rove://127.0.0.1:9"]));
    assert_eq!(code, Some(2));
    assert!(error.contains("ROVE_PASSWORD") && error.contains("--password-stdin"), "{error}");
}

#[test]
fn the_chat_needs_a_terminal_and_suggests_other_commands() {
    let home = tempfile::tempdir().unwrap();
    let (code, error) = code_and_stderr(&rove(home.path(), &["open"]));
    assert_eq!(code, Some(2));
    assert!(error.contains("rove tail") && error.contains("rove send"), "{error}");
}

#[test]
fn replay_reports_all_unreadable_files() {
    let home = tempfile::tempdir().unwrap();
    let (code, error) = code_and_stderr(&rove(
        home.path(),
        &["replay", "/nowhere/a.txt", "/nowhere/b.txt", "--server", "rove://127.0.0.1:9"],
    ));
    assert_eq!(code, Some(2));
    assert!(error.contains("/nowhere/a.txt: ") && error.contains("/nowhere/b.txt: "), "{error}");
}

#[test]
fn replay_lists_the_supported_formats_for_an_unknown_one() {
    let home = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        let file = home.path().join(name);
        std::fs::write(&file, text).unwrap();
        file.to_str().unwrap().to_owned()
    };
    let good = write("good.txt", "[00:00] <a> 1\n");
    let foreign = write("foreign.txt", "{\"nick\":\"a\"}\n\nalice: hello\n");
    let empty = write("empty.txt", "");
    for files in [&[foreign.as_str()][..], &[&good, &foreign], &[&empty], &[&good, &empty]] {
        let (code, error) =
            code_and_stderr(&rove(home.path(), &[&["replay", "--server", "rove://127.0.0.1:9"], files].concat()));
        assert_eq!(code, Some(2), "{files:?}: {error}");
        assert!(error.contains("`[HH:MM] <nick> text`") && error.contains("`=== notice`"), "{error}");
        for wrong in [&foreign, &empty] {
            assert_eq!(error.contains(wrong), files.contains(&wrong.as_str()), "{error}");
        }
    }
}

#[test]
fn replay_reports_malformed_lines_with_file_and_number() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("bad.txt");
    std::fs::write(&file, "=== nobody is here\n[25:61] <a> what time is it\nnonsense\n").unwrap();
    let file = file.to_str().unwrap();
    let (code, error) = code_and_stderr(&rove(home.path(), &["replay", file, "--server", "rove://127.0.0.1:9"]));
    assert_eq!(code, Some(2));
    assert!(error.contains(&format!("rove: {file}:2: \"25:61\" is not a time of day")), "{error}");
    assert!(error.contains(&format!("rove: {file}:3: neither")), "{error}");
    assert!(error.contains("nothing to post"), "{error}");
}

//! Both programs read files, flags and standard input as people save and type them.

#![allow(clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use std::fs::{self, File};
use std::path::Path;

use rove_tests::{Rove, Server};
use serde_json::Value;

fn utf_16(text: &str) -> Vec<u8> {
    format!("\u{feff}{}", text.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// Runs `rove` with the home folder `home`. `|` separates the arguments. Returns the exit code,
/// and all that it prints.
fn rove(home: &Path, line: &str, input: &[u8]) -> (Option<i32>, String) {
    fs::write(home.join("input"), input).unwrap();
    let mut command = Rove::bare();
    command.args(line.split('|')).env("HOME", home).env("TZ", "UTC").current_dir(home);
    let output = command.stdin(File::open(home.join("input")).unwrap()).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn prints(home: &Path, line: &str, input: &[u8]) -> String {
    let (code, printed) = rove(home, line, input);
    assert_eq!(code, Some(0), "{line}: {printed}");
    printed
}

#[test]
fn a_node_starts_after_an_editor_of_windows_has_saved_its_files() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let address = server.address().to_string();
    server.terminate();
    for path in fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path()) {
        if path.extension().is_some_and(|end| end == "toml" || end == "pem") {
            fs::write(&path, utf_16(&fs::read_to_string(&path).unwrap())).unwrap();
        }
    }
    server.restart();
    let home = tempfile::tempdir().unwrap();
    prints(home.path(), &format!("--profile|a|sign-up|ines|--server|{address}|--password-stdin"), b"a password");
    let (code, printed, error) = server.admin(&["account", "quota", "@Ines ", "1.5g\r"]);
    assert!(code == Some(0) && printed.contains("1 GiB"), "{error}");
    assert_eq!(server.admin(&["set", "Accounts.Sign_Up", "Closed"]).1.trim(), "changed: accounts.sign_up");
}

#[test]
fn the_terminal_gives_the_result_of_the_clean_input() {
    let dir = tempfile::tempdir().unwrap();
    let home = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let home = home.path();
    let place = server.address().to_string().replace("rove://", "");
    let sign_up = format!("--profile=~/a|sign-up|@ines |--server|{place} |--password-stdin");
    assert!(prints(home, &sign_up, "Ko\u{308}lner Hafen".as_bytes()).contains(" as ines "));
    assert!(home.join("a").exists() && !home.join("~").exists());
    let marked = "\u{feff}K\u{f6}lner Hafen\r\n";
    for (profile, password) in [("b", utf_16(&marked[3..])), ("c", marked.into())] {
        prints(home, &format!("--profile|{profile}|log-in|INES|--server|HTTPS://{place}|--password-stdin"), &password);
    }

    prints(home, "--profile|a|send|ines|-", &utf_16("Grüße\n  aus Köln\n \n\n"));
    let history = prints(home, "--profile|a |history|ines\r|--since|3 Days ago|--json", b"");
    let events = history.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let texts: Vec<_> = events.filter_map(|event| event["text"].as_str().map(str::to_owned)).collect();
    assert_eq!(texts, ["Grüße\n  aus Köln"]);
    prints(home, "--profile|a|new-group| Lunch\r", b"");
    assert!(prints(home, "--profile|a|list|--json", b"").contains(r#""title":"Lunch""#));

    for (line, input, code, cause) in [
        ("send|ines|-", format!("a{}", "ж".repeat(40_000)).into_bytes(), 5, "longer than"),
        ("send|ines|-", b"Gr\xfc\xdfe".to_vec(), 2, "UTF-8"),
        ("send|ines|-", utf_16("Hello").split_off(2), 2, "without a byte order mark"),
        ("send|ines|-\r", b"Hello".to_vec(), 2, "unexpected argument"),
        ("Send|ines|hello", Vec::new(), 2, "similar subcommand"),
        ("history|ines|--since|01/02/2024", Vec::new(), 2, "two ways"),
    ] {
        let (exit, printed) = rove(home, &format!("--profile|a|{line}"), &input);
        assert!(exit == Some(code) && printed.contains(cause), "{line}: {printed}");
    }
}

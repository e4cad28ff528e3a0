//! Runs the examples of `spec/http.md` in one shell against a real server. Each request must return
//! the status in the table of the document, and each response must have the shape of the one shown.

#![allow(clippy::expect_used, clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use rove_tests::Server;
use serde_json::Value;

use crate::backend::App;

struct Block {
    language: String,
    text: String,
}

fn document() -> String {
    let path = rove_tests::folder().join("../spec/http.md");
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn blocks(document: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut parts = document.split("```");
    while let (Some(_), Some(code)) = (parts.next(), parts.next()) {
        let (language, text) = code.split_once('\n').expect("a block has lines");
        blocks.push(Block { language: language.to_owned(), text: text.to_owned() });
    }
    blocks
}

/// Returns the method, path and statuses of each row of the tables in 7.1 and 7.18.
fn table(document: &str) -> Vec<(String, String, Vec<u16>)> {
    let mut rows = Vec::new();
    for line in document.lines() {
        let Some((method, rest)) = line.strip_prefix("| `").and_then(|rest| rest.split_once(' ')) else { continue };
        let Some((path, _)) = rest.split_once("` |") else { continue };
        let Some(cell) = line.trim_end_matches(" |").rsplit("| ").next() else { continue };
        let statuses: Vec<u16> = cell.split(", ").filter_map(|status| status.parse().ok()).collect();
        if matches!(method, "GET" | "POST" | "PUT" | "PATCH" | "DELETE") && !statuses.is_empty() {
            rows.push((method.to_owned(), path.to_owned(), statuses));
        }
    }
    rows
}

/// Runs before the examples. Records the arguments and the status line of each request.
const NOTE_REQUESTS: &str = r#"
set -eu -o pipefail
curl() {
    local head; head=$(mktemp head.XXXXXX)
    command curl --dump-header "$head" "$@"
    printf '%s\t%s\n' "$(head -n 1 "$head" | tr -d '\r')" "$*" >>requests
}
"#;

/// Runs the shell blocks. Returns the output of each.
fn run(server: &Server, version: &str, dir: &Path, shell: &[&Block]) -> Vec<String> {
    let mut script = NOTE_REQUESTS.to_owned();
    for (index, block) in shell.iter().enumerate() {
        writeln!(script, "exec >printed.{index}\n{}", block.text).expect("memory");
    }
    let output = Command::new("bash")
        .args(["-c", &script])
        .current_dir(dir)
        .env("ROVE", format!("https://{}", server.https))
        .env("HTTP", version)
        .env("KEY", App::create(server, "shop").key)
        .output()
        .expect("bash runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let printed = |index| std::fs::read_to_string(dir.join(format!("printed.{index}"))).expect("the block has run");
    (0..shell.len()).map(printed).collect()
}

/// Reduces a value to the names and types of its members. A list is reduced to its first item.
fn shape(value: &Value) -> Value {
    match value {
        Value::Object(members) => members.iter().map(|(name, value)| (name.clone(), shape(value))).collect(),
        Value::Array(items) => items.first().map(shape).into_iter().collect(),
        Value::String(_) => "string".into(),
        Value::Number(_) => "number".into(),
        Value::Bool(_) => "bool".into(),
        Value::Null => Value::Null,
    }
}

/// Returns the output of a block, or the content of the file that its last command writes.
fn answer(dir: &Path, block: &Block, printed: &str) -> Value {
    let file = block
        .text
        .trim_end()
        .rsplit('>')
        .next()
        .filter(|name| Path::new(name).extension().is_some_and(|extension| extension == "json"));
    let text = file.map_or_else(|| printed.to_owned(), |name| std::fs::read_to_string(dir.join(name)).expect("a file"));
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error} in {text:?}, the answer to\n{}", block.text))
}

/// Returns the method and path of a request that [`NOTE_REQUESTS`] has recorded.
fn request(server: &Server, arguments: &str) -> (String, String) {
    let words: Vec<&str> = arguments.split(' ').collect();
    let named = words.iter().position(|word| *word == "--request").map(|at| words[at + 1]);
    let method = named.unwrap_or(if words.contains(&"--data") { "POST" } else { "GET" });
    let url = words.iter().find_map(|word| word.strip_prefix(&format!("https://{}", server.https))).expect("a URL");
    (method.to_owned(), url.split('?').next().expect("a path").to_owned())
}

/// Returns whether `path` matches a path of the table, in which `{id}` matches anything.
fn is_at(path: &str, row: &str) -> bool {
    let path: Vec<&str> = path.split('/').collect();
    let row: Vec<&str> = row.split('/').collect();
    path.len() == row.len() && path.iter().zip(&row).all(|(part, named)| named.starts_with('{') || part == named)
}

/// Starts a server on which devices can register for push notifications.
fn with_push(dir: &Path) -> Server {
    let key = dir.join("push.pem");
    std::fs::write(&key, rove_tests::certificates::private_key()).expect("a file");
    let push = "[push.web]\ncontact = \"mailto:admin@chat.example\"";
    Server::start_with(dir, &format!("\n[push]\nkey_file = '{}'\n{push}\n", key.display()))
}

#[test]
fn every_example_of_the_http_document_runs_as_written() {
    let test = "every_example_of_the_http_document_runs_as_written";
    if !rove_tests::tools::has_curl(test) || !rove_tests::tools::has_openssl(test) {
        return;
    }
    let document = document();
    let blocks = blocks(&document);
    let table = table(&document);
    let shell: Vec<&Block> = blocks.iter().filter(|block| block.language == "sh").collect();
    assert!(shell.len() > 8 && table.len() > 10, "the examples and the table are found");
    for version in ["--http1.1", "--http2"] {
        let folder = tempfile::tempdir().unwrap();
        let server = with_push(folder.path());
        let dir = folder.path().join("examples");
        std::fs::create_dir(&dir).unwrap();
        let printed = run(&server, version, &dir, &shell);

        // A response follows the commands that return it.
        let mut at = None;
        let mut answers = 0;
        for block in &blocks {
            match block.language.as_str() {
                "sh" => at = Some(at.map_or(0, |at| at + 1)),
                "json" if !block.text.starts_with("{\"error\"") => {
                    let at: usize = at.expect("commands come first");
                    let shown: Value = serde_json::from_str(&block.text).expect("JSON");
                    assert_eq!(shape(&answer(&dir, shell[at], &printed[at])), shape(&shown), "{}", shell[at].text);
                    answers += 1;
                }
                // A stream. Its content depends on the messages sent at that time.
                "text" => {}
                other => assert_eq!(other, "json", "a block of an unexpected language"),
            }
        }
        assert!(answers >= 3, "{answers} answers");

        // Some commands have their output in a comment at the end of the line.
        for (block, printed) in shell.iter().zip(&printed).skip(1) {
            for comment in block.text.lines().filter_map(|line| line.split_once("   # ").map(|(_, comment)| comment)) {
                let first = comment.split([',', ' ']).next().expect("a word");
                assert!(printed.lines().any(|line| line == first), "{comment:?} is not in {printed:?}");
            }
        }

        let requests = std::fs::read_to_string(dir.join("requests")).unwrap();
        let mut used_rows = BTreeSet::new();
        for line in requests.lines() {
            let (status_line, arguments) = line.split_once('\t').expect("a status and arguments");
            let (method, path) = request(&server, arguments);
            let row = table.iter().position(|(named, row, _)| *named == method && is_at(&path, row));
            let row = row.unwrap_or_else(|| panic!("{method} {path} is not in the table"));
            let status = status_line.split(' ').nth(1).and_then(|status| status.parse().ok());
            assert!(status.is_some_and(|status| table[row].2.contains(&status)), "{method} {path}: {status_line}");
            used_rows.insert(row);
        }
        // `/v1/notification`, posting and files have no example: they need a conversation, which
        // a person cannot create here. Three routes need an OpenID provider, and `/v1/session` a
        // WebSocket.
        assert_eq!(used_rows.len(), table.len() - 7, "each line of the table has an example");
    }
}

#[test]
fn the_server_returns_the_error_of_the_http_document() {
    let document = document();
    let shown = blocks(&document).into_iter().find(|block| block.text.starts_with("{\"error\"")).expect("an error");
    let shown: Value = serde_json::from_str(&shown.text).expect("JSON");
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let account = serde_json::json!({ "handle": "alice", "password": rove_tests::people::PASSWORD });
    let sign_up = || runtime.block_on(Box::pin(rove_tests::http3::post(&server, "/v1/sign-up", &account)));
    assert_eq!(sign_up().0, 201);
    assert_eq!(sign_up(), (409, shown));
}

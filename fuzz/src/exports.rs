//! Reads any bytes as an export of Slack or Mattermost, or as a ZIP.

use std::io::Read as _;
use std::path::Path;

use rove_import::ReadError;
use rove_import::export::Export;
use rove_import::model::Collector;

/// Small pieces, so that short inputs are cut too.
const PIECE: usize = 100;

pub fn slack(data: &[u8]) {
    let message = format!(r#"[{{"ts": "1", "user": "U1", "text": {}}}]"#, quoted(data));
    for day in [data, message.as_bytes()] {
        let users = br#"[{"id": "U1", "name": "ada"}]"#;
        let files = [("users.json", &users[..]), ("channels.json", br#"[{"id": "C1"}]"#), ("C1/1.json", day)];
        check(&files, rove_import::slack::read);
    }
}

pub fn mattermost(data: &[u8]) {
    let post =
        format!(r#"{{"team": "a", "channel": "b", "user": "ada", "create_at": 1, "message": {}}}"#, quoted(data));
    let start = format!("{}\n{{\"type\": \"post\", \"post\": {post}}}\n", r#"{"type": "version", "version": 1}"#);
    check(&[("import.jsonl", &[start.as_bytes(), data].concat())], rove_import::mattermost::read);
}

/// No name leaves the ZIP, and no entry is longer than it states.
pub fn zip(data: &[u8]) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("a.zip"), data).unwrap();
    let mut folders = Vec::from_iter(Export::open(&folder.path().join("a.zip")));
    while let Some(export) = folders.pop() {
        let listing = export.list("").unwrap();
        assert!(listing.files.iter().chain(&listing.folders).all(|name| name != ".." && !name.contains('/')));
        folders.extend(listing.folders.iter().map(|name| export.folder(name)));
        for name in &listing.files {
            if let Ok(Ok(length)) = export.bytes(name).map(|mut content| content.read_to_end(&mut Vec::new())) {
                assert_eq!(export.size(name), Some(length as u64));
            }
        }
    }
}

/// Returns the bytes as a string of JSON.
fn quoted(data: &[u8]) -> String {
    let units: String = String::from_utf8_lossy(data).encode_utf16().map(|unit| format!("\\u{unit:04x}")).collect();
    format!("\"{units}\"")
}

/// A reader refuses the files, or all its messages have an author and fit into posts.
fn check(files: &[(&str, &[u8])], read: fn(&Path, &mut Collector) -> Result<(), ReadError>) {
    let folder = tempfile::tempdir().unwrap();
    let mut collector = Collector::default();
    for (name, bytes) in files {
        std::fs::create_dir_all(folder.path().join(name).parent().unwrap()).unwrap();
        std::fs::write(folder.path().join(name), bytes).unwrap();
    }
    if read(folder.path(), &mut collector).is_err() {
        return;
    }
    let archive = collector.finish().unwrap();
    for message in archive.channels.iter().flat_map(|(number, _)| archive.messages(*number)).map(Result::unwrap) {
        assert!(message.people().all(|person| archive.people.contains_key(person)));
        let pieces = message.text.render(|_| Some("handle")).pieces(PIECE);
        assert!(pieces.iter().all(|piece| (1..=PIECE).contains(&piece.len())));
    }
}

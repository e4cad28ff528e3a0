//! Reads what a node keeps, through the decoders of its databases, and finds secrets in it.

use std::collections::BTreeSet;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use rove_core::raft::LogEntry;
use rusqlite::types::ValueRef;

/// Secrets by name, each in all its encodings.
#[derive(Default)]
pub(super) struct Secrets(Vec<(&'static str, Vec<u8>)>);

impl Secrets {
    /// Adds a secret of at least 12 bytes: as it is, in hexadecimal, in base64, and as Rust and
    /// JSON print bytes.
    pub(super) fn add(&mut self, name: &'static str, secret: &[u8]) {
        let each = |print: fn(&u8) -> String, between: &str| secret.iter().map(print).collect::<Vec<_>>().join(between);
        let escaped = format!("{:?}", bytes::Bytes::copy_from_slice(secret));
        let mut texts = vec![
            each(|byte| format!("{byte:02x}"), ""),
            each(|byte| format!("{byte:02X}"), ""),
            each(u8::to_string, ", "),
            each(u8::to_string, ","),
            escaped[2..escaped.len() - 1].to_owned(),
        ];
        // Within a longer value, a secret begins at any of the three bytes of a group.
        for rest in (0..3).map(|skipped| &secret[skipped..]) {
            let groups = &rest[..rest.len() / 3 * 3];
            texts.extend([STANDARD_NO_PAD.encode(groups), URL_SAFE_NO_PAD.encode(groups)]);
        }
        self.0.extend(texts.into_iter().map(String::into_bytes).chain([secret.to_vec()]).map(|bytes| (name, bytes)));
    }

    pub(super) fn names(&self) -> BTreeSet<&'static str> {
        self.0.iter().map(|(name, _)| *name).collect()
    }

    /// Returns the names of the secrets that are in `bytes`.
    pub(super) fn found_in(&self, bytes: &[u8]) -> BTreeSet<&'static str> {
        // One pass, because logs have megabytes and tests are not optimised.
        let pair = |bytes: &[u8], at: usize| usize::from(bytes[at]) << 8 | usize::from(bytes[at + 1]);
        let mut beginning = vec![Vec::new(); 1 << 16];
        for secret in &self.0 {
            beginning[pair(&secret.1, 0)].push(secret);
        }
        let mut found = BTreeSet::new();
        for at in 0..bytes.len().saturating_sub(1) {
            for (name, secret) in &beginning[pair(bytes, at)] {
                found.extend(bytes[at..].starts_with(secret).then_some(*name));
            }
        }
        found
    }
}

/// Returns the bytes of all files in a folder, as they are on the disk.
pub(super) fn files(dir: &Path) -> Vec<u8> {
    let mut all = Vec::new();
    for entry in std::fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let kind = entry.file_type().unwrap();
        if kind.is_dir() {
            all.append(&mut files(&entry.path()));
        } else if kind.is_file() {
            all.append(&mut std::fs::read(entry.path()).unwrap());
        }
    }
    all
}

/// Returns the rows of the conversations, decompressed. `None` if a running node is replacing a
/// file.
pub(super) fn state(home: &Path) -> Option<Vec<u8>> {
    let state = rocksdb::DB::open_for_read_only(&rocksdb::Options::default(), home.join("data/state"), false).ok()?;
    let rows = state.iterator(rocksdb::IteratorMode::Start).collect::<Result<Vec<_>, _>>().ok()?;
    Some(rows.iter().flat_map(|(key, value)| [&key[..], &value[..]]).collect::<Vec<_>>().concat())
}

/// Returns the values of the directory. In the file, a long one may be split over pages.
pub(super) fn directory(home: &Path) -> Vec<u8> {
    let copy = tempfile::tempdir().unwrap();
    rove_tests::files::copy(&home.join("data/directory"), copy.path());
    let is_database = |path: &std::path::PathBuf| std::fs::read(path).is_ok_and(|bytes| bytes.starts_with(b"SQLite"));
    let paths: Vec<_> = std::fs::read_dir(copy.path()).unwrap().map(|entry| entry.unwrap().path()).collect();
    let mut all = Vec::new();
    for path in paths.into_iter().filter(is_database) {
        let database = rusqlite::Connection::open(path).unwrap();
        let mut tables = database.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'").unwrap();
        for table in tables.query_map([], |row| row.get::<_, String>(0)).unwrap() {
            let mut select = database.prepare(&format!("SELECT * FROM \"{}\"", table.unwrap())).unwrap();
            let columns = select.column_count();
            let mut rows = select.query([]).unwrap();
            while let Some(row) = rows.next().unwrap() {
                for column in 0..columns {
                    if let ValueRef::Text(value) | ValueRef::Blob(value) = row.get_ref_unwrap(column) {
                        all.extend_from_slice(value);
                    }
                }
            }
        }
    }
    all
}

struct Entries;

impl raft_engine::MessageExt for Entries {
    type Entry = LogEntry;

    fn index(entry: &LogEntry) -> u64 {
        entry.index
    }
}

/// Returns the entries of all Raft logs of a stopped node, decompressed.
pub(crate) fn raft_log(home: &Path) -> Vec<u8> {
    // Opening a log changes it.
    let copy = tempfile::tempdir().unwrap();
    rove_tests::files::copy(&home.join("data/raft"), copy.path());
    let config = raft_engine::Config { dir: copy.path().display().to_string(), ..raft_engine::Config::default() };
    let engine = raft_engine::Engine::open(config).unwrap();
    let mut all = Vec::new();
    for log in engine.raft_groups() {
        for index in engine.first_index(log).unwrap_or(1)..=engine.last_index(log).unwrap_or(0) {
            all.extend_from_slice(&engine.get_entry::<Entries>(log, index).unwrap().unwrap().data);
        }
    }
    all
}

#[test]
fn a_secret_is_found_in_each_encoding_and_at_each_offset() {
    let mut secrets = Secrets::default();
    let key = std::array::from_fn::<u8, 32, _>(|at| (at * 37 % 256).try_into().unwrap());
    secrets.add("key", &key);
    for before in 0..3 {
        let value = [&vec![9; before][..], &key, &[9]].concat();
        let bytes = bytes::Bytes::from(value.clone());
        let json = serde_json::to_string(&value).unwrap();
        let texts =
            [format!("{value:?}"), format!("{bytes:?}"), format!("{bytes:x}"), json, URL_SAFE_NO_PAD.encode(&value)];
        assert!(texts.iter().all(|text| secrets.found_in(text.as_bytes()) == secrets.names()), "{texts:?}");
    }
    assert!(secrets.found_in(&key[..20]).is_empty());
}

//! Runs `rove-bench` with the server that was built with it.

#![allow(clippy::unwrap_used, reason = "a failed test must panic")]

use std::path::Path;
use std::process::Command;

use serde_json::Value;

/// Runs `rove-bench` with arguments that are separated by one space. Returns its report.
///
/// # Panics
/// If `rove-bench` fails, or leaves files behind.
pub(crate) fn report(load: &str) -> Value {
    report_with(load, &[])
}

/// Like [`report`], with more arguments, which may contain spaces.
pub(crate) fn report_with(load: &str, more: &[&str]) -> Value {
    let bench = Path::new(env!("CARGO_BIN_EXE_rove-bench"));
    let server = bench.with_file_name("rove-server");
    assert!(server.exists(), "{} is not built: run `cargo build --workspace` first", server.display());
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let json = dir.path().join("report.json");
    std::fs::create_dir(&data).unwrap();
    let place = [Path::new("--dir"), &data, Path::new("--json"), &json];
    let ended = Command::new(bench).args(load.split(' ')).args(more).args(place).output().unwrap();
    assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    assert_eq!(std::fs::read_dir(&data).unwrap().count(), 0, "no files are left");
    serde_json::from_slice(&std::fs::read(json).unwrap()).unwrap()
}

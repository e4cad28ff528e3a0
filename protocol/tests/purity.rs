//! Checks that the cores stay free of I/O, clocks, threads and randomness: by their dependencies,
//! and by clippy's list of forbidden methods.
#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "the tests may panic, and read files")]

use std::path::{Path, PathBuf};

const CORES: [&str; 5] = ["protocol", "protocol/text", "server/core", "client-lib/core", "client-lib/mls/api"];
/// Crates that no core may depend on, not even in its tests: I/O, time, threads, randomness.
const IMPURE: [&str; 15] = [
    "tokio",
    "futures",
    "quinn",
    "rustls",
    "rocksdb",
    "raft-engine",
    "rusqlite",
    "rand",
    "getrandom",
    "socket2",
    "chrono",
    "reqwest",
    "hpke",
    "openmls",
    "openmls_rust_crypto",
];

fn root() -> PathBuf {
    // Read at run time: clones may share a build directory, so the path at compile time may be
    // another clone's.
    Path::new(&std::env::var_os("CARGO_MANIFEST_DIR").unwrap()).parent().unwrap().to_owned()
}

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

#[test]
fn every_core_forbids_the_same_methods() {
    let bans = read("protocol/clippy.toml");
    assert!(bans.contains("std::time::Instant::now"));
    for core in CORES {
        assert_eq!(read(&format!("{core}/clippy.toml")), bans, "{core}");
    }
}

#[test]
fn no_core_depends_on_an_impure_crate() {
    for core in CORES {
        let manifest: toml::Table = read(&format!("{core}/Cargo.toml")).parse().unwrap();
        for section in ["dependencies", "dev-dependencies"] {
            for name in manifest.get(section).and_then(toml::Value::as_table).into_iter().flat_map(toml::Table::keys) {
                assert!(!IMPURE.contains(&name.as_str()), "{core} must not have {name} in its {section}");
            }
        }
    }
}

#[test]
fn every_core_uses_the_lints_of_the_workspace() {
    for core in CORES {
        let manifest: toml::Table = read(&format!("{core}/Cargo.toml")).parse().unwrap();
        assert_eq!(manifest["lints"]["workspace"], toml::Value::Boolean(true), "{core}");
    }
}

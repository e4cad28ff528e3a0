//! Reports tests that were skipped.
//!
//! A test that returns early counts as passed, and test runners do not show the output of passed
//! tests. So `scripts/test.sh` names a file in the environment, and prints its content at the end.

use std::fs::File;
use std::io::{self, Write as _};

/// The environment variable with the path of the file.
const VARIABLE: &str = "ROVE_SKIPPED";

/// Reports that `test`, or a part of it, was skipped, and why.
///
/// # Panics
/// If the file cannot be written. Otherwise the report would be lost.
pub fn skipped(test: &str, why: &str) {
    let line = format!("skipped  {test}: {why}\n");
    let Some(path) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) else {
        // `cargo test` captures the output of `eprint!`, but not this.
        let _ = io::stderr().write_all(line.as_bytes());
        return;
    };
    // One write for the whole line, because tests run in parallel.
    let written =
        File::options().create(true).append(true).open(&path).and_then(|mut file| file.write_all(line.as_bytes()));
    written.unwrap_or_else(|error| panic!("{VARIABLE} = {}: {error}", path.display()));
}

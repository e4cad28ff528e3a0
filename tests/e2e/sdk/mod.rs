//! Tests of the packages for other languages, installed and used like in an app. `scripts/sdk.sh
//! debug` creates the packages, and `tests/sdk/build.sh` compiles the programs that use them.
//! `scripts/test.sh` runs both first.

#![allow(clippy::expect_used, clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

mod android;
mod ios;
mod kotlin;
mod python;
mod swift;
mod users;

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rove_tests::skipped;

/// Returns the directory with the packages. If there is none, returns `None` and reports the test
/// as skipped.
fn packages(test: &str) -> Option<PathBuf> {
    let program = std::env::current_exe().expect("a running test has a path");
    // target/debug/deps/e2e-0123 → target/sdk-debug
    let packages = program.ancestors().nth(3).expect("test programs are in target/debug/deps").join("sdk-debug");
    if !packages.is_dir() {
        skipped(test, "the packages were not built; run scripts/sdk.sh debug");
        return None;
    }
    Some(packages)
}

/// Returns the directory with the compiled programs of a language.
///
/// # Panics
/// If they are missing, or were compiled from other sources.
fn compiled(packages: &Path, language: &str) -> PathBuf {
    let target = packages.parent().expect("the packages are in the target directory");
    let mut check = Command::new(rove_tests::folder().join("sdk/build.sh"));
    assert!(
        check.args(["--check", language]).arg(target).status().expect("bash runs").success(),
        "the programs for {language} are missing or stale; run `tests/sdk/build.sh`, or `scripts/test.sh sdk::`"
    );
    target.join(format!("{language}-tests"))
}

/// Returns the first file in a directory whose name ends with `end`.
fn file(directory: &Path, end: &str) -> PathBuf {
    let mut files = directory.read_dir().expect("a directory").map(|entry| entry.expect("an entry").path());
    files
        .find(|path| path.to_string_lossy().ends_with(end))
        .unwrap_or_else(|| panic!("no *{end} in {}", directory.display()))
}

/// Returns the fenced blocks of a language in a page of `docs/sdk/`.
fn blocks(page: &str, language: &str) -> Vec<String> {
    let path = rove_tests::folder().join("../docs/sdk").join(page);
    let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let mut blocks = Vec::new();
    let mut block = None::<String>;
    for line in text.lines() {
        match &mut block {
            Some(_) if line.starts_with("```") => blocks.extend(block.take()),
            Some(block) => block.extend([line, "\n"]),
            None if line.strip_prefix("```") == Some(language) => block = Some(String::new()),
            None => {}
        }
    }
    assert!(!blocks.is_empty(), "{page} has no block of {language}");
    blocks
}

/// A program of a test. Dropping it kills the process.
struct Program(Child);

impl Program {
    /// Starts a program and captures its output.
    fn start(command: &mut Command) -> Self {
        Self(command.stdout(Stdio::piped()).spawn().expect("the program starts"))
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

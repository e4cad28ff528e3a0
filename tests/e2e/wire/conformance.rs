//! Compares `spec/conformance.md` and `tests/security.txt` with the tests of all test programs.
//! They list the tests that prove each requirement, and each protection.

#![allow(clippy::expect_used, clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::SystemTime;

const INTEROP: &str = "tests/mls-interop/interop.rs";

/// Lists the tests of all test programs beside this one. The keys are the main files, such as
/// `tests/e2e/main.rs`. If there are several builds of a program, the newest one counts.
fn tests() -> BTreeMap<String, BTreeSet<String>> {
    let this = std::env::current_exe().unwrap();
    let mut programs: BTreeMap<String, Vec<(SystemTime, PathBuf)>> = BTreeMap::new();
    for entry in std::fs::read_dir(this.parent().unwrap()).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "d")
            && let Ok(program) = std::fs::metadata(path.with_extension(""))
            && let Some(source) = source(&path)
        {
            programs.entry(source).or_default().push((program.modified().unwrap(), path.with_extension("")));
        }
    }
    let newest = |mut programs: Vec<(SystemTime, PathBuf)>| {
        programs.sort();
        programs.into_iter().rev().find_map(|(_, program)| list(&program))
    };
    let built = programs.into_iter().filter_map(|(source, programs)| Some((source, newest(programs)?)));
    built.chain([(INTEROP.to_owned(), declared(INTEROP))]).collect()
}

/// Returns the tests in a source file.
fn declared(source: &str) -> BTreeSet<String> {
    let text = std::fs::read_to_string(rove_tests::folder().join("..").join(source)).unwrap();
    text.split("\n#[test]\nfn ").skip(1).map(|rest| rest.split_once('(').unwrap().0.to_owned()).collect()
}

/// Returns the main file of a program of this workspace: the first one in the compiler's list of
/// dependencies.
fn source(dependencies: &Path) -> Option<String> {
    let text = std::fs::read_to_string(dependencies).ok()?;
    let source = text.lines().next()?.split_once(": ")?.1.split(' ').next()?;
    rove_tests::folder().join("..").join(source).exists().then(|| source.to_owned())
}

/// Returns the tests of a program, or `None` if it is not a test program. Other programs of this
/// workspace reject the option.
fn list(program: &Path) -> Option<BTreeSet<String>> {
    let output = Command::new(program).args(["--list", "--format", "terse"]).stderr(Stdio::null()).output().ok()?;
    if !output.status.success() {
        return None;
    }
    let text = String::from_utf8(output.stdout).ok()?;
    let names = text.lines().filter_map(|line| line.strip_suffix(": test")?.rsplit("::").next());
    Some(names.map(str::to_owned).collect())
}

/// Returns the requirement and the tests of each row in the conformance list. A row has the id, the
/// bound party, the checks from outside, and the Rust tests or `none`.
fn proofs() -> BTreeMap<String, Vec<String>> {
    let list = std::fs::read_to_string(rove_tests::folder().join("../spec/conformance.md")).unwrap();
    let rows = list.lines().filter_map(|line| line.strip_prefix("| ROVE-")?.strip_suffix(" |"));
    rows.map(|row| {
        let cells: Vec<&str> = row.split(" | ").collect();
        assert_eq!(cells.len(), 4, "ROVE-{row}");
        let id = cells[0];
        let tests = cells[3];
        let names: Vec<_> = tests.split('`').skip(1).step_by(2).map(str::to_owned).collect();
        assert!(tests == "none" || !names.is_empty(), "ROVE-{id}: {tests}");
        (id.to_owned(), names)
    })
    .collect()
}

/// Returns the requirement in the name of a test: `3.2-1` for
/// `rove_3_2_1_nothing_comes_before_hello`.
fn requirement(name: &str) -> Option<String> {
    let mut numbers = name.strip_prefix("rove_")?.split('_').map_while(|part| part.parse::<u32>().ok());
    Some(format!("{}.{}-{}", numbers.next()?, numbers.next()?, numbers.next()?))
}

/// Fails if there are errors, and prints all of them.
fn none(wrong: impl Iterator<Item = String>) {
    let wrong: Vec<String> = wrong.collect();
    assert!(wrong.is_empty(), "{}\n(`cargo build --workspace --tests` builds all test programs)", wrong.join("\n"));
}

#[test]
fn every_test_in_the_conformance_list_exists() {
    let tests: BTreeSet<String> = tests().into_values().flatten().collect();
    let named = proofs().into_iter().flat_map(|(id, names)| names.into_iter().map(move |name| (id.clone(), name)));
    let missing = named.filter(|(_, name)| !tests.contains(name));
    none(
        missing.map(|(id, name)| format!("spec/conformance.md lists {name} for ROVE-{id}, but there is no such test")),
    );
}

#[test]
fn each_security_promise_has_a_test_or_a_reason() {
    let list = std::fs::read_to_string(rove_tests::folder().join("security.txt")).unwrap();
    let tests: BTreeSet<String> = tests().into_values().flatten().collect();
    let mut promises: Vec<(&str, Vec<&str>)> = Vec::new();
    for line in list.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.strip_prefix("    ") {
            Some(proof) => promises.last_mut().expect("a promise before its proof").1.push(proof),
            None => promises.push((line, Vec::new())),
        }
    }
    assert!(promises.len() > 30, "{promises:?}");
    let is_valid = |proof: &str| proof.starts_with("none: ") || proof.starts_with("not yet: ") || tests.contains(proof);
    promises.retain(|(_, proofs)| proofs.is_empty() || !proofs.iter().copied().all(is_valid));
    none(promises.iter().map(|(what, proofs)| format!("tests/security.txt: {what} A test is missing: {proofs:?}")));
}

#[test]
fn every_test_that_is_named_after_a_requirement_is_listed_there() {
    let proofs = proofs();
    let named = tests().into_values().flatten().filter_map(|name| Some((requirement(&name)?, name)));
    let unlisted = named.filter(|(id, name)| !proofs.get(id).is_some_and(|names| names.contains(name)));
    none(unlisted.map(|(id, name)| format!("spec/conformance.md does not list {name} for ROVE-{id}")));
}

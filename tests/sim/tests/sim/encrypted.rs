//! Simulates encrypted conversations. *Readable* and *closed* must hold, and every planted bug must
//! be found.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may panic")]

use rove_sim::actions::hash;
use rove_sim::encrypted::{Batch, Bug, Case, Faults, Options, actions, run};

/// Runs of the first batch with all faults.
const RUNS: u64 = 30;

/// Runs with all faults in `make test-all`, including that batch.
const ALL_RUNS: u64 = 80;

fn batch_of(seeds: impl Iterator<Item = u64>) -> Batch {
    let mut batch = Batch::default();
    for seed in seeds {
        batch.add(run(Options::new(seed)));
    }
    batch
}

#[test]
fn a_batch_is_readable_and_closed_under_every_fault() {
    let mut batch = batch_of(1..=RUNS);
    // Every change of a client changes the runs, and a rare case may then need more seeds.
    while batch.runs < ALL_RUNS && batch.failed.is_empty() && !batch.problems(Faults::all()).is_empty() {
        batch.add(run(Options::new(batch.runs + 1)));
    }
    assert_eq!(batch.problems(Faults::all()), Vec::<String>::new());
    let opened = batch.cases.of(Case::Opened);
    let excused = batch.cases.of(Case::Excused);
    assert!(opened > 50 * batch.runs && excused < opened / 20, "{opened} posts opened, {excused} excused");
}

#[test]
fn more_seeds_are_readable_and_closed() {
    assert_eq!(batch_of(RUNS + 1..=ALL_RUNS).problems(Faults::NONE), Vec::<String>::new());
}

#[test]
fn a_seed_repeats_although_mls_is_random() {
    let first = run(Options::new(7));
    let second = run(Options::new(7));
    assert_eq!(first.journal, second.journal);
    assert_ne!(first.journal, run(Options::new(8)).journal);
}

#[test]
fn the_hash_of_actions_repeats_although_mls_is_random() {
    let of = |seed| hash(&actions(Options::new(seed)));
    let first = of(7);
    assert_eq!(first, of(7));
    assert_ne!(first, of(8));
}

/// Asserts that one of the first seeds violates `invariant` with the bug, and none without it.
fn assert_found(bug: Bug, invariant: &str, faults: &str) {
    let faults = Faults::parse(faults).unwrap();
    let mut reports = (1..=100).map(|seed| run(Options { faults, bug: Some(bug), ..Options::new(seed) }));
    let failed = reports.find(|report| !report.violations.is_empty()).expect("no seed finds the bug");
    assert_eq!(failed.violations[0].invariant, invariant, "{}", failed.describe());
    assert_eq!(run(Options { bug: None, ..failed.options }).violations, []);
}

macro_rules! is_found {
    ($($name:ident: $bug:ident, $invariant:literal, $faults:literal;)*) => {
        $(#[test]
        fn $name() {
            assert_found(Bug::$bug, $invariant, $faults);
        })*

        #[test]
        fn every_bug_has_its_test() {
            assert_eq!(Bug::ALL, [$(Bug::$bug),*]);
        }
    };
}

// The faults are those that the bug needs.
is_found! {
    an_epoch_that_outruns_its_readers_is_found: EndlessEpoch, "readable", "expiry,offline";
    a_lifetime_by_the_clock_of_a_late_reader_is_found: PackageLifetime, "readable", "offline,time-passes,members,new-device";
    a_package_that_is_deleted_before_its_welcome_is_found: PackagesDeleted, "readable", "offline,time-passes,members";
    a_commit_that_a_block_keeps_hidden_is_found: HiddenCommits, "readable", "block";
    commits_that_use_up_a_request_are_found: CommitsUseRequest, "readable", "request,new-device,time-passes";
    a_return_without_a_new_welcome_is_found: WelcomeIgnored, "readable", "members";
    a_hostile_tree_that_no_sender_corrects_is_found: TreeTrusted, "readable", "omitting-commit,offline";
    an_invalid_commit_without_a_restart_is_found: NoRestart, "readable", "invalid-commit";
    a_victim_that_does_not_restart_is_found: FailureIgnored, "readable", "selective-commit,bad-welcome";
    texts_that_go_with_a_replaced_log_are_found: TextsForgotten, "readable", "restored-cluster";
    used_keys_that_stay_in_the_store_are_found: KeysKept, "closed", "none";
    a_removed_leaf_that_stays_in_the_tree_is_found: LeavesKept, "closed", "new-device,revoked-device";
    a_text_that_reaches_a_node_is_found: TextAttached, "closed", "none";
}

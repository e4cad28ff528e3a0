//! Simulates a dishonest server. All invariants must hold, and every planted bug must be found.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may panic")]

use rove_sim::dishonest::{Batch, Bug, Case, Faults, Options, run};

/// Runs with all lies. A rare lie may need more, up to four times as many.
const RUNS: u64 = 40;

#[test]
fn no_lie_lets_the_server_read_or_forge_without_a_warning() {
    let mut batch = Batch::default();
    while batch.runs < RUNS
        || (batch.runs < 4 * RUNS && batch.failed.is_empty() && !batch.problems(Faults::all()).is_empty())
    {
        batch.add(run(Options::new(batch.runs + 1)));
    }
    assert_eq!(batch.problems(Faults::all()), Vec::<String>::new());
    assert!(batch.cases.of(Case::OpenedAfterLie) > 5 * batch.runs, "{}", batch.cases);
}

#[test]
fn a_seed_of_lies_repeats_although_mls_is_random() {
    let journal = |seed| run(Options::new(seed)).journal;
    let first = journal(7);
    assert_eq!(first, journal(7));
    assert_ne!(first, journal(8));
}

/// Asserts that one of the first seeds violates `invariant` with the bug, and none without it.
fn assert_found(bug: Bug, invariant: &str, lies: &str) {
    let faults = Faults::parse(lies).unwrap();
    let mut reports = (1..=50).map(|seed| run(Options { faults, bug: Some(bug), steps: 12, ..Options::new(seed) }));
    let failed = reports.find(|report| report.violations.iter().any(|violation| violation.invariant == invariant));
    assert_eq!(run(Options { bug: None, ..failed.expect("no seed finds the bug").options }).violations, []);
}

#[test]
fn each_false_handle_misleads_a_device_without_pins() {
    for lie in ["other-spelling", "renamed", "swapped-handles", "erased-account"] {
        assert_found(Bug::HandlesUnpinned, "secret", lie);
    }
}

macro_rules! is_found {
    ($($name:ident: $bug:ident, $invariant:literal, $lies:literal;)*) => {
        $(#[test]
        fn $name() {
            assert_found(Bug::$bug, $invariant, $lies);
        })*

        #[test]
        fn every_bug_has_its_test() {
            assert_eq!(Bug::ALL, [$(Bug::$bug),*]);
        }
    };
}

// The lies are those that the bug needs.
is_found! {
    a_third_reader_of_a_direct_conversation_is_found: ReaderOverlooked, "secret", "own-restart";
    a_reader_with_a_false_identity_is_found: IdentityOverlooked, "secret", "own-restart";
    a_text_that_reaches_the_server_is_found: TextAttached, "secret", "none";
    a_message_under_a_false_name_is_found: AuthorUnchecked, "authentic", "own-restart,sealed-forgery";
    a_forgery_without_a_mark_is_found: MarksIgnored, "authentic", "own-restart,sealed-forgery";
    a_reader_without_a_notice_is_found: NoticesDropped, "warned", "third-reader";
    a_reader_that_no_user_has_accepted_is_found: NeverAsks, "warned", "third-reader";
    a_text_that_outlasts_its_timer_is_found: TextsKept, "timely", "none";
    a_key_that_ages_by_the_clock_of_the_server_is_found: ServerClock, "renewed", "stopped-clock";
    a_device_that_is_safe_because_it_shows_nothing_is_found: NothingOpens, "flows", "none";
    a_namesake_of_a_known_person_is_found: HandlesUnpinned, "secret", "namesake";
    a_post_for_a_removed_device_is_found: RemovalsForgotten, "secret", "kept-device";
    a_cut_without_an_alarm_is_found: HistoryUnchecked, "whole", "cut-message";
}

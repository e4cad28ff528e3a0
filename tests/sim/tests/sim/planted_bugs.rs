//! Tests the checker: it must find each planted bug within a few seeds.
#![allow(clippy::expect_used, reason = "a test may panic")]

use std::fs;
use std::path::Path;

use rove_sim::batch::{describe, run, shrink};
use rove_sim::bugs::Bug;
use rove_sim::faults::Faults;
use rove_sim::options::Options;

/// Asserts that one of the first `most` seeds violates `invariant` with the bug, and that the same
/// seed violates none without it. The seed that found the bug in the last run is tried first.
fn assert_found(bug: Bug, invariant: &str, faults: Faults, most: u64) {
    let hint = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("seed-of-{bug:?}"));
    let last = fs::read_to_string(&hint).ok().and_then(|seed| seed.parse().ok());
    let mut seeds: Vec<u64> = (1..=most).collect();
    seeds.sort_by_key(|&seed| Some(seed) != last);

    let mut reports =
        seeds.into_iter().map(|seed| run(Options { faults, bug: Some(bug), steps: 8_000, ..Options::new(seed) }));
    let failed = reports
        .find(|report| report.violations.iter().any(|one| one.invariant == invariant))
        .expect("no seed finds the bug");
    // Without the file, the next run only takes longer.
    let _ = fs::write(hint, failed.options.seed.to_string());
    let control = run(Options { bug: None, ..failed.options });
    assert!(control.violations.is_empty(), "also without the bug, {}", describe(&control));
}

macro_rules! is_found {
    ($($name:ident: $bug:ident, $invariant:literal, $faults:literal, $most:literal;)*) => {
        $(#[test]
        fn $name() {
            assert_found(Bug::$bug, $invariant, Faults::parse($faults).unwrap(), $most);
        })*

        #[test]
        fn every_bug_has_its_test() {
            assert_eq!(Bug::ALL, [$(Bug::$bug),*]);
        }
    };
}

// The faults are those that the bug needs. With fewer faults, fewer seeds are enough. The
// search ends with the first find, and each limit has room for many.
is_found! {
    an_acknowledgement_before_the_sync_is_found: AckBeforeSync, "acknowledged entries are on a majority", "none", 1;
    a_repeated_post_that_is_appended_again_is_found: DedupSkipped, "I2 posts appear once", "client-cut,link-cut", 20;
    a_seq_that_is_used_twice_is_found: SeqReused, "I6 linearizable reads", "kill", 10;
    commands_that_are_applied_in_another_order_are_found: OrderSwapped, "I8 same index, same state", "none", 10;
    a_stale_linearizable_read_is_found: StaleRead, "I6 linearizable reads", "partition,loss,delay,bridge", 40;
    a_forwarded_command_accepted_in_another_term_is_found: ForwardOfAnotherTerm, "commands are in the log once and in order", "stale-forward,transfer,partition,delay,pause", 300;
    an_acknowledgement_before_the_log_is_found: AckWhenTaken, "I2 posts appear once", "none", 10;
    a_log_that_is_not_reset_after_a_snapshot_is_found: InstallKeepsLog, "sound", "absence,crash-after-reset", 40;
    a_rebuilt_node_with_its_old_replica_id_is_found: RebuiltUnderOldNumber, "sound", "replace", 20;
    a_gate_that_some_partitions_ignore_is_found: GateInOnePartition, "I14 gates hold everywhere", "gate", 80;
    a_restarted_node_that_numbers_from_one_again_is_found: ForwardsFromOne, "commands are in the log once and in order", "kill,power-loss", 200;
    a_node_that_dates_entries_with_its_own_clock_is_found: OwnClock, "I15 events have the right time", "clock", 80;
    a_damaged_state_that_is_served_is_found: LostStateServed, "sound", "lost-state", 40;
    a_confirmation_by_a_stale_replica_is_found: StaleConfirm, "I6 linearizable reads", "partition,loss,delay,bridge,client-cut", 150;
    a_copy_of_a_store_with_a_newer_cursor_is_found: TornCopy, "I2 posts appear once", "restored-store", 20;
    a_cluster_that_one_node_forms_alone_is_found: FormedAlone, "I7 one leader, one log", "none", 10;
    an_old_disk_that_is_used_without_confirmation_is_found: UnconfirmedDisk, "sound", "old-disk,absence,partition,transfer", 80;
    a_late_post_that_passes_a_fence_is_found: FenceNotRaised, "I2 posts appear once", "restored-store", 400;
    a_confirmation_by_a_node_that_knows_nothing_is_found: BlindConfirmation, "sound", "old-disk,absence,partition", 80;
    an_index_that_is_durable_without_its_rows_is_found: IndexBeforeRows, "I8 same index, same state", "partial-flush", 20;
    a_read_under_a_lease_of_a_slow_timer_is_found: LeaseRead, "I6 linearizable reads", "drift,partition", 800;
    a_slow_store_that_silences_its_node_is_found: SlowStoreSilences, "leaders send heartbeats", "slow-store", 20;
    a_time_from_two_short_jumps_in_a_row_is_found: TwoJumpsBelieved, "I15 events have the right time", "clock", 200;
    a_response_before_the_change_is_found: ResponseWhenTaken, "calls return what is true", "none", 20;
    a_read_of_a_device_that_skips_an_event_is_found: ReadSkipsEvent, "calls return what is true", "none", 10;
    an_inbox_that_drops_a_refused_read_is_found: RefusedReadDropped, "I16 lists equal the logs", "side-groups,full-reads", 20;
    an_inbox_that_misses_a_snapshot_is_found: ResetUnnoticed, "I16 lists equal the logs", "side-groups,absence,slow-snapshot,lost-state,partition,pause,one-way", 300;
    an_inbox_that_is_synced_too_early_is_found: SyncedTooEarly, "I16 lists equal the logs", "side-groups,full-reads,client-cut,kill", 80;
    a_list_that_is_synced_before_its_last_message_is_found: SyncedBeforeLastMessage, "a synced list has its last messages", "client-cut", 40;
    an_inbox_cursor_that_passes_a_missing_last_message_is_found: CursorBeforeLastMessage, "I16 lists equal the logs", "side-groups,browsing,client-cut", 40;
    an_unblock_that_returns_before_the_counts_is_found: BlockBeforeCounts, "an unblock returns with its mentions", "side-groups,browsing", 60;
    a_fetched_message_without_its_edit_is_found: FetchedEditsLost, "pages equal the log", "side-groups,browsing", 100;
    an_unchecked_post_of_a_lagging_node_is_found: CheckGateIgnored, "only allowed posts appear", "check,slow-store", 100;
    a_result_after_a_gap_is_found: ResultAfterGap, "same index, same rows", "cut-results,deletions", 20;
    a_chunk_over_the_rows_of_a_newer_result_is_found: ChunkOverNewerRows, "same index, same rows", "undo-spread,deletions", 100;
    an_overlapping_result_that_is_published_in_full_is_found: OverlapPublished, "effects once", "lost-source,cut-results,slow-store", 100;
    a_result_that_is_written_before_its_commit_is_found: ResultBeforeCommit, "sound", "spread,slow-disk,power-loss", 100;
    an_answer_of_a_lagging_replica_is_found: LaggingReplicaAnswers, "honest reads", "deletions,slow-store,partition", 40;
    a_failed_read_that_finds_nothing_is_found: FailedReadIsEmpty, "honest reads", "deletions,no-voters", 20;
    an_answer_that_is_cached_is_found: AnswerCached, "honest reads", "deletions", 40;
    a_report_under_an_older_map_that_counts_is_found: OldReportCounts, "three copies", "undo-spread,bit-rot", 100;
    a_thin_snapshot_on_a_whole_replica_is_found: WholeTakesThinSnapshot, "three copies", "late-reports,absence", 40;
    timeouts_that_ignore_the_delays_are_found: FixedTimeouts, "I17 progress during faults", "lasting,distance", 80;
    a_log_that_hangs_unnoticed_is_found: LogNotWatched, "I17 progress during faults", "lasting", 80;
    a_leader_that_stays_behind_a_broken_link_is_found: LinksNotReported, "I17 progress during faults", "lasting", 80;
    timeouts_that_ignore_a_needed_disk_are_found: OtherDisksIgnored, "I17 progress during faults", "lasting,needed-disk", 40;
}

#[test]
fn a_failure_shrinks_to_fewer_faults_and_the_same_invariant() {
    let options = Options { bug: Some(Bug::OrderSwapped), ..Options::new(1) };
    let failed = run(options);
    let smallest = shrink(&failed);
    assert_eq!(smallest.violations[0].invariant, failed.violations[0].invariant);
    assert_eq!(smallest.options.faults, Faults::NONE, "it needs no fault");
    assert!(smallest.options.steps < options.steps);
}

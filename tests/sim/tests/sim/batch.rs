//! Simulates clusters under all faults. Every invariant must hold.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use rove_sim::actions::hash;
use rove_sim::batch::{Batch, actions, run};
use rove_sim::faults::{Fault, Faults};
use rove_sim::journal::{CallEnd, Record, Way};
use rove_sim::options::{CHECK_EVERY, DEFAULT_STEPS, Options, SPREAD_EVERY, WITH_SPREAD};
use rove_sim::world::World;

/// Runs with all faults in `make test`, which does not optimise.
const FIRST_RUNS: u64 = 2;

/// The fewest runs of the batch in which each fault must take effect.
const RUNS: u64 = 18;

/// The most seeds that a batch adds for faults that have not taken effect. A fault that takes
/// effect in one of 50 runs is then missed with a chance below 0.1 %.
const MORE_RUNS: u64 = 400;

/// Runs with all faults in `make test-all`, including that batch.
const ALL_RUNS: u64 = 150;

/// Runs with snapshots and few other faults. They take a few seconds, and each fault happens
/// several times.
const SNAPSHOT_RUNS: u64 = 40;

/// Runs in which nodes lose their state, but not their log: a few seconds.
const LOSING_RUNS: u64 = 40;

/// Runs in which nodes are replaced: a few seconds.
const REPLACING_RUNS: u64 = 40;

/// Runs in which nodes join and leave: a few seconds.
const CHANGING_RUNS: u64 = 40;

/// Runs in which accounts are suspended and restored: a few seconds.
const GATE_RUNS: u64 = 40;

/// Runs in which the stores of devices are restored: a few seconds.
const RESTORING_RUNS: u64 = 40;

/// Runs in which the disks of nodes go back in time: a few seconds.
const OLD_DISK_RUNS: u64 = 40;

/// Runs in which the lists of conversations change and inboxes are disturbed: a few seconds.
const INBOX_RUNS: u64 = 40;

/// Runs in which a backend checks the posts: about a second.
const CHECK_RUNS: u64 = 12;

/// Runs in which the history is spread: a few seconds.
const SPREAD_RUNS: u64 = 8;

/// Runs with lasting faults, on a LAN and at a distance: a few seconds each.
const LASTING_RUNS: u64 = 12;

/// Runs these seeds. Every invariant must hold, and each fault of `needed` must take effect.
///
/// Every change of timing changes the runs. So further seeds follow while a fault is missing.
/// `options` gets the seed and the missing faults.
fn checked(seeds: RangeInclusive<u64>, needed: Faults, options: impl Fn(u64, Faults) -> Options) -> Batch {
    let mut batch = Batch::default();
    for seed in *seeds.start()..=seeds.end() + MORE_RUNS {
        let missing = batch.fired.missing(needed).into_iter().fold(Faults::NONE, Faults::with);
        let is_decided = !batch.failed.is_empty() || missing == Faults::NONE;
        if is_decided && !seeds.contains(&seed) {
            break;
        }
        batch.add(run(options(seed, missing)));
    }
    assert_eq!(batch.problems(needed), Vec::<String>::new());
    batch
}

/// Runs the first seeds with these faults. Each of them must take effect.
fn batch_of(faults: Faults, runs: u64, steps: u64) -> Batch {
    checked(1..=runs, faults, |seed, _| Options { faults, steps, ..Options::new(seed) })
}

/// Asserts that the runs had enough posts and elections to test something.
fn assert_busy(batch: &Batch) {
    assert!(batch.acknowledged > 200 * batch.runs, "{} posts in {} runs", batch.acknowledged, batch.runs);
    assert!(batch.elections > 2 * batch.runs, "{} elections in {} runs", batch.elections, batch.runs);
}

#[test]
fn the_first_seeds_hold_every_invariant() {
    assert!(checked(1..=FIRST_RUNS, Faults::NONE, |seed, _| Options::new(seed)).acknowledged > 0);
}

#[test]
fn the_first_spread_seed_holds_every_invariant() {
    checked(1..=1, Faults::NONE.with(Fault::Spread), |seed, _| Options::new(seed * SPREAD_EVERY));
}

#[test]
fn a_batch_of_seeds_holds_every_invariant() {
    // These are too rare for so few runs.
    let needed = WITH_SPREAD
        .into_iter()
        .chain([Fault::Remove, Fault::LostState, Fault::NeededDisk])
        .fold(Faults::all(), Faults::without);
    // A rare fault takes effect much sooner alone. Every third added seed still has all faults,
    // because some of them need others.
    assert_busy(&checked(1..=RUNS, needed, |seed, missing| {
        let faults = if seed > RUNS && seed % 3 != 0 { missing } else { Faults::all() };
        Options { faults, ..Options::new(seed) }
    }));
}

#[test]
fn many_more_seeds_hold_every_invariant() {
    // A needed disk is one of the lasting faults, and can take hundreds of seeds among all others.
    assert_busy(&checked(RUNS + 1..=ALL_RUNS, Faults::all(), |seed, missing| {
        let faults = if seed > ALL_RUNS && seed % 3 != 0 { missing.with(Fault::Lasting) } else { Faults::all() };
        Options { faults, ..Options::new(seed) }
    }));
}

#[test]
fn every_invariant_holds_while_snapshots_are_lost() {
    let faults = "absence,snapshot-cut,crash-before-install,crash-before-reset,crash-after-reset,loss,kill,power-loss,\
                  partition,transfer";
    let batch = batch_of(Faults::parse(faults).unwrap(), SNAPSHOT_RUNS, DEFAULT_STEPS);
    assert!(batch.fired.of(Fault::Absence) > batch.runs, "{} snapshots", batch.fired.of(Fault::Absence));
}

#[test]
fn every_invariant_holds_while_states_are_lost() {
    let faults = "lost-state,newer-entry,absence,snapshot-cut,crash-before-install,crash-before-reset,loss,kill,power-loss-all,\
                  partition,pause,transfer";
    let batch = batch_of(Faults::parse(faults).unwrap(), LOSING_RUNS, DEFAULT_STEPS);
    assert!(batch.fired.of(Fault::LostState) > batch.runs / 5, "{} copies", batch.fired.of(Fault::LostState));
}

#[test]
fn every_invariant_holds_while_nodes_are_replaced() {
    let faults = "replace,snapshot-cut,crash-before-install,loss,delay,kill,partition,pause,transfer";
    let batch = batch_of(Faults::parse(faults).unwrap(), REPLACING_RUNS, DEFAULT_STEPS);
    assert!(batch.fired.of(Fault::Replace) > batch.runs / 4, "{} were replaced", batch.fired.of(Fault::Replace));
}

#[test]
fn every_invariant_holds_while_nodes_are_added_and_removed() {
    let faults = "add,remove,bit-rot,absence,loss,kill,partition,transfer";
    let batch = batch_of(Faults::parse(faults).unwrap(), CHANGING_RUNS, 2 * DEFAULT_STEPS);
    for change in [Fault::Add, Fault::Remove] {
        assert!(batch.fired.of(change) > batch.runs / 8, "{}: {} times", change.name(), batch.fired.of(change));
    }
}

#[test]
fn every_invariant_holds_while_stores_of_devices_are_restored() {
    let faults = "restored-store,client-cut,loss,delay,kill,partition,pause,slow-store,transfer";
    let batch = batch_of(Faults::parse(faults).unwrap(), RESTORING_RUNS, DEFAULT_STEPS);
    let restored = batch.fired.of(Fault::RestoredStore);
    assert!(restored > batch.runs, "{restored} stores were restored");
}

#[test]
fn no_post_is_lost_when_one_disk_at_a_time_goes_back() {
    let faults = "old-disk,absence,kill,power-loss-all,loss,partition,pause,transfer,add,remove";
    let batch = batch_of(Faults::parse(faults).unwrap(), OLD_DISK_RUNS, DEFAULT_STEPS);
    assert!(batch.fired.of(Fault::OldDisk) > batch.runs / 4, "{} old disks", batch.fired.of(Fault::OldDisk));
}

#[test]
fn gates_hold_in_every_partition_while_leaders_nodes_and_members_change() {
    let faults = "gate,add,remove,replace,absence,kill,power-loss-all,partition,pause,transfer,link-cut";
    let batch = batch_of(Faults::parse(faults).unwrap(), GATE_RUNS, 2 * DEFAULT_STEPS);
    assert!(batch.fired.of(Fault::Gate) > batch.runs, "{} gates", batch.fired.of(Fault::Gate));
}

#[test]
fn a_post_has_one_outcome_although_its_repeats_get_other_verdicts() {
    let faults = Faults::parse("check,client-cut,link-cut,kill,partition,slow-store,transfer,restored-store").unwrap();
    let batch = checked(1..=CHECK_RUNS, faults, |seed, _| Options { faults, ..Options::new(seed * CHECK_EVERY) });
    assert!(batch.fired.of(Fault::Check) > 10 * batch.runs, "{} refusals", batch.fired.of(Fault::Check));
}

#[test]
fn every_invariant_holds_while_replicas_thin_and_fill() {
    let needed = WITH_SPREAD.into_iter().fold(Faults::NONE, Faults::with);
    let others = Faults::parse("add,remove,replace,absence,loss,kill,power-loss-all,slow-store,browsing").unwrap();
    let faults = others.iter().fold(needed, Faults::with);
    checked(1..=SPREAD_RUNS, needed, |seed, _| Options { faults, ..Options::new(seed * SPREAD_EVERY) });
}

#[test]
fn a_healthy_majority_serves_during_lasting_faults() {
    for faults in ["lasting,kill,bridge", "lasting,distance,pause"] {
        batch_of(Faults::parse(faults).unwrap(), LASTING_RUNS, DEFAULT_STEPS / 4);
    }
}

#[test]
fn all_nodes_serve_if_every_majority_needs_a_slow_disk() {
    batch_of(Faults::parse("lasting,needed-disk").unwrap(), LASTING_RUNS, DEFAULT_STEPS / 12);
}

#[test]
fn lists_equal_the_logs_after_refused_reads_and_lagging_nodes() {
    let faults = "side-groups,browsing,full-reads,absence,slow-store,partition,client-cut,kill,restored-store";
    let batch = batch_of(Faults::parse(faults).unwrap(), INBOX_RUNS, DEFAULT_STEPS);
    for fault in [Fault::SideGroups, Fault::FullReads] {
        assert!(batch.fired.of(fault) > 5 * batch.runs, "{}: {} times", fault.name(), batch.fired.of(fault));
    }
}

#[test]
fn calls_end_in_every_way_that_the_checker_examines() {
    let mut missing = BTreeSet::from([
        "cancelled",
        "created",
        "dropped",
        "events",
        "killed",
        "older page",
        "jump",
        "feed",
        "list",
        "unblock",
        "late look-up",
        "mention",
        "readers",
        "removal",
        "reply",
    ]);
    for seed in 1..=ALL_RUNS {
        for stamped in World::new(Options::new(seed)).keeping_journal().run().1.unwrap().records {
            let Record::CallEnded { end, .. } = stamped.record else { continue };
            missing.remove(match end {
                CallEnd::Queued { named: Some(_), mentions, .. } if mentions.is_empty() => "late look-up",
                CallEnd::Queued { named: Some(_), .. } => "mention",
                CallEnd::Queued { reply_to: Some(_), mentions, .. } if !mentions.is_empty() => "reply",
                CallEnd::Events { events, .. } if !events.is_empty() => "events",
                CallEnd::Texts { readers, .. } if !readers.is_empty() => "readers",
                CallEnd::MemberChanged { inside: false, .. } => "removal",
                CallEnd::Shown(shown) if shown.is_fetched && !shown.messages.is_empty() => match shown.way {
                    Way::Older => "older page",
                    Way::Jump => "jump",
                    Way::Feed => "feed",
                },
                CallEnd::Watched { .. } => "list",
                CallEnd::Unblocked { groups, .. } if groups.iter().any(|one| !one.shown.is_empty()) => "unblock",
                CallEnd::Cancelled { .. } => "cancelled",
                CallEnd::Created(_) => "created",
                CallEnd::Dropped => "dropped",
                CallEnd::Killed => "killed",
                _ => continue,
            });
        }
        if missing.is_empty() {
            return;
        }
    }
    panic!("no call has ended with {missing:?}");
}

#[test]
fn the_same_options_give_the_same_run() {
    let first = run(Options::new(3));
    let again = run(Options::new(3));
    assert_eq!((first.trace, first.events, first.virtual_us), (again.trace, again.events, again.virtual_us));
    assert_eq!(first.fired, again.fired);
    assert_ne!(first.trace, run(Options::new(4)).trace);
}

#[test]
fn the_same_seed_gives_the_same_hash_of_actions() {
    let of = |seed| hash(&actions(Options { steps: 2_000, ..Options::new(seed) }));
    let first = of(3);
    assert_eq!(first, of(3));
    assert_ne!(first, of(4));
}

#[test]
fn a_journal_can_be_saved_loaded_and_checked() {
    let options = Options::new(5);
    let (report, journal) = World::new(options).keeping_journal().run();
    assert_eq!(report.trace, run(options).trace);
    let written = serde_json::to_string(&journal.unwrap()).unwrap();
    let read: rove_sim::journal::Journal = serde_json::from_str(&written).unwrap();
    assert_eq!(rove_sim::checker::check(&read), report.violations);
    assert!(read.records.len() > 1_000);
}

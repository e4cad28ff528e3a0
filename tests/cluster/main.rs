//! Tests with three real nodes, real clients and real faults.
//!
//! - [`nodes`] starts, stops and kills the processes. [`mesh`] is the network between them.
//! - [`client`]s post and read through any node. Each of them uses one session after the other.
//! - [`recorder`] records what the clients do. The checker of the simulation (`rove_sim::checker`)
//!   examines this journal.
//! - [`watch`] reads the state of the replicas from the metrics of each node.
//! - [`arena`] connects these parts: it starts a cluster with its clients, and checks the result.
//! - [`faults`] has the faults. [`run`] injects one and prints the table of results.
//! - [`handover`] is a separate test with the complete client library.
//!
//! `make test` injects a few faults for some seconds each. `make faults` injects all of them, for
//! longer.

#![allow(
    clippy::expect_used,
    clippy::print_stderr,
    reason = "a test fails if something that it needs is missing, and the long run prints its progress"
)]

mod arena;
mod client;
mod faults;
mod handover;
mod mesh;
mod nodes;
mod recorder;
mod run;
mod watch;

use std::time::Duration;

use arena::Options;
use faults::{ALL, Fault, Fired};
use run::{Row, table};

/// How long a short test injects its fault: once or twice.
const SHORT: Duration = Duration::from_secs(4);

/// Injects a fault for a short time. It must take effect, and no invariant may be violated.
async fn short(id: &str) {
    let fault = faults::named(id).expect("a known fault");
    let row = run::one(fault, Options::default(), SHORT).await;
    if let Fired::Skipped(why) = &row.fired {
        rove_tests::skipped(&format!("{id}, {}", row.fault.what), why);
        return;
    }
    assert!(row.wrong().is_empty(), "\n{}", table(&[row]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn posts_survive_the_death_of_their_leader() {
    short("F1").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn posts_survive_the_death_of_all_nodes() {
    short("F3").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn posts_survive_the_death_of_nodes_with_many_threads() {
    short("F34").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn posts_survive_a_power_failure_of_all_nodes() {
    short("F11").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_network_partition_does_not_split_conversations() {
    short("F22").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_cannot_sync_its_log_stops() {
    short("F13").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_state_is_replaced_by_copies_of_the_other_nodes() {
    short("F15").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_directory_does_not_delay_conversations() {
    short("F19").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_killed_during_a_snapshot_still_catches_up() {
    short("F32").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_is_rebuilt_although_leaders_are_killed() {
    short("F30").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_panics_between_two_steps_loses_nothing() {
    short("F8").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_with_a_wrong_clock_loses_no_message() {
    short("F38").await;
}

/// Returns the number in an environment variable, or `otherwise` if it is not set.
fn setting(name: &str, otherwise: u64) -> u64 {
    match std::env::var(name) {
        Ok(text) if !text.is_empty() => text.parse().unwrap_or_else(|_| panic!("{name} = {text:?} is not a number")),
        _ => otherwise,
    }
}

fn chosen() -> Vec<Fault> {
    let text = std::env::var("FAULTS").unwrap_or_default();
    let names: Vec<&str> = text.split(',').map(str::trim).filter(|name| !name.is_empty()).collect();
    if names.is_empty() || names == ["all"] {
        return ALL.to_vec();
    }
    let known = || ALL.iter().map(|fault| fault.id).collect::<Vec<_>>().join(", ");
    names
        .iter()
        .map(|name| faults::named(name).unwrap_or_else(|| panic!("unknown fault {name}; the faults are {}", known())))
        .collect()
}

/// The long run, `make faults`: `FAULTS_SECONDS` are divided among `FAULTS`, with `SEED`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "runs for FAULTS_SECONDS: use `make faults`"]
async fn every_fault_in_turn() {
    let seconds = setting("FAULTS_SECONDS", 600);
    let seed = setting("SEED", 1);
    let faults = chosen();
    let weights: u32 = faults.iter().map(|fault| fault.weight).sum();
    let mut rows: Vec<Row> = Vec::new();
    for (number, fault) in (1..).zip(&faults) {
        let time = Duration::from_secs(seconds) * fault.weight / weights.max(1);
        eprintln!("[{number}/{}] {}: {}, {} s", faults.len(), fault.id, fault.what, time.as_secs());
        let row = run::one(*fault, Options { seed, ..Options::default() }, time).await;
        for wrong in row.wrong() {
            eprintln!("    {}: {wrong}", fault.id);
        }
        rows.push(row);
    }
    eprintln!("\n{}", table(&rows));
    let wrong: usize = rows.iter().map(|row| row.wrong().len()).sum();
    assert_eq!(wrong, 0, "repeat it with SEED={seed}");
    // Only checked here: the short tests share the machine with other tests.
    let late = rows.iter().any(|row| row.kills().is_some_and(|kills| kills.too_late()));
    assert!(!late, "posts were accepted too late after more than 1 % of the kills of a leader");
}

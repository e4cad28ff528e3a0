//! Attacks on a server from one network, while ten people use it from another.
//!
//! - [`Network`] gives the attacker a network of its own. [`attacks`] has the attacks.
//! - [`people`] log in and chat, and measure how long that takes.
//! - [`run`] connects these parts, and prints the table of results.
//!
//! `make test` runs some attacks for a short time. `make abuse` runs all of them, for longer.

#![allow(
    clippy::expect_used,
    clippy::large_futures,
    clippy::print_stderr,
    reason = "a test fails if something that it needs is missing, and the long run prints its progress"
)]

mod attacks;
mod people;
mod run;
mod tls;

use std::time::Duration;

use attacks::Attack;
use rove_tests::network::Network;
use run::{Arena, table};

/// Runs these attacks in turn. Each must fail to harm the people.
async fn people_are_unharmed(network: &Network, attacks: &[Attack], members: usize, time: Duration) {
    let arena = Arena::start(network, members).await;
    let quiet = arena.quiet(time).await;
    let mut rows = vec![quiet];
    for attack in attacks {
        eprintln!("{}", attack.names().1);
        rows.push(arena.attacked(*attack, time).await);
    }
    eprintln!("\n{}", table(&rows));
    let wrong: Vec<String> = rows.iter().flat_map(run::Row::wrong).collect();
    assert!(wrong.is_empty(), "\n{}\n{}", table(&rows), wrong.join("\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_chat_undisturbed_while_others_abuse_the_server() {
    let attacks = [Attack::Bodies, Attack::Idle, Attack::Strangers];
    match Network::create() {
        Ok(network) => people_are_unharmed(&network, &attacks, 4, Duration::from_secs(2)).await,
        Err(why) => rove_tests::skipped("attacks from another network", &why),
    }
}

/// The long run, `make abuse`: each of `ATTACKS` for `ATTACK_SECONDS`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "runs for minutes: use `make abuse`"]
async fn every_attack_in_turn() {
    let text = |name| std::env::var(name).unwrap_or_default();
    let chosen = text("ATTACKS");
    let is_chosen = |attack: &Attack| chosen.is_empty() || chosen.split(',').any(|name| name == attack.names().0);
    let attacks: Vec<Attack> = Attack::ALL.into_iter().filter(is_chosen).collect();
    assert!(!attacks.is_empty(), "no attack in {chosen:?}; they are {:?}", Attack::ALL.map(|attack| attack.names().0));
    let seconds = text("ATTACK_SECONDS").parse().unwrap_or(10);
    let network = Network::create().expect("the attacker needs a network of its own");
    people_are_unharmed(&network, &attacks, 400, Duration::from_secs(seconds)).await;
}

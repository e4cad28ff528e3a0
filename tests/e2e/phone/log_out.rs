//! Logouts without a network.

use std::sync::Arc;
use std::time::Duration;

use rove_client::ids::DeviceId;
use rove_client::{Client, Error, Options, Phone, StoreLocation};
use rove_tests::people::PASSWORD;
use rove_tests::{TIMEOUT, until};

use super::{KeyChain, World, client, phone};

/// Logs Alice out while the server does not answer. Returns another client of hers, and the device
/// that has logged out.
async fn log_out_offline(world: &World, phone: &Phone) -> (Client, DeviceId) {
    let options = Options::new(StoreLocation::Memory);
    let laptop = Client::log_in(&world.server.address(), "alice", PASSWORD, options).await.unwrap();
    // A stopped server would read the request later.
    world.relay.set(rove_kit::relay::Rule::CUT);
    world.relay.budget.allow(0);
    let device = client(phone).await.device();
    assert!(!phone.log_out().await.unwrap());
    assert!(phone.client().await.unwrap().is_none());
    assert!(is_listed(&laptop, device).await);
    (laptop, device)
}

fn repair_network(world: &World) {
    world.relay.set(rove_kit::relay::Rule::OPEN);
    world.relay.budget.allow(u64::MAX);
}

async fn is_listed(laptop: &Client, device: DeviceId) -> bool {
    laptop.devices().await.unwrap().iter().any(|listed| listed.device == device)
}

fn unfinished(world: &World) -> usize {
    std::fs::read_dir(world.dir.path().join("store/alice.db.logouts")).unwrap().count()
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_4_5_a_job_finishes_a_logout_that_had_no_network() {
    let chain = Arc::new(KeyChain::default());
    let world = World::start_in(tempfile::tempdir().unwrap(), Some(&chain)).await;
    let (laptop, device) = log_out_offline(&world, &phone(world.dir.path(), Some(&chain))).await;
    assert!(world.has_job());
    assert!(chain.secrets.lock().unwrap().is_empty());

    // The system starts the job in a new process.
    let phone = phone(world.dir.path(), Some(&chain));
    assert!(phone.run_job(Duration::from_millis(100)).await.is_err(), "the system has to run the job again");
    repair_network(&world);
    assert!(phone.run_job(TIMEOUT).await.unwrap().is_empty());
    assert!(!is_listed(&laptop, device).await);
    assert_eq!(unfinished(&world), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_for_the_previous_user_finishes_its_logout() {
    let chain = Arc::new(KeyChain::default());
    let world = World::start_in(tempfile::tempdir().unwrap(), Some(&chain)).await;
    let (laptop, device) = log_out_offline(&world, &phone(world.dir.path(), Some(&chain))).await;
    repair_network(&world);
    // The extension ends right after its call.
    let read = phone(world.dir.path(), Some(&chain)).read_push(b"{}", TIMEOUT).await;
    assert!(matches!(read, Err(Error::NotLoggedIn)));
    assert!(!is_listed(&laptop, device).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_user_finishes_a_logout_that_had_no_network() {
    let world = World::start().await;
    let (laptop, device) = log_out_offline(&world, &phone(world.dir.path(), None)).await;
    repair_network(&world);
    let options = Options::new(StoreLocation::File(world.dir.path().join("store/alice.db")));
    let _next = Client::sign_up(&world.server.address(), "carol", PASSWORD, options).await.unwrap();
    until("the end of the logout", async || unfinished(&world) == 0).await;
    assert!(!is_listed(&laptop, device).await);
}

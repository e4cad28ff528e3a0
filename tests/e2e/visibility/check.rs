//! Plays a history, and compares each answer and each outlet with the model.

use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use futures::future::join_all;
use rove_client::registry::ErrorCode;
use rove_tests::{TIMEOUT, within_timeout};

use super::devices::{Kind, Person, link};
use super::expected::{Bounds, Outlet, Place};
use super::model::{Step, Token, Who, Why};
use super::outlets;
use super::world::World;

/// The outlets that open no conversation. The store is first, so that no read can clean it.
const CLOSED: &[Outlet] = &[Outlet::Store, Outlet::List, Outlet::LocalSearch];
/// Timelines are late, so that the outlets before them meet a device that lacks old events.
const OPENING: &[Outlet] = &[
    Outlet::ServerSearch,
    Outlet::FollowedThreads,
    Outlet::Pins,
    Outlet::Quotes,
    Outlet::Threads,
    Outlet::Timelines,
    Outlet::Export,
];
const OF_ACCOUNT: &[Outlet] = &[Outlet::Reports, Outlet::Pushes, Outlet::OpenStream, Outlet::NewStream];

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// An outlet has a text that it may not have. Without a reason, other outlets may have it.
    More(Place, Token, Option<Why>),
    Less(Place, Token),
    Unreadable(Place, String),
    Refused(Step, ErrorCode),
    Accepted(Step),
    Panicked(String),
}

/// The faults that have ended a history, and the number of steps that the model had applied.
pub(super) struct Failure {
    pub(super) faults: Vec<Fault>,
    pub(super) steps: usize,
}

pub(super) async fn play(server: &Path, steps: &[Step]) -> Result<(), Failure> {
    let mut world = Box::pin(World::start(server)).await;
    let played = AssertUnwindSafe(Box::pin(play_in(&mut world, steps))).catch_unwind().await;
    let played = played.unwrap_or_else(|panic| Err(vec![Fault::Panicked(*panic.downcast().unwrap_or_default())]));
    join_all(std::mem::take(&mut world.people).into_values().map(Person::close)).await;
    played.map_err(|faults| Failure { faults, steps: world.expected.model.now })
}

async fn play_in(world: &mut World, steps: &[Step]) -> Result<(), Vec<Fault>> {
    for &step in steps {
        let answer = within_timeout(&format!("{step:?}"), world.take(step)).await;
        match (world.expected.model.allows(step), answer) {
            (Some(true), Err(code)) => return Err(vec![Fault::Refused(step, code)]),
            (Some(false), Ok(())) => return Err(vec![Fault::Accepted(step)]),
            _ => world.expected.apply(step),
        }
        world.update_desks().await;
        if step == Step::Check {
            let places = [
                places(world, &[Outlet::OpenTimelines], &[Kind::Desk]),
                places(world, CLOSED, &[Kind::Desk, Kind::Laptop]),
                places(world, &[Outlet::Notification], &[Kind::Laptop]),
                places(world, &[OPENING, OF_ACCOUNT].concat(), &[Kind::Desk]),
                vec![(Outlet::Webhook, Who::Bot, Kind::Desk)],
            ];
            compare(world, &places.concat()).await?;
        }
    }
    finish(world).await
}

/// Connects the laptops and a fresh device of each person, and lets them open everything.
async fn finish(world: &mut World) -> Result<(), Vec<Fault>> {
    let server = &world.server;
    join_all(world.people.values_mut().map(|person| async move {
        person.set_laptop_online(true).await;
        let fresh = link(server, &person.devices[&Kind::Desk].client, &person.dir(Kind::Fresh)).await;
        person.devices.insert(Kind::Fresh, fresh);
    }))
    .await;
    let kinds = [Kind::Laptop, Kind::Fresh];
    compare(world, &places(world, &[CLOSED, OPENING].concat(), &kinds)).await?;
    for (_, who, kind) in places(world, &[Outlet::Store], &kinds) {
        world.read_all(who, kind).await;
    }
    compare(world, &places(world, CLOSED, &kinds)).await
}

/// Returns these outlets of the devices that are online.
fn places(world: &World, outlets: &[Outlet], kinds: &[Kind]) -> Vec<Place> {
    let devices = world.people.iter().flat_map(|(who, person)| person.devices.keys().map(|kind| (*who, *kind)));
    let devices: Vec<_> = devices.filter(|(_, kind)| kinds.contains(kind)).collect();
    outlets.iter().flat_map(|outlet| devices.iter().map(|(who, kind)| (*outlet, *who, *kind))).collect()
}

/// Waits until each place agrees with the model. A text that the account was never allowed to have
/// is a fault at once.
async fn compare(world: &mut World, places: &[Place]) -> Result<(), Vec<Fault>> {
    for &(_, who, kind) in places.iter().filter(|(outlet, ..)| *outlet == Outlet::Store) {
        world.informed(who, kind).await;
        within_timeout("the new messages", world.person(who).device(kind).client.decrypted()).await.unwrap();
    }
    let is_final = |fault: &Fault| matches!(fault, Fault::More(_, _, Some(Why::Absent | Why::MessageHidden)));
    let mut all = Vec::new();
    let mut since = Instant::now();
    for &place in places {
        if all.is_empty() {
            since = Instant::now();
        }
        loop {
            let faults = differences(world, place).await;
            if faults.is_empty() || faults.iter().any(is_final) || since.elapsed() > TIMEOUT {
                break all.extend(faults);
            }
            // Files and other processes send no notification.
            tokio::time::sleep(Duration::from_millis(100) + since.elapsed() / 10).await;
        }
    }
    if all.is_empty() { Ok(()) } else { Err(all) }
}

async fn differences(world: &mut World, place: Place) -> Vec<Fault> {
    let (outlet, who, kind) = place;
    let found = match within_timeout(&format!("reading {place:?}"), outlets::read(world, outlet, who, kind)).await {
        Ok(found) => found,
        Err(error) => return vec![Fault::Unreadable(place, error.to_string())],
    };
    let model = &world.expected.model;
    let person = world.people.get(&who);
    let loaded = person.and_then(|person| person.loaded.get(&kind)).cloned().unwrap_or_default();
    let Bounds { must, mut may } = world.expected.bounds(place, &loaded);
    if (outlet, kind) == (Outlet::Store, Kind::Desk) {
        may.extend(&world.people[&who].unsent);
    }
    let more = found.difference(&may).map(|token| Fault::More(place, *token, model.denies(who, &model.texts[token])));
    more.chain(must.difference(&found).map(|token| Fault::Less(place, *token))).collect()
}

/// Without this, a change of the generator could leave a rule or an outlet with nothing to compare.
#[test]
fn the_first_histories_meet_every_rule_and_outlet() {
    use std::collections::BTreeSet;

    use super::model::PEOPLE;

    let others = [Outlet::OpenTimelines, Outlet::Notification, Outlet::Webhook];
    let mut idle = [CLOSED, OPENING, OF_ACCOUNT, &others].concat();
    let mut reasons = BTreeSet::new();
    for seed in super::FIRST {
        let mut expected = super::expected::Expected::new();
        for step in super::history(seed, |_, _| true) {
            expected.apply(step);
            let model = &expected.model;
            for who in PEOPLE.into_iter().filter(|who| step == Step::Check && !model.erased.contains(who)) {
                let place = |outlet| (outlet, if outlet == Outlet::Webhook { Who::Bot } else { who }, Kind::Desk);
                idle.retain(|outlet| expected.bounds(place(*outlet), &model.select(|_| true)).must.is_empty());
                reasons.extend(
                    model.texts.values().filter_map(|text| Some((model.denies(who, text)?, text.room.is_encrypted()))),
                );
            }
        }
    }
    assert_eq!(idle, [], "no check expects a text of these outlets");
    assert_eq!(reasons.len(), 2 * (Why::AuthorErased as usize + 1), "each reason, plain and encrypted: {reasons:?}");
}

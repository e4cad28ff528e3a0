//! Posts that leave after the user has left.

use std::time::Duration;

use futures::StreamExt as _;
use rove_client::{ConnectionState, Error};
use rove_tests::people::PASSWORD;
use rove_tests::talk::say;
use rove_tests::{TIMEOUT, sign_up, until, within_timeout};

use super::app::App;
use super::{World, client, phone};
use crate::files::library::content;

const NOTHING: &str = "0 posts, 0 files";

#[tokio::test(flavor = "multi_thread")]
async fn a_post_leaves_although_the_screen_locks_at_once() {
    let world = World::start().await;
    let mut app = App::start(&world).await;
    app.tell(&["show"]).await;
    assert!(app.has_sockets());
    app.tell(&["file photo 300000", "send bye", "leave", "asleep"]).await;
    app.check_asleep().await;
    assert!(!world.has_job());
    let mut received = world.received().await;
    received.sort();
    assert_eq!(received, ["bye", "photo"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_finishes_the_upload_of_a_process_that_was_killed() {
    const SIZE: u64 = 12_000_000;
    let world = World::start().await;
    let mut app = App::start(&world).await;
    let before = world.relay.budget.passed();
    world.relay.budget.allow(SIZE * 3 / 4);
    app.tell(&["show", &format!("file film {SIZE}"), "leave"]).await;
    within_timeout("the end of the allowed bytes", world.relay.budget.stuck()).await;
    until("the request for a job", async || world.has_job()).await;
    app.kill().await;

    let mut job = App::start(&world).await;
    world.relay.budget.allow(0);
    assert_eq!(job.ask("job 300").await, "1 posts, 1 files");
    job.check_asleep().await;
    world.relay.budget.allow(u64::MAX);
    assert_eq!(job.ask("job 50000").await, NOTHING);
    job.check_asleep().await;
    assert!(world.relay.budget.passed() - before < SIZE * 3 / 2, "the upload has begun again");

    assert_eq!(world.received().await, ["film"]);
    let items = world.bob.items(10).await.unwrap();
    let film = items.iter().find(|item| !item.files.is_empty()).unwrap();
    assert!(world.bob.read_file(film.id, 0, 0..SIZE).await.unwrap() == content(SIZE.try_into().unwrap()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_reaches_a_conversation_that_the_store_does_not_know() {
    let world = World::start().await;
    let carol = sign_up(&world.server, "carol").await;
    let id = carol.create_direct("alice").await.unwrap();
    let at_carol = carol.open_conversation(id).await.unwrap();
    say(&at_carol, "Lunch?").await;

    let phone = phone(world.dir.path(), None);
    assert!(phone.reply(id, "Yes", TIMEOUT).await.unwrap().is_empty());
    until("the reply", async || at_carol.summary().is_some_and(|summary| summary.unread == 1)).await;
    let alice = client(&phone).await;
    assert_eq!(*alice.state().borrow(), ConnectionState::Paused);
    assert_eq!(alice.summary(id).unwrap().unread, 0);
    assert!(!world.has_job());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_phone_logs_out_in_the_background_and_in_again() {
    let world = World::start().await;
    let phone = phone(world.dir.path(), None);
    let address = world.server.address();
    client(&phone).await;
    phone.asleep().await;
    assert!(matches!(phone.log_in(&address, "bob", PASSWORD).await, Err(Error::AlreadyLoggedIn)));
    assert!(phone.log_out().await.unwrap(), "the server has revoked the device");
    assert!(phone.client().await.unwrap().is_none());
    assert!(phone.run_job(TIMEOUT).await.unwrap().is_empty());
    assert!(matches!(phone.reply(world.id(), "Hi", Duration::ZERO).await, Err(Error::NotLoggedIn)));

    phone.set_on_screen(true);
    let bob = phone.log_in(&address, "bob", PASSWORD).await.unwrap();
    bob.connected().await.unwrap();
    world.bob.client().revoke_device(bob.device()).await.unwrap();
    until("the log-out", async || phone.client().await.unwrap().is_none()).await;
    assert_eq!(phone.log_in(&address, "alice", PASSWORD).await.unwrap().handle(), "alice");
}

/// Returns numbers below a limit, from a seed (SplitMix64).
fn dice(mut state: u64) -> impl FnMut(u64) -> u64 {
    move |below| {
        state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        ((mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb) >> 33) % below
    }
}

/// An outage is a stopped server. Half of them are reported to the app.
async fn random_events(seed: u64) {
    let world = World::start().await;
    let mut dice = dice(seed);
    let mut app = App::start(&world).await;
    let mut texts = Vec::new();
    let mut files = Vec::new();
    let mut is_shown = false;
    let mut is_down = false;
    for step in 0..40 {
        let text = format!("{seed}-{step}");
        match dice(12) {
            0..=3 if !is_shown => {
                app.tell(&["show"]).await;
                is_shown = true;
            }
            0..=2 => {
                app.tell(&[&format!("send {text}")]).await;
                texts.push(text);
            }
            3 => {
                app.tell(&[&format!("file {text} {}", dice(2_000_000))]).await;
                files.push(text);
            }
            4 | 5 => {
                app.tell(&["leave"]).await;
                is_shown = false;
            }
            6 => {
                is_down = !is_down;
                if is_down {
                    world.server.pause();
                } else {
                    world.server.resume();
                }
                if !is_down || dice(2) == 0 {
                    app.tell(&[if is_down { "network down" } else { "network up" }]).await;
                }
            }
            7 => app.tell(&["network up"]).await,
            8 => {
                app.tell(&["leave", "time-is-up", "asleep"]).await;
                app.check_asleep().await;
                is_shown = false;
            }
            9 => assert!(app.ask(&format!("job {}", dice(300))).await.ends_with(" files")),
            10 => {
                assert!(app.ask(&format!("reply {text} {}", dice(300))).await.ends_with(" files"));
                texts.push(text);
            }
            _ => {
                app.kill().await;
                (app, is_shown) = (App::start(&world).await, false);
            }
        }
    }
    // The user leaves for good. From here on, only a job that was asked for sends anything.
    app.tell(&["show", "leave", "time-is-up", "asleep"]).await;
    app.check_asleep().await;
    app.kill().await;
    world.server.resume();
    if world.has_job() {
        assert_eq!(App::start(&world).await.ask("job 50000").await, NOTHING, "seed {seed}");
    }
    // A text overtakes an upload, and a small file a large one.
    let (mut captions, others): (Vec<_>, Vec<_>) =
        world.received().await.into_iter().partition(|it| files.contains(it));
    captions.sort();
    files.sort();
    assert_eq!((others, captions), (texts, files), "seed {seed}");
}

/// `ROVE_PHONE_SEEDS=100` tries more orders.
#[tokio::test(flavor = "multi_thread")]
async fn random_events_lose_nothing_double_nothing_and_leave_no_socket() {
    let seeds: u64 = std::env::var("ROVE_PHONE_SEEDS").map_or(3, |seeds| seeds.parse().unwrap());
    futures::stream::iter(1..=seeds).for_each_concurrent(3, random_events).await;
}

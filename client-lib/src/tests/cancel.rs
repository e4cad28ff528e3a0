//! Drops the futures of calls at every point, as an app may do at any time.

use std::pin::pin;
use std::task::Poll;

use futures::future::BoxFuture;

use super::*;
use crate::{Change as Changed, Filter, ItemId, TimelineItem, Wanted};

/// More polls than any call needs.
const POLLS: usize = 60;

/// Polls a future up to `polls` times, whenever it wakes, and drops it. Returns whether it was
/// complete.
async fn dropped_after<T>(polls: usize, call: impl Future<Output = T>) -> bool {
    let mut call = pin!(call);
    let mut polled = 0;
    std::future::poll_fn(|context| {
        if polled == polls {
            return Poll::Ready(false);
        }
        polled += 1;
        match call.as_mut().poll(context) {
            Poll::Ready(_) => Poll::Ready(true),
            Poll::Pending if polled == polls => Poll::Ready(false),
            Poll::Pending => Poll::Pending,
        }
    })
    .await
}

type Call = fn(Client, Conversation, ItemId, String) -> BoxFuture<'static, ()>;

macro_rules! call {
    (|$client:ident, $room:ident, $item:ident, $text:ident| $call:expr) => {
        (stringify!($call), |$client, $room, $item, $text| {
            // Avoids warnings about arguments that a call does not use.
            let _all = (&$client, &$room, &$item, &$text);
            Box::pin(async move { _ = $call.await })
        })
    };
}

/// Every call that waits for something, except those that end the client.
const CALLS: &[(&str, Call)] = &[
    call!(|client, room, item, text| room.post(&text)),
    call!(|client, room, item, text| room.reply(item, &text)),
    call!(|client, room, item, text| async { room.post(&text).await.unwrap().outcome().await }),
    call!(|client, room, item, text| room.edit(item, "first, edited")),
    call!(|client, room, item, text| room.react(item, "⛵")),
    call!(|client, room, item, text| room.delete(Seq(2))),
    call!(|client, room, item, text| room.retry(item)),
    call!(|client, room, item, text| room.cancel(item)),
    call!(|client, room, item, text| room.timeline(10)),
    call!(|client, room, item, text| async { room.timeline(10).await.unwrap().older(10).await }),
    call!(|client, room, item, text| room.items(10)),
    call!(|client, room, item, text| room.events_after(Seq(0), 10)),
    call!(|client, room, item, text| room.fetch_older(Seq(3), 10)),
    call!(|client, room, item, text| room.mark_read(item)),
    call!(|client, room, item, text| room.save_draft(&text)),
    call!(|client, room, item, text| client.search(Wanted::new("first"))),
    call!(|client, room, item, text| client.set_notify(ROOM, rove_protocol::registry::NotifyLevel::All, None)),
    call!(|client, room, item, text| client.details(ROOM, rove_protocol::ids::AccountId(0))),
    call!(|client, room, item, text| client.find_accounts(&["bob"])),
    call!(|client, room, item, text| client.synced()),
    call!(|client, room, item, text| async { client.conversations(Filter::All).next().await.map(|_| ()) }),
    call!(|client, room, item, text| client.pause()),
    call!(|client, room, item, text| client.resume()),
];

#[tokio::test]
async fn every_call_may_be_dropped_after_each_poll() {
    let fake = Fake::start();
    let folder = Folder::new();
    let client = logged_in(&fake.address, folder.options());
    let room = room(&client).await;
    let first = room.post("first").await.unwrap();
    let item = first.item();
    _ = soon(first.outcome()).await.unwrap();
    post_all(&room, 0, 0).await;
    let mut timeline = room.timeline(1_000).await.unwrap();
    let mut lines = Vec::<TimelineItem>::new();
    let mut sent = 0;
    for (name, call) in CALLS {
        let mut is_done = false;
        for polls in 0..POLLS {
            sent += 1;
            let call = call(client.clone(), room.clone(), item, format!("{sent:04}"));
            is_done = soon(dropped_after(polls, call)).await;
            // The dropped call continues in the background and must not disturb later calls.
            soon(client.resume()).await.unwrap();
            if is_done {
                break;
            }
        }
        assert!(is_done, "{name} needs more than {POLLS} polls");
    }
    let last = soon(room.post("the last").await.unwrap().outcome()).await.unwrap();
    assert!(matches!(last, Outcome::Posted { .. }));
    // The feed shows the same items as the log, so no dropped call has lost a change.
    soon(async {
        while lines.last().and_then(TimelineItem::text) != Some("the last") {
            assert!(!dropped_after(0, timeline.next()).await);
            for change in timeline.next().await.unwrap() {
                Changed::apply(change, &mut lines);
            }
        }
    })
    .await;
    let shown: Vec<_> = lines.iter().map(|line| (line.id, line.content.clone())).collect();
    let items = room.items(1_000).await.unwrap();
    assert_eq!(shown, items.iter().map(|line| (line.id, line.content.clone())).collect::<Vec<_>>());
    let numbered: Vec<&str> = lines.iter().filter_map(TimelineItem::text).filter(|text| text.len() == 4).collect();
    assert!(numbered.is_sorted_by(|a, b| a < b), "a message is duplicated or out of order: {numbered:?}");
    soon(client.close()).await;
}

#[tokio::test]
async fn a_dropped_close_still_releases_the_store() {
    for polls in 0..POLLS {
        let fake = Fake::start();
        let folder = Folder::new();
        let client = logged_in(&fake.address, folder.options());
        let room = room(&client).await;
        room.post("kept").await.unwrap();
        let is_done = soon(dropped_after(polls, client.close())).await;
        drop(room);
        let again = soon(async {
            loop {
                match Client::open(folder.options()).await {
                    // The first client still writes.
                    Err(Error::StoreLocked) => tokio::task::yield_now().await,
                    opened => return opened.unwrap(),
                }
            }
        })
        .await;
        let items = Conversation::open(again.clone(), ROOM).items(10).await.unwrap();
        assert_eq!(items.iter().filter_map(TimelineItem::text).collect::<Vec<_>>(), ["kept"]);
        again.close().await;
        if is_done {
            return;
        }
    }
    panic!("closing needs more than {POLLS} polls");
}

//! Feeds against a server.

use super::*;
use crate::{Change, Feed, Filter, ItemId, TimelineItem};

fn apply(changes: Vec<Change<TimelineItem>>, lines: &mut Vec<TimelineItem>) {
    for change in changes {
        change.apply(lines);
    }
}

/// Follows a timeline until its last item has this text.
async fn shows(timeline: &mut Feed<TimelineItem>, lines: &mut Vec<TimelineItem>, last: &str) {
    soon(async {
        while lines.last().and_then(TimelineItem::text) != Some(last) {
            apply(timeline.next().await.unwrap(), lines);
        }
    })
    .await;
}

fn shown(lines: &[TimelineItem]) -> Vec<String> {
    lines.iter().map(|line| line.text().unwrap().to_owned()).collect()
}

#[tokio::test]
async fn a_timeline_follows_the_log_and_reaches_back_to_its_beginning() {
    let (_fake, client) = in_a_long_log().await;
    let room = soon(client.open_conversation(ROOM)).await.unwrap();
    let mut timeline = room.timeline(20).await.unwrap();
    let mut lines = Vec::new();
    shows(&mut timeline, &mut lines, "300").await;
    while !soon(timeline.older(100)).await.unwrap() {}
    apply(soon(timeline.next()).await.unwrap(), &mut lines);
    assert_eq!(shown(&lines), numbered(1, 300));

    // An own post keeps its id. It stays after the log until it is in the log.
    let handle = room.post("own").await.unwrap();
    shows(&mut timeline, &mut lines, "own").await;
    let id = lines[300].id;
    assert!(matches!(id, ItemId::Post(_)), "{id}");
    _ = soon(handle.outcome()).await.unwrap();
    soon(async {
        while lines[300].seq.is_none() {
            apply(timeline.next().await.unwrap(), &mut lines);
        }
    })
    .await;
    assert_eq!((lines.len(), lines[300].id, lines[300].seq), (301, id, Some(Seq(301))));
}

#[tokio::test]
async fn a_feed_ends_with_its_client_and_a_dropped_call_loses_nothing() {
    let fake = Fake::start();
    let client = in_memory(&fake.address).await;
    let room = room(&client).await;
    let mut timeline = room.timeline(20).await.unwrap();
    let mut lines = Vec::new();
    apply(soon(timeline.next()).await.unwrap(), &mut lines);
    assert!(tokio::time::timeout(Duration::ZERO, timeline.next()).await.is_err());
    room.post("hello").await.unwrap();
    shows(&mut timeline, &mut lines, "hello").await;
    let mut list = client.conversations(Filter::All);
    soon(list.next()).await.unwrap();
    client.close().await;
    for _ in 0..2 {
        let ends = async { while list.next().await.is_ok() {} };
        soon(ends).await;
    }
}

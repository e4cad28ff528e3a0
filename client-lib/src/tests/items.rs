//! Edits, deletions and retries of messages by their timeline ids.

use super::*;
use crate::{Change as Changed, ItemId, TimelineItem};

fn apply(changes: Vec<Changed<TimelineItem>>, lines: &mut Vec<TimelineItem>) {
    for change in changes {
        change.apply(lines);
    }
}

#[tokio::test]
async fn a_message_is_changed_by_its_id_before_and_after_it_is_posted() {
    let folder = Folder::new();
    let no_server = ServerAddress::pinned("127.0.0.1", 1, vec![[0; 32]]);
    let client = logged_in(&no_server, folder.options());
    let offline = room(&client).await;
    let first = offline.post("helo").await.unwrap();
    let second = offline.post("mistake").await.unwrap();
    let item = first.item();
    let gone = second.item();
    let mut timeline = offline.timeline(10).await.unwrap();
    let mut lines = Vec::new();
    apply(soon(timeline.next()).await.unwrap(), &mut lines);
    let edited = offline.edit(item, "hello").await.unwrap();
    apply(soon(timeline.next()).await.unwrap(), &mut lines);
    assert_eq!((lines[0].text(), edited.item()), (Some("hello"), item));
    assert!(matches!(offline.react(item, "⛵").await, Err(Error::InvalidArgument(_))));
    assert!(matches!(offline.retry(item).await, Err(Error::InvalidArgument(_))));
    assert!(matches!(offline.edit(ItemId::Queued(crate::LocalId(99)), "x").await, Err(Error::NotFound(_))));
    let deleted = offline.delete(gone).await.unwrap();
    for outcome in [second, deleted] {
        assert_eq!(soon(outcome.outcome()).await.unwrap(), Outcome::Refused(ErrorCode::Cancelled));
    }
    let items = offline.items(10).await.unwrap();
    assert_eq!(items.iter().map(|item| (item.id, item.text())).collect::<Vec<_>>(), [(item, Some("hello"))]);
    client.close().await;
    for handle in [first, edited] {
        assert!(matches!(handle.outcome().await, Err(Error::Closed(_))));
    }
}

#[tokio::test]
async fn a_refused_message_is_sent_again_and_a_posted_one_edited() {
    let fake = Fake::start();
    fake.world.lock().forbidden = Some("rude");
    let client = in_memory(&fake.address).await;
    let room = room(&client).await;
    let mut timeline = room.timeline(10).await.unwrap();
    let rude = room.post("rude").await.unwrap();
    let item = rude.item();
    assert_eq!(soon(rude.outcome()).await.unwrap(), Outcome::Refused(ErrorCode::Forbidden));
    fake.world.lock().forbidden = None;
    let again = room.retry(item).await.unwrap();
    let item = again.item();
    assert!(matches!(soon(again.outcome()).await.unwrap(), Outcome::Posted { seq: Seq(1), .. }));
    wait_for_events(&room, 1).await;
    // The message has kept its id since it was queued.
    _ = soon(room.edit(item, "polite").await.unwrap().outcome()).await.unwrap();
    let mut lines: Vec<TimelineItem> = Vec::new();
    soon(async {
        while lines.iter().all(|line| line.text() != Some("polite")) {
            apply(timeline.next().await.unwrap(), &mut lines);
        }
    })
    .await;
    assert_eq!(lines.iter().map(|line| (line.id, line.edited)).collect::<Vec<_>>(), [(item, true)]);
    _ = soon(room.delete(item).await.unwrap().outcome()).await.unwrap();
}

#[tokio::test]
async fn a_draft_survives_a_restart() {
    let folder = Folder::new();
    let no_server = ServerAddress::pinned("127.0.0.1", 1, vec![[0; 32]]);
    let client = logged_in(&no_server, folder.options());
    room(&client).await.save_draft("half a sen").await.unwrap();
    client.close().await;
    let client = folder.open().await;
    assert_eq!(client.conversation_list()[0].draft, "half a sen");
    assert!(matches!(room(&client).await.save_draft(&"x".repeat(17_000)).await, Err(Error::TooLong { .. })));
    assert_eq!(room(&client).await.draft(), "half a sen");
}

#[tokio::test]
async fn a_message_waits_while_an_earlier_one_looks_up_its_mentions() {
    let fake = Fake::start();
    let client = in_memory(&fake.address).await;
    let room = room(&client).await;
    soon(client.connected()).await.unwrap();
    let (one, two) = tokio::join!(room.post("@nobody 1"), room.post("2"));
    for handle in [one, two] {
        _ = soon(handle.unwrap().outcome()).await.unwrap();
    }
    wait_for_events(&room, 2).await;
    assert_eq!(texts(&room).await, ["@nobody 1", "2"]);
}

#[tokio::test]
async fn a_queued_message_is_still_forwarded_after_a_restart() {
    let fake = Fake::start();
    let folder = Folder::new();
    let no_server = ServerAddress::pinned("127.0.0.1", 1, vec![[0; 32]]);
    let client = logged_in(&no_server, folder.options());
    let offline = room(&client).await;
    offline.forward("**copied**", true).await.unwrap();
    offline.post("written").await.unwrap();
    let queued = offline.items(10).await.unwrap();
    client.close().await;

    let client = logged_in(&fake.address, folder.options());
    let online = room(&client).await;
    wait_for_events(&online, 2).await;
    for items in [&queued, &online.items(10).await.unwrap()] {
        let marks: Vec<_> = items.iter().map(|item| (item.id, item.forwarded, item.formatted)).collect();
        assert_eq!(marks, [(queued[0].id, true, true), (queued[1].id, false, false)]);
    }
}

#[tokio::test]
async fn a_search_continues_only_at_its_own_cursor() {
    let fake = Fake::start();
    let folder = Folder::new();
    fake.world.lock().others_post("a boat");
    let client = logged_in(&fake.address, folder.options());
    wait_for_events(&room(&client).await, 1).await;
    let mut query = crate::SearchQuery::new("boat");
    query.after = client.search_history(&query).await.unwrap().next;
    soon(client.connected()).await.unwrap();
    let results = soon(client.search_history(&query)).await.unwrap();
    assert_eq!((results.partial, results.next), (None, None));
    query.after = Some("12".to_owned());
    assert!(matches!(client.search_history(&query).await, Err(crate::Error::InvalidArgument(_))));
}

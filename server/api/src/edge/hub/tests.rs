use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use rove_protocol::ids::ConversationId;
use rove_protocol::registry::Role;

use super::subscriber::tests::{Fake, subscriber};
use super::*;

const PARTITION: PartitionId = PartitionId(1);
const CHAT: ConversationId = ConversationId([7; 16]);

/// Alice (1) and Bob (2) are members of [`CHAT`]; Carol (3) is not.
fn hub() -> Arc<Hub> {
    let hub = Hub::new(&HubConfig {
        partitions: 6,
        heartbeat: Duration::from_secs(20),
        refusals: Arc::default(),
        pull: PullThreshold { members: 1, active: 1 },
    });
    hub.attach(ShardMap::even(6), Box::new(State));
    hub
}

struct State;

impl HubState for State {
    fn members(&self, _partition: PartitionId, conversation: ConversationId) -> Option<Group> {
        let members = BTreeMap::from([1, 2].map(|id| (AccountId(id), Role::Member)));
        (conversation == CHAT).then(|| members.into())
    }
    fn people(&self, _partition: PartitionId) -> Option<PeopleRows> {
        None
    }
}

fn join(hub: &Arc<Hub>, session: u64, account: u64) -> (Arc<Subscriber>, Arc<Fake>) {
    let (subscriber, fake) = subscriber(session, account, account * 10 + session);
    hub.register(&subscriber);
    subscriber.listen(0);
    (subscriber, fake)
}

fn event(seq: u64) -> Effect {
    Effect::Event {
        peers: [AccountId(0); 2],
        conversation: CHAT,
        seq: Seq(seq),
        message_id: MessageId(seq * 100),
        body: Bytes::from(vec![7; 20]),
    }
}

fn is_dirty(subscriber: &Subscriber) -> bool {
    !subscriber.take_dirty(0).conversations.is_empty()
}

#[test]
fn an_event_marks_the_sessions_of_members_only() {
    let hub = hub();
    let (phone, _) = join(&hub, 1, 1);
    let (laptop, _) = join(&hub, 2, 1);
    let (carol, _) = join(&hub, 3, 3);
    hub.publish(PARTITION, &[event(1), event(2)]);
    assert!(is_dirty(&phone) && is_dirty(&laptop) && !is_dirty(&carol));
    assert_eq!(hub.published().id(PARTITION), MessageId(200));
    assert_eq!(hub.published().id(PartitionId(2)), MessageId(0));
}

#[tokio::test]
async fn events_of_an_open_conversation_are_encoded_once() {
    let hub = hub();
    let one = hub.open(CHAT);
    let other = hub.open(CHAT);
    let mut changed = one.subscribe();
    hub.publish(PARTITION, &[event(4), event(5)]);
    changed.changed().await.unwrap();
    assert!(!changed.has_changed().unwrap(), "one notification for each call");
    let mine = one.tail(Seq(3), 1_000);
    let yours = other.tail(Seq(3), 1_000);
    assert_eq!((mine.frames.len(), mine.head), (2, Seq(5)));
    assert_eq!(mine.frames[0].0.as_ptr(), yours.frames[0].0.as_ptr(), "shared, not copied");
}

#[test]
fn a_conversation_without_streams_keeps_no_events() {
    let hub = hub();
    let open = hub.open(CHAT);
    let other = hub.open(CHAT);
    drop(open);
    assert_eq!(hub.lives.lock().len(), 1);
    drop(other);
    hub.publish(PARTITION, &[event(1)]);
    assert_eq!(hub.lives.lock().len(), 0);
}

#[test]
fn a_removed_member_is_notified_of_the_removal_and_nothing_later() {
    let hub = hub();
    let (bob, _) = join(&hub, 1, 2);
    let open = hub.open(CHAT);
    hub.publish(PARTITION, &[event(1)]);
    assert!(is_dirty(&bob));
    let changes = vec![(AccountId(2), Role::None)];
    hub.publish(PARTITION, &[event(2), Effect::Members { conversation: CHAT, changes }]);
    assert!(is_dirty(&bob), "the removed member must be notified of the removal");
    assert_eq!(open.gone(AccountId(2)), Some(Seq(2)));
    hub.publish(PARTITION, &[event(3)]);
    assert!(!is_dirty(&bob));
}

#[test]
fn a_new_member_is_notified_of_the_event_that_added_it() {
    let hub = hub();
    let (carol, _) = join(&hub, 1, 3);
    hub.publish(PARTITION, &[event(1)]);
    assert!(!is_dirty(&carol));
    let changes = vec![(AccountId(3), Role::Member)];
    hub.publish(PARTITION, &[event(2), Effect::Members { conversation: CHAT, changes }]);
    assert!(is_dirty(&carol));
    hub.publish(PARTITION, &[event(3)]);
    assert!(is_dirty(&carol));
}

#[test]
fn reading_on_one_device_marks_the_others_of_the_account() {
    let hub = hub();
    let (alice, _) = join(&hub, 1, 1);
    let (bob, _) = join(&hub, 2, 2);
    hub.publish(
        PARTITION,
        &[Effect::Read { conversation: CHAT, account: AccountId(1), read: Seq(3), changed: MessageId(9) }],
    );
    assert!(is_dirty(&alice) && !is_dirty(&bob));
}

#[test]
fn a_newer_session_of_a_device_closes_the_older_and_stays() {
    let hub = hub();
    let (older, closed) = subscriber(1, 1, 9);
    hub.register(&older);
    hub.beat(AccountId(1), SessionId(1));
    let (newer, alive) = subscriber(2, 1, 9);
    hub.register(&newer);
    hub.beat(AccountId(1), SessionId(2));
    assert_eq!(*closed.closed.lock(), Some(ErrorCode::Replaced));
    hub.unregister(&older);
    assert_eq!(*alive.closed.lock(), None);
    assert!(hub.presence.lock().is_online(AccountId(1)));
    newer.listen(0);
    hub.publish(PARTITION, &[event(1)]);
    assert!(is_dirty(&newer));
}

#[test]
fn a_revoked_device_loses_its_session_and_no_other_does() {
    let hub = hub();
    let (_, revoked) = join(&hub, 1, 1);
    let (_, other) = join(&hub, 2, 1);
    hub.device_revoked(DeviceId(11));
    assert_eq!([revoked, other].map(|fake| *fake.closed.lock()), [Some(ErrorCode::Revoked), None]);
}

#[test]
fn rove_7_8_6_a_notification_stream_does_not_count_as_a_session() {
    let hub = hub();
    let (phone, session) = join(&hub, 1, 1);
    let (stream, _) = subscriber(2, 1, phone.device.0);
    stream.listen(0);
    hub.add_notified(&stream, 10).unwrap();
    let (bobs, bobs_link) = subscriber(3, 2, 20);
    bobs.listen(0);
    hub.add_notified(&bobs, 10).unwrap();
    hub.publish(PARTITION, &[event(1)]);
    assert!(is_dirty(&phone) && is_dirty(&stream) && is_dirty(&bobs));
    assert_eq!(*session.closed.lock(), None, "the session of the device stays");
    assert_eq!(hub.mode(PARTITION, CHAT, 2), StreamMode::Live, "notification streams do not count as active");
    assert_eq!(hub.online(), 0);
    hub.device_revoked(DeviceId(20));
    assert_eq!(*bobs_link.closed.lock(), Some(ErrorCode::Revoked));
    assert_eq!(hub.devices(), [phone.device, phone.device, bobs.device]);
    hub.remove_notified(&stream);
    hub.publish(PARTITION, &[event(2)]);
    assert!(is_dirty(&phone) && !is_dirty(&stream));
}

#[tokio::test]
async fn a_watcher_is_woken_when_an_account_goes_online_or_offline() {
    let hub = hub();
    let (alice, _) = join(&hub, 1, 1);
    hub.watch(&alice, &[AccountId(2)].into(), BTreeSet::new());
    alice.presence_wake.notified().await;
    let (_, seen) = hub.presence_since(alice.session, 0);
    hub.beat(AccountId(2), SessionId(5));
    alice.presence_wake.notified().await;
    let (items, seen) = hub.presence_since(alice.session, seen);
    assert_eq!(items[0].status, rove_protocol::registry::PresenceStatus::Online);
    hub.goodbye(AccountId(2), SessionId(5));
    alice.presence_wake.notified().await;
    assert_eq!(hub.presence_since(alice.session, seen).0.len(), 1);
}

#[test]
fn a_crowded_conversation_is_pulled_only_while_enough_members_are_active() {
    let hub = hub();
    let _alice = join(&hub, 1, 1);
    assert_eq!(hub.mode(PARTITION, CHAT, 2), StreamMode::Live, "only one member is active");
    let _bob = join(&hub, 2, 2);
    assert_eq!(hub.mode(PARTITION, CHAT, 2), StreamMode::Pull);
    assert_eq!(hub.mode(PARTITION, CHAT, 1), StreamMode::Live);
}

#[tokio::test]
async fn a_state_reset_ends_open_conversations_and_marks_its_partition() {
    let hub = hub();
    let (alice, _) = join(&hub, 1, 1);
    let partition = ShardMap::even(6).of_conversation(CHAT);
    let before = hub.open(CHAT);
    let mut changed = before.subscribe();
    hub.reset(PartitionId(if partition.0 == 1 { 2 } else { 1 }), 5);
    assert!(!before.has_ended(), "only another partition was reset");
    alice.take_dirty(0);
    hub.reset(partition, 7);
    changed.changed().await.unwrap();
    assert!(before.has_ended() && alice.take_dirty(0).partitions == [partition].into());
    assert_eq!(hub.published().id(partition).0 >> MessageId::SHARD_BITS, 7);
    assert!(hub.cached_members(CHAT).is_none());
    let after = hub.open(CHAT);
    assert!(!after.has_ended(), "it uses the new state");
    drop(before);
    hub.publish(partition, &[event(9)]);
    assert_eq!(after.head(), Seq(9), "closing the old one does not close the new one");
}

#[test]
fn the_members_of_a_large_group_are_read_once_for_all_who_open_it() {
    let hub = hub();
    let _session = join(&hub, 1, 1);
    for _ in 0..10 {
        hub.mode(PARTITION, CHAT, 2);
    }
    hub.publish(PARTITION, &[event(1)]);
    assert_eq!(hub.stats.member_loads.get(), 1);
}

#[test]
fn a_change_of_a_watched_account_puts_only_that_one_in_doubt() {
    let hub = hub();
    let (alice, _) = join(&hub, 1, 1);
    let watched = BTreeSet::from([2, 3].map(AccountId));
    hub.watch(&alice, &watched, BTreeSet::new());
    let leaves = |account| Effect::Members { conversation: CHAT, changes: vec![(AccountId(account), Role::None)] };
    hub.publish(PARTITION, &[leaves(2)]);
    assert_eq!(alice.watch_again.take(&watched), [AccountId(2)].into());
    hub.publish(PARTITION, &[leaves(1)]);
    assert_eq!(alice.watch_again.take(&watched), watched);
    assert!(alice.watch_again.take(&watched).is_empty());
}

#[tokio::test]
async fn typing_waits_for_the_next_packet_and_only_the_newest_notice_is_sent() {
    use rove_protocol::message::{Message as _, Typing};

    let hub = hub();
    let (bob, link) = join(&hub, 1, 2);
    let notice = |account, typing| Typing { conversation: CHAT, account: AccountId(account), typing };
    let queue = |account, typing| hub.queue_typing(&notice(account, typing), [&bob].into_iter());
    let sent = || std::mem::take(&mut *link.datagrams.lock());

    queue(1, true);
    queue(3, true);
    queue(1, false);
    assert!(sent().is_empty());
    bob.send_typing();
    assert_eq!(sent(), [notice(3, true).to_frame(), notice(1, false).to_frame()]);

    queue(1, true);
    let arrives = async {
        while link.datagrams.lock().is_empty() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        () = hub.send_due_typing() => {}
        arrived = tokio::time::timeout(Duration::from_secs(20), arrives) => arrived.unwrap(),
    }
    assert_eq!(sent(), [notice(1, true).to_frame()], "without another packet");
}

use super::*;

const ALICE: AccountId = AccountId(1);
const BOB: AccountId = AccountId(2);
const PHONE: SessionId = SessionId(11);
const LAPTOP: SessionId = SessionId(12);
const WATCHER: SessionId = SessionId(21);
const BEAT: u64 = 20_000;
const LEASE: u64 = LEASE_HEARTBEATS * BEAT;

impl PresenceTable {
    /// Returns the version of a session's watch set, or 0 if it has none.
    fn watch_version(&self, session: SessionId) -> u64 {
        self.changed_since(session, u64::MAX).1
    }
}

fn table() -> PresenceTable {
    PresenceTable::new(7, BEAT)
}

fn watching(accounts: &[AccountId]) -> PresenceTable {
    let mut table = table();
    table.watch(WATCHER, &accounts.iter().copied().collect(), BTreeSet::new());
    table
}

#[test]
fn an_account_is_online_while_any_device_is() {
    let mut table = watching(&[ALICE]);
    assert_eq!(table.beat(ALICE, PHONE, 0), vec![WATCHER]);
    assert_eq!(table.beat(ALICE, LAPTOP, 0), Watchers::new());
    assert_eq!(table.goodbye(ALICE, PHONE, 5), Watchers::new());
    assert!(table.is_online(ALICE));
    assert_eq!(table.goodbye(ALICE, LAPTOP, 9), vec![WATCHER]);
    assert!(!table.is_online(ALICE));
    assert_eq!(table.item(ALICE).last_seen_ms, 9);
}

#[test]
fn a_lease_lasts_three_heartbeats_and_each_renews_it() {
    let mut table = watching(&[ALICE]);
    table.beat(ALICE, PHONE, 0);
    assert_eq!(table.expire(3 * BEAT - 1), Watchers::new());
    assert_eq!(table.beat(ALICE, PHONE, 3 * BEAT - 1), Watchers::new());
    assert_eq!(table.expire(4 * BEAT), Watchers::new());
    assert_eq!(table.next_expiry(), Some(6 * BEAT - 1));
    assert_eq!(table.expire(6 * BEAT - 1), vec![WATCHER]);
    assert_eq!(table.item(ALICE).last_seen_ms, 3 * BEAT - 1);
}

#[test]
fn ending_a_devices_older_session_does_not_take_it_offline() {
    let mut table = table();
    table.beat(ALICE, PHONE, 0);
    table.beat(ALICE, LAPTOP, 1);
    table.goodbye(ALICE, PHONE, 2);
    assert!(table.is_online(ALICE));
    assert_eq!(table.goodbye(ALICE, PHONE, 3), Watchers::new());
}

#[test]
fn versions_of_an_account_rise_even_when_its_row_was_dropped() {
    let mut table = table();
    let mut last = 0;
    for round in 0..5 {
        table.beat(ALICE, PHONE, round);
        table.beat(BOB, LAPTOP, round);
        let online = table.item(ALICE);
        table.goodbye(ALICE, PHONE, round);
        table.goodbye(BOB, LAPTOP, round);
        let offline = table.item(ALICE);
        assert!(last < online.version && online.version < offline.version);
        assert_eq!((online.incarnation, offline.incarnation), (7, 7));
        last = offline.version;
    }
    assert!(table.accounts.is_empty(), "no row without sessions and watchers");
}

#[test]
fn a_watcher_that_lost_datagrams_gets_each_missed_account_once() {
    let mut table = watching(&[ALICE, BOB]);
    let seen = table.watch_version(WATCHER);
    table.beat(ALICE, PHONE, 0);
    table.goodbye(ALICE, PHONE, 1);
    table.beat(ALICE, PHONE, 2);
    let (items, newest) = table.changed_since(WATCHER, seen);
    assert_eq!(items.len(), 1, "each account once");
    assert_eq!((items[0].account, items[0].status), (ALICE, PresenceStatus::Online));
    assert_eq!(table.changed_since(WATCHER, newest).0, Vec::new());
}

#[test]
fn a_new_watch_set_returns_all_its_accounts() {
    let mut table = table();
    table.beat(ALICE, PHONE, 0);
    let before = table.watch_version(WATCHER);
    table.watch(WATCHER, &[ALICE, BOB].into(), BTreeSet::new());
    let (items, newest) = table.changed_since(WATCHER, before);
    let states: Vec<_> = items.iter().map(|item| (item.account, item.status)).collect();
    assert_eq!(states, vec![(ALICE, PresenceStatus::Online), (BOB, PresenceStatus::Offline)]);
    table.watch(WATCHER, &[BOB].into(), BTreeSet::new());
    assert!(table.watch_version(WATCHER) > newest);
    assert_eq!(table.beat(ALICE, LAPTOP, 1), Watchers::new());
    table.goodbye(ALICE, PHONE, 2);
    assert_eq!(table.goodbye(ALICE, LAPTOP, 2), Watchers::new(), "no longer watched");
}

#[test]
fn a_watcher_that_disconnects_leaves_no_rows() {
    let mut table = watching(&[ALICE, BOB]);
    table.unwatch(WATCHER);
    assert!(table.accounts.is_empty() && table.watches.is_empty());
    assert_eq!(table.beat(ALICE, PHONE, 0), Watchers::new());
}

const NODE: NodeId = NodeId(2);

fn message(stamp: (u64, u64), came: &[AccountId], went: &[AccountId]) -> PresenceMessage {
    let stamp = Stamp { incarnation: stamp.0, version: stamp.1 };
    PresenceMessage::News { stamp, came: came.to_vec(), went: went.iter().map(|account| (*account, 5)).collect() }
}

#[test]
fn an_account_is_online_while_it_is_on_any_node() {
    let mut table = watching(&[ALICE]);
    assert_eq!(table.hear(NODE, message((1, 1), &[ALICE], &[]), 0).0, vec![WATCHER]);
    assert_eq!(table.beat(ALICE, PHONE, 0), Watchers::new());
    assert_eq!((table.online(), table.item(ALICE).status), (1, PresenceStatus::Online));
    assert_eq!(table.hear(NODE, message((1, 2), &[], &[ALICE]), 1).0, Watchers::new());
    assert_eq!(table.hear(NODE, message((1, 3), &[ALICE], &[]), 2).0, Watchers::new());
    assert_eq!(table.goodbye(ALICE, PHONE, 3), Watchers::new());
    assert_eq!(table.nodes_of(&[ALICE, BOB]), BTreeMap::from([(NODE, vec![ALICE])]));
    assert_eq!(table.hear(NODE, message((1, 4), &[], &[ALICE]), 9).0, vec![WATCHER]);
    assert_eq!((table.item(ALICE).status, table.item(ALICE).last_seen_ms), (PresenceStatus::Offline, 5));
}

#[test]
fn reports_of_a_silent_node_expire_with_its_lease() {
    let mut table = watching(&[ALICE]);
    table.hear(NODE, message((1, 1), &[ALICE], &[]), 100);
    assert_eq!(table.next_expiry(), Some(100 + LEASE));
    table.hear(
        NODE,
        PresenceMessage::Digest { stamp: Stamp { incarnation: 1, version: 1 }, digest: Digest::default() },
        200,
    );
    assert_eq!(table.expire(199 + LEASE), Watchers::new());
    assert_eq!(table.expire(200 + LEASE), vec![WATCHER]);
    assert_eq!(table.item(ALICE).last_seen_ms, 200);
    assert_eq!(table.next_expiry(), None);
}

#[test]
fn older_messages_have_no_effect() {
    let mut table = watching(&[ALICE, BOB]);
    table.hear(NODE, message((5, 9), &[ALICE], &[]), 0);
    assert_eq!(table.hear(NODE, message((5, 8), &[], &[ALICE]), 0).0, Watchers::new());
    assert_eq!(table.hear(NODE, message((4, 99), &[BOB], &[ALICE]), 0).0, Watchers::new());
    assert!(table.is_online(ALICE) && !table.is_online(BOB));
}

#[test]
fn clients_of_a_restarted_node_have_one_lease_to_reconnect() {
    let mut table = watching(&[ALICE, BOB]);
    table.hear(NODE, message((1, 90), &[ALICE, BOB], &[]), 0);
    let fresh = |version| message((2, version), if version == 0 { &[] } else { &[ALICE] }, &[]);
    assert_eq!(table.hear(NODE, fresh(0), 1_000).0, Watchers::new());
    assert_eq!(table.hear(NODE, fresh(1), 2_000).0, Watchers::new());
    assert_eq!(table.expire(LEASE), vec![WATCHER], "Bob has not reconnected");
    assert!(table.is_online(ALICE) && !table.is_online(BOB));
    // A third start within the lease of the first two ends the oldest of them.
    table.hear(NODE, message((3, 1), &[BOB], &[]), LEASE);
    assert!(table.is_online(ALICE) && table.is_online(BOB));
    assert_eq!(table.hear(NODE, message((4, 1), &[BOB], &[]), LEASE).0, vec![WATCHER], "Alice is offline");
    assert!(!table.is_online(ALICE) && table.is_online(BOB));
    assert_eq!(table.peers.starts(NODE), 2);
}

#[test]
fn an_account_that_moves_to_another_node_never_appears_offline() {
    let here = SessionId(1);
    let there = SessionId(2);
    let mut left = table().among_peers();
    let mut joined = PresenceTable::new(1, BEAT).among_peers();
    let mut third = watching(&[ALICE]).among_peers();
    left.watch(WATCHER, &[ALICE].into(), BTreeSet::new());
    left.beat(ALICE, here, 0);
    left.news().into_iter().for_each(|message| drop(third.hear(NodeId(1), message, 0)));
    // The new session begins first, but its node reports it late.
    joined.beat(ALICE, there, 1_000);
    assert_eq!(left.goodbye(ALICE, here, 1_100), Watchers::new());
    assert!(
        left.news().iter().all(|message| matches!(message, PresenceMessage::Attention { .. })),
        "the goodbye is not reported yet"
    );
    for message in joined.news() {
        assert_eq!(third.hear(NODE, message.clone(), 1_200).0, Watchers::new());
        assert_eq!(left.hear(NODE, message, 1_200).0, Watchers::new());
    }
    assert_eq!(left.expire(1_100 + SETTLE_MS), Watchers::new());
    for message in left.news() {
        assert_eq!(third.hear(NodeId(1), message, 2_200).0, Watchers::new());
    }
    assert!(left.is_online(ALICE) && third.is_online(ALICE) && left.online() == 0);
    // When Alice really disconnects, she goes offline after the settling time.
    joined.goodbye(ALICE, there, 3_000);
    assert_eq!(joined.next_expiry(), Some(3_000 + SETTLE_MS));
    joined.expire(3_000 + SETTLE_MS);
    let news = joined.news();
    assert_eq!(third.hear(NODE, news[0].clone(), 4_100).0, vec![WATCHER]);
    assert_eq!(third.item(ALICE).last_seen_ms, 3_000);
}

#[test]
fn missed_accounts_are_requested_page_by_page() {
    let mut other = PresenceTable::new(1, BEAT).among_peers();
    let people = 2 * PAGE_ACCOUNTS as u64 + 1;
    for id in 1..=people {
        other.beat(AccountId(id), SessionId(id), 0);
    }
    let mut table = watching(&[AccountId(people)]);
    let mut pages = 0;
    let mut notified = Watchers::new();
    let mut next = Some(other.digest());
    while let Some(message) = next {
        let (news, question) = table.hear(NODE, message, 0);
        notified.extend(news);
        pages += usize::from(question.is_some());
        next = question.and_then(|question| other.hear(NodeId(1), question, 0).1);
    }
    assert_eq!((pages, notified), (3, vec![WATCHER]));
    assert_eq!(table.hear(NODE, other.digest(), 0).1, None, "no account is missing");
}

#[test]
fn an_invalid_page_has_no_effect() {
    let stamp = Stamp { incarnation: 1, version: 1 };
    let page = PresenceMessage::Page { stamp, from: AccountId(9), to: AccountId(1), online: vec![BOB, ALICE] };
    assert_eq!(table().hear(NODE, page, 0), (Watchers::new(), None));
}

#[test]
fn an_account_in_the_background_is_online_and_away_on_all_nodes() {
    let alice = AccountId(1);
    let phone = SessionId(1);
    let laptop = SessionId(2);
    let mut here = PresenceTable::new(1, 20_000).among_peers();
    let mut there = PresenceTable::new(1, 20_000).among_peers();
    let exchange = |here: &mut PresenceTable, there: &mut PresenceTable| {
        for message in here.news() {
            there.hear(NodeId(1), PresenceMessage::decode(&message.encode()).unwrap(), 0);
        }
        (here.is_attentive(alice), there.is_attentive(alice))
    };
    here.beat(alice, phone, 0);
    here.beat(alice, laptop, 0);
    assert_eq!(exchange(&mut here, &mut there), (true, true));
    here.background(alice, phone);
    assert!(!here.has_news(), "the laptop is in the foreground");
    here.background(alice, laptop);
    assert_eq!(exchange(&mut here, &mut there), (false, false));
    assert!(here.is_online(alice) && there.is_online(alice));
    here.beat(alice, phone, 1);
    assert_eq!(exchange(&mut here, &mut there), (true, true));
    here.goodbye(alice, laptop, 2);
    here.goodbye(alice, phone, 2);
    assert_eq!(exchange(&mut here, &mut there), (false, false), "away before the lease ends");
}

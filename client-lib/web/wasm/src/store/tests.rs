use std::collections::BTreeMap;

use rand_chacha::ChaCha12Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use rove_client_core::client::{Query, Rows};
use rove_client_core::clock::StoredClock;
use rove_client_core::conversation::consent::Standing;
use rove_client_core::conversation::preference::Flag;
use rove_client_core::conversation::sync::Held;
use rove_client_core::messages::erasure::Erasure;
use rove_client_core::messages::search::{Part, Wanted};
use rove_client_core::messages::timeline::UnavailableRange;
use rove_client_core::messages::unread::ServerCount;
use rove_client_core::outbox::{self, Draft, Item, LocalId};
use rove_client_core::storage::map::PAGE;
use rove_client_core::storage::store::{AccountRow, AppInfo, Change, ConversationRow, Loaded, NameRow, OutboxRow};
use rove_client_core::types::AccountInfo;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, MessageId, PartitionId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::message::{AvatarId, Event, Field, KnownEvent, Notify, Settings, UnreadMention};
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind, NotifyLevel, Role, UnavailableReason};
use rove_protocol::wire::{Reader, Wire};

use super::*;
use crate::tests::{Disk, Host, ME, ROOM, event, stored};

/// Its keys end with the greatest bytes.
const OTHER: ConversationId = ConversationId([0xff; 16]);
const WRITER: WriterId = WriterId([9; 16]);

fn new_store() -> Host {
    let mut host = Host::new(Disk::new());
    host.run(async |io| reset(io, Some(WRITER)).await).unwrap();
    host
}

fn reload(host: &mut Host) -> Result<Loaded> {
    host.run(async |io| load(io).await)
}

fn seqs(host: &mut Host, id: ConversationId, query: Query) -> Vec<u64> {
    match host.run(async move |io| read(io, id, query).await).unwrap() {
        Rows::Events(events) => events.iter().map(|(seq, _)| seq.0).collect(),
        Rows::Unavailable(ranges) => ranges.iter().map(|range| range.from.0).collect(),
    }
}

fn has_text(host: &Host, text: &str) -> bool {
    host.disk.values().any(|(value, _)| value.windows(text.len()).any(|part| part == text.as_bytes()))
}

fn post(local: u64, number: Option<u64>) -> Item {
    let extensions = Extensions::default().with_format(true).with_thread(Some(Seq(4)));
    Item {
        local: LocalId(local),
        tag: Some(PostTag([3; 16])),
        writer: WRITER,
        number: number.map(PostNo),
        draft: Draft {
            mentions: vec![ME],
            forwarded: true,
            extensions,
            ..Draft::text(EventKind::Message, Seq(4), "hello")
        },
        created_ms: 5,
        void: Some(ErrorCode::Cancelled),
    }
}

fn in_outbox(change: outbox::Change) -> Change {
    Change::Outbox { conversation: ROOM, change }
}

fn full_row() -> ConversationRow {
    let known = Some(KnownEvent { seq: Seq(3), message_id: MessageId(30) });
    let threads = vec![UnreadMention { seq: Seq(8), thread: Seq(2), author: AccountId(4) }];
    let mut row = ConversationRow {
        partition: PartitionId(6),
        kind: ConversationKind::Direct,
        role: Role::Admin,
        title: "title".to_owned(),
        peer: AccountId(2),
        last_message_id: MessageId(u64::MAX),
        read: Seq(2),
        read_sent: Seq(1),
        member_count: 7,
        held: Held { floor: Seq(0), cursor: Seq(4), head: Seq(9), known, epoch: 11 },
        last_event: "event".into(),
        server_count: ServerCount { unheld: Some(-5), mentions: vec![(Seq(7), AccountId(3))], threads },
        draft: "draft".to_owned(),
        standing: Standing::Request(AccountId(2)),
        asking: vec![AccountId(12), AccountId(13)],
        ..ConversationRow::new(ROOM)
    };
    row.notify.set(Notify { level: NotifyLevel::Muted, until_ms: 14 });
    row.flags.set(Flag::Favourite, 1);
    row
}

#[test]
fn the_unread_messages_of_many_conversations_are_all_counted() {
    let mut host = new_store();
    let counts = || (1..40).map(|id| (ConversationId([id; 16]), if id == 20 { PAGE as u64 + 1 } else { id.into() }));
    let mut changes = vec![Change::Account(Box::new(AccountRow { account: AccountId(99), ..AccountRow::default() }))];
    for (id, count) in counts() {
        let held = Held { cursor: Seq(count), ..Held::default() };
        changes.push(Change::Conversation(Box::new(ConversationRow { held, ..ConversationRow::new(id) })));
        changes.extend((1..=count).map(|seq| stored(id, &event(seq, EventKind::Message, 0, "text"))));
    }
    host.write(changes);
    let loaded = reload(&mut host).unwrap();
    for (id, count) in counts() {
        assert_eq!(loaded.unread[&id].count(Seq(0)), count);
    }
    assert_eq!(loaded.outdated.len(), counts().count());
}

#[test]
fn only_the_events_after_a_stored_count_are_read() {
    // Up to seq 3 or 4, the row names one message: seq 3 of account 2.
    for (until, count) in [(4, 1), (3, 2)] {
        let mut host = new_store();
        let row = ConversationRow { read: Seq(0), unread: vec![until, 3, 0, 2].into(), ..full_row() };
        let account = AccountRow { account: ME, ..AccountRow::default() };
        let mut changes = vec![Change::Account(Box::new(account)), Change::Conversation(Box::new(row))];
        changes.extend((1..=4).map(|seq| stored(ROOM, &event(seq, EventKind::Message, 0, "text"))));
        host.write(changes);
        let loaded = reload(&mut host).unwrap();
        assert_eq!((loaded.unread[&ROOM].count(Seq(0)), loaded.outdated.len()), (count, 0));
    }
}

#[test]
fn rows_load_as_they_were_written() {
    let mut host = new_store();
    let account =
        AccountRow { account: ME, handle: "alice".to_owned(), secret: "secret".into(), ..AccountRow::default() };
    let name = |account| AccountInfo {
        account: AccountId(account),
        handle: "h".to_owned(),
        name: "n".to_owned(),
        avatar: (account % 2 == 0).then_some(AvatarId([0xff; 8])),
    };
    let name = |account| NameRow { info: name(account), app: AppInfo { is_bot: true, user_id: Some("u".to_owned()) } };
    let names: Vec<_> = (0..2 * PAGE as u64).map(name).collect();
    let mut changes = vec![
        Change::Account(Box::new(account.clone())),
        Change::Conversation(Box::new(full_row())),
        Change::Fact(Fact::Nodes(vec!["b:1".to_owned(), "a:1".to_owned()])),
        Change::Fact(Fact::NetworksWithoutUdp(vec![String::new()])),
        Change::Fact(Fact::LoggingOut(true)),
        Change::Inbox(PartitionId(1), MessageId(2)),
        Change::Inbox(PartitionId(1), MessageId(3)),
        Change::Expires { conversation: ROOM, seq: Seq(1), at_ms: 8 },
        Change::Expires { conversation: ROOM, seq: Seq(2), at_ms: 9 },
        Change::Expired { conversation: ROOM, seq: Seq(1) },
    ];
    changes.extend(names.iter().cloned().map(Change::Name));
    changes.extend((1..=4).map(|seq| stored(ROOM, &event(seq, EventKind::Message, 0, "text"))));
    host.write(changes);

    let loaded = reload(&mut host).unwrap();
    assert!(loaded.is_logging_out());
    assert_eq!((loaded.account, loaded.writer, loaded.names), (Some(account), WRITER, names));
    assert_eq!(loaded.conversations, [full_row()]);
    assert_eq!((loaded.nodes.join(" "), loaded.networks_without_udp.len()), ("b:1 a:1".to_owned(), 1));
    assert_eq!(loaded.inbox, [(PartitionId(1), MessageId(3))]);
    assert_eq!(Vec::from_iter(loaded.expiring), [(9, ROOM, Seq(2))]);
    assert_eq!(loaded.unread[&ROOM].count(Seq(0)), 2);

    host.write(vec![Change::ForgetNames, Change::Name(name(1)), Change::Fact(Fact::Restore(7))]);
    let loaded = reload(&mut host).unwrap();
    assert_eq!((loaded.names, loaded.restored_ms), (vec![name(1)], 7));
}

#[test]
fn the_counters_of_the_outbox_never_go_back() {
    let mut host = new_store();
    let put = |local, number| in_outbox(outbox::Change::Put(post(local, number)));
    host.write(vec![put(255, Some(255)), put(256, Some(256)), put(257, None)]);
    host.write(vec![in_outbox(outbox::Change::Refused(LocalId(256), ErrorCode::Forbidden)), put(255, Some(255))]);
    host.write(vec![in_outbox(outbox::Change::Remove(LocalId(257)))]);
    assert_eq!(host.writes[1..], [true, true, false]);

    let loaded = reload(&mut host).unwrap();
    let row = |local, refused| OutboxRow { conversation: ROOM, item: post(local, Some(local)), refused };
    assert_eq!(loaded.outbox, [row(255, None), row(256, Some(ErrorCode::Forbidden))]);
    assert_eq!((loaded.last_local, loaded.numbers), (257, vec![(ROOM, WRITER, PostNo(256))]));
}

#[test]
fn a_newer_or_damaged_store_does_not_open() {
    let mut host = new_store();
    host.disk.insert(Key::Conversation(ROOM).to_bytes(), ("\x01".into(), false));
    assert!(matches!(reload(&mut host), Err(Error::Store(_))));
    host.disk.insert(vec![VERSION_TABLE], ((VERSION + 1).to_bytes(), false));
    assert!(matches!(reload(&mut host), Err(Error::StoreVersion { found: 4, known: 3 })));
}

#[test]
fn queries_return_ascending_events_of_one_conversation() {
    let mut host = new_store();
    let last = 2 * PAGE as u64;
    let reason = UnavailableReason(1);
    for id in [ROOM, OTHER] {
        host.write((1..=last).map(|seq| stored(id, &event(seq, EventKind::Reaction, last - seq, "+"))).collect());
        let range = |from| UnavailableRange { from: Seq(from), to: Seq(from + 1), reason };
        host.write([3, 6, 9].map(|from| Change::Unavailable { conversation: id, range: range(from) }).into());
    }
    for id in [ROOM, OTHER] {
        assert_eq!(seqs(&mut host, id, Query::After(Seq(255), 2)), [256, 257]);
        assert_eq!(seqs(&mut host, id, Query::After(Seq(0), usize::MAX)), (1..=last).collect::<Vec<_>>());
        assert_eq!(seqs(&mut host, id, Query::After(Seq(u64::MAX), 9)), [0_u64; 0]);
        assert_eq!(seqs(&mut host, id, Query::Before(Seq(3), 9)), [1, 2]);
        assert_eq!(seqs(&mut host, id, Query::Before(Seq(u64::MAX), PAGE + 1)), (last / 2..=last).collect::<Vec<_>>());
        assert_eq!(seqs(&mut host, id, Query::Referring(Seq(0), Seq(2))), [last - 2, last - 1]);
        assert_eq!(seqs(&mut host, id, Query::Referring(Seq(2), Seq(1))), [0_u64; 0]);
        assert_eq!(seqs(&mut host, id, Query::Unavailable(Seq(4), Seq(u64::MAX))), [6, 9]);
    }
}

#[test]
fn an_erased_text_is_nowhere_in_the_store() {
    let events = [
        event(1, EventKind::Message, 0, "first"),
        event(2, EventKind::Message, 1, "a secret"),
        event(3, EventKind::Edit, 2, "secret again"),
        event(4, EventKind::Message, 2, "a reply"),
    ];
    // The events are in an earlier transaction, or in the same one.
    for earlier in 0..=events.len() {
        let mut host = new_store();
        let mut changes: Vec<_> = events.iter().map(|event| stored(ROOM, event)).collect();
        host.write(changes.drain(..earlier).collect());
        changes.push(Change::Erase { conversation: ROOM, erasure: Erasure::Deleted(Seq(2)) });
        host.write(changes);
        assert_eq!(["secret", "first", "a reply"].map(|text| has_text(&host, text)), [false, true, true]);
        assert_eq!(seqs(&mut host, ROOM, Query::After(Seq(0), 9)), [1, 2, 3, 4]);
    }
}

#[test]
fn an_erased_author_loses_all_texts() {
    let mut host = new_store();
    host.write(
        (1..=PAGE as u64 + 1).map(|seq| stored(ROOM, &event(seq, EventKind::Message, seq - 1, "secret"))).collect(),
    );
    host.write(vec![
        stored(ROOM, &Event { author: ME, ..event(999, EventKind::Message, 0, "mine") }),
        Change::Erase { conversation: ROOM, erasure: Erasure::Author(AccountId(2)) },
    ]);
    assert_eq!((has_text(&host, "secret"), has_text(&host, "mine")), (false, true));
}

#[test]
fn a_forgotten_log_does_not_come_back_with_an_erasure() {
    let mut host = new_store();
    host.write([ROOM, OTHER].map(|id| stored(id, &event(2, EventKind::Message, 1, "old"))).into());
    host.write(vec![
        stored(ROOM, &event(3, EventKind::Edit, 2, "old")),
        Change::Forget(ROOM),
        Change::Erase { conversation: ROOM, erasure: Erasure::Deleted(Seq(2)) },
    ]);
    for (id, expected) in [(ROOM, Vec::<u64>::new()), (OTHER, vec![2])] {
        assert_eq!(seqs(&mut host, id, Query::After(Seq(0), 9)), expected);
        assert_eq!(seqs(&mut host, id, Query::Referring(Seq(0), Seq(9))), expected);
    }
}

#[test]
fn a_search_finds_the_newest_versions_page_by_page() {
    let mut host = new_store();
    let room = [
        event(1, EventKind::Message, 0, "boat one"),
        event(3, EventKind::Message, 0, "boat edited away"),
        event(4, EventKind::Message, 0, "nothing yet"),
        event(5, EventKind::Message, 0, "boat deleted"),
        event(6, EventKind::Message, 0, "boat hidden"),
        event(8, EventKind::Edit, 3, "gone"),
        event(9, EventKind::Edit, 4, "a Böat now"),
        event(10, EventKind::Deletion, 5, ""),
    ];
    host.write(room.iter().map(|event| stored(ROOM, event)).collect());
    host.write([2, 7].map(|seq| stored(OTHER, &event(seq, EventKind::Message, 0, "boats"))).into());
    let mut page = |before| {
        let wanted = Wanted { before: MessageId(before), limit: 3, ..Wanted::new("BOAT") };
        let found = host.run(async move |io| {
            let show = |found: rove_client_core::messages::search::Found| {
                Some(found).filter(|found| found.item.seq != Some(Seq(6)))
            };
            search(io, ME, &[ROOM, OTHER], &wanted, &show).await
        });
        found.unwrap().iter().map(|found| found.item.message_id.0).collect::<Vec<_>>()
    };
    assert_eq!((page(u64::MAX), page(20)), (vec![70, 40, 20], vec![10]));
}

#[test]
fn the_cases_of_all_back_ends_are_found() {
    for (text, words, expected) in include!("../../../../core/tests/search/cases.rs") {
        let mut host = new_store();
        host.write(vec![stored(ROOM, &event(1, EventKind::Message, 0, &text))]);
        let found = host.run(async move |io| search(io, ME, &[ROOM], &Wanted::new(words), &Some).await).unwrap().pop();
        let mark = |part: Part| if part.is_match { format!("[{}]", part.text) } else { part.text };
        let marked: Option<String> = found.map(|found| found.excerpt.into_iter().map(mark).collect());
        assert_eq!(marked, expected, "{words:?} in {text:?}");
    }
}

#[test]
fn a_name_from_before_avatars_is_loaded() {
    let mut host = new_store();
    let row = Bytes::from("\x01\x05alice\x00");
    host.disk.insert(Key::Name(ME).to_bytes(), (row, false));
    let names = reload(&mut host).unwrap().names;
    assert_eq!((names[0].info.handle.as_str(), names[0].info.avatar), ("alice", None));
}

#[test]
fn keys_are_secret_and_tell_that_the_store_needs_encryption() {
    let mut host = new_store();
    let has_keys = |host: &mut Host| host.run(async |io| has_keys(io).await).unwrap();
    let row = |name: &'static str, value: Option<&'static str>| (Bytes::from(name), value.map(Bytes::from));
    host.write(vec![Change::Fact(Fact::Restore(1))]);
    assert!(!has_keys(&mut host));

    let rows = vec![row("a", Some("old")), row("ab", Some("stays")), row("c", Some("old"))];
    host.write(vec![Change::Keys { rows, is_durable: false }]);
    host.write(vec![Change::Keys { rows: vec![row("a", None), row("c", Some("new"))], is_durable: true }]);
    assert_eq!(host.writes[2..], [false, true]);
    assert_eq!(reload(&mut host).unwrap().keys, [("ab".into(), "stays".into()), ("c".into(), "new".into())]);
    assert_eq!(host.disk.values().filter(|(_, is_secret)| *is_secret).count(), 2);
    assert!(has_keys(&mut host));

    host.run(async |io| reset(io, Some(WRITER)).await).unwrap();
    assert!(!has_keys(&mut host) && !has_text(&host, "stays"));
}

#[test]
fn a_removed_run_leaves_no_reference_range_or_expiry() {
    let mut host = new_store();
    for id in [ROOM, OTHER] {
        let range = UnavailableRange { from: Seq(4), to: Seq(4), reason: UnavailableReason(1) };
        host.write(vec![
            stored(id, &event(1, EventKind::Message, 0, "first")),
            stored(id, &event(2, EventKind::Edit, 1, "kept")),
            stored(id, &event(3, EventKind::Edit, 1, "stored")),
            Change::Unavailable { conversation: id, range },
            Change::Expires { conversation: id, seq: Seq(3), at_ms: 9 },
            stored(id, &event(6, EventKind::Edit, 1, "after")),
        ]);
    }
    host.write(vec![
        stored(ROOM, &event(5, EventKind::Edit, 1, "same transaction")),
        Change::Remove { conversation: ROOM, from: Seq(3), to: Seq(5) },
        // It finds the removed edits in the store.
        Change::Erase { conversation: ROOM, erasure: Erasure::Deleted(Seq(1)) },
    ]);
    assert_eq!(seqs(&mut host, ROOM, Query::After(Seq(0), 9)), [1, 2, 6]);
    assert_eq!(seqs(&mut host, ROOM, Query::Referring(Seq(0), Seq(9))), [2, 6]);
    assert!(seqs(&mut host, ROOM, Query::Unavailable(Seq(0), Seq(9))).is_empty());
    assert_eq!(reload(&mut host).unwrap().expiring, [(9, OTHER, Seq(3))].into());

    host.write(vec![Change::Remove { conversation: OTHER, from: Seq(3), to: Seq(u64::MAX) }]);
    assert_eq!(seqs(&mut host, OTHER, Query::After(Seq(0), 9)), [1, 2]);
    assert_eq!(seqs(&mut host, OTHER, Query::Referring(Seq(0), Seq(9))), [2]);
}

/// Returns the rows of the browser's database in a fixture.
fn released(fixture: &str) -> Disk {
    let path = format!("{}/../../../tests/fixtures/{fixture}.json", env!("CARGO_MANIFEST_DIR"));
    let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap();
    let dump = std::fs::read_to_string(path).unwrap();
    let row = |text: &str| {
        let strings: Vec<&str> = text.split('"').collect();
        let [key, value] = [strings[1], strings[5]].map(|hex| hex.as_bytes().chunks(2).map(byte).collect::<Vec<_>>());
        (key, (value.into(), text.contains("sealed")))
    };
    dump.split("\"key\":").skip(1).map(row).collect()
}

/// Returns the value that release 0.1.2 has for a row of the migrated store.
fn in_released_form(key: &[u8], loaded: &Loaded, disk: &Disk) -> Option<Bytes> {
    let fact = |number| disk.get(&Key::Fact(number).to_bytes()).map(|(value, _)| value.clone());
    let cursor = |partition: u16, value: u64| Some([partition.to_bytes(), value.to_bytes()].concat().into());
    let StoredClock { confirmed_ms, boot, uptime_ms } = loaded.clock;
    match (key, Key::from_bytes(key)) {
        ([RELEASED_NODES], _) => fact(1),
        ([RELEASED_NETWORKS], _) => fact(2),
        ([RELEASED_DECISIONS], _) => Some((7..=10).filter_map(fact).collect::<Vec<_>>().concat().into()),
        (_, Some(Key::Inbox(PartitionId(0)))) => cursor(0, loaded.restored_ms),
        (_, Some(Key::Inbox(PartitionId(0xffff)))) => cursor(0xffff, loaded.awaits_list.into()),
        (_, Some(Key::Inbox(PartitionId(0xfffe)))) => cursor(0xfffe, loaded.has_fixed_names.into()),
        (_, Some(Key::Inbox(PartitionId(0xfff7)))) => cursor(0xfff7, confirmed_ms),
        (_, Some(Key::Inbox(PartitionId(0xfff6)))) => cursor(0xfff6, boot),
        (_, Some(Key::Inbox(PartitionId(0xfff5)))) => cursor(0xfff5, uptime_ms),
        _ => disk.get(key).map(|(value, _)| value.clone()),
    }
}

/// Returns the present fields of an encoded struct.
fn fields_of(value: &impl Wire) -> Vec<Bytes> {
    let mut reader = Reader::new(value.to_bytes());
    std::iter::from_fn(|| <Option<Bytes> as Wire>::take(&mut reader).ok()).flatten().collect()
}

fn assert_migrated(old: &Disk, new: &Disk, loaded: &Loaded) {
    const INVENTED: u32 = u32::MAX - 45;
    for (key, (value, is_secret)) in old.iter().filter(|(key, _)| key[..] != [VERSION_TABLE]) {
        let mut reader = Reader::new(value.clone());
        match Key::from_bytes(key) {
            Some(Key::Conversation(id)) => {
                let old = ConversationRow::take(&mut reader).unwrap();
                let new = loaded.conversations.iter().find(|row| row.id == id).unwrap();
                let (invented, own): (Vec<_>, _) =
                    old.settings.fields.iter().cloned().partition(|one| one.id >= INVENTED);
                assert_eq!(
                    *new,
                    ConversationRow { settings: Settings { fields: own.into() }, record: new.record.clone(), ..old }
                );
                let is_same =
                    |(field, new): (&Field, Bytes)| field.value == new || (new.is_empty() && field.value == [1][..]);
                assert!(
                    invented.len() == fields_of(&new.record).len()
                        && invented.iter().zip(fields_of(&new.record)).all(is_same)
                );
            }
            Some(Key::Outbox(local)) => {
                let new = loaded.outbox.iter().find(|row| row.item.local == local).unwrap();
                assert_eq!(ConversationId::take(&mut reader), Ok(new.conversation));
                let mut old = Item::take(&mut reader).unwrap();
                let invented: Vec<_> =
                    (INVENTED..=u32::MAX).filter_map(|id| old.draft.extensions.get(id).cloned()).collect();
                assert_eq!(invented, fields_of(&new.item.draft.state));
                old.draft.extensions.retain(&|id| id < INVENTED);
                old.draft.state = new.item.draft.state.clone();
                assert_eq!(old, new.item);
            }
            // The key of a counter has its number.
            Some(Key::LastLocal(_) | Key::LastNumber(..)) => assert!(new.contains_key(key), "{key:?}"),
            _ => {
                assert_eq!(in_released_form(key, loaded, new).as_ref(), Some(value), "{key:?}");
                assert_eq!(new.get(key).is_some_and(|(_, is_secret)| *is_secret), *is_secret, "{key:?}");
            }
        }
    }
}

#[test]
fn the_store_of_each_release_is_migrated_whole_also_after_an_aborted_transaction() {
    let names = ["5a9476a", "8ad7d252", "9f975ad4", "f4308f68"].map(|release| format!("{release}/web/browser"));
    for fixture in names.iter().map(String::as_str).chain(["f4308f68/web/browser-user"]) {
        let old = released(fixture);
        let mut host = Host::new(old.clone());
        assert_eq!(
            host.run(async |io| has_keys(io).await).unwrap(),
            old[&vec![VERSION_TABLE]].0 == [2][..],
            "{fixture}"
        );
        host.is_disk_full = true;
        assert!(matches!(reload(&mut host), Err(Error::Store(_))) && host.disk == old, "{fixture}");

        let mut host = Host::new(host.disk);
        let loaded = reload(&mut host).unwrap();
        assert!(loaded.account.is_some() && !loaded.conversations.is_empty(), "{fixture}");
        assert!(loaded.inbox.iter().all(|(partition, _)| (1..0xfff5).contains(&partition.0)), "{fixture}");
        assert_migrated(&old, &host.disk, &loaded);
        reload(&mut host).unwrap();
        assert_eq!(host.writes, [true], "{fixture}: the migration is one durable transaction");
    }
}

#[test]
fn scans_see_the_steps_of_their_transaction() {
    for seed in 0..200 {
        let mut random = ChaCha12Rng::seed_from_u64(seed);
        let mut below = move |limit: u32| u8::try_from(random.next_u32() % limit).unwrap();
        let disk: Disk = (0..below(40)).map(|_| (vec![below(40)], (Bytes::new(), false))).collect();
        let mut model: BTreeMap<_, _> = disk.iter().map(|(key, (value, _))| (key.clone(), value.clone())).collect();
        Host::new(disk).run(async move |io| {
            let mut map = Map::new(io);
            for step in 0..30_u8 {
                let start = below(40);
                let keys = vec![start]..vec![start + 1 + below(20)];
                if below(4) > 0 {
                    model.insert(vec![start], Bytes::from(vec![step]));
                    map.put_bytes(vec![start], vec![step].into(), false);
                } else {
                    model.retain(|key, _| !keys.contains(key));
                    map.delete_bytes(keys, false);
                }
                let keys = vec![below(20)]..vec![20 + below(20)];
                let order = [Order::Ascending, Order::Descending][usize::from(below(2))];
                let limit = usize::from(below(12));
                let mut expected: Vec<_> = model.clone().into_iter().filter(|(key, _)| keys.contains(key)).collect();
                if order == Order::Descending {
                    expected.reverse();
                }
                expected.truncate(limit);
                assert_eq!(map.scan_bytes(keys, order, limit).await.unwrap(), expected, "seed {seed}");
            }
        });
    }
}

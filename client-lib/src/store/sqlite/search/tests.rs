//! Tests of the index.

use proptest::prelude::*;
use rove_client_core::messages::erasure::Erasure;
use rove_client_core::messages::search::Part;
use rove_client_core::storage::map::{Query as Read, Rows};
use rove_client_core::storage::memory::MemoryStore;
use rove_client_core::storage::store::{AppInfo, Change, NameRow};
use rove_client_core::types::AccountInfo;
use rove_protocol::extension::Extensions;
use rove_protocol::file::{Attachments, FileInfo, FileKey, FileRef};
use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, WriterId};
use rove_protocol::message::AvatarId;
use rove_protocol::registry::ContentType;

use super::*;
use crate::store::Extent;

fn id(room: u8) -> ConversationId {
    ConversationId([room; 16])
}

fn event(room: u8, seq: u64, kind: EventKind, refers_to: u64, text: &str) -> Change {
    let event = Event {
        seq: Seq(seq),
        message_id: MessageId(seq * 10 + u64::from(room)),
        time_ms: 0,
        kind,
        author: AccountId(1),
        device: DeviceId(1),
        writer: WriterId([1; 16]),
        post_no: PostNo(seq),
        refers_to: Seq(refers_to),
        content_type: if text.is_empty() { ContentType::None } else { ContentType::Text },
        crypto_epoch: 0,
        mentions: Vec::new().into(),
        body: text.as_bytes().to_vec().into(),
        extensions: Extensions::default(),
    };
    let encoded = event.encode_body().into();
    Change::Event { conversation: id(room), seq: event.seq, refers_to: event.refers_to, encoded }
}

fn store() -> (tempfile::TempDir, SqliteStore) {
    let folder = tempfile::tempdir().unwrap();
    let (store, _) = SqliteStore::open(&folder.path().join("a.db"), None, WriterId([1; 16]), Extent::Whole).unwrap();
    (folder, store)
}

/// Returns a folder with the store of a release, in which these events replace all others.
fn released(fixture: &str, events: &[Change]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.db");
    let fixture = format!("{}/../tests/fixtures/{fixture}/client/alice.db", env!("CARGO_MANIFEST_DIR"));
    std::fs::write(&path, std::fs::read(fixture).unwrap()).unwrap();
    let connection = Connection::open(path).unwrap();
    connection.execute_batch("BEGIN; DELETE FROM events").unwrap();
    for change in events {
        let Change::Event { conversation, seq, refers_to, encoded } = change else { panic!("{change:?}") };
        connection.execute("INSERT OR IGNORE INTO conversations (id) VALUES (?1)", [conversation.0]).unwrap();
        let insert = "INSERT INTO events SELECT conversation, ?2, ?3, ?4 FROM conversations WHERE id = ?1";
        connection.execute(insert, (conversation.0, int(seq.0), int(refers_to.0), &encoded[..])).unwrap();
    }
    connection.execute_batch("COMMIT").unwrap();
    folder
}

const VERSION_4: &str = "2026-12";
const VERSION_13: &str = "5a9476a/cluster";

fn read(store: &SqliteStore, room: u8, query: Read) -> Vec<(Seq, Bytes)> {
    let Rows::Events(events) = store.read(id(room), query).unwrap() else { panic!("no events") };
    events
}

fn find(store: &SqliteStore, wanted: &Wanted) -> Vec<(u8, u64)> {
    let found = store.search(wanted).unwrap();
    found.into_iter().map(|entry| (entry.conversation.0[0], entry.seq.0)).collect()
}

#[test]
fn the_work_for_a_new_message_does_not_grow_with_its_conversation() {
    let (_folder, store) = store();
    let steps = |first: u64, messages: u64| {
        let pair = |seq| [event(1, seq, EventKind::Message, 0, "old"), event(1, seq + 1, EventKind::Edit, seq, "new")];
        let history: Vec<Change> = (first..).step_by(2).take(messages.try_into().unwrap()).flat_map(pair).collect();
        store.write(&history).unwrap();
        let counters = || {
            let inner = store.inner().unwrap();
            [REFERENCES, &super::super::map::referring("ASC")].map(|sql| {
                inner.connection.prepare_cached(sql).unwrap().reset_status(rusqlite::StatementStatus::VmStep)
            })
        };
        counters();
        let last = first + 2 * messages;
        store.write(&pair(last)).unwrap();
        assert_eq!(read(&store, 1, Read::Referring(Seq(last), Seq(last))).len(), 1);
        counters()
    };
    let short = steps(1, 5);
    let long = steps(101, 500);
    assert!(short.iter().zip(long).all(|(short, long)| long > 0 && long <= 2 * short), "{short:?} {long:?}");
}

#[test]
fn messages_are_found_by_their_newest_text() {
    let (_folder, store) = store();
    let message = |seq, text| event(1, seq, EventKind::Message, 0, text);
    store
        .write(&[message(1, "The boat is here"), message(2, "A boathouse!"), message(3, "Où est le BÂTEAU?")])
        .unwrap();
    assert_eq!(find(&store, &Wanted::new("boat")), [(1, 2), (1, 1)]);
    assert_eq!(find(&store, &Wanted::new("boat her")), [(1, 1)]);
    assert_eq!(find(&store, &Wanted::new("bateau ou")), [(1, 3)]);
    store
        .write(&[event(1, 4, EventKind::Edit, 1, "The ship is here"), event(1, 5, EventKind::Deletion, 2, "")])
        .unwrap();
    assert_eq!(find(&store, &Wanted::new("boat")), []);
    assert_eq!(find(&store, &Wanted::new("ship")), [(1, 1)]);
    let edits = [(6, "brig"), (7, "sloop")].map(|(seq, text)| event(1, seq, EventKind::Edit, 3, text));
    store.write(&edits).unwrap();
    assert_eq!((find(&store, &Wanted::new("brig")), find(&store, &Wanted::new("sloop"))), (vec![], vec![(1, 3)]));
    // An older page arrives after the edit and the deletion of its messages.
    store.write(&[event(2, 8, EventKind::Edit, 6, "new"), event(2, 9, EventKind::Deletion, 7, "")]).unwrap();
    store.write(&[event(2, 6, EventKind::Message, 0, "old"), event(2, 7, EventKind::Message, 0, "new")]).unwrap();
    assert_eq!((find(&store, &Wanted::new("old")), find(&store, &Wanted::new("new"))), (vec![], vec![(2, 6)]));
}

#[test]
fn removed_events_leave_the_index_with_their_edits_and_expiries() {
    let (folder, store) = store();
    let expires = |seq| Change::Expires { conversation: id(1), seq: Seq(seq), at_ms: seq };
    let kept = [event(1, 1, EventKind::Message, 0, "first"), event(2, 3, EventKind::Message, 0, "lost"), expires(1)];
    store.write(&kept).unwrap();
    store.write(&[event(1, 2, EventKind::Edit, 1, "lost"), event(1, 3, EventKind::Message, 0, "lost")]).unwrap();
    let remove = Change::Remove { conversation: id(1), from: Seq(2), to: Seq(u64::MAX) };
    let same_batch = event(1, 4, EventKind::Message, 0, "lost");
    let next = event(1, 2, EventKind::Void, 0, "");
    store.write(&[same_batch, expires(4), remove, next]).unwrap();
    assert_eq!(find(&store, &Wanted::new("lost")), [(2, 3)]);
    assert_eq!(find(&store, &Wanted::new("first")), [(1, 1)]);
    assert_eq!(bodies(&store, 1), ["first", ""]);
    drop(store);
    let (_, loaded) = SqliteStore::open(&folder.path().join("a.db"), None, WriterId([1; 16]), Extent::Whole).unwrap();
    assert_eq!(loaded.expiring, [(1, id(1), Seq(1))].into());
}

fn bodies(store: &SqliteStore, room: u8) -> Vec<Bytes> {
    let events = read(store, room, Read::After(Seq(0), 10));
    events.into_iter().map(|(_, event)| Event::decode_body(event).unwrap().body).collect()
}

#[test]
fn a_reply_to_a_deleted_message_keeps_its_text() {
    let (_folder, store) = store();
    let changes = [
        event(1, 1, EventKind::Message, 0, "secret"),
        event(1, 2, EventKind::Edit, 1, "secrets"),
        event(1, 3, EventKind::Message, 1, "reply"),
        Change::Erase { conversation: id(1), erasure: Erasure::Deleted(Seq(1)) },
    ];
    store.write(&changes).unwrap();
    assert_eq!(bodies(&store, 1), ["", "", "reply"]);
    assert_eq!(find(&store, &Wanted::new("secret")), []);
}

#[test]
fn the_texts_of_an_erased_account_leave_the_log_and_the_index() {
    let (_folder, store) = store();
    let erase = |room, author| Change::Erase { conversation: id(room), erasure: Erasure::Author(AccountId(author)) };
    store.write(&[1, 2].map(|room| event(room, 1, EventKind::Message, 0, "boat"))).unwrap();
    let edit = event(1, 2, EventKind::Edit, 1, "boats");
    let new = event(1, 3, EventKind::Message, 0, "boat");
    store.write(&[edit, new, erase(1, 1), erase(2, 9)]).unwrap();
    assert_eq!(bodies(&store, 1), ["", "", ""]);
    assert_eq!(find(&store, &Wanted::new("boat")), [(2, 1)]);
}

#[test]
fn messages_of_a_store_from_before_the_index_are_found() {
    let folder = released(VERSION_4, &[event(1, 1, EventKind::Message, 0, "old")]);
    let (store, _) = SqliteStore::open(&folder.path().join("a.db"), None, WriterId([1; 16]), Extent::Whole).unwrap();
    assert_eq!(find(&store, &Wanted::new("old")), [(1, 1)]);
}

#[test]
fn replies_and_expiries_of_an_older_store_are_indexed() {
    let mut reply = event(1, 3, EventKind::Message, 2, "old");
    if let Change::Event { encoded, .. } = &mut reply {
        let extensions = Extensions::default().with_thread(Some(Seq(1))).with_expiry(Some(5));
        *encoded = Event { extensions, ..Event::decode_body(encoded.clone()).unwrap() }.encode_body().into();
    }
    let folder = released(VERSION_4, &[reply]);
    let (store, loaded) =
        SqliteStore::open(&folder.path().join("a.db"), None, WriterId([1; 16]), Extent::Whole).unwrap();
    assert_eq!(loaded.expiring, [(5_000, id(1), Seq(3))].into());
    assert_eq!(read(&store, 1, Read::Referring(Seq(1), Seq(1))).len(), 1);
}

/// Returns an event whose text is the caption of a file.
fn with_file(mut change: Change) -> Change {
    if let Change::Event { encoded, .. } = &mut change {
        let event = Event::decode_body(encoded.clone()).unwrap();
        let info = FileInfo { name: "lease.pdf".into(), key: FileKey([b'K'; 32]), ..FileInfo::default() };
        let body = Attachments { caption: String::from_utf8(event.body.to_vec()).unwrap(), files: vec![info].into() };
        let extensions = Extensions::default().with_files(&[FileRef { size: 16, ..FileRef::default() }]);
        let content_type = ContentType::Files;
        let body = body.encode_body().into();
        *encoded = Event { content_type, body, extensions, ..event }.encode_body().into();
    }
    change
}

#[test]
fn files_are_found_by_caption_and_name_until_their_key_is_erased() {
    let (_folder, store) = store();
    store.write(&[with_file(event(1, 1, EventKind::Message, 0, "draft"))]).unwrap();
    store.write(&[with_file(event(1, 2, EventKind::Edit, 1, "signed"))]).unwrap();
    assert_eq!(
        (find(&store, &Wanted::new("signed lease")), find(&store, &Wanted::new("draft"))),
        (vec![(1, 1)], vec![])
    );
    store.write(&[Change::Erase { conversation: id(1), erasure: Erasure::Deleted(Seq(1)) }]).unwrap();
    assert_eq!((find(&store, &Wanted::new("lease")), bodies(&store, 1)), (vec![], vec![Bytes::new(); 2]));
}

#[test]
fn a_store_of_version_4_gets_avatars_and_finds_its_files() {
    let folder = released(VERSION_4, &[with_file(event(1, 1, EventKind::Message, 0, ""))]);
    let open = || SqliteStore::open(&folder.path().join("a.db"), None, WriterId([1; 16]), Extent::Whole).unwrap();
    let (store, _) = open();
    assert_eq!(find(&store, &Wanted::new("lease")), [(1, 1)]);
    let avatar = Some(AvatarId([7; 8]));
    let bob = AccountInfo { account: AccountId(2), handle: "bob".into(), name: String::new(), avatar };
    let bob = NameRow { info: bob, app: AppInfo { is_bot: true, user_id: Some("rider-7".into()) } };
    store.write(&[Change::ForgetNames, Change::Name(bob.clone())]).unwrap();
    drop(store);
    assert_eq!(open().1.names, [bob]);
    open().0.write(&[Change::ForgetNames]).unwrap();
    assert_eq!(open().1.names, []);
}

#[test]
fn a_search_covers_one_or_all_conversations_and_has_pages() {
    let (folder, store) = store();
    for seq in 1..=3 {
        let both = [1, 2].map(|room| event(room, seq, EventKind::Message, 0, "noon"));
        store.write(&both).unwrap();
    }
    let mut wanted = Wanted { limit: 4, ..Wanted::new("noon") };
    assert_eq!(find(&store, &wanted), [(2, 3), (1, 3), (2, 2), (1, 2)]);
    wanted.before = MessageId(21);
    assert_eq!(find(&store, &wanted), [(2, 1), (1, 1)]);
    wanted = Wanted { conversation: Some(id(2)), ..Wanted::new("noon") };
    assert_eq!(find(&store, &wanted), [(2, 3), (2, 2), (2, 1)]);
    store.write(&[Change::Forget(id(2))]).unwrap();
    assert_eq!(find(&store, &wanted), []);
    store.wipe().unwrap();
    let (store, _) = SqliteStore::open(&folder.path().join("a.db"), None, WriterId([1; 16]), Extent::Whole).unwrap();
    assert_eq!(find(&store, &Wanted::new("noon")), []);
}

#[test]
fn any_text_is_a_valid_search() {
    let (_folder, store) = store();
    store.write(&[event(1, 1, EventKind::Message, 0, "c++ and \"NOT\" more")]).unwrap();
    for (text, found) in
        [("\"NOT\" -c++ *", 1), (" ?! ⛵ ", 0), ("", 0), ("text:more", 0), ("NEAR(more) OR", 0), ("(", 0)]
    {
        assert_eq!(find(&store, &Wanted::new(text)).len(), found, "{text}");
    }
}

#[test]
fn the_cases_of_all_back_ends_are_found() {
    let (_folder, store) = store();
    for (room, (text, words, expected)) in (1..).zip(include!("../../../../core/tests/search/cases.rs")) {
        store.write(&[event(room, 1, EventKind::Message, 0, &text)]).unwrap();
        let found = store.search(&Wanted { conversation: Some(id(room)), ..Wanted::new(words) }).unwrap().pop();
        let mark = |part: Part| if part.is_match { format!("[{}]", part.text) } else { part.text };
        let marked: Option<String> = found.map(|found| found.excerpt.into_iter().map(mark).collect());
        assert_eq!(marked, expected, "{words:?} in {text:?}");
    }
}

#[test]
fn the_index_of_version_13_is_built_again_by_the_first_search() {
    let message = |room, seq| event(room, seq, EventKind::Message, 0, "明日の会議");
    let events = (1..=u64::from(BATCH) + 3).map(|seq| message(1, seq)).chain((1..=3).map(|seq| message(2, seq)));
    let folder = released(VERSION_13, &events.collect::<Vec<_>>());
    let open = || SqliteStore::open(&folder.path().join("a.db"), None, WriterId([1; 16]), Extent::Whole).unwrap().0;
    let entries = |store: &SqliteStore| -> u32 {
        store.inner().unwrap().connection.query_row("SELECT count(*) FROM texts", [], |row| row.get(0)).unwrap()
    };
    let store = open();
    assert_eq!(entries(&store), 0);
    // The app ends after one batch, and messages change before the rest is indexed.
    assert!(catch_up(&mut store.inner().unwrap().connection).unwrap());
    drop(store);
    let store = open();
    assert_eq!(entries(&store), BATCH);
    let erase = Change::Erase { conversation: id(2), erasure: Erasure::Deleted(Seq(2)) };
    store.write(&[event(2, 4, EventKind::Edit, 1, "休み"), erase, message(2, 5)]).unwrap();
    let wanted = Wanted { limit: usize::MAX, ..Wanted::new("会議") };
    assert_eq!(find(&store, &Wanted { conversation: Some(id(2)), ..wanted.clone() }), [(2, 5), (2, 3)]);
    assert_eq!((find(&store, &wanted).len(), find(&store, &Wanted::new("休"))), (BATCH as usize + 5, vec![(2, 1)]));
    assert!(!catch_up(&mut store.inner().unwrap().connection).unwrap());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    #[test]
    fn the_index_finds_what_the_query_matches(
        texts in prop::collection::vec("[aBß1#会議がｶ한ก้किالכ👩🏽❤🇩\u{fe0f}\u{20e3}\u{200c}\u{200d}\"* 。]{1,12}", 60),
        searches in prop::collection::vec((0_usize..60, 0_usize..6, 1_usize..5), 60),
    ) {
        let (_folder, store) = store();
        let events = (1..).zip(&texts).map(|(seq, text)| event(1, seq, EventKind::Message, 0, text));
        store.write(&events.collect::<Vec<_>>()).unwrap();
        for (index, from, length) in searches {
            let typed: String = texts[index].chars().skip(from).take(length).collect();
            let query = Query::new(&typed);
            let matches = (1_u32..61).zip(&texts).rev().filter(|(_, text)| query.matches(text));
            let matching: Vec<(u8, u64)> = matches.map(|(seq, _)| (1, seq.into())).collect();
            prop_assert_eq!(find(&store, &Wanted { limit: 60, ..Wanted::new(&typed) }), matching, "{:?}", typed);
        }
    }
}

/// Returns the word that only the event of this step has. The index shortens equal beginnings.
fn word(step: usize) -> String {
    format!("{step:03}kumquat{step:03}")
}

/// Returns the changes for the next event of a log, or for a loss of its end.
fn changes_of_step(step: usize, action: u8, room: u8, earlier: u64, last: &mut u64) -> Vec<Change> {
    let conversation = id(room);
    let target = 1 + earlier % (*last).max(1);
    let erase = |erasure| Change::Erase { conversation, erasure };
    *last += 1;
    match action {
        0..4 if *last > 1 => {
            let edit = event(room, *last, EventKind::Edit, target, &word(step));
            let Change::Event { encoded, .. } = &edit else { unreachable!() };
            let erasure = Erasure::Edit(Box::new(Event::decode_body(encoded.clone()).unwrap()));
            vec![edit, erase(erasure)]
        }
        4..6 if *last > 1 => {
            vec![event(room, *last, EventKind::Deletion, target, ""), erase(Erasure::Deleted(Seq(target)))]
        }
        6 => {
            *last = target - 1;
            vec![Change::Remove { conversation, from: Seq(target), to: Seq(u64::MAX) }]
        }
        7 => vec![
            event(room, *last, EventKind::Void, 0, ""),
            erase(Erasure::Purged { until: Seq(target), hides: false }),
        ],
        _ => vec![event(room, *last, EventKind::Message, 0, &word(step))],
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn the_tables_follow_the_map_of_the_core_and_keep_no_erased_word(
        steps in prop::collection::vec((0_u8..16, 1_u8..3, any::<u64>(), any::<bool>()), 60),
    ) {
        let (folder, store) = store();
        let mut model = MemoryStore::default();
        let mut lasts = [0; 3];
        let mut batch = Vec::new();
        for (step, &(action, room, earlier, commits)) in steps.iter().enumerate() {
            batch.extend(changes_of_step(step, action, room, earlier, &mut lasts[usize::from(room)]));
            if commits || step + 1 == steps.len() {
                store.write(&batch).unwrap();
                batch.drain(..).try_for_each(|change| model.write(&change)).unwrap();
            }
        }
        let mut texts = Vec::new();
        for room in [1, 2] {
            for query in [Read::After(Seq(0), 99), Read::Before(Seq(9), 4), Read::Referring(Seq(2), Seq(9))] {
                let expected = model.read(id(room), query);
                prop_assert_eq!(format!("{:?}", store.read(id(room), query)), format!("{expected:?}"));
            }
            let rows = read(&store, room, Read::After(Seq(0), 99)).into_iter();
            let events: Vec<_> = rows.map(|(_, event)| Event::decode_body(event).unwrap()).collect();
            for message in events.iter().filter(|event| event.kind == EventKind::Message) {
                let changes: Vec<_> = events.iter().filter(|event| event.refers_to == message.seq).cloned().collect();
                texts.extend(text_of(message, &changes).map(|text| (text, (room, message.seq.0))));
            }
        }
        prop_assert!(store.scrub().unwrap());
        let files = ["a.db", "a.db-wal"].map(|name| std::fs::read(folder.path().join(name)).unwrap()).concat();
        let files = String::from_utf8_lossy(&files);
        for word in (0..steps.len()).map(word) {
            let expected: Vec<_> = texts.iter().filter(|(text, _)| *text == word).map(|(_, place)| *place).collect();
            prop_assert_eq!(find(&store, &Wanted::new(&word)), expected);
            let is_stored = model.0.values().any(|value| String::from_utf8_lossy(value).contains(&word));
            prop_assert_eq!(files.contains(&word[3..]), is_stored, "{}", word);
        }
    }
}

//! The bytes in these tests are those of release 0.1.2.

use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, Seq, WriterId};
use rove_protocol::message::{Field, Settings};
use rove_protocol::registry::{ErrorCode, EventKind};

use super::*;
use crate::encryption::Many;
use crate::outbox::{Item, LocalId};
use crate::storage::map::at_once;
use crate::storage::memory::MemoryStore;
use crate::storage::record::{BackdatedHead, JournalProgress, SeenProtection, TimerChange, UnverifiedRun};
use crate::storage::store::{DeviceRecord, OutboxRow};

const ROOM: ConversationId = ConversationId([1; 16]);

fn migrated(old: Loaded, decisions: Bytes) -> Loaded {
    let mut store = MemoryStore::default();
    at_once(migrate(&mut store, old, decisions)).unwrap();
    store.load().unwrap()
}

/// Returns a refused post with these extensions, after the migration.
pub(crate) fn migrated_post(extensions: Extensions) -> Draft {
    let draft = Draft { extensions, ..Draft::text(EventKind::Message, Seq(0), "hello") };
    let writer = WriterId([2; 16]);
    let item = Item { local: LocalId(1), tag: None, writer, number: None, draft, created_ms: 0, void: None };
    let outbox = vec![OutboxRow { conversation: ROOM, item, refused: Some(ErrorCode::Forbidden) }];
    let row = migrated(Loaded { outbox, ..Loaded::default() }, Bytes::new()).outbox.remove(0);
    assert_eq!(row.refused, Some(ErrorCode::Forbidden));
    row.item.draft
}

fn settings(fields: &[(u32, &[u8])]) -> Settings {
    Settings { fields: fields.iter().map(|(id, value)| Field { id: *id, value: value.to_vec().into() }).collect() }
}

#[test]
fn each_invented_setting_becomes_its_field() {
    let none = DeviceRecord::default;
    let run = UnverifiedRun { author: AccountId(9), from: Seq(3), to: Seq(4), is_open: true };
    let protection = SeenProtection { plain_until: Seq(2), unverified: Many(vec![run]), ..SeenProtection::default() };
    let journal = JournalProgress { done: MessageId(7), newest: MessageId(8) };
    let cases: [(u32, &[u8], DeviceRecord); 8] = [
        (45, &[1], DeviceRecord { has_backend_settings: true, ..none() }),
        (43, &[1], DeviceRecord { seeks_last: true, ..none() }),
        (41, &[90], DeviceRecord { retention_s: Some(90), ..none() }),
        (31, &[20, 21], DeviceRecord { backdated: Some(BackdatedHead { id: MessageId(20), time_ms: 21 }), ..none() }),
        (15, &[2, 1, 9, 3, 4, 1, 0], DeviceRecord { protection: Some(protection), ..none() }),
        (13, &[5, 60], DeviceRecord { timer: Some(TimerChange { seq: Seq(5), seconds: 60 }), ..none() }),
        (11, &[7, 8], DeviceRecord { journal: Some(journal), ..none() }),
        (9, &[1], DeviceRecord { is_dropped: true, ..none() }),
    ];
    let topic = (Setting::Topic.0, &b"boats"[..]);
    for (below_max, value, record) in cases {
        let row = ConversationRow {
            settings: settings(&[topic, (u32::MAX - below_max, value)]),
            ..ConversationRow::new(ROOM)
        };
        let loaded = migrated(Loaded { conversations: vec![row], ..Loaded::default() }, Bytes::new());
        let expected = ConversationRow { settings: settings(&[topic]), record, ..ConversationRow::new(ROOM) };
        assert_eq!(loaded.conversations, [expected]);
    }
}

#[test]
fn no_setting_of_a_server_comes_back_as_a_fact() {
    let row = ConversationRow { settings: settings(&RECORD.map(|id| (id, &[1, 1][..]))), ..ConversationRow::new(ROOM) };
    assert_eq!(ConversationRow::from_bytes(&row.to_bytes()), Some(row));
}

#[test]
fn each_invented_cursor_becomes_its_fact() {
    for (awaits_list, has_fixed_names) in [(0, 1), (1, 0)] {
        let max = u16::MAX;
        let cursors = [
            (0, 50),
            (3, 9),
            (max - 10, 7),
            (max - 9, 6),
            (max - 8, 5),
            (max - 1, has_fixed_names),
            (max, awaits_list),
        ];
        let inbox = cursors.map(|(partition, id)| (PartitionId(partition), MessageId(id))).into();
        let loaded = migrated(Loaded { inbox, ..Loaded::default() }, Bytes::new());
        assert_eq!(loaded.inbox, [(PartitionId(3), MessageId(9))]);
        assert_eq!(loaded.restored_ms, 50);
        assert_eq!(loaded.clock, StoredClock { confirmed_ms: 5, boot: 6, uptime_ms: 7 });
        assert_eq!([loaded.awaits_list, loaded.has_fixed_names], [awaits_list == 1, has_fixed_names == 1]);
    }
}

#[test]
fn the_decisions_become_four_facts() {
    let devices_and_blocks = [1, 4, 0, 9, 0, 0, 1, 7, 8, 1, 2, 1, 3];
    let log_out_and_pins = [&[1, 1][..], &[6; 32], &[0]].concat();
    for later in [&[][..], &log_out_and_pins] {
        let decisions = migrated(Loaded::default(), [&devices_and_blocks[..], later].concat().into()).decisions;
        assert_eq!(decisions.devices.removed_leaves().devices, [DeviceId(4)]);
        assert_eq!(decisions.devices.checked.map(|checked| checked.restored_ms), Some(8));
        assert_eq!([decisions.blocks.doubted.0, decisions.blocks.undone.0], [[AccountId(2)], [AccountId(3)]]);
        assert_eq!([decisions.is_logging_out, decisions.pins.contains(&[6; 32])], [!later.is_empty(); 2]);
    }
}

//! Flipped bits are found, give no wrong answer, and leave the node in no copy.

use std::collections::BTreeSet;
use std::os::unix::fs::FileExt as _;

use bytes::Bytes;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rove_core::cluster::formation::StoreId;
use rove_core::cluster::membership::MemberMap;
use rove_core::command::Gate;
use rove_core::directory::backends::{AppKeyRow, AppUserRow, HookKind, HookRow, Scopes};
use rove_core::directory::invitations::Invitations;
use rove_core::directory::policy::ClusterPolicy;
use rove_core::directory::tables::{self, ColumnType, Scan, Table, Value};
use rove_core::directory::team::TeamRow;
use rove_core::directory::{
    AccessTokenRow, CodePurpose, CodeRow, Digest, FamilyId, FamilyRow, IdempotencyRow, IdentityKeyRow, LeafRow,
    LinkRow, OutboxRow, PushClaim, PushOptions, PushTargetRow, RefreshTokenRow, RestoreRow, StatusRow, UsageRow,
};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{DeviceId, NodeId};

use super::*;

/// Enough for inner pages in the larger tables.
const ACCOUNTS: u8 = 40;
const PAGE: usize = 4_096;

fn put_rows_of(rows: &mut dyn DirectoryTx, number: u8) -> Result<(), DirectoryError> {
    let id = u64::from(number);
    let account = AccountId(id);
    let device = DeviceId(id);
    let family = FamilyId(id);
    let key = Digest([number; 32]);
    let expires_ms = 9_000 + id;
    rows.put_access_token(&AccessTokenRow { token: key, account, device, family, expires_ms })?;
    let token = RefreshTokenRow { token: key, account, device, family, expires_ms, used_ms: None, successor: None };
    rows.put_refresh_token(&token)?;
    rows.put_family(&FamilyRow {
        key,
        account,
        device,
        family,
        newest: key,
        expires_ms,
        previous: key,
        used_ms: 1,
        first_expires_ms: 2,
    })?;
    rows.put_idempotency(&IdempotencyRow { key, account, device, expires_ms })?;
    rows.put_outbox(&OutboxRow { number: id, gate: Gate::DeviceRevoked(device) })?;
    rows.put_code(&CodeRow { code: key, purpose: CodePurpose::Reset, account, expires_ms })?;
    let options = PushOptions { preview: true, quiet: None };
    rows.put_push_target(&PushTargetRow { device, account, service: 1, address: vec![1; 20], digest: key, options })?;
    rows.put_push_claim(device, PushClaim::Shared)?;
    rows.set_status(account, Some(&StatusRow { text: "away".to_owned(), until_ms: expires_ms }))?;
    rows.set_avatar(account, Some(FileRef { sha256: FileHash(key.0), size: 100 }))?;
    rows.put_usage(&UsageRow { account, quota: None, day: 3, posted: 70 })?;
    rows.put_link(&LinkRow { key, account, expires_ms })?;
    rows.set_erasure(account, Some(expires_ms))?;
    rows.put_identity_key(&IdentityKeyRow { account, key: key.0, gate: id })?;
    rows.put_leaf(&LeafRow { device, account, key: key.0, batch: 1, packages: 1, put_ms: expires_ms })?;
    // The first package needs overflow pages.
    rows.put_key_packages(device, &[Bytes::from(vec![number; if number == 1 { 2 * PAGE } else { 50 }])])?;
    let name = "key".to_owned();
    rows.put_app_key(&AppKeyRow { key, backend: account, scopes: Scopes(1), name, created_ms: 4, expires_ms: None })?;
    rows.put_app_user(&AppUserRow { account, backend: AccountId(1), id: format!("user{number}") })?;
    let kind = HookKind::Events;
    rows.put_hook(&HookRow { backend: account, kind, address: vec![2; 9], allows_on_failure: true, since_ms: 5 })
}

/// Creates a database with rows in every table, and closes it. Returns its bytes.
fn with_all_tables(dir: &Path) -> Vec<u8> {
    let (mut db, _) = filled(dir, 1..=ACCOUNTS.into());
    let fill = &mut |rows: &mut dyn DirectoryTx| {
        (1..=ACCOUNTS).try_for_each(|number| put_rows_of(rows, number))?;
        rows.put_members(&MemberMap::founded(&[(NodeId(1), StoreId([1; 16]))].into(), 2))?;
        rows.put_invitations(&Invitations::default())?;
        rows.put_policy(&ClusterPolicy::default())?;
        rows.put_team(&TeamRow::default())?;
        rows.put_restore(&RestoreRow { restored_ms: 7, backup_ms: 6 })
    };
    db.transaction(fill).unwrap();
    drop(db);
    fs::read(dir.join("directory.db")).unwrap()
}

type Scans = Vec<(&'static Table, Scan)>;

/// Returns the rows of a scan, or `None` for an error.
fn answer(rows: &dyn DirectoryRead, table: &'static Table, scan: &Scan) -> Option<Vec<Vec<Value>>> {
    let mut found = Vec::new();
    let visit = &mut |row| {
        found.push(row);
        Ok(true)
    };
    rows.scan(table, scan, visit).ok().map(|()| found)
}

fn answers(rows: &dyn DirectoryRead, scans: &Scans) -> Vec<Option<Vec<Vec<Value>>>> {
    scans.iter().map(|(table, scan)| answer(rows, table, scan)).collect()
}

/// Returns scans that read every row by each of its keys, and also keys without a row.
fn by_key(rows: &dyn DirectoryRead) -> Scans {
    let mut scans = Scans::new();
    for lookup in lookups::all() {
        let all = answer(rows, lookup.table, &Scan::of(lookup.index)).unwrap();
        let key_of = |row: &Vec<Value>| lookup.positions().map(|column| row[column].clone()).collect();
        let mut keys: BTreeSet<Vec<Value>> = all.iter().map(key_of).collect();
        for absent in [0, ACCOUNTS + 1] {
            let value = |column: usize| match lookup.table.columns[column].kind {
                ColumnType::Integer => Value::Integer(absent.into()),
                ColumnType::Text => Value::Text(format!("account{absent}")),
                ColumnType::Blob => Value::Blob(vec![absent; 32]),
            };
            keys.insert(lookup.positions().map(value).collect());
        }
        scans.extend(keys.into_iter().map(|equal| (lookup.table, Scan { equal, ..Scan::of(lookup.index) })));
    }
    scans
}

/// Returns a scan of each index of each table whose rows can be checked one by one.
fn of_lists() -> Scans {
    let checked = tables::all().filter(|table| lookups::Lookup::of_single_rows(table).is_some());
    checked.flat_map(|table| table.indexes.iter().map(move |index| (table, Scan::of(index)))).collect()
}

fn overwrite(dir: &Path, position: usize, byte: u8) {
    let file = fs::File::options().write(true).open(dir.join("directory.db")).unwrap();
    file.write_all_at(&[byte], position as u64).unwrap();
}

/// Flips one bit for each seed, in a closed database or in an open one. Each read must give the
/// right answer or an error. The check must report damage, unless all answers are right.
fn flip_bits(seeds: std::ops::Range<u64>) {
    let original = tempfile::tempdir().unwrap();
    let bytes = with_all_tables(original.path());
    let db = DirectoryDb::open(original.path()).unwrap();
    let key_scans = by_key(&db.committed());
    let list_scans = of_lists();
    let right = answers(&db.committed(), &key_scans);
    let right_lists = answers(&db.committed(), &list_scans);
    assert!(right.iter().chain(&right_lists).all(Option::is_some));
    // Most other bytes are free space.
    let used: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at] != 0).collect();
    let mut found = 0;
    for seed in seeds.clone() {
        let mut random = StdRng::seed_from_u64(seed);
        let position = match random.random_range(0..8) {
            0 => random.random_range(0..120),
            1 => random.random_range(0..bytes.len() / PAGE) * PAGE + random.random_range(0..16),
            _ => used[random.random_range(0..used.len())],
        };
        let flipped = bytes[position] ^ (1 << random.random_range(0..8));
        let case = format!("seed {seed}, byte {position}");
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("directory.db"), &bytes).unwrap();
        if random.random() {
            overwrite(dir.path(), position, flipped);
        }
        let db = match DirectoryDb::open(dir.path()) {
            Err(DirectoryError::Corrupt(_)) => {
                found += 1;
                continue;
            }
            opened => opened.expect(&case),
        };
        let mut reader = db.reader().unwrap();
        overwrite(dir.path(), position, flipped);
        let rows = reader.rows().unwrap();
        let lists = answers(rows, &list_scans);
        let answers = answers(rows, &key_scans);
        for (answer, right) in answers.iter().zip(&right) {
            assert!(answer.is_none() || answer == right, "{case}: {answer:?}, not {right:?}");
        }
        for (list, right) in lists.iter().zip(right_lists.iter().flatten()) {
            assert!(list.iter().flatten().all(|row| right.contains(row)), "{case}: a list has a wrong row");
        }
        match db.files().check(|| true) {
            Err(DirectoryError::Corrupt(_)) => found += 1,
            checked => assert!(checked.expect(&case) && answers == right && lists == right_lists, "{case}: not found"),
        }
    }
    assert!(found > seeds.count() * 3 / 4, "only {found} flips have hit data");
}

#[test]
fn a_flipped_bit_is_found_and_gives_no_wrong_answer() {
    flip_bits(0..40);
}

#[test]
fn many_more_flipped_bits_are_found() {
    flip_bits(40..600);
}

#[test]
fn every_column_of_every_table_has_a_checksum() {
    let dir = tempfile::tempdir().unwrap();
    with_all_tables(dir.path());
    let connection = Connection::open(dir.path().join("directory.db")).unwrap();
    let query = "SELECT name, ncol FROM pragma_table_list WHERE name NOT GLOB 'sqlite*' AND name != 'checksum'";
    let mut statement = connection.prepare(query).unwrap();
    for table in statement.query_map([], |row| Ok((row.get::<_, String>(0)?, row.get::<_, u8>(1)?))).unwrap() {
        let (table, width) = table.unwrap();
        let defined = tables::all().find(|defined| defined.name == table).expect(&table);
        assert!(defined.columns.len() == usize::from(width) && lookups::of_table(defined).count() > 0, "{table}");
        assert!(connection.prepare(&format!("SELECT * FROM {table}")).unwrap().exists([]).unwrap(), "{table}");
    }
    assert!(lookups::all().iter().zip(1..).all(|(lookup, number)| lookup.number == number));
}

/// Flips a bit in the password hash of account 7, in a closed database.
fn damage_password(dir: &Path) {
    let bytes = fs::read(dir.join("directory.db")).unwrap();
    let hash = b"hash of account7";
    overwrite(dir, bytes.windows(hash.len()).position(|part| part == hash).unwrap(), b'H');
}

fn is_damaged<T>(result: &Result<T, DirectoryError>) -> bool {
    matches!(result, Err(DirectoryError::Corrupt(_)))
}

#[test]
fn a_write_does_not_hide_damage() {
    let dir = tempfile::tempdir().unwrap();
    let row = filled(dir.path(), 1..=9).0.committed().account(AccountId(7)).unwrap().unwrap();
    damage_password(dir.path());
    let mut db = DirectoryDb::open(dir.path()).unwrap();
    db.transaction(&mut |rows| rows.put_account(&row)).unwrap();
    assert!(is_damaged(&db.files().check(|| true)) && db.files().damage().reason().is_some());
}

#[test]
fn sender_and_receiver_each_refuse_a_damaged_copy() {
    let one = tempfile::tempdir().unwrap();
    let other = tempfile::tempdir().unwrap();
    drop(filled(one.path(), 1..=9));
    damage_password(one.path());
    let from = DirectoryDb::open(one.path()).unwrap();
    let to = DirectoryDb::open(other.path()).unwrap();
    let staged = ship(from.files().capture().unwrap(), &to, 10_000);
    assert!(is_damaged(&staged.applied()) && is_damaged(&staged.applied_with_sound_indexes()));
    assert_eq!(to.files().damage().reason(), None);
    let copy = from.files().capture().unwrap().copy(|| true).unwrap().unwrap();
    assert!(is_damaged(&copy.check(|| true)) && from.files().damage().reason().is_some());
}

#[test]
fn a_copy_that_is_damaged_later_does_not_condemn_its_original() {
    let dir = tempfile::tempdir().unwrap();
    let (db, _) = filled(dir.path(), 1..=9);
    let copy = db.files().capture().unwrap().copy(|| true).unwrap().unwrap();
    assert!(copy.check(|| true).unwrap());
    Connection::open(dir.path().join("copy-1.db")).unwrap().execute("UPDATE account SET state = 1", []).unwrap();
    assert!(is_damaged(&copy.check(|| true)));
    assert_eq!(db.files().damage().reason(), None);
}

/// Writes as earlier releases do: each entry of the log writes `meta`, and a restore `restore`.
#[test]
fn rows_that_an_earlier_release_has_written_are_no_damage() {
    for last in ["INSERT OR REPLACE INTO meta SELECT * FROM meta", "INSERT OR REPLACE INTO restore VALUES (1, 2, 3)"] {
        let dir = tempfile::tempdir().unwrap();
        drop(filled(dir.path(), 1..=9));
        let earlier = Connection::open(dir.path().join("directory.db")).unwrap();
        earlier.execute_batch(&format!("UPDATE account SET name = 'new' WHERE id = 7; {last}")).unwrap();
        assert!(!earlier.prepare("SELECT * FROM checksum").unwrap().exists([]).unwrap(), "erased handles would stay");
        drop(earlier);

        let other = tempfile::tempdir().unwrap();
        let mut to = DirectoryDb::open(other.path()).unwrap();
        let mut staged = to.files().stage().unwrap();
        staged.write(&fs::read(dir.path().join("directory.db")).unwrap()).unwrap();
        assert_eq!(staged.applied_with_sound_indexes().unwrap(), 9);
        to.install(staged, &install(9)).unwrap();
        for db in [DirectoryDb::open(dir.path()).unwrap(), to] {
            assert_eq!(db.committed().account(AccountId(7)).unwrap().unwrap().name, "new");
            assert!(db.files().check(|| true).unwrap());
        }
    }
}

#[test]
fn a_damaged_index_of_an_old_release_does_not_spread_but_its_backup_opens() {
    let dir = tempfile::tempdir().unwrap();
    let other = tempfile::tempdir().unwrap();
    drop(filled(dir.path(), 1..=9));
    let earlier = Connection::open(dir.path().join("directory.db")).unwrap();
    earlier.execute("DELETE FROM checksum", []).unwrap();
    let query = "SELECT rootpage FROM sqlite_schema WHERE name = 'account_by_handle'";
    let page: u16 = earlier.query_row(query, [], |row| row.get(0)).unwrap();
    drop(earlier);
    let mut bytes = fs::read(dir.path().join("directory.db")).unwrap();
    // The last byte of the handle of the first account.
    bytes[usize::from(page) * PAGE - 1] ^= 1;
    let to = DirectoryDb::open(other.path()).unwrap();
    let mut staged = to.files().stage().unwrap();
    staged.write(&bytes).unwrap();
    assert!(is_damaged(&staged.applied_with_sound_indexes()));
    assert_eq!(staged.applied().unwrap(), 9);
}

#[test]
fn reads_beside_writes_report_no_damage() {
    let dir = tempfile::tempdir().unwrap();
    let (mut db, mut machine) = filled(dir.path(), 1..=1);
    let mut reader = db.reader().unwrap();
    let files = db.files().clone();
    let writing = std::thread::spawn(move || (2..200).for_each(|number| sign_up(&mut db, &mut machine, number)));
    while !writing.is_finished() {
        for _ in 0..100 {
            reader.rows().unwrap().meta().unwrap();
        }
        assert!(files.check(|| true).unwrap());
    }
    writing.join().unwrap();
}

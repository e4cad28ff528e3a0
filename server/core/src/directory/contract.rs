//! The test suite that every store of the directory must pass. The tests of a store call [`suite`].

#![allow(clippy::unwrap_used, clippy::missing_panics_doc, reason = "a test suite: a failed check panics")]

mod backends;
mod keys;
mod names;

use bytes::Bytes;
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, DeviceId, NodeId};

use super::NEVER_MS;
use super::command::{Credentials, DirectoryCommand, DirectoryEffect, DirectoryOutcome, NewDevice, NewToken};
use super::error::DirectoryError;
use super::handle::Handle;
use super::machine::DirectoryMachine;
use super::memory::MemoryDirectory;
use super::rows::{
    AccessTokenRow, AccountFilter, AccountRow, AccountState, CodePurpose, CodeRow, DeviceRow, Digest, FamilyId,
    FamilyRow, IdempotencyRow, LinkRow, Meta, OutboxRow, PushClaim, PushOptions, PushTargetRow, QuietHours,
    RefreshTokenRow, RestoreRow, StatusRow, UsageRow,
};
use super::store::{DirectoryRead, DirectoryStore, DirectoryTx};
use crate::cluster::formation::StoreId;
use crate::cluster::membership::MemberMap;
use crate::command::{Actor, Batch, Envelope, Gate, Origin};
use crate::directory::invitations::Invitations;

/// Runs every check, each on a new, empty store from `make`.
pub fn suite<S: DirectoryStore>(make: impl Fn() -> S) {
    a_new_store_is_empty(&mut make());
    rows_read_back_and_replace_their_key(&mut make());
    a_failed_transaction_changes_nothing(&mut make());
    a_handle_has_one_owner(&mut make());
    lists_are_ordered_and_omit_revoked_devices(&mut make());
    tokens_are_removed_with_their_family_or_device(&mut make());
    purge_removes_the_rows_that_expired_first(&mut make());
    the_oldest_rows_of_the_outbox_are_removed_first(&mut make());
    the_map_of_members_is_one_row(&mut make());
    a_device_has_one_push_target(&mut make());
    codes_are_removed_alone_or_with_their_purpose(&mut make());
    accounts_are_listed_by_handle_and_selected_by_text_and_state(&mut make());
    usage_is_kept_for_a_day_or_with_a_quota(&mut make());
    links_expire_or_are_forgotten_with_their_account(&mut make());
    the_earliest_erasure_is_due_first(&mut make());
    a_status_stays_until_it_is_removed_or_forgotten(&mut make());
    avatars_are_replaced_removed_and_listed_in_pages(&mut make());
    the_last_restore_replaces_earlier_ones(&mut make());
    the_last_invitations_replace_earlier_ones(&mut make());
    the_last_policy_replaces_earlier_ones(&mut make());
    backends::users_are_found_by_any_id_and_listed_in_pages(&mut make());
    backends::keys_and_hooks_belong_to_their_back_end(&mut make());
    names::the_index_has_the_present_names_of_accounts_with_a_device(&mut make());
    keys::identity_keys_are_listed_in_pages_and_forgotten(&mut make());
    keys::leaves_are_listed_by_account_and_by_age(&mut make());
    keys::key_packages_are_replaced_cut_and_removed_with_their_leaf(&mut make());
    numbers_above_the_range_of_i64_round_trip(&mut make());
    the_machine_has_the_same_results_as_in_memory(&mut make());
}

/// Returns an entry with the sign-up of an account. Its secrets are derived from the handle.
pub fn sign_up(ticket: u64, time_ms: u64, handle: &str) -> Vec<u8> {
    entry(ticket, time_ms, &sign_up_command(handle, None))
}

pub(super) fn entry(ticket: u64, time_ms: u64, command: &DirectoryCommand) -> Vec<u8> {
    let origin = Origin { node: NodeId(1), ticket };
    Batch { time_ms, commands: vec![Envelope { origin, command: Bytes::from(command.encode()) }] }.encode()
}

pub(super) fn sign_up_command(handle: &str, idempotency: Option<Digest>) -> DirectoryCommand {
    DirectoryCommand::SignUp {
        handle: Handle::parse(handle).unwrap(),
        name: format!("The {handle}"),
        password_hash: format!("hash of {handle}"),
        device: NewDevice { name: "phone".to_owned(), credentials: credentials(handle) },
        idempotency,
    }
}

pub(super) fn token(label: &str) -> Digest {
    Digest::of(label.as_bytes())
}

pub(super) fn credentials(label: &str) -> Credentials {
    Credentials {
        secret: token(&format!("{label} secret")),
        access: NewToken { token: token(&format!("{label} access")), lifetime_ms: 900_000 },
        refresh: NewToken { token: token(&format!("{label} refresh")), lifetime_ms: 30 * 86_400_000 },
    }
}

fn write<S: DirectoryStore>(store: &mut S, mut work: impl FnMut(&mut dyn DirectoryTx)) {
    store
        .transaction(&mut |tx| {
            work(tx);
            Ok(())
        })
        .unwrap();
}

fn read<S: DirectoryStore, T>(store: &S, mut work: impl FnMut(&dyn DirectoryRead) -> Result<T, DirectoryError>) -> T {
    let mut result = None;
    store
        .read(&mut |rows| {
            result = Some(work(rows)?);
            Ok(())
        })
        .unwrap();
    result.unwrap()
}

fn meta_of<S: DirectoryStore>(store: &S) -> Meta {
    read(store, |rows| rows.meta())
}

fn account(id: u64, key: &str) -> AccountRow {
    AccountRow {
        id: AccountId(id),
        handle: key.to_uppercase(),
        handle_key: key.to_owned(),
        name: "Name".to_owned(),
        password_hash: "$argon2id$…".to_owned(),
        state: AccountState::Active,
        created_ms: 5,
    }
}

fn device(id: u64, account: u64) -> DeviceRow {
    DeviceRow {
        id: DeviceId(id),
        account: AccountId(account),
        name: "phone".to_owned(),
        secret: token("secret"),
        created_ms: 6,
        revoked_ms: None,
    }
}

fn access(label: &str, device: u64, family: u64, expires_ms: u64) -> AccessTokenRow {
    AccessTokenRow {
        token: token(label),
        account: AccountId(1),
        device: DeviceId(device),
        family: FamilyId(family),
        expires_ms,
    }
}

fn refresh(label: &str, device: u64, family: u64, expires_ms: u64) -> RefreshTokenRow {
    RefreshTokenRow {
        token: token(label),
        account: AccountId(1),
        device: DeviceId(device),
        family: FamilyId(family),
        expires_ms,
        used_ms: None,
        successor: None,
    }
}

fn family_row(label: &str, device: u64, family: u64, expires_ms: u64) -> FamilyRow {
    FamilyRow {
        key: token(label),
        account: AccountId(1),
        device: DeviceId(device),
        family: FamilyId(family),
        newest: token("newest"),
        expires_ms,
        previous: token("previous"),
        used_ms: 7,
        first_expires_ms: 8,
    }
}

fn a_new_store_is_empty<S: DirectoryStore>(store: &mut S) {
    assert_eq!(meta_of(store), Meta::default());
    assert_eq!(read(store, |rows| rows.account(AccountId(1))), None);
    assert_eq!(read(store, |rows| rows.outbox(9)), Vec::new());
}

fn rows_read_back_and_replace_their_key<S: DirectoryStore>(store: &mut S) {
    let meta = Meta {
        applied: 1,
        state_hash: 2,
        time_ms: 3,
        last_account: 4,
        last_device: 5,
        last_family: 6,
        last_gate: 7,
        apply_version: 8,
    };
    let mut first = account(1, "alice");
    let mut phone = device(2, 1);
    let mut used = refresh("r", 2, 3, 1_000);
    let key = IdempotencyRow { key: token("k"), account: AccountId(1), device: DeviceId(2), expires_ms: 9 };
    write(store, |tx| {
        tx.put_meta(&Meta::default()).unwrap();
        tx.put_meta(&meta).unwrap();
        tx.put_account(&first).unwrap();
        tx.put_device(&phone).unwrap();
        tx.put_access_token(&access("a", 2, 3, 1_000)).unwrap();
        tx.put_refresh_token(&used).unwrap();
        tx.put_refresh_token(&refresh("exchanged", 2, 3, 1_000)).unwrap();
        tx.put_family(&family_row("f", 2, 3, 1_000)).unwrap();
        tx.put_idempotency(&key).unwrap();
        // A transaction sees its own writes.
        assert_eq!(tx.account(AccountId(1)).unwrap().as_ref(), Some(&first));
        assert_eq!(tx.meta().unwrap(), meta);
    });
    "alicia".clone_into(&mut first.handle_key);
    first.state = AccountState::Suspended;
    phone.revoked_ms = Some(8);
    used.used_ms = Some(7);
    used.successor = Some(token("r2"));
    write(store, |tx| {
        tx.put_account(&first).unwrap();
        tx.put_device(&phone).unwrap();
        tx.put_refresh_token(&used).unwrap();
        tx.remove_refresh_token(&token("exchanged")).unwrap();
        tx.put_family(&family_row("f", 2, 3, 2_000)).unwrap();
    });
    assert_eq!(meta_of(store), meta);
    assert_eq!(read(store, |rows| rows.account(AccountId(1))), Some(first.clone()));
    assert_eq!(read(store, |rows| rows.account_by_handle("alicia")), Some(first));
    assert_eq!(read(store, |rows| rows.account_by_handle("alice")), None);
    assert_eq!(read(store, |rows| rows.device(DeviceId(2))), Some(phone));
    assert_eq!(read(store, |rows| rows.access_token(&token("a"))), Some(access("a", 2, 3, 1_000)));
    assert_eq!(read(store, |rows| rows.refresh_token(&token("r"))), Some(used));
    assert_eq!(read(store, |rows| rows.refresh_token(&token("exchanged"))), None);
    assert_eq!(read(store, |rows| rows.family(&token("f"))), Some(family_row("f", 2, 3, 2_000)));
    assert_eq!(read(store, |rows| rows.idempotency(&token("k"))), Some(key));
    assert_eq!(read(store, |rows| rows.access_token(&token("other"))), None);
}

fn a_failed_transaction_changes_nothing<S: DirectoryStore>(store: &mut S) {
    let failed = store.transaction(&mut |tx| {
        tx.put_account(&account(1, "alice"))?;
        tx.put_meta(&Meta { applied: 1, ..Meta::default() })?;
        Err(DirectoryError::Store("on purpose".to_owned()))
    });
    assert!(failed.is_err());
    assert_eq!(read(store, |rows| rows.account(AccountId(1))), None);
    assert_eq!(meta_of(store), Meta::default());
}

fn a_handle_has_one_owner<S: DirectoryStore>(store: &mut S) {
    write(store, |tx| tx.put_account(&account(1, "alice")).unwrap());
    let taken = store.transaction(&mut |tx| tx.put_account(&account(2, "alice")));
    assert!(taken.is_err());
    assert_eq!(read(store, |rows| rows.account(AccountId(2))), None);
    assert_eq!(read(store, |rows| rows.account_by_handle("alice")), Some(account(1, "alice")));
}

fn lists_are_ordered_and_omit_revoked_devices<S: DirectoryStore>(store: &mut S) {
    write(store, |tx| {
        for id in [3, 1, 2] {
            tx.put_account(&account(id, &format!("a{id}"))).unwrap();
            tx.put_device(&device(10 + id, 1)).unwrap();
        }
        tx.put_device(&device(20, 2)).unwrap();
        tx.put_device(&DeviceRow { revoked_ms: Some(1), ..device(12, 1) }).unwrap();
    });
    let ids = |rows: Vec<DeviceRow>| rows.iter().map(|row| row.id.0).collect::<Vec<_>>();
    assert_eq!(ids(read(store, |rows| rows.devices_of(AccountId(1)))), [11, 13]);
    let named = read(store, |rows| rows.accounts(&[AccountId(3), AccountId(9), AccountId(1)]));
    assert_eq!(named.iter().map(|row| row.id.0).collect::<Vec<_>>(), [3, 1]);
}

fn tokens_are_removed_with_their_family_or_device<S: DirectoryStore>(store: &mut S) {
    write(store, |tx| {
        for (label, device, family) in [("a1", 1, 1), ("a2", 1, 2), ("a3", 2, 3)] {
            tx.put_access_token(&access(label, device, family, 9)).unwrap();
            tx.put_refresh_token(&refresh(label, device, family, 9)).unwrap();
            tx.put_family(&family_row(label, device, family, 9)).unwrap();
        }
        tx.remove_family(FamilyId(1)).unwrap();
    });
    let left = |store: &S| {
        ["a1", "a2", "a3"].map(|label| {
            let access = read(store, |rows| rows.access_token(&token(label))).is_some();
            assert_eq!(access, read(store, |rows| rows.refresh_token(&token(label))).is_some());
            assert_eq!(access, read(store, |rows| rows.family(&token(label))).is_some());
            access
        })
    };
    assert_eq!(left(store), [false, true, true]);
    write(store, |tx| tx.remove_tokens_of(DeviceId(1)).unwrap());
    assert_eq!(left(store), [false, false, true]);
}

fn purge_removes_the_rows_that_expired_first<S: DirectoryStore>(store: &mut S) {
    let labels = ["t5", "t3", "t9", "t4"];
    write(store, |tx| {
        for (label, expires_ms) in labels.iter().zip([5, 3, 9, 4]) {
            tx.put_access_token(&access(label, 1, 1, expires_ms)).unwrap();
            tx.put_refresh_token(&refresh(label, 1, 1, expires_ms)).unwrap();
            tx.put_family(&family_row(label, 1, 1, expires_ms)).unwrap();
            let key = IdempotencyRow { key: token(label), account: AccountId(1), device: DeviceId(1), expires_ms };
            tx.put_idempotency(&key).unwrap();
        }
        tx.purge(5, 2).unwrap();
    });
    let left = |store: &S| {
        labels.map(|label| {
            let there = read(store, |rows| rows.access_token(&token(label))).is_some();
            assert_eq!(there, read(store, |rows| rows.refresh_token(&token(label))).is_some());
            assert_eq!(there, read(store, |rows| rows.family(&token(label))).is_some());
            assert_eq!(there, read(store, |rows| rows.idempotency(&token(label))).is_some());
            there
        })
    };
    assert_eq!(left(store), [true, false, true, false]);
    write(store, |tx| tx.purge(5, 2).unwrap());
    assert_eq!(left(store), [false, false, true, false]);
}

fn the_oldest_rows_of_the_outbox_are_removed_first<S: DirectoryStore>(store: &mut S) {
    let gates = [
        Gate::DeviceRevoked(DeviceId(7)),
        Gate::AccountSuspended(AccountId(8)),
        Gate::AccountRestored(AccountId(8)),
        Gate::ApplyVersion(u16::MAX),
        Gate::Leaves { account: AccountId(8), has_any: true },
        Gate::Leaves { account: AccountId(8), has_any: false },
        Gate::Check { backend: AccountId(8), is_on: true },
        Gate::Check { backend: AccountId(8), is_on: false },
    ];
    let rows: Vec<OutboxRow> = gates.into_iter().zip(1..).map(|(gate, number)| OutboxRow { number, gate }).collect();
    write(store, |tx| {
        for row in rows.iter().rev() {
            tx.put_outbox(row).unwrap();
        }
    });
    assert_eq!(read(store, |tx| tx.outbox(2)), rows[..2]);
    write(store, |tx| tx.remove_outbox(2).unwrap());
    assert_eq!(read(store, |tx| tx.outbox(9)), rows[2..]);
}

fn numbers_above_the_range_of_i64_round_trip<S: DirectoryStore>(store: &mut S) {
    let meta = Meta { applied: 1, state_hash: u64::MAX, ..Meta::default() };
    write(store, |tx| tx.put_meta(&meta).unwrap());
    assert_eq!(meta_of(store), meta);
}

fn founded() -> MemberMap {
    let store = |node: u8| (NodeId(u64::from(node)), StoreId([node; 16]));
    MemberMap::founded(&(1..=3).map(store).collect(), 6)
}

fn the_map_of_members_is_one_row<S: DirectoryStore>(store: &mut S) {
    assert_eq!(read(store, |rows| rows.members()), None, "no change since the cluster was formed");
    let first = founded().replace(NodeId(3), StoreId([9; 16]), None).unwrap();
    let second = first.add(NodeId(4), StoreId([4; 16]), "four.example:7684").unwrap();
    for map in [first, second] {
        write(store, |tx| {
            tx.put_members(&map).unwrap();
            assert_eq!(tx.members().unwrap().as_ref(), Some(&map));
        });
        assert_eq!(read(store, |rows| rows.members()), Some(map));
    }
}

pub(super) fn push_target(device: u64, account: u64, address: &str) -> PushTargetRow {
    PushTargetRow {
        device: DeviceId(device),
        account: AccountId(account),
        service: 2,
        address: format!("sealed {address}").into_bytes(),
        digest: token(address),
        options: PushOptions { preview: true, quiet: Some(QuietHours { from: 1_320, to: 420 }) },
    }
}

fn a_device_has_one_push_target<S: DirectoryStore>(store: &mut S) {
    let rows = [push_target(1, 7, "one"), push_target(3, 7, "three"), push_target(2, 8, "two")];
    let plain = PushTargetRow { options: PushOptions::default(), ..push_target(1, 7, "other") };
    write(store, |tx| rows.iter().for_each(|row| tx.put_push_target(row).unwrap()));
    assert_eq!(read(store, |rows| rows.push_target(DeviceId(2))), Some(rows[2].clone()));
    assert_eq!(read(store, |rows| rows.push_targets_of(AccountId(7))), rows[..2]);
    write(store, |tx| tx.put_push_target(&plain).unwrap());
    assert_eq!(read(store, |rows| rows.push_targets_of(AccountId(7))), [plain, rows[1].clone()]);
    let same = push_target(5, 9, "two");
    write(store, |tx| tx.put_push_target(&same).unwrap());
    assert_eq!(read(store, |rows| rows.push_targets_at(&token("two"))), [rows[2].clone(), same]);
    for claim in [PushClaim::Sole, PushClaim::Displaced, PushClaim::Shared] {
        write(store, |tx| tx.put_push_claim(DeviceId(1), claim).unwrap());
        assert_eq!(read(store, |rows| rows.push_claim(DeviceId(1))), Some(claim));
    }
    write(store, |tx| tx.remove_push_target(DeviceId(1)).unwrap());
    assert_eq!(read(store, |rows| rows.push_claim(DeviceId(1))), None);
    assert_eq!(read(store, |rows| rows.push_target(DeviceId(1))), None);
    assert_eq!(read(store, |rows| rows.push_targets_of(AccountId(7))), [rows[1].clone()]);
}

fn codes_are_removed_alone_or_with_their_purpose<S: DirectoryStore>(store: &mut S) {
    let row = |label, purpose, account| CodeRow {
        code: token(label),
        purpose,
        account: AccountId(account),
        expires_ms: NEVER_MS,
    };
    let rows = [
        row("a", CodePurpose::Recovery, 1),
        row("b", CodePurpose::Recovery, 2),
        row("c", CodePurpose::Reset, 1),
        row("d", CodePurpose::Invitation, 0),
    ];
    write(store, |tx| {
        for row in &rows {
            tx.put_code(row).unwrap();
        }
        tx.purge(u64::MAX >> 2, 9).unwrap();
    });
    let left = |store: &S| {
        let found = rows.iter().filter(|row| read(store, |rows| rows.code(&row.code)).as_ref() == Some(row));
        found.map(|row| row.code).collect::<Vec<_>>()
    };
    assert_eq!(left(store).len(), 4);
    write(store, |tx| tx.remove_codes_of(AccountId(1), CodePurpose::Recovery).unwrap());
    write(store, |tx| tx.remove_code(&token("d")).unwrap());
    assert_eq!(left(store), [token("b"), token("c")]);
}

fn accounts_are_listed_by_handle_and_selected_by_text_and_state<S: DirectoryStore>(store: &mut S) {
    write(store, |tx| {
        for (id, handle, name, state) in [
            (1, "mike", "Mike", AccountState::Active),
            (2, "alice", "Alice Ünal", AccountState::Suspended),
            (3, "zoë", "", AccountState::Active),
            (4, "bob", "Bob, friend of ALICE", AccountState::Active),
        ] {
            let handle = handle.to_owned();
            let name = name.to_owned();
            tx.put_account(&AccountRow { handle, name, state, ..account(id, &format!("key {id}")) }).unwrap();
        }
    });
    let list = |after: &str, text: &str, suspended, limit| {
        let filter = AccountFilter { after: after.to_owned(), text: text.to_owned(), suspended, bots: false };
        let rows = read(store, |rows| rows.list_accounts(&filter, limit));
        rows.into_iter().map(|row| row.id.0).collect::<Vec<_>>()
    };
    assert_eq!((list("", "", false, 3), list("mike", "", false, 3)), (vec![2, 4, 1], vec![3]));
    assert_eq!((list("", "Alice", false, 9), list("", "Ünal", false, 9)), (vec![2, 4], vec![2]));
    assert_eq!((list("", "", true, 9), list("", "bob", true, 9)), (vec![2], vec![]));
    assert_eq!(list("", "%", false, 9), [0; 0], "a text is no pattern");
    let bot = AccountRow { password_hash: AccountRow::BOT.to_owned(), ..account(5, "key 5") };
    write(store, |tx| tx.put_account(&bot).unwrap());
    let bots = AccountFilter { bots: true, ..AccountFilter::default() };
    assert_eq!(read(store, |rows| rows.list_accounts(&bots, 9)), [bot]);
}

fn links_expire_or_are_forgotten_with_their_account<S: DirectoryStore>(store: &mut S) {
    let link = |key, account, expires_ms| LinkRow { key: Digest([key; 32]), account: AccountId(account), expires_ms };
    let links = [link(1, 1, 9), link(2, 2, 5), link(3, 2, 9)];
    write(store, |tx| {
        for row in &links {
            tx.put_link(row).unwrap();
        }
        tx.put_device(&DeviceRow { name: "phone".to_owned(), revoked_ms: Some(1), ..device(1, 1) }).unwrap();
        tx.forget(AccountId(1)).unwrap();
        tx.purge(5, 9).unwrap();
    });
    assert_eq!(links.map(|row| read(store, |rows| rows.link(&row.key))), [None, None, Some(link(3, 2, 9))]);
    assert_eq!(read(store, |rows| rows.device(DeviceId(1))).unwrap().name, "");
}

fn the_last_restore_replaces_earlier_ones<S: DirectoryStore>(store: &mut S) {
    let restore = |rows: &dyn DirectoryRead| rows.restore();
    assert_eq!(read(store, restore), None);
    for row in [RestoreRow { restored_ms: 9, backup_ms: 7 }, RestoreRow { restored_ms: 8, backup_ms: 3 }] {
        store.transaction(&mut |tx| tx.put_restore(&row)).unwrap();
        assert_eq!(read(store, restore), Some(row));
    }
}

fn the_last_policy_replaces_earlier_ones<S: DirectoryStore>(store: &mut S) {
    let stored = |rows: &dyn DirectoryRead| rows.policy();
    let mut policy = read(store, stored);
    assert_eq!(policy.version, 0);
    for days in ["30", "7"] {
        policy = policy.with([("keep_days".to_owned(), days.to_owned())]);
        store.transaction(&mut |tx| tx.put_policy(&policy)).unwrap();
        assert_eq!(read(store, stored), policy);
    }
}

fn the_last_invitations_replace_earlier_ones<S: DirectoryStore>(store: &mut S) {
    let stored = |rows: &dyn DirectoryRead| rows.invitations();
    let map = MemberMap::founded(&[(NodeId(1), StoreId([1; 16]))].into(), 1);
    let mut invitations = read(store, stored);
    assert_eq!(invitations, Invitations::default());
    for secret in [b"a", b"b"] {
        invitations = invitations.invite(&[Digest::of(secret)], None, 9, &map, 0).unwrap();
        store.transaction(&mut |tx| tx.put_invitations(&invitations)).unwrap();
        assert_eq!(read(store, stored), invitations);
    }
}

fn avatars_are_replaced_removed_and_listed_in_pages<S: DirectoryStore>(store: &mut S) {
    let file = |byte| FileRef { sha256: FileHash([byte; 32]), size: byte.into() };
    write(store, |tx| {
        for (account, avatar) in [(4, Some(4)), (1, Some(1)), (2, Some(2)), (3, Some(3)), (1, Some(9)), (2, None)] {
            tx.set_avatar(AccountId(account), avatar.map(file)).unwrap();
        }
    });
    assert_eq!([1, 2].map(|account| read(store, |rows| rows.avatar(AccountId(account)))), [Some(file(9)), None]);
    let page = |after| read(store, |rows| rows.avatars(AccountId(after), 2));
    assert_eq!(page(0), [(AccountId(1), file(9)), (AccountId(3), file(3))]);
    assert_eq!(page(3), [(AccountId(4), file(4))]);
}

fn a_status_stays_until_it_is_removed_or_forgotten<S: DirectoryStore>(store: &mut S) {
    let status = StatusRow { text: "away".to_owned(), until_ms: u64::MAX };
    let accounts = [1, 2, 3].map(AccountId);
    write(store, |tx| {
        for account in accounts {
            tx.set_status(account, Some(&status)).unwrap();
        }
        tx.set_status(AccountId(1), None).unwrap();
        tx.forget(AccountId(2)).unwrap();
    });
    assert_eq!(accounts.map(|account| read(store, |rows| rows.status(account))), [None, None, Some(status)]);
}

fn the_earliest_erasure_is_due_first<S: DirectoryStore>(store: &mut S) {
    for (account, at_ms) in [(1, Some(7)), (2, Some(6)), (3, Some(5)), (3, None)] {
        write(store, |tx| tx.set_erasure(AccountId(account), at_ms).unwrap());
    }
    assert_eq!([5, 9].map(|now_ms| read(store, |rows| rows.due_erasure(now_ms))), [None, Some(AccountId(2))]);
    assert_eq!([1, 3].map(|account| read(store, |rows| rows.erasure(AccountId(account)))), [Some(7), None]);
}

fn usage_is_kept_for_a_day_or_with_a_quota<S: DirectoryStore>(store: &mut S) {
    let row = |account, quota, day, posted| UsageRow { account: AccountId(account), quota, day, posted };
    let rows = [
        row(1, None, 8, 99),
        row(2, Some(50), 8, 50),
        row(3, None, 9, 100),
        row(4, Some(200), 9, 150),
        row(5, Some(0), 9, 0),
        row(6, None, 7, 1),
    ];
    write(store, |tx| rows.iter().for_each(|row| tx.put_usage(row).unwrap()));
    assert_eq!(read(store, |rows| rows.over_quota(9, 100, 9)), [AccountId(3), AccountId(5)]);
    assert_eq!(read(store, |rows| rows.over_quota(9, 100, 1)), [AccountId(3)]);
    write(store, |tx| tx.purge_usage(9, 1).unwrap());
    let left = |store: &S| {
        let found = rows.iter().filter(|row| read(store, |rows| rows.usage(row.account)).as_ref() == Some(row));
        found.map(|row| row.account.0).collect::<Vec<_>>()
    };
    assert_eq!(left(store), [1, 2, 3, 4, 5]);
    write(store, |tx| tx.purge_usage(9, 9).unwrap());
    assert_eq!(left(store), [2, 3, 4, 5]);
}

/// Runs a script with all kinds of commands on the store and in memory, and compares the results.
fn the_machine_has_the_same_results_as_in_memory<S: DirectoryStore>(store: &mut S) {
    let mut memory = MemoryDirectory::default();
    let mut machine = DirectoryMachine::load(&memory).unwrap();
    let mut in_memory = machine.clone();
    let actor = Actor { account: AccountId(1), device: DeviceId(1) };
    let rotate = |presented: &str, next: &str| DirectoryCommand::RotateRefresh {
        presented: token(presented),
        access: NewToken { token: token(&format!("{next} access")), lifetime_ms: 900_000 },
        refresh: NewToken { token: token(next), lifetime_ms: 86_400_000 },
    };
    let script = [
        sign_up_command("Alice", Some(token("key"))),
        sign_up_command("alice", Some(token("key"))),
        sign_up_command("ALICE", None),
        sign_up_command("bob", None),
        DirectoryCommand::AddDevice {
            account: AccountId(1),
            verified: "hash of Alice".to_owned(),
            device: NewDevice { name: "laptop".to_owned(), credentials: credentials("laptop") },
            idempotency: None,
        },
        rotate("laptop refresh", "laptop 2"),
        rotate("laptop refresh", "laptop 3"),
        rotate("laptop 2", "laptop 4"),
        DirectoryCommand::RegisterPush { target: push_target(1, 1, "phone") },
        DirectoryCommand::RegisterPush { target: push_target(3, 1, "laptop") },
        DirectoryCommand::DropPush { device: DeviceId(1), digest: Some(token("phone")) },
        DirectoryCommand::RevokeDevice { actor, device: DeviceId(3) },
        DirectoryCommand::SuspendAccount { account: AccountId(2) },
        DirectoryCommand::GateDone { number: 1 },
        DirectoryCommand::RestoreAccount { account: AccountId(2) },
        DirectoryCommand::ChangePassword {
            actor,
            verified: "hash of Alice".to_owned(),
            password_hash: "new".to_owned(),
            log_out_others: true,
        },
        DirectoryCommand::SetRecoveryCodes { actor, verified: "new".to_owned(), codes: vec![token("code")] },
        DirectoryCommand::ResetPassword { code: token("code"), password_hash: "newer".to_owned() },
        DirectoryCommand::CountPosted { posted: vec![(AccountId(1), 7), (AccountId(2), u64::MAX)] },
        DirectoryCommand::SetQuota { account: AccountId(2), quota: Some(9) },
        DirectoryCommand::ChangeMembers { map: founded().leave(NodeId(3)).unwrap() },
        DirectoryCommand::ChangeMembers { map: founded().leave(NodeId(2)).unwrap() },
    ];
    let mut effects = Vec::new();
    let mut effects_in_memory = Vec::new();
    for (command, index) in script.iter().zip(1..) {
        let data = entry(index, 1_000 * index, command);
        store.transaction(&mut |tx| machine.apply(tx, index, &data, &mut effects)).unwrap();
        in_memory.apply(&mut memory, index, &data, &mut effects_in_memory).unwrap();
    }
    assert_eq!(effects, effects_in_memory);
    assert_eq!(machine.state_hash(), in_memory.state_hash());
    assert_eq!(meta_of(store), memory.meta().unwrap());
    for id in 0..4 {
        assert_eq!(read(store, |rows| rows.account(AccountId(id))), memory.account(AccountId(id)).unwrap());
        assert_eq!(read(store, |rows| rows.device(DeviceId(id))), memory.device(DeviceId(id)).unwrap());
        assert_eq!(read(store, |rows| rows.usage(AccountId(id))), memory.usage(AccountId(id)).unwrap());
        assert_eq!(read(store, |rows| rows.devices_of(AccountId(id))), memory.devices_of(AccountId(id)).unwrap());
    }
    for label in ["Alice access", "Alice refresh", "laptop refresh", "laptop 2", "laptop 3", "bob refresh"] {
        let label = token(label);
        assert_eq!(read(store, |rows| rows.access_token(&label)), memory.access_token(&label).unwrap());
        assert_eq!(read(store, |rows| rows.refresh_token(&label)), memory.refresh_token(&label).unwrap());
    }
    assert_eq!(read(store, |rows| rows.outbox(9)), memory.outbox(9).unwrap());
    assert_eq!(read(store, |rows| rows.members()), Some(founded().leave(NodeId(3)).unwrap()));
    // Equal results prove nothing if all commands fail.
    let done = effects.iter().filter(|effect| {
        use DirectoryOutcome::{Failed, Overtaken};
        matches!(effect, DirectoryEffect::Answer { outcome, .. } if !matches!(outcome, Failed(_) | Overtaken))
    });
    assert_eq!(done.count(), 19);
}

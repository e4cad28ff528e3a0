//! The checks of the rows of backends.

use rove_protocol::ids::AccountId;

use super::{read, write};
use crate::directory::backends::{AppKeyRow, AppUserRow, HookKind, HookRow, Scopes};
use crate::directory::{Digest, DirectoryStore};

const RIDES: AccountId = AccountId(1);
const FOOD: AccountId = AccountId(2);

pub(super) fn users_are_found_by_any_id_and_listed_in_pages<S: DirectoryStore>(store: &mut S) {
    let users = [(10, RIDES, "A"), (11, RIDES, "a"), (12, RIDES, "a\0b"), (13, RIDES, "ä"), (14, FOOD, "a")]
        .map(|(account, backend, id)| AppUserRow { account: AccountId(account), backend, id: id.to_owned() });
    write(store, |tx| users.iter().rev().for_each(|row| tx.put_app_user(row).unwrap()));
    for user in &users {
        assert_eq!(read(store, |rows| rows.app_user(user.backend, &user.id)).as_ref(), Some(user));
        assert_eq!(read(store, |rows| rows.app_user_of(user.account)).as_ref(), Some(user));
    }
    assert_eq!(read(store, |rows| rows.app_users(RIDES, "", 2)), users[..2]);
    assert_eq!(read(store, |rows| rows.app_users(RIDES, "a", 9)), users[2..4]);
    write(store, |tx| tx.forget(AccountId(11)).unwrap());
    assert_eq!(read(store, |rows| rows.app_user(RIDES, "a")), None);
}

pub(super) fn keys_and_hooks_belong_to_their_back_end<S: DirectoryStore>(store: &mut S) {
    let keys = [(1, RIDES, None), (2, RIDES, Some(9)), (3, RIDES, None), (4, FOOD, None)].map(
        |(byte, backend, expires_ms)| AppKeyRow {
            key: Digest([byte; 32]),
            backend,
            scopes: Scopes(5),
            name: "ci".to_owned(),
            created_ms: 7,
            expires_ms,
        },
    );
    let hooks = [(RIDES, HookKind::Events), (RIDES, HookKind::Check), (FOOD, HookKind::Check)]
        .map(|(backend, kind)| HookRow { backend, kind, address: vec![1], allows_on_failure: true, since_ms: 3 });
    write(store, |tx| {
        keys.iter().rev().for_each(|row| tx.put_app_key(row).unwrap());
        hooks.iter().rev().for_each(|row| tx.put_hook(row).unwrap());
        tx.remove_app_key(&keys[2].key).unwrap();
        tx.remove_hook(FOOD, HookKind::Check).unwrap();
    });
    assert_eq!(read(store, |rows| rows.app_keys(RIDES)), keys[..2]);
    assert_eq!(read(store, |rows| rows.hooks()), hooks[..2]);
    write(store, |tx| tx.forget(RIDES).unwrap());
    assert_eq!([0, 3].map(|at| read(store, |rows| rows.app_key(&keys[at].key)).is_some()), [false, true]);
}

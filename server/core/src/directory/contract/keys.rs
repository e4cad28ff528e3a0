//! The checks of the keys of end-to-end encryption.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, DeviceId};

use super::{read, write};
use crate::directory::{DirectoryStore, IdentityKeyRow, LeafRow};

pub(super) fn identity_keys_are_listed_in_pages_and_forgotten<S: DirectoryStore>(store: &mut S) {
    let row = |account, byte| IdentityKeyRow { account: AccountId(account), key: [byte; 32], gate: byte.into() };
    write(store, |tx| {
        for (account, byte) in [(4, 4), (1, 1), (2, 2), (3, 3), (1, 9)] {
            tx.put_identity_key(&row(account, byte)).unwrap();
        }
        tx.forget(AccountId(2)).unwrap();
    });
    assert_eq!(
        [1, 2].map(|account| read(store, |rows| rows.identity_key(AccountId(account)))),
        [Some(row(1, 9)), None]
    );
    let page = |after| read(store, |rows| rows.identity_keys(AccountId(after), 2));
    assert_eq!((page(0), page(3)), (vec![row(1, 9), row(3, 3)], vec![row(4, 4)]));
}

pub(super) fn leaves_are_listed_by_account_and_by_age<S: DirectoryStore>(store: &mut S) {
    let leaves = [(1, 7, 30), (2, 8, 20), (3, 7, 20), (4, 7, 10)].map(|(device, account, put_ms)| LeafRow {
        device: DeviceId(device),
        account: AccountId(account),
        key: [5; 32],
        batch: u64::MAX,
        packages: 50,
        put_ms,
    });
    write(store, |tx| {
        for leaf in leaves.iter().rev() {
            tx.put_leaf(&LeafRow { packages: 0, ..*leaf }).unwrap();
            tx.put_leaf(leaf).unwrap();
        }
    });
    assert_eq!(read(store, |rows| rows.leaves_of(AccountId(7))), [leaves[0], leaves[2], leaves[3]]);
    assert_eq!(read(store, |rows| rows.stale_leaves(30, 9)), [leaves[3], leaves[1], leaves[2]]);
    assert_eq!(read(store, |rows| rows.stale_leaves(30, 2)), [leaves[3], leaves[1]]);
    write(store, |tx| tx.remove_leaf(DeviceId(1)).unwrap());
    assert_eq!([1, 2].map(|device| read(store, |rows| rows.leaf(DeviceId(device)))), [None, Some(leaves[1])]);
}

pub(super) fn key_packages_are_replaced_cut_and_removed_with_their_leaf<S: DirectoryStore>(store: &mut S) {
    let slots = ["a", "b", "c"].map(Bytes::from);
    write(store, |tx| {
        for device in 1..=4 {
            tx.put_key_packages(DeviceId(device), &slots).unwrap();
        }
        tx.put_key_packages(DeviceId(2), &slots[2..]).unwrap();
        tx.remove_key_packages(DeviceId(3), 2).unwrap();
        tx.remove_leaf(DeviceId(4)).unwrap();
    });
    let of = |device| -> Vec<Bytes> {
        (0..4).filter_map(|slot| read(store, |rows| rows.key_package(DeviceId(device), slot))).collect()
    };
    assert_eq!([1, 2, 3, 4].map(of), [slots.to_vec(), slots[2..].to_vec(), slots[..2].to_vec(), Vec::new()]);
}

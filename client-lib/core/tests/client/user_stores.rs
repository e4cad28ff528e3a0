//! The choice of the store for a backend's user.

use bytes::Bytes;
use rove_client_core::risk::Risk;
use rove_client_core::storage::handover::{Emptying, Handover};
use rove_client_core::storage::store::{AccountRow, AppInfo, Loaded, NameRow};
use rove_client_core::storage::user_store::StoreClaim::{self, LoggedIn, NeedsLogIn, Other};
use rove_client_core::types::AccountInfo;
use rove_protocol::ids::AccountId;

const SERVER: &str = "rove://chat.example:7683";

fn store(change: impl FnOnce(&mut AccountRow)) -> Loaded {
    let mut row = AccountRow {
        server: SERVER.to_owned(),
        account: AccountId(7),
        handle: "u0123456789abcdef".to_owned(),
        secret: Bytes::from_static(b"secret"),
        refresh_token: "token".to_owned(),
        user_id: Some("anna".to_owned()),
        ..AccountRow::default()
    };
    change(&mut row);
    Loaded { account: Some(row), ..Loaded::default() }
}

fn claim(loaded: &Loaded) -> StoreClaim {
    StoreClaim::of(loaded, SERVER, "anna", true)
}

#[test]
fn only_the_same_user_at_the_same_server_opens_a_store() {
    assert_eq!(claim(&store(|_| {})), LoggedIn);
    assert_eq!(claim(&Loaded::default()), Other);
    assert_eq!(claim(&store(|row| row.user_id = Some("Anna".to_owned()))), Other);
    assert_eq!(claim(&store(|row| row.server = "rove://test.example:7683".to_owned())), Other);
    assert_eq!(claim(&store(|row| row.server = "rove://chat.example:443".to_owned())), NeedsLogIn);
    assert_eq!(claim(&store(|row| row.refresh_token.clear())), NeedsLogIn);
    assert_eq!(claim(&store(|row| row.secret.clear())), NeedsLogIn);
}

#[test]
fn the_store_of_an_earlier_release_is_judged_by_its_profile() {
    let mut loaded = store(|row| row.user_id = None);
    assert_eq!(claim(&loaded), NeedsLogIn);
    for (user_id, expected) in [("anna", LoggedIn), ("ben", Other)] {
        let info = AccountInfo { account: AccountId(7), handle: String::new(), name: String::new(), avatar: None };
        loaded.names = vec![NameRow { info, app: AppInfo { is_bot: false, user_id: Some(user_id.to_owned()) } }];
        assert_eq!(claim(&loaded), expected);
    }
    assert_eq!(claim(&store(|row| (row.user_id, row.handle) = (None, "anna".to_owned()))), Other);
}

#[test]
fn a_login_does_not_empty_the_keys_of_a_device_that_is_logged_in() {
    let with_keys = |loaded| Loaded { keys: vec![(Bytes::new(), Bytes::new())], ..loaded };
    let may_empty = |loaded| {
        Handover::new(&loaded, true).unwrap().check_emptying(Emptying::Allowed(Some(Risk::HistoryLoss))).is_ok()
    };
    assert!(!may_empty(with_keys(store(|_| {}))));
    assert!(may_empty(store(|_| {})) && may_empty(with_keys(store(|row| row.refresh_token.clear()))));
}

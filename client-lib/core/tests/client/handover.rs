//! Which login keeps the store of an earlier device.

use bytes::Bytes;
use rove_client_core::storage::handover::Handover;
use rove_client_core::storage::store::{AccountRow, Loaded};
use rove_protocol::ids::{AccountId, DeviceId, WriterId};

const WRITER: WriterId = WriterId([1; 16]);

fn otto(server: &str, device: u64) -> AccountRow {
    let server = server.to_owned();
    let handle = "otto".to_owned();
    let secret = Bytes::from_static(b"secret");
    AccountRow { server, account: AccountId(7), device: DeviceId(device), handle, secret, ..AccountRow::default() }
}

fn store(account: AccountRow) -> Loaded {
    Loaded { account: Some(account), keys: vec![(Bytes::from_static(b"\x01"), Bytes::new())], ..Loaded::default() }
}

#[test]
fn rove_14_10_2_only_tls_proves_that_a_server_is_the_same() {
    for (earlier, new, natively, in_a_browser) in [
        ("rove://a:1?pin=A", "rove://a:1?pin=A", true, true),
        ("rove://a:1?pin=A&pin=B", "rove://moved:2?pin=B", true, false),
        ("rove://a:1?pin=A", "rove://a:1?pin=X", false, true),
        ("rove://a:1", "rove://a:1?pin=X", false, true),
        ("rove://a:1?pin=A", "https://a", true, true),
        ("rove://a:1", "rove://other:1,a:1", false, false),
        ("http://localhost:1", "http://localhost:1", true, true),
        ("http://localhost:1", "http://localhost:2", false, false),
    ] {
        let loaded = store(otto(earlier, 1));
        let keeps = |checks_pins| Handover::new(&loaded, checks_pins).unwrap().keep(&otto(new, 2), WRITER).is_some();
        assert_eq!((keeps(true), keeps(false)), (natively, in_a_browser), "{earlier}, then {new}");
    }
}

#[test]
fn a_new_pin_beside_a_known_one_is_not_trusted_for_the_log_in() {
    let loaded = store(otto("rove://a:1?pin=A", 1));
    let both = "rove://a:1?pin=X&pin=A";
    let handover = Handover::new(&loaded, true).unwrap();
    assert_eq!(handover.address(both), "rove://a:1?pin=A");
    assert!(handover.keep(&otto(both, 2), WRITER).is_some());
}

#[test]
fn the_number_and_the_handle_of_the_account_must_be_the_same() {
    let loaded = store(otto("rove://a:1", 1));
    for (account, handle, keeps) in [(7, "OTTO", true), (8, "otto", false), (7, "nila", false)] {
        let new = AccountRow { account: AccountId(account), handle: handle.to_owned(), ..otto("rove://a:1", 2) };
        assert_eq!(Handover::new(&loaded, true).unwrap().keep(&new, WRITER).is_some(), keeps, "{account} {handle}");
    }
}

#[test]
fn an_earlier_device_that_may_still_run_is_not_revoked() {
    let rejected = otto("rove://a:1", 1);
    let without_secrets = AccountRow { secret: Bytes::new(), ..rejected.clone() };
    let logged_in = AccountRow { refresh_token: "token".to_owned(), ..rejected.clone() };
    for (earlier, revokes) in [(rejected, Some(DeviceId(1))), (without_secrets, None), (logged_in, None)] {
        let kept = Handover::new(&store(earlier), true).unwrap().keep(&otto("rove://a:1", 2), WRITER);
        assert_eq!(kept.unwrap().revokes, revokes);
    }
}

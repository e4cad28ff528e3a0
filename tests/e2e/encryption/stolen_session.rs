//! A session without the account's keys destroys nothing, and the other devices learn of changes.

use rove_client::{EncryptionStatus, KeyWarning, Proof};
use rove_protocol::message::{
    AccountKeys, Body as _, GetKeys, MarkVault, PutArchive, PutKeys, PutVault, PutVerifications,
};
use rove_protocol::registry::{Method, VaultStage};
use rove_tests::Rove;
use rove_tests::person::{Person, Session};

use super::*;

const STRICT: [(&str, &str); 1] = [("ROVE_KEY_RESET_NEEDS_PROOF", "true")];

/// Returns a session without keys, and its leaf that names the identity with a wrong signature.
async fn keyless(world: &World, owner: &Client) -> (Session, PutKeys) {
    let (credentials, token) = rove_tests::people::logged_in(&world.server, owner.handle()).await;
    let ids = [owner.account().0.to_be_bytes(), credentials.hello().device.0.to_be_bytes()].concat();
    let mut session = Person { credentials, token }.connect(&world.server).await;
    let keys = session.request(Method::GetKeys, GetKeys::new(owner.account()).encode_body()).await;
    let identity = AccountKeys::decode_body(keys.body).unwrap().identity.unwrap();
    let package = [&ids[..], &identity, &[1; 64]].concat();
    (session, PutKeys::new(identity, None, [2; 32], 1, Vec::new().into(), package.into()))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_without_keys_cannot_change_the_history_code() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let code = alice.create_recovery_code().await.unwrap();
    let (mut session, leaf) = keyless(&world, &alice).await;
    for has_leaf in [false, true] {
        for (method, body) in [
            (Method::MarkVault, MarkVault::new(None, VaultStage::Ended).encode_body()),
            (Method::PutVault, PutVault::new([1; 16], true, false, 0, 0, "vault".into()).encode_body()),
            (Method::PutArchive, PutArchive::new(true, 1, 0, "part".into()).encode_body()),
            (Method::PutVerifications, PutVerifications::new(0, "record".into()).encode_body()),
        ] {
            assert_eq!(session.request(method, body).await.code, ErrorCode::NoKeys, "{method}, {has_leaf}");
        }
        assert_eq!(session.request(Method::PutKeys, leaf.encode_body()).await.code, ErrorCode::None);
    }
    let new = world.log_in("alice", "new").await;
    assert_no_keys(new.remove_recovery_code().await);
    new.use_code(&code).await.unwrap();
    new.remove_recovery_code().await.unwrap();
    assert_eq!(alice.recovery_status().await.unwrap(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reset_needs_the_password_each_time_and_a_refusal_keeps_the_keys() {
    let world = World::start_with(&STRICT);
    let alice = world.keyed("alice").await;
    let (mut session, leaf) = keyless(&world, &alice).await;
    let reset = PutKeys::new([3; 32], Some(leaf.identity), [2; 32], 1, Vec::new().into(), "key".into());
    for put in [leaf, reset] {
        assert_eq!(session.request(Method::PutKeys, put.encode_body()).await.code, ErrorCode::NoKeys);
    }
    alice.reset_encryption_with(Proof::Password(PASSWORD.into())).await.unwrap();
    let code = alice.create_recovery_code().await.unwrap();
    for proof in [Proof::Password("a guess".into()), Proof::IdToken("a.b.c".into())] {
        assert_eq!(alice.reset_encryption_with(proof).await.unwrap_err().code(), ErrorCode::Forbidden);
    }
    assert_eq!(alice.reset_encryption().await.unwrap_err().code(), ErrorCode::Forbidden);
    assert_eq!((alice.device_keys(), alice.key_warning()), (EncryptionStatus::On, None));
    alice.renew_recovery().await.unwrap();
    world.log_in("alice", "new").await.use_code(&code).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_resets_block_no_code_and_no_other_device() {
    let world = World::start_with(&STRICT);
    let alice = world.keyed("alice").await;
    let code = alice.create_recovery_code().await.unwrap();
    let (mut session, leaf) = keyless(&world, &alice).await;
    let reset = PutKeys::new([3; 32], Some(leaf.identity), [2; 32], 1, Vec::new().into(), "key".into());
    // An account may upload 200 batches at once.
    for _ in 0..210 {
        assert_eq!(session.request(Method::PutKeys, reset.encode_body()).await.code, ErrorCode::NoKeys);
    }
    // The code works only while the account has its identity.
    world.log_in("alice", "new").await.use_code(&code).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_warns_of_changes_that_another_one_has_made() {
    let warning = async |client: &Client| client.recovery_status().await.map(|_| client.key_warning()).unwrap();
    let world = World::start();
    let phone = world.keyed("alice").await;
    let laptop = world.log_in("alice", "laptop").await;
    assert_eq!(warning(&laptop).await, None);
    laptop.use_code(&phone.create_recovery_code().await.unwrap()).await.unwrap();
    laptop.renew_recovery().await.unwrap();
    assert_eq!(warning(&phone).await, None);

    laptop.create_recovery_code().await.unwrap();
    assert_eq!((warning(&phone).await, warning(&laptop).await), (Some(KeyWarning::RecoveryReplaced), None));
    phone.close().await;
    let phone = world.reopen("alice").await;
    assert_eq!(phone.key_warning(), Some(KeyWarning::RecoveryReplaced));
    phone.dismiss_key_warning().await.unwrap();
    assert_eq!(warning(&phone).await, None);

    laptop.remove_recovery_code().await.unwrap();
    assert_eq!((warning(&phone).await, warning(&laptop).await), (Some(KeyWarning::RecoveryRemoved), None));
    laptop.reset_encryption().await.unwrap();
    assert_no_keys(phone.enable_encryption().await);
    assert_eq!((phone.key_warning(), laptop.key_warning()), (Some(KeyWarning::KeysReset), None));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_terminal_resets_with_the_password_and_warns_the_other_device() {
    let world = World::start_with(&STRICT);
    let first = Rove::sign_up(&world.server, world.dir.path(), "alice");
    first.prints("encryption on");
    Rove::log_in(&world.server, &world.dir.path().join("second"), "alice").prints("encryption reset --yes");
    assert!(first.prints("encryption status --json").contains(r#""warning":"keys_reset""#));
    assert!(String::from_utf8_lossy(&first.run("list", 0).stderr).contains("were reset on another device"));
}

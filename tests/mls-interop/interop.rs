//! mls-rs, another implementation of MLS, as a member of the same group.

#[allow(dead_code, reason = "the tests of rove-mls use the rest")]
#[path = "../../client-lib/mls/tests/mls/device.rs"]
mod device;
#[allow(dead_code, reason = "the tests of rove-mls use the rest")]
#[path = "../../client-lib/mls/tests/mls/forged.rs"]
mod forged;
mod provider;

#[path = "../../client-lib/mls/src/crypto.rs"]
mod crypto;

use std::time::Duration;

use mls_rs::client_builder::{MlsConfig, PaddingMode};
use mls_rs::group::ReceivedMessage;
use mls_rs::identity::SigningIdentity;
use mls_rs::identity::basic::{BasicCredential, BasicIdentityProvider};
use mls_rs::mls_rules::{DefaultMlsRules, EncryptionOptions};
use mls_rs::storage_provider::KeyPackageData;
use mls_rs::storage_provider::in_memory::InMemoryKeyPackageStorage;
use mls_rs::{CipherSuite, Client, ExtensionList, Group, MlsMessage};
use mls_rs_crypto_rustcrypto::RustCryptoProvider;
use rove_mls::api::{Followed, Mls, Secret, Signer};
use rove_protocol::ids::{AccountId, DeviceId};

use crate::device::{CHAT, Device, claim, signer};

const PEER: AccountId = AccountId(9);

fn peer() -> Client<impl MlsConfig> {
    client(&signer(90), InMemoryKeyPackageStorage::new())
}

fn client(me: &Signer, packages: InMemoryKeyPackageStorage) -> Client<impl MlsConfig + use<>> {
    let key = ed25519_dalek::SigningKey::from_bytes(&me.leaf.0);
    let credential = BasicCredential::new(forged::credential(me)).into_credential();
    let identity = SigningIdentity::new(credential, key.verifying_key().to_bytes().to_vec().into());
    let private = EncryptionOptions::new(true, PaddingMode::StepFunction);
    Client::builder()
        .key_package_repo(packages)
        .identity_provider(BasicIdentityProvider)
        .crypto_provider(RustCryptoProvider::default())
        .mls_rules(DefaultMlsRules::new().with_encryption_options(private))
        .key_package_lifetime(Duration::from_secs(forged::NOT_AFTER))
        .signing_identity(identity, key.to_keypair_bytes().to_vec().into(), CipherSuite::CURVE25519_AES128)
        .build()
}

fn message(bytes: &[u8]) -> MlsMessage {
    MlsMessage::from_bytes(bytes).unwrap()
}

fn exchange(theirs: &mut Group<impl MlsConfig>, ours: &mut Device) {
    let received = theirs.process_incoming_message(message(&ours.seal("from Rove"))).unwrap();
    assert!(matches!(received, ReceivedMessage::ApplicationMessage(text) if text.data() == b"from Rove"));
    let sealed = theirs.encrypt_application_message(b"from mls-rs", Vec::new()).unwrap().to_bytes().unwrap();
    assert_eq!(ours.step(|mls, _| mls.open(CHAT, PEER, &sealed)).unwrap(), "from mls-rs");
}

/// Both sides send, commit and send again. At last mls-rs removes `alice`.
fn converse(mut theirs: Group<impl MlsConfig>, mut alice: Device) {
    exchange(&mut theirs, &mut alice);

    let mut bob = Device::new(20);
    let commit = alice.commit(&[], &[bob.package()]);
    alice.merge();
    bob.join(&alice, None, &commit);
    theirs.process_incoming_message(message(&commit.commit)).unwrap();
    exchange(&mut theirs, &mut bob);

    let update = theirs.commit(Vec::new()).unwrap().commit_message.to_bytes().unwrap();
    theirs.apply_pending_commit().unwrap();
    for ours in [&mut alice, &mut bob] {
        assert_eq!(ours.step(|mls, _| mls.follow(CHAT, PEER, &update)), Ok(Followed::Member));
        exchange(&mut theirs, ours);
    }

    let index = theirs.member_with_identity(&forged::credential(&alice.me)).unwrap().index;
    let removal = theirs.commit_builder().remove_member(index).unwrap().build().unwrap();
    let removal = removal.commit_message.to_bytes().unwrap();
    theirs.apply_pending_commit().unwrap();
    assert_eq!(alice.step(|mls, _| mls.follow(CHAT, PEER, &removal)), Ok(Followed::Removed));
    assert_eq!(bob.step(|mls, _| mls.follow(CHAT, PEER, &removal)), Ok(Followed::Member));
    exchange(&mut theirs, &mut bob);
}

#[test]
fn mls_rs_joins_by_our_welcome() {
    let peer = peer();
    let mut alice = Device::new(10);
    let package = peer.generate_key_package_message(ExtensionList::new(), ExtensionList::new(), Some(0.into()));
    let restart = alice.restart(3, &[claim(&signer(90), package.unwrap().to_bytes().unwrap())]);
    alice.merge();
    let (theirs, _) = peer.join_group(None, &message(&restart.welcome), None).unwrap();
    assert_eq!(theirs.group_id(), [&CHAT.0[..], &3u64.to_be_bytes()].concat());
    converse(theirs, alice);
}

#[test]
fn we_join_by_a_welcome_of_mls_rs() {
    for is_last_resort in [false, true] {
        let mut alice = Device::new(10);
        let package = if is_last_resort { alice.last_resort(1) } else { alice.package() };
        let id = [&CHAT.0[..], &3u64.to_be_bytes()].concat();
        let mut theirs = peer().group_builder().unwrap().with_group_id(id).with_now_time(0.into()).build().unwrap();
        let commit = theirs.commit_builder().add_member(message(&package.package)).unwrap().build().unwrap();
        theirs.apply_pending_commit().unwrap();
        let welcome = commit.welcome_messages[0].to_bytes().unwrap();
        alice.step(|mls, _| mls.join(CHAT, PEER, Some(3), &welcome)).unwrap();
        converse(theirs, alice);
    }
}

#[test]
fn mls_rs_joins_by_the_welcome_of_the_vectors_and_opens_the_post() {
    let file: serde_json::Value = serde_json::from_str(include_str!("../../spec/encryption.json")).unwrap();
    for vector in file["welcomes"].as_array().unwrap() {
        let bytes = |key: &str| hex::decode(vector[key].as_str().unwrap()).unwrap();
        let me = Signer {
            account: AccountId(vector["account"].as_u64().unwrap()),
            device: DeviceId(vector["device"].as_u64().unwrap()),
            identity: Secret(bytes("identity_secret").try_into().unwrap()),
            leaf: Secret(bytes("leaf_secret").try_into().unwrap()),
        };
        // The version and the wire format of the `MLSMessage` precede the package.
        let package = bytes("key_package").split_off(4);
        let init = bytes("init_secret").into();
        let encryption = bytes("encryption_secret").into();
        let packages = InMemoryKeyPackageStorage::new();
        packages.insert(bytes("key_package_ref"), KeyPackageData::new(package, init, encryption, forged::NOT_AFTER));

        let (mut group, _) = client(&me, packages).join_group(None, &message(&bytes("welcome")), None).unwrap();
        assert_eq!(group.epoch_authenticator().unwrap().as_bytes(), bytes("epoch_authenticator"));
        let received = group.process_incoming_message(message(&bytes("sealed"))).unwrap();
        assert!(matches!(received, ReceivedMessage::ApplicationMessage(post) if post.data() == bytes("plaintext")));
    }
}

//! The vectors of `spec/encryption.json`.

use openmls::prelude::tls_codec::DeserializeBytes as _;
use openmls::prelude::{MlsMessageBodyIn, MlsMessageIn, ProtocolVersion};
use rove_mls::api::{Mls, Secret, Signer};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId};
use rove_protocol::message::{Body as _, Plaintext, Post};
use rove_protocol::registry::{ContentType, EventKind};
use serde_json::Value;

use crate::crypto::SuiteCrypto;
use crate::device::{Device, Disk, claim};

fn vectors(name: &str) -> Vec<Value> {
    let file: Value = serde_json::from_str(include_str!("../../../../spec/encryption.json")).unwrap();
    file[name].as_array().unwrap().clone()
}

fn decoded(value: &Value) -> Vec<u8> {
    hex::decode(value.as_str().unwrap()).unwrap()
}

fn bytes<const N: usize>(value: &Value) -> [u8; N] {
    decoded(value).try_into().unwrap()
}

fn signer(vector: &Value) -> Signer {
    Signer {
        account: AccountId(vector["account"].as_u64().unwrap()),
        device: DeviceId(vector["device"].as_u64().unwrap()),
        identity: Secret(bytes(&vector["identity_secret"])),
        leaf: Secret(bytes(&vector["leaf_secret"])),
    }
}

#[test]
fn credentials_match_the_vectors() {
    for vector in vectors("credentials") {
        let me = signer(&vector);
        // In a leaf, the signature key precedes the type and the length of the credential.
        let key = bytes::<32>(&vector["leaf"]);
        let credential = bytes::<112>(&vector["credential"]);
        let expected = [&key[..], &[0, 1, 0x40, 112], &credential].concat();
        let package = Device::with_disk(me, Disk::new()).package().package;
        assert!(package.windows(expected.len()).any(|window| window == expected), "{vector}");
    }
}

#[test]
fn group_ids_match_the_vectors() {
    for vector in vectors("group_ids") {
        let Device { mut mls, me, .. } = Device::new(10);
        let id = ConversationId(bytes(&vector["conversation"]));
        mls.restart(id, &me, vector["previous"].as_u64().unwrap(), &[]).unwrap();
        mls.merge(id).unwrap();
        // The version, the wire format of a private message, and the length of the id.
        let expected = [&[0, 1, 0, 2, 24][..], &bytes::<24>(&vector["group_id"])].concat();
        assert!(mls.seal(id, &me, b"text").unwrap().starts_with(&expected), "{vector}");
    }
}

/// Returns a disk with the key package of a vector and its secrets, in the format of `rows.rs`.
fn disk_with_package(vector: &Value) -> Disk {
    let message = MlsMessageIn::tls_deserialize_exact_bytes(&decoded(&vector["key_package"])).unwrap();
    let MlsMessageBodyIn::KeyPackage(package) = message.extract() else { panic!("not a key package") };
    let package = package.validate(&SuiteCrypto, ProtocolVersion::Mls10).unwrap();
    let reference = package.hash_ref(&SuiteCrypto).unwrap();
    assert_eq!(reference.as_slice(), decoded(&vector["key_package_ref"]));
    let key = [&[1][..], &1u64.to_be_bytes(), &postcard::to_allocvec(&reference).unwrap()].concat();
    let content = (1u8, package, decoded(&vector["init_secret"]), decoded(&vector["encryption_secret"]));
    let mut value = postcard::to_allocvec(&content).unwrap();
    value.extend(xxhash_rust::xxh3::xxh3_64(&value).to_le_bytes());
    Disk::from([(key.into(), value.into())])
}

#[test]
fn a_device_joins_by_the_welcome_of_the_vectors_and_opens_the_post() {
    for vector in vectors("welcomes") {
        let Device { mut mls, .. } = Device::with_disk(signer(&vector), disk_with_package(&vector));
        let id = ConversationId(bytes(&vector["conversation"]));
        let author = AccountId(vector["author"].as_u64().unwrap());
        mls.join(id, author, vector["previous"].as_u64(), &decoded(&vector["welcome"])).unwrap();
        let opened = mls.open(id, author, &decoded(&vector["sealed"])).unwrap();
        assert_eq!(opened, decoded(&vector["plaintext"]));

        let Plaintext { post, target, .. } = Plaintext::decode_body(opened).unwrap();
        let post = Post::decode_body(post).unwrap();
        assert_eq!((post.kind, post.content_type, target), (EventKind::Message, ContentType::Text, None));
        assert_eq!(post.body, vector["text"].as_str().unwrap());
        assert_eq!(post.extensions.tag().unwrap().0, bytes::<16>(&vector["tag"]));
    }
}

#[test]
fn a_committer_adds_the_key_package_of_the_vectors() {
    for vector in vectors("welcomes") {
        let mut committer = Device::new(10);
        let mut added = Device::with_disk(signer(&vector), disk_with_package(&vector));
        let restart = committer.restart(0, &[claim(&added.me, decoded(&vector["key_package"]))]);
        committer.merge();
        added.join(&committer, Some(0), &restart);
        added.reaches(&mut committer);
    }
}

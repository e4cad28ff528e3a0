//! The vectors of `spec/encryption.json`.

use rove_mls::api::{Mls, Secret, Signer};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId};
use serde_json::Value;

use crate::device::{Device, Disk};

fn vectors(name: &str) -> Vec<Value> {
    let file: Value = serde_json::from_str(include_str!("../../../../spec/encryption.json")).unwrap();
    file[name].as_array().unwrap().clone()
}

fn bytes<const N: usize>(value: &Value) -> [u8; N] {
    hex::decode(value.as_str().unwrap()).unwrap().try_into().unwrap()
}

#[test]
fn credentials_match_the_vectors() {
    for vector in vectors("credentials") {
        let me = Signer {
            account: AccountId(vector["account"].as_u64().unwrap()),
            device: DeviceId(vector["device"].as_u64().unwrap()),
            identity: Secret(bytes(&vector["identity_secret"])),
            leaf: Secret(bytes(&vector["leaf_secret"])),
        };
        // In a leaf, the signature key precedes the type and the length of the credential.
        let (key, credential) = (bytes::<32>(&vector["leaf"]), bytes::<112>(&vector["credential"]));
        let expected = [&key[..], &[0, 1, 0x40, 112], &credential].concat();
        let package = Device::with_disk(me, Disk::new()).package().package;
        assert!(package.windows(expected.len()).any(|window| window == expected), "{vector}");
    }
}

#[test]
fn group_ids_match_the_vectors() {
    for vector in vectors("group_ids") {
        let (Device { mut mls, me, .. }, id) = (Device::new(10), ConversationId(bytes(&vector["conversation"])));
        mls.restart(id, &me, vector["previous"].as_u64().unwrap(), &[]).unwrap();
        mls.merge(id).unwrap();
        // The version, the wire format of a private message, and the length of the id.
        let expected = [&[0, 1, 0, 2, 24][..], &bytes::<24>(&vector["group_id"])].concat();
        assert!(mls.seal(id, &me, b"text").unwrap().starts_with(&expected), "{vector}");
    }
}

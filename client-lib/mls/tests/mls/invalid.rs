//! Invalid input is refused or skipped, and changes nothing.

use openmls::prelude::tls_codec::{DeserializeBytes as _, Serialize as _};
use openmls::prelude::{
    BasicCredential, Ciphersuite, CommitBuilder, CredentialWithKey, Extensions, GroupId, Initial, KeyPackage,
    LeafNodeIndex, LeafNodeParameters, Lifetime, MIXED_PLAINTEXT_WIRE_FORMAT_POLICY, MlsGroup, MlsGroupJoinConfig,
    MlsMessageBodyIn, MlsMessageIn, ProtocolVersion, SignatureScheme,
};
use openmls_traits::OpenMlsProvider as _;
use openmls_traits::signatures::SignerError;
use rove_mls::api::{Claimed, Mls, Secret, Signer};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId};

use crate::device::{CHAT, Device, claim, group, signer};
use crate::forged::{self, Package};
use crate::provider::MemoryProvider;

struct Key(ed25519_dalek::SigningKey);

impl openmls_traits::signatures::Signer for Key {
    fn sign(&self, payload: &[u8]) -> Result<Vec<u8>, SignerError> {
        Ok(ed25519_dalek::Signer::sign(&self.0, payload).to_bytes().to_vec())
    }

    fn signature_scheme(&self) -> SignatureScheme {
        SignatureScheme::ED25519
    }
}

/// A member that follows MLS, but not the rules of Rove.
struct Rogue {
    provider: MemoryProvider,
    key: Key,
    group: MlsGroup,
}

const ROGUE: AccountId = AccountId(9);

fn credential(of: &Signer) -> CredentialWithKey {
    let key = ed25519_dalek::SigningKey::from_bytes(&of.leaf.0).verifying_key().to_bytes().to_vec();
    CredentialWithKey { credential: BasicCredential::new(forged::credential(of)).into(), signature_key: key.into() }
}

fn decoded(claimed: &Claimed) -> KeyPackage {
    let message = MlsMessageIn::tls_deserialize_exact_bytes(&claimed.package).unwrap();
    let MlsMessageBodyIn::KeyPackage(package) = message.extract() else { panic!() };
    package.validate(MemoryProvider::default().crypto(), ProtocolVersion::Mls10).unwrap()
}

impl Rogue {
    fn new() -> Self {
        let provider = MemoryProvider::default();
        let me = signer(90);
        let key = Key(ed25519_dalek::SigningKey::from_bytes(&me.leaf.0));
        let group = MlsGroup::builder()
            .with_group_id(GroupId::from_slice(&[&CHAT.0[..], &[0; 8]].concat()))
            .ciphersuite(Ciphersuite::MLS_128_DHKEMX25519_AES128GCM_SHA256_Ed25519)
            .lifetime(Lifetime::init(0, forged::NOT_AFTER))
            .use_ratchet_tree_extension(true)
            .build(&provider, &key, credential(&me))
            .unwrap();
        Self { provider, key, group }
    }

    /// Returns a waiting commit and its Welcome.
    fn commit(&mut self, fill: impl FnOnce(CommitBuilder<'_, Initial>) -> CommitBuilder<'_, Initial>) -> [Vec<u8>; 2] {
        let provider = &self.provider;
        self.group.clear_pending_commit(provider.storage()).unwrap();
        let builder = fill(self.group.commit_builder()).load_psks(provider.storage()).unwrap();
        let built = builder.build(provider.rand(), provider.crypto(), &self.key, |_| true).unwrap();
        let bundle = built.stage_commit(provider).unwrap();
        let welcome = bundle.to_welcome_msg().map(|welcome| welcome.to_bytes().unwrap());
        [bundle.commit().to_bytes().unwrap(), welcome.unwrap_or_default()]
    }
}

fn changed(change: impl FnOnce(&mut Package)) -> Claimed {
    let mut package = Package::new(80);
    change(&mut package);
    package.claimed()
}

/// Returns packages that MLS accepts and Rove does not.
fn against_the_rules() -> Vec<(&'static str, Claimed)> {
    vec![
        ("credential", changed(|package| package.credential[111] ^= 1)),
        ("credential", changed(|package| package.credential.push(0))),
        ("credential", changed(|package| package.credential.clear())),
        ("credential", changed(|package| package.me.leaf = Secret([5; 32]))),
        ("lifetime", changed(|package| package.lifetime[0] = 1)),
        ("lifetime", changed(|package| package.lifetime[1] += 1)),
        ("extension", changed(|package| package.leaf_extensions = vec![0, 1, 2, 1, 7])),
    ]
}

/// Returns the X25519 keys to which HPKE refuses to encrypt.
fn unusable_keys() -> Vec<Vec<u8>> {
    let near_p = |low: u8| [&[low][..], &[0xff; 30], &[0x7f]].concat();
    let halves = |low: u128, high: u128| [low.to_be_bytes(), high.to_be_bytes()].concat();
    let mut keys = vec![vec![0; 32], [&[1][..], &[0; 31]].concat(), near_p(0xec), near_p(0xed), near_p(0xee)];
    keys.push(halves(0xe0eb_7a7c_3b41_b8ae_1656_e3fa_f19f_c46a, 0xda09_8deb_9c32_b1fd_8662_0516_5f49_b800));
    keys.push(halves(0x5f9c_95bc_a350_8c24_b1d0_b155_9c83_ef5b, 0x0444_5cc4_581c_8e86_d822_4edd_d09f_1157));
    let with_high_bit: Vec<_> = keys.iter().map(|key| [&key[..31], &[key[31] | 0x80]].concat()).collect();
    [keys, with_high_bit, vec![vec![], vec![9; 31], vec![9; 33]]].concat()
}

#[test]
fn invalid_packages_are_skipped_and_block_no_commit() {
    let valid = Package::new(80).claimed();
    let mut invalid: Vec<Claimed> = against_the_rules().into_iter().map(|(_, claimed)| claimed).collect();
    invalid.extend([
        Claimed { account: AccountId(7), ..valid.clone() },
        Claimed { device: DeviceId(81), ..valid.clone() },
        Claimed { identity: Some([1; 32]), ..valid.clone() },
        Claimed { package: valid.package.slice(..100), ..valid.clone() },
        Claimed { package: [&valid.package[..], &[0]].concat().into(), ..valid.clone() },
        changed(|package| package.suite = 3),
        changed(|package| package.capabilities[0] = vec![0, 2]),
        changed(|package| package.capabilities[1] = vec![0, 3]),
        changed(|package| package.capabilities[4] = vec![0, 2]),
        changed(|package| package.capabilities[3] = vec![0xf0; 200]),
        changed(|package| (package.capabilities[2], package.extensions) = (vec![0xf0, 0], vec![0xf0, 0, 0])),
        changed(|package| package.init_key = package.encryption_key.clone()),
    ]);
    for key in unusable_keys() {
        invalid.push(changed(|package| package.init_key.clone_from(&key)));
        invalid.push(changed(|package| package.encryption_key = key));
    }
    let mut alice = Device::new(10);
    let mut bob = Device::new(20);
    invalid.push(bob.package());
    let restart = alice.restart(0, &invalid);
    assert_eq!(restart.added, [DeviceId(20)]);
    alice.merge();
    bob.join(&alice, Some(0), &restart);

    // Unknown capabilities are valid, and survive the disk.
    invalid
        .push(changed(|package| package.capabilities.iter_mut().for_each(|list| list.extend([0xf0, 1, 0x0a, 0x0a]))));
    let commit = alice.commit(&[], &invalid);
    assert_eq!(commit.added, [DeviceId(80)]);
    alice.merge();
    bob.follow(&alice, &commit);
    let commit = bob.commit(&[], &[]);
    alice.follow(&bob, &commit);
}

#[test]
fn packages_whose_keys_collide_are_skipped() {
    let [mut alice, mut bob] = group();
    let first = Package::new(70);
    let commit = alice.commit(&[], &[first.claimed()]);
    alice.merge();
    bob.follow(&alice, &commit);

    // A member learns the keys of all nodes from a Welcome.
    let provider = MemoryProvider::default();
    let key = Key(ed25519_dalek::SigningKey::from_bytes(&signer(90).leaf.0));
    let suite = Ciphersuite::MLS_128_DHKEMX25519_AES128GCM_SHA256_Ed25519;
    let builder = KeyPackage::builder().key_package_lifetime(Lifetime::init(0, forged::NOT_AFTER));
    let package = builder.build(suite, &provider, &key, credential(&signer(90))).unwrap().into_key_package();
    let commit =
        alice.commit(&[], &[claim(&signer(90), openmls::prelude::MlsMessageOut::from(package).to_bytes().unwrap())]);
    alice.merge();
    bob.follow(&alice, &commit);
    let message = MlsMessageIn::tls_deserialize_exact_bytes(&commit.welcome).unwrap();
    let MlsMessageBodyIn::Welcome(welcome) = message.extract() else { panic!() };
    let staged =
        openmls::prelude::StagedWelcome::new_from_welcome(&provider, &MlsGroupJoinConfig::default(), welcome, None);
    let tree = staged.unwrap().into_group(&provider).unwrap().export_ratchet_tree();
    let parent_key = tree.parents().next().unwrap().tls_serialize_detached().unwrap()[1..33].to_vec();

    let second = Package::new(60);
    let mut carol = Device::new(30);
    let mut same_leaf = Package::new(80);
    same_leaf.me.leaf = first.me.leaf;
    same_leaf.credential = forged::credential(&same_leaf.me);
    let mut same_device = Package::new(80);
    same_device.me = Signer { leaf: Secret([5; 32]), ..second.me };
    same_device.credential = forged::credential(&same_device.me);
    let mut claims =
        vec![second.claimed(), second.claimed(), first.claimed(), same_leaf.claimed(), same_device.claimed()];
    for key in [&parent_key, &first.encryption_key, &second.encryption_key, &second.init_key] {
        claims.push(changed(|package| package.init_key.clone_from(key)));
        claims.push(changed(|package| package.encryption_key.clone_from(key)));
    }
    claims.push(carol.package());
    let commit = bob.commit(&[], &claims);
    assert_eq!(commit.added, [DeviceId(60), DeviceId(30)]);
    alice.follow(&bob, &commit);
    carol.join(&bob, None, &commit);
    carol.reaches(&mut alice);
}

#[test]
fn a_commit_against_the_rules_changes_nothing() {
    let mut rogue = Rogue::new();
    let mut bob = Device::new(20);
    let package = decoded(&bob.package());
    let [_, welcome] = rogue.commit(|commit| commit.propose_adds([package]));
    rogue.group.merge_pending_commit(&rogue.provider).unwrap();
    bob.step(|mls, _| mls.join(CHAT, ROGUE, Some(0), &welcome)).unwrap();
    let mut refuses = |reason, commit: &[u8]| bob.refuses(reason, |mls, _| mls.follow(CHAT, ROGUE, commit));

    for (reason, claimed) in against_the_rules() {
        refuses(reason, &rogue.commit(|commit| commit.propose_adds([decoded(&claimed)]))[0]);
    }
    for other in [Signer { identity: Secret([5; 32]), ..signer(90) }, Signer { device: DeviceId(91), ..signer(90) }] {
        let leaf = LeafNodeParameters::builder().with_credential_with_key(credential(&other)).build();
        refuses("changes a credential", &rogue.commit(|commit| commit.leaf_node_parameters(leaf))[0]);
    }
    let [extensions, _] = rogue.commit(|commit| commit.propose_group_context_extensions(Extensions::empty()).unwrap());
    refuses("another proposal", &extensions);

    rogue.group.clear_pending_commit(rogue.provider.storage()).unwrap();
    let (proposal, _) = rogue.group.propose_remove_member(&rogue.provider, &rogue.key, LeafNodeIndex::new(1)).unwrap();
    refuses("another type", &proposal.to_bytes().unwrap());
    refuses("", &rogue.commit(|commit| commit)[0]);
    rogue.group.clear_pending_proposals(rogue.provider.storage()).unwrap();

    let [valid, _] = rogue.commit(|commit| commit);
    let public = MlsGroupJoinConfig::builder().wire_format_policy(MIXED_PLAINTEXT_WIRE_FORMAT_POLICY).build();
    rogue.group.set_configuration(rogue.provider.storage(), &public).unwrap();
    refuses("not a private message", &rogue.commit(|commit| commit)[0]);
    bob.refuses("another type", |mls, _| mls.open(CHAT, ROGUE, &proposal.to_bytes().unwrap()));
    bob.step(|mls, _| mls.follow(CHAT, ROGUE, &valid)).unwrap();
}

#[test]
fn a_welcome_with_an_invalid_leaf_changes_nothing() {
    let [mut alice, mut bob] = group();
    let package = decoded(&bob.package());
    for (reason, claimed) in against_the_rules() {
        let [_, welcome] = Rogue::new().commit(|commit| commit.propose_adds([package.clone(), decoded(&claimed)]));
        bob.refuses(reason, |mls, _| mls.join(CHAT, ROGUE, Some(0), &welcome));
    }
    alice.reaches(&mut bob);
}

#[test]
fn a_welcome_must_name_its_author_conversation_and_epoch() {
    let [mut alice, mut bob] = group();
    let restart = alice.restart(5, &[bob.package()]);
    let author = alice.me.account;
    let welcome = &restart.welcome;
    bob.refuses("not the author", |mls, _| mls.join(CHAT, ROGUE, Some(5), welcome));
    bob.refuses("another conversation", |mls, _| mls.join(CHAT, author, Some(4), welcome));
    bob.refuses("another conversation", |mls, _| mls.join(ConversationId([8; 16]), author, None, welcome));
    alice.reaches(&mut bob);
    bob.join(&alice, Some(5), &restart);
}

#[test]
fn a_message_or_commit_of_another_author_or_kind_keeps_its_key() {
    let [mut alice, mut bob] = group();
    let message = alice.seal("text");
    let commit = alice.commit(&[], &[]).commit;
    let author = alice.me.account;
    bob.reloads = false;
    bob.refuses("not the author", |mls, _| mls.open(CHAT, ROGUE, &message));
    bob.refuses("not the author", |mls, _| mls.follow(CHAT, ROGUE, &commit));
    bob.refuses("another type", |mls, _| mls.open(CHAT, author, &commit));
    bob.refuses("another type", |mls, _| mls.follow(CHAT, author, &message));
    bob.refuses("not a Welcome", |mls, _| mls.join(CHAT, author, None, &message));
    alice.refuses("another device", |mls, _| mls.open(CHAT, author, &message));
    alice.refuses("another device", |mls, _| mls.follow(CHAT, author, &commit));
    assert_eq!(bob.open(&alice, &message).unwrap(), "text");
    bob.step(|mls, _| mls.follow(CHAT, author, &commit)).unwrap();
}

#[test]
fn a_failed_commit_keeps_the_waiting_one() {
    let [mut alice, mut bob] = group();
    let waiting = alice.commit(&[], &[]);
    let own = alice.key();
    alice.refuses("", |mls, me| mls.commit(CHAT, me, &[own], &[]));
    alice.merge();
    bob.follow(&alice, &waiting);
    alice.reaches(&mut bob);
}

/// Returns `input` cut at each length, and with a change in each byte.
fn mutations(input: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    (0..input.len()).flat_map(move |at| {
        let with = |byte: u8| [&input[..at], &[byte], &input[at + 1..]].concat();
        [input[..at].to_vec(), with(input[at] ^ 1), with(input[at] ^ 0xc0)]
    })
}

#[test]
fn each_mutation_of_real_input_is_refused_without_a_panic() {
    let [mut alice, mut bob] = group();
    let mut carol = Device::new(30);
    let author = alice.me.account;
    let package = carol.package();
    let claims: Vec<_> =
        mutations(&package.package).map(|bytes| claim(&carol.me, bytes)).chain([package.clone()]).collect();
    let message = alice.seal("text");
    let commit = alice.commit(&[], &claims);
    assert_eq!(commit.added, [DeviceId(30)]);
    for mutated in mutations(&message) {
        bob.refuses("", |mls, _| mls.open(CHAT, author, &mutated));
    }
    for mutated in mutations(&commit.commit) {
        bob.refuses("", |mls, _| mls.follow(CHAT, author, &mutated));
    }
    // The rest is one ciphertext, and each attempt costs a key agreement.
    for mutated in mutations(&commit.welcome).take(600) {
        carol.refuses("", |mls, _| mls.join(CHAT, author, None, &mutated));
    }
    assert!(bob.open(&alice, &message).is_ok());
    bob.follow(&alice, &commit);
    carol.join(&alice, None, &commit);
}

//! What a used code and a copied store open, and what a renewal keeps.

use std::path::Path;

use bytes::Bytes;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use rove_client::ErrorKind;
use rove_client::ids::AccountId;
use rove_client_core::archive::{ArchiveKey, Code, Contents, Envelope, VaultKey};
use rove_client_core::encryption::{Mls as _, Secret};
use rove_mls::OpenMls;
use rove_protocol::message::{ArchivePart, Body, GetArchive, GetVault, MarkVault, PutArchive, PutVault, Vault};
use rove_protocol::registry::{Method, VaultStage};
use rove_tests::person::{Person, Session};
use rove_tests::raw::Credentials;

use super::linking::{assert_fails, has_bytes, link, session_of};
use super::*;

fn key_of(code: &str) -> VaultKey {
    Code::parse(code).unwrap().key(&OpenMls::new()).unwrap()
}

/// Returns the rows of keys that a thief reads in a store. Each has its own secret beside it.
fn stolen_rows(store: &Path) -> Vec<u8> {
    let store = rusqlite::Connection::open(store).unwrap();
    let query = "SELECT name, sealed, secret FROM keys JOIN key_secrets USING (slot) WHERE name IS NOT NULL";
    let unseal = |row: &rusqlite::Row<'_>| {
        let name: Vec<u8> = row.get(0)?;
        let mut sealed: Vec<u8> = row.get(1)?;
        let secret: Vec<u8> = row.get(2)?;
        let key = LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &secret).unwrap());
        Ok(key.open_in_place(Nonce::assume_unique_for_key([0; 12]), Aad::from(name), &mut sealed).unwrap().to_vec())
    };
    store.prepare(query).unwrap().query_map([], unseal).unwrap().flat_map(Result::unwrap).collect()
}

/// Opens the lasting vault as version 0.1.0 does. Returns the number of messages in its archive.
async fn messages_for_old_app(world: &World, owner: &Client, code: &str) -> Option<u64> {
    let key = key_of(code);
    let mut taker = Taker { session: session_of(world, owner.handle()).await, account: owner.account(), key };
    let contents = Contents::open(&OpenMls::new(), &key, owner.account(), &taker.sealed().await).ok()?;
    assert_eq!(contents.recovery, Some(key), "the old app needs this key to renew the archive");
    Some(contents.archive.unwrap().summary.messages)
}

/// Checks that a store has the key with which it renews a vault for version 0.1.0.
pub(crate) fn assert_has_vault_key(code: &str, store: &Path) {
    let Secret(key) = OpenMls::new().derive(&Code::parse(code).unwrap().0, b"rove/1 vault key").unwrap();
    assert!(stolen_rows(store).windows(key.len()).any(|bytes| bytes == key));
}

/// Checks that a store knows the vault of a history code, but cannot open it.
pub(crate) fn assert_no_secret_of(code: &str, store: &Path) {
    let mls = OpenMls::new();
    let key = key_of(code);
    let Code(code) = Code::parse(code).unwrap();
    let dir = store.parent().unwrap();
    let rows = stolen_rows(store);
    let has = |wanted: &[u8]| rows.windows(wanted.len()).any(|at| at == wanted) || has_bytes(dir, wanted);
    assert!(has(&key.id), "the search finds the row");
    for secret in [&code[..], &mls.derive(&code, b"rove/1 vault key").unwrap().0, &key.seed(&mls).unwrap().0] {
        assert!(!has(secret));
    }
}

/// Replaces the lasting vault in the name of a device, and opens that device again.
async fn plant(world: &World, (client, name): (Client, &str), code: &str, sealed: Bytes) -> Client {
    let mut writer = take_session(world, client, name).await;
    let put = PutVault::new(key_of(code).id, true, true, 0, 0, sealed).encode_body();
    assert_eq!(writer.request(Method::PutVault, put).await.code, ErrorCode::None);
    world.reopen(name).await
}

/// Returns Alice's device and a history code as earlier releases made it for version 0.1.0: its
/// vault is a simple one, and the device has stored its key.
async fn code_for_old_app(world: &World, alice: Client) -> (Client, String) {
    let mls = OpenMls::new();
    let code = alice.create_recovery_code().await.unwrap();
    let key = key_of(&code);
    let account = alice.account();
    let mut old = Taker { session: take_session(world, alice, "alice").await, account, key };
    let Envelope::Lasting(inner, inventory) = old.envelope().await else { panic!("the vault is not a lasting one") };
    let contents = Contents::open_with(&mls, &key.seed(&mls).unwrap(), account, &inner).unwrap();
    let archive = old.copy_archive(contents.archive.unwrap(), 9).await;
    let renewal = Some(key.renewal(&mls, true).unwrap());
    let contents = Contents { recovery: Some(key), archive: Some(archive), renewal, ..contents };
    let sealed = contents.seal_with_inventory(&mls, &key, account, [0; 12], &inventory).unwrap();
    old.ask(Method::PutVault, PutVault::new(key.id, true, true, archive.id, 1, sealed)).await;
    drop(old);
    let alice = world.reopen("alice").await;
    alice.use_code(&code).await.unwrap();
    (alice, code)
}

/// Closes a client, and returns a session of its device.
async fn take_session(world: &World, client: Client, name: &str) -> Session {
    let account = client.account();
    let device = client.device();
    client.close().await;
    let secret = crate::store::account(&world.path(name)).secret;
    let credentials = Credentials { account, device, secret };
    Person { credentials, token: String::new() }.connect(&world.server).await
}

/// A new device whose requests the test makes itself.
struct Taker {
    session: Session,
    account: AccountId,
    key: VaultKey,
}

impl Taker {
    async fn take(world: &World, owner: &Client, code: &str) -> Self {
        let mut taker =
            Self { session: session_of(world, owner.handle()).await, account: owner.account(), key: key_of(code) };
        taker.mark(VaultStage::Taken).await;
        taker
    }

    async fn ask(&mut self, method: Method, body: impl Body) -> Bytes {
        let response = self.session.request(method, body.encode_body()).await;
        assert_eq!(response.code, ErrorCode::None, "{method:?}");
        response.body
    }

    async fn mark(&mut self, stage: VaultStage) {
        self.ask(Method::MarkVault, MarkVault::new(Some(self.key.id), stage)).await;
    }

    async fn sealed(&mut self) -> Bytes {
        Vault::decode_body(self.ask(Method::GetVault, GetVault::new(Some(self.key.id))).await).unwrap().sealed
    }

    async fn envelope(&mut self) -> Envelope {
        let sealed = self.sealed().await;
        let mls = OpenMls::new();
        Envelope::open(&mls, &self.key.envelope(&mls).unwrap(), self.account, &sealed).unwrap()
    }

    /// Uploads an archive of one part again as `id`: a vault is replaced only with its archive.
    async fn copy_archive(&mut self, mut archive: ArchiveKey, id: u64) -> ArchiveKey {
        let part =
            ArchivePart::decode_body(self.ask(Method::GetArchive, GetArchive::new(archive.id, 0)).await).unwrap();
        archive.id = id;
        self.ask(Method::PutArchive, PutArchive::new(true, id, 0, part.bytes)).await;
        archive
    }

    /// Offers the key of `seed`, in an envelope of `code`.
    async fn offer(&mut self, seed: Secret, code: &str) {
        let mls = OpenMls::new();
        let key = self.key;
        let offer = Envelope::Offer(mls.hpke_key(&seed).unwrap());
        let sealed = offer.seal(&mls, &key_of(code).envelope(&mls).unwrap(), self.account, [seed.0[0]; 12]).unwrap();
        self.ask(Method::PutArchive, PutArchive::new(false, key.offer(), 0, sealed.clone())).await;
        self.ask(Method::PutVault, PutVault::new(key.id, false, true, key.offer(), 1, sealed)).await;
    }

    async fn answer(&mut self) -> Bytes {
        let answer = async {
            loop {
                if let Envelope::Link(contents) = self.envelope().await {
                    return contents;
                }
                // The pace stays below the limit of requests.
                tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            }
        };
        within_timeout("the answer", answer).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_4_2_a_used_link_code_opens_no_kept_vault() {
    let world = World::start();
    let mls = OpenMls::new();
    let seed = Secret([1; 32]);
    let alice = world.keyed("alice").await;
    alice.create_recovery_code().await.unwrap();
    let code = alice.create_link_code().await.unwrap();
    let mut taker = Taker::take(&world, &alice, &code).await;
    assert_eq!(taker.envelope().await, Envelope::Invitation);
    taker.offer(seed, &code).await;
    let (sent, first) = tokio::join!(alice.send_history(&code), async {
        let first = taker.answer().await;
        taker.mark(VaultStage::Registered).await;
        first
    });
    sent.unwrap();
    for (kept, has_archive) in [(first, false), (taker.answer().await, true)] {
        let open = |seed| Contents::open_with(&mls, &seed, alice.account(), &kept);
        assert!(open(taker.key.seed(&mls).unwrap()).is_err());
        let contents = open(seed).unwrap();
        assert!(contents.recovery.is_none() && contents.renewal.is_some() && contents.archive.is_some() == has_archive);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_4_3_a_link_answers_one_true_offer_and_never_falls_back() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let silent = alice.create_link_code().await.unwrap();
    let mut taker = Taker::take(&world, &alice, &silent).await;
    taker.mark(VaultStage::Registered).await;
    assert_fails(alice.send_history(&silent).await, ErrorKind::NotFound, "already used");
    assert_eq!(taker.envelope().await, Envelope::Invitation);

    let forged = alice.create_link_code().await.unwrap();
    Taker::take(&world, &alice, &forged).await.offer(Secret([1; 32]), &silent).await;
    assert_fails(alice.send_history(&forged).await, ErrorKind::Refused, "interfered");

    let twice = alice.create_link_code().await.unwrap();
    let mut taker = Taker::take(&world, &alice, &twice).await;
    taker.offer(Secret([1; 32]), &twice).await;
    let (sent, ()) = tokio::join!(alice.send_history(&twice), async {
        taker.answer().await;
        taker.offer(Secret([2; 32]), &twice).await;
    });
    assert_fails(sent, ErrorKind::Refused, "interfered");
    alice.close().await;
    assert_fails(world.reopen("alice").await.send_history(&twice).await, ErrorKind::Refused, "interfered");
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_4_4_a_link_for_an_old_app_has_nothing_of_the_history_code() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    alice.create_recovery_code().await.unwrap();
    // An earlier release has begun the link.
    let code = Code([7; 16]).to_string();
    let mut old = take_session(&world, alice, "alice").await;
    let put = PutVault::new(key_of(&code).id, false, false, 0, 0, "the first vault".into()).encode_body();
    assert_eq!(old.request(Method::PutVault, put).await.code, ErrorCode::None);
    drop(old);
    let alice = world.reopen("alice").await;
    let mut taker = Taker::take(&world, &alice, &code).await;
    taker.mark(VaultStage::Registered).await;
    alice.send_history(&code).await.unwrap();
    let contents = Contents::open(&OpenMls::new(), &key_of(&code), alice.account(), &taker.sealed().await).unwrap();
    assert!(contents.archive.is_some() && contents.recovery.is_none() && contents.renewal.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_7_3_no_store_opens_the_vault_of_the_history_code() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let code = alice.create_recovery_code().await.unwrap();
    let linked = world.log_in("alice", "linked").await;
    let recovered = world.log_in("alice", "recovered").await;
    link(&alice, &linked).await;
    linked.renew_recovery().await.unwrap();
    recovered.use_code(&code).await.unwrap();
    for (name, device) in [("alice", alice), ("linked", linked), ("recovered", recovered)] {
        device.renew_recovery().await.unwrap();
        assert!(!device.recovery_status().await.unwrap().unwrap().should_be_replaced);
        device.close().await;
        assert_no_secret_of(&code, &world.path(name));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_7_6_a_code_for_an_old_app_keeps_its_form_until_replaced() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let id = alice.create_encrypted_group("Diary", &[]).await.unwrap();
    let (alice, code) = code_for_old_app(&world, alice).await;
    let diary = open(&alice, id).await;
    assert_eq!(messages_for_old_app(&world, &alice, &code).await, Some(0));
    let recovered = world.log_in("alice", "recovered").await;
    recovered.use_code(&code).await.unwrap();
    let linked = world.log_in("alice", "linked").await;
    link(&alice, &linked).await;
    linked.close().await;
    assert_has_vault_key(&code, &world.path("linked"));
    let linked = world.reopen("linked").await;
    for (messages, device) in (1..).zip([&alice, &linked, &recovered]) {
        say(&diary, "more").await;
        device.renew_recovery().await.unwrap();
        assert_eq!(messages_for_old_app(&world, &alice, &code).await, Some(messages));
        assert!(device.recovery_status().await.unwrap().unwrap().should_be_replaced);
    }

    let new_code = alice.create_recovery_code().await.unwrap();
    recovered.use_code(&new_code).await.unwrap();
    let Secret(old_key) = OpenMls::new().derive(&Code::parse(&code).unwrap().0, b"rove/1 vault key").unwrap();
    for (name, device) in [("alice", alice), ("recovered", recovered)] {
        device.renew_recovery().await.unwrap();
        assert_eq!(messages_for_old_app(&world, &device, &new_code).await, None);
        device.close().await;
        assert_no_secret_of(&new_code, &world.path(name));
        assert!(stolen_rows(&world.path(name)).windows(old_key.len()).all(|bytes| bytes != old_key));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_7_6_a_forged_envelope_leads_to_no_simple_vault() {
    let world = World::start();
    let mls = OpenMls::new();
    let alice = world.keyed("alice").await;
    let code = alice.create_recovery_code().await.unwrap();
    let key = key_of(&code);
    let account = alice.account();
    let mut forger = Taker { session: take_session(&world, alice, "alice").await, account, key };
    let Envelope::Lasting(inner, inventory) = forger.envelope().await else { panic!("the vault is not a lasting one") };
    let contents = Contents::open_with(&mls, &key.seed(&mls).unwrap(), account, &inner).unwrap();

    let archive = forger.copy_archive(contents.archive.unwrap(), 1).await;
    let renewal = key.renewal(&mls, true).unwrap();
    let claim = Contents { recovery: Some(key), archive: Some(archive), renewal: Some(renewal), ..contents };
    let envelope = Envelope::Lasting(claim.seal_to(&mls, &renewal.public, account, 0).unwrap(), inventory);
    let sealed = envelope.seal(&mls, &renewal.envelope, account, [0; 12]).unwrap();
    forger.ask(Method::PutVault, PutVault::new(key.id, true, true, archive.id, 1, sealed)).await;

    let new = world.log_in("alice", "new").await;
    new.use_code(&code).await.unwrap();
    assert!(new.recovery_status().await.unwrap().unwrap().should_be_replaced, "the device has read the forgery");
    new.renew_recovery().await.unwrap();
    assert_eq!(messages_for_old_app(&world, &new, &code).await, None);
    new.close().await;
    assert_no_secret_of(&code, &world.path("new"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_inventory_of_a_simple_vault_decides_about_a_renewal() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let id = alice.create_encrypted_group("Diary", &[]).await.unwrap();
    let (alice, code) = code_for_old_app(&world, alice).await;
    let diary = open(&alice, id).await;
    let missed = say(&diary, "missed").await;
    let new = world.log_in("alice", "new").await;
    new.use_code(&code).await.unwrap();
    say(&diary, "seen").await;
    alice.renew_recovery().await.unwrap();
    assert_fails(new.renew_recovery().await, ErrorKind::Refused, "messages that this device lacks");
    posted(diary.delete(missed).await.unwrap()).await;
    alice.renew_recovery().await.unwrap();
    assert_eq!(new.renew_recovery().await.unwrap().messages, 1);
}

/// Renews the vault as version 0.1.0 does: without an inventory. `id` numbers its archive.
async fn renew_as_old_app(world: &World, alice: Client, code: &str, id: u64) -> Client {
    alice.renew_recovery().await.unwrap();
    let mls = OpenMls::new();
    let key = key_of(code);
    let account = alice.account();
    let mut old = Taker { session: take_session(world, alice, "alice").await, account, key };
    let contents = Contents::open(&mls, &key, account, &old.sealed().await).unwrap();
    let archive = old.copy_archive(contents.archive.unwrap(), id).await;
    let contents = Contents { archive: Some(archive), renewal: None, ..contents };
    let sealed = contents.seal(&mls, &key, account, [0; 12]).unwrap();
    old.ask(Method::PutVault, PutVault::new(key.id, true, true, id, 1, sealed)).await;
    drop(old);
    world.reopen("alice").await
}

#[tokio::test(flavor = "multi_thread")]
async fn after_an_old_app_only_a_device_with_all_its_messages_renews() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let id = alice.create_encrypted_group("Diary", &[]).await.unwrap();
    let (alice, code) = code_for_old_app(&world, alice).await;
    let diary = open(&alice, id).await;
    let missed = say(&diary, "missed").await;
    let new = world.log_in("alice", "new").await;
    new.use_code(&code).await.unwrap();
    say(&diary, "seen").await;
    drop(diary);
    let alice = renew_as_old_app(&world, alice, &code, 1).await;
    assert_fails(new.renew_recovery().await, ErrorKind::Refused, "messages that this device lacks");
    posted(open(&alice, id).await.delete(missed).await.unwrap()).await;
    renew_as_old_app(&world, alice, &code, 2).await;
    assert_eq!(new.renew_recovery().await.unwrap().messages, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_7_4_a_device_with_a_gap_does_not_replace_a_fuller_archive() {
    let world = World::start();
    let alice = world.keyed("alice").await;
    let diary = open(&alice, alice.create_encrypted_group("Diary", &[]).await.unwrap()).await;
    let one = say(&diary, "one").await;
    let code = alice.create_recovery_code().await.unwrap();
    say(&diary, "two").await;
    let new = world.log_in("alice", "new").await;
    new.use_code(&code).await.unwrap();
    assert_eq!(new.renew_recovery().await.unwrap().messages, 1);
    let new = plant(&world, (new, "new"), &code, "a vault without an inventory".into()).await;
    assert_fails(new.renew_recovery().await, ErrorKind::Refused, "messages that this device lacks");
    assert_eq!(alice.renew_recovery().await.unwrap().messages, 2);

    // More messages do not make up for a missing one.
    say(&diary, "three").await;
    say(&diary, "four").await;
    assert_fails(new.renew_recovery().await, ErrorKind::Refused, "messages that this device lacks");
    assert!(!new.recovery_status().await.unwrap().unwrap().is_renewed_here);
    assert_eq!(new.use_code(&code).await.unwrap().messages, 2);
    assert_eq!(new.renew_recovery().await.unwrap().messages, 4);
    posted(diary.delete(one).await.unwrap()).await;
    assert_eq!(new.renew_recovery().await.unwrap().messages, 3, "a deletion is no gap");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conversation_that_the_server_does_not_list_stays_in_the_archive() {
    let world = World::start();
    let mls = OpenMls::new();
    let alice = world.keyed("alice").await;
    let code = alice.create_recovery_code().await.unwrap();
    let key = key_of(&code);
    let account = alice.account();
    // The inventory has one message at seq 2, and Alice's list is empty.
    let envelope = Envelope::decode([&[3, 0, 0, 1][..], &[9; 16], &[2, 2, 1]].concat().into()).unwrap();
    let sealed = envelope.seal(&mls, &key.envelope(&mls).unwrap(), account, [0; 12]).unwrap();
    let alice = plant(&world, (alice, "alice"), &code, sealed).await;
    assert_fails(alice.renew_recovery().await, ErrorKind::Refused, "messages that this device lacks");
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_13_1_3_a_history_code_is_never_sent_to_reset_a_password() {
    let mut world = World::start();
    let address = world.server.address();
    let code = Code([7; 16]).to_string();
    block_in_place(|| world.server.kill());
    for typed in [&code[..], &code[5..], &code.to_lowercase().replace('-', " ")] {
        let error = Client::reset_password(&address, typed, PASSWORD).await.unwrap_err();
        assert!(error.to_string().contains("looks like a history code"), "{error}");
    }
}

//! Keyrings with real MLS, and a server that lies.

mod clocks;
mod commits;
mod history;
mod readers;
mod removed;

use bytes::Bytes;
use rove_mls::OpenMls;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::message::{
    AccountKeys, AccountRef, Body as _, ClaimedKey, Commit, CommitRecord, Event, LeafInfo, Post, PutKeys, Roster,
};
use rove_protocol::registry::{ContentType, EventKind, PostExtension};

use super::{Check, Committed, EncryptionNotice, EncryptionStatus, Keyring, KeysRequest, Plan, Reading, Rules, Secret};
use crate::event_facts::{has_timer, without_facts};
use crate::messages::timeline::{self, Source};

const ROOM: ConversationId = ConversationId([7; 16]);
const WRITER: WriterId = WriterId([1; 16]);
const NOW_MS: u64 = 1_000;
const WEEK_MS: u64 = 7 * 86_400_000;

struct Device {
    keyring: Keyring,
    put: PutKeys,
    room: ConversationId,
}

fn directory(put: &PutKeys) -> AccountKeys {
    AccountKeys::new(Some(put.identity), Some(put.leaf), put.batch, 50)
}

fn put_of(check: Check) -> PutKeys {
    let Check::Put(request, _) = check else { panic!("{check:?}") };
    PutKeys::decode_body(request).unwrap()
}

impl Device {
    /// Creates a registered device whose identity key is made of the byte `identity`.
    fn new(account: u64, device: u8, identity: u8) -> Self {
        let rules = Rules { packages: 3, ..Rules::default() };
        let mut keyring = Keyring::load(Box::new(OpenMls::new()), rules, Vec::new()).unwrap();
        keyring.set_device(AccountId(account), DeviceId(device.into()));
        let none = AccountKeys::new(None, None, 0, 0);
        assert!(keyring.grant(
            &KeysRequest::Enable,
            &none,
            WRITER,
            [Secret([identity; 32]), Secret([device + 100; 32])]
        ));
        let put = put_of(keyring.check(&none, NOW_MS).unwrap());
        keyring.registered(NOW_MS);
        Self { keyring, put, room: ROOM }
    }

    fn leaf(&self) -> LeafInfo {
        LeafInfo::new(self.keyring.account, self.keyring.device, self.put.leaf)
    }

    fn claimed(&self) -> ClaimedKey {
        ClaimedKey::new(self.keyring.device, self.put.last_resort.clone())
    }

    fn event(&self, seq: u64, post: Post) -> Event {
        Event {
            seq: Seq(seq),
            message_id: MessageId(seq),
            time_ms: NOW_MS,
            kind: post.kind,
            author: self.keyring.account,
            device: self.keyring.device,
            writer: WRITER,
            post_no: post.post_no,
            refers_to: post.refers_to,
            content_type: post.content_type,
            crypto_epoch: post.crypto_epoch,
            mentions: post.mentions,
            body: post.body,
            extensions: post.extensions,
        }
    }

    fn seal(&mut self, seq: u64, post: &Post, target: Option<PostTag>) -> Event {
        let (crypto_epoch, body) = self.keyring.seal(self.room, seq, post, target, self.keyring.wall_ms).unwrap();
        self.event(seq, Post { content_type: ContentType::Mls, crypto_epoch, body, ..post.clone() })
    }

    /// Commits for a roster of this device and these others. Returns the commit, which is at `seq`.
    fn commit(&mut self, seq: u64, others: &[&Self]) -> CommitRecord {
        let leaves = others.iter().map(|other| other.leaf()).chain([self.leaf()]).collect();
        let roster = Roster::new(self.keyring.epoch(self.room), seq, false, Seq(seq - 1), leaves, false);
        let Plan::Claim(draw) = self.keyring.plan(self.room, &roster, true, NOW_MS) else { panic!() };
        let keys: Vec<_> = others.iter().map(|other| other.claimed()).collect();
        self.keyring.propose(self.room, &draw, (NOW_MS, &keys), [1; 16]).unwrap();
        let record = Commit::decode_body(self.keyring.pending(self.room).unwrap().0.clone()).unwrap().record;
        self.apply(seq, self.leaf(), &record);
        record
    }

    fn apply(&mut self, seq: u64, by: LeafInfo, record: &CommitRecord) {
        let message_id = MessageId(seq);
        let record = Some(record.clone());
        let commit = Committed { seq: Seq(seq), message_id, author: by.account, device: by.device, record };
        self.keyring.apply(self.room, &commit, NOW_MS);
    }

    /// Returns the notice that the event of the last commit shows.
    fn notice(&mut self, seq: u64) -> Option<EncryptionNotice> {
        let event = self.event(seq, Post { kind: EventKind::Commit, ..text(0, "") });
        timeline::line(&self.read(&event), AccountId(0)).notice()
    }

    fn read(&mut self, event: &Event) -> Event {
        match self.keyring.read(self.room, event, None, NOW_MS, None) {
            Reading::Stores(stored) => stored,
            Reading::Unchanged => event.clone(),
            Reading::Fetches => panic!("a commit is missing"),
        }
    }

    fn shows(&mut self, event: &Event) -> Result<String, Option<EncryptionNotice>> {
        let item = timeline::line(&self.read(event), AccountId(0));
        item.text().map(str::to_owned).ok_or_else(|| item.notice())
    }
}

fn text(tag: u8, text: &str) -> Post {
    Post {
        post_no: PostNo(1),
        kind: EventKind::Message,
        refers_to: Seq(0),
        content_type: ContentType::Text,
        crypto_epoch: 0,
        mentions: Vec::new().into(),
        body: Bytes::copy_from_slice(text.as_bytes()),
        extensions: Extensions::with_tag(Some(PostTag(u128::from(tag).to_be_bytes()))),
    }
}

/// Returns Alice and Bob in a group whose first commit is at seq 2.
fn pair() -> (Device, Device) {
    let mut alice = Device::new(1, 1, 1);
    let mut bob = Device::new(2, 2, 2);
    let record = alice.commit(2, &[&bob]);
    bob.apply(2, alice.leaf(), &record);
    let keys = |other| Some(EncryptionNotice::Readers { accounts: vec![AccountId(other)] });
    assert_eq!((alice.notice(2), bob.notice(2)), (keys(2), keys(1)));
    (alice, bob)
}

const FORGED: Result<String, Option<EncryptionNotice>> = Err(Some(EncryptionNotice::Unreadable { committer: None }));

#[test]
fn a_plain_text_after_the_first_commit_is_not_shown() {
    let (alice, mut bob) = pair();
    assert_eq!(bob.shows(&alice.event(1, text(1, "before"))), Ok("before".to_owned()));
    assert_eq!(bob.shows(&alice.event(3, text(2, "send money"))), FORGED);
    let edit = Post { kind: EventKind::Edit, refers_to: Seq(1), ..text(3, "send money") };
    assert_eq!(bob.read(&alice.event(4, edit)).kind, EventKind::Void);
}

#[test]
fn a_message_under_another_author_or_tag_is_unreadable() {
    let (mut alice, mut bob) = pair();
    let event = alice.seal(3, &text(1, "hello"), None);
    assert_eq!(bob.shows(&Event { author: AccountId(3), ..event.clone() }), FORGED);
    assert_eq!(bob.shows(&event), Ok("hello".to_owned()), "the forgery has used no key");
    assert_eq!(bob.shows(&event), FORGED, "the key is deleted");
    let event = alice.seal(4, &text(2, "again"), None);
    assert_eq!(bob.shows(&Event { extensions: text(3, "").extensions, ..event }), FORGED);
}

#[test]
fn a_post_that_was_sealed_twice_is_shown_once() {
    let (mut alice, mut bob) = pair();
    let events = [3, 4].map(|seq| alice.seal(seq, &text(1, "pay him"), None));
    assert_eq!(events.map(|event| bob.read(&event).kind), [EventKind::Message, EventKind::Void]);
    for (common, kind) in [(3, EventKind::Void), (2, EventKind::Message)] {
        bob.keyring.log_replaced(ROOM, Seq(common));
        assert_eq!(bob.read(&alice.seal(common + 1, &text(1, "pay him"), None)).kind, kind);
    }
}

#[test]
fn a_reader_takes_only_the_corrections_of_the_server() {
    let (mut alice, mut bob) = pair();
    let mut post = text(1, "hello");
    post.extensions = post.extensions.with_expiry(Some(60));
    let event = alice.seal(3, &post, None);
    let extensions = event
        .extensions
        .clone()
        .with_expiry(Some(600))
        .with_thread(Some(Seq(1)))
        .with_flag(PostExtension::Everyone, true);
    let mentions = vec![AccountRef { account: AccountId(2) }].into();
    let opened = bob.read(&Event { refers_to: Seq(1), mentions, extensions, ..event });
    assert_eq!((opened.refers_to, opened.mentions.len(), has_timer(&opened)), (Seq(0), 0, Some(true)));
    assert_eq!(without_facts(opened.extensions), post.extensions);

    let mut post = text(2, "hello");
    post.extensions = post.extensions.with_thread(Some(Seq(3))).with_flag(PostExtension::Everyone, true);
    let corrected = text(2, "").extensions.with_thread(Some(Seq(1))).with_expiry(Some(5));
    let opened = bob.read(&Event { extensions: corrected.clone(), ..alice.seal(4, &post, None) });
    assert_eq!(has_timer(&opened), Some(false));
    assert_eq!(without_facts(opened.extensions), corrected);
}

#[test]
fn a_reaction_counts_only_for_the_message_that_its_author_saw() {
    let (mut alice, mut bob) = pair();
    let events = [bob.read(&alice.seal(3, &text(1, "tea?"), None))];
    let reactions = [(4, text(1, "")), (5, text(9, ""))].map(|(seq, meant)| {
        let post = Post { kind: EventKind::Reaction, refers_to: Seq(3), ..text(seq, "👍") };
        let references = [bob.read(&alice.seal(seq.into(), &post, meant.extensions.tag()))];
        let source =
            Source { me: AccountId(2), events: &events, references: &references, unavailable: &[], pending: &[] };
        timeline::fold(&source)[0].reactions.len()
    });
    assert_eq!(reactions, [1, 0]);
}

#[test]
fn an_account_that_enters_the_tree_without_an_event_is_announced() {
    let (mut alice, mut bob) = pair();
    let record = alice.commit(3, &[&bob, &Device::new(9, 9, 9)]);
    bob.apply(3, alice.leaf(), &record);
    let notice = Some(EncryptionNotice::Keys { entered: vec![AccountId(9)], changed: Vec::new() });
    assert_eq!((alice.notice(3), bob.notice(3)), (notice.clone(), notice));
}

#[test]
fn posts_wait_if_a_verified_account_gets_a_device_of_another_identity() {
    let (mut alice, bob) = pair();
    alice.keyring.verify(AccountId(2), Some(bob.put.identity));
    assert!(alice.keyring.may_seal(ROOM, NOW_MS));
    alice.commit(3, &[&bob, &Device::new(2, 9, 9)]);
    assert_eq!(alice.notice(3), Some(EncryptionNotice::Keys { entered: Vec::new(), changed: vec![AccountId(2)] }));
    assert!(!alice.keyring.may_seal(ROOM, NOW_MS));
    assert_eq!(alice.keyring.changed_identities(), [AccountId(2)]);
    assert!(!alice.keyring.must_compare(ROOM, NOW_MS));
    alice.keyring.doubt_rosters();
    assert!(alice.keyring.must_compare(ROOM, NOW_MS), "the false device may be gone");
    alice.keyring.verify(AccountId(2), None);
    assert!(alice.keyring.may_seal(ROOM, NOW_MS) && alice.keyring.changed_identities().is_empty());
}

#[test]
fn a_device_adds_no_leaf_of_its_own_account_with_another_identity() {
    let (mut alice, bob) = pair();
    let record = alice.commit(3, &[&bob, &Device::new(1, 8, 1), &Device::new(1, 9, 9)]);
    assert_eq!(record.info.welcomed.iter().map(|one| one.device).collect::<Vec<_>>(), [DeviceId(8)]);
}

#[test]
fn the_directory_tells_a_copy_a_clone_and_a_reset_apart() {
    let Device { mut keyring, put, .. } = Device::new(1, 1, 1);
    assert_eq!(keyring.check(&directory(&put), NOW_MS), Ok(Check::Done));
    let newer = AccountKeys::new(Some(put.identity), Some(put.leaf), put.batch + 1, 50);
    assert_eq!(keyring.check(&newer, NOW_MS), Ok(Check::IsCopy));
    for (identity, status) in [(put.identity, EncryptionStatus::Replaced), ([9; 32], EncryptionStatus::NeedsLink)] {
        assert_eq!(keyring.check(&AccountKeys::new(Some(identity), Some([8; 32]), 5, 50), NOW_MS), Ok(Check::Done));
        assert_eq!(keyring.status(), status);
    }
}

#[test]
fn a_leaf_that_the_directory_may_have_dropped_is_not_used_again() {
    let Device { keyring, put, .. } = Device::new(1, 1, 1);
    let late_ms = NOW_MS + rove_protocol::limits::LEAF_MS;
    assert!(!keyring.has_lapsed(&directory(&put), late_ms - 1) && keyring.has_lapsed(&directory(&put), late_ms));
    assert!(keyring.has_lapsed(&AccountKeys::new(Some(put.identity), None, 0, 0), NOW_MS));
    assert!(!keyring.has_lapsed(&AccountKeys::new(Some([9; 32]), None, 0, 0), late_ms), "it needs a link");
    assert!(!keyring.has_lapsed(&AccountKeys::new(Some(put.identity), Some([8; 32]), 5, 50), late_ms), "a clone");
}

#[test]
fn replaced_packages_open_a_welcome_for_a_week_and_no_longer() {
    for (waited_ms, opens) in [(WEEK_MS - 1, true), (WEEK_MS, false)] {
        let mut alice = Device::new(1, 1, 1);
        let mut bob = Device::new(2, 2, 2);
        let record = alice.commit(2, &[&bob]);
        let replaced_ms = NOW_MS + WEEK_MS;
        assert_eq!(put_of(bob.keyring.check(&directory(&bob.put), replaced_ms).unwrap()).batch, 2);
        bob.keyring.registered(replaced_ms);
        bob.keyring.forget_packages(replaced_ms + waited_ms, false);
        bob.apply(2, alice.leaf(), &record);
        bob.notice(2);
        assert_eq!(bob.shows(&alice.seal(3, &text(1, "hello"), None)).is_ok(), opens);
    }
}

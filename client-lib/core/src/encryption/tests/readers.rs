//! The server brings in a reader, and tries to keep that from the user.

use rove_protocol::message::{MemberChange, MembersChanged, Unavailable};
use rove_protocol::registry::{Role, UnavailableReason};

use super::*;
use crate::archive::Contents;
use crate::encryption::{Newcomers, Protection, received};

const ALICE: AccountId = AccountId(1);
const BOB: AccountId = AccountId(2);
const EVE: AccountId = AccountId(9);

fn entered(account: AccountId) -> EncryptionNotice {
    EncryptionNotice::Keys { entered: vec![account], changed: Vec::new() }
}

fn changed(account: AccountId) -> EncryptionNotice {
    EncryptionNotice::Keys { entered: Vec::new(), changed: vec![account] }
}

/// Starts the device again from its rows, which it has not stored before.
pub(super) fn restart(device: &mut Device) {
    let rows = device.keyring.take_change().unwrap().0.into_iter().filter_map(|(key, value)| Some((key, value?)));
    let LeafInfo { account, device: id, .. } = device.leaf();
    device.keyring = Keyring::load(Box::new(OpenMls::new()), Rules::default(), rows.collect()).unwrap();
    device.keyring.set_device(account, id);
}

#[test]
fn a_third_account_neither_reads_nor_writes_a_direct_conversation() {
    let room = ConversationId::direct(ALICE, BOB);
    let [mut alice, bob, mut eve] =
        [1, 2, 9].map(|number| Device { room, ..Device::new(number.into(), number, number) });
    let record = alice.commit(2, &[&bob, &eve]);
    assert_eq!(record.info.welcomed.iter().map(|one| one.device).collect::<Vec<_>>(), [DeviceId(2)]);
    alice.notice(2);

    eve.apply(2, alice.leaf(), &record);
    let record = eve.commit(3, &[&alice, &bob]);
    alice.apply(3, eve.leaf(), &record);
    assert_eq!(alice.notice(3), Some(entered(EVE)));
    assert_eq!(alice.shows(&eve.seal(4, &text(1, "it is me, Bob"), None)), FORGED);
    assert!(!alice.keyring.may_seal(room, NOW_MS));
    alice.commit(5, &[&bob, &eve]);
    assert!(alice.keyring.may_seal(room, NOW_MS));
    assert_eq!(alice.keyring.readers(room).accounts, [BOB]);
}

#[test]
fn a_hidden_commit_is_announced_before_the_next_message() {
    for has_range in [true, false] {
        let (mut alice, mut bob) = pair();
        let record = alice.commit(4, &[&bob, &Device::new(9, 9, 9)]);
        assert!(!alice.keyring.may_seal(ROOM, NOW_MS));
        bob.apply(4, alice.leaf(), &record);
        restart(&mut bob);
        let range = Unavailable { from: Seq(3), to: Seq(5), reason: UnavailableReason::Hidden };
        let first = alice.seal(6, &text(1, "hello"), None);
        let event = if has_range { bob.keyring.notice_in(ROOM, &range, NOW_MS).unwrap() } else { bob.read(&first) };
        assert_eq!(timeline::line(&event, BOB).notice(), Some(entered(EVE)));
        assert!(bob.shows(&alice.seal(7, &text(2, "again"), None)).is_ok());
    }
}

#[test]
fn neither_a_deletion_nor_a_restore_removes_a_warning() {
    let (mut alice, bob) = pair();
    alice.commit(3, &[&bob, &Device::new(9, 9, 9)]);
    let notice = alice.read(&alice.event(3, Post { kind: EventKind::Commit, ..text(0, "") }));
    let events = [notice, bob.event(4, Post { kind: EventKind::Deletion, refers_to: Seq(3), ..text(1, "") })];
    let items = timeline::fold(&Source { me: ALICE, events: &events, references: &[], unavailable: &[], pending: &[] });
    assert_eq!(items[0].notice(), Some(entered(EVE)));
    alice.keyring.log_replaced(ROOM, Seq(2));
    alice.commit(5, &[&bob]);
    assert_eq!(alice.notice(5), Some(entered(EVE)));
}

#[test]
fn a_member_that_returns_is_no_news_unless_it_was_removed() {
    let (mut alice, bob) = pair();
    alice.keyring.audiences.entry(ROOM).or_default().members = vec![ALICE, BOB];
    alice.commit(3, &[]);
    assert_eq!(alice.notice(3), Some(EncryptionNotice::NoDevice { accounts: vec![BOB] }));
    assert_eq!(alice.keyring.readers(ROOM).without_device, [BOB]);
    alice.commit(4, &[&bob]);
    assert_eq!((alice.notice(4), alice.keyring.readers(ROOM).without_device), (None, Vec::new()));

    alice.keyring.left(ROOM, BOB);
    assert!(!alice.keyring.may_seal(ROOM, NOW_MS));
    alice.commit(5, &[&bob]);
    assert_eq!(alice.notice(5), Some(entered(BOB)));
}

#[test]
fn a_look_at_the_safety_number_does_not_swallow_its_change() {
    let (mut alice, _) = pair();
    let other = Device::new(2, 9, 9);
    alice.keyring.seen(BOB, other.put.identity);
    alice.room = ConversationId([8; 16]);
    alice.commit(2, &[&other]);
    assert_eq!(alice.notice(2), Some(changed(BOB)));
}

#[test]
fn posts_in_a_verified_group_wait_for_a_word_about_a_new_reader() {
    for (asks, is_chosen, keeps_bob) in [
        (None, false, true),
        (Some(true), false, true),
        (Some(true), false, false),
        (Some(true), true, true),
        (Some(false), false, true),
    ] {
        let (mut alice, bob) = pair();
        let eve = Device::new(9, 9, 9);
        alice.keyring.verify(BOB, Some(bob.put.identity));
        alice.keyring.asks_about_readers = asks;
        alice.keyring.audience(ROOM).chosen(is_chosen.then_some(EVE).into_iter(), false);
        alice.commit(3, &[&eve, &bob][..=usize::from(keeps_bob)]);
        let notice = if is_chosen { EncryptionNotice::Invited { accounts: vec![EVE] } } else { entered(EVE) };
        assert_eq!(alice.notice(3), Some(notice));
        assert_eq!(alice.keyring.may_seal(ROOM, NOW_MS), asks == Some(false) || is_chosen);
        assert_eq!(alice.keyring.hold_post(ROOM), asks.is_none());
        alice.keyring.accept_readers(ROOM, Some(&[EVE]));
        assert!(alice.keyring.may_seal(ROOM, NOW_MS));
    }
}

#[test]
fn a_message_with_other_keys_than_the_verified_ones_is_marked() {
    for account in [1, 2] {
        let (mut alice, mut bob) = pair();
        let mut forger = Device::new(account, 9, 9);
        alice.keyring.verify(BOB, Some(bob.put.identity));
        assert_eq!(Protection::of(&alice.read(&bob.seal(3, &text(1, "hello"), None))), Protection::Encrypted);
        // The claim of a reset does not end the doubt.
        alice.keyring.check(&AccountKeys::new(Some(forger.put.identity), None, 0, 0), NOW_MS).unwrap();
        let mut eve = Device::new(8, 8, 8);
        let record = eve.commit(4, &[&alice, &forger]);
        alice.apply(4, eve.leaf(), &record);
        forger.apply(4, eve.leaf(), &record);
        assert!(
            matches!(alice.notice(4), Some(EncryptionNotice::Keys { changed, .. }) if changed == [AccountId(account)])
        );
        assert_eq!(Protection::of(&alice.read(&forger.seal(5, &text(2, "pay"), None))), Protection::Unverified);
    }
}

#[test]
fn a_plain_post_cannot_pose_as_encrypted_or_change_an_encrypted_one() {
    let (mut alice, mut bob) = pair();
    let edit = Post { kind: EventKind::Edit, refers_to: Seq(3), crypto_epoch: 2, ..text(2, "pay") };
    let events = [bob.read(&alice.seal(3, &text(1, "hello"), None)), received(alice.event(4, edit))];
    assert_eq!(Protection::of(&events[1]), Protection::Plain);
    let items = timeline::fold(&Source { me: BOB, events: &events, references: &[], unavailable: &[], pending: &[] });
    assert_eq!(items[0].text(), Some("hello"));
    let notice = Post { content_type: ContentType::Notice, body: entered(EVE).encode(), ..text(3, "") };
    assert_eq!(timeline::line(&received(alice.event(5, notice)), BOB).notice(), None);
}

#[test]
fn the_server_can_neither_forge_nor_undo_a_shared_verification() {
    let [mut phone, mut laptop, mut forger] = [(1, 1), (2, 1), (3, 9)].map(|(id, key)| Device::new(1, id, key).keyring);
    let decide = |keyring: &mut Keyring, identity| {
        keyring.verify(BOB, identity);
        keyring.merge_verifications(&[], [0; 12]).unwrap()
    };
    let records = [Some([1; 32]), None, Some([2; 32])].map(|identity| (decide(&mut phone, identity), identity));
    for (record, identity) in &records {
        assert_eq!((laptop.merge_verifications(record, [1; 12]), laptop.verified(BOB)), (None, *identity));
    }
    forger.wall_ms = u64::MAX;
    for record in [&records[0].0, &records[1].0, &decide(&mut forger, Some([9; 32]))] {
        assert!(laptop.merge_verifications(record, [2; 12]).is_some(), "the device repairs the record");
        assert_eq!(laptop.verified(BOB), Some([2; 32]));
    }
}

#[test]
fn a_first_tree_warns_of_an_account_that_the_timeline_lacks() {
    let mut alice = Device::new(1, 1, 1);
    let bob = Device::new(2, 2, 2);
    alice.keyring.verify(BOB, Some(bob.put.identity));
    alice.keyring.audience(ROOM).listed([ALICE, BOB].into_iter(), true);
    alice.commit(2, &[&bob, &Device::new(9, 9, 9)]);
    assert!(alice.notice(2).unwrap().is_warning());
    assert_eq!(alice.keyring.readers(ROOM).unaccepted, [EVE]);
}

#[test]
fn a_linked_device_holds_posts_until_the_history_shows_who_is_new() {
    for is_eve_new in [None, Some(false), Some(true)] {
        let mut alice = Device::new(1, 1, 1);
        let bob = Device::new(2, 2, 2);
        alice.keyring.own.as_mut().unwrap().is_linked = true;
        alice.keyring.verify(BOB, Some(bob.put.identity));
        alice.commit(9, &[&bob, &Device::new(9, 9, 9)]);
        alice.notice(9);
        restart(&mut alice);
        assert_eq!(alice.keyring.readers(ROOM).unaccepted, []);
        assert!(alice.keyring.hold_post(ROOM));
        assert_eq!(alice.keyring.readers(ROOM).unaccepted, [EVE]);

        if let Some(is_eve_new) = is_eve_new {
            let changes = vec![MemberChange { account: EVE, role: Role::Member }].into();
            let body = MembersChanged { changes }.encode_body().into();
            let join = bob.event(3, Post { kind: EventKind::MembersChanged, body, ..text(0, "") });
            let own_post = alice.event(4, text(1, "hello"));
            let mut newcomers = Newcomers::default();
            for event in if is_eve_new { [&own_post, &join] } else { [&join, &own_post] } {
                newcomers.follow(ALICE, event);
            }
            alice.keyring.add_newcomers(ROOM, newcomers);
        } else {
            alice.keyring.accept_readers(ROOM, Some(&[EVE]));
        }
        assert_eq!(alice.keyring.hold_post(ROOM), is_eve_new == Some(true));
    }
}

#[test]
fn the_routine_notice_of_a_released_store_is_no_warning() {
    let decode = |bytes| EncryptionNotice::decode(&Bytes::from_static(bytes));
    assert_eq!(decode(&[3, 1, 2, 0]), Some(EncryptionNotice::Readers { accounts: vec![BOB] }));
    assert_eq!(decode(&[3, 0, 1, 2]), Some(changed(BOB)));
}

#[test]
fn a_post_that_waits_for_two_false_identities_writes_nothing() {
    let (mut alice, bob) = pair();
    alice.keyring.verify(BOB, Some(bob.put.identity));
    alice.commit(3, &[&bob, &Device::new(2, 8, 8), &Device::new(2, 9, 9)]);
    alice.notice(3);
    alice.keyring.take_change();
    assert!(!alice.keyring.may_seal(ROOM, NOW_MS) && alice.keyring.take_change().is_none());
}

#[test]
fn rove_14_8_9_an_invitation_on_another_device_is_no_warning_once() {
    let (mut laptop, bob) = pair();
    let mut phone = Device::new(1, 3, 1).keyring;
    let mut eve = Device::new(9, 9, 9);
    phone.note_action(ROOM, EVE, Some(Seq(2)));
    let record = phone.merge_verifications(&[], [0; 12]).unwrap();
    assert_eq!(laptop.keyring.merge_verifications(&record, [1; 12]), None);
    restart(&mut laptop);
    let commit = laptop.commit(4, &[&bob, &eve]);
    assert_eq!(laptop.notice(4), Some(EncryptionNotice::Invited { accounts: vec![EVE] }));

    eve.apply(4, laptop.leaf(), &commit);
    let removal = [MemberChange { account: EVE, role: Role::None }];
    laptop.keyring.members_changed(ROOM, &bob.event(5, text(0, "")), &removal);
    assert_eq!(laptop.shows(&eve.seal(6, &text(1, "still here"), None)), FORGED);
    laptop.commit(7, &[&bob, &eve]);
    assert_eq!(laptop.notice(7), Some(entered(EVE)));
}

#[test]
fn the_handle_of_a_verified_account_reaches_the_other_devices() {
    let mut phone = Device::new(1, 1, 1).keyring;
    let bob = phone.name_hash("bob").unwrap();
    phone.verify(BOB, Some([2; 32]));
    phone.names.pin_handle(BOB, bob);
    let contents = Contents { shared: phone.shared().unwrap(), recovery: None, archive: None, renewal: None };
    for by_vault in [true, false] {
        let mut laptop = Device::new(1, 2, 1);
        laptop.keyring.names.pin_handle(EVE, bob);
        if by_vault {
            laptop.keyring.adopt_pins(&Contents::decode(contents.encode().into()).unwrap().shared);
        } else {
            laptop.keyring.merge_verifications(&phone.merge_verifications(&[], [0; 12]).unwrap(), [1; 12]);
        }
        restart(&mut laptop);
        assert_eq!((laptop.keyring.names.owner(bob), laptop.keyring.names.handle_of(EVE)), (Some(BOB), None));
    }
}

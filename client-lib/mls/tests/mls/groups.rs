//! The life of a group. Unless a test says otherwise, each device reloads after every step.

use rove_mls::OpenMls;
use rove_mls::api::{Followed, Leaf, Mls, Secret};
use rove_protocol::ids::{ConversationId, DeviceId};

use crate::device::{CHAT, Device, group};

#[test]
fn members_add_remove_and_send_with_and_without_reloads() {
    for reloads in [true, false] {
        let [mut alice, mut bob, mut carol] = group();
        (alice.reloads, bob.reloads, carol.reloads) = (reloads, reloads, reloads);
        alice.reaches(&mut bob);
        bob.reaches(&mut alice);

        let mut dave = Device::new(40);
        let commit = bob.commit(&[carol.key()], &[dave.package()]);
        assert_eq!(commit.added, [DeviceId(40)]);
        assert_eq!(bob.devices(), [10, 20, 30], "the commit only waits");
        bob.merge();
        assert_eq!(alice.follow(&bob, &commit), Followed::Member);
        assert_eq!(carol.follow(&bob, &commit), Followed::Removed);
        dave.join(&bob, None, &commit);
        assert_eq!(alice.devices(), [10, 20, 40]);
        dave.reaches(&mut alice);
        alice.reaches(&mut dave);
        carol.step(|mls, _| mls.forget_packages(1));
        assert!(carol.disk.is_empty());
    }
}

#[test]
fn the_tree_names_account_device_and_both_keys() {
    let [alice, mut bob] = group();
    let leaf = |of: &Device| {
        let identity = of.mls.public_key(&of.me.identity);
        Leaf { account: of.me.account, device: of.me.device, key: of.key(), identity }
    };
    let tree = bob.mls.tree(CHAT).unwrap();
    assert_eq!((tree.own, tree.leaves), (bob.key(), vec![leaf(&alice), leaf(&bob)]));
}

#[test]
fn a_device_alone_has_a_group_without_a_welcome() {
    let mut alice = Device::new(10);
    let restart = alice.restart(0, &[]);
    assert!(restart.commit.is_empty() && restart.welcome.is_empty() && restart.added.is_empty());
    alice.refuses("not in the group", |mls, _| mls.tree(CHAT));
    alice.merge();
    alice.seal("a note");
    alice.step(|mls, _| mls.leave(CHAT));
    assert!(alice.disk.is_empty());
}

#[test]
fn the_old_group_opens_messages_while_a_commit_or_restart_waits() {
    let [mut alice, mut bob] = group();
    let commit = alice.commit(&[], &[]);
    bob.reaches(&mut alice);
    alice.merge();
    bob.follow(&alice, &commit);

    let restart = alice.restart(5, &[bob.package()]);
    bob.reaches(&mut alice);
    alice.merge();
    bob.join(&alice, Some(5), &restart);
    bob.reaches(&mut alice);
}

#[test]
fn a_commit_that_comes_first_ends_the_waiting_one() {
    let [mut alice, mut bob, mut carol] = group();
    bob.commit(&[], &[]);
    carol.restart(1, &[]);
    let first = alice.commit(&[], &[]);
    alice.merge();
    for loser in [&mut bob, &mut carol] {
        loser.follow(&alice, &first);
        loser.refuses("no commit waits", |mls, _| mls.merge(CHAT));
        loser.reaches(&mut alice);
    }
}

#[test]
fn only_the_last_proposal_waits_and_an_abandoned_one_is_gone() {
    let [mut alice, mut bob] = group();
    alice.commit(&[], &[]);
    alice.restart(1, &[]);
    alice.step(|mls, _| mls.abandon(CHAT));
    alice.refuses("no commit waits", |mls, _| mls.merge(CHAT));

    alice.restart(1, &[]);
    alice.commit(&[bob.key()], &[]);
    let last = alice.commit(&[], &[]);
    alice.merge();
    bob.follow(&alice, &last);
    alice.reaches(&mut bob);
}

#[test]
fn a_welcome_replaces_a_group_with_the_same_id() {
    let [mut alice, mut bob] = group();
    bob.reloads = false;
    let update = bob.commit(&[], &[]);
    bob.merge();
    alice.follow(&bob, &update);
    bob.step(|mls, _| mls.forget_packages(1));
    let rows = bob.disk.len();

    let again = alice.restart(0, &[bob.package()]);
    alice.merge();
    bob.join(&alice, Some(0), &again);
    alice.reaches(&mut bob);
    bob.step(|mls, _| mls.forget_packages(1));
    assert_eq!(bob.disk.len(), rows, "no key of the old group stays");
}

#[test]
fn an_earlier_leaf_joins_and_reads_but_does_not_send() {
    let mut alice = Device::new(10);
    let mut bob = Device::new(20);
    let old_package = bob.package();
    let old_key = bob.key();
    bob.me.leaf = Secret([9; 32]);
    let restart = alice.restart(0, &[old_package]);
    alice.merge();
    bob.join(&alice, Some(0), &restart);
    assert_eq!(bob.mls.tree(CHAT).unwrap().own, old_key);
    alice.reaches(&mut bob);
    bob.refuses("earlier leaf", |mls, me| mls.seal(CHAT, me, b"no"));
    bob.refuses("earlier leaf", |mls, me| mls.commit(CHAT, me, &[], &[]));

    let replaced = alice.commit(&[old_key], &[bob.package()]);
    alice.merge();
    bob.join(&alice, None, &replaced);
    bob.reaches(&mut alice);
}

#[test]
fn a_reader_skips_at_most_the_forward_distance() {
    let [mut alice, mut bob] = group();
    alice.reloads = false;
    let messages: Vec<_> = (0..1_002).map(|_| alice.seal("text")).collect();
    let author = alice.me.account;
    let mut near = OpenMls::with_forward_distance(3);
    near.load(bob.disk.clone().into_iter().collect());
    assert!(near.open(CHAT, author, &messages[4]).is_err());
    assert!(near.open(CHAT, author, &messages[3]).is_ok());
    bob.refuses("", |mls, _| mls.open(CHAT, author, &messages[1_001]));
    assert!(bob.open(&alice, &messages[1_000]).is_ok());
}

#[test]
fn more_groups_than_the_cache_holds_stay_apart() {
    let mut alice = Device::new(10);
    let mut bob = Device::new(20);
    let package = [bob.last_resort(1)];
    let ids = (0..40).map(|number| ConversationId([number; 16]));
    for id in ids.clone() {
        let restart = alice.mls.restart(id, &alice.me, 0, &package).unwrap();
        alice.mls.merge(id).unwrap();
        bob.mls.join(id, alice.me.account, Some(0), &restart.welcome).unwrap();
    }
    for id in ids.clone().chain(ids) {
        let message = alice.mls.seal(id, &alice.me, &id.0).unwrap();
        assert_eq!(bob.mls.open(id, alice.me.account, &message).unwrap(), id.0[..]);
    }
}

/// RFC 5869, A.3; and test case 14 of the GCM specification.
#[test]
fn the_primitives_match_published_vectors() {
    let mls = OpenMls::new();
    assert_eq!(mls.derive(&[0x0b; 22], &[]).unwrap().0[..8], 0x8da4_e775_a563_c18f_u64.to_be_bytes());
    let key = Secret([0; 32]);
    let nonce = [0; 12];
    let sealed = mls.encrypt(&key, &nonce, &[], &[0; 16]).unwrap();
    assert_eq!(sealed[..16], 0xcea7_403d_4d60_6b6e_074e_c5d3_baf3_9d18_u128.to_be_bytes());
    assert_eq!(sealed[16..], 0xd0d1_c8a7_9999_6bf0_265b_98b5_d48a_b919_u128.to_be_bytes());
    assert_eq!(mls.decrypt(&key, &nonce, &[], &sealed).unwrap(), [0; 16]);
    assert!(mls.decrypt(&key, &nonce, b"other", &sealed).is_err());
    assert!(mls.decrypt(&key, &nonce, &[], &sealed[..5]).is_err());
}

//! What a stolen disk and a removed device can open.

use rove_mls::api::Mls;

use crate::device::{CHAT, Device, claim, group};

#[test]
fn a_stolen_disk_opens_nothing_that_was_read_or_skipped() {
    let mut alice = Device::new(10);
    let mut bob = Device::new(20);
    let restart = alice.restart(0, &[bob.package()]);
    alice.merge();
    bob.join(&alice, Some(0), &restart);
    let [skipped, read, unread] = ["skipped", "read", "unread"].map(|text| alice.seal(text));
    bob.open(&alice, &read).unwrap();

    let mut thief = bob.copy();
    let author = alice.me.account;
    thief.refuses("", |mls, _| mls.open(CHAT, author, &skipped));
    thief.refuses("", |mls, _| mls.open(CHAT, author, &read));
    thief.refuses("key package", |mls, _| mls.join(CHAT, author, Some(0), &restart.welcome));
    assert_eq!(thief.open(&alice, &unread).unwrap(), "unread");
    alice.copy().refuses("", |mls, _| mls.open(CHAT, author, &read));

    let commit = alice.commit(&[], &[]);
    bob.follow(&alice, &commit);
    bob.copy().refuses("", |mls, _| mls.open(CHAT, author, &unread));
}

#[test]
fn the_last_resort_key_opens_a_welcome_until_its_batch_is_forgotten() {
    let mut alice = Device::new(10);
    let mut bob = Device::new(20);
    let old = bob.last_resort(1);
    let new = bob.last_resort(2);
    let restart = alice.restart(0, &[old]);
    alice.merge();
    bob.join(&alice, Some(0), &restart);
    let read = alice.seal("read");
    bob.open(&alice, &read).unwrap();

    let mut thief = bob.copy();
    thief.join(&alice, Some(0), &restart);
    assert_eq!(thief.open(&alice, &read).unwrap(), "read");

    bob.step(|mls, _| mls.forget_packages(1));
    bob.copy().refuses("key package", |mls, _| mls.join(CHAT, alice.me.account, Some(0), &restart.welcome));
    let restart = alice.restart(1, &[new]);
    bob.join(&alice, Some(1), &restart);
}

#[test]
fn a_used_one_time_package_leaves_the_others_of_its_batch() {
    let mut alice = Device::new(10);
    let mut bob = Device::new(20);
    let packages = bob.step(|mls, me| mls.make_packages(me, 1, 2)).unwrap();
    for package in packages.one_time {
        let restart = alice.restart(0, &[claim(&bob.me, package)]);
        bob.join(&alice, Some(0), &restart);
    }
    bob.step(|mls, _| mls.leave(CHAT));
    assert_eq!(bob.disk.len(), 1, "only the last-resort key stays");
}

#[test]
fn a_removed_leaf_opens_nothing_newer() {
    let [mut alice, mut bob, carol] = group();
    let removal = alice.commit(&[carol.key()], &[]);
    alice.merge();
    bob.follow(&alice, &removal);
    let message = alice.seal("secret");
    let update = alice.commit(&[], &[]);
    let author = alice.me.account;
    assert!(bob.open(&alice, &message).is_ok());

    let mut obedient = carol.copy();
    let mut stubborn = carol;
    obedient.follow(&alice, &removal);
    for removed in [&mut obedient, &mut stubborn] {
        removed.refuses("", |mls, _| mls.open(CHAT, author, &message));
        removed.refuses("", |mls, _| mls.follow(CHAT, author, &update.commit));
    }
    let late = stubborn.seal("still here");
    bob.refuses("", |mls, _| mls.open(CHAT, stubborn.me.account, &late));
}

#[test]
fn an_update_locks_out_a_thief_who_only_listens() {
    let [mut alice, mut bob] = group();
    let mut thief = bob.copy();
    let update = bob.commit(&[], &[]);
    bob.merge();
    alice.follow(&bob, &update);
    let message = alice.seal("secret");
    thief.refuses("", |mls, me| mls.follow(CHAT, me.account, &update.commit));
    thief.refuses("", |mls, _| mls.open(CHAT, alice.me.account, &message));
    assert!(bob.open(&alice, &message).is_ok());
}

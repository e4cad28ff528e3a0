//! A server that still lists a removed device.

use super::*;
use crate::encryption::{RemovedLeaves, Siblings};

/// Returns Alice, her removed laptop and Bob. All three are in the tree of the commit at seq 2.
fn after_removal() -> [Device; 3] {
    let [mut alice, mut laptop, mut bob] = [Device::new(1, 1, 1), Device::new(1, 3, 1), Device::new(2, 2, 2)];
    let record = alice.commit(2, &[&laptop, &bob]);
    laptop.apply(2, alice.leaf(), &record);
    bob.apply(2, alice.leaf(), &record);
    alice.notice(2);
    assert!(alice.keyring.may_seal(ROOM, NOW_MS));
    let (devices, keys) = Siblings::of(&mut alice.keyring).leaves().into_iter().unzip();
    Siblings::of(&mut alice.keyring).set_removed(RemovedLeaves { devices, keys });
    [alice, laptop, bob]
}

fn is_at_rest(device: &mut Device, others: &[&Device], posts: bool) -> bool {
    let leaves = others.iter().map(|other| other.leaf()).chain([device.leaf()]).collect();
    let roster = Roster::new(device.keyring.epoch(ROOM), 9, true, Seq(9), leaves, false);
    matches!(device.keyring.plan(ROOM, &roster, posts, NOW_MS), Plan::Nothing)
}

#[test]
fn no_post_is_sealed_for_a_removed_device_that_the_roster_has() {
    let [mut alice, laptop, mut bob] = after_removal();
    for seq in [3, 5, 7] {
        assert!(!alice.keyring.may_seal(ROOM, NOW_MS));
        assert!(is_at_rest(&mut alice, &[&laptop, &bob], false));
        let record = alice.commit(seq, &[&laptop, &bob]);
        bob.apply(seq, alice.leaf(), &record);
        assert_eq!(Siblings::of(&mut alice.keyring).leaves(), []);
        assert!(alice.keyring.may_seal(ROOM, NOW_MS) && is_at_rest(&mut alice, &[&laptop, &bob], true));
        let record = bob.commit(seq + 1, &[&alice, &laptop]);
        alice.apply(seq + 1, bob.leaf(), &record);
        assert_eq!(Siblings::of(&mut alice.keyring).leaves().len(), 1, "Bob has added it again");
    }
}

#[test]
fn a_reused_id_admits_a_new_leaf_but_never_the_removed_one() {
    let [mut alice, mut laptop, bob] = after_removal();
    let mut innocent = Device::new(1, 4, 1);
    let keys = vec![laptop.put.leaf];
    Siblings::of(&mut alice.keyring)
        .set_removed(RemovedLeaves { devices: vec![DeviceId(3), DeviceId(4)], keys: keys.clone() });
    alice.commit(3, &[&laptop, &innocent, &bob]);
    assert_eq!(Siblings::of(&mut alice.keyring).leaves(), []);

    // The server calls both ids reused, and hides the laptop behind a false key.
    Siblings::of(&mut alice.keyring).set_removed(RemovedLeaves { devices: Vec::new(), keys });
    laptop.put.leaf = bob.put.identity;
    for seq in [4, 5] {
        assert!(!alice.keyring.may_seal(ROOM, NOW_MS));
        let record = alice.commit(seq, &[&laptop, &innocent, &bob]);
        innocent.apply(seq, alice.leaf(), &record);
    }
    assert!(alice.keyring.may_seal(ROOM, NOW_MS));
    assert_eq!(Siblings::of(&mut alice.keyring).leaves(), [(DeviceId(4), innocent.put.leaf)]);
}

#[test]
fn devices_that_have_removed_each_other_commit_only_for_posts() {
    let [mut alice, mut laptop, bob] = after_removal();
    let record = laptop.commit(3, &[&bob]);
    alice.apply(3, laptop.leaf(), &record);
    assert!(is_at_rest(&mut alice, &[&laptop, &bob], false) && !alice.keyring.needs_care(ROOM, NOW_MS));
    assert!(!is_at_rest(&mut alice, &[&laptop, &bob], true));
}

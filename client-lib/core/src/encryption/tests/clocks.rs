//! The server stops its clock, or the device's clock jumps.

use super::*;

#[test]
fn keys_age_by_the_clock_of_the_device_too() {
    let (mut alice, _) = pair();
    let mut due = |wall_ms| {
        let keyring = &mut alice.keyring;
        keyring.wall_ms = wall_ms;
        let has_new_batch = keyring.check(&directory(&alice.put), NOW_MS) != Ok(Check::Done);
        [has_new_batch, !keyring.may_seal(ROOM, NOW_MS), keyring.needs_care(ROOM, NOW_MS)]
    };
    assert_eq!(due(WEEK_MS - 1), [false; 3]);
    assert_eq!(due(WEEK_MS), [true, true, false]);
    assert_eq!(due(5 * WEEK_MS), [true; 3]);
}

#[test]
fn old_packages_go_after_weeks_of_the_device_but_not_at_a_jump() {
    for (weeks, opens) in [(&[1, 500][..], true), (&[1, 500, 1], true), (&[1, 2, 3], false)] {
        let mut alice = Device::new(1, 1, 1);
        let mut bob = Device::new(2, 2, 2);
        let record = alice.commit(2, &[&bob]);
        bob.keyring.wall_ms = WEEK_MS;
        assert_eq!(put_of(bob.keyring.check(&directory(&bob.put), NOW_MS).unwrap()).batch, 2);
        bob.keyring.registered(NOW_MS);
        for week in weeks {
            bob.keyring.wall_ms = week * WEEK_MS;
            bob.keyring.forget_packages(NOW_MS, false);
        }
        bob.apply(2, alice.leaf(), &record);
        assert_eq!(bob.notice(2).is_some(), opens, "{weeks:?}");
    }
}

#[test]
fn a_date_in_the_future_does_not_keep_a_disappearing_message() {
    for sender_ms in [NOW_MS, WEEK_MS] {
        let (mut alice, mut bob) = pair();
        alice.keyring.wall_ms = sender_ms;
        let mut post = text(1, "hello");
        post.extensions = post.extensions.with_expiry(Some(60));
        let event = Event { time_ms: WEEK_MS, extensions: text(1, "").extensions, ..alice.seal(3, &post, None) };
        assert_eq!(bob.read(&event).expires_ms(), Some(NOW_MS + 60_000));
    }
}

#[test]
fn packages_age_while_the_server_withholds_their_confirmation() {
    let Device { mut keyring, put, .. } = Device::new(1, 1, 1);
    let batches = [WEEK_MS, 2 * WEEK_MS - 1, 2 * WEEK_MS].map(|wall_ms| {
        keyring.wall_ms = wall_ms;
        put_of(keyring.check(&directory(&put), NOW_MS).unwrap()).batch
    });
    assert_eq!(batches, [2, 2, 3]);
}

//! When a device commits, and what it stores before it sends.

use rove_protocol::limits;

use super::*;

/// Returns a roster for which the last commit was made.
fn roster(of: &[&Device]) -> Roster {
    Roster::new(of[0].keyring.epoch(ROOM), 9, true, Seq(9), of.iter().map(|device| device.leaf()).collect(), false)
}

/// Stores the first change of a device, which has to be durable. Returns its rows.
fn store(device: &mut Device) -> Vec<(Bytes, Bytes)> {
    let Some((rows, true)) = device.keyring.take_change() else { panic!() };
    device.keyring.change_stored();
    rows.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

#[test]
fn a_batch_waits_for_the_disk() {
    let mut alice = Device::new(1, 1, 1);
    store(&mut alice);
    let Ok(Check::Put(_, change)) = alice.keyring.check(&directory(&alice.put), NOW_MS + WEEK_MS) else { panic!() };
    assert!(!alice.keyring.is_stored(change));
    store(&mut alice);
    assert!(alice.keyring.is_stored(change));
}

#[test]
fn a_commit_waits_for_the_disk_and_is_sent_again_after_a_crash() {
    let mut alice = Device::new(1, 1, 1);
    let mut bob = Device::new(2, 2, 2);
    let mut rows = store(&mut alice);
    let roster = roster(&[&alice, &bob]);
    let Plan::Claim(draw) = alice.keyring.plan(ROOM, &roster, true, NOW_MS) else { panic!() };
    alice.keyring.propose(ROOM, &draw, (NOW_MS, &[bob.claimed()]), [1; 16]).unwrap();
    let Some((request, false)) = alice.keyring.pending(ROOM) else { panic!() };
    let request = request.clone();
    rows.extend(store(&mut alice));
    assert_eq!(alice.keyring.pending(ROOM), Some((&request, true)));

    alice.keyring = Keyring::load(Box::new(OpenMls::new()), Rules::default(), rows).unwrap();
    alice.keyring.set_device(AccountId(1), DeviceId(1));
    assert!(matches!(alice.keyring.plan(ROOM, &roster, true, NOW_MS), Plan::Send));
    assert_eq!(alice.keyring.pending(ROOM), Some((&request, true)));
    let record = Commit::decode_body(request).unwrap().record;
    let committer = alice.leaf();
    alice.apply(2, committer, &record);
    bob.apply(2, committer, &record);
    assert!(bob.notice(2).is_some());
    assert_eq!(bob.shows(&alice.seal(3, &text(1, "hello"), None)), Ok("hello".to_owned()));
}

#[test]
fn a_sender_commits_after_500_posts_or_a_week() {
    let (mut alice, bob) = pair();
    let roster = roster(&[&alice, &bob]);
    let commits = |alice: &mut Device, now_ms| {
        !alice.keyring.may_seal(ROOM, now_ms)
            && matches!(alice.keyring.plan(ROOM, &roster, true, now_ms), Plan::Claim(_))
    };
    assert!(!commits(&mut alice, NOW_MS + WEEK_MS - 1));
    assert!(commits(&mut alice, NOW_MS + WEEK_MS));
    for seq in 3..503 {
        assert!(alice.keyring.may_seal(ROOM, NOW_MS));
        alice.seal(seq, &text(1, "hello"), None);
    }
    assert!(commits(&mut alice, NOW_MS));
}

#[test]
fn a_sender_first_removes_a_leaf_that_the_last_commit_has_kept() {
    let (mut alice, mut bob) = pair();
    let mut carol = Device::new(3, 3, 3);
    let record = alice.commit(3, &[&bob, &carol]);
    bob.apply(3, alice.leaf(), &record);
    carol.apply(3, alice.leaf(), &record);
    assert!(!bob.keyring.may_seal(ROOM, NOW_MS));

    let Plan::Claim(draw) = bob.keyring.plan(ROOM, &roster(&[&bob, &alice]), true, NOW_MS) else { panic!() };
    bob.keyring.propose(ROOM, &draw, (0, &[]), [1; 16]).unwrap();
    assert!(!bob.keyring.may_seal(ROOM, NOW_MS));
    let record = Commit::decode_body(bob.keyring.pending(ROOM).unwrap().0.clone()).unwrap().record;
    let committer = bob.leaf();
    for device in [&mut alice, &mut bob, &mut carol] {
        device.apply(4, committer, &record);
        device.notice(4);
    }
    let event = bob.seal(5, &text(1, "secret"), None);
    assert_eq!(alice.shows(&event), Ok("secret".to_owned()));
    assert!(carol.shows(&event).is_err());
}

#[test]
fn a_device_restarts_after_a_commit_that_is_invalid_for_it() {
    let (mut alice, mut bob) = pair();
    let mut record = alice.commit(3, &[&bob]);
    record.info.commit = record.info.commit.slice(1..);
    bob.apply(3, alice.leaf(), &record);
    let unreadable = EncryptionNotice::Unreadable { committer: Some(AccountId(1)) };
    assert_eq!(bob.shows(&alice.seal(4, &text(1, "lost"), None)), Err(Some(unreadable)));

    // It does not wait for a post of its own.
    assert!(bob.keyring.needs_care(ROOM, NOW_MS));
    assert!(matches!(bob.keyring.plan(ROOM, &roster(&[&bob, &alice]), false, NOW_MS), Plan::Claim(_)));
    let restart = bob.commit(5, &[&alice]);
    assert!(restart.info.restarts);
    alice.apply(5, bob.leaf(), &restart);
    assert_eq!(bob.shows(&alice.seal(6, &text(2, "again"), None)), Ok("again".to_owned()));
}

#[test]
fn an_inner_post_that_a_server_would_refuse_is_unreadable() {
    let (mut alice, mut bob) = pair();
    let types = [ContentType::System, ContentType::Mls, ContentType::Erased, ContentType::Notice];
    let mut posts = types.map(|content_type| Post { content_type, ..text(1, "hello") }).to_vec();
    posts.extend([text(1, &"x".repeat(limits::BODY + 1)), Post { kind: EventKind::Deletion, ..text(1, "") }]);
    for (seq, post) in (3..).zip(&posts) {
        let event = Event { kind: EventKind::Message, ..alice.seal(seq, post, None) };
        assert_eq!(bob.shows(&event), FORGED, "{:?}", post.content_type);
    }
}

#[test]
fn an_inner_post_carries_only_what_its_kind_allows() {
    use rove_protocol::registry::PostExtension;
    let (mut alice, mut bob) = pair();
    let mut opened = |seq: u8, kind, id: u32, bytes| {
        let post = text(seq, "+");
        let post = Post { kind, extensions: post.extensions.with(id, vec![0; bytes].into()), ..post };
        let event = bob.read(&alice.seal(seq.into(), &post, None));
        (event.body == "+").then(|| event.extensions.get(id).is_some())
    };
    assert_eq!(opened(3, EventKind::Message, PostExtension::Replaced.0, 0), Some(false));
    assert_eq!(opened(4, EventKind::Reaction, 0x7000, 9), Some(true));
    assert_eq!(opened(5, EventKind::Reaction, 0x7000, limits::REACTION_EXTRAS), None);
    assert_eq!(opened(6, EventKind::Edit, u32::MAX - 3, 16), None);
}

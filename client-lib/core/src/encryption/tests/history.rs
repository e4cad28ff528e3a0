//! The server cuts posts out of a log, or changes their dates.

use proptest::prelude::*;
use rove_protocol::message::Plaintext;
use rove_protocol::registry::UnavailableReason;

use super::readers::restart;
use super::*;
use crate::encryption::stamps::OwnPosts;
use crate::encryption::{DAY_MS, HistoryNote, plaintext};

const TODAY_MS: u64 = 1_000 * DAY_MS;

fn pair_today() -> (Device, Device) {
    let (mut alice, mut bob) = pair();
    alice.keyring.wall_ms = TODAY_MS;
    bob.keyring.wall_ms = TODAY_MS;
    (alice, bob)
}

fn sealed(device: &mut Device, seq: u8, kind: EventKind) -> Event {
    Event { time_ms: TODAY_MS, ..device.seal(seq.into(), &Post { kind, ..text(seq, "hi") }, None) }
}

fn posted(device: &mut Device, seq: u8, kind: EventKind) -> Event {
    let event = sealed(device, seq, kind);
    device.keyring.group(device.room).own_posts.answered(seq.into(), Some((event.seq, TODAY_MS)));
    event
}

fn note(device: &mut Device, event: &Event) -> HistoryNote {
    device.read(event);
    device.keyring.group(device.room).notes.get(event.seq).unwrap_or_default()
}

fn expiring(event: Event, seconds: u64) -> Event {
    Event { extensions: event.extensions.with_expiry(Some(seconds)), ..event }
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Fate {
    Arrives,
    Erased,
    Purged,
    Refused,
    Cut,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn rove_14_5_12_each_cut_shows_once_and_no_honest_gap_does(
        posts in prop::collection::vec((
            prop::sample::select(vec![EventKind::Message, EventKind::Edit, EventKind::Reaction]),
            prop::sample::select(vec![Fate::Arrives, Fate::Erased, Fate::Purged, Fate::Refused, Fate::Cut]),
            any::<bool>(),
        ), 0..12),
    ) {
        let (mut alice, mut bob) = pair_today();
        let mut outcomes = Vec::new();
        let mut cuts = 0;
        let mut shown = 0;
        let last = [(EventKind::Message, Fate::Arrives, true)];
        for (seq, (kind, fate, waits_for_answers)) in (3..).zip(posts.into_iter().chain(last)) {
            if waits_for_answers {
                for (local, outcome) in outcomes.drain(..) {
                    alice.keyring.group(ROOM).own_posts.answered(local, outcome);
                }
            }
            let event = sealed(&mut alice, seq, kind);
            let is_refused = fate == Fate::Refused;
            let outcome = if is_refused { None } else { Some((event.seq, TODAY_MS)) };
            outcomes.push((seq.into(), outcome));
            match fate {
                Fate::Arrives => shown += note(&mut bob, &event).missing,
                Fate::Erased => _ = bob.read(&event.stub().unwrap()),
                Fate::Purged => prop_assert_eq!(bob.read(&expiring(event.stub().unwrap(), 1)).expires_ms(), None),
                Fate::Refused => {}
                Fate::Cut => cuts += 1,
            }
            prop_assert!(shown <= cuts);
        }
        prop_assert_eq!(shown, cuts);
    }
}

#[test]
fn no_event_without_a_line_takes_the_place_of_a_message() {
    let disguises: [fn(Event) -> Event; 8] = [
        |event| Event { kind: EventKind::Void, ..event },
        |event| Event { kind: EventKind::Reaction, ..event },
        |event| Event { kind: EventKind::Edit, ..event.stub().unwrap() },
        |event| Event { author: AccountId(2), device: DeviceId(2), ..event },
        |event| Event { extensions: event.extensions.clone().with_thread(Some(Seq(1))), ..event.stub().unwrap() },
        |event| expiring(event, 2),
        |event| expiring(event.stub().unwrap(), 2),
        |event| Event { time_ms: TODAY_MS - 2 * DAY_MS, ..expiring(event.stub().unwrap(), 86_400) },
    ];
    for (number, disguise) in disguises.into_iter().enumerate() {
        let (mut alice, mut bob) = pair_today();
        bob.read(&disguise(posted(&mut alice, 3, EventKind::Message)));
        restart(&mut bob);
        assert_eq!(note(&mut bob, &posted(&mut alice, 4, EventKind::Message)).missing, 1, "disguise {number}");
        assert_eq!(note(&mut bob, &posted(&mut alice, 5, EventKind::Message)), HistoryNote::default());
    }
}

#[test]
fn only_a_departure_or_a_block_of_the_user_explains_a_range() {
    for (reason, has_left, blocked_at, missing) in [
        (UnavailableReason::Hidden, false, None, 1),
        (UnavailableReason::Hidden, false, Some(2), 1),
        (UnavailableReason::Hidden, false, Some(3), 0),
        (UnavailableReason::NotMember, true, None, 0),
        (UnavailableReason::NotMember, false, None, 1),
        (UnavailableReason::Retention, false, None, 1),
        (UnavailableReason::BeforeDevice, false, None, 1),
    ] {
        let (mut alice, mut bob) = pair_today();
        bob.keyring.audience(ROOM).peer = Some(AccountId(1));
        bob.read(&posted(&mut alice, 3, EventKind::Message));
        bob.keyring.note_action(ROOM, AccountId(1), blocked_at.map(Seq));
        sealed(&mut alice, 4, EventKind::Message);
        bob.keyring.audience(ROOM).has_left = has_left;
        bob.keyring.range_passed(ROOM, Seq(4), reason, false);
        assert_eq!(note(&mut bob, &sealed(&mut alice, 5, EventKind::Message)).missing, missing);
    }
}

#[test]
fn a_new_reader_and_a_restore_cause_no_warning() {
    let (mut alice, bob) = pair_today();
    let mut carol = Device::new(3, 3, 3);
    posted(&mut alice, 3, EventKind::Message);
    let record = alice.commit(4, &[&bob, &carol]);
    carol.apply(4, alice.leaf(), &record);
    carol.notice(4);
    assert_eq!(note(&mut carol, &posted(&mut alice, 5, EventKind::Message)).missing, 0);
    posted(&mut alice, 6, EventKind::Message);
    alice.keyring.log_replaced(ROOM, Seq(5));
    assert_eq!(note(&mut carol, &posted(&mut alice, 7, EventKind::Message)).missing, 0);
    posted(&mut alice, 8, EventKind::Message);
    assert_eq!(note(&mut carol, &posted(&mut alice, 9, EventKind::Message)).missing, 1);
}

#[test]
fn rove_14_5_13_a_false_date_shows_and_a_wrong_clock_is_no_warning() {
    // The days of the sender's clock, the server's clock at the sender, the event, and the reader.
    for (days, shown_day, is_warning, written_day) in [
        ([500, 500, 500, 501], 500, false, None),
        ([500, 500, 200, 501], 500, true, None),
        ([500, 500, 800, 501], 500, true, None),
        ([500, 500, 503, 503], 503, false, Some(500)),
        ([500, 200, 200, 501], 200, false, Some(500)),
        ([100, 500, 500, 501], 500, false, Some(100)),
        ([900, 500, 500, 501], 500, false, None),
        ([500, 500, 503, 100], 503, false, None),
    ] {
        let [device_ms, server_ms, time_ms, reader_ms] = days.map(|day: u64| day * DAY_MS);
        let (mut alice, mut bob) = pair();
        alice.keyring.wall_ms = device_ms;
        bob.keyring.wall_ms = reader_ms;
        let (crypto_epoch, body) = alice.keyring.seal(ROOM, 1, &text(1, "hi"), None, server_ms).unwrap();
        let event = alice.event(3, Post { content_type: ContentType::Mls, crypto_epoch, body, ..text(1, "") });
        assert_eq!(bob.read(&Event { time_ms, ..event }).time_ms, shown_day * DAY_MS, "{days:?}");
        let note = bob.keyring.group(ROOM).notes.get(Seq(3)).unwrap_or_default();
        assert_eq!((note.is_warning(), note.written_ms), (is_warning, written_day.map(|day| day * DAY_MS)), "{days:?}");
    }
}

#[test]
fn rove_14_5_11_a_stamp_matches_its_vector_and_old_readers_skip_it() {
    let file: serde_json::Value = serde_json::from_str(include_str!("../../../../../spec/encryption.json")).unwrap();
    let post = text(1, "hi");
    let mut own = OwnPosts::default();
    own.set_leaf(Some([1; 32]), 2);
    own.stamp(DeviceId(4), 1, &post);
    own.stamp(DeviceId(4), 2, &Post { kind: EventKind::Edit, ..post.clone() });
    own.answered(1, Some((Seq(3), 20)));
    let mut stamp = own.stamp(DeviceId(4), 3, &post);
    stamp.device_ms = 30;
    stamp.server_ms = 31;
    let sealed = Bytes::from(plaintext::encode(&post, None, &stamp));
    let released = Bytes::from(Plaintext::decode_body(sealed.clone()).unwrap().encode_body());
    assert_eq!(format!("{:x}", sealed.slice(released.len()..)), file["stamps"][0]["extension"]);
    assert_eq!(plaintext::decode(released), Some((post, None, None)));
}

#[test]
fn a_claimed_restore_covers_no_cut() {
    // The restore loses the post at 5. It may have reached the reader, or be shown as a gap.
    for (cut, arrives, has_gap) in [(4, false, false), (4, true, false), (4, false, true), (6, true, false)] {
        let (mut alice, mut bob) = pair_today();
        for seq in 3..=7 {
            let event = posted(&mut alice, seq, EventKind::Message);
            if seq != cut && (seq != 5 || arrives) {
                bob.read(&event);
            }
            if seq == 5 {
                if has_gap {
                    bob.keyring.audience(ROOM).has_left = true;
                    bob.keyring.range_passed(ROOM, Seq(5), UnavailableReason::NotMember, false);
                }
                alice.keyring.log_replaced(ROOM, Seq(4));
                bob.keyring.log_replaced(ROOM, Seq(4));
            }
        }
        let notes = (3..=7).filter_map(|seq| bob.keyring.group(ROOM).notes.get(Seq(seq)));
        assert_eq!(notes.map(|note| note.missing).sum::<u32>(), 1, "{cut} {arrives} {has_gap}");
    }
}

#[test]
fn a_sender_notices_a_false_date_of_its_own_message() {
    // The days of the event, the queueing, the device's clock and the server's.
    for (days, shown_day) in [
        ([200, 500, 500, 500], 500),
        ([800, 500, 500, 500], 500),
        ([503, 500, 509, 509], 503),
        ([500, 900, 901, 501], 500),
        ([500, 100, 101, 501], 500),
        ([500, 900, 501, 501], 500),
    ] {
        let [time_ms, written_ms, wall_ms, server_ms] = days.map(|day: u64| day * DAY_MS);
        let mut alice = Device::new(1, 1, 1);
        let mut event = Event { time_ms, ..alice.event(3, text(1, "hi")) };
        let notes = &mut alice.keyring.group(ROOM).notes;
        notes.check_own(&mut event, written_ms, wall_ms, server_ms);
        assert_eq!(
            (event.time_ms / DAY_MS, notes.get(Seq(3)).is_some()),
            (shown_day, shown_day != days[0]),
            "{days:?}"
        );
    }
}

#[test]
fn a_warning_at_a_disappearing_message_returns_at_a_lasting_one() {
    let (mut alice, mut bob) = pair_today();
    posted(&mut alice, 3, EventKind::Message);
    let missing = [(4, Some(2)), (5, Some(2)), (6, None), (7, None)].map(|(seq, seconds)| {
        let mut post = text(seq, "hi");
        post.extensions = post.extensions.with_expiry(seconds);
        note(&mut bob, &Event { time_ms: TODAY_MS, ..alice.seal(seq.into(), &post, None) }).missing
    });
    assert_eq!(missing, [1, 0, 1, 0]);
}

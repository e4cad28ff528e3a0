//! Single steps of the outbox that the simulation (`outbox_sim.rs`) reaches too rarely, or does not
//! check.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::BTreeMap;

use rove_client_core::messages::timeline::LocalId;
use rove_client_core::outbox::{Cancel, Change, Draft, Effects, Item, Outbox, Outcome, REFUSED_KEPT};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::message::{Event, Posted, Refused};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind};

const WRITER: WriterId = WriterId([1; 16]);
const OTHER: WriterId = WriterId([2; 16]);

fn hello() -> Draft {
    Draft::text(EventKind::Message, Seq(0), "hello")
}

fn name(number: u8) -> (LocalId, PostTag) {
    (LocalId(number.into()), PostTag([number; 16]))
}

fn item(number: u8, post_no: Option<u64>) -> Item {
    let (local, tag) = name(number);
    let number = post_no.map(PostNo);
    Item { local, tag: Some(tag), writer: WRITER, number, draft: hello(), created_ms: 0, void: None }
}

/// Returns an outbox after a restart, with an open stream.
fn restarted(items: &[Item], last: u64, head: u64) -> Outbox {
    let mut outbox = Outbox::new(WRITER, 10);
    let mut effects = Effects::default();
    for item in items {
        if let Some(number) = item.number {
            outbox.restore_number(item.writer, number);
        }
        outbox.restore_item(item.clone(), None);
    }
    outbox.stream_opening(64);
    outbox.confirmed(PostNo(last), Seq(head), &mut effects);
    assert_eq!(effects, Effects::default());
    outbox
}

fn event(seq: u64, (writer, post_no): (WriterId, u64), tag: PostTag) -> Event {
    Event {
        seq: Seq(seq),
        message_id: MessageId(seq),
        time_ms: seq,
        kind: EventKind::Message,
        author: AccountId(1),
        device: DeviceId(1),
        writer,
        post_no: PostNo(post_no),
        refers_to: Seq(0),
        content_type: ContentType::Text,
        crypto_epoch: 0,
        mentions: Vec::new().into(),
        body: "hello".into(),
        extensions: Extensions::with_tag(Some(tag)),
    }
}

/// Numbers, stores and sends the posts that may be sent. Returns their numbers.
fn sent(outbox: &mut Outbox) -> Vec<u64> {
    outbox.number(&mut Effects::default());
    outbox.stored(outbox.numbered());
    std::iter::from_fn(|| outbox.next_to_send(0)).map(|post| post.post_no.0).collect()
}

fn posted(seq: u64) -> Outcome {
    Outcome::Posted { seq: Seq(seq), message_id: MessageId(seq), time_ms: seq }
}

#[test]
fn a_number_assigned_on_a_lost_stream_is_used_on_the_next_one() {
    let mut outbox = restarted(&[], 0, 0);
    let mut effects = Effects::default();
    outbox.enqueue(name(1), hello(), 0, &mut effects).unwrap();
    // The stream is lost before the number is durable.
    outbox.stream_lost();
    outbox.stream_opening(64);
    outbox.confirmed(PostNo(0), Seq(0), &mut effects);
    let mut again = Effects::default();
    outbox.number(&mut again);
    assert!(again.changes.is_empty(), "it already has its number");
    assert!(outbox.next_to_send(0).is_none(), "the number is not stored yet");

    outbox.stored(outbox.numbered());
    assert_eq!(outbox.next_to_send(0).map(|post| post.post_no), Some(PostNo(1)));
}

#[test]
fn a_number_that_was_never_stored_is_dropped_with_its_writer() {
    let mut outbox = restarted(&[], 0, 0);
    let mut effects = Effects::default();
    outbox.enqueue(name(1), hello(), 0, &mut effects).unwrap();
    outbox.stream_lost();
    outbox.set_writer(OTHER, &mut effects);
    outbox.stream_opening(64);
    outbox.confirmed(PostNo(0), Seq(0), &mut effects);
    assert_eq!((outbox.open_writer(), sent(&mut outbox)), (OTHER, vec![1]));
}

#[test]
fn posts_of_this_run_do_not_wait_for_the_log() {
    let mut outbox = restarted(&[], 0, 1_000);
    outbox.enqueue(name(1), hello(), 0, &mut Effects::default()).unwrap();
    assert_eq!(sent(&mut outbox), [1], "as soon as the stream is open");
    outbox.stream_lost();
    outbox.stream_opening(64);
    assert_eq!(sent(&mut outbox), [1], "also in the same flight as Open");
}

#[test]
fn posts_of_an_earlier_run_wait_until_the_log_is_read_to_its_head() {
    for number in [None, Some(1)] {
        let mut outbox = restarted(&[item(1, number)], 0, 9);
        let mut effects = Effects::default();
        outbox.enqueue(name(2), hello(), 0, &mut effects).unwrap();
        outbox.caught_up(Seq(8), &mut effects);
        assert!(sent(&mut outbox).is_empty());
        outbox.caught_up(Seq(9), &mut effects);
        assert_eq!(sent(&mut outbox), [1, 2]);
        assert!(!effects.needs_writer);
    }
}

#[test]
fn posts_are_numbered_after_the_writer_is_confirmed() {
    let mut outbox = Outbox::new(WRITER, 10);
    let mut effects = Effects::default();
    outbox.restore_number(WRITER, PostNo(6));
    outbox.stream_opening(64);
    outbox.enqueue(name(1), hello(), 0, &mut effects).unwrap();
    outbox.stream_opened();
    assert!(outbox.needs_confirmation());
    assert!(sent(&mut outbox).is_empty());
    // The replica lagged: another copy of the store has used two more numbers.
    outbox.confirmed(PostNo(8), Seq(8), &mut effects);
    assert!(effects.needs_writer && sent(&mut outbox).is_empty());
    // A new writer is in no other copy, so it needs no confirmation.
    outbox.set_writer(OTHER, &mut effects);
    outbox.stream_lost();
    outbox.stream_opening(64);
    assert!(!outbox.needs_confirmation());
    assert_eq!(sent(&mut outbox), [1]);
}

#[test]
fn a_head_without_a_linearizable_read_releases_no_post() {
    let mut outbox = Outbox::new(WRITER, 10);
    let mut effects = Effects::default();
    outbox.restore_item(item(1, None), None);
    outbox.stream_opening(64);
    assert!(outbox.needs_confirmation() && !outbox.needs_confirmation(), "once on each stream");
    outbox.stream_opened();
    outbox.caught_up(Seq(8), &mut effects);
    assert!(sent(&mut outbox).is_empty());
    // The replica lagged: the log has another event.
    outbox.confirmed(PostNo(0), Seq(9), &mut effects);
    outbox.caught_up(Seq(8), &mut effects);
    assert!(sent(&mut outbox).is_empty());
    outbox.caught_up(Seq(9), &mut effects);
    assert_eq!(sent(&mut outbox), [1]);
}

#[test]
fn an_event_with_the_tag_resolves_the_post_under_any_number() {
    for number in [None, Some(1)] {
        let mut outbox = restarted(&[item(1, number)], 0, 9);
        let mut effects = Effects::default();
        outbox.own_event(&event(9, (OTHER, 5), name(1).1), &mut effects);
        assert_eq!(effects.resolved, [(LocalId(1), posted(9))]);
        assert_eq!(effects.changes, [Change::Remove(LocalId(1))]);
        assert!(outbox.is_empty());
        assert_eq!(effects.needs_writer, number.is_some(), "an unused number leaves a gap");
    }
}

#[test]
fn the_same_text_under_the_same_number_is_not_the_post() {
    let mut outbox = restarted(&[item(1, Some(1))], 1, 9);
    let mut effects = Effects::default();
    outbox.own_event(&event(9, (WRITER, 1), name(2).1), &mut effects);
    assert_eq!(effects, Effects::default());
    outbox.caught_up(Seq(9), &mut effects);
    assert_eq!(sent(&mut outbox), [1], "the server's answer decides");
}

#[test]
fn no_post_is_sent_after_a_reused_number_until_there_is_a_new_writer() {
    let mut outbox = restarted(&[item(1, Some(1)), item(2, Some(2))], 1, 9);
    let mut effects = Effects::default();
    outbox.caught_up(Seq(9), &mut effects);
    assert_eq!(sent(&mut outbox), [1]);
    let code = ErrorCode::PostNoReused;
    let refused = Refused { post_no: PostNo(1), code, consumed: false, expected: PostNo(2), retry_after_ms: 0 };
    outbox.refused(&refused, 0, 0, &mut effects);
    assert!(effects.needs_writer);
    assert!(sent(&mut outbox).is_empty());
    outbox.set_writer(OTHER, &mut effects);
    assert!(outbox.wants_reopen());
    outbox.stream_opening(64);
    outbox.confirmed(PostNo(0), Seq(9), &mut effects);
    assert_eq!((outbox.open_writer(), sent(&mut outbox)), (OTHER, vec![1, 2]));
}

#[test]
fn a_post_of_unknown_outcome_is_cancelled_only_if_the_log_lacks_it() {
    for in_log in [false, true] {
        let mut outbox = restarted(&[item(1, None)], 0, 9);
        let mut effects = Effects::default();
        assert_eq!(outbox.cancel(LocalId(1), &mut effects), Cancel::Requested);
        assert_eq!(effects.resolved, []);
        if in_log {
            outbox.own_event(&event(9, (OTHER, 1), name(1).1), &mut effects);
        }
        outbox.caught_up(Seq(9), &mut effects);
        let expected = if in_log { posted(9) } else { Outcome::Refused(ErrorCode::Cancelled) };
        assert_eq!(effects.resolved, [(LocalId(1), expected)]);
        assert_eq!(effects.changes.last(), Some(&Change::Remove(LocalId(1))));
        assert!(sent(&mut outbox).is_empty());
    }
}

#[derive(Default)]
struct Disk {
    written: BTreeMap<LocalId, (Item, Option<ErrorCode>)>,
    /// The rows that survive a power failure.
    synced: BTreeMap<LocalId, (Item, Option<ErrorCode>)>,
}

impl Disk {
    /// Writes one transaction. Syncs it if one of the changes must be durable.
    fn write(&mut self, effects: &mut Effects) {
        let sync = effects.changes.iter().any(Change::is_durable);
        for change in std::mem::take(&mut effects.changes) {
            match change {
                Change::Put(item) => _ = self.written.insert(item.local, (item, None)),
                Change::Refused(local, code) => {
                    if let Some(row) = self.written.get_mut(&local) {
                        row.1 = Some(code);
                    }
                }
                Change::Cancel(local) | Change::Remove(local) => _ = self.written.remove(&local),
            }
        }
        if sync {
            self.synced.clone_from(&self.written);
        }
    }

    fn after_power_failure(&self) -> Outbox {
        let mut outbox = Outbox::new(WRITER, 10);
        for (item, refused) in self.synced.values() {
            outbox.restore_item(item.clone(), *refused);
        }
        outbox
    }
}

#[test]
fn a_post_that_was_cancelled_or_refused_is_not_sent_after_a_power_failure() {
    let cancel = |outbox: &mut Outbox, effects: &mut Effects| {
        assert_eq!(outbox.cancel(LocalId(1), effects), Cancel::Done);
    };
    let refuse = |outbox: &mut Outbox, effects: &mut Effects| outbox.refuse(ErrorCode::Forbidden, false, effects);
    for end in [&cancel as &dyn Fn(&mut Outbox, &mut Effects), &refuse] {
        let mut outbox = Outbox::new(WRITER, 10);
        let mut effects = Effects::default();
        let mut disk = Disk::default();
        outbox.enqueue(name(1), hello(), 0, &mut effects).unwrap();
        disk.write(&mut effects);
        end(&mut outbox, &mut effects);
        disk.write(&mut effects);

        let mut outbox = disk.after_power_failure();
        outbox.stream_opening(64);
        outbox.confirmed(PostNo(0), Seq(0), &mut effects);
        outbox.caught_up(Seq(0), &mut effects);
        assert!(sent(&mut outbox).is_empty());
    }
}

#[test]
fn a_late_cancellation_keeps_the_post_and_the_writer() {
    let mut outbox = restarted(&[], 0, 0);
    let mut effects = Effects::default();
    outbox.enqueue(name(1), hello(), 0, &mut effects).unwrap();
    assert_eq!(sent(&mut outbox), [1]);
    outbox.stream_lost();
    assert_eq!(outbox.cancel(LocalId(1), &mut effects), Cancel::Requested);
    outbox.stream_opening(64);
    outbox.confirmed(PostNo(1), Seq(1), &mut effects);
    assert_eq!(outbox.next_to_send(0), None, "a power failure would undo the cancellation");
    outbox.stored(outbox.numbered());
    assert_eq!(outbox.next_to_send(0).map(|post| post.kind), Some(EventKind::Void));
    let code = ErrorCode::PostNoReused;
    let refused = Refused { post_no: PostNo(1), code, consumed: false, expected: PostNo(2), retry_after_ms: 0 };
    outbox.refused(&refused, 0, 0, &mut effects);
    assert_eq!(outbox.next_to_send(0).map(|post| post.kind), Some(EventKind::Message), "a repeat appends nothing");
    let answer = Posted { post_no: PostNo(1), seq: Seq(1), message_id: MessageId(1), time_ms: 1 };
    outbox.posted(&answer, &mut effects);
    assert_eq!(effects.resolved, [(LocalId(1), posted(1))]);
    assert!(!effects.needs_writer);
}

#[test]
fn posts_refused_in_one_flight_count_as_one_refusal() {
    let retry = |posts: u8| {
        let mut outbox = restarted(&[], 0, 0);
        let mut effects = Effects::default();
        for number in 1..=posts {
            outbox.enqueue(name(number), hello(), 0, &mut effects).unwrap();
        }
        for post_no in sent(&mut outbox) {
            let code = ErrorCode::Unavailable;
            let post_no = PostNo(post_no);
            let refused = Refused { post_no, code, consumed: false, expected: PostNo(1), retry_after_ms: 250 };
            outbox.refused(&refused, 0, 0, &mut effects);
        }
        outbox.retry_at_ms(0)
    };
    // Otherwise, a node without a majority that refuses all posts in flight would make its clients
    // wait for 10 s at once.
    assert!(retry(1).is_some());
    assert_eq!(retry(10), retry(1));
}

#[test]
fn a_busy_server_is_asked_again_within_a_second_unless_it_stays_busy() {
    let longest_wait = |code, refusals| {
        let mut outbox = restarted(&[], 0, 0);
        let mut effects = Effects::default();
        outbox.enqueue(name(1), hello(), 0, &mut effects).unwrap();
        assert_eq!(sent(&mut outbox), [1]);
        let mut now_ms = 0;
        let waits = (0..refusals).map(|random| {
            outbox.refused(&Refused { code, ..gap(1, 1) }, now_ms, random, &mut effects);
            let before_ms = now_ms;
            now_ms = outbox.retry_at_ms(now_ms).unwrap();
            assert!(outbox.next_to_send(now_ms).is_some());
            now_ms - before_ms
        });
        waits.max().unwrap()
    };
    assert!(longest_wait(ErrorCode::Busy, 30) <= 1_000);
    assert!(longest_wait(ErrorCode::Busy, 40) >= 5_000, "a full disk can last for hours");
    assert!(longest_wait(ErrorCode::Unavailable, 10) >= 5_000);
}

fn gap(post_no: u64, expected: u64) -> Refused {
    let post_no = PostNo(post_no);
    let expected = PostNo(expected);
    Refused { post_no, code: ErrorCode::Gap, consumed: false, expected, retry_after_ms: 0 }
}

fn two_in_flight() -> Outbox {
    let mut outbox = restarted(&[], 0, 0);
    for number in [1, 2] {
        outbox.enqueue(name(number), hello(), 0, &mut Effects::default()).unwrap();
    }
    assert_eq!(sent(&mut outbox), [1, 2]);
    outbox
}

// The server refuses the first post on this stream. Then the post enters the log through the
// client's previous node, after the second post has reached this one.
#[test]
fn a_gap_that_is_already_closed_needs_no_new_writer() {
    let event = event(1, (WRITER, 1), PostTag([1; 16]));
    let busy = Refused { code: ErrorCode::Busy, ..gap(1, 1) };
    let answer = Posted { post_no: PostNo(1), seq: Seq(1), message_id: MessageId(1), time_ms: 1 };
    let turned_away = |outbox: &mut Outbox, effects: &mut Effects| {
        outbox.refused(&busy, 0, 0, effects);
        outbox.own_event(&event, effects);
    };
    let unknown = |outbox: &mut Outbox, effects: &mut Effects| outbox.posted(&answer, effects);
    for first in [&turned_away as &dyn Fn(&mut Outbox, &mut Effects), &unknown] {
        let mut outbox = two_in_flight();
        let mut effects = Effects::default();
        first(&mut outbox, &mut effects);
        outbox.refused(&gap(2, 1), 0, 0, &mut effects);
        assert!(!effects.needs_writer);
        assert_eq!(effects.resolved, [(LocalId(1), posted(1))]);
        assert_eq!(outbox.next_to_send(10_000).map(|post| post.post_no), Some(PostNo(2)), "it follows now");
    }
}

#[test]
fn a_gap_below_an_answered_post_needs_a_new_writer() {
    let mut outbox = two_in_flight();
    let mut effects = Effects::default();
    for number in [1, 2] {
        let post_no = PostNo(number);
        let seq = Seq(number);
        outbox.posted(&Posted { post_no, seq, message_id: MessageId(number), time_ms: number }, &mut effects);
    }
    outbox.enqueue(name(3), hello(), 0, &mut effects).unwrap();
    assert_eq!(sent(&mut outbox), [3]);
    assert!(!effects.needs_writer);
    outbox.refused(&gap(3, 2), 0, 0, &mut effects);
    assert!(effects.needs_writer);
    assert_eq!(outbox.next_to_send(10_000), None, "not under this number");
}

#[test]
fn the_oldest_refused_post_stays_stored_until_its_number_is_used_up() {
    let mut outbox = restarted(&[], 0, 0);
    let mut effects = Effects::default();
    for number in (1..=u8::MAX).take(REFUSED_KEPT + 1) {
        // Only the first post has a stream, and gets a number.
        outbox.enqueue(name(number), hello(), 0, &mut effects).unwrap();
        outbox.stream_lost();
        outbox.refuse(ErrorCode::Forbidden, false, &mut effects);
    }
    assert!(!effects.changes.contains(&Change::Remove(LocalId(1))), "the next run would leave a gap");
    outbox.stream_opening(64);
    assert_eq!(sent(&mut outbox), [1]);
    let code = ErrorCode::Cancelled;
    let used_up = Refused { post_no: PostNo(1), code, consumed: true, expected: PostNo(2), retry_after_ms: 0 };
    outbox.refused(&used_up, 0, 0, &mut effects);
    assert_eq!(effects.changes.last(), Some(&Change::Remove(LocalId(1))));
}

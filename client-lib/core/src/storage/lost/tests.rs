use rove_protocol::extension::Extensions;
use rove_protocol::ids::{DeviceId, PostNo, WriterId};
use rove_protocol::wire::List;

use super::*;

/// The number is the seq, the id, the tag and the time.
fn message(number: u8, text: &'static str) -> Event {
    Event {
        seq: Seq(number.into()),
        message_id: MessageId(number.into()),
        time_ms: number.into(),
        kind: EventKind::Message,
        author: AccountId(2),
        device: DeviceId(1),
        writer: WriterId([1; 16]),
        post_no: PostNo(1),
        refers_to: Seq(0),
        content_type: ContentType::Text,
        crypto_epoch: 1,
        mentions: List::default(),
        body: text.into(),
        extensions: Extensions::with_tag(Some(PostTag([number; 16]))),
    }
}

fn edit(number: u8, of: u8, text: &'static str) -> Event {
    let event = message(number, text);
    let extensions = event.extensions.clone().with(u32::MAX - 3, vec![of; 16].into());
    Event { kind: EventKind::Edit, refers_to: Seq(of.into()), extensions, ..event }
}

fn deletion(of: u64) -> Event {
    Event { kind: EventKind::Deletion, refers_to: Seq(of), crypto_epoch: 0, ..message(99, "") }
}

/// The log has lost the events after seq 4.
fn lost(events: impl IntoIterator<Item = Event>) -> Lost {
    let mut lost = Lost::default();
    for event in events {
        lost.keep(LostMessage::new(event, Seq(4), 0, String::new()));
    }
    lost
}

fn texts(lost: &Lost) -> Vec<String> {
    lost.newest().map(|one| one.item(AccountId(1)).text().unwrap().to_owned()).collect()
}

#[test]
fn the_newest_edit_of_the_author_counts_in_any_order() {
    let foreign = Event { author: AccountId(3), ..edit(8, 5, "foreign") };
    let events = [message(5, "a"), edit(6, 5, "b"), edit(7, 5, "c"), foreign];
    for order in [[0, 1, 2, 3], [3, 2, 1, 0], [2, 0, 3, 1]] {
        assert_eq!(texts(&lost(order.map(|at| events[at].clone()))), ["foreign", "c"]);
    }
}

#[test]
fn a_deletion_counts_only_for_the_message_that_has_its_seq_now() {
    let mut lost = lost([message(5, "a"), edit(6, 3, "b"), edit(7, 4, "c")]);
    lost.log_replaced(Seq(3));
    for seq in [0, 3, 4, 5] {
        lost.event(&deletion(seq));
    }
    assert_eq!(texts(&lost), ["c", "a"]);
    // The server had only claimed the loss. The device cannot open the message again.
    lost.event(&Event { content_type: ContentType::Notice, ..message(5, "") });
    assert_eq!(texts(&lost), ["c", "a"]);
    lost.event(&deletion(5));
    assert_eq!(texts(&lost), ["c"]);
}

#[test]
fn only_a_timely_encrypted_repeat_of_its_author_replaces_a_message() {
    let mut lost = lost([message(5, "yes"), message(6, "yes")]);
    let repeat = message(9, "yes");
    lost.event(&Event { author: AccountId(3), ..repeat.clone() });
    lost.event(&Event { crypto_epoch: 0, ..repeat.clone() });
    lost.event(&Event { time_ms: REPEAT_MS + 1, ..repeat.clone() });
    lost.event(&message(2, "yes"));
    assert_eq!(lost.count(), 2);
    lost.event(&repeat);
    assert_eq!(lost.count(), 1);
}

#[test]
fn an_edited_message_stays_lost_until_its_edit_is_back_too() {
    let mut lost = lost([message(5, "a"), edit(6, 5, "b")]);
    lost.event(&message(5, "a"));
    assert_eq!(texts(&lost), ["b"]);
    lost.event(&edit(6, 5, "b"));
    assert_eq!(lost.count(), 0);
}

#[test]
fn a_lost_message_expires_after_a_restart_and_its_row_is_deleted() {
    let id = ConversationId([7; 16]);
    let mut event = message(5, "a");
    event.extensions = event.extensions.with_expiry(Some(1));
    let (name, value) = lost([event]).take_rows(id).remove(0);
    let (of, message) = of_row(&(name.clone(), value.unwrap())).unwrap();
    let mut lost = Lost::default();
    lost.load(message);
    lost.expire_until(1_004);
    assert_eq!((of, lost.next_expiry_ms(), lost.count()), (id, 1_005, 1));
    lost.expire_until(1_005);
    assert_eq!(lost.take_rows(id), [(name, None)]);
}

#[test]
fn a_lost_message_of_unverified_keys_keeps_its_mark() {
    let mut doubtful = message(6, "b");
    // The stored mark of `Protection::Unverified`.
    doubtful.extensions = doubtful.extensions.with(u32::MAX - 15, Bytes::new());
    let lost = lost([message(5, "a"), doubtful]);
    let marks: Vec<_> = lost.newest().map(|one| one.item(AccountId(1)).protection).collect();
    assert_eq!(marks, [Protection::Unverified, Protection::Encrypted]);
}

#[test]
fn an_edit_with_unverified_keys_marks_its_lost_message() {
    let lost = lost([message(5, "a"), unverified(edit(6, 5, "b"))]);
    let item = lost.newest().next().unwrap().item(AccountId(1));
    assert_eq!(item.protection, Protection::Unverified);
}

#[test]
fn messages_above_the_limit_keep_their_rows_and_still_expire() {
    let id = ConversationId::default();
    let mut lost = Lost::default();
    for seq in 1..=10 {
        let mut message = timeline::tests::event(seq, AccountId(2), EventKind::Message, 0, &"x".repeat(1_000));
        message.time_ms = 0;
        message.extensions = message.extensions.with_expiry(Some(seq));
        lost.load(LostMessage::new(message, Seq(0), 0, String::new()));
    }
    let mut all = BTreeMap::from([(id, lost)]);
    assert_eq!(shelve(&mut all, 3_500), []);
    let lost = all.get_mut(&id).unwrap();
    assert_eq!(lost.newest().map(|one| one.event.seq.0).collect::<Vec<_>>(), [10, 9, 8]);
    for (hidden_ms, count, listed) in [(9_000, 1, 1), (0, 10, 3)] {
        assert!(lost.hide_until(hidden_ms));
        assert_eq!((lost.shown_count(), lost.shown().count()), (count, listed));
    }
    lost.expire_until(2_000);
    assert_eq!((lost.take_rows(id).len(), lost.count()), (2, 8));
    lost.remove(None);
    assert_eq!((lost.take_rows(id).len(), lost.count(), lost.authors().count()), (3, 5, 1));
    lost.erase_author(AccountId(2));
    assert_eq!((lost.take_rows(id).len(), lost.next_expiry_ms()), (5, u64::MAX));
}

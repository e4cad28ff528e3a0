use rove_protocol::ids::{DeviceId, PostNo, WriterId};
use rove_protocol::registry::ErrorCode;

use super::*;
use crate::event_facts::received;
use crate::outbox::Draft;

const ME: AccountId = AccountId(1);
const BOB: AccountId = AccountId(2);

pub(crate) fn event(seq: u64, author: AccountId, kind: EventKind, refers_to: u64, text: &str) -> Event {
    Event {
        seq: Seq(seq),
        message_id: MessageId(seq * 10),
        time_ms: seq * 1_000,
        kind,
        author,
        device: DeviceId(1),
        writer: WriterId([1; 16]),
        post_no: PostNo(seq),
        refers_to: Seq(refers_to),
        content_type: ContentType::Text,
        crypto_epoch: 0,
        mentions: List::default(),
        body: Bytes::copy_from_slice(text.as_bytes()),
        extensions: Extensions::default(),
    }
}

fn texts(items: &[TimelineItem]) -> Vec<String> {
    items.iter().map(|item| format!("{:?}", item.content)).collect()
}

#[test]
fn edits_reactions_and_deletions_change_their_message() {
    let events = [
        event(1, BOB, EventKind::Message, 0, "helo"),
        event(2, BOB, EventKind::Message, 0, "secret"),
        event(3, ME, EventKind::Edit, 1, "not his to edit"),
        event(4, BOB, EventKind::Edit, 1, "hello"),
    ];
    let later = [event(9, ME, EventKind::Reaction, 1, "+1"), event(10, BOB, EventKind::Deletion, 2, "")];
    let items = fold(&Source { me: ME, events: &events, references: &later, unavailable: &[], pending: &[] });
    assert_eq!(items.len(), 2);
    assert_eq!((items[0].text(), items[0].edited, items[0].mine), (Some("hello"), true, false));
    assert_eq!(items[0].reactions, [(ME, "+1".to_owned())]);
    assert_eq!(items[1].content, Content::Deleted);
}

#[test]
fn rove_6_8_3_nothing_changes_a_deleted_message() {
    let events = [
        event(1, BOB, EventKind::Message, 0, "secret"),
        event(2, ME, EventKind::Reaction, 1, "+1"),
        event(3, BOB, EventKind::Deletion, 1, ""),
        event(4, BOB, EventKind::Edit, 1, "secret again"),
        event(5, ME, EventKind::Reaction, 1, "-1"),
    ];
    let items = fold(&Source { me: ME, events: &events, references: &[], unavailable: &[], pending: &[] });
    assert_eq!((items.len(), &items[0].content, items[0].edited), (1, &Content::Deleted, false));
    assert!(items[0].reactions.is_empty());
}

#[test]
fn rove_6_8_6_an_erased_message_is_shown_as_deleted() {
    let events = [
        event(1, BOB, EventKind::Message, 0, "gone").erased().unwrap(),
        event(2, BOB, EventKind::Message, 0, "first"),
        event(3, BOB, EventKind::Edit, 2, "second").erased().unwrap(),
    ];
    let items = fold(&Source { me: ME, events: &events, references: &[], unavailable: &[], pending: &[] });
    assert_eq!((&items[0].content, items[1].text()), (&Content::Deleted, Some("first")));
}

#[test]
fn rove_11_1_1_all_spellings_of_an_emoji_are_one_reaction() {
    let sent = [(ME, "❤"), (ME, "❤\u{fe0f}"), (BOB, "❤"), (BOB, "👍\u{fe0f}"), (BOB, "👍"), (BOB, "👍🏽")];
    let mut events = vec![event(1, BOB, EventKind::Message, 0, "hi")];
    events.extend((2..).zip(sent).map(|(seq, (author, text))| event(seq, author, EventKind::Reaction, 1, text)));
    let items = fold(&Source { me: ME, events: &events, references: &[], unavailable: &[], pending: &[] });
    let expected = [(ME, "❤\u{fe0f}"), (BOB, "❤\u{fe0f}"), (BOB, "👍"), (BOB, "👍🏽")];
    assert_eq!(items[0].reactions, expected.map(|(author, text)| (author, text.to_owned())));
}

#[test]
fn rove_6_8_4_empty_reactions_and_deletions_remove_reactions() {
    let events = [
        event(1, BOB, EventKind::Message, 0, "hello"),
        event(2, ME, EventKind::Reaction, 1, "+1"),
        event(3, ME, EventKind::Reaction, 1, "+1"),
        event(4, BOB, EventKind::Reaction, 1, "rude"),
        event(5, BOB, EventKind::Reaction, 1, "heart"),
        event(6, ME, EventKind::Deletion, 4, ""),
    ];
    let reactions = |events: &[Event]| {
        let source = Source { me: ME, events, references: &[], unavailable: &[], pending: &[] };
        fold(&source)[0].reactions.clone()
    };
    assert_eq!(reactions(&events), [(ME, "+1".to_owned()), (BOB, "heart".to_owned())]);
    let empty = [&events[..], &[event(7, ME, EventKind::Reaction, 1, "")]].concat();
    assert_eq!(reactions(&empty), [(BOB, "heart".to_owned())]);
    let again = [&empty[..], &[event(8, ME, EventKind::Reaction, 1, "-1")]].concat();
    assert_eq!(reactions(&again), [(BOB, "heart".to_owned()), (ME, "-1".to_owned())]);
}

#[test]
fn own_pending_posts_come_last_and_unavailable_seqs_have_their_place() {
    let draft = Draft::text(EventKind::Message, Seq(0), "soon");
    let edit = Draft::text(EventKind::Edit, Seq(5), "mine, edited");
    let refused = Draft::text(EventKind::Deletion, Seq(5), "");
    let view = |local, draft, delivery| Pending {
        local: LocalId(local),
        tag: None,
        draft,
        created_ms: 7,
        delivery,
        seq: None,
    };
    let pending = [
        view(1, &draft, Delivery::Queued),
        view(2, &edit, Delivery::Sent),
        view(3, &refused, Delivery::Refused(ErrorCode::Forbidden)),
    ];
    let range = UnavailableRange { from: Seq(1), to: Seq(4), reason: UnavailableReason::NotMember };
    let events = [event(5, ME, EventKind::Message, 0, "mine")];
    let items = fold(&Source { me: ME, events: &events, references: &[], unavailable: &[range], pending: &pending });
    assert_eq!(
        texts(&items),
        ["Unavailable { to: Seq(4), reason: NotMember }", "Text(\"mine, edited\")", "Text(\"soon\")"]
    );
    assert_eq!((items[2].local, items[2].seq, items[2].mine), (Some(LocalId(1)), None, true));
}

#[test]
fn a_post_and_its_event_are_shown_once() {
    let draft = Draft::text(EventKind::Message, Seq(0), "x");
    let pending = [Pending {
        local: LocalId(1),
        tag: None,
        draft: &draft,
        created_ms: 7,
        delivery: Delivery::Posted,
        seq: Some(Seq(5)),
    }];
    let events = [event(5, ME, EventKind::Message, 0, "x")];
    let with = fold(&Source { me: ME, events: &events, references: &[], unavailable: &[], pending: &pending });
    let without = fold(&Source { me: ME, events: &[], references: &[], unavailable: &[], pending: &pending });
    assert_eq!((with.len(), without.len()), (1, 1));
    assert_eq!(without[0].seq, Some(Seq(5)));
}

#[test]
fn an_event_of_an_unknown_kind_is_shown() {
    let events = [event(1, BOB, EventKind(900), 0, "?")];
    let items = fold(&Source { me: ME, events: &events, references: &[], unavailable: &[], pending: &[] });
    assert!(matches!(&items[0].content, Content::Other { kind: EventKind(900), .. }));
}

#[test]
fn rove_2_5_5_an_unknown_odd_extension_is_shown_as_not_understood() {
    let with = |id, event| Event { extensions: Extensions::default().with(id, Bytes::new()), ..event };
    let events = [
        with(900, event(1, BOB, EventKind::Message, 0, "even")),
        with(901, event(2, BOB, EventKind::Message, 0, "odd")),
        event(3, BOB, EventKind::Message, 0, "replaced"),
        with(901, event(4, BOB, EventKind::Edit, 3, "odd")),
    ];
    let items = fold(&Source { me: ME, events: &events, references: &[], unavailable: &[], pending: &[] });
    let is_other: Vec<bool> = items.iter().map(|item| matches!(item.content, Content::Other { .. })).collect();
    assert_eq!(is_other, [false, true, true]);
}

#[test]
fn own_and_deleted_messages_do_not_mention_me() {
    let extensions = Extensions::default().with_flag(PostExtension::Everyone, true);
    let all = |seq, author| Event { extensions: extensions.clone(), ..event(seq, author, EventKind::Message, 0, "x") };
    let events = [all(1, BOB), all(2, ME), all(3, BOB), event(4, BOB, EventKind::Deletion, 3, "")];
    let items = fold(&Source { me: ME, events: &events, references: &[], unavailable: &[], pending: &[] });
    assert_eq!(items.iter().map(|item| item.mentions_me).collect::<Vec<_>>(), [true, false, false]);
}

#[test]
fn queued_reactions_follow_those_of_the_log() {
    let mut events = vec![event(1, BOB, EventKind::Message, 0, "hi")];
    events.extend([event(2, ME, EventKind::Reaction, 1, "old"), event(3, BOB, EventKind::Reaction, 1, "his")]);
    let drafts = ["", "new", "refused"].map(|text| Draft::text(EventKind::Reaction, Seq(1), text));
    let mut pending = drafts.each_ref().map(|draft| Pending {
        local: LocalId(1),
        tag: None,
        draft,
        created_ms: 7,
        delivery: Delivery::Queued,
        seq: None,
    });
    pending[2].delivery = Delivery::Refused(ErrorCode::Forbidden);
    let items = fold(&Source { me: ME, events: &events, references: &[], unavailable: &[], pending: &pending });
    assert_eq!(items[0].reactions, [(BOB, "his".to_owned()), (ME, "new".to_owned())]);
}

#[test]
fn invented_accounts_do_not_push_out_a_reaction() {
    let events = [event(1, BOB, EventKind::Message, 0, "hi")];
    let flood = (2..).take(reactions::ACCOUNTS + 1).map(|seq| event(seq, AccountId(seq), EventKind::Reaction, 1, "+"));
    let references: Vec<_> = flood.collect();
    let items = fold(&Source { me: ME, events: &events, references: &references, unavailable: &[], pending: &[] });
    assert_eq!((items[0].reactions.len(), items[0].reactions[0].0), (reactions::ACCOUNTS, BOB));
}

#[test]
fn rove_6_1_6_an_event_keeps_unknown_extensions_and_those_of_its_kind() {
    let stays = |kind, id| {
        let extensions = Extensions::default().with_flag(id, true);
        received(Event { extensions, ..event(2, BOB, kind, 1, "x") }).extensions.has(id)
    };
    let unknown = EventKind(900);
    for kind in [EventKind::Message, EventKind::Edit, EventKind::Reaction, EventKind::MembersChanged, unknown] {
        assert!((u32::MAX - 15..=u32::MAX).all(|id| !stays(kind, PostExtension(id))), "{kind}");
        assert!([2, 900, 901, u32::MAX - 16].into_iter().all(|id| stays(kind, PostExtension(id))), "{kind}");
        assert_eq!(stays(kind, PostExtension::Replaced), [EventKind::Message, unknown].contains(&kind));
        assert_eq!(stays(kind, PostExtension::AccountErased), [EventKind::MembersChanged, unknown].contains(&kind));
    }
}

#[test]
fn an_edit_that_the_server_has_applied_is_not_hidden_from_the_reader() {
    let events = [event(1, BOB, EventKind::Message, 0, "a threat")];
    let extensions = Extensions::default().with(u32::MAX - 3, vec![0; 16].into());
    let stored = Event { extensions, ..event(2, BOB, EventKind::Edit, 1, "a kind word") };
    let posing = received(Event { content_type: ContentType::System, crypto_epoch: 1, ..stored.clone() });
    for edit in [stored, posing] {
        assert_eq!(newest(&events[0], [&edit].into_iter()).body, "a kind word");
        let items = fold(&Source { me: ME, events: &events, references: &[edit], unavailable: &[], pending: &[] });
        assert_eq!(items[0].text(), Some("a kind word"));
    }
}

proptest::proptest! {
    #[test]
    fn a_single_event_or_post_folds_alike_on_the_short_path(
        kind in 0_u32..10,
        content_type in 0_u32..6,
        refers_to in 0_u64..3,
        thread in proptest::option::of(1_u64..3),
        is_mine: bool,
        is_replaced: bool,
    ) {
        let tagged = Extensions::with_tag(Some(PostTag([1; 16])));
        let event = Event {
            content_type: ContentType(content_type),
            extensions: tagged.with_thread(thread.map(Seq)).with_flag(PostExtension::Replaced, is_replaced),
            ..event(2, if is_mine { ME } else { BOB }, EventKind(kind), refers_to, "text")
        };
        let draft = Draft::of(event.clone());
        let delivery = Delivery::Queued;
        let post = Pending { local: LocalId(1), tag: None, draft: &draft, created_ms: 1, delivery, seq: None };
        let empty = Source { me: ME, events: &[], references: &[], unavailable: &[], pending: &[] };
        for source in [Source { events: &[event], ..empty }, Source { pending: &[post], ..empty }] {
            proptest::prop_assert_eq!(fold(&source), folding::fold_all(&source));
        }
    }
}

//! Tests the limits of single fields. The test names contain the numbers of the requirements.
#![allow(clippy::wildcard_imports, clippy::unwrap_used, reason = "a test may panic")]

use crate::common::messages::*;
use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::extension::{Extension, Extensions};
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, PostTag, Seq};
use rove_protocol::limits;
use rove_protocol::message::*;
use rove_protocol::registry::{
    ConversationKind, LineExtension, NotifyLevel, PresenceStatus, PushService, Role, Standing,
};
use rove_protocol::wire::List;

/// Encodes and decodes a value.
fn received<B: Body>(body: &B) -> Result<B, DecodeError> {
    B::decode_body(body.encode_body().into())
}

fn is_malformed<B: Body + std::fmt::Debug>(body: &B) -> bool {
    received(body).is_err_and(|error| error == DecodeError::OutOfRange)
}

fn list<T: Clone>(item: T, count: usize) -> List<T> {
    vec![item; count].into()
}

#[test]
fn rove_3_7_3_default_limits_are_those_of_the_registry() {
    let offered = Limits::default();
    assert_eq!((offered.frame as usize, offered.body as usize), (limits::FRAME, limits::BODY));
    assert_eq!(usize::from(offered.conversation_streams), limits::CONVERSATION_STREAMS);
    assert_eq!(usize::from(offered.fetch_streams), limits::FETCH_STREAMS);
    assert_eq!(usize::from(offered.unanswered_posts), limits::UNANSWERED_POSTS);
    assert_eq!(usize::from(offered.requests), limits::REQUESTS_IN_FLIGHT);
}

#[test]
fn rove_4_1_1_a_secret_is_32_bytes() {
    let with = |length| Hello { secret: Bytes::from(vec![7; length]), ..hello() };
    assert!(received(&with(32)).is_ok());
    assert!(is_malformed(&with(31)) && is_malformed(&with(33)) && is_malformed(&with(0)));
}

#[test]
fn rove_4_1_2_a_clients_name_is_at_most_64_bytes() {
    let with = |client: String| Hello { client, ..hello() };
    assert!(received(&with("x".repeat(64))).is_ok());
    assert!(is_malformed(&with("x".repeat(65))));
    assert!(is_malformed(&with("ü".repeat(33))), "the limit counts bytes, not characters");
}

#[test]
fn rove_4_2_1_an_event_in_an_inbox_entry_is_at_most_1024_bytes() {
    let with = |length: usize| InboxLine {
        conversation: CONVERSATION,
        partition: PartitionId(1),
        kind: ConversationKind::Direct,
        role: Role::Member,
        title: String::new(),
        peer: AccountId(43),
        head: Seq(1),
        last_message_id: MessageId(1),
        read: Seq(0),
        event: Some(Bytes::from(vec![0; length])),
        extensions: Extensions::default(),
    };
    assert!(received(&with(limits::INLINE_EVENT)).is_ok());
    assert!(is_malformed(&with(limits::INLINE_EVENT + 1)));
}

#[test]
fn rove_4_3_1_an_unavailable_range_begins_at_1_and_is_not_empty() {
    assert!(received(&unavailable(1, 1)).is_ok() && received(&unavailable(1, u64::MAX)).is_ok());
    assert!(is_malformed(&unavailable(0, 1)) && is_malformed(&unavailable(2, 1)));
}

#[test]
fn rove_4_3_2_post_numbers_begin_at_1() {
    assert!(received(&post(1)).is_ok());
    assert!(is_malformed(&post(0)));
}

#[test]
fn rove_4_3_3_a_post_mentions_at_most_64() {
    let with = |count| Post { mentions: list(AccountRef { account: AccountId(1) }, count), ..post(1) };
    assert!(received(&with(limits::MENTIONS)).is_ok());
    assert!(is_malformed(&with(limits::MENTIONS + 1)));
}

#[test]
fn rove_4_3_4_a_post_with_a_body_above_the_limit_can_be_decoded() {
    let large = Post { body: Bytes::from(vec![0; limits::BODY + 1]), ..post(1) };
    assert_eq!(received(&large), Ok(large));
}

#[test]
fn a_full_post_and_its_event_fit_a_frame() {
    let mentions = || list(AccountRef { account: AccountId(u64::MAX) }, limits::MENTIONS);
    let body = Bytes::from(vec![0; limits::BODY]);
    assert!(Post { mentions: mentions(), body: body.clone(), ..post(u64::MAX) }.to_frame().len() < limits::FRAME);
    assert!(Event { mentions: mentions(), body, ..event(u64::MAX) }.to_frame().len() < limits::FRAME);
}

#[test]
fn a_hello_fits_the_frames_before_welcome() {
    let long = Hello { client: "x".repeat(limits::CLIENT_NAME), ..hello() };
    assert!(long.to_frame().len() < limits::FRAME_BEFORE_WELCOME);
}

#[test]
fn rove_4_3_5_a_mark_reads_at_most_what_was_delivered() {
    assert!(received(&mark(3, 3)).is_ok());
    assert!(is_malformed(&mark(3, 4)));
}

#[test]
fn rove_4_4_1_a_page_has_1_to_512_seqs() {
    assert!(received(&fetch(1)).is_ok() && received(&fetch(512)).is_ok());
    assert!(is_malformed(&fetch(0)) && is_malformed(&fetch(513)));
}

#[test]
fn rove_4_5_1_presence_has_at_most_256_items() {
    let item = PresenceItem {
        account: AccountId(1),
        status: PresenceStatus::Online,
        incarnation: 1,
        version: 1,
        last_seen_ms: 0,
    };
    let with = |count| Presence { items: list(item.clone(), count), version: 1 };
    assert!(received(&with(limits::WATCHED_ACCOUNTS)).is_ok());
    assert!(is_malformed(&with(limits::WATCHED_ACCOUNTS + 1)));
}

#[test]
fn rove_4_6_1_a_title_is_at_most_256_bytes() {
    let with = |length| CreateGroup { nonce: [0; 16], title: "x".repeat(length), members: List::default() };
    assert!(received(&with(limits::TITLE)).is_ok());
    assert!(is_malformed(&with(limits::TITLE + 1)));
}

#[test]
fn rove_4_6_2_a_request_names_at_most_500_members() {
    let member = MemberChange { account: AccountId(1), role: Role::Member };
    let create = |count| CreateGroup { nonce: [0; 16], title: String::new(), members: list(member.clone(), count) };
    let change = |count| ChangeMembers { conversation: CONVERSATION, changes: list(member.clone(), count) };
    let most = limits::MEMBERS_PER_REQUEST;
    assert!(received(&create(most)).is_ok() && received(&change(most)).is_ok());
    assert!(is_malformed(&create(most + 1)) && is_malformed(&change(most + 1)));
}

#[test]
fn rove_4_6_3_a_request_names_at_most_256_accounts() {
    let account = AccountRef { account: AccountId(1) };
    let get = |count| GetAccounts { accounts: list(account.clone(), count) };
    let watch = |count| Watch { accounts: list(account.clone(), count) };
    let find = |count| FindAccounts { handles: list(HandleRef { handle: "bob".to_owned() }, count) };
    assert!(received(&get(256)).is_ok() && received(&watch(256)).is_ok() && received(&find(256)).is_ok());
    assert!(is_malformed(&get(257)) && is_malformed(&watch(257)) && is_malformed(&find(257)));
}

#[test]
fn rove_4_6_5_a_handle_is_at_most_64_bytes() {
    let handle = |length| HandleRef { handle: "x".repeat(length) };
    let find = |length| FindAccounts { handles: vec![handle(1), handle(length)].into() };
    assert!(received(&handle(64)).is_ok() && received(&find(64)).is_ok());
    assert!(is_malformed(&handle(65)) && is_malformed(&find(65)));
}

#[test]
fn rove_4_6_6_a_request_sets_at_most_16_preferences_of_64_bytes() {
    let with = |count, length| SetPreferences {
        conversation: CONVERSATION,
        preferences: list(Field { id: 1, value: Bytes::from(vec![0; length]) }, count),
    };
    assert!(received(&with(limits::PREFERENCES, limits::PREFERENCE)).is_ok());
    assert!(is_malformed(&with(limits::PREFERENCES + 1, 1)) && is_malformed(&with(1, limits::PREFERENCE + 1)));
}

#[test]
fn rove_4_6_7_the_fields_of_a_push_registration_are_limited() {
    let push = RegisterPush {
        service: PushService::WebPush,
        address: "x".repeat(limits::PUSH_ADDRESS),
        key: Bytes::from(vec![0; 128]),
        auth: Bytes::from(vec![0; 128]),
        app: "x".repeat(limits::TITLE),
        sandbox: false,
        preview: false,
        quiet: Some(QuietHours { from: 1_439, to: 0 }),
    };
    assert!(received(&push).is_ok());
    let longer = |text: &str| format!("{text}x");
    assert!(is_malformed(&RegisterPush { address: longer(&push.address), ..push.clone() }));
    assert!(is_malformed(&RegisterPush { app: longer(&push.app), ..push.clone() }));
    assert!(is_malformed(&RegisterPush { key: Bytes::from(vec![0; 129]), ..push.clone() }));
    assert!(is_malformed(&RegisterPush { auth: Bytes::from(vec![0; 129]), ..push.clone() }));
    assert!(is_malformed(&RegisterPush { quiet: Some(QuietHours { from: 1_440, to: 0 }), ..push.clone() }));
    assert!(is_malformed(&RegisterPush { quiet: Some(QuietHours { from: 0, to: 1_440 }), ..push }));
}

#[test]
fn rove_2_2_1_a_list_has_at_most_1024_items() {
    let cursor = PartitionCursor { partition: PartitionId(1), message_id: MessageId(1) };
    let with = |count| InboxOpen { cursors: list(cursor.clone(), count) };
    assert!(received(&with(limits::LIST_ITEMS)).is_ok());
    assert!(is_malformed(&with(limits::LIST_ITEMS + 1)));
}

#[test]
fn rove_2_5_5_the_extensions_of_a_post_are_kept_byte_for_byte() {
    let extension = |id, value: &'static [u8]| Extension { id, value: Bytes::from_static(value) };
    let extensions = Extensions::new(vec![extension(9, b"critical"), extension(2, b"")]).unwrap();
    let post = received(&Post { extensions: extensions.clone(), ..post(1) }).unwrap();
    assert_eq!(post.extensions, extensions);
    let event = Event { extensions: post.extensions, ..event(1) };
    assert!(event.encode_body().ends_with(b"\x02\x00\x09\x08critical"));
    assert_eq!(received(&event), Ok(event));
}

#[test]
fn rove_4_9_1_only_16_bytes_are_a_tag() {
    let tag = PostTag(*b"sixteen bytes it");
    let tagged = received(&Post { extensions: Extensions::with_tag(Some(tag)), ..post(1) }).unwrap();
    assert!(tagged.encode_body().ends_with(b"\x02\x10sixteen bytes it"));
    assert_eq!(Event { extensions: tagged.extensions, ..event(1) }.extensions.tag(), Some(tag));
    assert_eq!(Extensions::with_tag(None), Extensions::default());
    for value in [&b""[..], b"fifteen bytes i", b"seventeen bytes i"] {
        let extension = Extension { id: 2, value: Bytes::copy_from_slice(value) };
        let other = received(&Post { extensions: Extensions::new(vec![extension]).unwrap(), ..post(1) }).unwrap();
        assert_eq!(other.extensions.tag(), None, "{value:?} is not a tag, but the extension is kept");
    }
}

fn details() -> LineDetails {
    let mention = UnreadMention { seq: Seq(8), thread: Seq(0), author: AccountId(43) };
    let notify = Notify { level: NotifyLevel::Muted, until_ms: 0 }.encode_body();
    LineDetails {
        unread: Some(Unread { messages: 2, mentions: vec![mention].into() }),
        last_message: Some(LastMessage { seq: Seq(8), event: None }),
        preferences: Some(Preferences { preferences: vec![Field { id: 1, value: notify.into() }].into() }),
        settings: Some(Settings::default()),
        asking: Some(Asking { accounts: Vec::new().into() }),
        changed: Some(MessageId(1 << 41)),
        standing: Some(LineStanding { standing: Standing::Invited, by: AccountId(43) }),
        last_edit: Some(LastMessage { seq: Seq(9), event: None }),
        member_count: Some(300),
        journal: Some(JournalHead::new(MessageId(5), MessageId(4))),
        is_deleted: true,
        backdated_ms: Some(1 << 40),
        last_notice: Some(LastMessage { seq: Seq(10), event: None }),
    }
}

#[test]
fn line_details_round_trip_through_extensions() {
    assert_eq!(LineDetails::of(&details().extensions()), details());
    assert_eq!(details().extensions().iter().count(), LineExtension::ALL.len());
    assert_eq!(LineDetails::of(&Extensions::default()), LineDetails::default(), "an older server sends none");
}

#[test]
fn rove_4_9_2_an_invalid_extension_of_an_inbox_entry_is_ignored() {
    for (known, _, _) in LineExtension::ALL {
        for damage in [&b""[..], b"\xff", b"\x01\x02\x00"] {
            let extensions = details().extensions();
            let damaged = extensions.iter().map(|extension| {
                let value = if extension.id == known.0 { Bytes::from_static(damage) } else { extension.value.clone() };
                Extension { id: extension.id, value }
            });
            let read = LineDetails::of(&Extensions::new(damaged.collect()).unwrap());
            let expected = match *known {
                LineExtension::Unread => LineDetails { unread: None, ..details() },
                LineExtension::LastMessage => LineDetails { last_message: None, ..details() },
                LineExtension::Preferences => LineDetails { preferences: None, ..details() },
                LineExtension::Settings => LineDetails { settings: None, ..details() },
                LineExtension::Asking => LineDetails { asking: None, ..details() },
                LineExtension::Changed => LineDetails { changed: None, ..details() },
                LineExtension::Standing => LineDetails { standing: None, ..details() },
                LineExtension::LastEdit => LineDetails { last_edit: None, ..details() },
                LineExtension::Members => LineDetails { member_count: None, ..details() },
                LineExtension::Erasures => LineDetails { journal: None, ..details() },
                LineExtension::Backdated => LineDetails { backdated_ms: None, ..details() },
                LineExtension::LastNotice => LineDetails { last_notice: None, ..details() },
                // `Deleted` counts with any value.
                _ => details(),
            };
            assert_eq!(read, expected, "{known:?} {damage:?}");
        }
    }
}

#[test]
fn rove_6_10_1_preference_and_group_size_decide_which_messages_notify() {
    use NotifyLevel as Level;
    for (level, members, mentioned, notifies) in [
        (Level::Default, 100, false, true),
        (Level::Default, 101, false, false),
        (Level::Default, 101, true, true),
        (Level::All, 10_000, false, true),
        (Level::Mentions, 2, false, false),
        (Level::Mentions, 2, true, true),
        (Level::Muted, 2, true, false),
        (Level(0x77), 2, false, true),
        (Level(0x77), 101, false, false),
    ] {
        assert_eq!(level.allows(members, mentioned), notifies, "{level:?} {members} {mentioned}");
    }
}

#[test]
fn rove_6_10_2_an_expired_preference_counts_as_default() {
    let until = |until_ms| Notify { level: NotifyLevel::Muted, until_ms };
    assert_eq!(until(1_000).level_at(999), NotifyLevel::Muted);
    assert_eq!(until(1_000).level_at(1_000), NotifyLevel::Default);
    assert_eq!(until(0).level_at(u64::MAX), NotifyLevel::Muted);
}

#[test]
fn rove_6_1_1_conversation_ids_are_derived_from_their_creators() {
    let direct = ConversationId::direct(AccountId(300), AccountId(42));
    assert_eq!(direct.to_string(), "aacd797e2814baacbda107ff4fd9b1be");
    let group = ConversationId::group(AccountId(42), [0x11; 16]);
    assert_eq!(group.to_string(), "11607f38a4a2aa467de0e77e6e0d317a");
    assert_eq!(direct.shard().0, u16::from_str_radix(&direct.to_string()[..3], 16).unwrap());
}

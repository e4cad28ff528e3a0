//! Matches, counts and the order of all conversations, beyond the first page of the list.

use rove_client_core::client::{Command, ConversationQuery, Event, FeedId, Shows};
use rove_client_core::storage::store::Loaded;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::message::{InboxLine, Notify};
use rove_protocol::registry::{ConversationKind, LineExtension, Method, NotifyLevel, Role, StreamType};
use rove_protocol::wire::Wire as _;

use crate::profiles::{answer, bobs_profile};
use crate::shell::{BOB, Shell};

const FEED: FeedId = FeedId(1);
const DAY_MS: u64 = 86_400_000;

fn new_device() -> Shell {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.welcome(&[]);
    shell
}

/// Returns the entry of a group whose newest event has got its id on this day.
fn group(day: u8, title: &str) -> InboxLine {
    InboxLine {
        conversation: ConversationId([day; 16]),
        partition: PartitionId(1),
        kind: ConversationKind::Group,
        role: Role::Member,
        title: title.to_owned(),
        peer: AccountId(0),
        head: Seq(2),
        last_message_id: MessageId::at_or_after(u64::from(day) * DAY_MS),
        read: Seq(0),
        event: None,
        extensions: Extensions::default(),
    }
}

fn open(shell: &mut Shell, feed: FeedId, text: &str) {
    shell.command(0, Command::OpenList(feed, Box::new(ConversationQuery::new(text))));
}

/// Returns the first list of a feed, and closes the feed.
fn titles(shell: &mut Shell, feed: FeedId) -> String {
    let mut list = Vec::new();
    for change in shell.client.list_changes(feed, 0) {
        change.apply(&mut list);
    }
    shell.command(0, Command::CloseFeed(feed));
    list.into_iter().map(|it| it.peer.map_or(it.title, |peer| peer.handle)).collect::<Vec<_>>().join(", ")
}

#[test]
fn a_query_finds_old_titles_and_names_that_arrive_after_it() {
    let cases = [
        ("CAFE", "Café Größe"),
        ("grosse  #ｃａｆ", "Café Größe"),
        ("zoe muller", "bob"),
        ("@BO", "bob"),
        ("会議", "週の会議室"),
        ("cafe zoe", ""),
        ("former", ""),
    ];
    let mut shell = new_device();
    let feeds = (1..).map(FeedId).zip(cases);
    for (feed, (text, _)) in feeds.clone() {
        open(&mut shell, feed, text);
    }
    let conversation = ConversationId::direct(shell.client.account().account, BOB);
    let direct = InboxLine { conversation, kind: ConversationKind::Direct, peer: BOB, ..group(3, "") };
    let old = [group(1, "Former title"), group(1, "Café Größe"), group(2, "週の会議室"), direct];
    for line in (10..140).map(|day| group(day, "Shift")).chain(old) {
        shell.down(StreamType::Inbox, &line);
    }
    assert!(answer(&mut shell, Method::GetProfiles, bobs_profile("bob", "Zoë Müller")));
    for (feed, (text, expected)) in feeds {
        assert_eq!(titles(&mut shell, feed), expected, "{text}");
    }
}

#[test]
fn an_imported_group_has_the_place_of_its_time_until_a_new_event() {
    let order = |shell: &mut Shell| {
        open(shell, FEED, "");
        titles(shell, FEED)
    };
    let mut shell = new_device();
    let extensions = Extensions::default().with(LineExtension::Backdated.0, (2 * DAY_MS).to_bytes());
    for line in [group(1, "older"), group(3, "newer"), InboxLine { extensions, ..group(9, "imported") }] {
        shell.down(StreamType::Inbox, &line);
    }
    assert_eq!(order(&mut shell), "newer, imported, older");
    let conversations = shell.client.conversations().map(|conv| conv.row.clone()).collect();
    let mut restarted = Shell::with(&["a"], Loaded { conversations, ..Loaded::default() });
    assert_eq!(order(&mut restarted), "newer, imported, older");

    let last_message_id = MessageId::at_or_after(10 * DAY_MS);
    shell.down(StreamType::Inbox, &InboxLine { head: Seq(3), last_message_id, ..group(9, "imported") });
    assert_eq!(order(&mut shell), "imported, newer, older");
}

#[test]
fn the_badge_leaves_out_a_muted_conversation_until_the_mute_ends() {
    let mut shell = new_device();
    shell.command(0, Command::OpenFeed(FEED, Shows::TotalUnread));
    for day in 1..=130 {
        shell.down(StreamType::Inbox, &group(day, ""));
    }
    let ends = [0, shell.now_ms + 3, shell.now_ms + 5];
    for (day, until_ms) in (1..).zip(ends) {
        shell.command(0, Command::SetNotify(ConversationId([day; 16]), Notify { level: NotifyLevel::Muted, until_ms }));
    }
    shell.store();
    let total = |shell: &mut Shell| shell.client.new_total(FEED).map(|it| (it.conversations, it.unmuted));
    assert_eq!(total(&mut shell), Some((130, 127)));
    for (end_ms, unmuted) in [(ends[1], 128), (ends[2], 129)] {
        assert_eq!(shell.client.next_wake_ms(), Some(end_ms));
        shell.now_ms = end_ms;
        shell.handle(Event::Woke);
        assert_eq!(total(&mut shell), Some((130, unmuted)));
    }
}

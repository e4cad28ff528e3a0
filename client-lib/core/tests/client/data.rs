//! Custom data, bots, signals and the total of unread messages.

use proptest::prelude::*;
use rove_client_core::client::{Action, Answer, Command, Event, FeedId, ItemChange, Shows};
use rove_client_core::compose::{Message, PostOptions};
use rove_client_core::conversation::sync::Held;
use rove_client_core::feed::timeline::End;
use rove_client_core::messages::timeline::{ItemId, TimelineItem};
use rove_client_core::storage::store::{ConversationRow, Loaded};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{
    Body as _, CustomData, Event as LogEvent, FoundPeople, FoundPerson, Message as _, Profile, ProfileExtras, Profiles,
    Settings, SettingsChanged, Signal,
};
use rove_protocol::registry::{ContentType, EventKind, Method, PostExtension, Role, Setting, StreamType};
use rove_protocol::wire::Wire as _;

use super::feeds::{TIMELINE, more};
use super::profiles::answer;
use super::shell::{BOB, ROOM, Shell, event, opened, rows, welcome};

const FEED: FeedId = FeedId(7);

fn card(number: u64) -> CustomData {
    CustomData::new("card".to_owned(), number.to_string())
}

fn open_timeline(shell: &mut Shell) {
    shell.command(1, Command::OpenFeed(TIMELINE, Shows::Timeline(ROOM)));
    more(shell, &[], End::Older, 50).unwrap();
}

fn look(shell: &mut Shell, items: &mut Vec<TimelineItem>) -> bool {
    let changes = shell.client.timeline_changes(TIMELINE);
    let has_changed = !changes.is_empty();
    for change in changes {
        change.apply(items);
    }
    has_changed
}

fn read(shell: &mut Shell, log: &[LogEvent]) -> Vec<TimelineItem> {
    shell.command(9, Command::Timeline(ROOM, Seq(u64::MAX), 50));
    loop {
        shell.store();
        if let Some(Ok(Answer::Timeline(items))) = shell.done(9) {
            return items;
        }
        let read = shell.actions.extract_if(.., |action| matches!(action, Action::Read { .. })).next();
        let Some(Action::Read { call, query, .. }) = read else { panic!("the client does not read the store") };
        shell.handle(Event::Read { call, rows: Ok(rows(log, query)) });
    }
}

fn data_change(seq: u64) -> LogEvent {
    let changed = Settings { fields: vec![Setting::Data.to_text("1")].into() };
    LogEvent {
        kind: EventKind::SettingsChanged,
        content_type: ContentType::System,
        body: SettingsChanged { title: String::new() }.encode_body().into(),
        extensions: Extensions::default().with(PostExtension::Settings.0, changed.to_bytes()),
        ..event(seq, 0)
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    /// One app has a feed, and the other reads the store.
    #[test]
    fn each_item_has_the_data_of_its_newest_text(steps in prop::collection::vec((0..6, 0..3, 0..9_usize), 1..25)) {
        let (mut watching, _) = Shell::in_room(&[]);
        let (mut reading, _) = Shell::in_room(&[]);
        open_timeline(&mut watching);
        let mut log = Vec::new();
        let mut shown = Vec::new();
        // The seq of each message, its data, and whether it is deleted.
        let mut model: Vec<(Seq, Option<CustomData>, bool)> = Vec::new();
        for (seq, (action, sort, at)) in (1..).zip(steps) {
            let data = (sort == 0).then(|| card(seq));
            let invalid = (sort == 1).then(|| CustomData::new("card".to_owned(), "{".to_owned()));
            let extensions = Extensions::default().with_data(data.as_ref().or(invalid.as_ref()));
            let mut new = LogEvent { extensions, ..event(seq, 1) };
            let at = at % model.len().max(1);
            match (action, model.get_mut(at).filter(|message| !message.2)) {
                (0 | 1, Some(message)) => (new.kind, new.refers_to, message.1) = (EventKind::Edit, message.0, data),
                (2, Some(other)) => (new.kind, new.refers_to, new.author) = (EventKind::Edit, other.0, AccountId(3)),
                (3, Some(message)) => {
                    (new.kind, new.refers_to) = (EventKind::Deletion, message.0);
                    (message.1, message.2) = (None, true);
                }
                (4, _) => new = data_change(seq),
                _ => model.push((new.seq, data, false)),
            }
            for shell in [&mut watching, &mut reading] {
                shell.down(StreamType::Conversation, &new);
                shell.store();
            }
            log.push(new);
            look(&mut watching, &mut shown);
            let snapshot = read(&mut reading, &log);
            let expected: Vec<_> = model.iter().map(|(seq, data, _)| (Some(*seq), data.clone())).collect();
            for (client, items) in [(&watching.client, &shown), (&reading.client, &snapshot)] {
                let with_data = |item: &TimelineItem| (item.seq, item.data.clone());
                prop_assert_eq!(&items.iter().map(with_data).collect::<Vec<_>>(), &expected);
                let last = client.summary(client.conversation(ROOM).unwrap(), 0).last;
                prop_assert_eq!(last.as_ref().map(with_data), expected.last().cloned());
            }
        }
    }
}

#[test]
fn a_feed_shows_the_new_data_of_a_queued_message() {
    let mut shell = Shell::new(&["a"]);
    let mut items = Vec::new();
    shell.command(0, Command::Open(ROOM));
    open_timeline(&mut shell);
    for data in [Some(card(1)), Some(card(2)), None] {
        let message = Message::new("same", PostOptions::default()).unwrap().with_data(data.as_ref()).unwrap();
        let draft = shell.client.composed(ROOM, message, None);
        match items.first().map(|item: &TimelineItem| item.id) {
            Some(item) => shell.command(2, Command::Change(ROOM, item, ItemChange::Edit(draft))),
            None => shell.command(2, Command::Post(ROOM, draft)),
        }
        shell.store();
        assert!(look(&mut shell, &mut items));
        assert_eq!((items.len(), items[0].data.clone()), (1, data));
    }
}

#[test]
fn an_item_is_sent_again_when_its_known_author_turns_out_to_be_a_bot() {
    let mut shell = Shell::new(&["a"]);
    let mut items = Vec::new();
    shell.command(0, Command::Start);
    shell.command(0, Command::Open(ROOM));
    shell.handle(Event::Connected { connection: shell.connections[0].0, early: None });
    shell.down(StreamType::Control, &welcome(&[]));
    shell.open_stream(&opened(0));
    open_timeline(&mut shell);
    shell.command(3, Command::Request(Method::FindPeople, Vec::new().into()));
    let person = FoundPerson::new(BOB, "bob".to_owned(), String::new(), None, Role::Member);
    assert!(answer(&mut shell, Method::FindPeople, FoundPeople::new(vec![person].into(), 1, true).encode_body()));
    shell.down(StreamType::Conversation, &event(1, 1));
    assert!(look(&mut shell, &mut items) && !items[0].is_from_bot);

    let profile = Profile { account: BOB, handle: "bob".to_owned(), name: String::new(), status: None };
    let profiles = Profiles::with_extras(vec![(profile, ProfileExtras { is_bot: true, avatar: None })]);
    assert!(answer(&mut shell, Method::GetProfiles, profiles.encode_body()));
    assert!(look(&mut shell, &mut items) && items[0].is_from_bot);
}

#[test]
fn rove_15_6_1_signals_are_bounded_and_never_stored_or_queued() {
    let signal = |id, json: &str| Signal::new(id, BOB, "at".to_owned(), json.to_owned());
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.command(0, Command::Signal(signal(ROOM, "0")));
    let connection = shell.welcome(&[]);
    let early = signal(ROOM, "0").to_frame();
    assert!(!shell.actions.iter().any(|it| matches!(it, Action::SendDatagram { bytes, .. } if *bytes == early)));
    shell.command(0, Command::OpenFeed(FEED, Shows::Signals(ROOM)));
    shell.store();
    let all: Vec<_> = (0..300).map(|number| signal(ROOM, &number.to_string())).collect();
    for one in all.iter().chain(&[signal(ROOM, "{"), signal(ConversationId([8; 16]), "1")]) {
        shell.handle(Event::Datagram { connection, bytes: one.to_frame().into() });
    }
    assert_eq!(std::iter::from_fn(|| shell.client.next_signal(FEED)).collect::<Vec<_>>(), all[100..]);
    assert!(shell.writes.is_empty() && shell.client.session_id().is_some());
}

#[test]
fn the_total_covers_all_conversations_and_follows_them() {
    let held = Held { head: Seq(2), ..Held::default() };
    let row = |number| ConversationRow { held, ..ConversationRow::new(ConversationId([number; 16])) };
    let mut shell = Shell::with(&["a"], Loaded { conversations: (100..250).map(row).collect(), ..Loaded::default() });
    let total = |shell: &mut Shell| shell.client.new_total(FEED).map(|it| (it.messages, it.conversations));
    shell.command(0, Command::OpenFeed(FEED, Shows::TotalUnread));
    assert_eq!([total(&mut shell), total(&mut shell)], [Some((300, 150)), None]);
    shell.command(0, Command::Start);
    shell.command(0, Command::Open(ROOM));
    shell.welcome(&[]);
    shell.open_stream(&opened(0));
    shell.down(StreamType::Conversation, &data_change(1));
    assert_eq!(total(&mut shell), None);
    shell.down(StreamType::Conversation, &event(2, 1));
    assert_eq!(total(&mut shell), Some((301, 151)));
    shell.command(0, Command::MarkRead(ROOM, ItemId::Event(Seq(2))));
    assert_eq!(total(&mut shell), Some((300, 150)));
}

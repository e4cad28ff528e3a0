//! Reports of deliveries in conversations without a stream, and what lists show of last messages.

use rove_client_core::client::{Command, Event as Input, FeedId, Filter, Shows};
use rove_client_core::conversation::consent::Standing;
use rove_protocol::file::{Attachments, FileHash, FileInfo, FileKind, FileRef, segments};
use rove_protocol::ids::{ConversationId, MessageId, Seq};
use rove_protocol::message::{
    Body as _, ControlUp, Event, FetchUp, GetProfiles, InboxLine, InboxSynced, LineDetails, MarkDelivered, Page, Unread,
};
use rove_protocol::registry::{ContentType, LineExtension, Method, Role, StreamType};
use rove_protocol::wire::Wire as _;

use super::consent::{group, respond, room};
use super::shell::{Shell, Up, event, welcome};
use super::{BOB, ROOM};

const OTHER: ConversationId = ConversationId([0xee; 16]);

pub(super) fn session(shell: &mut Shell) {
    shell.handle(Input::Connected { connection: shell.connections.last().unwrap().0, early: None });
    shell.down(StreamType::Control, &welcome(&[]));
    shell.down(StreamType::Inbox, &InboxSynced { version: 1 });
}

pub(super) fn synced() -> Shell {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    session(&mut shell);
    shell
}

/// Returns the entry of a group in which all events are unread.
pub(super) fn line(conversation: ConversationId, members: u32, standing: Standing, last: &Event) -> InboxLine {
    let unread = Some(Unread { messages: last.seq.0, mentions: Vec::new().into() });
    let extensions = LineDetails { unread, standing: standing.to_line(), ..LineDetails::default() }.extensions();
    InboxLine {
        conversation,
        role: Role::Member,
        head: last.seq,
        last_message_id: MessageId(last.seq.0),
        event: Some(last.encode_body().into()),
        extensions: extensions.with(LineExtension::Members.0, members.to_bytes()),
        ..group(Standing::Normal)
    }
}

fn tell(shell: &mut Shell, conversation: ConversationId, members: u32, seq: u64) {
    shell.down(StreamType::Inbox, &line(conversation, members, Standing::Normal, &event(seq, 1)));
}

pub(super) fn wait(shell: &mut Shell, ms: u64) {
    shell.now_ms += ms;
    shell.handle(Input::Woke);
}

fn bodies(shell: &Shell, method: Method) -> impl Iterator<Item = bytes::Bytes> {
    shell.up.iter().filter_map(move |(_, frame)| match frame {
        Up::Control(ControlUp::Request(request)) if request.method == method => Some(request.body.clone()),
        _ => None,
    })
}

fn reports(shell: &Shell) -> Vec<Vec<(ConversationId, u64)>> {
    let items =
        |mark: MarkDelivered| mark.conversations.iter().map(|one| (one.conversation, one.delivered.0)).collect();
    bodies(shell, Method::MarkDelivered).map(|body| items(MarkDelivered::decode_body(body).unwrap())).collect()
}

#[test]
fn rove_6_7_3_a_delivery_is_reported_when_it_is_in_the_store() {
    let mut shell = synced();
    tell(&mut shell, ROOM, 2, 1);
    assert!(shell.client.next_wake_ms().is_some_and(|at_ms| at_ms <= shell.now_ms + 250));
    wait(&mut shell, 250);
    assert!(reports(&shell).is_empty());
    shell.store();
    assert_eq!(reports(&shell), [[(ROOM, 1)]]);
}

#[test]
fn many_messages_cause_one_report_a_second() {
    let mut shell = synced();
    for seq in 1..=200 {
        for id in [ROOM, OTHER] {
            tell(&mut shell, id, 2, seq);
        }
        shell.store();
        let before = reports(&shell).len();
        wait(&mut shell, 10);
        if reports(&shell).len() > before {
            respond(&mut shell, Method::MarkDelivered, Vec::new());
        }
    }
    wait(&mut shell, 1_000);
    let all = reports(&shell);
    assert_eq!(all.len(), 3, "{all:?}");
    assert_eq!(all[2], [(ROOM, 200), (OTHER, 200)]);
    assert!(shell.fetches.is_empty());
}

#[test]
fn missing_events_are_fetched_before_the_report() {
    let mut shell = synced();
    tell(&mut shell, ROOM, 2, 3);
    shell.store();
    wait(&mut shell, 250);
    assert!(matches!(&shell.fetches[..], [FetchUp::Fetch(fetch)] if (fetch.at, fetch.limit) == (1, 3)));
    for seq in 1..=3 {
        shell.down(StreamType::Fetch, &event(seq, 1));
    }
    shell.down(StreamType::Fetch, &Page { conversation: ROOM, first: Seq(1), last: Seq(3), head: Seq(3) });
    assert!(reports(&shell).is_empty());
    shell.store();
    assert_eq!((reports(&shell), room(&shell).unread), (vec![vec![(ROOM, 3)]], 3));
}

#[test]
fn large_groups_and_requests_get_no_report() {
    for (members, standing) in [(101, Standing::Normal), (2, Standing::Request(BOB))] {
        let mut shell = synced();
        for seq in [1, 5] {
            shell.down(StreamType::Inbox, &line(ROOM, members, standing, &event(seq, 1)));
            shell.store();
            wait(&mut shell, 15_000);
        }
        assert!(reports(&shell).is_empty() && shell.fetches.is_empty(), "{members} {standing:?}");
    }
}

#[test]
fn a_client_that_closes_reports_at_once_and_waits_for_the_answer() {
    let mut shell = synced();
    tell(&mut shell, ROOM, 100, 1);
    shell.store();
    shell.command(7, Command::Settle);
    assert_eq!(reports(&shell), [[(ROOM, 1)]]);
    assert!(shell.done(7).is_none());
    respond(&mut shell, Method::MarkDelivered, Vec::new());
    assert!(shell.done(7).is_some());
}

#[test]
fn a_list_requests_the_author_of_a_last_message_after_a_gap() {
    for is_list_first in [true, false] {
        let mut shell = synced();
        let list = Command::OpenFeed(FeedId(1), Shows::Conversations(Filter::All, 10));
        let (first, second) = if is_list_first { (Some(list), None) } else { (None, Some(list)) };
        if let Some(list) = first {
            shell.command(0, list);
        }
        tell(&mut shell, ROOM, 500, 4_000);
        if let Some(list) = second {
            shell.command(0, list);
        }
        let asked = bodies(&shell, Method::GetProfiles)
            .flat_map(|body| GetProfiles::decode_body(body).unwrap().accounts.into_vec());
        assert_eq!(asked.map(|one| one.account).collect::<Vec<_>>(), [BOB]);
    }
}

#[test]
fn the_summary_of_a_single_file_has_its_name() {
    for (kind, caption, expected) in
        [(FileKind::File, "", "plan.pdf"), (FileKind::File, "new", "plan.pdf: new"), (FileKind::Video, "", "Video")]
    {
        let info = FileInfo { kind, name: "plan.pdf".into(), size: 1, ..FileInfo::default() };
        let file = FileRef { sha256: FileHash([1; 32]), size: segments::sealed_size(1) };
        let body = Attachments { caption: caption.into(), files: vec![info].into() }.encode_body().into();
        let mut message = Event { content_type: ContentType::Files, body, ..event(1, 0) };
        message.extensions = message.extensions.with_files(&[file]);
        let mut shell = synced();
        shell.down(StreamType::Inbox, &line(ROOM, 2, Standing::Normal, &message));
        assert_eq!(room(&shell).last.unwrap().summary().unwrap(), expected);
    }
}

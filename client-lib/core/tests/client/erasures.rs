//! Texts leave the device also without an event, and at a cost that only changes cause.

use rove_client_core::client::{Command, Event as Input};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::messages::erasure::Erasure;
use rove_client_core::outbox::{Draft, Effects, LocalId, Outbox};
use rove_client_core::storage::store::{Change, ConversationRow, Loaded};
use rove_protocol::ids::{ConversationId, MessageId, PartitionId, PostNo, PostTag, RequestId, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{
    self, Body as _, Closed, Confirmed, ControlUp, ConversationUp, Erasures, Event, GetErasures, InboxLine,
    JournalCursor, JournalHead, JournalPage, Opened, Posted, Response,
};
use rove_protocol::registry::{ErasureKind, ErrorCode, EventKind, LineExtension, Method, Role, StreamType};

use super::deliveries::{line, session, synced, wait};
use super::many::store;
use super::restored::Disk;
use super::shell::{Shell, Up, event, opened};
use super::{ROOM, hello};

/// Sends an entry with this event at the head. Another device has read everything.
pub(super) fn tell(shell: &mut Shell, id: ConversationId, head: &Event, journal: Option<(u64, u64)>) {
    let mut line = InboxLine { read: head.seq, ..line(id, 3, Standing::Normal, head) };
    if let Some((newest, unannounced)) = journal {
        let value = JournalHead::new(MessageId(newest), MessageId(unannounced)).encode_body();
        line.extensions = line.extensions.with(LineExtension::Erasures.0, value.into());
    }
    shell.down(StreamType::Inbox, &line);
}

fn asked(shell: &mut Shell) -> Option<(RequestId, Vec<JournalCursor>)> {
    std::mem::take(&mut shell.up).into_iter().find_map(|(_, frame)| match frame {
        Up::Control(ControlUp::Request(request)) if request.method == Method::GetErasures => {
            Some((request.id, GetErasures::decode_body(request.body).unwrap().cursors.into_vec()))
        }
        _ => None,
    })
}

/// Answers that the first message of each conversation is erased. Returns their number.
pub(super) fn answer(shell: &mut Shell, until: u64, kind: ErasureKind) -> usize {
    let Some((id, cursors)) = asked(shell) else { return 0 };
    let erasures = vec![message::Erasure::new(kind, Seq(1), Seq(2))];
    let page = |one: &JournalCursor| JournalPage::new(one.conversation, MessageId(until), erasures.clone().into());
    let body = Erasures::new(cursors.iter().map(page).collect()).encode_body().into();
    shell.down(StreamType::Control, &Response { id, code: ErrorCode::None, retry_after_ms: 0, body });
    cursors.len()
}

/// Completes all writes, and returns their erasures.
pub(super) fn erased(shell: &mut Shell) -> Vec<Erasure> {
    let mut all = Vec::new();
    while !shell.writes.is_empty() {
        for change in shell.writes.remove(0).iter() {
            if let Change::Erase { erasure, .. } = change {
                all.push(erasure.clone());
            }
        }
        shell.handle(Input::Stored(Ok(())));
    }
    all
}

#[test]
fn rove_6_14_3_a_restart_and_a_lagging_node_only_delay_an_erasure() {
    let mut first = synced();
    tell(&mut first, ROOM, &event(1, 5), None);
    tell(&mut first, ROOM, &event(3, 5), Some((2, 0)));
    let conversations = vec![first.client.conversation(ROOM).unwrap().row.clone()];
    let mut shell = Shell::with(&["a"], Loaded { conversations, ..Loaded::default() });
    shell.command(0, Command::Start);
    session(&mut shell);
    assert_eq!([0, 2].map(|until| answer(&mut shell, until, ErasureKind::Deleted)), [1, 0]);
    wait(&mut shell, 5_000);
    assert_eq!(answer(&mut shell, 2, ErasureKind::Deleted), 1);
    assert_eq!((erased(&mut shell), asked(&mut shell)), (vec![Erasure::Deleted(Seq(1))], None));
}

#[test]
fn only_changed_conversations_cost_a_request_and_they_share_it() {
    let mut shell = synced();
    let all: Vec<_> = (100..200).map(|byte| ConversationId([byte; 16])).collect();
    for id in &all {
        tell(&mut shell, *id, &event(1, 5), Some((1, 1)));
    }
    let deletion = Event { kind: EventKind::Deletion, refers_to: Seq(1), ..event(2, 0) };
    tell(&mut shell, all[99], &deletion, Some((2, 1)));
    assert_eq!((erased(&mut shell).len(), asked(&mut shell)), (1, None), "the device has the event");
    for id in &all[..70] {
        tell(&mut shell, *id, &event(1, 5), Some((9, 9)));
    }
    assert_eq!([(); 4].map(|()| answer(&mut shell, 9, ErasureKind::Purged)), [1, limits::JOURNALS, 5, 0]);
    assert_eq!(all.iter().filter(|id| shell.client.conversation(**id).unwrap().last.is_none()).count(), 70);
}

#[test]
fn a_closed_conversation_fetches_the_edit_for_which_it_lost_a_text() {
    let mut shell = synced();
    tell(&mut shell, ROOM, &event(1, 5), None);
    tell(&mut shell, ROOM, &event(3, 5), Some((2, 0)));
    assert!(shell.fetches.is_empty());
    answer(&mut shell, 2, ErasureKind::Edited);
    assert!(erased(&mut shell)[0].apply(&event(1, 5)).unwrap().body.is_empty());
    assert_eq!(shell.fetches.len(), 1);
}

#[test]
fn rove_6_14_4_a_deletion_cancels_the_queued_edit_of_its_message() {
    let mut shell = synced();
    tell(&mut shell, ROOM, &event(1, 5), None);
    for (call, kind) in [(1, EventKind::Edit), (2, EventKind::Reaction), (3, EventKind::Message)] {
        shell.command(call, Command::Post(ROOM, Draft::text(kind, Seq(1), "text")));
    }
    tell(&mut shell, ROOM, &event(1, 5), Some((2, 2)));
    answer(&mut shell, 2, ErasureKind::Deleted);
    shell.store();
    let pending = shell.client.conversation(ROOM).unwrap().outbox.pending();
    assert!(pending.iter().map(|post| post.draft.kind).eq([EventKind::Message]));
}

#[test]
fn a_queued_deletion_outlives_the_removal_from_its_group() {
    for is_old_server in [false, true] {
        let mut shell = synced();
        tell(&mut shell, ROOM, &event(1, 5), None);
        shell.command(1, hello());
        shell.command(2, Command::Post(ROOM, Draft::text(EventKind::Deletion, Seq(1), "")));
        let closed = Closed { code: ErrorCode::Forbidden, last_seq: Seq(1) };
        shell.down(StreamType::Conversation, &closed);
        wait(&mut shell, 1);
        let retracts = |up: &Up| matches!(up, Up::Conversation(ConversationUp::Open(open)) if open.retracts());
        assert!(shell.up.iter().any(|(_, up)| retracts(up)));
        shell.down(StreamType::Conversation, &Opened { role: Role::None, ..opened(1) });
        shell.down(StreamType::Conversation, &Confirmed { head: Seq(1), last_post_no: PostNo(0) });
        shell.store();
        if is_old_server {
            shell.down(StreamType::Conversation, &closed);
        } else {
            let posted = Posted { post_no: PostNo(1), seq: Seq(9), message_id: MessageId(9), time_ms: 9 };
            shell.down(StreamType::Conversation, &posted);
        }
        assert_eq!((erased(&mut shell).is_empty(), shell.posts()), (is_old_server, 0));
        let outbox = &shell.client.conversation(ROOM).unwrap().outbox;
        assert_eq!((outbox.queued(), outbox.pending().len()), (0, 1 + usize::from(is_old_server)));
    }
}

#[test]
fn a_row_of_an_earlier_release_asks_for_its_journal_once() {
    let mut row = ConversationRow { partition: PartitionId(1), ..ConversationRow::new(ROOM) };
    for expected in [[1, 1, 0], [0; 3]] {
        let mut shell = Shell::with(&["a"], Loaded { conversations: vec![row], ..Loaded::default() });
        shell.command(0, Command::Start);
        session(&mut shell);
        assert_eq!([(); 3].map(|()| answer(&mut shell, 7, ErasureKind::Deleted)), expected);
        assert_eq!(erased(&mut shell).len(), expected[0]);
        row = shell.client.conversation(ROOM).unwrap().row.clone();
    }
}

#[test]
fn a_lost_message_follows_its_queued_edit_or_deletion() {
    for (kind, offered) in [(EventKind::Edit, Some("new")), (EventKind::Deletion, None)] {
        let mut outbox = Outbox::new(WriterId([1; 16]), 9);
        let effects = &mut Effects::default();
        outbox.enqueue((LocalId(1), PostTag([1; 16])), Draft::text(kind, Seq(1), "new"), 0, effects).unwrap();
        outbox.keep_lost((LocalId(2), PostTag([2; 16])), event(1, 5), effects);
        assert_eq!(outbox.pending().get(1).map(|post| &post.draft.body[..]), offered.map(str::as_bytes));
    }
}

#[test]
fn a_client_settles_only_when_it_has_the_event_of_its_edit() {
    let (mut shell, _) = Shell::in_room(&[]);
    shell.down(StreamType::Conversation, &event(1, 5));
    shell.command(1, Command::Post(ROOM, Draft::text(EventKind::Edit, Seq(1), "new")));
    shell.store();
    let posted = Posted { post_no: PostNo(1), seq: Seq(2), message_id: MessageId(2), time_ms: 2 };
    shell.down(StreamType::Conversation, &posted);
    shell.command(2, Command::Settle);
    assert!(shell.done(2).is_none());
    shell.down(StreamType::Conversation, &Event { kind: EventKind::Edit, refers_to: Seq(1), ..event(2, 3) });
    assert!(shell.done(2).is_some());
}

#[test]
fn an_erasure_of_the_journal_lowers_the_stored_count() {
    for kind in [ErasureKind::Deleted, ErasureKind::Purged] {
        let mut shell = synced();
        let mut disk = Disk::default();
        shell.down(StreamType::Inbox, &line(ROOM, 3, Standing::Normal, &event(1, 5)));
        let mut line = line(ROOM, 3, Standing::Normal, &event(2, 5));
        let journal = JournalHead::new(MessageId(9), MessageId(9));
        line.extensions = line.extensions.with(LineExtension::Erasures.0, journal.encode_body().into());
        shell.down(StreamType::Inbox, &line);
        assert_eq!(store(&mut shell, &mut disk), 2);
        assert_eq!(answer(&mut shell, 9, kind), 1);
        assert_eq!(store(&mut shell, &mut disk), 1);
    }
}

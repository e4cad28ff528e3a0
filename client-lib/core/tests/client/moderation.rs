//! Posts that the moderation of a backend refuses or rewrites.

use rove_client_core::client::{Answer, BackendView, Command, Event, ItemChange, Shows};
use rove_client_core::feed::timeline::End;
use rove_client_core::messages::timeline::ItemId;
use rove_client_core::outbox::{self, Delivery, Draft};
use rove_client_core::storage::store::{Change, Loaded, OutboxRow};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, Seq, WriterId};
use rove_protocol::message::{Event as LogEvent, Message as _, Posted, Refused};
use rove_protocol::registry::{ErrorCode, EventKind, StreamType};
use rove_protocol::wire::Wire;

use super::feeds::{TIMELINE, more};
use super::shell::{ROOM, Shell, event, hello};

fn sending(post: Command) -> (Shell, ItemId) {
    let mut shell = Shell::in_room_of(Loaded::default());
    shell.command(1, post);
    shell.store();
    let item = newest(&shell);
    (shell, item)
}

fn newest(shell: &Shell) -> ItemId {
    ItemId::Post(shell.client.conversation(ROOM).unwrap().outbox.pending().last().unwrap().tag.unwrap())
}

fn refuse(shell: &mut Shell, number: u64, reason: Option<&str>) {
    let post_no = PostNo(number);
    let refused =
        Refused { post_no, code: ErrorCode::Forbidden, consumed: true, expected: PostNo(0), retry_after_ms: 0 };
    let frame = reason.map_or_else(|| refused.to_frame(), |reason| refused.to_moderation_frame(reason));
    shell.handle(Event::Received { stream: shell.stream(StreamType::Conversation), bytes: frame.into() });
}

/// Returns the last row of the outbox that waits for the store, after its encoding.
fn written_row(shell: &Shell) -> OutboxRow {
    let put = |change: &Change| match change {
        Change::Outbox { change: outbox::Change::Put(item), .. } => Some(item.clone()),
        _ => None,
    };
    let item = shell.writes.iter().flat_map(|all| all.iter()).filter_map(put).next_back().unwrap();
    let item = Wire::from_bytes(&item.to_bytes()).unwrap();
    OutboxRow { conversation: ROOM, item, refused: Some(ErrorCode::Forbidden) }
}

#[test]
fn a_refusal_names_the_moderation_also_after_a_restart() {
    for (reason, end) in [("No phone numbers", "message: No phone numbers"), ("", "message")] {
        let (mut shell, item) = sending(hello());
        refuse(&mut shell, 1, Some(reason));
        let restarted = Shell::with(&["a"], Loaded { outbox: vec![written_row(&shell)], ..Loaded::default() });
        for client in [&shell.client, &restarted.client] {
            assert_eq!(BackendView::of(client).moderation_reason(ROOM, item).unwrap(), reason);
            let explained = format!("the app's moderation refused the {end}");
            assert_eq!(client.explain_refusal(ROOM, ErrorCode::Forbidden), explained);
            assert_eq!(BackendView::of(client).explain_forbidden(ROOM, item), Some(explained));
        }
    }
}

#[test]
fn a_retry_has_a_verdict_of_its_own() {
    let (mut shell, item) = sending(hello());
    refuse(&mut shell, 1, Some("No"));
    shell.now_ms += 1;
    shell.command(2, Command::Change(ROOM, item, ItemChange::Retry));
    shell.store();
    refuse(&mut shell, 2, None);
    assert_eq!(BackendView::of(&shell.client).moderation_reason(ROOM, newest(&shell)), None);
    assert!(shell.client.explain_refusal(ROOM, ErrorCode::Forbidden).contains("not a member"));
}

#[test]
fn a_refused_edit_has_the_reason() {
    let (mut shell, _) = sending(Command::Post(ROOM, Draft::text(EventKind::Edit, Seq(0), "call me")));
    refuse(&mut shell, 1, Some("No"));
    assert_eq!(shell.client.refused_edits(ROOM)[0].moderation_reason.as_deref(), Some("No"));
}

#[test]
fn an_edit_of_a_refused_message_shares_its_reason() {
    let (mut shell, item) = sending(hello());
    refuse(&mut shell, 1, Some("No"));
    let edit = ItemChange::Edit(Draft::text(EventKind::Message, Seq(0), "better"));
    shell.command(2, Command::Change(ROOM, item, edit));
    shell.store();
    let Some(Ok(Answer::Queued(edit, _))) = shell.done(2) else { panic!("the edit is not queued") };
    let explained = BackendView::of(&shell.client).explain_forbidden(ROOM, edit);
    assert_eq!(explained.as_deref(), Some("the app's moderation refused the message: No"));
}

#[test]
fn a_replaced_text_is_in_the_timeline_once() {
    for is_answer_first in [false, true] {
        let (mut shell, item) = sending(hello());
        let ItemId::Post(tag) = item else { panic!("a post has a tag") };
        shell.command(2, Command::OpenFeed(TIMELINE, Shows::Timeline(ROOM)));
        more(&mut shell, &[], End::Older, 50).unwrap();
        let posted = Posted { post_no: PostNo(1), seq: Seq(1), message_id: MessageId(1), time_ms: 1 }.to_frame();
        let own = LogEvent {
            author: AccountId(1),
            device: DeviceId(1),
            writer: WriterId([1; 16]),
            extensions: Extensions::with_tag(Some(tag)),
            ..event(1, 3)
        };
        let mut items = Vec::new();
        for frame in if is_answer_first { [posted, own.to_frame()] } else { [own.to_frame(), posted] } {
            shell.handle(Event::Received { stream: shell.stream(StreamType::Conversation), bytes: frame.into() });
            shell.store();
            shell.client.timeline_changes(TIMELINE).into_iter().for_each(|change| change.apply(&mut items));
            assert_eq!(items.len(), 1);
        }
        assert_eq!((items[0].id, items[0].text(), items[0].delivery), (item, Some("xxx"), Delivery::Posted));
        assert!(shell.client.conversation(ROOM).unwrap().outbox.pending().is_empty());
    }
}

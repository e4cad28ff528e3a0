//! An inbox that the server closes, and entries that overtake other streams.

use rove_client_core::client::{Action, Command, Event};
use rove_client_core::storage::store::{Change, Fact, Loaded};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, MessageId, PartitionId, Seq};
use rove_protocol::message::{Closed, InboxLine, InboxSynced};
use rove_protocol::registry::{ConversationKind, ErrorCode, Role, StreamType};

use crate::shell::{ROOM, Shell, opened};

fn is_disconnected(shell: &Shell) -> bool {
    shell.actions.iter().any(|action| matches!(action, Action::Disconnect { .. }))
}

/// Closes the inbox. Returns whether the client opens it again in the same session.
fn reopens(shell: &mut Shell, code: ErrorCode) -> bool {
    let stream = shell.stream(StreamType::Inbox);
    let before = shell.inboxes.len();
    shell.down(StreamType::Inbox, &Closed { code, last_seq: Seq(0) });
    shell.handle(Event::StreamEnded { stream, code: None });
    assert_eq!(shell.inboxes.len(), before, "the client waits first");
    while shell.inboxes.len() == before && !is_disconnected(shell) {
        shell.now_ms += 50;
        shell.handle(Event::Woke);
        // The node is alive.
        let stream = shell.stream(StreamType::Control);
        shell.handle(Event::Received { stream, bytes: bytes::Bytes::new() });
        assert!(shell.now_ms < 100_000);
    }
    !is_disconnected(shell)
}

#[test]
fn rove_3_3_4_an_inbox_that_a_busy_server_closes_is_opened_again() {
    let (mut shell, _) = Shell::in_room(&[]);
    for _ in 0..20 {
        assert!(reopens(&mut shell, ErrorCode::Busy));
        shell.down(StreamType::Inbox, &InboxSynced { version: 0 });
    }
    assert_eq!(shell.connections.len(), 1);
}

#[test]
fn a_store_has_loaded_its_list_only_after_a_whole_inbox() {
    let mut stored = Loaded::default();
    for (was_loaded, is_whole) in [(false, false), (false, false), (false, true), (true, false), (true, false)] {
        let mut shell = Shell::with(&["a"], stored.clone());
        assert_eq!(shell.client.has_loaded_list(), was_loaded);
        shell.command(0, Command::Start);
        shell.welcome(&[]);
        assert!(shell.inboxes[0].cursors.is_empty(), "the mark is no cursor");
        if is_whole {
            shell.down(StreamType::Inbox, &InboxSynced { version: 0 });
        }
        shell.command(1, Command::Close);
        while !shell.writes.is_empty() {
            for change in shell.writes.remove(0).iter() {
                match change {
                    Change::Fact(Fact::Nodes(nodes)) => stored.nodes.clone_from(nodes),
                    Change::Fact(Fact::AwaitsList(awaits)) => stored.awaits_list = *awaits,
                    Change::Inbox(partition, id) => stored.inbox = vec![(*partition, *id)],
                    _ => {}
                }
            }
            shell.handle(Event::Stored(Ok(())));
        }
    }
}

#[test]
fn a_node_that_cannot_serve_the_inbox_is_left() {
    let (mut shell, _) = Shell::in_room(&[]);
    assert_eq!((0..20).take_while(|_| reopens(&mut shell, ErrorCode::Busy)).count(), 6);
    assert!(!reopens(&mut Shell::in_room(&[]).0, ErrorCode::Internal));
}

#[test]
fn an_entry_that_overtakes_opened_keeps_its_newer_role() {
    let mut shell = Shell::new(&["a"]);
    shell.command(0, Command::Start);
    shell.command(0, Command::Open(ROOM));
    shell.welcome(&[]);
    let line = InboxLine {
        conversation: ROOM,
        partition: PartitionId(1),
        kind: ConversationKind::Group,
        role: Role::Admin,
        title: String::new(),
        peer: AccountId(0),
        head: Seq(2),
        last_message_id: MessageId(2),
        read: Seq(0),
        event: None,
        extensions: Extensions::default(),
    };
    shell.down(StreamType::Inbox, &line);
    shell.open_stream(&opened(1));
    assert_eq!(shell.client.conversation(ROOM).unwrap().row.role, Role::Admin);
}

//! The key, the preservation and the handovers of a backend's conversation.

use rove_client_core::client::{Command, Filter};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::storage::store::{Change, ConversationRow, Loaded};
use rove_protocol::ids::Seq;
use rove_protocol::message::{InboxLine, LineDetails, Settings};
use rove_protocol::registry::{Role, Setting, StreamType};
use rove_protocol::wire::Wire;

use super::consent::{group, room};
use super::deleted::deletion;
use super::deliveries::synced;
use super::shell::{ROOM, Shell, event};

fn of_backend() -> Settings {
    Settings { fields: vec![Setting::Preserve.to(&true), Setting::Key.to_text("order-1")].into() }
}

fn line(role: Role, head: u64, read: u64) -> InboxLine {
    let extensions = LineDetails { settings: Some(of_backend()), ..LineDetails::default() }.extensions();
    InboxLine { role, head: Seq(head), read: Seq(read), extensions, ..group(Standing::Normal) }
}

fn is_trusted(shell: &Shell) -> bool {
    let summary = room(shell);
    assert_eq!(summary.key() == Some("order-1"), summary.settings.is_preserved());
    summary.settings.is_preserved()
}

fn opened_with(row: ConversationRow) -> Shell {
    Shell::with(&["a"], Loaded { conversations: vec![row], ..Loaded::default() })
}

#[test]
fn a_stored_key_and_preservation_count_only_from_a_server_that_guards_them() {
    let mut shell = synced();
    shell.store();
    shell.down(StreamType::Inbox, &line(Role::Member, 0, 0));
    assert!(is_trusted(&shell));
    let row = |change: &Change| if let Change::Conversation(row) = change { Some(row.clone()) } else { None };
    let row = *shell.writes.iter().flat_map(|all| all.iter()).filter_map(row).next_back().unwrap();
    assert!(is_trusted(&opened_with(Wire::from_bytes(&row.to_bytes()).unwrap())));
    assert!(!is_trusted(&opened_with(ConversationRow { settings: of_backend(), ..ConversationRow::new(ROOM) })));
}

#[test]
fn a_group_that_is_handed_back_is_unread_from_its_beginning() {
    let mut settings = of_backend();
    settings.set(Setting::Handover.to(&Seq(12)));
    let extensions = LineDetails { settings: Some(settings), ..LineDetails::default() }.extensions();
    let handed_back = InboxLine { extensions, ..line(Role::Member, 12, 0) };
    // A device that was offline sees no removal.
    for removal in [line(Role::Member, 3, 3), line(Role::None, 4, 3), deletion()] {
        let is_withdrawn = removal == deletion();
        let mut shell = Shell::in_room_of(Loaded::default());
        for seq in 1..=3 {
            shell.down(StreamType::Conversation, &event(seq, 1));
        }
        shell.command(0, Command::MarkRead(ROOM, Seq(3).into()));
        shell.down(StreamType::Inbox, &removal);
        let is_listed = shell.client.belongs(Filter::All, shell.client.conversation(ROOM).unwrap());
        assert_eq!((is_listed, room(&shell).key().is_some()), (!is_withdrawn, !is_withdrawn));
        shell.down(StreamType::Inbox, &handed_back);
        let summary = room(&shell);
        assert_eq!((summary.read, summary.unread, summary.key()), (Seq(0), 12, Some("order-1")));
        assert_eq!(shell.client.conversation(ROOM).unwrap().row.held.cursor, Seq(0), "the history is loaded again");
    }
}

//! A deleted group leaves the device, and returns after a restore.

use bytes::Bytes;
use rove_client_core::client::{Command, Filter, ItemChange, Shows};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::conversation::sync::Held;
use rove_client_core::feed::timeline::End;
use rove_client_core::outbox::Delivery;
use rove_client_core::storage::store::{Change, ConversationRow, Loaded};
use rove_protocol::ids::Seq;
use rove_protocol::message::{Event, InboxLine, LineDetails, Settings};
use rove_protocol::registry::{ErrorCode, EventKind, LineExtension, Role, Setting, StreamType};

use super::consent::{group, room};
use super::deliveries::{session, synced};
use super::healing::{backed_up, message};
use super::restored::World;
use super::shell::{Shell, event};
use super::{ROOM, hello, jumps};

pub(super) fn deletion() -> InboxLine {
    let extensions = LineDetails::default().extensions().with(LineExtension::Deleted.0, Bytes::new());
    InboxLine { role: Role::None, title: String::new(), head: Seq(9), extensions, ..group(Standing::Normal) }
}

fn delete(world: &mut World) {
    world.append(ROOM, Event { kind: EventKind::MembersChanged, ..event(1, 0) });
    world.cluster.deleted.insert(ROOM);
}

fn posts(shell: &Shell) -> Vec<(String, Delivery)> {
    let pending = shell.client.conversation(ROOM).unwrap().outbox.pending();
    pending.iter().map(|post| (post.draft.caption(), post.delivery)).collect()
}

#[test]
fn only_unsent_messages_stay_and_a_restore_returns_the_group() {
    for (writes, is_doubted) in (0..5).flat_map(|writes| [(writes, false), (writes, true)]) {
        let (mut world, _) = backed_up();
        world.write(ROOM, message(0, "sent"));
        let backup = world.cluster.clone();
        world.kill();
        world.write(ROOM, message(1, "unsent"));
        world.command(Command::Change(ROOM, Seq(1).into(), ItemChange::React("no".into())));
        world.command(Command::SaveDraft(ROOM, "draft".into()));
        delete(&mut world);
        if is_doubted {
            world.restore(&world.cluster.clone());
        }
        world.writes_left = writes;
        world.command(Command::Start);
        world.restart();
        world.command(Command::Open(ROOM));
        assert_eq!(posts(&world.shell), [("unsent".into(), Delivery::Refused(ErrorCode::Forbidden))]);
        assert_eq!(world.shown(), [(String::new(), 0)], "the refused message keeps it in the list");
        assert!(world.disk.ids(ROOM).is_empty() && room(&world.shell).draft.is_empty());

        world.restore(&backup);
        world.run();
        world.command(Command::Change(ROOM, world.first_lost(ROOM), ItemChange::Retry));
        assert_eq!(world.texts(ROOM), ["one", "two", "sent", "unsent"]);
        world.assert_has_the_log(ROOM);
    }
}

#[test]
fn posts_continue_after_a_restore_although_a_number_was_not_used_up() {
    let (mut world, backup) = backed_up();
    world.shell.command(1, hello());
    while world.shell.posts() == 0 {
        assert!(world.step());
    }
    world.shell.up.clear();
    delete(&mut world);
    world.run();
    world.command(Command::Cancel(ROOM, world.first_lost(ROOM)));
    assert_eq!(world.shown(), []);
    world.restore(&backup);
    world.run();
    world.write(ROOM, message(0, "again"));
    assert_eq!(world.texts(ROOM), ["one", "two", "again"]);
}

#[test]
fn nothing_that_the_deletion_has_overtaken_brings_a_text_back() {
    let mut world = jumps::World::new((1..=8).map(|seq| event(seq, 1)).collect(), 4);
    world.open(Shows::Timeline(ROOM));
    world.more(End::Older, 8);
    world.shell.command(2, Command::Message(ROOM, Seq(1)));
    assert_eq!(world.look().len(), 4);
    world.shell.down(StreamType::Inbox, &deletion());
    world.shell.down(StreamType::Conversation, &event(9, 1));
    world.shell.command(0, Command::SaveDraft(ROOM, "draft".into()));
    world.shell.command(3, hello());
    world.log.clear();
    world.settle();
    assert!(world.shell.done(2).unwrap().is_err());
    assert!(world.shell.done(3).unwrap().unwrap_err().to_string().contains("was deleted"));
    let summary = room(&world.shell);
    assert_eq!((summary.head, summary.draft, summary.settings), (Seq(0), String::new(), Settings::default()));
    assert!(world.look().is_empty() && world.more(End::Older, 8));
}

#[test]
fn a_deleted_encrypted_group_keeps_its_lines_in_the_archive() {
    let held = Held { cursor: Seq(8), head: Seq(8), ..Held::default() };
    let mut row = ConversationRow { held, title: "Family".into(), ..ConversationRow::new(ROOM) };
    row.settings.set(Setting::Encrypted.to(&true));
    let mut shell = Shell::with(&["a"], Loaded { conversations: vec![row], ..Loaded::default() });
    shell.command(0, Command::Start);
    session(&mut shell);
    shell.store();
    shell.down(StreamType::Inbox, &deletion());
    assert!(!shell.writes.iter().flat_map(|all| all.iter()).any(|change| matches!(change, Change::Forget(_))));
    let is_in = |filter| shell.client.belongs(filter, shell.client.conversation(ROOM).unwrap());
    assert_eq!([Filter::All, Filter::Archived].map(is_in), [false, true]);
    assert_eq!((room(&shell).title, room(&shell).unread), ("Family".into(), 0));
}

#[test]
fn an_admin_cannot_set_the_mark_of_a_dropped_group() {
    let mut shell = synced();
    let mut settings = Settings::default();
    settings.set(Setting(u32::MAX - 9).to(&true));
    let extensions = LineDetails { settings: Some(settings), ..LineDetails::default() }.extensions();
    shell.down(StreamType::Inbox, &InboxLine { role: Role::Member, extensions, ..deletion() });
    shell.command(1, hello());
    assert_eq!(posts(&shell).len(), 1);
}

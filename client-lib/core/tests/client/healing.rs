//! A client that is ahead of the backup from which its cluster was restored.

use rove_client_core::client::{Command, FeedId, Filter, ItemChange, Shows};
use rove_client_core::messages::timeline::ItemId;
use rove_client_core::outbox::{Delivery, Draft};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, Seq};
use rove_protocol::message::Event as LogEvent;
use rove_protocol::registry::{ErrorCode, EventKind, Role};

use super::restored::{Cluster, ME, World, direct};
use super::shell::event;
use super::{BOB, ROOM};

const OTHER: ConversationId = ConversationId([8; 16]);

pub(crate) fn message(refers_to: u64, text: &str) -> Draft {
    Draft::text(EventKind::Message, Seq(refers_to), text)
}

/// Returns a client that has read two messages in the room, and a backup with them.
pub(crate) fn backed_up() -> (World, Cluster) {
    let mut world = World::new();
    world.say(ROOM, &["one", "two"]);
    world.command(Command::Start);
    world.command(Command::Open(ROOM));
    world.read(ROOM);
    let backup = world.cluster.clone();
    (world, backup)
}

impl World {
    fn read(&mut self, id: ConversationId) {
        self.run();
        self.command(Command::MarkRead(id, ItemId::Event(Seq(u64::MAX))));
    }

    pub(crate) fn write(&mut self, id: ConversationId, draft: Draft) {
        self.command(Command::Post(id, draft));
    }

    pub(crate) fn restart(&mut self) {
        self.kill();
        self.command(Command::Start);
    }

    /// Returns the last text and the unread count of each conversation in the list.
    pub(crate) fn shown(&self) -> Vec<(String, u64)> {
        let client = &self.shell.client;
        assert!(client.is_up_to_date());
        let listed = client.conversations().filter(|conv| client.belongs(Filter::All, conv));
        let summaries = listed.map(|conv| client.summary(conv, 0));
        summaries.map(|it| (it.last.and_then(|last| last.summary()).unwrap_or_default(), it.unread)).collect()
    }

    /// Returns the text of each lost message, and the seq that it refers to.
    fn lost(&self, id: ConversationId) -> Vec<(String, u64)> {
        let pending = self.shell.client.conversation(id).unwrap().outbox.pending();
        assert!(pending.iter().all(|post| post.delivery == Delivery::Refused(ErrorCode::LogReplaced)), "{pending:?}");
        let messages = pending.iter().filter(|post| post.draft.kind == EventKind::Message);
        messages.map(|post| (post.draft.caption(), post.draft.refers_to.0)).collect()
    }

    pub(crate) fn first_lost(&self, id: ConversationId) -> ItemId {
        ItemId::Post(self.shell.client.conversation(id).unwrap().outbox.pending()[0].tag.unwrap())
    }

    pub(crate) fn texts(&self, id: ConversationId) -> Vec<&str> {
        self.cluster.logs[&id].iter().map(|event| std::str::from_utf8(&event.body).unwrap()).collect()
    }

    pub(crate) fn assert_has_the_log(&mut self, id: ConversationId) {
        self.command(Command::Open(id));
        let ids: Vec<_> = self.cluster.logs[&id].iter().map(|event| event.message_id).collect();
        assert_eq!(self.disk.ids(id), ids);
    }
}

fn pairs(all: &[(&str, u64)]) -> Vec<(String, u64)> {
    all.iter().map(|(text, number)| ((*text).to_owned(), *number)).collect()
}

#[test]
fn the_list_shows_new_messages_under_the_seqs_of_lost_ones() {
    for new in [&["a"][..], &["a", "b", "c"], &["a", "b", "c", "d", "e"]] {
        let (mut world, backup) = backed_up();
        world.say(ROOM, &["lost 1", "lost 2", "lost 3"]);
        world.read(ROOM);
        world.command(Command::Release(ROOM));
        world.restore(&backup);
        world.say(ROOM, new);
        world.run();
        assert_eq!(world.shown(), pairs(&[(new[new.len() - 1], new.len() as u64)]));
        world.assert_has_the_log(ROOM);
    }
}

#[test]
fn a_lost_message_that_only_the_list_has_is_removed() {
    let (mut world, backup) = backed_up();
    world.restart();
    world.say(ROOM, &["lost 1", "lost 2"]);
    world.run();
    assert_eq!(world.shown(), pairs(&[("lost 2", 2)]));
    world.restore(&backup);
    world.run();
    assert_eq!(world.shown(), pairs(&[("two", 0)]));
}

#[test]
fn rove_6_2_8_frames_that_overtake_welcome_do_not_mix_the_logs() {
    let (mut world, backup) = backed_up();
    world.restart();
    world.say(ROOM, &["lost"]);
    world.run();
    world.restore(&backup);
    // The entry brings seq 4, which follows the cursor.
    world.say(ROOM, &["a", "b"]);
    world.is_welcome_late = true;
    world.run();
    assert_eq!(world.shown(), pairs(&[("b", 2)]));
    world.assert_has_the_log(ROOM);
}

#[test]
fn a_conversation_without_a_loss_keeps_its_events() {
    let (mut world, _) = backed_up();
    world.member_count = Some(101);
    world.say(OTHER, &["quiet"]);
    world.restart();
    let backup = world.cluster.clone();
    let stored = world.disk.ids(ROOM);
    world.restore(&backup);
    world.say(ROOM, &["a", "b"]);
    world.run();
    assert_eq!(world.shown(), pairs(&[("b", 2), ("quiet", 1)]));
    assert_eq!((world.disk.ids(ROOM), world.pages), (stored, 1), "only the room is compared, with one event");
    world.restart();
    assert_eq!(world.pages, 1, "the store knows the restore");
}

#[test]
fn read_positions_that_the_server_has_lost_are_sent_again() {
    let (mut world, _) = backed_up();
    world.say(ROOM, &["three"]);
    let backup = world.cluster.clone();
    world.read(ROOM);
    for lost in [&[][..], &["lost"]] {
        world.say(ROOM, lost);
        world.read(ROOM);
        world.kill();
        world.restore(&backup);
        world.restart();
        assert_eq!((world.shown(), world.cluster.read[&ROOM]), (pairs(&[("three", 0)]), Seq(3)));
        world.command(Command::Open(ROOM));
    }
}

#[test]
fn rove_6_2_9_lost_messages_are_offered_and_not_sent_again() {
    let (mut world, _) = backed_up();
    world.write(ROOM, message(0, "kept"));
    let backup = world.cluster.clone();
    for draft in [message(1, "reply"), message(0, "tpyo"), message(5, "about a lost one"), message(0, "deleted")] {
        world.write(ROOM, draft);
    }
    world.write(ROOM, Draft::text(EventKind::Edit, Seq(5), "typo"));
    world.write(ROOM, Draft::text(EventKind::Deletion, Seq(7), ""));
    world.append(ROOM, LogEvent { author: ME, device: DeviceId(9), ..event(1, 3) });
    // More than one page is lost.
    world.say(ROOM, &["lost"; 300]);
    world.run();
    world.restore(&backup);
    world.run();
    let lost = [("reply", 1), ("typo", 0), ("about a lost one", 0)];
    assert_eq!(world.lost(ROOM), pairs(&lost));
    world.restart();
    assert_eq!((world.lost(ROOM), world.texts(ROOM)), (pairs(&lost), vec!["one", "two", "kept"]));

    // The server has forgotten the numbers of the lost posts.
    world.command(Command::Change(ROOM, world.first_lost(ROOM), ItemChange::Retry));
    assert_eq!((world.lost(ROOM), world.texts(ROOM)), (pairs(&lost[1..]), vec!["one", "two", "kept", "reply"]));
}

#[test]
fn an_acknowledged_post_without_its_event_is_offered_too() {
    for restarts in [false, true] {
        let (mut world, backup) = backed_up();
        world.is_silent = true;
        world.write(ROOM, message(0, "acknowledged"));
        if restarts {
            world.command(Command::Close);
            world.kill();
            world.shell.command(1, Command::Start);
        }
        world.is_silent = false;
        world.restore(&backup);
        world.say(ROOM, &["a", "b"]);
        world.run();
        assert_eq!(world.texts(ROOM), ["one", "two", "a", "b"]);
        assert_eq!(world.lost(ROOM), pairs(&[("acknowledged", 0)]));
        world.command(Command::Change(ROOM, world.first_lost(ROOM), ItemChange::Retry));
        assert_eq!((world.lost(ROOM), world.texts(ROOM).pop()), (Vec::new(), Some("acknowledged")));
    }
}

#[test]
fn rove_6_2_10_queued_posts_never_refer_to_lost_events() {
    let (mut world, backup) = backed_up();
    // The lost event comes in an inbox entry, so `Open` does not name it.
    world.command(Command::Release(ROOM));
    world.restore(&backup);
    world.run();
    world.say(ROOM, &["lost"]);
    world.run();
    world.restore(&backup);
    world.say(ROOM, &["innocent"]);
    for draft in [Draft::text(EventKind::Deletion, Seq(3), ""), message(3, "reply"), message(2, "sent")] {
        world.shell.now_ms += 1;
        world.shell.command(1, Command::Post(ROOM, draft));
    }
    world.run();
    assert_eq!(world.texts(ROOM), ["one", "two", "innocent", "sent"]);
    world.restart();
    assert_eq!(world.lost(ROOM), pairs(&[("reply", 0)]));
}

#[test]
fn a_lost_group_leaves_the_list_when_no_own_message_is_left() {
    let (mut world, backup) = backed_up();
    let third = ConversationId([9; 16]);
    world.say(OTHER, &["lost", "unread"]);
    world.say(third, &["lost"]);
    world.run();
    world.write(third, message(0, "mine"));
    world.restore(&backup);
    world.run();
    world.restart();
    assert_eq!((world.shown(), world.lost(third)), (pairs(&[("two", 0), ("", 0)]), pairs(&[("mine", 0)])));
    assert_eq!(world.shell.client.conversation(third).unwrap().row.role, Role::None);
    world.command(Command::Cancel(third, world.first_lost(third)));
    assert_eq!((world.shown(), world.disk.ids(third)), (pairs(&[("two", 0)]), Vec::new()));
}

#[test]
fn a_retry_creates_a_lost_direct_conversation_again() {
    let (mut world, backup) = backed_up();
    world.say(direct(), &["hello"]);
    world.run();
    world.write(direct(), message(0, "mine"));
    world.restore(&backup);
    world.run();
    assert!(!world.cluster.logs.contains_key(&direct()));
    // The server refuses this stream while the client asks for the conversation.
    world.shell.command(1, Command::Open(direct()));
    world.command(Command::Change(direct(), world.first_lost(direct()), ItemChange::Retry));
    assert_eq!((world.texts(direct()), world.lost(direct())), (vec!["", "mine"], Vec::new()));
}

#[test]
fn lost_accounts_leave_the_names_and_erased_ones_return() {
    let (mut world, mut backup) = backed_up();
    let carol = AccountId(3);
    world.cluster.handles.extend([(BOB, ""), (carol, "carol")]);
    world.command(Command::OpenFeed(FeedId(1), Shows::Timeline(ROOM)));
    world.append(ROOM, LogEvent { author: carol, ..event(1, 1) });
    world.say(ROOM, &["erased"]);
    world.shell.now_ms += 60_000;
    world.run();
    let handles =
        |world: &World| -> Vec<_> { world.shell.client.names().values().map(|it| it.handle.clone()).collect() };
    assert_eq!(handles(&world), ["", "carol"]);
    backup.handles.insert(BOB, "bob");
    world.restore(&backup);
    world.run();
    world.kill();
    assert_eq!(handles(&world), ["bob"]);
}

#[test]
fn healing_continues_after_refusals_of_the_server() {
    let (mut world, backup) = backed_up();
    world.write(ROOM, message(0, "mine"));
    world.restore(&backup);
    world.refusals = vec![ErrorCode::Busy, ErrorCode::Behind, ErrorCode::Internal];
    world.run();
    assert_eq!((world.shown(), world.lost(ROOM)), (pairs(&[("two", 0)]), pairs(&[("mine", 0)])));
}

#[test]
fn rove_6_2_11_a_server_from_before_the_known_restore_is_refused() {
    use rove_client_core::client::{Action, Event};
    use rove_client_core::storage::store::Loaded;
    use rove_protocol::message::{Restore, Welcome};

    use crate::shell::{Shell, welcome};

    // In the last row, the known restore had a clock that was ahead.
    for (restored_ms, server_time_ms, is_refused) in
        [(0, 90, true), (0, 10, true), (40, 90, true), (50, 90, false), (60, 90, false), (40, 45, false)]
    {
        let mut shell = Shell::with(&["old", "new"], Loaded { restored_ms: 50, ..Loaded::default() });
        shell.command(0, Command::Start);
        shell.handle(Event::Connected { connection: shell.connections[0].0, early: None });
        let restore = (restored_ms > 0).then(|| Restore::new(restored_ms, 1));
        let bytes = Welcome { server_time_ms, ..welcome(&[]) }.to_frame_with(restore).into();
        shell.handle(Event::Received { stream: shell.stream(rove_protocol::registry::StreamType::Control), bytes });
        let has_left = shell.actions.iter().any(|action| matches!(action, Action::Disconnect { .. }));
        assert_eq!((has_left, shell.connections.len()), (is_refused, 1 + usize::from(is_refused)), "{restore:?}");
    }
}

#[test]
fn rove_6_2_5_events_of_another_log_are_deleted() {
    let (mut world, backup) = backed_up();
    world.write(ROOM, message(0, "mine"));
    world.say(OTHER, &["lost"]);
    world.command(Command::Open(OTHER));
    world.restore(&backup);
    // Copies of the disks name no restore.
    world.restore = None;
    world.say(ROOM, &["a", "b"]);
    world.shell.command(1, Command::Post(ROOM, message(0, "queued")));
    world.run();
    assert_eq!(world.texts(ROOM), ["one", "two", "a", "b", "queued"]);
    assert_eq!((world.shown(), world.lost(ROOM)), (pairs(&[("queued", 2)]), pairs(&[("mine", 0)])));
    world.assert_has_the_log(ROOM);
}

#[test]
fn rove_6_2_8_healing_survives_a_kill_after_any_write() {
    for writes in 1.. {
        let (mut world, _) = backed_up();
        world.say(direct(), &["hello"]);
        world.run();
        let backup = world.cluster.clone();
        world.say(OTHER, &["lost"]);
        world.run();
        for id in [ROOM, OTHER, direct()] {
            world.write(id, message(0, "mine"));
        }
        world.restore(&backup);
        world.say(ROOM, &["a", "b"]);
        world.writes_left = writes;
        world.run();
        let was_killed = world.writes_left == 0;
        world.restart();
        let mut shown = world.shown();
        shown.sort();
        assert_eq!(shown, pairs(&[("", 0), ("b", 2), ("hello", 1)]), "after {writes} writes");
        for id in [ROOM, OTHER, direct()] {
            assert_eq!(world.lost(id), pairs(&[("mine", 0)]), "after {writes} writes");
        }
        world.assert_has_the_log(ROOM);
        if !was_killed {
            assert!(writes > 3, "healing has several transactions");
            break;
        }
    }
}

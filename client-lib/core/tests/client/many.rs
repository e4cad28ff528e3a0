//! Accounts with many conversations: the stored counts, and the visits of a session.

use proptest::prelude::*;
use rove_client_core::client::{Command, Event as Input, FeedId, Filter, Shows};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::conversation::sync::Held;
use rove_client_core::storage::store::{ConversationRow, Loaded};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, PostNo, Seq};
use rove_protocol::message::{Event, InboxLine, Page};
use rove_protocol::registry::{ErrorCode, EventKind, PostExtension, StreamType};

use super::consent::direct;
use super::deliveries::{line, session, synced, wait};
use super::restored::{Cluster, Disk, ME, World};
use super::shell::{Shell, event, opened};
use super::{BOB, ROOM, hello};

/// Completes all writes. Returns the number of unread messages of the room on the disk.
pub(super) fn store(shell: &mut Shell, disk: &mut Disk) -> u64 {
    while !shell.writes.is_empty() {
        disk.write(&shell.writes.remove(0));
        shell.handle(Input::Stored(Ok(())));
    }
    disk.recount(&shell.client.conversation(ROOM).unwrap().row, None)
}

/// Returns the visits for a message, a post, a reconnect and a close, beside `read` conversations.
fn visits(read: u128) -> u64 {
    let mut shell = synced();
    let last = event(1, 5);
    shell.checks_updates = false;
    for id in (0..read).map(|number| ConversationId(number.to_be_bytes())) {
        shell.down(StreamType::Inbox, &InboxLine { read: last.seq, ..line(id, 3, Standing::Normal, &last) });
    }
    shell.command(0, Command::OpenFeed(FeedId(1), Shows::Conversations(Filter::All, 5)));
    shell.command(0, Command::OpenFeed(FeedId(2), Shows::TotalUnread));
    shell.store();
    let before = shell.client.visits();
    shell.down(StreamType::Inbox, &line(ROOM, 3, Standing::Normal, &last));
    shell.command(0, hello());
    shell.store();
    let connection = shell.client.session_id().unwrap();
    shell.handle(Input::ConnectionLost { connection, code: ErrorCode::None, by_peer: false });
    wait(&mut shell, 1_000);
    session(&mut shell);
    assert!(shell.client.is_up_to_date() && shell.client.unsent().posts == 1);
    for command in [Command::Settle, Command::Foreground(false), Command::Close] {
        shell.command(0, command);
    }
    wait(&mut shell, 5_000);
    assert!(shell.client.is_closed());
    shell.client.visits() - before
}

#[test]
fn a_session_visits_no_conversation_without_news() {
    assert_eq!(visits(1_000), visits(10));
}

#[test]
fn a_deletion_that_overtakes_an_older_page_lowers_the_count() {
    let held = Held { floor: Seq(2), cursor: Seq(2), head: Seq(2), ..Held::default() };
    let conversations = vec![ConversationRow { held, ..ConversationRow::new(ROOM) }];
    let mut shell = Shell::with(&["a"], Loaded { conversations, ..Loaded::default() });
    let mut disk = Disk::default();
    shell.command(0, Command::Start);
    shell.command(0, Command::Open(ROOM));
    shell.welcome(&[]);
    shell.open_stream(&opened(2));
    shell.command(1, Command::FetchOlder(ROOM, Seq(3), 2));
    shell.down(StreamType::Conversation, &Event { kind: EventKind::Deletion, refers_to: Seq(1), ..event(3, 0) });
    (1..=2).for_each(|seq| shell.down(StreamType::Fetch, &event(seq, 5)));
    shell.down(StreamType::Fetch, &Page { conversation: ROOM, first: Seq(1), last: Seq(2), head: Seq(3) });
    assert_eq!(store(&mut shell, &mut disk), 1);
}

/// Kills the client, and compares the number that its successor shows with the stored events.
fn restart(world: &mut World) -> Result<(), TestCaseError> {
    world.kill();
    let client = &world.shell.client;
    for conv in client.conversations().filter(|conv| conv.row.held.is_up_to_date()) {
        prop_assert_eq!(conv.unread(ME), world.disk.recount(&conv.row, client.blocked().next()));
    }
    world.shell.command(0, Command::Open(ROOM));
    world.command(Command::Start);
    Ok(())
}

fn play(world: &mut World, backup: &mut Cluster, step: u8, number: u64) {
    let earlier = Seq((world.cluster.logs[&ROOM].len() as u64).saturating_sub(number).max(1));
    let author = AccountId(1 + number % 3);
    let time_ms = world.shell.now_ms;
    let message = Event { author, time_ms, post_no: PostNo(0), ..event(1, 5) };
    let none = Extensions::default();
    let event = match step {
        0 => return world.shell.command(0, Command::MarkRead(ROOM, earlier.into())),
        1 => return backup.clone_from(&world.cluster),
        2 => return world.restore(backup),
        3 => {
            let standing = if number > 1 { Standing::Blocked(BOB) } else { Standing::Normal };
            return world.shell.down(StreamType::Inbox, &direct(standing));
        }
        4 => Event { kind: EventKind::Deletion, refers_to: earlier, ..message },
        5 => Event { kind: EventKind::Edit, refers_to: earlier, ..message },
        6 => Event { extensions: none.with_thread(Some(earlier)), ..message },
        7 => {
            let extensions = none.with_flag(PostExtension::AccountErased, true);
            Event { kind: EventKind::MembersChanged, author: AccountId(3), extensions, ..message }
        }
        8 | 9 => Event { extensions: none.with_expiry(Some(1 + 15 * number)), ..message },
        _ => message,
    };
    world.append(ROOM, event);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// [`Disk::write`] compares after each transaction. A quarter of the steps end in a crash.
    #[test]
    fn stored_counts_equal_a_recount(steps in prop::collection::vec((0..16u8, 0..6u64, 0..12usize), 1..30)) {
        let mut world = World::new();
        world.say(ROOM, &["first"]);
        let mut backup = world.cluster.clone();
        restart(&mut world)?;
        for (step, number, writes) in steps {
            world.shell.checks_updates = false;
            world.writes_left = if writes < 3 { writes } else { usize::MAX };
            play(&mut world, &mut backup, step, number);
            world.run();
            if writes < 3 {
                restart(&mut world)?;
            }
        }
    }
}

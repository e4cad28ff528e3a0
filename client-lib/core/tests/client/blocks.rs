//! Blocks that a restore undoes, and the evidence that a block hides.

use std::cell::RefCell;
use std::future::{Ready, ready};
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use rove_client_core::api::{self, Api};
use rove_client_core::client::{Action, Answer, Client, Command, Event};
use rove_client_core::conversation::consent::{Report, Standing};
use rove_client_core::error::Error;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::message::{Block, Body as _, Event as LogEvent};
use rove_protocol::registry::{EventKind, Method, ReportReason, StreamType};

use super::consent::{direct, respond};
use super::restored::World;
use super::shell::{BOB, ROOM, Shell, event, rows};

/// Answers the calls that read a store with this log.
struct Reading<'a>(RefCell<&'a mut Shell>, &'a [LogEvent]);

impl api::Shell for Reading<'_> {
    type Pending = Ready<Result<Answer, Error>>;
    type Sleep = Ready<()>;

    fn call(&self, command: Command) -> Self::Pending {
        let mut shell = self.0.borrow_mut();
        shell.actions.clear();
        shell.command(9, command);
        for action in std::mem::take(&mut shell.actions) {
            if let Action::Read { call, query, .. } = action {
                shell.handle(Event::Read { call, rows: Ok(rows(self.1, query)) });
            }
        }
        ready(shell.done(9).unwrap())
    }

    fn look<T>(&self, look: impl FnOnce(&Client) -> T) -> T {
        look(&self.0.borrow().client)
    }

    fn sleep(&self, _ms: u64) -> Ready<()> {
        ready(())
    }

    fn random(&self) -> [u8; 16] {
        [0; 16]
    }
}

fn undone(world: &mut World) -> Vec<AccountId> {
    Api(Reading(RefCell::new(&mut world.shell), &[])).undone_blocks().iter().map(|info| info.account).collect()
}

#[test]
fn an_undone_block_is_listed_until_the_user_decides() {
    for writes in 0..8 {
        let mut world = World::new();
        world.cluster.handles.insert(BOB, "bob");
        let backup = world.cluster.clone();
        world.command(Command::Start);
        for standing in [Standing::Blocked(BOB), Standing::Normal, Standing::Blocked(BOB)] {
            world.shell.down(StreamType::Inbox, &direct(standing));
            world.run();
            assert_eq!(undone(&mut world), []);
        }
        world.restore(&backup);
        world.writes_left = writes;
        world.run();
        world.kill();
        world.command(Command::Start);
        assert_eq!(undone(&mut world), [BOB], "killed after {writes} writes");
        if writes % 2 == 0 {
            world.shell.down(StreamType::Inbox, &direct(Standing::Blocked(BOB)));
        } else {
            let unblock = Block { account: BOB, blocked: false }.encode_body().into();
            world.shell.command(2, Command::Request(Method::Block, unblock));
            respond(&mut world.shell, Method::Block, Vec::new());
        }
        assert_eq!(undone(&mut world), []);
    }
}

#[test]
fn deleted_texts_and_hidden_edits_are_missing_evidence() {
    let replaced = |seq| event(seq, 5).replaced(&|_| false).unwrap();
    let edit = |seq, of| LogEvent { kind: EventKind::Edit, refers_to: Seq(of), ..event(seq, 5) };
    let erased = |event: LogEvent| event.erased().unwrap();
    let log = [event(1, 5), erased(event(2, 5)), replaced(3), replaced(4), replaced(5), edit(6, 3), erased(edit(7, 5))];
    let (mut shell, _) = Shell::in_room(&[]);
    for event in &log {
        shell.down(StreamType::Conversation, event);
    }
    shell.store();
    let api = Api(Reading(RefCell::new(&mut shell), &log));
    let messages = (1..=6).map(Seq).collect();
    let report =
        Report { conversation: ROOM, account: BOB, messages, reason: ReportReason::Spam, comment: String::new() };
    let polled = pin!(api.missing_evidence(report)).poll(&mut Context::from_waker(Waker::noop()));
    assert_eq!(polled.map(Result::unwrap), Poll::Ready([2, 4, 5].map(Seq).to_vec()));
}

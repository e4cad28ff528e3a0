//! Passes on the marks of a conversation stream at the node's turns. [`rove_core::marks`] decides.

use std::pin::Pin;
use std::sync::LazyLock;
use std::time::Duration;

use rove_core::command::ConversationCommand;
use rove_core::marks::Marks;
use rove_protocol::ids::{ConversationId, Seq};
use tokio::time::{Instant, Sleep};

use super::session::Session;

/// The start of the first turn. With one origin, the timers of all streams end together.
static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

pub(super) struct Marker {
    conversation: ConversationId,
    marks: Marks,
    /// Boxed, because a timer is large and an idle stream has none.
    turn: Option<Pin<Box<Sleep>>>,
}

impl Marker {
    pub(super) fn new(conversation: ConversationId, read: Seq) -> Self {
        Self { conversation, marks: Marks::new(read), turn: None }
    }

    /// Records a `Mark`. `delivered` is `None` in a conversation without receipts.
    pub(super) fn report(&mut self, delivered: Option<Seq>, read: Seq) {
        self.marks.report_delivered(delivered.unwrap_or_default());
        self.marks.report_read(read);
        self.set_timer();
    }

    pub(super) fn moved_by_post(&mut self, read: Seq) {
        self.marks.moved_by_post(read);
    }

    /// Waits for the next turn that has work, and proposes the read position. Returns the position
    /// of delivery to show to the other members. Cancel safe.
    pub(super) async fn next_turn(&mut self, session: &Session) -> Option<Seq> {
        match &mut self.turn {
            Some(turn) => turn.await,
            None => std::future::pending().await,
        }
        self.turn = None;
        let delivered = self.marks.take_turn(now_ms(), |read| propose(session, self.conversation, read));
        self.set_timer();
        delivered
    }

    /// Like [`Marker::next_turn`], at once, for a stream that ends.
    pub(super) fn finish(&mut self, session: &Session) -> Option<Seq> {
        self.marks.finish(|read| propose(session, self.conversation, read))
    }

    fn set_timer(&mut self) {
        if self.turn.is_none() {
            let at = self.marks.next_turn_ms(now_ms()).map(|at_ms| *ORIGIN + Duration::from_millis(at_ms));
            self.turn = at.map(|at| Box::pin(tokio::time::sleep_until(at)));
        }
    }
}

fn now_ms() -> u64 {
    u64::try_from(ORIGIN.elapsed().as_millis()).unwrap_or(u64::MAX)
}

fn propose(session: &Session, conversation: ConversationId, read: Seq) -> bool {
    let command = ConversationCommand::MarkRead { conversation, account: session.account(), read };
    session.node.propose_conversation(session.node.partition_of(conversation), &command).is_ok()
}

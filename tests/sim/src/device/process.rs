//! One run of a client's program: the client core, and the shell through which the calls of
//! [`rove_client_core::api`] reach it. A crash drops the process with all its calls.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll};

use rove_client_core::api::Shell;
use rove_client_core::client::{Action, Answer, CallId, Client as Core, Command, Event, Now};
use rove_client_core::clock::Uptime;
use rove_client_core::error::Error;
use rove_client_core::feed::Change;

use crate::node::EPOCH_MS;
use crate::rng::Rng;

type Slot = Cell<Option<Result<Answer, Error>>>;

/// Clones share the same process. There are no wakers: the device polls all calls after each event.
#[derive(Clone)]
pub(crate) struct Process(Rc<State>);

struct State {
    core: RefCell<Core>,
    clock_ms: Cell<u64>,
    rng: RefCell<Rng>,
    last_call: Cell<u64>,
    answers: RefCell<BTreeMap<CallId, Weak<Slot>>>,
    /// The digests of the posts that commands have queued, until their outcome.
    posts: RefCell<BTreeMap<CallId, u64>>,
    /// The changes that the app has taken from feeds, for the log of actions.
    feed_changes: RefCell<Vec<Box<dyn Debug>>>,
}

impl Process {
    pub(super) fn new(core: Core, seed: u64) -> Self {
        Self(Rc::new(State {
            core: RefCell::new(core),
            clock_ms: Cell::new(0),
            rng: RefCell::new(Rng::new(seed)),
            last_call: Cell::new(0),
            answers: RefCell::default(),
            posts: RefCell::default(),
            feed_changes: RefCell::default(),
        }))
    }

    pub(crate) fn core(&self) -> &RefCell<Core> {
        &self.0.core
    }

    pub(crate) fn set_time(&self, now_us: u64) {
        self.0.clock_ms.set(now_us / 1_000);
    }

    /// Gives an event to the core. The device carries out the actions afterwards.
    pub(crate) fn handle(&self, event: Event) {
        let clock_ms = self.0.clock_ms.get();
        self.handle_at(event, Now { clock_ms, wall_ms: EPOCH_MS + clock_ms, random: self.bytes() });
    }

    /// Like [`Process::handle`], with the clocks and the random bytes of the world.
    pub(crate) fn handle_at(&self, event: Event, now: Now) {
        // Programs restart, but their systems do not.
        self.0.core.borrow_mut().handle_with_uptime(event, now, &|| Some(Uptime::new(1, now.clock_ms + 1)));
    }

    pub(crate) fn next_action(&self) -> Option<Action> {
        self.0.core.borrow_mut().poll_action()
    }

    /// Numbers a command. Returns the event for the core, and the future of its answer.
    pub(crate) fn command(&self, command: Command) -> (Event, Pending) {
        self.0.last_call.update(|last| last + 1);
        let call = CallId(self.0.last_call.get());
        let slot = Rc::default();
        self.0.answers.borrow_mut().insert(call, Rc::downgrade(&slot));
        (Event::Command { call, command }, Pending(slot))
    }

    fn bytes<const N: usize>(&self) -> [u8; N] {
        self.0.rng.borrow_mut().bytes()
    }

    /// Applies the changes of a feed to the app's copy of its list.
    pub(crate) fn update<T: Clone + Debug + 'static>(
        &self,
        list: &mut Vec<T>,
        changes: impl FnOnce(&mut Core) -> Vec<Change<T>>,
    ) {
        for change in changes(&mut self.0.core.borrow_mut()) {
            self.0.feed_changes.borrow_mut().push(Box::new(change.clone()));
            change.apply(list);
        }
    }

    pub(crate) fn take_feed_changes(&self) -> Vec<Box<dyn Debug>> {
        self.0.feed_changes.take()
    }

    /// Gives the core a command that queues a post with this digest.
    pub(crate) fn post(&self, command: Command, digest: u64) -> Pending {
        let pending = self.call(command);
        self.0.posts.borrow_mut().insert(CallId(self.0.last_call.get()), digest);
        pending
    }

    /// Returns the digest of the post of a command that has ended.
    pub(crate) fn take_post(&self, call: CallId) -> Option<u64> {
        self.0.posts.borrow_mut().remove(&call)
    }

    /// Hands an answer to its call, unless that was dropped. Returns false for a command that the
    /// core never got, or has answered before.
    pub(super) fn answer(&self, call: CallId, result: Result<Answer, Error>) -> bool {
        let Some(slot) = self.0.answers.borrow_mut().remove(&call) else { return false };
        if let Some(slot) = slot.upgrade() {
            slot.set(Some(result));
        }
        true
    }
}

impl Shell for Process {
    type Pending = Pending;
    type Sleep = Sleep;

    fn call(&self, command: Command) -> Pending {
        let (event, pending) = self.command(command);
        self.handle(event);
        pending
    }

    fn look<T>(&self, look: impl FnOnce(&Core) -> T) -> T {
        look(&self.0.core.borrow())
    }

    fn sleep(&self, ms: u64) -> Sleep {
        Sleep { process: self.clone(), until_ms: self.0.clock_ms.get() + ms }
    }

    fn random(&self) -> [u8; 16] {
        self.bytes()
    }
}

pub(crate) struct Pending(Rc<Slot>);

impl Future for Pending {
    type Output = Result<Answer, Error>;

    fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.take().map_or(Poll::Pending, Poll::Ready)
    }
}

pub(crate) struct Sleep {
    process: Process,
    until_ms: u64,
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<()> {
        if self.process.0.clock_ms.get() >= self.until_ms { Poll::Ready(()) } else { Poll::Pending }
    }
}

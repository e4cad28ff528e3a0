//! Actions for TypeScript, and the futures that wait for their results.
//!
//! There are no wakers. After each input, the engine polls all tasks until none reports a change
//! with [`Io::changed`]. A waiting task only looks at a cell, so that is cheap.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::task::Poll;

use rand_chacha::ChaCha12Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use rove_client_core::client::Now;
use rove_client_core::error::Outage;
use rove_protocol::ids::ConversationId;

use crate::value::{Value, add};

/// Limit of unanswered calls of all tabs: some full outboxes, each post with a call that waits.
pub(crate) const MAX_CALLS: usize = 8_192;

pub(crate) type Task = Pin<Box<dyn Future<Output = ()>>>;

/// The reason why TypeScript could not complete an action.
pub(crate) struct FailedAction {
    pub(crate) text: String,
    pub(crate) outage: Option<Outage>,
}

/// The place of a result that has not arrived yet.
pub(crate) type Slot<T> = Rc<RefCell<Option<T>>>;

/// Results that are expected, by their ids. They mostly arrive in order.
pub(crate) struct Expected<T>(RefCell<VecDeque<(u64, Slot<T>)>>);

impl<T> Default for Expected<T> {
    fn default() -> Self {
        Self(RefCell::default())
    }
}

impl<T> Expected<T> {
    pub(crate) fn expect(&self, id: u64) -> Slot<T> {
        let slot = Slot::default();
        self.0.borrow_mut().push_back((id, slot.clone()));
        slot
    }

    /// Ignores an id that is not expected.
    pub(crate) fn resolve(&self, id: u64, result: T) {
        let mut slots = self.0.borrow_mut();
        if let Some((_, slot)) = slots.iter().position(|(of, _)| *of == id).and_then(|index| slots.remove(index)) {
            slot.replace(Some(result));
        }
    }
}

/// Waits until `check` returns a value.
pub(crate) fn until<T>(mut check: impl FnMut() -> Option<T>) -> impl Future<Output = T> {
    poll_fn(move |_| check().map_or(Poll::Pending, Poll::Ready))
}

/// Work that is done by one task at a time, in the order of arrival.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    /// The beginning of every call, and all that replaces the client.
    Tabs,
    Writes,
    /// The posts of a conversation, until they are in the outbox.
    Posts(ConversationId),
}

/// A place in a lane, which is given up on drop.
pub(crate) struct Turn<'a>(&'a Io, u64);

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.turns.borrow_mut().retain(|(id, _)| *id != self.1);
        self.0.changed();
    }
}

#[derive(Default)]
pub(crate) struct Io {
    pub(crate) clock_ms: Cell<u64>,
    pub(crate) wall_ms: Cell<u64>,
    /// The seed of the next random bytes.
    pub(crate) seed: Cell<[u8; 32]>,
    pub(crate) actions: RefCell<Vec<Value>>,
    /// The results of the store and of HTTP.
    pub(crate) results: Expected<Result<Value, FailedAction>>,
    pub(crate) spawned: RefCell<Vec<Task>>,
    pub(crate) has_changed: Cell<bool>,
    /// The earliest time for which a task waits.
    pub(crate) wake_ms: Cell<u64>,
    last_id: Cell<u64>,
    turns: RefCell<Vec<(u64, Lane)>>,
}

impl Io {
    pub(crate) fn next_id(&self) -> u64 {
        self.last_id.update(|id| id + 1);
        self.last_id.get()
    }

    pub(crate) fn random<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        self.fill(&mut bytes);
        bytes
    }

    fn fill(&self, bytes: &mut [u8]) {
        let mut random = ChaCha12Rng::from_seed(self.seed.get());
        let mut seed = [0; 32];
        // `fill_bytes` would add a second copy of ChaCha to the wasm.
        for chunk in bytes.chunks_mut(8).chain(seed.chunks_mut(8)) {
            chunk.copy_from_slice(&random.next_u64().to_le_bytes()[..chunk.len()]);
        }
        self.seed.set(seed);
    }

    pub(crate) fn now(&self) -> Now {
        Now { clock_ms: self.clock_ms.get(), wall_ms: self.wall_ms.get(), random: self.random() }
    }

    /// Reports that a waiting task may be able to continue.
    pub(crate) fn changed(&self) {
        self.has_changed.set(true);
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.spawned.borrow_mut().push(Box::pin(task));
        self.changed();
    }

    pub(crate) fn act(&self, action: Value) {
        self.actions.borrow_mut().push(action);
    }

    /// Adds an id to an action, and waits for its result.
    pub(crate) fn ask(&self, mut action: Value) -> impl Future<Output = Result<Value, FailedAction>> + use<> {
        let id = self.next_id();
        if let Value::Record(fields) = &mut action {
            add(fields, "id", id);
        }
        self.act(action);
        let slot = self.results.expect(id);
        until(move || slot.take())
    }

    /// Asks for a step at this time. A task calls it each time that it is polled.
    pub(crate) fn wake_at(&self, at_ms: u64) {
        self.wake_ms.update(|wake_ms| wake_ms.min(at_ms));
    }

    /// Waits until all earlier turns in this lane are over.
    pub(crate) async fn turn(&self, lane: Lane) -> Turn<'_> {
        let turn = Turn(self, self.next_id());
        self.turns.borrow_mut().push((turn.1, lane));
        until(|| self.turns.borrow().iter().find(|(_, of)| *of == lane).filter(|(id, _)| *id == turn.1).map(|_| ()))
            .await;
        turn
    }
}

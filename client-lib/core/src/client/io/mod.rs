//! The means by which every part acts: the time, random numbers, actions, streams and the store.

mod output;
mod progress;
mod reads;
mod streams;
mod unstored;
mod waits;
mod writes;

use std::collections::BTreeMap;

use bytes::Bytes;
use rand_chacha::ChaCha12Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use rove_protocol::message::{DeviceTimes, Message, Policy};

use super::trace::Trace;
use super::{Action, Answer, CallId, ConnectionId, Note, Now, StreamId, TraceEntry, TraceEvent};
use crate::clock::Clock;
use crate::error::Error;
use crate::requests::link_delay::LinkDelay;
use crate::storage::decisions::Decisions;
use crate::storage::revisions::Revisions;
pub(super) use output::{AccountEvent, ConversationsEvent, LinkEvent, Output, Session, StoreEvent};
use progress::Progress;
pub(super) use progress::{Question, Stall};
pub(super) use reads::{Read, ReadStart};
use streams::Stream;
pub(super) use streams::{Frame, Kind};
pub(super) use waits::RECORD_MS;
use waits::Waits;
pub(super) use writes::Waiting;
use writes::Writes;

/// The call with which uploads request an access token. No command has this id, or those below.
pub(super) const RENEW: CallId = CallId(u64::MAX - 1);
/// The call with which the account requests tokens in the session.
pub(super) const NEW_TOKENS: CallId = CallId(u64::MAX - 2);
/// The calls with which the account removes devices again.
pub(super) const DEVICE_CHECK: CallId = CallId(u64::MAX - 16);

/// More outputs than one event usually causes.
const USUAL_OUTPUTS: usize = 8;

#[derive(Debug)]
pub(super) struct Io {
    now: Now,
    pub(super) clock: Clock,
    random: ChaCha12Rng,
    wake_ms: u64,
    last_id: u64,
    /// A stack: the first `stacked` outputs are in reverse order, and newer ones follow in theirs.
    outputs: Vec<Output>,
    stacked: usize,
    streams: BTreeMap<StreamId, Stream>,
    writes: Writes,
    /// At most one for each load.
    reads: Vec<Read>,
    /// For the reads that have begun after a failed transaction.
    unstored: Vec<(CallId, unstored::Unstored)>,
    trace: Trace,
    pub(super) waits: Waits,
    pub(super) progress: Progress,
    pub(super) revisions: Revisions,
    /// The policy of the last `Welcome`.
    pub(super) policy: Option<Policy>,
    /// The time of the last restore of the cluster that the client knows of; 0 if none.
    pub(super) restored_ms: u64,
    pub(super) decisions: Decisions,
}

impl Io {
    pub(super) fn new(restored_ms: u64) -> Self {
        Self {
            restored_ms,
            decisions: Decisions::default(),
            now: Now { clock_ms: 0, wall_ms: 0, random: [0; 32] },
            random: ChaCha12Rng::from_seed([0; 32]),
            clock: Clock::default(),
            wake_ms: u64::MAX,
            last_id: 0,
            outputs: Vec::new(),
            stacked: 0,
            streams: BTreeMap::new(),
            writes: Writes::default(),
            reads: Vec::new(),
            unstored: Vec::new(),
            trace: Trace::default(),
            waits: Waits::default(),
            progress: Progress::default(),
            revisions: Revisions::default(),
            policy: None,
        }
    }

    /// Sets the time of an event, and returns that of the event before.
    pub(super) fn set_now(&mut self, now: Now) -> Now {
        self.random = ChaCha12Rng::from_seed(now.random);
        self.clock.tick(now.clock_ms, now.wall_ms);
        std::mem::replace(&mut self.now, now)
    }

    /// Returns the times for `Hello`. The clock is cut to the minute, because its exact error
    /// could identify the device.
    pub(super) fn times(&self) -> DeviceTimes {
        DeviceTimes::new(self.now.wall_ms / 60_000 * 60_000, self.restored_ms)
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.now.clock_ms
    }

    pub(super) fn link_delay(&self) -> LinkDelay {
        self.waits.link_delay
    }

    /// Returns whether a command with this deadline has timed out. If not, the client wakes then.
    /// A slow link extends the deadline.
    pub(super) fn is_overdue(&mut self, deadline_ms: u64) -> bool {
        let due_ms = self.waits.extend(deadline_ms);
        if self.now_ms() < due_ms {
            self.wake_at(due_ms);
        }
        due_ms <= self.now_ms()
    }

    pub(super) fn wall_ms(&self) -> u64 {
        self.now.wall_ms
    }

    /// Returns a new number for a connection or a stream.
    pub(super) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn random(&mut self) -> u64 {
        self.random.next_u64()
    }

    /// Returns bytes that cannot be guessed.
    pub(super) fn random_bytes(&mut self) -> [u8; 16] {
        // The same bytes as from `fill_bytes`, which would add a second copy of ChaCha to the wasm.
        let low = self.random();
        let high = self.random();
        ((u128::from(high) << 64) | u128::from(low)).to_le_bytes()
    }

    /// Requests [`Event::Woke`](super::Event::Woke) at this time or earlier. `u64::MAX` is never.
    pub(super) fn wake_at(&mut self, at_ms: u64) {
        self.wake_ms = self.wake_ms.min(at_ms);
    }

    pub(super) fn cancel_wake(&mut self) {
        self.wake_ms = u64::MAX;
    }

    pub(super) fn next_wake_ms(&self) -> Option<u64> {
        (self.wake_ms < u64::MAX).then_some(self.wake_ms)
    }

    pub(super) fn emit(&mut self, output: Output) {
        self.outputs.push(output);
    }

    /// Returns the next output. Those that were emitted since the last call come first.
    pub(super) fn next_output(&mut self) -> Option<Output> {
        if self.outputs.is_empty() {
            self.outputs.shrink_to(USUAL_OUTPUTS);
            return None;
        }
        self.outputs[self.stacked..].reverse();
        self.stacked = self.outputs.len() - 1;
        self.outputs.pop()
    }

    pub(super) fn act(&mut self, action: Action) {
        self.emit(Output::Action(action));
    }

    pub(super) fn done(&mut self, call: CallId, result: Result<Answer, Error>) {
        self.act(Action::Done { call, result });
    }

    pub(super) fn send_datagram(&mut self, connection: ConnectionId, message: &impl Message) {
        self.act(Action::SendDatagram { connection, bytes: Bytes::from(message.to_frame()) });
    }

    pub(super) fn trace(&mut self, event: TraceEvent) {
        self.trace.push(self.now.wall_ms, event.clone());
        self.act(Action::Note(Note::Traced(event)));
    }

    pub(super) fn traced(&self) -> Vec<TraceEntry> {
        self.trace.entries()
    }
}

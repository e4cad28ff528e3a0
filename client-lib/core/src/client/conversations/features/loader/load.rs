//! The argument of a load: the client's state, the reads of the store, and the waits.

use std::future::poll_fn;
use std::mem::take;
use std::sync::{Arc, Mutex};
use std::task::Poll;

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};

use super::Loader;
use super::desk::{Condition, Desk, Reply, Wait, lock};
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{TIMEOUT_MS, overload_ms};
use crate::client::conversations::features::feeds::Feeds;
use crate::client::conversations::table::witness;
use crate::client::io::{Io, Read, ReadStart};
use crate::client::{CallId, Query, Rows};
use crate::error::Error;
use crate::messages::timeline::UnavailableRange;

/// The client's state, as a load has it between two `await`s. The large parts are boxed, because a
/// future keeps several copies of its argument.
pub(crate) struct Load {
    pub(crate) io: Box<Io>,
    pub(crate) base: Box<Base>,
    pub(crate) feeds: Feeds,
    pub(crate) loader: Loader,
    pub(crate) call: CallId,
    desk: Arc<Mutex<Desk>>,
    /// False while the load waits. Its fields are then empty.
    has_state: bool,
}

/// The time for which a command waits for the server.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Deadline {
    begun_ms: u64,
    activity: &'static str,
}

impl Deadline {
    pub(crate) fn new(io: &Io, activity: &'static str) -> Self {
        Self { begun_ms: io.now_ms(), activity }
    }

    /// Fails if the time is over, or the client is closed. After a pause, the time begins again.
    pub(crate) fn check(self, io: &mut Io, base: &Base) -> Result<(), Error> {
        if let Some(code) = base.exchange.closed() {
            return Err(Error::Closed(code));
        }
        let deadline_ms = self.begun_ms.max(base.exchange.resumed_ms()) + TIMEOUT_MS;
        if io.is_overdue(deadline_ms) { Err(Error::timeout(self.activity)) } else { Ok(()) }
    }
}

impl Load {
    pub(super) fn begin(call: CallId, desk: Arc<Mutex<Desk>>) -> Self {
        let mut load = Self {
            io: Box::new(Io::new(0)),
            base: Box::default(),
            feeds: Feeds::default(),
            loader: Loader::default(),
            call,
            desk,
            has_state: false,
        };
        load.swap_state();
        load
    }

    fn swap_state(&mut self) {
        lock(&self.desk).swap(&mut self.io, &mut self.base, &mut self.feeds, &mut self.loader);
        self.has_state = !self.has_state;
    }

    /// Gives the state back until the wait is over. This is the only place where a load stops.
    pub(super) async fn wait(&mut self, wait: Wait) -> Reply {
        lock(&self.desk).wait = wait;
        self.swap_state();
        let mut is_first_poll = true;
        poll_fn(|_| if take(&mut is_first_poll) { Poll::Pending } else { Poll::Ready(()) }).await;
        self.swap_state();
        if let Wait::Over(reply) = take(&mut lock(&self.desk).wait) { reply } else { Reply::None }
    }

    async fn wait_until(&mut self, condition: Condition) {
        if !condition(&mut self.io, &self.base) {
            self.wait(Wait::Until(condition)).await;
        }
    }

    /// Waits for a condition, which the client checks after each event.
    pub(crate) async fn until(&mut self, condition: impl Fn(&Base) -> bool + Send + 'static) {
        self.wait_until(Box::new(move |_, base| condition(base))).await;
    }

    /// Like [`Load::until`], but fails at the deadline.
    pub(crate) async fn until_or(
        &mut self,
        deadline: Deadline,
        condition: impl Fn(&Base) -> bool + Clone + Send + 'static,
    ) -> Result<(), Error> {
        let is_met = condition.clone();
        self.wait_until(Box::new(move |io, base| is_met(base) || deadline.check(io, base).is_err())).await;
        if condition(&self.base) { Ok(()) } else { deadline.check(&mut self.io, &self.base) }
    }

    /// Waits for a short random time, before a retry at a server that is overloaded or lags.
    pub(crate) async fn back_off(&mut self) {
        let until_ms = self.io.now_ms() + overload_ms(&mut self.io, 0);
        let is_over = move |io: &mut Io, _: &Base| {
            if io.now_ms() < until_ms {
                io.wake_at(until_ms);
            }
            until_ms <= io.now_ms()
        };
        self.wait_until(Box::new(is_over)).await;
    }

    async fn rows(&mut self, conversation: ConversationId, query: Query, start: ReadStart) -> Result<Rows, Error> {
        self.io.read(Read { call: self.call, conversation, query, start });
        if let Reply::Rows(rows) = self.wait(Wait::Reply).await { rows } else { Err(wrong_rows()) }
    }

    /// Reads events from the store, after everything up to now was written.
    pub(crate) async fn read(&mut self, id: ConversationId, query: Query) -> Result<Vec<(Seq, Bytes)>, Error> {
        self.read_from(ReadStart::AfterWrites, id, query).await
    }

    pub(crate) async fn read_from(
        &mut self,
        start: ReadStart,
        id: ConversationId,
        query: Query,
    ) -> Result<Vec<(Seq, Bytes)>, Error> {
        let Rows::Events(rows) = self.rows(id, query, start).await? else { return Err(wrong_rows()) };
        witness::read(&mut self.base.table, id, &rows);
        Ok(rows)
    }

    /// Reads the unavailable ranges that begin at these seqs.
    pub(crate) async fn read_ranges(
        &mut self,
        start: ReadStart,
        id: ConversationId,
        from: Seq,
        to: Seq,
    ) -> Result<Vec<UnavailableRange>, Error> {
        let rows = self.rows(id, Query::Unavailable(from, to), start).await?;
        if let Rows::Unavailable(ranges) = rows { Ok(ranges) } else { Err(wrong_rows()) }
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        if self.has_state {
            self.swap_state();
        }
    }
}

fn wrong_rows() -> Error {
    Error::store("the store has answered a query with rows of another kind")
}

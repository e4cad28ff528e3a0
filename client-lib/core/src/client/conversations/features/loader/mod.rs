//! Runs *loads*: `async` functions that read the store and fetch pages from the server.
//!
//! | module | contents |
//! |---|---|
//! | this one | starts loads, and resumes those that can go on, the oldest first |
//! | `load` | the argument of such a function, with its reads and waits |
//! | `fetching` | its fetches, and the checks of every page |
//! | `handle` | the result of a load, for the feature that has started it |
//! | `desk` | how a load gets the client's state |
//!
//! The loader needs no runtime and no wakers, because it knows what each load waits for. Between
//! two `await`s, a load has the client's state to itself. The state may change at each `await`, and
//! the compiler refuses a reference to it that is held across one.
//!
//! A load ends early in two cases: its handle cancels it, or the session ends while it waits for a
//! page. A command outlives the session, so it fetches each page in another load.
//!
//! Each command has at most one load and its fetch. A feature starts no further load for the same
//! work while one is running, which limits their number.

mod desk;
mod fetching;
mod handle;
mod load;

use std::fmt;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use super::feeds::Feeds;
use crate::client::conversations::base::Base;
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::error::Error;
pub(crate) use desk::{Delivery, Destination, Reply};
use desk::{Desk, Loan, Wait, lock};
pub(crate) use handle::Handle;
pub(crate) use load::{Deadline, Load};

/// The loads without a command have the ids after this one. No shell counts that far.
const OWN_CALLS: u64 = 1 << 63;

/// A load, with the answer to its command if it gives one.
type Body = Pin<Box<dyn Future<Output = Option<Result<Answer, Error>>> + Send>>;

struct Running {
    /// The id under which the store and the fetch stream know the load.
    call: CallId,
    wait: Wait,
    is_cancelled: Arc<AtomicBool>,
    desk: Arc<Mutex<Desk>>,
    body: Body,
}

/// The reason why a load has stopped.
pub(crate) enum Stop {
    Waits,
    /// The caller of [`Loader::resume_next`] takes this page, and replies.
    Delivers(CallId, Delivery),
    Ended,
}

#[derive(Default)]
pub(crate) struct Loader {
    /// The oldest first.
    loads: Vec<Running>,
    own_calls: u64,
}

impl fmt::Debug for Loader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.loads.iter().map(|load| load.call)).finish()
    }
}

impl Loader {
    /// Starts a load for a feature. It runs when the feature has returned.
    pub(crate) fn start<T: Send + 'static, F: Future<Output = T> + Send>(
        &mut self,
        body: impl FnOnce(Load) -> F + Send + 'static,
    ) -> Handle<T> {
        self.own_calls += 1;
        self.start_for(CallId(OWN_CALLS + self.own_calls), body)
    }

    /// Starts a load for a command that the caller answers.
    pub(crate) fn start_for<T: Send + 'static, F: Future<Output = T> + Send>(
        &mut self,
        call: CallId,
        body: impl FnOnce(Load) -> F + Send + 'static,
    ) -> Handle<T> {
        let result = Arc::new(Mutex::new(None));
        let for_handle = result.clone();
        let is_cancelled = self.add(call, async move |load| {
            let value = body(load).await;
            *lock(&result) = Some(value);
            None
        });
        Handle::new(is_cancelled, for_handle)
    }

    /// Starts a load whose result is the answer to a command.
    pub(crate) fn answer<F: Future<Output = Result<Answer, Error>> + Send>(
        &mut self,
        call: CallId,
        body: impl FnOnce(Load) -> F + Send + 'static,
    ) {
        self.add(call, async move |load| Some(body(load).await));
    }

    fn add<F: Future<Output = Option<Result<Answer, Error>>> + Send>(
        &mut self,
        call: CallId,
        body: impl FnOnce(Load) -> F + Send + 'static,
    ) -> &Arc<AtomicBool> {
        let desk = Desk::new();
        let for_load = desk.clone();
        let body = Box::pin(async move { body(Load::begin(call, for_load)).await });
        let at = self.loads.len();
        self.loads.push(Running { call, wait: Wait::default(), is_cancelled: Arc::default(), desk, body });
        &self.loads[at].is_cancelled
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.loads.is_empty()
    }

    /// Lets a load go on that has waited for the store, the server or a delivery.
    pub(crate) fn reply(&mut self, call: CallId, reply: Reply) {
        let waits = |load: &&mut Running| load.call == call && matches!(load.wait, Wait::Reply | Wait::Server);
        if let Some(load) = self.loads.iter_mut().find(waits) {
            load.wait = Wait::Over(reply);
        }
    }

    /// Drops the loads whose page will never come.
    pub(crate) fn session_over(&mut self) {
        self.loads.retain(|load| !matches!(load.wait, Wait::Server));
    }

    /// Runs the oldest load that can go on, until it stops. Without `checks_conditions`, loads that
    /// wait for a condition or a deadline stay as they are.
    pub(crate) fn resume_next(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        feeds: &mut Feeds,
        checks_conditions: bool,
    ) -> Option<Stop> {
        let is_cancelled = |load: &Running| load.is_cancelled.load(Ordering::Relaxed);
        let at = self.loads.iter().position(|load| match &load.wait {
            Wait::Over(_) => true,
            Wait::Until(condition) => checks_conditions && (is_cancelled(load) || condition(io, base)),
            Wait::Reply | Wait::Server | Wait::Delivery(_) => false,
        })?;
        let mut load = self.loads.remove(at);
        if is_cancelled(&load) {
            return Some(Stop::Ended);
        }
        lock(&load.desk).wait = std::mem::take(&mut load.wait);
        let loan = Loan::new(&load.desk, io, base, feeds, self);
        let poll = load.body.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        drop(loan);
        if let Poll::Ready(answer) = poll {
            if let Some(answer) = answer {
                io.done(load.call, answer);
            }
            return Some(Stop::Ended);
        }
        let (wait, stop) = match std::mem::take(&mut lock(&load.desk).wait) {
            Wait::Delivery(delivery) => (Wait::Reply, Stop::Delivers(load.call, delivery)),
            wait => (wait, Stop::Waits),
        };
        self.loads.insert(at, Running { wait, ..load });
        Some(stop)
    }
}

#[cfg(test)]
mod tests;
